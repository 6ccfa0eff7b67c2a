//! CRM: queries of the state.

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

/// Cases that the command being applied has to look at.
#[derive(Debug, Default)]
pub struct PendingCaseWork {
    /// Kinds of which the date of a case has come.
    pub due: BTreeSet<TenantKey<KindName>>,
    /// Owners who have left the site.
    pub left: BTreeSet<TenantKey<CaseOwner>>,
    /// Outcomes that open a case: the call, the agent, and the kind.
    pub wanted: Vec<(TenantId, CallId, Option<AgentId>, KindName)>,
    /// Calls whose customer has become known.
    pub introduced: Vec<(TenantId, CallId, CustomerId)>,
    /// Cases for which an agent has talked with the customer, and when that call began.
    pub called: Vec<(TenantId, CaseId, TimeMs)>,
    /// Agents who have begun to write about a talk, and may have left it.
    pub drafts: BTreeSet<TenantKey<AgentId>>,
    /// Agents who have left the site, with what they had begun to write.
    pub left_behind: Vec<(TenantKey<AgentId>, Box<WrapUpDraft>)>,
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

/// The calls that an entry has touched.
#[derive(Debug, Default)]
pub struct PendingCrmCalls {
    /// Calls that have arrived or have come to a queue, with the number outside that is called.
    pub callers: Vec<(CallId, Option<E164>)>,
    /// Calls that are held back for the answer no longer.
    pub released: Vec<CallId>,
    /// Calls of which an agent has ended wrap-up.
    pub wrapped_up: Vec<CallId>,
    /// Records of the entry that were looked at.
    pub records: usize,
}

impl State {
    /// True while a call with the person goes on that had begun before somebody asked for the erasure, or its far
    /// end is still to be told that it is over. The erasure waits for that.
    ///
    /// From level 3, later calls count too until the customer is deleted. They are linked to the customer, and would
    /// write their CDRs after the search.
    pub fn is_erasure_blocked(&self, row: &ErasureRow) -> bool {
        let Some(person) = &row.person else {
            return false;
        };
        let covers_all = self.has_level(3) && !row.is_card_gone;
        let is_covered = |call: CallId| covers_all || call.index() <= row.id.index();
        let mut calls = self.calls.values().filter(|call| {
            let is_theirs = call.tenant == row.tenant && is_covered(call.id);
            is_theirs && person.is_in_call(call)
        });
        let mut legs = self.orphaned_legs.values().filter(|leg| {
            let is_theirs = leg.tenant == row.tenant && is_covered(leg.call);
            let uri = leg.target.as_ref().map_or("", |target| target.uri.as_str());
            is_theirs && (person.owns_number(&leg.from.number) || person.redact(uri).is_some())
        });
        calls.next().is_some() || legs.next().is_some()
    }
}

/// The reason of an entry that comes from a customer's do-not-call field.
pub const FLAGGED: &str = "customer is marked do-not-call";

/// An answer to an offer that is to be noted on the customer.
#[derive(Debug)]
pub struct Answered {
    pub offered: LastOffer,
    /// The answer that stood about the same talk before.
    pub before: Option<OfferResult>,
}

/// The customers that an entry has touched.
#[derive(Debug, Default)]
pub struct DirtyCustomers {
    /// Customers who are to be sorted, with the offers that they have answered.
    pub customers: BTreeMap<TenantKey<CustomerId>, Vec<Answered>>,
    /// By how much the numbers of each client company have changed.
    pub counts: BTreeMap<(TenantId, Option<ClientName>), ProfileCounts>,
    /// An import has touched them. It is one event, and not one for each customer.
    pub by_import: bool,
    /// Calls that have begun because somebody is called back.
    pub called_back: Vec<CallId>,
    /// Tenants whose customers are sorted by other rules from now on.
    pub other_rules: Vec<TenantId>,
}
