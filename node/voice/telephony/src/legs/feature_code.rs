//! Plays the result of a feature code: a tone, system prompts, and names spoken by TTS.

use strowger_audio::speech::prompt_pack::Phrase;
use strowger_audio::speech::tts::Utterance;
use strowger_media::{Clip, PlayToken, Tone};
use strowger_model::call::ConfirmationTone;
use strowger_model::ids::LegId;
use strowger_model::ivr::feature_code_result::{FeatureCodeReport, ReportPhrase};
use strowger_supervisor::task;
use tracing::debug;

use super::super::Shared;
use super::NodeLegs;
use crate::audio::playback::system_prompt;
use crate::limits;

/// 600 ms: the tone and its trailing pause.
const TONE_SAMPLES: usize = 4_800;

impl NodeLegs {
    /// Plays the result once all its parts are rendered.
    pub(super) fn play_feature_code_result(&self, play: (LegId, PlayToken), report: FeatureCodeReport) {
        let own = self.clone();
        task::spawn(async move {
            let clip = put_together(&own.shared, &report).await;
            own.play_clip(play, clip);
        });
    }
}

async fn put_together(shared: &Shared, report: &FeatureCodeReport) -> Clip {
    let tone = match report.result {
        ConfirmationTone::Done => Tone::Confirmation,
        ConfirmationTone::Refused => Tone::Refusal,
    };
    let tone = tone.clip();
    let mut samples: Vec<i16> = tone.pcm().iter().take(TONE_SAMPLES).copied().collect();
    for said in &report.said {
        samples.extend(say(shared, report, said).await);
    }
    Clip::from_pcm(samples)
}

async fn say(shared: &Shared, report: &FeatureCodeReport, said: &ReportPhrase) -> Vec<i16> {
    if let ReportPhrase::Name { text, .. } = said {
        let utterance = Utterance::new(None, text);
        let spoken = shared.voices.synthesize_and_share(&utterance, limits::VALUE_SPOKEN);
        match spoken.await {
            Ok(clip) => return clip.pcm().to_vec(),
            Err(why) => debug!(%why, "TTS failed for a name; announcing its number instead"),
        }
    }
    system_prompt(shared, report.language, Phrase::Report(said)).pcm().to_vec()
}
