//! Commands and options of the command line.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use super::actor::ActorVerb;
use super::alarm::AlarmVerb;
use super::call::CallVerb;
use super::campaign::CampaignVerb;
use super::case::CaseVerb;
use super::cdr::{ExportArgs, ListArgs};
use super::certificate::CertificateVerb;
use super::customer::CustomerVerb;
use super::dead_letter::DeadLetterVerb;
use super::faq::FaqVerb;
use super::figures::FiguresArgs;
use super::limit::{BanVerb, LimitVerb};
use super::listing::{AgentList, AnyList, QueueVerb};
use super::mailbox::MailboxVerb;
use super::record::RecordVerb;
use super::recording::RecordingVerb;
use super::say::SayArgs;
use super::segments::SegmentVerb;
use super::site_edit::{ChangeOptions, EditVerb, ObjectVerb};
use super::site_new::NewSite;
use super::statement::StatementVerb;
use super::task::{OptOutVerb, TaskVerb};
use super::user::UserVerb;
use crate::console::ConsoleArgs;
use crate::render::Output;
use crate::text;

/// Heading of the options that every command takes.
pub const EVERYWHERE: &str = "Global options";

/// Command-line client for the Strowger PBX and contact centre.
#[derive(Debug, Parser)]
#[command(
    name = "strowger",
    version = env!("STROWGER_BUILD_VERSION"),
    max_term_width = 100,
    arg_required_else_help = true
)]
pub struct Args {
    /// Comma-separated node URLs, tried in order; other nodes are discovered. Defaults to the last `strowger
    /// login`, then the local node
    #[arg(
        long,
        global = true,
        help_heading = EVERYWHERE,
        env = "STROWGER_API",
        value_name = "URL,…",
        value_delimiter = ','
    )]
    pub api: Vec<String>,
    /// Access token file; defaults to the local node's, then the one in ~/.config/strowger or /etc/strowger
    #[arg(long, global = true, help_heading = EVERYWHERE, env = "STROWGER_TOKEN_FILE", value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Cluster CA certificate (PEM) for HTTPS; same search order as the token
    #[arg(long, global = true, help_heading = EVERYWHERE, env = "STROWGER_CA_FILE", value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Output format
    #[arg(long, short, global = true, help_heading = EVERYWHERE, value_enum, default_value = "table")]
    pub output: Output,
    /// Shorthand for --output json
    #[arg(long, global = true, help_heading = EVERYWHERE)]
    pub json: bool,
    /// The command.
    #[command(subcommand)]
    pub verb: Verb,
}

