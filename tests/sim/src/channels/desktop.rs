//! Agent and supervisor actions on conversations, based on one node's rows, which may be stale.

use strowger_model::command::{self, Command};
use strowger_model::conversation::{
    Attachment, AttachmentRow, ConversationAction as Action, ConversationChange as Change, ConversationRow, Medium,
    MessageContent, MessageSender, OutboundMessage, read,
};
use strowger_model::encoding::decode_row;
use strowger_model::ids::BlobId;
use strowger_model::ports::{RowsRead, Table};
use strowger_state::State;

use super::providers::{CC_ADDRESS, party};
use crate::customers::site;
use crate::operators::act;
use crate::world::World;

/// Chooses the next action. After the faults stop, agents only drain their inboxes.
pub(super) fn choose(world: &mut World, node: u64, state: &State) -> Option<Command> {
    let away = state.agents.values().find(|row| row.signed_in && row.inbox.away);
    if let Some(row) = away.filter(|_| world.rng.chance_per_mille(300)) {
        return act(command::Action::Ready { agent: row.id.clone() });
    }
    let change = match world.rng.range(0, 99) {
        0..4 if !world.is_settling => retry_failed_message(world, node),
        4..10 if !world.is_settling => Some(notify_customer(world)),
        10..40 if state.conversations.values().any(is_dormant) => wake_dormant(world, state),
        _ => {
            let open = state.conversations.values();
            let assigned: Vec<_> = open.filter(|row| row.assignee().is_some()).collect();
            let row = *world.rng.pick(&assigned)?;
            handle(world, node, state, row)
        }
    };
    change.map(super::command)
}

fn handle(world: &mut World, node: u64, state: &State, row: &ConversationRow) -> Option<Change> {
    let agent = row.assignee()?.clone();
    let text = world.providers.unique_text(site::customer_in(&row.subject)?);
    let draw = if world.is_settling { 99 } else { world.rng.range(0, 99) };
    let action = match draw {
        0..10 if !row.is_active() => Action::Decline,
        _ if !row.is_active() => Action::Accept,
        0..5 => Action::ToQueue("all".into()),
        5..25 => Action::Draft(MessageContent::text(text)),
        // Some uploads still use the inline format at level 3, as one would that was in progress when the level was
        // raised.
        25..34 if state.has_level(3) => return upload_file(world, node, row, &text),
        25..35 => return Some(upload_inline(row, text)),
        35..55 if state.has_level(3) && !row.is_live_chat() => hand_off(world, state, row)?,
        // Some are closed unanswered: the DNC list may refuse every reply.
        _ if row.awaiting_reply_since().is_some() && world.rng.chance_per_mille(900) => Action::Send {
            sender: MessageSender::Agent(agent.to_string()),
            content: reply(world, state, row, &text),
            dedup: Some(text),
        },
        _ => Action::Close { outcome: Some((*world.rng.pick(&site::OUTCOMES)?).to_owned()), note: text },
    };
    Some(Change::Act { id: row.id, agent: Some(agent), action })
}

/// Some e-mail replies have a quotation and a Cc recipient.
fn reply(world: &mut World, state: &State, row: &ConversationRow, text: &str) -> MessageContent {
    let mut content = MessageContent::text(text);
    if state.has_level(3) && row.medium() == Medium::Email && world.rng.chance_per_mille(500) {
        (content.envelope.cc, content.envelope.is_quoting) = (vec![CC_ADDRESS.to_owned()], true);
    }
    content
}

/// Parks, assigns or merges a conversation.
fn hand_off(world: &mut World, state: &State, row: &ConversationRow) -> Option<Action> {
    let duplicate = state
        .conversations
        .values()
        .find(|other| other.id != row.id && other.account == row.account && other.subject == row.subject);
    if let Some(other) = duplicate.filter(|_| row.medium() == Medium::Email) {
        return Some(Action::Merge(other.id));
    }
    let agents: Vec<_> = state.agents.values().collect();
    Some(match world.rng.range(0, 2) {
        0 => Action::Pending,
        1 => Action::Snooze(state.meta.now.plus(world.rng.range(1, 5_000))),
        _ => Action::Assign(world.rng.pick(&agents)?.id.clone()),
    })
}

/// True if a conversation waits on a timeout that may expire after the run ends. Even a short snooze can do so after a
/// clock step.
fn is_dormant(row: &ConversationRow) -> bool {
    matches!(row.state(), "pending" | "snoozed" | "assigned")
}

fn wake_dormant(world: &mut World, state: &State) -> Option<Change> {
    let dormant: Vec<_> = state.conversations.values().filter(|row| is_dormant(row)).collect();
    let row = *world.rng.pick(&dormant)?;
    let action = match row.is_parked() {
        true => Action::Resume,
        false => Action::ToQueue(row.queue.clone()),
    };
    Some(Change::Act { id: row.id, agent: None, action })
}

/// The next step of a file upload. If the node's rows are stale, this may complete or abort an upload that has already
/// ended.
fn upload_file(world: &mut World, node: u64, row: &ConversationRow, text: &str) -> Option<Change> {
    let stored = world.nodes.get(&node)?.disk.scan(Table::Attachment, &[], None, usize::MAX);
    let reserved =
        stored.iter().filter_map(|(_, row)| decode_row::<AttachmentRow>(row)).find(AttachmentRow::is_reserved);
    Some(match reserved {
        None => Change::ReserveUpload(20 << 20),
        Some(reserved) if world.rng.chance_per_mille(200) => Change::AbortUpload(reserved.file.id),
        Some(reserved) => Change::CompleteUpload {
            file: Attachment { name: format!("{text}.pdf"), ..reserved.file },
            conversation: Some(row.id),
            hash: BlobId([7; 32]),
        },
    })
}

fn upload_inline(row: &ConversationRow, text: String) -> Change {
    Change::Upload {
        file: Attachment { name: format!("{text}.txt"), bytes: text.len() as u64, ..Attachment::default() },
        conversation: Some(row.id),
        offset: 0,
        bytes: text.into_bytes(),
    }
}

fn retry_failed_message(world: &mut World, node: u64) -> Option<Change> {
    let problems = read::problems(&world.nodes.get(&node)?.disk, None, usize::MAX);
    let id = world.rng.pick(&problems)?;
    Some(Change::Act { id: id.conversation, agent: None, action: Action::Retry(id.seq) })
}

fn notify_customer(world: &mut World) -> Change {
    let customer = world.any_customer();
    Change::Start(OutboundMessage {
        account: super::account(Medium::Sms),
        to: party(customer, Medium::Sms),
        subject: format!("{} {}", site::SUBJECT, site::id(customer)),
        content: MessageContent::text(world.providers.unique_text(customer)),
        ..OutboundMessage::default()
    })
}
