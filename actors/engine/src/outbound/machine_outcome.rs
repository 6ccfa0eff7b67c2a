//! The built-in outcome with which an agent marks a campaign call as answered by a machine. It can be set in wrap-up
//! and corrected like any other outcome, so the counters are adjusted in both directions.

use strowger_model::call::cdr::CdrRow;
use strowger_model::outbound::compliance::{ComplianceRow, compliance_key};
use strowger_model::outbound::dial_result::MACHINE_OUTCOME;
use strowger_model::ports::{Rows, Table};
use strowger_state::store::read_row;

use crate::Engine;

impl Engine {
    /// True if `name` is the built-in answering-machine outcome, and the feature level supports it.
    pub(crate) fn is_machine_outcome(&self, name: &str) -> bool {
        self.has_level(3) && name == MACHINE_OUTCOME
    }

    /// Moves a counted predictive call between `answered` and `machines`, after `MACHINE_OUTCOME` was set or withdrawn.
    pub(crate) fn recount_machine_outcome(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) -> Option<()> {
        let call_task =
            cdr.task.as_ref().filter(|call_task| call_task.predictive_status.is_some() && self.has_level(3))?;
        let campaign = (cdr.tenant.clone(), call_task.campaign.clone());
        let key = compliance_key(&campaign, call_task.day);
        let mut day = read_row::<ComplianceRow>(rows, Table::Compliance, &key)?;
        let machines: i64 = if cdr.is_marked_machine() { 1 } else { -1 };
        day.machines = day.machines.checked_add_signed(machines)?;
        day.answered = day.answered.checked_add_signed(-machines)?;
        self.writer(rows).put(Table::Compliance, &key, &day);
        let dialer = &mut self.state.campaigns.get_mut(&campaign)?.dialer;
        // The live counters cover only the latest period.
        if day.period == dialer.period {
            dialer.answered = dialer.answered.saturating_add_signed(-machines);
        }
        Some(())
    }
}
