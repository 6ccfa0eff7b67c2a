//! The state machine's timers. A `Tick` command fires those that are due.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::crm::case::CaseOwner;
use crate::ids::{
    AgentId, CallId, CustomerId, Extension, HoursName, InteractionId, KindName, LegId, QueueName, TenantId, TokenId,
};

/// A deadline, with the key of its row.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Deadline {
    /// An offer times out, a skipped agent becomes eligible again, the agent pool widens, the wait for a preferred
    /// agent ends, or an extension's ring timeout expires.
    Call(CallId),
    /// Wrap-up ends, a failed phone may be retried, or a pause exceeds its limit.
    Agent(TenantId, AgentId),
    /// A binding expires.
    Registration(TenantId, Extension),
    /// The legs of an ended call should have cleared by now.
    Clearing(CallId),
    /// Old events and CDRs are pruned.
    Events,
    /// A caller reaches the queue's maximum wait.
    Wait(CallId),
    /// An orphaned leg expires.
    #[serde(rename = "Leftover")]
    OrphanedLeg(LegId),
    /// A saved queue position expires.
    #[serde(rename = "Place")]
    SavedPosition(TenantId, QueueName, String),
    /// A callback's timer expires, for example to requeue it.
    Callback(CallId),
    /// An extension's trunk usage is back to normal.
    Usage(TenantId, Extension),
    /// Business hours may open or close.
    Hours(TenantId, HoursName),
    /// An access token expires.
    Token(TokenId),
    /// This extension's subscription with this tag expires.
    Subscription(TenantId, Extension, String),
    /// A trunk call must be charged for another minute, or has run out of budget.
    #[serde(rename = "Minute")]
    BilledMinute(LegId),
    /// The ban of a source address, or of one account at that address, expires.
    Ban(IpAddr, String),
    /// An owner notification is due for a case of this type.
    Case(TenantId, KindName),
    /// An owner who was removed from the site still has cases.
    #[serde(rename = "CasesOf")]
    OrphanedCases(TenantId, CaseOwner),
    /// A merged customer still has rows to move to the target.
    Merge(TenantId, CustomerId),
    /// A leg that was answered in this call nears the maximum call duration.
    DurationWarning(CallId, LegId),
    /// Its warning tone is over, or it has reached the maximum.
    Duration(CallId, LegId),
    /// The outage with this id expires.
    Outage(String),
    /// An entry of a fax outbox is due.
    Fax,
    /// Campaign tasks and cases are re-dated after a clock correction.
    RedateSweep,
    /// A temporary assignment expires.
    #[serde(rename = "Loans")]
    TemporaryAssignments,
    /// A conversation needs a review.
    Conversation(InteractionId),
    ConversationRouting,
    ConversationRetention,
    EmailIndex(TenantId),
    /// The parts of a concatenated SMS may expire.
    SmsParts(u64),
    ImportUndo(TenantId, crate::ids::ImportRunId),
    /// Delivers a voicemail whose silence check has timed out.
    Voicemail(crate::ids::RecordingId),
    /// The recycling, expiry or deletion of a lead list continues.
    LeadLists,
    /// A service address may return to its preferred zone.
    Failback,
    /// A handover round may begin or end.
    Handover,
}
