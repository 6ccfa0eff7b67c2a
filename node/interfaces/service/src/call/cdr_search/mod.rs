//! Searches stored CDRs by time, number, queue and agent, in either direction.
//!
//! CDRs are ordered by end time, so a time range is found by binary search. The search index selects candidates within
//! the range; without it, every row is scanned. Each batch reads a bounded number of rows.

pub mod facets;
mod index_query;
pub mod target_misses;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use strowger_analytics::search::{Collection, Query, SearchIndex};
use strowger_dialplan::directory::to_e164;
use strowger_dialplan::numbering;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{Disposition, LegRole, LegRow};
use strowger_model::cluster::meta::{META_KEY, MetaRow};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, ClientName, CustomerId, Extension, QueueName};
use strowger_model::number::E164;
use strowger_model::ports::{Row, RowsRead, Table};
use strowger_model::site::Site;
use strowger_model::statistics::counted_event::DrillDownStat;
use strowger_model::statistics::statement::BillingTerms;
use strowger_model::time::TimeMs;
use strowger_platform::masking::Mask;

use crate::clients::billing::StatementCalls;
use crate::limits;
use crate::security::access_scope::AccessScope;

#[derive(Debug, Default)]
pub struct CdrSearchFilter {
    pub scope: AccessScope,
    /// Inclusive lower bound on the call's start, or on the time of the `counted` statistic.
    pub from: Option<TimeMs>,
    /// Exclusive upper bound on the call's start, or on the time of the `counted` statistic.
    pub to: Option<TimeMs>,
    /// The caller, the callee or one of the legs has this number.
    pub number: Option<NumberFilter>,
    pub queue: Option<String>,
    /// This agent answered the call or was offered it.
    pub agent: Option<String>,
    /// Like `agent`, for any of these agents.
    pub team: Option<BTreeSet<AgentId>>,
    pub customer: Option<CustomerId>,
    pub disposition: Option<Disposition>,
    /// Only abandoned calls.
    pub abandoned: bool,
    pub trunk: Option<String>,
    /// The call was answered for this client company.
    pub client: Option<String>,
    /// The call counts towards this statistic. The queue, agent and time filters then apply to the statistic.
    pub counted: Option<DrillDownStat>,
    /// The final outcome is this one or a descendant. With `statement`, it must match exactly.
    pub outcome: Option<String>,
    /// The call is in this subset of a client's billing statement.
    pub statement: Option<Arc<StatementCalls>>,
    /// Conditions that need further rows, and are therefore checked last.
    pub facets: Option<facets::Facets>,
    /// Only calls that counted against a target or canary.
    pub misses: Option<target_misses::Misses>,
}

/// A telephone number to find, by the rules of the tenant's country.
#[derive(Debug)]
pub struct NumberFilter {
    site: Option<Arc<Site>>,
    text: String,
    e164: Option<E164>,
    /// The principal's number masking.
    mask: Mask,
}

impl NumberFilter {
    pub fn new(site: Option<Arc<Site>>, text: &str) -> Self {
        let text = numbering::strip_separators(text).unwrap_or_else(|| text.to_owned());
        Self { e164: site.as_ref().and_then(|site| to_e164(site, &text)), site, text, mask: Mask::default() }
    }

    /// Applies a mask, so that masked numbers match only by their visible part. Otherwise repeated searches would
    /// reveal the hidden digits.
    pub fn with_mask(self, mask: Mask) -> Self {
        Self { mask, ..self }
    }

    /// True if `candidate` is the same number in any format, or is that number dialled with a prefix that a route
    /// strips. The latter finds refused calls, which have no leg that carries the stripped number.
    pub fn matches(&self, candidate: &str) -> bool {
        self.is_same(candidate) || self.without_prefix(candidate).is_some_and(|number| self.is_same(&number))
    }

    /// The number without the national trunk prefix `0`, so that it also matches the international format.
    fn without_trunk_prefix(&self) -> &str {
        let is_national = self.text.len() > 4;
        self.text.strip_prefix('0').filter(|_| is_national).unwrap_or(&self.text)
    }

