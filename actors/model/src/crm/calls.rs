//! CRM-specific methods of call rows.

use crate::call::CallRow;

impl CallRow {
    /// True while offers to agents are held back pending caller identification.
    pub fn awaits_screen_pop(&self) -> bool {
        self.screen_pop.as_ref().is_some_and(|screen_pop| screen_pop.until.is_some())
    }
}
