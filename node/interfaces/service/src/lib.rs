//! The application layer that HTTP routes and background jobs share: the [`NodeContext`], authorisation, commits,
//! and the views that turn state into API objects.

pub mod acd;
pub mod call;
pub mod clients;
pub mod cluster;
pub mod commit;
pub mod conversation;
pub mod crm;
pub mod desktop;
pub mod error;
pub mod filters;
pub mod idempotency;
pub mod limits;
pub mod name_lookup;
pub mod operations;
pub mod outbound;
pub mod pbx;
pub mod reader;
pub mod recording;
pub mod response_cache;
pub mod reverse_scan;
pub mod search;
pub mod security;
pub mod site;
pub mod site_preview;
pub mod statistics;
pub mod view;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use async_trait::async_trait;
use strowger_actors::command_client::CommandClient;
use strowger_actors::hint::Hint;
use strowger_actors::host::ActorHost;
use strowger_actors::placement::ActorId;
use strowger_analytics::Analytics;
use strowger_analytics::statistics::mos::MosHistogram;
use strowger_analytics::statistics::rolling::RollingStats;
use strowger_audio::recording::attachments::Attachments;
use strowger_audio::recording::catalog::Catalog;
use strowger_audio::speech::tts::TtsEngine;
use strowger_cluster::Cluster;
use strowger_model::call::dtmf_report::DtmfReport;
use strowger_model::call::quality::LiveQuality;
use strowger_model::ids::{BlobId, LegId, NodeId, RecordingId, TenantId, TenantKey, TrunkName};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::blobs::Blobs;
use strowger_platform::certificate::Certificates;
use strowger_platform::continuous_backup::Progress;
use strowger_platform::http_client::Credential;
use strowger_platform::lookup::Lookups;
use strowger_platform::object_store::Archive;
use strowger_platform::peer_rpc::{self, SipRequest};
use strowger_platform::secrets::Vault;
use strowger_sip::ladder::TracedMessage;
use strowger_state::lead_preview::ImportLeads;
use strowger_state::{SharedState, State};
use strowger_supervisor::task;
use tokio_util::sync::CancellationToken;

use crate::pbx::provisioning::ProvisioningServer;
use crate::security::access_scope::AccessScope;

