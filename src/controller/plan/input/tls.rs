//! The desired and the current TLS state of a group, as an input of a plan. Pure.

use std::collections::BTreeSet;

use duke_core::settings::Encryption;

use crate::{
    api::{ClientAuth, Reason},
    certificate::Certificate,
    render::tls::Bundle,
};

/// A usable certificate, with the CAs to trust.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Offer {
    /// The certificate with its key.
    pub certificate: Certificate,
    /// The CA certificates, one per entry.
    pub authorities: Vec<String>,
}

/// The desired and the current TLS state of a group.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DesiredTls {
    /// The desired certificate, or why there is none: a reason, and a message with the remedy.
    pub offer: Result<Offer, (Reason, String)>,
    /// A warning that the certificate expires soon, with the remedy.
    pub warning: Option<String>,
    /// Whether clients must present a certificate.
    pub client_auth: ClientAuth,
    /// The desired TLS mode.
    pub goal: Encryption,
    /// The content of the Secret that pods mount now.
    pub present: Option<Bundle>,
    /// Whether the mounted certificate has expired.
    pub has_expired: bool,
    /// Whether it has expired or expires within a week. Pods that are neither responding nor Ready are then not waited for.
    pub is_urgent: bool,
    /// Whether the spec asks for TLS at all.
    pub is_asked_for: bool,
    /// The uids of the pods that mount the TLS volume.
    pub speaking: BTreeSet<String>,
}

impl DesiredTls {
    /// Whether new pods get the TLS volume. A group that has served clients gets it only once there is a certificate, and keeps
    /// it while any connection relies on TLS. The pods of a new group get it at once, and wait for the certificate.
    #[must_use]
    pub fn belongs_in_pods(&self, has_served: bool) -> bool {
        if self.is_asked_for {
            let is_there = self.present.is_some() || self.offer.is_ok();
            return is_there || !self.speaking.is_empty() || !has_served;
        }
        // If the Secret is lost, pods may still rely on TLS. A group that never served may never have had the Secret.
        let present = self.present.as_ref();
        present.map_or(has_served, |bundle| bundle.encryption > Encryption::Offered)
    }

    /// The TLS state for a halted group. It keeps its mode, and accepts a new certificate only from the CAs that it already trusts.
    #[must_use]
    pub fn kept(&self) -> Option<Self> {
        let present = self.present.clone()?;
        let is_next = |offer: &Offer| {
            let mut authorities = offer.authorities.iter();
            authorities.all(|one| present.authorities.contains(one))
        };
        let offer = match &self.offer {
            Ok(offer) if is_next(offer) => Ok(offer.clone()),
            Err(reason) if self.is_asked_for => Err(reason.clone()),
            Ok(_) | Err(_) => Ok(Offer {
                certificate: present.certificate.clone(),
                authorities: present.authorities.clone(),
            }),
        };
        Some(Self {
            offer,
            client_auth: present.client_auth,
            goal: present.encryption,
            is_asked_for: true,
            ..self.clone()
        })
    }

    /// The names of the directives that show a server's TLS state.
    #[must_use]
    pub fn directives(&self) -> Vec<String> {
        let bundle = self.present.clone().or_else(|| self.first(self.goal));
        let Some(bundle) = bundle else {
            return Vec::new();
        };
        let (files, switches) = (bundle.files(), bundle.switches());
        let names = files.iter().chain(&switches);
        names.map(|(name, _)| (*name).to_owned()).collect()
    }

    /// The content for a mounted Secret that does not exist yet, or was lost.
    #[must_use]
    pub fn first(&self, encryption: Encryption) -> Option<Bundle> {
        let Offer {
            certificate,
            authorities,
        } = self.offer.clone().ok()?;
        Some(Bundle {
            certificate,
            authorities,
            client_auth: self.client_auth,
            encryption,
        })
    }
}
