//! [`CallRow`] methods for outbound campaigns.

use crate::call::{CallRow, LegRow};
use crate::ids::{CampaignName, TenantKey};
use crate::outbound::compliance::PredictiveCallStatus;

impl CallRow {
    /// The call's status for the abandon limit.
    pub fn predictive_status(&self) -> Option<PredictiveCallStatus> {
        self.task.as_ref()?.predictive_status
    }

    pub fn campaign_key(&self) -> Option<TenantKey<CampaignName>> {
        Some((self.tenant.clone(), self.task.as_ref()?.campaign.clone()))
    }

    /// True while a campaign call is dialling the customer and is unanswered.
    pub fn is_dialling_task(&self) -> bool {
        self.task.is_some() && self.answered_at.is_none() && self.transfers.is_empty() && self.callee().is_none()
    }

    /// True for a campaign or customer-first call in which no agent is the caller.
    pub fn is_unattended(&self) -> bool {
        (self.task.is_some() || self.is_customer_first()) && self.from.extension.is_none()
    }

    /// The callee of an unattended call, once answered; also a customer waiting for the originating extension.
    pub fn callee(&self) -> Option<&LegRow> {
        self.caller().filter(|leg| {
            (self.is_unattended() || self.is_customer_leg(leg)) && leg.answered_at.is_some() && !leg.answered_late
        })
    }
}
