//! A modelled server's directives.

use std::collections::BTreeMap;

use duke_resp::{Bytes, Frame};

const BUFFERS: &str = "client-output-buffer-limit";

/// The server's own values of the directives that the operator reads.
const DEFAULTS: &str = "appendonly no
client-output-buffer-limit normal 0 0 0 replica 268435456 67108864 60 pubsub 33554432 8388608 60
maxmemory 0
maxmemory-clients 0
proto-max-bulk-len 536870912
repl-backlog-size 1048576
shutdown-on-sigterm default
tracking-table-max-keys 1000000";

#[derive(Clone, Default)]
pub(super) struct Config(BTreeMap<String, String>);

impl Config {
    /// Reads a `redis.conf` without following its includes.
    pub(super) fn parse(text: &str) -> Self {
        let mut config = Self::default();
        let lines = DEFAULTS.lines().chain(text.lines());
        for (key, value) in lines.filter_map(|line| line.split_once(' ')) {
            config.set(key, value.trim_matches('"'));
        }
        config
    }

    pub(super) fn get(&self, key: &str) -> &str {
        self.0.get(key).map_or("", String::as_str)
    }

    /// Setting the output buffer limits of some classes keeps those of the others.
    pub(super) fn set(&mut self, key: &str, value: &str) {
        let mut words = vec![value];
        if key == BUFFERS {
            let present: Vec<&str> = self.get(key).split_whitespace().collect();
            let kept = present.chunks(4).filter(|class| !value.contains(class[0]));
            words.extend(kept.flatten().copied());
        }
        let value = words.join(" ");
        self.0.insert(key.to_owned(), value);
    }

    /// The reply to `CONFIG GET`.
    pub(super) fn reply(&self, keys: &[Bytes]) -> Frame {
        let pair = |key: &Bytes| {
            let value = self.0.get(std::str::from_utf8(key).ok()?)?;
            Some([key.clone(), Bytes::from(value.clone())])
        };
        Frame::command(keys.iter().filter_map(pair).flatten())
    }
}
