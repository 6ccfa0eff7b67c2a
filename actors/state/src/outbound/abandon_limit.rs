//! Limits a predictive campaign's overdial calls, which are dialled without a reserved agent, so that it stays within
//! its abandon rate limit.

use strowger_model::call::CallRow;
use strowger_model::ids::{AgentId, CampaignName, TenantKey};
use strowger_model::limits;
use strowger_model::outbound::compliance::PredictiveCallStatus;
use strowger_model::site::CampaignSpec;

use crate::State;

impl State {
    pub fn campaign_spec(&self, (tenant, name): &TenantKey<CampaignName>) -> Option<&CampaignSpec> {
        self.site(tenant)?.campaign(name)
    }

    pub fn overdial_budget(&self, key: &TenantKey<CampaignName>) -> u64 {
        let (Some(site), Some(spec), Some(row)) = (self.site(&key.0), self.campaign_spec(key), self.campaigns.get(key))
        else {
            return 0;
        };
        let latest_end = self.meta.now.plus(limits::PERIOD_GUARD_MS);
        row.dialer.abandon_budget(
            spec.dialer.abandon_max_percent,
            site.tariff.periods(latest_end).day,
            if self.has_level(3) { self.calls_in_wrap_up(key) } else { 0 },
        )
    }

    /// The overdial calls, of any campaign, that may still need one of these agents.
    pub fn overdial_calls_for<'a>(&'a self, agents: &'a [TenantKey<AgentId>]) -> impl Iterator<Item = &'a CallRow> {
        let admits = move |key: &TenantKey<CampaignName>, agent: &TenantKey<AgentId>| {
            let agent_spec = self.agent_spec(agent);
            let specs = self.campaign_spec(key).zip(agent_spec).filter(|_| key.0 == agent.0);
            specs.is_some_and(|(spec, agent_spec)| spec.admits_agent(&agent.1, agent_spec))
        };
        self.campaigns
            .iter()
            .filter(move |(key, row)| !row.dialer.overdial.is_empty() && agents.iter().any(|agent| admits(key, agent)))
            .flat_map(|(_, row)| &row.dialer.overdial)
            .filter_map(|id| self.calls.get(id))
            .filter(|call| {
                !call.is_over()
                    && (call.predictive_status() == Some(PredictiveCallStatus::Ringing) || call.needs_agent())
            })
    }
}
