//! Transfer (RFC 3515, RFC 5589 §6): one party of a talk passes the other one on to a third and
//! leaves. If it has asked the third one first, in a call of its own, the two calls are joined
//! ([`join`](crate::call::rules::join)).
//!
//! A transfer leads where the party that asks for it may dial. If nobody answers, the party passed
//! on comes back to the one that asked: on the line, or by ringing there again. If that fails too, a
//! caller from a queue returns to that queue; any other gets voicemail or an announcement. A caller whose
//! agent's phone has died returns to the queue as well, and so may a caller who is forgotten on hold (`hold`).

use crate::call::rules::join::OtherLeg;
use crate::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow, SkippedAgent};
use crate::ids::{AgentId, CallId, LegId, QueueName};
use crate::limits;
use crate::operations::event::Value;
use crate::pbx::transfer::{FailedTransfer, Talk, Transfer, TransferProgress, TransferReport};
use crate::state::{Deadline, State};
use crate::time::TimeMs;

/// Whether the third party is asked before the other one is passed on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TransferMode {
    /// It is not.
    Nobody,
    /// In another call, in which the party that asks has this leg.
    There(OtherLeg),
    /// In the same call.
    Here,
}

impl Transfer {
    pub(crate) fn had_no_effect(&self) -> bool {
        let has_failed =
            matches!(self.progress, TransferProgress::Over(cause) if cause != Cause::NORMAL);
        has_failed && self.talk.is_none()
    }

    /// When the phone of the party that passed the other one on is let go.
    pub(crate) fn left_by(&self) -> TimeMs {
        let patience = if self.request == 0 {
            0
        } else {
            limits::TRANSFER_LEFT_MS
        };
        self.since.plus(patience)
    }

    /// The report to the phone that asked for it.
    pub fn report(&self) -> TransferReport {
        let status = match self.progress {
            TransferProgress::Rings => 100,
            TransferProgress::Returns(cause) | TransferProgress::Over(cause) => cause.status,
        };
        TransferReport {
            request: self.request,
            status,
        }
    }
}

impl Talk {
    /// The latest talk of a call as it is now.
    pub fn for_call(call: &CallRow, now: TimeMs) -> Self {
        let until = call.talk_ended_at.unwrap_or(now);
        let lasts = |answered_at| until.since(answered_at).saturating_sub(call.alone_ms);
        let visit = call.visit.as_ref();
        Self {
            queue: visit.map(|visit| visit.queue.clone()),
            queued_at: visit.map(|visit| visit.entered_at),
            agent: call.agent.clone(),
            answered_at: call.answered_at,
            talk_ms: call.answered_at.map_or(0, lasts),
        }
    }
}

impl CallRow {
    /// Puts a leg before all others: phones ring for the first one.
    pub(crate) fn move_leg_first(&mut self, leg: LegId) {
        if let Some(place) = self.legs.iter().position(|one| one.id == leg) {
            let leg = self.legs.remove(place);
            self.legs.insert(0, leg);
        }
    }

    /// True while phones ring for a party that was passed on.
    pub fn is_transferring(&self) -> bool {
        let last = self.transfers.last();
        last.is_some_and(|last| !matches!(last.progress, TransferProgress::Over(_)))
    }

    /// True while the phones of the party that passed the other one on ring again, because nobody took
    /// it.
    pub(crate) fn is_recalling(&self) -> bool {
        let last = self.transfers.last();
        last.is_some_and(|last| matches!(last.progress, TransferProgress::Returns(_)))
    }

    /// True for the party that phones ring for and queues serve: the caller, or the one that was
    /// passed on last.
    pub fn is_served_leg(&self, leg: &LegRow) -> bool {
        match self.caller() {
            Some(first) if !self.transfers.is_empty() || self.callee().is_some() => {
                first.id == leg.id
            }
            _ => leg.role == LegRole::Caller,
        }
    }

    /// The far end of a leg has resumed the talk. If its last transfer failed, it knows: when it
    /// hangs up, that is the end of the talk.
    pub(crate) fn acknowledge_failed_transfer(&mut self, leg: LegId) {
        let last = self.transfers.last_mut().filter(|last| last.leg == leg);
        if let Some(last) = last.filter(|last| last.had_no_effect()) {
            last.since = TimeMs(last.since.0.saturating_sub(limits::TRANSFER_LEFT_MS));
        }
    }

    /// When the phones began to ring that ring now; legs from before say nothing about them.
    pub(crate) fn ringing_since(&self) -> TimeMs {
        let last = self.transfers.last();
        let passed_on = last.map_or(TimeMs::default(), |last| last.since);
        let added = self.conference().map(|one| one.rings_since);
        passed_on
            .max(added.unwrap_or_default())
            .max(self.returned_at)
    }

