//! This node's telephony layer: it turns SIP and RTP events into commands, and executes the side effects of actors.
//!
//! It makes no routing decisions.

mod actors;
pub mod audio;
pub mod failover;
mod fax;
pub mod legs;
pub mod limits;
pub mod network;
pub mod presence;
pub mod registrar;
pub mod security;
pub mod signalling;
pub mod streams;
pub mod survivability;
mod tasks;
pub mod trunk;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use strowger_actors::arrival_limiter::ArrivalLimiter;
use strowger_actors::call::CallContext;
use strowger_actors::call_limiter::CallLimiter;
use strowger_actors::call_registry::CallRegistry;
use strowger_actors::command_client::CommandClient;
use strowger_actors::host::ActorHost;
use strowger_actors::wake::WakeHub;
use strowger_actors::wake_dispatcher::WakeDispatcher;
use strowger_audio::recording::catalog::Catalog;
use strowger_audio::recording::replication;
use strowger_audio::recording::writer::{self, Recordings};
use strowger_audio::speech::cache::AudioCache;
use strowger_audio::speech::system_prompts::SystemPrompts;
use strowger_audio::speech::tts::TtsEngine;
use strowger_cluster::Cluster;
use strowger_dialplan::directory::DirectoryCache;
use strowger_media::{Engine, EngineConfig, Recorder};
use strowger_model::encoding::encode;
use strowger_model::ids::{LegId, NodeId};
use strowger_model::ports::Machine;
use strowger_model::ports::SharedProposer;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::config::routing::RoutingConfig;
use strowger_platform::disk::DiskWatch;
use strowger_platform::lookup::Lookups;
use strowger_platform::object_store::Archive;
use strowger_platform::peer_rpc::SipRequest;
use strowger_platform::secrets::Vault;
use strowger_sip::digest::Verifier;
use strowger_sip::endpoint::{Endpoint, EndpointConfig};
use strowger_state::{SharedState, WakeSink};
use tokio::sync::mpsc;
use tracing::info;

use self::legs::LegTable;
pub use self::legs::RingingCheckpoint;
pub use self::network::transports::SipPorts;
use self::signalling::handler::SipHandler;
use self::survivability::Survivability;
use self::survivability::log::LocalLog;
use crate::audio::{playback, quality, rtp_timeout};
use crate::failover::address_hook::AddressHook;
use crate::failover::host_routes::HostRoutes;
use crate::failover::{interface, membership, orphaned_legs, peer_relay};
use crate::registrar::{displaced, ignored_challenge, mass_expiry, unknown_extension};
use crate::security::{bans, extension_limits, failed_logins, guests, return_routability};
use crate::signalling::leg_events;
use crate::trunk::{dns, missing_ack, registration, rejection_alarms, return_route, tls, unknown_did, unknown_source};

/// A factory for state machines. It is injected at startup, so that this crate need not be rebuilt when the state
/// machine's logic changes.
pub type NewMachine = fn(SharedState, Box<dyn WakeSink>) -> Box<dyn Machine>;

pub struct TelephonyDeps {
    pub node: NodeId,
    /// The advertised address of the node's API and cluster ports.
    pub address: IpAddr,
    pub cluster: Cluster,
    pub state: SharedState,
    /// For the private state machine that places emergency calls without quorum.
    pub new_machine: NewMachine,
    pub wakes: WakeHub,
    pub alarms: NodeAlarms,
    /// Keys and credentials.
    pub vault: Arc<Vault>,
    /// Prompts and music.
    pub audio_cache: Arc<AudioCache>,
    pub tts: Arc<TtsEngine>,
    pub sip: EndpointConfig,
    pub media: EngineConfig,
    /// SIP ports bound on every service address.
    pub ports: SipPorts,
    /// The client certificate for carriers that require mutual TLS.
    pub trunk_client_cert: tls::TrunkClientCert,
    pub disk: Arc<DiskWatch>,
    /// Name servers for resolving trunk hosts; the system's if empty.
    pub name_servers: Vec<SocketAddr>,
    /// BGP peers and the address hook.
    pub routing: RoutingConfig,
    /// The node votes, but carries no calls or recordings.
    pub witness: bool,
    /// The node's failure domain.
    pub zone: Option<String>,
    pub archive: Option<Arc<Archive>>,
}

