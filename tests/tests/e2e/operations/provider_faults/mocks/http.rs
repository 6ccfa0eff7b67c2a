//! Mock HTTP providers: a webhook receiver, a messenger bridge, a speech-to-text engine, a language model, S3 and Twilio.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use serde_json::json;
use strowger_tests::mock_server::{Request, Response, serve_http};
use strowger_tests::tone;

use crate::operations::provider_faults::kinds::Protocol::{LanguageModel, Messenger, S3, SpeechToText, Twilio};
use crate::operations::provider_faults::kinds::{CASE_ONCE, ITEMS, Kind, Protocol, caller, recipient_in};
use crate::operations::provider_faults::provider::{Outage, Provider, RETRY_AFTER, Reply};

/// The status, the provider's error code and its message.
type Error = (u16, &'static str, &'static str);
type Objects = Mutex<BTreeMap<String, Vec<u8>>>;

pub fn start(cell: Arc<Provider>) {
    let objects = Objects::default();
    serve_http(cell.kind.address(), move |request| respond(&cell, &objects, request));
}

pub fn error(protocol: Protocol, outage: Outage) -> Error {
    match (outage, protocol) {
        (Outage::Throttled, S3) => (503, "SlowDown", "Reduce your request rate"),
        (Outage::Throttled, _) => (429, "20429", "Too many requests"),
        (Outage::OverQuota, S3) => (403, "QuotaExceeded", "The bucket is full"),
        (Outage::OverQuota, SpeechToText | LanguageModel) => (429, "insufficient_quota", "Quota exceeded"),
        (Outage::OverQuota, Twilio) => (429, "63038", "Daily message limit exceeded"),
        (Outage::OverQuota, _) => (402, "", "Monthly quota exceeded"),
        (Outage::ExpiredCredentials, S3) => (400, "ExpiredToken", "The token has expired"),
        (Outage::ExpiredCredentials, _) => (401, "20003", "The credentials have expired"),
        (Outage::InternalError, Twilio) => (500, "20500", "Something went wrong"),
        (Outage::InternalError | Outage::Down, _) => (500, "InternalError", "Something went wrong"),
    }
}

fn rejection(protocol: Protocol) -> Error {
    match protocol {
        S3 => (400, "EntityTooLarge", "The object is too large"),
        Twilio => (400, "21211", "Invalid To number"),
        SpeechToText => (400, "invalid_value", "The audio could not be decoded"),
        LanguageModel => (400, "context_length_exceeded", "The request exceeds the context size"),
        _ => (422, "", "Invalid record"),
    }
}

pub fn refusal(protocol: Protocol, outage: Outage) -> Response {
    let response = render(protocol, error(protocol, outage));
    match outage {
        Outage::Throttled => response.with("Retry-After", RETRY_AFTER.as_secs()),
        _ => response,
    }
}

fn render(protocol: Protocol, (status, code, message): Error) -> Response {
    let body = match protocol {
        S3 => format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>"),
        Twilio => json!({"code": code.parse::<u32>().ok(), "message": message, "status": status}).to_string(),
        SpeechToText | LanguageModel => json!({"error": {"code": code, "message": message}}).to_string(),
        _ => message.to_owned(),
    };
    Response::new(status, body)
}

fn respond(cell: &Provider, objects: &Objects, request: Request) -> Option<Response> {
    let protocol = cell.kind.protocol;
    let objects = || objects.lock().expect("lock not poisoned");
    let Some((item, id)) = identify(cell.kind, &request) else {
        // Reads and pings consume no quota, so they succeed even while deliveries are throttled or over quota.
        return Some(match (cell.outage(), objects().get(&request.path)) {
            (Some(outage @ (Outage::ExpiredCredentials | Outage::InternalError)), _) => refusal(protocol, outage),
            (_, Some(object)) => Response::new(200, object.clone()),
            _ if protocol == S3 => render(S3, (404, "NoSuchKey", "No such key")),
            _ => Response::new(200, r#"{"text": ""}"#),
        });
    };
    let id = id.filter(|_| cell.kind.name != CASE_ONCE);
    let reply = cell.accept(&item, id.as_deref());
    if protocol == S3 && cell.delivers(reply) {
        objects().insert(request.path, request.body);
    }
    cell.stall(&item);
    Some(match (reply, protocol) {
        (Reply::Accept, Twilio) => {
            Response::new(201, json!({"sid": format!("SM{item}"), "status": "queued"}).to_string())
        }
        (Reply::Accept, SpeechToText) => Response::new(200, r#"{"text": "Hello"}"#),
        (Reply::Accept, LanguageModel) => {
            let content = json!({"summary": "Hello", "outcome": ""}).to_string();
            Response::new(200, json!({"choices": [{"message": {"content": content}}]}).to_string())
        }
        (Reply::Accept, S3) | (Reply::Empty, _) => Response::new(200, ""),
        (Reply::Accept, _) => Response::new(200, "ok"),
        (Reply::Refuse(outage), _) => refusal(protocol, outage),
        (Reply::Reject, _) => render(protocol, rejection(protocol)),
        (Reply::Lose, _) => return None,
    })
}

/// The item that a request delivers, and its idempotency key.
fn identify(kind: &Kind, request: &Request) -> Option<(String, Option<String>)> {
    let json = request.json();
    let field = |name: &str| json[name].as_str().map(str::to_owned);
    Some(match kind.protocol {
        S3 if request.method != "PUT" => return None,
        S3 => {
            let recording = request.path.split(['/', '-']).find(|part| part.starts_with("rec_"))?;
            (recording.to_owned(), Some(request.path.clone()))
        }
        // Transcriptions and summaries have no side effects, so a repeat is harmless.
        LanguageModel => {
            let item = json["messages"][1]["content"].as_str()?.split_whitespace().last()?.parse().ok()?;
            (recipient_in(&kind.recipient(item))?, Some(String::new()))
        }
        SpeechToText => (identify_caller(&request.body)?, Some(String::new())),
        Twilio => (recipient_in(&String::from_utf8_lossy(&request.body))?, None),
        Messenger => (recipient_in(&field("to")?)?, field("id")),
        _ => (
            field("entity").or_else(|| field("call")).or_else(|| json["case"]["id"].as_str().map(str::to_owned))?,
            request.headers.get("webhook-id").cloned(),
        ),
    })
}

/// Identifies the caller by the tone in the uploaded WAV file.
fn identify_caller(form: &[u8]) -> Option<String> {
    let wav = form.windows(4).position(|bytes| bytes == b"RIFF")?;
    let samples = form[wav + 44..].as_chunks::<2>().0.iter();
    let pcm: Vec<i16> = samples.map(|pair| i16::from_le_bytes(*pair)).collect();
    // Analyse each packet separately, because jitter shifts the tone's phase between packets.
    let packets_with = |hz: u32| {
        pcm.as_chunks::<160>().0.iter().filter(|packet| tone::energy_ratio(*packet, tone::RATE, hz) > 0.5).count()
    };
    let (number, _) = (1..=ITEMS).map(caller).max_by_key(|(_, hz)| packets_with(*hz))?;
    Some(number)
}
