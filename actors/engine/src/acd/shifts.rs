//! Stores agents' shift schedules, one row per agent and day.

use strowger_model::acd::shift::ShiftRow;
use strowger_model::command::Reply;
use strowger_model::ports::{Rows, Table};

use crate::Engine;

impl Engine {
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
