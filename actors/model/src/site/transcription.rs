//! Transcription and summary endpoints, keyword rules and training scenarios.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::attribution::Attribution;
use crate::ids::{BlobId, ClientName, LookupName, QueueName};
use crate::recording::RecordingRow;
use crate::site::Site;
use crate::transcript::Speaker;

/// An OpenAI-compatible transcription endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct TranscriptionSpec {
    /// The full request URL.
    pub url: String,
    /// The `model` of each request.
    #[default("whisper-1")]
    pub model: String,
    /// An ISO 639-1 language code; `None` lets the transcription engine detect it.
    pub language: Option<String>,
    /// A vocabulary hint.
    pub prompt: Option<String>,
    /// The queues it serves; empty for all calls that no other endpoint serves.
    pub queues: BTreeSet<QueueName>,
    /// Runs of at least this many digits are masked before storage; 0 = none.
    // The default is the length of the shortest payment card number.
    #[default(12)]
    pub mask_digits: u32,
    /// The number of recordings transcribed concurrently.
    #[default(1)]
    pub concurrency: u32,
    /// It has a bearer token.
    pub has_secret: bool,
    /// The URL may be unencrypted, or have a private address.
    #[serde(rename = "inside")]
    pub allow_private: bool,
    /// CA certificates (PEM).
    #[serde(rename = "authorities")]
    pub ca_certs: Option<String>,
}

impl TranscriptionSpec {
    /// The name under which an endpoint's bearer token is stored.
    pub fn secret(name: &str) -> LookupName {
        LookupName::from(format!("transcription {name}"))
    }
}

/// An OpenAI-compatible chat completions endpoint that summarises contacts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct SummarySpec {
    /// The full request URL.
    pub url: String,
    pub model: String,
    /// The language of summaries; `None` for that of the contact.
    pub language: Option<String>,
    pub queues: BTreeSet<QueueName>,
    pub clients: BTreeSet<ClientName>,
    pub draft_reviews: bool,
    /// Maximum characters of transcript per request.
    #[default(24_000)]
    pub max_characters: u32,
    #[default(1)]
    pub concurrency: u32,
    /// It has a bearer token.
    pub has_secret: bool,
    pub allow_private: bool,
    /// CA certificates (PEM).
    pub ca_certs: Option<String>,
}

impl SummarySpec {
    /// The name under which an endpoint's bearer token is stored.
    pub fn secret(name: &str) -> LookupName {
        LookupName::from(format!("summary {name}"))
    }
}

/// A keyword rule: phrases that flag a call for quality review.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeywordSpec {
    /// The rule matches if any of these phrases occurs.
    pub phrases: Vec<String>,
    /// The speaker who must say the phrase; `None` for either.
    pub speaker: Option<Speaker>,
    /// The queues that the rule applies to; empty for all calls.
    pub queues: BTreeSet<QueueName>,
    pub scorecard: Option<String>,
}

/// The script of a training call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct ScenarioSpec {
    /// The scripted caller's utterances, in order.
    pub turns: Vec<BlobId>,
    /// The silence that ends a reply.
    #[default(2_000)]
    pub silence_ms: u64,
    /// The maximum length of a reply.
    #[default(120_000)]
    pub reply_ms: u64,
    pub scorecard: Option<String>,
}

impl Site {
    /// The first endpoint that covers every queue that handled a contact, or its client if there was no queue.
    pub fn summary_for(&self, attribution: Attribution<'_>) -> Option<(&String, &SummarySpec)> {
        self.summaries.iter().find(|(_, spec)| {
            let has_client = |client: Option<&ClientName>| client.is_some_and(|client| spec.clients.contains(client));
            let covers = |queue| spec.queues.contains(queue) || has_client(self.client_of_queue(queue));
            match attribution.queue() {
                Some(_) => attribution.handling_queues().all(covers),
                None => has_client(attribution.client),
            }
        })
    }

    /// The transcription endpoint for a recording: one that lists any of the recording's queues, or else the default
    /// endpoint, which lists none. With `by_client`, a client's call that entered no queue first tries an endpoint that
    /// lists one of that client's queues.
    pub fn transcription_for(&self, recording: &RecordingRow, by_client: bool) -> Option<&String> {
        let attribution = recording.attribution();
        let all = || self.transcription.iter();
        let listed = all().find(|(_, spec)| match &recording.training {
            Some(training) => !spec.queues.is_disjoint(&training.queues),
            None => attribution.handling_queues().any(|queue| spec.queues.contains(queue)),
        });
        let client_endpoint = || {
            let applies = by_client && attribution.inbound_queues().next().is_none();
            let client = self.clients.get(attribution.client.filter(|_| applies)?)?;
            all().find(|(_, spec)| !spec.queues.is_disjoint(&client.queues))
        };
        let default = || all().find(|(_, spec)| spec.queues.is_empty());
        listed.or_else(client_endpoint).or_else(default).map(|(name, _)| name)
    }
}
