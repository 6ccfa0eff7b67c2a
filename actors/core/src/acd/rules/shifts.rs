//! Stores and expires shifts.

use crate::acd::shift::ShiftRow;
use crate::limits;
use crate::ports::{Rows, Table};
use crate::state::command::Reply;
use crate::state::{State, decode_row};

impl State {
    /// The first day whose shifts are retained, in days since 1970.
    pub fn first_shift_day(&self) -> u64 {
        let days = self.sites.values().map(|row| row.site.records_days).max();
        // One more day covers night shifts and time zones.
        (self.retention_now().0 / limits::DAY_MS)
            .saturating_sub(u64::from(days.unwrap_or(limits::RECORDS_DAYS)) + 1)
    }

    pub(crate) fn replace_shifts(&mut self, rows: &mut dyn Rows, days: &[ShiftRow]) -> Reply {
        for row in days {
            let key = ShiftRow::key_of(&row.tenant, &row.agent, row.day);
            if row.entries.is_empty() {
                self.writer(rows).delete(Table::Shift, &key);
            } else {
                self.writer(rows).put(Table::Shift, &key, row);
            }
        }
        Reply::Done
    }

    /// The oldest expired shifts. So few expire each day that one page per pass keeps up.
    pub(crate) fn expired_shifts(&self, rows: &dyn Rows) -> Vec<(Table, Vec<u8>)> {
        let first = self.first_shift_day();
        let page = rows.scan(Table::Shift, &[], None, limits::RECORDS_PRUNED_PER_TICK);
        page.into_iter()
            .take_while(|(_, value)| {
                decode_row::<ShiftRow>(value).is_some_and(|row| u64::from(row.day) < first)
            })
            .map(|(key, _)| (Table::Shift, key))
            .collect()
    }
}
