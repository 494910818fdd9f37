//! Staggers AOF rewrites and default snapshots across a group. The master's agent gives one server at a time the turn to fork. A
//! server forks without it if its rewrite is urgent, or if that agent does not answer.
//!
//! All servers of a group receive the same writes, so their own triggers would make them fork together. The agent takes over the
//! scheduling of rewrites unless the configuration sets it. Snapshots stay enabled, and the agent starts them slightly early. It
//! holds the turn during any fork of its server.

mod schedule;

use std::fs;
use std::time::{Duration, SystemTime};

use tokio::time::{Instant, sleep, timeout};
use tracing::{info, warn};

use self::schedule::{Need, Rewrites};
use super::{Info, Relief};
use crate::beat;
use crate::link::LinkError;
use crate::peers::Peers;
use crate::settings::Settings;
use crate::status::turns::{Request, TURN, Turn};

const PERIOD: Duration = Duration::from_millis(200);
/// How often the agent compares the server's configuration with its own changes.
const CONFIGURATION_PERIOD: Duration = Duration::from_secs(5);
const GROWTH: &str = "auto-aof-rewrite-percentage";
const LEAST_SIZE: &str = "auto-aof-rewrite-min-size";
const SERVER_DEFAULT: &str = "67108864";
/// A pebibyte, which no AOF reaches. The operator recognises the extra byte, and does not revert the value.
const TAKEN_OVER: &str = "1125899906842625";

#[derive(Debug)]
pub(in crate::run) struct Forks {
    pub(in crate::run) settings: Settings,
    pub(in crate::run) peers: Peers,
}

/// What the agent knows of one process of the server.
#[derive(Debug, Default)]
struct Process {
    id: u64,
    configured: Option<Instant>,
    rewrites: Rewrites,
    schedules_rewrites: bool,
    /// Whether the agent's user may not run `BGREWRITEAOF`.
    is_denied: bool,
    has_default_snapshots: bool,
    /// The number of replicas that the group should have, or 0 if that is unknown.
    replicas: usize,
}

impl Forks {
    pub(in crate::run) async fn run(&self, relief: &Relief) -> ! {
        let (mut reports, mut process) = (relief.info.subscribe(), Process::default());
        let (memory, mut answered) = (&relief.supervisor.memory, Instant::now());
        loop {
            let has_news = timeout(beat::until_next(TURN / 4), reports.changed())
                .await
                .is_ok();
            let report = reports.borrow_and_update().clone();
            let info = &report;
            if has_news {
                self.observe(relief, info, &mut process).await;
            }
            let is_running = info.has_fork() || memory.reading.borrow().has_fork;
            if is_running {
                let turn = self.request(relief, info, true).await;
                answered = turn.map_or(answered, |_| Instant::now());
                let mut activity = memory.activity();
                let continues = activity.may_lag && answered.elapsed() < TURN / 2;
                let is_allowed = turn.map_or(continues, |it| it == Turn::Spare);
                // After a change of master, a gate would hold every reply until this replica had synced again.
                let is_needed = info.is_master() || relief.status.gate.is_configured();
                activity.may_lag = is_allowed && activity.may_pause && !is_needed;
            } else {
                memory.activity().may_lag = false;
            }
            if has_news && let Some((command, need)) = due(relief, info, &mut process) {
                // A master that has no agent, such as the mover of a standby, gives no turns.
                let turn = self.request(relief, info, false).await;
                if turn != Some(Turn::Denied) || need == Need::Urgent {
                    start(relief, command, &mut process).await;
                    reports.mark_unchanged();
                }
            }
            if is_running {
                sleep(PERIOD).await;
            }
        }
    }

    async fn observe(&self, relief: &Relief, info: &Info, process: &mut Process) {
        let id = info.number("process_id");
        if process.id != id {
            *process = Process {
                id,
                ..Process::default()
            };
        }
        if process
            .configured
            .is_none_or(|it| it.elapsed() > CONFIGURATION_PERIOD)
        {
            process.configured = Some(Instant::now());
            self.configure(relief, info, process).await;
        }
        let activity = *relief.supervisor.memory.activity();
        let is_busy = info.has_fork() || activity.is_syncing;
        let mut turns = relief.status.turns();
        turns.observe(info, is_busy, process.replicas, Instant::now());
    }

    /// Takes the rewrites over, or gives them back.
    async fn configure(&self, relief: &Relief, info: &Info, process: &mut Process) {
        let Relief {
            server, supervisor, ..
        } = relief;
        let followers = self.settings.followers.as_ref().map(fs::read_to_string);
        let replicas = followers.and_then(|it| it.ok()?.trim().parse().ok());
        process.replicas = replicas.unwrap_or(0);
        if info.number("aof_enabled") == 0 {
            let points = server.setting("save").await;
            process.has_default_snapshots = points.as_deref() == Some(schedule::SAVE_POINTS);
            return;
        }
        let (Some(present), Ok(configured), Ok(growth)) = (
            server.setting(LEAST_SIZE).await,
            supervisor.directive(LEAST_SIZE),
            supervisor.directive(GROWTH),
        ) else {
            return;
        };
        // The operator sets a new directive before the mounted file has it.
        let has_growth =
            growth.is_some() || server.setting(GROWTH).await.is_some_and(|it| it != "100");
        let is_free = configured.is_none() && !has_growth && !process.is_denied;
        process.schedules_rewrites = match present.as_str() {
            SERVER_DEFAULT if is_free => server.set(LEAST_SIZE, TAKEN_OVER).await,
            TAKEN_OVER if !is_free => {
                let value = configured.as_deref().unwrap_or(SERVER_DEFAULT);
                !server.set(LEAST_SIZE, value).await
            }
            other => other == TAKEN_OVER,
        };
    }

    /// `None` if the master's agent does not answer.
    async fn request(&self, relief: &Relief, info: &Info, is_running: bool) -> Option<Turn> {
        let request = Request {
            host: self.settings.announce_ip,
            is_running,
            received: info.number("slave_read_repl_offset"),
        };
        if info.is_master() {
            // The master's own fork never lags, and must not keep a replica's from doing so.
            let request = |_| relief.status.turns().request(request, Instant::now());
            return Some(is_running).filter(|it| !it).map(request);
        }
        if !info.is_synced_replica() {
            return Some(Turn::Denied);
        }
        let master = info.get("master_host")?.parse().ok()?;
        let parameters = request.parameters();
        let page = Box::pin(self.peers.query(master, "/fork-turn", &parameters));
        Turn::parse(&page.await?)
    }
}

fn due(relief: &Relief, info: &Info, process: &mut Process) -> Option<(&'static str, Need)> {
    if info.number("aof_enabled") == 0 {
        let is_due =
            process.has_default_snapshots && schedule::is_snapshot_due(info, SystemTime::now());
        return is_due.then_some(("BGSAVE", Need::Due));
    }
    let need = process
        .rewrites
        .need(info, relief.disk_space(), Instant::now())?;
    // A server does not defragment while it has a fork.
    let can_wait = need == Need::Due && relief.supervisor.memory.activity().is_fragmented;
    (process.schedules_rewrites && !can_wait).then_some(("BGREWRITEAOF", need))
}

async fn start(relief: &Relief, command: &str, process: &mut Process) {
    process.rewrites.attempt(Instant::now());
    match relief.server.order(&[command]).await {
        Ok(_) => info!(command, "started a fork"),
        Err(error) => {
            warn!(command, %error, "cannot start a fork");
            if matches!(error, LinkError::Refused(text) if text.starts_with("NOPERM")) {
                (process.is_denied, process.configured) = (true, None);
            }
        }
    }
}
