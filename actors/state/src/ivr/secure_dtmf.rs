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
    pub fn secure_dtmf_spec(&self, call: &CallRow, name: &str) -> Option<&SecureDtmfSpec> {
        self.site(&call.tenant)?.desktop.secrets.get(name)
    }

    /// The expected input of a secure DTMF capture; `None` if none is active.
    pub(crate) fn expected_secure_dtmf(&self, call: &CallRow) -> Option<ExpectedInput> {
        let capture = call.secure_dtmf()?;
        let Some(spec) = self.secure_dtmf_spec(call, &capture.secret) else {
            return Some(ExpectedInput::Outdated);
        };
        let party = call.leg(capture.input_leg).map(|leg| self.party_at(call, leg));
        let number = party.and_then(lookup_number);
        let customer = call.customer.as_ref().map(ToString::to_string);
        let values = [(CALLER, number), (CUSTOMER, customer)].into_iter();
        let values = values.filter_map(|(name, value)| Some((name.to_owned(), value?)));
        Some(ExpectedInput::SecureDtmf(SecureDtmfPrompt {
            check: spec.check.clone(),
            values: values.collect(),
            needs_values: false,
        }))
    }

    /// True if this leg is an internal party that can request secure DTMF entry from its peer.
    pub fn can_request_secure_dtmf(&self, call: &CallRow, leg: LegId) -> bool {
        let is_bridged = matches!(call.stage, Stage::Bridged(_)) && call.whisper_leg().is_none();
        let is_internal = call.leg(leg).is_some_and(|leg| call.is_extension_or_agent(&leg.role));
        // An API hold is released automatically; a phone's hold can only be released at that phone.
        let is_audible = |party: &LegRow| !party.held || party.held_by_command && party.id == leg;
        let is_connected = |party: &LegRow| party.answered_at.is_some() && is_audible(party);
        let has_single_peer = call.peers(leg).count() == 1 && call.connected_legs().all(is_connected);
        is_bridged && is_internal && has_single_peer && call.emergency.is_none()
    }

    /// The feature codes with which this leg can currently start or cancel a secure DTMF capture.
    pub(crate) fn secure_dtmf_codes(&self, call: &CallRow, leg: LegId) -> Vec<String> {
        let Some(site) = self.site(&call.tenant) else {
            return Vec::new();
        };
        let specs = site.desktop.secrets.iter();
        let specs = specs.filter(|(_, spec)| !spec.code.is_empty());
        let active = call.secure_dtmf().filter(|dtmf| dtmf.outcome.is_none());
        let codes = |(_, spec): (&String, &SecureDtmfSpec)| spec.code.clone();
        if let Some(active) = active.filter(|_| call.secure_dtmf_requester() == Some(leg)) {
            let current = specs.filter(|(name, _)| **name == active.secret);
            return current.map(codes).collect();
        }
        let mut specs = specs.peekable();
        if specs.peek().is_none() || !self.can_request_secure_dtmf(call, leg) {
            return Vec::new();
        }
        specs.map(codes).collect()
    }
}
