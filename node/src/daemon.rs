//! Node startup and shutdown order.
//!
//! Identity and keys load first, then the cluster (which binds its ports before it touches data), then telephony (which
//! binds no address until the committed state assigns it), then the HTTP API. They stop in reverse order, after
//! leadership has been transferred.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_trait::async_trait;
use rustls::client::ResolvesClientCert;
use strowger_actors::host::ActorHost;
use strowger_actors::wake::WakeHub;
use strowger_analytics::statistics::mos::MosHistogram;
use strowger_audio::speech::cache::AudioCache;
use strowger_audio::speech::tts::{self, TtsEngine};
use strowger_background::crm::{connector, segmentation, sync};
use strowger_background::notifications::{voicemail, webhooks};
use strowger_background::reporting::reports;
use strowger_cluster::identity::Keyring;
use strowger_cluster::{Cluster, ClusterConfig, FenceReason, Liveness, Role, Timing, repair};
use strowger_cti::{Feed, Handlers};
use strowger_engine::PbxMachine;
use strowger_http::api;
use strowger_media::EngineConfig;
use strowger_model::call::dtmf_report::DtmfReport;
use strowger_model::call::quality::LiveQuality;
use strowger_model::command::codec::{encode_clock_step, is_proposer_local};
use strowger_model::ids::{LegId, NodeId, RecordingId, TenantKey, TrunkName};
use strowger_model::ports::Machine;
use strowger_model::site::Site;
use strowger_platform::alarms::NodeAlarms;
use strowger_platform::blobs::{BlobSource, Blobs};
use strowger_platform::certificate::{Certificate, Certificates};
use strowger_platform::config::NodeConfig;
use strowger_platform::disk::{self, DiskWatch};
use strowger_platform::lookup::Lookups;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::runtime::{self, SideRuntime};
use strowger_platform::secrets::Vault;
use strowger_platform::{bootstrap, fd_limit, limits, logging, systemd};
use strowger_service::cluster::liveness;
use strowger_service::conversation::{presence, presence_monitor};
use strowger_service::desktop::softphone::WebPorts;
use strowger_service::pbx::provisioning;
use strowger_service::{NodeContext, NodeFacade};
use strowger_sip::endpoint::{Endpoint, EndpointConfig};
use strowger_sip::ladder::TracedMessage;
use strowger_sip::transport::{LocalCertResolver, Network, RateLimits};
use strowger_state::SharedState;
use strowger_supervisor::task;
use strowger_telephony::audio::quality;
use strowger_telephony::failover::{addresses, host_status};
use strowger_telephony::trunk::tls;
use strowger_telephony::{SipPorts, Telephony, TelephonyDeps};
use tokio::runtime::Handle;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::JoinHandle;

use crate::peer_service::PeerService;

/// Maximum wait for the cluster to stop.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// Exposes this node's telephony to the API.
struct TelephonyFacade(Telephony);

#[async_trait]
impl NodeFacade for TelephonyFacade {
    fn import_leads(&self) -> strowger_state::lead_preview::ImportLeads {
        strowger_engine::import_leads
    }

    fn explain_task(&self) -> strowger_state::outbound::ExplainTask {
        strowger_engine::explain_task
    }

    fn preview_site(&self) -> strowger_state::site_preview::PreviewSite {
        strowger_rehearsal::preview_site
    }

    fn serves_sip(&self) -> bool {
        self.0.is_serving()
    }

    fn rtp_ports_in_use(&self) -> u64 {
        u64::try_from(self.0.shared().engine.ports_in_use()).unwrap_or(u64::MAX)
    }

    fn media_load(&self) -> u64 {
        self.0.shared().engine.load_percent().into()
    }

    fn rtp_transcoded(&self) -> u64 {
        self.0.shared().engine.totals().packets_transcoded
    }

    fn rtp_in_kernel(&self) -> u64 {
        self.0.shared().engine.totals().packets_in_kernel
    }

    fn actors(&self) -> Option<&Arc<ActorHost>> {
        self.0.shared().actors()
    }

    fn call_actors(&self) -> u64 {
        let call_registry = self.0.shared().call_registry();
        let running = call_registry.map_or(0, strowger_actors::call_registry::CallRegistry::actor_count);
        let local = self.0.shared().survivability().map_or(0, |survivability| survivability.pinned_addresses().len());
        u64::try_from(running + local).unwrap_or(u64::MAX)
    }

