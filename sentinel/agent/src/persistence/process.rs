//! Tracks the persistence mode of one server process, and derives the tasks that a change of mode requires.

use duke_resp::info::field;

use crate::link::kept::KeptLink;

/// The file that a server keeps current.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Mode {
    Aof,
    Snapshots,
    Nothing,
}

/// What a server reports.
#[derive(Clone, Debug)]
pub(super) struct Look {
    mode: Mode,
    info: String,
}

impl Look {
    /// Returns `None` if the server does not answer.
    pub(super) async fn take(server: &KeptLink) -> Option<Self> {
        // `aof_enabled` in `INFO` is 0 after a failed full sync, although the server will resume its AOF.
        let question = ["CONFIG", "GET", "appendonly", "save", "shutdown-on-sigterm"];
        let config = server.order(&question).await.ok()?;
        let value = |name: &str| {
            let mut pairs = config.as_array()?.chunks(2);
            let pair = pairs.find(|it| it[0].as_text().is_some_and(|it| it == name))?;
            str::from_utf8(pair.get(1)?.as_text()?).ok()
        };
        let saves_at_shutdown = value("shutdown-on-sigterm")?
            .split(' ')
            .any(|flag| flag == "save");
        let mode = if value("appendonly")? == "yes" {
            Mode::Aof
        } else if saves_at_shutdown || !value("save")?.is_empty() {
            Mode::Snapshots
        } else {
            Mode::Nothing
        };
        let question = ["INFO", "server", "replication", "persistence"];
        let info = server.order(&question).await.ok()?;
        let info = String::from_utf8_lossy(info.as_text()?).into_owned();
        Some(Self { mode, info })
    }

    fn says(&self, name: &str, value: &str) -> bool {
        field(&self.info, name) == Some(value)
    }

    fn number(&self, name: &str) -> u64 {
        let number = field(&self.info, name).and_then(|it| it.parse().ok());
        number.unwrap_or(0)
    }

    /// Whether it is reading or writing one of its files.
    fn uses_files(&self) -> bool {
        let activities = [
            "loading",
            "master_sync_in_progress",
            "rdb_bgsave_in_progress",
            "aof_rewrite_in_progress",
        ];
        activities.iter().any(|name| self.says(name, "1"))
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Task {
    RemoveStandIn,
    /// The RDB file is one that a client has requested.
    RecordRequest,
    ForgetRequest,
    Save,
}

/// What is known of the running process.
#[derive(Clone, Debug, Default)]
pub(super) struct Process {
    run_id: String,
    mode: Option<Mode>,
    had_aof: bool,
    /// Whether it has been master or in sync. Until then its files may be the only copy of the group's data.
    has_served: bool,
    needs_snapshot: bool,
    /// `rdb_saves` at the last poll.
    saves: u64,
}

impl Process {
    /// Records the result of a poll, and returns the tasks that are now due.
    pub(super) fn learn(
        &mut self,
        look: &Look,
        is_configured_for_aof: impl FnOnce() -> bool,
    ) -> Vec<Task> {
        let run_id = field(&look.info, "run_id").unwrap_or_default();
        if run_id != self.run_id {
            *self = Self {
                run_id: run_id.to_owned(),
                ..Self::default()
            };
        }
        self.had_aof |= look.mode == Mode::Aof;
        let mut tasks = Vec::new();
        if look.uses_files() {
            return tasks;
        }
        self.has_served |= look.says("role", "master") || look.says("master_link_status", "up");
        // A server that was started without its AOF, so that it loads the RDB file, has yet to enable it.
        let awaits_aof = !self.had_aof && is_configured_for_aof();
        let mode = if awaits_aof { Mode::Aof } else { look.mode };
        let before = self.mode.replace(mode);
        if before.is_none() && look.mode != Mode::Aof {
            tasks.push(Task::RemoveStandIn);
        }
        let has_changed = before.is_some_and(|before| before != mode);
        let saves = look.number("rdb_saves");
        let has_saved = saves > self.saves && look.says("rdb_last_bgsave_status", "ok");
        self.saves = saves;
        match mode {
            Mode::Nothing if has_saved && !has_changed => tasks.push(Task::RecordRequest),
            Mode::Aof | Mode::Snapshots if before != Some(mode) => tasks.push(Task::ForgetRequest),
            Mode::Nothing | Mode::Aof | Mode::Snapshots => {}
        }
        self.needs_snapshot = mode == Mode::Snapshots && (self.needs_snapshot || has_changed);
        if self.needs_snapshot && self.has_served {
            self.needs_snapshot = false;
            tasks.push(Task::Save);
        }
        tasks
    }

    /// Whether the server has changes that it will never write to its files, according to the last recorded poll.
    pub(super) fn outdates_files(&self, look: &Look) -> bool {
        self.mode == Some(Mode::Nothing)
            && self.has_served
            && !look.uses_files()
            && look.number("rdb_changes_since_last_save") > 0
    }
}

#[cfg(test)]
mod tests {
    use super::{Mode::*, Task::*, *};

    /// A master with changes. The `fields` replace those of its `INFO`.
    fn look(mode: Mode, fields: &str) -> Look {
        let usual = "run_id:a role:master rdb_changes_since_last_save:1 rdb_last_bgsave_status:ok";
        let info = format!("{fields} {usual}").replace(' ', "\n");
        Look { mode, info }
    }

    #[test]
    fn files_are_outdated_only_by_changes_that_a_serving_process_will_not_write() {
        for (mode, fields, is_configured, expected) in [
            (Nothing, "", false, true),
            (Nothing, "role:slave master_link_status:up", false, true),
            (Nothing, "role:slave master_link_status:down", false, false),
            (Nothing, "rdb_changes_since_last_save:0", false, false),
            (Nothing, "loading:1", false, false),
            (Nothing, "rdb_bgsave_in_progress:1", false, false),
            (Nothing, "", true, false),
            (Snapshots, "", false, false),
            (Aof, "", false, false),
        ] {
            let (mut process, look) = (Process::default(), look(mode, fields));
            process.learn(&look, || is_configured);
            assert_eq!(process.outdates_files(&look), expected, "{look:?}");
        }
    }

    #[test]
    fn a_configuration_file_that_lags_counts_only_for_a_process_that_had_no_aof() {
        let mut process = Process::default();
        process.learn(&look(Aof, ""), || true);
        for (fields, expected) in [("", true), ("run_id:b", false)] {
            let look = look(Nothing, fields);
            process.learn(&look, || true);
            assert_eq!(process.outdates_files(&look), expected, "{fields}");
        }
    }

    #[test]
    fn each_change_has_its_task_once() {
        let mut process = Process::default();
        let rows: [(Mode, &str, &[Task]); 10] = [
            (Aof, "role:slave", &[ForgetRequest]),
            (Snapshots, "role:slave", &[ForgetRequest]),
            (Snapshots, "", &[Save]),
            (Snapshots, "rdb_saves:1", &[]),
            // A save point came just before it was removed.
            (Nothing, "rdb_saves:2", &[]),
            (Nothing, "rdb_saves:3 rdb_last_bgsave_status:err", &[]),
            (Nothing, "rdb_saves:4 rdb_bgsave_in_progress:1", &[]),
            (Nothing, "rdb_saves:4", &[RecordRequest]),
            (Nothing, "run_id:b", &[RemoveStandIn]),
            (Snapshots, "run_id:b", &[ForgetRequest, Save]),
        ];
        for (mode, fields, expected) in rows {
            let tasks = process.learn(&look(mode, fields), || false);
            assert_eq!(tasks, expected, "{mode:?} {fields}");
        }
    }
}
