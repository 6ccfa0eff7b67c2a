//! An agent's own call history, read from the CDRs, so that retention and erasure apply to it.

use strowger_analytics::search::{Field, Query, SearchIndex};
use strowger_api::{DeskHistoricalCall, DeskHistory};
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{LegRole, LegRow};
use strowger_model::crm::customer::read_customer;
use strowger_model::ids::{AgentId, Extension};
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;

use crate::call::cdr_search::{CdrScan, CdrSearchFilter, Order};
use crate::limits;
use crate::security::access_scope::AccessScope;

/// CDRs decoded at a time.
const BATCH: usize = 500;

/// The agent whose history is read.
pub struct Viewer<'a> {
    pub site: &'a Site,
    pub agent: &'a AgentId,
    /// The scope of the agent's login.
    pub scope: &'a AccessScope,
    /// False if the privacy settings hide customers' names.
    pub can_view_names: bool,
}

impl Viewer<'_> {
    /// A page of the agent's recent calls, starting with the CDR that precedes the key `before`.
    pub fn history(&self, rows: &dyn RowsRead, index: &SearchIndex<'_>, now: TimeMs, before: u64) -> DeskHistory {
        let extension = self.personal_extension();
        let phone = extension.map(|extension| Query::number(extension.as_str()));
        let candidates = Query::any(phone.into_iter().chain([Query::is(Field::Agent, self.agent.as_str())]));
        history_page(rows, index, &candidates, now, before, |cdr| {
            let id = cdr.call.0;
            if !self.scope.can_view_own_row(id, cdr.client.as_ref(), |scope| scope.can_view_cdr(cdr)) {
                return None;
            }
            self.historical_call(rows, cdr, extension.filter(|extension| self.scope.had_extension(extension, id)))
        })
    }

    /// The agent's extension, unless it is shared: its calls might then be a colleague's.
    fn personal_extension(&self) -> Option<&Extension> {
        let extension = self.site.agents.get(self.agent)?.extension.as_ref()?;
        let users = self.site.agents.values();
        let users = users.filter(|spec| spec.extension.as_ref() == Some(extension));
        (users.count() == 1).then_some(extension)
    }

    fn historical_call(
        &self,
        rows: &dyn RowsRead,
        cdr: &CdrRow,
        extension: Option<&Extension>,
    ) -> Option<DeskHistoricalCall> {
        // A queue offer that the agent missed went on to a colleague, and is not listed.
        let is_own = |leg: &&LegRow| match &leg.role {
            LegRole::Agent(agent) => agent == self.agent && leg.answered_at.is_some(),
            // Click-to-dial and campaign previews ring the caller's own phone first.
            LegRole::Extension(number) => Some(number) == extension && number.as_str() != cdr.from,
            LegRole::Caller | LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        };
        let received: Vec<&LegRow> = cdr.legs.iter().filter(is_own).collect();
        let attribution = cdr.attribution();
        if cdr.is_erased || received.is_empty() && !attribution.has_agent(self.agent.as_str()) {
            return None;
        }
        let connected =
            received.iter().filter_map(|leg| Some(leg.ended_at.unwrap_or(cdr.ended_at).since(leg.answered_at?)));
        let connected = connected.reduce(u64::saturating_add);
        let caller = (!cdr.is_withheld).then_some(&cdr.from);
        let is_internal_caller = self.site.extensions.contains_key(&Extension::from(cdr.from.as_str()));
        // An agent who takes over an outbound call talks to the callee, not to the colleague who dialled.
        let is_outbound = cdr.task.is_some()
            || cdr.counted.iter().any(|counted| matches!(counted.event, StatsEvent::Outbound { .. }));
        let remote = if is_outbound { Some(&cdr.to) } else { caller };
        let (kind, number, talk_ms) = match connected {
            _ if cdr.callback.is_some() => ("out", caller, cdr.talk_ms),
            Some(talk_ms) => ("in", remote, talk_ms),
            None if !received.is_empty() => ("missed", remote, 0),
            None if is_internal_caller => ("out", Some(&cdr.to), cdr.talk_ms),
            None => ("in", caller, cdr.talk_ms),
        };
        let number = number.filter(|number| !number.is_empty());
        let customer = cdr.customer.as_ref().filter(|_| self.can_view_names);
        let customer = customer.and_then(|id| read_customer(rows, &cdr.tenant, id));
        let colleague = || {
            let spec = self.site.extensions.get(&Extension::from(number?.as_str()))?;
            spec.name.clone()
        };
        let queue = attribution.queue_of(self.agent).or_else(|| attribution.queues().next());
        let outcome = cdr.summary.outcome_for(self.agent, attribution);
        Some(DeskHistoricalCall {
            call: cdr.call.into(),
            at: cdr.started_at.into(),
            kind: kind.to_owned(),
            number: number.cloned(),
            name: customer.map(|customer| customer.profile.name).or_else(colleague),
            queue: queue.map(ToString::to_string),
            talk_ms,
            outcome: outcome.map(str::to_owned),
            note: cdr.summary.note_of(self.agent).map(str::to_owned),
        })
    }
}

/// A page of the recent calls for which `select` returns an entry, starting with the CDR that precedes the key
/// `before`.
pub(crate) fn history_page(
    rows: &dyn RowsRead,
    index: &SearchIndex<'_>,
    candidates: &Query,
    now: TimeMs,
    before: u64,
    select: impl Fn(&CdrRow) -> Option<DeskHistoricalCall>,
) -> DeskHistory {
    let filter = CdrSearchFilter {
        from: Some(TimeMs(now.0.saturating_sub(limits::DESK_HISTORY_MS))),
        ..CdrSearchFilter::default()
    };
    let mut search = CdrScan::begin(filter, Order::NewestFirst(before), rows);
    let mut calls = Vec::new();
    for _ in 0..limits::CDRS_PER_BATCH / BATCH {
        for (_, cdr) in search.next_indexed(rows, index, candidates.clone(), BATCH) {
            calls.extend(select(&cdr));
            if calls.len() == limits::DESK_HISTORY_PAGE {
                let cursor = Some(cdr.id.0.to_string());
                return DeskHistory { calls, cursor };
            }
        }
        if search.next_cursor().is_none() {
            break;
        }
    }
    let cursor = search.next_cursor().map(|key| key.to_string());
    DeskHistory { calls, cursor }
}
