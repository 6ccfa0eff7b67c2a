//! The client of `POST /v1/audio/transcriptions`.
//!
//! It sends one utterance per request and asks for plain `json`, so it needs no timestamps from the engine.

use std::sync::Arc;

use strowger_model::site::{Site, TranscriptionSpec};
use strowger_platform::http_client::{self, Client, Destinations};
use strowger_service::NodeContext;

use crate::jobs::{Failure, Scope};
use crate::transcription::limits;

/// A configured endpoint. Cheap to clone.
#[derive(Clone)]
pub struct Endpoint {
    pub spec: Arc<TranscriptionSpec>,
    client: Client,
    token: Option<String>,
}

impl Endpoint {
    /// Builds the HTTP client and decrypts the endpoint's API key.
    pub fn new(context: &NodeContext, site: &Site, name: &str) -> Result<Self, String> {
        let spec = site.transcription.get(name).ok_or("it is no longer configured")?;
        let authorities = http_client::parse_ca_certificates(spec.ca_certs.as_deref().unwrap_or_default())?;
        let destinations = if spec.allow_private { Destinations::Any } else { Destinations::Public };
        let mut client = Client::new(&authorities, destinations);
        client.authenticate(context.credential(&site.tenant, format!("transcription:{name}")));
        let token = context.vault.host_secret(&*context.cluster.rows(), site, &TranscriptionSpec::secret(name));
        if spec.has_secret && token.is_none() {
            return Err("the API key is missing; reapply the site file with its secret files".to_owned());
        }
        Ok(Self { spec: Arc::new(spec.clone()), client, token })
    }

    /// Transcribes a WAV file. Blocking.
    pub fn transcribe(&self, wav: &[u8]) -> Result<String, Failure> {
        let boundary = format!("{:032x}", rand::random::<u128>());
        let (media_type, form) = (format!("multipart/form-data; boundary={boundary}"), self.form(&boundary, wav));
        let bearer = self.token.as_ref().map(|token| format!("Bearer {token}"));
        let header = bearer.as_deref().map(|value| ("Authorization", value));
        let body = Some((media_type.as_str(), form.as_slice()));
        let mut response = self.client.send_bytes(&self.spec.url, header.as_slice(), body, limits::REQUEST_TIMEOUT)?;
        let status = response.status().as_u16();
        let body = response.body_mut().with_config().limit(limits::RESPONSE_BYTES).read_to_vec();
        let body = body.map_err(|error| Failure::unknown_outcome(http_client::describe_error(&error)))?;
        let json = http_client::parse_json(&body).unwrap_or_default();
        if let (200, Some(text)) = (status, json["text"].as_str())
            && json["error"].is_null()
        {
            return Ok(text.trim().to_owned());
        }
        let fields = [&json["error"]["message"], &json["error"], &json["detail"], &json["message"]];
        let mut message = match fields.into_iter().find_map(|field| field.as_str()) {
            Some(message) => message.to_owned(),
            None if status < 300 => "the response is not JSON with a `text` field".to_owned(),
            None => String::from_utf8_lossy(&body).into_owned(),
        };
        if let Some(token) = self.token.as_ref().filter(|token| !token.is_empty()) {
            message = message.replace(token, "***");
        }
        let mut failure = Failure::from_http(&response, &message);
        // A misconfigured model or language yields a 400 for every job, so it must not fail jobs permanently.
        if failure.scope == Scope::Permanent && status != 413 {
            failure.scope = Scope::Unclassified;
        }
        Err(failure)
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
