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
use crate::call::legs::{is_conference_invite, make_fork_room};
use crate::call::stages::StageHandler;

impl StageHandler for Conference {
    fn on_answer(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => engine.is_added(call, leg),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                engine.mark_ending(call, leg.id, Cause::ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, engine: &mut Engine, call: CallId, leg: &LegRow) {
        if self.parties.contains(&leg.id) {
            return engine.leaves_conference(call, leg);
        }
        // An external attempt has failed, so fail over to the next one.
        let is_outside = matches!(leg.role, LegRole::Trunk(..)) && leg.want == DesiredLegState::Alert;
        if is_outside && leg.cause.is_some_and(Engine::is_failover_cause) {
            let _ = engine.dial_out(call, leg.forwarded.clone());
        }
        engine.collapse_conference(call);
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        engine.seats_due(call);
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
    pub(crate) fn conference_consulted(&mut self, id: CallId) -> bool {
        let now = self.state.meta.now;
        let parties = self.state.calls.get(&id).and_then(|call| {
            let asks = call.consulting_leg()?;
            let asked = call.consult_peer(asks)?.id;
            Some([call.caller()?.id, asks, asked])
        });
        let Some(parties) = parties else {
            return false;
        };
        self.set_transfer_progress(id, TransferProgress::Over(Cause::JOINED));
        // The initiator no longer has a party on hold, and may hang up at any time.
        if let Some(last) = self.last_transfer(id) {
            last.since = last.since.before(limits::TRANSFER_LEFT_MS);
        }
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.stage = Stage::Conference(Conference { parties: parties.to_vec(), ..Conference::default() });
            call.update_hold_time(now);
        }
        self.look_at_agent(id);
        let [.., asked] = parties;
        self.add_receiver(id, asked);
        self.party_event(id, "call.party_added", asked);
        true
    }

    pub(crate) fn add_party(&mut self, id: CallId, by: &Caller, to: &str) -> Result<(), Cause> {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id).ok_or(Cause::FAILURE)?;
        let tenant = call.tenant.clone();
        let site = self.site(&tenant).ok_or(Cause::FAILURE)?;
        let leads_to = route(site, |hours| self.is_open(&tenant, hours), by, to);
        let call = self.state.calls.get_mut(&id).ok_or(Cause::FAILURE)?;
        make_fork_room(call);
        let conference = call.open_up().ok_or(Cause::CONGESTION)?;
        conference.rings_since = now;
        call.update_hold_time(now);
        let refused = match leads_to {
            Destination::Extension(extension) => self.ring_to_add(id, extension),
            Destination::Trunk { to, .. } => match &by.extension {
                Some(by) => {
                    let forwarded = ForwardInfo::new(by, &to, ForwardReason::Transfer, None);
                    let refused = self.ring_trunk(id, None, Some(forwarded));
                    refused.map(|(_, cause)| cause)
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
        refused.map_or(Ok(()), Err)
    }

    /// Rings an extension that is being added. Its forwarding settings do not apply.
    fn ring_to_add(&mut self, id: CallId, extension: Extension) -> Option<Cause> {
        let call = self.state.calls.get(&id)?;
        let is_there = |leg: &LegRow| self.party_at(call, leg).extension.as_ref() == Some(&extension);
        if call.connected_legs().any(is_there) {
            return Some(Cause::from_status(482));
        }
        let key = (call.tenant.clone(), extension);
        if self.is_busy_or_dnd(&key, Some(id)) {
            return Some(Cause::BUSY);
        }
        let targets = self.extension_targets(&key);
        let refused = self.add_legs(id, &LegRole::Extension(key.1), targets, None);
        refused.map(|(_, cause)| cause)
    }

    /// Redials the parties that were being added when the call moved to another node, with a fresh ring timeout.
    pub(crate) fn redial_added_parties<'r>(&mut self, id: CallId, rung: impl Iterator<Item = &'r LegRole>) {
        let call = self.state.calls.get(&id);
        if call.is_none_or(|call| call.conference().is_none()) {
            return;
        }
        for role in rung {
            if let LegRole::Extension(extension) = role {
                self.ring_to_add(id, extension.clone());
            }
        }
        let until = self.state.meta.now.plus(limits::TRANSFER_RING_MS);
        self.state.set_deadline(until, Deadline::Call(id));
        self.collapse_conference(id);
    }

    /// Joins an added party that has answered, and cancels its other phones.
    fn is_added(&mut self, id: CallId, leg: &LegRow) {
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
        for one in call.legs.iter_mut().filter(|one| one.is_live()) {
            if one.id == leg.id {
                one.want = DesiredLegState::Answer;
            } else if one.want == DesiredLegState::Alert && one.role == leg.role {
                one.want = DesiredLegState::End(Cause::ELSEWHERE);
            }
        }
        call.answered_at.get_or_insert(now);
        self.add_receiver(id, leg.id);
        self.party_event(id, "call.party_added", leg.id);
    }

    /// Turns a supervisor's monitoring leg into a conference party. Returns false if the call is not connected or is
    /// full.
    pub(crate) fn barge_in(&mut self, id: CallId, leg: LegId, at: &Extension) -> bool {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return false;
        };
        let Some(conference) = call.open_up() else {
            return false;
        };
        conference.parties.push(leg);
        if let Some(leg) = call.leg_mut(leg) {
            leg.role = LegRole::Extension(at.clone());
        }
        call.update_hold_time(now);
        self.look_at_agent(id);
        self.party_event(id, "call.party_added", leg);
        true
    }

    /// Returns a supervisor who barged in to silent monitoring. Returns false unless two other parties remain.
    pub(crate) fn return_to_monitoring(&mut self, id: CallId, leg: LegId, at: &Extension) -> bool {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return false;
        };
        let was_first = call.is_first(leg);
        let Stage::Conference(conference) = &mut call.stage else {
            return false;
        };
        if conference.parties.len() < 3 || !conference.parties.contains(&leg) {
            return false;
        }
        conference.parties.retain(|one| *one != leg);
        let first = conference.parties.first().copied();
        if let Some(first) = first.filter(|_| was_first) {
            call.move_leg_first(first);
        }
        if let Some(leg) = call.leg_mut(leg) {
            leg.role = LegRole::Supervisor(at.clone());
        }
        self.party_event(id, "call.party_left", leg);
        self.collapse_conference(id);
        true
    }

