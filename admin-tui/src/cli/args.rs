//! Commands and options of the command line.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use super::actor::ActorVerb;
use super::alarm::AlarmVerb;
use super::call::CallVerb;
use super::campaign::CampaignVerb;
use super::case::CaseVerb;
use super::cdr::{ExportArgs, ListArgs};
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
use super::site_new::NewSite;
use super::statement::StatementVerb;
use super::task::{OptOutVerb, TaskVerb};
use crate::console::ConsoleArgs;
use crate::render::Output;
use crate::text;

/// Heading of the options that every command takes.
pub const EVERYWHERE: &str = "Options of every command";

/// Operator commands of the Strowger telephone exchange.
#[derive(Debug, Parser)]
#[command(
    name = "strowger",
    version,
    max_term_width = 100,
    arg_required_else_help = true
)]
pub struct Args {
    /// Nodes to ask, tried in order: URLs separated by commas. One is enough, since it names the
    /// others; by default those of the last `strowger login`, or else the node on this machine
    #[arg(
        long,
        global = true,
        help_heading = EVERYWHERE,
        env = "STROWGER_API",
        value_name = "URL,…",
        value_delimiter = ','
    )]
    pub api: Vec<String>,
    /// File with the access token; by default the one that the node on this machine names, or the
    /// one in ~/.config/strowger or /etc/strowger
    #[arg(long, global = true, help_heading = EVERYWHERE, env = "STROWGER_TOKEN_FILE", value_name = "FILE")]
    pub token_file: Option<PathBuf>,
    /// Certificate of the cluster's CA (PEM), for https; found in the same way as the token
    #[arg(long, global = true, help_heading = EVERYWHERE, env = "STROWGER_CA_FILE", value_name = "FILE")]
    pub ca_file: Option<PathBuf>,
    /// Format of the answer
    #[arg(long, short, global = true, help_heading = EVERYWHERE, value_enum, default_value = "table")]
    pub output: Output,
    /// The same as --output json
    #[arg(long, global = true, help_heading = EVERYWHERE)]
    pub json: bool,
    /// The command.
    #[command(subcommand)]
    pub verb: Verb,
}