/// The families of commands.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Log in to a cluster and save the credentials for this user
    Login(LoginArgs),
    /// End the session and delete the saved credentials
    Logout,
    /// Cluster status
    Cluster {
        /// The subcommand.
        #[command(subcommand)]
        verb: ClusterVerb,
    },
    /// Cluster time: show it, or confirm the date after a jump
    Clock {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::clock::ClockVerb,
    },
    /// Cluster nodes: list, invite, drain, remove
    Node {
        /// The subcommand.
        #[command(subcommand)]
        verb: NodeVerb,
    },
    /// Site configuration: create, edit, validate, apply, roll back
    Site {
        /// The subcommand.
        #[command(subcommand)]
        verb: SiteVerb,
    },
    /// Extensions, call forwarding and DND
    Extension {
        /// The subcommand.
        #[command(subcommand)]
        verb: ExtensionVerb,
    },
    /// Phone provisioning
    Phone {
        /// The subcommand.
        #[command(subcommand)]
        verb: PhoneVerb,
    },
    /// SIP registrations
    Registration {
        /// The subcommand.
        #[command(subcommand)]
        verb: ListVerb,
    },
    /// Agents; without a subcommand, open the agent terminal for the token's agent
    Agent {
        /// The subcommand.
        #[command(subcommand)]
        verb: Option<AgentVerb>,
    },
    /// ACD queues
    Queue {
        /// The subcommand.
        #[command(subcommand)]
        verb: QueueVerb,
    },
    /// Business hours
    Hours {
        /// The subcommand.
        #[command(subcommand)]
        verb: HoursVerb,
    },
    /// Active calls, call control and SIP traces
    Call {
        /// The subcommand.
        #[command(subcommand)]
        verb: CallVerb,
    },
    /// Queue callbacks and abandoned calls
    Callback {
        /// The subcommand.
        #[command(subcommand)]
        verb: CallbackVerb,
    },
    /// SIP trunks
    Trunk {
        /// The subcommand.
        #[command(subcommand)]
        verb: TrunkVerb,
    },
    /// Outbound call limits (toll fraud protection)
    Limit {
        /// The subcommand.
        #[command(subcommand)]
        verb: LimitVerb,
    },
    /// IP addresses banned for failed authentication or account scanning
    Ban {
        /// The subcommand.
        #[command(subcommand)]
        verb: BanVerb,
    },
    /// Test how a call would be routed
    Route {
        /// The subcommand.
        #[command(subcommand)]
        verb: RouteVerb,
    },
    /// KPI targets: daily results, owners and the calls behind a breach
    Target {
        /// What to do.
        #[command(subcommand)]
        verb: super::target::TargetVerb,
    },
    /// Release a new IVR flow to a share of calls, with automatic rollback
    Canary {
        /// What to do.
        #[command(subcommand)]
        verb: super::target::CanaryVerb,
    },
    /// Edit IVR menus; test menus and flows
    #[command(name = "ivr", alias = "flow")]
    Flow {
        /// The subcommand.
        #[command(subcommand)]
        verb: FlowVerb,
    },
    /// Test IVR lookups (data dips)
    #[command(name = "lookup", alias = "look-up")]
    LookUp {
        /// The subcommand.
        #[command(subcommand)]
        verb: LookUpVerb,
    },
    /// Preview text-to-speech (TTS) in a file or on a phone
    Say(SayArgs),
    /// Customers, timelines, CRM sync and GDPR requests
    Customer {
        /// The subcommand.
        #[command(subcommand)]
        verb: CustomerVerb,
    },
    /// Customer segments and computed values
    Segment {
        /// The subcommand.
        #[command(subcommand)]
        verb: SegmentVerb,
    },
    /// Outbound campaigns
    Campaign {
        /// The subcommand.
        #[command(subcommand)]
        verb: CampaignVerb,
    },
    /// Campaign tasks (call list entries)
    Task {
        /// The subcommand.
        #[command(subcommand)]
        verb: TaskVerb,
    },
    /// Do-not-call (DNC) list for campaigns
    #[command(name = "dnc", alias = "optout")]
    Optout {
        /// The subcommand.
        #[command(subcommand)]
        verb: OptOutVerb,
        /// Use this client's list instead of the global one
        #[arg(long, global = true, value_name = "NAME")]
        client: Option<String>,
    },
    /// CRM records: products, purchases, leads and custom record types
    Record {
        /// The subcommand.
        #[command(subcommand)]
        verb: RecordVerb,
    },
    /// Customer cases, such as complaints and repairs
    Case {
        /// The subcommand.
        #[command(subcommand)]
        verb: CaseVerb,
    },
    /// FAQ entries and their view counts
    Faq {
        /// The subcommand.
        #[command(subcommand)]
        verb: FaqVerb,
        /// Only this client's entries
        #[arg(long, global = true, value_name = "NAME")]
        client: Option<String>,
    },
    /// Active alarms
    Alarm {
        /// The subcommand.
        #[command(subcommand)]
        verb: AlarmVerb,
    },
    /// Call, agent, queue and trunk actors, and the nodes they run on
    Actor {
        /// The subcommand.
        #[command(subcommand)]
        verb: ActorVerb,
    },
    /// Send, list and download faxes
    Fax {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::fax::FaxVerb,
    },
    /// Reject inbound calls by number, prefix or withheld caller ID
    Blocklist {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::blocklist::BlocklistVerb,
    },
    /// Read and search call transcripts
    Transcript {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::transcript::TranscriptVerb,
    },
    /// Ring trainees with a scripted caller; training time and scores
    Training {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::training::TrainingVerb,
    },
    /// Conversations by chat, e-mail, SMS, messenger and fax
    #[command(alias = "conversation")]
    Interaction {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::interaction::InteractionVerb,
    },
    /// Outage mode: play a notice to callers and offer a callback
    Outage {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::outage::OutageVerb,
    },
    /// TLS certificate of the public DNS name
    Certificate {
        /// The subcommand.
        #[command(subcommand)]
        verb: CertificateVerb,
    },
    /// List and undo imports of customers and records
    #[command(alias = "imports")]
    Import {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::import_runs::ImportVerb,
    },
    /// Outbound work that is held after a restore
    Restore {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::restore_hold::RestoreVerb,
    },
    /// Messages rejected by a webhook or CRM
    DeadLetter {
        /// The subcommand.
        #[command(subcommand)]
        verb: DeadLetterVerb,
    },
    /// Quality reviews, calibration and scores
    #[command(alias = "reviews", alias = "quality")]
    Review {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::review::ReviewVerb,
    },
    /// Call recordings
    Recording {
        /// The subcommand.
        #[command(subcommand)]
        verb: RecordingVerb,
    },
    /// Voicemail boxes and messages
    #[command(name = "voicemail", alias = "mailbox")]
    Mailbox {
        /// The subcommand.
        #[command(subcommand)]
        verb: MailboxVerb,
    },
    /// Call detail records (CDRs)
    Cdr {
        /// The subcommand.
        #[command(subcommand)]
        verb: Box<CdrVerb>,
    },
    /// Real-time and historical statistics by queue, agent, team, client, tier or tenant
    #[command(name = "stats", alias = "figures")]
    Figures(Box<FiguresArgs>),
    /// Forecast call volume from the statistics or a file
    Forecast(Box<super::planning::forecast::ForecastArgs>),
    /// Calculate agents (Erlang C and A) or trunk channels (Erlang B)
    Staffing(Box<super::planning::staffing::StaffingArgs>),
    /// Shifts, coverage and schedule adherence
    Shift {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::planning::shift::ShiftVerb,
    },
    /// HTML reports and scheduled reports
    Report {
        /// The subcommand.
        #[command(subcommand)]
        verb: super::report::ReportVerb,
    },
    /// Monthly billing statements for clients
    Statement {
        /// The subcommand.
        #[command(subcommand)]
        verb: StatementVerb,
    },
    /// Summarise a call and explain its ACD routing decisions
    Why {
        /// Call ID
        call: String,
    },
    /// Follow the event stream, one event per line
    Events {
        /// Start after this cursor, or `now`
        #[arg(long, value_name = "CURSOR", default_value = "now")]
        from: String,
        /// Exit after this many events
        #[arg(long, value_name = "N")]
        limit: Option<u64>,
    },
    /// Users, invitation links and hot desking PINs
    User {
        /// The subcommand.
        #[command(subcommand)]
        verb: UserVerb,
    },
    /// Access tokens for users and API clients
    Token {
        /// The subcommand.
        #[command(subcommand)]
        verb: TokenVerb,
    },
    /// Show the audit log, newest first
    Audit(AuditArgs),
    /// Run cluster health checks; exits with 1 if any fails
    Doctor,
    /// Explain an error or alarm code
    Explain {
        /// Code, such as SW0605
        code: String,
    },
    /// Open the real-time supervisor console
    Console(ConsoleArgs),
}