/// The service layer's interface to the rest of the node.
#[async_trait]
pub trait NodeFacade: Send + Sync + 'static {
    /// The engine's lead import function, used for previews.
    fn import_leads(&self) -> ImportLeads;
    /// The engine's contact gate, used to explain its decisions.
    fn explain_task(&self) -> strowger_state::outbound::ExplainTask;
    /// The replay of recorded calls against a site change.
    fn preview_site(&self) -> strowger_state::site_preview::PreviewSite;
    /// True once SIP is served on every service address this node holds.
    fn serves_sip(&self) -> bool;
    fn rtp_ports_in_use(&self) -> u64;
    /// RTP packets that the kernel has relayed since start.
    fn rtp_in_kernel(&self) -> u64 {
        0
    }
    /// CPU load of the busiest media thread, in percent.
    fn media_load(&self) -> u64 {
        0
    }
    /// RTP packets transcoded between G.711, G.722 and Opus since start.
    fn rtp_transcoded(&self) -> u64 {
        0
    }
    fn actors(&self) -> Option<&Arc<ActorHost>> {
        None
    }
    fn call_actors(&self) -> u64;
    /// Live signalling and call tasks. Request tasks run elsewhere and are not counted.
    fn tasks(&self) -> u64 {
        0
    }
    /// SIP messages received and sent since start.
    fn sip_messages(&self) -> (u64, u64);
    /// The SIP messages that this node sent and received for these legs.
    fn sip_trace(&self, _trace_ids: &[String]) -> Vec<TracedMessage> {
        Vec::new()
    }
    /// Executes a request on this node, and returns the encoded response.
    async fn serve_sip_request(&self, _request: SipRequest) -> Vec<u8> {
        Vec::new()
    }
    /// Memory used by retained SIP messages, in bytes.
    fn sip_trace_bytes(&self) -> u64 {
        0
    }
    /// Purges the SIP trace of every call with a message that matches the predicate.
    fn purge_sip_traces(&self, _predicate: &dyn Fn(&str) -> bool) {}
    /// Messages dropped since start, by cause: SIP first, then RTP.
    fn dropped(&self) -> Vec<(&'static str, &'static str, u64)>;

    /// The node's data directory, which holds the files that the CLI needs to reach the cluster.
    fn data_dir(&self) -> Option<PathBuf> {
        None
    }

    fn tts(&self) -> Arc<TtsEngine>;

    /// True while the disks of this node and of a majority have room for new work.
    fn has_disk_space(&self) -> bool {
        true
    }

    /// After start-up, waits briefly until this node has reported its networks.
    async fn wait_networks_reported(&self) {}

    /// The first of these addresses that another host already uses, with that host's MAC address.
    async fn find_address_conflict(&self, _addresses: Vec<IpAddr>) -> Option<(IpAddr, [u8; 6])> {
        None
    }

    /// The addresses that the host of a SIP URI currently resolves to on this node.
    fn resolved_addresses(&self, _uri: &str) -> Vec<String> {
        Vec::new()
    }

    /// A warning for each trunk of this site that no service address reaches from this node.
    fn unreachable_trunks(&self, _site: &Site) -> BTreeMap<TrunkName, String> {
        BTreeMap::new()
    }

    /// The service address that a trunk registers with its carrier, if the choice depends on this node's IP routes.
    fn registered_address(&self, _trunk: &TenantKey<TrunkName>) -> Option<IpAddr> {
        None
    }

    /// Describes the port forwards that the site's router needs.
    fn port_forwards(&self, _site: &Site) -> Vec<String> {
        Vec::new()
    }

    /// Guest calls rejected since start, by cause.
    fn rejected_guest_calls(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }
    /// Failed logins since start.
    fn logins_failed(&self) -> u64 {
        0
    }
    /// Sources banned cluster-wide for wrong passwords or account scanning.
    fn banned_sources(&self) -> u64 {
        0
    }

    /// Audio quality of the legs of live calls, including those on other nodes.
    fn live_quality(&self) -> HashMap<LegId, LiveQuality> {
        HashMap::new()
    }
    /// The DTMF digits of all nodes' calls, except secret ones.
    fn dtmf_reports(&self) -> Option<tokio::sync::broadcast::Receiver<DtmfReport>> {
        None
    }
    /// MOS histograms of five-second intervals since start, by kind of far end.
    fn mos_counts(&self) -> Vec<(&'static str, MosHistogram)> {
        Vec::new()
    }
    /// Live calls on this node with one-way audio.
    fn one_way_calls(&self) -> u64 {
        0
    }

    /// True if this node has found that no node has the audio of a call recording.
    fn is_audio_lost(&self, _id: RecordingId) -> bool {
        false
    }

    /// The number of call recordings whose audio is lost, and the affected voicemail messages and greetings.
    fn lost_audio(&self) -> (u64, BTreeSet<RecordingId>) {
        (0, BTreeSet::new())
    }

    /// The service that performs data dips for flows.
    fn lookups(&self) -> Option<Arc<Lookups>> {
        None
    }
}

