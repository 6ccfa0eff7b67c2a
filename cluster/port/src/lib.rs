//! The ports between the code that decides and the code that replicates and stores.
//!
//! `cluster` implements [`Proposer`] and [`Rows`] and drives a [`Machine`]; it
//! never learns what a command means. `core::state` implements [`Machine`];
//! `actors` and `node` use [`Proposer`]. Commands, replies, keys and values are
//! bytes here, so that neither side names the other's types.

pub mod encoding;
pub mod time;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// The feature level this program reads. It rises when `apply` changes its results, or when a command, row
/// or peer message gets a form that older programs cannot read. Nothing of a level is written or applied
/// before the `Raise` command has put it in force.
pub const FEATURE_LEVEL: u32 = 3;

/// The number of a node, as written in its certificate and its node file. 1-based.
pub type NodeNumber = u64;

/// One run of a node's process: rises by one each time its daemon starts on its data.
pub type IncarnationNumber = u64;

/// Declares the tables: the number of each, and its name as an operator reads it.
macro_rules! tables {
    ($($(#[$doc:meta])* $table:ident = $number:literal, $name:literal;)*) => {
        /// Where a row lives. The number is part of the key on disk and never changes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(u8)]
        pub enum Table {
            $($(#[$doc])* $table = $number,)*
        }

        impl Table {
            pub const ALL: [Self; [$($number),*].len()] = [$(Self::$table),*];

            /// Its name, as an operator reads it.
            pub fn name(self) -> &'static str {
                match self {
                    $(Self::$table => $name,)*
                }
            }
        }
    };
}

tables! {
    /// Single values of the contact-centre state: clock, feature level, mint, nonce key.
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
    /// Replies kept per proposer so that a retried request is answered, not repeated.
    Reply = 10, "reply";
    /// Events of the last hours, by log index and position.
    Event = 11, "event";
    /// Figures, by tenant, kind and name.
    Figure = 12, "figure";
    /// Blob directory, by content hash.
    Blob = 13, "blob";
    /// Sealed secrets, by tenant and name.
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
    /// How extensions use the trunks, by tenant and extension.
    Usage = 31, "usage";
    /// Spending on calls outside, by tenant and who pays.
    Spending = 37, "spending";
    /// Bills of legs over trunks, by leg id.
    Bill = 38, "bill";
    /// Sources that are held back, by address and account.
    Ban = 39, "ban";
    /// Callers who gave up and were not reached since, by the first call in which they did.
    Unreached = 36, "unreached";
    /// Orphaned legs, by leg id.
    Leftover = 24, "leftover";
    /// Phones that fail, by tenant and name.
    Failing = 25, "failing";
    /// Received faxes that wait to be e-mailed.
    FaxMail = 27, "fax_mail";
    /// Places kept for callers who left, by tenant, queue and number.
    Place = 28, "place";
    /// Callbacks, by the id of the call in which each was asked for.
    Callback = 29, "callback";
    /// Opening hours, by tenant and name.
    Hours = 30, "hours";
    /// Access tokens, by id.
    Token = 40, "token";
    /// Users, by name.
    User = 21, "user";
    /// Phones that get their settings from the exchange, by hardware address.
    Phone = 41, "phone";
    /// Where extensions forward their calls, by tenant and extension.
    Forwarding = 46, "forwarding";
    /// Phones that are told what an extension does, by tenant, extension and tag.
    Subscription = 50, "subscription";
    /// Campaigns at work, by tenant and name.
    Campaign = 51, "campaign";
    /// Lead lists of campaigns.
    LeadList = 45, "lead_list";
    /// Messages in mailboxes, by tenant, mailbox and id.
    Message = 57, "message";
    /// Open and overdue cases, by tenant and kind.
    CaseSum = 58, "case_sum";
    /// How far the duties have come that one node carries out for all, by tenant and duty.
    Progress = 62, "progress";
    /// People who are being erased, by the id of the erasure, until no node has anything of them any more.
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
    /// Records by tenant, customer and kind, newest first, and leads by the agent who goes on with them: empty rows, the
    /// id ends the key.
    RecordByCustomer = 68, "record_by_customer";
    /// Customers by tenant and number: empty rows, the id ends the key.
    CustomerByNumber = 70, "customer_by_number";
    /// Customers by tenant and name in small letters: empty rows, the id ends the key.
    CustomerByName = 71, "customer_by_name";
    /// Contacts of customers, by tenant, customer and time, newest first.
    Interaction = 72, "interaction";
    /// Closed conversations, newest first.
    ClosedConversation = 120, "closed_conversation";
    /// Messages, by conversation and sequence number.
    ConversationMessage = 121, "conversation_message";
    /// The outbox, external ids, customers by e-mail address, and other indexes of conversations.
    ConversationIndex = 122, "conversation_index";
    /// Unsent replies, by conversation.
    ConversationDraft = 123, "conversation_draft";
    /// Attachments, by id.
    Attachment = 124, "attachment";
    /// Their content, by id and offset.
    AttachmentChunk = 125, "attachment_chunk";
    /// Imports of customers and the lines they refused, by tenant, import and line.
    CustomerImport = 73, "customer_import";
    /// Former versions of customers and records, by tenant, thing and number, newest first.
    History = 74, "history";
    /// The same by their end: empty rows, the key in `History` ends the key.
    HistoryByAge = 75, "history_by_age";
    /// Customers who were merged into others, by tenant and former id; and the way back from those others.
    Merged = 76, "merged";
    /// How often agents have opened the usual questions, by tenant and question.
    Faq = 77, "faq";
    /// Calls that are still to be written to a company's own system, by tenant, system and a number that rises.
    Owed = 79, "owed";
    /// Figures by quarters of an hour: tenant, kind, name, beginning of the quarter.
    Interval = 80, "interval";
    /// Calls by their outcome, by the same quarters of an hour: tenant, kind, name, beginning of the quarter.
    IntervalOutcome = 81, "interval_outcome";
    /// The last answers that callers got in queues, by period and caller.
    Contact = 85, "contact";
    /// Monthly statements as client companies got them: tenant, client, beginning of the month.
    Statement = 87, "statement";
    /// Quality reviews, newest first.
    Review = 144, "review";
    /// Reviews by contact, agent and state: empty rows, the id ends the key.
    ReviewIndex = 145, "review_index";
    /// Quality scores, by the time of scoring.
    QualityScore = 146, "quality_score";
    /// Recent draws, by tenant, sampling rule and agent.
    SamplingQuota = 147, "sampling_quota";
    /// Cases, by tenant and id.
    Case = 89, "case";
    /// Why callers were offered to which agents, by call and leg.
    Explanation = 90, "explanation";
    /// Cases by customer, owner, kind and other things: empty rows, a time and the id end the key.
    CaseIndex = 91, "case_index";
    /// How many customers have which standing, by tenant and client company; and how far all were sorted anew.
    Standing = 92, "standing";
    /// Customers by tenant and segment: empty rows, the id ends the key.
    CustomerBySegment = 93, "customer_by_segment";
    /// Calls that agents make for campaigns, by tenant and id.
    Task = 94, "task";
    /// The same by campaign, agent, number, customer, case and end: the id ends the key.
    TaskIndex = 95, "task_index";
    /// Numbers that nobody may dial for campaigns, by tenant and number.
    OptOut = 96, "opt_out";
    /// The audit trail: commands of people and programs, in the order of the log.
    Audit = 100, "audit";
    /// Recordings of calls, and of messages and greetings in mailboxes, by id.
    Recording = 110, "recording";
    /// Erasures that all nodes have confirmed, by tenant and id. They know a person again only in an old backup.
    Erased = 112, "erased";
    /// Archive objects that are still to be deleted, by name.
    Tombstone = 113, "tombstone";
    /// Transcripts, by recording.
    Transcript = 150, "transcript";
    /// Pending transcripts, by endpoint and recording: empty rows.
    TranscriptQueue = 151, "transcript_queue";
    /// Finished training calls, by call.
    Training = 152, "training";
    /// Daily call counts of predictive campaigns, by tenant, campaign and day.
    Compliance = 135, "compliance";
    /// Recent campaign attempts, by week and hashed number or customer.
    AttemptLog = 165, "attempt_log";
    /// Shifts, by day, tenant and agent.
    Shift = 158, "shift";
    /// The time that agents spent in each state, in log order.
    AgentSpan = 170, "agent_span";
    /// The recent callback requests of each web chat.
    WebCallback = 132, "web_callback";
    /// Storage use and retention progress, by tenant and client.
    ClientStorage = 141, "client_storage";
    /// Attempts, claims and dead letters of jobs, by kind, target and item.
    Job = 160, "job";
    /// API requests with an idempotency key, oldest first.
    Idempotency = 202, "idempotency";
    /// Their ids, by key and by author.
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

/// Reading committed rows. Cheap to clone behind an `Arc`, usable from any thread.
pub trait RowsRead {
    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>>;

    /// Rows whose key starts with `prefix` and is greater than `after` (when given),
    /// in key order, at most `limit`.
    fn scan(&self, table: Table, prefix: &[u8], after: Option<&[u8]>, limit: usize) -> Vec<Row>;

    /// A number that rises after each change of [`Table::Secret`] on this node, so that a reader can keep the
    /// secrets it has opened until then. `None` if these rows do not count their changes.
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

/// The rows as `apply` sees them: committed rows under the writes of this batch.
pub trait Rows: RowsRead {
    fn put(&mut self, table: Table, key: &[u8], value: Vec<u8>);

    /// The same for a key that has no row. If it is removed again soon, the disk need not see it at all.
    fn put_new(&mut self, table: Table, key: &[u8], value: Vec<u8>) {
        self.put(table, key, value);
    }

    /// Removes `key`; nothing happens when it is absent.
    fn delete(&mut self, table: Table, key: &[u8]);

    /// Notes that whatever the row at `key` has ever said is to leave the disk of this node, since it was about
    /// somebody who is erased. The row itself stays as it is. The note belongs to the node, not to the rows.
    fn wipe_later(&mut self, table: Table, key: &[u8]) {
        let _ = (table, key);
    }

    /// Marks the start of an entry, for [`Rows::rollback`].
    fn savepoint(&mut self) {}

    /// Discards the writes since the last savepoint. False if these rows cannot, which makes a panic in `apply` fatal.
    fn rollback(&mut self) -> bool {
        false
    }
}

/// Position and time of the log entry being applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryMeta {
    /// Raft log index of the entry.
    pub index: u64,
    /// The leader's log clock when it appended the entry, in ms; see [`time::LogTime`].
    /// It may fall slightly between leaders, which `apply` ignores.
    pub stamp_ms: u64,
}

/// Identifies one request of one proposer, so that a retry is recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId {
    pub node: NodeNumber,
    pub incarnation: IncarnationNumber,
    /// Rises by one with each request of that incarnation, from 1.
    pub sequence: u64,
}

/// One command as it stands in a log entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    /// The id of the request; for a repeated one, the machine returns the reply it has kept.
    pub request: RequestId,
    #[serde(with = "crate::encoding::bytes")]
    pub command: Vec<u8>,
}

/// The deterministic state machine that the log drives.
///
/// One instance per group, called from one thread. Entries arrive in log order, each exactly once
/// per run of the process.
pub trait Machine: Send + 'static {
    /// Returns the feature level that the rows, or the proposals of the next entry, need, if this
    /// program does not read it. Then nothing may be applied. Called before each entry, and with no
    /// proposals after each [`Machine::restore`].
    fn unsupported_level(&self, batch: &[Proposal]) -> Option<u32> {
        let _ = batch;
        None
    }

    /// Applies the proposals of one entry and returns one encoded reply for each,
    /// in order. Must be a pure function of the machine's state, `rows` and the
    /// arguments.
    fn apply(&mut self, rows: &mut dyn Rows, meta: EntryMeta, batch: &[Proposal]) -> Vec<Vec<u8>>;

    /// True if readers beside the machine do not need the latest rows of this table. Entries that change
    /// only such tables may be written later, together with others; after a crash they are applied again.
    fn is_private(&self, table: Table) -> bool {
        let _ = table;
        false
    }

    /// Forgets everything held in memory and loads the contact-centre state from `rows`. Called at
    /// start and after a snapshot has been installed.
    fn restore(&mut self, rows: &dyn RowsRead);

    /// Called after the rows of the entries up to `index` have been written:
    /// readers of rows now see them, except in private tables, so wake-ups may go out.
    /// Never called inside a batch.
    fn on_published(&mut self, index: u64);

    /// The time of the last applied entry.
    fn time(&self) -> time::LogTime {
        time::LogTime::default()
    }

    /// A hash of the contact-centre state, equal on every node that has applied the same log.
    fn state_hash(&self) -> [u8; 16];
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// Committed and applied; the machine's encoded reply (which may itself say
    /// that the command was refused).
    Committed(Vec<u8>),
    /// No quorum was reachable before the deadline and the command surely was not
    /// appended; it may be proposed anew.
    NoQuorum,
    /// The deadline passed with the command under way. Proposing the same
    /// [`RequestId`] again is safe and tells what happened.
    Unknown(RequestId),
}

/// A future that is boxed so that [`Proposer`] can be a trait object.
pub type ProposeFuture<'a> = Pin<Box<dyn Future<Output = Outcome> + Send + 'a>>;

/// Proposing commands, from any node: forwarded to the leader when necessary.
///
/// An implementation retries inside the deadline over leader changes with one
/// request id, so callers see [`Outcome::Unknown`] only when the deadline is over.
pub trait Proposer: Send + Sync + 'static {
    /// Proposes one encoded command. Resolves when it is applied here or on the
    /// leader, or when `deadline` has passed.
    fn propose(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_>;

    /// Like [`Proposer::propose`], for a command whose commit may come some milliseconds later
    /// without harm. While there is much to do it waits for another command, and shares its entry.
    fn propose_deferred(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        self.propose(command, deadline)
    }

    /// Like [`Proposer::propose`], for a command of the leader until whose commit calls are silent.
    /// While there is much to do, it does not wait for others with which it could share an entry. If
    /// this node does not lead any more, the outcome is [`Outcome::NoQuorum`], even if another one
    /// does.
    fn propose_urgent(&self, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_> {
        self.propose(command, deadline)
    }

    /// Proposes one encoded command under the id of an earlier [`Outcome::Unknown`]. Of several
    /// commands under one id only the first to be committed counts, and all are answered with its
    /// reply. The outcome is never [`Outcome::NoQuorum`], since the earlier one may have been
    /// appended.
    fn retry_proposal(&self, request: RequestId, command: Vec<u8>, deadline: Duration) -> ProposeFuture<'_>;
}

pub type SharedProposer = Arc<dyn Proposer>;