    fn leaves_conference(&mut self, id: CallId, leg: &LegRow) {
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
            return self.leaves_the_other(id, leg);
        }
        conference.parties.retain(|one| *one != leg.id);
        let stay = conference.parties.clone();
        let was_first = call.is_caller_leg(leg);
        if was_first {
            // The first leg is the party being served, so prefer one that is not an agent.
            let is_agents = |one: &&LegId| {
                let row = call.leg(**one);
                row.is_some_and(|row| matches!(row.role, LegRole::Agent(_)))
            };
            let mut others = stay.iter().filter(|one| !is_agents(one));
            if let Some(first) = others.next().or(stay.first()).copied() {
                call.move_leg_first(first);
            }
        }
        let serves = matches!(&leg.role, LegRole::Agent(own) if call.agent.as_ref() == Some(own));
        let is_served = was_first && (call.agent.is_some() || call.transfers.is_empty());
        // The agent of a campaign call is its caller.
        let is_campaign_agent = leg.role == LegRole::Caller && call.task.is_some() && call.agent.is_none();
        if serves || is_served || is_campaign_agent && self.has_level(3) {
            self.count_talk_so_far(id, leg);
        }
        self.party_event(id, "call.party_left", leg.id);
        self.collapse_conference(id);
    }

    /// One of two parties hung up while a third was ringing, so the call ends like any bridged call.
    fn leaves_the_other(&mut self, id: CallId, leg: &LegRow) {
        self.cancel_conference_invites(id);
        self.collapse_conference(id);
        let call = self.state.calls.get(&id);
        if call.is_some_and(|call| matches!(call.stage, Stage::Bridged(_))) {
            self.bridged_leg_ended(id, leg);
        }
    }

    /// Closes and counts the current talk segment when the serving agent or the served party leaves. The remaining
    /// parties start a new segment.
    fn count_talk_so_far(&mut self, id: CallId, left: &LegRow) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let by = self.party_at(call, left).number;
        let to = call.connected_legs().last().map(|last| self.party_at(call, last).number);
        let tenant = call.tenant.clone();
        let is_own = |last: &Transfer| last.progress == TransferProgress::Over(Cause::JOINED) && last.talk.is_none();
        let is_noted = call.transfers.last().is_some_and(is_own);
        if let Some(call) = self.state.calls.get_mut(&id).filter(|_| !is_noted) {
            call.transfers.push(Transfer {
                progress: TransferProgress::Over(Cause::JOINED),
                since: now.before(limits::TRANSFER_LEFT_MS),
                asks_first: true,
                ..Transfer::new(left.id, by, to.unwrap_or_default(), now)
            });
        }
        self.end_transferor_talk(id);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.answered_at.get_or_insert(now);
        let talk = call.transfers.last().and_then(|last| last.talk.clone());
        if let (LegRole::Agent(_), Some(talk)) = (&left.role, talk) {
            self.count_transfer(id, &tenant, &talk);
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
        let [one, other] = conference.parties[..] else {
            return;
        };
        if conference.room.is_some() || call.legs.iter().any(is_conference_invite) {
            return;
        }
        let far = if call.is_first(one) { other } else { one };
        call.stage = Stage::bridged(far);
        call.update_hold_time(now);
        self.assign_transferred_call(id, far);
        self.look_at_agent(id);
        self.arm_hold_timeout(id);
    }

    /// Re-evaluates the agent's state, since whether the call counts as held may have changed.
    fn look_at_agent(&mut self, id: CallId) {
        let call = self.state.calls.get(&id);
        let agent = call.and_then(|call| Some((call.tenant.clone(), call.agent.clone()?)));
        if let Some(agent) = agent {
            self.state.agents.mark_pending(&agent);
        }
    }
}
