//! Hands ringing legs over to the next holder of their service address, which continues the same INVITE transaction on
//! the same RTP ports.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use strowger_model::call::{CallRow, LegRow};
use strowger_model::cluster::handover::LegHandover;
use strowger_model::encoding;
use strowger_model::ids::LegId;
use strowger_sip::dialog::Role;
use strowger_sip::leg::PendingInvite;
use strowger_state::State;

use super::resume::{ResumeError, unusable_error};
use super::{LegEntry, NodeLegs, early_media};
use crate::audio::allowed_hosts::FarEnd;
use crate::audio::media_policy::MediaPolicy;
use crate::audio::session::{MediaSession, SessionError, StoredSdp};
use crate::signalling::{late_answer, leg_events};
use crate::trunk::carrier;

/// A 100 is often followed at once by a digest challenge, which would outdate the checkpoint.
const TRYING_SETTLE_TIME: Duration = Duration::from_millis(500);

/// The checkpoint of a ringing leg. It is always stored encrypted.
#[derive(Serialize, Deserialize)]
pub struct RingingCheckpoint {
    invite: PendingInvite,
    media_address: IpAddr,
    /// The far end's early media SDP.
    remote_sdp: Option<String>,
    is_ringing: bool,
    is_early_media_unauthorised: bool,
    tried_address: Option<SocketAddr>,
    has_stale_offer: bool,
}

impl NodeLegs {
    /// Implements [`strowger_actors::ports::Legs::prepare_handover`].
    pub(super) fn handover_report(&self, leg: LegId) -> Option<LegHandover> {
        let shared = &self.shared;
        let sip = shared.legs.sip_leg(leg)?;
        let flow = sip.flow()?;
        // A browser's DTLS handshake uses this node's certificate, wherever its WebSocket ends.
        let is_connected_here = shared.state.read().holder(flow.local.ip()) == Some(shared.node);
        if flow.protocol.is_websocket() || flow.protocol.is_reliable() && is_connected_here {
            return Some(LegHandover::Pinned);
        }
        let invite = sip.pending_invite();
        shared.legs.with_entry(leg, |entry| {
            if entry.incoming {
                return Some(LegHandover::Movable);
            }
            let has_progress = entry.early.is_ringing || entry.is_negotiated();
            let invite = invite.filter(|_| has_progress || entry.created_at.elapsed() >= TRYING_SETTLE_TIME)?;
            let epoch = invite.dialog.token.epoch;
            let plain = encoding::encode(&RingingCheckpoint {
                invite,
                media_address: entry.address,
                remote_sdp: entry.session.as_ref()?.descriptions().1,
                is_ringing: entry.early.is_ringing,
                is_early_media_unauthorised: entry.early.is_unauthorised,
                tried_address: entry.tried_address,
                has_stale_offer: entry.has_stale_offer,
            });
            // Each encryption gives different bytes, which would look like a change.
            entry.exported.take_if(|(previous, _)| *previous != plain);
            let (_, sealed) =
                entry.exported.get_or_insert_with(|| (plain.clone(), shared.vault.seal_checkpoint(&plain)));
            Some(LegHandover::Ringing { epoch, checkpoint: sealed.clone() })
        })?
    }

    /// Continues a ringing leg from its previous owner's checkpoint.
    pub(super) fn resume_ringing(&self, call: &CallRow, row: &LegRow, may_retry: bool) -> Result<(), ResumeError> {
        let (shared, leg) = (&self.shared, row.id);
        if shared.legs.sip_leg(leg).is_some() {
            // The call's actor has restarted.
            self.adopt_ringing(call, row, false);
            return Ok(());
        }
        let plain = row.pending_invite.as_deref().and_then(|sealed| shared.vault.open_checkpoint(sealed));
        let stored: Option<RingingCheckpoint> = plain.and_then(|plain| encoding::decode(&plain).ok());
        let (stored, target) =
            stored.zip(row.target.as_ref()).ok_or_else(|| unusable_error("no readable checkpoint"))?;
        let dialog = &stored.invite.dialog;
        let address = Some(stored.media_address).filter(|address| shared.moves_with(*address, call.address));
        let address = address.unwrap_or_else(|| shared.address_facing(call.address, &dialog.flow));
        let endpoint = shared.endpoint().filter(|_| self.is_bound(address)).ok_or(ResumeError::Occupied)?;

        let (role, trunk) = (row.transport_role(), State::trunk_of(call, row));
        let far_end = FarEnd::for_callee(role, target, dialog.flow.remote.ip());
        let (encryption, language) = {
            let state = shared.state.read();
            (state.leg_security(call, row), late_answer::language(&state, call, role))
        };
        let policy = MediaPolicy::new(shared, call.id, (address, far_end.host), trunk.as_ref()).with_srtp(encryption);
        let ours = dialog.local_sdp.as_deref().ok_or_else(|| unusable_error("no local SDP"))?;
        let offer = StoredSdp { ours, theirs: None, role: Role::Uac };
        let session = match MediaSession::resume(&shared.engine, leg, &policy, far_end, &offer, may_retry) {
            Err(SessionError::Open(_)) if may_retry => return Err(ResumeError::Occupied),
            session => session.map_err(unusable_error)?,
        };
        let mut entry = LegEntry::new(call.id, address, false);
        entry.has_stale_offer = stored.has_stale_offer || session.is_moved();
        (entry.session, entry.far_end, entry.resumed_at) = (Some(session), far_end, Some(Instant::now()));
        (entry.sip_call_id, entry.tried_address) = (dialog.call_id.clone(), stored.tried_address);
        entry.late_notice.language = language;
        entry.early.is_unauthorised = stored.is_early_media_unauthorised;
        endpoint.correlate(&entry.sip_call_id, call.legs.iter().map(|leg| &leg.sip_call_id));
        shared.legs.insert(leg, entry);
        // Replayed before the transaction exists, so that it cannot override a later response.
        if stored.is_ringing || stored.remote_sdp.is_some() {
            let status = if stored.is_ringing { 180 } else { 183 };
            early_media::on_progress(shared, leg, status, stored.remote_sdp.as_deref());
        }
        let epoch = call.epoch.saturating_add(row.epoch_offset);
        let sip = endpoint.import_invite(stored.invite, epoch, leg_events::sink(shared, leg)).map_err(|reason| {
            strowger_actors::ports::Legs::discard(self, leg);
            unusable_error(reason)
        })?;
        carrier::configure_leg(shared, trunk.as_ref(), &sip);
        shared.legs.with_entry(leg, |entry| entry.sip = Some(sip));
        Ok(())
    }
}
