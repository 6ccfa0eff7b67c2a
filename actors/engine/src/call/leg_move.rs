//! A leg that is up goes on in another call. The owner of that call takes the leg as it is, or from its checkpoint
//! if another node had it. Within one node a leg that still rings can move too (`join`).

use strowger_model::call::{Cause, DesiredLegState, ForwardInfo, ForwardReason, LegRole, LegRow, ObservedLegState};
use strowger_model::ids::{CallId, LegId};
use strowger_state::State;

use crate::Engine;

impl Engine {
    /// Lets a leg that is up go on in the call `to`, as this party. A copy stays behind for the
    /// record. Returns the leg as it is now.
    pub(crate) fn move_leg(&mut self, (from, leg): (CallId, LegId), to: CallId, role: LegRole) -> Option<LegRow> {
        let now = self.state.meta.now;
        let source = self.state.calls.get(&from)?;
        let old = source.leg(leg)?.clone();
        let payer = State::payer(source, &old).map(|(_, extension)| extension);
        let epochs = old.epochs.saturating_add(source.epoch);
        let hidden = self.party_at(source, &old).hidden;
        let was_served = source.is_queue_caller(&old);
        let (owner, at) = (source.owner, old.address.unwrap_or(source.address));
        let forwarded = match (payer, &role) {
            // The extension that has dialled outside still pays for that.
            (Some(by), LegRole::Trunk(_, number)) => {
                let via = old.forwarded.as_ref();
                Some(ForwardInfo::new(&by, number, ForwardReason::Transfer, via))
            }
            _ => None,
        };
        let target = self.state.calls.get(&to)?;
        // Its audio stays where it is, unless another node takes the leg.
        let address = Some(at).filter(|at| target.owner == owner && target.address != *at);
        let copy = self.state.calls.leg_mut(from, leg)?;
        (copy.seen, copy.want) = (ObservedLegState::Ended, DesiredLegState::End(Cause::NORMAL));
        let still_rings = old.target.is_some() && old.seen == ObservedLegState::Fresh;
        let cause = if still_rings { Cause::ELSEWHERE } else { Cause::NORMAL };
        (copy.ended_at, copy.cause) = (Some(now), Some(cause));
        (copy.held, copy.held_here, copy.checkpoint) = (false, false, None);
        let moved = LegRow {
            role,
            want: DesiredLegState::Answer,
            forwarded,
            epochs,
            address,
            hidden,
            was_served,
            ..old.clone()
        };
        let call = self.state.calls.get_mut(&to)?;
        let station = State::station_of(call, &moved.role);
        call.legs.push(moved.clone());
        self.state.joined.insert(leg, to);
        if let Some(station) = station {
            self.occupy_station(&station, to);
        }
        self.remove_receiver(from, leg, now);
        self.untrack_outbound_leg(from, &old);
        self.vacate_leg(from, &old.role);
        self.track_outbound_call(to);
        Some(moved)
    }
}
