//! The abandon limit of a predictive campaign, and the daily counts behind its compliance report.
//!
//! An overdial call is one that is dialled without a reserved agent. It is allowed only if the campaign would stay within
//! its limit even if this call and all other live overdial calls were answered and abandoned. The limit therefore holds
//! however agents, callees or nodes behave.

use std::collections::BTreeSet;
use std::ops::AddAssign;

use serde::{Deserialize, Serialize};

use crate::encoding::decode_row;
use crate::ids::{CallId, CampaignName, TenantId};
use crate::keys::{append, terminated};
use crate::limits::COMPLIANCE_DAYS;
use crate::outbound::pacing::CallProfile;
use crate::ports::{RowsRead, Table};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Fate")]
pub enum PredictiveCallStatus {
    /// Its agent was connected before the callee was dialled.
    Reserved,
    /// An overdial call that no person is known to have answered.
    Ringing,
    Machine,
    /// The callee has answered, but neither an agent nor the abandon message has started in time.
    Waiting,
    /// An agent was connected in time.
    Connected,
    /// The abandon message started in time.
    Abandoned,
}

/// The replicated state of a campaign's predictive dialler. Days are counted since 1970 in the site's time zone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DialerState {
    /// The first day of the latest period; 0 before the first call.
    pub period: u32,
    /// Ended calls of that period that a person answered.
    pub answered: u64,
    /// Answered calls that were abandoned.
    pub abandoned: u64,
    /// Live overdial calls that have not reached an agent.
    #[serde(rename = "surplus")]
    pub overdial: BTreeSet<CallId>,
    /// Overdial calls whose callee is waiting for an agent, oldest first.
    pub waiting: Vec<CallId>,
    pub last_call: Option<CallId>,
    /// The input of the pacing model.
    pub profile: CallProfile,
}

impl DialerState {
    /// The first day of the period that contains `day`.
    pub fn period_of(&self, day: u32) -> u32 {
        match self.period {
            0 => day,
            // Periods follow each other without gaps from the first call. Both days are reduced modulo the period,
            // since a clock step may put `day` before `start`.
            start => day
                .saturating_sub((day % COMPLIANCE_DAYS + COMPLIANCE_DAYS - start % COMPLIANCE_DAYS) % COMPLIANCE_DAYS),
        }
    }

    /// The answered and abandoned calls of the period that is current on `day`.
    pub fn counts_on(&self, day: u32) -> (u64, u64) {
        // A day in an earlier period keeps the current counts, so that a backward clock step cannot reset the limit.
        if self.period_of(day) > self.period {
            return (0, 0);
        }
        (self.answered, self.abandoned)
    }

    /// How many more overdial calls the abandon limit allows on `day`, assuming that the `unconfirmed` answered calls
    /// turn out to be answering machines.
    pub fn abandon_budget(&self, limit_percent: u32, day: u32, unconfirmed: u64) -> u64 {
        let (answered, abandoned) = self.counts_on(day);
        // An agent may still mark a machine during wrap-up, so those answers earn no budget yet.
        let answered = answered.saturating_sub(unconfirmed);
        // Capped at 99, since the bound divides by `100 - limit`.
        let limit = u64::from(limit_percent.min(99));
        // The largest n with (abandoned + n) / (answered + n) <= limit / 100.
        let max = (limit * answered).saturating_sub(100 * abandoned) / (100 - limit);
        // Each live overdial call may yet be abandoned, so it has already spent its share.
        max.saturating_sub(u64::try_from(self.overdial.len()).unwrap_or(u64::MAX))
    }
}

/// The ended calls of a predictive campaign that were dialled on one day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ComplianceRow {
    pub day: u32,
    /// The first day of its period.
    pub period: u32,
    /// The abandon limit at the last call.
    pub limit_percent: u32,
    /// Calls sent to a trunk.
    pub dialled: u64,
    /// Calls answered by a person, including abandoned ones.
    pub answered: u64,
    /// Overdial calls that were answered, or interrupted, and reached no agent in time.
    pub abandoned: u64,
    /// Abandoned calls whose message started in time.
    pub messages: u64,
    /// Calls that rang during a node failure, or whose answer crossed the CANCEL.
    pub interrupted: u64,
    /// Answering machines, detected or marked by an agent.
    pub machines: u64,
}

impl AddAssign for ComplianceRow {
    /// Adds the counts of a later row, and takes its day and limit.
    fn add_assign(&mut self, later: Self) {
        *self = Self {
            dialled: self.dialled + later.dialled,
            answered: self.answered + later.answered,
            abandoned: self.abandoned + later.abandoned,
            messages: self.messages + later.messages,
            interrupted: self.interrupted + later.interrupted,
            machines: self.machines + later.machines,
            ..later
        };
    }
}

/// All days of a campaign, oldest first.
pub fn read_compliance(rows: &(impl RowsRead + ?Sized), campaign: &(TenantId, CampaignName)) -> Vec<ComplianceRow> {
    const CENTURY: usize = 36_600;
    let days = rows.scan(Table::Compliance, &campaign_prefix(campaign), None, CENTURY);
    days.iter().filter_map(|(_, row)| decode_row(row)).collect()
}

pub fn compliance_key(campaign: &(TenantId, CampaignName), day: u32) -> Vec<u8> {
    append(campaign_prefix(campaign), day.to_be_bytes())
}

fn campaign_prefix((tenant, name): &(TenantId, CampaignName)) -> Vec<u8> {
    terminated(&[tenant.as_str(), name.as_str()])
}
