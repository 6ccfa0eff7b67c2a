//! Sounds for legs that this node plays itself: announcements, prompts, music and tones.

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
/// If the end of a sound has not been reported this long after it was due, it never will be.
/// Then the call is told, since it would wait for ever.
const SLACK: Duration = Duration::from_secs(5);

impl LegTable {
    fn next_token(&self) -> PlayToken {
        PlayToken(self.plays.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// The call and the sound to which a finished play belongs. `None` if the leg hears something
    /// else by now, or if the next stretch of a recording follows.
    pub fn finish_play(&self, leg: LegId, token: PlayToken) -> Option<(CallId, Audio)> {
        let next = self.next_token();
        let played = self.with_entry(leg, |entry| {
            let playing = entry.playing.as_mut();
            let (playing, _) = playing.filter(|(playing, _)| *playing == token)?;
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

    /// Notes that a sound begins to play. `None` if there is no such leg.
    pub fn next_play(&self, leg: LegId, audio: Audio) -> Option<PlayToken> {
        let token = self.next_token();
        self.with_entry(leg, |entry| {
            entry.missing = matches!(audio, Audio::Music(_));
            entry.playing = Some((token, audio));
            entry.goes_on = None;
        })?;
        Some(token)
    }

    /// Music that legs should hear and that does not play yet.
    pub fn missing_music(&self) -> BTreeSet<BlobId> {
        let legs = self.legs.lock();
        let missing = legs.values().filter_map(|entry| entry.missing());
        missing.map(|(_, blob)| blob).collect()
    }

    /// Starts the missing music. The legs cannot change meanwhile what they should hear.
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
            // The mix goes on after the tone.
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
        // The length of the sound, if it has one and plays.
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
                // A caller without a media session was sent 180, and makes its own ringback.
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

    /// Makes sure that the call learns of the end of a sound even if the engine does not report it.
    pub(super) fn arm_play_timeout(&self, leg: LegId, token: PlayToken, length: Duration) {
        let shared = Arc::clone(&self.shared);
        task::spawn(async move {
            // Nothing is sent, and nothing ends, before the far end has described its audio, or
            // before the ACK of a caller who must send one.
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

/// The name of a sound for the log. Values in a text may be a customer's.
fn told(audio: &Audio) -> String {
    match audio {
        Audio::Text(..) => "TTS prompt with variables".to_owned(),
        other => format!("{other:?}"),
    }
}
