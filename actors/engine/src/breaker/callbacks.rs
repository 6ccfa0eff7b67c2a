//! Admits the calls of queue callbacks.

use strowger_model::acd::callback::CallbackRow;
use strowger_model::ids::CallId;

use super::admission::DialTarget;
use crate::Engine;

impl Engine {
    /// Lets a callback rest while no trunk can take it. `None` if it may start.
    pub(crate) fn hold_callback(&mut self, origin: CallId) -> Option<()> {
        let row = self
            .state
            .callbacks
            .get(&origin)
            .filter(|row| row.from.extension.is_none())?;
        let site = self.site(&row.tenant)?;
        let to = self.callback_number(site, row, &row.from);
        let hold = self.dial_hold(
            site,
            DialTarget {
                to: &to,
                trunk: None,
                refunds: row.refunds,
            },
        )?;
        self.rest_callback(origin, hold.until);
        Some(())
    }

    pub(crate) fn admit_callback_call(&mut self, id: CallId, row: &CallbackRow) -> Option<()> {
        let site = self
            .site(&row.tenant)
            .filter(|_| row.from.extension.is_none())?;
        let to = self.callback_number(site, row, &row.from);
        self.begin_auto_dial(
            id,
            row.id.0,
            DialTarget {
                to: &to,
                trunk: None,
                refunds: row.refunds,
            },
        )
    }
}
