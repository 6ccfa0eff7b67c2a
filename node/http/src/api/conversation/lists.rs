//! Lists of conversations: the search, an agent's inbox, and messages that need attention.

use std::cmp::Reverse;
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, Query, State};
use strowger_api as api;
use strowger_api::ops::{ConversationQuery, InboxQuery, ProblemQuery};
use strowger_core::conversation::{ConversationRow, Medium, Topic, read};
use strowger_core::crm::merge::present_id;
use strowger_core::ids::{AgentId, InteractionId};
use strowger_platform::fault::{Fault, code};
use strowger_service::NodeContext;
use strowger_service::crm::customers::{desk, page_limit, reading};
use strowger_service::error::Refused;
use strowger_service::security::principal::Bearer;
use tokio::time::{Instant, timeout_at};

use super::{Shared, mask_addresses, masked};

const STATES: [&str; 7] = [
    "open", "closed", "all", "deferred", "waiting", "offered", "active",
];
/// The longest long poll or search, below the request timeout.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Rows read at once.
const PAGE: usize = 256;

fn matches_filter(query: &ConversationQuery, row: &ConversationRow) -> bool {
    query
        .state
        .as_deref()
        .is_none_or(|state| ["open", "all", row.state()].contains(&state))
        && query
            .channel
            .as_deref()
            .is_none_or(|name| name == row.medium().as_str())
        && query
            .account
            .as_deref()
            .is_none_or(|name| name == row.account.as_str())
        && query
            .queue
            .as_deref()
            .is_none_or(|name| row.attribution().has_queue(name))
        && query.agent.as_deref().is_none_or(|id| {
            row.attribution()
                .agents()
                .chain(row.holder())
                .any(|agent| agent.as_str() == id)
        })
        && query
            .customer
            .as_deref()
            .is_none_or(|id| row.customer.as_ref().is_some_and(|own| own.as_str() == id))
        && query
            .case
            .as_deref()
            .is_none_or(|id| row.case.is_some_and(|own| id.parse() == Ok(own)))
        && query
            .address
            .as_deref()
            .is_none_or(|address| address.eq_ignore_ascii_case(&row.party.address))
}

/// Validates the filter, and returns the id that the page begins below.
fn check_filter(query: &ConversationQuery) -> Result<InteractionId, Refused> {
    let channels = Medium::ALL.map(Medium::as_str);
    for (name, value, valid) in [
        ("state", &query.state, STATES.as_slice()),
        ("channel", &query.channel, channels.as_slice()),
    ] {
        if let Some(value) = value.as_deref().filter(|value| !valid.contains(value)) {
            return Err(Refused::bad_request(
                format!("invalid {name} \"{value}\""),
                &format!("use one of {}", valid.join(", ")),
            ));
        }
    }
    let before = query
        .before
        .as_deref()
        .map_or(Ok(InteractionId(u64::MAX)), str::parse::<InteractionId>);
    before.map_err(|error| {
        Refused::bad_request(error.to_string(), "pass the last id of the previous page")
    })
}

pub async fn list(
    State(context): Shared,
    Query(mut filter): Query<ConversationQuery>,
) -> Result<Json<Vec<api::Conversation>>, Refused> {
    let (bearer, mut before, limit) = (
        Bearer::present()?,
        check_filter(&filter)?,
        page_limit(filter.limit),
    );
    if filter.address.is_some() && !bearer.mask.is_open()
        || filter.customer.is_some() && bearer.mask.hides_content()
    {
        return Err(context.forbid(&bearer, "may not search by a masked field"));
    }
    if let Some(id) = filter.customer.take() {
        let tenant = desk(&context)?.0;
        filter.customer = Some(
            reading(&context, move |rows| {
                present_id(rows, &tenant, id.into()).to_string()
            })
            .await?,
        );
    }
    let is_wanted =
        |row: &ConversationRow| matches_filter(&filter, row) && bearer.scope.sees_conversation(row);
    let mut found: Vec<ConversationRow> = {
        let state = context.state.read();
        state
            .conversations
            .range(..before)
            .rev()
            .map(|(_, row)| row)
            .filter(|row| is_wanted(row))
            .take(limit)
            .cloned()
            .collect()
    };
    let (enough, deadline) = (found.len() + limit, Instant::now() + TIMEOUT);
    while matches!(filter.state.as_deref(), Some("closed" | "all")) && found.len() < enough {
        if Instant::now() > deadline {
            let next = format!("lower `limit`, or search older conversations with before={before}");
            return Err(Refused(Fault::new(
                code::BUSY,
                "the search timed out",
                next,
            )));
        }
        let mut page = reading(&context, move |rows| {
            read::closed_before(rows, before, PAGE)
        })
        .await?;
        let Some(last) = page.last() else { break };
        before = last.id;
        page.retain(is_wanted);
        found.append(&mut page);
    }
    found.sort_by_key(|row| Reverse((row.id, row.revision)));
    found.dedup_by_key(|row| row.id);
    Ok(Json(
        found
            .iter()
            .take(limit)
            .map(|row| masked(&context, &bearer, row))
            .collect(),
    ))
}

