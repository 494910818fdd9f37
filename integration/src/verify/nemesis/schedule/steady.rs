//! Trouble without end that is no reason to replace the master, nor to have its clients' writes wait.

use std::time::Duration;

use super::{DUKES, Fault, Host, Strike};

/// From the beginning of one trouble to that of the next.
const EPISODE: Duration = Duration::from_secs(30);

/// One Duke after the other has a twentieth of a processor. Meanwhile, in turns, the master's cable loses five packets of a
/// hundred, another Duke is 200 ms away there and back or cut off from it in one direction, or it stands still for two seconds.
pub(super) fn strikes(minutes: u32) -> Vec<Strike> {
    let episodes = (0..minutes * 2).zip(0_usize..);
    let strikes = episodes.flat_map(|(episode, turn)| {
        let [starved, blind] = [turn, turn + 1].map(|duke| Host::Duke(duke % DUKES));
        let (fault, seconds) = match turn % 5 {
            0 => (Fault::Lose(Host::Master, 5), 25),
            // Not the master's: to put a longer cable in cuts a machine off for up to a second.
            1 => (Fault::Lag(blind, 100), 25),
            2 => (Fault::CutOneWay(blind, Host::Master), 25),
            3 => (Fault::CutOneWay(Host::Master, blind), 25),
            _ => (Fault::FreezeServer(Host::Master), 2),
        };
        [(Fault::Starve(starved, 5), 29), (fault, seconds)].map(|(fault, seconds)| Strike {
            at: EPISODE * episode,
            lasts: Duration::from_secs(seconds),
            fault,
        })
    });
    strikes.collect()
}
