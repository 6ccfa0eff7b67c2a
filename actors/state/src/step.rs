//! Applying a log entry is divided into steps. A panic is attributed to one step, which is then quarantined and
//! skipped.

use std::sync::Arc;

use serde::Serialize;
use strowger_model::command::Command;
use strowger_model::deadline::Deadline;
use strowger_model::encoding::encode_row;
use strowger_model::encoding::names::visit_names;
use strowger_model::ids::{CallId, LegId, NodeId};

/// Fault injection: called after each step has changed the state, so that a test can panic there.
pub type Failpoint = Arc<dyn Fn(&Step) + Send + Sync>;

/// The step kind for the rules that run before an entry's commands.
pub const ENTRY_START: &str = "entry start";
/// The step kind that a failpoint sees once an entry's rows are written. This step cannot be skipped.
pub const ENTRY_FINISH: &str = "entry finish";
/// The step kind for hanging up a call that a quarantined step has left stuck.
pub const CALL_TEARDOWN: &str = "call teardown";

/// A command with its follow-up rules, a deadline, or a fixed part of an entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The step kind. It is built from serialised variant names, so it is the same in every build.
    pub kind: String,
    /// A fingerprint of the step's subject, which is the same for every retry of the step.
    pub subject: u64,
    /// The calls that cannot make progress while this step keeps failing.
    pub blocks: Option<BlockedCalls>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlockedCalls {
    Call(CallId),
    /// The call that this leg is billed to.
    Bill(LegId),
    /// The calls of a failed node.
    Node(NodeId),
}

impl Step {
    pub fn new(kind: &str, subject: &impl Serialize) -> Self {
        Self { kind: kind.to_owned(), subject: fingerprint(&encode_row(subject)), blocks: None }
    }

    /// The step for a command; `command` is `None` if `bytes` cannot be decoded.
    pub fn for_command(command: Option<&Command>, bytes: &[u8]) -> Self {
        let kind = format!("command {}", variant_path(&command));
        match command {
            Some(Command::CallObserved { call, .. } | Command::CallObservedLate { call, .. }) => {
                Self { blocks: Some(BlockedCalls::Call(*call)), ..Self::new("command CallObserved", call) }
            }
            Some(Command::NodeDown { node, .. }) => {
                Self { blocks: Some(BlockedCalls::Node(*node)), ..Self::new(&kind, node) }
            }
            Some(Command::CallArrived(call)) => Self::new(&kind, &(&call.from.number, &call.to)),
            Some(Command::Register(register)) => Self::new(&kind, &register.extension),
            Some(Command::HashReport { .. }) => Self::new(&kind, &()),
            Some(Command::Authored(authored)) if authored.idempotency.is_some() => Self::new(&kind, &authored.command),
            Some(_) => Self { kind, subject: fingerprint(bytes), blocks: None },
            None => Self::new("command decoding", &()),
        }
    }

    pub fn for_deadline(deadline: &Deadline) -> Self {
        let blocks = match deadline {
            Deadline::Call(call)
            | Deadline::Wait(call)
            | Deadline::Clearing(call)
            | Deadline::DurationWarning(call, _)
            | Deadline::Duration(call, _) => Some(BlockedCalls::Call(*call)),
            Deadline::BilledMinute(leg) => Some(BlockedCalls::Bill(*leg)),
            _ => None,
        };
        let kind = format!("deadline {}", variant_path(deadline));
        Self { blocks, ..Self::new(&kind, deadline) }
    }
}

/// The variant and the operation within it, such as `Act.Pause`.
fn variant_path(value: &impl Serialize) -> String {
    let mut path = Vec::new();
    visit_names(value, &mut |name| {
        let is_operation = matches!(name.owner, "Command" | "Deadline" | "Action") || name.owner.ends_with("Change");
        if is_operation && name.field.is_none() && path.len() < 2 {
            path.extend(name.variant.filter(|variant| *variant != "Given"));
        }
    });
    path.join(".")
}

fn fingerprint(bytes: &[u8]) -> u64 {
    let hash = blake3::hash(bytes);
    u64::from_be_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}