    fn is_same(&self, candidate: &str) -> bool {
        let masked = self.mask.redact_text(candidate);
        if masked != candidate {
            return masked == self.mask.redact_text(&self.text);
        }
        let candidate_e164 = || to_e164(self.site.as_deref()?, candidate);
        candidate == self.text || (self.e164.is_some() && candidate_e164() == self.e164)
    }

    fn without_prefix(&self, dialled: &str) -> Option<String> {
        let site = self.site.as_deref()?;
        let is_extension = site.extensions.contains_key(&Extension::from(dialled));
        let route =
            site.route_for(None, dialled).or_else(|| site.routes.iter().find(|route| route.matches(dialled)))?;
        route.rewrite(dialled).filter(|number| !is_extension && number != dialled)
    }
}

impl CdrSearchFilter {
    fn matches(&self, row: &CdrRow) -> bool {
        let passes =
            |filter: &Option<String>, predicate: &dyn Fn(&str) -> bool| filter.as_deref().is_none_or(predicate);
        let legs = || row.legs.iter();
        if let Some(stat) = self.counted {
            return self.is_counted(row, stat) && self.matches_other_filters(row);
        }
        self.matches_other_filters(row)
            && self.is_in_time_range(row.started_at)
            && passes(&self.queue, &|queue| row.attribution().has_queue(queue))
            && passes(&self.agent, &|agent| {
                row.attribution().has_agent(agent) || legs().any(|leg| is_offer_to(leg, agent))
            })
            && self.team.as_ref().is_none_or(|team| {
                let offered = legs().filter_map(|leg| match &leg.role {
                    LegRole::Agent(agent) => Some(agent),
                    LegRole::Caller | LegRole::Extension(_) | LegRole::Trunk(..) | LegRole::Supervisor(_) => None,
                });
                row.attribution().agents().chain(offered).any(|agent| team.contains(agent))
            })
    }

    /// True if the call counts towards `stat` for the requested queue, agents and time range.
    fn is_counted(&self, row: &CdrRow, stat: DrillDownStat) -> bool {
        if stat == DrillDownStat::Outcomes {
            return row.counted_outcomes().iter().any(|outcome| {
                (self.client.is_none() || outcome.queue.is_some() || outcome.client.is_some())
                    && self.matches_outcome(&outcome.name)
                    && self.matches_event(row.ended_at, outcome.queue.as_ref(), Some(&outcome.agent))
            });
        }
        let mut events = row.counted.iter().filter(|event| stat.counts(event.event));
        let campaign_queue = row.attribution().campaign_queue.filter(|_| stat == DrillDownStat::Outbound);
        events.any(|event| self.matches_event(event.at, event.queue.as_ref().or(campaign_queue), event.agent.as_ref()))
    }

    fn is_in_time_range(&self, at: TimeMs) -> bool {
        self.from.is_none_or(|from| at >= from) && self.to.is_none_or(|to| at < to)
    }

    /// True if a counted event passes the time, queue and agent filters.
    fn matches_event(&self, at: TimeMs, queue: Option<&QueueName>, agent: Option<&AgentId>) -> bool {
        let is_in_team = |team: &BTreeSet<AgentId>| agent.is_some_and(|agent| team.contains(agent));
        self.is_in_time_range(at)
            && (self.queue.is_none() || self.queue.as_deref() == queue.map(QueueName::as_str))
            && (self.agent.is_none() || self.agent.as_deref() == agent.map(AgentId::as_str))
            && self.team.as_ref().is_none_or(is_in_team)
    }

    fn has_matching_outcome(&self, row: &CdrRow) -> bool {
        let terms =
            self.statement.as_ref().and_then(|statement| BillingTerms::effective_at(&statement.terms, row.ended_at));
        self.outcome.is_none()
            || terms
                .map_or_else(|| row.final_outcomes(), |terms| terms.outcomes(row))
                .iter()
                .any(|outcome| self.matches_outcome(&outcome.name))
    }

    /// True for the requested outcome or one in its group. Statements have no groups.
    fn matches_outcome(&self, name: &str) -> bool {
        let Some(expected) = &self.outcome else {
            return true;
        };
        let suffix = name.strip_prefix(expected.as_str());
        let is_group = self.statement.is_none();
        suffix.is_some_and(|suffix| suffix.is_empty() || is_group && suffix.starts_with('/'))
    }

