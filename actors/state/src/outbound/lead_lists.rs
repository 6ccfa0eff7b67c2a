//! Queries about lead lists, and when their next lead is due.

use strowger_model::ids::{CampaignName, ListId, TenantId};
use strowger_model::outbound::list::{LeadList, LeadPartition};
use strowger_model::outbound::task::Task;
use strowger_model::time::TimeMs;

use crate::State;

impl State {
    /// A campaign's lists, oldest first.
    pub fn lists_of<'s>(
        &'s self,
        tenant: &TenantId,
        campaign: &CampaignName,
    ) -> impl Iterator<Item = &'s LeadList> + use<'s> {
        let key = |id| (tenant.clone(), campaign.clone(), ListId(id));
        self.lead_lists.range(key(0)..=key(u64::MAX)).map(|(_, list)| list)
    }

    /// The existing list to which an import with this name adds its leads.
    pub fn list_named(&self, tenant: &TenantId, campaign: &CampaignName, name: &str) -> Option<&LeadList> {
        self.lists_of(tenant, campaign).find(|list| {
            list.name == name && !list.is_deleted() && self.is_current_generation(tenant, campaign, list.id.0)
        })
    }

    /// False for a list or task created while its campaign's name belonged to another client or queue.
    pub fn is_current_generation(&self, tenant: &TenantId, campaign: &CampaignName, id: u64) -> bool {
        self.sites.get(tenant).is_none_or(|row| row.ownership_history.is_current_campaign(campaign, id))
    }

    pub fn list_of(&self, task: &Task) -> Option<&LeadList> {
        self.lead_lists.get(&task.list_key()?)
    }

    pub fn active_partitions<'s>(
        &'s self,
        tenant: &TenantId,
        campaign: &CampaignName,
    ) -> impl Iterator<Item = (&'s LeadList, &'s LeadPartition)> + use<'s> {
        let now = self.meta.now;
        self.lists_of(tenant, campaign)
            .filter(move |list| list.is_active(now))
            .flat_map(|list| list.partitions.iter().map(move |partition| (list, partition)))
    }

    pub fn next_lead_due(&self, tenant: &TenantId, campaign: &CampaignName) -> Option<TimeMs> {
        self.active_partitions(tenant, campaign).map(|(_, partition)| partition.ready_at()).min()
    }

    /// True if leads are due, and the dialer has found all of them outside their calling hours.
    pub fn awaits_calling_hours(&self, tenant: &TenantId, campaign: &CampaignName) -> bool {
        let now = self.meta.now;
        self.active_partitions(tenant, campaign)
            .filter(|(_, partition)| partition.due <= now)
            .map(|(_, partition)| partition.closed_until)
            .min()
            .is_some_and(|until| until > now)
    }
}
