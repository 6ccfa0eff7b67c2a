//! Translates a CDR filter into a search index query. The query returns every call that the filter matches, and
//! possibly others.

use std::collections::BTreeSet;

use strowger_analytics::search::{Collection, Field, GRAM, Query, SearchIndex, last_digits};
use strowger_model::crm::case::read_case;
use strowger_model::ids::{CallId, CaseId};
use strowger_model::number::DIGITS_MIN;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::statistics::counted_event::DrillDownStat;
use strowger_state::tables::crm::{CUSTOMER, RECORD};

use super::facets::{Facets, Term};
use super::target_misses::Misses;
use super::{CdrSearchFilter, NumberFilter};
use crate::search::{customer_query, scope_attribute};
use crate::security::access_scope::AccessScope;
use crate::view::acd::agent_name;

/// Maximum number of customers or cases listed in a query. With more, so many calls match that a plain scan finds them
/// quickly.
const OPERANDS_MAX: usize = 1_000;

impl CdrSearchFilter {
    pub(super) fn index_query(&self, rows: &dyn RowsRead, index: &SearchIndex<'_>) -> Query {
        let campaign = self.facets.as_ref().and_then(|facets| facets.campaign.as_deref());
        let single = [
            (Field::Queue, self.queue.as_deref()),
            (Field::Agent, self.agent.as_deref()),
            (Field::Customer, self.customer.as_ref().map(|id| id.as_str())),
            (Field::Trunk, self.trunk.as_deref()),
            (Field::Client, self.client.as_deref()),
            (Field::Campaign, campaign),
            (Field::Counted, self.counted.map(DrillDownStat::as_str)),
            (Field::Disposition, self.disposition.map(|disposition| disposition.as_str())),
            (Field::Abandoned, self.abandoned.then_some("")),
        ];
        let mut attributes: Vec<(Field, Vec<String>)> =
            single.into_iter().filter_map(|(field, value)| Some((field, vec![value?.to_owned()]))).collect();
        attributes.extend(scope_attribute(&self.scope));
        if let Some(team) = &self.team {
            attributes.push((Field::Agent, team.iter().map(ToString::to_string).collect()));
        }
        if self.outcome.is_some()
            && let Some(names) = index.names(Field::Outcome, |name| self.matches_outcome(name))
        {
            attributes.push((Field::Outcome, names));
        }
        let parts = [
            Some(Query::call_attributes(&attributes)),
            self.number.as_ref().map(NumberFilter::index_query),
            self.misses.as_ref().map(Misses::index_query),
            self.facets.as_ref().map(|facets| facets.index_query(rows, index, &self.scope)),
        ];
        Query::all(parts.into_iter().flatten())
    }
}

impl Misses {
    fn index_query(&self) -> Query {
        match self {
            Self::Counted(_, goal, _) if !goal.queues.is_empty() => Query::one_of(Field::Queue, &goal.queues),
            Self::Reviewed(calls) if calls.len() <= OPERANDS_MAX => Query::one_of(Field::Call, calls),
            Self::Canary(run, _) => Query::is(Field::Canary, run.to_string()),
            Self::Counted(..) | Self::Reviewed(_) => Query::Everything,
        }
    }
}

impl NumberFilter {
    /// Selects the calls or recordings that may have this number, without using any masked digit.
    pub fn index_query(&self) -> Query {
        let suffix = self.common_suffix();
        if self.mask.shows_numbers() && suffix.len() == DIGITS_MIN {
            Query::number(&suffix)
        } else if self.mask.shows_numbers() && suffix.len() < GRAM {
            Query::digits(&suffix)
        } else if self.mask.redacts_names() || suffix.len() < GRAM {
            Query::Everything
        } else {
            let digits = self.mask.shows_numbers().then(|| Query::digits(&suffix));
            Query::all([Query::is(Field::NumberSuffix, last_digits(&suffix, GRAM)), digits.unwrap_or_default()])
        }
    }