/// The families of commands.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Store what this user needs to reach a cluster from this machine
    Login(LoginArgs),
    /// The cluster at a glance
    Cluster {
        /// The subcommand.
        #[command(subcommand)]
        verb: ClusterVerb,
    },
    /// Nodes of the cluster
    Node {
        /// The subcommand.
        #[command(subcommand)]
        verb: NodeVerb,
    },
    /// The replicated configuration
    Site {
        /// The subcommand.
        #[command(subcommand)]
        verb: SiteVerb,
    },
    /// Extensions of the site
    Extension {
        /// The subcommand.
        #[command(subcommand)]
        verb: ExtensionVerb,
    },
    /// Phones that set themselves up
    Phone {
        /// The subcommand.
        #[command(subcommand)]
        verb: PhoneVerb,
    },
    /// Registered phones
    Registration {
        /// The subcommand.
        #[command(subcommand)]
        verb: ListVerb,
    },
    /// Agents; without a subcommand the screen of the agent whose token is used
    Agent {
        /// The subcommand.
        #[command(subcommand)]
        verb: Option<AgentVerb>,
    },
    /// Queues
    Queue {
        /// The subcommand.
        #[command(subcommand)]
        verb: QueueVerb,
    },
    /// Opening hours
    Hours {
        /// The subcommand.
        #[command(subcommand)]
        verb: HoursVerb,
    },
    /// Live calls
    Call {
        /// The subcommand.
        #[command(subcommand)]
        verb: CallVerb,
    },
    /// Customers to be called back
    Callback {
        /// The subcommand.
        #[command(subcommand)]
        verb: CallbackVerb,
    },
    /// Trunks
    Trunk {
        /// The subcommand.
        #[command(subcommand)]
        verb: TrunkVerb,
    },
    /// Limits of calls outside
    Limit {
        /// The subcommand.
        #[command(subcommand)]
        verb: LimitVerb,
    },
    /// Sources that are held back after wrong passwords or a search for accounts
    Ban {
        /// The subcommand.
        #[command(subcommand)]
        verb: BanVerb,
    },
    /// Ways of calls
    Route {
        /// The subcommand.
        #[command(subcommand)]
        verb: RouteVerb,
    },
    /// Menus and flows
    Flow {
        /// The subcommand.
        #[command(subcommand)]
        verb: FlowVerb,
    },
    /// Places where flows look something up
    LookUp {
        /// The subcommand.
        #[command(subcommand)]
        verb: LookUpVerb,
    },
    /// Hear a text as callers would: in a file, or at a phone
    Say(SayArgs),
    /// Customers and their contacts
    Customer {
        /// The subcommand.
        #[command(subcommand)]
        verb: CustomerVerb,
    },
    /// Segments of customers, and what customers are worth
    Segment {
        /// The subcommand.
        #[command(subcommand)]
        verb: SegmentVerb,
    },
    /// Lists of calls that agents make
    Campaign {
        /// The subcommand.
        #[command(subcommand)]
        verb: CampaignVerb,
    },
    /// The calls of such lists, one by one
    Task {
        /// The subcommand.
        #[command(subcommand)]
        verb: TaskVerb,
    },
    /// Numbers that nobody may dial for campaigns
    Optout {
        /// The subcommand.
        #[command(subcommand)]
        verb: OptOutVerb,
    },
    /// Records beside customers: products, purchases, leads, and the kinds of your site
    Record {
        /// The subcommand.
        #[command(subcommand)]
        verb: RecordVerb,
    },
    /// Complaints, repairs and other things for which customers wait
    Case {
        /// The subcommand.
        #[command(subcommand)]
        verb: CaseVerb,
    },
    /// Usual questions, and how often agents open their answers
    Faq {
        /// The subcommand.
        #[command(subcommand)]
        verb: FaqVerb,
    },
    /// Active alarms, worst first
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
    /// Messages that a webhook or CRM has rejected
    DeadLetter {
        /// The subcommand.
        #[command(subcommand)]
        verb: DeadLetterVerb,
    },
    /// Recordings of calls
    Recording {
        /// The subcommand.
        #[command(subcommand)]
        verb: RecordingVerb,
    },
    /// Mailboxes and their messages
    Mailbox {
        /// The subcommand.
        #[command(subcommand)]
        verb: MailboxVerb,
    },
    /// Call detail records
    Cdr {
        /// The subcommand.
        #[command(subcommand)]
        verb: Box<CdrVerb>,
    },
    /// Figures of queues, agents, teams, clients, tiers or tenants: live, of today, or for past intervals
    Figures(Box<FiguresArgs>),
    /// Files with figures that the exchange writes by itself
    Report {
        /// The subcommand.
        #[command(subcommand)]
        verb: ListVerb,
    },
    /// Monthly statements of client companies
    Statement {
        /// The subcommand.
        #[command(subcommand)]
        verb: StatementVerb,
    },
    /// Say in a sentence what became of a call, then why it was offered to which agent
    Why {
        /// The call
        call: String,
    },
    /// Follow the event stream, one event per line
    Events {
        /// Cursor after which to begin, or `now`
        #[arg(long, value_name = "CURSOR", default_value = "now")]
        from: String,
        /// End after this many events
        #[arg(long, value_name = "N")]
        limit: Option<u64>,
    },
    /// Access tokens for people and programs
    Token {
        /// The subcommand.
        #[command(subcommand)]
        verb: TokenVerb,
    },
    /// List who gave which command, newest first
    Audit(AuditArgs),
    /// Check the cluster; exit code 1 when something is wrong
    Doctor,
    /// The supervisors' screen: what needs somebody, live, and all that can be done about it
    Console(ConsoleArgs),
}

/// The node to log in at.
#[derive(Debug, clap::Args)]
pub struct LoginArgs {
    /// URL of a node, such as https://192.0.2.11:8080
    pub url: String,
    /// Fingerprint of the cluster's CA (SHA-256); without it you are asked to compare
    #[arg(long, value_name = "DIGITS")]
    pub fingerprint: Option<String>,
}

/// Verbs of the cluster.
#[derive(Debug, Subcommand)]
pub enum ClusterVerb {
    /// Show it
    Show,
}

/// Verbs of a family that can only be listed.
#[derive(Debug, Subcommand)]
pub enum ListVerb {
    /// List all, or some
    List(AnyList),
}

