//! Outbound registration with a carrier: the SIP side of the trunk actor.
//!
//! The state assigns a service address to each registering trunk, and its holder registers that address. After a
//! failover the new holder continues immediately with the same Contact and Call-ID and a higher CSeq, so the carrier
//! sees a single contact throughout. Results are proposed when they change.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use futures_util::FutureExt;
use parking_lot::Mutex;
use strowger_actors::trunk::Registration;
use strowger_actors::wake::WakeHub;
use strowger_model::command::{Command, RegistrarReport};
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_platform::operator_error::printable;
use strowger_sip::credentials::Credentials;
use strowger_sip::message::{HeaderName, Request, Response, Scheme, Uri};
use strowger_sip::registrant::{self, Registrant, RegistrationState};
use strowger_sip::transport::{Flow, Protocol, PublicAddress, connection_error};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;
use tracing::{debug, info, warn};

use super::{carrier, routing};
use crate::Shared;
use crate::legs::flows_to;
use crate::network::nat;

/// The delay before a failed proposal is repeated.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The poll interval while an address is being bound or resolved.
const BIND_POLL: Duration = Duration::from_millis(20);
/// Poll interval for regaining the lease. A leader failure suspends it briefly, just when registrations are due.
const LEASE_POLL: Duration = Duration::from_millis(100);
/// Response timeout for a REGISTER, which is retransmitted four times within it.
const TIMEOUT: Duration = Duration::from_secs(8);
/// The shorter timeout if the registrar has another address.
const TIMEOUT_WITH_FALLBACK: Duration = Duration::from_secs(4);
/// How long to wait for a host name to resolve.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The start of 2026 in seconds since 1970. CSeq values count from here.
const CSEQ_BASE_TIME_S: u64 = 1_767_225_600;
/// The CSeq jump when an address changes holder: more than a node sends in a second.
const CSEQ_PER_EPOCH: u64 = 16;

/// The progress of each trunk's registration. It outlives the actor, so that a restart within a second does not repeat a
/// CSeq.
#[derive(Default)]
pub(crate) struct RegisterProgress(Mutex<BTreeMap<TenantKey<TrunkName>, Arc<Progress>>>);

#[derive(Default)]
pub(super) struct Progress {
    cseq: AtomicU32,
    /// Requests an immediate REGISTER.
    pub(super) probe: Notify,
    /// The number of such requests whose result has been committed, and the last result.
    pub(super) probed: Mutex<(u32, RegistrationState)>,
}

impl RegisterProgress {
    pub(super) fn of(&self, trunk: &TenantKey<TrunkName>) -> Arc<Progress> {
        Arc::clone(self.0.lock().entry(trunk.clone()).or_default())
    }
}

/// The inputs of a registration that only this node can resolve. A change restarts it.
#[derive(Clone, PartialEq, Eq)]
struct Settings {
    /// `None` if the cluster does not have the password.
    password: Option<String>,
    protocol: Protocol,
    proxy: Option<Uri>,
    /// An external registrar gets this address as our contact.
    public: Option<PublicAddress>,
    /// On a site with several networks, the local addresses used towards the registrar. They change with the site and
    /// with DNS.
    sources: BTreeSet<IpAddr>,
}

/// Maintains a registration; after `unregister`, removes it and returns.
pub(crate) async fn run(shared: &Arc<Shared>, wakes: &WakeHub, plan: Registration, unregister: CancellationToken) {
    let server = shared.state.read().trunks.get(&plan.trunk).and_then(|row| row.registration.as_ref()?.server);
    let progress = shared.register_progress.of(&plan.trunk);
    let client = RegistrationClient {
        shared: Arc::clone(shared),
        registrar: plan.account.registrar.as_deref().and_then(Uri::parse),
        plan,
        last_flows: Mutex::default(),
        tried: Mutex::default(),
        server: Mutex::new(server),
        progress,
    };
    while !unregister.is_cancelled() {
        let Some(settings) = client.settings() else {
            tokio::time::sleep(if shared.is_local { RETRY_DELAY } else { BIND_POLL }).await;
            continue;
        };
        let registering = async {
            client.register(&settings, &unregister).await;
            unregister.cancelled().await;
        };
        tokio::select! {
            () = registering => {}
            () = client.settings_changed(wakes, &settings) => {}
        }
    }
}

