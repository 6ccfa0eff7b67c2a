//! Multi-party calls: a conference room, or an ad hoc conference in which a party has added others.
//!
//! Invariants: a party that holds neither sends nor receives audio, and no music on hold is played to the others; the
//! call's first leg is always a participant. When one party leaves, the others continue. The last two revert to an
//! ordinary bridge, except in a room, where the last participant gets music on hold.

use strowger_model::call::stage::{Conference, Stage};
use strowger_model::call::{Caller, Cause, DesiredLegState, Disposition, ForwardInfo, ForwardReason, LegRole, LegRow};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, LegId};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::pbx::transfer::{Transfer, TransferProgress};

use crate::Engine;
use crate::call::legs::{is_conference_invite, reserve_fork_slots};
use crate::call::stages::StageHandler;

impl StageHandler for Conference {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => engine.added_party_answered(call, leg),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                engine.mark_ending(call, leg.id, Cause::ANSWERED_ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if self.parties.contains(&leg.id) {
            return engine.party_left_conference(call, leg);
        }
        // An external attempt has failed, so fail over to the next one.
        let is_trunk_attempt = matches!(leg.role, LegRole::Trunk(..)) && leg.desired == DesiredLegState::Alert;
        if is_trunk_attempt && leg.cause.is_some_and(Engine::is_failover_cause) {
            let _ = engine.dial_out(call, leg.forwarded.clone());
        }
        engine.collapse_conference(call);
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        engine.handle_participant_deadlines(call);
        let now = engine.state.meta.now;
        engine.end_legs(call, Cause::NO_ANSWER, |leg| {
            is_conference_invite(leg) && leg.started_at.plus(limits::TRANSFER_RING_MS) <= now
        });
    }

    fn on_no_response(&self, engine: &mut Engine, call: CallId, leg: LegId) {
        engine.attempt_timed_out(call, leg);
    }
}

impl Engine {
    /// Merges a consultation into a three-way conference. Returns false unless the consulted party has answered.
    pub(crate) fn merge_consultation(&mut self, id: CallId) -> bool {
        let now = self.state.meta.now;
        let parties = self.state.calls.get(&id).and_then(|call| {
            let initiator = call.consulting_leg()?;
            let consulted = call.consult_peer(initiator)?.id;
            Some([call.caller()?.id, initiator, consulted])
        });
        let Some(parties) = parties else {
            return false;
        };
        self.set_transfer_progress(id, TransferProgress::Finished(Cause::JOINED));
        // The initiator no longer has a party on hold, and may hang up at any time.
        if let Some(last) = self.last_transfer(id) {
            last.since = last.since.before(limits::TRANSFER_GRACE_MS);
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.stage = Stage::Conference(Conference { parties: parties.to_vec(), ..Conference::default() });
            call.update_hold_time(now);
        }
        self.refresh_agent_state(id);
        let [.., consulted] = parties;
        self.add_receiver(id, consulted);
        self.party_event(id, "call.party_added", consulted);
        true
    }

