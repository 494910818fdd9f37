//! The session tickets of one group, with which the operator resumes TLS 1.3 sessions.
//!
//! The cache of rustls keeps up to eight tickets for each server, each with a copy of the server's certificates. The operator
//! needs only one for its next connection.

use std::{
    fmt,
    sync::{Mutex, MutexGuard, PoisonError},
};

use rustls::{
    NamedGroup,
    client::{ClientSessionStore, Tls12ClientSessionValue, Tls13ClientSessionValue},
    pki_types::ServerName,
};

/// Bounds the tickets of pods that are gone.
const SERVERS_MAX: usize = 24;

type Entry = (ServerName<'static>, Tls13ClientSessionValue);

/// The newest ticket of each server, oldest first.
#[derive(Default)]
pub(super) struct Tickets(Mutex<Vec<Entry>>);

impl Tickets {
    fn all(&self) -> MutexGuard<'_, Vec<Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Tickets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Tickets")
    }
}

impl ClientSessionStore for Tickets {
    fn insert_tls13_ticket(&self, server: ServerName<'static>, ticket: Tls13ClientSessionValue) {
        let mut all = self.all();
        all.retain(|(known, _)| *known != server);
        if all.len() >= SERVERS_MAX {
            all.remove(0);
        }
        all.push((server, ticket));
    }

    fn take_tls13_ticket(&self, server: &ServerName<'static>) -> Option<Tls13ClientSessionValue> {
        let mut all = self.all();
        let place = all.iter().position(|(known, _)| known == server)?;
        Some(all.remove(place).1)
    }

    fn set_kx_hint(&self, _: ServerName<'static>, _: NamedGroup) {}

    fn kx_hint(&self, _: &ServerName<'_>) -> Option<NamedGroup> {
        None
    }

    fn set_tls12_session(&self, _: ServerName<'static>, _: Tls12ClientSessionValue) {}

    fn tls12_session(&self, _: &ServerName<'_>) -> Option<Tls12ClientSessionValue> {
        None
    }

    fn remove_tls12_session(&self, _: &ServerName<'static>) {}
}
