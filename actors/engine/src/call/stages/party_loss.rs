//! Handles a caller whose peer's phone has stopped responding, whether on hold or in conversation.

use strowger_model::call::stage::Stage;
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow};
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::announcement::{Announcement, CallFailure};
use strowger_model::limits;
use strowger_model::pbx::forwarding::ForwardWhen;
use strowger_model::pbx::transfer::Transfer;

use super::playback::ANSWERED;
use crate::Engine;

impl Engine {
    /// After a failed leg recovery, an agent's customer goes to the head of the queue, and an extension's caller follows
    /// its no-answer forwarding. `None` if neither applies.
    pub(super) fn reroute_orphaned_peer(&mut self, id: CallId, lost: &LegRow) -> Option<()> {
        let has_failed = lost.recovery_until.is_some()
            && lost.cause == Some(Cause::NO_RESPONSE)
            && lost.desired == DesiredLegState::Answer;
        let call = self.state.calls.get(&id);
        let call = call.filter(|call| has_failed && call.transfers.len() < limits::TRANSFERS_PER_CALL)?;
        let peer = call.peers(lost.id).find(|peer| peer.is_live() && !matches!(peer.role, LegRole::Agent(_)))?;
        let (site, tenant) = (self.site(&call.tenant)?, call.tenant.clone());
        let queue = call.attribution().queue();
        let queue = queue.filter(|queue| call.is_acd_customer(peer) && site.queues.contains_key(*queue));
        let peer = peer.id;
        let agent = self.agent_of_leg(call, lost);
        // The agent may have been lost first, while consulting this party.
        let lost_agent =
            call.legs.iter().filter(|leg| leg.recovery_until.is_some()).find_map(|leg| self.agent_of_leg(call, leg));
        if let Some((agent, queue)) = agent.or(lost_agent).zip(queue.cloned()) {
            self.detach_peer(id, peer, self.automatic_transfer(lost.id, agent.as_str(), format!("queue:{queue}")));
            self.event("call.requeued", id, [("agent", agent.as_str().into())]);
            self.enter_queue_head(id, queue);
            self.phone_failed(&(tenant, agent), Cause::NO_RESPONSE);
            return Some(());
        }
        let LegRole::Extension(extension) = &lost.role else {
            return None;
        };
        let key = (tenant, extension.clone());
        let target = self.state.forwarding.get(&key)?.target_for(ForwardWhen::NoAnswer)?.to_owned();
        self.detach_peer(id, peer, self.automatic_transfer(lost.id, extension.as_str(), target));
        self.restart_ring_timeout(id);
        if !self.try_forward(id, &key, ForwardWhen::NoAnswer, None) {
            self.announce_failure(id, (Disposition::NoAnswer, Cause::NO_ANSWER));
        }
        Some(())
    }

    /// Records the transfer, which ends the talk time, and makes `peer` the first leg, so that routing applies to it.
    fn detach_peer(&mut self, id: CallId, peer: LegId, transfer: Transfer) {
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.move_leg_first(peer);
            call.transfers.push(transfer);
        }
        self.release_transferor(id);
    }

    /// Sends the caller to the lost party's voicemail, or plays an announcement. `None` if the call should be cleared
    /// instead.
    pub(super) fn play_party_loss_treatment(&mut self, id: CallId, lost: &LegRow) -> Option<()> {
        let is_lost = lost.cause == Some(Cause::NO_RESPONSE) && lost.desired == DesiredLegState::Answer;
        if !(is_lost && self.has_level(3)) {
            return None;
        }
        let call = self.state.calls.get_mut(&id)?;
        let peer = call.peers(lost.id).next()?;
        if peer.role == LegRole::Caller {
            // A caller whose own transfer failed is no longer the first leg.
            let peer = peer.id;
            call.move_leg_first(peer);
            call.stage = Stage::bridged(lost.id);
        }
        let needs_treatment = self.state.calls.get(&id).is_some_and(CallRow::needs_failure_treatment);
        if !(needs_treatment && self.can_enter_ivr(id)) {
            return None;
        }
        if self.divert_to_lost_mailbox(id, lost).is_none() {
            self.play_failure(id, Announcement::CallFailed(CallFailure::Other), ANSWERED)?;
        }
        let now = self.state.meta.now;
        self.state.calls.get_mut(&id)?.update_hold_time(now);
        Some(())
    }

    /// Sends the caller to the lost party's voicemail. This is recorded as a transfer, which ends the talk time.
    fn divert_to_lost_mailbox(&mut self, id: CallId, lost: &LegRow) -> Option<()> {
        let call = self.state.calls.get(&id)?;
        let owner = self.party_at(call, lost).extension?;
        let is_own_mailbox = self.served_party(call).extension.as_ref() == Some(&owner);
        let transfer = self.automatic_transfer(lost.id, owner.as_str(), format!("mailbox:{owner}"));
        let key = (call.tenant.clone(), owner);
        if is_own_mailbox || call.transfers.len() >= limits::TRANSFERS_PER_CALL || !self.has_mailbox(&key) {
            return None;
        }
        self.state.calls.get_mut(&id)?.transfers.push(transfer);
        self.release_transferor(id);
        self.try_voicemail(id, &key, ForwardWhen::Unreachable).then_some(())
    }
}
