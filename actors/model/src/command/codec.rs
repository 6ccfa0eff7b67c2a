//! The encoding of commands and replies in the Raft log.

use serde::Serialize;

use crate::command::{Command, Reply, TaskReply};
use crate::encoding::{encode_positional, encode_row};
use crate::pbx::registration::{Binding, Register};
use crate::ports::time::ClockStep;
use crate::time::TimeMs;

/// The most frequent command and its reply, which are written without the names of their fields. They have a type of
/// their own, so that this writer is not compiled for all other commands and replies too.
#[derive(Serialize)]
enum Frequent<'a> {
    Register(&'a Register),
    Registered { now: TimeMs, bindings: &'a [Binding] },
}

pub fn encode_command(command: &Command) -> Vec<u8> {
    match command {
        Command::Register(register)
            if register.contacts.iter().all(|one| one.token.is_none() && one.user_agent.is_none()) =>
        {
            encode_positional(&Frequent::Register(register))
        }
        _ => encode_row(command),
    }
}

pub fn encode_step(step: ClockStep) -> Vec<u8> {
    encode_command(&Command::ClockStep(step))
}

/// Decodes a command; `None` when this version does not know it.
pub fn decode_command(bytes: &[u8]) -> Option<Command> {
    crate::encoding::decode(bytes).ok()
}

/// The names of commands with which a node reports what happened at its own phones and calls, and what it has
/// of their sound.
const OWN_AFFAIRS: [&[u8]; 5] = [
    b"\x81\xabCallArrived",
    b"\x81\xacCallObserved",
    b"\x81\xa8Register",
    b"\x81\xadRecordingKeys",
    b"\x81\xafRecordingCopies",
];

/// True for a command that usually only the node which proposed it has to act on. If it frees an
/// agent for a caller of another node, that node learns of it some milliseconds later.
pub fn is_proposer_local(command: &[u8]) -> bool {
    OWN_AFFAIRS.iter().any(|name| command.starts_with(name))
}

/// The name of [`Command::Raise`], with which its bytes begin: other commands are not decoded twice.
const RAISE: &[u8] = b"\x81\xa5Raise";

/// The feature level a command would put in force.
pub fn raised_to(command: &[u8]) -> Option<u32> {
    if !command.starts_with(RAISE) {
        return None;
    }
    let Some(Command::Raise { level }) = decode_command(command) else {
        return None;
    };
    Some(level)
}

pub fn encode_reply(reply: &Reply) -> Vec<u8> {
    match reply {
        &Reply::Registered { now, ref bindings }
            if bindings.iter().all(|one| one.token.is_none() && one.user_agent.is_none()) =>
        {
            encode_positional(&Frequent::Registered { now, bindings })
        }
        _ => encode_row(reply),
    }
}

pub fn decode_reply(bytes: &[u8]) -> Option<Reply> {
    crate::encoding::decode(bytes).ok()
}

/// The id or version of the thing that a command has made.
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
        Reply::Task(TaskReply::Made { task, .. } | TaskReply::Begun { task, .. }) => task.to_string(),
        _ => String::new(),
    }
}
