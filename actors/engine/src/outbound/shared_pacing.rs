//! Distributes a predictive plan over all campaigns that [share](super::agent_sharing) its agents, so that which
//! campaign dials does not depend on which pacer runs first or most often.
//!
//! The plan is converted into a budget of expected answers. An overdial call costs its campaign's answer rate, and also
//! needs that campaign's own abandon budget. A call with a reserved agent costs one whole answer.

use strowger_model::command::{Rejection, Reply, TaskReply};
use strowger_model::ids::{AgentId, CampaignName, TenantKey};
use strowger_model::limits;
use strowger_model::ports::Rows;
use strowger_model::site::{CampaignSpec, DiallingMode, Site};
use strowger_model::trunk::splitmix64;

use crate::Engine;
use crate::outbound::dialer::TaskRequest;
use crate::outbound::eligibility::ContactMethod;

/// The cost of a reserved agent, in permille of an answer.
const AGENT_COST: u32 = 1_000;

type CampaignKey = TenantKey<CampaignName>;

impl Engine {
    /// True if another automatic campaign has a due task for one of this campaign's agents.
    pub(crate) fn has_competing_campaign(&self, rows: &dyn Rows, key: &CampaignKey) -> bool {
        let site = self.site(&key.0).filter(|_| self.has_level(3));
        site.is_some_and(|site| {
            self.automatic_campaigns(site).into_iter().any(|(name, _)| {
                *name != key.1
                    && self.campaign_agents(key).any(|(agent, _)| self.dials_for(agent, name))
                    && self.has_due_task(rows, &key.0, name)
            })
        })
    }

    /// Starts the equivalent of `calls` overdial calls of the planning campaign.
    pub(crate) fn dial_shared(
        &mut self,
        rows: &mut dyn Rows,
        planner: &CampaignKey,
        calls: usize,
    ) -> Result<(), Rejection> {
        let site = self.site(&planner.0).cloned().ok_or(Rejection::Stale)?;
        let pool: Vec<TenantKey<AgentId>> = self
            .campaign_agents(planner)
            .map(|(agent, _)| agent.clone())
            .filter(|agent| self.dials_for(agent, &planner.1))
            .collect();
        let planner_cost = self.overdial_cost(planner);
        let mut budget = planner_cost.saturating_mul(u32::try_from(calls).unwrap_or(u32::MAX));
        // Each call is dialled on behalf of one agent, so campaigns compete only for the agents that they share.
        // Seeded by the log index, so that every node draws the same agent.
        let random_offset = usize::try_from(splitmix64(self.state.meta.index) >> 32).unwrap_or(0);
        let agents = pool.iter().cycle().skip(random_offset % pool.len().max(1));
        for agent in agents.take(limits::CALLS_PER_PACING_PLAN) {
            let mut campaigns = self.automatic_campaigns(&site);
            campaigns.retain(|(name, _)| self.dials_for(agent, name));
            let cost = self.dial_next_in_rotation(rows, (planner, pool.as_slice()), &campaigns)?;
            budget = budget.saturating_sub(cost.unwrap_or(planner_cost));
            // Rounds to the nearest whole call, since other campaigns' costs do not divide the budget evenly.
            if budget <= planner_cost / 2 {
                break;
            }
        }
        Ok(())
    }

    /// Starts a call for a reserved agent, from `campaign` or else from the campaign that is next in the rotation. In
    /// both cases the planning campaign's plan becomes stale.
    pub(crate) fn dial_for_plan(
        &mut self,
        rows: &mut dyn Rows,
        planner: &CampaignKey,
        agent: &TenantKey<AgentId>,
        campaign: Option<&CampaignName>,
    ) -> Result<(), Rejection> {
        if let Reply::Task(TaskReply::Started { call, .. }) =
            self.take_next_task(rows, agent, campaign, TaskRequest::AutoDial)?
        {
            // The call may belong to another campaign, and the plan must still become stale.
            self.campaign_row_mut(planner).dialer.last_call = Some(call);
        }
        Ok(())
    }

