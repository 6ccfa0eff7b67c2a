//! Wrap-up drafts: the case and follow-up call that an agent has started to fill in.
//!
//! A draft is stored in the agent's row, so it survives the loss of the desktop or of any node. Submitting the wrap-up
//! commits it. If the agent leaves the call without submitting, it is committed then, so that closing a browser never
//! loses a complaint.
//!
//! Invariant: an agent has at most one draft, and none for a call that has ended and been wrapped up.

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::call::{CallRow, LegRole};
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::DataSubject;
use strowger_model::crm::case::{Case, CaseChange, CaseEdit, NewCase, cases_of_call};
use strowger_model::desktop::session::WrapUpDraft;
use strowger_model::ids::{AgentId, CallId, TenantId, TenantKey};
use strowger_model::outbound::task::NewTask;
use strowger_model::ports::Rows;
use strowger_model::time::TimeMs;
use strowger_state::State;

use crate::Engine;
use crate::desktop::wrap_up::next_call::link_to_call;

impl Engine {
    /// Saves a draft. It is validated like a submission, so that the agent sees errors in time to fix them. A draft
    /// that arrives after the agent has left the call is committed immediately.
    pub(crate) fn save_wrap_up_draft(
        &mut self,
        rows: &mut dyn Rows,
        key: &TenantKey<AgentId>,
        draft: WrapUpDraft,
    ) -> Result<Reply, Rejection> {
        let (tenant, agent) = key;
        self.check_can_annotate(tenant, (draft.call, Some(agent)))?;
        if let Some(change) = draft.case.clone() {
            let change = link_to_call(change, &(draft.call, Some(agent.clone())));
            self.plan_case(rows, tenant, change)?;
        }
        if let Some(request) = draft.next.clone() {
            self.plan_next_call(rows, tenant, (draft.call, request))?;
        }
        let row = self.state.agents.get_mut_untracked(key);
        let before = row.and_then(|row| row.desktop.draft.take());
        // The audit log records only the first save of a draft.
        let is_continued = before.as_ref().is_some_and(|previous| previous.call == draft.call);
        self.state.batch.is_continued = is_continued;
        if let Some(other) = before.filter(|_| !is_continued) {
            self.write_draft(rows, key, *other);
        }
        if !self.is_handling(key, draft.call) {
            self.write_draft(rows, key, draft);
        } else if let Some(row) = self.state.agents.get_mut_untracked(key) {
            row.desktop.draft = Some(Box::new(draft)).filter(|draft| !draft.is_empty());
        }
        Ok(Reply::Done)
    }

    /// Discards the parts of the draft (case, follow-up call) that a submission replaces.
    pub(super) fn supersede_draft(
        &mut self,
        tenant: &TenantId,
        (call, agent): &(CallId, Option<AgentId>),
        (has_case, has_next): (bool, bool),
    ) {
        let key = agent.clone().map(|agent| (tenant.clone(), agent));
        let row = key.and_then(|key| self.state.agents.get_mut_untracked(&key));
        let Some(row) = row else {
            return;
        };
        let draft = &mut row.desktop.draft;
        if let Some(saved) = draft.as_mut().filter(|saved| saved.call == *call) {
            saved.case.take_if(|_| has_case);
            saved.next.take_if(|_| has_next);
        }
        draft.take_if(|saved| saved.is_empty());
    }

    /// Flags the drafts of all agents on a finished call, whether or not each leg's end was reported.
    pub(crate) fn mark_call_drafts_pending(&mut self, call: &CallRow) {
        for leg in &call.legs {
            let agent = match &leg.role {
                LegRole::Agent(agent) => Some((call.tenant.clone(), agent.clone())),
                role => State::station_of(call, role).and_then(|station| self.agent_at(&station)),
            };
            if let Some(agent) = agent {
                self.mark_draft_pending(&agent);
            }
        }
    }

    /// Commits the agent's draft if the agent has left its call.
    pub(crate) fn finish_draft(&mut self, rows: &mut dyn Rows, key: &TenantKey<AgentId>) {
        let agent = self.state.agents.get(key);
        let call = agent.and_then(|agent| Some(agent.desktop.draft.as_ref()?.call));
        if call.is_none_or(|call| self.is_handling(key, call)) {
            return;
        }
        let row = self.state.agents.get_mut_untracked(key);
        if let Some(draft) = row.and_then(|row| row.desktop.draft.take()) {
            self.write_draft(rows, key, *draft);
        }
    }

    /// Commits a draft on a best-effort basis: parts that are no longer valid are dropped, since the agent cannot
    /// correct them. A follow-up call whose time has passed becomes due immediately.
    pub(crate) fn write_draft(
        &mut self,
        rows: &mut dyn Rows,
        (tenant, agent): &TenantKey<AgentId>,
        draft: WrapUpDraft,
    ) {
        // The agent is the author, even if a timeout or a supervisor ended wrap-up.
        let author = self.state.batch.author.replace(agent.to_string());
        let earliest = self.state.meta.now.plus(1);
        if let Some(change) = draft.case {
            let change = link_to_call(change, &(draft.call, Some(agent.clone())));
            let change = clamp_dates(self.deduplicate_case(rows, tenant, change), earliest);
            let planned = self.plan_case(rows, tenant, change.clone());
            let planned = planned.or_else(|_| self.plan_case(rows, tenant, without_dates(change)));
            if let Ok(mut planned) = planned {
                planned.merge_note(self.call_started_at(rows, draft.call), Some(agent));
                self.write_case(rows, planned, self.written_by());
            }
        }
        let next = draft.next.map(|request| NewTask { due: request.due.map(|due| due.max(earliest)), ..request });
        if let Some(request) = next
            && let Ok(next) = self.plan_next_call(rows, tenant, (draft.call, request))
        {
            self.write_next_call(rows, tenant, next);
        }
        self.state.batch.author = author;
    }

