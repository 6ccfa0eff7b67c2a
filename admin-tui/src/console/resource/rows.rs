//! Maps a row of any view to its API list and JSON, so that built-in views can offer generic actions too.

use serde_json::{Value, json};

use super::catalogue::{self, Entry};
use crate::console::model::Model;
use crate::console::target::{Target, TargetKind};

/// Returns the API list that a row belongs to, and the row's JSON. If the row is not loaded, the JSON contains only its
/// ID.
pub fn resolve(model: &Model, target: &Target) -> Option<(&'static Entry, Value)> {
    let id = target.id.as_str();
    let (title, row) = match target.kind {
        TargetKind::Resource => {
            let listing = model.resources.stack.last()?;
            return Some((listing.entry, listing.row(id)?.clone()));
        }
        TargetKind::Agent => ("Agents", json!(model.agent(id))),
        TargetKind::Queue => ("Queues", json!(model.queue(id))),
        TargetKind::Call => ("Calls", json!(model.call(id))),
        TargetKind::Cdr => ("Call history", json!(model.cdr(id))),
        TargetKind::Abandoned => ("Abandoned", json!(model.abandoned.iter().find(|caller| caller.id == id))),
        TargetKind::Callback => ("Callbacks", json!(model.callbacks.iter().find(|callback| callback.id == id))),
        TargetKind::Mailbox => ("Voicemail", json!(model.mailboxes.iter().find(|mailbox| mailbox.name == id))),
        TargetKind::Message => ("Voicemail messages", json!(model.messages.iter().find(|message| message.id == id))),
        TargetKind::Conversation => {
            ("Conversations", json!(model.conversations.iter().find(|conversation| conversation.id == id)))
        }
        TargetKind::Phone => {
            let phone = model
                .phones
                .iter()
                .find(|registration| format!("{} {}", registration.extension, registration.contact) == id)?;
            ("Phones", json!(phone))
        }
        TargetKind::Node => ("Nodes", json!(model.nodes.iter().find(|node| node.id == id))),
        TargetKind::Trunk => ("Trunks", json!(model.trunks.iter().find(|trunk| trunk.name == id))),
        TargetKind::Hours => ("Business hours", json!(model.hours.iter().find(|hours| hours.name == id))),
        TargetKind::Customer => ("Customer list", json!(model.customer(id))),
        TargetKind::Review => ("Reviews", json!(model.reviews.iter().find(|summary| summary.id == id))),
        TargetKind::Case => ("Cases", json!(model.find_case(id))),
        TargetKind::Campaign => ("Campaigns", json!(model.campaign(id))),
        TargetKind::LeadList => ("Lead lists", json!(model.lead_list(id)?)),
        TargetKind::Task => ("Tasks", json!(model.find_task(id))),
        TargetKind::Segment => {
            ("Segment list", json!(model.funnel.segments.segments.iter().find(|segment| segment.name == id)))
        }
        _ => return None,
    };
    let list = catalogue::list(title)?;
    let key = list.key().first()?.as_str();
    Some((list, if row.is_null() { json!({ key: id }) } else { row }))
}

/// The kind of built-in detail page that a field with this name links to.
pub fn linked_kind(field: &str) -> Option<TargetKind> {
    Some(match field {
        "agent" => TargetKind::Agent,
        "queue" => TargetKind::Queue,
        "call" => TargetKind::Cdr,
        "customer" => TargetKind::Customer,
        "case" => TargetKind::Case,
        "campaign" => TargetKind::Campaign,
        "interaction" => TargetKind::Conversation,
        "review" => TargetKind::Review,
        "task" => TargetKind::Task,
        _ => return None,
    })
}
