//! The agent desktop's screens, lists and FAQ.

use std::sync::Arc;

use strowger_api as api;
use strowger_model::command::CrmChange;
use strowger_model::conversation::ConversationRow;
use strowger_model::desktop::faq::read_faq_usage;
use strowger_model::ids::{AgentId, ClientName, RecordId, TenantId};
use strowger_model::number::E164;
use strowger_model::ports::RowsRead;
use strowger_model::site::{FaqEntry, Site};
use strowger_platform::operator_error::code;

use super::Reader;
use crate::clients::visible_clients;
use crate::crm::customers::{invalid_body, read_blocking};
use crate::desktop::directory::search;
use crate::desktop::faq::FaqIndex;
use crate::desktop::history::Viewer;
use crate::error::ApiError;
use crate::search::Query;
use crate::security::access_scope::{AccessScope, ScopedResource};
use crate::security::principal::scope;
use crate::view::desktop::screen_pop::{screen_pop, targets};
use crate::{NodeContext, view};

impl Reader {
    /// The desktop of the named agent, by default the principal's own.
    pub async fn desk(&self, agent: Option<String>) -> Result<api::Desk, ApiError> {
        self.context.report_desktop_open(&self.scope);
        let requested = agent.filter(|agent| !agent.is_empty());
        let agent = match (requested, &self.scope) {
            (Some(agent), _) => agent,
            (None, AccessScope::Agent(own_id, _)) => own_id.to_string(),
            (
                None,
                AccessScope::Everything | AccessScope::Queues(..) | AccessScope::Client(_) | AccessScope::Extension(_),
            ) => {
                let next = "use /v1/desk?agent=ID";
                return Err(ApiError::bad_request("no agent specified", next));
            }
        };
        self.permit_resources([("agent", agent.as_str())].into_iter())?;
        let now = self.now();
        let found = {
            let state = self.state();
            let mut found = view::desktop::desk(&state, &self.scope, now, &agent);
            if let (Some((desk, pending)), AccessScope::Queues(..)) = (&mut found, &self.scope) {
                let can_view = |queue: &str| self.scope.can_view(&state, ScopedResource::Queue(queue));
                view::desktop::retain_visible_queues(desk, pending, can_view);
            }
            found
        };
        let (mut desk, pending) = found.ok_or_else(|| ApiError::not_found(format!("agent {agent}")))?;
        let (site, mask) = (pending.site(), self.mask.clone());
        let completion = read_blocking(&self.context, move |rows| {
            view::desktop::complete_desk(rows, &mut desk, pending, &mask);
            view::desktop::mask_desk(&mut desk, &site, &mask);
            desk
        });
        let mut desk = completion.await?;
        desk.no_new_calls = self.context.is_partitioned();
        Ok(desk)
    }

    /// The principal's agent, or a 400.
    pub fn require_agent(&self) -> Result<AgentId, ApiError> {
        let next = "log in as an agent, or use an agent token";
        self.agent().ok_or_else(|| ApiError::bad_request("this list is only available to agents", next))
    }

    /// Searches the agent's directory.
    pub fn directory(&self, text: &str) -> Result<api::DeskDirectory, ApiError> {
        let agent = self.require_agent()?;
        let site = self.site()?;
        let client = self.scope.login_client();
        let state = self.state();
        Ok(search(&state, &site, (&agent, client), text))
    }

    /// A page of the agent's or portal user's own calls. Blocks.
    pub fn call_history(&self, before: u64) -> Result<api::DeskHistory, ApiError> {
        if let Some(extension) = self.scope.extension() {
            let site = self.site()?;
            return Ok(crate::desktop::history::history_page(
                self.rows(),
                &self.index(),
                &Query::number(extension.number.as_str()),
                self.now(),
                before,
                |cdr| view::desktop::portal::historical_call(&site, extension, cdr),
            ));
        }
        let viewer = Viewer {
            agent: &self.require_agent()?,
            site: &*self.site()?,
            scope: &self.scope,
            can_view_names: self.can_view_names(),
        };
        Ok(viewer.history(self.rows(), &self.index(), self.now(), before))
    }

    /// The number to dial for one of the agent's due leads. Blocks.
    pub fn lead_number(&self, id: &RecordId) -> Option<E164> {
        let (site, agent) = (self.site().ok()?, self.agent()?);
        let due = self.scope.due_leads(self.rows(), &site, &agent, self.now());
        let lead = due.into_iter().find(|lead| lead.content.id == *id)?;
        let customer = self.any_customer(lead.content.customer?.as_str())?;
        customer.profile.numbers.first().copied()
    }

