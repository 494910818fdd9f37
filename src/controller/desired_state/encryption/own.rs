//! Issues and renews the certificate of a group that has its own CA, and replaces that CA when it is old or lost.
//!
//! A new CA is published before it signs the group's certificate, so that clients have time to trust it.

use jiff::ToSpan as _;

use super::{Facts, Offer, try_out};
use crate::{
    api::{ClientAuth, Reason},
    certificate::{self, Authority, Certificate, split},
    render::tls::{self, Bundle},
};

/// How long before its expiry a certificate is replaced.
const RENEWAL_HOURS: i64 = 30 * 24;
/// The same margin for a certificate of the previous CA. Clients have the difference to pick up the new CA.
const HANDOVER_HOURS: i64 = 14 * 24;

/// The CA and certificate that were generated last, in case they are not yet or no longer in a Secret.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Kept {
    authority: Option<Authority>,
    issued: Option<Certificate>,
}

impl Kept {
    pub(super) fn authority(&self) -> Option<Authority> {
        self.authority.clone()
    }
}

/// A certificate from the group's own CA. The `present` one is kept until it is due for renewal.
pub(super) fn issue(
    facts: &Facts<'_>,
    present: Option<&Bundle>,
    kept: &mut Kept,
) -> Result<Offer, (Reason, String)> {
    let failed = |error: rcgen::Error| {
        let why = format!("the operator failed to issue a certificate ({error}) and will retry");
        (Reason::Blocked, why)
    };
    let name = facts.names.data();
    let is_usable = |authority: &Authority| authority.is_whole() && !authority.is_old(facts.now);
    let stored = facts.authority.and_then(tls::read_authority);
    let mut known = stored.into_iter().chain(kept.authority());
    let authority = match known.find(is_usable) {
        Some(authority) => authority,
        None => Authority::new(&name, facts.now).map_err(failed)?,
    };
    kept.authority = Some(authority.clone());
    let mut authorities = vec![authority.certificate.clone()];
    if present.is_none() {
        // Running servers may still present a certificate of the previous CA, and the operator must be able to query them.
        let told = facts.authority.and_then(|it| tls::text(it, tls::AUTHORITY));
        let others = split(&told.unwrap_or_default()).into_iter();
        authorities.extend(others.filter(|one| *one != authority.certificate));
    }
    let offer = |certificate: Certificate| Offer {
        certificate,
        authorities: authorities.clone(),
    };
    let in_force = present.map(|bundle| bundle.certificate.clone());
    let mut candidates = kept.issued.iter().cloned().chain(in_force).map(offer);
    let good = candidates.find(|offer| lasts(facts, offer, RENEWAL_HOURS));
    if let Some(good) = good.or_else(|| handed_over(facts, present?, &authority)) {
        return Ok(good);
    }
    let hosts = facts.names.hosts(facts.namespace);
    let issued = authority.issue(&name, &hosts, facts.now).map_err(failed)?;
    kept.issued = Some(issued.clone());
    Ok(offer(issued))
}

/// The present certificate with `next` added to the trusted CAs, while its issuer is lost or old. Clients trust only that issuer
/// until they have read the new bundle.
fn handed_over(facts: &Facts<'_>, present: &Bundle, next: &Authority) -> Option<Offer> {
    let mut offer = Offer {
        certificate: present.certificate.clone(),
        authorities: present.authorities.clone(),
    };
    offer.authorities.retain(|one| *one != next.certificate);
    let was_ours = Authority::is_issuer_named(&facts.names.data(), &offer.certificate);
    if !was_ours || !lasts(facts, &offer, HANDOVER_HOURS) {
        return None;
    }
    offer.authorities.push(next.certificate.clone());
    Some(offer)
}

/// Whether the certificate is valid both now and in `hours`. One issued under a wrong clock may not be valid yet.
fn lasts(facts: &Facts<'_>, offer: &Offer, hours: i64) -> bool {
    let is_valid = |at| try_out(facts, offer, ClientAuth::Require, at).is_ok();
    is_valid(facts.now) && is_valid(facts.now + hours.hours()) && has_added_hosts(facts, offer)
}

/// Whether the certificate covers the cluster domain and the additional Services of the spec.
fn has_added_hosts(facts: &Facts<'_>, offer: &Offer) -> bool {
    let hosts = facts.names.added_hosts(facts.namespace);
    certificate::missing_names(&offer.certificate, &hosts).is_empty()
}
