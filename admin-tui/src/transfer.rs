//! Transfer results. The command's response only confirms the start; the outcome arrives as an event.

use serde_json::Value;
use strowger_api::{Action, Event};

/// A pending transfer or consultation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    call: String,
    /// A consultation completes when the consulted party answers.
    is_consultation: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferResult {
    /// The target answered, or the call entered a queue.
    Completed,
    /// Failed, with the reason in English.
    Failed(&'static str),
}

impl Transfer {
    /// The transfer that a command starts or completes, if any.
    pub fn from_action(action: &Action) -> Option<Self> {
        let (call, is_consultation) = match action {
            Action::CallTransfer { call, consult, .. } => (call.clone(), *consult),
            Action::CallComplete { call } => (call.clone(), false),
            _ => return None,
        };
        Some(Self { call, is_consultation })
    }

    /// True if `action` retrieves the held party, which cancels the transfer rather than failing it.
    pub fn is_cancelled_by(&self, action: &Action) -> bool {
        matches!(action, Action::CallReconnect { call } if *call == self.call)
    }

    /// The transfer's result, if `event` reports it.
    pub fn result(&self, event: &Event) -> Option<TransferResult> {
        if !event.entity.eq_ignore_ascii_case(&self.call) {
            return None;
        }
        match event.kind.as_str() {
            "call.consulted" if self.is_consultation => Some(TransferResult::Completed),
            "call.transfer_ended" => Some(match event.fields.get("status").and_then(Value::as_u64)? {
                200 => TransferResult::Completed,
                status => TransferResult::Failed(reason(status)),
            }),
            "call.ended" => Some(TransferResult::Failed(CALL_ENDED)),
            _ => None,
        }
    }
}

pub const CALL_ENDED: &str = "the call has ended";

/// The failure reason for a transfer's SIP status.
pub fn reason(status: u64) -> &'static str {
    match status {
        486 | 600 | 603 => "busy or declined",
        408 | 480 => "not answered",
        487 => "cancelled before answer",
        404 | 484 | 604 => "no such number",
        403 => "not allowed",
        _ => "the number cannot be reached",
    }
}
