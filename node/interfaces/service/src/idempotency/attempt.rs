//! One run of a handler under an idempotency key. Outside such a run, these functions are no-ops.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use strowger_model::command::{Action, Command, CrmChange, ImportBatch, Reply, TaskChange};
use strowger_model::conversation::ConversationChange;
use strowger_model::encoding::encode;
use strowger_model::encoding::names::visit_names;
use strowger_model::operations::idempotency::{IdempotencyRow, KeyedRequest, KeyedStep};

use super::RequestKey;

tokio::task_local! {
    pub(super) static ATTEMPT: Arc<Mutex<Attempt>>;
}

/// State that a handler commits with its commands, so that a retry can resume it.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    pinned: BTreeMap<String, Value>,
    pub(super) response: Option<Value>,
}

pub(super) struct Attempt {
    key: RequestKey,
    request: KeyedRequest,
    is_personal: bool,
    checkpoint: Checkpoint,
    has_new_checkpoint: bool,
    last_reply: Option<Reply>,
    /// The number of commands accepted in this run, by step name.
    counts: BTreeMap<Vec<u8>, u32>,
    /// The steps that are known to be committed.
    pub(super) steps: BTreeSet<u64>,
    /// The state machine rejected the latest command.
    pub(super) is_rejected: bool,
    /// A command timed out or found no quorum, even if the handler continued.
    pub(super) is_interrupted: bool,
    /// The log index at which another execution held the key.
    pub(super) superseded_at: Option<u64>,
}

impl Attempt {
    pub(super) fn new(key: RequestKey, request: KeyedRequest, is_personal: bool, row: Option<&IdempotencyRow>) -> Self {
        Self {
            key,
            request,
            is_personal,
            checkpoint: row.and_then(|row| key.open(row.checkpoint.as_ref())).unwrap_or_default(),
            has_new_checkpoint: false,
            last_reply: row.and_then(|row| row.steps.last()?.reply.clone()),
            counts: BTreeMap::new(),
            steps: row.into_iter().flat_map(|row| &row.steps).map(|step| step.id).collect(),
            is_rejected: false,
            is_interrupted: false,
            superseded_at: None,
        }
    }

    fn step_id(&self, name: &[u8]) -> u64 {
        let count = self.counts.get(name).copied().unwrap_or(0);
        u64::from_be_bytes(self.key.digest(&format!("step {count}"), name))
    }
}

fn with_attempt<T>(action: impl FnOnce(&mut Attempt) -> T) -> Option<T> {
    ATTEMPT.try_with(|attempt| action(&mut attempt.lock())).ok()
}

/// Returns `value`, or in a resumed request the value from the first attempt. Call it before the first commit, for a
/// generated secret or any other choice that a retry would make differently.
pub fn pinned<T: Serialize + DeserializeOwned>(name: &str, value: T) -> T {
    let first = with_attempt(|attempt| {
        attempt.has_new_checkpoint = true;
        let entry = attempt.checkpoint.pinned.entry(name.to_owned());
        serde_json::from_value::<T>(entry.or_insert_with(|| json!(value)).clone()).ok()
    });
    first.flatten().unwrap_or(value)
}

/// Stores this response with the next command, for a retry to return. A handler needs this if it cannot run again after
/// its own change, for example because it looks up the object that it deletes. If the command starts a call, the field
/// `call` is filled in.
pub fn prepare_response(response: &impl Serialize) {
    with_attempt(|attempt| {
        if attempt.last_reply.is_none() {
            attempt.checkpoint.response = Some(json!(response));
            attempt.has_new_checkpoint = true;
        }
    });
}

/// In a resumed request, the reply to the last command that it had committed.
pub fn committed_reply() -> Option<Reply> {
    with_attempt(|attempt| attempt.last_reply.clone()).flatten()
}

/// Carries the current attempt into another task.
pub(crate) fn inherit<T>(work: impl Future<Output = T>) -> impl Future<Output = T> {
    let attempt = ATTEMPT.try_with(Arc::clone).ok();
    async move {
        match attempt {
            Some(attempt) => ATTEMPT.scope(attempt, work).await,
            None => work.await,
        }
    }
}

/// The idempotency step to attach to a command; `None` if there is no key or the command is not journalled.
pub(crate) fn step_for(command: &Command) -> Option<Box<KeyedStep>> {
    with_attempt(|attempt| {
        let id = attempt.step_id(&step_name(command)?);
        let checkpoint = attempt.has_new_checkpoint.then(|| attempt.key.seal(&attempt.checkpoint, attempt.is_personal));
        Some(Box::new(KeyedStep { request: attempt.request, id, checkpoint: checkpoint.flatten() }))
    })
    .flatten()
}

/// Records a command's reply, or that it got none.
pub(crate) fn record_reply(command: &Command, reply: Option<&Reply>) {
    with_attempt(|attempt| {
        attempt.is_rejected = matches!(reply, Some(Reply::Refused(_)));
        match (reply, step_name(command)) {
            (_, None) | (Some(Reply::Refused(_) | Reply::More), _) => {}
            (None, _) => attempt.is_interrupted = true,
            (Some(Reply::KeyTaken { index }), _) => attempt.superseded_at = Some(*index),
            (Some(_), Some(name)) => {
                let id = attempt.step_id(&name);
                attempt.steps.insert(id);
                *attempt.counts.entry(name).or_default() += 1;
                attempt.has_new_checkpoint = false;
            }
        }
    });
}

/// The name that identifies a command in the journal. Commands with the same name are matched in order. The encoded
/// command cannot serve as the name, since it contains times, versions and nonces. If a retry may skip completed items,
/// the name includes the item.
///
/// `None` for a command that is not journalled, because every attempt must run it.
fn step_name(command: &Command) -> Option<Vec<u8>> {
    let rows = |batch: &ImportBatch| encode(&(batch.offset, batch.count));
    let mut name = match command {
        Command::Tick => return None,
        Command::Conversation { change, .. } => match &**change {
            ConversationChange::ReserveUpload(_) | ConversationChange::AbortUpload(_) => {
                return None;
            }
            ConversationChange::Act { id, .. } => encode(id),
            _ => Vec::new(),
        },
        Command::Crm { change: CrmChange::Import(batch), .. } => return Some(rows(batch)),
        Command::Crm { change: CrmChange::ImportWithDnc(batch, _), .. } => return Some(rows(batch)),
        Command::Act { action: Action::FollowMe { extension, .. }, .. } => encode(extension),
        // All actions share one name, since a retry may choose a different action if the call's state has changed.
        Command::Act { .. } => return Some(b"Act".to_vec()),
        Command::Jobs(..)
        | Command::DeadLetters(_)
        | Command::Crm {
            change: CrmChange::Task(TaskChange::OptOut { .. } | TaskChange::ClientOptOut { .. }), ..
        } => blake3::hash(&encode(command)).as_bytes().to_vec(),
        _ => Vec::new(),
    };
    visit_names(command, &mut |part| {
        let is_operation = matches!(part.owner, "Command" | "ConversationAction") || part.owner.ends_with("Change");
        if is_operation && part.field.is_none() {
            name.extend(part.variant.unwrap_or_default().bytes());
        }
    });
    Some(name)
}
