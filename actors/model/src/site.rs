//! The site: the declarative, replicated configuration of a tenant, validated and normalised.
//! Reading TOML, files and line numbers happens before, in the daemon; a [`Site`] can be applied
//! without further checks.

mod account;
mod attendant;
mod callback;
mod campaign;
mod campaign_content;
mod cases;
mod chat;
mod client;
mod conference;
mod connectors;
mod crm_connector;
mod crm_sync;
mod desktop;
mod dialer;
mod encryption;
mod fax;
mod feature_codes;
mod ivr;
mod kinds;
mod limit;
mod lookup;
mod nat;
mod network;
mod pbx;
mod privacy;
mod prompt_pack;
mod realm;
mod recording;
mod report;
mod ring_group;
mod ringing;
mod route;
pub mod row;
mod secure_dtmf;
mod segmentation;
mod sms;
mod stream;
mod transcription;
mod trunk;
mod voice_network;
mod voicemail;
mod webhook;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

pub use self::account::AccountSpec;
pub use self::attendant::{AttendantSpec, DirectoryStep, NamePart, VariableTarget};
pub use self::callback::{Callback, CallbackOrder};
pub use self::campaign::{CampaignSpec, DiallingMode, Retry};
pub use self::campaign_content::{ContentSpec, Creative, VariantSpec};
pub use self::chat::ChatSpec;
pub use self::client::{ClientSpec, PriceSpec, PricedUnit, Quotas, SlaSpec};
pub use self::conference::{RoomSpec, parse_personal_room};
pub use self::connectors::{ConnectorSpec, EmailRule, EmailSpec};
pub use self::crm_connector::{CallLogTarget, CrmSpec};
pub use self::crm_sync::{SyncSource, SyncSpec};
pub use self::desktop::{
    AgentScriptChoice, AgentScriptSpec, AgentScriptStep, DesktopSpec, FaqEntry, FaqFile, OutcomeRule,
};
pub use self::dialer::DialerSpec;
pub use self::encryption::EncryptionPolicy;
pub use self::fax::FaxSpec;
pub use self::feature_codes::FeatureCodes;
pub use self::ivr::{
    Attribute, CollectSpec, DigitRule, FlowSpec, FlowStep, IvrTarget, LookupStep, MenuSpec, Prompt, RecordStep,
    RecordingOwner, Script, find_routing_loop,
};
pub use self::kinds::RecordsSpec;
pub(crate) use self::limit::is_unambiguous;
pub use self::limit::{LimitSpec, NumberRule, Periods, RateSpec, Tariff, local_ms};
pub use self::lookup::{LookupSource, LookupSpec};
pub use self::nat::NatSpec;
pub use self::network::{CredentialSpec, JsonSource, TurnSpec, Web};
pub use self::pbx::PageSpec;
pub use self::privacy::{Privacy, PrivacyLevel};
pub use self::recording::{RecordRule, Recordings};
pub use self::report::{ReportBy, ReportChart, ReportEvery, ReportFormat, ReportOf, ReportSpec, SavedReportSpec};
pub use self::ring_group::{GroupMember, RingGroupSpec, RingOrder, find_group_loop};
pub use self::ringing::{Alerting, OutsidePhone};
pub use self::route::RouteSpec;
pub use self::secure_dtmf::{SecureDtmfCheck, SecureDtmfLookup, SecureDtmfSpec};
pub use self::segmentation::{ProfileSpec, SegmentSpec, TierSpec, ValueForm, ValueSpec};
pub use self::sms::{ReceiptIds, SmsAlphabet, SmsProtocol, SmsSpec};
pub use self::stream::{BotStep, StreamSpec};
pub use self::transcription::{KeywordSpec, ScenarioSpec, TranscriptionSpec};
pub use self::trunk::{
    Account, CallerId, DialFormat, FromUserMode, TrunkAuth, TrunkDtmfMode, TrunkSpec, WeightedEntry, uri_at,
};
pub use self::voice_network::NetworkSpec;
pub use self::voicemail::{MailboxOwner, MailboxSpec, Mailboxes};
pub use self::webhook::WebhookSpec;
use crate::acd::skill::SkillRule;
use crate::conversation::Medium;
use crate::ids::{
    AccountId, AgentId, BlobId, ClientName, CopyName, CrmName, Extension, FlowName, GroupName, HoursName, LookUpName,
    MenuName, QueueName, ReportName, SkillName, SpeechId, TeamName, TenantId, TrunkName, WebhookName,
};
use crate::ivr::speech::{DtmfDigit, Language};
use crate::limits;
use crate::pbx::business_hours::HoursSpec;
use crate::pbx::parking::ParkSpec;
use crate::statistics::tally::Formula;
use crate::targets::TargetSpec;
use crate::targets::canary::CanarySpec;

