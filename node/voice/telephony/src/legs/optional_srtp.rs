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
const OPPORTUNISTIC_PROFILE: &str = " RTP/AVP ";
/// The SDP transport profile of a strict offer.
const STRICT_PROFILE: &str = " RTP/SAVP ";

/// Cache capacity. The cache is cleared when it is full.
const PHONES_MAX: usize = 10_000;

/// A registered phone: its Contact, and its host.
pub(super) type PhoneContact = (String, IpAddr);

/// The phones that last accepted the opportunistic offer.
#[derive(Default)]
pub(super) struct OptionalSrtpPhones(Mutex<BTreeSet<PhoneContact>>);

impl OptionalSrtpPhones {
    fn record(&self, phone: PhoneContact, is_opportunistic: bool) {
        let mut phones = self.0.lock();
        if !is_opportunistic {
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
    pub(super) fallbacks: Vec<String>,
    /// Set if the phone is offered both the strict and the opportunistic variants.
    pub(super) phone: Option<PhoneContact>,
}

/// Builds the offer variants for a phone on this flow. An unencrypted flow gets only the opportunistic variant, since
/// SRTP would not protect the call there. `extended` is the offer with additional codecs, and is tried last.
pub(super) fn offer_variants(
    shared: &Shared,
    (target, flow): (&LegTarget, &Flow),
    encryption: EncryptionPolicy,
    (offer, extended): (String, Option<String>),
) -> OfferVariants {
    let has_variants = target.flow.is_some() && encryption == EncryptionPolicy::Preferred && is_secure_flow(flow);
    if !has_variants || !offer.contains(OPPORTUNISTIC_PROFILE) {
        return OfferVariants { first: offer, fallbacks: extended.into_iter().collect(), phone: None };
    }
    let phone = (target.uri.clone(), flow.remote.ip());
    let is_opportunistic = shared.legs.unencrypted_phones.0.lock().contains(&phone);
    let both_variants = |opportunistic: String| {
        let strict = opportunistic.replacen(OPPORTUNISTIC_PROFILE, STRICT_PROFILE, 1);
        if is_opportunistic { [opportunistic, strict] } else { [strict, opportunistic] }
    };
    let [first, second] = both_variants(offer);
    let extended = extended.into_iter().flat_map(both_variants);
    OfferVariants { first, fallbacks: std::iter::once(second).chain(extended).collect(), phone: Some(phone) }
}

/// Records which variant of our initial offer was sent last: the far end's answer refers to it, and later offers build
/// on it.
pub(super) fn record_accepted_variant(shared: &Shared, leg: LegId) {
    let accepted = shared.legs.with_entry(leg, |entry| {
        let offer = entry.sip.as_ref().and_then(Leg::dialog)?.local_sdp?;
        let is_opportunistic = !offer.contains(STRICT_PROFILE);
        entry.session.as_mut()?.set_sent_offer(offer);
        Some((entry.srtp_fallback.clone()?, is_opportunistic))
    });
    if let Some((phone, is_opportunistic)) = accepted.flatten() {
        shared.legs.unencrypted_phones.record(phone, is_opportunistic);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_evicts_changed_phones_and_clears_when_full() {
        let phones = OptionalSrtpPhones::default();
        let phone = |number: usize| (format!("sip:{number}@h"), IpAddr::from([192, 0, 2, 9]));
        let is_cached = |number| phones.0.lock().contains(&phone(number));
        phones.record(phone(1), true);
        assert!(is_cached(1) && !is_cached(2));
        phones.record(phone(1), false);
        assert!(!is_cached(1), "the phone now uses SRTP");
        for number in 0..=PHONES_MAX {
            phones.record(phone(number), true);
        }
        assert!(is_cached(PHONES_MAX) && !is_cached(1));
    }
}