    fn tasks(&self) -> u64 {
        let metrics = self.0.shared().runtime.metrics();
        u64::try_from(metrics.num_alive_tasks()).unwrap_or(u64::MAX)
    }

    fn sip_messages(&self) -> (u64, u64) {
        let stats = self.0.shared().endpoint().map(Endpoint::stats);
        stats.map_or((0, 0), |stats| (stats.received_total(), stats.sent_total()))
    }

    fn sip_trace(&self, threads: &[String]) -> Vec<TracedMessage> {
        let endpoint = self.0.shared().endpoint();
        endpoint.map_or_else(Vec::new, |endpoint| endpoint.traced_messages(threads))
    }

    async fn serve_sip_request(&self, request: strowger_platform::peer_rpc::SipRequest) -> Vec<u8> {
        self.0.serve(request).await
    }

    fn sip_trace_bytes(&self) -> u64 {
        let bytes = self.0.shared().endpoint().map(Endpoint::trace_bytes);
        bytes.map_or(0, |bytes| u64::try_from(bytes).unwrap_or(u64::MAX))
    }

    fn purge_sip_traces(&self, predicate: &dyn Fn(&str) -> bool) {
        if let Some(endpoint) = self.0.shared().endpoint() {
            endpoint.erase_traces(predicate);
        }
    }

    fn dropped(&self) -> Vec<(&'static str, &'static str, u64)> {
        let mut dropped = Vec::new();
        if let Some(stats) = self.0.shared().endpoint().map(Endpoint::stats) {
            let reasons = strowger_sip::stats::DropReason::ALL.iter();
            dropped.extend(reasons.map(|reason| ("sip", reason.as_str(), stats.dropped_total(*reason))));
        }
        let events_dropped = &self.0.shared().legs.events_dropped;
        dropped.push(("sip", "report_backlog", events_dropped.load(Ordering::Relaxed)));
        let rtp = self.0.shared().engine.totals();
        dropped.extend([
            ("rtp", "foreign_source", rtp.foreign_dropped),
            ("rtp", "malformed", rtp.malformed_dropped),
            ("rtp", "payload_type", rtp.payload_dropped),
            ("rtp", "stale", rtp.stale_dropped),
            ("rtp", "wrong_key", rtp.forged_dropped),
            ("rtp", "repeated", rtp.replay_dropped),
            ("rtp", "send_failed", rtp.send_failed),
            ("rtp", "recording_backlog", self.0.shared().recorder.dropped()),
        ]);
        dropped
    }

    fn data_dir(&self) -> Option<PathBuf> {
        std::path::absolute(self.0.shared().disk.dir()).ok()
    }

    fn has_disk_space(&self) -> bool {
        self.0.shared().has_disk_space()
    }

    fn tts(&self) -> Arc<TtsEngine> {
        Arc::clone(&self.0.shared().tts)
    }

    async fn wait_networks_reported(&self) {
        host_status::wait_reported(self.0.shared()).await;
    }

    async fn find_address_conflict(&self, addresses: Vec<IpAddr>) -> Option<(IpAddr, [u8; 6])> {
        let shared = Arc::clone(self.0.shared());
        let runtime = shared.runtime.clone();
        // Run on the telephony runtime, since calls share the kernel socket that this may open.
        let probe = async move { addresses::find_conflict(&shared, &addresses).await };
        runtime.spawn(probe).await.ok().flatten()
    }

    fn resolved_addresses(&self, uri: &str) -> Vec<String> {
        let families = self.0.shared().families();
        self.0.shared().dns_cache.display_addresses(uri, families)
    }

    fn unreachable_trunks(&self, site: &Site) -> BTreeMap<TrunkName, String> {
        self.0.shared().unreachable_trunks(site)
    }

    fn registered_address(&self, trunk: &TenantKey<TrunkName>) -> Option<IpAddr> {
        self.0.shared().registered_address(trunk)
    }

    fn port_forwards(&self, site: &Site) -> Vec<String> {
        self.0.shared().describe_port_forwards(site)
    }

    fn rejected_guest_calls(&self) -> Vec<(&'static str, u64)> {
        self.0.shared().guests.rejection_counts()
    }