named_enum! {
    /// How calls follow when a service address gets another holder.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "TakeoverMode")]
    pub enum FailoverMode {
        /// The service address itself moves.
        #[default]
        Address = "address",
        /// The new owner sends re-INVITE from its own address.
        Reinvite = "reinvite",
    }
}

/// A digest algorithm offered in challenges (RFC 8760).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DigestAlgorithm {
    /// MD5, for phones that know nothing better.
    Md5,
    Sha256,
}

impl DigestAlgorithm {
    /// Both, in the order documents list them.
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Md5];

    /// The name in site files and challenges (RFC 8760 §2.1).
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Md5 => "MD5",
            Self::Sha256 => "SHA-256",
        }
    }
}

named_enum! {
    /// How a queue picks among the agents who could take a caller.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Strategy {
        #[default]
        LongestIdle = "longest-idle",
        /// The agent whose last offer lies back furthest.
        RoundRobin = "round-robin",
        /// The agent with the fewest calls since sign-in.
        FewestCalls = "fewest-calls",
        /// The agent with the least talk time since sign-in.
        LeastTalk = "least-talk",
        /// The first one in the order of the site file.
        Linear = "linear",
        /// All agents at once; the first answer wins.
        RingAll = "ring-all",
        /// Any agent, drawn from the log.
        Random = "random",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct ExtensionSpec {
    /// SIP URI of a fixed device that neither registers nor is challenged.
    pub contact: Option<String>,
    /// Interval of OPTIONS checks, s; 0 = none; `None` = as usual while a signed-in agent
    /// works at its registered phone.
    pub qualify_s: Option<u32>,
    /// Calls over trunks at once; `None` = as many as there are channels. Emergency calls are
    /// not counted.
    #[default(Some(limits::CALLS_OUT))]
    pub calls_out: Option<u32>,
    /// It takes one call at a time: a second one finds it busy instead of ringing.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub one_call: bool,
    /// IVR callers cannot select it by direct dial, by name or through a variable target.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub no_direct_dial: bool,
    /// The spelling for dial-by-name, if that is not `name`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub directory_name: Option<String>,
    /// The pickup group: its members answer each other's calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pickup: Option<String>,
    /// The name that phones of the house show for it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name: Option<String>,
    /// The number that is shown to those it calls outside, instead of the one by the trunk's rule.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub caller_id: Option<String>,
    /// The caller ID of its emergency calls, on every trunk.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emergency_caller_id: Option<String>,
    /// Intercom calls ring instead of requesting auto-answer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub no_intercom: bool,
    /// It is hidden from the phonebook and from dial-by-name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_unlisted: bool,
    /// Whether its signalling and its sound are encrypted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub secure: EncryptionPolicy,
    /// Further limits of its calls outside.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub limits: LimitSpec,
    /// The client company for which it calls outside.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
}

/// The destination of a number.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    Queue(QueueName),
    Extension(Extension),
    /// A number outside, written so that a route takes it.
    Outside(String),
    Group(GroupName),
    /// A menu, a flow, or a mailbox.
    Script(Script),
}

impl fmt::Display for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Queue(queue) => write!(out, "queue:{queue}"),
            Self::Extension(extension) => write!(out, "extension:{extension}"),
            Self::Outside(number) => write!(out, "outside:{number}"),
            Self::Group(group) => write!(out, "ring_group:{group}"),
            Self::Script(script) => write!(out, "{script}"),
        }
    }
}

/// A number that can be dialled beside the extensions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberSpec {
    pub target: Target,
    /// True when anonymous callers may reach it.
    pub public: bool,
    /// Prompt played once before the target, after the answer.
    pub greeting: Option<BlobId>,
    /// Hours outside which it leads elsewhere; `None` = always open.
    pub hours: Option<(HoursName, AfterHoursAction)>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub alerting: Alerting,
}

