//! Campaigns and their tasks.

use strowger_api as api;
use strowger_model::command::{LeadBatch, LeadsImported};
use strowger_model::crm::WrittenBy;
use strowger_model::ids::{CampaignName, Extension, TaskId};
use strowger_model::limits::LEAD_IMPORTS;
use strowger_model::number::E164;
use strowger_model::outbound::campaign::CampaignRow;
use strowger_model::outbound::compliance::read_compliance;
use strowger_model::outbound::import_journal::LeadImport;
use strowger_model::outbound::list::LeadList;
use strowger_model::outbound::personalisation::is_address_key;
use strowger_model::outbound::task::{Task, keys, tasks_by_index};
use strowger_model::ports::Table;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::lead_preview::LeadPreview;
use strowger_state::outbound::GateDecision;

use super::Reader;
use crate::crm::customers::read_blocking;
use crate::crm::erased_people::ErasedPeople;
use crate::error::ApiError;
use crate::limits;
use crate::outbound::lead_rows::LeadParser;
use crate::outbound::{dnc_repair, do_not_call};
use crate::view::outbound::stalled_campaign::stall_reason;
use crate::view::outbound::{dialer, tasks};

impl Reader {
    /// Renders the campaigns in the site's order, or only one.
    pub async fn campaigns(&self, only: Option<&CampaignName>) -> Result<Vec<api::Campaign>, ApiError> {
        let (site, now) = (self.site()?, self.now());
        let mut specs: Vec<_> = site.records.campaigns.iter().collect();
        specs.retain(|(name, _)| only.is_none_or(|only| only == *name) && self.scope.can_view_campaign(&site, name));
        specs.sort_by_key(|(_, spec)| spec.position);
        let mut list: Vec<_> =
            specs.into_iter().map(|campaign| tasks::campaign(&self.state(), &site, campaign)).collect();
        read_blocking(&self.context, move |rows| {
            for campaign in &mut list {
                tasks::exclude_future_tasks(rows, (&site.tenant, now), campaign);
            }
            list
        })
        .await
    }

    /// Starts the preview of an import into a campaign in scope.
    pub fn lead_preview(&self, campaign: &CampaignName) -> LeadPreview {
        let (tenant, now) = (self.tenant(), self.now());
        LeadPreview::new(&self.state(), tenant, campaign, now)
    }

    /// Adds a batch to a preview.
    pub async fn preview_leads(
        &self,
        mut preview: LeadPreview,
        batch: LeadBatch,
    ) -> Result<(LeadPreview, LeadsImported), ApiError> {
        let import = self.context.facade.import_leads();
        let result = self.blocking(move |reader| {
            let imported = preview.preview_batch(import, reader.rows(), batch);
            imported.map(|imported| (preview, imported))
        });
        result.await?.map_err(|rejection| ApiError::from_rejection(&rejection))
    }

    /// Renders a campaign's compliance report. Blocks.
    pub fn compliance(&self, campaign: Option<CampaignRow>, daily: bool) -> Vec<api::Compliance> {
        let days = campaign.map(|row| read_compliance(self.rows(), &(row.tenant, row.name)));
        dialer::compliance(&days.unwrap_or_default(), daily)
    }

    /// Renders a task. Clients cannot see customer records, so the customer's name is omitted for them.
    pub fn task(&self, row: &Task) -> api::Task {
        let mut task = tasks::named_task(self.rows(), &row.tenant, row);
        task.name.take_if(|_| self.scope.is_client_scope());
        if let Some(lead) = &mut task.lead {
            lead.list = self.state().list_of(row).map(|list| list.name.clone());
            if task.name.is_none() && !lead.name.is_empty() {
                task.name = Some(lead.name.clone());
            }
        }
        self.mask.redact_task(task)
    }

    /// Explains the contact gate's decision for a task. Blocks.
    pub fn task_decision(&self, site: &Site, task: &Task) -> api::TaskDecision {
        // Reading the zone takes the state's lock, so it comes first.
        let (zone, state) = (self.zone(), self.state());
        let local = |at: TimeMs| {
            let at = jiff::Timestamp::from_millisecond(i64::try_from(at.0).unwrap_or(i64::MAX)).unwrap_or_default();
            zone.to_datetime(at).strftime("%Y-%m-%d %H:%M").to_string()
        };
        let decision = self.context.facade.explain_task()(&state, self.rows(), site, task);
        let (name, summary) = match &decision {
            GateDecision::Due(number) => {
                let stall =
                    site.campaign(&task.campaign).and_then(|spec| stall_reason(&state, site, (&task.campaign, spec)));
                let stall = stall.map(|reason| format!(", but {}", reason.description())).unwrap_or_default();
                let at = if is_address_key(*number) { String::new() } else { format!(" at {number}") };
                ("due", format!("may be contacted now{at}{stall}"))
            }
            GateDecision::InProgress => ("in_progress", "is being contacted now".to_owned()),
            GateDecision::Wait(Some(until), reason) => {
                ("wait", format!("waits until {}: {}", local(*until), api::reword(reason)))
            }
            GateDecision::Wait(None, reason) => ("wait", format!("waits: {}", api::reword(reason))),
            GateDecision::Closed(reason) => ("closed", format!("is closed: {}", api::reword(reason))),
            // The entry's reason is left out, since a global entry may come from another client's call.
            GateDecision::Listed(entry) => {
                let list = entry.client.as_ref().map_or("global", |client| client.as_str());
                let subject =
                    if is_address_key(entry.number) { "the address".to_owned() } else { entry.number.to_string() };
                (
                    "dnc",
                    format!("is never contacted: {subject} has been on the {list} DNC list since {}", local(entry.at)),
                )
            }
        };
        let until = if let GateDecision::Wait(until, _) = decision { until.map(Into::into) } else { None };
        api::TaskDecision { decision: name.to_owned(), summary: format!("{} {summary}", task.id), until }
    }