    pub(crate) fn add_party(&mut self, id: CallId, by: &Caller, to: &str) -> Result<(), Cause> {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id).ok_or(Cause::FAILURE)?;
        let tenant = call.tenant.clone();
        let site = self.site(&tenant).ok_or(Cause::FAILURE)?;
        let destination = route(site, |hours| self.is_open(&tenant, hours), by, to);
        let call = self.state.calls.get_mut(&id).ok_or(Cause::FAILURE)?;
        reserve_fork_slots(call);
        let conference = call.ensure_conference().ok_or(Cause::CONGESTION)?;
        conference.rings_since = now;
        call.update_hold_time(now);
        let failure = match destination {
            Destination::Extension(extension) => self.ring_added_party(id, extension),
            Destination::Trunk { to, .. } => match &by.extension {
                Some(by) => {
                    let forwarded = ForwardInfo::new(by, &to, ForwardReason::Transfer, None);
                    let failure = self.ring_trunk(id, None, Some(forwarded));
                    failure.map(|(_, cause)| cause)
                }
                None => Some(Cause::FORBIDDEN),
            },
            Destination::Refused(cause) => Some(cause),
            Destination::Queue { .. }
            | Destination::Group(_)
            | Destination::Script(_)
            | Destination::Parking(_)
            | Destination::Room(_)
            | Destination::Closed(_)
            | Destination::Emergency { .. }
            | Destination::Code(..) => Some(Cause::FORBIDDEN),
        };
        self.state.set_deadline(now.plus(limits::TRANSFER_RING_MS), Deadline::Call(id));
        self.collapse_conference(id);
        failure.map_or(Ok(()), Err)
    }

    /// Rings an extension that is being added. Its forwarding settings do not apply.
    fn ring_added_party(&mut self, id: CallId, extension: Extension) -> Option<Cause> {
        let call = self.state.calls.get(&id)?;
        let is_on_call = |leg: &LegRow| self.party_at(call, leg).extension.as_ref() == Some(&extension);
        if call.connected_legs().any(is_on_call) {
            return Some(Cause::from_status(482));
        }
        let key = (call.tenant.clone(), extension);
        if self.is_busy_or_dnd(&key, Some(id)) {
            return Some(Cause::BUSY);
        }
        let targets = self.extension_targets(&key);
        let failure = self.add_legs(id, &LegRole::Extension(key.1), targets, None);
        failure.map(|(_, cause)| cause)
    }

    /// Redials the parties that were being added when the call moved to another node, with a fresh ring timeout.
    pub(crate) fn redial_added_parties<'r>(&mut self, id: CallId, roles: impl Iterator<Item = &'r LegRole>) {
        let call = self.state.calls.get(&id);
        if call.is_none_or(|call| call.conference().is_none()) {
            return;
        }
        for role in roles {
            if let LegRole::Extension(extension) = role {
                self.ring_added_party(id, extension.clone());
            }
        }
        let until = self.state.meta.now.plus(limits::TRANSFER_RING_MS);
        self.state.set_deadline(until, Deadline::Call(id));
        self.collapse_conference(id);
    }

    /// Joins an added party that has answered, and cancels its other phones.
    fn added_party_answered(&mut self, id: CallId, leg: &LegRow) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Stage::Conference(conference) = &mut call.stage else {
            return;
        };
        if conference.parties.len() >= limits::CONFERENCE_PARTIES {
            return self.mark_ending(id, leg.id, Cause::CONGESTION);
        }
        conference.parties.push(leg.id);
        for row in call.legs.iter_mut().filter(|leg| leg.is_live()) {
            if row.id == leg.id {
                row.desired = DesiredLegState::Answer;
            } else if row.desired == DesiredLegState::Alert && row.role == leg.role {
                row.desired = DesiredLegState::End(Cause::ANSWERED_ELSEWHERE);
            }
        }
        call.answered_at.get_or_insert(now);
        self.add_receiver(id, leg.id);
        self.party_event(id, "call.party_added", leg.id);
    }

    /// Turns a supervisor's monitoring leg into a conference party. Returns false if the call is not connected or is
    /// full.
    pub(crate) fn barge_in(&mut self, id: CallId, leg: LegId, extension: &Extension) -> bool {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return false;
        };
        let Some(conference) = call.ensure_conference() else {
            return false;
        };
        conference.parties.push(leg);
        if let Some(leg) = call.leg_mut(leg) {
            leg.role = LegRole::Extension(extension.clone());
        }
        call.update_hold_time(now);
        self.refresh_agent_state(id);
        self.party_event(id, "call.party_added", leg);
        true
    }

    /// Returns a supervisor who barged in to silent monitoring. Returns false unless two other parties remain.
    pub(crate) fn return_to_monitoring(&mut self, id: CallId, leg: LegId, extension: &Extension) -> bool {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return false;
        };
        let was_first = call.is_first_leg(leg);
        let Stage::Conference(conference) = &mut call.stage else {
            return false;
        };
        if conference.parties.len() < 3 || !conference.parties.contains(&leg) {
            return false;
        }
        conference.parties.retain(|id| *id != leg);
        let first = conference.parties.first().copied();
        if let Some(first) = first.filter(|_| was_first) {
            call.move_leg_first(first);
        }
        if let Some(leg) = call.leg_mut(leg) {
            leg.role = LegRole::Supervisor(extension.clone());
        }
        self.party_event(id, "call.party_left", leg);
        self.collapse_conference(id);
        true
    }

    fn party_left_conference(&mut self, id: CallId, leg: &LegRow) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Stage::Conference(conference) = &mut call.stage else {
            return;
        };
        if conference.room.is_some() {
            return self.party_left_room(id, leg);
        }
        if conference.parties.len() == 2 {
            return self.party_left_during_invite(id, leg);
        }
        conference.parties.retain(|id| *id != leg.id);
        let remaining = conference.parties.clone();
        let was_first = call.is_caller_leg(leg);
        if was_first {
            // The first leg is the party being served, so prefer one that is not an agent.
            let is_agent_leg = |id: &&LegId| {
                let row = call.leg(**id);
                row.is_some_and(|row| matches!(row.role, LegRole::Agent(_)))
            };
            let mut others = remaining.iter().filter(|id| !is_agent_leg(id));
            if let Some(first) = others.next().or(remaining.first()).copied() {
                call.move_leg_first(first);
            }
        }
        let is_serving_agent = matches!(&leg.role, LegRole::Agent(agent) if call.agent.as_ref() == Some(agent));
        let is_served_party = was_first && (call.agent.is_some() || call.transfers.is_empty());
        // The agent of a campaign call is its caller.
        let is_campaign_agent = leg.role == LegRole::Caller && call.task.is_some() && call.agent.is_none();
        if is_serving_agent || is_served_party || is_campaign_agent && self.has_level(3) {
            self.close_talk_segment(id, leg);
        }
        self.party_event(id, "call.party_left", leg.id);
        self.collapse_conference(id);
    }

    /// One of two parties hung up while a third was ringing, so the call ends like any bridged call.
    fn party_left_during_invite(&mut self, id: CallId, leg: &LegRow) {
        self.cancel_conference_invites(id);
        self.collapse_conference(id);
        let call = self.state.calls.get(&id);
        if call.is_some_and(|call| matches!(call.stage, Stage::Bridged(_))) {
            self.bridged_leg_ended(id, leg);
        }
    }

    /// Closes and counts the current talk segment when the serving agent or the served party leaves. The remaining
    /// parties start a new segment.
    fn close_talk_segment(&mut self, id: CallId, departed: &LegRow) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let by = self.party_at(call, departed).number;
        let to = call.connected_legs().last().map(|last| self.party_at(call, last).number);
        let tenant = call.tenant.clone();
        let is_open_join =
            |last: &Transfer| last.progress == TransferProgress::Finished(Cause::JOINED) && last.period.is_none();
        let has_transfer_entry = call.transfers.last().is_some_and(is_open_join);
        if let Some(call) = self.state.calls.get_mut(&id).filter(|_| !has_transfer_entry) {
            call.transfers.push(Transfer {
                progress: TransferProgress::Finished(Cause::JOINED),
                since: now.before(limits::TRANSFER_GRACE_MS),
                is_attended: true,
                ..Transfer::new(departed.id, by, to.unwrap_or_default(), now)
            });
        }
        self.end_transferor_segment(id);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.answered_at.get_or_insert(now);
        let segment = call.transfers.last().and_then(|last| last.period.clone());
        if let (LegRole::Agent(_), Some(segment)) = (&departed.role, segment) {
            self.count_transfer(id, &tenant, &segment);
        }
    }

    /// Reverts to an ordinary bridge if two parties are left and no third is ringing.
    pub(crate) fn collapse_conference(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let Stage::Conference(conference) = &call.stage else {
            return;
        };
        let [leg_id, other] = conference.parties[..] else {
            return;
        };
        if conference.room.is_some() || call.legs.iter().any(is_conference_invite) {
            return;
        }
        let far = if call.is_first_leg(leg_id) { other } else { leg_id };
        call.stage = Stage::bridged(far);
        call.update_hold_time(now);
        self.assign_transferred_call(id, far);
        self.refresh_agent_state(id);
        self.arm_hold_timeout(id);
    }

    /// Re-evaluates the agent's state, since whether the call counts as held may have changed.
    fn refresh_agent_state(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let agent = call.and_then(|call| Some((call.tenant.clone(), call.agent.clone()?)));
        if let Some(agent) = agent {
            self.state.agents.mark_pending(&agent);
        }
    }
}