    /// Turns a new case into an edit if this call has already opened it: through the outcome, a draft, or a request
    /// whose response was lost. Two cases of the same kind match if one subject is a prefix of the other.
    pub(super) fn deduplicate_case(&self, rows: &dyn Rows, tenant: &TenantId, change: CaseChange) -> CaseChange {
        let CaseChange::Open(new) = &change else {
            return change;
        };
        let Some(call) = new.call else {
            return change;
        };
        let since = self.call_started_at(rows, call);
        let is_duplicate = |case: &Case| {
            let (old, subject) = (&case.content.subject, &new.subject);
            // Do not match a case that predates the call: it may be the reason why the agent called.
            let is_from_call = case.calls.first() == Some(&call) && case.opened_at >= since;
            let is_prefix = subject.starts_with(old.as_str()) || old.starts_with(subject.as_str());
            is_from_call && case.is_open() && is_prefix && case.content.kind == new.kind
        };
        let mut existing = cases_of_call(rows, tenant, call).into_iter();
        let existing = existing.find(is_duplicate);
        let Some(existing) = existing else {
            return change;
        };
        let is_longer = new.subject.len() > existing.content.subject.len();
        CaseChange::Edit(CaseEdit {
            case: existing.id,
            subject: is_longer.then(|| new.subject.clone()),
            fields: new.fields.clone(),
            owner: new.owner.clone(),
            customer: new.customer.clone(),
            due: new.due,
            call_back: new.call_back,
            note: new.note.clone(),
            call: new.call,
            ..CaseEdit::default()
        })
    }

    /// The call's start time, used to tell whether a case or note may have been written during the call.
    pub(crate) fn call_started_at(&self, rows: &dyn Rows, id: CallId) -> TimeMs {
        if let Some(call) = self.state.calls.get(&id) {
            return call.started_at;
        }
        self.ended_call_cdr(rows, id).map_or(self.state.meta.now, |cdr| cdr.started_at)
    }

    /// Whether the agent is on the call or wrapping it up.
    fn is_handling(&self, key: &TenantKey<AgentId>, id: CallId) -> bool {
        let Some(agent) = self.state.agents.get(key) else {
            return false;
        };
        let last = agent.desktop.last.as_ref();
        let is_wrapping_up = matches!(agent.activity, AgentActivity::WrapUp(_));
        let call = self.state.calls.get(&id).filter(|call| !call.is_cdr_written);
        (is_wrapping_up && last.is_some_and(|last| last.call == id))
            || call.is_some_and(|call| self.live_agent_leg(call, agent).is_some())
    }

    pub(crate) fn erase_drafts(&mut self, tenant: &TenantId, person: &DataSubject) {
        let concerns_subject = |agent: &AgentRow| {
            let desktop = &agent.desktop;
            let Some(draft) = &desktop.draft else {
                return false;
            };
            let last = desktop.last.as_ref().filter(|last| last.call == draft.call);
            let matches_last_call =
                last.is_some_and(|last| self.site(tenant).is_some_and(|site| person.matches_last_call(site, last)));
            let call = self.state.calls.get(&draft.call);
            matches_last_call
                || call.is_some_and(|call| person.is_in_call(call) && person.covers_client(|| call.client.clone()))
        };
        for key in self.state.agents.keys_if(|key, agent| key.0 == *tenant && concerns_subject(agent)) {
            if let Some(agent) = self.state.agents.get_mut_untracked(&key) {
                agent.desktop.draft = None;
            }
        }
    }
}

/// Fixes past dates: a past callback becomes due immediately, and a past due date is dropped.
fn clamp_dates(change: CaseChange, earliest: TimeMs) -> CaseChange {
    let is_future = |due: &TimeMs| *due >= earliest;
    match change {
        CaseChange::Open(new) => CaseChange::Open(NewCase {
            due: new.due.filter(is_future),
            call_back: new.call_back.map(|at| at.max(earliest)),
            ..new
        }),
        CaseChange::Edit(edit) => CaseChange::Edit(CaseEdit {
            due: edit.due.filter(is_future),
            // 0 cancels the callback.
            call_back: edit.call_back.map(|at| match at {
                TimeMs(0) => at,
                at => at.max(earliest),
            }),
            ..edit
        }),
    }
}

/// Removes the dates from a change, as a fallback for a case that has been closed in the meantime and so rejects them.
fn without_dates(change: CaseChange) -> CaseChange {
    match change {
        CaseChange::Open(new) => CaseChange::Open(NewCase { due: None, call_back: None, ..new }),
        CaseChange::Edit(edit) => CaseChange::Edit(CaseEdit { due: None, call_back: None, ..edit }),
    }
}