struct RegistrationClient {
    shared: Arc<Shared>,
    plan: Registration,
    registrar: Option<Uri>,
    /// The registrar's last known flows, kept because a host that was removed from the site is no longer resolved.
    last_flows: Mutex<Vec<Flow>>,
    /// The addresses that have failed for the current request.
    tried: Mutex<Vec<SocketAddr>>,
    /// The server that last accepted our registration, on this node or the previous holder.
    server: Mutex<Option<SocketAddr>>,
    progress: Arc<Progress>,
}

impl RegistrationClient {
    /// The current settings. `None` while the address is not bound yet, or if this node has no quorum and expects no
    /// emergency callback.
    fn settings(&self) -> Option<Settings> {
        let (shared, (tenant, trunk)) = (&self.shared, &self.plan.trunk);
        let bound = shared.endpoint()?.bound_addresses();
        let proxy = routing::outbound_proxy_of(shared, &self.plan.trunk);
        let hop = proxy.as_ref().or(self.registrar.as_ref());
        let hop = hop.filter(|_| shared.state.read().has_several_networks());
        let origin = (self.plan.address, Some(&self.plan.trunk));
        let flows = hop.into_iter().flat_map(|hop| flows_to(shared, hop, origin, 0));
        let sources: BTreeSet<IpAddr> = flows.map(|flow| flow.local.ip()).collect();
        let is_bound = sources.iter().chain([&self.plan.address]).all(|address| bound.contains(address));
        (is_bound && (!shared.is_local || shared.can_register())).then(|| Settings {
            password: shared.vault.account_password(&*shared.cluster.rows(), tenant, trunk),
            protocol: proxy
                .as_ref()
                .or(self.registrar.as_ref())
                .map_or(Protocol::Udp, |hop| shared.dns_cache.protocol(hop)),
            proxy,
            sources,
            public: nat::public_address(&shared.state.read(), shared.ports),
        })
    }

    async fn settings_changed(&self, wakes: &WakeHub, current: &Settings) {
        let (mut site, mut cluster, mut dns) =
            (wakes.site(), wakes.cluster(), self.shared.dns_cache.changed.subscribe());
        // A removed account loses its password, but still has to unregister with it.
        while self.settings().as_ref() == Some(current) || self.plan.is_obsolete(&self.shared.state.read()) {
            tokio::select! {
                _ = site.changed() => {}
                _ = cluster.changed() => {}
                _ = dns.changed() => {}
                () = tokio::time::sleep(RETRY_DELAY), if self.shared.is_local => {}
            }
        }
    }