    fn logins_failed(&self) -> u64 {
        self.0.shared().logins.failed_total()
    }

    fn banned_sources(&self) -> u64 {
        let banned = self.0.shared().state.read().banned_sources();
        u64::try_from(banned).unwrap_or(u64::MAX)
    }

    fn live_quality(&self) -> HashMap<LegId, LiveQuality> {
        quality::live_qualities(self.0.shared())
    }

    fn dtmf_reports(&self) -> Option<tokio::sync::broadcast::Receiver<DtmfReport>> {
        Some(self.0.shared().dtmf_reports.0.subscribe())
    }

    fn mos_counts(&self) -> Vec<(&'static str, MosHistogram)> {
        self.0.shared().quality.scores().to_vec()
    }

    fn one_way_calls(&self) -> u64 {
        self.0.shared().quality.one_way_calls()
    }

    fn is_audio_lost(&self, id: RecordingId) -> bool {
        self.0.shared().recordings.is_lost(id)
    }

    fn lost_audio(&self) -> (u64, BTreeSet<RecordingId>) {
        let (calls, messages) = self.0.shared().recordings.lost();
        (u64::try_from(calls).unwrap_or(u64::MAX), messages)
    }

    fn lookups(&self) -> Option<Arc<Lookups>> {
        Some(Arc::clone(&self.0.shared().lookups))
    }
}

struct Node {
    cluster: Cluster,
    telephony: Telephony,
    context: Arc<NodeContext>,
    api: JoinHandle<()>,
    /// Runs the API and the background jobs.
    background: SideRuntime,
}

/// Runs a node until SIGTERM or SIGINT. Prints `ready node=…` to stdout once it is ready. A second signal exits
/// immediately.
///
/// # Errors
/// An [`OperatorError`] if a component fails to start, or the node is fenced.
pub fn run(config: NodeConfig) -> Result<(), OperatorError> {
    let (file, data) = (config.file.clone(), config.data.clone());
    strowger_platform::http_client::proxy::install(config.proxy.clone());
    runtime::run(run_until_shutdown(config)).map_err(|error| error.with_node_paths(&file, &data))
}

async fn run_until_shutdown(config: NodeConfig) -> Result<(), OperatorError> {
    let mut signals = Signals::listen()?;
    fd_limit::raise_limit()?;
    let hangups = signal(SignalKind::hangup()).map_err(start_error)?;
    strowger_supervisor::spawn_consumer("log-rotation", &(), hangups, |(), mut hangups| async move {
        while hangups.recv().await.is_some() {
            systemd::reload(logging::reopen);
        }
    });
    tokio::select! {
        () = disk::wait_until_writable(&config.data) => {}
        () = signals.recv() => return Ok(()),
    }
    let node = tokio::select! {
        started = Node::start(&config) => started?,
        () = signals.recv() => return Ok(()),
    };
    let serving = async {
        node.announce_ready(&config).await;
        node.run_status_loop(&config).await;
    };
    let fenced = tokio::select! {
        () = serving => None,
        () = signals.recv() => None,
        reason = node.wait_fenced(&config) => Some(reason),
    };
    tracing::info!("shutting down");
    systemd::notify_stopping();
    tokio::select! {
        () = node.shutdown() => {}
        () = signals.recv() => tracing::warn!("shutdown forced"),
    }
    fenced.map(start_error).map_or(Ok(()), Err)
}

fn start_error(error: impl std::fmt::Display) -> OperatorError {
    OperatorError::from_error(code::START, &error, "check the log")
}

