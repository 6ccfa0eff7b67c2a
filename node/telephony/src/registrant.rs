//! Keeps the registrations at carriers that are this node's to keep.
//!
//! The state names a service address for each trunk that registers; its holder registers that
//! address. After a takeover the new holder goes on at once with the same contact and Call-ID and
//! higher numbers, so the carrier sees one contact all the time. Results are proposed when they
//! change.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use parking_lot::Mutex;
use strowger_core::ids::{NodeId, TrunkName};
use strowger_core::site::Account;
use strowger_core::state::command::{Command, RegistrarSeen};
use strowger_core::state::{Of, State};
use strowger_sip::credentials::Credentials;
use strowger_sip::message::{Request, Response, Scheme, Uri};
use strowger_sip::registrant::{self, Registrant, RegistrationState};
use strowger_sip::transport::{Flow, Protocol, PublicAddress};
use tokio::sync::Notify;
use tokio_util::task::AbortOnDropHandle;
use tracing::{debug, info, warn};

use super::legs::flows_to;
use super::wake::WakeHub;
use super::{Shared, SipPorts, carrier, public};

/// How often it is checked, without a wake-up, which registrations this node has to keep.
const LOOK: Duration = Duration::from_secs(1);
/// The same while an address is still being bound.
const LOOK_SOON: Duration = Duration::from_millis(20);
/// How often it is checked whether this node has a lease again. After the death of a leader it is
/// without one for a moment, and its registrations are due then.
const LOOK_LEASE: Duration = Duration::from_millis(100);
/// How long a REGISTER may stay without a response. SIP repeats it four times within that.
const PATIENCE: Duration = Duration::from_secs(8);
/// The same if the registrar has another address.
const PATIENCE_OF_MANY: Duration = Duration::from_secs(4);
/// How long to wait for the address of a host name.
const NAME_KNOWN: Duration = Duration::from_secs(2);
/// How long one proposal may take.
const PROPOSE: Duration = Duration::from_secs(2);
/// Beginning of the year 2026, in seconds since 1970. Numbers of requests count from here.
const YEAR_2026: u64 = 1_767_225_600;
/// By how much these numbers rise when an address gets another holder: more than one node sends
/// within a second.
const NUMBERS_PER_EPOCH: u64 = 16;

/// A registration that this node has to keep.
#[derive(Clone, PartialEq, Eq)]
struct Wanted {
    account: Account,
    /// `None` if the exchange does not have the password.
    password: Option<String>,
    /// The service address to be registered.
    address: IpAddr,
    /// The protocol over which the registrar is called, and calls us.
    protocol: Protocol,
    /// The public address, if the exchange has one: a registrar outside registers that.
    public: Option<PublicAddress>,
}

/// A registration that this node keeps.
struct Kept {
    wanted: Wanted,
    /// Ends it at the registrar.
    leave: Arc<Notify>,
    /// It is being ended. No other one of this trunk begins before that is done: it may name the
    /// same contact at the same registrar.
    leaves: bool,
    task: AbortOnDropHandle<()>,
    /// The number of its last request.
    number: Arc<AtomicU32>,
}

/// Keeps this node's registrations, for ever.
pub async fn keep(shared: Arc<Shared>, wakes: WakeHub) {
    let (mut site, mut cluster) = (wakes.site(), wakes.cluster());
    let mut kept: BTreeMap<Of<TrunkName>, Kept> = BTreeMap::new();
    loop {
        let waits = settle(&shared, &mut kept);
        tokio::select! {
            _ = site.changed() => {}
            _ = cluster.changed() => {}
            () = tokio::time::sleep(if waits { LOOK_SOON } else { LOOK }) => {}
        }
    }
}

