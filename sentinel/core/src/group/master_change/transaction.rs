//! The transaction that gives a server another role: which commands, and in what order.
//!
//! One for every role there is to give, in both kinds of groups. Whatever cuts clients off comes behind the new role,
//! so that nobody is back before it; what wakes those whose writes were held comes last.

use duke_resp::{Bytes, Frame};

use crate::info::{self, Role};

/// Where a server that follows nothing looks for its master: nobody listens there.
pub(crate) const NOWHERE: [&str; 2] = ["127.0.0.1", "1"];
/// To be a master, as `REPLICAOF` says it.
pub(crate) const NO_ONE: [&str; 2] = ["NO", "ONE"];

/// What goes before the transaction of a master whose writes are not held. Above its `maxmemory` a master of Redis 7.0 or 7.2
/// refuses every command of a transaction, unless it holds writes.
pub(crate) const PRELUDE: [&str; 4] = ["CLIENT", "PAUSE", "50", "WRITE"];

/// What belongs to the transaction besides the role.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Besides {
    /// The server keeps the role in its configuration file.
    pub(crate) rewrite: bool,
    /// Clients are cut off: they are to ask for the master anew.
    pub(crate) cut: bool,
    /// Clients' writes are held no longer.
    pub(crate) unpause: bool,
}

/// A command that belongs to the transaction besides the role.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) enum Courtesy {
    Rewrite,
    Cut,
    Unpause,
}

impl Courtesy {
    /// What it is called.
    pub(crate) fn words(self) -> [&'static str; 2] {
        match self {
            Self::Rewrite => ["CONFIG", "REWRITE"],
            Self::Cut => ["CLIENT", "KILL"],
            Self::Unpause => ["CLIENT", "UNPAUSE"],
        }
    }

    /// Which one a command is, if it is any.
    pub(crate) fn of(words: &[&str]) -> Option<Self> {
        let all = [Self::Rewrite, Self::Cut, Self::Unpause];
        all.into_iter().find(|it| words.starts_with(&it.words()))
    }
}

impl Besides {
    /// Clients are cut off, and no more.
    pub(crate) const CUT: Self = Self {
        rewrite: false,
        cut: true,
        unpause: false,
    };

    /// The same but for this.
    pub(crate) fn without(mut self, what: Courtesy) -> Self {
        match what {
            Courtesy::Rewrite => self.rewrite = false,
            Courtesy::Cut => self.cut = false,
            Courtesy::Unpause => self.unpause = false,
        }
        self
    }
}

/// Whether a server that was told to follow nowhere was a master until then, by what it said first, and obeyed.
///
/// Only one of two leaders that move the same master at one time finds it so: the other one has nothing to promote
/// anybody for, and nothing to give back.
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

/// Why a server that was told to follow nowhere did not obey.
pub(crate) fn refusal(reply: &Frame) -> Option<&Bytes> {
    let obeyed = reply.as_array().and_then(|replies| replies.get(1));
    reply.as_error().or_else(|| obeyed?.as_error())
}

/// Whether a transaction was carried out: the answer to its EXEC begins with that of the order in it.
pub(crate) fn is_carried_out(reply: &Frame) -> bool {
    let first = reply.as_array().and_then(<[Frame]>::first);
    first.is_some_and(|first| first.as_error().is_none())
}

/// The commands of it but the EXEC behind them. `order` is REPLICAOF, or its older name. Who is to follow nowhere says
/// first what it is until then.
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
