//! Continues trunk legs that were still ringing when their node failed.
//!
//! The new owner resends the INVITE with the previous owner's Call-ID, tag, CSeq and branch. A carrier that already has
//! it retransmits its last response (RFC 3261 §17.2.1) and ignores the new SDP offer, so a re-INVITE follows the ACK.
//!
//! - The port of the old offer is unknown, but the new owner allocates from the other half of the pool.
//! - The re-INVITE has a higher `o=` version, and is repeated after every later failover. It also obtains an SDP answer
//!   that went to the old owner in a reliable 183.
//! - PRACK and later requests use the new epoch's CSeq range.
//! - The response timeout is at least 5 s, because an uncommitted 200 may be repeated only every 4 s.
//! - After a rejection that the old owner acknowledged, the carrier absorbs the INVITE for 5 s, and then treats it as
//!   new.

use std::time::Instant;

use strowger_model::call::{CallRow, LegRow};
use strowger_model::ids::LegId;

use super::{NodeLegs, resume};
use crate::Shared;
use crate::failover::orphaned_legs;

impl NodeLegs {
    /// Retransmits the INVITE, even for a leg that is about to end, whose CANCEL needs the transaction. False until the
    /// service address is bound.
    pub(super) fn continue_invite(&self, call: &CallRow, row: &LegRow) -> bool {
        let (shared, leg) = (&self.shared, row.id);
        if shared.legs.sip_leg(leg).is_some() {
            // The call's actor has restarted.
            return self.adopt_ringing(call, row, false);
        }
        let route = row.target.as_ref().and_then(|target| self.invite_route(call, leg, target).ok());
        let local_address = route.map_or(call.address, |(_, flow)| shared.address_facing(call.address, &flow));
        if !self.is_bound(local_address) {
            return false;
        }
        self.send_invite(call, leg);
        if shared.legs.sip_leg(leg).is_none() {
            // The INVITE could not be sent, but the previous owner's may still be ringing at the carrier.
            orphaned_legs::cancel_inherited(shared, call, row);
        }
        true
    }
}

/// True while the carrier may still be using the previous owner's SDP offer.
pub(super) fn has_stale_offer(shared: &Shared, leg: LegId) -> bool {
    shared.legs.with_entry(leg, |entry| entry.has_stale_offer) == Some(true)
}

/// Prepares the re-INVITE of a continued leg that has answered. False for any other leg.
pub(super) fn on_answered(shared: &Shared, leg: LegId) -> bool {
    let prepared = shared.legs.with_entry(leg, |entry| {
        if entry.has_stale_offer
            && let Some(session) = &mut entry.session
        {
            session.skip_sdp_versions();
            entry.moved_at = Some(Instant::now());
        }
        entry.has_stale_offer
    });
    prepared == Some(true)
}

/// Sends a continued leg's re-INVITE once its answer is acknowledged.
pub(super) fn on_ack_sent(shared: &Shared, leg: LegId) {
    let is_due = shared.legs.with_entry(leg, |entry| entry.answered && std::mem::take(&mut entry.has_stale_offer));
    if is_due == Some(true) {
        resume::reinvite_if_moved(shared, leg);
    }
}
