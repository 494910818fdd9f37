//! Builds the `MULTI` transaction that changes a server's role, and interprets its reply.
//!
//! Managed and standalone mode use it for promotions, demotions and repointing. The order of the commands matters.
//! Clients are disconnected after the role has changed, so that none can reconnect to the old role. Paused writes are
//! released last, when their clients are gone.

use duke_resp::{Bytes, Frame};

use crate::info::{self, Role};

/// The placeholder master of a replica that must not replicate. Nothing listens at this address.
pub(crate) const NOWHERE: [&str; 2] = ["127.0.0.1", "1"];
/// The arguments of `REPLICAOF` that promote a server.
pub(crate) const NO_ONE: [&str; 2] = ["NO", "ONE"];

/// Sent before the transaction to a master whose writes are not paused. Above `maxmemory`, a Redis 7.0 or 7.2 master
/// rejects every command of a transaction unless writes are paused.
pub(crate) const PRELUDE: [&str; 4] = ["CLIENT", "PAUSE", "50", "WRITE"];

/// The optional parts of the transaction.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Besides {
    /// Save the new role in the server's configuration file.
    pub(crate) rewrite: bool,
    /// Disconnect clients, so that they look up the master again.
    pub(crate) cut: bool,
    /// End a pause of writes.
    pub(crate) unpause: bool,
}

/// One optional command of the transaction.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Courtesy {
    Rewrite,
    Cut,
    Unpause,
}

impl Courtesy {
    /// The command and its subcommand.
    pub(crate) fn words(self) -> [&'static str; 2] {
        match self {
            Self::Rewrite => ["CONFIG", "REWRITE"],
            Self::Cut => ["CLIENT", "KILL"],
            Self::Unpause => ["CLIENT", "UNPAUSE"],
        }
    }

    /// The optional command that `words` start with, if any.
    pub(crate) fn of(words: &[&str]) -> Option<Self> {
        let all = [Self::Rewrite, Self::Cut, Self::Unpause];
        all.into_iter().find(|it| words.starts_with(&it.words()))
    }
}

impl Besides {
    /// Only disconnects clients.
    pub(crate) const CUT: Self = Self {
        rewrite: false,
        cut: true,
        unpause: false,
    };

    /// A copy without the command `what`.
    pub(crate) fn without(mut self, what: Courtesy) -> Self {
        match what {
            Courtesy::Rewrite => self.rewrite = false,
            Courtesy::Cut => self.cut = false,
            Courtesy::Unpause => self.unpause = false,
        }
        self
    }
}

/// Whether the reply to a demotion shows that the server was a master until then, and accepted the command.
///
/// If two leaders demote the same master at once, this holds for only one of them. The other must neither promote a
/// server nor undo the demotion.
pub(crate) fn ended_a_term(reply: &Frame) -> bool {
    let replies = reply.as_array().unwrap_or_default();
    let [said, obeyed, ..] = replies else {
        return false;
    };
    let was_master = said
        .as_text()
        .is_some_and(|text| info::read(text).role == Role::Master);
    was_master && obeyed.as_error().is_none()
}

/// The error with which a server rejected its demotion.
pub(crate) fn refusal(reply: &Frame) -> Option<&Bytes> {
    let obeyed = reply.as_array().and_then(|replies| replies.get(1));
    reply.as_error().or_else(|| obeyed?.as_error())
}

/// Whether the role change succeeded, judged by the first element of the reply to `EXEC`.
pub(crate) fn is_carried_out(reply: &Frame) -> bool {
    let first = reply.as_array().and_then(<[Frame]>::first);
    first.is_some_and(|first| first.as_error().is_none())
}

/// The commands of the transaction, without the final `EXEC`. `order` is `REPLICAOF` or `SLAVEOF`. A demotion to
/// [`NOWHERE`] starts with `INFO`, which shows the role that the server had until then.
pub(crate) fn commands<'a>(
    order: &'a str,
    [host, port]: [&'a str; 2],
    besides: Besides,
) -> Vec<Vec<&'a str>> {
    let Besides {
        rewrite,
        cut,
        unpause,
    } = besides;
    let mut all = vec![vec!["MULTI"]];
    if [host, port] == NOWHERE {
        all.push(vec!["INFO"]);
    }
    all.push(vec![order, host, port]);
    if rewrite {
        all.push(vec!["CONFIG", "REWRITE"]);
    }
    if cut {
        all.push(vec!["CLIENT", "KILL", "TYPE", "normal"]);
        all.push(vec!["CLIENT", "KILL", "TYPE", "pubsub"]);
    }
    if unpause {
        all.push(vec!["CLIENT", "UNPAUSE"]);
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leader_that_found_a_master_ended_its_reign() {
        let said = |role: &str| Frame::bulk(format!("run_id:r\r\nrole:{role}\r\n"));
        let (ok, refused) = (Frame::ok(), Frame::error("NOPERM"));
        let replies = [
            (Frame::Array(vec![said("master"), ok.clone()]), true),
            (Frame::Array(vec![said("slave"), ok.clone()]), false),
            (Frame::Array(vec![said("master"), refused.clone()]), false),
            (Frame::Array(vec![refused.clone(), ok]), false),
            (refused, false),
        ];
        for (reply, ended) in replies {
            assert_eq!(ended_a_term(&reply), ended, "{reply:?}");
        }
    }
}
