//! The encoding of commands and replies in the Raft log.

use serde::Serialize;

use crate::command::{Command, Reply, TaskReply};
use crate::encoding::{encode_positional, encode_row};
use crate::pbx::registration::{Binding, Register};
use crate::ports::time::ClockStep;
use crate::time::TimeMs;

/// The most frequent command and its reply, which are encoded without field names. A separate type avoids compiling the
/// positional serializer for all other variants.
#[derive(Serialize)]
enum CompactMessage<'a> {
    Register(&'a Register),
    Registered { now: TimeMs, bindings: &'a [Binding] },
}

pub fn encode_command(command: &Command) -> Vec<u8> {
    match command {
        Command::Register(register)
            if register.contacts.iter().all(|request| request.token.is_none() && request.user_agent.is_none()) =>
        {
            encode_positional(&CompactMessage::Register(register))
        }
        _ => encode_row(command),
    }
}

pub fn encode_clock_step(step: ClockStep) -> Vec<u8> {
    encode_command(&Command::ClockStep(step))
}

/// Decodes a command; `None` when this version does not know it.
pub fn decode_command(bytes: &[u8]) -> Option<Command> {
    crate::encoding::decode(bytes).ok()
}

/// The encoded tags of the commands by which a node reports on its own phones, calls and recordings, and of a tick.
const PROPOSER_LOCAL_TAGS: [&[u8]; 6] = [
    b"\xa4Tick",
    b"\x81\xabCallArrived",
    b"\x81\xacCallObserved",
    b"\x81\xa8Register",
    b"\x81\xadRecordingKeys",
    b"\x81\xafRecordingCopies",
];

/// True for a command whose result usually matters only to the node that proposed it. If it changes a call of another node,
/// that node learns of it once the leader has applied it.
pub fn is_proposer_local(command: &[u8]) -> bool {
    PROPOSER_LOCAL_TAGS.iter().any(|tag| command.starts_with(tag))
}

/// The encoded tag of [`Command::RaiseLevel`]. Checking it avoids decoding every other command twice.
const RAISE_LEVEL_TAG: &[u8] = b"\x81\xa5Raise";

/// The feature level that a command would activate.
pub fn requested_level(command: &[u8]) -> Option<u32> {
    if !command.starts_with(RAISE_LEVEL_TAG) {
        return None;
    }
    let Some(Command::RaiseLevel { level }) = decode_command(command) else {
        return None;
    };
    Some(level)
}

pub fn encode_reply(reply: &Reply) -> Vec<u8> {
    match reply {
        &Reply::Registered { now, ref bindings }
            if bindings.iter().all(|binding| binding.token.is_none() && binding.user_agent.is_none()) =>
        {
            encode_positional(&CompactMessage::Registered { now, bindings })
        }
        _ => encode_row(reply),
    }
}

pub fn decode_reply(bytes: &[u8]) -> Option<Reply> {
    crate::encoding::decode(bytes).ok()
}

/// The id or version of the object that a command created.
pub fn created_id(reply: &Reply) -> String {
    match reply {
        Reply::Site { version } => format!("version {version}"),
        Reply::Customer { id, .. } => id.to_string(),
        Reply::Record { id, .. } => id.to_string(),
        Reply::Case { id, .. } => id.to_string(),
        Reply::Import(import) => import.id.clone(),
        Reply::Token { token, .. } => token.to_string(),
        Reply::Conversation(reply) => reply.message.conversation.to_string(),
        Reply::Erasure { id } => id.to_string(),
        Reply::Review(id) => id.to_string(),
        Reply::Phones { added, changed } => format!("{added} added, {changed} changed"),
        Reply::Task(TaskReply::Created { task, .. } | TaskReply::Started { task, .. }) => task.to_string(),
        _ => String::new(),
    }
}
