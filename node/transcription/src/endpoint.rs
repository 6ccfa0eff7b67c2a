//! The client of `POST /v1/audio/transcriptions`.
//!
//! It sends one utterance per request and asks for plain `json`, so it needs no timestamps from the engine.

use std::sync::Arc;

use strowger_core::site::{Site, TranscriptionSpec};
use strowger_platform::http_client::{self, Client, Destinations};
use strowger_service::NodeContext;

use crate::limits;

/// Why an attempt has no result.
#[derive(Debug)]
pub enum Failure {
    /// The endpoint cannot serve any request now.
    Endpoint(String),
    /// An error response, which may be specific to this audio.
    Rejected(String),
    /// The recording cannot be read, or the result cannot be committed.
    Cluster(String),
}

/// A configured endpoint. Cheap to clone.
#[derive(Clone)]
pub struct Endpoint {
    /// Its settings.
    pub spec: Arc<TranscriptionSpec>,
    client: Client,
    token: Option<String>,
}

impl Endpoint {
    /// Opens the endpoint's secret.
    pub fn new(context: &NodeContext, site: &Site, name: &str) -> Result<Self, String> {
        let spec = site
            .transcription
            .get(name)
            .ok_or("it is no longer configured")?;
        let authorities =
            http_client::parse_ca_certificates(spec.authorities.as_deref().unwrap_or_default())?;
        let destinations = if spec.inside {
            Destinations::Any
        } else {
            Destinations::Public
        };
        let mut client = Client::new(&authorities, destinations);
        client.authenticate(context.credential(&site.tenant, format!("transcription:{name}")));
        let token = context.vault.host_secret(
            &*context.cluster.rows(),
            site,
            &TranscriptionSpec::secret(name),
        );
        if spec.has_secret && token.is_none() {
            return Err(
                "the API key is missing; reapply the site file with its secret files".to_owned(),
            );
        }
        Ok(Self {
            spec: Arc::new(spec.clone()),
            client,
            token,
        })
    }

    /// The text of a WAV file; empty if it has no speech. Blocks.
    pub fn transcribe(&self, wav: &[u8]) -> Result<String, Failure> {
        let boundary = format!("{:032x}", rand::random::<u128>());
        let (media_type, form) = (
            format!("multipart/form-data; boundary={boundary}"),
            self.form(&boundary, wav),
        );
        let bearer = self.token.as_ref().map(|token| format!("Bearer {token}"));
        let header = bearer.as_deref().map(|value| ("Authorization", value));
        let body = Some((media_type.as_str(), form.as_slice()));
        let sent = self.client.send_bytes(
            &self.spec.url,
            header.as_slice(),
            body,
            limits::REQUEST_TIMEOUT,
        );
        let mut response = sent.map_err(|error| match error.maybe_sent {
            true => Failure::Rejected(error.reason),
            false => Failure::Endpoint(error.reason),
        })?;
        let status = response.status().as_u16();
        let body = response
            .body_mut()
            .with_config()
            .limit(limits::RESPONSE_BYTES)
            .read_to_vec();
        let body = body.map_err(|why| Failure::Rejected(http_client::describe_error(&why)))?;
        let json = http_client::parse_json(&body).unwrap_or_default();
        match (status, json["text"].as_str()) {
            (200, Some(text)) => Ok(without_annotations(text)),
            // The message may quote the key.
            (401 | 403, _) => Err(Failure::Endpoint(format!(
                "HTTP {status}: the API key was refused"
            ))),
            _ => {
                let message = json["error"]["message"].as_str().or(json["error"].as_str());
                let message = message
                    .unwrap_or("the response is not JSON with a `text` field")
                    .replace(char::is_control, " ");
                let reason = format!("HTTP {status}: {message:.0$}", limits::QUOTED_CHARS);
                Err(match status {
                    404 | 408 | 429 | 502..=504 => Failure::Endpoint(reason),
                    _ => Failure::Rejected(reason),
                })
            }
        }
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
        let fields = fields
            .into_iter()
            .filter_map(|(name, value)| Some(format!("{part}\"{name}\"\r\n\r\n{}\r\n", value?)));
        let mut form = fields.collect::<String>().into_bytes();
        form.extend(
            format!("{part}\"file\"; filename=\"audio.wav\"\r\nContent-Type: audio/wav\r\n\r\n")
                .bytes(),
        );
        form.extend(wav);
        form.extend(format!("\r\n--{boundary}--\r\n").bytes());
        form
    }
}

/// One line of text, without lines such as `[BLANK_AUDIO]` or `(music)`.
fn without_annotations(text: &str) -> String {
    let is_annotation =
        |line: &str| line.starts_with(['[', '(']) && line.find([']', ')']) == Some(line.len() - 1);
    let lines = text.lines().filter(|line| !is_annotation(line.trim()));
    let words = lines
        .flat_map(|line| line.split(|letter: char| letter.is_whitespace() || letter.is_control()));
    words
        .filter(|word| !word.is_empty())
        .collect::<Vec<_>>()
        .join(" ")
}