/// Verbs of extensions.
#[derive(Debug, Subcommand)]
pub enum ExtensionVerb {
    /// List all, or some
    List(AnyList),
    /// Show one
    Show {
        /// Its number
        name: String,
    },
    /// Add extensions with known passwords to the site in force, or change their passwords
    Import {
        /// A CSV file with the header extension,password
        file: PathBuf,
        /// Remove extensions that earlier imports added and this file does not contain
        #[arg(long)]
        replace: bool,
        /// Only validate and count
        #[arg(long)]
        dry_run: bool,
    },
    /// Forward the calls of an extension to another number; an empty number ends a forward
    Forward(ForwardArgs),
    /// Do not disturb: the phones of an extension do not ring, and callers find it busy
    Dnd {
        /// Its number
        name: String,
        /// Whether it is not to be disturbed
        state: Switch,
    },
}

/// Where an extension forwards its calls.
#[derive(Debug, clap::Args)]
pub struct ForwardArgs {
    /// Its number
    pub name: String,
    /// Forward all calls to this number
    #[arg(long, value_name = "NUMBER")]
    pub always: Option<String>,
    /// Forward calls that find it busy
    #[arg(long, value_name = "NUMBER")]
    pub busy: Option<String>,
    /// Forward calls that nobody answers
    #[arg(long, value_name = "NUMBER")]
    pub no_answer: Option<String>,
    /// Seconds after which a call counts as unanswered; 20 by default
    #[arg(long, value_name = "S")]
    pub after_s: Option<u64>,
    /// Forward calls while none of its phones can be reached
    #[arg(long, value_name = "NUMBER")]
    pub unreachable: Option<String>,
    /// End all forwards that are not named here
    #[arg(long)]
    pub none: bool,
}

/// On or off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Switch {
    /// Switch it on
    On,
    /// Switch it off
    Off,
}

/// Verbs of phones that set themselves up.
#[derive(Debug, Subcommand)]
pub enum PhoneVerb {
    /// Add a phone and print the address to enter at it; it fetches its settings from there
    Add {
        /// Its MAC address, from the label at its back
        mac: String,
        /// Its extension, or several
        #[arg(required = true)]
        extensions: Vec<String>,
        /// Its model, such as yealink-t4x; any other word lists them
        #[arg(long)]
        model: String,
        /// Name of the person or place, for the display
        #[arg(long, value_name = "TEXT")]
        label: Option<String>,
        /// A key with a lamp, such as extension:NUMBER, queue:NAME or mailbox:NUMBER; may be repeated. By
        /// default the phone has those of the site
        #[arg(long = "lamp", value_name = "TARGET")]
        lamps: Vec<String>,
        /// Answer every call by itself, for people with a headset
        #[arg(long)]
        auto_answer: bool,
    },
    /// Add the phones of a table, or change them: all, or none if there is a mistake
    Import {
        /// A CSV file with the columns mac, extension and model, and if wanted label, lamps and
        /// auto_answer
        file: PathBuf,
        /// Only validate and count
        #[arg(long)]
        dry_run: bool,
    },
    /// List all, or some
    List(AnyList),
    /// Show one
    Show {
        /// Its MAC address
        mac: String,
    },
    /// Let a phone fetch a password once more, for example after it was reset
    Renew {
        /// Its MAC address
        mac: String,
    },
    /// Remove a phone; it cannot log in any more
    Remove {
        /// Its MAC address
        mac: String,
    },
}

/// Verbs of nodes.
#[derive(Debug, Subcommand)]
pub enum NodeVerb {
    /// List all, or some
    List(AnyList),
    /// Show one
    Show {
        /// Such as 2 or node_2
        id: String,
    },
    /// Print a one-time token for `strowgerd join`
    Invite {
        /// Seconds until it expires
        #[arg(long, value_name = "S", default_value_t = 3_600)]
        ttl_s: u64,
    },
    /// Move a node's addresses and calls away, and wait until it has no calls
    Drain {
        /// Such as 2 or node_2
        id: String,
        /// Seconds to wait; after that the drain continues
        #[arg(long, value_name = "S", default_value_t = 30)]
        within_s: u64,
    },
    /// End the drain of a node
    Undrain {
        /// Such as 2 or node_2
        id: String,
    },
    /// Remove a node from the cluster for good
    Remove {
        /// Such as 2 or node_2
        id: String,
        /// Remove it even while it has live calls
        #[arg(long)]
        force: bool,
    },
}

