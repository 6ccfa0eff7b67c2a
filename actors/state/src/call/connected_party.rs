//! Connected-party identification for internal phones: the number, and the extension's or customer's name.
//!
//! Invariants: names go only to internal phones, never to a trunk. If an extension forwards to an external number,
//! phones display the extension, not that number.

use strowger_model::call::data::failed_verification;
use strowger_model::call::segment::Segment;
use strowger_model::call::{CallRow, Caller, DesiredLegState, LegRole, LegRow, PresentedCallerId};
use strowger_model::call_state::CallState;
use strowger_model::ids::{CustomerId, Extension};
use strowger_model::limits;
use strowger_model::site::CampaignSpec;
use strowger_model::time::TimeMs;

use crate::State;

/// A party as presented to an internal phone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PresentedParty {
    pub caller_id: PresentedCallerId,
    /// The matching customer, whose stored name takes precedence.
    pub customer: Option<CustomerId>,
    /// Text before the name, such as the client being called; may be empty.
    pub prefix: String,
}

/// Name prefix for an unanswered transfer or parked call that recalls to its originator.
const RECALL_PREFIX: &str = "Back: ";
/// The recall prefix in Chinese, for country code 86.
const RECALL_PREFIX_ZH: &str = "退回：";

/// Name prefix while a supervisor is monitoring.
const MONITORED_PREFIX: &str = "Monitored: ";
/// The monitoring prefix in Chinese, for country code 86.
const MONITORED_PREFIX_ZH: &str = "监听中：";

impl State {
    /// A party's display name: its extension's configured name, else the one received with the call.
    pub(crate) fn display_name(&self, call: &CallRow, party: &Caller) -> String {
        let site = self.site(&call.tenant);
        let extension = party.extension.as_ref();
        let spec = extension.and_then(|extension| site?.extensions.get(extension));
        let name = spec.and_then(|spec| spec.name.as_ref());
        name.unwrap_or(&party.display).clone()
    }

    /// The name of the extension that was dialled; empty for any other number.
    pub(crate) fn dialled_display_name(&self, call: &CallRow) -> String {
        self.display_name(call, &Caller::from_extension(Extension::from(&*call.to)))
    }

    /// The caller as presented to a phone that rings for this call.
    pub fn ringing_party_id(&self, call: &CallRow, role: &LegRole) -> PresentedParty {
        let customer = match role {
            LegRole::Trunk(..) => None,
            // The originating extension sees the customer it is about to call.
            _ if call.is_originating() => call.customer.clone(),
            _ => customer_of_party(call, &self.presented_served_party(call)),
        };
        let is_in_china = self.is_in_china(call);
        let is_recall = call.is_recalling() && matches!(role, LegRole::Extension(_));
        let recall_prefix = match (is_recall, is_in_china) {
            (false, _) => "",
            (true, false) => RECALL_PREFIX,
            (true, true) => RECALL_PREFIX_ZH,
        };
        PresentedParty {
            caller_id: self.presented_caller_id(call, role),
            customer,
            prefix: format!("{recall_prefix}{}{}", self.client_prefix(call, role), self.name_prefix(call, role)),
        }
    }

    /// The client's name as a prefix for an answering phone; empty if the call has no client.
    fn client_prefix(&self, call: &CallRow, role: &LegRole) -> String {
        let is_answering_phone = matches!(role, LegRole::Agent(_) | LegRole::Extension(_));
        let client = call.client.as_ref().filter(|_| is_answering_phone);
        let site = self.site(&call.tenant);
        let client = client.and_then(|client| site?.clients.get(client));
        match client {
            None => String::new(),
            Some(client) if self.is_in_china(call) => format!("{}：", client.title),
            Some(client) => format!("{}: ", client.title),
        }
    }

    fn is_in_china(&self, call: &CallRow) -> bool {
        let site = self.site(&call.tenant);
        site.is_some_and(|site| site.numbering.country == "86")
    }

    /// The party that a leg's phone is connected to or calling. `None` if the leg is not an internal phone, or if
    /// several parties are ringing or connected. If the phone must show that it is being monitored, one of the parties
    /// is returned even then.
    pub fn connected_party(&self, call: &CallRow, leg: &LegRow) -> Option<PresentedParty> {
        self.connected_party_update(None, call, leg)
    }

