//! Transcripts, replies, drafts and new outbound messages.

use axum::extract::{Path, Query, State};
use axum::{Extension, Json};
use strowger_api as api;
use strowger_api::ops::MessageQuery;
use strowger_core::conversation::{
    Content, ConversationAction as Action, Medium, MessageId, Outbound, Party, Sender, read,
};
use strowger_core::crm::customer::read_customer;
use strowger_core::crm::field::is_email;
use strowger_core::crm::merge::present_id;
use strowger_core::crm::{Case, Customer};
use strowger_core::ids::{AccountId, CustomerId, QueueName};
use strowger_core::limits::ATTACHMENTS;
use strowger_core::site::Site;
use strowger_platform::masking::Impersonal;
use strowger_service::commit::stored;
use strowger_service::crm::customers::{desk, filled, number_of, reading};
use strowger_service::error::{Body, Refused};
use strowger_service::security::access_scope::Thing;
use strowger_service::security::principal::Bearer;
use strowger_service::view::conversation as view;
use strowger_service::{NodeContext, conversation};

use super::{Shared, acting_agent, mask_addresses, visible, visible_case};
use crate::limits;

pub async fn list(
    State(context): Shared,
    Path(id): Path<String>,
    Query(page): Query<MessageQuery>,
) -> Result<Json<Vec<api::ConversationMessage>>, Refused> {
    let id = visible(&context, &id).await?.id;
    let mut found = conversation::messages(
        &context,
        id,
        page.after.unwrap_or(0),
        page.limit.unwrap_or(200).min(limits::PAGE_MAX),
    )
    .await?;
    if !Bearer::present()?.mask.is_open() {
        for message in &mut found {
            message.content.headers.clear();
            message.error = message.error.as_deref().map(mask_addresses);
        }
    }
    Ok(Json(found.iter().map(view::message).collect()))
}

pub async fn send(
    State(context): Shared,
    Path(id): Path<String>,
    Body(new): Body<api::NewConversationMessage>,
) -> Result<Json<api::ConversationMessage>, Refused> {
    let (id, bearer) = (visible(&context, &id).await?.id, Bearer::present()?);
    context.count_change(&bearer)?;
    let sender = if new.note {
        Sender::Note(author(&bearer))
    } else {
        Sender::Agent(author(&bearer))
    };
    let content = content(&context, new.text, new.attachments).await?;
    let action = Action::Send {
        sender,
        content,
        dedup: dedup(&bearer, new.id),
    };
    let reply = conversation::act(&context, id, acting_agent(&bearer), action).await?;
    message(&context, reply.message).await
}

/// An agent's draft is not masked, or the agent would send the masked text.
type Draft = (Option<Extension<Impersonal>>, Json<api::ConversationDraft>);

fn draft_view(bearer: &Bearer, content: Content) -> Draft {
    let attachments = content.attachments.iter().map(view::attachment).collect();
    (
        acting_agent(bearer).map(|_| Extension(Impersonal)),
        Json(api::ConversationDraft {
            text: content.text,
            attachments,
        }),
    )
}

pub async fn draft(State(context): Shared, Path(id): Path<String>) -> Result<Draft, Refused> {
    let id = visible(&context, &id).await?.id;
    let content = reading(&context, move |rows| read::draft(rows, id)).await?;
    Ok(draft_view(&Bearer::present()?, content.unwrap_or_default()))
}

pub async fn save_draft(
    State(context): Shared,
    Path(id): Path<String>,
    Body(new): Body<api::NewConversationMessage>,
) -> Result<Draft, Refused> {
    let (id, bearer) = (visible(&context, &id).await?.id, Bearer::present()?);
    context.count_change(&bearer)?;
    let content = content(&context, new.text, new.attachments).await?;
    conversation::act(
        &context,
        id,
        acting_agent(&bearer),
        Action::Draft(content.clone()),
    )
    .await?;
    Ok(draft_view(&bearer, content))
}

