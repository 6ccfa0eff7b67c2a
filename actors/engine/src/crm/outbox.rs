//! The write-back outbox for an external CRM. Each call is queued once, as soon as its CDR exists and its last agent
//! has finished wrap-up. One node sends the calls and acknowledges those accepted.
//!
//! The CDR holds everything that is written back, so an outbox row only references it.

use std::collections::BTreeSet;

use strowger_model::acd::agent::{AgentActivity, AgentRow};
use strowger_model::call::cdr::CdrRow;
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::{WriteBack, keys};
use strowger_model::ids::{CallId, CrmName, TenantId};
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::CrmSpec;

use crate::Engine;

impl Engine {
    /// Queues write-backs for the calls that ended, or whose wrap-up ended, in this command.
    pub(crate) fn queue_write_backs(&mut self, rows: &mut dyn Rows) {
        let batch = &mut self.state.batch;
        let new = batch.cdrs.iter().skip(batch.external_crm.records);
        let mut finished: BTreeSet<CallId> = new.map(|cdr| cdr.call).collect();
        batch.external_crm.records = batch.cdrs.len();
        finished.extend(std::mem::take(&mut batch.external_crm.wrapped_up));
        let mut crms = self.state.sites.values().flat_map(|row| row.site.crms.values());
        if finished.is_empty() || !crms.any(|spec| spec.calls.is_some()) {
            return;
        }
        for call in finished {
            self.queue_write_back_if_ready(rows, call);
        }
    }

    fn queue_write_back_if_ready(&mut self, rows: &mut dyn Rows, call: CallId) {
        let is_wrapping_up = |agent: &AgentRow| {
            let last = agent.desktop.last.as_ref();
            matches!(agent.activity, AgentActivity::WrapUp(_)) && last.is_some_and(|last| last.call == call)
        };
        let is_live = self.state.calls.get(&call).is_some_and(|row| !row.is_cdr_written);
        if is_live || self.state.agents.values().any(is_wrapping_up) {
            return;
        }
        let Some(cdr) = self.ended_call_cdr(&*rows, call) else {
            return;
        };
        let Some(site) = self.site(&cdr.tenant) else {
            return;
        };
        let crm = site.crm_of(cdr.attribution().queue(), cdr.client.as_ref());
        let is_hidden = |spec: &CrmSpec| spec.is_scoped() && cdr.spans_clients(site);
        let crm = crm.filter(|(_, spec)| spec.calls.is_some() && !is_hidden(spec));
        let crm = crm.filter(|_| cdr.qualifies_for_write_back());
        let Some(name) = crm.map(|(name, _)| name.clone()) else {
            return;
        };
        self.queue_crm_write(rows, &name, &cdr);
    }

    pub(crate) fn queue_crm_write(&mut self, rows: &mut dyn Rows, crm: &CrmName, cdr: &CdrRow) {
        let row = WriteBack { call: cdr.call, party: cdr.party_hash(), since: self.state.meta.now };
        let key = keys::write_back(&cdr.tenant, crm, self.mint_id());
        self.writer(rows).put(Table::WriteBack, &key, &row);
    }

    /// Removes write-backs that the external CRM has accepted or permanently rejected.
    pub(crate) fn ack_write_backs(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        crm: &CrmName,
        calls: Vec<u64>,
    ) -> Result<Reply, Rejection> {
        if calls.len() > limits::WRITE_BACKS_PER_COMMAND {
            let max = limits::WRITE_BACKS_PER_COMMAND;
            return Err(Rejection::Conflict(format!("at most {max} calls at once")));
        }
        let mut writer = self.writer(rows);
        for entry_id in calls {
            writer.delete(Table::WriteBack, &keys::write_back(tenant, crm, entry_id));
        }
        Ok(Reply::Done)
    }
}
