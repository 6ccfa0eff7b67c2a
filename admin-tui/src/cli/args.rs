//! The CLI's commands and options.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use super::acd::agent::AgentVerb;
use super::acd::callback::CallbackVerb;
use super::acd::queue::QueueVerb;
use super::call::CallVerb;
use super::call::cdr::CdrVerb;
use super::cluster::actor::ActorVerb;
use super::cluster::node::NodeVerb;
use super::crm::case::CaseVerb;
use super::crm::customer::CustomerVerb;
use super::crm::record::RecordVerb;
use super::crm::segments::SegmentVerb;
use super::derived::{AnyVerb, Invocation};
use super::desktop::faq::FaqVerb;
use super::ivr::flow::{FlowVerb, LookupVerb};
use super::ivr::tts::SayArgs;
use super::outbound::campaign::CampaignVerb;
use super::outbound::list::LeadListVerb;
use super::outbound::task::{OptOutVerb, TaskVerb};
use super::pbx::extension::ExtensionVerb;
use super::pbx::hours::HoursVerb;
use super::pbx::phone::PhoneVerb;
use super::pbx::route::RouteVerb;
use super::recording::RecordingVerb;
use super::security::certificate::CertificateVerb;
use super::security::limit::BanVerb;
use super::security::login::LoginArgs;
use super::security::token::{AuditArgs, TokenVerb};
use super::security::user::UserVerb;
use super::site::SiteVerb;
use super::statistics::statement::StatementVerb;
use super::statistics::stats::StatsArgs;
use super::trunk::TrunkVerb;
use super::voicemail::MailboxVerb;
use crate::console::ConsoleArgs;
use crate::render::Output;

/// The help heading for options that every command takes.
pub const GLOBAL_HEADING: &str = "Global options";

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
        help_heading = GLOBAL_HEADING,
        env = "STROWGER_API",
        value_name = "URL,…",
        value_delimiter = ','
    )]
    pub api: Vec<String>,
    /// Access token file; defaults to the local node's, then the one in ~/.config/strowger or /etc/strowger
    #[arg(long, global = true, help_heading = GLOBAL_HEADING, env = "STROWGER_TOKEN_FILE", value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Cluster CA certificate (PEM) for HTTPS; same search order as the token
    #[arg(long, global = true, help_heading = GLOBAL_HEADING, env = "STROWGER_CA_FILE", value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Output format
    #[arg(long, short, global = true, help_heading = GLOBAL_HEADING, value_enum, default_value = "table")]
    pub output: Output,
    /// Shorthand for --output json
    #[arg(long, global = true, help_heading = GLOBAL_HEADING)]
    pub json: bool,
    #[command(subcommand)]
    pub verb: AnyVerb,
}