/// Shared by all requests.
pub struct NodeContext {
    pub cluster: Cluster,
    pub commands: CommandClient,
    pub state: SharedState,
    /// The reporting database and search index.
    pub analytics: Arc<Analytics>,
    /// Keys and credentials.
    pub vault: Arc<Vault>,
    /// Audio files.
    pub blobs: Arc<Blobs>,
    /// Attachment storage.
    pub attachments: Attachments,
    pub facade: Arc<dyn NodeFacade>,
    pub alarms: NodeAlarms,
    /// The certificates that this node serves.
    pub certificates: Certificates,
    /// See [`strowger_platform::config::NodeConfig::shared_settings`].
    pub shared_settings: OnceLock<Vec<String>>,
    /// Fails the readiness check once shutdown begins.
    pub shutting_down: AtomicBool,
    /// Set if the node file restricts where administrators connect from.
    pub admin_access: OnceLock<strowger_platform::config::AdminAccess>,
    pub site_previews: crate::site_preview::Previews,
    /// Set if the node file names no mail server.
    pub without_mail: AtomicBool,
    /// Cancelled to stop event subscribers and the listener.
    pub stop: CancellationToken,
    /// Backups are taken one at a time.
    pub backups: Arc<tokio::sync::Semaphore>,
    /// The progress of continuous backup; `None` unless the node file configures it.
    pub continuous_backup: tokio::sync::watch::Sender<Option<Progress>>,
    /// Limits concurrent personal data exports.
    pub personal_data_exports: Arc<tokio::sync::Semaphore>,
    /// Imports run one at a time.
    pub imports: tokio::sync::Semaphore,
    /// Limits concurrent SQL queries.
    pub query_slots: crate::statistics::sql::QuerySlots,
    pub event_subscribers: crate::operations::event_readers::EventSubscribers,
    /// The newest events, shared by all event streams.
    pub event_tail: crate::operations::event_readers::EventTail,
    /// Subscriptions to conversations, inboxes and outboxes.
    pub conversations: crate::conversation::Subscriptions,
    /// Invariant violations found by the last state check.
    pub invariant_violations: parking_lot::Mutex<Vec<String>>,
    /// State checks since start that found a violation.
    pub failed_invariant_checks: AtomicU64,
    /// Requests refused for insufficient permissions.
    pub forbidden: crate::security::principal::ForbiddenCounts,
    /// Per-token command rate limit.
    pub rate_limiter: crate::security::rate_limit::TokenRateLimiter,
    pub chat: crate::conversation::chat_limits::ChatLimits,
    /// Who is connected or typing in web chat.
    pub presence: crate::conversation::presence::Presence,
    /// Login rate limits and the identity provider.
    pub logins: crate::security::login::Logins,
    /// Recently started playbacks of recordings.
    pub playback_audit: crate::recording::playback_audit::PlaybackAudit,
    /// Drafts that agents are typing.
    pub drafts: crate::desktop::notes::DraftDebouncer,
    /// Serves auto-provisioning files to phones.
    pub provisioning: ProvisioningServer,
    /// Softphones in the agent desktop.
    pub softphones: crate::desktop::softphone::SoftphonePorts,
    /// Where the next `queue_log` export resumes reading agent events.
    pub queue_members: parking_lot::Mutex<crate::statistics::queue_log::MemberCheckpoint>,
    /// When each active alarm was raised.
    pub open_alarms: crate::operations::open_alarms::OpenAlarms,
    /// Nodes that were admitted and have not started.
    pub unstarted_nodes: crate::operations::open_alarms::UnstartedNodes,
    pub last_quorum: crate::cluster::quorum::LastQuorum,
    pub liveness: crate::cluster::liveness::SignallingLiveness,
    /// Rolling-window statistics for the dashboard.
    pub recent: RollingStats,
    pub dashboards: crate::acd::dashboard_cache::DashboardCache,
    pub faqs: crate::desktop::faq_cache::FaqCache,
    /// The recording archive, if the node file configures one.
    pub archive: OnceLock<Arc<Archive>>,
}

/// The tenant of all commands. So far there is only one.
pub fn tenant(state: &State) -> Option<TenantId> {
    state.sites.keys().next().cloned()
}