/// The node to log in at.
#[derive(Debug, clap::Args)]
pub struct LoginArgs {
    /// URL of a node, such as https://192.0.2.11:8080
    pub url: String,
    /// Log in as this user; the password and TOTP code are prompted for, or read as lines from stdin
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,
    /// SHA-256 fingerprint of the cluster CA; prompts for confirmation if omitted
    #[arg(long, value_name = "DIGITS")]
    pub fingerprint: Option<String>,
}

/// Verbs of the cluster.
#[derive(Debug, Subcommand)]
pub enum ClusterVerb {
    /// Show cluster status
    Show,
}

/// Verbs of a family that can only be listed.
#[derive(Debug, Subcommand)]
pub enum ListVerb {
    /// List entries
    List(AnyList),
}

/// Verbs of extensions.
#[derive(Debug, Subcommand)]
pub enum ExtensionVerb {
    /// List entries
    List(AnyList),
    /// Show details
    Show {
        /// Extension number
        name: String,
    },
    /// Add or update extensions from a table (extension, password) or a FreePBX or 3CX export
    Import {
        /// The table, with the columns `extension` and `password`
        #[command(flatten)]
        table: super::table::TableArgs,
        /// Remove previously imported extensions that are not in this file
        #[arg(long)]
        replace: bool,
    },
    /// Show recent REGISTER and OPTIONS messages from all nodes
    Trace {
        /// Extension number
        name: String,
        /// Output options
        #[command(flatten)]
        form: super::ladder::TraceArgs,
    },
    /// Set call forwarding; an empty number clears a rule
    Forward(ForwardArgs),
    /// Set do not disturb (DND): phones do not ring and callers get a busy signal
    Dnd {
        /// Extension number
        name: String,
        /// DND state
        state: Switch,
    },
    #[command(flatten)]
    Edit(ObjectVerb),
}