impl Node {
    async fn start(config: &NodeConfig) -> Result<Self, OperatorError> {
        let (_, vault) = bootstrap::load(config)?;
        let vault = Arc::new(vault);
        let state = SharedState::checked();
        let wakes = WakeHub::default();
        let machine = PbxMachine::new(state.clone(), Box::new(wakes.clone()));
        let (feed, cluster_wakes) = (Arc::new(Feed::default()), wakes.cluster());
        let machine = machine.with_observer(feed.clone());
        #[cfg(debug_assertions)]
        let machine = strowger_engine::failpoint::from_environment(machine);
        let cluster = open_cluster(config, machine.for_node(NodeId(config.id))).await?;
        strowger_platform::clock::follow(&cluster);
        vault.follow(cluster.keyring());
        let parts = (vault, state, wakes.clone());
        let started = Self::start_services(config, cluster.clone(), parts).await;
        if let Ok(node) = &started {
            let handlers = Handlers {
                command: api::in_process::command,
                start_temporary_assignment: api::in_process::start_temporary_assignment,
                end_temporary_assignment: api::in_process::end_temporary_assignment,
            };
            let _guard = node.background.handle().enter();
            strowger_cti::start(&node.context, &config.listen, feed, &cluster_wakes, handlers);
            let (recordings, data) = (Arc::clone(&node.telephony.shared().recordings), config.data.clone());
            node.context.spawn_job("attachment-sync", move |context| {
                strowger_service::conversation::attachment_sync::run(context, wakes.attachments())
            });
            node.context.spawn_job("scrub", move |context| {
                strowger_service::cluster::scrub::run(context, Arc::clone(&recordings), data.clone())
            });
        }
        if started.is_err() {
            // The store must be closed before the process exits.
            close_cluster(cluster).await;
        }
        started
    }

    /// Starts the remaining components on top of a running cluster.
    async fn start_services(
        config: &NodeConfig,
        cluster: Cluster,
        (vault, state, wakes): (Arc<Vault>, SharedState, WakeHub),
    ) -> Result<Self, OperatorError> {
        if let Some(index) = state.read().diverged_at(NodeId(config.id)) {
            return Err(start_error(FenceReason::Diverged { index }));
        }
        strowger_tools::demo::update_pid_file(&config.file);
        let blobs = Blobs::new(&config.data);
        let sip_cert = sip_certificate(config, cluster.keyring().clone(), state.clone())?;
        let certificates = Certificates {
            https: https_certificate(config, cluster.keyring().clone())?,
            sip: Some(Arc::clone(&sip_cert)),
        };
        let peers = PeerService::new(&cluster, Arc::clone(&blobs), certificates.clone());
        peers.set_shared_settings(config.shared_settings());
        cluster.set_handler(Arc::clone(&peers) as Arc<dyn strowger_cluster::PeerHandler>);
        let audio_cache = Arc::new(AudioCache::new(Arc::clone(&blobs) as Arc<dyn BlobSource>));
        let tts = TtsEngine::new(&config.tts_command, Arc::clone(&audio_cache), cluster.clone());
        peers.set_tts(Arc::clone(&tts));
        let alarms = NodeAlarms::default();
        let check_deps = (Arc::clone(&tts), state.clone(), alarms.clone());
        strowger_supervisor::spawn("tts-check", &check_deps, |(tts, state, alarms)| {
            tts::check::run(tts, state, alarms)
        });
        let lookup_wakes = wakes.clone();
        let archive = config.archive.clone().map(Arc::new);
        let telephony = Telephony::start(TelephonyDeps {
            new_machine: |state, wakes| Box::new(strowger_engine::PbxMachine::new(state, wakes)),
            node: NodeId(config.id),
            address: config.listen.address,
            cluster: cluster.clone(),
            state: state.clone(),
            wakes,
            alarms: alarms.clone(),
            vault: Arc::clone(&vault),
            audio_cache,
            tts,
            sip: EndpointConfig {
                certificate: Some(Arc::clone(&sip_cert) as LocalCertResolver),
                ..sip_config(config, vault.sip_key())
            },
            media: EngineConfig {
                workers: runtime::media_threads(),
                ports: config.listen.rtp.clone(),
                pairs_max: fd_limit::fd_budget().rtp_pairs,
                kernel_relay: config.listen.rtp_in_kernel.then_some(config.listen.address),
                ..EngineConfig::default()
            },
            ports: SipPorts {
                udp: config.listen.sip_udp,
                tcp: config.listen.sip_tcp,
                tls: config.listen.sip_tls,
                ws: config.listen.ws,
                wss: config.listen.wss,
                ws_open: config.listen.ws_open,
            },
            trunk_client_cert: Some(Arc::clone(&sip_cert) as Arc<dyn ResolvesClientCert>),
            disk: Arc::new(DiskWatch::new(&config.data)),
            name_servers: config.name_servers.clone(),
            routing: config.routing.clone(),
            witness: config.witness,
            zone: config.zone.clone(),
            archive: archive.clone(),
        })
        .await
        .map_err(start_error)?;
        peers.set_recordings(Arc::clone(&telephony.shared().recordings));
        peers.set_telephony(telephony.clone());
        if let Some(host) = telephony.shared().actors() {
            peers.set_actors(Arc::clone(host));
        }
        let facade = Arc::new(TelephonyFacade(telephony.clone()));
        let context =
            NodeContext::new(cluster.clone(), state.clone(), vault, Arc::clone(&blobs), facade, alarms, certificates);
        let (receiver, service) = (telephony.clone(), Arc::clone(&context));
        peers.set_message_handler(Arc::new(move |body| {
            receiver.handle_peer_message(body) || presence::receive(&service, body)
        }));
        peers.set_analytics(Arc::clone(&context.analytics));
        context.shared_settings.get_or_init(|| config.shared_settings());
        if let Some(access) = config.admin.clone() {
            context.admin_access.get_or_init(|| access);
        }
        if let Some(oidc) = config.oidc.clone() {
            context.logins.provider.get_or_init(|| strowger_service::security::login::oidc::Provider::new(oidc));
        }
        if let Some(archive) = archive {
            context.archive.get_or_init(|| archive);
        }
        let screen_pop = connector::screen_pop::ScreenPopLookup {
            node: NodeId(config.id),
            state: context.state.clone(),
            commands: context.commands.clone(),
            lookups: Arc::clone(&telephony.shared().lookups),
        };
        let hub = lookup_wakes.clone();
        context.spawn("conversation-push", move |context| context.conversations.clone().dispatch(hub.conversations()));
        context.spawn("chat-presence", presence::run);
        context.spawn("chat-presence-monitor", presence_monitor::run);
        strowger_supervisor::spawn("crm-lookup", &screen_pop, move |screen_pop| {
            connector::screen_pop::run(screen_pop, lookup_wakes.clone())
        });
        fd_limit::alarm_if_low(&context.alarms);
        context.spawn("sip-certificate", move |context| Arc::clone(&sip_cert).run_renewal(context.alarms.clone()));
        context.provisioning.set_ports(strowger_site::phones::Ports {
            files: config.listen.provisioning,
            sip: config.listen.sip_udp,
            tls: config.listen.sip_tls,
        });
        context.softphones.set_ports(WebPorts { ws: config.listen.ws, wss: config.listen.wss });
        context.spawn("cluster-ca", strowger_service::cluster::ca::run);
        context.spawn("prompt-repair", move |context| {
            Arc::clone(&blobs).repair(context.cluster.clone(), state.clone(), context.stop.clone())
        });
        context.spawn("heartbeat", liveness::run);
        let background = SideRuntime::strict("office")?;
        peers.set_background(background.handle().clone());
        let api = start_api_and_jobs(&context, config, background.handle()).await?;
        Ok(Self { cluster, telephony, context, api, background })
    }