pub struct Shared {
    pub node: NodeId,
    /// The advertised address of the node's API and cluster ports.
    pub address: IpAddr,
    pub cluster: Cluster,
    pub state: SharedState,
    pub commands: CommandClient,
    pub alarms: NodeAlarms,
    /// Keys and credentials.
    pub vault: Arc<Vault>,
    /// Prompts and music.
    pub audio_cache: Arc<AudioCache>,
    pub tts: Arc<TtsEngine>,
    pub system_prompts: SystemPrompts,
    pub engine: Engine,
    pub recorder: Recorder,
    pub recordings: Arc<Recordings>,
    pub limiter: CallLimiter,
    /// Limits new calls that are waiting for their commit.
    pub pending_calls: ArrivalLimiter,
    /// The same limit for registrations. It is separate, so that calls and registrations cannot starve each other.
    pub pending_registrations: ArrivalLimiter,
    /// Replay protection for digest authentication.
    pub verifier: Verifier,
    /// Failed logins.
    pub logins: failed_logins::SipLoginThrottle,
    /// Sources that brute-force passwords or scan for accounts.
    pub bans: bans::BanTracker,
    /// Phones that ignore digest challenges.
    pub ignored_challenges: ignored_challenge::IgnoredChallenges,
    /// Phones that use an extension that the site does not have.
    pub unknown_extensions: unknown_extension::UnknownExtensions,
    pub failing_phones: registrar::failing_phones::FailingPhones,
    /// Limits on unauthenticated calls.
    pub guests: guests::GuestLimits,
    /// The key for return routability checks of guests.
    pub routability_key: return_routability::RoutabilityKey,
    /// Answered trunk calls whose ACK never arrived.
    pub missing_acks: missing_ack::MissingAckMonitor,
    /// Network routes to carriers that are due for a check.
    pub routes: return_route::RouteMonitor,
    /// Rejected calls to and from carriers.
    pub rejections: rejection_alarms::Rejections,
    /// Inbound calls to unknown DIDs.
    pub unknown_dids: unknown_did::UnknownDids,
    /// Calls without credentials from addresses that match no trunk.
    pub unknown_sources: unknown_source::UnknownSources,
    /// Phones that have lost their registration.
    pub mass_expiry: mass_expiry::MassExpiryMonitor,
    /// Phones whose registration was displaced from another host.
    pub displaced: displaced::DisplacedRegistrations,
    pub extension_limits: extension_limits::ExtensionLimits,
    /// Each site's numbers and devices, indexed for per-call lookups.
    pub directories: DirectoryCache,
    /// Resolved addresses of trunk hosts.
    pub dns_cache: Arc<dns::DnsCache>,
    /// Data dips for flows.
    pub lookups: Arc<Lookups>,
    /// Voice bots and listen-only streams.
    streams: streams::Streams,
    pub ports: SipPorts,
    /// The client certificate for carriers that require mutual TLS.
    pub trunk_client_cert: tls::TrunkClientCert,
    pub legs: LegTable,
    /// Legs whose far ends send no audio.
    pub rtp_timeouts: rtp_timeout::RtpTimeouts,
    pub quality: quality::AudioQualityTracker,
    pub dtmf_reports: legs::dtmf_reports::DtmfReports,
    /// SIP leg events. The sender must not block, so the channel is unbounded; both the events per leg and the number
    /// of legs are bounded.
    pub leg_events: mpsc::UnboundedSender<leg_events::QueuedLegEvent>,
    /// Orphaned legs whose far end has sent a final response. Bounded by the number of rows.
    pub released: mpsc::Sender<LegId>,
    /// Orphaned legs that this node has already signalled to end, retained while their rows exist.
    pub signalled_orphans: parking_lot::Mutex<std::collections::BTreeSet<LegId>>,
    pub disk: Arc<DiskWatch>,
    /// Service addresses that this process added to the host's interfaces.
    pub interfaces: Arc<interface::Interfaces>,
    /// Host routes added for routed service addresses.
    host_routes: HostRoutes,
    fallbacks: Arc<survivability::fallback::FallbackAddresses>,
    routing: RoutingConfig,
    /// Moves addresses in the operator's network.
    pub address_hook: Arc<AddressHook>,
    /// The telephony runtime. A connection opened on another runtime would close when that one shuts down.
    pub runtime: tokio::runtime::Handle,
    /// Set when telephony stops, so that no address is bound again.
    pub stopped: std::sync::atomic::AtomicBool,
    /// The SIP endpoint; set right after it starts, before any address is bound.
    endpoint: std::sync::OnceLock<Endpoint>,
    /// Call actors; set before any address is bound.
    call_registry: std::sync::OnceLock<CallRegistry>,
    /// True for the [`survivability`] instance, which handles emergency calls without quorum. Its state and commands
    /// are not replicated.
    is_local: bool,
    /// Set on the replicated instance, before any address is bound.
    survivability: std::sync::OnceLock<Survivability>,
    /// The recordings of the cluster.
    pub catalog: Catalog,
    /// Set together with the call actors.
    actors: std::sync::OnceLock<Arc<ActorHost>>,
    register_progress: registration::RegisterProgress,
    direct_legs: trunk::direct_call::DirectLegs,
}