/// Begins and ends registrations as the state says. True while an address is not bound yet.
fn settle(shared: &Arc<Shared>, kept: &mut BTreeMap<Of<TrunkName>, Kept>) -> bool {
    let mut wanted = wanted(&shared.state.read(), shared.node, shared.ports);
    if shared.is_local && !shared.may_register() {
        wanted.clear();
    }
    let bound = shared.endpoint().map(|endpoint| endpoint.bound());
    let bound = bound.unwrap_or_default();
    let before = wanted.len();
    wanted.retain(|_, wish| bound.contains(&wish.address));
    let waits = wanted.len() < before;
    let rows = shared.cluster.rows();
    for (trunk, wish) in &mut wanted {
        wish.password = shared.vault.account_password(&*rows, &trunk.0, &trunk.1);
        if let Some(registrar) = registrar_of(&wish.account) {
            wish.protocol = shared.names.protocol(&registrar);
        }
    }
    let mut numbers = BTreeMap::new();
    kept.retain(|trunk, old| {
        let is_leaving = old.leaves && !old.task.is_finished();
        if is_leaving || (!old.leaves && wanted.get(trunk) == Some(&old.wanted)) {
            return true;
        }
        numbers.insert(trunk.clone(), Arc::clone(&old.number));
        if !old.leaves && is_over(&shared.state.read(), trunk, &old.wanted.account) {
            // The task ends by itself when the registrar knows.
            old.leave.notify_one();
            old.leaves = true;
            return true;
        }
        false
    });
    for (trunk, wish) in wanted {
        if kept.contains_key(&trunk) {
            continue;
        }
        let number = numbers.remove(&trunk).unwrap_or_default();
        let server = {
            let state = shared.state.read();
            let row = state.trunks.get(&trunk);
            row.and_then(|row| row.registration.as_ref()?.server)
        };
        let leave = Arc::new(Notify::new());
        let line = Line {
            shared: Arc::clone(shared),
            trunk: trunk.clone(),
            account: wish.account.clone(),
            registrar: registrar_of(&wish.account),
            address: wish.address,
            last: Mutex::default(),
            tried: Mutex::default(),
            server: Mutex::new(server),
            number: Arc::clone(&number),
        };
        let (line, account, stop) = (Arc::new(line), wish.clone(), Arc::clone(&leave));
        let start = move || Arc::clone(&line).register(account.clone(), Arc::clone(&stop));
        let name = shared.task_name(&format!("registration:{}", trunk.1));
        let task = AbortOnDropHandle::new(tokio::spawn(shared.supervisor.clone().run(name, start)));
        let new = Kept {
            wanted: wish,
            leave,
            leaves: false,
            task,
            number,
        };
        kept.insert(trunk, new);
    }
    waits || kept.values().any(|one| one.leaves)
}

fn registrar_of(account: &Account) -> Option<Uri> {
    Uri::parse(account.registrar.as_deref()?)
}

/// The registrations whose addresses this node holds, without passwords.
fn wanted(state: &State, node: NodeId, ports: SipPorts) -> BTreeMap<Of<TrunkName>, Wanted> {
    let mut wanted = BTreeMap::new();
    let public = public::in_force(state, ports);
    for (tenant, row) in &state.sites {
        for (name, spec) in &row.site.trunks {
            let trunk = (tenant.clone(), name.clone());
            let address = state.carrier_address(&trunk);
            let address = address.filter(|address| state.holder(*address) == Some(node));
            if let Some((account, address)) = spec.account.clone().zip(address) {
                let wish = Wanted {
                    account,
                    password: None,
                    address,
                    protocol: Protocol::Udp,
                    public: public.clone(),
                };
                wanted.insert(trunk, wish);
            }
        }
    }
    wanted
}

/// True when the site has this account no more, so that its registration has to end. Otherwise this
/// node or another one goes on with it.
fn is_over(state: &State, trunk: &Of<TrunkName>, account: &Account) -> bool {
    let site = state.site(&trunk.0);
    let now = site.and_then(|site| site.trunks.get(&trunk.1)?.account.as_ref());
    now.is_none_or(|now| now.registrar != account.registrar || now.user != account.user)
}

/// One registration, as its task has it.
struct Line {
    shared: Arc<Shared>,
    trunk: Of<TrunkName>,
    account: Account,
    registrar: Option<Uri>,
    address: IpAddr,
    /// The registrar's last known addresses. A host that has left the site is not looked up any more.
    last: Mutex<Vec<Flow>>,
    /// Those that did not take the request that is due.
    tried: Mutex<Vec<SocketAddr>>,
    /// The server that accepted our registration last, here or at the node that kept it before.
    server: Mutex<Option<SocketAddr>>,
    number: Arc<AtomicU32>,
}

