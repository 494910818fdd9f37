//! Client libraries as people use them, while a managed group loses its master, switches over, and has its Dukes replaced.
//!
//! Each library must write again within two seconds every time, a few slow ones within eight (after a freeze: of its end),
//! without being restarted, and nothing that was acknowledged may be missing after an ordered move.
//!
//! Decides what is done to the group and judges what the
//! programs say of their writes; all of it happens on loopback. What was seen is printed as a table, and written into the
//! documentation on demand.

use std::{path::PathBuf, time::Duration};

use anyhow::{Context, Result, ensure};
use clap::Args;
use tokio::{process::Command, time::Instant};

pub use self::program::{Client, Program, Write};
use self::{
    group::Group,
    library::{CLUSTER_LIBRARIES, LIBRARIES, Library},
    table::Records,
};
use crate::{debian::package, image, progress};

mod group;
mod language;
mod library;
pub mod lost_node;
mod program;
mod protection;
mod record;
mod service;
mod snippet;
mod table;

/// Who has not written for so long once the group is at rest does not come back.
const PATIENCE: Duration = Duration::from_secs(10);
/// How long a program may take to begin on a busy machine, where a virtual machine and its many classes want seconds of
/// processor time.
const START: Duration = Duration::from_mins(2);
/// So many writes in a row are more than luck.
const STEADY: usize = 20;
/// How long a killed server is gone. Where it is back first, clients meet it before they hear of the new master.
const ABSENCES: &[u64] = &[0, 300, 600, 800, 1500];

/// So long after it lost the Duke that told it of new masters Jedis asks for the next one. Whatever happens before is
/// news to it only then.
const DEAF: Duration = Duration::from_millis(5500);

/// Long enough to tell libraries that leave a master which hangs from those that wait for it.
const FROZEN: Duration = Duration::from_secs(8);

/// What is done, and to whom.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    /// Fifty kills and ordered moves, ten deletions and rolls of the Dukes, and five freezes, instead of a few.
    #[arg(long)]
    long: bool,
    /// Only these libraries.
    #[arg(long)]
    library: Vec<String>,
    /// Another Duke than the one the source tree gives.
    #[arg(long)]
    duke: Option<PathBuf>,
    /// A group that asks clients for a password and TLS.
    #[arg(long)]
    tls: bool,
    /// Also rewrite the table of settings in `docs/clients.md`, or with `--tls` `docs/tls.md`.
    #[arg(long, conflicts_with = "library")]
    write: bool,
}

/// What happens to the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    /// The master's process dies and is started again.
    Kill,
    /// The master's process is not run for [`FROZEN`], and closes no connection meanwhile.
    Freeze,
    /// As when the master's pod is deleted: it makes way and ends, and an empty server comes at another address.
    Deletion,
    /// The master is moved by `SENTINEL FAILOVER`.
    Move,
    /// All Dukes are replaced, and then the master is moved: who did not notice the first fails at the second.
    Roll,
}

impl Event {
    const ALL: [Self; 5] = [
        Self::Kill,
        Self::Freeze,
        Self::Deletion,
        Self::Move,
        Self::Roll,
    ];

    const fn name(self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Freeze => "freeze",
            Self::Deletion => "deletion",
            Self::Move => "move",
            Self::Roll => "roll",
        }
    }

    /// Heads the table's column of so many such events.
    fn head(self, count: usize) -> String {
        match self {
            Self::Kill => format!("master killed ({count} times), ms"),
            Self::Freeze => format!("frozen for {} s ({count}), ms", FROZEN.as_secs()),
            Self::Deletion => format!("deleted ({count}), ms"),
            Self::Move => format!("moved ({count}), ms"),
            Self::Roll => format!("Dukes replaced, master moved ({count}), ms"),
        }
    }

    fn schedule(is_long: bool) -> Vec<Self> {
        let counts = if is_long {
            [50, 5, 10, 50, 10]
        } else {
            [5, 2, 3, 5, 2]
        };
        let events = Self::ALL.into_iter();
        let repeated = events.zip(counts);
        repeated
            .flat_map(|(event, count)| std::iter::repeat_n(event, count))
            .collect()
    }
}

/// Takes the libraries of `plan` through its events, prints how each fared and a closing line, and says whether all was well.
///
/// # Errors
/// When something cannot be fetched, built or started, or the group itself does not come to rest.
pub async fn run(plan: &Plan) -> Result<bool> {
    let chosen = |library: &&Library| {
        plan.library.is_empty() || plan.library.iter().any(|name| name == library.name)
    };
    let chosen: Vec<Library> = LIBRARIES.iter().filter(chosen).copied().collect();
    ensure!(!chosen.is_empty(), "no library is called so");
    package::ensure_for_clients().await?;
    let mut programs = Vec::new();
    for library in chosen.iter().copied() {
        programs.push((library, Program::ensure(library).await?));
    }
    let duke = match &plan.duke {
        Some(path) => std::path::absolute(path)?,
        None => image::programs().await?.join("duke"),
    };
    let group = Group::start(duke, plan.tls).await?;
    if !plan.tls && plan.library.is_empty() {
        snippet::try_all(&group).await?;
    }
    let mut trial = Trial::begin(group, programs).await?;
    for (number, event) in Event::schedule(plan.long).into_iter().enumerate() {
        trial.go_through(number, event).await?;
    }
    let table = table::markdown(&chosen, &trial.records, plan.tls)?;
    progress::print(&table);
    if plan.write {
        table::write(
            &table::for_guide(&chosen, &trial.records, plan.tls)?,
            plan.tls,
        )?;
    }
    Ok(trial.conclude())
}