impl Shared {
    pub fn endpoint(&self) -> Option<&Endpoint> {
        self.endpoint.get()
    }

    pub fn actors(&self) -> Option<&Arc<ActorHost>> {
        self.actors.get()
    }

    pub fn call_registry(&self) -> Option<&CallRegistry> {
        self.call_registry.get()
    }

    /// Admits a guest call; `is_verified` if the source passed the return routability check. `None` for a source in a
    /// trusted network, where no limit applies.
    pub fn admit_guest(
        &self,
        (source, is_verified): (IpAddr, bool),
        address: IpAddr,
    ) -> Result<Option<guests::GuestPermit>, guests::GuestRejection> {
        if self.trusts(source) {
            return Ok(None);
        }
        let now = std::time::Instant::now();
        let permit = self.guests.admit((source, is_verified), address, now);
        permit.map(Some)
    }

    /// True if the source is in one of the node file's trusted networks.
    pub fn trusts(&self, source: IpAddr) -> bool {
        let endpoint = self.endpoint();
        endpoint.is_some_and(|endpoint| endpoint.trusts(source))
    }

    /// The epoch at which this node holds a service address; `None` if it does not.
    pub fn held_epoch(&self, address: IpAddr) -> Option<u32> {
        let state = self.state.read();
        let row = state.addresses.get(&address)?;
        (row.holder == Some(self.node)).then_some(row.epoch)
    }
}

