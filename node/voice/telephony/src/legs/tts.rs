//! Plays TTS prompts with variables.

use std::sync::Arc;
use std::time::Duration;

use strowger_audio::speech::tts::render::TtsRenderer;
use strowger_media::{Clip, PlayToken, Repeat};
use strowger_model::ids::LegId;
use strowger_model::ivr::tts_template::SpokenText;
use strowger_supervisor::task;

use super::{LegEntry, NodeLegs};
use crate::audio::playback::{self, leg_key};

impl NodeLegs {
    /// Plays a text once it is fully rendered.
    pub(super) fn play_tts(&self, play: (LegId, PlayToken), text: SpokenText) {
        let this = self.clone();
        task::spawn(async move { this.render_and_play(play, &text).await });
    }

    async fn render_and_play(&self, (leg, token): (LegId, PlayToken), text: &SpokenText) {
        let renderer = TtsRenderer {
            system_prompts: &self.shared.system_prompts,
            cache: &self.shared.audio_cache,
            engine: &self.shared.tts,
            site: self.shared.site_of(leg).unwrap_or_default(),
        };
        let clip = renderer.render(text).await;
        self.play_clip((leg, token), clip);
    }

    /// Plays a rendered clip, unless the playback has been superseded.
    pub(super) fn play_clip(&self, (leg, token): (LegId, PlayToken), clip: Clip) {
        let (shared, clip) = (&self.shared, Arc::new(clip));
        let length = Duration::from_millis(clip.duration_ms());
        let start = |entry: &mut LegEntry| {
            let engine = &shared.engine;
            entry.is_playing(token) && engine.play(leg_key(leg), clip, Repeat::Once, token).is_ok()
        };
        if shared.legs.with_entry(leg, start) == Some(true) {
            return self.arm_play_timeout(leg, token, length);
        }
        // A no-op if the playback has been superseded.
        if let Some((call, audio)) = shared.legs.finish_play(leg, token) {
            playback::report_played(shared, call, leg, audio);
        }
    }
}
