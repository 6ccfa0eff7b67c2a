//! Lists of conversations: the search, an agent's inbox, and messages that need attention.

use axum::Json;
use axum::extract::{Path, Query};
use strowger_api as api;
use strowger_api::ops::{ConversationQuery, InboxQuery, ProblemQuery};
use strowger_model::conversation::{CloseReason, ConversationRow, Medium, MessageId};
use strowger_model::ids::{CaseId, InteractionId};
use strowger_service::crm::customers::page_limit;
use strowger_service::error::ApiError;
use strowger_service::reader::Reader;
use strowger_service::search::{self, Field};

use crate::api::call::cdrs::parse_range;

const STATES: [&str; 12] = [
    "open", "closed", "all", "deferred", "waiting", "assigned", "offered", "active", "pending", "snoozed", "unparked",
    "spam",
];

fn has_state(row: &ConversationRow, state: &str) -> bool {
    match state {
        "open" | "all" => true,
        "unparked" => !row.is_parked(),
        "spam" => matches!(row.closed(), Some((_, CloseReason::Spam))),
        _ => state == row.state(),
    }
}

fn matches_filter(query: &ConversationQuery, row: &ConversationRow) -> bool {
    query.state.as_deref().is_none_or(|state| has_state(row, state))
        && query.owner.as_deref().is_none_or(|id| row.owner_id().is_some_and(|linked| linked.as_str() == id))
        && query.label.as_ref().is_none_or(|label| row.labels.contains(label))
        && query.channel.as_deref().is_none_or(|name| name == row.medium().as_str())
        && query.account.as_deref().is_none_or(|name| name == row.account.as_str())
        && query.queue.as_deref().is_none_or(|name| row.attribution().has_queue(name))
        && query
            .agent
            .as_deref()
            .is_none_or(|id| row.attribution().agents().chain(row.assignee()).any(|agent| agent.as_str() == id))
        && query.customer.as_deref().is_none_or(|id| row.customer.as_ref().is_some_and(|linked| linked.as_str() == id))
        && query.case.as_deref().is_none_or(|id| row.case.is_some_and(|linked| id.parse() == Ok(linked)))
        && query.address.as_deref().is_none_or(|address| address.eq_ignore_ascii_case(&row.party.address))
}

fn index_query(reader: &Reader, query: &ConversationQuery) -> search::Query {
    let case = query.case.as_deref().and_then(|id| id.parse::<CaseId>().ok());
    let attributes = [
        (Field::Channel, query.channel.clone()),
        (Field::Account, query.account.clone()),
        (Field::Label, query.label.clone()),
        (Field::Queue, query.queue.clone()),
        (Field::Agent, query.agent.clone()),
        (Field::Case, case.map(|id| id.to_string())),
        (Field::Address, query.address.as_deref().map(str::to_ascii_lowercase)),
    ];
    let customer = query.customer.as_deref().map(|id| reader.customer_query(&id.into()));
    search::Query::all(attributes.into_iter().map(|(field, value)| search::Query::filter(field, value)).chain(customer))
}

/// Validates the filter, and returns the pagination cursor: the page holds only conversations with a lower id.
fn check_filter(query: &ConversationQuery) -> Result<InteractionId, ApiError> {
    let channels = Medium::ALL.map(Medium::as_str);
    for (name, value, valid) in
        [("state", &query.state, STATES.as_slice()), ("channel", &query.channel, channels.as_slice())]
    {
        if let Some(value) = value.as_deref().filter(|value| !valid.contains(value)) {
            return Err(ApiError::invalid_choice(format!("invalid {name} \"{value}\""), valid));
        }
    }
    let before = query.before.as_deref().map_or(Ok(InteractionId(u64::MAX)), str::parse::<InteractionId>);
    before.map_err(|error| ApiError::bad_request(error.to_string(), "pass the last id of the previous page"))
}

