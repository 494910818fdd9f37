//! Hours of trouble that is no reason to replace the master: whoever does it all the same has failed.

use super::{BEGINNING, REST, Verdict, conclude, settle};
use crate::{
    fault::{Fault, Kind},
    mutant::Mutation,
    options::{Group, Options},
    queue::{MILLI, Micros, SECOND},
    world::World,
};

/// Of three Dukes and three nodes the first node is master, and this host.
const MASTER: usize = 3;
/// From the beginning of one trouble to that of the next.
const EPISODE: Micros = 20 * SECOND;
/// A process that is starved runs for a twentieth of each such period, as under a quota of the kernel's.
const QUOTA_PERIOD: Micros = 100 * MILLI;

/// What a group at its default settings has to bear, under a client that writes twenty times a second.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Hardship {
    /// Five packets of a hundred are lost, and each takes up to 200 ms. One Duke after the other has a twentieth of a processor,
    /// while another one and the master are cut off from each other in one direction.
    BadNetwork,
    /// In turns the master stands still for two seconds, and all Dukes are cut off from it in one direction for eight.
    Stalls,
}

impl Hardship {
    /// All there are.
    pub const ALL: [Self; 2] = [Self::BadNetwork, Self::Stalls];

    /// Has a group bear it for so long.
    #[must_use]
    pub fn endure(
        self,
        seed: u64,
        span: Micros,
        mutation: Option<Mutation>,
        logs: bool,
    ) -> Verdict {
        let mut options = Options {
            seed,
            mutation,
            ..Options::at_rest(Group::Managed, 20)
        };
        if self == Self::BadNetwork {
            (options.loss, options.delay) = (50, (MILLI, 200 * MILLI));
        }
        let mut world = World::new(options, logs);
        let mut broken = settle(&mut world, BEGINNING, REST).err();
        world.unleash();
        let mut episodes = (0..).take_while(|episode| episode * EPISODE < span);
        while let Some(episode) = episodes.next().filter(|_| broken.is_none()) {
            let end = world.now + EPISODE;
            self.strike(&mut world, episode, end);
            world.run_until(end);
            broken = world.oracle.broken().map(str::to_owned);
            if broken.is_none() && world.oracle.switches() > 0 {
                broken = Some(format!("the master was replaced before {} s", end / SECOND));
            }
        }
        conclude(world, broken, REST)
    }

    fn strike(self, world: &mut World, episode: u64, end: Micros) {
        let fault = |kind, time| Fault {
            time,
            ..Fault::new(kind)
        };
        let cut = |duke: usize, time| Fault {
            hosts: if episode % 4 < 2 {
                [duke, MASTER]
            } else {
                [MASTER, duke]
            },
            ..fault(Kind::CutOneWay, time)
        };
        match self {
            Self::Stalls if episode.is_multiple_of(2) => {
                world.strike(fault(Kind::FreezeNode, 2 * SECOND));
            }
            Self::Stalls => (0..3).for_each(|duke| world.strike(cut(duke, 8 * SECOND))),
            Self::BadNetwork => {
                let duke = usize::try_from(episode % 3).unwrap_or(0);
                world.strike(cut((duke + 1) % 3, EPISODE / 2));
                while world.now < end && world.oracle.broken().is_none() {
                    let starved = fault(Kind::FreezeDuke, QUOTA_PERIOD - QUOTA_PERIOD / 20);
                    world.strike(Fault { duke, ..starved });
                    world.run_until(world.now + QUOTA_PERIOD);
                }
            }
        }
    }
}