    /// Applies the filters other than time, queue and agent.
    fn matches_other_filters(&self, row: &CdrRow) -> bool {
        let client = row.client.as_ref().map(ClientName::as_str);
        let mut legs = row.legs.iter();
        self.scope.can_view_cdr(row)
            && self.has_matching_outcome(row)
            && self.misses.as_ref().is_none_or(|misses| misses.matches(row))
            && self.statement.as_ref().is_none_or(|statement| statement.contains(row))
            && (self.client.is_none() || self.client.as_deref() == client)
            && (self.customer.is_none() || self.customer == row.customer)
            && self.disposition.is_none_or(|disposition| disposition == row.disposition)
            && (!self.abandoned || row.is_abandoned())
            && self.trunk.as_ref().is_none_or(|name| row.uses_trunk(name))
// Calls with a withheld number never match a number search, which would reveal it.
&& (self.number.is_none() || self.scope.withheld_in_cdr(row).is_empty())
            && self.number.as_ref().is_none_or(|number| {
                number.matches(&row.from) || number.matches(&row.to) || legs.any(|leg| number.matches(party(leg)))
            })
    }
}

fn is_offer_to(leg: &LegRow, agent: &str) -> bool {
    matches!(&leg.role, LegRole::Agent(offered) if offered.as_str() == agent)
}

fn party(leg: &LegRow) -> &str {
    match &leg.role {
        LegRole::Extension(extension) | LegRole::Supervisor(extension) => extension.as_str(),
        LegRole::Trunk(_, number) => number,
        LegRole::Caller | LegRole::Agent(_) => "",
    }
}

/// The direction of a search, and the record where it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Oldest first, from the record after this one.
    OldestFirst(Option<u64>),
    /// Newest first, from the record before this one.
    NewestFirst(u64),
}

/// A search in progress.
#[derive(Debug)]
pub struct CdrScan {
    filter: CdrSearchFilter,
    newest_first: bool,
    /// Keys still to be read.
    remaining: Range<u64>,
    /// Width of the next key range in a reverse scan.
    span: u64,
}

/// Initial key range of a reverse scan: a few hundred log entries.
const FIRST_SPAN: u64 = 1 << 24;

/// A page of rows in search order, and the key range that remains after it.
struct Page {
    rows: Vec<Row>,
    remaining: Range<u64>,
}

impl CdrScan {
    /// Computes the key range to scan.
    pub fn begin(filter: CdrSearchFilter, order: Order, rows: &dyn RowsRead) -> Self {
        let (newest_first, mut remaining) = match order {
            Order::OldestFirst(after) => {
                let start = after.map_or(0, |key| key.saturating_add(1));
                (false, start..u64::MAX)
            }
            Order::NewestFirst(before) => (true, 0..before),
        };
        if let Some(from) = filter.from {
            // A call that started at or after `from` also ended at or after it.
            remaining.start = ended_since(rows, from, remaining.clone());
        }
        if let Some(statement) = &filter.statement {
            remaining.start = ended_since(rows, statement.from, remaining.clone());
            remaining.end = ended_before(rows, statement.to, remaining.clone());
        }
        if let Some(to) = filter.to {
            let latest = to.plus(limits::CALL_MS_MAX);
            remaining.end = ended_before(rows, latest, remaining.clone());
        }
        Self { filter, newest_first, remaining, span: FIRST_SPAN }
    }

    /// Scans until `limit` records match, the batch budget is spent or the range is exhausted.
    pub fn next_batch(&mut self, rows: &dyn RowsRead, limit: usize) -> Vec<(Vec<u8>, CdrRow)> {
        self.next_indexed(rows, &SearchIndex::default(), Query::Everything, limit)
    }