/// Verbs of the site.
#[derive(Debug, Subcommand)]
pub enum SiteVerb {
    /// Write a site file for a small company, with comments; asks for what is not given
    New(Box<NewSite>),
    /// Say in words what a site file does, and name all of its mistakes; changes nothing
    Check {
        /// The site file (TOML)
        file: PathBuf,
    },
    /// Explain a key of the site file, such as ring_s or queue.ring_s, or all keys of a section
    Explain {
        /// The key or the section
        key: String,
    },
    /// Apply a site file and the files it names
    Apply {
        /// The site file (TOML)
        file: PathBuf,
        /// Only validate and show the difference
        #[arg(long)]
        dry_run: bool,
    },
    /// Print the present site file, or write it with the files it names
    Show {
        /// Write everything into this new folder, from which `site apply` takes it. Passwords stay in the exchange
        #[arg(long, value_name = "FOLDER")]
        to: Option<PathBuf>,
    },
    /// List the versions
    History,
    /// Apply an earlier version again
    Rollback {
        /// The version; the one before that in force unless given
        version: Option<u64>,
    },
}

/// Verbs of agents.
#[derive(Debug, Subcommand)]
pub enum AgentVerb {
    /// List all, or some
    List(AgentList),
    /// Show one
    Show {
        /// The agent, by id or name
        id: String,
    },
    /// Sign an agent in
    SignIn {
        /// The agent, by id or name
        id: String,
        /// Extension to work at; the agent's own unless given
        #[arg(long, value_name = "N")]
        extension: Option<String>,
    },
    /// Sign an agent out; a live call continues
    SignOut {
        /// The agent, by id or name
        id: String,
    },
    /// Pause an agent
    Pause {
        /// The agent, by id or name
        id: String,
        /// Reason, shown to supervisors; by default the first one that the site lists
        #[arg(long, value_name = "TEXT", allow_hyphen_values = true)]
        reason: Option<String>,
    },
    /// End an agent's pause or wrap-up
    Ready {
        /// The agent, by id or name
        id: String,
    },
    /// Lengthen an agent's present wrap-up
    Extend {
        /// The agent, by id or name
        id: String,
        /// Seconds
        #[arg(long, value_name = "S", default_value_t = 60)]
        by_s: u64,
    },
    /// Write a message to an agent's screen; it also answers a call for help
    Message {
        /// The agent, by id or name
        id: String,
        /// The message
        #[arg(required = true)]
        text: Vec<String>,
    },
    /// Say that somebody looks after an agent who has called for help
    HelpSeen {
        /// The agent, by id or name
        id: String,
    },
}

/// Verbs of callbacks.
#[derive(Debug, Subcommand)]
pub enum CallbackVerb {
    /// List all, or some
    List(AnyList),
    /// Cancel a callback, even while it is being dialled
    Cancel {
        /// The callback
        id: String,
    },
    /// List callers who gave up in a queue and were not reached since
    Unreached(AnyList),
    /// Put one of these callers among the callbacks of the queue
    Take {
        /// The caller, by the call that `callback unreached` shows
        caller: String,
    },
}

/// Verbs of trunks.
#[derive(Debug, Subcommand)]
pub enum TrunkVerb {
    /// List all, or some
    List(AnyList),
    /// Show one
    Show {
        /// Its name
        name: String,
    },
    /// Let no calls go out over a trunk; those that come in are taken
    Off {
        /// Its name
        name: String,
    },
    /// Let calls go out over a trunk again
    On {
        /// Its name
        name: String,
    },
}

/// Verbs of the ways of calls.
#[derive(Debug, Subcommand)]
pub enum RouteVerb {
    /// Show the way that a call would take, without calling anybody
    Test {
        /// The caller: an extension, or a number outside; NUMBER@TRUNK says over which trunk
        from: String,
        /// The dialled number
        to: String,
        /// When the call begins, by the tenant's clock, such as 2026-12-24T18:00; now by default
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
    },
}

