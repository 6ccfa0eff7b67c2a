//! Stores shifts.

use crate::acd::shift::ShiftRow;
use crate::ports::{Rows, Table};
use crate::state::State;
use crate::state::command::Reply;
use crate::tables::acd::SHIFT;

impl State {
    /// The first day whose shifts are retained, in days since 1970.
    pub fn first_shift_day(&self) -> u64 {
        ShiftRow::first_retained_day(
            self.retention_now()
                .before(SHIFT.retention_ms(self, None, None)),
        )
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
}