impl NumberSpec {
    /// An internal number that routes straight to its target.
    pub fn new(target: Target) -> Self {
        Self { target, public: false, greeting: None, hours: None, alerting: Alerting::default(), record: None }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Closed")]
pub enum AfterHoursAction {
    /// They go to this target instead, without the greeting.
    To(Target),
    /// They are told that nobody is there, in this language, and the call ends.
    Told(Language),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Treatment {
    /// Language of the announcements.
    pub language: Language,
    /// Pause before the first announcement and between two, ms; 0 = none.
    pub announce_ms: u64,
    /// Whether callers are told their place.
    pub position: bool,
    /// Whether callers are told the expected wait.
    pub expected_wait: bool,
    /// The key that plays the advert, and the advert.
    pub advert: Option<(DtmfDigit, BlobId)>,
    /// The key that leaves the queue, and where to.
    pub exit: Option<(DtmfDigit, Target)>,
    /// How long a caller waits at most, ms, and where the caller goes then.
    pub max_wait: Option<(u64, Target)>,
    /// How many callers wait at most, and where further callers go.
    pub max_length: Option<(u32, Target)>,
    /// Where callers go while nobody who could serve them is at work.
    pub unstaffed: Option<Target>,
    /// How long the place of a caller who left without an answer is kept for the same
    /// number, ms; 0 = not at all.
    pub redial_ms: u64,
    /// Whether and how callers may be called back.
    pub callback: Option<Callback>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct QueueSpec {
    pub strategy: Strategy,
    /// How long one offer rings, ms.
    #[default(15_000)]
    pub ring_ms: u64,
    /// After-call work, ms, of agents who have no time of their own.
    #[default(10_000)]
    pub wrap_ms: u64,
    /// How long a new caller waits for a routing application before agents are offered the call, ms.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub route_wait_ms: u64,
    /// Missed offers in a row before the agent is paused; 0 = never.
    #[default(3)]
    pub missed_max: u32,
    pub music: Option<BlobId>,
    /// Sound that an agent who answers hears before being connected with the caller.
    pub agent_announcement: Option<BlobId>,
    /// Target of the service level, ms.
    #[default(limits::SL_TARGET_MS)]
    pub sl_ms: u64,
    /// The service level that the queue is to reach, in percent; `None` = as usual.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub sl_percent: Option<u64>,
    /// A caller who leaves before this does not count against the service level, ms.
    #[default(limits::SHORT_ABANDON_MS)]
    pub short_abandon_ms: u64,
    pub sl_formula: Formula,
    #[serde(rename = "comfort")]
    #[default(Treatment { redial_ms: limits::REDIAL_MS, ..Treatment::default() })]
    pub treatment: Treatment,
    /// Added to the score of each caller.
    pub weight: i64,
    /// Score a caller gains with each second of waiting.
    #[default(1)]
    pub slope: u32,
    /// A caller who has waited this long, ms, is overtaken by nobody who came later.
    #[default(600_000)]
    pub age_max_ms: u64,
    /// The skills an agent must have.
    pub skills: SkillRule,
    /// Lets more agents serve as the wait grows, earliest step first.
    pub relax: Vec<RelaxStep>,
    /// How long a caller waits for one particular agent before any agent may serve, ms.
    pub sticky_ms: u64,
    /// How long an agent may hold a caller before supervisors are told, ms; 0 = without limit,
    /// `None` = as usual.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hold_max_ms: Option<u64>,
    /// After so long on hold a caller goes back to the queue, ms; 0 = never.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hold_return_ms: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
    /// The flow that asks callers about the talk when the agent has hung up.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub survey: Option<FlowName>,
    /// Whether agents have to choose an outcome, if the site has some.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: OutcomeRule,
    /// Customer key fields that must be set, or skipped with a reason, before wrap-up ends.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub required_fields: Vec<String>,
    /// The script that agents see during the talk, by its name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub guide: Option<String>,
    /// The address that agents' screens open with a call; names in braces stand for values.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pop: Option<String>,
    /// Live alarm thresholds.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub thresholds: QueueThresholds,
}

/// The limits at which a queue raises an alarm; 0 = off. They do not affect routing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueueThresholds {
    /// Waiting calls and chats.
    pub waiting: u64,
    /// The longest current wait.
    pub wait_ms: u64,
    /// The lowest acceptable 30-minute service level.
    pub sl_percent: u64,
    /// The 30-minute abandon rate.
    pub abandon_percent: u64,
}

impl QueueSpec {
    /// A queue without skills, priorities or announcements.
    pub fn basic(strategy: Strategy, ring_ms: u64, wrap_ms: u64, missed_max: u32) -> Self {
        Self { strategy, ring_ms, wrap_ms, missed_max, treatment: Treatment::default(), ..Self::default() }
    }

    /// The rule in force after `step` steps of [`QueueSpec::relax`]: the last one given.
    pub fn skills_at(&self, step: usize) -> &SkillRule {
        let given = self.relax.iter().take(step).rev();
        given.filter_map(|step| step.skills.as_ref()).next().unwrap_or(&self.skills)
    }

    /// Steps passed after a wait of `waited_ms`.
    pub fn step_at(&self, waited_ms: u64) -> usize {
        self.relax.iter().take_while(|step| step.after_ms <= waited_ms).count()
    }

    /// True when an agent may serve after `step` steps: because the agent serves this queue, or a
    /// queue or team that a step has added so far. Skills are checked apart.
    pub fn admits_agent(&self, own: &QueueName, agent: &AgentSpec, step: usize) -> bool {
        let added = |step: &RelaxStep| {
            step.queues.iter().any(|queue| agent.queues.contains(queue))
                || agent.team.as_ref().is_some_and(|team| step.teams.contains(team))
        };
        agent.queues.contains(own) || self.relax.iter().take(step).any(added)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelaxStep {
    /// Wait after which it holds, ms.
    pub after_ms: u64,
    /// Replaces the rule so far; `None` leaves it.
    pub skills: Option<SkillRule>,
    /// Queues whose agents may serve too.
    pub queues: BTreeSet<QueueName>,
    /// Teams whose agents may serve too.
    pub teams: BTreeSet<TeamName>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseSpec {
    pub reason: String,
    /// How long it may last, ms; `None` = as long as it takes.
    pub limit_ms: Option<u64>,
    /// True when the time counts as work, such as training.
    pub productive: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct AgentSpec {
    /// Display name, instead of the extension's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name: Option<String>,
    /// Extension the agent works at unless signed in elsewhere.
    pub extension: Option<Extension>,
    /// SIP URI of a fixed device.
    pub contact: Option<String>,
    /// Further fixed devices, rung together with the first.
    pub devices: Vec<String>,
    pub queues: BTreeSet<QueueName>,
    /// Levels of skill, 1 to 10.
    pub skills: BTreeMap<SkillName, u8>,
    pub team: Option<TeamName>,
    /// After-call work, ms, instead of the queue's.
    pub wrap_ms: Option<u64>,
    /// Place in the order of the site file, from 0.
    pub place: u32,
    /// Signed in as soon as the site is applied.
    pub signed_in: bool,
    /// Interval of OPTIONS checks, s; 0 = none.
    // Two silences in a row are noticed within 8 s.
    #[default(4)]
    pub qualify_s: u32,
    /// Phones are asked to answer the calls of queues by themselves.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_answer: bool,
    /// Concurrent conversations by channel, where not the default.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub capacity: BTreeMap<Medium, u16>,
    /// Chats are offered even if no client follows the inbox.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub assume_inbox: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
    /// An outside number that rings with the other phones.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outside: OutsidePhone,
}

/// How numbers are written in the tenant's country.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbering {
    /// Country code, such as `86`; empty when only numbers with `+` are understood.
    pub country: String,
    /// Area code without the trunk prefix, such as `10`; put before local numbers.
    pub area: String,
    /// Digits dialled before the area code inside the country, such as `0`.
    pub trunk_prefix: String,
    /// Digits dialled before a country code, such as `00`.
    pub international_prefix: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provisioning {
    /// Networks whose devices may fetch settings; without any, nobody may.
    pub networks: Vec<ipnet::IpNet>,
    /// Targets of the lamp keys of phones that have none of their own.
    pub lamps: Vec<Target>,
    /// Models with templates of the site's own, by name.
    pub models: BTreeMap<String, PhoneModel>,
    /// Phones get the company phonebook.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_phonebook: bool,
    /// Its shared contacts, by `NAME` or `CLIENT:NAME`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub contacts: BTreeMap<String, SharedContact>,
}

/// A phonebook entry other than an extension.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharedContact {
    pub name: String,
    /// The number as a phone dials it.
    pub number: String,
    /// The client whose phones list it.
    pub client: Option<ClientName>,
}

/// A model of phones with a template of the site's own.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneModel {
    /// The built-in model whose file names it uses.
    pub like: String,
    pub template: BlobId,
}

named_enum! {
    /// Whether agents can see that a supervisor listens to them.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "Listening")]
    pub enum MonitoringVisibility {
        /// Their phones and lists say so.
        #[default]
        Shown = "shown",
        /// They cannot.
        Hidden = "hidden",
    }
}

/// A validated site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Site {
    pub tenant: TenantId,
    /// SIP domain.
    pub domain: String,
    /// Digest realm of the phones' passwords, if that is not the domain; see [`Site::realm`].
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub first_domain: Option<String>,
    /// Algorithms offered, in order.
    // Baresip 1.0 does not answer a challenge that also offers other algorithms.
    #[default(vec![DigestAlgorithm::Md5])]
    pub digest: Vec<DigestAlgorithm>,
    /// Time zone of its hours, days and months in reports: a name of the IANA database.
    #[default("UTC")]
    pub timezone: String,
    #[default(limits::RECORDS_DAYS)]
    pub records_days: u32,
    pub numbering: Numbering,
    /// Emergency numbers as they are dialled inside the country.
    pub emergency: BTreeSet<String>,
    /// Music for a party on hold in a call that came through no queue.
    pub music: Option<BlobId>,
    /// Weights of the tiers of customers, by name.
    pub tiers: BTreeMap<String, i64>,
    /// Service addresses of the cluster, in the order written.
    pub service_addresses: Vec<IpAddr>,
    /// How calls follow when a service address gets another holder.
    pub takeover: FailoverMode,
    /// Service addresses in these networks are routed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub routed_networks: Vec<ipnet::IpNet>,
    /// The zone to which a service address fails back.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub preferred_zones: BTreeMap<IpAddr, String>,
    /// The hold-down before a failback, if not the default.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub failback_ms: Option<u64>,
    /// Declared networks by name. Without any, they are inferred from the hosts' subnets.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub networks: BTreeMap<String, NetworkSpec>,
    pub extensions: BTreeMap<Extension, ExtensionSpec>,
    /// Extensions that were imported and are not in the site's text. They stay when another text is
    /// applied, until an import removes them.
    pub imported: BTreeSet<Extension>,
    /// Numbers beside the extensions.
    pub numbers: BTreeMap<String, NumberSpec>,
    pub queues: BTreeMap<QueueName, QueueSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub accounts: BTreeMap<AccountId, AccountSpec>,
    pub hours: BTreeMap<HoursName, HoursSpec>,
    pub agents: BTreeMap<AgentId, AgentSpec>,
    /// Reasons for a pause in the order written; when there are any, one must be given.
    pub pauses: Vec<PauseSpec>,
    pub trunks: BTreeMap<TrunkName, TrunkSpec>,
    /// Routes, in order of precedence.
    pub routes: Vec<RouteSpec>,
    /// Blobs the site needs, with their sizes in bytes.
    pub blobs: BTreeMap<BlobId, u64>,
    /// The files that its text names, by the path written there. Those with secrets are not among them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub files: BTreeMap<String, BlobId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub provisioning: Provisioning,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub codes: FeatureCodes,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ring_groups: BTreeMap<GroupName, RingGroupSpec>,
    /// Parking places by number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub parking: BTreeMap<String, ParkSpec>,
    /// Scorecards and sampling rules.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub quality: crate::quality::scorecard::QualitySpec,
    /// Paging groups by number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pages: BTreeMap<String, PageSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub transcription: BTreeMap<String, TranscriptionSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub keywords: BTreeMap<String, KeywordSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub training: BTreeMap<String, ScenarioSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub faxes: BTreeMap<String, FaxSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub bots: BTreeMap<String, StreamSpec>,
    /// Listen-only streams by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub streams: BTreeMap<String, StreamSpec>,
    /// Maximum call duration, ms; 0 = unlimited.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub max_call_ms: u64,
    /// Where a failed blind transfer goes first.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub failed_transfer: crate::pbx::transfer::FailedTransfer,
    /// The address of a router in front of all service addresses.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub public: Option<NatSpec>,
    /// The public DNS name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub web: Option<Web>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub turn: BTreeMap<String, TurnSpec>,
    /// Credentials for outbound HTTP requests, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub credentials: BTreeMap<String, CredentialSpec>,
    /// Hosts of web pages whose browsers may be phones, beside those of the exchange itself.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub origins: BTreeSet<String>,
    /// The web origins that may embed the agent desktop, in lower case. A host may begin with `*.`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub embed_origins: Vec<String>,
    /// Conference rooms by number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rooms: BTreeMap<String, RoomSpec>,
    /// Whether agents can see that a supervisor listens.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub listening: MonitoringVisibility,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub recordings: Recordings,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub menus: BTreeMap<MenuName, MenuSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub flows: BTreeMap<FlowName, FlowSpec>,
    /// The voice of its texts; `None` = as their characters ask for.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub voice: Option<String>,
    /// The sounds of its texts, by the hash of how and what was spoken. A text that stays is not spoken
    /// again.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub spoken: BTreeMap<SpeechId, BlobId>,
    /// Words in which values of its texts are said, by language, such as `de`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub own_words: BTreeMap<String, crate::ivr::prompt_set::CustomPromptSet>,
    /// Where flows look something up, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub look_ups: BTreeMap<LookUpName, LookupSpec>,
    /// Mailboxes, and how long messages are kept.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub mailboxes: Mailboxes,
    /// Emergency numbers that a number of the site answers while its hours are open, as in a plant with
    /// a fire brigade of its own.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub emergency_here: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub workplace: DesktopSpec,
    /// Tables of customers that the exchange copies by itself, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub copies: BTreeMap<CopyName, SyncSpec>,
    /// Companies' own systems in which customers stay, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub crms: BTreeMap<CrmName, CrmSpec>,
    /// Companies for which calls are answered, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub clients: BTreeMap<ClientName, ClientSpec>,
    /// Reports that the exchange writes by itself, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub reports: BTreeMap<ReportName, ReportSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub saved_reports: BTreeMap<ReportName, SavedReportSpec>,
    /// The name and address lines of the company that issues statements.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub issuer: Vec<String>,
    /// Closing lines of statements, such as payment terms.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub statement_footer: Vec<String>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub targets: BTreeMap<String, TargetSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub canaries: BTreeMap<String, CanarySpec>,
    /// Addresses to which events are sent, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub webhooks: BTreeMap<WebhookName, WebhookSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub privacy: Privacy,
    /// Prices of calls outside, and the numbers that are closed.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub tariff: Tariff,
    /// Fields of customers, and kinds of record.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub records: RecordsSpec,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub standing: ProfileSpec,
}

impl Site {
    /// True for a service address that moves by a routing protocol or hook.
    pub fn is_routed(&self, address: IpAddr) -> bool {
        self.routed_networks.iter().any(|network| network.contains(&address))
    }

    /// Music for a party on hold in a call of this queue, or of none.
    pub fn hold_music(&self, queue: Option<&QueueName>) -> Option<BlobId> {
        let queue = queue.and_then(|queue| self.queues.get(queue));
        queue.and_then(|queue| queue.music).or(self.music)
    }

    /// The number that the far end of a trunk is shown for a caller with this one: the extension's own,
    /// or the one that the trunk's rule makes.
    pub fn outbound_caller_id(&self, trunk: &TrunkSpec, number: &str) -> String {
        let extension = self.extensions.get(&Extension::from(number));
        let own = extension.and_then(|spec| spec.caller_id.as_ref());
        // A trunk without a rule leads to another exchange of the house, which knows the extensions.
        match own.filter(|_| trunk.caller_id != CallerId::default()) {
            Some(own) => own.clone(),
            None => trunk.caller_id.presented_number(number),
        }
    }

    pub fn pause(&self, reason: &str) -> Option<&PauseSpec> {
        self.pauses.iter().find(|pause| pause.reason == reason)
    }
}
