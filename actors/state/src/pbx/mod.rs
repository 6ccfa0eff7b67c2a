//! PBX queries.

pub(crate) mod blf;
mod consulting;
pub mod forward;
mod paging;
pub mod presence;
mod reachability;
pub mod station;
pub mod transfer;

use strowger_model::acd::agent::AgentActivity;
use strowger_model::call::stage::{InCallDtmfMode, Stage};
use strowger_model::call::{CallRow, Caller, Cause, LegRole, LegRow};
use strowger_model::ids::{CallId, Extension, GroupName, LegId, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::pbx::blocklist::{BlockRow, patterns_of};
use strowger_model::pbx::dial_plan::{Destination, FeatureCode, emergency_service};
use strowger_model::pbx::follow_me::FollowMe;
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_model::pbx::transfer::TransferProgress;
use strowger_model::site::{RoomSpec, Site, parse_personal_room};
use strowger_model::time::TimeMs;

use crate::State;
use crate::pbx::forward::is_forwarded_by;

impl State {
    /// The blocklist entry that rejects a call at this time.
    pub fn blocked_by(&self, site: &Site, (from, to): (&Caller, &str), at: TimeMs) -> Option<&BlockRow> {
        if self.blocklist.is_empty() || from.extension.is_some() {
            return None;
        }
        let patterns = patterns_of(site, from);
        let entry = patterns.iter().find_map(|pattern| self.blocklist.get(&BlockRow::key_of(&site.tenant, pattern)))?;
        let is_exempt =
            emergency_service(site, to).is_some() || from.trunk.is_some() && self.expects_emergency_callback(at);
        (!is_exempt).then_some(entry)
    }

    /// An extension's Follow Me settings, if it is on.
    pub fn follow_me_of(&self, key: &TenantKey<Extension>) -> Option<&FollowMe> {
        Some(&self.forwarding.get(key)?.follow_me).filter(|settings| settings.enabled)
    }

    /// Returns the Follow Me feature code if `to` is that code and the dial plan refused it; otherwise `destination`.
    pub fn or_follow_me_code(&self, site: &Site, from: &Caller, to: &str, destination: Destination) -> Destination {
        if matches!(destination, Destination::Refused(_))
            && self.has_level(3)
            && let Some(extension) = &from.extension
            && let Some(number) = site.codes.parse_follow_me(to)
        {
            let key = (site.tenant.clone(), extension.clone());
            let code = FeatureCode::FollowMe {
                on: !number.is_empty() || self.follow_me_of(&key).is_none(),
                number: (!number.is_empty()).then(|| number.to_owned()),
            };
            return Destination::Code(code, key.1);
        }
        destination
    }

    /// True if a call to this extension gets busy without ringing its phones: it is on DND, or has another call and
    /// call waiting is disabled. `id` is the call in question, or `None` for a new one.
    pub fn is_busy_or_dnd(&self, key: &TenantKey<Extension>, id: Option<CallId>) -> bool {
        let row = self.forwarding.get(key);
        let site = self.site(&key.0);
        let spec = site.and_then(|site| site.extensions.get(&key.1));
        row.is_some_and(|row| row.do_not_disturb)
            || spec.is_some_and(|spec| spec.one_call) && self.has_other_call(key, id)
    }

    /// True while an extension, or an agent signed in at it, has a call other than this one.
    pub fn has_other_call(&self, key: &TenantKey<Extension>, id: Option<CallId>) -> bool {
        let is_other = |call: &CallId| {
            let row = self.calls.get(call).filter(|_| Some(*call) != id);
            row.is_some_and(|row| !row.is_over() && row.joined.is_none())
        };
        let agents = self.stations.get(key).into_iter().flatten();
        let mut agents = agents.filter_map(|agent| self.agents.get(&(key.0.clone(), agent.clone())));
        let mut calls = self.extension_calls.get(key).into_iter().flatten();
        calls.any(is_other)
            || agents.any(|agent| match &agent.activity {
                AgentActivity::Offered(call) | AgentActivity::Talking(call) => is_other(call),
                AgentActivity::Idle | AgentActivity::WrapUp(_) => false,
            })
    }

    /// The cause with which every call to an extension is currently rejected; `None` if its phones can ring or the call
    /// can be diverted.
    pub fn extension_rejection(&self, key: &TenantKey<Extension>) -> Option<Cause> {
        let row = self.forwarding.get(key);
        let is_forwarded = |when| row.is_some_and(|row| row.target_for(when).is_some());
        if is_forwarded(ForwardWhen::Always) || self.has_mailbox(key) {
            return None;
        }
        if self.is_busy_or_dnd(key, None) && !self.awaits_emergency_callback(key) {
            return (!is_forwarded(ForwardWhen::Busy)).then_some(Cause::BUSY);
        }
        let is_unreachable = self.extension_targets(key).is_empty() && self.follow_me_of(key).is_none();
        (is_unreachable && !is_forwarded(ForwardWhen::Unreachable)).then_some(Cause::NOT_REGISTERED)
    }

    /// True if a call falls back to forwarding or voicemail when this extension is unreachable. Otherwise the caller
    /// may wait for the phone to come back.
    pub fn has_unreachable_fallback(&self, call: &CallRow, extension: &Extension) -> bool {
        let key = (call.tenant.clone(), extension.clone());
        let row = self.forwarding.get(&key);
        let forwards = row.is_some_and(|row| row.target_for(ForwardWhen::Unreachable).is_some());
        // A failed transfer recalls the transferor instead, and agents are never sent to voicemail.
        let has_voicemail =
            self.has_mailbox(&key) && !self.recalls_before_voicemail(call) && self.can_enter_ivr(call.id);
        call.may_forward() && !is_forwarded_by(call, extension) && (forwards || has_voicemail)
    }

    /// The timeout of a parking slot; `None` if the number is not a slot.
    pub fn park_timeout_ms(&self, tenant: &TenantId, slot: &str) -> Option<u64> {
        let spec = self.site(tenant)?.parking.get(slot)?;
        Some(spec.return_ms)
    }

    /// The parking slot from which a call is recalling after its timeout. A failed attempt to park recalls with a
    /// different cause.
    pub fn recalled_from_slot<'a>(&self, call: &'a CallRow) -> Option<&'a str> {
        let last = call.transfers.last()?;
        let is_recall = last.progress == TransferProgress::Recalling(Cause::NO_ANSWER)
            && self.park_timeout_ms(&call.tenant, &last.to).is_some();
        is_recall.then_some(last.to.as_str())
    }

    /// The parking slot that a call occupies, until it is retrieved or its recall is answered.
    pub fn parking_slot<'a>(&self, call: &'a CallRow) -> Option<&'a str> {
        call.parked_slot().or_else(|| self.recalled_from_slot(call))
    }

    /// The call that is parked in a slot, or recalling from it.
    pub fn parked_call(&self, tenant: &TenantId, slot: &str) -> Option<CallId> {
        let is_in_slot = |call: &&CallRow| call.tenant == *tenant && self.parking_slot(call) == Some(slot);
        self.calls.values().find(is_in_slot).map(|call| call.id)
    }

    /// True if a leg's target is a binding that is marked as unresponsive.
    pub fn was_unresponsive(&self, tenant: &TenantId, leg: &LegRow) -> bool {
        let (LegRole::Extension(extension), Some(target)) = (&leg.role, &leg.target) else {
            return false;
        };
        let row = self.registrations.get(&(tenant.clone(), extension.clone()));
        let mut bindings = row.into_iter().flat_map(|row| &row.bindings);
        bindings.any(|binding| binding.is_unresponsive && binding.matches_target(target))
    }

    /// True if a ring group member can take this call, or a new one, now.
    pub fn is_member_available(&self, key: &TenantKey<Extension>, id: Option<CallId>) -> bool {
        let row = self.forwarding.get(key);
        let forwards = row.is_some_and(|row| row.always.is_some());
        !forwards && !self.is_busy_or_dnd(key, id) && self.is_reachable(key)
    }

    /// True if a ring group has no available member and no fallback.
    pub fn is_group_unavailable(&self, tenant: &TenantId, name: &GroupName) -> bool {
        let spec = self.site(tenant);
        let spec = spec.and_then(|site| site.ring_groups.get(name));
        spec.is_none_or(|spec| {
            let mut members = spec.members.iter();
            let is_available = |member: &Extension| self.is_member_available(&(tenant.clone(), member.clone()), None);
            spec.otherwise.is_none() && spec.external.is_empty() && !members.any(is_available)
        })
    }

    pub fn room_spec(&self, tenant: &TenantId, room: &str) -> Option<&RoomSpec> {
        self.site(tenant)?.room(room)
    }

    /// The conference PIN that a leg must enter now.
    pub fn conference_pin_mode(&self, call: &CallRow, leg: LegId) -> Option<InCallDtmfMode> {
        let Stage::ConferencePin(pin_entry) = &call.stage else {
            return None;
        };
        let is_caller = call.caller().is_some_and(|first| first.id == leg);
        let may_enter = is_caller && pin_entry.failures < limits::PIN_ATTEMPTS;
        let room = self.room_spec(&call.tenant, &pin_entry.room);
        let room = room.filter(|_| may_enter)?;
        match room.moderator_pin.clone() {
            Some(moderator) => {
                Some(InCallDtmfMode::RoomPins { participant: room.pin.clone().unwrap_or_default(), moderator })
            }
            None => room.pin.clone().map(InCallDtmfMode::Pin),
        }
    }

    /// The number of the personal room that this leg owns and is in or joining; `None` for other participants. The
    /// phone transfers other parties to this number.
    pub fn personal_room(&self, call: &CallRow, leg: &LegRow) -> Option<String> {
        let room = match &call.stage {
            Stage::ConferencePin(pin_entry) if call.is_caller_leg(leg) => Some(&pin_entry.room),
            Stage::Conference(conference) if conference.parties.contains(&leg.id) => conference.room.as_ref(),
            _ => None,
        };
        let (number, owner) = parse_personal_room(room?)?;
        let extension = self.party_at(call, leg).extension?;
        (extension.as_str() == owner).then(|| number.to_owned())
    }

    pub fn last_caller(&self, station: &TenantKey<Extension>) -> Option<&str> {
        let agent = self.agents.get(&self.agent_at(station)?)?;
        let last = agent.desktop.last.as_ref()?;
        Some(last.number.as_str()).filter(|number| !number.is_empty())
    }
}
