//! Per-leg SRTP state: the media kind reported in calls and CDRs, the state that is checkpointed for failover, and the
//! alarm for undecryptable packets.
//!
//! A leg counts as secure only if its media was encrypted for the whole call, and no SDP with a key was sent over an
//! unencrypted flow.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_dialplan::party::party;
use strowger_media::{Engine, LegStats};
use strowger_model::call::Cause;
use strowger_model::ids::{CallId, LegId};
use strowger_model::srtp::{MediaKind, Rollover, SrtpKeys};
use strowger_platform::fault::{code, printable};
use strowger_platform::secrets::Vault;
use tokio::time::MissedTickBehavior;

use super::super::Shared;
use super::{LegEntry, LegTable, report_event};
use crate::audio::playback::leg_key;
use crate::audio::session::MediaSession;
use crate::audio::srtp_policy::is_secure_flow;
use crate::failover::checkpoint::SrtpCheckpoint;
use crate::trunk::rejections;

/// SSRCs whose rollover counters are stored: the current and the previous one.
const STREAMS: usize = 2;
/// Authentication failures in five seconds that indicate a key mismatch. Rekeying causes fewer.
const UNREADABLE_MIN: u64 = 50;
const LOOK: Duration = Duration::from_secs(2);
/// Maximum concurrent per-call alarms. A node's alarm count is limited, and other alarms matter more.
const TOLD: usize = 8;

#[derive(Debug, Default)]
pub(super) struct LegSrtpState {
    /// The media kind last reported to the call.
    told: MediaKind,
    /// Part of the call was exposed to eavesdropping.
    was_open: bool,
    /// The rollover counters of the far end's streams, most recent last.
    rollovers: Vec<Rollover>,
    /// Rejected and accepted packet counts at the last measurement.
    counted: (u64, u64),
    /// All recent packets failed SRTP authentication.
    is_unreadable: bool,
}

impl LegSrtpState {
    fn note(&mut self, rollover: Rollover) {
        self.rollovers.retain(|known| known.ssrc != rollover.ssrc);
        self.rollovers.push(rollover);
        let old = self.rollovers.len().saturating_sub(STREAMS);
        self.rollovers.drain(..old);
    }

    fn measure(&mut self, stats: &LegStats) {
        let now = (stats.forged_dropped, stats.packets_received);
        let before = std::mem::replace(&mut self.counted, now);
        let unreadable = now.0.saturating_sub(before.0);
        self.is_unreadable = unreadable >= UNREADABLE_MIN && now.1 <= before.1;
    }

    /// Updates the media kind, and returns it if it has changed since the last report.
    fn news(&mut self, is_secure: bool) -> Option<MediaKind> {
        self.was_open |= !is_secure;
        let media = if self.was_open { MediaKind::Rtp } else { MediaKind::Srtp };
        (std::mem::replace(&mut self.told, media) != media).then_some(media)
    }
}

impl LegEntry {
    /// The RTP and SRTP state that the SDP lacks, for a checkpoint.
    pub(super) fn srtp_checkpoint(&self) -> SrtpCheckpoint {
        let session = self.session.as_ref();
        SrtpCheckpoint {
            rollovers: self.secured.rollovers.clone(),
            keys: session.and_then(MediaSession::dtls_keys),
            quadrant: self.rtp_quadrant,
        }
    }

    /// A `SessionUpdated` event with a fresh checkpoint. `None` before the answer, which carries its own checkpoint,
    /// and while the dialog has not been resumed.
    pub(super) fn checkpoint_event(&self, vault: &Vault) -> Option<LegEvent> {
        let is_up = self.answered && !self.ended && self.is_negotiated() && self.sip.is_some();
        let session = self.session.as_ref().filter(|_| is_up)?;
        Some(LegEvent::Renewed {
            held: session.is_held(),
            codec: Some(session.codec()),
            checkpoint: self.checkpoint(vault),
        })
    }

    /// The media kind to report with the next event; `None` if it is unchanged.
    pub(super) fn media_kind_update(&mut self) -> Option<MediaKind> {
        let is_encrypted = self.session.as_ref()?.is_encrypted()?;
        let is_secure = is_encrypted && is_secure_flow(&self.sip.as_ref()?.dialog()?.flow);
        self.secured.news(is_secure)
    }

    pub(super) fn must_be_encrypted(&self) -> bool {
        let session = self.session.as_ref();
        session.is_some_and(MediaSession::must_be_encrypted)
    }

    /// Restores the SRTP state that the previous owner checkpointed. Call it once the session exists.
    pub(super) fn restore_srtp(&mut self, leg: LegId, (told, rollovers): (MediaKind, Vec<Rollover>), engine: &Engine) {
        if !rollovers.is_empty() {
            // This fails only if the engine is stopping, and then the leg ends.
            let _ = engine.restore_rollovers(leg_key(leg), rollovers.clone());
        }
        self.secured = LegSrtpState {
            told,
            // An unanswered leg has not reported its media kind yet, so `Rtp` says nothing about it.
            was_open: self.is_negotiated() && told == MediaKind::Rtp,
            rollovers,
            ..LegSrtpState::default()
        };
    }
}

impl LegTable {
    /// The legs with an SRTP key mismatch, and their calls.
    fn unreadable(&self) -> Vec<(CallId, LegId)> {
        let legs = self.legs.lock();
        let unreadable = legs.iter().filter(|(_, entry)| entry.secured.is_unreadable && !entry.ended);
        unreadable.map(|(leg, entry)| (entry.call, *leg)).collect()
    }
}

