//! How a transfer ends. The answer to its command says only that it has begun; events tell the rest.

use serde_json::Value;
use strowger_api::{Action, Event};

/// A command that passes a party on, or asks a third party first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    call: String,
    /// It is over when the third party answers the one that asks.
    asks_first: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransferResult {
    /// Somebody has answered, or the party has a place in a queue.
    Taken,
    /// It has failed, for this reason in English.
    Failed(&'static str),
}

impl Transfer {
    /// The transfer that a command begins or completes, if it does.
    pub fn from_action(action: &Action) -> Option<Self> {
        let (call, asks_first) = match action {
            Action::CallTransfer { call, consult, .. } => (call.clone(), *consult),
            Action::CallComplete { call } => (call.clone(), false),
            _ => return None,
        };
        Some(Self { call, asks_first })
    }

    /// True if this command takes the party back: then the transfer has not failed.
    pub fn is_cancelled_by(&self, action: &Action) -> bool {
        matches!(action, Action::CallReconnect { call } if *call == self.call)
    }

    /// Its end, if this event tells of it.
    pub fn result(&self, event: &Event) -> Option<TransferResult> {
        if !event.entity.eq_ignore_ascii_case(&self.call) {
            return None;
        }
        match event.kind.as_str() {
            "call.consulted" if self.asks_first => Some(TransferResult::Taken),
            "call.transfer_ended" => Some(match event.fields.get("status").and_then(Value::as_u64)? {
                200 => TransferResult::Taken,
                status => TransferResult::Failed(reason(status)),
            }),
            "call.ended" => Some(TransferResult::Failed(CALL_OVER)),
            _ => None,
        }
    }
}

pub const CALL_OVER: &str = "the call has ended";

/// The reason why a transfer has failed with this SIP status.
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
