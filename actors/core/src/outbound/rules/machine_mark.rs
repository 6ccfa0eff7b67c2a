//! An agent's mark that an answering machine took a campaign call. It is a built-in outcome, so it can be set in wrap-up
//! and corrected like any other, and the counts follow both ways.

use crate::acd::agent::AgentActivity;
use crate::call::cdr::CdrRow;
use crate::ids::CampaignName;
use crate::outbound::compliance::{ComplianceRow, compliance_key};
use crate::outbound::dial_result::{DialResult, MACHINE_OUTCOME};
use crate::outbound::task::Task;
use crate::ports::{Rows, Table};
use crate::state::{State, TenantKey};

impl State {
    /// True if this is the built-in outcome, and it is available.
    pub(crate) fn is_machine_outcome(&self, name: &str) -> bool {
        self.has_level(3) && name == MACHINE_OUTCOME
    }

    /// A campaign's calls in wrap-up. Each may yet be marked, so it earns no abandon allowance.
    pub(crate) fn markable_calls(&self, (tenant, campaign): &TenantKey<CampaignName>) -> u64 {
        let markable = self.agents.values().filter(|agent| {
            matches!(agent.activity, AgentActivity::WrapUp(_))
                && agent.tenant == *tenant
                && agent.workplace.last.as_ref().is_some_and(|last| {
                    last.task
                        .as_ref()
                        .is_some_and(|task| task.campaign == *campaign)
                        && last.outcome.as_deref() != Some(MACHINE_OUTCOME)
                })
        });
        markable.map(|_| 1).sum()
    }

    /// Moves a counted predictive call between `answered` and `machines`, after its mark was set or withdrawn.
    pub(crate) fn recount_machine(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) -> Option<()> {
        let own = cdr
            .task
            .as_ref()
            .filter(|own| own.fate.is_some() && self.has_level(3))?;
        let campaign = (cdr.tenant.clone(), own.campaign.clone());
        let key = compliance_key(&campaign, own.day);
        let mut day = self
            .writer(rows)
            .read::<ComplianceRow>(Table::Compliance, &key)?;
        let machines: i64 = if cdr.is_marked_machine() { 1 } else { -1 };
        day.machines = day.machines.checked_add_signed(machines)?;
        day.answered = day.answered.checked_add_signed(-machines)?;
        self.writer(rows).put(Table::Compliance, &key, &day);
        let dialer = &mut self.campaigns.get_mut(&campaign)?.dialer;
        if day.period == dialer.period {
            dialer.answered = dialer.answered.saturating_add_signed(-machines);
        }
        Some(())
    }
}

impl Task {
    /// Updates an attempt's result, and whether the person counts as reached, after a change of the call's outcome.
    pub(crate) fn apply_machine_mark(&mut self, cdr: &CdrRow) -> Option<()> {
        let result = cdr.first_answered_at().and(cdr.dial_result())?;
        self.attempt_mut(cdr.call)
            .filter(|attempt| attempt.dial_result() != Some(result))?
            .result = Some(result);
        self.is_reached = !self.response.answers.is_empty()
            || self
                .attempts
                .iter()
                .any(|attempt| attempt.dial_result() == Some(DialResult::Answered));
        Some(())
    }
}