    /// A warning if the person whom an extension is about to call is on a DNC list that applies to it. Blocks.
    pub fn dnc_warning(&self, site: &Site, from: &Extension, number: E164) -> Option<String> {
        let agent = self.state().agent_at(&(site.tenant.clone(), from.clone())).map(|(_, agent)| agent);
        let client = site.extensions.get(from).and_then(|spec| spec.client.as_ref()).or(self.scope.login_client());
        do_not_call::is_listed_for_agent(self.rows(), site, (client, agent.as_ref()), number)
            .then(|| "this person is on the do-not-call list".to_owned())
    }

    /// The latest import into a list that the principal may undo. It must not lift DNC entries that it could not remove
    /// by hand, unless its own import added them.
    pub fn undoable_import(&self, campaign: &CampaignName, list: &str) -> Result<LeadImport, ApiError> {
        let (tenant, state) = (self.tenant(), self.state());
        let mut imports =
            state.campaigns.get(&(tenant.clone(), campaign.clone())).into_iter().flat_map(|row| &row.imports);
        let latest = imports
            .rfind(|import| import.list_name == list && state.is_current_generation(&tenant, campaign, import.id));
        let import = latest.cloned().ok_or_else(|| {
            let next = format!("only a campaign's latest {LEAD_IMPORTS} imports can be undone, within 30 days");
            ApiError::new(code::REFUSED, format!("list {list:.100} has no import that can be undone"), &next)
        })?;
        let is_permitted = self.scope.is_unrestricted()
            || import.by == WrittenBy::Token(self.name.clone())
            || import.dnc_list.is_some() && import.dnc_list.as_ref() == self.scope.client();
        if is_permitted { Ok(import) } else { Err(self.forbid("may undo only its own imports")) }
    }

    /// A parser for the rows of an upload. Use it within [`Self::blocking`].
    pub fn lead_parser<'a>(&'a self, site: &'a Site, campaign: &'a CampaignName) -> LeadParser<'a> {
        LeadParser { reader: self, rows: self.rows(), site, campaign, zones: std::cell::RefCell::default() }
    }

    /// Blocks.
    pub fn erased_people(&self, site: &Site) -> ErasedPeople {
        ErasedPeople::read(&self.context, self.rows(), &site.tenant)
    }

    /// A campaign's newest visible list with this name.
    pub fn lead_list(&self, campaign: &CampaignName, name: &str) -> Option<LeadList> {
        let site = self.site().ok()?;
        let state = self.state();
        let lists = state.lists_of(&site.tenant, campaign);
        lists.filter(|list| list.name == name && self.scope.can_view_list(&site, list)).last().cloned()
    }

    /// True if the name belongs to a list that the principal cannot see, because it predates the campaign coming into
    /// scope. An import must not extend such a list.
    pub fn is_list_name_taken(&self, site: &Site, campaign: &CampaignName, name: &str) -> bool {
        let state = self.state();
        state.list_named(&site.tenant, campaign, name).is_some_and(|list| !self.scope.can_view_list(site, list))
    }

    /// Renders a list's leads after a (line, id) position. A full page also returns its last position. Blocks.
    pub fn leads(
        &self,
        list: &LeadList,
        after: Option<(u64, TaskId)>,
        limit: usize,
    ) -> (Vec<api::Task>, Option<(u64, TaskId)>) {
        let prefix = keys::by_list(&list.tenant, list.id);
        let after = after.map(|position| keys::list_member(&list.tenant, list.id, position));
        let index = self.rows().scan(Table::TaskIndex, &prefix, after.as_deref(), limit);
        let leads = index.iter().filter_map(|(key, _)| self.row::<Task>(keys::id_of(key)?));
        let last = index.last().filter(|_| index.len() == limit);
        (
            leads.map(|task| self.task(&task.on_list(Some(list.id)))).collect(),
            last.and_then(|(key, _)| keys::position_of(key)),
        )
    }

    /// Waits until this node has checked the DNC list.
    pub async fn wait_dnc_checked(&self) -> Result<(), ApiError> {
        dnc_repair::until_checked(&self.context).await
    }

    /// Renders the next selected tasks of an index, with a bounded scan. Blocks.
    pub fn tasks(
        &self,
        list: &[u8],
        after: Option<TaskId>,
        limit: usize,
        is_selected: impl Fn(&Task) -> bool,
    ) -> api::TaskPage {
        let (rows, tenant) = (self.rows(), &self.tenant());
        let mut after = after.map(|id| keys::newest_first(list.to_vec(), id));
        let mut page = api::TaskPage::default();
        for _ in 0..limits::TASK_PAGES {
            let found = tasks_by_index(rows, tenant, (list, after.as_deref()), limits::PAGE_DEFAULT);
            let Some(last) = found.last().map(|last| last.id) else {
                page.next = None;
                return page;
            };
            after = Some(keys::newest_first(list.to_vec(), last));
            page.next = Some(last.to_string());
            let visible = found.into_iter().filter_map(|task| self.admit(task));
            for task in visible.filter(&is_selected) {
                page.tasks.push(self.task(&task));
                if page.tasks.len() >= limit {
                    page.next = Some(task.id.to_string());
                    return page;
                }
            }
        }
        page
    }
}
