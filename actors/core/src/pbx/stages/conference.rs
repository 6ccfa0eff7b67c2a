//! Several parties talk: each hears all the others. They are in a conference room, or a party of a talk
//! has added others to it.
//!
//! Invariants: a party that holds is silent for the others and hears nothing, and nobody hears music
//! for it; the first party of the call is one of those who talk. When one leaves, the others talk on.
//! Two that are left talk as any two do, except in a room. There the last one hears music.

use std::collections::BTreeSet;

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::rules::legs::is_conference_invite;
use crate::call::stage::{Conference, Stage};
use crate::call::stages::StageHandler;
use crate::call::{
    CallRow, Caller, Cause, ConfirmationTone, DesiredLegState, Disposition, ForwardInfo,
    ForwardReason, LegRole, LegRow,
};
use crate::call_state::CallState;
use crate::ids::{CallId, Extension, LegId};
use crate::limits;
use crate::pbx::dial_plan::{Destination, route};
use crate::pbx::transfer::{Transfer, TransferProgress};
use crate::state::{Deadline, State};

impl Cause {
    /// The party that was asked about a transfer talks with both others now (Q.850: normal,
    /// unspecified).
    pub const JOINED: Self = Self {
        status: 200,
        q850: 31,
    };
}

impl StageHandler for Conference {
    fn state(&self, call: &CallRow) -> CallState {
        match (call.is_multiparty(), call.is_held()) {
            (true, _) => CallState::Conference,
            (false, true) => CallState::Held,
            (false, false) => CallState::Bridged,
        }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        if leg.held || !self.parties.contains(&leg.id) {
            return Audio::Silence;
        }
        if let Some(room) = &self.moderation {
            if let Some(prompt) = room.seats.get(&leg.id).and_then(|seat| seat.prompt) {
                return Audio::Say(room.language, prompt);
            }
            if room.is_waiting {
                return call.hold_music.map_or(Audio::Silence, Audio::Music);
            }
        }
        let seen = observed.legs.get(&leg.id);
        if seen.is_some_and(|seen| seen.noticed < self.notices) {
            let tone = if self.last_has_gone {
                ConfirmationTone::Refused
            } else {
                ConfirmationTone::Done
            };
            return Audio::Notice(tone, self.notices);
        }
        let mut others = self.others(call, leg.id);
        // A bridge cannot be muted in one direction.
        if let Some(room) = self.moderation.as_ref().filter(|_| !others.is_empty()) {
            others.retain(|other| room.is_audible(*other));
            return Audio::Mix(others);
        }
        match others.first() {
            None => call.hold_music.map_or(Audio::Silence, Audio::Music),
            // Two are connected as in any call, which costs less.
            Some(other) if self.parties.len() == 2 => Audio::Bridge(*other),
            Some(_) => Audio::Mix(others),
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    fn missing_party(&self, call: &CallRow) -> Option<&'static str> {
        let is_live = |leg: &LegId| call.leg(*leg).is_some_and(LegRow::is_live);
        let is_first_here = call
            .caller()
            .is_some_and(|first| self.parties.contains(&first.id));
        let fewest = if self.room.is_some() { 1 } else { 2 };
        let are_here = self.parties.iter().all(is_live) && self.parties.len() >= fewest;
        (!(are_here && is_first_here)).then_some("parties")
    }

    fn on_answer(&self, state: &mut State, call: CallId, leg: &LegRow) {
        match leg.role {
            LegRole::Extension(_) | LegRole::Trunk(..) => state.is_added(call, leg),
            LegRole::Caller | LegRole::Agent(_) | LegRole::Supervisor(_) => {
                state.mark_ending(call, leg.id, Cause::ELSEWHERE);
            }
        }
    }

    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_leg_ended(&self, state: &mut State, call: CallId, leg: &LegRow) {
        if self.parties.contains(&leg.id) {
            return state.leaves_conference(call, leg);
        }
        // An attempt to reach somebody outside has failed: the next one follows.
        let is_outside =
            matches!(leg.role, LegRole::Trunk(..)) && leg.want == DesiredLegState::Alert;
        if is_outside && leg.cause.is_some_and(State::is_failover_cause) {
            let _ = state.dial_out(call, leg.forwarded.clone());
        }
        state.collapse_conference(call);
    }

    /// Phones have rung long enough for a party that was to be added.
    fn on_deadline(&self, state: &mut State, call: CallId) {
        state.seats_due(call);
        let now = state.meta.now;
        let Some(row) = state.calls.get_mut(&call) else {
            return;
        };
        let is_late = |leg: &&mut LegRow| {
            is_conference_invite(leg) && leg.started_at.plus(limits::TRANSFER_RING_MS) <= now
        };
        for leg in row.legs.iter_mut().filter(is_late) {
            leg.want = DesiredLegState::End(Cause::NO_ANSWER);
        }
    }

    fn on_no_response(&self, state: &mut State, call: CallId, leg: LegId) {
        state.attempt_timed_out(call, leg);
    }
}

impl Conference {
    /// The parties that this one hears.
    fn others(&self, call: &CallRow, leg: LegId) -> BTreeSet<LegId> {
        let others = self.parties.iter().filter(|one| **one != leg);
        let is_heard = |one: &&LegId| {
            let row = call.leg(**one);
            row.is_some_and(|row| row.is_live() && !row.held)
        };
        others.filter(is_heard).copied().collect()
    }
}

impl CallRow {
    /// The parties of a talk of several.
    pub fn conference(&self) -> Option<&Conference> {
        match &self.stage {
            Stage::Conference(conference) => Some(conference),
            _ => None,
        }
    }

