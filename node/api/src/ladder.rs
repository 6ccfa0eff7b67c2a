//! All that was said and decided in a call.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The SIP messages of a call from all nodes, and between them what the exchange decided.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Ladder {
    /// The call.
    pub call: String,
    /// The steps by time.
    pub steps: Vec<LadderStep>,
    /// Nodes that did not answer: their messages are missing.
    pub silent_nodes: Vec<String>,
}

/// A message, or a decision.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct LadderStep {
    /// When it was; of a message, by the clock of its node.
    pub at: String,
    /// `message`, `event`, `choice` of an agent, or `sound` that was lost.
    pub kind: String,
    /// The first line of a message, the type of an event, or what happened in words.
    pub what: String,
    /// The node that sent or received the message.
    pub node: Option<String>,
    /// `UDP` or `TCP`.
    pub transport: Option<String>,
    /// Address and port of the sender.
    pub from: Option<String>,
    /// Address and port of the receiver.
    pub to: Option<String>,
    /// True if the exchange sent the message.
    pub is_sent: bool,
    /// The whole message. Passwords, keys and digits are replaced by `…`.
    pub text: Option<String>,
    /// The fields of an event.
    pub fields: serde_json::Map<String, serde_json::Value>,
}
