//! Call transfer (RFC 3515, RFC 5589 §6). In an attended transfer with a separate consultation call, the two calls are
//! joined ([`join`](crate::call::join)).
//!
//! A transfer may go only where the transferor may dial. If the target does not answer, the transferee is returned to
//! the transferor, on the existing leg or by a recall. If that fails too, a caller from a queue returns to that queue;
//! any other gets voicemail or an announcement. A caller is also requeued when the agent's phone is lost, and can be
//! requeued on a hold timeout (`hold`).

use strowger_model::call::join::OtherLeg;
use strowger_model::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow, SkippedAgent};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::transfer::{HandlingPeriod, Transfer, TransferProgress};

use crate::Engine;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TransferMode {
    /// No consultation.
    Blind,
    /// Consultation in a separate call, in which the transferor has this leg.
    AttendedOtherCall(OtherLeg),
    /// Consultation within the same call.
    AttendedInCall,
}

impl Engine {
    /// Restarts the recall window if the transferor hangs up after a failed transfer without having resumed the held
    /// call, so that they are recalled however long ago the transfer failed. Must run before the ending leg's hold
    /// state is cleared.
    pub(crate) fn extend_recall_window(&mut self, id: CallId, leg: LegId, cause: Cause) {
        let now = self.state.meta.now;
        let is_left_on_hold = self.state.calls.get(&id).is_some_and(|call| {
            let holds = call.leg(leg).is_some_and(|row| row.held && row.desired == DesiredLegState::Answer);
            holds
                && call.transfers.last().is_some_and(|last| {
                    last.leg == leg && last.had_no_effect() && call.held_since.is_some_and(|since| since <= last.since)
                })
        });
        if is_left_on_hold
            && cause != Cause::NO_RESPONSE
            && self.has_level(3)
            && let Some(last) = self.last_transfer(id)
        {
            last.since = now;
        }
    }

    pub(crate) fn last_transfer(&mut self, id: CallId) -> Option<&mut Transfer> {
        self.state.calls.get_mut(&id)?.transfers.last_mut()
    }

    pub(crate) fn set_transfer_progress(&mut self, id: CallId, progress: TransferProgress) {
        let now = self.state.meta.now;
        let Some(last) = self.last_transfer(id) else {
            return;
        };
        let before = std::mem::replace(&mut last.progress, progress);
        last.since = now;
        let outcome = match (before, progress) {
            (TransferProgress::Ringing, TransferProgress::Finished(cause) | TransferProgress::Recalling(cause)) => {
                cause
            }
            // A transfer that has not begun is in the state `Finished(FORBIDDEN)`, so this is an immediate result.
            (TransferProgress::Finished(Cause::FORBIDDEN), TransferProgress::Finished(cause)) => cause,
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

    pub(crate) fn transfer_progress(&self, id: CallId) -> Option<TransferProgress> {
        let last = self.state.calls.get(&id)?.transfers.last()?;
        Some(last.progress)
    }

    /// Briefly excludes an agent from the offers of a call that the agent transferred to a queue.
    pub(crate) fn exclude_transferor(&mut self, id: CallId) {
        let until = self.state.meta.now.plus(limits::MISSED_SKIP_MS);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let last = call.transfers.last().and_then(|last| last.period.as_ref());
        let agent = last.and_then(|segment| segment.agent.clone());
        if let Some((queue_entry, agent)) = call.queue_entry.as_mut().zip(agent) {
            queue_entry.skipped_agents.push(SkippedAgent { agent, until: Some(until) });
            self.state.set_deadline(until, Deadline::Call(id));
        }
    }

    /// Completes a transfer once the transferee is connected or queued. The transferor is then expected to hang up.
    pub(crate) fn transfer_succeeded(&mut self, id: CallId) {
        match self.transfer_progress(id) {
            None | Some(TransferProgress::Finished(_)) => {}
            Some(TransferProgress::Recalling(cause)) => {
                self.set_transfer_progress(id, TransferProgress::Finished(cause))
            }
            Some(TransferProgress::Ringing) => {
                self.release_transferor(id);
                let call = self.state.calls.get(&id);
                let transferred = call.and_then(|call| {
                    let segment = call.transfers.last()?.period.clone()?;
                    Some((call.tenant.clone(), segment))
                });
                if let Some((tenant, segment)) = transferred {
                    self.count_transfer(id, &tenant, &segment);
                }
            }
        }
    }

    /// Releases the transferor once the transferee is connected, parked or requeued. The leg is cleared if it does not
    /// hang up in time.
    pub(crate) fn release_transferor(&mut self, id: CallId) {
        self.end_transferor_segment(id);
        self.set_transfer_progress(id, TransferProgress::Finished(Cause::NORMAL));
        if let Some(until) = self.last_transfer(id).map(|last| last.release_at()) {
            self.state.set_deadline(until, Deadline::Call(id));
        }
    }

    pub(crate) fn on_transferor_deadline(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let call = self.state.calls.get(&id);
        let transfers = call.into_iter().flat_map(|call| &call.transfers);
        let is_due = |transfer: &&Transfer| {
            transfer.progress == TransferProgress::Finished(Cause::NORMAL)
                && transfer.release_at() <= now
                && call.is_some_and(|call| !call.is_announcing_slot_to(transfer.leg))
        };
        let due: Vec<LegId> = transfers.filter(is_due).map(|transfer| transfer.leg).collect();
        for leg in due {
            let row = self.state.calls.leg(id, leg);
            if row.is_some_and(|row| row.is_live() && row.desired == DesiredLegState::Answer) {
                self.mark_ending(id, leg, Cause::NORMAL);
            }
        }
    }

    /// Closes and counts the transferor's talk segment. A transferring agent becomes free when the agent's leg ends; an
    /// agent who is the transferee stays on the same segment.
    pub(crate) fn end_transferor_segment(&mut self, id: CallId) {
        let now = self.state.meta.now;
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.return_path.clear();
        let is_agent = |leg: &LegRow| matches!(leg.role, LegRole::Agent(_));
        if call.caller().is_some_and(is_agent) {
            call.talk_ended_at = None;
            return;
        }
        if call.answered_at.is_none() {
            return;
        }
        // In an attended transfer, the hold during the consultation counts as talk time.
        let blind = call.transfers.last().filter(|last| !last.is_attended);
        let ended_at = blind.map_or(now, |last| last.at);
        call.talk_ended_at.get_or_insert(ended_at);
        let before = call.clone();
        let segment = HandlingPeriod::for_call(&before, now);
        let talk_ms = segment.talk_ms;
        if let Some(last) = call.transfers.last_mut() {
            last.period = Some(segment);
        }
        (call.queue_entry, call.agent, call.preferred) = (None, None, None);
        (call.answered_at, call.talk_ended_at) = (None, None);
        (call.held_since, call.held_ms, call.alone_ms) = (None, 0, 0);
        let counted = self.count_talk_time(&before, talk_ms);
        if let Some(call) = self.state.calls.get_mut_untracked(&id) {
            call.counted.extend(counted);
        }
    }

    /// Cancels a transfer because the transferee hung up or the call was ended by command.
    pub(crate) fn abandon_transfer(&mut self, id: CallId) {
        if self.state.calls.get(&id).is_some_and(CallRow::is_transferring) {
            self.end_transferor_segment(id);
            self.set_transfer_progress(id, TransferProgress::Finished(Cause::CANCELLED));
        }
    }
}
