//! Answers to usual questions: the search of agents, the whole list with its counts, and the count itself.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::{Extension, Json};
use strowger_api as api;
use strowger_api::ops::FaqQuery;
use strowger_core::desktop::faq::faq_use;
use strowger_core::ids::TenantId;
use strowger_core::ports::RowsRead;
use strowger_core::site::{FaqEntry, Site};
use strowger_core::state::command::CrmChange;
use strowger_platform::fault::{Fault, code};
use strowger_platform::masking::Impersonal;
use strowger_service::clients::visible_clients;
use strowger_service::crm::customers::{bad, desk, page_limit, propose, reading};
use strowger_service::desktop::faq::Index;
use strowger_service::error::Refused;
use strowger_service::security::principal::scope;
use strowger_service::{NodeContext, tenant};

use crate::limits;

/// Letters of a question that are looked at.
const QUESTION_MAX: usize = 300;
/// Answers to a question, unless the request says how many.
const ANSWERS: usize = 10;

/// The usual questions of a site, ready to be searched.
async fn questions(context: &Arc<NodeContext>, site: &Arc<Site>) -> Result<Arc<Index>, Refused> {
    let look = || {
        let (context, site) = (Arc::clone(context), Arc::clone(site));
        move |_: &dyn RowsRead| context.questions.of(&site, context.blobs.store())
    };
    if let Some(known) = reading(context, look()).await? {
        return Ok(known);
    }
    // The file of a new site may still be under way to this node.
    if let Some(file) = site.workplace.questions {
        let _turn = context.questions.fetching.lock().await;
        context.blobs.repair_one(&context.cluster, file.blob).await;
    }
    let known = reading(context, look()).await?;
    known.ok_or_else(|| {
        let what = "the FAQ is not available on any reachable node";
        let next = "start the nodes that are down, or reapply the site file";
        Refused(Fault::new(code::BLOB_MAJORITY, what, next))
    })
}

pub async fn faq(
    State(context): State<Arc<NodeContext>>,
    Query(search): Query<FaqQuery>,
) -> Result<(Extension<Impersonal>, Json<Vec<api::Faq>>), Refused> {
    let site = {
        let state = context.state.read();
        tenant(&state).and_then(|tenant| state.site(&tenant).cloned())
    };
    let Some(site) = site else {
        return Ok((Extension(Impersonal), Json(Vec::new())));
    };
    let question = search.q.unwrap_or_default();
    let question: String = question.chars().take(QUESTION_MAX).collect();
    let (limit, skip) = (search.limit.unwrap_or(ANSWERS), search.skip.unwrap_or(0));
    let index = questions(&context, &site).await?;
    let only = context.requested_client(&site, search.client.as_deref())?;
    let is_visible = visibility(&context, &site);
    let is_wanted =
        move |entry: &&FaqEntry| is_visible(entry) && (only.is_none() || entry.client == only);
    // Other requests do not wait for the search.
    let found = reading(&context, move |rows| {
        let found: Vec<&FaqEntry> = if question.trim().is_empty() {
            let all = index.entries().iter().filter(is_wanted);
            all.skip(skip).take(page_limit(Some(limit))).collect()
        } else {
            let matches = index
                .find(&question, usize::MAX)
                .into_iter()
                .filter(is_wanted);
            matches.take(limit.min(limits::FAQ_FOUND_MAX)).collect()
        };
        let found = found.into_iter();
        found
            .map(|entry| shown(rows, &site.tenant, entry))
            .collect()
    });
    Ok((Extension(Impersonal), Json(found.await?)))
}

/// Selects the shared entries, and those of the clients in the bearer's scope.
fn visibility(context: &NodeContext, site: &Site) -> impl Fn(&FaqEntry) -> bool + use<> {
    let clients = visible_clients(&context.state.read(), site, &scope());
    move |entry: &FaqEntry| {
        entry
            .client
            .as_ref()
            .is_none_or(|client| clients.contains(client))
    }
}

/// The key of an entry's view count. Clients may have the same question.
fn counter(entry: &FaqEntry) -> String {
    match &entry.client {
        Some(client) => format!("{client}\0{}", entry.question),
        None => entry.question.clone(),
    }
}

fn shown(rows: &dyn RowsRead, tenant: &TenantId, entry: &FaqEntry) -> api::Faq {
    api::Faq {
        question: entry.question.clone(),
        answer: entry.answer.clone(),
        keywords: entry.keywords.clone(),
        opened: faq_use(rows, tenant, &counter(entry)).opened,
        client: entry.client.as_ref().map(ToString::to_string),
    }
}

/// Counts that somebody has opened the answer to a question.
pub(crate) async fn opened(
    context: &Arc<NodeContext>,
    id: String,
    question: String,
) -> Result<(), Refused> {
    let (_, site) = desk(context)?;
    let index = questions(context, &site).await?;
    let mut known = index.entries().iter();
    let is_visible = visibility(context, &site);
    let Some(entry) = known.find(|entry| entry.question == question && is_visible(entry)) else {
        // A text of any length would otherwise go through the log, and be kept.
        return Err(bad("no such FAQ entry".to_owned()));
    };
    let counted = propose(context, Some(id), CrmChange::FaqOpened(counter(entry)));
    counted.await.map(drop)
}
