//! The interfaces between the state machine and the replication and storage layer.
//!
//! `cluster` implements [`Proposer`] and [`Rows`] and drives a [`Machine`], without interpreting commands.
//! `strowger-engine` implements [`Machine`]; `actors` and `node` use [`Proposer`]. Commands, replies, keys and values
//! are opaque bytes here, so neither side depends on the other's types.

pub mod encoding;
pub mod time;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The highest feature level that this binary supports. It is incremented when `apply` changes its results, or when a
/// command, row or peer message gets a format that older binaries cannot read. A level's new formats and behaviour stay
/// unused until a committed command activates that level.
pub const FEATURE_LEVEL: u32 = 4;

/// A node's 1-based number, as in its certificate and node file.
pub type NodeNumber = u64;

/// Identifies one run of a node's daemon. It is incremented at each start on the same data directory.
pub type IncarnationNumber = u64;

/// Declares the tables, each with its number and display name.
macro_rules! tables {
    ($($(#[$doc:meta])* $table:ident = $number:literal, $name:literal;)*) => {
        /// A table of rows. Its number is part of the on-disk key and never changes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum Table {
            $($(#[$doc])* $table = $number,)*
        }

        impl Table {
            pub const ALL: [Self; [$($number),*].len()] = [$(Self::$table),*];

            /// The name shown to operators.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$table => $name,)*
                }
            }
        }
    };
}

tables! {
    /// Singleton values of the contact-centre state, such as the clock and feature level.
    Meta = 1, "meta";
    /// Nodes, by number.
    Node = 2, "node";
    /// Service addresses, by IP address.
    Address = 3, "address";
    /// Site versions, by tenant and version.
    Site = 4, "site";
    /// Registrations, by tenant and extension.
    Registration = 5, "registration";
    /// Live calls, by call id.
    Call = 6, "call";
    /// Agents, by tenant and agent id.
    Agent = 7, "agent";
    /// Queues, by tenant and name.
    Queue = 8, "queue";
    /// Deadlines, by due time.
    Timer = 9, "timer";
    /// Cached replies by proposer, which deduplicate retried requests.
    Reply = 10, "reply";
    /// Recent events, by log index and position.
    Event = 11, "event";
    /// Statistics, by tenant, kind and name.
    Stats = 12, "figure";
    /// Blob directory, by content hash.
    Blob = 13, "blob";
    /// Encrypted secrets, by tenant and name.
    Secret = 14, "secret";
    /// Trunks, by tenant and name.
    Trunk = 15, "trunk";
    /// Circuit breakers of trunks and bots.
    Breaker = 47, "breaker";
    /// The caller blocklist.
    Blocklist = 16, "blocklist";
    /// Voicemail PINs that were set by phone.
    VoicemailPin = 42, "voicemail_pin";
    /// Active outage notices.
    Outage = 17, "outage";
    /// The status of targets.
    Target = 48, "target";
    /// IVR canaries.
    Canary = 49, "canary";
    /// Open conversations, by id.
    Conversation = 18, "conversation";
    /// Cursors and counts of channel accounts, by tenant and account.
    Account = 19, "account";
    /// The parts of concatenated inbound SMS.
    SmsParts = 23, "sms_parts";
    /// Trunk usage, by tenant and extension.
    Usage = 31, "usage";
    /// Outbound call spending, by tenant and payer.
    Spending = 37, "spending";
    /// Charges of trunk legs, by leg id.
    Bill = 38, "bill";
    /// Banned sources, by address and account.
    Ban = 39, "ban";
    /// Abandoned callers who have not been reached since, by their first abandoned call.
    AbandonedCaller = 36, "unreached";
    /// Orphaned legs, by leg id.
    OrphanedLeg = 24, "leftover";
    /// Unreachable phones, by tenant and name.
    UnreachablePhone = 25, "failing";
    /// Received faxes awaiting e-mail delivery.
    FaxMail = 27, "fax_mail";
    /// Saved queue positions of callers who hung up, by tenant, queue and number.
    SavedPosition = 28, "place";
    /// Callbacks, by the id of the requesting call.
    Callback = 29, "callback";
    /// Opening hours, by tenant and name.
    Hours = 30, "hours";
    /// Access tokens, by id.
    Token = 40, "token";
    /// Users, by name.
    User = 21, "user";
    /// Provisioned phones, by MAC address.
    Phone = 41, "phone";
    /// Call forwarding settings, by tenant and extension.
    Forwarding = 46, "forwarding";
    /// SIP subscriptions, by tenant, extension and tag.
    Subscription = 50, "subscription";
    /// Campaign runtime state, by tenant and name.
    Campaign = 51, "campaign";
    /// Lead lists of campaigns.
    LeadList = 45, "lead_list";
    /// Voicemail messages, by tenant, mailbox and id.
    Voicemail = 57, "message";
    /// Counts of open and overdue cases, by tenant and kind.
    CaseSum = 58, "case_sum";
    /// Cursors of cluster-wide jobs, by tenant and job.
    JobCursor = 62, "progress";
    /// Erasures in progress, by id, until every node has purged the data subject.
    Erasure = 59, "erasure";
    /// Acknowledgements of alarms, by code.
    Acknowledgement = 55, "acknowledgement";
    /// Cluster-wide alarms for which `alarm.raised` was emitted, by code and cause.
    Alarm = 54, "alarm";
    /// Messages that a webhook or CRM has rejected, oldest first.
    DeadLetter = 53, "dead_letter";
    /// Commands and deadlines that panicked, by kind.
    Quarantine = 43, "quarantine";
    /// Summaries of job rows, by kind and target.
    JobQueue = 44, "job_queue";
    /// Rows of removed site objects, retained for a rollback.
    Removed = 52, "removed";
    /// Call detail records, by end time and call id. Stored apart from the contact-centre state.
    Cdr = 64, "cdr";
    /// Call detail records by call id, pointing to the row in `Cdr`.
    CdrByCall = 65, "cdr_by_call";
    /// Customers, by tenant and id.
    Customer = 66, "customer";
    /// Records by tenant, kind and id.
    Record = 67, "record";
    /// Index of records by tenant, customer and kind, newest first, and of leads by assigned agent. Rows are empty; the
    /// key ends with the id.
    RecordByCustomer = 68, "record_by_customer";
    /// Index of customers by tenant and number. Rows are empty; the key ends with the id.
    CustomerByNumber = 70, "customer_by_number";
    /// Index of customers by tenant and lowercase name. Rows are empty; the key ends with the id.
    CustomerByName = 71, "customer_by_name";
    /// Customer interactions, by tenant, customer and time, newest first.
    Interaction = 72, "interaction";
    /// Closed conversations, newest first.
    ClosedConversation = 120, "closed_conversation";
    /// Messages, by conversation and sequence number.
    ConversationMessage = 121, "conversation_message";
    /// The outbox, external ids, customers by e-mail address, and other indexes of conversations.
    ConversationIndex = 122, "conversation_index";
    /// Unsent replies, by conversation.
    ConversationDraft = 123, "conversation_draft";
    /// Unsent new messages, by tenant and agent.
    ComposeDraft = 126, "compose_draft";
    /// Attachments, by id.
    Attachment = 124, "attachment";
    /// Attachment content, by id and offset.
    AttachmentChunk = 125, "attachment_chunk";
    /// Customer imports and their rejected lines, by tenant, import and line.
    CustomerImport = 73, "customer_import";
    /// Previous versions of customers and records, by tenant, entity and version, newest first.
    History = 74, "history";
    /// Index of `History` by the end time of each version. Rows are empty; the key ends with the `History` key.
    HistoryByAge = 75, "history_by_age";
    /// Merged customers, by tenant and former id, and the reverse mapping.
    Merged = 76, "merged";
    /// FAQ view counts, by tenant and question.
    Faq = 77, "faq";
    /// The write-back outbox of calls for external CRMs, by tenant, CRM and sequence number.
    WriteBack = 79, "owed";
    /// Statistics in 15-minute intervals, by tenant, kind, name and interval start.
    Interval = 80, "interval";
    /// Outcome counts in 15-minute intervals, by tenant, kind, name and interval start.
    IntervalOutcome = 81, "interval_outcome";
    /// Each caller's last answered queue call, by period and caller.
    LastContact = 85, "contact";
    /// Issued monthly statements, by tenant, client and month.
    Statement = 87, "statement";
    /// Quality reviews, newest first.
    Review = 144, "review";
    /// Index of reviews by contact, agent and state. Rows are empty; the key ends with the id.
    ReviewIndex = 145, "review_index";
    /// Quality scores, by the time of scoring.
    QualityScore = 146, "quality_score";
    /// Recent samples, by tenant, sampling rule and agent.
    SamplingQuota = 147, "sampling_quota";
    /// Cases, by tenant and id.
    Case = 89, "case";
    /// Routing explanations, by call and leg.
    Explanation = 90, "explanation";
    /// Indexes of cases by customer, owner, kind and other attributes. Rows are empty; the key ends with a time and the
    /// id.
    CaseIndex = 91, "case_index";
    /// Segmentation counts by tenant and client, and the progress of re-segmentation.
    Segmentation = 92, "standing";
    /// Index of customers by tenant and segment. Rows are empty; the key ends with the id.
    CustomerBySegment = 93, "customer_by_segment";
    /// Campaign tasks, by tenant and id.
    Task = 94, "task";
    /// Indexes of tasks by campaign, agent, number, customer, case and end time. The key ends with the id.
    TaskIndex = 95, "task_index";
    /// The do-not-call (DNC) list, by tenant and number.
    OptOut = 96, "opt_out";
    /// The audit trail: commands of users and API clients, in log order.
    Audit = 100, "audit";
    /// Call recordings, voicemail messages and greetings, by id.
    Recording = 110, "recording";
    /// Erasures that all nodes have confirmed, by tenant and id. They serve to recognise an erased person in an old
    /// backup.
    Erased = 112, "erased";
    /// Archive objects pending deletion, by name.
    Tombstone = 113, "tombstone";
    /// Transcripts, by recording.
    Transcript = 150, "transcript";
    /// Pending transcripts, by endpoint and recording: empty rows.
    TranscriptQueue = 151, "transcript_queue";
    /// Finished training calls, by call.
    Training = 152, "training";
    /// Generated summaries and draft reviews, by call or conversation.
    Summary = 153, "summary";
    /// Daily call counts of predictive campaigns, by tenant, campaign and day.
    Compliance = 135, "compliance";
    /// Recent campaign attempts, by week and hashed number or customer.
    AttemptLog = 165, "attempt_log";
    /// What lead imports have changed, by import.
    LeadJournal = 166, "lead_journal";
    /// Shifts, by day, tenant and agent.
    Shift = 158, "shift";
    /// The time that agents spent in each state, in log order.
    AgentSpan = 170, "agent_span";
    /// The customers, cases and conversations that each log entry changed, by log index.
    ChangeLog = 171, "change_log";
    /// The recent callback requests of each web chat.
    WebCallback = 132, "web_callback";
    /// Storage use and retention progress, by tenant and client.
    ClientStorage = 141, "client_storage";
    /// Attempts, claims and dead letters of jobs, by kind, target and item.
    Job = 160, "job";
    /// API requests with an idempotency key, oldest first.
    Idempotency = 202, "idempotency";
    /// Index of those requests, by key and by author.
    IdempotencyIndex = 203, "idempotency_index";
}

impl Table {
    /// True for history (large, never held in memory); false for the contact-centre state.
    pub fn is_history(self) -> bool {
        self as u8 >= 64
    }

    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.into_iter().find(|table| *table as u8 == number)
    }
}

