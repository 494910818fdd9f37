//! The commands that Dukes send to data servers.

use std::net::SocketAddr;

use duke_resp::{Bytes, Frame};

use super::{Change, Effect, FULL, Persistence, Server, UNKNOWN};
use crate::{history::History, network::ConnectionId, options::Group, queue::Micros};

impl Server {
    /// Takes a command of a Duke's.
    pub(crate) fn take(
        &mut self,
        now: Micros,
        from: ConnectionId,
        words: &[Bytes],
        history: &mut History,
    ) -> Effect {
        if self.standalone.group == Group::Managed
            && let Some(reply) = self.log_in(from, words)
        {
            return Effect::plain(reply);
        }
        self.finish_save(now);
        let first: &[u8] = words.first().map_or(b"", |word| word);
        let queue = self.queued.iter().position(|(id, _)| *id == from);
        if let Some(queue) = queue
            && first != b"EXEC"
        {
            self.queued[queue].1.push(words.to_vec());
            return Effect::plain(Frame::simple("QUEUED"));
        }
        if let Some(effect) = self.take_in_cluster(now, words) {
            return effect;
        }
        match first {
            b"PING" if self.loading => {
                Effect::plain(Frame::error("LOADING the dataset is in memory soon"))
            }
            b"PING" if self.denies_ping => Effect::plain(Frame::error("NOPERM no PING")),
            b"PING" if self.is_full => Effect::plain(Frame::error(FULL)),
            b"PING" => Effect::plain(Frame::simple("PONG")),
            b"INFO" => Effect::plain(Frame::Bulk(self.info(now, history))),
            b"BGSAVE" => Effect::plain(self.begin_save(now)),
            b"MULTI" => {
                self.queued.push((from, Vec::new()));
                Effect::plain(Frame::ok())
            }
            b"EXEC" => match queue {
                Some(queue) => {
                    let (_, commands) = self.queued.remove(queue);
                    self.execute(now, from, &commands, history)
                }
                None => Effect::plain(Frame::error("ERR EXEC without MULTI")),
            },
            b"REPLICAOF" => self.replicate(now, words, history),
            b"CLIENT" => self.client(now, words),
            b"AUTH" => Effect::plain(Frame::ok()),
            _ if self.standalone.group == Group::Standalone => {
                self.take_standalone(now, from, words, history)
            }
            _ => Effect::plain(Frame::error(UNKNOWN)),
        }
    }

    fn begin_save(&mut self, now: Micros) -> Frame {
        let Some(time) = self.save_time else {
            return Frame::error("NOPERM no BGSAVE");
        };
        if self.saving_until.is_some() {
            return Frame::error("ERR Background save already in progress");
        }
        self.saving_until = Some(now + time);
        self.changed();
        Frame::simple("Background saving started")
    }

    fn finish_save(&mut self, now: Micros) {
        if self.saving_until.take_if(|end| *end <= now).is_some() {
            if self.persistence == Persistence::Snapshot && !self.is_full {
                self.store();
            }
            self.changed();
        }
    }

    fn execute(
        &mut self,
        now: Micros,
        from: ConnectionId,
        commands: &[Vec<Bytes>],
        history: &mut History,
    ) -> Effect {
        if std::mem::take(&mut self.hold.refuses_next) {
            return Effect::plain(Frame::error("EXECABORT this user may not do that"));
        }
        let mut whole = Effect::plain(Frame::Null);
        let mut replies = Vec::with_capacity(commands.len());
        for words in commands {
            let effect = self.take(now, from, words, history);
            whole.kills |= effect.kills;
            whole.change = effect.change.or(whole.change);
            whole.consequence = effect.consequence.or(whole.consequence);
            replies.push(effect.reply);
        }
        whole.reply = Frame::Array(replies);
        whole
    }

    pub(super) fn replicate(
        &mut self,
        now: Micros,
        words: &[Bytes],
        history: &mut History,
    ) -> Effect {
        let text = |index: usize| {
            words
                .get(index)
                .and_then(|word| std::str::from_utf8(word).ok())
                .unwrap_or_default()
        };
        if self.loading {
            return Effect::plain(Frame::error("LOADING the dataset is in memory soon"));
        }
        let change = if text(1) == "NO" {
            self.lead(history).then_some(Change::Leads)
        } else {
            let master = text(1).parse().ok().zip(text(2).parse().ok());
            let master = master.map(|(ip, port)| SocketAddr::new(ip, port));
            match master {
                Some(master) => self.follow(now, master).then_some(Change::Follows),
                None => return Effect::plain(Frame::error("ERR Invalid master port")),
            }
        };
        Effect {
            change,
            ..Effect::plain(Frame::ok())
        }
    }
}