    /// Like `next_batch`, but reads only the index's candidates if it is available. Records outside `hint` may be
    /// skipped.
    pub fn next_indexed(
        &mut self,
        rows: &dyn RowsRead,
        index: &SearchIndex<'_>,
        hint: Query,
        limit: usize,
    ) -> Vec<(Vec<u8>, CdrRow)> {
        let query = Query::all([hint, self.filter.index_query(rows, index)]);
        let mut found = Vec::new();
        let mut read = 0;
        while found.len() < limit && read < limits::CDRS_PER_BATCH && !self.remaining.is_empty() {
            // Increase the page size by the number of rows read so far, since too few of them have matched.
            let size = limit.saturating_add(read).min(limits::PAGE_MAX);
            let page = self.candidates(rows, index, &query, size).unwrap_or_else(|| self.page(rows));
            let mut remaining = page.remaining;
            for (key, value) in page.rows {
                read += 1;
                let row = decode_row::<CdrRow>(&value).filter(|row| self.filter.matches(row));
                let (facets, scope) = (self.filter.facets.as_ref(), &self.filter.scope);
                let row = row.filter(|row| facets.is_none_or(|all| all.matches_facets(rows, scope, row)));
                let Some(row) = row else { continue };
                let at = decode_key(&key);
                found.push((key, row));
                if found.len() == limit {
                    remaining = if self.newest_first {
                        self.remaining.start..at
                    } else {
                        at.saturating_add(1)..self.remaining.end
                    };
                    break;
                }
            }
            self.remaining = remaining;
        }
        if first_from(rows, self.remaining.start).is_none_or(|(key, _)| key >= self.remaining.end) {
            self.remaining = 0..0;
        }
        found
    }

    /// The cursor from which to resume the search; `None` at the end.
    pub fn next_cursor(&self) -> Option<u64> {
        if self.remaining.is_empty() {
            None
        } else if self.newest_first {
            Some(self.remaining.end)
        } else {
            self.remaining.start.checked_sub(1)
        }
    }

    fn candidates(&self, rows: &dyn RowsRead, index: &SearchIndex<'_>, query: &Query, size: usize) -> Option<Page> {
        let ids = index.ids(Collection::Calls, query, self.remaining.clone(), self.newest_first, size)?;
        let remaining = match ids.last().filter(|_| ids.len() == size) {
            Some(last) if self.newest_first => self.remaining.start..*last,
            Some(last) => last.saturating_add(1)..self.remaining.end,
            None => 0..0,
        };
        let keys = ids.iter().map(|id| id.to_be_bytes());
        let rows = keys.filter_map(|key| Some((key.to_vec(), rows.get(Table::Cdr, &key)?))).collect();
        Some(Page { rows, remaining })
    }

    fn page(&mut self, rows: &dyn RowsRead) -> Page {
        if self.newest_first {
            return self.page_back(rows);
        }
        let Range { start, end } = self.remaining;
        let mut page = scan_from(rows, start, limits::PAGE_MAX);
        page.retain(|(key, _)| decode_key(key) < end);
        let remaining = match page.last() {
            Some((key, _)) if page.len() == limits::PAGE_MAX => decode_key(key).saturating_add(1)..end,
            _ => 0..0,
        };
        Page { rows: page, remaining }
    }

    /// Storage only scans forwards, so key ranges are read starting from the end. The range widens where rows are
    /// sparse and narrows when it overflows a page.
    fn page_back(&mut self, rows: &dyn RowsRead) -> Page {
        let Range { start, mut end } = self.remaining;
        while start < end {
            let span = self.span.min(end - start);
            let from = end - span;
            let mut page = scan_from(rows, from, limits::PAGE_MAX);
            page.retain(|(key, _)| decode_key(key) < end);
            if page.len() == limits::PAGE_MAX && span > 1 {
                self.span = span / 2;
                continue;
            }
            end = from;
            if page.len() < limits::PAGE_MAX / 4 {
                self.span = span.saturating_mul(2);
            }
            if !page.is_empty() {
                page.reverse();
                return Page { rows: page, remaining: start..end };
            }
        }
        Page { rows: Vec::new(), remaining: 0..0 }
    }
}

/// The CDR of an ended call, with its key.
pub fn find_by_call(rows: &dyn RowsRead, call: CallId) -> Option<(Vec<u8>, CdrRow)> {
    let key = rows.get(Table::CdrByCall, &call.0.to_be_bytes())?;
    let row = decode_row(&rows.get(Table::Cdr, &key)?)?;
    Some((key, row))
}

