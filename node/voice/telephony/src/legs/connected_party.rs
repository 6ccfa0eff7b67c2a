//! Signals ringing to far ends, and the connected party's identity to internal phones: in the INVITE, in our responses,
//! and later in an UPDATE.
//!
//! The state machine supplies the party and its configured name. A customer's name is read from the customer row here.

use strowger_model::call::{CallRow, LegRole, PresentedCallerId};
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{LegId, TenantId};
use strowger_platform::masking::Mask;
use strowger_state::call::connected_party::PresentedParty;

use super::super::Shared;
use super::{NodeLegs, log_leg_error};
use crate::signalling::caller_id;
use crate::trunk::carrier;

impl NodeLegs {
    /// Signals ringing to a caller, with early media from `early` if the caller may receive it.
    pub(super) fn ring(&self, leg: LegId, early: Option<LegId>) {
        let Some(sip) = self.shared.legs.sip_leg(leg) else {
            return;
        };
        update_identity(&self.shared, leg);
        let allows_early_media = self.shared.legs.with_entry(leg, |entry| entry.far_end.allows_early_media());
        let with_audio = early.is_some() && allows_early_media == Some(true);
        let needs_offer = sip.needs_offer();
        let has_sdp = (with_audio || needs_offer) && self.make_answer(leg).is_ok();
        let sdp = self.shared.legs.with_entry(leg, |entry| {
            let should_send = has_sdp && (entry.offer.sdp.is_some() || needs_offer);
            entry.answer.clone().filter(|_| should_send)
        });
        let sdp = sdp.flatten();
        let status = if sdp.is_some() && !needs_offer { 183 } else { 180 };
        log_leg_error(leg, sip.ring(status, sdp));
    }
}

/// The caller ID to present on a leg that is about to be called.
pub(super) fn caller_id_for(shared: &Shared, call: &CallRow, leg: LegId, role: &LegRole) -> PresentedCallerId {
    let (party, mask) = {
        let state = shared.state.read();
        let recovering = call.leg(leg).filter(|row| row.is_recovering());
        let peer = recovering.and_then(|row| state.connected_party(call, row));
        (peer.unwrap_or_else(|| state.ringing_party_id(call, role)), Mask::for_phone(&state, call, role))
    };
    let mut presented = presented_caller_id(shared, &call.tenant, &party, &mask);
    // Carriers do not accept a masked number, so it is withheld from an agent on an external number.
    presented.hidden |= call.leg(leg).is_some_and(|row| {
        row.external.is_some() && !Mask::for_phone(&shared.state.read(), call, &row.role).shows_numbers()
    });
    shared.legs.with_entry(leg, |entry| entry.connected_party = Some(party));
    if let LegRole::Trunk(name, _) = role {
        return carrier::trunk_caller_id(shared, &(call.tenant.clone(), name.clone()), presented);
    }
    presented
}

/// Sends the connected party's identity to an internal phone if it has changed.
pub(super) fn update_identity(shared: &Shared, leg: LegId) {
    let Some(call) = shared.legs.call_of(leg) else {
        return;
    };
    let last_sent = shared.legs.with_entry(leg, |entry| entry.connected_party.clone());
    let last_sent = last_sent.flatten();
    let update = {
        let state = shared.state.read();
        let call = state.calls.get(&call);
        call.and_then(|call| {
            let row = call.leg(leg)?;
            let party = state.connected_party_update(last_sent.as_ref(), call, row)?;
            let mask = Mask::for_phone(&state, call, &row.role);
            Some((call.tenant.clone(), party, mask))
        })
    };
    let Some((tenant, party, mask)) = update else {
        return;
    };
    let target = shared.legs.with_entry(leg, |entry| {
        let previous = entry.connected_party.replace(party.clone());
        let is_new = previous.as_ref() != Some(&party);
        let sip = entry.sip.clone().filter(|_| is_new)?;
        Some((sip, entry.far_end.host, entry.address, entry.incoming))
    });
    if let Some((sip, host, address, incoming)) = target.flatten() {
        let presented = presented_caller_id(shared, &tenant, &party, &mask);
        let advertised = shared.advertised_address(host, address);
        sip.set_connected_identity(caller_id::connected_party_headers(&presented, advertised, incoming));
    }
}

/// Advertises the conference focus to an extension that joins its personal room, or is in it during a failover. The
/// phone transfers other parties to that URI.
pub(super) fn set_conference_focus(shared: &Shared, leg: LegId) {
    let call = shared.legs.call_of(leg);
    let number = {
        let state = shared.state.read();
        let call = state.joined_call(leg).or(call);
        let row = call.and_then(|call| state.calls.get(&call));
        row.and_then(|row| state.personal_room(row, row.leg(leg)?))
    };
    if let Some((sip, number)) = shared.legs.sip_leg(leg).zip(number) {
        sip.set_conference_focus(&number);
    }
}

/// A party's masked caller ID, with the customer's name if it is a customer.
fn presented_caller_id(shared: &Shared, tenant: &TenantId, party: &PresentedParty, mask: &Mask) -> PresentedCallerId {
    let mut presented = party.caller_id.clone();
    let number = mask.redact_text(&party.caller_id.number).into_owned();
    let is_masked = number != presented.number;
    presented.number = number;
    // Some carriers send the number as the name too.
    presented.display = mask.redact_text(&party.caller_id.display).into_owned();
    if is_masked && mask.redacts_names() {
        presented.display.clear();
    }
    let customer = party.customer.as_ref().filter(|_| !mask.redacts_names());
    let customer = customer.and_then(|customer| read_customer(&*shared.cluster.rows(), tenant, customer));
    if let Some(customer) = customer.filter(|customer| !customer.profile.name.is_empty()) {
        presented.display = customer.profile.name;
    }
    if !party.prefix.is_empty() {
        let candidates = [&presented.display, &presented.number];
        let name = candidates.into_iter().find(|name| !name.is_empty());
        presented.display = format!("{}{}", party.prefix, name.map_or("", String::as_str));
    }
    presented
}