    /// The trailing digits that all matching numbers share. The leading digits may be absent from a stored number,
    /// because the area code or a route's prefix supplies them.
    fn common_suffix(&self) -> String {
        let Some(site) = &self.site else {
            return last_digits(&self.text, DIGITS_MIN);
        };
        let e164 = self.e164.map_or_else(|| self.text.clone(), |number| number.to_string());
        let national = e164.strip_prefix(&format!("+{}", site.numbering.country)).unwrap_or(&e164);
        let prefixes: BTreeSet<&str> = site.routes.iter().map(|route| route.prepend.as_str()).chain([""]).collect();
        (0..DIGITS_MIN)
            .map(|count| last_digits(national, count))
            .find(|suffix| prefixes.iter().any(|prefix| self.is_same(&format!("{prefix}{suffix}"))))
            .unwrap_or_else(|| last_digits(national, DIGITS_MIN))
    }
}

impl Facets {
    fn index_query(&self, rows: &dyn RowsRead, index: &SearchIndex<'_>, scope: &AccessScope) -> Query {
        let terms = self.terms.iter().map(|term| self.term_query(rows, index, scope, term));
        let segment =
            self.segment.as_ref().map(|name| calls_of_customers(rows, index, &Query::is(Field::Segment, name)));
        let product = self.product.as_ref().and_then(|id| self.calls_for_product(rows, index, id));
        let ivr = Query::filter(Field::Ivr, self.ivr.as_ref());
        Query::all(terms.chain(segment).chain(product).chain([ivr]))
    }

    /// The index query that selects candidates for [`Self::matches`].
    pub(crate) fn term_query(
        &self,
        rows: &dyn RowsRead,
        index: &SearchIndex<'_>,
        scope: &AccessScope,
        term: &Term,
    ) -> Query {
        let contains_term = |text: &str| text.to_lowercase().contains(&term.text);
        let mut parts = Vec::new();
        if let Some(number) = &term.number {
            // Selecting candidates by masked digits would leak them through cursors and response times.
            if !number.mask.shows_numbers() {
                return Query::Everything;
            }
            parts.extend([Query::digits(number.without_trunk_prefix()), number.index_query()]);
        } else {
            parts.push(index.named(Field::Disposition, |name| name.starts_with(&term.text)));
            parts.push(Query::one_of(Field::Call, call_id_from_suffix(&term.text)));
            if !scope.is_client_scope() {
                let agents = self
                    .site
                    .agents
                    .keys()
                    .filter(|agent| agent_name(&self.site, agent).is_some_and(|name| contains_term(&name)));
                parts.push(Query::one_of(Field::Agent, agents));
            }
            if self.can_view_names {
                parts.push(calls_of_customers(rows, index, &Query::substring(&term.text)));
            }
        }
        parts.extend([Field::Queue, Field::Agent, Field::Outcome].map(|field| index.named(field, contains_term)));
        Query::any(parts)
    }

    fn calls_for_product(&self, rows: &dyn RowsRead, index: &SearchIndex<'_>, product: &str) -> Option<Query> {
        let query = Query::is(Field::Product, product);
        let cases = index
            .ids(Collection::Cases, &query, 0..u64::MAX, false, OPERANDS_MAX)
            .filter(|ids| ids.len() < OPERANDS_MAX)?;
        let cases = cases.into_iter().filter_map(|id| read_case(rows, &self.site.tenant, CaseId(id)));
        let leads = index.keys(Table::Record, &query, OPERANDS_MAX)?;
        let lead_calls =
            leads.iter().filter_map(|key| call_id_from_suffix(RECORD.read(rows, key)?.content.id.as_str()));
        Some(Query::one_of(Field::Call, cases.flat_map(|case| case.calls).chain(lead_calls)))
    }
}

/// Parses a call id, or derives it from a lead's id, which differs from its call's id only in the prefix.
fn call_id_from_suffix(id: &str) -> Option<CallId> {
    format!("call_{}", id.split_once('_')?.1).parse().ok()
}

fn calls_of_customers(rows: &dyn RowsRead, index: &SearchIndex<'_>, customers: &Query) -> Query {
    let Some(keys) = index.keys(Table::Customer, customers, OPERANDS_MAX) else {
        return Query::is(Field::HasCustomer, "");
    };
    let customers = keys.iter().filter_map(|key| CUSTOMER.read(rows, key));
    Query::any(customers.map(|customer| customer_query(rows, &customer.tenant, &customer.profile.id)))
}
