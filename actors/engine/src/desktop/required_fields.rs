//! Required customer fields at wrap-up. Like a required outcome, they extend wrap-up.
//!
//! Invariant: after wrap-up, the customer has every required field, or the call has a skip reason.

use strowger_model::acd::agent::AgentRow;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::field::find_spec;
use strowger_model::desktop::notes::{FieldSkipReason, SkippedFields, SummaryEntry};
use strowger_model::desktop::session::LastCall;
use strowger_model::ids::{AgentId, CallId, TenantId, TenantKey};
use strowger_model::operations::event::Value;
use strowger_model::ports::Rows;

use crate::Engine;

fn matching_last_call(agent: &AgentRow, call: CallId) -> Option<&LastCall> {
    agent.desktop.last.as_ref().filter(|last| last.call == call)
}

impl Engine {
    /// Rechecks all agents with missing fields, since this command may change a customer.
    pub(crate) fn recheck_required_fields(&mut self) {
        for key in self.state.agents.keys_if(|_, agent| !agent.missing_fields().is_empty()) {
            self.mark_fields_pending(&key);
        }
    }

    /// Checks the pending calls against their customer records. Returns true if there were any, since an agent may have
    /// become available.
    pub(crate) fn settle_required_fields(&mut self, rows: &dyn Rows) -> bool {
        let pending = std::mem::take(&mut self.state.batch.required_fields);
        for ((key, call), snapshot) in &pending {
            let agent = self.state.agents.get(key);
            let current = agent.and_then(|agent| matching_last_call(agent, *call));
            let mut missing = self.unset_fields(rows, &key.0, current.unwrap_or(snapshot));
            let is_waiting = current.is_some() && agent.is_some_and(|agent| !agent.missing_fields().is_empty());
            if !is_waiting {
                let fields = std::mem::take(&mut missing);
                self.record_skipped_fields(&key.1, *call, fields, FieldSkipReason::NoneGiven);
            }
            self.set_missing_fields(key, *call, missing);
        }
        !pending.is_empty()
    }

    /// Records why the missing fields were skipped. Idempotent.
    pub(crate) fn skip_required_fields(
        &mut self,
        key: &TenantKey<AgentId>,
        call: CallId,
        reason: FieldSkipReason,
    ) -> Result<Reply, Rejection> {
        let last = self.state.agents.get(key).and_then(|agent| matching_last_call(agent, call));
        let last = last.ok_or_else(|| Rejection::NotFound(format!("wrap-up of {call}")))?;
        let fields = last.missing_fields.clone();
        self.record_skipped_fields(&key.1, call, fields, reason);
        self.set_missing_fields(key, call, Vec::new());
        Ok(Reply::Done)
    }

    /// Skips the fields for an agent who wraps up by feature code, since a phone cannot enter them.
    pub(crate) fn waive_required_fields(&mut self, key: &TenantKey<AgentId>) -> Result<(), Rejection> {
        let call = self
            .state
            .agents
            .get(key)
            .filter(|agent| !agent.missing_fields().is_empty() && !agent.awaits_outcome())
            .and_then(|agent| agent.desktop.last.as_ref())
            .map(|last| last.call);
        if let Some(call) = call {
            self.skip_required_fields(key, call, FieldSkipReason::NoneGiven)?;
        }
        Ok(())
    }

    /// The required fields that are still unset: all of them for an unidentified caller. Fields removed from the site
    /// are no longer required.
    fn unset_fields(&self, rows: &dyn Rows, tenant: &TenantId, last: &LastCall) -> Vec<String> {
        let customer = last.customer.as_ref().and_then(|id| read_customer(rows, tenant, id));
        last.missing_fields
            .iter()
            .filter_map(|name| find_spec(&self.site(tenant)?.records.customer_fields, name))
            .filter(|spec| customer.as_ref().is_none_or(|customer| !customer.profile.has_field(spec)))
            .map(|spec| spec.name.clone())
            .collect()
    }

    fn set_missing_fields(&mut self, key: &TenantKey<AgentId>, call: CallId, missing: Vec<String>) {
        let last = self.state.agents.get(key).and_then(|agent| matching_last_call(agent, call));
        if last.is_none_or(|last| last.missing_fields == missing) {
            return;
        }
        if let Some(last) = self.state.agents.get_mut(key).and_then(|agent| agent.desktop.last.as_mut()) {
            last.missing_fields = missing;
        }
        self.resume_wrap_up_timer(key);
    }

    fn record_skipped_fields(&mut self, agent: &AgentId, call: CallId, fields: Vec<String>, reason: FieldSkipReason) {
        if fields.is_empty() {
            return;
        }
        let details = [
            ("call", Value::from(call.to_string())),
            ("missing", fields.join(",").into()),
            ("reason", reason.as_str().into()),
        ];
        self.event("agent.fields_skipped", agent, details);
        let agent = agent.clone();
        self.write_summary_entry(call, SummaryEntry::Skipped(SkippedFields { agent, fields, reason }));
    }
}
