//! Leg teardown that need not wait for a commit, and hand-over of legs that move to another call.

use ractor::ActorRef;
use strowger_model::call::reconcile::{Audio, LegPhase};
use strowger_model::call::{CallRow, Cause, LegRole, LegRow, ObservedLegState};
use strowger_model::command::Observation;
use strowger_model::ids::LegId;
use strowger_model::pbx::transfer::TransferReport;
use strowger_state::State;
use strowger_supervisor::task;

use super::{CallMessage, CallState};
use crate::limits;

impl CallState {
    /// Reports which prompt was playing when a caller hung up in a queue or IVR.
    pub(super) fn report_hangup_prompt(&mut self, leg: LegId, cause: Cause, audio: &Audio) {
        let is_hangup = [Cause::NORMAL.status, Cause::CANCELLED.status].contains(&cause.status);
        let row = self.row.as_ref().filter(|_| is_hangup);
        if let Some(prompt) = row.and_then(|row| row.prompt_at_hangup(leg, audio))
            && self.context.state.read().has_level(3)
        {
            self.outbox.push(Observation::HungUpDuring { leg, prompt });
        }
    }

    /// Ends the peer of an ended bridge leg without waiting for the commit. If the peer ends quickly, both ends are
    /// committed together.
    ///
    /// The peer is left connected if it is a caller not yet connected to the agent, a caller who gets a post-call
    /// survey, or a transferee. It is also left connected if the ended leg's phone failed, or if that party has a
    /// second call, which may be an attended transfer.
    pub(super) fn end_peer_leg(&mut self, ended: LegId, cause: Cause, myself: &ActorRef<CallMessage>) {
        // The leg sent a REFER and hung up immediately.
        if self.outbox.has_pending_transfer(ended) {
            return;
        }
        let leg_state = self.observed.legs.get(&ended);
        let announced = leg_state.is_some_and(|leg_state| leg_state.announced);
        let peer = {
            let state = self.context.state.read();
            let row = state.calls.get(&self.call);
            let row = row.filter(|row| announced || row.whisper_leg() != Some(ended));
            // The last participant of a conference room stays connected.
            let row = row.filter(|row| row.room().is_none());
            // After a failed transfer, this party may be recalled.
            let row = row.filter(|row| row.transfers.iter().all(|transfer| transfer.leg != ended));
            // After a timeout, `apply` decides between a requeue, failure treatment and a BYE.
            let row = row.filter(|_| cause != Cause::NO_RESPONSE);
            let row = row.filter(|row| row.leg(ended).is_none_or(|leg| leg.recovery_until.is_none()));
            let row = row.filter(|row| state.survey_after(row, ended, cause).is_none());
            // The far end may have transferred the peer to the party in its other call.
            let row = row.filter(|row| !state.is_in_other_call(row, ended));
            let mut peers = row.into_iter().flat_map(|row| row.peers(ended));
            let peer = peers.next().map(|leg| leg.id);
            // With several peers, the conference continues.
            peer.filter(|_| peers.next().is_none())
        };
        let is_up = |leg: &LegId| {
            let phase = self.observed.legs.get(leg).map(|leg_state| leg_state.phase);
            phase == Some(LegPhase::Up)
        };
        // Without a lease this node cannot signal. The call's owner then ends the leg after the commit.
        let Some(peer) = peer.filter(is_up).filter(|_| self.context.legs.can_signal()) else {
            return;
        };
        self.end(peer, Cause::NORMAL);
        self.lingering = Some(peer);
        let myself = myself.clone();
        task::spawn(async move {
            tokio::time::sleep(limits::LINGER).await;
            // The actor may have stopped in the meantime, in which case there is nothing to do.
            let _ = myself.cast(CallMessage::LingerElapsed);
        });
    }

