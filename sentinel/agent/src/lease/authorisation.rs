//! The conditions of a master's lease: which replicas it needs, and whether the Dukes still confirm it.
//!
//! They come from a majority of the Dukes, or from a file in the pod until the Dukes have been reached. The file is needed because
//! a master can be partitioned before its agent finds any Duke: the Service of a new group routes to the Dukes only about a second
//! after the bootstrap.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use super::SPREAD_MAX;
use crate::dukes::{Consent, Replicas};

/// The conditions of the lease. Each method that changes them returns whether a new lease period begins.
#[derive(Clone, Debug, Default)]
pub(super) struct Authorisation {
    replicas: Option<Replicas>,
    is_heard: bool,
    is_refuted: bool,
    spread: Duration,
}

impl Authorisation {
    /// The required replicas, or `None` if the group does not fence its master.
    pub(super) const fn replicas(&self) -> Option<&Replicas> {
        self.replicas.as_ref()
    }

    /// Whether the replicas were reported by a majority of the Dukes, and not taken from the file.
    pub(super) const fn is_heard(&self) -> bool {
        self.is_heard
    }

    /// Whether a majority reported another master at the last query. The replicas cannot renew the lease then.
    pub(super) const fn is_refuted(&self) -> bool {
        self.is_refuted
    }

    /// How much of a new lease period has already passed, because it counts from the majority's first reply.
    pub(super) const fn spread(&self) -> Duration {
        self.spread
    }

    /// Adopts the replicas that a majority reports. That begins a new period, unless the first reply is too old and fencing was
    /// neither turned on nor off.
    pub(super) fn renew(&mut self, consent: Consent) -> bool {
        let was_bounded = self.replicas.is_some();
        *self = Self {
            replicas: consent.replicas,
            is_heard: true,
            is_refuted: false,
            spread: consent.spread,
        };
        self.spread <= SPREAD_MAX || self.replicas.is_some() != was_bounded
    }

    /// Records that a majority reports another master, which may be this server's predecessor.
    pub(super) fn refute(&mut self, consent: Consent) -> bool {
        let was_bounded = self.replicas.is_some();
        if !(self.is_heard && was_bounded) {
            self.renew(consent);
        }
        self.is_refuted = true;
        self.replicas.is_some() != was_bounded
    }

    /// Records that no majority currently reports another master. If none was ever reached, `file` gives the number of required
    /// replicas. Without that file, fencing is off.
    ///
    /// # Errors
    ///
    /// The file is unreadable or holds no number. Its previous value stays in effect.
    pub(super) fn presume(&mut self, file: Option<&Path>) -> io::Result<bool> {
        self.is_refuted = false;
        let Some(file) = file.filter(|_| !self.is_heard) else {
            return Ok(false);
        };
        let was_bounded = self.replicas.is_some();
        self.replicas = match fs::read_to_string(file) {
            Ok(text) => Some(Replicas {
                count: text.trim().parse().map_err(io::Error::other)?,
                ..Replicas::default()
            }),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        Ok(self.replicas.is_some() != was_bounded)
    }
}
