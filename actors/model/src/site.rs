//! The site: a tenant's declarative, replicated configuration, validated and normalised. The daemon parses the TOML and
//! resolves files beforehand, so a [`Site`] can be applied without further checks.

mod account;
mod attendant;
mod call_limit;
mod callback;
mod campaign;
mod campaign_content;
mod cases;
mod chat;
mod client;
mod conference;
mod connectors;
mod crm_connector;
mod crm_schema;
mod crm_sync;
mod desktop;
mod dialer;
mod encryption;
mod fax;
mod feature_codes;
mod ivr;
mod lookup;
mod nat;
mod network;
mod pbx;
pub mod preview;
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
pub(crate) use self::call_limit::is_unambiguous;
pub use self::call_limit::{LimitSpec, NumberRule, Periods, RateSpec, Tariff, local_ms};
pub use self::callback::{Callback, CallbackOrder};
pub use self::campaign::{CampaignSpec, DiallingMode, Retry};
pub use self::campaign_content::{ContentSpec, Creative, VariantSpec};
pub use self::chat::ChatSpec;
pub use self::client::{ClientSpec, PriceSpec, PricedUnit, Quotas, SlaSpec};
pub use self::conference::{RoomSpec, parse_personal_room};
pub use self::connectors::{ConnectorSpec, EmailRule, EmailSpec};
pub use self::crm_connector::{CallLogTarget, CrmSpec};
pub use self::crm_schema::RecordsSpec;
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
pub use self::lookup::{LookupSource, LookupSpec};
pub use self::nat::NatSpec;
pub use self::network::{CredentialSpec, JsonSource, TranslationSpec, TurnSpec, Web};
pub use self::pbx::PageSpec;
pub use self::privacy::{Privacy, PrivacyLevel};
pub use self::recording::{RecordRule, Recordings};
pub use self::report::{
    ReportChart, ReportFormat, ReportInterval, ReportSchedule, ReportSpec, ReportSubject, SavedReportSpec,
};
pub use self::ring_group::{GroupMember, RingGroupSpec, RingOrder, find_group_loop};
pub use self::ringing::{Alerting, ExternalPhone};
pub use self::route::RouteSpec;
pub use self::secure_dtmf::{SecureDtmfCheck, SecureDtmfLookup, SecureDtmfSpec};
pub use self::segmentation::{SegmentSpec, SegmentationSpec, TierSpec, ValueSpec, ValueType};
pub use self::sms::{ReceiptIds, SmsAlphabet, SmsProtocol, SmsSpec};
pub use self::stream::{BotStep, StreamSpec};
pub use self::transcription::{KeywordSpec, ScenarioSpec, SummarySpec, TranscriptionSpec};
pub use self::trunk::{
    Account, AccountFault, CallerId, DialFormat, FromUserMode, TrunkAuth, TrunkDtmfMode, TrunkSpec, WeightedEntry,
    uri_at,
};
pub use self::voice_network::NetworkSpec;
pub use self::voicemail::{MailboxOwner, MailboxSpec, Mailboxes};
pub use self::webhook::WebhookSpec;
use crate::acd::skill::SkillRule;
use crate::conversation::Medium;
use crate::ids::{
    AccountId, AgentId, BlobId, ClientName, CrmName, CrmSyncName, Extension, FlowName, GroupName, HoursName,
    LookupName, MenuName, QueueName, ReportName, SkillName, SpeechId, TeamName, TenantId, TrunkName, WebhookName,
};
use crate::ivr::announcement::{DtmfDigit, Language};
use crate::limits;
use crate::pbx::business_hours::HoursSpec;
use crate::pbx::parking::ParkSpec;
use crate::statistics::counters::Formula;
use crate::targets::TargetSpec;
use crate::targets::canary::CanarySpec;

named_enum! {
    /// How calls fail over when a service address moves to another node.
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
    /// MD5, for phones without SHA-256 support.
    Md5,
    Sha256,
}

