//! The JSON frames of the visitor's WebSocket, as documented in `docs/integrators/chat-protocol.md`.

use serde::{Deserialize, Serialize};
use strowger_api::Problem;

/// The visitor's first frame.
#[derive(Deserialize)]
pub(super) struct Hello {
    pub visitor: String,
    #[serde(default)]
    pub after: String,
    pub page: Option<String>,
    /// The client answers WebSocket pings, so missing pongs mean that it has disconnected.
    #[serde(default)]
    pub ping: bool,
}

/// A frame that is neither stored nor acknowledged.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Hint {
    Typing { typing: bool },
    Page { url: String },
}

/// Any visitor frame other than `Hello` or a `Hint`. All requests are idempotent.
#[derive(Deserialize)]
pub(super) struct Request {
    pub id: String,
    #[serde(flatten)]
    pub action: Action,
}

#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Action {
    Message(NewMessage),
    Callback {
        number: String,
    },
    End,
    Survey {
        score: u8,
        #[serde(default)]
        comment: String,
    },
}

#[derive(Deserialize)]
pub(super) struct NewMessage {
    pub text: String,
    #[serde(default)]
    pub name: String,
    #[serde(default)]
    pub email: String,
}

/// A frame to the visitor.
#[derive(Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub(super) enum Frame {
    Welcome {
        title: String,
        greeting: String,
        callback: bool,
        text_max: usize,
        #[serde(rename = "picture_max")]
        image_max: usize,
        nodes: Vec<String>,
    },
    Status {
        state: &'static str,
        online: bool,
        position: Option<u64>,
        wait_ms: Option<u64>,
        typing: bool,
        agent: Option<String>,
        survey: Option<String>,
    },
    Message {
        cursor: String,
        id: Option<String>,
        at: String,
        from: &'static str,
        agent: Option<String>,
        text: String,
        attachments: Vec<String>,
    },
    Ack {
        id: String,
    },
    Error {
        id: Option<String>,
        retry: bool,
        error: Problem,
    },
}
