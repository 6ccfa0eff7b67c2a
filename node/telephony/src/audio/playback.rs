//! Prompts and music of the sites in force, and what the RTP engine reports.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::ports::LegEvent;
use strowger_core::call::reconcile::Audio;
use strowger_core::ids::{BlobId, LegId};
use strowger_core::ivr::speech::{Announcement, Key, Language};
use strowger_media::{Clip, Event, EventReceiver, LegKey, PlayToken, Repeat};
use strowger_speech::prompt_pack::Phrase;
use tracing::{debug, warn};

use super::{quality, rtp_timeout};
use crate::Shared;
use crate::legs::dtmf::{self, Press};
use crate::legs::{Entry, comes_from, srtp};
use crate::signalling::late_notice;

/// How often missing music is looked for.
const MISSING_LOOK: Duration = Duration::from_secs(1);

/// The key of a leg in the RTP engine.
pub fn key_of(leg: LegId) -> LegKey {
    LegKey(u128::from(leg.0))
}

/// A phrase as audio. English stands in for a prompt pack that was removed or has not reached this node yet.
pub fn system_prompt(shared: &Shared, language: Language, phrase: Phrase<'_>) -> Arc<Clip> {
    let samples = match language {
        Language::En | Language::Zh => shared.speech.say(language, phrase),
        Language::Pack(_) => {
            let code = language.code();
            let sites: Vec<_> = shared
                .state
                .read()
                .sites
                .values()
                .map(|row| Arc::clone(&row.site))
                .collect();
            let pack = sites.iter().find_map(|site| site.own_words.get(&code));
            pack.and_then(|pack| phrase.render(pack, &shared.sounds))
                .unwrap_or_else(|| {
                    warn!(language = %code, "prompt unavailable; playing it in English");
                    shared.speech.say(Language::En, phrase)
                })
        }
    };
    Arc::new(Clip::from_pcm(samples))
}

/// Starts music that could not be played before, because its file had not arrived at this node
/// or the engine refused it.
pub async fn run(shared: Arc<Shared>) {
    let came = shared.sounds.came();
    loop {
        shared.legs.until_any().await;
        // Notified or not, check now.
        let _ = tokio::time::timeout(MISSING_LOOK, came.notified()).await;
        // Read the files before the table of legs is locked, on a thread that may block.
        let missing = shared.legs.missing();
        if missing.is_empty() {
            continue;
        }
        let sounds = Arc::clone(&shared.sounds);
        let read = tokio::task::spawn_blocking(move || {
            let clips = missing.into_iter().map(|id| (id, sounds.clip(id)));
            clips.collect::<HashMap<BlobId, Option<Arc<Clip>>>>()
        });
        let Ok(clips) = read.await else { continue };
        shared.legs.play_missing(|leg, id, token| {
            let clip = clips.get(&id).cloned().flatten();
            let engine = &shared.engine;
            clip.is_some_and(|clip| engine.play(key_of(leg), clip, Repeat::Loop, token).is_ok())
        });
    }
}

/// Passes the events of the RTP engine to the calls they concern, on a thread of its own.
pub fn pump(shared: Arc<Shared>, events: EventReceiver) {
    let runtime = tokio::runtime::Handle::current();
    let run = move || {
        // A key that goes on by signalling may need a new connection.
        let _signalling = runtime.enter();
        while let Some(event) = events.recv() {
            let carrier = leg_of(event.leg()).map_or(&shared, |leg| shared.carrier_of(leg));
            take(carrier, &event);
        }
    };
    strowger_supervisor::spawn_thread("media-events", run);
}

fn take(shared: &Shared, event: &Event) {
    match event {
        Event::PlayEnded {
            leg,
            token,
            complete: true,
        } => play_ended(shared, *leg, *token),
        Event::FirstPacket { leg, .. } => {
            if let Some(id) = leg_of(*leg) {
                comes_from(shared, id);
            }
        }
        Event::NoAudio {
            leg,
            for_ms,
            packets_received,
        } => {
            debug!(%leg, for_ms, "no RTP from the remote party");
            if let Some(id) = leg_of(*leg) {
                rtp_timeout::begins(shared, id, *packets_received);
            }
        }
        Event::AudioMissing {
            leg,
            for_ms,
            packets_received,
        } => {
            let Some(id) = leg_of(*leg) else { return };
            let (quiet, before) = (Duration::from_millis(*for_ms), *packets_received);
            shared.legs.with(id, |entry| {
                entry.sound.falls_silent(quiet, before, Instant::now());
            });
        }
        Event::AudioBack { leg } => {
            let Some(id) = leg_of(*leg) else { return };
            let speaks = |entry: &mut Entry| entry.sound.speaks(Instant::now());
            shared.legs.with(id, speaks);
        }
        Event::Measured { leg, stats } => {
            if let Some(id) = leg_of(*leg) {
                if stats.packets_received > 0 || stats.remote_reports > 0 {
                    comes_from(shared, id);
                }
                quality::measured(shared, id, stats);
                srtp::measured(shared, id, stats);
            }
        }
        Event::Amd { leg, result } => amd_ended(shared, *leg, *result),
        Event::RolledOver { leg, rollover } => {
            if let Some(id) = leg_of(*leg) {
                srtp::rolled_over(shared, id, *rollover);
            }
        }
        Event::Secured { leg, keys } => {
            if let Some(id) = leg_of(*leg) {
                comes_from(shared, id);
                srtp::agreed(shared, id, *keys);
            }
        }
        Event::Digit {
            leg,
            digit,
            duration_ms,
        }
        | Event::HeldDigit {
            leg,
            digit,
            duration_ms,
        } => {
            let Some(id) = leg_of(*leg) else { return };
            let (digit, ms) = (*digit, *duration_ms);
            let is_held = matches!(event, Event::HeldDigit { .. });
            dtmf::received(shared, id, Press { digit, ms }, is_held);
        }
        _ => {}
    }
}

fn amd_ended(shared: &Shared, leg: LegKey, result: strowger_media::amd::AmdResult) {
    if let Some(leg) = leg_of(leg)
        && let Some((call, call_registry)) = shared.legs.call_of(leg).zip(shared.call_registry())
    {
        call_registry.leg(call, leg, LegEvent::Amd(result));
    }
}

/// Something that a leg hears has been played to its end.
fn play_ended(shared: &Shared, leg: LegKey, token: PlayToken) {
    let Some(id) = leg_of(leg) else { return };
    match shared.legs.played(id, token) {
        Some((_, Audio::Say(_, Announcement::CallerLeft))) => late_notice::said(shared, id),
        Some((call, audio)) => tell(shared, call, id, audio),
        None => {}
    }
}

/// Tells a call that a key was pressed at a leg. False if the call has no actor. Key presses are not
/// written to the daemon's log: they may be secrets.
pub fn key_pressed(shared: &Shared, leg: LegId, key: Key) -> bool {
    crate::streams::bot::send_dtmf(shared, leg, key);
    let place = shared.legs.call_of(leg).zip(shared.call_registry());
    place.is_some_and(|(call, call_registry)| call_registry.leg(call, leg, LegEvent::Key(key)))
}

/// Tells a call that something was played to its end.
pub fn tell(shared: &Shared, call: strowger_core::ids::CallId, leg: LegId, audio: Audio) {
    if let Some(call_registry) = shared.call_registry() {
        call_registry.leg(call, leg, LegEvent::Played(audio));
    }
}

fn leg_of(key: LegKey) -> Option<LegId> {
    u64::try_from(key.0).ok().map(LegId)
}
