//! Optional SRTP, for sites that prefer encrypted media but do not require it (`secure = "wanted"`).
//!
//! The first offer is strict (`RTP/SAVP`), because an opportunistic one (`RTP/AVP` with `a=crypto`, RFC 8643) is
//! answered with plain RTP by some SRTP-capable phones, and rejected by those that require SRTP. A phone without SRTP
//! rejects the strict offer. It is then sent the opportunistic one, which it also gets first on later calls.

use std::collections::BTreeSet;
use std::net::IpAddr;

use parking_lot::Mutex;
use strowger_model::call::LegTarget;
use strowger_model::ids::LegId;
use strowger_model::site::EncryptionPolicy;
use strowger_sip::leg::Leg;
use strowger_sip::transport::Flow;

use super::super::Shared;
use crate::audio::srtp_policy::is_secure_flow;

/// The SDP transport profile of an opportunistic offer.
const OPEN: &str = " RTP/AVP ";
/// The SDP transport profile of a strict offer.
const STRICT: &str = " RTP/SAVP ";

/// Cache capacity. The cache is cleared when it is full.
const PHONES_MAX: usize = 10_000;

/// A registered phone: its Contact, and its host.
pub(super) type PhoneContact = (String, IpAddr);

/// The phones that last accepted the opportunistic offer.
#[derive(Default)]
pub(super) struct OptionalSrtpPhones(Mutex<BTreeSet<PhoneContact>>);

impl OptionalSrtpPhones {
    fn note(&self, phone: PhoneContact, is_open: bool) {
        let mut phones = self.0.lock();
        if !is_open {
            phones.remove(&phone);
            return;
        }
        // Later calls repopulate the cache.
        if phones.len() >= PHONES_MAX {
            phones.clear();
        }
        phones.insert(phone);
    }
}

/// The variants of our SDP offer.
pub(super) struct OfferVariants {
    pub(super) first: String,
    /// Tried in order if the far end rejects `first`.
    pub(super) others: Vec<String>,
    /// Set if the phone is offered both the strict and the opportunistic variants.
    pub(super) phone: Option<PhoneContact>,
}

/// Builds the offer variants for a phone on this flow. An unencrypted flow gets only the opportunistic variant, since
/// SRTP would not protect the call there. `extended` is the offer with additional codecs, and is tried last.
pub(super) fn offer_variants(
    shared: &Shared,
    (target, flow): (&LegTarget, &Flow),
    secure: EncryptionPolicy,
    (offer, fuller): (String, Option<String>),
) -> OfferVariants {
    let has_two = target.flow.is_some() && secure == EncryptionPolicy::Wanted && is_secure_flow(flow);
    if !has_two || !offer.contains(OPEN) {
        return OfferVariants { first: offer, others: fuller.into_iter().collect(), phone: None };
    }
    let phone = (target.uri.clone(), flow.remote.ip());
    let is_open = shared.legs.open.0.lock().contains(&phone);
    let both = |open: String| {
        let strict = open.replacen(OPEN, STRICT, 1);
        if is_open { [open, strict] } else { [strict, open] }
    };
    let [first, second] = both(offer);
    let fuller = fuller.into_iter().flat_map(both);
    OfferVariants { first, others: std::iter::once(second).chain(fuller).collect(), phone: Some(phone) }
}

/// Records which variant of our initial offer was sent last: the far end's answer refers to it, and later offers build
/// on it.
pub(super) fn record_accepted_variant(shared: &Shared, leg: LegId) {
    let taken = shared.legs.with_entry(leg, |entry| {
        let offer = entry.sip.as_ref().and_then(Leg::dialog)?.local_sdp?;
        let is_open = !offer.contains(STRICT);
        entry.session.as_mut()?.set_sent_offer(offer);
        Some((entry.insists.clone()?, is_open))
    });
    if let Some((phone, is_open)) = taken.flatten() {
        shared.legs.open.note(phone, is_open);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phones_are_forgotten_when_they_change_or_are_too_many() {
        let phones = OptionalSrtpPhones::default();
        let phone = |number: usize| (format!("sip:{number}@h"), IpAddr::from([192, 0, 2, 9]));
        let knows = |number| phones.0.lock().contains(&phone(number));
        phones.note(phone(1), true);
        assert!(knows(1) && !knows(2));
        phones.note(phone(1), false);
        assert!(!knows(1), "the phone now uses SRTP");
        for number in 0..=PHONES_MAX {
            phones.note(phone(number), true);
        }
        assert!(knows(PHONES_MAX) && !knows(1));
    }
}
