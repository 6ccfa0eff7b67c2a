//! The lists in which cases stand, and how they are read.
//!
//! Each list is a part of [`Table::CaseIndex`]. Its rows end with the place of a case: whether it is over, a time, and
//! the id. So open cases come first, by their dates, and then those that are closed, the newest first. One place means
//! the same in every list: several lists are read as one, and a reader goes on behind any place.

use std::collections::BTreeSet;

use super::{Case, CaseOwner, NOBODY};
use crate::encoding::decode_row;
use crate::ids::{CallId, CaseId, ClientName, CustomerId, KindName, QueueName, TenantId};
use crate::keys::{append, index_prefix, time_of, trailing_u64};
use crate::number::E164;
use crate::ports::{RowsRead, Table};
use crate::scan::scan_all;
use crate::time::TimeMs;

/// Bytes of a place: one for the state, a time and the id.
pub const PLACE_BYTES: usize = 17;
/// Places read at once.
const PAGE: usize = 256;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CaseList {
    All,
    /// Those for which a customer waits.
    Customer(CustomerId),
    /// Those of an owner, or of nobody.
    Owner(Option<CaseOwner>),
    Kind(KindName),
    Client(ClientName),
    /// Those whose first call came through this queue.
    Queue(QueueName),
    /// Those of a caller of whom only the number is known, and proven.
    Number(E164),
    External(String),
}

impl CaseList {
    fn prefix(&self, tenant: &TenantId) -> Vec<u8> {
        let (letter, name) = match self {
            Self::All => (b'a', String::new()),
            Self::Customer(customer) => (b'c', customer.to_string()),
            Self::Owner(owner) => {
                let owner = owner.as_ref().map(ToString::to_string);
                (b'o', owner.unwrap_or_else(|| NOBODY.to_owned()))
            }
            Self::Kind(kind) => (b'k', kind.to_string()),
            Self::Client(client) => (b'i', client.to_string()),
            Self::Queue(queue) => (b'q', queue.to_string()),
            Self::Number(number) => (b'p', number.to_string()),
            Self::External(id) => (b'x', id.clone()),
        };
        index_prefix(tenant, letter, &name)
    }

    /// The lists in which a case stands.
    fn of(case: &Case) -> Vec<Self> {
        let content = &case.content;
        let customer = content.customer.clone().map(Self::Customer);
        let client = content.client.clone().map(Self::Client);
        let queue = case.queue.clone().map(Self::Queue);
        let is_unknown = content.customer.is_none() && case.is_proven;
        let number = content.number.filter(|_| is_unknown);
        let number = number.map(Self::Number);
        let always = [Self::All, Self::Owner(content.owner.clone()), Self::Kind(content.kind.clone())];
        let external = case.external_id.clone().map(Self::External);
        let others = [customer, client, queue, number, external].into_iter().flatten();
        always.into_iter().chain(others).collect()
    }
}

pub(super) fn at(mut prefix: Vec<u8>, time: TimeMs, id: CaseId) -> Vec<u8> {
    prefix.extend_from_slice(&time.0.to_be_bytes());
    prefix.extend_from_slice(&id.0.to_be_bytes());
    prefix
}

/// The id with which a key ends.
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

/// The place of a case in its lists.
fn place(case: &Case) -> Vec<u8> {
    let (is_over, time) = match case.closed_at {
        Some(closed) => (1, TimeMs(!closed.0)),
        None => (0, case.content.due.unwrap_or(TimeMs(u64::MAX))),
    };
    at(vec![is_over], time, case.id)
}

/// Beginning of the rows of a kind's cases by the next date of which their owners are told.
fn timers(tenant: &TenantId, kind: &KindName) -> Vec<u8> {
    index_prefix(tenant, b't', kind.as_str())
}

/// All rows that lead to a case.
pub fn index_rows(case: &Case) -> Vec<Vec<u8>> {
    let (tenant, place) = (&case.tenant, place(case));
    let lists = CaseList::of(case).into_iter();
    let lists = lists.map(|list| [list.prefix(tenant), place.clone()].concat());
    let opened = at(index_prefix(tenant, b'n', ""), case.opened_at, case.id);
    let kind = &case.content.kind;
    let timer = case.next_date().map(|date| at(timers(tenant, kind), date, case.id));
    let calls = case.calls.iter().map(|call| append(of_call(tenant, *call), case.id.0.to_be_bytes()));
    lists.chain([opened]).chain(timer).chain(calls).chain(case.appointment_keys()).collect()
}

fn of_call(tenant: &TenantId, call: CallId) -> Vec<u8> {
    index_prefix(tenant, b'l', &call.to_string())
}

pub fn cases_of_call(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, call: CallId) -> Vec<Case> {
    let page = rows.scan(Table::CaseIndex, &of_call(tenant, call), None, PAGE);
    let ids = page.iter().filter_map(|(key, _)| id_of(key));
    ids.filter_map(|id| read_case(rows, tenant, id)).collect()
}