/// One stored row: key and value.
pub type Row = (Vec<u8>, Vec<u8>);

/// Read access to committed rows. Cheap to clone behind an `Arc`, and usable from any thread.
pub trait RowsRead {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>>;

    /// Rows whose key starts with `prefix` and is greater than `after` (when given),
    /// in key order, at most `limit`.
    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row>;

    /// A counter that increases with each change to [`Table::Secret`] on this node, so that readers can cache decrypted
    /// secrets. `None` if this store does not track changes.
    fn secrets_version(&self) -> Option<u64> {
        None
    }
}

/// An empty store that discards writes.
#[derive(Debug)]
pub struct NoRows;

impl RowsRead for NoRows {
    fn get(&self, _: Table, _: &[u8]) -> Option<Vec<u8>> {
        None
    }

    fn scan(&self, _: Table, _: &[u8], _: Option<&[u8]>, _: usize) -> Vec<Row> {
        Vec::new()
    }
}

impl Rows for NoRows {
    fn put(&mut self, _: Table, _: &[u8], _: Vec<u8>) {}

    fn delete(&mut self, _: Table, _: &[u8]) {}
}

/// The store as seen by `apply`: the committed rows, overlaid with the current batch's writes.
pub trait Rows: RowsRead {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>);

    /// Like [`Rows::put`], for a key that is known to be absent. If the row is deleted soon afterwards, it need not
    /// reach the disk.
    fn put_new(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.put(table, key, value);
    }

    /// Removes `key`, if present.
    fn delete(&mut self, table: Table, key: &[u8]);

    /// Schedules all past values of `key` to be wiped from this node's disk, because they concern an erased person. The
    /// row itself is unchanged. The request is node-local, not replicated.
    fn wipe_later(&mut self, table: Table, key: &[u8]) {
        let _ = (table, key);
    }

    /// Sets a savepoint at the start of a log entry, to which [`Rows::rollback`] can return.
    fn savepoint(&mut self) {}

    /// Discards the writes since the last savepoint. False if unsupported, which makes a panic in `apply` fatal.
    fn rollback(&mut self) -> bool {
        false
    }
}

