//! Plays a text with values to a leg, once all of it is there.

use std::sync::Arc;
use std::time::Duration;

use strowger_core::ids::LegId;
use strowger_core::ivr::text::SpokenText;
use strowger_core::site::Site;
use strowger_media::{Clip, PlayToken, Repeat};
use strowger_speech::tts::caller::CallerVoice;

use super::super::Shared;
use super::{Entry, NodeLegs};
use crate::audio::playback::{self, key_of};

impl NodeLegs {
    /// Plays a text as soon as all of it is there.
    pub(super) fn speak(&self, play: (LegId, PlayToken), text: SpokenText) {
        let own = Self::new(Arc::clone(&self.shared));
        tokio::spawn(async move { own.speak_whole(play, &text).await });
    }

    async fn speak_whole(&self, (leg, token): (LegId, PlayToken), text: &SpokenText) {
        let voice = CallerVoice {
            speech: &self.shared.speech,
            sounds: &self.shared.sounds,
            voices: &self.shared.voices,
            site: site_of(&self.shared, leg),
        };
        let clip = voice.put_together(text).await;
        self.begin((leg, token), clip);
    }

    /// Plays a sound that is ready now, unless the leg hears something else by now.
    pub(super) fn begin(&self, (leg, token): (LegId, PlayToken), clip: Clip) {
        let (shared, clip) = (&self.shared, Arc::new(clip));
        let length = Duration::from_millis(clip.duration_ms());
        let begins = |entry: &mut Entry| {
            let engine = &shared.engine;
            entry.plays(token) && engine.play(key_of(leg), clip, Repeat::Once, token).is_ok()
        };
        if shared.legs.with(leg, begins) == Some(true) {
            return self.watch_end(leg, token, length);
        }
        // Nothing if the leg hears something else by now.
        if let Some((call, audio)) = shared.legs.played(leg, token) {
            playback::tell(shared, call, leg, audio);
        }
    }
}

/// The site to which the call of a leg belongs.
fn site_of(shared: &Shared, leg: LegId) -> Arc<Site> {
    let call = shared.legs.call_of(leg);
    let state = shared.state.read();
    let call = call.and_then(|call| state.calls.get(&call));
    let site = call.and_then(|call| state.site(&call.tenant));
    site.cloned().unwrap_or_default()
}