impl Line {
    /// Registers until the task is aborted, or until the contact is removed after `leave`.
    async fn register(self: Arc<Self>, wanted: Wanted, leave: Arc<Notify>) {
        let Some(registrar) = self.registrar.clone() else {
            return;
        };
        let Some(password) = wanted.password.clone() else {
            return self.lacks_password().await;
        };
        let contact = self.contact(&wanted, &registrar).await;
        let mut registrant = self.registrant(password, registrar.clone(), contact);
        let mut told = true;
        while let Some(due) = registrant.due() {
            let due = if told {
                due
            } else {
                due.min(Instant::now() + LOOK)
            };
            tokio::select! {
                () = tokio::time::sleep_until(due.into()) => {}
                () = leave.notified() => registrant.leave(Instant::now()),
            }
            if !self.shared.may_register() {
                // Nothing would be sent, so that the silence would prove nothing.
                tokio::time::sleep(LOOK_LEASE).await;
                continue;
            }
            // A registrar's name may have been found only now, or lead to another network.
            registrant.reach_at(self.contact(&wanted, &registrar).await);
            if let Some(request) = registrant.request(Instant::now(), self.next_number()) {
                let response = self.exchange(request).await;
                let status = response.as_ref().map_or(408, |response| response.status);
                if matches!(status, 408 | 503) && self.has_other_address() {
                    registrant.elsewhere();
                    continue;
                }
                // After a challenge, the answer goes to the same address.
                if !matches!(status, 401 | 407 | 423) {
                    self.tried.lock().clear();
                }
                let response = response.as_ref().map_err(String::as_str);
                registrant.answered(Instant::now(), rand::random(), response);
            }
            told = self.tell(registrant.state()).await;
        }
        info!(trunk = %self.trunk.1, "the registration at a carrier has ended");
    }