impl NodeContext {
    /// Has a node, which may be this one, execute a request. `None` if it does not respond in time.
    pub async fn send_sip_request<T: serde::de::DeserializeOwned>(
        &self,
        node: NodeId,
        request: SipRequest,
        deadline: std::time::Duration,
    ) -> Option<T> {
        let response = if node.0 == self.cluster.node() {
            self.facade.serve_sip_request(request).await
        } else {
            let mut frame = vec![peer_rpc::SIP];
            strowger_model::encoding::encode_into(&request, &mut frame);
            self.cluster.call(node.0, strowger_cluster::RequestPriority::Bulk, frame, deadline).await.ok()?
        };
        strowger_model::encoding::decode(&response).ok()
    }

    /// Spawns a supervised task on the current runtime, until the node stops.
    pub fn spawn<F>(self: &Arc<Self>, name: &str, start: impl Fn(Arc<Self>) -> F + Send + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let context = Arc::clone(self);
        self.spawn_erased(name, Box::new(move || Box::pin(start(Arc::clone(&context)))));
    }

    fn spawn_erased(&self, name: &str, start: Box<dyn Fn() -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>) {
        let task = strowger_supervisor::run(name.to_owned(), start);
        task::spawn(self.stop.clone().run_until_cancelled_owned(task));
    }

    /// Sleeps until the replicated state meets a condition.
    pub async fn until(&self, condition: impl Fn(&State) -> bool) {
        self.cluster.wait_until(|| condition(&self.state.read())).await;
    }

    /// The source of HTTP credentials for an integration such as `webhook:shop`.
    pub fn credential(&self, tenant: &TenantId, integration: String) -> Credential {
        Credential {
            cluster: self.cluster.clone(),
            state: self.state.clone(),
            vault: Arc::clone(&self.vault),
            tenant: tenant.clone(),
            integration,
        }
    }

    /// Sleeps until a site uses a feature.
    pub async fn until_configured(&self, uses: impl Fn(&Site) -> bool) {
        self.until(|state| state.sites.values().any(|row| uses(&row.site))).await;
    }

    /// Notifies an agent's actor that its desktop is open. Does nothing for other scopes.
    pub fn report_desktop_open(&self, scope: &AccessScope) {
        let tenant = tenant(&self.state.read());
        if let (AccessScope::Agent(agent, _), Some(tenant), Some(host)) = (scope, tenant, self.facade.actors()) {
            host.hint(ActorId::Agent((tenant, agent.clone())), Hint::DesktopSeen);
        }
    }

    /// The recordings of the cluster, including archived ones.
    pub fn recordings(&self) -> Catalog {
        Catalog::new(&self.cluster, &self.vault).with_archive(self.archive.get().cloned())
    }

    /// Creates the context; it does not start a listener.
    pub fn new(
        cluster: Cluster,
        state: SharedState,
        vault: Arc<Vault>,
        blobs: Arc<Blobs>,
        facade: Arc<dyn NodeFacade>,
        alarms: NodeAlarms,
        certificates: Certificates,
    ) -> Arc<Self> {
        Arc::new(Self {
            recent: RollingStats(facade.actors().map(|host| host.context.windows.clone()).unwrap_or_default()),
            attachments: Attachments::new(&cluster, blobs.store().data_dir()),
            analytics: Analytics::new(&cluster, &state),
            commands: CommandClient::new(Arc::new(cluster.clone())).gated_by(state.clone()),
            cluster,
            state,
            vault,
            blobs,
            facade,
            alarms,
            certificates,
            archive: OnceLock::new(),
            shared_settings: OnceLock::new(),
            shutting_down: AtomicBool::new(false),
            admin_access: OnceLock::new(),
            site_previews: crate::site_preview::Previews::default(),
            without_mail: AtomicBool::new(false),
            stop: CancellationToken::new(),
            backups: Arc::new(tokio::sync::Semaphore::new(1)),
            continuous_backup: tokio::sync::watch::Sender::new(None),
            personal_data_exports: Arc::new(tokio::sync::Semaphore::new(limits::PERSONAL_DATA_EXPORTS_MAX)),
            imports: tokio::sync::Semaphore::new(1),
            query_slots: crate::statistics::sql::QuerySlots::default(),
            event_subscribers: crate::operations::event_readers::EventSubscribers::default(),
            event_tail: crate::operations::event_readers::EventTail::default(),
            conversations: crate::conversation::Subscriptions::default(),
            invariant_violations: parking_lot::Mutex::default(),
            failed_invariant_checks: AtomicU64::new(0),
            forbidden: crate::security::principal::ForbiddenCounts::default(),
            rate_limiter: crate::security::rate_limit::TokenRateLimiter::default(),
            chat: crate::conversation::chat_limits::ChatLimits::default(),
            presence: crate::conversation::presence::Presence::default(),
            logins: crate::security::login::Logins::default(),
            playback_audit: crate::recording::playback_audit::PlaybackAudit::default(),
            drafts: crate::desktop::notes::DraftDebouncer::default(),
            provisioning: ProvisioningServer::default(),
            softphones: crate::desktop::softphone::SoftphonePorts::default(),
            queue_members: parking_lot::Mutex::default(),
            open_alarms: crate::operations::open_alarms::OpenAlarms::default(),
            unstarted_nodes: crate::operations::open_alarms::UnstartedNodes::default(),
            last_quorum: crate::cluster::quorum::LastQuorum::default(),
            liveness: crate::cluster::liveness::SignallingLiveness::default(),
            dashboards: crate::acd::dashboard_cache::DashboardCache::default(),
            faqs: crate::desktop::faq_cache::FaqCache::default(),
        })
    }