/// Position and time of the log entry being applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryMeta {
    /// Raft log index of the entry.
    pub index: u64,
    /// The leader's log clock when it appended the entry, in ms; see [`time::LogTime`]. It may step back slightly on a
    /// leader change, which `apply` ignores.
    pub stamp_ms: u64,
}

/// Uniquely identifies a request, so that retries can be deduplicated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId {
    pub node: NodeNumber,
    pub incarnation: IncarnationNumber,
    /// The request's sequence number within that incarnation, starting at 1.
    pub sequence: u64,
}

/// One command in a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// For a repeated id, the machine returns the cached reply.
    pub request: RequestId,
    #[serde(with = "crate::encoding::bytes")]
    pub command: Vec<u8>,
}

/// The deterministic state machine that the log drives.
///
/// One instance per group, called from one thread. Entries arrive in log order, each exactly once
/// per run of the process.
pub trait Machine: Send + 'static {
    /// Returns the feature level that the rows or the next entry's proposals require, if this binary does not support
    /// it. In that case nothing may be applied. Called before each entry, and with an empty batch after each
    /// [`Machine::restore`].
    fn unsupported_level(&self, batch: &[Proposal]) -> Option<u32> {
        let _ = batch;
        None
    }

    /// Applies the proposals of one entry and returns one encoded reply for each,
    /// in order. Must be a pure function of the machine's state, `rows` and the
    /// arguments.
    fn apply(&mut self, rows: &mut dyn Rows, meta: EntryMeta, batch: &[Proposal]) -> Vec<Vec<u8>>;

    /// Discards the in-memory state and reloads it from `rows`. Called at startup and after installing a snapshot.
    fn restore(&mut self, rows: &dyn RowsRead);

    /// Called once the rows of all entries up to `index` are visible to readers, so that wake-ups can be sent. Never
    /// called within a batch.
    fn on_published(&mut self, index: u64);

    /// The nodes that have to act on the entries applied since the last call. The leader tells them of the commit
    /// without delay.
    fn take_concerned_nodes(&mut self) -> Vec<NodeNumber> {
        Vec::new()
    }

    /// The time of the last applied entry.
    fn time(&self) -> time::LogTime {
        time::LogTime::default()
    }

    /// A hash of the contact-centre state, equal on every node that has applied the same log.
    fn state_hash(&self) -> [u8; 16];
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Committed and applied. Holds the machine's encoded reply, which may be a rejection.
    Committed(Vec<u8>),
    /// No quorum was reachable before the deadline. The command was definitely not appended, so it may be proposed
    /// again.
    NoQuorum,
    /// The deadline passed with the command in flight. Retrying with the same [`RequestId`] is safe, and returns the
    /// result.
    Unknown(RequestId),
}

