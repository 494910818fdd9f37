//! Decides which server the archiver follows, and when it changes to another. No I/O.
//!
//! A replica is preferred. The master is followed only while no replica continues the archive: with two data pods after
//! each restart or failover, and in any group while the replicas shut down before the master.

use pipeline_mover_api::Position;

use crate::client::Info;
use crate::timeline::Timeline;

/// Where a connection's stream begins.
#[derive(Clone, Debug)]
pub(super) struct Start {
    pub(super) position: Position,
    pub(super) parent: Option<Position>,
    /// The hash slots, if the server is in Cluster mode.
    pub(super) slots: Option<String>,
}

/// How a server was reached.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Route {
    Replicas,
    Master,
    /// Without a Service, which may be deleted before the servers stop.
    Direct,
}

#[derive(Debug)]
pub(super) struct Candidate {
    pub(super) route: Route,
    pub(super) info: Info,
}

impl Candidate {
    pub(super) fn run_id(&self) -> &str {
        self.info.get("run_id").unwrap_or_default()
    }

    /// A server that waits for its replicas to shut down accepts no writes, not even those of its master.
    pub(super) fn is_stopping(&self) -> bool {
        self.info.get("shutdown_in_milliseconds").is_some()
    }

    pub(super) fn is_healthy_replica(&self) -> bool {
        self.info.is_synced_replica() && !self.is_stopping()
    }

    /// The end of the stream, if this is a master that is shutting down.
    pub(super) fn final_position(&self) -> Option<Position> {
        let (start, _) = self.backlog()?;
        (self.info.is_master() && self.is_stopping()).then_some(start.position)
    }

    /// The current position, and the oldest offset from which the server can continue.
    fn backlog(&self) -> Option<(Start, u64)> {
        let info = &self.info;
        // These two fields count from one, and the first is -1 without a parent.
        let before = |field| info.number(field)?.checked_sub(1);
        let position = |field, offset: Option<u64>| {
            Some(Position {
                history: info.get(field)?.to_owned(),
                offset: offset?,
            })
        };
        let start = Start {
            position: position("master_replid", info.number("master_repl_offset"))?,
            parent: position("master_replid2", before("second_repl_offset")),
            slots: None,
        };
        Some((start, before("repl_backlog_first_byte_offset")?))
    }
}

/// What the archiver knows when it asks the servers.
pub(super) struct View {
    /// Includes what has arrived and is not stored yet.
    pub(super) timeline: Timeline,
    /// Whether the archiver has received SIGTERM.
    pub(super) is_stopping: bool,
}

pub(super) struct Choice {
    /// The candidate's index.
    pub(super) index: usize,
    pub(super) start: Start,
    /// Whether the stream follows the archive without a gap.
    pub(super) continues: bool,
}

impl View {
    pub(super) fn choose(&self, candidates: &[Candidate]) -> Option<Choice> {
        let has_replica = candidates.iter().any(Candidate::is_healthy_replica);
        let usable = candidates
            .iter()
            .enumerate()
            .filter_map(|(index, candidate)| {
                let (start, continues) = self.start(candidate, has_replica)?;
                Some(Choice {
                    index,
                    start,
                    continues,
                })
            });
        usable.max_by_key(|choice| {
            let route = candidates[choice.index].route;
            (
                choice.continues,
                route == Route::Replicas,
                route == Route::Master,
            )
        })
    }

    /// Where a usable server's stream would begin, and whether that continues the archive.
    fn start(&self, candidate: &Candidate, has_replica: bool) -> Option<(Start, bool)> {
        let (mut start, oldest) = candidate.backlog()?;
        let is_allowed = match candidate.route {
            Route::Replicas => candidate.is_healthy_replica(),
            Route::Master | Route::Direct => self.may_follow_master(candidate, &start, has_replica),
        };
        let Position { history, offset } = &mut start.position;
        match self.timeline.resume_offset(history, start.parent.as_ref()) {
            _ if !is_allowed => None,
            // The server is behind the archive, or is stopping and has nothing left to send.
            Some(resume) if resume > *offset || (resume == *offset && candidate.is_stopping()) => {
                None
            }
            Some(resume) if resume >= oldest => {
                *offset = resume;
                Some((start, true))
            }
            _ => (candidate.route != Route::Direct && !candidate.is_stopping())
                .then_some((start, false)),
        }
    }