    /// The password left the exchange with its trunk, and an earlier site came back without it.
    async fn lacks_password(&self) {
        let registration = RegistrationState {
            is_failing: true,
            answer: "the exchange has no password for it; apply the site file again".to_owned(),
            ..RegistrationState::default()
        };
        while !self.tell(&registration).await {
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Our address as the registrar reaches it. One whose own address nobody knows yet is taken to be
    /// outside.
    async fn contact(&self, wanted: &Wanted, registrar: &Uri) -> Uri {
        let shared = &self.shared;
        let port = shared.ports.of(wanted.protocol);
        let mut ours = SocketAddr::new(self.address, port);
        if wanted.public.is_some() || shared.families_at(self.address).six {
            let flows = self.flows(registrar).await;
            let host = flows.first().map(|flow| flow.remote.ip());
            let host = host.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
            ours.set_ip(shared.face(self.address, host).unwrap_or(self.address));
            let public = wanted.public.as_ref();
            ours = public.map_or(ours, |public| public.seen_from(host, ours));
        }
        let (tenant, name) = &self.trunk;
        let user = carrier::line_user(shared, tenant, name);
        let mut contact = Uri::of_address(Some(&user), ours);
        if registrar.scheme == Scheme::Sips {
            // It means TLS, and both sides have to write it (RFC 3261 §8.1.1.8).
            contact.scheme = Scheme::Sips;
            return contact;
        }
        match wanted.protocol.parameter().or(registrar.transport()) {
            Some(transport) => contact.with_param("transport", Some(transport)),
            None => contact,
        }
    }

    /// The registration of this contact.
    fn registrant(&self, password: String, registrar: Uri, contact: Uri) -> Registrant {
        let (shared, account) = (&self.shared, &self.account);
        let (tenant, name) = &self.trunk;
        let known = carrier::credentials(shared, &self.trunk);
        let realms = known.map(|known| known.realms).unwrap_or_default();
        let (is_up, has_learnt) = {
            let state = shared.state.read();
            let row = state.trunks.get(&self.trunk);
            let row = row.and_then(|row| row.registration.as_ref());
            (
                row.is_some_and(|row| row.is_up),
                row.is_some_and(|row| row.realm.is_some()),
            )
        };
        let now = Instant::now();
        let lasts = Duration::from_secs(u64::from(account.expires_s));
        let account = registrant::Account {
            registrar,
            user: account.user.clone(),
            credentials: Credentials {
                user: account.login().to_owned(),
                password,
                realms,
            },
            learns_realm: account.realm.is_none() && !has_learnt,
            contact,
            call_id: shared
                .vault
                .alias(&format!("call {tenant} {name} {}", self.address)),
            expires_s: account.expires_s,
        };
        Registrant::new(account, is_up.then(|| now + lasts), now)
    }

    /// A number that is higher than those of all earlier requests, also of other nodes.
    fn next_number(&self) -> u32 {
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH);
        let seconds = since_1970.map_or(0, |time| time.as_secs());
        let epoch = self.shared.held_epoch(self.address).unwrap_or(0);
        let least = seconds.saturating_sub(YEAR_2026) + NUMBERS_PER_EPOCH * u64::from(epoch);
        // CSeq stays below 2^31 (RFC 3261 §8.1.1.5).
        let least = u32::try_from(least % (1 << 31)).unwrap_or(0);
        let next = self
            .number
            .load(Ordering::Relaxed)
            .saturating_add(1)
            .max(least);
        self.number.store(next, Ordering::Relaxed);
        next
    }

    /// The paths to the registrar's addresses, the best first. A host that a site has just named is
    /// still being looked up.
    async fn flows(&self, registrar: &Uri) -> Vec<Flow> {
        let until = Instant::now() + NAME_KNOWN;
        let draw = carrier::line_draw(&self.shared, &self.trunk);
        loop {
            let known = {
                let server = *self.server.lock();
                let mut last = self.last.lock();
                let mut known = flows_to(&self.shared, registrar, self.address, draw);
                self.shared.names.prefer(server, &mut known);
                if !known.is_empty() {
                    *last = known;
                }
                last.clone()
            };
            if !known.is_empty() || Instant::now() >= until {
                return known;
            }
            tokio::time::sleep(LOOK_SOON).await;
        }
    }

    /// True if the registrar has an address that is still to be tried after others have failed.
    fn has_other_address(&self) -> bool {
        let (last, tried) = (self.last.lock(), self.tried.lock());
        !tried.is_empty() && last.iter().any(|flow| !tried.contains(&flow.remote))
    }

    /// Sends a REGISTER to the next address that was not tried. Without a response, says why.
    async fn exchange(&self, request: Request) -> Result<Response, String> {
        let shared = &self.shared;
        let flows = self.flows(&request.uri).await;
        let tried = self.tried.lock().clone();
        let mut left = flows.iter().filter(|flow| !tried.contains(&flow.remote));
        let Some(flow) = left.next().or(flows.first()) else {
            return Err(format!("no address is known of {}", request.uri.host));
        };
        let endpoint = shared.endpoint().ok_or("not started yet")?;
        let patience = if flows.len() > 1 {
            PATIENCE_OF_MANY
        } else {
            PATIENCE
        };
        let response = tokio::time::timeout(patience, endpoint.request(request, *flow)).await;
        let response = response.ok().and_then(Result::ok);
        if response.is_some() {
            shared.names.answers(flow.remote);
        } else {
            shared.names.silent(flow.remote);
        }
        if response.as_ref().is_some_and(Response::is_success) {
            *self.server.lock() = Some(flow.remote);
        }
        if response
            .as_ref()
            .is_none_or(|response| response.status == 503)
        {
            self.tried.lock().push(flow.remote);
        }
        response.ok_or_else(|| format!("no answer from {}", flow.remote))
    }

    /// Proposes how the registration stands, if the state does not say so already. False when it
    /// has to be proposed again.
    async fn tell(&self, registration: &RegistrationState) -> bool {
        let shared = &self.shared;
        if registration.answer.is_empty() {
            // The registrar has said nothing final yet. What the state says still holds.
            return true;
        }
        let known = {
            let state = shared.state.read();
            if state.carrier_address(&self.trunk) != Some(self.address)
                || is_over(&state, &self.trunk, &self.account)
            {
                return true;
            }
            let row = state.trunks.get(&self.trunk);
            row.and_then(|row| row.registration.clone())
        };
        let server = *self.server.lock();
        let is_known = known.as_ref().is_some_and(|known| {
            known.is_up == registration.is_registered
                && known.failing_since.is_some() == registration.is_failing
                && known.answer == registration.answer
                && known.route == registration.route
                && known.server == server
                && (registration.realm.is_none() || known.realm == registration.realm)
        });
        if is_known {
            return true;
        }
        let Some(epoch) = shared.held_epoch(self.address) else {
            return true;
        };
        let (tenant, trunk) = self.trunk.clone();
        let (answer, address) = (&registration.answer, self.address);
        // An earlier registration may still last while the registrar refuses to renew it.
        if registration.is_registered && !registration.is_failing {
            info!(%trunk, answer, %address, "registered at a carrier");
        } else {
            warn!(%trunk, answer, %address, "a carrier does not let us register");
        }
        let command = Command::RegistrarSeen(RegistrarSeen {
            tenant,
            trunk,
            address,
            epoch,
            is_up: registration.is_registered,
            is_failing: registration.is_failing,
            answer: answer.clone(),
            realm: registration.realm.clone(),
            route: registration.route.clone(),
            server,
        });
        let told = shared.commands.propose(&command, PROPOSE).await;
        if let Err(why) = &told {
            debug!(%why, "how a registration stands is not committed yet");
        }
        told.is_ok()
    }
}
