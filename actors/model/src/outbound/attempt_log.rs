//! The recent attempts on each number and customer, for the daily and weekly caps. They are stored separately from the
//! tasks, so that deleting and reloading a list does not reset a cap.
//!
//! Each key consists of a week number and a hash of the number or customer. A week's rows therefore expire together,
//! and checking a cap reads at most two weeks.

use serde::{Deserialize, Serialize};

use crate::encoding::decode_row;
use crate::ids::{CustomerId, TenantId};
use crate::limits::ATTEMPT_WINDOW_MS;
use crate::number::E164;
use crate::outbound::task::Task;
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

/// The time of an attempt, and the id of its call or, for a message, of its task.
pub type LoggedAttempt = (TimeMs, u64);

/// One week's attempts on one number or customer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptLogRow {
    /// Oldest first.
    pub attempts: Vec<LoggedAttempt>,
}

impl AttemptLogRow {
    pub fn read(rows: &(impl RowsRead + ?Sized), key: &[u8]) -> Self {
        rows.get(Table::AttemptLog, key).and_then(|row| decode_row(&row)).unwrap_or_default()
    }
}

impl Task {
    /// The keys of its person's rows for the week of `at`.
    pub fn attempt_log_keys(&self, at: TimeMs) -> Vec<Vec<u8>> {
        person_keys(&self.tenant, at, self.known_numbers(), self.customer.as_ref())
    }
}

pub fn week_prefix(at: TimeMs) -> [u8; 4] {
    u32::try_from(at.0 / ATTEMPT_WINDOW_MS).unwrap_or(u32::MAX).to_be_bytes()
}

/// One key per number and customer, for the week of `at`.
pub fn person_keys<'c>(
    tenant: &TenantId,
    at: TimeMs,
    numbers: impl IntoIterator<Item = E164>,
    customers: impl IntoIterator<Item = &'c CustomerId>,
) -> Vec<Vec<u8>> {
    let numbers = numbers.into_iter().map(|number| format!("{tenant}\0n{number}"));
    let customers = customers.into_iter().map(|id| format!("{tenant}\0c{id}"));
    let key = |name: String| {
        let mut key = week_prefix(at).to_vec();
        key.extend(blake3::hash(name.as_bytes()).as_bytes().iter().take(16));
        key
    };
    numbers.chain(customers).map(key).collect()
}