/// Decodes a CDR key, which is the record's id.
fn decode_key(key: &[u8]) -> u64 {
    key.try_into().map_or(0, u64::from_be_bytes)
}

/// Scans CDRs starting at `key`.
pub(crate) fn scan_from(rows: &dyn RowsRead, key: u64, limit: usize) -> Vec<Row> {
    let after = key.checked_sub(1).map(u64::to_be_bytes);
    let after = after.as_ref().map(<[u8; 8]>::as_slice);
    rows.scan(Table::Cdr, &[], after, limit)
}

/// The first CDR at or after `key`, with its commit time, which is usually the end of the call.
fn first_from(rows: &dyn RowsRead, key: u64) -> Option<(u64, TimeMs)> {
    let page = scan_from(rows, key, 1);
    let (key, value) = page.first()?;
    let ended_at = decode_row::<CdrRow>(value).map_or(TimeMs(u64::MAX), |row| row.committed_at.unwrap_or(row.ended_at));
    Some((decode_key(key), ended_at))
}

/// A lower bound within `keys`: every CDR before the returned key ended before `time`.
pub(crate) fn ended_since(rows: &dyn RowsRead, time: TimeMs, keys: Range<u64>) -> u64 {
    let first = |run: Range<u64>| {
        let key = bisect(rows, time, run.clone());
        let is_found = run.end == keys.end || first_from(rows, key).is_some_and(|(found, _)| found < run.end);
        is_found.then_some(key)
    };
    ordered_runs(rows, &keys).into_iter().find_map(first).unwrap_or(keys.end)
}

/// An upper bound within `keys`: every CDR from the returned key onwards ended at or after `time`.
pub(crate) fn ended_before(rows: &dyn RowsRead, time: TimeMs, keys: Range<u64>) -> u64 {
    let last = |run: Range<u64>| Some(bisect(rows, time, run.clone())).filter(|key| *key > run.start);
    ordered_runs(rows, &keys).into_iter().rev().find_map(last).unwrap_or(keys.start)
}

/// A range that contains every ID allocated in a period. IDs of all kinds increase with the log index, so the times of
/// CDRs can also bound the IDs of other rows.
pub(crate) fn ids_around(rows: &dyn RowsRead, period: &Range<TimeMs>, end: u64) -> Range<u64> {
    let mut ids = 0..end;
    if ordered_runs(rows, &ids).len() > 1 {
        return ids;
    }
    if period.start.0 > 0 {
        ids.start = bisect(rows, period.start.before(limits::CALL_MS_MAX), 0..end);
    }
    if let Some(latest) = period.end.0.checked_add(limits::CALL_MS_MAX) {
        ids.end = first_from(rows, bisect(rows, TimeMs(latest), 0..end)).map_or(end, |(id, _)| id.min(end));
    }
    ids
}

/// Splits `keys` into ranges that are each sorted by time, cutting wherever the clock stepped backwards.
fn ordered_runs(rows: &dyn RowsRead, keys: &Range<u64>) -> Vec<Range<u64>> {
    let meta = rows.get(Table::Meta, META_KEY).and_then(|row| decode_row::<MetaRow>(&row));
    let reversals = meta.map(|meta| meta.clock.reversals).unwrap_or_default();
    let cuts = reversals.iter().map(|step| step.first_id).filter(|id| keys.contains(id));
    let starts = std::iter::once(keys.start).chain(cuts.clone());
    starts.zip(cuts.chain([keys.end])).map(|(start, end)| start..end).collect()
}

/// The first key of an ordered run whose call ended at or after `time`.
fn bisect(rows: &dyn RowsRead, time: TimeMs, keys: Range<u64>) -> u64 {
    let Range { mut start, mut end } = keys;
    while start < end {
        let middle = start + (end - start) / 2;
        match first_from(rows, middle) {
            Some((key, ended_at)) if key < end && ended_at < time => start = key.saturating_add(1),
            _ => end = middle,
        }
    }
    start
}

#[cfg(test)]
mod tests;
