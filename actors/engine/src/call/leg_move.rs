//! Moves an established leg to another call. The node that owns that call adopts the leg directly, or from its
//! checkpoint if the leg was on another node. Within one node, a ringing leg can move too (see `attended_transfer`).

use strowger_model::call::{Cause, DesiredLegState, ForwardInfo, ForwardReason, LegRole, LegRow, ObservedLegState};
use strowger_model::ids::{CallId, LegId};
use strowger_state::State;

use crate::Engine;

impl Engine {
    /// Moves a leg to call `to` with the given role, and returns it. An ended copy remains in the source call for its
    /// CDR.
    pub(crate) fn move_leg(&mut self, (from, leg): (CallId, LegId), to: CallId, role: LegRole) -> Option<LegRow> {
        let now = self.state.meta.now;
        let source = self.state.calls.get(&from)?;
        let old = source.leg(leg)?.clone();
        let payer = State::payer(source, &old).map(|(_, extension)| extension);
        // Our CSeq range derives from the call's epoch, which may be lower in the target call. The offset keeps the
        // dialog's CSeq rising.
        let epoch_offset = old.epoch_offset.saturating_add(source.epoch);
        let hidden = self.party_at(source, &old).hidden;
        let was_queue_caller = source.is_queue_caller(&old);
        let (owner, media_address) = (source.owner, old.address.unwrap_or(source.address));
        let forwarded = match (payer, &role) {
            // The extension that placed the external call is still billed for it.
            (Some(by), LegRole::Trunk(_, number)) => {
                let via = old.forwarded.as_ref();
                Some(ForwardInfo::new(&by, number, ForwardReason::Transfer, via))
            }
            _ => None,
        };
        let target = self.state.calls.get(&to)?;
        // The media address is kept unless the leg moves to another node.
        let address =
            Some(media_address).filter(|media_address| target.owner == owner && target.address != *media_address);
        let copy = self.state.calls.leg_mut(from, leg)?;
        (copy.observed, copy.desired) = (ObservedLegState::Ended, DesiredLegState::End(Cause::NORMAL));
        let is_ringing = old.target.is_some() && old.observed == ObservedLegState::Fresh;
        let cause = if is_ringing { Cause::ANSWERED_ELSEWHERE } else { Cause::NORMAL };
        (copy.ended_at, copy.cause) = (Some(now), Some(cause));
        (copy.held, copy.held_by_command, copy.checkpoint) = (false, false, None);
        let moved = LegRow {
            role,
            desired: DesiredLegState::Answer,
            forwarded,
            epoch_offset,
            address,
            hidden,
            was_queue_caller,
            ..old.clone()
        };
        let call = self.state.calls.get_mut(&to)?;
        let station = State::station_of(call, &moved.role);
        call.legs.push(moved.clone());
        // The source call's owner may still report observations for this leg; they are redirected through this index.
        self.state.joined.insert(leg, to);
        if let Some(station) = station {
            self.occupy_station(&station, to);
        }
        self.remove_receiver(from, leg, now);
        self.untrack_outbound_leg(from, &old);
        self.free_leg_extension(from, &old.role);
        self.track_outbound_call(to);
        Some(moved)
    }
}
