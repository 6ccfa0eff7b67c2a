//! Picking, labels, mentions, drafts of new messages, and the results of summary jobs. Their texts name the customer,
//! so that the erasure check covers them.

use strowger_model::command::Command;
use strowger_model::conversation::{
    ComposeDraft, ConversationAction as Action, ConversationChange as Change, Medium, MessageContent, MessageSender,
    read,
};
use strowger_model::encoding::decode_row;
use strowger_model::ids::InteractionId;
use strowger_model::operations::job::{JobKind, JobRow};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::quality::Contact;
use strowger_model::site::{Site, SummarySpec};
use strowger_model::transcript::summary::SummaryChange;
use strowger_state::State;

use crate::customers::site::customer_in;
use crate::world::World;

const ENDPOINT: &str = "llm";

pub(super) fn extend(site: &mut Site) {
    let queues = site.queues.keys().cloned().collect();
    site.summaries.insert(ENDPOINT.to_owned(), SummarySpec { queues, ..SummarySpec::default() });
    site.queues.values_mut().for_each(|queue| queue.allow_picking = true);
}

pub(super) fn choose(world: &mut World, node: u64, state: &State) -> Option<Command> {
    let (open, agents) = (Vec::from_iter(state.conversations.values()), Vec::from_iter(state.agents.values()));
    let draw = world.rng.range(0, 9);
    if draw >= 6 {
        return summarise(world, node);
    }
    let (row, agent) = (*world.rng.pick(&open)?, world.rng.pick(&agents)?.id.clone());
    let text = world.providers.unique_text(customer_in(&row.subject)?);
    let act = |agent, action| Change::Act { id: row.id, agent, action };
    Some(super::command(match draw {
        0 | 1 => act(Some(agent), Action::Pick),
        2 => act(None, Action::Label { add: vec![agent.to_string()], remove: Vec::new() }),
        3 => {
            let content = MessageContent { mentions: vec![agent], ..MessageContent::text(&text) };
            act(None, Action::Send { sender: MessageSender::Note("supervisor".to_owned()), content, dedup: Some(text) })
        }
        4 => Change::DismissNotice(agent, row.id),
        _ => {
            let (account, customer) = (super::account(Medium::Email), Some(row.customer.clone()?));
            Change::SaveComposeDraft(
                agent,
                Box::new(ComposeDraft { account, customer, text, ..ComposeDraft::default() }),
            )
        }
    }))
}

/// The node's rows may be stale, so the result may be a repeat, or follow an erasure.
fn summarise(world: &mut World, node: u64) -> Option<Command> {
    let disk = &world.nodes.get(&node)?.disk;
    let jobs =
        disk.scan(Table::Job, &[], None, usize::MAX).into_iter().filter_map(|(_, row)| decode_row::<JobRow>(&row));
    let mut summaries = jobs.filter(|row| row.queue.kind == JobKind::Summary);
    let id: InteractionId = summaries.find_map(|row| row.status.job.entity.parse().ok())?;
    let text = world.providers.unique_text(customer_in(&read::conversation(disk, id)?.subject)?);
    let change =
        SummaryChange::Generated { endpoint: ENDPOINT.to_owned(), model: "sim".to_owned(), text, outcome: None };
    Some(Command::Summary(Contact::Conversation(id), change))
}