    /// Why this node is not ready; empty when it is.
    pub fn unready_reasons(&self) -> Vec<String> {
        if let Some(reason) = self.liveness.describe_stall() {
            // The other checks may wait for the same lock as the calls.
            return vec![reason];
        }
        if let Some(state) = self.cluster.unavailable() {
            return vec![state.to_string()];
        }
        let stats = self.cluster.stats();
        let lag = stats.last_log.saturating_sub(stats.applied);
        let checks = [
            (self.shutting_down.load(Ordering::Relaxed), "shutting down"),
            (!self.has_quorum(), "no quorum"),
            (lag > limits::READY_LAG_MAX, "lagging behind the leader"),
            (!self.facade.serves_sip(), "SIP is not ready yet"),
        ];
        let failed = checks.into_iter().filter(|(value, _)| *value);
        let mut reason: Vec<String> = failed.map(|(_, reason)| reason.to_owned()).collect();
        reason
            .extend(crate::view::cluster::hosts::not_serving_reasons(&self.state.read(), NodeId(self.cluster.node())));
        reason
    }

    /// True if this node has quorum but its host cannot serve: it lacks disk space, or the privileges or network for
    /// its service addresses.
    pub fn has_host_problem(&self) -> bool {
        let node = NodeId(self.cluster.node());
        self.has_quorum() && !crate::view::cluster::hosts::not_serving_reasons(&self.state.read(), node).is_empty()
    }

    /// Cluster time, never behind the last applied entry.
    pub fn now(&self) -> TimeMs {
        self.state.read().meta.now.max(TimeMs(self.cluster.clock_ms()))
    }

    /// Cluster time without unconfirmed clock steps, for scheduled work that is irreversible.
    pub fn confirmed_now(&self) -> TimeMs {
        let state = self.state.read();
        // Compute the time from the raw clock stamp under the state lock, so that a clock step cannot fall between
        // reading the time and reading its unconfirmed offset.
        let now = state.meta.clock.date_of(self.cluster.stamp_ms());
        now.max(state.meta.now).before(state.meta.clock.unconfirmed_ms)
    }

    /// An id above those of all stored rows.
    pub fn next_id(&self) -> u64 {
        strowger_model::ids::mint(self.cluster.stats().applied + 1, 0)
    }

    /// The audio files of the active sites and outage notices.
    pub fn referenced_blobs(&self) -> BTreeSet<BlobId> {
        self.state.read().needed_blobs()
    }
}