/// The top-level command groups.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Log in to a cluster and save the credentials for this user
    Login(LoginArgs),
    /// End the session and delete the saved credentials
    Logout,
    /// Cluster status, and a failover drill
    Cluster {
        #[command(subcommand)]
        verb: super::cluster::drill::ClusterVerb,
    },
    /// Cluster time: show it, or confirm the date after a jump
    Clock {
        #[command(subcommand)]
        verb: super::cluster::clock::ClockVerb,
    },
    /// Cluster CA: show, export or rotate it
    Ca {
        #[command(subcommand)]
        verb: super::cluster::ca::CaVerb,
    },
    /// Reporting database: status, rebuild
    Reporting {
        #[command(subcommand)]
        verb: super::operations::reporting::ReportingVerb,
    },
    /// Cluster nodes: list, invite, drain, remove
    Node {
        #[command(subcommand)]
        verb: NodeVerb,
    },
    /// Site configuration: create, edit, validate, apply, roll back
    Site {
        #[command(subcommand)]
        verb: SiteVerb,
    },
    /// Extensions, call forwarding and DND
    Extension {
        #[command(subcommand)]
        verb: ExtensionVerb,
    },
    /// Phone provisioning
    Phone {
        #[command(subcommand)]
        verb: PhoneVerb,
    },
    /// SIP registrations
    Registration,
    /// Agents; without a subcommand, open the agent terminal for the token's agent
    Agent {
        #[command(subcommand)]
        verb: Option<AgentVerb>,
    },
    /// ACD queues
    Queue {
        #[command(subcommand)]
        verb: QueueVerb,
    },
    /// Business hours
    Hours {
        #[command(subcommand)]
        verb: HoursVerb,
    },
    /// Active calls, call control and SIP traces
    Call {
        #[command(subcommand)]
        verb: CallVerb,
    },
    /// Queue callbacks and abandoned calls
    Callback {
        #[command(subcommand)]
        verb: CallbackVerb,
    },
    /// SIP trunks
    Trunk {
        #[command(subcommand)]
        verb: TrunkVerb,
    },
    /// Outbound call limits (toll fraud protection)
    Limit,
    /// IP addresses banned for failed authentication or account scanning
    Ban {
        #[command(subcommand)]
        verb: BanVerb,
    },
    /// Inbound numbers (DIDs)
    Number {
        #[command(subcommand)]
        verb: super::site::section::SectionVerb,
    },
    /// Print a shell completion script
    Completions {
        /// Shell
        shell: super::completions::Shell,
    },
    /// Write the man pages into a directory
    #[command(hide = true)]
    Manual { directory: PathBuf },
    /// Outbound routes; test how a call would be routed
    Route {
        #[command(subcommand)]
        verb: RouteVerb,
    },
    /// KPI targets: daily results, owners and the calls behind a breach
    Target {
        #[command(subcommand)]
        verb: super::targets::TargetVerb,
    },
    /// Release a new IVR flow to a share of calls, with automatic rollback
    Canary {
        #[command(subcommand)]
        verb: super::targets::CanaryVerb,
    },
    /// Edit IVR menus; test menus and flows
    #[command(name = "ivr", alias = "flow")]
    Flow {
        #[command(subcommand)]
        verb: FlowVerb,
    },
    /// Test IVR lookups (data dips)
    #[command(name = "lookup", alias = "look-up")]
    LookUp {
        #[command(subcommand)]
        verb: LookupVerb,
    },
    /// Preview text-to-speech (TTS) in a file or on a phone
    Say(SayArgs),
    /// Customers, timelines, CRM sync and GDPR requests
    Customer {
        #[command(subcommand)]
        verb: CustomerVerb,
    },
    /// Customer segments and computed values
    Segment {
        #[command(subcommand)]
        verb: SegmentVerb,
    },
    /// Outbound campaigns
    Campaign {
        #[command(subcommand)]
        verb: CampaignVerb,
    },
    /// Lead lists of campaigns
    List {
        #[command(subcommand)]
        verb: LeadListVerb,
    },
    /// Campaign tasks (call list entries)
    Task {
        #[command(subcommand)]
        verb: TaskVerb,
    },
    /// Do-not-call (DNC) list for campaigns
    #[command(name = "dnc", alias = "optout")]
    Optout {
        #[command(subcommand)]
        verb: OptOutVerb,
        /// Use this client's list instead of the global one
        #[arg(long, global = true, value_name = "NAME")]
        client: Option<String>,
    },
    /// CRM records: products, purchases, leads and custom record types
    Record {
        #[command(subcommand)]
        verb: RecordVerb,
    },
    /// Customer cases, such as complaints and repairs
    Case {
        #[command(subcommand)]
        verb: CaseVerb,
    },
    /// Appointments at service stations
    Appointment {
        #[command(subcommand)]
        verb: super::crm::appointment::AppointmentVerb,
    },
    /// FAQ entries and their view counts
    Faq {
        #[command(subcommand)]
        verb: FaqVerb,
        /// Only this client's entries
        #[arg(long, global = true, value_name = "NAME")]
        client: Option<String>,
    },
    /// Active alarms
    Alarm,
    /// Call, agent, queue and trunk actors, and the nodes they run on
    Actor {
        #[command(subcommand)]
        verb: ActorVerb,
    },
    /// Send, list and download faxes
    Fax {
        #[command(subcommand)]
        verb: super::fax::FaxVerb,
    },
    /// Reject inbound calls by number, prefix or withheld caller ID
    Blocklist {
        #[command(subcommand)]
        verb: super::pbx::blocklist::BlocklistVerb,
    },
    /// Show who was waiting, and what each agent was doing, at a past time
    Replay(super::statistics::replay::ReplayArgs),
    /// Search calls, notes, conversations, cases and transcripts
    Search(Box<super::search::SearchArgs>),
    /// Read and search call transcripts
    Transcript {
        #[command(subcommand)]
        verb: super::transcript::TranscriptVerb,
    },
    /// Ring trainees with a scripted caller; training time and scores
    Training {
        #[command(subcommand)]
        verb: super::training::TrainingVerb,
    },
    /// Conversations by chat, e-mail, SMS, messenger and fax
    #[command(alias = "conversation")]
    Interaction {
        #[command(subcommand)]
        verb: super::conversation::InteractionVerb,
    },
    /// Outage mode: play a notice to callers and offer a callback
    Outage {
        #[command(subcommand)]
        verb: super::acd::outage::OutageVerb,
    },
    /// TLS certificates of the public DNS name and the nodes
    Certificate {
        #[command(subcommand)]
        verb: CertificateVerb,
    },
    /// List and undo imports of customers and records
    #[command(alias = "imports")]
    Import {
        #[command(subcommand)]
        verb: super::crm::import_runs::ImportVerb,
    },
    /// Outbound work that is held after a restore
    Restore {
        #[command(subcommand)]
        verb: super::operations::restore_hold::RestoreVerb,
    },
    /// Pending and failed deliveries, and paused providers
    #[command(alias = "jobs")]
    Job {
        #[command(subcommand)]
        verb: super::operations::job::JobVerb,
    },
    /// Failed jobs, by receiver
    DeadLetter,
    /// Quality reviews, calibration and scores
    #[command(alias = "reviews", alias = "quality")]
    Review {
        #[command(subcommand)]
        verb: super::quality::ReviewVerb,
    },
    /// Call recordings
    Recording {
        #[command(subcommand)]
        verb: RecordingVerb,
    },
    /// Voicemail boxes and messages
    #[command(name = "voicemail", alias = "mailbox")]
    Mailbox {
        #[command(subcommand)]
        verb: MailboxVerb,
    },
    /// Call detail records (CDRs)
    Cdr {
        #[command(subcommand)]
        verb: Box<CdrVerb>,
    },
    /// Real-time and historical statistics by queue, agent, team, client, tier or tenant
    #[command(name = "stats", alias = "figures")]
    Figures(Box<StatsArgs>),
    /// Forecast call volume from the statistics or a file
    Forecast(Box<super::acd::planning::forecast::ForecastArgs>),
    /// Calculate agents (Erlang C and A) or trunk channels (Erlang B)
    Staffing(Box<super::acd::planning::staffing::StaffingArgs>),
    /// Shifts, coverage and schedule adherence
    Shift {
        #[command(subcommand)]
        verb: super::acd::planning::shift::ShiftVerb,
    },
    /// Run read-only SQL on the reporting database
    Query(super::statistics::query::QueryArgs),
    /// HTML, saved and scheduled reports
    Report {
        #[command(subcommand)]
        verb: super::statistics::report::ReportVerb,
    },
    /// Monthly billing statements for clients
    Statement {
        #[command(subcommand)]
        verb: StatementVerb,
    },
    /// Explain a call's ACD routing decisions, or why a lead is or is not dialled
    Why {
        /// Call or task ID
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
        #[command(subcommand)]
        verb: UserVerb,
    },
    /// Access tokens for users and API clients
    Token {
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
    /// A subcommand of any group that is derived from its API operation.
    #[command(skip)]
    Derived(Invocation),
}
