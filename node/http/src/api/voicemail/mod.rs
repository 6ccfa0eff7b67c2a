//! Mailboxes: their messages, and the sound of these.
//!
//! The messages of an extension are for the agent who works there, and for administrators. Those of a queue
//! are for its supervisors.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use axum::http::HeaderMap;
use axum::response::Response;
use strowger_api as api;
use strowger_api::ops::PlayAt;
use strowger_core::ids::{MailboxName, RecordingId};
use strowger_core::security::access::Role;
use strowger_core::site::MailboxOwner;
use strowger_core::state::State as Centre;
use strowger_core::state::command::{Command, MessageChange};
use strowger_core::time::TimeMs;
use strowger_core::voicemail::mailbox::MessageRow;
use strowger_service::commit::commit;
use strowger_service::error::{Body, Refused};
use strowger_service::security::access_scope::{ANONYMOUS, AccessScope, Thing};
use strowger_service::security::principal::Bearer;
use strowger_service::{NodeContext, tenant};

use super::recording;
use crate::limits;

routes! {
    mailbox_list => list,
    mailbox_show => show,
    mailbox_export => sound,
    mailbox_play => play,
    mailbox_forward => forward,
    mailbox_delete => remove,
}

type Shared = State<Arc<NodeContext>>;

/// True if the bearer may hear the messages of this extension or queue.
fn may_hear(centre: &Centre, bearer: &Bearer, owner: &MailboxOwner) -> bool {
    match owner {
        _ if bearer.role == Role::Admin => true,
        MailboxOwner::Queue(queue) => bearer.scope.sees(centre, Thing::Queue(queue.as_str())),
        MailboxOwner::Extension(extension) => {
            let is_agent = matches!(bearer.scope, AccessScope::Agent(..));
            is_agent
                && bearer
                    .scope
                    .sees(centre, Thing::Extension(extension.as_str()))
        }
    }
}

pub async fn list(State(context): Shared) -> Result<Json<Vec<api::Mailbox>>, Refused> {
    let bearer = Bearer::present()?;
    let (_, lost) = context.gauges.lost_sounds();
    let centre = context.state.read();
    let Some(tenant) = tenant(&centre) else {
        return Ok(Json(Vec::new()));
    };
    let site = centre.site(&tenant);
    let all = site.into_iter().flat_map(|site| &site.mailboxes.all);
    let all = all.filter(|(_, spec)| may_hear(&centre, &bearer, &spec.owner));
    let shown = all.map(|(name, spec)| {
        let key = (tenant.clone(), name.clone());
        let counts = centre.message_counts(&key);
        let silent = centre.messages_in(&key);
        let silent = silent.filter(|row| has_lost_sound(row, &lost));
        let count = |messages: usize| u64::try_from(messages).unwrap_or(u64::MAX);
        let of = match &spec.owner {
            MailboxOwner::Extension(_) => "extension",
            MailboxOwner::Queue(_) => "queue",
        };
        api::Mailbox {
            name: name.to_string(),
            of: of.to_owned(),
            new: count(counts.new),
            heard: count(counts.heard),
            lost: count(silent.count()),
            greeting: centre.own_greeting(&key).map(|row| row.id.to_string()),
        }
    });
    Ok(Json(shown.collect()))
}

pub async fn show(
    State(context): Shared,
    Path(name): Path<String>,
) -> Result<Json<Vec<api::Message>>, Refused> {
    let bearer = Bearer::present()?;
    let (_, lost) = context.gauges.lost_sounds();
    let centre = context.state.read();
    let key = tenant(&centre).map(|tenant| (tenant, MailboxName::from(name.as_str())));
    let key = key.filter(|key| {
        let spec = centre.mailbox_spec(key);
        spec.is_some_and(|spec| may_hear(&centre, &bearer, &spec.owner))
    });
    let Some(key) = key else {
        let site = tenant(&centre).and_then(|tenant| centre.site(&tenant));
        let all = site.into_iter().flat_map(|site| &site.mailboxes.all);
        let own = all.filter(|(_, spec)| may_hear(&centre, &bearer, &spec.owner));
        let own: Vec<&str> = own.map(|(name, _)| name.as_str()).collect();
        return Err(Refused::unknown("mailbox", &name, own.into_iter()));
    };
    let all = centre.messages_in(&key);
    let all = all.map(|row| {
        let mut message = shown(row, has_lost_sound(row, &lost));
        if row.from.hidden && bearer.scope.hides_withheld() {
            ANONYMOUS.clone_into(&mut message.from);
        }
        message
    });
    Ok(Json(all.collect()))
}

