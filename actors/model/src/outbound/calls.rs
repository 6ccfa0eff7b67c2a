//! Outbound campaigns: the methods of a call's rows that this domain uses.

use crate::call::{CallRow, LegRow};
use crate::ids::{CampaignName, TenantKey};
use crate::outbound::compliance::PredictiveCallStatus;

impl CallRow {
    /// How it counts for the abandon limit.
    pub fn pacing_result(&self) -> Option<PredictiveCallStatus> {
        self.task.as_ref()?.fate
    }

    pub fn campaign_key(&self) -> Option<TenantKey<CampaignName>> {
        Some((self.tenant.clone(), self.task.as_ref()?.campaign.clone()))
    }

    /// True while a customer is called for a campaign and has not answered.
    pub fn is_dialling_task(&self) -> bool {
        self.task.is_some() && self.answered_at.is_none() && self.transfers.is_empty() && self.callee().is_none()
    }

    /// True for a campaign or customer-first call in which no agent is the caller.
    pub fn is_unattended(&self) -> bool {
        (self.task.is_some() || self.is_customer_first()) && self.from.extension.is_none()
    }

    /// The callee of such a call, once answered; also a customer who waits for the originating extension.
    pub fn callee(&self) -> Option<&LegRow> {
        self.caller()
            .filter(|leg| (self.is_unattended() || self.is_customer_leg(leg)) && leg.answered_at.is_some() && !leg.late)
    }
}