impl DigestAlgorithm {
    /// All algorithms, in documentation order.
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
    /// How a queue selects among eligible agents.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum Strategy {
        #[default]
        LongestIdle = "longest-idle",
        /// The agent who was least recently offered a call.
        RoundRobin = "round-robin",
        /// The agent with the fewest calls since sign-in.
        FewestCalls = "fewest-calls",
        /// The agent with the least talk time since sign-in.
        LeastTalk = "least-talk",
        /// The first agent in site file order.
        Linear = "linear",
        /// All agents in parallel; the first to answer wins.
        RingAll = "ring-all",
        /// A pseudo-random agent, seeded from the log.
        Random = "random",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct ExtensionSpec {
    /// SIP URI of a static device that neither registers nor authenticates.
    pub contact: Option<String>,
    /// OPTIONS ping interval, s; 0 = off; `None` = the default interval while a signed-in agent uses its registered
    /// phone.
    pub qualify_s: Option<u32>,
    /// Maximum concurrent trunk calls; `None` = limited only by channels. Emergency calls do not count.
    #[default(Some(limits::OUTBOUND_CALLS))]
    pub calls_out: Option<u32>,
    /// Disables call waiting: a second call gets busy.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub one_call: bool,
    /// IVR callers cannot select it by direct dial, by name or through a variable target.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub no_direct_dial: bool,
    /// The spelling for dial-by-name, if that is not `name`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub directory_name: Option<String>,
    /// The pickup group, whose members can answer each other's calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pickup: Option<String>,
    /// The display name on internal calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name: Option<String>,
    /// The outbound caller ID, which overrides the trunk's rule.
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
    /// The encryption policy for signalling and media.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub secure: EncryptionPolicy,
    /// Further limits on outbound calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub limits: LimitSpec,
    /// The client that its outbound calls are attributed to.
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
    /// An external number, in a form that matches a route.
    #[serde(rename = "Outside")]
    External(String),
    Group(GroupName),
    /// A menu, a flow, or a mailbox.
    Script(Script),
}

impl fmt::Display for Target {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Queue(queue) => write!(out, "queue:{queue}"),
            Self::Extension(extension) => write!(out, "extension:{extension}"),
            Self::External(number) => write!(out, "outside:{number}"),
            Self::Group(group) => write!(out, "ring_group:{group}"),
            Self::Script(script) => write!(out, "{script}"),
        }
    }
}

