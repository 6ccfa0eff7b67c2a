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
        let this = self.clone();
        task::spawn(async move {
            let clip = render_report(&this.shared, &report).await;
            this.play_clip(play, clip);
        });
    }
}

async fn render_report(shared: &Shared, report: &FeatureCodeReport) -> Clip {
    let tone = match report.result {
        ConfirmationTone::Success => Tone::Confirmation,
        ConfirmationTone::Error => Tone::Refusal,
    };
    let tone = tone.clip();
    let mut samples: Vec<i16> = tone.pcm().iter().take(TONE_SAMPLES).copied().collect();
    for phrase in &report.phrases {
        samples.extend(render_phrase(shared, report, phrase).await);
    }
    Clip::from_pcm(samples)
}

async fn render_phrase(shared: &Shared, report: &FeatureCodeReport, phrase: &ReportPhrase) -> Vec<i16> {
    if let ReportPhrase::Name { text, .. } = phrase {
        let utterance = Utterance::new(None, text);
        let synthesis = shared.tts.synthesize_and_share(&utterance, limits::TTS_VALUE_TIMEOUT);
        match synthesis.await {
            Ok(clip) => return clip.pcm().to_vec(),
            Err(reason) => debug!(%reason, "TTS failed for a name; announcing its number instead"),
        }
    }
    system_prompt(shared, report.language, Phrase::Report(phrase)).pcm().to_vec()
}