    /// Registers until the task is aborted, or until the contact is removed after `unregister`.
    async fn register(&self, settings: &Settings, unregister: &CancellationToken) {
        let Some(registrar) = self.registrar.clone() else {
            return;
        };
        let Some(password) = settings.password.clone() else {
            return self.report_missing_password().await;
        };
        self.last_flows.lock().clear();
        self.tried.lock().clear();
        let contact = self.contact(settings, &registrar).await;
        let mut registrant = self.registrant(password, registrar.clone(), contact);
        let (mut is_committed, mut is_unregistering, mut is_probing) = (true, false, false);
        let mut closed = std::future::pending::<()>().boxed();
        let mut dns = self.shared.dns_cache.changed.subscribe();
        while let Some(due) = registrant.due() {
            let due = if is_committed { due } else { due.min(Instant::now() + RETRY_DELAY) };
            tokio::select! {
                () = tokio::time::sleep_until(due.into()) => {}
                () = &mut closed => {
                    closed = std::future::pending().boxed();
                    registrant.on_flow_lost(Instant::now());
                }
                _ = dns.changed() => {
                    if self.has_server_left_dns(settings.proxy.as_ref().unwrap_or(&registrar)) {
                        registrant.refresh(Instant::now());
                    }
                }
                () = self.progress.probe.notified() => {
                    is_probing = true;
                    registrant.register_now(Instant::now());
                }
                () = unregister.cancelled(), if !is_unregistering => {
                    is_unregistering = true;
                    registrant.unregister(Instant::now());
                }
            }
            if !self.shared.can_register() {
                // Nothing would be sent, so a timeout would prove nothing.
                tokio::time::sleep(LEASE_POLL).await;
                continue;
            }
            // The registrar's name may have only just resolved, or moved to another network.
            registrant.set_contact(self.contact(settings, &registrar).await);
            if let Some(request) = registrant.next_request(Instant::now(), self.next_cseq()) {
                let response = self.send_register(request, settings.proxy.as_ref()).await;
                if let (Ok((response, flow)), Some(endpoint)) = (&response, self.shared.endpoint())
                    && response.is_success()
                    && flow.protocol.is_reliable()
                {
                    closed = endpoint.closed(flow).boxed();
                }
                let response = response.map(|(response, _)| response);
                let status = response.as_ref().map_or(408, |response| response.status);
                if matches!(status, 408 | 503) && self.has_other_address() {
                    registrant.fail_over();
                    continue;
                }
                // The retry after a challenge goes to the same address.
                if !matches!(status, 401 | 407 | 423) {
                    self.tried.lock().clear();
                }
                let response = response.as_ref().map_err(String::as_str);
                registrant.on_response(Instant::now(), rand::random(), response);
            }
            is_committed = self.report_status(registrant.state()).await;
            // The answer to a challenge is due at once.
            if is_probing && is_committed && registrant.due().is_none_or(|due| due > Instant::now()) {
                is_probing = false;
                let mut probed = self.progress.probed.lock();
                *probed = (probed.0.wrapping_add(1), registrant.state().clone());
            }
        }
        info!(trunk = %self.plan.trunk.1, "trunk unregistered");
    }

