//! Shares agents between campaigns by smooth weighted round-robin.
//!
//! Each call is credited, by weight, to the campaigns that competed for it, and debited to the one that got it. A
//! campaign that is paused, closed, empty or blocked does not compete, so it accumulates no credit in the meantime.

use std::cmp::Reverse;
use std::collections::VecDeque;

use strowger_model::ids::{CampaignName, TenantId, TenantKey};
use strowger_model::outbound::task::keys;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::CampaignSpec;

use crate::Engine;

/// The credit of one call.
const CALL_CREDIT: i64 = 1_000_000;

/// The campaigns that compete for one call, in the order in which it is offered to them.
pub(crate) struct CampaignRotation(VecDeque<CompetingCampaign>);

struct CompetingCampaign {
    key: TenantKey<CampaignName>,
    weight: i64,
    has_priority: bool,
}

impl CampaignRotation {
    /// The campaign to which the call is offered.
    pub(crate) fn front(&self) -> Option<TenantKey<CampaignName>> {
        self.0.front().map(|first| first.key.clone())
    }

    /// Skips the front campaign, which cannot dial.
    pub(crate) fn skip(&mut self) {
        self.0.pop_front();
    }
}

impl Engine {
    /// Orders the campaigns that have a due task: those with a priority lead first, then by credit.
    pub(crate) fn campaign_rotation(
        &self,
        rows: &dyn Rows,
        tenant: &TenantId,
        campaigns: &[(&CampaignName, &CampaignSpec)],
    ) -> CampaignRotation {
        let mut contenders: Vec<CompetingCampaign> = campaigns
            .iter()
            .filter(|(name, _)| campaigns.len() == 1 || self.has_due_task(rows, tenant, name))
            .map(|(name, spec)| CompetingCampaign {
                key: (tenant.clone(), (*name).clone()),
                weight: spec.weight.unwrap_or(1).max(1).into(),
                has_priority: self.has_priority_lead(tenant, name),
            })
            .collect();
        contenders.sort_by_key(|competitor| {
            let credit = self.state.campaigns.get(&competitor.key).map_or(0, |row| row.credit);
            Reverse((competitor.has_priority, credit, competitor.weight))
        });
        CampaignRotation(contenders.into())
    }

    /// Debits the front campaign for the call. A campaign with a priority lead competes only with others that have one,
    /// so the remaining campaigns receive no credit.
    pub(crate) fn debit_front_campaign(&mut self, rotation: &CampaignRotation) {
        let Some(winner) = rotation.0.front() else {
            return;
        };
        let peers = rotation.0.iter().filter(|competitor| competitor.has_priority == winner.has_priority);
        let total: i64 = peers.clone().map(|competitor| competitor.weight).sum();
        for other in peers.skip(1) {
            let share = CALL_CREDIT * other.weight / total;
            // The same rounded share is credited and debited, so the credits always sum to the same total.
            self.campaign_row_mut(&other.key).credit += share;
            self.campaign_row_mut(&winner.key).credit -= share;
        }
    }

    /// True if a campaign has a task that any agent may take now.
    pub(crate) fn has_due_task(&self, rows: &dyn Rows, tenant: &TenantId, name: &CampaignName) -> bool {
        let is_due = |at| at <= self.state.meta.now;
        self.next_lead_due(tenant, name).is_some_and(is_due)
            || rows
                .scan(Table::TaskIndex, &keys::waiting(tenant, name), None, 1)
                .first()
                .and_then(|(key, _)| keys::time_of(key))
                .is_some_and(is_due)
    }
}
