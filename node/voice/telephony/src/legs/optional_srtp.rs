//! Phones where the site wants encrypted sound, but does not require it (`secure = "wanted"`).
//!
//! Our offer to them takes nothing in the clear (`RTP/SAVP`). One that leaves the choice (`RTP/AVP` with
//! `a=crypto`, RFC 8643) is answered in the clear by some phones that can encrypt, and refused by those that
//! insist. A phone without encryption refuses the first form. So it gets the other one then, and gets that one
//! first from its next call on.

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

/// The transport of an offer that leaves the choice, as a description has it.
const OPEN: &str = " RTP/AVP ";
/// The same for one that does not.
const STRICT: &str = " RTP/SAVP ";

/// Phones that are remembered. If there are more, all are forgotten.
const PHONES_MAX: usize = 10_000;

/// A registered phone: its Contact, and its host.
pub(super) type PhoneContact = (String, IpAddr);

/// The phones that took the form with a choice last.
#[derive(Default)]
pub(super) struct OptionalSrtpPhones(Mutex<BTreeSet<PhoneContact>>);

impl OptionalSrtpPhones {
    fn note(&self, phone: PhoneContact, is_open: bool) {
        let mut phones = self.0.lock();
        if !is_open {
            phones.remove(&phone);
            return;
        }
        // They are found again by their next calls.
        if phones.len() >= PHONES_MAX {
            phones.clear();
        }
        phones.insert(phone);
    }
}

/// Our offer in its forms.
pub(super) struct OfferVariants {
    /// The one to begin with.
    pub(super) first: String,
    /// Those for a far end that refuses it, in the order in which they are tried.
    pub(super) others: Vec<String>,
    /// The phone, if it gets each offer with and without a choice.
    pub(super) phone: Option<PhoneContact>,
}

/// The forms of an offer to a phone that is called on this path. Over a path that others can read, there is
/// only the one with a choice: a phone that insists would not be protected there. `fuller` is the offer with
/// further codecs, which comes last.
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

/// The far end answers our first offer. Notes which form of it was sent last: the answer is to that one, and
/// further offers follow on it.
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
        assert!(!knows(1), "it encrypts now");
        for number in 0..=PHONES_MAX {
            phones.note(phone(number), true);
        }
        assert!(knows(PHONES_MAX) && !knows(1));
    }
}
