//! Case indexes and queries.
//!
//! Each list is a key range of [`Table::CaseIndex`]. Its keys end with the case's sort key: a closed flag, a time and
//! the id. Open cases therefore come first, by due date, followed by closed ones, newest first. Sort keys are
//! comparable across lists, so several lists can be merged, and any sort key can serve as a cursor.

use std::collections::BTreeSet;

use super::{Case, CaseOwner, UNASSIGNED};
use crate::encoding::decode_row;
use crate::ids::{CallId, CaseId, ClientName, CustomerId, KindName, QueueName, TenantId};
use crate::keys::{append, index_prefix, time_of, trailing_u64};
use crate::number::E164;
use crate::ports::{RowsRead, Table};
use crate::scan::scan_all;
use crate::time::TimeMs;

/// The length of a sort key: a state byte, a time and the id.
pub const SORT_KEY_BYTES: usize = 17;
/// Index keys read per scan.
const PAGE: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CaseList {
    All,
    Customer(CustomerId),
    /// By owner; `None` for unassigned cases.
    Owner(Option<CaseOwner>),
    Kind(KindName),
    Client(ClientName),
    /// By the queue of the originating call.
    Queue(QueueName),
    /// By verified number, for cases without a customer.
    Number(E164),
    External(String),
}

impl CaseList {
    fn prefix(&self, tenant: &TenantId) -> Vec<u8> {
        let (byte, name) = match self {
            Self::All => (b'a', String::new()),
            Self::Customer(customer) => (b'c', customer.to_string()),
            Self::Owner(owner) => {
                let owner = owner.as_ref().map(ToString::to_string);
                (b'o', owner.unwrap_or_else(|| UNASSIGNED.to_owned()))
            }
            Self::Kind(kind) => (b'k', kind.to_string()),
            Self::Client(client) => (b'i', client.to_string()),
            Self::Queue(queue) => (b'q', queue.to_string()),
            Self::Number(number) => (b'p', number.to_string()),
            Self::External(id) => (b'x', id.clone()),
        };
        index_prefix(tenant, byte, &name)
    }

    /// The lists that contain a case.
    fn for_case(case: &Case) -> Vec<Self> {
        let content = &case.content;
        let customer = content.customer.clone().map(Self::Customer);
        let client = content.client.clone().map(Self::Client);
        let queue = case.queue.clone().map(Self::Queue);
        let is_unknown_caller = content.customer.is_none() && case.is_number_verified;
        let number = content.number.filter(|_| is_unknown_caller);
        let number = number.map(Self::Number);
        let always = [Self::All, Self::Owner(content.owner.clone()), Self::Kind(content.kind.clone())];
        let external = case.external_id.clone().map(Self::External);
        let others = [customer, client, queue, number, external].into_iter().flatten();
        always.into_iter().chain(others).collect()
    }
}

pub(super) fn timed_key(mut prefix: Vec<u8>, time: TimeMs, id: CaseId) -> Vec<u8> {
    prefix.extend_from_slice(&time.0.to_be_bytes());
    prefix.extend_from_slice(&id.0.to_be_bytes());
    prefix
}

/// The case id at the end of a key.
pub(super) fn id_of(key: &[u8]) -> Option<CaseId> {
    trailing_u64(key).map(CaseId)
}

pub fn case_key(tenant: &TenantId, id: CaseId) -> Vec<u8> {
    let tenant = tenant.as_str().as_bytes();
    [tenant, &[0], &id.0.to_be_bytes()].concat()
}

pub fn read_case(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, id: CaseId) -> Option<Case> {
    decode_row(&rows.get(Table::Case, &case_key(tenant, id))?)
}

/// A case's sort key within its lists.
fn sort_key(case: &Case) -> Vec<u8> {
    let (is_closed, time) = match case.closed_at {
        Some(closed) => (1, TimeMs(!closed.0)),
        None => (0, case.content.due.unwrap_or(TimeMs(u64::MAX))),
    };
    timed_key(vec![is_closed], time, case.id)
}

/// The prefix of a case type's timer index, which is ordered by next notification time.
fn timer_prefix(tenant: &TenantId, kind: &KindName) -> Vec<u8> {
    index_prefix(tenant, b't', kind.as_str())
}

/// All index keys of a case.
pub fn index_rows(case: &Case) -> Vec<Vec<u8>> {
    let (tenant, suffix) = (&case.tenant, sort_key(case));
    let lists = CaseList::for_case(case).into_iter();
    let lists = lists.map(|list| [list.prefix(tenant), suffix.clone()].concat());
    let opened = timed_key(index_prefix(tenant, b'n', ""), case.opened_at, case.id);
    let kind = &case.content.kind;
    let timer = case.next_date().map(|date| timed_key(timer_prefix(tenant, kind), date, case.id));
    let calls = case.calls.iter().map(|call| append(call_prefix(tenant, *call), case.id.0.to_be_bytes()));
    lists.chain([opened]).chain(timer).chain(calls).chain(case.appointment_keys()).collect()
}

fn call_prefix(tenant: &TenantId, call: CallId) -> Vec<u8> {
    index_prefix(tenant, b'l', &call.to_string())
}

pub fn cases_of_call(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, call: CallId) -> Vec<Case> {
    let page = rows.scan(Table::CaseIndex, &call_prefix(tenant, call), None, PAGE);
    let ids = page.iter().filter_map(|(key, _)| id_of(key));
    ids.filter_map(|id| read_case(rows, tenant, id)).collect()
}