    fn may_follow_master(&self, candidate: &Candidate, start: &Start, has_replica: bool) -> bool {
        let runs = &self.timeline.runs;
        let last_run = runs
            .iter()
            .rposition(|run| run.history == start.position.history);
        let is_deposed = last_run.is_some_and(|index| index + 1 < runs.len());
        // The archiver counts for `min-replicas-to-write`, and must not stand in for the only replica.
        let would_unblock_writes = candidate.info.get("min_slaves_good_slaves").is_some()
            && !(has_replica || self.is_stopping || candidate.is_stopping());
        candidate.info.is_master() && !is_deposed && !would_unblock_writes
    }

    /// Whether to disconnect from the `followed` server. `is_silent` is set if it has sent nothing lately.
    pub(super) fn should_leave(
        &self,
        followed: &Candidate,
        candidates: &[Candidate],
        is_silent: bool,
    ) -> bool {
        let best = self
            .choose(candidates)
            .map(|choice| candidates[choice.index].run_id());
        let has_better = best.is_some_and(|best| best != followed.run_id());
        match candidates
            .iter()
            .find(|it| it.run_id() == followed.run_id())
        {
            Some(current) if current.info.is_master() => best != Some(current.run_id()),
            Some(current) => current.is_stopping() || (has_better && !current.is_healthy_replica()),
            None => has_better && (is_silent || followed.info.is_master()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::segment::tests::header;

    const STOPPING: &str = "shutdown_in_milliseconds:9000";
    const RESYNCED: &str = "repl_backlog_first_byte_offset:151";
    const GUARDED: &str = "min_slaves_good_slaves:0";

    /// The archive ends at offset 100.
    fn view() -> View {
        View {
            timeline: Timeline {
                runs: vec![header(0, 100).run],
            },
            is_stopping: false,
        }
    }

    /// A server at offset 200 of the archive's history, except for `changes`.
    fn server(route: Route, role: &str, changes: &str) -> Candidate {
        let link = if role == "slave" { "up" } else { "" };
        let text = format!(
            "run_id:{role} role:{role} master_link_status:{link} master_replid:{} master_repl_offset:200 \
             repl_backlog_first_byte_offset:1 {changes}",
            "a".repeat(40)
        );
        Candidate {
            route,
            info: Info::parse(&text.replace(' ', "\n")),
        }
    }

    fn pair(replica: &str, master: &str) -> [Candidate; 2] {
        [
            server(Route::Replicas, "slave", replica),
            server(Route::Master, "master", master),
        ]
    }

    #[test]
    fn the_master_is_chosen_only_while_no_replica_continues_the_archive() {
        let down = "master_link_status:down";
        for (replica, master, expected) in [
            ("", "", Some((0, 100))),
            (down, "", Some((1, 100))),
            (STOPPING, "", Some((1, 100))),
            (RESYNCED, "", Some((1, 100))),
            ("master_repl_offset:90", "", Some((1, 100))),
            (RESYNCED, RESYNCED, Some((0, 200))),
            (down, GUARDED, None),
            (RESYNCED, GUARDED, Some((1, 100))),
            (down, STOPPING, Some((1, 100))),
            (
                down,
                "shutdown_in_milliseconds:1 master_repl_offset:100",
                None,
            ),
            (down, "repl_backlog_first_byte_offset:0", None),
        ] {
            let choice = view().choose(&pair(replica, master));
            let choice = choice.map(|it| (it.index, it.start.position.offset));
            assert_eq!(choice, expected, "{replica}; {master}");
        }
    }

    #[test]
    fn neither_a_deposed_master_nor_an_unrelated_address_is_followed() {
        let mut view = view();
        assert!(
            view.choose(&[server(Route::Direct, "master", "master_replid:b")])
                .is_none()
        );
        let candidates = [server(Route::Direct, "master", "")];
        assert!(view.choose(&candidates).is_some());
        let mut successor = header(1, 100).run;
        successor.history = "b".to_owned();
        view.timeline.runs.push(successor);
        assert!(view.choose(&candidates).is_none());
    }

    #[test]
    fn a_server_is_left_once_it_stops_or_a_better_one_exists() {
        let down = "master_link_status:down";
        for (followed, replica, master, expected) in [
            (0, "", "", false),
            (0, STOPPING, GUARDED, true),
            (0, down, "", true),
            (0, down, GUARDED, false),
            (1, "", "", true),
            (1, RESYNCED, "", false),
            (1, down, STOPPING, false),
            (1, down, GUARDED, true),
        ] {
            let candidates = pair(replica, master);
            let leaves = view().should_leave(&candidates[followed], &candidates, false);
            assert_eq!(leaves, expected, "{followed}: {replica}; {master}");
        }
        let [frozen, master] = pair("", "");
        let candidates = [master];
        assert_eq!(
            [false, true].map(|it| view().should_leave(&frozen, &candidates, it)),
            [false, true]
        );
    }
}
