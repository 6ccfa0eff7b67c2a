//! Local playback on legs: announcements, prompts, music on hold and tones.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_audio::speech::prompt_pack::Phrase;
use strowger_media::{Clip, PlayToken, Repeat, Tone};
use strowger_model::call::ConfirmationTone;
use strowger_model::call::reconcile::Audio;
use strowger_model::ids::{BlobId, CallId, LegId};
use strowger_model::voicemail::mailbox::MailboxAudio;
use strowger_supervisor::task;
use tracing::{debug, warn};

use super::{LegEntry, LegTable, NodeLegs, codec_upgrade, connected_party, dtmf, fax, report_event};
use crate::audio::playback::{self, leg_key, system_prompt};
use crate::streams::bot;

const CONFIRMATION_MS: u32 = 600;
/// Grace period for the engine to report the end of a playback. After that the end is reported here, or the call would
/// wait forever.
const SLACK: Duration = Duration::from_secs(5);

impl LegTable {
    fn next_token(&self) -> PlayToken {
        PlayToken(self.plays.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// Completes a playback, and returns its call and audio. `None` if it has been superseded, or if the next chunk of
    /// a recording follows.
    pub fn finish_play(&self, leg: LegId, token: PlayToken) -> Option<(CallId, Audio)> {
        let next = self.next_token();
        let played = self.with_entry(leg, |entry| {
            let playing = entry.playing.as_mut();
            let (playing, _) = playing.filter(|(playing, _)| *playing == token)?;
            // Each chunk gets a new token, so that the previous chunk's completion timeout cannot end it.
            *playing = next;
            let goes_on = entry.goes_on.take();
            if goes_on.is_some_and(|goes_on| goes_on.send(next).is_ok()) {
                return None;
            }
            let (_, audio) = entry.playing.take()?;
            Some((entry.call, audio))
        });
        played.flatten()
    }

    /// Registers a new playback and returns its token. `None` if there is no such leg.
    pub fn next_play(&self, leg: LegId, audio: Audio) -> Option<PlayToken> {
        let token = self.next_token();
        self.with_entry(leg, |entry| {
            entry.missing = matches!(audio, Audio::Music(_));
            entry.playing = Some((token, audio));
            entry.goes_on = None;
        })?;
        Some(token)
    }

    /// Music on hold that legs are waiting for, but that has not started.
    pub fn missing_music(&self) -> BTreeSet<BlobId> {
        let legs = self.legs.lock();
        let missing = legs.values().filter_map(|entry| entry.missing());
        missing.map(|(_, blob)| blob).collect()
    }

    /// Starts the missing music. The table stays locked, so no leg's audio can change in the meantime.
    pub fn play_missing_music(&self, play: impl Fn(LegId, BlobId, PlayToken) -> bool) {
        for (leg, entry) in &mut *self.legs.lock() {
            if let Some((token, blob)) = entry.missing() {
                entry.missing = !play(*leg, blob, token);
            }
        }
    }
}

impl LegEntry {
    pub(super) fn is_playing(&self, token: PlayToken) -> bool {
        let playing = self.playing.as_ref();
        playing.is_some_and(|(playing, _)| *playing == token)
    }

    fn missing(&self) -> Option<(PlayToken, BlobId)> {
        match &self.playing {
            Some((token, Audio::Music(blob))) if self.missing => Some((*token, *blob)),
            _ => None,
        }
    }
}

impl NodeLegs {
    pub(super) fn on_audio_changed(&self, leg: LegId, audio: &Audio) {
        self.shared.legs.with_entry(leg, |entry| {
            entry.playing = None;
            entry.goes_on = None;
            entry.sound.set_audio(audio, Instant::now());
            if !matches!(audio, Audio::Notice(..)) {
                entry.mixed = matches!(audio, Audio::Mix(_));
            }
        });
    }

    pub(super) fn change_audio(&self, leg: LegId, audio: &Audio) {
        let key = leg_key(leg);
        let engine = &self.shared.engine;
        self.on_audio_changed(leg, audio);
        bot::stop(&self.shared, leg);
        // The engine refuses changes to a leg that has just ended.
        let changed = match audio {
            Audio::Silence | Audio::Fax | Audio::Bot(_) => engine.stop_playing(key).and_then(|()| engine.unbridge(key)),
            // An empty mix sends silence: a carrier that latches sends no audio before it receives some.
            Audio::Amd(phase) => engine.mix(key, &[]).and_then(|()| engine.start_amd(key, *phase)),
            Audio::Bridge(other) => engine
                .stop_playing(key)
                .and_then(|()| engine.intercept_feature_codes(key, dtmf::can_dial_feature_codes(&self.shared, leg)))
                .and_then(|()| engine.bridge(key, leg_key(*other))),
            Audio::Mix(sources) if sources.iter().eq([&leg]) => {
                engine.stop_playing(key).and_then(|()| engine.echo(key))
            }
            Audio::Mix(others) => {
                let others: Vec<_> = others.iter().copied().map(leg_key).collect();
                engine.stop_playing(key).and_then(|()| engine.mix(key, &others))
            }
            // The mix resumes after the tone.
            Audio::Notice(..) => {
                self.play(leg, audio.clone());
                Ok(())
            }
            Audio::Prompt(_)
            | Audio::Say(..)
            | Audio::Advert(_)
            | Audio::Whisper(_)
            | Audio::Informs(_)
            | Audio::Replay(..)
            | Audio::MenuPrompt(..)
            | Audio::Text(..)
            | Audio::Mailbox(..)
            | Audio::Music(_)
            | Audio::Tone(_)
            | Audio::Report(_)
            | Audio::Ringing => {
                let unbridged = engine.unbridge(key);
                self.play(leg, audio.clone());
                unbridged
            }
        };
        if let Err(why) = changed {
            debug!(%leg, %why, "cannot change playback");
        }
        if matches!(audio, Audio::Bridge(_) | Audio::Mix(_)) {
            connected_party::update_identity(&self.shared, leg);
            codec_upgrade::on_bridged(&self.shared, leg);
        }
        if let Audio::Bot(prompt) = audio {
            bot::start(&self.shared, leg, *prompt);
        }
        fax::on_audio_changed(&self.shared, leg, audio);
    }

    pub(super) fn play(&self, leg: LegId, audio: Audio) {
        let shared = &self.shared;
        let Some(token) = shared.legs.next_play(leg, audio.clone()) else {
            return;
        };
        let engine = &shared.engine;
        let key = leg_key(leg);
        let once = |clip: Arc<Clip>| {
            let length = Duration::from_millis(clip.duration_ms());
            let begun = engine.play(key, clip, Repeat::Once, token);
            begun.is_ok().then_some(Some(length))
        };
        let tone = |tone: Tone| {
            let begun = engine.play_tone(key, tone, Some(CONFIRMATION_MS), token);
            let length = Duration::from_millis(u64::from(CONFIRMATION_MS));
            begun.is_ok().then_some(Some(length))
        };
        // `None` if playback did not start; otherwise its duration, if finite.
        let begun = match audio {
            Audio::Say(language, announcement) => once(playback::announcement(shared, leg, language, announcement)),
            Audio::Prompt(blob)
            | Audio::Advert(blob)
            | Audio::Whisper(blob)
            | Audio::Informs(blob)
            | Audio::MenuPrompt(blob, _)
            | Audio::Mailbox(MailboxAudio::Site(blob), _) => shared.sounds.clip(blob).and_then(once),
            Audio::Mailbox(MailboxAudio::Words(language, ref words), _) => {
                once(system_prompt(shared, language, Phrase::Voicemail(words)))
            }
            Audio::Music(blob) => shared.sounds.clip(blob).and_then(|clip| {
                let begun = engine.play(key, clip, Repeat::Loop, token);
                begun.is_ok().then_some(None)
            }),
            Audio::Tone(ConfirmationTone::Done)
            | Audio::Notice(ConfirmationTone::Done, _)
            | Audio::Mailbox(MailboxAudio::Tone, _) => tone(Tone::Confirmation),
            Audio::Tone(ConfirmationTone::Refused) | Audio::Notice(ConfirmationTone::Refused, _) => tone(Tone::Refusal),
            Audio::Ringing => {
                // A caller without a media session was sent 180, and generates local ringback.
                let ringback = Tone::Ringback(playback::tone_zone(shared, leg));
                let _ = engine.play_tone(key, ringback, None, token);
                Some(None)
            }
            Audio::Replay(recording, from_ms, _) => {
                return self.replay((leg, token), (recording, from_ms));
            }
            Audio::Text(ref text, _) => return self.play_tts((leg, token), text.clone()),
            Audio::Report(ref report) => {
                return self.play_feature_code_result((leg, token), report.clone());
            }
            Audio::Mailbox(MailboxAudio::Spoken(recording), _) => {
                return self.replay((leg, token), (recording, 0));
            }
            Audio::Silence | Audio::Fax | Audio::Bot(_) | Audio::Amd(_) | Audio::Bridge(_) | Audio::Mix(_) => None,
        };
        let Some(length) = begun else {
            warn!(%leg, audio = told(&audio), "audio file missing on this node; skipping it");
            return report_event(shared, leg, LegEvent::Played(audio));
        };
        shared.legs.with_entry(leg, |entry| entry.missing &= !entry.is_playing(token));
        if audio.may_be_abandon_message() && shared.legs.with_entry(leg, |entry| entry.is_heard()) == Some(true) {
            report_event(shared, leg, LegEvent::PlaybackStarted);
        }
        if let Some(length) = length {
            self.arm_play_timeout(leg, token, length);
        }
    }

    /// Reports the end of a playback to the call if the engine fails to.
    pub(super) fn arm_play_timeout(&self, leg: LegId, token: PlayToken, length: Duration) {
        let shared = Arc::clone(&self.shared);
        task::spawn(async move {
            // Playback does not advance until the far end has sent its SDP, and any required ACK has arrived.
            let state = |entry: &mut LegEntry| entry.is_playing(token).then(|| entry.is_heard());
            while let Some(heard) = shared.legs.with_entry(leg, state).flatten() {
                tokio::time::sleep(length + SLACK).await;
                if heard && let Some((call, audio)) = shared.legs.finish_play(leg, token) {
                    warn!(%leg, audio = told(&audio), "no playback completion event");
                    playback::report_played(&shared, call, leg, audio);
                }
            }
        });
    }
}

/// Describes audio for the log. TTS text is omitted, because it may contain customer data.
fn told(audio: &Audio) -> String {
    match audio {
        Audio::Text(..) => "TTS prompt with variables".to_owned(),
        other => format!("{other:?}"),
    }
}
