//! A viewer's access restrictions, serialisable for the query process.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use strowger_model::site::PrivacyLevel;

/// The restrictions of a query. The default has none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Viewer {
    /// A row must pass all of them.
    pub filters: Vec<RowFilter>,
    /// Tables that appear empty.
    pub hidden_tables: BTreeSet<String>,
    /// Hides customers, and the records of a customer or client.
    #[serde(rename = "hides_customers")]
    pub redacts_customers: bool,
    pub masking: Masking,
}

/// A row-level access filter that restricts a viewer to some queues, some teams or one client.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct RowFilter {
    /// The client's name, with the row ids for which it is in scope; `None` unless this is a client's filter.
    pub client: Option<NameRanges>,
    /// Queues, by row id.
    pub queues: NameRanges,
    /// A team lead's agents, by row id. If set, they determine which history rows are visible, and `queues` grants
    /// access only to totals.
    pub members: Option<NameRanges>,
    /// Campaigns, by row id.
    pub campaigns: NameRanges,
    /// Agents, by time.
    pub agents: NameRanges,
    /// Case owners, by row id.
    pub owners: NameRanges,
    /// Case owners, by the time of the last change.
    pub dated_owners: NameRanges,
}

/// The ranges of row ids or times for which each name is in scope. A name that was reused by another owner has gaps.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NameRanges(BTreeMap<String, Vec<Range<u64>>>);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Masking {
    /// Phone numbers and e-mail addresses, in any column.
    pub numbers: PrivacyLevel,
    /// The site's own numbers, which stay visible.
    pub own_numbers: BTreeSet<String>,
    #[serde(rename = "hides_names")]
    pub redacts_names: bool,
    #[serde(rename = "hides_ids")]
    pub redacts_ids: bool,
    #[serde(rename = "hides_text")]
    pub redacts_text: bool,
    /// The values of custom fields, call data and answers.
    #[serde(rename = "hides_fields")]
    pub redacts_fields: bool,
}

impl RowFilter {
    /// True if a call or conversation counts in the scope's totals.
    pub fn has_contact(
        &self,
        id: u64,
        client: Option<&str>,
        routed_queues: &[&str],
        campaign_queue: Option<&str>,
    ) -> bool {
        let has_queue = |queue: &&str| self.queues.covers(queue, id, id);
        match &self.client {
            Some(clients) => {
                client.is_some_and(|name| clients.covers(name, id, id)) && routed_queues.iter().all(has_queue)
            }
            None => routed_queues.iter().chain(&campaign_queue).any(has_queue),
        }
    }
}

impl NameRanges {
    /// Adds a name with the ranges in which `is_visible` is true. Its result may change only at `bounds`.
    pub fn add(&mut self, name: &str, bounds: impl IntoIterator<Item = u64>, is_visible: impl Fn(u64) -> bool) {
        let bounds: BTreeSet<u64> = bounds.into_iter().chain([0, u64::MAX]).collect();
        let mut ranges: Vec<Range<u64>> = Vec::new();
        for (&start, &end) in bounds.iter().zip(bounds.iter().skip(1)).filter(|(start, _)| is_visible(**start)) {
            match ranges.last_mut() {
                Some(last) if last.end == start => last.end = end,
                _ => ranges.push(start..end),
            }
        }
        self.0.insert(name.to_owned(), ranges);
    }

    /// The first name, or an empty string.
    pub(super) fn first_name(&self) -> &str {
        self.0.keys().next().map_or("", String::as_str)
    }

    /// True if a name is in scope from `first` to `last`, inclusive.
    pub(super) fn covers(&self, name: &str, first: u64, last: u64) -> bool {
        let mut ranges = self.0.get(name).into_iter().flatten();
        ranges.any(|range| range.contains(&first) && last < range.end)
    }
}