/// The earliest due date among the open cases of a type.
pub fn first_due(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, kind: &KindName) -> Option<TimeMs> {
    let mut prefix = CaseList::Kind(kind.clone()).prefix(tenant);
    prefix.push(0);
    let page = rows.scan(Table::CaseIndex, &prefix, None, 1);
    let first = page.first().and_then(|(key, _)| time_of(key));
    first.filter(|due| *due < TimeMs(u64::MAX))
}

/// Up to `max` cases of a type that have a notification due by `now`.
pub fn due_cases(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    kind: &KindName,
    (now, max): (TimeMs, usize),
) -> Vec<Case> {
    let page = rows.scan(Table::CaseIndex, &timer_prefix(tenant, kind), None, max);
    let due = page.iter().filter(|(key, _)| time_of(key).is_some_and(|time| time <= now));
    let ids = due.filter_map(|(key, _)| id_of(key));
    ids.filter_map(|id| read_case(rows, tenant, id)).collect()
}

/// The earliest notification time among the cases of a type.
pub fn next_timer(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, kind: &KindName) -> Option<TimeMs> {
    let page = rows.scan(Table::CaseIndex, &timer_prefix(tenant, kind), None, 1);
    page.first().and_then(|(key, _)| time_of(key))
}

/// Cases that are counted together.
#[derive(Clone, Copy, Debug)]
pub(super) enum CaseSubset {
    Open,
    /// Cases opened in this half-open interval.
    Opened(TimeMs, TimeMs),
    /// Cases closed in this half-open interval and not reopened since.
    Closed(TimeMs, TimeMs),
}

/// Visits each case of a subset until `visit` returns false.
pub(super) fn for_each_case(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    subset: CaseSubset,
    mut visit: impl FnMut(&Case) -> bool,
) {
    let all = CaseList::All.prefix(tenant);
    let (prefix, after, end) = match subset {
        CaseSubset::Open => ([all.as_slice(), &[0]].concat(), None, TimeMs(u64::MAX)),
        CaseSubset::Opened(from, to) => {
            let prefix = index_prefix(tenant, b'n', "");
            let after = timed_key(prefix.clone(), from, CaseId(0));
            (prefix, Some(after), to.before(1))
        }
        CaseSubset::Closed(from, to) => {
            // Closing times are stored inverted, so that the newest sorts first.
            let prefix = [all.as_slice(), &[1]].concat();
            let after = timed_key(prefix.clone(), TimeMs(!to.0), CaseId(u64::MAX));
            (prefix, Some(after), TimeMs(!from.0))
        }
    };
    for (key, _) in scan_all(rows, Table::CaseIndex, prefix, after) {
        if time_of(&key).is_none_or(|time| time > end) {
            return;
        }
        let case = id_of(&key).and_then(|id| read_case(rows, tenant, id));
        if case.is_some_and(|case| !visit(&case)) {
            return;
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct CaseSearch {
    /// The lists to merge. A case in several of them is returned once.
    pub lists: Vec<CaseList>,
    /// Restricts the search to closed or to open cases.
    pub is_closed: Option<bool>,
    /// The cursor from [`CaseMatches::next`].
    pub after: Option<Vec<u8>>,
    /// The maximum number of results.
    pub limit: usize,
    /// The maximum number of cases to scan.
    pub scan_limit: usize,
}

#[derive(Clone, Debug, Default)]
pub struct CaseMatches {
    /// In index order.
    pub cases: Vec<Case>,
    /// The cursor of the next page, if there may be one.
    pub next: Option<Vec<u8>>,
}

impl CaseSearch {
    /// The next page of sort keys, merged across all lists.
    fn next_keys(&self, rows: &(impl RowsRead + ?Sized), tenant: &TenantId, after: Option<&[u8]>) -> Vec<Vec<u8>> {
        let state_prefix: Vec<u8> = self.is_closed.map(u8::from).into_iter().collect();
        // Ignore a cursor that precedes the requested range.
        let after = after.filter(|after| *after > state_prefix.as_slice());
        let mut merged = BTreeSet::new();
        for list in &self.lists {
            let list_prefix = list.prefix(tenant);
            let prefix = [list_prefix.as_slice(), &state_prefix].concat();
            let after = after.map(|after| [list_prefix.as_slice(), after].concat());
            let page = rows.scan(Table::CaseIndex, &prefix, after.as_deref(), PAGE);
            merged.extend(page.into_iter().filter_map(|(mut key, _)| {
                let sort_key = key.split_off(list_prefix.len().min(key.len()));
                (sort_key.len() == SORT_KEY_BYTES).then_some(sort_key)
            }));
        }
        merged.into_iter().take(PAGE).collect()
    }
}

pub fn find_cases(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    search: &CaseSearch,
    predicate: impl Fn(&Case) -> bool,
) -> CaseMatches {
    let mut found = CaseMatches::default();
    let (mut after, mut budget) = (search.after.clone(), search.scan_limit);
    loop {
        let sort_keys = search.next_keys(rows, tenant, after.as_deref());
        let is_last = sort_keys.len() < PAGE;
        for sort_key in sort_keys {
            if found.cases.len() >= search.limit || budget == 0 {
                found.next = after;
                return found;
            }
            budget -= 1;
            let case = id_of(&sort_key).and_then(|id| read_case(rows, tenant, id));
            found.cases.extend(case.filter(&predicate));
            after = Some(sort_key);
        }
        if is_last {
            return found;
        }
    }
}