/// Verbs of menus and flows.
#[derive(Debug, Subcommand)]
pub enum FlowVerb {
    /// Show what a caller hears and where the call goes on, without calling anybody
    Test {
        /// The menu or flow; menu:NAME or flow:NAME where both have the name
        name: String,
        /// Keys that the caller presses, with a comma for each pause, such as 1,2
        #[arg(long, default_value = "")]
        keys: String,
        /// When the call comes, by the tenant's clock, such as 2026-12-24T18:00; now by default
        #[arg(long, value_name = "TIME")]
        at: Option<String>,
        /// The caller's number, for flows that look it up
        #[arg(long, value_name = "NUMBER")]
        from: Option<String>,
        /// The caller says nothing where the flow records
        #[arg(long)]
        silent: bool,
    },
}

/// Verbs of places where flows look something up.
#[derive(Debug, Subcommand)]
pub enum LookUpVerb {
    /// Look a key up now, and show what a flow would get
    Test {
        /// The place, by its name in the site
        name: String,
        /// The key, such as an order number
        key: String,
    },
}

/// Verbs of opening hours.
#[derive(Debug, Subcommand)]
pub enum HoursVerb {
    /// List all, with their present state and its next change
    List(AnyList),
    /// Show one
    Show {
        /// Its name
        name: String,
        /// Show the opening times of this day instead, such as 2027-01-01
        #[arg(long, value_name = "DATE")]
        date: Option<String>,
    },
    /// Open by hand for a while
    Open {
        /// Its name
        name: String,
        /// How long, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = text::duration_s)]
        for_s: u64,
    },
    /// Close by hand for a while
    Close {
        /// Its name
        name: String,
        /// How long, such as 90s, 30m, 2h or 1d
        #[arg(long = "for", value_name = "TIME", value_parser = text::duration_s)]
        for_s: u64,
    },
    /// Follow the site's opening hours again
    Follow {
        /// Its name
        name: String,
    },
}

/// Verbs of call detail records.
#[derive(Debug, Subcommand)]
pub enum CdrVerb {
    /// List them, newest first
    List(ListArgs),
    /// Show one in full: each field, and the parts of the call in the order in which they began
    Show {
        /// The call, as the list names it under CALL, or the record
        id: String,
    },
    /// Write them into a file for Excel (.xlsx, .csv), oldest first
    Export(ExportArgs),
}

/// Verbs of access tokens.
#[derive(Debug, Subcommand)]
pub enum TokenVerb {
    /// Create a token and print it; it is never shown again
    Create {
        /// Role of the token
        #[arg(long, value_name = "ROLE", value_parser = ["admin", "supervisor", "agent", "reader"])]
        role: String,
        /// Name of the person or program, as the audit trail shows it
        #[arg(long, value_name = "NAME")]
        name: Option<String>,
        /// The agent who will use it; needed with --role agent
        #[arg(long, value_name = "ID")]
        agent: Option<String>,
        /// Limit a supervisor or reader to this queue; may be repeated
        #[arg(long = "queue", value_name = "NAME")]
        queues: Vec<String>,
        /// Limit a supervisor or reader to this client company
        #[arg(long, value_name = "NAME", conflicts_with = "queues")]
        client: Option<String>,
        /// Days until it stops working; without them it works until it is revoked
        #[arg(long, value_name = "N")]
        days: Option<u64>,
    },
    /// List all, without their secrets
    List,
    /// Revoke a token; it stops working at once at every node
    Revoke {
        /// Its id or name
        id: String,
    },
    /// Replace the admin token of the cluster; the old one stops working at every node
    RenewAdmin,
}

/// Selects commands of the audit trail.
#[derive(Debug, clap::Args)]
pub struct AuditArgs {
    /// Other lists have this word, so it may be written here too
    #[arg(value_name = "list", value_parser = ["list"], hide = true)]
    _list: Option<String>,
    /// The newest N (100 by default)
    #[arg(long, value_name = "N")]
    pub last: Option<usize>,
    /// Commands given then or later: 2026-11-22, RFC 3339, or 10m for ten minutes ago
    #[arg(long, value_name = "TIME")]
    pub from: Option<String>,
    /// Commands given before this
    #[arg(long, value_name = "TIME")]
    pub to: Option<String>,
    /// Commands given with the token of this name or id
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
}
