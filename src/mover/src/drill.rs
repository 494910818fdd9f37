//! The client of a failover drill. It writes numbered keys as a Sentinel client does, and measures the longest outage and
//! the acknowledged writes that are lost.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use duke_resp::Frame;
use pipeline_mover_api::connection::Access;
use pipeline_mover_api::session::{Drill, Event, Measurement};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::client::Client;
use crate::connection::{Connection, client_access};
use crate::session::Session;

/// The pause after each attempt, successful or not.
const PAUSE: Duration = Duration::from_millis(5);
/// A client's usual socket timeout.
const ATTEMPT_MAX: Duration = Duration::from_secs(2);
/// How long writes may fail at the start and at the end.
const OUTAGE_MAX: Duration = Duration::from_secs(20);
const WRITING_MAX: Duration = Duration::from_mins(15);
/// The number of writes before the fault is injected.
const WARM_UP: usize = 100;
/// The TTL that removes the keys of a drill whose pod was killed.
const EXPIRY_SECONDS: &str = "3600";
const BATCH: usize = 500;

struct Writer<'a> {
    drill: &'a Drill,
    prefix: String,
    master: Option<(String, Connection)>,
    /// The number of the next key. A write that failed may still have been applied.
    next: u64,
    acknowledged: Vec<u64>,
    last_acknowledged: Option<Instant>,
    gap: Duration,
}

pub(crate) async fn run(
    drill: &Drill,
    session: &mut Session,
    stop: &CancellationToken,
) -> Result<Event> {
    let mut writer = Writer {
        drill,
        prefix: format!("pipeline-drill:{:08x}:", rand::random::<u32>()),
        master: None,
        next: 0,
        acknowledged: Vec::new(),
        last_acknowledged: None,
        gap: Duration::ZERO,
    };
    while writer.acknowledged.len() < WARM_UP {
        let written = writer.write_until_acknowledged().await;
        written.context("the group does not accept the drill's writes")?;
    }
    let (ip, master) = writer.master.as_mut().context("no connection")?;
    let process_id = master.info("server").await?.number("process_id");
    let writing = Event::Writing {
        ip: ip.clone(),
        process_id: process_id.context("the master reports no process ID")?,
    };
    session.send(&writing).await;
    writer.gap = Duration::ZERO;
    let begun = Instant::now();
    while !session.is_released() && !stop.is_cancelled() && begun.elapsed() < WRITING_MAX {
        // Failures are what the drill measures.
        writer.write().await.ok();
    }
    let written = writer.write_until_acknowledged().await;
    written.context("writes have not resumed; the drill's keys expire in an hour")?;
    let measured = writer.check_and_delete().await;
    let measured = measured.context("checking the drill's keys, which expire in an hour")?;
    Ok(Event::Drilled(measured))
}

impl Writer<'_> {
    async fn write_until_acknowledged(&mut self) -> Result<()> {
        let begun = Instant::now();
        loop {
            match self.write().await {
                Err(_) if begun.elapsed() < OUTAGE_MAX => {}
                result => return result,
            }
        }
    }

    async fn write(&mut self) -> Result<()> {
        let attempt = timeout(ATTEMPT_MAX, Box::pin(self.attempt())).await;
        sleep(PAUSE).await;
        attempt.context("timed out")?
    }

    async fn attempt(&mut self) -> Result<()> {
        let (ip, mut master) = match self.master.take() {
            Some(known) => known,
            None => discover(self.drill).await?,
        };
        let number = self.next;
        self.next += 1;
        let key = format!("{}{number}", self.prefix);
        master
            .call(&["SET", &key, "1", "EX", EXPIRY_SECONDS])
            .await?;
        let now = Instant::now();
        let previous = self.last_acknowledged.replace(now).unwrap_or(now);
        self.gap = self.gap.max(now - previous);
        self.acknowledged.push(number);
        self.master = Some((ip, master));
        Ok(())
    }

    async fn check_and_delete(mut self) -> Result<Measurement> {
        let (_, mut master) = self.master.take().context("no connection")?;
        let command = |name: &str, numbers: &[u64]| -> Vec<String> {
            let keys = numbers.iter().map(|it| format!("{}{it}", self.prefix));
            [name.to_owned()].into_iter().chain(keys).collect()
        };
        let mut found = 0;
        for numbers in self.acknowledged.chunks(BATCH) {
            let reply = master.call(&command("EXISTS", numbers)).await?;
            found += reply.as_integer().unwrap_or(0).unsigned_abs();
        }
        let attempted: Vec<u64> = (0..self.next).collect();
        for numbers in attempted.chunks(BATCH) {
            master.call(&command("DEL", numbers)).await?;
        }
        let acknowledged = self.acknowledged.len() as u64;
        Ok(Measurement {
            gap_millis: self.gap.as_millis().try_into().unwrap_or(u64::MAX),
            acknowledged,
            lost: acknowledged - found,
        })
    }
}

/// Asks a Duke for the master, and connects to it. Returns its IP address too.
async fn discover(drill: &Drill) -> Result<(String, Connection)> {
    let access = client_access(&drill.live);
    let mut at_dukes = Access::clone(&access);
    if !drill.dukes_need_password {
        at_dukes.password_files.clear();
    }
    let context = || format!("asking {} for the master", drill.dukes);
    let duke = Client::connect(&drill.dukes, &at_dukes).await;
    let question = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &drill.master_name];
    let reply = duke.with_context(context)?.call(&question).await;
    let reply = reply.with_context(context)?;
    let Some([Frame::Bulk(ip), Frame::Bulk(port)]) = reply.as_array() else {
        bail!("the Dukes report no master");
    };
    let (ip, port) = (String::from_utf8_lossy(ip), String::from_utf8_lossy(port));
    let address = if ip.contains(':') {
        format!("[{ip}]:{port}")
    } else {
        format!("{ip}:{port}")
    };
    let client = Client::connect(&address, &access).await;
    let mut master = Connection::from(client.with_context(|| format!("connecting to {address}"))?);
    let is_master = master.info("replication").await?.is_master();
    ensure!(is_master, "{address} is not a master");
    Ok((ip.into_owned(), master))
}