/// Checkpoints the rollover counter when a far end's sequence numbers wrap, as they do every 22 minutes. The next owner
/// can recover from one missed commit, but not from two.
pub(crate) fn on_rollover(shared: &Shared, leg: LegId, rollover: Rollover) {
    let renewed = shared.legs.with_entry(leg, |entry| {
        entry.secured.note(rollover);
        let renewed = entry.checkpoint_event(&shared.vault)?;
        // The far end controls its sequence numbers, so it could otherwise flood the Raft log with rollovers.
        entry.check_change_rate_limit(Instant::now()).then_some(renewed)
    });
    if let Some(renewed) = renewed.flatten() {
        report_event(shared, leg, renewed);
    }
}

/// Checkpoints the DTLS-SRTP keys of a browser leg. The next owner reuses them: a new handshake would need signalling,
/// and the browser's WebSocket is lost with the node.
pub(crate) fn on_dtls_keys(shared: &Shared, leg: LegId, keys: SrtpKeys) {
    let renewed = shared.legs.with_entry(leg, |entry| {
        entry.session.as_mut()?.set_dtls_keys(keys);
        entry.checkpoint_event(&shared.vault)
    });
    if let Some(renewed) = renewed.flatten() {
        report_event(shared, leg, renewed);
    }
}

pub(crate) fn on_leg_stats(shared: &Shared, leg: LegId, stats: &LegStats) {
    if stats.forged_dropped > 0 {
        let measure = |entry: &mut LegEntry| entry.secured.measure(stats);
        shared.legs.with_entry(leg, measure);
    }
}

/// The CDR cause for a rejected leg. A phone without SRTP rejects our offer if the site requires it, and one that
/// requires SRTP rejects plain RTP. Neither usually gives a reason.
pub(super) fn rejection_cause(shared: &Shared, leg: LegId, (status, q850): (u16, Option<u16>)) -> Cause {
    let mut cause = Cause::from_status(status);
    if status == Cause::UNENCRYPTED.status {
        // A phone that was offered both variants rejected them for another reason.
        let offered = |entry: &mut LegEntry| (entry.must_be_encrypted(), entry.insists.is_some());
        match shared.legs.with_entry(leg, offered) {
            Some((true, _)) => cause = Cause::UNENCRYPTED,
            Some((false, false)) if rejections::report_srtp_required(shared, leg) => {
                return Cause::CLEAR_REFUSED;
            }
            Some((false, _)) | None => {}
        }
    }
    cause.q850 = q850.unwrap_or(cause.q850);
    cause
}

/// Raises alarms for legs whose packets cannot be decrypted. Never returns.
pub async fn watch_decrypt_failures(shared: Arc<Shared>) {
    let mut every = tokio::time::interval(LOOK);
    every.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut told = BTreeSet::new();
    loop {
        if told.is_empty() {
            shared.legs.wait_non_empty().await;
        }
        every.tick().await;
        let unreadable = shared.legs.unreadable();
        alarm(&shared, &unreadable, &mut told);
    }
}

fn alarm(shared: &Shared, unreadable: &[(CallId, LegId)], told: &mut BTreeSet<CallId>) {
    let conditions = &shared.conditions;
    told.retain(|call| {
        let stands = unreadable.iter().any(|(one, _)| one == call);
        if !stands {
            conditions.clear(code::WRONG_KEY, &call.to_string());
        }
        stands
    });
    for (call, leg) in unreadable {
        if told.len() >= TOLD {
            return;
        }
        if told.contains(call) {
            continue;
        }
        let party = {
            let state = shared.state.read();
            let row = state.calls.get(call);
            let leg = row.and_then(|row| Some((row, row.leg(*leg)?)));
            leg.map(|(row, leg)| printable(&party(&row.from.number, &leg.role)))
        };
        let Some(party) = party else { continue };
        told.insert(*call);
        let call = call.to_string();
        let what = format!("cannot decrypt audio from {party}: SRTP key mismatch");
        let next = format!("hang up and restart the phone; `strowger call show {call}`");
        conditions.warning(code::WRONG_KEY, call, what, next);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_talk_that_was_encrypted_throughout_is_secure() {
        let mut leg = LegSrtpState::default();
        assert_eq!(leg.news(true), Some(MediaKind::Srtp));
        assert_eq!(leg.news(true), None);
        assert_eq!(leg.news(false), Some(MediaKind::Rtp));
        assert_eq!(leg.news(true), None, "part of the call was unencrypted");
    }

    #[test]
    fn counts_of_the_latest_streams_are_stored() {
        let mut leg = LegSrtpState::default();
        let at = |ssrc, count| Rollover { ssrc, count };
        for rollover in [at(1, 1), at(2, 1), at(1, 2), at(3, 1)] {
            leg.note(rollover);
        }
        assert_eq!(leg.rollovers, [at(1, 2), at(3, 1)]);
    }

    #[test]
    fn leg_is_unreadable_while_only_foreign_packets_come() {
        let mut leg = LegSrtpState::default();
        let mut stats = LegStats::default();
        for (forged, received, wanted) in
            [(10, 240, false), (250, 0, true), (250, 0, true), (0, 0, false), (250, 1, false)]
        {
            stats.forged_dropped += forged;
            stats.packets_received += received;
            leg.measure(&stats);
            assert_eq!(leg.is_unreadable, wanted, "{forged} {received}");
        }
    }
}