#[derive(Clone)]
pub struct Telephony {
    shared: Arc<Shared>,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    #[error("the RTP engine cannot start: {0}")]
    Media(#[from] strowger_media::StartError),
    /// A recording thread could not be spawned.
    #[error("the recorder cannot start: {0}")]
    Recorder(#[from] std::io::Error),
    #[error("the call actors cannot start: {0}")]
    Actors(#[from] Box<ractor::SpawnErr>),
}

impl Telephony {
    /// Starts telephony. An address is bound only after the state says that this node is up and
    /// holds it.
    pub async fn start(deps: TelephonyDeps) -> Result<Self, StartError> {
        let port_pairs = deps.media.ports.len() / 2;
        let pairs_max = deps.media.pairs_max;
        let (engine, media_events) = Engine::start(deps.media)?;
        let catalog = Catalog::new(&deps.cluster, &deps.vault).with_archive(deps.archive.clone());
        let recordings = Recordings::new(Arc::clone(&deps.disk), deps.witness);
        let (alarms, wakes) = (&deps.alarms, &deps.wakes);
        let recorder =
            writer::start(&engine, recordings.clone(), catalog.clone(), deps.state.clone(), alarms, wakes.deletions())?;
        replication::start(catalog.clone(), recordings.clone(), deps.state.clone(), alarms, wakes.replicas());
        let (released, released_rx) = mpsc::channel(limits::PENDING_RELEASES_MAX);
        let lookups = Lookups::new(deps.cluster.clone(), deps.state.clone(), Arc::clone(&deps.vault), alarms.clone());
        let (dns_cache, interfaces, fallbacks) = (Arc::default(), Arc::default(), Arc::default());
        let address_hook =
            Arc::new(AddressHook::new(deps.routing.hook.clone(), deps.node, deps.disk.dir(), alarms.clone()));
        let build = |state: SharedState, log: SharedProposer, is_local: bool| {
            let (leg_events, leg_events_rx) = mpsc::unbounded_channel();
            let shared = Arc::new(Shared {
                node: deps.node,
                address: deps.address,
                commands: CommandClient::new(log).gated_by(state.clone()),
                cluster: deps.cluster.clone(),
                state,
                alarms: alarms.clone(),

                vault: deps.vault.clone(),
                catalog: catalog.clone(),
                audio_cache: deps.audio_cache.clone(),
                tts: deps.tts.clone(),
                system_prompts: SystemPrompts::load(),
                engine: engine.clone(),
                recorder: recorder.clone(),
                recordings: recordings.clone(),
                limiter: CallLimiter::new(strowger_actors::limits::CALLS_MAX),
                pending_calls: ArrivalLimiter::default(),
                pending_registrations: ArrivalLimiter::default(),
                verifier: Verifier::new(),
                logins: failed_logins::SipLoginThrottle::default(),
                bans: bans::BanTracker::default(),
                ignored_challenges: ignored_challenge::IgnoredChallenges::default(),
                unknown_extensions: unknown_extension::UnknownExtensions::default(),
                failing_phones: registrar::failing_phones::FailingPhones::default(),
                guests: guests::GuestLimits::new(port_pairs, pairs_max),
                routability_key: return_routability::RoutabilityKey::default(),
                missing_acks: missing_ack::MissingAckMonitor::default(),
                routes: return_route::RouteMonitor::default(),
                rejections: rejection_alarms::Rejections::default(),
                unknown_dids: unknown_did::UnknownDids::default(),
                unknown_sources: unknown_source::UnknownSources::default(),
                mass_expiry: mass_expiry::MassExpiryMonitor::default(),
                displaced: displaced::DisplacedRegistrations::default(),
                extension_limits: extension_limits::ExtensionLimits::new(port_pairs.min(pairs_max)),
                directories: DirectoryCache::default(),
                dns_cache: Arc::clone(&dns_cache),
                lookups: lookups.clone(),
                streams: streams::Streams::default(),
                ports: deps.ports,
                trunk_client_cert: deps.trunk_client_cert.clone(),
                legs: LegTable::default(),
                rtp_timeouts: rtp_timeout::RtpTimeouts::default(),
                quality: quality::AudioQualityTracker::default(),
                dtmf_reports: legs::dtmf_reports::DtmfReports::default(),
                leg_events,
                released: released.clone(),
                signalled_orphans: parking_lot::Mutex::default(),
                disk: deps.disk.clone(),
                interfaces: Arc::clone(&interfaces),
                host_routes: HostRoutes::default(),
                fallbacks: Arc::clone(&fallbacks),
                routing: deps.routing.clone(),
                address_hook: Arc::clone(&address_hook),
                runtime: tokio::runtime::Handle::current(),
                stopped: std::sync::atomic::AtomicBool::new(false),
                endpoint: std::sync::OnceLock::new(),
                call_registry: std::sync::OnceLock::new(),
                is_local,
                survivability: std::sync::OnceLock::new(),
                actors: std::sync::OnceLock::new(),
                register_progress: registration::RegisterProgress::default(),
                direct_legs: trunk::direct_call::DirectLegs::default(),
            });
            strowger_supervisor::spawn_consumer(&shared.task_name("leg-events"), &shared, leg_events_rx, legs::run);
            shared
        };
        let shared = build(deps.state, Arc::new(deps.cluster.clone()), false);
        let log = LocalLog::new(deps.node, deps.new_machine);
        let local = build(log.state.clone(), log.clone(), true);
        let endpoint = Endpoint::start(deps.sip, Arc::new(SipHandler::new(Arc::clone(&shared))));
        start_calls(&local, endpoint.clone(), log.wakes.clone()).await?;
        let _ = shared.survivability.set(Survivability::start(&shared, local, log));
        start_calls(&shared, endpoint, deps.wakes.clone()).await?;
        playback::forward_media_events(Arc::clone(&shared), media_events);
        strowger_supervisor::spawn_consumer("leg-release", &shared, released_rx, orphaned_legs::report_ended);
        membership::start(&shared, wakes, deps.witness);
        tasks::start(&shared, wakes, deps.name_servers, deps.zone);
        Ok(Self { shared })
    }

    /// The shared state, for metrics and status.
    pub fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// True if every service address assigned to this node is bound.
    pub fn is_serving(&self) -> bool {
        let Some(endpoint) = self.shared.endpoint() else {
            return false;
        };
        let bound = endpoint.bound_addresses();
        let state = self.shared.state.read();
        state
            .addresses
            .values()
            .filter(|row| row.holder == Some(self.shared.node))
            .all(|row| bound.contains(&row.address))
    }

    /// Handles a message from another node. False if it is not a telephony message.
    pub fn handle_peer_message(&self, body: &[u8]) -> bool {
        peer_relay::handle_peer_message(&self.shared, body) || actors::receive(&self.shared, body)
    }

    /// Executes an administrator's request, and returns the encoded response. It runs to its end even if the caller
    /// goes away, so that a test call is always hung up.
    pub async fn serve(&self, request: SipRequest) -> Vec<u8> {
        let shared = Arc::clone(&self.shared);
        let work = self.shared.runtime.spawn(async move {
            match request {
                SipRequest::Notify { contact, user, event } => {
                    encode(&signalling::notify::send(&shared, &contact, &user, &event).await)
                }
                SipRequest::TestTrunk { trunk, call, caller_id } => {
                    encode(&trunk::diagnosis::run(&shared, &trunk, call, caller_id).await)
                }
            }
        });
        work.await.unwrap_or_default()
    }

    /// Closes every socket.
    pub async fn stop(&self) {
        self.shared.stopped.store(true, std::sync::atomic::Ordering::SeqCst);
        let mut vacated = Vec::new();
        if let Some(endpoint) = self.shared.endpoint() {
            for address in endpoint.bound_addresses() {
                vacated.extend(endpoint.unbind(address).await);
            }
            endpoint.shutdown().await;
        }
        self.shared.engine.stop();
        self.shared.interfaces.remove_all().await;
        self.shared.host_routes.remove_all().await;
        self.shared.address_hook.stop();
        // Dropped only after the addresses are removed, so that phones that reconnect immediately are not refused.
        drop(vacated);
        failover::reset_filter::remove(&self.shared).await;
        info!("telephony has stopped");
    }
}

/// Starts the call actors for the state of `shared`.
async fn start_calls(shared: &Arc<Shared>, endpoint: Endpoint, wakes: WakeHub) -> Result<(), StartError> {
    let _ = shared.endpoint.set(endpoint);
    let context = CallContext {
        state: shared.state.clone(),
        commands: shared.commands.clone(),
        legs: Arc::new(legs::NodeLegs::new(Arc::clone(shared))),
        node: shared.node,
    };
    let call_registry = CallRegistry::start(shared.node, context).await.map_err(Box::new)?;
    let dispatcher = WakeDispatcher {
        node: shared.node,
        incarnation: shared.cluster.incarnation(),
        state: shared.state.clone(),
        call_registry: call_registry.clone(),
        limiter: shared.limiter.clone(),
    };
    let host = actors::start(shared, &wakes, call_registry.clone()).await;
    let _ = shared.actors.set(host.map_err(Box::new)?);
    let _ = shared.call_registry.set(call_registry);
    shared.spawn("stored-calls", legs::redeliver_buffered);
    strowger_supervisor::spawn(&shared.task_name("call-wakeups"), &dispatcher, move |dispatcher| {
        // A crash may have dropped a batch of wake-ups.
        dispatcher.call_registry.wake(&strowger_state::Wake::All);
        dispatcher.dispatch(wakes.clone())
    });
    strowger_supervisor::spawn(&shared.task_name("call-sweep"), &dispatcher, WakeDispatcher::sweep);
    Ok(())
}