/// The earliest date of a kind's open cases.
pub fn first_due(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, kind: &KindName) -> Option<TimeMs> {
    let mut prefix = CaseList::Kind(kind.clone()).prefix(tenant);
    prefix.push(0);
    let page = rows.scan(Table::CaseIndex, &prefix, None, 1);
    let first = page.first().and_then(|(key, _)| time_of(key));
    first.filter(|due| *due < TimeMs(u64::MAX))
}

/// The cases of a kind whose owners are to be told of a date by now, at most `most`.
pub fn due_cases(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    kind: &KindName,
    (now, most): (TimeMs, usize),
) -> Vec<Case> {
    let page = rows.scan(Table::CaseIndex, &timers(tenant, kind), None, most);
    let due = page.iter().filter(|(key, _)| time_of(key).is_some_and(|time| time <= now));
    let ids = due.filter_map(|(key, _)| id_of(key));
    ids.filter_map(|id| read_case(rows, tenant, id)).collect()
}

/// The first time at which owners of this kind's cases are to be told of a date.
pub fn next_timer(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, kind: &KindName) -> Option<TimeMs> {
    let page = rows.scan(Table::CaseIndex, &timers(tenant, kind), None, 1);
    page.first().and_then(|(key, _)| time_of(key))
}

/// Cases that are counted together.
#[derive(Clone, Copy, Debug)]
pub(super) enum CaseSubset {
    Open,
    /// Those that were opened from one time on and before another one.
    Opened(TimeMs, TimeMs),
    /// The same of those that were closed, and are.
    Closed(TimeMs, TimeMs),
}

/// Shows each case of a part, as long as `take` returns true.
pub(super) fn for_each_case(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    part: CaseSubset,
    mut take: impl FnMut(&Case) -> bool,
) {
    let all = CaseList::All.prefix(tenant);
    let (prefix, after, end) = match part {
        CaseSubset::Open => ([all.as_slice(), &[0]].concat(), None, TimeMs(u64::MAX)),
        CaseSubset::Opened(from, to) => {
            let prefix = index_prefix(tenant, b'n', "");
            let after = at(prefix.clone(), from, CaseId(0));
            (prefix, Some(after), to.before(1))
        }
        CaseSubset::Closed(from, to) => {
            // Time counts down there.
            let prefix = [all.as_slice(), &[1]].concat();
            let after = at(prefix.clone(), TimeMs(!to.0), CaseId(u64::MAX));
            (prefix, Some(after), TimeMs(!from.0))
        }
    };
    for (key, _) in scan_all(rows, Table::CaseIndex, prefix, after) {
        if time_of(&key).is_none_or(|time| time > end) {
            return;
        }
        let case = id_of(&key).and_then(|id| read_case(rows, tenant, id));
        if case.is_some_and(|case| !take(&case)) {
            return;
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct CaseSearch {
    /// The lists that are read as one; a case in several of them is found once.
    pub lists: Vec<CaseList>,
    /// Only those that are over, or only the others.
    pub is_over: Option<bool>,
    /// The place behind which to begin, as [`CaseMatches::next`] gave it.
    pub after: Option<Vec<u8>>,
    /// Cases wanted.
    pub most: usize,
    /// Cases looked at for them.
    pub look_at: usize,
}

#[derive(Clone, Debug, Default)]
pub struct CaseMatches {
    /// In the order of the lists.
    pub cases: Vec<Case>,
    /// The place behind which there may be more.
    pub next: Option<Vec<u8>>,
}

impl CaseSearch {
    /// The next places in all lists together.
    fn places(&self, rows: &(impl RowsRead + ?Sized), tenant: &TenantId, after: Option<&[u8]>) -> Vec<Vec<u8>> {
        let first: Vec<u8> = self.is_over.map(u8::from).into_iter().collect();
        // A place before the first one that is wanted leads nowhere.
        let after = after.filter(|after| *after > first.as_slice());
        let mut all = BTreeSet::new();
        for list in &self.lists {
            let own = list.prefix(tenant);
            let prefix = [own.as_slice(), &first].concat();
            let after = after.map(|after| [own.as_slice(), after].concat());
            let page = rows.scan(Table::CaseIndex, &prefix, after.as_deref(), PAGE);
            all.extend(page.into_iter().filter_map(|(mut key, _)| {
                let place = key.split_off(own.len().min(key.len()));
                (place.len() == PLACE_BYTES).then_some(place)
            }));
        }
        all.into_iter().take(PAGE).collect()
    }
}

pub fn find_cases(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    search: &CaseSearch,
    is_meant: impl Fn(&Case) -> bool,
) -> CaseMatches {
    let mut found = CaseMatches::default();
    let (mut after, mut left) = (search.after.clone(), search.look_at);
    loop {
        let places = search.places(rows, tenant, after.as_deref());
        let is_last = places.len() < PAGE;
        for place in places {
            if found.cases.len() >= search.most || left == 0 {
                found.next = after;
                return found;
            }
            left -= 1;
            let case = id_of(&place).and_then(|id| read_case(rows, tenant, id));
            found.cases.extend(case.filter(&is_meant));
            after = Some(place);
        }
        if is_last {
            return found;
        }
    }
}
