//! Recording of legs: calls, voicemail, and caller input for IVR flows.

use std::sync::Arc;
use std::time::Duration;

use strowger_actors::ports::{AudioSaveResult, LegEvent};
use strowger_audio::recording::catalog::Catalog;
use strowger_audio::recording::layout::{Layout, RATE};
use strowger_audio::recording::vad::{self, Content};
use strowger_audio::recording::writer;
use strowger_media::LegKey;
use strowger_model::command::Command;
use strowger_model::ids::{LegId, RecordingId};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::limits::{MESSAGE_SAVED_MS, RECORDING_COPIES};
use strowger_model::recording::RecordedLegs;
use strowger_model::time::TimeMs;
use strowger_model::voicemail::mailbox::CallerRecording;
use strowger_platform::alarms::wall;
use strowger_supervisor::task;
use tracing::warn;

use super::super::Shared;
use super::{NodeLegs, report_event};
use crate::audio::playback::{self, leg_key};
use crate::limits;
use crate::streams::listen;

/// Samples that may be missing from the end of a recording: the recorder writes whole frames, and clocks differ
/// slightly.
const TOLERATED: u64 = RATE * 3 / 10;

/// Samples since a recording began.
fn samples(began_at: TimeMs, now: TimeMs) -> u64 {
    now.since(began_at).saturating_mul(RATE / 1_000)
}

impl NodeLegs {
    /// Starts recording these legs. If their call is already being recorded, that recording continues with them.
    pub(super) fn start_recording(&self, tape: &RecordedLegs) {
        self.shared.legs.provisional.adopt(tape);
        if let Some((leg, silence_ms)) = tape.customers.first().or(tape.others.first()).zip(tape.silence_ms) {
            let most = Duration::from_millis(silence_ms);
            self.heed_silence(*leg, tape.recording, most);
        }
        let [customers, others] = &self.attach_recorder(tape);
        listen::start_or_update(&self.shared, tape, [customers, others]);
        if let Some(prompt) = tape.prompt {
            // Silence detection starts again after the prompt.
            self.shared.recordings.untrack_silence(tape.recording);
            if let Some(clip) = self.shared.sounds.clip(prompt) {
                let key = writer::recording_key(tape.recording, tape.epoch);
                self.shared.recorder.overlay(key, clip);
            }
        }
    }

    /// Returns the sources of both channels.
    pub(super) fn attach_recorder(&self, tape: &RecordedLegs) -> [Vec<LegKey>; 2] {
        let now = self.shared.state.read().meta.now.max(wall());
        let channels = [&tape.customers, &tape.others];
        let channels = channels.map(|legs| legs.iter().copied().map(leg_key).collect::<Vec<_>>());
        let [customers, others] = &channels;
        let key = writer::recording_key(tape.recording, tape.epoch);
        let at = samples(tape.began_at, now);
        if let Err(why) = self.shared.recorder.record(key, at, [customers, others]) {
            warn!(recording = %tape.recording, %why, "cannot record call");
        }
        channels
    }

    pub(super) fn close_recorder(&self, tape: &RecordedLegs) {
        let key = writer::recording_key(tape.recording, tape.epoch);
        self.shared.recorder.stop(key);
        listen::mute(&self.shared, tape);
        if tape.silence_ms.is_some() {
            let screening = screen_voicemail(Arc::clone(&self.shared), tape.recording);
            // After this timeout, the state machine delivers the message unchecked.
            task::spawn(tokio::time::timeout(Duration::from_millis(MESSAGE_SAVED_MS), screening));
        }
        self.shared.recordings.untrack_silence(tape.recording);
    }

    /// Ends a caller's recording after `timeout` of silence, as if the caller had pressed #.
    fn heed_silence(&self, leg: LegId, id: RecordingId, most: Duration) {
        if !self.shared.recordings.track_silence(id) {
            return;
        }
        let shared = Arc::clone(&self.shared);
        task::spawn(async move {
            while let Some(quiet) = shared.recordings.silence_duration(id) {
                if quiet >= most {
                    if let Some(end) = DtmfDigit::parse('#') {
                        playback::report_dtmf(&shared, leg, end);
                    }
                    return;
                }
                tokio::time::sleep(limits::MESSAGE_LOOK).await;
            }
        });
    }