    pub(crate) fn conference_mut(&mut self) -> Option<&mut Conference> {
        match &mut self.stage {
            Stage::Conference(conference) => Some(conference),
            _ => None,
        }
    }

    /// True for a talk of more than two, and in a conference room.
    pub fn is_multiparty(&self) -> bool {
        let conference = self.conference();
        conference.is_some_and(|one| one.room.is_some() || one.parties.len() > 2)
    }

    /// The name of the conference room in which the parties of this call are.
    pub fn room(&self) -> Option<&str> {
        self.conference()?.room.as_deref()
    }

    /// The parties that have come to the conference room or gone, as far as the others hear a tone for
    /// it.
    pub fn join_leave_tones(&self) -> u32 {
        self.conference().map_or(0, |one| one.notices)
    }

    /// Lets others join the two who talk. `None` if nobody talks, if no other party has room, and while
    /// an agent still hears the announcement about the caller.
    fn open_up(&mut self) -> Option<&mut Conference> {
        let are_up = self.connected_legs().all(|leg| leg.answered_at.is_some());
        let is_free = self.whisper_leg().is_none() && self.emergency.is_none();
        let parties: Vec<LegId> = self.connected_legs().map(|leg| leg.id).collect();
        let has_room = (1..limits::CONFERENCE_PARTIES).contains(&parties.len());
        if !(are_up && is_free && has_room) {
            return None;
        }
        if self.conference().is_none() {
            self.stage = Stage::Conference(Conference {
                parties,
                ..Conference::default()
            });
        }
        match &mut self.stage {
            Stage::Conference(conference) => Some(conference),
            _ => None,
        }
    }

    /// A party of the talk goes on at another phone.
    pub(crate) fn replace_party_leg(&mut self, old: LegId, new: LegId) {
        if self.is_first(old) {
            self.move_leg_first(new);
        } else if self.conference().is_none() {
            self.stage = Stage::bridged(new);
        }
        if let Stage::Conference(conference) = &mut self.stage {
            let own = conference.parties.iter_mut().filter(|one| **one == old);
            own.for_each(|one| *one = new);
        }
        if let Some(room) = self.moderation_mut()
            && let Some(seat) = room.seats.remove(&old)
        {
            room.seats.insert(new, seat);
        }
    }

    fn is_first(&self, leg: LegId) -> bool {
        self.caller().is_some_and(|first| first.id == leg)
    }
}

impl State {
    /// The party that asks another one about a transfer, the one that is asked and the one on hold
    /// talk with each other. False unless the party that is asked has answered.
    pub(crate) fn conference_consulted(&mut self, id: CallId) -> bool {
        let now = self.meta.now;
        let parties = self.calls.get(&id).and_then(|call| {
            let asks = call.consulting_leg()?;
            let asked = call.consult_peer(asks)?.id;
            Some([call.caller()?.id, asks, asked])
        });
        let Some(parties) = parties else {
            return false;
        };
        self.set_transfer_progress(id, TransferProgress::Over(Cause::JOINED));
        // The party that asked has nobody on hold any more, and may hang up at any moment.
        if let Some(last) = self.last_transfer(id) {
            last.since = last.since.before(limits::TRANSFER_LEFT_MS);
        }
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::Conference(Conference {
                parties: parties.to_vec(),
                ..Conference::default()
            });
            call.update_hold_time(now);
        }
        self.look_at_agent(id);
        let [.., asked] = parties;
        self.add_receiver(id, asked);
        self.party_event(id, "call.party_added", asked);
        true
    }

    /// Calls somebody who is to talk with the parties of this call.
    pub(crate) fn add_party(&mut self, id: CallId, by: &Caller, to: &str) -> Result<(), Cause> {
        let now = self.meta.now;
        let call = self.calls.get(&id).ok_or(Cause::FAILURE)?;
        let tenant = call.tenant.clone();
        let site = self.site(&tenant).ok_or(Cause::FAILURE)?;
        let leads_to = route(site, |hours| self.is_open(&tenant, hours), by, to);
        let call = self.calls.get_mut(&id).ok_or(Cause::FAILURE)?;
        if call.legs.len() + limits::FORKS_PER_CALL > limits::LEGS_PER_CALL {
            call.prune_unanswered_legs();
        }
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
        self.set_deadline(now.plus(limits::TRANSFER_RING_MS), Deadline::Call(id));
        self.collapse_conference(id);
        refused.map_or(Ok(()), Err)
    }

