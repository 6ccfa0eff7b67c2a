//! Who may request secure DTMF entry, and which digits it expects.

use strowger_model::call::stage::Stage;
use strowger_model::call::{CallRow, LegRow};
use strowger_model::ids::LegId;
use strowger_model::ivr::flow::ExpectedInput;
use strowger_model::ivr::flow::lookup::{CALLER, CUSTOMER};
use strowger_model::ivr::flow::secure_dtmf::SecureDtmfPrompt;
use strowger_model::site::SecureDtmfSpec;

use crate::State;
use crate::call::parties::lookup_number;

impl State {
    pub fn secret_spec(&self, call: &CallRow, name: &str) -> Option<&SecureDtmfSpec> {
        self.site(&call.tenant)?.workplace.secrets.get(name)
    }

    /// The expected input of a secure DTMF capture; `None` if none is active.
    pub(crate) fn expected_secure_dtmf(&self, call: &CallRow) -> Option<ExpectedInput> {
        let confiding = call.confiding()?;
        let Some(spec) = self.secret_spec(call, &confiding.secret) else {
            return Some(ExpectedInput::Outdated);
        };
        let party = call.leg(confiding.types).map(|leg| self.party_at(call, leg));
        let number = party.and_then(lookup_number);
        let customer = call.customer.as_ref().map(ToString::to_string);
        let values = [(CALLER, number), (CUSTOMER, customer)].into_iter();
        let values = values.filter_map(|(name, value)| Some((name.to_owned(), value?)));
        Some(ExpectedInput::Secret(SecureDtmfPrompt {
            check: spec.check.clone(),
            values: values.collect(),
            wants_values: false,
        }))
    }

    /// True if this leg is an internal party that can request secure DTMF entry from its peer.
    pub fn can_request_secure_dtmf(&self, call: &CallRow, leg: LegId) -> bool {
        let is_talk = matches!(call.stage, Stage::Bridged(_)) && call.whisper_leg().is_none();
        let is_ours = call.leg(leg).is_some_and(|leg| call.is_extension_or_agent(&leg.role));
        // An API hold is released automatically; a phone's hold can only be released at that phone.
        let is_open = |one: &LegRow| !one.held || one.held_here && one.id == leg;
        let talks = |one: &LegRow| one.answered_at.is_some() && is_open(one);
        let has_other = call.peers(leg).count() == 1 && call.connected_legs().all(talks);
        is_talk && is_ours && has_other && call.emergency.is_none()
    }

    /// The feature codes with which this leg can currently start or cancel a secure DTMF capture.
    pub(crate) fn secure_dtmf_codes(&self, call: &CallRow, leg: LegId) -> Vec<String> {
        let Some(site) = self.site(&call.tenant) else {
            return Vec::new();
        };
        let secrets = site.workplace.secrets.iter();
        let secrets = secrets.filter(|(_, spec)| !spec.code.is_empty());
        let asked = call.confiding().filter(|one| one.outcome.is_none());
        let codes = |(_, spec): (&String, &SecureDtmfSpec)| spec.code.clone();
        if let Some(asked) = asked.filter(|_| call.secure_dtmf_requester() == Some(leg)) {
            let own = secrets.filter(|(name, _)| **name == asked.secret);
            return own.map(codes).collect();
        }
        let mut secrets = secrets.peekable();
        if secrets.peek().is_none() || !self.can_request_secure_dtmf(call, leg) {
            return Vec::new();
        }
        secrets.map(codes).collect()
    }
}