    /// Waits until the node is ready, then reports it on stdout and to systemd.
    async fn announce_ready(&self, config: &NodeConfig) {
        let mut is_notified = false;
        while !self.report_status() {
            // A host problem can only be fixed by an operator, so report readiness to systemd instead of blocking the
            // service start.
            if !is_notified && self.context.has_host_problem() {
                systemd::notify_ready();
                is_notified = true;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let sip: Vec<String> = {
            let state = self.context.state.read();
            let rows = state.addresses.values();
            rows.filter(|row| row.holder == Some(NodeId(config.id)))
                .map(|row| SocketAddr::new(row.address, config.listen.sip_udp).to_string())
                .collect()
        };
        let (id, api) = (config.id, api_url(config, config.listen.address));
        let incarnation = self.cluster.incarnation();
        tracing::info!(node = id, incarnation, version = crate::VERSION, "ready");
        // Stdout may be closed under a service manager. Ignore errors, since the log has the same line.
        let line = format!("ready node={id} api={api} sip={}\n", sip.join(","));
        let _ = std::io::Write::write_all(&mut std::io::stdout(), line.as_bytes());
        let _ = std::io::Write::flush(&mut std::io::stdout());
        systemd::notify_ready();
    }

    /// Reports readiness, or the reasons for unreadiness, to the service manager. Returns whether the node is ready.
    fn report_status(&self) -> bool {
        let reasons = self.context.unready_reasons();
        if reasons.is_empty() {
            systemd::notify_status("serving");
            return true;
        }
        systemd::notify_status(&format!("not ready: {}", reasons.join(", ")));
        false
    }

    /// The API URLs of all nodes for the local CLI, this node first.
    fn urls(&self, config: &NodeConfig) -> Vec<String> {
        let state = self.context.state.read();
        let others = state.nodes.values().filter(|node| node.id.0 != config.id);
        let others = others.map(|node| node.address);
        let all = std::iter::once(Ipv4Addr::LOCALHOST.into()).chain(others);
        all.map(|address| api_url(config, address)).collect()
    }

    /// Periodically refreshes the service manager status and the node URL file. Never returns.
    async fn run_status_loop(&self, config: &NodeConfig) {
        let mut written = Vec::new();
        loop {
            let urls = self.urls(config);
            if urls != written {
                written.clone_from(&urls);
                let data = config.data.clone();
                // Not awaited, since the disk may hang. If the write fails because the disk is full, the CLI discovers
                // the other nodes itself.
                task::spawn_blocking(move || bootstrap::write_nodes(&data, &urls));
            }
            tokio::time::sleep(limits::STATUS_INTERVAL).await;
            self.report_status();
        }
    }

    /// Whether the process can exit after a disk failure without losing calls. That is the case if the calls can fail
    /// over to other nodes, if there are none, or if the disk is writable again so that this node can resume them after
    /// a restart. Until then, the process keeps their media flowing.
    fn can_exit_after_disk_failure(&self, config: &NodeConfig) -> bool {
        let can_fail_over = {
            let state = self.context.state.read();
            let others = state.nodes.values();
            let mut others = others.filter(|node| node.is_serving() && node.id.0 != config.id);
            state.has_disk_quorum() && others.next().is_some()
        };
        can_fail_over
            || TelephonyFacade(self.telephony.clone()).call_actors() == 0
            || disk::check_writable(&config.data).is_ok()
    }

    /// Waits until this node is fenced and should exit.
    ///
    /// If it was removed from the cluster or its state diverged, it will never serve again; exiting alerts the operator
    /// and triggers immediate failover. After a disk failure it exits once that is safe for its calls, and may be
    /// restarted. A node with a corrupt store keeps running and answers 503 until `strowgerd repair` needs its data
    /// directory.
    async fn wait_fenced(&self, config: &NodeConfig) -> FenceReason {
        let mut events = self.cluster.events();
        loop {
            match self.cluster.fence_reason() {
                // Fencing emits an event. A lagged receiver also returns immediately, so the reason is rechecked either
                // way.
                None => drop(events.recv().await),
                Some(reason @ FenceReason::Disk(_)) if self.can_exit_after_disk_failure(config) => return reason,
                Some(
                    reason @ (FenceReason::Removed
                    | FenceReason::Diverged { .. }
                    | FenceReason::DataLost { .. }
                    | FenceReason::Incompatible { .. }
                    | FenceReason::TooOld(_)),
                ) => return reason,
                Some(reason) if repair::staging_dir(&config.data).exists() => return reason,
                Some(_) => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        }
    }

    /// Stops the node, and only then waits for the address hook, which must not delay the failover.
    async fn shutdown(self) {
        let hook = Arc::clone(&self.telephony.shared().address_hook);
        let stopped = tokio::time::timeout(limits::DRAIN_TIMEOUT, self.stop()).await;
        hook.shutdown().await;
        match stopped {
            Ok(()) => tracing::info!("shutdown complete"),
            Err(_) => tracing::warn!("shutdown timed out"),
        }
    }

    /// Transfers leadership, then stops the components in reverse start order.
    async fn stop(self) {
        self.context.shutting_down.store(true, Ordering::Relaxed);
        self.cluster.begin_shutdown();
        let local = self.cluster.node();
        if self.cluster.leader() == Some(local) {
            let successor = self.cluster.members().into_iter().find(|member| {
                let alive = matches!(member.liveness, Liveness::Alive { .. });
                member.node != local && member.role == Role::Voter && alive
            });
            if let Some(successor) = successor {
                let transfer = self.cluster.transfer_leader(successor.node);
                let _ = tokio::time::timeout(Duration::from_secs(1), transfer).await;
            }
        }
        self.telephony.stop().await;
        self.context.stop.cancel();
        let _ = tokio::time::timeout(Duration::from_secs(1), self.api).await;
        drop((self.telephony, self.context));
        close_cluster(self.cluster).await;
        drop(self.background);
    }
}

/// Starts the API, phone provisioning and the background jobs. All run on `runtime`, so that a long listing or a large
/// export cannot stall calls.
async fn start_api_and_jobs(
    context: &Arc<NodeContext>,
    config: &NodeConfig,
    runtime: &Handle,
) -> Result<JoinHandle<()>, OperatorError> {
    let (api_context, address) = (Arc::clone(context), api_address(config));
    let handle = runtime.spawn(async move { api::serve(&api_context, address).await });
    let api = handle
        .await
        .map_err(start_error)?
        .map_err(|error| OperatorError::from_error(code::BIND, &error, "free the port, or correct [listen] api"))?;
    let _guard = runtime.enter();
    start_jobs(context, config);
    Ok(api)
}

/// Starts the background jobs on the current runtime.
fn start_jobs(context: &Arc<NodeContext>, config: &NodeConfig) {
    let (address, data) = (config.listen.address, config.data.clone());
    context.spawn_job("provisioning", move |context| provisioning::serve(context, address));
    start_reporting_feed(context, config);
    context.spawn_job("shifts", strowger_background::shifts::run);
    context.spawn_job("summaries", strowger_background::summaries::run);
    context.spawn_job("transcription", strowger_background::transcription::run);
    if let Some(settings) = config.backup.clone() {
        context.spawn_job("continuous-backup", move |context| {
            strowger_tools::backup::continuous::run(context, settings.clone())
        });
    }
    context.spawn_job("archiver", move |context| strowger_tools::backup::archiver::run(context, data.clone()));
    let smtp = config.mail.clone();
    context.spawn_job("fax-mail", move |context| strowger_background::notifications::fax::run(context, smtp.clone()));
    let smtp = config.mail.clone();
    context.spawn_job("voicemail-mail", move |context| voicemail::run(context, smtp.clone()));
    let smtp = config.mail.clone();
    // Not `spawn_job`, because it must keep running to report that this node is fenced.
    context.spawn("alarm-mail", move |context| strowger_background::notifications::alarms::run(context, smtp.clone()));
    let smtp = config.mail.clone();
    context.spawn_job("reports", move |context| reports::run(context, smtp.clone()));
    let smtp = config.mail.clone();
    context.spawn_job("targets", move |context| strowger_background::reporting::targets::run(context, smtp.clone()));
    strowger_background::channels::install(context);
    context.spawn_job("crm-sync", sync::run);
    context.spawn_job("segmentation", segmentation::run);
    context.spawn_job("campaigns", strowger_background::outbound::run);
    context.spawn_job("number-audit", strowger_background::outbound::number_audit::run);
    context.spawn_job("erasure-search", strowger_background::gdpr::erasure::run);
    context.spawn_job("erasure-wipe", strowger_background::gdpr::disk_purge::run);
    context.spawn_job("webhooks", webhooks::run);
    context.spawn_job("crm-writes", connector::write_back::run);
    context.spawn_job("case-actions", strowger_background::crm::case_actions::run);
}

fn start_reporting_feed(context: &Arc<NodeContext>, config: &NodeConfig) {
    context.spawn_job("reporting-feed", |context| Arc::clone(&context.analytics).run_sqlite(context.alarms.clone()));
    context.spawn_job("reporting-maintenance", |context| Arc::clone(&context.analytics).run_maintenance());
    if let Some(postgres) = config.postgres.clone() {
        context.analytics.configure_postgres(postgres, context.stop.clone());
        context.spawn_job("reporting-postgres", |context| {
            Arc::clone(&context.analytics).run_postgres(context.alarms.clone())
        });
    }
}

/// The HTTPS certificate; `None` on loopback, where the API uses plain HTTP.
fn https_certificate(config: &NodeConfig, keyring: Keyring) -> Result<Option<Arc<Certificate>>, OperatorError> {
    let address = config.listen.address;
    if address.is_loopback() {
        return Ok(None);
    }
    let certificate = Certificate::for_https(keyring, &[address, Ipv4Addr::LOCALHOST.into()]);
    certificate.map(Some).map_err(start_error)
}

/// The certificate for SIP over TLS, covering every name that phones use to reach the PBX.
fn sip_certificate(
    config: &NodeConfig,
    keyring: Keyring,
    state: SharedState,
) -> Result<Arc<Certificate>, OperatorError> {
    let names = move || tls::certificate_names(&state.read());
    let certificate = Certificate::for_sip(keyring, names, config.tls.clone());
    certificate.map_err(start_error)
}

/// Closes the cluster and the store on a blocking thread. The log is synced once the cluster has stopped; anything that
/// still uses the store after that exits with the process.
async fn close_cluster(cluster: Cluster) {
    let handle = task::spawn_blocking(move || cluster.close());
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, handle).await;
}

/// The cluster settings from a node file, with this binary's build information.
pub fn cluster_config(config: &NodeConfig) -> ClusterConfig {
    let mut settings = ClusterConfig::new(&config.data, bootstrap::cluster_address(config));
    settings.build.version = crate::VERSION.to_owned();
    settings.build.fingerprint = crate::FINGERPRINT.map(str::to_owned);
    settings.moved.clone_from(&config.moved);
    // Timers run late when several nodes share a few CPUs, as in the demo.
    if std::thread::available_parallelism().is_ok_and(|processors| processors.get() < 4) {
        settings.timing = Timing::STARVED;
    }
    // Leases are only safe if all nodes use the same timing, so this is not an operator setting.
    if cfg!(debug_assertions) && std::env::var_os("STROWGER_STRETCH_LEASES").is_some() {
        settings.timing = Timing::RELAXED;
        strowger_cluster::ticker::slow_down();
    }
    let files = fd_limit::fd_budget().store_files;
    settings.store_files_max = i32::try_from(files).unwrap_or(i32::MAX);
    settings.is_proposer_local = is_proposer_local;
    settings.encode_step = encode_clock_step;
    settings.journal_tables = strowger_analytics::journal_tables();
    settings
}

/// Opens the cluster and the store on a blocking thread.
async fn open_cluster(config: &NodeConfig, machine: impl Machine) -> Result<Cluster, OperatorError> {
    let settings = cluster_config(config);
    let task = task::spawn_blocking(move || Cluster::open(settings, machine));
    let opened = task.await.map_err(start_error)?;
    if let Err(error) = &opened {
        repair::report_failed_start(&cluster_config(config), error).await;
    }
    opened.map_err(|error| {
        let next = "run `strowger explain` with this code";
        OperatorError::from_error(code::START, &error, next).at(config.file.display().to_string())
    })
}

fn sip_config(config: &NodeConfig, token_key: [u8; 32]) -> EndpointConfig {
    let networks = config.limits.trusted_sources.iter();
    EndpointConfig {
        rate: RateLimits {
            per_source_rps: config.limits.per_source_rps,
            trusted: networks.map(|net| Network::new(net.addr(), net.prefix_len())).collect(),
        },
        product: format!("Strowger/{}", strowger_platform::VERSION),
        connections_max: fd_limit::fd_budget().sip,
        defer_bye_response: true,
        hep: config.log.hep.clone().map(|address| strowger_sip::trace::HepCollector {
            address,
            agent_id: u32::try_from(config.id).unwrap_or(u32::MAX),
        }),
        ladder_bytes: match config.log.ladder {
            true => strowger_sip::limits::LADDER_BYTES,
            false => 0,
        },
        ..EndpointConfig::new(token_key)
    }
}

fn api_url(config: &NodeConfig, address: IpAddr) -> String {
    let scheme = if address.is_loopback() { "http" } else { "https" };
    format!("{scheme}://{}", SocketAddr::new(address, config.listen.api))
}

fn api_address(config: &NodeConfig) -> SocketAddr {
    SocketAddr::new(config.listen.address, config.listen.api)
}

/// The shutdown signals, SIGTERM and SIGINT.
struct Signals {
    terminate: Signal,
    interrupt: Signal,
}

impl Signals {
    fn listen() -> Result<Self, OperatorError> {
        let listen = |kind| signal(kind).map_err(start_error);
        Ok(Self { terminate: listen(SignalKind::terminate())?, interrupt: listen(SignalKind::interrupt())? })
    }

    /// Waits for the next signal.
    async fn recv(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
