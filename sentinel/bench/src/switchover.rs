//! Planned moves of the master, one after the other, while clients write: how long they cannot, and whether a write
//! that was acknowledged is there afterwards. In some moves the Duke that leads may be killed or frozen.

use std::{
    net::SocketAddr,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use duke_testkit::Process;
use tokio::{
    task::JoinHandle,
    time::{sleep, timeout},
};

use crate::{
    Switchover,
    program::{Kind, Programs, version},
    say,
    table::{Table, millis, share},
    trio::{Rules, Trio, wait_for},
    wire::Wire,
};

/// Between two writes of a client, and between two attempts.
const PAUSE: Duration = Duration::from_millis(1);
/// How long a client waits for one answer: longer than writes are ever held.
const PATIENCE: Duration = Duration::from_secs(3);
/// Of so many moves one has trouble, if there is to be any.
const TROUBLE: usize = 10;
/// How long a frozen Duke stands still: longer than others wait for it.
const FREEZE: Duration = Duration::from_secs(2);
/// Keys that are looked for with one question.
const BATCH: usize = 200;

/// What one client was told.
#[derive(Debug, Default)]
struct Account {
    /// When its writes were acknowledged, the first one first; their keys are counted.
    acknowledged: Vec<(Instant, usize)>,
}

/// What all of them noticed.
#[derive(Debug, Default)]
struct Seen {
    /// How often a Duke named no master.
    nobody: AtomicUsize,
    stop: AtomicBool,
}

/// Moves the master again and again, with each server, and prints the table.
///
/// # Errors
/// When a move does not end, an acknowledged write is lost, or gaps are beyond a bound.
pub(crate) async fn run(programs: &Programs, wanted: &Switchover) -> Result<()> {
    let (rounds, writers) = (wanted.rounds, wanted.writers);
    let trouble = if wanted.trouble {
        " In every tenth move the Duke that was asked is killed or frozen, each time at another moment."
    } else {
        ""
    };
    let title = format!(
        "Planned moves on loopback: three servers, three Dukes, {writers} clients that write about every millisecond, \
         asking a Duke anew when they are cut off; {rounds} moves in a row, asked of the Dukes in turn.{trouble} A gap \
         is the longest time a client was without an acknowledged write in one move, in milliseconds."
    );
    let head = [
        if wanted.trouble {
            "group, with trouble"
        } else {
            "group"
        },
        "server",
        "moves",
        "acknowledged writes",
        "lost",
        "gap p50",
        "gap p99",
        "longest gap",
        "answers without a master",
    ];
    let table = Table::new(&title, &head);
    let own = [programs.server().to_owned()];
    let all = [Rules::Managed, Rules::Standalone];
    let mut beyond = 0;
    for rules in all
        .into_iter()
        .filter(|rules| wanted.only.is_none_or(|only| only == *rules))
    {
        for server in own.iter().chain(&wanted.server) {
            let gaps = measure(programs, wanted, &table, (rules, server)).await?;
            beyond += usize::from(!is_within(&gaps, [(50, wanted.p50), (99, wanted.p99)]));
        }
    }
    say("");
    ensure!(beyond == 0, "the gaps of {beyond} rows are beyond a bound");
    Ok(())
}

/// Whether each percentile is within its bound of milliseconds, if it has one.
fn is_within(gaps: &[Duration], bounds: [(usize, Option<u64>); 2]) -> bool {
    bounds.into_iter().all(|(percent, bound)| {
        bound.is_none_or(|bound| share(gaps, percent) <= Some(Duration::from_millis(bound)))
    })
}

/// Prints a row, and returns the gaps.
async fn measure(
    programs: &Programs,
    wanted: &Switchover,
    table: &Table,
    (rules, server): (Rules, &Path),
) -> Result<Vec<Duration>> {
    let (group, mut dukes) = Trio::start(rules, programs.sentinel(Kind::Duke), server);
    let seen = Arc::new(Seen::default());
    let clients: Vec<JoinHandle<Account>> = (0..wanted.writers)
        .map(|number| tokio::spawn(write(number, rules, group.dukes.clone(), Arc::clone(&seen))))
        .collect();
    let mut moves = Vec::with_capacity(wanted.rounds);
    for number in 0..wanted.rounds {
        sleep(10 * PAUSE).await;
        let begin = Instant::now();
        let asked = number % group.dukes.len();
        let duke = group.dukes[asked];
        if wanted.trouble && number % TROUBLE == TROUBLE - 1 {
            let trouble = strike(&mut dukes[asked], number / TROUBLE);
            tokio::try_join!(move_on(&group, duke), trouble)?;
        } else {
            move_on(&group, duke).await?;
        }
        sleep(10 * PAUSE).await;
        moves.push((begin, Instant::now()));
    }
    seen.stop.store(true, Ordering::Relaxed);
    let mut accounts = Vec::new();
    for client in clients {
        accounts.push(client.await?);
    }
    let gaps: Vec<Duration> = moves
        .iter()
        .flat_map(|span| accounts.iter().map(|account| gap(account, *span)))
        .collect();
    let (all, lost) = lost(&group, &accounts).await?;
    let shown = |percent| share(&gaps, percent).map_or_else(String::new, millis);
    let word = match rules {
        Rules::Managed => "closed",
        Rules::Standalone => "open",
    };
    table.row(&[
        word.to_owned(),
        name(server)?,
        moves.len().to_string(),
        all.to_string(),
        lost.to_string(),
        shown(50),
        shown(99),
        shown(100),
        seen.nobody.load(Ordering::Relaxed).to_string(),
    ]);
    ensure!(lost == 0, "{lost} acknowledged writes were lost");
    Ok(gaps)
}

/// `Redis 7.0.15`
fn name(server: &Path) -> Result<String> {
    let text = version(server)?;
    let number = text
        .split_whitespace()
        .find_map(|word| word.strip_prefix("v="));
    let kind = text.split_whitespace().next().unwrap_or_default();
    Ok(format!("{kind} {}", number.unwrap_or_default()))
}

/// Has this Duke move the master away from where it is, until it is elsewhere and all follow.
async fn move_on(group: &Trio, duke: SocketAddr) -> Result<()> {
    let old = wait_for("the Dukes agree on a master", async || group.master().await).await?;
    let new = wait_for("the master changes", async || {
        // The Duke may be down, or busy with the previous request.
        drop(group.order(duke, old).await);
        group.master().await.filter(|master| *master != old)
    });
    group.settled(new.await?).await
}

/// The Duke that leads a move is killed and started again, or stands still for a while: in turns, and each time a little
/// later in the move.
async fn strike(duke: &mut Process, count: usize) -> Result<()> {
    sleep(PAUSE * u32::try_from(count % 25)?).await;
    if count.is_multiple_of(2) {
        duke.restart();
    } else {
        duke.signal("STOP");
        sleep(FREEZE).await;
        duke.signal("CONT");
    }
    Ok(())
}

async fn write(number: usize, rules: Rules, dukes: Vec<SocketAddr>, seen: Arc<Seen>) -> Account {
    let mut account = Account::default();
    let mut master: Option<Wire> = None;
    let mut asked = dukes.iter().cycle().skip(number);
    for count in 0.. {
        if seen.stop.load(Ordering::Relaxed) {
            break;
        }
        if master.is_none() {
            master = discover(rules, asked.next().copied(), &seen).await;
        }
        let key = key(number, count);
        let done = match &mut master {
            Some(wire) => timeout(PATIENCE, wire.ask(&["SET", &key, "x"])).await,
            None => Ok(Err(anyhow::anyhow!("no master"))),
        };
        if matches!(done, Ok(Ok(_))) {
            account.acknowledged.push((Instant::now(), count));
        } else {
            master = None;
        }
        sleep(PAUSE).await;
    }
    account
}

fn key(writer: usize, count: usize) -> String {
    format!("writer{writer}:{count}")
}

async fn discover(rules: Rules, duke: Option<SocketAddr>, seen: &Seen) -> Option<Wire> {
    match rules.master_of(duke?).await {
        Ok(Some(master)) => Wire::connect(master).await.ok(),
        Ok(None) => {
            seen.nobody.fetch_add(1, Ordering::Relaxed);
            None
        }
        Err(_) => None,
    }
}

/// The longest time between two acknowledged writes of one client, of those that reach into `span`.
fn gap(account: &Account, (begin, end): (Instant, Instant)) -> Duration {
    let pairs = account.acknowledged.windows(2);
    let spans = pairs.filter_map(|pair| {
        let ((one, _), (other, _)) = (pair.first()?, pair.last()?);
        (*other >= begin && *one <= end).then(|| *other - *one)
    });
    spans.max().unwrap_or_default()
}

/// Acknowledged writes, and those of them the master lacks.
async fn lost(group: &Trio, accounts: &[Account]) -> Result<(usize, usize)> {
    let master: SocketAddr = group.master().await.context("a master in the end")?;
    let mut wire = Wire::connect(master).await?;
    let (mut all, mut held) = (0, 0);
    for (writer, account) in accounts.iter().enumerate() {
        for batch in account.acknowledged.chunks(BATCH) {
            let keys: Vec<String> = batch.iter().map(|(_, count)| key(writer, *count)).collect();
            let words: Vec<&str> = ["EXISTS"]
                .into_iter()
                .chain(keys.iter().map(String::as_str))
                .collect();
            let found = wire
                .ask(&words)
                .await?
                .as_integer()
                .context("EXISTS counts")?;
            all += batch.len();
            held += usize::try_from(found)?;
        }
    }
    ensure!(held <= all, "keys are counted once");
    Ok((all, all - held))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_counts_where_it_reaches_into_the_move() {
        let begin = Instant::now();
        let at = |millis| begin + Duration::from_millis(millis);
        let acknowledged = [0, 50, 52, 60, 61, 200].map(at).map(|at| (at, 0)).to_vec();
        let account = Account { acknowledged };
        assert_eq!(gap(&account, (at(51), at(61))), Duration::from_millis(139));
        assert_eq!(gap(&account, (at(51), at(59))), Duration::from_millis(8));
        assert_eq!(gap(&account, (at(10), at(59))), Duration::from_millis(50));
    }
}
