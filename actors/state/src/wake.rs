//! Notifications from the state machine to the rest of its node: wake-ups for actors, and row changes for CTI clients.

use strowger_model::call::CallRow;
use strowger_model::conversation::WakeTopic;
use strowger_model::ids::{AgentId, CallId, Extension, QueueName, RecordingId, TenantId, TenantKey, TrunkName};
use strowger_model::operations::event::EventRow;

use crate::State;

/// A hint that an actor on this node may have work. It may be lost or repeated without harm, since the rows hold the
/// desired state.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wake {
    /// This call's row was changed or deleted.
    Call(CallId),
    /// Nodes, service addresses or bans changed.
    Cluster,
    /// A site configuration was applied.
    Site(TenantId),
    /// Events were written.
    Events,
    /// The earliest deadline may have changed.
    Deadline,
    /// The BLF state or the subscribers of an extension may have changed.
    Presence(TenantId, Extension),
    /// This recording's row was changed or deleted.
    Recording(RecordingId),
    /// The file of this attachment was committed, or its row deleted.
    Attachment(strowger_model::ids::AttachmentId),
    /// This call needs a customer lookup in an external CRM.
    CrmLookup(CallId),
    /// A conversation, inbox or outbox changed.
    Conversation(WakeTopic),
    /// The row of this agent changed, or the registration of the agent's station.
    Agent(TenantKey<AgentId>),
    /// The statistics of this queue changed.
    Queue(TenantKey<QueueName>),
    /// The actor of this trunk has exited, or its breaker changed.
    Trunk(TenantKey<TrunkName>),
    /// The registration changed for an extension with `qualify_s` or an unresponsive contact.
    Phone(TenantKey<Extension>),
    /// Everything may have changed: a snapshot was installed.
    All,
}

/// Receives wake-ups. Called from the apply thread; must not block.
pub trait WakeSink: Send + 'static {
    /// Delivers wake-ups once their rows are readable. Failover wake-ups are also sent early, as soon as `SharedState`
    /// has the rows.
    fn wake(&mut self, wakes: Vec<Wake>);
}

/// The rows that a log entry has changed, limited to those that CTI clients track.
pub struct Changes<'s> {
    /// Live calls.
    pub calls: Vec<&'s CallRow>,
    /// The final rows of the calls that the entry ended.
    pub closed: &'s [CallRow],
    pub agents: Vec<&'s TenantKey<AgentId>>,
    /// Extensions whose registrations or DND changed.
    pub extensions: Vec<&'s TenantKey<Extension>>,
    pub events: &'s [EventRow],
    /// The headers of the entry's AMI user events.
    pub user_events: &'s [Vec<(String, String)>],
    /// A site was applied.
    pub has_site: bool,
    /// A token may have been revoked.
    pub has_tokens: bool,
}

/// Observes the result of every log entry, unlike wake-ups, which are coalesced. It runs under the state's write lock,
/// and must not block.
pub trait Observer: Send + Sync + 'static {
    /// False while the observer does not need to be called.
    fn is_active(&self) -> bool;
    fn applied(&self, state: &State, changes: &Changes<'_>);
    /// A snapshot has replaced the state.
    fn restored(&self, state: &State);
}

/// For a state machine that runs offline, without actors.
pub struct NoopWakeSink;

impl WakeSink for NoopWakeSink {
    fn wake(&mut self, _wakes: Vec<Wake>) {}
}
