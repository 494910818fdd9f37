//! Client libraries that write all the time, and what a story costs them.

use std::{path::Path, time::Duration};

use anyhow::{Result, ensure};
use integration::verify::clients::{self, Client, Program, longest};
use pipeline_model::api::names::Names;
use tempfile::TempDir;
use tokio::time::Instant;

use super::{Group, figure, group::CLIENTS};
use crate::bed::SETTLE;

/// By the names that `testbed clients` gives them.
const LIBRARIES: [&str; 3] = ["redis-py", "go-redis", "redis-rs"];
/// The authority's file.
const AUTHORITY: &str = "ca.crt";
/// For how many seconds `docs/clients.md` tells clients to try again.
const REPEAT_SECONDS: &str = "2";
/// A command that hangs for longer is no better than one that fails.
const GAP_MAX: Duration = Duration::from_secs(30);
/// So many writes in a row are more than luck.
const STEADY: usize = 20;

/// Their programs, and a folder for what they need.
pub(crate) struct Libraries {
    programs: Vec<(&'static str, Program)>,
    folder: TempDir,
}

/// How clients come to a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Manner<'a> {
    pub(crate) password: &'a str,
    /// The authority that vouches for its servers; without one they do not ask for TLS.
    pub(crate) authority: Option<&'a str>,
    /// Whether they try again what failed, as every client has to when the master changes.
    pub(crate) repeats: bool,
}

/// A client of each library.
pub(crate) struct Clients(Vec<(&'static str, Client)>);

impl Libraries {
    /// Makes them, unless that was done before.
    pub(crate) async fn ensure() -> Result<Self> {
        let mut programs = Vec::new();
        for library in LIBRARIES {
            programs.push((library, clients::program(library).await?));
        }
        Ok(Self {
            programs,
            folder: TempDir::new()?,
        })
    }

    /// Starts a client of each, and waits until they write. `name` tells their keys from those of others.
    pub(crate) async fn start(
        &self,
        group: &Group<'_>,
        name: &str,
        manner: Manner<'_>,
    ) -> Result<Clients> {
        if let Some(authority) = manner.authority {
            std::fs::write(self.folder.path().join(AUTHORITY), authority)?;
        }
        let mut all = Vec::new();
        for (library, program) in &self.programs {
            let prefix = format!("{library}:{name}:");
            let client = start(group, program, prefix, manner, self.folder.path()).await?;
            all.push((*library, client));
        }
        Ok(Clients(all))
    }
}

async fn start(
    group: &Group<'_>,
    program: &Program,
    prefix: String,
    manner: Manner<'_>,
    folder: &Path,
) -> Result<Client> {
    let mut env = group.bed.program_on(CLIENTS, "env")?;
    env.env("REDIS_PASSWORD", manner.password);
    if manner.repeats {
        env.env("REPEAT_SECONDS", REPEAT_SECONDS);
    }
    if manner.authority.is_some() {
        env.env("REDIS_CA", folder.join(AUTHORITY))
            .env("REDIS_SERVER_NAME", Names::new("demo").data());
    }
    let log = folder.join("log");
    let mut client = program.start(env, &group.host("duke", 26379), prefix, &log)?;
    let (_, writes) = client.writes(Instant::now(), STEADY, SETTLE).await;
    ensure!(
        writes,
        "it does not begin: {}",
        std::fs::read_to_string(log)?
    );
    Ok(client)
}

impl Clients {
    /// They have to write on, and no command of theirs may have failed or hung.
    pub(crate) async fn were_served(&mut self, since: Instant, what: &str) -> Result<()> {
        for (library, client) in &mut self.0 {
            let (writes, goes_on) = client.writes(Instant::now(), STEADY, SETTLE).await;
            ensure!(goes_on, "{what}: {library} writes no more");
            let pairs = writes
                .windows(2)
                .filter_map(|pair| pair.first().zip(pair.last()));
            let failed = pairs.map(|(one, next)| next.number.saturating_sub(one.number) - 1);
            let failed = failed.sum::<u64>();
            let gap = longest(&writes, since).unwrap_or_default();
            let told = format!(
                "{} written, {failed} failed, longest gap {} ms",
                writes.len(),
                gap.as_millis()
            );
            figure(&format!("{what}, {library}"), told);
            ensure!(failed == 0, "{what}: {failed} commands of {library} failed");
            ensure!(gap <= GAP_MAX, "{what}: {library} waited for {gap:?}");
        }
        Ok(())
    }
}
