//! Call blending: the agents of a campaign's queue leave the campaign while the queue's service level is low.

use crate::ids::{AgentId, CampaignName};
use crate::operations::event::Value;
use crate::site::CampaignSpec;
use crate::state::command::Rejection;
use crate::state::{State, TenantKey};

impl State {
    /// True if this service level crosses the threshold that currently applies.
    pub fn crosses_blend_threshold(
        &self,
        key: &TenantKey<CampaignName>,
        sl_permille: Option<u64>,
    ) -> bool {
        let is_blended = self.campaigns.get(key).is_some_and(|row| row.is_blended);
        self.campaign_spec(key)
            .is_some_and(|spec| spec.dialer.blends(is_blended, sl_permille) != is_blended)
    }

    /// True while an agent has left a campaign for inbound calls.
    pub fn is_blended_out(
        &self,
        agent: &TenantKey<AgentId>,
        name: &CampaignName,
        spec: &CampaignSpec,
    ) -> bool {
        if spec.dialer.blend_below_percent.is_none() {
            return false;
        }
        let row = self.campaigns.get(&(agent.0.clone(), name.clone()));
        let own = self
            .site(&agent.0)
            .and_then(|site| site.agents.get(&agent.1));
        let mut queues = self
            .agents
            .get(agent)
            .into_iter()
            .flat_map(|row| row.staffed_queues(own));
        row.is_some_and(|row| row.is_blended)
            && queues.any(|queue| Some(queue) == spec.queue.as_ref())
    }

    /// Removes the campaigns that an agent has left, and refuses if none remains.
    pub(crate) fn drop_blended(
        &self,
        agent: &TenantKey<AgentId>,
        campaigns: &mut Vec<(&CampaignName, &CampaignSpec)>,
    ) -> Result<(), Rejection> {
        campaigns.retain(|(name, spec)| !self.is_blended_out(agent, name, spec));
        if campaigns.is_empty() {
            let what = "campaign calls are suspended until the inbound service level recovers";
            return Err(Rejection::NobodyDue(what.to_owned()));
        }
        Ok(())
    }

    /// Applies a service level that the queue's actor has measured.
    pub(crate) fn blend_campaign(
        &mut self,
        key: &TenantKey<CampaignName>,
        sl_permille: Option<u64>,
    ) {
        if !self.crosses_blend_threshold(key, sl_permille) {
            return;
        }
        let row = self.campaign_row_mut(key);
        row.is_blended = !row.is_blended;
        let kind = if row.is_blended {
            "campaign.agents_left"
        } else {
            "campaign.agents_returned"
        };
        let level = sl_permille.map_or(Value::Absent, Value::from);
        self.campaign_event(kind, &key.0, &key.1, [("sl_permille", level)]);
    }
}
