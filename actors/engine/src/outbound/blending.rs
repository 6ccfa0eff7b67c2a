//! Call blending: the agents of a campaign's queue leave the campaign while the queue's service level is low.

use strowger_model::command::Rejection;
use strowger_model::ids::{AgentId, CampaignName, TenantKey};
use strowger_model::operations::event::Value;
use strowger_model::site::CampaignSpec;

use crate::Engine;

impl Engine {
    /// Filters out the campaigns that call blending has suspended for this agent, and rejects the request if none
    /// remains.
    pub(crate) fn exclude_blended_campaigns(
        &self,
        agent: &TenantKey<AgentId>,
        campaigns: &mut Vec<(&CampaignName, &CampaignSpec)>,
    ) -> Result<(), Rejection> {
        campaigns.retain(|(name, spec)| !self.is_blended_out(agent, name, spec));
        if campaigns.is_empty() {
            let reason = "campaign calls are suspended until the inbound service level recovers";
            return Err(Rejection::NoTaskDue(reason.to_owned()));
        }
        Ok(())
    }

    /// Applies a service level that the queue's actor has measured.
    pub(crate) fn blend_campaign(&mut self, key: &TenantKey<CampaignName>, sl_permille: Option<u64>) {
        if !self.crosses_blend_threshold(key, sl_permille) {
            return;
        }
        let row = self.campaign_row_mut(key);
        row.is_blended = !row.is_blended;
        let kind = if row.is_blended { "campaign.agents_left" } else { "campaign.agents_returned" };
        let level = sl_permille.map_or(Value::Absent, Value::from);
        self.campaign_event(kind, &key.0, &key.1, [("sl_permille", level)]);
    }
}
