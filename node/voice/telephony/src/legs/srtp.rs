//! The encryption of legs: how their sound travels, as calls and records say it, what their next owner has to
//! know of it, and the alarm about packets that cannot be read.
//!
//! A leg is called secure only if that is true for the whole talk: its sound was encrypted at any time, and no
//! message with a key went over a path that others can read.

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

/// Streams of a far end whose counts are stored: the present one, and the one before.
const STREAMS: usize = 2;
/// Packets with another key in five seconds. A change of keys leaves fewer behind.
const UNREADABLE_MIN: u64 = 50;
/// How often it is checked whether there are such legs.
const LOOK: Duration = Duration::from_secs(2);
/// Alarms about single calls at once. A node may report only some alarms, and others matter more.
const TOLD: usize = 8;

#[derive(Debug, Default)]
pub(super) struct LegSrtpState {
    /// How the sound travels, as the call was told last.
    told: MediaKind,
    /// Somebody on the way could hear a part of the talk.
    was_open: bool,
    /// How far the streams of the far end have counted, the latest last.
    rollovers: Vec<Rollover>,
    /// Packets with another key, and others, when they were counted last.
    counted: (u64, u64),
    /// All packets that came lately had another key.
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

    /// How the sound travels from now on. `None` if the call knows that.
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

    /// The same session with a new checkpoint. `None` before it is up: its answer brings one. Also while its
    /// dialog is still to be resumed.
    pub(super) fn checkpoint_event(&self, vault: &Vault) -> Option<LegEvent> {
        let is_up = self.answered && !self.ended && self.is_negotiated() && self.sip.is_some();
        let session = self.session.as_ref().filter(|_| is_up)?;
        Some(LegEvent::Renewed {
            held: session.is_held(),
            codec: Some(session.codec()),
            checkpoint: self.checkpoint(vault),
        })
    }

    /// How the sound travels with the session that the next event reports. `None` if the call knows that.
    pub(super) fn media_kind_update(&mut self) -> Option<MediaKind> {
        let is_encrypted = self.session.as_ref()?.is_encrypted()?;
        let is_secure = is_encrypted && is_secure_flow(&self.sip.as_ref()?.dialog()?.flow);
        self.secured.news(is_secure)
    }

    pub(super) fn must_be_encrypted(&self) -> bool {
        let session = self.session.as_ref();
        session.is_some_and(MediaSession::must_be_encrypted)
    }

    /// Goes on with what the last owner of the leg has stored, as soon as there is a session.
    pub(super) fn restore_srtp(&mut self, leg: LegId, (told, rollovers): (MediaKind, Vec<Rollover>), engine: &Engine) {
        if !rollovers.is_empty() {
            // The engine is stopping, and the leg ends.
            let _ = engine.restore_rollovers(leg_key(leg), rollovers.clone());
        }
        self.secured = LegSrtpState {
            told,
            was_open: self.is_negotiated() && told == MediaKind::Rtp,
            rollovers,
            ..LegSrtpState::default()
        };
    }
}

impl LegTable {
    /// Calls with a far end whose packets cannot be read, and its leg.
    fn unreadable(&self) -> Vec<(CallId, LegId)> {
        let legs = self.legs.lock();
        let unreadable = legs.iter().filter(|(_, entry)| entry.secured.is_unreadable && !entry.ended);
        unreadable.map(|(leg, entry)| (entry.call, *leg)).collect()
    }
}

/// The sequence numbers of a far end have begun anew, as they do every 22 minutes. The next owner of the leg
/// has to know that. If this commit is missing, it finds out by itself, but not after two.
pub(crate) fn on_rollover(shared: &Shared, leg: LegId, rollover: Rollover) {
    let renewed = shared.legs.with_entry(leg, |entry| {
        entry.secured.note(rollover);
        let renewed = entry.checkpoint_event(&shared.vault)?;
        entry.check_change_rate_limit(Instant::now()).then_some(renewed)
    });
    if let Some(renewed) = renewed.flatten() {
        report_event(shared, leg, renewed);
    }
}

/// A leg and the browser at its far end have agreed on keys. The next owner goes on with them: to agree on others,
/// the browser would first have to be told, and its connection for signalling has ended with the node.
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

/// The cause for the record of a leg that the far end has refused. A phone without encryption refuses our offer
/// where the site requires it, and one that insists on encryption refuses sound in the clear. Both mostly do not say
/// why.
pub(super) fn rejection_cause(shared: &Shared, leg: LegId, (status, q850): (u16, Option<u16>)) -> Cause {
    let mut cause = Cause::from_status(status);
    if status == Cause::UNENCRYPTED.status {
        // A phone that got our offer in both forms has another reason.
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

/// Tells operators of far ends whose packets cannot be read, for ever.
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
        assert_eq!(leg.news(true), None, "a part was in the clear");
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
