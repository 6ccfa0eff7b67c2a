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
const GLOBAL_HEADING: &str = "Global options";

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
    /// Client certificate and its key, in one PEM file, for nodes that restrict administrators
    #[arg(long, global = true, help_heading = GLOBAL_HEADING, env = "STROWGER_CLIENT_CERT", value_name = "FILE")]
    pub client_cert: Option<PathBuf>,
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
    #[command(subcommand)]
    Cluster(super::cluster::drill::ClusterVerb),
    /// Cluster time: show it, or confirm the date after a jump
    #[command(subcommand)]
    Clock(super::cluster::clock::ClockVerb),
    /// Cluster CA: show, export or rotate it
    #[command(subcommand)]
    Ca(super::cluster::ca::CaVerb),
    /// Reporting database: status, rebuild
    #[command(subcommand)]
    Reporting(super::operations::reporting::ReportingVerb),
    /// Cluster nodes: list, invite, drain, remove
    #[command(subcommand)]
    Node(NodeVerb),
    /// Site configuration: create, edit, validate, apply, roll back
    #[command(subcommand)]
    Site(SiteVerb),
    /// Extensions, call forwarding and DND
    #[command(subcommand)]
    Extension(ExtensionVerb),
    /// Phone provisioning
    #[command(subcommand)]
    Phone(PhoneVerb),
    /// SIP registrations
    Registration,
    /// Agents; without a subcommand, open the agent terminal
    Agent {
        #[command(subcommand)]
        verb: Option<AgentVerb>,
    },
    /// ACD queues
    #[command(subcommand)]
    Queue(QueueVerb),
    /// Business hours
    #[command(subcommand)]
    Hours(HoursVerb),
    /// Active calls, call control and SIP traces
    #[command(subcommand)]
    Call(CallVerb),
    /// Queue callbacks and abandoned calls
    #[command(subcommand)]
    Callback(CallbackVerb),
    /// SIP trunks
    #[command(subcommand)]
    Trunk(TrunkVerb),
    /// Outbound call limits (toll fraud protection)
    Limit,
    /// IP addresses banned for failed authentication or account scanning
    #[command(subcommand)]
    Ban(BanVerb),
    /// Inbound numbers (DIDs)
    #[command(subcommand)]
    Number(super::site::section::SectionVerb),
    /// Print a shell completion script
    Completions {
        /// Shell
        shell: super::completions::Shell,
    },
    /// Write the man pages into a directory
    #[command(hide = true)]
    Manual { directory: PathBuf },
    /// Outbound routes; test how a call would be routed
    #[command(subcommand)]
    Route(RouteVerb),
    /// KPI targets: daily results, owners and the calls behind a breach
    #[command(subcommand)]
    Target(super::targets::TargetVerb),
    /// Release a new IVR flow to a share of calls, with automatic rollback
    #[command(subcommand)]
    Canary(super::targets::CanaryVerb),
    /// Edit IVR menus; test menus and flows
    #[command(subcommand, name = "ivr", alias = "flow")]
    Flow(FlowVerb),
    /// Test IVR lookups (data dips)
    #[command(subcommand, name = "lookup", alias = "look-up")]
    LookUp(LookupVerb),
    /// Preview text-to-speech (TTS) in a file or on a phone
    #[command(alias = "say")]
    Tts(SayArgs),
    /// Customers, timelines, CRM sync and GDPR requests
    #[command(subcommand)]
    Customer(CustomerVerb),
    /// Customer segments and computed values
    #[command(subcommand)]
    Segment(SegmentVerb),
    /// Outbound campaigns
    #[command(subcommand)]
    Campaign(CampaignVerb),
    /// Lead lists of campaigns
    #[command(subcommand, alias = "list")]
    LeadList(LeadListVerb),
    /// Campaign tasks (call list entries)
    #[command(subcommand)]
    Task(TaskVerb),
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
    #[command(subcommand)]
    Record(RecordVerb),
    /// Customer cases, such as complaints and repairs
    #[command(subcommand)]
    Case(CaseVerb),
    /// Appointments at service stations
    #[command(subcommand)]
    Appointment(super::crm::appointment::AppointmentVerb),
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
    #[command(subcommand)]
    Actor(ActorVerb),
    /// Send, list and download faxes
    #[command(subcommand)]
    Fax(super::fax::FaxVerb),
    /// Reject inbound calls by number, prefix or withheld caller ID
    #[command(subcommand)]
    Blocklist(super::pbx::blocklist::BlocklistVerb),
    /// Show who was waiting, and what each agent was doing, at a past time
    Replay(super::statistics::replay::ReplayArgs),
    /// Search calls, notes, conversations, cases and transcripts
    Search(Box<super::search::SearchArgs>),
    /// Read and search call transcripts
    #[command(subcommand)]
    Transcript(super::transcript::TranscriptVerb),
    /// Ring trainees with a scripted caller; training time and scores
    #[command(subcommand)]
    Training(super::training::TrainingVerb),
    /// Conversations by chat, e-mail, SMS, messenger and fax
    #[command(subcommand, alias = "conversation")]
    Interaction(super::conversation::InteractionVerb),
    /// Outage mode: play a notice to callers and offer a callback
    #[command(subcommand)]
    Outage(super::acd::outage::OutageVerb),
    /// TLS certificates of the public DNS name and the nodes
    #[command(subcommand)]
    Certificate(CertificateVerb),
    /// List and undo imports of customers and records
    #[command(subcommand, alias = "imports")]
    Import(super::crm::import_runs::ImportVerb),
    /// Outbound work that is held after a restore
    #[command(subcommand)]
    Restore(super::operations::restore_hold::RestoreVerb),
    /// Pending and failed (dead-letter) deliveries, and paused providers
    #[command(subcommand, alias = "jobs")]
    Job(super::operations::job::JobVerb),
    /// Failed jobs, by receiver; `strowger job` covers these too
    #[command(hide = true)]
    DeadLetter,
    /// Quality reviews, calibration and scores
    #[command(subcommand, alias = "reviews", alias = "quality")]
    Review(super::quality::ReviewVerb),
    /// Call recordings
    #[command(subcommand)]
    Recording(RecordingVerb),
    /// Voicemail boxes and messages
    #[command(subcommand, name = "voicemail", alias = "mailbox")]
    Mailbox(MailboxVerb),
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
    #[command(subcommand)]
    Shift(super::acd::planning::shift::ShiftVerb),
    /// Run read-only SQL on the reporting database
    Query(super::statistics::query::QueryArgs),
    /// HTML, saved and scheduled reports
    #[command(subcommand)]
    Report(super::statistics::report::ReportVerb),
    /// Monthly billing statements for clients
    #[command(subcommand)]
    Statement(StatementVerb),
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
    #[command(subcommand)]
    User(UserVerb),
    /// Access tokens for users and API clients
    #[command(subcommand)]
    Token(TokenVerb),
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