    /// Starts one call for the next campaign in the rotation, and returns its cost. Returns `None` if that campaign has
    /// to wait for a free agent.
    fn dial_next_in_rotation(
        &mut self,
        rows: &mut dyn Rows,
        (planner, pool): (&CampaignKey, &[TenantKey<AgentId>]),
        campaigns: &[(&CampaignName, &CampaignSpec)],
    ) -> Result<Option<u32>, Rejection> {
        let mut rotation = self.campaign_rotation(rows, &planner.0, campaigns);
        let mut rejection = Rejection::NoTaskDue(format!("no task of campaign {} is due", planner.1));
        while let Some(key) = rotation.front() {
            match self.dial_for_campaign(rows, (planner, pool), &key) {
                Ok(None) => return Ok(None),
                Ok(cost) => {
                    self.debit_front_campaign(&rotation);
                    return Ok(cost);
                }
                Err(error) if key == *planner => rejection = error,
                Err(_) => {}
            }
            rotation.skip();
        }
        Err(rejection)
    }

    fn dial_for_campaign(
        &mut self,
        rows: &mut dyn Rows,
        (planner, pool): (&CampaignKey, &[TenantKey<AgentId>]),
        key: &CampaignKey,
    ) -> Result<Option<u32>, Rejection> {
        let eligible = self.next_eligible_task(rows, key, ContactMethod::Call)?;
        let is_predictive = self.campaign_spec(key).is_some_and(|spec| spec.dialling_mode == DiallingMode::Predictive);
        // The forecast holds only if every agent in the pool can take the call.
        let is_covered = pool.iter().all(|agent| self.dials_for(agent, &key.1));
        if is_predictive && is_covered && !eligible.needs_agent && self.overdial_budget(key) > 0 {
            let call = self.campaign_source_address().and_then(|anchor| self.dial_unattended(rows, eligible, anchor));
            let call = call.ok_or_else(|| Rejection::Conflict("no node can call now".to_owned()))?;
            // Makes the plan stale even if the call belongs to another campaign.
            self.campaign_row_mut(planner).dialer.last_call = Some(call);
            return Ok(Some(self.overdial_cost(key)));
        }
        let mut ready = self.ready_for_campaign(planner);
        if ready.len() == 1 && self.overdial_calls_for(pool).next().is_some() {
            // The last free agent is needed for the calls that are ringing.
            return Ok(None);
        }
        ready.retain(|agent| self.dials_for(agent, &key.1));
        let mut result = Ok(None);
        for agent in ready {
            result = self.dial_for_plan(rows, planner, &agent, Some(&key.1)).map(|()| Some(AGENT_COST));
            if result.is_ok() {
                break;
            }
        }
        result
    }

    /// The active progressive and predictive campaigns, in site order.
    fn automatic_campaigns<'s>(&self, site: &'s Site) -> Vec<(&'s CampaignName, &'s CampaignSpec)> {
        let mut campaigns: Vec<_> = site.records.campaigns.iter().collect();
        campaigns.retain(|(name, spec)| {
            matches!(spec.dialling_mode, DiallingMode::Progressive | DiallingMode::Predictive)
                && self.is_campaign_active(site, name, spec)
        });
        campaigns.sort_by_key(|(_, spec)| spec.position);
        campaigns
    }

    fn dials_for(&self, agent: &TenantKey<AgentId>, name: &CampaignName) -> bool {
        let specs = self.site(&agent.0).and_then(|site| site.campaign(name).zip(site.agents.get(&agent.1)));
        specs.is_some_and(|(spec, agent_spec)| {
            spec.admits_agent(&agent.1, agent_spec) && !self.is_blended_out(agent, name, spec)
        })
    }

    fn overdial_cost(&self, key: &CampaignKey) -> u32 {
        self.state.campaigns.get(key).map_or(AGENT_COST, |row| row.dialer.profile.answer_permille())
    }
}
