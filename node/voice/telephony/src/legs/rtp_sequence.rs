//! Checkpoints the quadrant of a leg's outgoing RTP sequence numbers, so that its next owner starts ahead of them.

use strowger_actors::ports::LegEvent;
use strowger_media::{LegStats, sequence};
use strowger_model::ids::LegId;
use strowger_platform::secrets::Vault;

use super::{LegEntry, report_event};
use crate::Shared;

impl LegEntry {
    /// Must be called before the media session opens.
    pub(super) fn restore_rtp_sequence(&mut self, quadrant: u8) {
        self.rtp_quadrant = quadrant;
        self.far_end.sequence_start = Some(sequence::after_failover(quadrant));
    }

    /// The event that commits a new quadrant. If the dialog is not ready, the next stats report retries.
    fn enter_quadrant(&mut self, quadrant: u8, vault: &Vault) -> Option<LegEvent> {
        // Browsers keep state per SSRC.
        let is_browser = self.session.as_ref()?.dtls_keys().is_some();
        if quadrant == self.rtp_quadrant || is_browser || self.moved_at.is_some() {
            return None;
        }
        // After a lost connection, the flow may name a private Contact. The next owner needs the NAT's address.
        let flow = self.sip.as_ref()?.dialog()?.flow;
        let is_unconnected = flow.protocol.is_reliable() && flow.connection.is_none();
        if is_unconnected && self.stored_invite.is_none() && flow.remote.ip() != self.far_end.host {
            return None;
        }
        let previous = std::mem::replace(&mut self.rtp_quadrant, quadrant);
        let event = self.checkpoint_event(vault);
        if event.is_none() {
            // Roll back, or the next stats report would see no change and never retry.
            self.rtp_quadrant = previous;
        }
        event
    }
}

/// Commits a checkpoint if the leg has entered another quadrant.
pub(crate) fn on_leg_stats(shared: &Shared, leg: LegId, stats: &LegStats) {
    let Some(quadrant) = stats.last_sequence.map(sequence::quadrant) else {
        return;
    };
    if !shared.state.read().has_level(3) {
        // Quadrants in checkpoints need feature level 3.
        return;
    }
    let enter = |entry: &mut LegEntry| entry.enter_quadrant(quadrant, &shared.vault);
    if let Some(event) = shared.legs.with_entry(leg, enter).flatten() {
        report_event(shared, leg, event);
    }
}