pub async fn inbox(
    State(context): Shared,
    Path(id): Path<String>,
    Query(poll): Query<InboxQuery>,
) -> Result<Json<api::AgentInbox>, Refused> {
    let (bearer, id, deadline) = (
        Bearer::present()?,
        AgentId::from(id),
        Instant::now() + TIMEOUT,
    );
    let mut changes = context.conversations.subscribe(Topic::Inbox(id.clone()));
    loop {
        let inbox = read_inbox(&context, &bearer, &id).await?;
        if poll.after.as_ref() != Some(&inbox.version) {
            return Ok(Json(inbox));
        }
        let changed = context
            .stop
            .run_until_cancelled(timeout_at(deadline, changes.changed()))
            .await;
        if !matches!(changed, Some(Ok(()))) || context.valid_for(bearer.author).is_none() {
            return Ok(Json(inbox));
        }
    }
}

async fn read_inbox(
    context: &NodeContext,
    bearer: &Bearer,
    id: &AgentId,
) -> Result<api::AgentInbox, Refused> {
    let (tenant, site) = desk(context)?;
    let (agent, mut rows, index) = {
        let state = context.state.read();
        let agent = state.agents.get(&(tenant, id.clone())).cloned();
        let ids = agent.iter().flat_map(|agent| agent.inbox.slots.keys());
        let rows: Vec<ConversationRow> = ids
            .filter_map(|id| state.conversations.get(id))
            .cloned()
            .collect();
        (agent, rows, state.meta.index)
    };
    let (agent, spec) = agent
        .zip(site.agents.get(id))
        .ok_or_else(|| Refused::not_found(format!("agent {id}")))?;
    // The state in memory is ahead of the stored messages, which the desktop fetches next.
    strowger_service::conversation::readable(context, index).await;
    rows.retain(|row| bearer.scope.sees_conversation(row));
    let accounts = site.accounts.iter().filter(|(_, account)| {
        agent
            .queues(Some(spec))
            .any(|queue| *queue == account.queue)
    });
    let revisions: Vec<(u64, u64)> = rows.iter().map(|row| (row.id.0, row.revision)).collect();
    let version = blake3::hash(&strowger_core::encoding::encode(&(
        revisions,
        agent.inbox.away,
    )));
    Ok(api::AgentInbox {
        version: format!("v_{:.16}", version.to_hex().as_str()),
        away: agent.inbox.away,
        capacity: Medium::ALL
            .map(|medium| (medium.as_str().to_owned(), spec.capacity_for(medium) as u64))
            .into(),
        accounts: accounts.map(|(id, _)| id.to_string()).collect(),
        interactions: rows
            .iter()
            .map(|row| masked(context, bearer, row))
            .collect(),
    })
}

pub async fn problems(
    State(context): Shared,
    Query(query): Query<ProblemQuery>,
) -> Result<Json<Vec<api::MessageProblem>>, Refused> {
    let (bearer, limit, shared) = (Bearer::present()?, page_limit(query.limit), context.clone());
    let found = reading(&context, move |rows| {
        let pages = std::iter::successors(Some(read::problems(rows, None, PAGE)), |page| {
            Some(read::problems(rows, Some(*page.last()?), PAGE))
        });
        let found = pages.flatten().filter_map(|id| {
            let row = read::conversation(rows, id.conversation)
                .filter(|row| bearer.scope.sees_conversation(row))?;
            let (one, message) = (masked(&shared, &bearer, &row), read::message(rows, id)?);
            let error = match bearer.mask.is_open() {
                true => message.error,
                false => message.error.as_deref().map(mask_addresses),
            };
            Some(api::MessageProblem {
                interaction: one.id,
                seq: id.seq,
                at: message.at.rfc3339(),
                account: one.account,
                address: one.address,
                status: message.status.as_str().to_owned(),
                error,
            })
        });
        found.take(limit).collect::<Vec<_>>()
    });
    Ok(Json(found.await?))
}