/// True if no node of the exchange has the sound of a message any more: somebody has tried to hear it, or this node has
/// found it out and named it among the `lost` ones.
pub(super) fn has_lost_sound(row: &MessageRow, lost: &BTreeSet<RecordingId>) -> bool {
    row.is_lost || lost.contains(&row.id)
}

fn shown(row: &MessageRow, lost: bool) -> api::Message {
    api::Message {
        id: row.id.to_string(),
        mailbox: row.mailbox.to_string(),
        from: row.from.number.clone(),
        to: row.to.clone(),
        customer: row.customer.as_ref().map(ToString::to_string),
        call: row.call.to_string(),
        left_at: row.left_at.rfc3339(),
        length_ms: row.length_ms(),
        heard_at: row.heard_at.map(TimeMs::rfc3339),
        lost,
    }
}

/// The row of a message that the bearer may hear, or of a greeting.
fn find(context: &NodeContext, id: &str) -> Result<MessageRow, Refused> {
    let bearer = Bearer::present()?;
    let message: Option<RecordingId> = id.parse().ok();
    let centre = context.state.read();
    let row = message.and_then(|message| centre.message_or_greeting(message));
    let row = row.filter(|row| {
        let spec = centre.mailbox_spec(&(row.tenant.clone(), row.mailbox.clone()));
        spec.is_some_and(|spec| may_hear(&centre, &bearer, &spec.owner))
    });
    row.cloned()
        .ok_or_else(|| Refused::not_found(format!("voicemail {id}")))
}

async fn change(
    context: &NodeContext,
    row: MessageRow,
    change: MessageChange,
) -> Result<Json<serde_json::Value>, Refused> {
    let command = Command::Message {
        tenant: row.tenant,
        message: row.id,
        change,
    };
    commit(context, &command, limits::COMMIT_DEADLINE).await?;
    Ok(Json(serde_json::json!({ "id": row.id.to_string() })))
}

pub async fn sound(
    State(context): Shared,
    Path(id): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Refused> {
    let row = find(&context, &id)?;
    let sound = recording::hear_message(&context, row.id, &headers).await?;
    if row.is_message() && row.heard_at.is_none() {
        let _row = change(&context, row, MessageChange::Heard).await?;
    }
    Ok(sound)
}

pub async fn play(
    State(context): Shared,
    Path(id): Path<String>,
    Body(wish): Body<PlayAt>,
) -> Result<Json<serde_json::Value>, Refused> {
    let row = find(&context, &id)?;
    let bearer = Bearer::present()?;
    // Agents ring their own phones only.
    let is_agent = matches!(bearer.scope, AccessScope::Agent(..));
    let at = Thing::Extension(&wish.at);
    if is_agent && !bearer.scope.sees(&context.state.read(), at) {
        return Err(Refused::not_found(format!("extension {}", wish.at)));
    }
    recording::play_at(&context, row.tenant, row.id, wish.at).await
}

pub async fn forward(
    State(context): Shared,
    Path(id): Path<String>,
    Body(wish): Body<api::ForwardMessage>,
) -> Result<Json<serde_json::Value>, Refused> {
    let row = find(&context, &id)?;
    let to = MailboxName::from(wish.to);
    change(&context, row, MessageChange::PassOn(to)).await
}

pub async fn remove(
    State(context): Shared,
    Path(id): Path<String>,
) -> Result<Json<serde_json::Value>, Refused> {
    let row = find(&context, &id)?;
    change(&context, row, MessageChange::Remove).await
}
