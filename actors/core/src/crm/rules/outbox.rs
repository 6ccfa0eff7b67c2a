//! Calls that are to be written to a company's own system. Each is owed once, as soon as its record is there and
//! the last of its agents has ended wrap-up. One node writes them, and says which are taken.
//!
//! The record has everything that is written about a call, so a row here only names it.

use std::collections::BTreeSet;

use crate::acd::agent::{AgentActivity, AgentRow};
use crate::call::cdr::{CdrRow, read_cdr};
use crate::call::{Disposition, LegRole, LegRow};
use crate::crm::{Direction, WriteBack, keys};
use crate::ids::{CallId, ClientName, CrmName, TenantId};
use crate::limits;
use crate::ports::{Rows, Table};
use crate::site::{CrmSpec, Site};
use crate::state::State;
use crate::state::command::{Rejection, Reply};

impl CdrRow {
    /// The number of the party outside, as it stands in the record.
    pub fn external_number(&self) -> &str {
        let is_out = self.direction == Direction::Out && self.callback.is_none();
        let dialled = self
            .legs
            .iter()
            .filter(|leg| leg.external.is_none())
            .find_map(|leg| match &leg.role {
                LegRole::Trunk(_, number) => Some(number.as_str()),
                LegRole::Caller
                | LegRole::Extension(_)
                | LegRole::Agent(_)
                | LegRole::Supervisor(_) => None,
            });
        match dialled {
            _ if !is_out => &self.from,
            Some(number) => number,
            None => &self.to,
        }
    }

    /// True for a call with somebody outside that was not refused at once, and for which a phone there was called.
    fn is_told_outside(&self) -> bool {
        let is_outside = self.customer.is_some()
            || self.trunk.is_some()
            || self.legs.iter().any(LegRow::is_outside_party);
        let is_refused = matches!(
            self.disposition,
            Disposition::Rejected | Disposition::Failed
        );
        is_outside && !self.is_unanswered_originate() && (self.queue.is_some() || !is_refused)
    }

    /// True if the call was in queues of several client companies: none of them may know all of it.
    fn is_shared(&self, site: &Site) -> bool {
        let queues = self.attribution().routed_queues();
        let of_queues = queues.filter_map(|queue| site.client_of_queue(queue));
        let clients: BTreeSet<&ClientName> = self.client.iter().chain(of_queues).collect();
        clients.len() > 1
    }

    /// A hash of the party outside.
    fn party(&self) -> u64 {
        let customer = self.customer.as_ref().map(|id| id.as_str());
        let hash = blake3::hash(
            customer
                .unwrap_or_else(|| self.external_number())
                .as_bytes(),
        );
        let mut bytes = [0; 8];
        bytes.copy_from_slice(&hash.as_bytes()[..8]);
        u64::from_be_bytes(bytes)
    }
}

impl State {
    /// Looks at the calls that have ended with the last command, or of which an agent has ended wrap-up.
    pub(crate) fn queue_write_backs(&mut self, rows: &mut dyn Rows) {
        let batch = &mut self.batch;
        let new = batch.cdrs.iter().skip(batch.own_crm.records);
        let mut over: BTreeSet<CallId> = new.map(|cdr| cdr.call).collect();
        batch.own_crm.records = batch.cdrs.len();
        over.extend(std::mem::take(&mut batch.own_crm.wrapped_up));
        let mut crms = self.sites.values().flat_map(|row| row.site.crms.values());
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
            matches!(agent.activity, AgentActivity::WrapUp(_))
                && last.is_some_and(|last| last.call == call)
        };
        let goes_on = self.calls.get(&call).is_some_and(|row| !row.recorded);
        if goes_on || self.agents.values().any(wraps_up) {
            return;
        }
        let new = self.batch.cdrs.iter().find(|cdr| cdr.call == call);
        let Some(cdr) = new.cloned().or_else(|| read_cdr(&*rows, call)) else {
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

    /// Appends a call to the queue of a CRM.
    pub(crate) fn queue_crm_write(&mut self, rows: &mut dyn Rows, crm: &CrmName, cdr: &CdrRow) {
        let row = WriteBack {
            call: cdr.call,
            party: cdr.party(),
            since: self.meta.now,
        };
        let key = keys::write_back(&cdr.tenant, crm, self.mint_id());
        self.writer(rows).put(Table::Owed, &key, &row);
    }

    /// A company's own system has taken these calls, or will never take them.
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
