//! CRM queries.

pub mod event_links;
mod inventory;
mod ownership;
pub mod participant;
pub mod personal_data;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use strowger_model::crm::case::{CaseAction, CaseOwner};
use strowger_model::crm::segmentation::ProfileCounts;
use strowger_model::crm::{ErasureRow, LastOffer, OfferResult};
use strowger_model::desktop::session::WrapUpDraft;
use strowger_model::ids::{AgentId, CallId, CaseId, ClientName, CustomerId, KindName, TenantId, TenantKey};
use strowger_model::number::E164;
use strowger_model::time::TimeMs;

use crate::State;

/// Case work deferred to the end of the current command.
#[derive(Debug, Default)]
pub struct PendingCaseWork {
    /// Case kinds with a case that has fallen due.
    pub due: BTreeSet<TenantKey<KindName>>,
    /// Owners that were removed from the site.
    pub removed_owners: BTreeSet<TenantKey<CaseOwner>>,
    /// Outcomes that open a case: the call, the agent, and the kind.
    pub to_open: Vec<(TenantId, CallId, Option<AgentId>, KindName)>,
    /// Calls whose customer has just been identified.
    pub identified: Vec<(TenantId, CallId, CustomerId)>,
    /// Cases whose customer has spoken to an agent, with the start of that call.
    pub called: Vec<(TenantId, CaseId, TimeMs)>,
    /// Agents who have a wrap-up draft and may have left the call that it belongs to.
    pub drafts: BTreeSet<TenantKey<AgentId>>,
    /// The drafts of agents who were removed from the site.
    pub orphaned_drafts: Vec<(TenantKey<AgentId>, Box<WrapUpDraft>)>,
}

/// The actions that run at the end of the current command.
#[derive(Debug, Default)]
pub struct TriggeredActions {
    pub queue: VecDeque<(TenantId, CaseId, CaseAction)>,
    /// Cases whose outbound actions are left to an operator, with the reason.
    pub withheld: BTreeMap<CaseId, &'static str>,
    /// Cases with unfinished actions whose fields have changed.
    pub corrected: Vec<(TenantId, CaseId)>,
}

/// CRM work for the calls that the current log entry has changed.
#[derive(Debug, Default)]
pub struct PendingCrmCalls {
    /// Calls that have arrived or entered a queue, with the external number dialled, if any.
    pub callers: Vec<(CallId, Option<E164>)>,
    /// Calls that no longer wait for a lookup response.
    pub released: Vec<CallId>,
    /// Calls whose wrap-up has ended.
    pub wrapped_up: Vec<CallId>,
    /// The number of this entry's CDRs already processed.
    pub records: usize,
}

impl State {
    /// True while the erasure must wait for one of the person's calls that began before the request, and is still live
    /// or has an orphaned leg.
    ///
    /// From feature level 3, it also waits for later calls until the customer record is deleted. Those calls are linked
    /// to the customer, and would otherwise write their CDRs after the erasure scan.
    pub fn is_erasure_blocked(&self, row: &ErasureRow) -> bool {
        let Some(person) = &row.subject else {
            return false;
        };
        let covers_all = self.has_level(3) && !row.is_customer_deleted;
        let is_covered = |call: CallId| covers_all || call.index() <= row.id.index();
        let mut calls = self.calls.values().filter(|call| {
            let is_in_scope = call.tenant == row.tenant && is_covered(call.id);
            is_in_scope && person.is_in_call(call)
        });
        let mut legs = self.orphaned_legs.values().filter(|leg| {
            let is_in_scope = leg.tenant == row.tenant && is_covered(leg.call);
            let uri = leg.target.as_ref().map_or("", |target| target.uri.as_str());
            is_in_scope && (person.owns_number(&leg.from.number) || person.redact(uri).is_some())
        });
        calls.next().is_some() || legs.next().is_some()
    }
}

/// The reason on a DNC entry that comes from a customer's do-not-call field.
pub const CUSTOMER_DNC_REASON: &str = "customer is marked do-not-call";

/// A response to an offer, to be recorded on the customer.
#[derive(Debug)]
pub struct OfferResponse {
    pub offered: LastOffer,
    /// The earlier response for the same call, which this one replaces.
    pub previous: Option<OfferResult>,
}

/// The customers that the current log entry has changed.
#[derive(Debug, Default)]
pub struct DirtyCustomers {
    /// Customers to re-segment, with their offer responses.
    pub customers: BTreeMap<TenantKey<CustomerId>, Vec<OfferResponse>>,
    /// The changes to each client's counts.
    pub counts: BTreeMap<(TenantId, Option<ClientName>), ProfileCounts>,
    /// The customers were changed by an import, which emits one event rather than one per customer.
    pub by_import: bool,
    /// Callback calls that have started.
    pub called_back: Vec<CallId>,
    /// Tenants whose segmentation rules have changed.
    pub rules_changed: Vec<TenantId>,
}
