//! The certificate of a group that has an authority of its own: when it is renewed, and how another authority takes over.

use jiff::ToSpan as _;

use super::{Facts, Offer, try_out};
use crate::{
    api::{ClientAuth, Reason},
    certificate::{self, Authority, Certificate, split},
    render::tls::{self, Bundle},
};

/// A certificate is replaced so many hours before it expires.
const RENEWAL_HOURS: i64 = 30 * 24;
/// One of a former authority is kept for longer: clients have the time between the two to learn of the next one.
const HANDOVER_HOURS: i64 = 14 * 24;

/// What was made last, for when it is not in a Secret, yet or any more.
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

/// A certificate of the group's own authority: the `present` one until it is to be renewed.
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
        // Servers that run may still show a certificate of the authority before, and have to be asked.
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

/// The present certificate with one more authority, while the one that issued it is lost or old. Clients trust only that one
/// until they have read of the `next`.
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

/// Whether it is good now, and in so many hours. One that was made under a wrong clock may begin later.
fn lasts(facts: &Facts<'_>, offer: &Offer, hours: i64) -> bool {
    let is_valid = |at| try_out(facts, offer, ClientAuth::Require, at).is_ok();
    is_valid(facts.now) && is_valid(facts.now + hours.hours()) && has_added_hosts(facts, offer)
}

/// Whether the certificate covers the cluster domain and the additional Services of the spec.
fn has_added_hosts(facts: &Facts<'_>, offer: &Offer) -> bool {
    let hosts = facts.names.added_hosts(facts.namespace);
    certificate::missing_names(&offer.certificate, &hosts).is_empty()
}