pub async fn start(
    State(context): Shared,
    Body(new): Body<api::NewConversation>,
) -> Result<Json<api::ConversationMessage>, Refused> {
    let (bearer, (tenant, site)) = (Bearer::present()?, desk(&context)?);
    context.count_change(&bearer)?;
    let (account, queue) = sending_account(&context, &bearer, &site, &new.account)?;
    if account.medium() == Medium::Sms && !new.attachments.is_empty() {
        return Err(Refused::bad_request(
            "an SMS cannot have attachments",
            "send a link instead",
        ));
    }
    let (case, named) = (
        visible_case(&context, new.case).await?,
        filled(new.customer),
    );
    context.permit_things(&bearer, named.iter().map(|id| ("customer", id.as_str())))?;
    let mut customer = None;
    if let Some(id) = named
        .map(CustomerId::from)
        .or_else(|| case.as_ref()?.content.customer.clone())
    {
        let missing = Refused::not_found(format!("customer {id} for {account}"));
        let found = reading(&context, move |rows| {
            read_customer(rows, &tenant, &present_id(rows, &tenant, id))
        })
        .await?;
        customer = Some(
            found
                .filter(|found| found.is_known_to(site.client_of_queue(&queue)))
                .ok_or(missing)?,
        );
    }
    let address = recipient(
        &site,
        account.medium(),
        new.to.trim(),
        (customer.as_ref(), case.as_ref()),
    );
    let address = address
        .map_err(|what| Refused::bad_request(what, "give the recipient's address in `to`"))?;
    let content = content(&context, new.text, new.attachments).await?;
    if content.is_empty() || new.subject.contains(char::is_control) {
        return Err(Refused::bad_request(
            "the message is empty, or its subject has control characters",
            "give a `text` and a one-line `subject`",
        ));
    }
    let outbound = Outbound {
        account,
        to: Party {
            address,
            ..Party::default()
        },
        subject: new.subject,
        content,
        sender: Sender::Agent(author(&bearer)),
        dedup: dedup(&bearer, new.id),
        customer: customer.map(|customer| customer.profile.id),
        case: case.map(|case| case.id),
        campaign: None,
    };
    let reply = conversation::start(&context, outbound).await?;
    message(&context, reply.message).await
}

/// The account with this id and its queue, if it can send and the queue is one of the bearer's.
fn sending_account(
    context: &NodeContext,
    bearer: &Bearer,
    site: &Site,
    name: &str,
) -> Result<(AccountId, QueueName), Refused> {
    let state = context.state.read();
    let agent = acting_agent(bearer).and_then(|id| state.agents.get(&(site.tenant.clone(), id)));
    let is_own = |queue: &QueueName| match agent {
        Some(agent) => agent
            .queues(site.agents.get(&agent.id))
            .any(|own| own == queue),
        None => bearer.scope.sees(&state, Thing::Queue(queue.as_str())),
    };
    let usable: Vec<_> = site
        .accounts
        .iter()
        .filter(|(id, spec)| id.medium().has_outbox() && is_own(&spec.queue))
        .collect();
    let found = usable.iter().find(|(id, _)| id.as_str() == name);
    let found = found.map(|(id, spec)| ((*id).clone(), spec.queue.clone()));
    found.ok_or_else(|| {
        Refused::unknown(
            "sending account",
            name,
            usable.iter().map(|(id, _)| id.as_str()),
        )
    })
}

fn recipient(
    site: &Site,
    medium: Medium,
    to: &str,
    (customer, case): (Option<&Customer>, Option<&Case>),
) -> Result<String, String> {
    let missing = || "no single address of the recipient is known".to_owned();
    match (medium, to) {
        (Medium::Sms, "") => {
            let number = case
                .and_then(|case| case.content.number)
                .or_else(|| customer?.profile.numbers.first().copied());
            number.map(|number| number.to_string()).ok_or_else(missing)
        }
        (Medium::Email, "") => {
            let mut all = customer
                .map(|customer| read::emails(&customer.profile))
                .unwrap_or_default();
            all.pop_first()
                .filter(|_| all.is_empty())
                .ok_or_else(missing)
        }
        (_, "") => Err(missing()),
        (Medium::Sms, _) => number_of(&site.numbering, to).map(|number| number.to_string()),
        (Medium::Email, _) if !is_email(&to.to_lowercase()) => {
            Err(format!("invalid e-mail address \"{to}\""))
        }
        _ => Ok(to.to_owned()),
    }
}

pub(crate) fn author(bearer: &Bearer) -> String {
    acting_agent(bearer).map_or_else(|| bearer.name.clone(), |agent| agent.to_string())
}

/// Idempotency keys are per author, so two who both count from 1 do not suppress each other.
fn dedup(bearer: &Bearer, id: Option<String>) -> Option<String> {
    filled(id).map(|id| format!("{}\n{id}", author(bearer)))
}

/// `apply` checks whose attachments they are.
async fn content(
    context: &NodeContext,
    text: String,
    ids: Vec<String>,
) -> Result<Content, Refused> {
    if ids.len() > ATTACHMENTS {
        return Err(conversation::too_large(format!(
            "{} attachments exceed the limit of {ATTACHMENTS}",
            ids.len()
        )));
    }
    let mut content = Content::text(text);
    for id in ids {
        let missing = Refused::not_found(format!("attachment {id}"));
        let found = reading(context, move |rows| {
            read::attachment(rows, id.parse().ok()?)
        })
        .await?;
        content.attachments.push(found.ok_or(missing)?.file);
    }
    Ok(content)
}

async fn message(
    context: &NodeContext,
    id: MessageId,
) -> Result<Json<api::ConversationMessage>, Refused> {
    let found = stored(context, move |rows| read::message(rows, id)).await?;
    found
        .map(|row| Json(view::message(&row)))
        .ok_or_else(|| Refused::not_found(format!("message {id}")))
}
