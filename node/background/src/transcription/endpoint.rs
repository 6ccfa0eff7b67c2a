//! The client of `POST /v1/audio/transcriptions`.
//!
//! It sends one utterance per request and asks for plain `json`, so it needs no timestamps from the engine.

use std::sync::Arc;

use strowger_model::site::{Site, TranscriptionSpec};
use strowger_service::NodeContext;

use crate::delivery::model_client::ModelClient;
use crate::jobs::Failure;

/// A configured endpoint. Cheap to clone.
#[derive(Clone)]
pub struct Endpoint {
    pub spec: Arc<TranscriptionSpec>,
    client: ModelClient,
}

impl Endpoint {
    pub fn new(context: &NodeContext, site: &Site, name: &str) -> Result<Self, String> {
        let spec = site.transcription.get(name).ok_or("it is no longer configured")?;
        let (trust, secret) =
            ((spec.ca_certs.as_deref(), spec.allow_private), spec.has_secret.then(|| TranscriptionSpec::secret(name)));
        let client = ModelClient::new(context, site, format!("transcription:{name}"), trust, secret)?;
        Ok(Self { spec: Arc::new(spec.clone()), client })
    }

    /// Transcribes a WAV file. Blocking.
    pub fn transcribe(&self, wav: &[u8]) -> Result<String, Failure> {
        let boundary = format!("{:032x}", rand::random::<u128>());
        let (media_type, form) = (format!("multipart/form-data; boundary={boundary}"), self.form(&boundary, wav));
        self.client.post(&self.spec.url, (&media_type, &form), "/text")
    }

    /// The request body (RFC 7578).
    fn form(&self, boundary: &str, wav: &[u8]) -> Vec<u8> {
        let fields = [
            ("model", Some(self.spec.model.as_str())),
            ("response_format", Some("json")),
            ("language", self.spec.language.as_deref()),
            ("prompt", self.spec.prompt.as_deref()),
        ];
        let part = format!("--{boundary}\r\nContent-Disposition: form-data; name=");
        let fields =
            fields.into_iter().filter_map(|(name, value)| Some(format!("{part}\"{name}\"\r\n\r\n{}\r\n", value?)));
        let mut form = fields.collect::<String>().into_bytes();
        form.extend(format!("{part}\"file\"; filename=\"audio.wav\"\r\nContent-Type: audio/wav\r\n\r\n").bytes());
        form.extend(wav);
        form.extend(format!("\r\n--{boundary}--\r\n").bytes());
        form
    }
}

/// Joins the text into one line, dropping annotation lines such as `[BLANK_AUDIO]` or `(music)`.
pub fn without_annotations(text: &str) -> String {
    let is_annotation = |line: &str| line.starts_with(['[', '(']) && line.find([']', ')']) == Some(line.len() - 1);
    let lines = text.lines().filter(|line| !is_annotation(line.trim()));
    let words = lines.flat_map(|line| line.split(|c: char| c.is_whitespace() || c.is_control()));
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}