pub async fn list(
    reader: Reader,
    Query(mut filter): Query<ConversationQuery>,
) -> Result<Json<Vec<api::Conversation>>, ApiError> {
    let (before, limit) = (check_filter(&filter)?, page_limit(filter.limit));
    let period = parse_range(filter.from.as_deref(), filter.to.as_deref(), &reader.zone())?;
    if filter.address.is_some() && !reader.mask.shows_numbers()
        || (filter.customer.is_some() || filter.related.is_some() || filter.label.is_some())
            && reader.mask.redacts_content()
    {
        return Err(reader.forbid("may not search by a masked field"));
    }
    filter.customer = filter.customer.map(|id| reader.follow_merges(&id).to_string());
    filter.label = filter.label.map(|label| label.trim().to_lowercase());
    let pickable = (filter.pickable == Some(true)).then(|| reader.pickable_conversations());
    let shows_offers = matches!(filter.state.as_deref(), None | Some("open" | "offered" | "active"));
    reader.report_list_poll(filter.agent.as_deref().filter(|_| shows_offers)).await;
    let with_closed = matches!(filter.state.as_deref(), Some("closed" | "all" | "spam"));
    let reader =
        match filter.customer.is_some() || filter.address.is_some() || filter.related.is_some() || pickable.is_some() {
            true => reader.with_queue_history(),
            false => reader,
        };
    let related = filter.related.as_deref().map(|id| reader.find::<ConversationRow>(id)).transpose()?;
    let found = reader.blocking(move |reader| {
        let party = related.as_ref().map(|row| party_query(reader, row));
        let closed = with_closed.then(|| search::Query::all(party.into_iter().chain([index_query(reader, &filter)])));
        reader.conversations(before, limit, period, closed, |row| {
            matches_filter(&filter, row)
                && pickable.as_ref().is_none_or(|ids| ids.contains(&row.id))
                && related.as_ref().is_none_or(|other| is_related(row, other))
        })
    });
    let found = found.await??;
    let ids: Vec<&str> = found.iter().map(|conversation| conversation.id.as_str()).collect();
    reader.audit_history(&ids).await?;
    Ok(Json(found))
}

fn party_query(reader: &Reader, row: &ConversationRow) -> search::Query {
    let address = search::Query::filter(Field::Address, Some(row.party.address.to_ascii_lowercase()));
    let customer = row.customer.iter().map(|id| reader.customer_query(id));
    search::Query::any(customer.chain([address]))
}

/// Whether `row` is another conversation with the same party as `anchor`. Customer ids take precedence, since two
/// customers may share an address. Addresses other than e-mail addresses and phone numbers match only within one
/// account, since a messenger's user ids are unique only there.
fn is_related(row: &ConversationRow, anchor: &ConversationRow) -> bool {
    let address = &anchor.party.address;
    let is_same_party = match (&row.customer, &anchor.customer) {
        (Some(id), Some(other)) => id == other,
        _ => {
            !address.is_empty()
                && address.eq_ignore_ascii_case(&row.party.address)
                && (row.account == anchor.account || address.contains(['@', '+']))
        }
    };
    is_same_party && row.id != anchor.id && (row.client.is_none() || row.client == anchor.client)
}

pub async fn inbox(
    reader: Reader,
    Path(id): Path<String>,
    Query(poll): Query<InboxQuery>,
) -> Result<Json<api::AgentInbox>, ApiError> {
    reader.follow_inbox(id.into(), poll.after).await.map(Json)
}

pub async fn problems(
    reader: Reader,
    Query(query): Query<ProblemQuery>,
) -> Result<Json<Vec<api::MessageProblem>>, ApiError> {
    let after = query.after.as_deref().map(|id| {
        MessageId::parse(id).ok_or_else(|| {
            let next = "pass the last entry of the previous page, as INTERACTION.SEQ";
            ApiError::bad_request(format!("invalid message ID \"{id}\""), next)
        })
    });
    let after = after.transpose()?;
    let found = reader.blocking(move |reader| {
        let found = reader.undelivered_messages(after).filter_map(|message| {
            let conversation = reader.conversation(&reader.row(message.id.conversation)?);
            Some(api::MessageProblem {
                interaction: conversation.id,
                seq: message.id.seq,
                at: message.at.into(),
                account: conversation.account,
                address: conversation.address,
                status: message.status.as_str().to_owned(),
                error: message.error,
            })
        });
        found.take(page_limit(query.limit)).collect::<Vec<_>>()
    });
    Ok(Json(found.await?))
}