/// Makes the client program of a library, for a group that is somewhere else.
///
/// # Errors
/// When no library is called so, or its program cannot be made.
pub async fn program(name: &str) -> Result<Program> {
    program_among(LIBRARIES, name).await
}

/// The same for a library's cluster client.
///
/// # Errors
/// As [`program`].
pub async fn cluster_program(name: &str) -> Result<Program> {
    program_among(CLUSTER_LIBRARIES, name).await
}

async fn program_among(libraries: &[Library], name: &str) -> Result<Program> {
    let library = libraries.iter().find(|library| library.name == name);
    let library = library.with_context(|| format!("no library is called {name}"))?;
    package::ensure_for_clients().await?;
    Program::ensure(*library).await
}

/// The group and its clients.
struct Trial {
    group: Group,
    clients: Vec<(Library, Program, Client)>,
    /// How many client programs were started.
    lives: usize,
    records: Records,
}

impl Trial {
    async fn begin(group: Group, programs: Vec<(Library, Program)>) -> Result<Self> {
        let mut trial = Self {
            group,
            clients: Vec::new(),
            lives: 0,
            records: Records::new(),
        };
        for (library, program) in programs {
            let client = trial.start(library, &program).await?;
            trial.clients.push((library, program, client));
        }
        Ok(trial)
    }

    /// Starts a client program and waits until it writes.
    async fn start(&mut self, library: Library, program: &Program) -> Result<Client> {
        self.lives += 1;
        let log = self.group.folder().join(format!("{}.log", library.name));
        let mut env = Command::new("env");
        env.envs(self.group.protection.environment());
        let sentinel = self.group.service.address.to_string();
        let prefix = format!("{}:{}:", library.name, self.lives);
        let mut client = program.start(env, &sentinel, prefix, &log)?;
        let (_, writes) = client.writes(Instant::now(), STEADY, START).await;
        ensure!(
            writes,
            "{} does not begin: see {}",
            library.name,
            log.display()
        );
        Ok(client)
    }

    async fn go_through(&mut self, number: usize, event: Event) -> Result<()> {
        let struck = Instant::now();
        match event {
            Event::Kill => {
                let absence = ABSENCES.get(number % ABSENCES.len()).copied();
                let absence = Duration::from_millis(absence.unwrap_or_default());
                self.group.kill(absence).await?;
            }
            Event::Freeze => self.group.freeze(FROZEN).await?,
            Event::Deletion => self.group.delete(number).await?,
            Event::Move => self.group.fail_over(number).await?,
            Event::Roll => {
                self.group.roll().await?;
                tokio::time::sleep(DEAF).await;
                self.group.fail_over(number).await?;
            }
        }
        self.group.settled().await?;
        let rest = Instant::now();
        let mut line = format!("{} {number}:", event.name());
        for index in 0..self.clients.len() {
            let Some((library, program, client)) = self.clients.get_mut(index) else {
                continue;
            };
            let (library, program) = (*library, program.clone());
            let (writes, is_back) = client.writes(rest, STEADY, PATIENCE).await;
            let gap = longest(&writes, struck).unwrap_or(PATIENCE);
            // A master that dies takes its last writes with it; one that thaws answers those that waited for it.
            let lost = if matches!(event, Event::Kill | Event::Freeze) {
                0
            } else {
                let keys: Vec<String> = writes.iter().map(|write| client.key(*write)).collect();
                self.group.missing(&keys).await?
            };
            let record = self.records.entry((library.name, event)).or_default();
            line += &record.add(library, event, is_back.then_some(gap), lost);
            if !is_back {
                let client = self.start(library, &program).await?;
                if let Some(place) = self.clients.get_mut(index) {
                    place.2 = client;
                }
            }
        }
        progress::say(&line);
        Ok(())
    }

    fn conclude(&self) -> bool {
        let (mut passed, mut failed) = (0, 0);
        for ((library, event), record) in &self.records {
            progress::print(&format!(
                "{library}, {}: {}",
                event.name(),
                record.summary()
            ));
            passed += record.passed;
            failed += record.failed;
        }
        let word = if failed == 0 { "ok" } else { "FAILED" };
        if failed > 0 {
            let folder = self.group.folder().display();
            progress::print(&format!(
                "what clients, servers and Dukes said is in {folder}"
            ));
        }
        progress::print(&format!(
            "test result: {word}. {passed} passed; {failed} failed"
        ));
        failed == 0
    }
}

/// The longest time between two writes that ended after `since`.
#[must_use]
pub fn longest(writes: &[Write], since: Instant) -> Option<Duration> {
    let pairs = writes.windows(2).filter_map(|pair| match pair {
        [one, next] if next.at > since => Some(next.at - one.at),
        _ => None,
    });
    pairs.max()
}
