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
        let new = batch.cdrs.iter().skip(batch.own_crm.records);
        let mut over: BTreeSet<CallId> = new.map(|cdr| cdr.call).collect();
        batch.own_crm.records = batch.cdrs.len();
        over.extend(std::mem::take(&mut batch.own_crm.wrapped_up));
        let mut crms = self.state.sites.values().flat_map(|row| row.site.crms.values());
        if over.is_empty() || !crms.any(|spec| spec.calls.is_some()) {
            return;
        }
        for call in over {
            self.owe(rows, call);
        }
    }

    fn owe(&mut self, rows: &mut dyn Rows, call: CallId) {
        let wraps_up = |agent: &AgentRow| {
            let last = agent.workplace.last.as_ref();
            matches!(agent.activity, AgentActivity::WrapUp(_)) && last.is_some_and(|last| last.call == call)
        };
        let goes_on = self.state.calls.get(&call).is_some_and(|row| !row.recorded);
        if goes_on || self.state.agents.values().any(wraps_up) {
            return;
        }
        let Some(cdr) = self.ended_call_cdr(&*rows, call) else {
            return;
        };
        let Some(site) = self.site(&cdr.tenant) else {
            return;
        };
        let crm = site.crm_of(cdr.attribution().queue(), cdr.client.as_ref());
        let is_hidden = |spec: &CrmSpec| spec.is_scoped() && cdr.is_shared(site);
        let crm = crm.filter(|(_, spec)| spec.calls.is_some() && !is_hidden(spec));
        let crm = crm.filter(|_| cdr.is_told_outside());
        let Some(name) = crm.map(|(name, _)| name.clone()) else {
            return;
        };
        self.queue_crm_write(rows, &name, &cdr);
    }

    pub(crate) fn queue_crm_write(&mut self, rows: &mut dyn Rows, crm: &CrmName, cdr: &CdrRow) {
        let row = WriteBack { call: cdr.call, party: cdr.party(), since: self.state.meta.now };
        let key = keys::write_back(&cdr.tenant, crm, self.mint_id());
        self.writer(rows).put(Table::Owed, &key, &row);
    }

    /// Removes write-backs that the external CRM has accepted or permanently rejected.
    pub(crate) fn ack_write_backs(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        crm: &CrmName,
        calls: Vec<u64>,
    ) -> Result<Reply, Rejection> {
        if calls.len() > limits::OWED_WRITTEN {
            let most = limits::OWED_WRITTEN;
            return Err(Rejection::Conflict(format!("at most {most} calls at once")));
        }
        let mut writer = self.writer(rows);
        for number in calls {
            writer.delete(Table::Owed, &keys::write_back(tenant, crm, number));
        }
        Ok(Reply::Done)
    }
}