/// Where an extension forwards its calls.
#[derive(Debug, clap::Args)]
pub struct ForwardArgs {
    /// Extension number
    pub name: String,
    /// Forward all calls to this number
    #[arg(long, value_name = "NUMBER")]
    pub always: Option<String>,
    /// Forward on busy
    #[arg(long, value_name = "NUMBER")]
    pub busy: Option<String>,
    /// Forward on no answer
    #[arg(long, value_name = "NUMBER")]
    pub no_answer: Option<String>,
    /// No-answer timeout in seconds (default 20)
    #[arg(long, value_name = "S")]
    pub after_s: Option<u64>,
    /// Forward when no phone is reachable
    #[arg(long, value_name = "NUMBER")]
    pub unreachable: Option<String>,
    /// Clear all forwarding rules not set by this command
    #[arg(long)]
    pub none: bool,
}

/// On or off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Switch {
    /// Enable
    On,
    /// Disable
    Off,
}

/// Verbs of phones that set themselves up.
#[derive(Debug, Subcommand)]
pub enum PhoneVerb {
    /// Add a phone and print its provisioning URL
    Add {
        /// MAC address, printed on the back of the phone
        mac: String,
        /// One or more extensions
        #[arg(required = true)]
        extensions: Vec<String>,
        /// Phone model, such as yealink-t4x; an unknown value lists the supported models
        #[arg(long)]
        model: String,
        /// Display label, such as a user or room name
        #[arg(long, value_name = "TEXT")]
        label: Option<String>,
        /// BLF key, such as extension:NUMBER, queue:NAME or mailbox:NUMBER; repeatable. Defaults to the site's BLF
        /// keys
        #[arg(long = "lamp", value_name = "TARGET")]
        lamps: Vec<String>,
        /// Auto-answer all calls, for headset users
        #[arg(long)]
        auto_answer: bool,
    },
    /// Add or update phones from a table (mac, extension, model); any error aborts the whole import
    Import(super::table::TableArgs),
    /// List entries
    List(AnyList),
    /// Show details
    Show {
        /// MAC address
        mac: String,
    },
    /// Allow a phone to fetch a password again, for example after a factory reset
    Renew {
        /// MAC address
        mac: String,
    },
    /// Remove a phone and revoke its credentials
    Remove {
        /// MAC address
        mac: String,
    },
}

/// Verbs of nodes.
#[derive(Debug, Subcommand)]
pub enum NodeVerb {
    /// List entries
    List(AnyList),
    /// Show details
    Show {
        /// Node ID, such as `2` or `node_2`
        id: String,
    },
    /// Print a one-time token for `strowgerd join`
    Invite {
        /// Token lifetime in seconds
        #[arg(long, value_name = "S", default_value_t = 3_600)]
        ttl_s: u64,
    },
    /// Move service addresses and calls off a node, and wait until it is idle
    Drain {
        /// Node ID, such as `2` or `node_2`
        id: String,
        /// Timeout in seconds; the drain continues afterwards
        #[arg(long, value_name = "S", default_value_t = 30)]
        within_s: u64,
    },
    /// Return a drained node to service
    Undrain {
        /// Node ID, such as `2` or `node_2`
        id: String,
    },
    /// Permanently remove a node from the cluster
    Remove {
        /// Node ID, such as `2` or `node_2`
        id: String,
        /// Remove the node even if it has active calls
        #[arg(long)]
        force: bool,
    },
}

