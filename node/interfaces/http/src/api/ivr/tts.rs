//! TTS previews, as an audio file or played to a phone.

use axum::Json;
use axum::extract::Query;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use strowger_api as api;
use strowger_api::ops::TtsQuery;
use strowger_audio::speech::tts::static_prompts::SiteSynthesizer;
use strowger_audio::speech::tts::{Utterance, is_valid_voice_name};
use strowger_model::command::Dial;
use strowger_model::ids::Extension;
use strowger_model::ivr::spoken_value::ValueKind;
use strowger_model::ivr::tts_template::{SpokenPart, SpokenText};
use strowger_service::NodeContext;
use strowger_service::error::{ApiError, Body};
use strowger_service::reader::Reader;

use crate::api::call::dial::originate_playback;
use crate::limits;

pub(crate) fn site_synthesizer(context: &NodeContext) -> SiteSynthesizer {
    let (tts, store) = (context.facade.tts(), context.blobs.store());
    SiteSynthesizer::new(tts, &context.state.read(), store)
}

/// Validates a text, and pairs it with the requested voice or the site's default.
pub(crate) fn utterance(reader: &Reader, text: &str, voice: Option<String>) -> Result<Utterance, ApiError> {
    let length = text.chars().count();
    if !text.contains(char::is_alphanumeric) || length > limits::TTS_CHARS_MAX {
        let next = format!("enter a text of at most {} characters", limits::TTS_CHARS_MAX);
        return Err(ApiError::bad_request("the text is empty or too long", &next));
    }
    let placeholder = text.split_once('{').and_then(|(_, rest)| rest.split_once('}'));
    if let Some((name, _)) = placeholder {
        let what = format!("variable {{{name}}} only has a value during a call in an IVR flow");
        let next = "replace it with a sample value, such as twelve dollars";
        return Err(ApiError::bad_request(what, next));
    }
    if voice.as_deref().is_some_and(|voice| !is_valid_voice_name(voice)) {
        let what = "invalid TTS voice name";
        return Err(ApiError::bad_request(what, "use a name such as en-gb"));
    }
    let voice = voice.or_else(|| reader.site().ok()?.voice.clone());
    Ok(Utterance::new(voice.as_deref(), text))
}

pub async fn preview_audio(reader: Reader, Query(query): Query<TtsQuery>) -> Result<Response, ApiError> {
    let utterance = utterance(&reader, &query.text, query.voice)?;
    let synthesizer = reader.tts();
    let synthesized = synthesizer.synthesize(&utterance, limits::TTS_PROMPT_TIMEOUT).await;
    let clip = synthesized.map_err(|error| error.to_diagnostic(&utterance.text))?;
    Ok(([(header::CONTENT_TYPE, "audio/wav")], clip.to_wav()).into_response())
}

pub async fn play(
    reader: Reader,
    Body(request): Body<api::TtsPreviewRequest>,
) -> Result<Json<serde_json::Value>, ApiError> {
    let tenant = reader.site()?.tenant.clone();
    let utterance = utterance(&reader, &request.text, request.voice)?;
    // Another node may place the call, so share the audio with it.
    let synthesizer = reader.tts();
    let synthesized = synthesizer.synthesize_and_share(&utterance, limits::TTS_PROMPT_TIMEOUT).await;
    synthesized.map_err(|error| error.to_diagnostic(&utterance.text))?;
    let text = SpokenText {
        voice: Some(utterance.voice),
        language: None,
        prompt_set: None,
        parts: vec![SpokenPart::Value(ValueKind::Text, utterance.text)],
    };
    let request = Dial { text: Some(text), ..Dial::new(Extension::from(request.at), "say".to_owned()) };
    originate_playback(&reader, tenant, request).await
}
