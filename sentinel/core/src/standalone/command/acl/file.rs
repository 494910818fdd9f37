//! `ACL LOAD` and `ACL SAVE`, which read and write the `aclfile`.
//!
//! The file I/O runs in the background, and only the requesting client waits for it. An invalid file changes no user.

use duke_resp::Frame;

use crate::{
    id::ClientId,
    output::{Errand, Output},
    sentinel_conf::{Conf, ConfError, ServerConf},
    standalone::{
        Standalone,
        session::{Awaited, Reply},
    },
};

const NO_FILE: &str = "ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the \
     ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file \
     set) in order to store users in the Redis configuration.";
const NOT_SAVED: &str = "ERR There was an error trying to save the ACLs. Please check the server logs for more information";

impl Standalone {
    pub(super) fn load_users(&mut self) -> Reply {
        let Some(path) = self.settings.server.aclfile.clone() else {
            return Reply::Now(Frame::error(NO_FILE));
        };
        self.tell(Output::Errand(Errand::Read { path }));
        Reply::Later(Awaited::UsersRead)
    }

    pub(super) fn save_users(&mut self) -> Reply {
        let Some(path) = self.settings.server.aclfile.clone() else {
            return Reply::Now(Frame::error(NO_FILE));
        };
        let line = |line: String| format!("user {line}\n");
        let text = self.users.printed().into_iter().map(line).collect();
        self.tell(Output::Errand(Errand::Write { path, text }));
        Reply::Later(Awaited::UsersWritten)
    }

    /// Handles the contents of the ACL file, which was read for `ACL LOAD` or after `SIGHUP`.
    pub(crate) fn users_read(&mut self, path: &str, text: Result<String, String>) {
        let client = self.sessions.next_waiter(|it| it == Awaited::UsersRead);
        let reply = match text {
            Ok(text) => self.take_users(client, path, &text),
            Err(error) => Frame::error(format!(
                "ERR Error loading ACLs, opening file '{path}': {error}"
            )),
        };
        match (client, reply.as_error()) {
            (Some(client), _) => self.answer_later(client, reply),
            (None, Some(refusal)) => {
                tracing::warn!(refusal = %String::from_utf8_lossy(refusal), "could not reload the ACL file; keeping the current users");
            }
            (None, None) => tracing::info!(path, "reloaded the ACL file"),
        }
    }

    /// Handles the result of writing the ACL file.
    pub(crate) fn users_written(&mut self, error: Option<String>) {
        let Some(client) = self.sessions.next_waiter(|it| it == Awaited::UsersWritten) else {
            return;
        };
        let reply = match error {
            None => Frame::ok(),
            Some(error) => {
                tracing::warn!(%error, "could not write the ACL file");
                Frame::error(NOT_SAVED)
            }
        };
        self.answer_later(client, reply);
    }

    /// Replaces the users with those in `text`, or changes nothing if it has an error.
    fn take_users(&mut self, client: Option<ClientId>, path: &str, text: &str) -> Frame {
        let server = ServerConf {
            requirepass: self.settings.server.requirepass.clone(),
            ..ServerConf::default()
        };
        let mut settings = Conf {
            server,
            ..Conf::default()
        };
        if let Err(ConfError { line, reason, .. }) = settings.read_users(text) {
            return Frame::error(format!(
                "ERR {path}:{line}: {reason}. WARNING: ACL errors detected, no change to the previously \
                 active ACL rules was performed"
            ));
        }
        let changed = self.users.reload(&settings.server);
        self.tell(Output::Distrust);
        self.part_from(client, |user| changed.iter().any(|name| name == user));
        Frame::ok()
    }
}
