//! Creates call rows, and adds, ends and holds legs.

use strowger_model::call::stage::Stage;
use strowger_model::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow, LegTarget, ObservedLegState};
use strowger_model::command::CallArrived;
use strowger_model::ids::{AgentId, CallId, LegId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::calls::is_ringing_leg;
use strowger_model::site::RecordRule;
use strowger_model::srtp::MediaKind;
use strowger_model::time::TimeMs;
use strowger_state::State;

use crate::Engine;

impl Engine {
    pub(crate) fn add_leg_record_rule(&mut self, id: CallId, leg: LegId, rule: Option<RecordRule>) {
        if rule.is_some()
            && let Some(leg) = self.state.calls.leg_mut(id, leg)
        {
            leg.record = leg.record.max(rule);
        }
    }

    pub(crate) fn new_call(&mut self, mut arrived: CallArrived) -> CallRow {
        let now = self.state.meta.now;
        let id = CallId(self.mint_id());
        let site = self.site(&arrived.tenant);
        let hold_music = site.and_then(|site| site.hold_music(None));
        let client = site.and_then(|site| site.client_of_number(&arrived.to));
        let client = client.cloned();
        let station = arrived.from.extension.clone().filter(|_| self.has_level(2));
        let placed_by = station.and_then(|station| self.signed_in_at(&(arrived.tenant.clone(), station)));
        let leg = LegRow {
            sip_call_id: std::mem::take(&mut arrived.sip_call_id),
            remote: arrived.remote.take(),
            checkpoint: arrived.checkpoint.take(),
            ..LegRow::new(LegId(self.mint_id()), LegRole::Caller, now)
        };
        let stage = Stage::ringing(now.plus(limits::EXTENSION_RING_MS));
        CallRow { legs: vec![leg], hold_music, client, placed_by, ..CallRow::new(id, arrived, now, stage) }
    }

    pub(crate) fn set_stage(&mut self, id: CallId, stage: Stage) {
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.stage = stage;
        }
    }

    /// Enters a stage that plays audio to the first leg, which is therefore answered.
    pub(crate) fn answer_in_stage(&mut self, id: CallId, stage: Stage) {
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.stage = stage;
            call.answer_first_leg();
        }
    }

    pub(crate) fn add_leg(&mut self, id: CallId, role: LegRole, target: LegTarget) -> LegId {
        let leg_id = LegId(self.mint_id());
        let leg = LegRow {
            remote: Some(target.uri.clone()),
            target: Some(target),
            ..LegRow::new(leg_id, role, self.state.meta.now)
        };
        let Some(call) = self.state.calls.get_mut(&id) else {
            return leg_id;
        };
        let station = State::station_of(call, &leg.role);
        call.legs.push(leg);
        if let Some(station) = station {
            self.occupy_station(&station, id);
        }
        leg_id
    }

    /// Applies the side effects of a leg's hold flag, which is already stored. `changed` is set if the flag flipped.
    pub(crate) fn hold_updated(&mut self, id: CallId, leg_id: LegId, at: TimeMs, changed: bool) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let held = call.leg(leg_id).is_some_and(|leg| leg.held);
        if changed && !held {
            call.acknowledge_failed_transfer(leg_id);
        }
        call.update_hold_time(at.max(call.answered_at.unwrap_or_default()));
        let agent = call.agent.clone().map(|agent| (call.tenant.clone(), agent));
        if let Some(key) = agent {
            self.state.agents.mark_pending(&key);
        }
        if changed {
            let kind = if held { "call.held" } else { "call.resumed" };
            self.event(kind, id, [("leg", leg_id.to_string().into())]);
            self.arm_hold_timeout(id);
        }
    }

    pub(crate) fn mark_ending(&mut self, id: CallId, leg: LegId, cause: Cause) {
        if let Some(leg) = self.state.calls.leg_mut(id, leg) {
            leg.desired = DesiredLegState::End(cause);
        }
    }

    pub(crate) fn end_legs(&mut self, id: CallId, cause: Cause, predicate: impl Fn(&LegRow) -> bool) {
        for leg in self.state.calls.legs_mut(id).filter(|leg| predicate(leg)) {
            leg.desired = DesiredLegState::End(cause);
        }
    }

    pub(crate) fn record_join(&mut self, id: CallId, other: Option<CallId>) {
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.joined = other;
        }
    }

    pub(crate) fn has_live_agent_leg(row: &CallRow, agent: &AgentId) -> bool {
        let role = LegRole::Agent(agent.clone());
        row.legs.iter().any(|leg| leg.role == role && leg.observed != ObservedLegState::Ended)
    }

    /// Releases a commanded hold before a consultation or transfer; otherwise the phone would get no audio.
    pub(crate) fn release_command_hold(&mut self, id: CallId, leg: LegId) {
        let row = self.state.calls.leg_mut(id, leg);
        let Some(row) = row.filter(|row| row.held_by_command) else {
            return;
        };
        // A recovering leg has no dialog, so it stays on hold until the phone answers again.
        let is_recovering = row.is_recovering();
        (row.held, row.held_by_command) = (is_recovering, false);
        self.hold_updated(id, leg, self.state.meta.now, !is_recovering);
    }

    /// Cancels the ringing legs of parties being added, because the call has ended or changed stage.
    pub(crate) fn cancel_conference_invites(&mut self, id: CallId) {
        self.end_legs(id, Cause::CANCELLED, is_conference_invite);
    }

    /// Records whether a leg's media is encrypted.
    pub(crate) fn set_media_kind(&mut self, id: CallId, leg: LegId, media: MediaKind) {
        let leg = self.state.calls.leg_mut(id, leg);
        if let Some(leg) = leg.filter(|leg| leg.is_live()) {
            leg.media = media;
        }
    }
}

pub(crate) fn host_part(uri: &str) -> &str {
    let rest = uri.rsplit_once('@').map_or(uri, |(_, rest)| rest);
    rest.split([';', '?', '>']).next().unwrap_or(rest)
}

pub(crate) fn is_conference_invite(leg: &LegRow) -> bool {
    is_ringing_leg(leg) && !leg.is_monitor()
}

/// Prunes unanswered legs if the leg limit would not allow forking to every phone of one more party.
pub(crate) fn reserve_fork_slots(call: &mut CallRow) {
    if call.legs.len() + limits::FORKS_PER_CALL > limits::LEGS_PER_CALL {
        call.prune_unanswered_legs();
    }
}

/// The fields of `call.arrived` and `call.dialled`.
pub(crate) fn endpoints(from: &str, to: &str) -> [(&'static str, Value); 2] {
    [("from", from.into()), ("to", to.into())]
}