    /// The last talk of an agent who is in this call, or has passed its caller on.
    pub(crate) fn talk_of(&self, agent: &AgentId, now: TimeMs) -> Talk {
        let ended = self
            .transfers
            .iter()
            .rev()
            .filter_map(|one| one.talk.as_ref());
        let mut own = ended.filter(|talk| talk.agent.as_ref() == Some(agent));
        match own.next() {
            Some(talk) if self.agent.as_ref() != Some(agent) => talk.clone(),
            _ => Talk::for_call(self, now),
        }
    }

    /// True when an agent who talked here has passed the caller on.
    pub(crate) fn was_transferred_by(&self, agent: &AgentId) -> bool {
        let mut ended = self.transfers.iter().filter_map(|one| one.talk.as_ref());
        ended.any(|talk| talk.agent.as_ref() == Some(agent))
    }

    /// The queue to which the caller goes back when this leg ends with `cause`: the phone of the
    /// agent who served the caller has died. `None` if the talk is over with the leg.
    pub fn requeue_target(&self, leg: LegId, cause: Cause) -> Option<&QueueName> {
        let queue = self.origin_queue(leg);
        queue.filter(|_| cause == Cause::SILENCE)
    }

    /// The queue to which the caller can go back from the agent at this leg.
    pub(crate) fn origin_queue(&self, leg: LegId) -> Option<&QueueName> {
        let is_agents = |leg: &LegRow| matches!(leg.role, LegRole::Agent(_));
        let is_served = self.leg(leg).is_some_and(is_agents);
        let first = self.caller();
        let waits = first.is_some_and(|first| first.is_live() && !is_agents(first));
        let has_room = self.transfers.len() < limits::TRANSFERS_PER_CALL;
        let visit = self.visit.as_ref();
        let visit = visit.filter(|_| is_served && waits && has_room);
        visit.map(|visit| &visit.queue)
    }

    /// The report to the far end of a leg on the last transfer it asked for.
    pub fn transfer_report_for(&self, leg: LegId) -> Option<TransferReport> {
        let asked = |one: &&Transfer| one.leg == leg && one.request != 0;
        let mut own = self.transfers.iter().rev().filter(asked);
        let mut report = own.next()?.report();
        // A phone hangs up when it gets the final status.
        if self.is_announcing_slot_to(leg) {
            report.status = 100;
        }
        Some(report)
    }
}

impl State {
    /// True if a failure of the ringing target recalls the transferor instead of reaching voicemail.
    pub(crate) fn recalls_before_voicemail(&self, call: &CallRow) -> bool {
        let prefers_voicemail = self
            .site(&call.tenant)
            .is_some_and(|site| site.failed_transfer == FailedTransfer::Voicemail);
        let is_blind = !call.is_recalling() && call.consulting_leg().is_none();
        call.is_transferring() && !(prefers_voicemail && is_blind)
    }

    /// A transferor who hangs up without having resumed the call after a failed transfer is recalled, however long
    /// ago it failed. Must run before the ending leg's hold state is cleared.
    pub(crate) fn extend_recall_window(&mut self, id: CallId, leg: LegId, cause: Cause) {
        let now = self.meta.now;
        let is_left_on_hold = self.calls.get(&id).is_some_and(|call| {
            let holds = call
                .leg(leg)
                .is_some_and(|row| row.held && row.want == DesiredLegState::Answer);
            holds
                && call.transfers.last().is_some_and(|last| {
                    last.leg == leg
                        && last.had_no_effect()
                        && call.held_since.is_some_and(|since| since <= last.since)
                })
        });
        if is_left_on_hold
            && cause != Cause::SILENCE
            && self.has_level(3)
            && let Some(last) = self.last_transfer(id)
        {
            last.since = now;
        }
    }

    /// The last transfer of a call.
    pub(crate) fn last_transfer(&mut self, id: CallId) -> Option<&mut Transfer> {
        self.calls.get_mut(&id)?.transfers.last_mut()
    }

    /// Notes how far the last transfer has come. Its outcome is an event, for programs.
    pub(crate) fn set_transfer_progress(&mut self, id: CallId, progress: TransferProgress) {
        let now = self.meta.now;
        let Some(last) = self.last_transfer(id) else {
            return;
        };
        let before = std::mem::replace(&mut last.progress, progress);
        last.since = now;
        let outcome = match (before, progress) {
            (
                TransferProgress::Rings,
                TransferProgress::Over(cause) | TransferProgress::Returns(cause),
            ) => cause,
            // Until it begins, a transfer counts as forbidden.
            (TransferProgress::Over(Cause::FORBIDDEN), TransferProgress::Over(cause)) => cause,
            _ => return,
        };
        let fields = [
            ("by", Value::from(last.by.as_str())),
            ("to", last.to.as_str().into()),
            ("status", u64::from(outcome.status).into()),
        ];
        let leg = last.leg;
        self.event("call.transfer_ended", id, fields);
        if outcome.status >= 300 && outcome != Cause::CANCELLED {
            self.report_unanswered_leg(id, leg, outcome);
        }
    }

