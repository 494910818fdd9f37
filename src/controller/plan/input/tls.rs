//! The desired and the current TLS state of a group, as an input of a plan. Pure.

use std::collections::BTreeSet;

use duke_core::settings::Encryption;

use crate::{
    api::{ClientAuth, Reason},
    certificate::Certificate,
    render::tls::Bundle,
};

/// A certificate, and whom to trust besides.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Offer {
    /// The certificate with its key.
    pub certificate: Certificate,
    /// The certificates of authorities, each by itself.
    pub authorities: Vec<String>,
}

/// How a group is to be encrypted, and how it is.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct DesiredTls {
    /// The certificate, or why there is none: for programs, and as a sentence with the remedy.
    pub offer: Result<Offer, (Reason, String)>,
    /// What is to be done soon so that the certificate does not run out.
    pub warning: Option<String>,
    /// Whether clients show a certificate.
    pub client_auth: ClientAuth,
    /// How far the group is to rely on TLS.
    pub goal: Encryption,
    /// What the pods have now.
    pub present: Option<Bundle>,
    /// Whether the certificate that they have is not valid any more.
    pub has_expired: bool,
    /// The same, or it will not be soon: then nobody is waited for who does not answer.
    pub is_urgent: bool,
    /// Whether the spec asks for TLS at all.
    pub is_asked_for: bool,
    /// The uids of pods that can speak TLS: they have the volume.
    pub speaking: BTreeSet<String>,
}

impl DesiredTls {
    /// Whether pods are to be made with the volume. Those of a group that serves clients only when there
    /// is something in it, and for as long as anybody relies on it; those of a new group wait for it.
    #[must_use]
    pub fn belongs_in_pods(&self, has_served: bool) -> bool {
        if self.is_asked_for {
            let is_there = self.present.is_some() || self.offer.is_ok();
            return is_there || !self.speaking.is_empty() || !has_served;
        }
        // Nobody can say that none relies on what is lost; a group that never served may never have had it.
        let present = self.present.as_ref();
        present.map_or(has_served, |bundle| bundle.encryption > Encryption::Offered)
    }

    /// The same for a group whose spec is not followed: it goes on as it is, and gets no certificate but the next one of the
    /// same authorities.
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

    /// The directives by which servers tell how they speak TLS.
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

    /// What pods are given that have nothing, or have lost it.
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
