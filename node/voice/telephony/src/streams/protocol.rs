//! The messages of the Twilio Media Streams protocol, plus our extensions `data`, `handover` and `error`.
//!
//! The fuzz target includes this file directly, so it must not depend on the rest of this crate.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

/// The largest WebSocket message: 98 s of audio.
pub const MESSAGE_BYTES: usize = 1 << 20;
/// Maximum length of a value, mark or destination: enough for a call summary.
pub const TEXT_BYTES: usize = 2_048;

/// A message from a bot.
#[derive(Debug, PartialEq, Eq)]
pub enum Request {
    /// µ-law to play.
    Media(Vec<u8>),
    /// A name to return once the audio before it has been played.
    Mark(String),
    /// Barge-in.
    Clear,
    /// Variables to attach to the call.
    Data(BTreeMap<String, Value>),
    /// A destination for the caller.
    Handover(String),
    Unsupported,
}

/// Parses a message from a bot.
///
/// # Errors
/// A description that does not quote the message, which may contain personal data.
pub fn parse(message: &[u8]) -> Result<Request, String> {
    let message: Value = serde_json::from_slice(message).map_err(|reason| format!("invalid JSON: {reason}"))?;
    let text = |object: &str, key: &str, max: usize| {
        let text = message[object][key].as_str().filter(|text| text.len() <= max);
        text.ok_or_else(|| format!("{object}.{key} must be a string of at most {max} bytes"))
    };
    Ok(match message["event"].as_str() {
        Some("media") => {
            let audio = STANDARD.decode(text("media", "payload", MESSAGE_BYTES)?.trim());
            Request::Media(audio.map_err(|_| "media.payload is not base64")?)
        }
        Some("mark") => Request::Mark(text("mark", "name", TEXT_BYTES)?.to_owned()),
        Some("clear") => Request::Clear,
        Some("data") => {
            let data = message["data"].as_object().ok_or("data must be an object")?;
            Request::Data(data.clone().into_iter().collect())
        }
        Some("handover") => Request::Handover(text("handover", "to", TEXT_BYTES)?.to_owned()),
        _ => Request::Unsupported,
    })
}

/// A value of `data` as one line of text; `None` if it is too long.
pub fn variable(value: Value) -> Option<String> {
    let text = match value {
        Value::String(text) => text,
        Value::Null => String::new(),
        other => other.to_string(),
    };
    (text.len() <= TEXT_BYTES).then(|| text.replace(char::is_control, " "))
}

/// Formats the outgoing messages of one connection. The protocol encodes numbers as JSON strings.
pub struct Writer {
    stream: String,
    account: String,
    call: String,
    sequence: u64,
}

impl Writer {
    /// The first message.
    pub const CONNECTED: &str = r#"{"event":"connected","protocol":"Call","version":"1.0.0"}"#;

    pub fn new(stream: u128, account: String, call: String) -> Self {
        Self { stream: format!("MZ{stream:032x}"), account, call, sequence: 0 }
    }

    /// The `start` message, which follows `connected`.
    pub fn start(&mut self, tracks: &[&str], parameters: &BTreeMap<String, String>) -> String {
        let body = json!({
            "streamSid": self.stream,
            "accountSid": self.account,
            "callSid": self.call,
            "tracks": tracks,
            "customParameters": parameters,
            "mediaFormat": {"encoding": "audio/x-mulaw", "sampleRate": 8000, "channels": 1},
        });
        self.event("start", body)
    }

    /// The 20 ms frame with this index, from 0.
    pub fn media(&mut self, track: &'static str, index: u64, audio: &[u8]) -> String {
        let (chunk, ms, payload) = (index + 1, index * 20, STANDARD.encode(audio));
        self.event(
            "media",
            format_args!(r#"{{"track":"{track}","chunk":"{chunk}","timestamp":"{ms}","payload":"{payload}"}}"#),
        )
    }

    pub fn dtmf(&mut self, digit: char) -> String {
        self.event("dtmf", json!({"track": "inbound_track", "digit": digit}))
    }

    /// The `mark` message, sent once playback has reached that mark.
    pub fn mark(&mut self, name: &str) -> String {
        self.event("mark", json!({"name": name}))
    }

    /// The `error` message, which tells the bot why its message was rejected.
    pub fn error(&mut self, message: &str) -> String {
        self.event("error", json!({"message": message}))
    }

    /// The `stop` message, which ends the stream.
    pub fn stop(&mut self) -> String {
        let body = json!({"accountSid": self.account, "callSid": self.call});
        self.event("stop", body)
    }

    fn event(&mut self, event: &str, body: impl std::fmt::Display) -> String {
        self.sequence += 1;
        let (sequence, stream) = (self.sequence, &self.stream);
        format!(r#"{{"event":"{event}","sequenceNumber":"{sequence}","streamSid":"{stream}","{event}":{body}}}"#)
    }
}
