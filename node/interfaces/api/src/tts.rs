//! Text-to-speech (TTS).

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The prefix that marks TTS text in a site key that otherwise names an audio file.
pub const SITE_TTS_PREFIX: &str = "say:";

/// A request to preview TTS on a phone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = SayWish)]
pub struct TtsPreviewRequest {
    /// The text.
    pub text: String,
    /// TTS voice; defaults to the configured one.
    #[serde(default)]
    pub voice: Option<String>,
    /// The extension of the phone.
    pub at: String,
}