    /// Rings the phones of an extension that is to be added. It forwards no such calls.
    fn ring_to_add(&mut self, id: CallId, extension: Extension) -> Option<Cause> {
        let call = self.calls.get(&id)?;
        let is_there =
            |leg: &LegRow| self.party_at(call, leg).extension.as_ref() == Some(&extension);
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

    /// Rings the parties anew that were to be added when the call moved to another node. They have the
    /// whole time again.
    pub(crate) fn redial_added_parties<'r>(
        &mut self,
        id: CallId,
        rung: impl Iterator<Item = &'r LegRole>,
    ) {
        let call = self.calls.get(&id);
        if call.is_none_or(|call| call.conference().is_none()) {
            return;
        }
        for role in rung {
            if let LegRole::Extension(extension) = role {
                self.ring_to_add(id, extension.clone());
            }
        }
        let until = self.meta.now.plus(limits::TRANSFER_RING_MS);
        self.set_deadline(until, Deadline::Call(id));
        self.collapse_conference(id);
    }

    /// Somebody has answered who is to be added. The other phones of this party stop ringing.
    fn is_added(&mut self, id: CallId, leg: &LegRow) {
        let now = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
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

    /// A supervisor at this extension, who listens on this leg, becomes a party of the talk. False if
    /// there is no talk, or no room.
    pub(crate) fn barge_in(&mut self, id: CallId, leg: LegId, at: &Extension) -> bool {
        let now = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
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

    /// A supervisor who has joined the talk only listens from now on. False unless two others talk.
    pub(crate) fn return_to_monitoring(&mut self, id: CallId, leg: LegId, at: &Extension) -> bool {
        let Some(call) = self.calls.get_mut(&id) else {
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

    /// A party of a talk of several has hung up.
    fn leaves_conference(&mut self, id: CallId, leg: &LegRow) {
        let Some(call) = self.calls.get_mut(&id) else {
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
            // An agent serves another party, so an agent does not come first.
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
        let is_campaign_agent =
            leg.role == LegRole::Caller && call.task.is_some() && call.agent.is_none();
        if serves || is_served || is_campaign_agent && self.has_level(3) {
            self.count_talk_so_far(id, leg);
        }
        self.party_event(id, "call.party_left", leg.id);
        self.collapse_conference(id);
    }

    /// One of two has hung up while phones rang for a third: the talk ends as any other.
    fn leaves_the_other(&mut self, id: CallId, leg: &LegRow) {
        self.cancel_conference_invites(id);
        self.collapse_conference(id);
        let call = self.calls.get(&id);
        if call.is_some_and(|call| matches!(call.stage, Stage::Bridged(_))) {
            self.bridged_leg_ended(id, leg);
        }
    }

    /// The party that has left, or the one that it served, talks no more. Those who stay begin
    /// another talk, and the one so far is counted.
    fn count_talk_so_far(&mut self, id: CallId, left: &LegRow) {
        let now = self.meta.now;
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let by = self.party_at(call, left).number;
        let to = call
            .connected_legs()
            .last()
            .map(|last| self.party_at(call, last).number);
        let tenant = call.tenant.clone();
        let is_own = |last: &Transfer| {
            last.progress == TransferProgress::Over(Cause::JOINED) && last.talk.is_none()
        };
        let is_noted = call.transfers.last().is_some_and(is_own);
        if let Some(call) = self.calls.get_mut(&id).filter(|_| !is_noted) {
            call.transfers.push(Transfer {
                progress: TransferProgress::Over(Cause::JOINED),
                since: now.before(limits::TRANSFER_LEFT_MS),
                asks_first: true,
                ..Transfer::new(left.id, by, to.unwrap_or_default(), now)
            });
        }
        self.end_transferor_talk(id);
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.answered_at.get_or_insert(now);
        let talk = call.transfers.last().and_then(|last| last.talk.clone());
        if let (LegRole::Agent(_), Some(talk)) = (&left.role, talk) {
            self.count_transfer(id, &tenant, &talk);
        }
    }

    /// If two parties are left and no phone rings for a third, they talk as any two do.
    pub(crate) fn collapse_conference(&mut self, id: CallId) {
        let now = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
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

    /// A hold may count now that did not, or the other way round.
    fn look_at_agent(&mut self, id: CallId) {
        let call = self.calls.get(&id);
        let agent = call.and_then(|call| Some((call.tenant.clone(), call.agent.clone()?)));
        if let Some(agent) = agent {
            self.agents.mark_pending(&agent);
        }
    }
}