    /// The progress of the last transfer of a call.
    pub(crate) fn transfer_progress(&self, id: CallId) -> Option<TransferProgress> {
        let last = self.calls.get(&id)?.transfers.last()?;
        Some(last.progress)
    }

    /// An agent who passes a caller on to a queue is not offered that caller at once.
    pub(crate) fn exclude_transferor(&mut self, id: CallId) {
        let until = self.meta.now.plus(limits::MISSED_SKIP_MS);
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        let last = call.transfers.last().and_then(|last| last.talk.as_ref());
        let agent = last.and_then(|talk| talk.agent.clone());
        if let Some((visit, agent)) = call.visit.as_mut().zip(agent) {
            visit.passed_over.push(SkippedAgent {
                agent,
                until: Some(until),
            });
            self.set_deadline(until, Deadline::Call(id));
        }
    }

    /// The party that was passed on has somebody to talk with, or a place in a queue. The one that
    /// passed it on should hang up now.
    pub(crate) fn transfer_succeeded(&mut self, id: CallId) {
        match self.transfer_progress(id) {
            None | Some(TransferProgress::Over(_)) => {}
            Some(TransferProgress::Returns(cause)) => {
                self.set_transfer_progress(id, TransferProgress::Over(cause))
            }
            Some(TransferProgress::Rings) => {
                self.release_transferor(id);
                let call = self.calls.get(&id);
                let passed = call.and_then(|call| {
                    let talk = call.transfers.last()?.talk.clone()?;
                    Some((call.tenant.clone(), talk))
                });
                if let Some((tenant, talk)) = passed {
                    self.count_transfer(id, &tenant, &talk);
                }
            }
        }
    }

    /// The last transfer has succeeded, or the party is parked or back in its queue: the one that it
    /// talked with should hang up now.
    pub(crate) fn release_transferor(&mut self, id: CallId) {
        self.end_transferor_talk(id);
        self.set_transfer_progress(id, TransferProgress::Over(Cause::NORMAL));
        if let Some(until) = self.last_transfer(id).map(|last| last.left_by()) {
            self.set_deadline(until, Deadline::Call(id));
        }
    }

    /// Phones that have passed their party on and did not hang up are told to.
    pub(crate) fn transferors_due(&mut self, id: CallId) {
        let now = self.meta.now;
        let call = self.calls.get(&id);
        let all = call.into_iter().flat_map(|call| &call.transfers);
        let is_due = |one: &&Transfer| {
            one.progress == TransferProgress::Over(Cause::NORMAL)
                && one.left_by() <= now
                && call.is_some_and(|call| !call.is_announcing_slot_to(one.leg))
        };
        let due: Vec<LegId> = all.filter(is_due).map(|one| one.leg).collect();
        for leg in due {
            let row = self.calls.get(&id).and_then(|call| call.leg(leg));
            if row.is_some_and(|row| row.is_live() && row.want == DesiredLegState::Answer) {
                self.mark_ending(id, leg, Cause::NORMAL);
            }
        }
    }

    /// The talk of the party that passes the other one on is over and counted. An agent who passes a
    /// caller on is free when the agent's leg has ended; an agent who is passed on talks on.
    pub(crate) fn end_transferor_talk(&mut self, id: CallId) {
        let now = self.meta.now;
        let Some(call) = self.calls.get_mut(&id) else {
            return;
        };
        call.return_path.clear();
        let talks_on = |leg: &LegRow| matches!(leg.role, LegRole::Agent(_));
        if call.caller().is_some_and(talks_on) {
            call.talk_ended_at = None;
            return;
        }
        if call.answered_at.is_none() {
            return;
        }
        // A party that asks first holds the other one meanwhile, which counts as talk.
        let blind = call.transfers.last().filter(|last| !last.asks_first);
        let asked_at = blind.map_or(now, |last| last.at);
        call.talk_ended_at.get_or_insert(asked_at);
        let before = call.clone();
        let talk = Talk::for_call(&before, now);
        let talk_ms = talk.talk_ms;
        if let Some(last) = call.transfers.last_mut() {
            last.talk = Some(talk);
        }
        (call.visit, call.agent, call.preferred) = (None, None, None);
        (call.answered_at, call.talk_ended_at) = (None, None);
        (call.held_since, call.held_ms, call.alone_ms) = (None, 0, 0);
        let talked = self.count_talk(&before, talk_ms);
        if let Some(call) = self.calls.get_mut_quietly(&id) {
            call.counted.extend(talked);
        }
    }

    /// The party that was passed on has left, or the call is ended by hand.
    pub(crate) fn abandon_transfer(&mut self, id: CallId) {
        if self.calls.get(&id).is_some_and(CallRow::is_transferring) {
            self.end_transferor_talk(id);
            self.set_transfer_progress(id, TransferProgress::Over(Cause::CANCELLED));
        }
    }
}
