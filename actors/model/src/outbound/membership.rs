//! Leads that are on several lists. Such a lead has a single call history, but separate file data for each list. The
//! task's own fields hold the data for the list that currently dials it, and each `Membership` holds the data for one
//! other list.

use serde::{Deserialize, Serialize};

use crate::call::data::Variables;
use crate::ids::ListId;
use crate::number::E164;
use crate::outbound::task::Task;

/// A lead's row on a list that does not currently dial it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    pub list: ListId,
    /// Its line in the file.
    pub line: u64,
    /// The client's own ID.
    pub external_id: String,
    /// The index key of that ID.
    pub id_hash: Option<u64>,
    pub name: String,
    /// The numbers to dial, the primary first.
    pub numbers: Vec<E164>,
    /// The non-empty cells with their headings.
    pub columns: Vec<(String, String)>,
    /// The campaign's variables.
    pub values: Variables,
    /// The reason for the call.
    #[serde(rename = "why")]
    pub reason: String,
    /// POSIX TZ rules of its time zones.
    pub time_zones: Vec<String>,
}

impl Task {
    /// All the lists that it is on.
    pub fn lists(&self) -> impl Iterator<Item = ListId> {
        self.lead.list.into_iter().chain(self.lead.memberships.iter().map(|membership| membership.list))
    }

    /// Its current row; `None` without a list.
    pub fn to_membership(&self) -> Option<Membership> {
        Some(Membership {
            list: self.lead.list?,
            line: self.lead.line,
            external_id: self.lead.external_id.clone(),
            id_hash: self.lead.id_hash,
            name: self.lead.name.clone(),
            numbers: self.numbers(),
            columns: self.lead.columns.clone(),
            values: self.data.values.clone(),
            reason: self.reason.clone(),
            time_zones: self.lead.time_zones.clone(),
        })
    }

    /// Returns the lead with its data for `list` swapped into the task's own fields. The lead is unchanged if it has no
    /// membership in that list.
    #[must_use]
    pub fn on_list(mut self, list: Option<ListId>) -> Self {
        let Some(index) = self.lead.memberships.iter().position(|membership| Some(membership.list) == list) else {
            return self;
        };
        let row = self.lead.memberships.remove(index);
        if let Some(current) = self.to_membership() {
            self.lead.memberships.insert(index, current);
        }
        if let Some((primary, alternates)) = row.numbers.split_first() {
            self.is_main_number &= self.number == *primary;
            (self.number, self.lead.alternates) = (*primary, alternates.to_vec());
        }
        if self.case.is_none() {
            self.reason = row.reason;
        }
        self.data.values = row.values;
        let lead = &mut self.lead;
        lead.time_zones = row.time_zones;
        (lead.list, lead.line, lead.id_hash) = (list, row.line, row.id_hash);
        (lead.external_id, lead.name, lead.columns) = (row.external_id, row.name, row.columns);
        self
    }
}
