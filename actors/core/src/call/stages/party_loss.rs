//! Treatment of a caller whose other party has stopped responding, on hold or in conversation.

use super::playback::ANSWERED;
use crate::call::stage::Stage;
use crate::call::{CallRow, Cause, DesiredLegState, LegRole, LegRow};
use crate::ids::CallId;
use crate::ivr::speech::{Announcement, CallFailure};
use crate::limits;
use crate::pbx::forwarding::ForwardWhen;
use crate::pbx::transfer::Transfer;
use crate::state::State;

impl State {
    /// Gives the caller the lost party's voicemail, or an announcement. `None` if the call is to be cleared instead.
    pub(super) fn treat_party_loss(&mut self, id: CallId, lost: &LegRow) -> Option<()> {
        let is_lost = lost.cause == Some(Cause::SILENCE) && lost.want == DesiredLegState::Answer;
        if !(is_lost && self.has_level(3)) {
            return None;
        }
        let call = self.calls.get_mut(&id)?;
        let peer = call.peers(lost.id).next()?;
        if peer.role == LegRole::Caller {
            // A caller whose own transfer failed is no longer the first leg.
            let peer = peer.id;
            call.move_leg_first(peer);
            call.stage = Stage::bridged(lost.id);
        }
        let needs_treatment = self
            .calls
            .get(&id)
            .is_some_and(CallRow::needs_failure_treatment);
        if !(needs_treatment && self.can_enter_ivr(id)) {
            return None;
        }
        if self.divert_to_lost_mailbox(id, lost).is_none() {
            self.play_failure(id, Announcement::CallFailed(CallFailure::Other), ANSWERED)?;
        }
        let now = self.meta.now;
        self.calls.get_mut(&id)?.update_hold_time(now);
        Some(())
    }

    /// The diversion is recorded as a transfer, which closes the talk time.
    fn divert_to_lost_mailbox(&mut self, id: CallId, lost: &LegRow) -> Option<()> {
        let call = self.calls.get(&id)?;
        let owner = self.party_at(call, lost).extension?;
        let is_own = self.served_party(call).extension.as_ref() == Some(&owner);
        let transfer = Transfer::new(
            lost.id,
            owner.to_string(),
            format!("mailbox:{owner}"),
            self.meta.now,
        );
        let key = (call.tenant.clone(), owner);
        if is_own || call.transfers.len() >= limits::TRANSFERS_PER_CALL || !self.has_mailbox(&key) {
            return None;
        }
        self.calls.get_mut(&id)?.transfers.push(transfer);
        self.release_transferor(id);
        self.reach_mailbox(id, &key, ForwardWhen::Unreachable)
            .then_some(())
    }
}