    /// Renders the screen pop of a conversation.
    pub async fn screen_pop(&self, row: ConversationRow) -> Result<api::DeskInteraction, ApiError> {
        let site = self.site()?;
        let mut targets = targets(&self.state(), &site, &row);
        // As in the directory, a client's own login gets only that client's targets.
        if let Some(client) = self.scope.login_client().or(self.scope.client()) {
            let state = self.state();
            let scope = AccessScope::for_client(&state, client);
            targets.retain(|target| match target.kind.as_str() {
                "queue" => scope.can_view(&state, ScopedResource::Queue(&target.to)),
                _ => scope.can_view(&state, ScopedResource::Agent(&target.to)),
            });
        }
        let found = self.blocking(move |reader| screen_pop(reader.rows(), &site, &row, &reader.mask));
        Ok(api::DeskInteraction { targets, ..found.await? })
    }

    /// Restores the phone numbers in script answers, which the principal may have seen masked.
    pub fn unmask_answers(&self, script: &str, answers: Vec<String>) -> Vec<String> {
        let site = self.site().ok().filter(|_| !self.mask.shows_numbers());
        let spec = site.as_ref().and_then(|site| site.desktop.agent_scripts.get(script));
        let unmask = |answer: String| {
            let steps = spec.into_iter().flat_map(|spec| &spec.steps);
            let mut labels = steps.flat_map(|step| &step.choices).map(|choice| &choice.label);
            let label = labels.find(|label| self.mask.redact_text(label) == answer);
            label.cloned().unwrap_or(answer)
        };
        answers.into_iter().map(unmask).collect()
    }

    /// A page of the FAQ entries that match a question, or of all for an empty one.
    pub async fn faq(
        &self,
        question: String,
        only: Option<ClientName>,
        skip: usize,
        limit: usize,
    ) -> Result<Vec<api::Faq>, ApiError> {
        let site = self.site()?;
        let index = faq_index(&self.context, &site).await?;
        let is_visible = faq_filter(&self.context, &site);
        read_blocking(&self.context, move |rows| {
            let found = match question.trim().is_empty() {
                true => index.entries().iter().collect(),
                false => index.find(&question, usize::MAX),
            };
            found
                .into_iter()
                .filter(|entry| is_visible(entry) && (only.is_none() || entry.client == only))
                .skip(skip)
                .take(limit)
                .map(|entry| render_faq(rows, &site.tenant, entry))
                .collect()
        })
        .await
    }

    /// Counts a view of an FAQ entry.
    pub async fn count_faq_view(&self, id: String, question: String) -> Result<(), ApiError> {
        let site = self.site()?;
        let index = faq_index(&self.context, &site).await?;
        let mut entries = index.entries().iter();
        let is_visible = faq_filter(&self.context, &site);
        let Some(entry) = entries.find(|entry| entry.question == question && is_visible(entry)) else {
            // Reject unknown questions, so that arbitrary text of any length cannot be replicated and stored.
            return Err(invalid_body("no such FAQ entry".to_owned()));
        };
        let commit = self.propose(Some(id), CrmChange::FaqOpened(counter_key(entry)));
        commit.await.map(drop)
    }
}

/// The site's FAQ index.
async fn faq_index(context: &Arc<NodeContext>, site: &Arc<Site>) -> Result<Arc<FaqIndex>, ApiError> {
    let load = || {
        let (context, site) = (Arc::clone(context), Arc::clone(site));
        move |_: &dyn RowsRead| context.faqs.index_for(&site, context.blobs.store())
    };
    if let Some(index) = read_blocking(context, load()).await? {
        return Ok(index);
    }
    // A new site's FAQ file may not have been replicated to this node yet.
    if let Some(file) = site.desktop.faq_file {
        let _guard = context.faqs.fetching.lock().await;
        context.blobs.repair_one(&context.cluster, file.blob).await;
    }
    let index = read_blocking(context, load()).await?;
    index.ok_or_else(|| {
        let what = "the FAQ is not available on any reachable node";
        let next = "start the nodes that are down, or reapply the site file";
        ApiError::new(code::BLOB_MAJORITY, what, next)
    })
}

/// Selects the shared entries, and those of the clients in the principal's scope.
fn faq_filter(context: &NodeContext, site: &Site) -> impl Fn(&FaqEntry) -> bool + use<> {
    let clients = visible_clients(&context.state.read(), site, &scope());
    move |entry: &FaqEntry| entry.client.as_ref().is_none_or(|client| clients.contains(client))
}

/// The key of an entry's view counter. It includes the client, since several clients may have the same question.
fn counter_key(entry: &FaqEntry) -> String {
    match &entry.client {
        Some(client) => format!("{client}\0{}", entry.question),
        None => entry.question.clone(),
    }
}

fn render_faq(rows: &dyn RowsRead, tenant: &TenantId, entry: &FaqEntry) -> api::Faq {
    api::Faq {
        question: entry.question.clone(),
        answer: entry.answer.clone(),
        keywords: entry.keywords.clone(),
        opened: read_faq_usage(rows, tenant, &counter_key(entry)).opened,
        client: entry.client.as_ref().map(ToString::to_string),
    }
}