/// Verbs of the site.
#[derive(Debug, Subcommand)]
pub enum SiteVerb {
    /// Generate a commented site file for a small company; prompts for missing values
    New(Box<NewSite>),
    /// Validate and summarise a site file without applying it
    Check {
        /// Site file (TOML)
        file: PathBuf,
    },
    /// Describe a site file key, such as `ring_s` or `queue.ring_s`, or a whole section
    Explain {
        /// Key or section name
        key: String,
    },
    /// Apply a site file and the files it references
    Apply {
        /// Site file (TOML)
        file: PathBuf,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Print the active site file, or export it with the files it references
    Show {
        /// Export to this new directory, ready for `site apply`. Passwords are not exported
        #[arg(long, value_name = "DIR")]
        to: Option<PathBuf>,
    },
    #[command(flatten)]
    Edit(EditVerb),
    /// List configuration versions
    History,
    /// Roll back to an earlier version
    Rollback {
        /// Version to restore; defaults to the previous one
        version: Option<u64>,
        /// Fail unless this configuration version is still active
        #[arg(long, value_name = "VERSION")]
        base: Option<u64>,
    },
}

/// Verbs of agents.
#[derive(Debug, Subcommand)]
pub enum AgentVerb {
    /// List entries
    List(AgentList),
    /// Show details
    Show {
        /// Agent ID or name
        id: String,
    },
    /// Sign an agent in
    SignIn {
        /// Agent ID or name
        id: String,
        /// Extension to sign in at; defaults to the agent's own
        #[arg(long, value_name = "N")]
        extension: Option<String>,
    },
    /// Sign an agent out; an active call continues
    SignOut {
        /// Agent ID or name
        id: String,
    },
    /// Set an agent to Not ready
    #[command(visible_alias = "not-ready")]
    Pause {
        /// Agent ID or name
        id: String,
        /// Reason code shown to supervisors; defaults to the first one configured
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        reason: Option<String>,
    },
    /// Set an agent to Ready, ending Not ready or Wrap-up
    Ready {
        /// Agent ID or name
        id: String,
    },
    /// Extend an agent's current wrap-up time
    Extend {
        /// Agent ID or name
        id: String,
        /// Seconds to add
        #[arg(long, value_name = "S", default_value_t = 60)]
        by_s: u64,
    },
    /// Send a message to an agent; also acknowledges a help request
    Message {
        /// Agent ID or name
        id: String,
        /// Message text
        #[arg(required = true)]
        text: Vec<String>,
    },
    /// Acknowledge an agent's help request
    #[command(visible_alias = "ack-help")]
    HelpSeen {
        /// Agent ID or name
        id: String,
    },
    #[command(flatten)]
    Edit(ObjectVerb),
}

/// Verbs of callbacks.
#[derive(Debug, Subcommand)]
pub enum CallbackVerb {
    /// List entries
    List(AnyList),
    /// Cancel a callback, even while it is being dialled
    Cancel {
        /// Callback ID
        id: String,
    },
    /// List callers who abandoned in a queue and have not been reached since
    #[command(visible_alias = "abandoned")]
    Unreached(AnyList),
    /// Queue a callback for an abandoned call
    #[command(visible_alias = "add")]
    Take {
        /// Call ID, as shown by `callback abandoned`
        caller: String,
    },
}

/// Verbs of trunks.
#[derive(Debug, Subcommand)]
pub enum TrunkVerb {
    /// List entries
    List(AnyList),
    /// Show details
    Show {
        /// Name in the site configuration
        name: String,
    },
    /// Show recent REGISTER and OPTIONS messages from all nodes
    Trace {
        /// Name in the site configuration
        name: String,
        /// Output options
        #[command(flatten)]
        form: super::ladder::TraceArgs,
    },
    /// Disable outbound calls on a trunk; inbound calls are still accepted
    #[command(visible_alias = "disable")]
    Off {
        /// Name in the site configuration
        name: String,
    },
    /// Re-enable outbound calls on a trunk
    #[command(visible_alias = "enable")]
    On {
        /// Name in the site configuration
        name: String,
    },
}

/// Verbs of the ways of calls.
#[derive(Debug, Subcommand)]
pub enum RouteVerb {
    /// Show how a call would be routed, without placing it
    Test {
        /// Calling extension or external number; NUMBER@TRUNK selects the inbound trunk
        from: String,
        /// Dialled number
        to: String,
        /// Call time in the tenant's time zone, such as 2026-12-24T18:00; defaults to now
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
    },
}

/// Verbs of menus and flows.
#[derive(Debug, Subcommand)]
pub enum FlowVerb {
    /// Simulate an IVR call and show its prompts and destination
    Test {
        /// IVR menu or flow; use menu:NAME or flow:NAME if the name is ambiguous
        name: String,
        /// DTMF digits to send, with a comma for each pause, such as 1,2
        #[arg(long, default_value = "")]
        keys: String,
        /// Call time in the tenant's time zone, such as 2026-12-24T18:00; defaults to now
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
        /// Caller ID, for flows that look it up
        #[arg(long, value_name = "NUMBER")]
        from: Option<String>,
        /// Simulate silence at recording steps
        #[arg(long)]
        silent: bool,
        /// Simulated result of bot steps: completed (default), failed, or a handover destination
        #[arg(long, value_name = "RESULT")]
        bot: Option<String>,
        /// Variable that the simulated bot sets; repeatable
        #[arg(long, value_name = "NAME=VALUE")]
        bot_data: Vec<String>,
    },
    #[command(flatten)]
    Edit(ObjectVerb),
}

/// Verbs of places where flows look something up.
#[derive(Debug, Subcommand)]
pub enum LookUpVerb {
    /// Run a lookup and show the result an IVR flow would receive
    Test {
        /// Lookup name
        name: String,
        /// Lookup key, such as an order number
        key: String,
    },
}

/// Verbs of opening hours.
#[derive(Debug, Subcommand)]
pub enum HoursVerb {
    /// List schedules with their current state and next change
    List(AnyList),
    /// Show details
    Show {
        /// Name in the site configuration
        name: String,
        /// Show the business hours for this date, such as 2027-01-01
        #[arg(long, value_name = "DATE")]
        date: Option<String>,
    },
    /// Temporarily override the schedule to open
    Open {
        /// Name in the site configuration
        name: String,
        /// Duration, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = text::duration_s)]
        for_s: u64,
    },
    /// Temporarily override the schedule to closed
    Close {
        /// Name in the site configuration
        name: String,
        /// Duration, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = text::duration_s)]
        for_s: u64,
    },
    /// Clear the override and resume the schedule
    #[command(visible_alias = "resume")]
    Follow {
        /// Name in the site configuration
        name: String,
    },
    #[command(flatten)]
    Edit(ObjectVerb),
}

/// Verbs of call detail records.
#[derive(Debug, Subcommand)]
pub enum CdrVerb {
    /// List CDRs, newest first
    List(ListArgs),
    /// Show all fields of a CDR and its segments in chronological order
    Show {
        /// Call ID (the CALL column) or CDR ID
        id: String,
    },
    /// Export CDRs to .xlsx or .csv, oldest first
    Export(ExportArgs),
}

/// Verbs of access tokens.
#[derive(Debug, Subcommand)]
pub enum TokenVerb {
    /// Create a token; its secret is shown only once
    Create {
        /// Token role
        #[arg(long, value_name = "ROLE", value_parser = ["admin", "supervisor", "agent", "reader"])]
        role: String,
        /// User or application name, shown in the audit log
        #[arg(long, value_name = "NAME")]
        name: Option<String>,
        /// Agent the token belongs to; required with --role agent
        #[arg(long, value_name = "ID")]
        agent: Option<String>,
        /// Scope a supervisor or reader to this queue; repeatable
        #[arg(long = "queue", value_name = "NAME")]
        queues: Vec<String>,
        /// Scope the token to this client; with the role admin, it administers only that client
        #[arg(long, value_name = "NAME", conflicts_with = "queues")]
        client: Option<String>,
        /// Lifetime in days; by default the token is valid until revoked
        #[arg(long, value_name = "N")]
        days: Option<u64>,
    },
    /// List tokens, without their secrets
    List,
    /// Revoke a token immediately on all nodes
    Revoke {
        /// Token ID or name
        id: String,
    },
    /// Rotate the admin token, revoking the old one on all nodes
    #[command(visible_alias = "rotate-admin")]
    RenewAdmin,
}

/// Selects commands of the audit trail.
#[derive(Debug, clap::Args)]
pub struct AuditArgs {
    /// Optional; accepted for consistency with other commands
    #[arg(value_name = "list", value_parser = ["list"], hide = true)]
    _list: Option<String>,
    /// List security findings in the configuration instead
    #[arg(long, conflicts_with_all = ["last", "from", "to", "by"])]
    pub findings: bool,
    /// Show the latest N entries (default 100)
    #[arg(long, value_name = "N")]
    pub last: Option<usize>,
    /// Start time: 2026-11-22, RFC 3339, or 10m for ten minutes ago
    #[arg(long, value_name = "TIME")]
    pub from: Option<String>,
    /// End time (exclusive)
    #[arg(long, value_name = "TIME")]
    pub to: Option<String>,
    /// Filter by token name or ID
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
}
