//! The passwords of a Pipeline as an operator has them in mind, and what the Secret says of them.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;

use crate::{
    api::access::ClientAccess,
    controller::plan::input::credentials::PasswordStatus,
    render::{
        Known, Passwords,
        user::{access_in_force, password::Written},
    },
};

/// The passwords of a Pipeline as they were seen last, for when something happens to its Secret.
#[derive(Clone, Debug, PartialEq)]
pub struct KnownPasswords {
    passwords: Passwords,
    /// The Secret as it was seen last, before anybody changed a password in it.
    secret: Arc<Secret>,
    /// Whether a server has accepted the operator's.
    have_worked: bool,
    /// Who could log in as an ordinary client.
    clients: Option<ClientAccess>,
}

impl KnownPasswords {
    /// The passwords to go on with, and what is to be said of them, from those in mind and those in
    /// the Secret.
    ///
    /// Passwords that a server has accepted stay, whatever stands in the Secret. Others give way to
    /// the Secret while there is one: somebody may have put the right one back.
    pub(super) fn settle(
        kept: &mut Option<Self>,
        secret: Option<&Arc<Secret>>,
        client: Option<&Secret>,
        now: Timestamp,
    ) -> (Passwords, PasswordStatus) {
        let in_use = kept
            .as_ref()
            .filter(|kept| kept.have_worked || secret.is_none());
        let have_worked = in_use.is_some_and(|kept| kept.have_worked);
        // Drawn even when nothing is missing: random bytes cost less than a second path.
        let random = rand::random();
        let written = secret.map(|secret| Written::of(secret));
        let known = Known {
            in_use: in_use.map(|kept| &kept.passwords),
            users: written.as_ref(),
            client,
        };
        let passwords = Passwords::complete(known, &random).without_expired(now);
        let doubtful = written.as_ref().filter(|_| in_use.is_none());
        let doubtful = doubtful.map(Written::doubtful_keys).unwrap_or_default();
        let changed = written.as_ref();
        let changed = changed.filter(|it| have_worked || it.says_what_is_in_force());
        let status = PasswordStatus {
            is_known: in_use.is_some() || secret.is_some(),
            changed: changed
                .map(|written| passwords.keys_that_differ(written))
                .unwrap_or_default(),
            doubtful,
            in_force: passwords.clone(),
        };
        if let Some(secret) = secret.filter(|_| status.doubtful.is_empty()) {
            let (before, clients) = kept.take().map(|it| (it.secret, it.clients)).unzip();
            let is_whole = status.changed.is_empty();
            *kept = Some(Self {
                passwords: passwords.clone(),
                secret: before
                    .filter(|_| !is_whole)
                    .unwrap_or_else(|| Arc::clone(secret)),
                have_worked,
                clients: clients.flatten(),
            });
        }
        (passwords, status)
    }

    /// Who can log in as an ordinary client: as it was decided last, or after a start of the operator
    /// by the Secret that servers start with.
    pub(super) fn clients(kept: Option<&Self>, secret: Option<&Secret>) -> Option<ClientAccess> {
        let decided = kept.and_then(|kept| kept.clients.clone());
        decided.or_else(|| access_in_force(secret?))
    }

    /// Notes who can.
    pub(super) fn decide_clients(kept: &mut Option<Self>, access: &ClientAccess) {
        if let Some(kept) = kept {
            kept.clients = Some(access.clone());
        }
    }

    /// The Secret as it was, to be put back when nothing can be rendered from the spec.
    pub(super) fn secret(&self) -> Arc<Secret> {
        Arc::clone(&self.secret)
    }

    /// Whether a server has accepted the operator's password.
    pub(in crate::controller) fn is_proven(&self) -> bool {
        self.have_worked
    }

    /// Notes that a server has accepted the operator's password.
    pub fn have_worked(kept: &mut Option<Self>) {
        if let Some(kept) = kept {
            kept.have_worked = true;
        }
    }
}
