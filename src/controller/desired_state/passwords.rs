//! Keeps a group's internal passwords in memory, so that a deleted or edited users Secret can be
//! restored.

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

/// The last known passwords of a Pipeline.
#[derive(Clone, Debug, PartialEq)]
pub struct KnownPasswords {
    passwords: Passwords,
    /// The last version of the Secret in which no password had been tampered with.
    secret: Arc<Secret>,
    /// Whether a server has accepted the operator's password.
    have_worked: bool,
    /// The last decision on client access.
    clients: Option<ClientAccess>,
}

impl KnownPasswords {
    /// Chooses between the remembered passwords and those in the Secret, and reports any
    /// difference.
    ///
    /// Passwords that a server has accepted are kept, whatever the Secret contains. Otherwise an
    /// existing Secret wins, because a user may have restored the correct one.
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
        // Generated even when no password is missing, which is cheaper than a second code path.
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

    /// The active client access: the last decision or, after an operator restart, the content of
    /// the users Secret.
    pub(super) fn clients(kept: Option<&Self>, secret: Option<&Secret>) -> Option<ClientAccess> {
        let decided = kept.and_then(|kept| kept.clients.clone());
        decided.or_else(|| access_in_force(secret?))
    }

    /// Records the decision on client access.
    pub(super) fn decide_clients(kept: &mut Option<Self>, access: &ClientAccess) {
        if let Some(kept) = kept {
            kept.clients = Some(access.clone());
        }
    }

    /// The last intact Secret, to restore when the spec is too invalid to render one.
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