    /// Like `connected_party`, for a phone that currently displays `current`. A displayed prefix always forces an
    /// update, so that it cannot go stale.
    pub fn connected_party_update(
        &self,
        current: Option<&PresentedParty>,
        call: &CallRow,
        leg: &LegRow,
    ) -> Option<PresentedParty> {
        let monitored_prefix = match (call.shows_monitoring(leg), self.is_in_china(call)) {
            (false, _) => "",
            (true, false) => MONITORED_PREFIX,
            (true, true) => MONITORED_PREFIX_ZH,
        };
        let client = self.client_prefix(call, &leg.role);
        let has_prefix = current.is_some_and(|current| current.prefix != client);
        let must_update = has_prefix || !monitored_prefix.is_empty();
        let is_internal = match leg.transport_role() {
            LegRole::Caller => call.from.extension.is_some(),
            LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Supervisor(_) => true,
            LegRole::Trunk(..) => false,
        };
        let is_unambiguous = must_update || !call.is_multiparty();
        let other = call.peers(leg.id).next().filter(|_| is_unambiguous);
        let other = other.or_else(|| call.consult_peer(leg.id));
        let other = other.or_else(|| ringing_callee(call, leg));
        let is_other_party =
            |candidate: &&LegRow| candidate.is_live() && !candidate.is_monitor() && candidate.id != leg.id;
        let other = other.or_else(|| call.legs.iter().find(is_other_party).filter(|_| must_update));
        let other = other.filter(|_| is_internal)?;
        let party = self.presented_party_at(call, other);
        let customer = customer_of_party(call, &party);
        // Keep an external number as dialled, because phones store it for redial.
        let is_external = matches!(other.role, LegRole::Trunk(..));
        let is_dialled = is_external && call.transfers.is_empty() && call.is_served_leg(leg);
        if is_dialled && customer.is_none() && !must_update {
            return None;
        }
        let number = if is_dialled { &call.to } else { &party.number };
        Some(PresentedParty {
            caller_id: PresentedCallerId {
                number: number.clone(),
                display: self.display_name(call, &party),
                hidden: party.hidden,
            },
            customer,
            prefix: format!("{monitored_prefix}{client}"),
        })
    }

    /// The connected party that the call's previous owner node sent to a leg's phone before this node resumed the leg.
    /// `None` if the phone may not have received it, because the call is not connected or has only just connected.
    pub fn connected_party_before_resume(&self, call: &CallRow, leg: &LegRow) -> Option<PresentedParty> {
        let is_settled = |at: TimeMs| self.meta.now.since(at) >= limits::CONNECTED_ID_SETTLE_MS;
        let is_connected =
            |segment: &Segment| segment.to.is_none() && segment.is_connected() && is_settled(segment.from);
        // If the call has moved to another phone, that phone has only just answered.
        let is_known = leg.answered_at.is_some_and(is_settled) && call.segments.iter().any(is_connected);
        let is_known = is_known && call.peers(leg.id).next().is_some();
        is_known.then(|| self.connected_party(call, leg)).flatten()
    }

    /// The party on whose behalf phones are ringing, as presented to those phones.
    pub(crate) fn presented_served_party(&self, call: &CallRow) -> Caller {
        // A consulted party sees the consulting party.
        let consulting = call.consulting_leg().and_then(|leg| call.leg(leg));
        let first = consulting.or_else(|| call.caller().filter(|leg| call.is_served_leg(leg)));
        first.map_or_else(|| call.from.clone(), |leg| self.presented_party_at(call, leg))
    }

    /// The party at the far end of a leg, as presented to phones.
    fn presented_party_at(&self, call: &CallRow, leg: &LegRow) -> Caller {
        let is_external = matches!(leg.role, LegRole::Trunk(..));
        let forwarded = leg.forwarded.as_ref().filter(|_| is_external);
        let last = forwarded.and_then(|forwarded| forwarded.forwarders().pop());
        match last {
            Some(last) => Caller { hidden: leg.hidden, ..Caller::from_extension(last.by) },
            None => self.party_at(call, leg),
        }
    }

    /// The external caller of a call that is forwarded or routed out over a trunk with
    /// `forwarded_caller_id = "original"`. A withheld number stays withheld.
    pub(crate) fn original_caller(&self, call: &CallRow, role: &LegRole) -> Option<PresentedCallerId> {
        let LegRole::Trunk(name, _) = role else {
            return None;
        };
        let trunk = self.site(&call.tenant)?.trunks.get(name)?;
        let leg = call.legs.iter().rev().find(|leg| leg.transport_role() == role)?;
        let is_forwarded = leg.forwarded.is_some() || leg.external.is_some() || call.external_target.is_some();
        let is_inbound = call.from.trunk.is_some() && call.callback.is_none() && call.emergency.is_none();
        if !trunk.forwards_original_caller || !is_forwarded || !is_inbound || failed_verification(&call.data.variables)
        {
            return None;
        }
        let from = self.served_party(call);
        Some(PresentedCallerId { number: from.e164?.to_string(), display: String::new(), hidden: from.hidden })
    }

