//! What is said on connections, and how it gets past the disk.

use crate::{
    link::Way,
    open::{Open, link::purpose::Purpose, master::Master},
};

impl Open {
    /// Sends a command to a server, by the name it has there, if its connection stands.
    pub(crate) fn ask(&mut self, master: &mut Master, id: u64, purpose: Purpose, words: &[&str]) {
        let way = purpose.way();
        self.ask_by(way, master, id, purpose, words);
    }

    /// The same, past the disk in another way than what it is for has as a rule.
    pub(crate) fn ask_by(
        &mut self,
        way: Way,
        master: &mut Master,
        id: u64,
        purpose: Purpose,
        words: &[&str],
    ) {
        let (name, rest) = words.split_first().unwrap_or((&"", &[]));
        let name = master.renamed(name).to_owned();
        if let Some(server) = master.server_of_mut(id) {
            let words = [&[name.as_str()], rest].concat();
            let (link, asked) = (&mut server.command, (purpose, way));
            self.links.ask(&mut self.outbox, link, asked, &words);
        }
    }

    /// Sends a command to another sentinel, if its connection stands.
    pub(crate) fn ask_peer(&mut self, number: u64, purpose: Purpose, words: &[&str]) {
        if let Some(peer) = self.peers.get_mut(number) {
            let way = purpose.way();
            self.links
                .ask(&mut self.outbox, &mut peer.link, (purpose, way), words);
        }
    }
}
