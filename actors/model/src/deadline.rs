//! The deadlines that a tick can expire.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::crm::case::CaseOwner;
use crate::ids::{
    AgentId, CallId, CustomerId, Extension, HoursName, InteractionId, KindName, LegId, QueueName, TenantId, TokenId,
};

/// The reasons for deadlines, with the row each is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Deadline {
    /// An offer is missed, a passed-over agent may be asked again, more agents may serve,
    /// the wait for one agent is over, or the phones of an extension have rung long enough.
    Call(CallId),
    /// Wrap-up is over, a failed phone may be rung again, or a pause has lasted too long.
    Agent(TenantId, AgentId),
    /// A binding ends.
    Registration(TenantId, Extension),
    /// The legs of an ended call should be gone by now.
    Clearing(CallId),
    /// Old events and call records go.
    Events,
    /// A caller has waited as long as the queue allows.
    Wait(CallId),
    /// An orphaned leg is given up.
    Leftover(LegId),
    /// A place is no longer kept.
    Place(TenantId, QueueName, String),
    /// A callback waits again.
    Callback(CallId),
    /// The use of trunks by an extension is usual again.
    Usage(TenantId, Extension),
    /// Hours may open or close.
    Hours(TenantId, HoursName),
    /// An access token ends.
    Token(TokenId),
    /// A subscription ends: of this extension, with this tag.
    Subscription(TenantId, Extension, String),
    /// A talk over a trunk needs a further minute, or has none left.
    Minute(LegId),
    /// A source is no longer held back, or an account there.
    Ban(IpAddr, String),
    /// The owner of a case of this kind is to be told of a date.
    Case(TenantId, KindName),
    /// An owner has left the site, and still has cases.
    CasesOf(TenantId, CaseOwner),
    /// Some things of a customer who was merged into another one still have to go over.
    Merge(TenantId, CustomerId),
    /// A leg that was answered in this call nears the maximum call duration.
    DurationWarning(CallId, LegId),
    /// Its warning tone is over, or it has reached the maximum.
    Duration(CallId, LegId),
    /// The outage with this id expires.
    Outage(String),
    /// An entry of a fax outbox is due.
    Fax,
    /// Campaign tasks and cases are moved back after a correction of the date.
    RedateSweep,
    /// An agent loan expires.
    Loans,
    /// A conversation needs a review.
    Conversation(InteractionId),
    ConversationRouting,
    ConversationRetention,
    EmailIndex(TenantId),
    /// The parts of a concatenated SMS may expire.
    SmsParts(u64),
    ImportUndo(TenantId, crate::ids::ImportRunId),
    /// A voicemail that no node has screened is delivered.
    Voicemail(crate::ids::RecordingId),
    /// The recycling, expiry or deletion of a lead list continues.
    LeadLists,
    /// A service address may return to its preferred zone.
    Failback,
}
