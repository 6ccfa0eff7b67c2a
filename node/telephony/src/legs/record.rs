//! Legs whose sound is recorded: talks, and what callers speak into mailboxes and for flows.

use std::sync::Arc;
use std::time::Duration;

use strowger_actors::ports::{LegEvent, SoundKept};
use strowger_core::ids::{LegId, RecordingId};
use strowger_core::ivr::speech::Key;
use strowger_core::limits::RECORDING_COPIES;
use strowger_core::recording::Tape;
use strowger_core::time::TimeMs;
use strowger_core::voicemail::mailbox::Spoken;
use strowger_platform::alarms::wall;
use strowger_recording::catalog::Catalog;
use strowger_recording::layout::{Layout, RATE};
use strowger_recording::writer::{self, has_voice};
use tracing::warn;

use super::super::Shared;
use super::{NodeLegs, report};
use crate::audio::playback::{self, key_of};
use crate::limits;
use crate::streams::listen;

/// The end of what somebody has spoken may be missing, samples: the recorder makes whole frames, and clocks
/// differ a little.
const TOLERATED: u64 = RATE * 3 / 10;

/// Samples since a recording began.
fn samples(began_at: TimeMs, now: TimeMs) -> u64 {
    now.since(began_at).saturating_mul(RATE / 1_000)
}

impl NodeLegs {
    /// Records these legs from now on. If their call is recorded already, that goes on with them.
    pub(super) fn begin_tape(&self, tape: &Tape) {
        let now = self.shared.state.read().meta.now.max(wall());
        if let Some((leg, silence_ms)) = tape
            .customers
            .first()
            .or(tape.others.first())
            .zip(tape.silence_ms)
        {
            let most = Duration::from_millis(silence_ms);
            self.heed_silence(*leg, tape.recording, most);
        }
        let channels = [&tape.customers, &tape.others];
        let channels = channels.map(|legs| legs.iter().copied().map(key_of).collect::<Vec<_>>());
        let [customers, others] = &channels;
        let key = writer::key_of(tape.recording, tape.epoch);
        let at = samples(tape.began_at, now);
        if let Err(why) = self.shared.recorder.record(key, at, [customers, others]) {
            warn!(recording = %tape.recording, %why, "cannot record call");
        }
        listen::follow(&self.shared, tape, [customers, others]);
        if let Some(prompt) = tape.prompt {
            // Silence detection starts again after the prompt.
            self.shared.recordings.heed_no_more(tape.recording);
            if let Some(clip) = self.shared.sounds.clip(prompt) {
                self.shared.recorder.overlay(key, clip);
            }
        }
    }

    /// Records them no more.
    pub(super) fn end_tape(&self, tape: &Tape) {
        let key = writer::key_of(tape.recording, tape.epoch);
        self.shared.recorder.stop(key);
        listen::mute(&self.shared, tape);
        self.shared.recordings.heed_no_more(tape.recording);
    }

    /// Ends the words of a caller who says nothing for so long, as if the caller had pressed #.
    fn heed_silence(&self, leg: LegId, id: RecordingId, most: Duration) {
        if !self.shared.recordings.heed(id) {
            return;
        }
        let shared = Arc::clone(&self.shared);
        tokio::spawn(async move {
            while let Some(quiet) = shared.recordings.quiet(id) {
                if quiet >= most {
                    if let Some(end) = Key::parse('#') {
                        playback::key_pressed(&shared, leg, end);
                    }
                    return;
                }
                tokio::time::sleep(limits::MESSAGE_LOOK).await;
            }
        });
    }

    /// Waits until two nodes have what the far end of a leg has spoken, and says so.
    pub(super) fn report_copies(&self, leg: LegId, spoken: Spoken) {
        let shared = Arc::clone(&self.shared);
        let now = shared.state.read().meta.now;
        tokio::spawn(async move {
            let recording = spoken.recording;
            let catalog = Catalog::new(&shared.cluster, &shared.vault);
            let row = catalog.row(recording);
            let ended_at = row.as_ref().and_then(|row| row.ended_at);
            let end = samples(spoken.since, ended_at.unwrap_or(now));
            let copied = has_copies(&shared, recording, end);
            let copied = tokio::time::timeout(limits::MESSAGE_COPIED, copied).await;
            // A flow asks again if the caller has said nothing.
            let is_answer = row.is_some_and(|row| row.answers.is_some());
            let kept = SoundKept {
                recording,
                is_safe: copied.is_ok(),
                is_silent: is_answer && is_silent(&catalog, recording).await,
            };
            report(&shared, leg, LegEvent::SoundKept(kept));
        });
    }
}

/// True if nobody is heard in a recording, or there is no sound of it on any node.
async fn is_silent(catalog: &Catalog, id: RecordingId) -> bool {
    let layout = Layout::find(&catalog.cluster, id).await;
    let mut at = 0;
    while at < layout.samples {
        let stretch = layout.stretch(at);
        if has_voice(&layout.mixed(catalog, id, &stretch).await) {
            return false;
        }
        at = stretch.end;
    }
    true
}

/// Waits until the sound of a recording is here up to this sample, and another node has all of it too.
async fn has_copies(shared: &Arc<Shared>, id: RecordingId, end: u64) {
    loop {
        let own = Arc::clone(&shared.recordings);
        let places = tokio::task::spawn_blocking(move || own.store().passages(id)).await;
        let places = places.unwrap_or_default().into_iter();
        let ends = places.map(|(_, place)| place.at + u64::from(place.samples));
        if ends.max().unwrap_or(0) + TOLERATED >= end {
            let holders = Layout::find(&shared.cluster, id).await.holders().len();
            let nodes = shared.state.read().nodes.len();
            if holders >= RECORDING_COPIES.min(nodes) {
                return;
            }
        }
        tokio::time::sleep(limits::MESSAGE_LOOK).await;
    }
}
