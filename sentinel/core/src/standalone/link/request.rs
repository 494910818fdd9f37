//! Sends commands to servers and other sentinels. It applies `rename-command` for servers, and orders each request
//! relative to pending disk writes.

use crate::{
    link::SendOrder,
    standalone::{Standalone, link::purpose::Purpose, master::Master},
};

impl Standalone {
    /// Sends a command to a server under its configured name, if the server is connected.
    pub(crate) fn ask(&mut self, master: &mut Master, id: u64, purpose: Purpose, words: &[&str]) {
        let send_order = purpose.send_order();
        self.ask_by(send_order, master, id, purpose, words);
    }

    /// Like [`Self::ask`], with an explicit send order.
    pub(crate) fn ask_by(
        &mut self,
        send_order: SendOrder,
        master: &mut Master,
        id: u64,
        purpose: Purpose,
        words: &[&str],
    ) {
        let (name, rest) = words.split_first().unwrap_or((&"", &[]));
        let name = master.renamed(name).to_owned();
        if let Some(server) = master.server_of_mut(id) {
            let words = [&[name.as_str()], rest].concat();
            let (link, asked) = (&mut server.command, (purpose, send_order));
            self.links.ask(&mut self.outbox, link, asked, &words);
        }
    }

    /// Sends a command to another sentinel, if that is connected.
    pub(crate) fn ask_peer(&mut self, number: u64, purpose: Purpose, words: &[&str]) {
        if let Some(peer) = self.peers.get_mut(number) {
            let send_order = purpose.send_order();
            self.links.ask(
                &mut self.outbox,
                &mut peer.link,
                (purpose, send_order),
                words,
            );
        }
    }
}