    /// Cancels the ringing legs of a caller who hung up, without waiting for the commit. The caller's end is committed
    /// before theirs, so that no agent is charged with a missed call.
    pub(super) fn cancel_ringing(&mut self, ended: LegId) {
        let ringing: Vec<LegId> = {
            let state = self.context.state.read();
            let row = state.calls.get(&self.call);
            let row = row.filter(|row| row.is_waiting() || row.is_ringing());
            let row = row.filter(|row| row.caller().is_some_and(|leg| leg.id == ended));
            let callees = row.into_iter().flat_map(|row| row.legs.iter().skip(1));
            callees.map(|leg| leg.id).collect()
        };
        // Without a lease this node cannot signal. The call's owner then ends the legs after the commit.
        if ringing.is_empty() || !self.context.legs.can_signal() {
            return;
        }
        for leg in ringing {
            let phase = self.observed.legs.get(&leg).map(|leg_state| leg_state.phase);
            // An answer that is being committed is left alone: `apply` decides what becomes of it.
            if matches!(phase, Some(LegPhase::Calling | LegPhase::Alerting)) {
                self.end(leg, Cause::NORMAL);
            }
        }
    }

    /// True for an outgoing leg that was cancelled before its INVITE was sent.
    pub(super) fn is_unsent(&self, row: Option<&CallRow>, leg: LegId) -> bool {
        let leg_row = row.and_then(|row| row.leg(leg));
        let is_fresh = leg_row.is_some_and(|leg| leg.target.is_some() && leg.observed == ObservedLegState::Fresh);
        is_fresh && !self.observed.legs.contains_key(&leg)
    }

    /// This actor's legs that have moved to another call, each with whether this node owns that call.
    pub(super) fn moved_legs(&self, state: &State) -> Vec<(LegId, bool)> {
        let legs = self.observed.legs.keys().filter_map(|leg| {
            let other = state.joined_call(*leg).filter(|other| *other != self.call)?;
            let owner = state.calls.get(&other).map(|call| call.owner);
            Some((*leg, owner == Some(self.context.node)))
        });
        legs.collect()
    }

    /// Rejects the in-flight REFERs of legs that have moved to another call.
    pub(super) fn reject_transfers(&self) {
        let requests = self.outbox.transfers();
        let requests: Vec<_> = {
            let state = self.context.state.read();
            let has_moved = |(leg, _): &(LegId, u32)| state.joined_call(*leg).is_some();
            requests.filter(has_moved).collect()
        };
        for (leg, request) in requests {
            let status = 500;
            let report = TransferReport { request, status };
            self.context.legs.notify_transfer(leg, report);
        }
    }

    /// Hands legs that have moved to another call over to its actor. If another node owns that call, they are dropped
    /// here without signalling.
    pub(super) fn hand_over_legs(&mut self, moved: Vec<(LegId, bool)>) {
        for (leg, is_local) in moved {
            self.observed.legs.remove(&leg);
            if !is_local {
                self.context.legs.relinquish(leg);
            }
        }
    }

    /// Ends a call that was committed but never admitted: its caller got a 503 while the outcome of the commit was
    /// unknown. No phone may ring for it.
    pub(super) fn end_unadmitted_call(&mut self, row: &CallRow) {
        let incoming = |leg: &&LegRow| leg.role == LegRole::Caller && leg.target.is_none();
        let fresh = row.caller().filter(incoming);
        let fresh = fresh.filter(|leg| leg.observed == ObservedLegState::Fresh && !row.moved);
        let Some(caller) = fresh.map(|leg| leg.id) else {
            return;
        };
        if !self.observed.legs.contains_key(&caller) {
            // An earlier actor for this call may have crashed and left the leg behind.
            self.end(caller, Cause::FAILURE);
            self.report_unstarted_leg(caller, Cause::FAILURE);
        }
    }

    /// Reports the end of a leg that never started, since such a leg produces no leg event.
    pub(super) fn report_unstarted_leg(&mut self, leg: LegId, cause: Cause) {
        self.set_phase(leg, LegPhase::Gone);
        self.outbox.push(Observation::leg_ended(leg, cause));
    }
}