    /// Reports to the call once a caller's recording is stored on two nodes, or replication has timed out.
    pub(super) fn report_when_replicated(&self, leg: LegId, spoken: CallerRecording) {
        let shared = Arc::clone(&self.shared);
        let now = shared.state.read().meta.now;
        task::spawn(async move {
            let recording = spoken.recording;
            let catalog = Catalog::new(&shared.cluster, &shared.vault);
            let row = catalog.row(recording);
            let ended_at = row.as_ref().and_then(|row| row.ended_at);
            let end = samples(spoken.since, ended_at.unwrap_or(now));
            let copied = has_copies(&shared, recording, end);
            let copied = tokio::time::timeout(limits::MESSAGE_COPIED, copied).await;
            // A flow re-prompts if the caller said nothing.
            let is_answer = row.is_some_and(|row| row.answers.is_some());
            let kept = AudioSaveResult {
                recording,
                is_safe: copied.is_ok(),
                is_silent: match vad::classify(&catalog, recording, end).await {
                    Content::Speech => false,
                    Content::Silence => true,
                    Content::Incomplete => is_answer,
                },
            };
            report_event(&shared, leg, LegEvent::SoundKept(kept));
        });
    }
}

/// Checks a voicemail for speech if its caller does not wait for the confirmation.
async fn screen_voicemail(shared: Arc<Shared>, message: RecordingId) {
    let end = loop {
        tokio::time::sleep(limits::MESSAGE_LOOK).await;
        let state = shared.state.read();
        let mut in_progress =
            state.calls.values().filter_map(|call| call.caller_recording().or(call.replicating_recording()));
        if in_progress.any(|spoken| spoken.recording == message) {
            continue;
        }
        match state.voicemail_or_greeting(message) {
            Some(row) if row.is_unscreened => break row.length_ms() * (RATE / 1_000),
            _ => return,
        }
    };
    // If audio is still missing after the timeout, the recording counts as incomplete and is delivered.
    let _ = tokio::time::timeout(limits::MESSAGE_WRITTEN, wait_written(&shared, message, end)).await;
    let catalog = Catalog::new(&shared.cluster, &shared.vault);
    let is_silent = vad::classify(&catalog, message, end).await == Content::Silence;
    let verdict = Command::VoicemailScreened { message, is_silent };
    if let Err(why) = shared.commands.propose(&verdict, limits::MESSAGE_COPIED).await {
        warn!(recording = %message, %why, "cannot commit the silence check of a voicemail");
    }
}

/// Waits until this node has a recording up to sample `end`.
async fn wait_written(shared: &Arc<Shared>, id: RecordingId, end: u64) {
    loop {
        let own = Arc::clone(&shared.recordings);
        let places = task::spawn_blocking(move || own.store().chunks(id)).await;
        let places = places.unwrap_or_default().into_iter();
        let ends = places.map(|(_, place)| place.at + u64::from(place.samples));
        let is_written = ends.max().unwrap_or(0) + TOLERATED >= end;
        // Sleep even after the last check: a final chunk shorter than the tolerance may be in flight.
        tokio::time::sleep(limits::MESSAGE_LOOK).await;
        if is_written {
            return;
        }
    }
}

/// Waits until a recording is written up to sample `end` and fully replicated to another node.
async fn has_copies(shared: &Arc<Shared>, id: RecordingId, end: u64) {
    wait_written(shared, id, end).await;
    loop {
        let holders = Layout::find(&shared.cluster, id).await.holders().len();
        let nodes = shared.state.read().nodes.len();
        if holders >= RECORDING_COPIES.min(nodes) {
            return;
        }
        tokio::time::sleep(limits::MESSAGE_LOOK).await;
    }
}
