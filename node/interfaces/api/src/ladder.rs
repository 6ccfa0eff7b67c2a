//! SIP ladder diagrams and traces.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CallId, NodeId, Timestamp};

/// A SIP trace of a call across all nodes, interleaved with routing decisions.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Ladder {
    /// The call.
    pub call: CallId,
    /// Steps in chronological order.
    pub steps: Vec<LadderStep>,
    /// Nodes that did not respond, whose messages are missing.
    #[serde(rename = "silent_nodes")]
    pub unresponsive_nodes: Vec<String>,
}

/// A SIP message or routing decision.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct LadderStep {
    /// Timestamp; for a SIP message, from its node's clock.
    pub at: Timestamp,
    /// `message`, `event`, `choice` (agent selection) or `sound` (audio loss).
    pub kind: String,
    /// The SIP start line, the event type or a description.
    pub what: String,
    /// The node that sent or received the message.
    pub node: Option<NodeId>,
    /// `UDP` or `TCP`.
    pub transport: Option<String>,
    /// Address and port of the sender.
    pub from: Option<String>,
    /// Address and port of the receiver.
    pub to: Option<String>,
    /// True if the PBX sent the message.
    pub is_sent: bool,
    /// The whole message. Passwords, keys and digits are replaced by `…`.
    pub text: Option<String>,
    /// The fields of an event.
    pub fields: serde_json::Map<String, serde_json::Value>,
}

/// The recent REGISTER and OPTIONS transactions of a trunk or extension, across all nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SipTrace {
    /// Messages in chronological order.
    pub steps: Vec<LadderStep>,
    /// Nodes that did not respond, whose messages are missing.
    #[serde(rename = "silent_nodes")]
    pub unresponsive_nodes: Vec<String>,
}