    /// Reports a missing password: it was deleted with its trunk, and a rollback restored the trunk without it.
    async fn report_missing_password(&self) {
        let registration = RegistrationState {
            is_failing: true,
            last_result: "no password is stored for this trunk; reapply the site file".to_owned(),
            ..RegistrationState::default()
        };
        while !self.report_status(&registration).await {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Our Contact as the registrar reaches it. An unresolved registrar is assumed to be external.
    async fn contact(&self, settings: &Settings, registrar: &Uri) -> Uri {
        let shared = &self.shared;
        let hop = settings.proxy.as_ref().unwrap_or(registrar);
        let port = shared.ports.port(settings.protocol);
        let mut local = SocketAddr::new(self.plan.address, port);
        let is_multihomed = shared.state.read().has_several_networks();
        if is_multihomed || settings.public.is_some() || shared.families_at(self.plan.address).ipv6 {
            let flows = self.flows(hop).await;
            let host = flows.first().map(|flow| flow.remote.ip());
            let host = host.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
            local.set_ip(flows.first().map_or(self.plan.address, |flow| flow.local.ip()));
            let public = settings.public.as_ref();
            local = public.map_or(local, |public| public.advertised_address(host, local));
        }
        let (tenant, name) = &self.plan.trunk;
        let user = carrier::contact_user(shared, tenant, name);
        let mut contact = Uri::from_address(Some(&user), local);
        if registrar.scheme == Scheme::Sips {
            // `sips` implies TLS, and the Contact must use it too (RFC 3261 §8.1.1.8).
            contact.scheme = Scheme::Sips;
            return contact;
        }
        match settings.protocol.parameter().or(hop.transport()) {
            Some(transport) => contact.with_param("transport", Some(transport)),
            None => contact,
        }
    }

    fn registrant(&self, password: String, registrar: Uri, contact: Uri) -> Registrant {
        let (shared, account) = (&self.shared, &self.plan.account);
        let (tenant, name) = &self.plan.trunk;
        let credentials = carrier::credentials(shared, &self.plan.trunk);
        let realms = credentials.map(|credentials| credentials.realms).unwrap_or_default();
        let (is_up, has_learnt) = {
            let state = shared.state.read();
            let row = state.trunks.get(&self.plan.trunk);
            let row = row.and_then(|row| row.registration.as_ref());
            (row.is_some_and(|row| row.is_up), row.is_some_and(|row| row.realm.is_some()))
        };
        let now = Instant::now();
        let expiry = Duration::from_secs(u64::from(account.expires_s));
        let account = registrant::Account {
            registrar,
            user: account.user.clone(),
            credentials: Credentials { user: account.login().to_owned(), password, realms },
            learns_realm: account.realm.is_none() && !has_learnt,
            contact,
            call_id: shared.vault.derive_name(&format!("call {tenant} {name} {}", self.plan.address)),
            expires_s: account.expires_s,
        };
        Registrant::new(account, is_up.then(|| now + expiry), now)
    }

    /// A CSeq above that of every earlier request, including those of other nodes.
    fn next_cseq(&self) -> u32 {
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH);
        let seconds = since_1970.map_or(0, |time| time.as_secs());
        let epoch = self.shared.held_epoch(self.plan.address).unwrap_or(0);
        let min = seconds.saturating_sub(CSEQ_BASE_TIME_S) + CSEQ_PER_EPOCH * u64::from(epoch);
        // CSeq stays below 2^31 (RFC 3261 §8.1.1.5).
        let min = u32::try_from(min % (1 << 31)).unwrap_or(0);
        let next = self.progress.cseq.load(Ordering::Relaxed).saturating_add(1).max(min);
        self.progress.cseq.store(next, Ordering::Relaxed);
        next
    }

    /// The flows to the registrar, best first. Waits briefly, since a newly configured host may still be resolving.
    async fn flows(&self, registrar: &Uri) -> Vec<Flow> {
        let deadline = Instant::now() + RESOLVE_TIMEOUT;
        let seed = carrier::registration_srv_seed(&self.shared, &self.plan.trunk);
        loop {
            let resolved = {
                let server = *self.server.lock();
                let mut last = self.last_flows.lock();
                let mut resolved = flows_to(&self.shared, registrar, (self.plan.address, Some(&self.plan.trunk)), seed);
                self.shared.dns_cache.prefer(server, &mut resolved);
                // If it has left DNS, it is the last resort.
                carrier::include_server(
                    &mut resolved,
                    carrier::registered_server(&self.shared.state.read(), &self.plan.trunk),
                );
                if !resolved.is_empty() {
                    *last = resolved;
                }
                last.clone()
            };
            if !resolved.is_empty() || Instant::now() >= deadline {
                return resolved;
            }
            tokio::time::sleep(BIND_POLL).await;
        }
    }

    fn has_server_left_dns(&self, registrar: &Uri) -> bool {
        let flows = flows_to(&self.shared, registrar, (self.plan.address, Some(&self.plan.trunk)), 0);
        self.server.lock().is_some_and(|server| !flows.is_empty() && flows.iter().all(|flow| flow.remote != server))
    }

    /// Whether the registrar has an untried address after a failure.
    fn has_other_address(&self) -> bool {
        let (last, tried) = (self.last_flows.lock(), self.tried.lock());
        !tried.is_empty() && last.iter().any(|flow| !tried.contains(&flow.remote))
    }

    /// Sends a REGISTER to the next untried address. The error says why there was no response.
    async fn send_register(&self, mut request: Request, proxy: Option<&Uri>) -> Result<(Response, Flow), String> {
        let shared = &self.shared;
        if let Some(proxy) = proxy {
            request.headers.push_front(HeaderName::Route, routing::loose_route(proxy));
        }
        let hop = proxy.unwrap_or(&request.uri);
        let flows = self.flows(hop).await;
        let tried = self.tried.lock().clone();
        let mut untried = flows.iter().filter(|flow| !tried.contains(&flow.remote));
        let Some(flow) = untried.next().or(flows.first()) else {
            return Err(format!("cannot resolve {}", hop.host));
        };
        let endpoint = shared.endpoint().ok_or("not started yet")?;
        let timeout = if flows.len() > 1 { TIMEOUT_WITH_FALLBACK } else { TIMEOUT };
        let response = tokio::time::timeout(timeout, endpoint.request(request, *flow)).await;
        let response = response.ok().and_then(Result::ok);
        let error = response
            .as_ref()
            .and_then(connection_error)
            .map(|reason| format!("cannot connect to {}: {}", flow.remote, printable(reason)));
        let response = response.filter(|_| error.is_none());
        if response.is_some() {
            shared.dns_cache.mark_responsive(flow.remote);
        } else {
            shared.dns_cache.mark_unresponsive(flow.remote);
        }
        if response.as_ref().is_some_and(Response::is_success) {
            *self.server.lock() = Some(flow.remote);
        }
        if response.as_ref().is_none_or(|response| response.status == 503) {
            self.tried.lock().push(flow.remote);
        }
        response
            .map(|response| (response, *flow))
            .ok_or_else(|| error.unwrap_or_else(|| format!("no response from {}", flow.remote)))
    }

    /// Proposes the registration status if it differs from the committed one. Returns false if that must be retried.
    async fn report_status(&self, registration: &RegistrationState) -> bool {
        let shared = &self.shared;
        if registration.last_result.is_empty() {
            // No final response yet, so the committed status still holds.
            return true;
        }
        let committed = {
            let state = shared.state.read();
            if state.registration_address(&self.plan.trunk) != Some(self.plan.address) || self.plan.is_obsolete(&state)
            {
                return true;
            }
            let row = state.trunks.get(&self.plan.trunk);
            row.and_then(|row| row.registration.clone())
        };
        let server = *self.server.lock();
        let mut truncated_result = registration.last_result.clone();
        truncated_result.truncate(truncated_result.floor_char_boundary(strowger_model::limits::CARRIER_TEXT_BYTES));
        let is_unchanged = committed.as_ref().is_some_and(|committed| {
            committed.is_up == registration.is_registered
                && committed.failing_since.is_some() == registration.is_failing
                && committed.answer == truncated_result
                && committed.route == registration.route
                && committed.server == server
                && (registration.realm.is_none() || committed.realm == registration.realm)
        });
        if is_unchanged {
            return true;
        }
        let Some(epoch) = shared.held_epoch(self.plan.address) else {
            return true;
        };
        let (tenant, trunk) = self.plan.trunk.clone();
        let (last_result, address) = (&registration.last_result, self.plan.address);
        // An earlier registration may still be valid while the registrar rejects refreshes.
        if registration.is_registered && !registration.is_failing {
            info!(%trunk, last_result, %address, "trunk registered");
        } else {
            warn!(%trunk, last_result, %address, "trunk registration failed");
        }
        let command = Command::RegistrarStatus(RegistrarReport {
            tenant,
            trunk,
            address,
            epoch,
            is_up: registration.is_registered,
            is_failing: registration.is_failing,
            response: last_result.clone(),
            realm: registration.realm.clone(),
            route: registration.route.clone(),
            server,
        });
        let result = shared.commands.propose(&command, PROPOSE_TIMEOUT).await;
        if let Err(reason) = &result {
            debug!(%reason, "cannot commit trunk registration status yet");
        }
        result.is_ok()
    }
}
