//! What a master's lease goes by: the word of the Dukes, and until they have been heard a file of its pod.
//!
//! A master may be cut off before its agent has found any Duke: their Service leads to those of a new group only a second or
//! so after they have made it master.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use super::SPREAD_MAX;
use crate::dukes::{Consent, Replicas};

/// Who has to stand by a master. The methods that change it say whether a new term of the lease begins with that.
#[derive(Clone, Debug, Default)]
pub(super) struct Authorisation {
    replicas: Option<Replicas>,
    is_heard: bool,
    is_refuted: bool,
    spread: Duration,
}

impl Authorisation {
    /// Which replicas there have to be. Nothing where nothing is bounded.
    pub(super) const fn replicas(&self) -> Option<&Replicas> {
        self.replicas.as_ref()
    }

    /// Whether the replicas are those of which a majority of the Dukes told.
    pub(super) const fn is_heard(&self) -> bool {
        self.is_heard
    }

    /// Whether a majority named another master when last asked: then the replicas cannot renew the lease.
    pub(super) const fn is_refuted(&self) -> bool {
        self.is_refuted
    }

    /// How much of a term that begins now has passed already: it counts from the first word of the majority.
    pub(super) const fn spread(&self) -> Duration {
        self.spread
    }

    /// Goes by what a majority tells of the replicas. That begins a term, unless its first word is too old and the class stays.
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

    /// A majority names another master. It may be the one before this.
    pub(super) fn refute(&mut self, consent: Consent) -> bool {
        let was_bounded = self.replicas.is_some();
        if !(self.is_heard && was_bounded) {
            self.renew(consent);
        }
        self.is_refuted = true;
        self.replicas.is_some() != was_bounded
    }

    /// Nobody has just named another master. If no majority was ever heard, as many replicas have to follow as `file` says; where
    /// that is not there nothing is bounded.
    ///
    /// # Errors
    ///
    /// When the file cannot be read or holds no number. What it said before holds on.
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