    pub fn presented_caller_id(&self, call: &CallRow, role: &LegRole) -> PresentedCallerId {
        let is_dialling = call.state() == CallState::Dialling && !matches!(role, LegRole::Agent(_));
        let is_trunk = matches!(role, LegRole::Trunk(..));
        let from = if is_trunk { self.served_party(call) } else { self.presented_served_party(call) };
        // In a callback, the customer sees the number that they originally dialled.
        let number = if is_dialling { &call.to } else { &from.number };
        // On a trunk, a forwarded call presents the forwarding extension, because carriers reject numbers that we do
        // not own.
        let leg = call.legs.iter().rev().find(|leg| leg.transport_role() == role);
        let forwarder = leg.and_then(|leg| leg.forwarded.as_ref());
        let forwarder = forwarder.map(|forwarded| forwarded.by.to_string());
        let caller_number = forwarder.as_ref().filter(|_| is_trunk).unwrap_or(number);
        // Emergency calls present the caller ID even if it is withheld.
        let must_present = is_dialling || call.emergency.is_some() || forwarder.is_some() && is_trunk;
        let hidden = from.hidden && !must_present;
        let LegRole::Trunk(name, _) = role else {
            let display = if is_dialling { self.dialled_display_name(call) } else { self.display_name(call, &from) };
            return PresentedCallerId { number: caller_number.clone(), display, hidden };
        };
        let site = self.site(&call.tenant);
        if call.emergency.is_some()
            && let Some(number) = site.and_then(|site| site.emergency_caller_id(from.extension.as_ref()?))
        {
            return PresentedCallerId { number: number.clone(), ..PresentedCallerId::default() };
        }
        let trunk = site.and_then(|site| Some((site, site.trunks.get(name)?)));
        if let Some(original) = self.original_caller(call, role) {
            return original;
        }
        // Rewrite rules are meant for internal numbers, so an external caller who is routed back out is presented as
        // the number they dialled.
        let is_rewritten = trunk.is_some_and(|(_, spec)| spec.caller_id.rewrites_numbers());
        let is_routed = call.external_target.is_some() || leg.is_some_and(|leg| leg.external.is_some());
        let is_external_caller = is_routed && from.e164.is_some() && forwarder.is_none();
        let number = if is_rewritten && is_external_caller { &call.to } else { caller_number };
        let task = call.task.as_ref().filter(|_| call.transfers.is_empty() && forwarder.is_none());
        let campaign = task.and_then(|task| site?.campaign(&task.campaign));
        let pooled = task.and_then(|task| task.caller_id).map(|number| number.to_string());
        let configured = pooled.or_else(|| campaign?.caller_id.clone());
        let configured = configured.or_else(|| site?.fax_caller_id(&call.fax()?.line).cloned());
        let default_number = match trunk {
            Some((site, spec)) => site.outbound_caller_id(spec, number),
            None => number.clone(),
        };
        // A campaign's callee cannot call a bare extension back.
        let is_bare_extension = call.from.extension.is_some() && default_number == call.from.number;
        let is_foreign = |spec: &&CampaignSpec| {
            site.is_some_and(|site| site.is_foreign_caller_id(spec, &default_number)) && self.has_level(4)
        };
        let callback = campaign
            .filter(|spec| is_bare_extension && self.has_level(3) || is_foreign(spec))
            .and_then(|spec| site?.campaign_callback_number(spec).cloned());
        let per_call_number = call.caller_id.filter(|_| forwarder.is_none()).map(|number| number.to_string());
        PresentedCallerId {
            number: per_call_number.or(configured).or(callback).unwrap_or(default_number),
            // Names are never sent to a trunk.
            display: String::new(),
            hidden,
        }
    }
}

/// The customer of a call, if this party is the customer.
fn customer_of_party(call: &CallRow, party: &Caller) -> Option<CustomerId> {
    let trunk = party.trunk.as_ref();
    // An agent's device without an extension has an empty trunk name.
    let is_external = trunk.is_some_and(|trunk| !trunk.as_str().is_empty());
    let is_customer = is_external && party.extension.is_none() && !party.hidden;
    call.customer.clone().filter(|_| is_customer)
}

/// The party that this leg is calling; `None` if several are ringing.
fn ringing_callee<'a>(call: &'a CallRow, leg: &LegRow) -> Option<&'a LegRow> {
    let is_ringing = |other: &&LegRow| other.is_live() && other.desired == DesiredLegState::Alert && other.id != leg.id;
    let is_calling = match call.consulting_leg() {
        Some(consulting) => consulting == leg.id,
        None => call.is_served_leg(leg),
    };
    let is_calling = is_calling && call.is_ringing();
    let mut ringing = call.legs.iter().filter(is_ringing);
    let first = ringing.next().filter(|_| is_calling)?;
    ringing.all(|leg| leg.role == first.role).then_some(first)
}