/// Boxed, so that [`Proposer`] can be a trait object.
pub type ProposeFuture<'a> = Pin<Box<dyn Future<Output = Outcome> + Send + 'a>>;

/// Proposes commands from any node, forwarding them to the leader if necessary.
///
/// Implementations retry across leader changes under one request id, so callers see [`Outcome::Unknown`] only after the
/// deadline.
pub trait Proposer: Send + Sync + 'static {
    /// Proposes one encoded command. Resolves when it is applied here or on the
    /// leader, or when `deadline` has passed.
    fn propose(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_>;

    /// Like [`Proposer::propose`], for a command that tolerates a few milliseconds of delay. Under load, it waits to
    /// share a log entry with another command.
    fn propose_deferred(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        self.propose(command, deadline)
    }

    /// Like [`Proposer::propose`], for a command from the leader that must commit before audio can be restored to
    /// calls. It bypasses batching under load. If this node is no longer the leader, the outcome is
    /// [`Outcome::NoQuorum`], even if there is a new leader.
    fn propose_urgent(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        self.propose(command, deadline)
    }

    /// Proposes one encoded command under the id of an earlier [`Outcome::Unknown`]. Only the first command committed
    /// under an id takes effect, and all get its reply. The outcome is never [`Outcome::NoQuorum`], since the earlier
    /// attempt may have been appended.
    fn retry_proposal(&self, request: RequestId, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_>;
}

pub type SharedProposer = Arc<dyn Proposer>;