/// A dialable number other than an extension.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberSpec {
    pub target: Target,
    /// Unauthenticated callers may reach it.
    pub public: bool,
    /// A prompt played once after answering, before routing to the target.
    pub greeting: Option<BlobId>,
    /// Business hours and the after-hours action; `None` = always open.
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
    /// Routes to this target instead, without the greeting.
    To(Target),
    /// Plays the closed announcement in this language, and hangs up.
    #[serde(rename = "Told")]
    Announce(Language),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Treatment {
    /// Language of the announcements.
    pub language: Language,
    /// Delay before the first announcement and between announcements, ms; 0 = no announcements.
    pub announce_ms: u64,
    /// Announces the queue position.
    pub position: bool,
    /// Announces the estimated wait.
    pub expected_wait: bool,
    /// The DTMF digit that plays the advert, and its audio.
    pub advert: Option<(DtmfDigit, BlobId)>,
    /// The DTMF digit that leaves the queue, and its target.
    pub exit: Option<(DtmfDigit, Target)>,
    /// The maximum wait, ms, and the overflow target.
    pub max_wait: Option<(u64, Target)>,
    /// The maximum queue length, and the overflow target.
    pub max_length: Option<(u32, Target)>,
    /// The overflow target while no eligible agent is signed in.
    pub unstaffed: Option<Target>,
    /// How long an abandoned caller's position is saved for a redial from the same number, ms; 0 = off.
    pub redial_ms: u64,
    /// Callback settings, if callbacks are enabled.
    pub callback: Option<Callback>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct QueueSpec {
    pub strategy: Strategy,
    /// Ring timeout of an offer, ms.
    #[default(15_000)]
    pub ring_ms: u64,
    /// Wrap-up time, unless the agent overrides it, ms.
    #[default(10_000)]
    pub wrap_ms: u64,
    /// How long a new caller waits for a routing application before agents are offered the call, ms.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub route_wait_ms: u64,
    /// Agents may browse its waiting conversations, and take one without an offer.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub allow_picking: bool,
    /// The person who is responsible for it.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub owner: Option<String>,
    /// Consecutive missed offers before the agent is paused; 0 = never.
    #[default(3)]
    pub missed_max: u32,
    pub music: Option<BlobId>,
    /// Whisper announcement played to the answering agent before the caller is connected.
    pub agent_announcement: Option<BlobId>,
    /// Service level threshold, ms.
    #[default(limits::SL_TARGET_MS)]
    pub sl_ms: u64,
    /// Service level target, in percent; `None` = the default.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub sl_percent: Option<u64>,
    /// Calls abandoned within this time do not count against the service level, ms.
    #[default(limits::SHORT_ABANDON_MS)]
    pub short_abandon_ms: u64,
    pub sl_formula: Formula,
    #[serde(rename = "comfort")]
    #[default(Treatment { redial_ms: limits::REDIAL_MS, ..Treatment::default() })]
    pub treatment: Treatment,
    /// Added to the score of each caller.
    pub weight: i64,
    /// Score gained per second of waiting.
    #[default(1)]
    pub slope: u32,
    /// After waiting this long, a caller cannot be overtaken by later arrivals, ms.
    #[default(600_000)]
    pub age_max_ms: u64,
    /// The skills an agent must have.
    pub skills: SkillRule,
    /// Steps that widen the agent pool as the wait grows, earliest first.
    pub relax: Vec<RelaxStep>,
    /// How long a caller waits for a preferred agent before any agent is eligible, ms.
    pub sticky_ms: u64,
    /// Hold time after which supervisors are alerted, ms; 0 = unlimited, `None` = the default.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hold_max_ms: Option<u64>,
    /// Hold time after which the caller is requeued, ms; 0 = never.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hold_return_ms: u64,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
    /// The post-call survey flow, which starts when the agent hangs up.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub survey: Option<FlowName>,
    /// Whether agents must choose an outcome, if the site defines any.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub outcome: OutcomeRule,
    /// Customer key fields that must be set, or skipped with a reason, before wrap-up ends.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub required_fields: Vec<String>,
    /// The name of the agent script.
    #[serde(rename = "guide", default, skip_serializing_if = "crate::encoding::is_default")]
    pub agent_script: Option<String>,
    /// The screen pop URL, with `{name}` placeholders.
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

    /// The skill rule in effect after `step` steps of [`QueueSpec::relax`].
    pub fn skills_at(&self, step: usize) -> &SkillRule {
        let passed = self.relax.iter().take(step).rev();
        passed.filter_map(|step| step.skills.as_ref()).next().unwrap_or(&self.skills)
    }

    /// Steps passed after a wait of `waited_ms`.
    pub fn step_at(&self, waited_ms: u64) -> usize {
        self.relax.iter().take_while(|step| step.after_ms <= waited_ms).count()
    }

    /// True if the agent is eligible after `step` steps: as a member of this queue, or of a queue or team added by
    /// those steps. Skills are checked separately.
    pub fn admits_agent(&self, name: &QueueName, agent: &AgentSpec, step: usize) -> bool {
        let adds_agent = |step: &RelaxStep| {
            step.queues.iter().any(|queue| agent.queues.contains(queue))
                || agent.team.as_ref().is_some_and(|team| step.teams.contains(team))
        };
        agent.queues.contains(name) || self.relax.iter().take(step).any(adds_agent)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RelaxStep {
    /// The wait after which the step applies, ms.
    pub after_ms: u64,
    /// Replaces the current skill rule; `None` keeps it.
    pub skills: Option<SkillRule>,
    /// Queues whose agents also become eligible.
    pub queues: BTreeSet<QueueName>,
    /// Teams whose agents also become eligible.
    pub teams: BTreeSet<TeamName>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseSpec {
    pub reason: String,
    /// Maximum duration, ms; `None` = unlimited.
    pub limit_ms: Option<u64>,
    /// True when the time counts as work, such as training.
    pub productive: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct AgentSpec {
    /// Display name, instead of the extension's.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub name: Option<String>,
    /// The agent's default extension, unless signed in at another.
    pub extension: Option<Extension>,
    /// SIP URI of a static device.
    pub contact: Option<String>,
    /// Further static devices, rung in parallel with the first.
    pub devices: Vec<String>,
    pub queues: BTreeSet<QueueName>,
    /// Skill levels, 1 to 10.
    pub skills: BTreeMap<SkillName, u8>,
    pub team: Option<TeamName>,
    /// Wrap-up time that overrides the queue's, ms.
    pub wrap_ms: Option<u64>,
    /// 0-based position in the site file.
    #[serde(rename = "place")]
    pub position: u32,
    /// Signed in as soon as the site is applied.
    pub signed_in: bool,
    /// OPTIONS ping interval, s; 0 = off.
    // With the default, two consecutive timeouts are detected within 8 s.
    #[default(4)]
    pub qualify_s: u32,
    /// Requests auto-answer for queue calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_answer: bool,
    /// Is signed in and out at the times of the shift plan.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub follows_shifts: bool,
    /// Concurrent conversations by channel, where not the default.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub capacity: BTreeMap<Medium, u16>,
    /// Chats are offered even if no client is subscribed to the agent's inbox.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub assume_inbox: bool,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
    /// An external number that rings in parallel with the other phones.
    #[serde(rename = "outside", default, skip_serializing_if = "crate::encoding::is_default")]
    pub external: ExternalPhone,
}

/// The numbering plan of the tenant's country.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbering {
    /// Country code, such as `86`; if empty, only numbers with `+` are recognised.
    pub country: String,
    /// Area code without the trunk prefix, such as `10`; prepended to local numbers.
    pub area: String,
    /// National prefix dialled before an area code, such as `0`.
    pub trunk_prefix: String,
    /// Digits dialled before a country code, such as `00`.
    pub international_prefix: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provisioning {
    /// Networks from which phones may fetch their configuration; empty denies all.
    pub networks: Vec<ipnet::IpNet>,
    /// Default BLF key targets, for phones without their own.
    #[serde(rename = "lamps")]
    pub blf_keys: Vec<Target>,
    /// Phone models with custom templates, by name.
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

/// A phone model with a custom template.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PhoneModel {
    /// The built-in model whose configuration file names this model uses.
    pub like: String,
    pub template: BlobId,
}

named_enum! {
    /// Whether agents can see that a supervisor is monitoring them.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "Listening")]
    pub enum MonitoringVisibility {
        /// Monitoring is indicated on their phones and in call lists.
        #[default]
        Shown = "shown",
        /// Silent monitoring.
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
    /// IANA time zone for the hours, days and months in reports.
    #[default("UTC")]
    pub timezone: String,
    #[default(limits::CDR_RETENTION_DAYS)]
    pub records_days: u32,
    pub numbering: Numbering,
    /// Emergency numbers as dialled domestically.
    pub emergency: BTreeSet<String>,
    /// Music on hold for calls that did not come through a queue.
    pub music: Option<BlobId>,
    /// Customer tier weights, by name.
    pub tiers: BTreeMap<String, i64>,
    /// The cluster's service addresses, in site file order.
    pub service_addresses: Vec<IpAddr>,
    /// How calls fail over when a service address moves to another node.
    #[serde(rename = "takeover")]
    pub failover: FailoverMode,
    /// Service addresses in these networks move between nodes by a routing protocol or hook.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub routed_networks: Vec<ipnet::IpNet>,
    /// The zone to which a service address fails back.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub preferred_zones: BTreeMap<IpAddr, String>,
    /// The hold-down time before a failback, if not the default.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub failback_ms: Option<u64>,
    /// Declared networks by name. Without any, they are inferred from the hosts' subnets.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub networks: BTreeMap<String, NetworkSpec>,
    pub extensions: BTreeMap<Extension, ExtensionSpec>,
    /// Imported extensions, which are not in the site file. They survive later applies until an import removes them.
    pub imported: BTreeSet<Extension>,
    /// Dialable numbers other than extensions.
    pub numbers: BTreeMap<String, NumberSpec>,
    pub queues: BTreeMap<QueueName, QueueSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub accounts: BTreeMap<AccountId, AccountSpec>,
    pub hours: BTreeMap<HoursName, HoursSpec>,
    pub agents: BTreeMap<AgentId, AgentSpec>,
    /// Pause reasons, in site file order. If there are any, a pause requires one.
    pub pauses: Vec<PauseSpec>,
    pub trunks: BTreeMap<TrunkName, TrunkSpec>,
    /// Routes, in order of precedence.
    pub routes: Vec<RouteSpec>,
    /// Blobs the site needs, with their sizes in bytes.
    pub blobs: BTreeMap<BlobId, u64>,
    /// Files referenced by the site file, by their path there. Files with secrets are excluded.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub files: BTreeMap<String, BlobId>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub provisioning: Provisioning,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub codes: FeatureCodes,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub ring_groups: BTreeMap<GroupName, RingGroupSpec>,
    /// Parking slots by number.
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
    pub summaries: BTreeMap<String, SummarySpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub role_mappings: BTreeMap<String, crate::security::user::RoleMapping>,
    /// Translations of the web pages, by language tag.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub translations: BTreeMap<String, TranslationSpec>,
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
    /// The interval of the hold reminder tone; `None` for [`HOLD_REMINDER_MS`](crate::limits::HOLD_REMINDER_MS), and 0
    /// for no tone.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hold_reminder_ms: Option<u64>,
    /// The public address of a NAT router in front of all service addresses.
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
    /// Web hosts, besides the PBX's own, whose pages may act as WebRTC phones.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub origins: BTreeSet<String>,
    /// The web origins that may embed the agent desktop, in lower case. A host may begin with `*.`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub embed_origins: Vec<String>,
    /// Conference rooms by number.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rooms: BTreeMap<String, RoomSpec>,
    /// Whether agents can see that a supervisor is monitoring them.
    #[serde(rename = "listening", default, skip_serializing_if = "crate::encoding::is_default")]
    pub monitoring: MonitoringVisibility,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub recordings: Recordings,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub menus: BTreeMap<MenuName, MenuSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub flows: BTreeMap<FlowName, FlowSpec>,
    /// The TTS voice; `None` selects a voice for each text based on the characters that it contains.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub voice: Option<String>,
    /// Synthesised audio, keyed by a hash of the voice and text, so that unchanged texts are not synthesised again.
    #[serde(rename = "spoken", default, skip_serializing_if = "crate::encoding::is_default")]
    pub tts_cache: BTreeMap<SpeechId, BlobId>,
    /// Custom prompt sets for speaking values, by language, such as `de`.
    #[serde(rename = "own_words", default, skip_serializing_if = "crate::encoding::is_default")]
    pub prompt_sets: BTreeMap<String, crate::ivr::prompt_set::CustomPromptSet>,
    /// Lookup endpoints for flows, by name.
    #[serde(rename = "look_ups", default, skip_serializing_if = "crate::encoding::is_default")]
    pub lookups: BTreeMap<LookupName, LookupSpec>,
    /// Mailboxes and voicemail retention.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub mailboxes: Mailboxes,
    /// Emergency numbers that a site number answers during its business hours, as in a plant with its own fire brigade.
    #[serde(rename = "emergency_here", default, skip_serializing_if = "crate::encoding::is_default")]
    pub local_emergency: BTreeSet<String>,
    #[serde(rename = "workplace", default, skip_serializing_if = "crate::encoding::is_default")]
    pub desktop: DesktopSpec,
    /// Periodic CRM syncs, by name.
    #[serde(rename = "copies", default, skip_serializing_if = "crate::encoding::is_default")]
    pub syncs: BTreeMap<CrmSyncName, SyncSpec>,
    /// External CRMs, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub crms: BTreeMap<CrmName, CrmSpec>,
    /// Outsourcing clients, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub clients: BTreeMap<ClientName, ClientSpec>,
    /// Scheduled reports, by name.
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
    /// Webhooks, by name.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub webhooks: BTreeMap<WebhookName, WebhookSpec>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub privacy: Privacy,
    /// Outbound call rates and barred numbers.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub tariff: Tariff,
    /// Customer fields and record kinds.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub records: RecordsSpec,
    #[serde(rename = "standing", default, skip_serializing_if = "crate::encoding::is_default")]
    pub segmentation: SegmentationSpec,
}

impl Site {
    /// True for a service address that moves by a routing protocol or hook.
    pub fn is_routed(&self, address: IpAddr) -> bool {
        self.routed_networks.iter().any(|network| network.contains(&address))
    }

    /// The queue's music on hold, or else the site's.
    pub fn hold_music(&self, queue: Option<&QueueName>) -> Option<BlobId> {
        let queue = queue.and_then(|queue| self.queues.get(queue));
        queue.and_then(|queue| queue.music).or(self.music)
    }

    /// The caller ID to present on a trunk for this calling number: the extension's own, or else the result of the
    /// trunk's rule.
    pub fn outbound_caller_id(&self, trunk: &TrunkSpec, number: &str) -> String {
        let extension = self.extensions.get(&Extension::from(number));
        let caller_id = extension.and_then(|spec| spec.caller_id.as_ref());
        // A trunk without a rule is a tie line to another internal PBX, which knows the extensions.
        match caller_id.filter(|_| trunk.caller_id != CallerId::default()) {
            Some(caller_id) => caller_id.clone(),
            None => trunk.caller_id.presented_number(number),
        }
    }

    pub fn pause(&self, reason: &str) -> Option<&PauseSpec> {
        self.pauses.iter().find(|pause| pause.reason == reason)
    }
}
