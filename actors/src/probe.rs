//! Reachability probes by SIP OPTIONS ("qualify"), so that no call is sent to a dead phone or carrier.
//!
//! Agent and trunk actors own the probes of their devices; [`monitor_extensions`] runs the others. Two consecutive
//! failures mark a target as unreachable. Only changes are proposed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use strowger_model::call::LegTarget;
use strowger_model::command::{Command, DestinationProbeResult, PhoneProbeResult};
use strowger_model::ids::{Extension, NodeId, TenantKey, TrunkName};
use strowger_model::pbx::phone::PhoneName;
use strowger_model::pbx::registration::Binding;
use strowger_model::time::TimeMs;
use strowger_model::trunk::TrunkReachability;
use strowger_state::{State, Wake};
use tokio::sync::{Notify, watch};

use crate::context::ActorContext;
use crate::entity::{Job, Scope};
use crate::limits;
use crate::placement::{phone_address, rendezvous, stable_hash};

/// The default probe interval for an agent's phone, which detects a failure within 8 s.
const AGENT_INTERVAL_S: u32 = 4;
/// The interval for a contact that ignored an INVITE. A rebooted phone re-registers anyway; this covers network
/// outages.
const CONTACT_INTERVAL_S: u32 = 15;
/// An unreachable target is probed at least this often.
const RETRY: Duration = Duration::from_secs(5);
const FAILURES_MAX: u32 = 2;

/// Any response proves reachability, except 408, 503 and 504.
pub fn is_reachable(status: u16) -> bool {
    !matches!(status, 408 | 503 | 504)
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Target {
    Phone(TenantKey<PhoneName>),
    /// A registered contact that did not respond to its last INVITE.
    Contact(TenantKey<Extension>, String),
    Destination(TenantKey<TrunkName>, String),
}

struct Plan {
    interval: Duration,
    contacts: Vec<(IpAddr, LegTarget)>,
    trunk: Option<TenantKey<TrunkName>>,
    /// The latest registration; 0 for a fixed device.
    registered_at: TimeMs,
}

impl Target {
    /// How `node` probes this target; `None` if it cannot, or probing is off.
    fn plan(&self, state: &State, node: NodeId) -> Option<Plan> {
        let is_held = |address: &IpAddr| state.holder(*address) == Some(node);
        let plan = |seconds: u32, contacts, registered_at| {
            let interval = Duration::from_secs(seconds.into());
            (seconds > 0).then_some(Plan { interval, contacts, trunk: None, registered_at })
        };
        let fixed = |seconds, uri: &String, from: Option<IpAddr>| {
            let from = from.or_else(|| state.addresses.keys().copied().find(is_held)).filter(is_held)?;
            plan(seconds, vec![(from, LegTarget { uri: uri.clone(), flow: None })], TimeMs(0))
        };
        let registered = |seconds, key: &TenantKey<Extension>, select: &dyn Fn(&Binding) -> bool| {
            let bindings = state.registrations.get(key)?.bindings.iter();
            let bindings = bindings.filter(|binding| is_held(&binding.flow.local.ip()) && select(binding));
            let latest = bindings.clone().map(|binding| binding.seen_at).max()?;
            plan(seconds, bindings.map(|binding| (binding.flow.local.ip(), binding.target())).collect(), latest)
        };
        match self {
            Self::Phone((tenant, PhoneName::Agent(id))) => {
                let spec = state.site(tenant)?.agents.get(id)?;
                fixed(spec.qualify_s, spec.contact.as_ref()?, None)
            }
            Self::Phone((tenant, PhoneName::Extension(extension))) => {
                let spec = state.site(tenant)?.extensions.get(extension)?;
                if let Some(uri) = &spec.contact {
                    rendezvous(state, extension.as_str()).filter(|chosen| *chosen == node)?;
                    return fixed(spec.qualify_s?, uri, None);
                }
                let key = (tenant.clone(), extension.clone());
                phone_address(state, &key).filter(is_held)?;
                registered(spec.qualify_s.unwrap_or(AGENT_INTERVAL_S), &key, &|_| true)
            }
            Self::Contact(key, contact) => {
                state.site(&key.0)?.extensions.get(&key.1).filter(|spec| spec.qualify_s != Some(0))?;
                registered(CONTACT_INTERVAL_S, key, &|binding| binding.is_unresponsive && binding.contact == *contact)
            }
            Self::Destination(key, uri) => {
                let spec = state.site(&key.0)?.trunks.get(&key.1)?;
                Some(Plan { trunk: Some(key.clone()), ..fixed(spec.qualify_s, uri, state.trunk_source_address(key))? })
            }
        }
    }

    fn is_failing(&self, state: &State) -> bool {
        matches!(self, Self::Phone(phone) if state.is_phone_unreachable(phone))
    }

    /// The command that reports a probe result; `None` if the replicated state already reflects it.
    fn report(&self, state: &State, failed: Option<u16>) -> Option<Command> {
        let phone_status =
            |(tenant, phone), contact| Command::PhoneStatus(PhoneProbeResult { tenant, phone, failed, contact });
        match self {
            Self::Phone(phone) => {
                (state.is_phone_unreachable(phone) != failed.is_some()).then(|| phone_status(phone.clone(), None))
            }
            Self::Contact((tenant, extension), contact) => {
                let phone = (tenant.clone(), PhoneName::Extension(extension.clone()));
                failed.is_none().then(|| phone_status(phone, Some(contact.clone())))
            }
            Self::Destination(key, uri) => {
                let is_new = state.destination_reachability(key, uri)
                    != failed.map_or(TrunkReachability::Up, |_| TrunkReachability::Down);
                let ((tenant, trunk), destination) = (key.clone(), uri.clone());
                is_new.then_some(Command::DestinationStatus(DestinationProbeResult {
                    tenant,
                    trunk,
                    destination,
                    failed,
                }))
            }
        }
    }
}

/// The running probes of one owner, each with the time of its target's latest registration.
#[derive(Default)]
pub(crate) struct Probes(BTreeMap<Target, (watch::Sender<TimeMs>, Job)>);

impl Probes {
    /// Starts and stops probes, so that exactly those `targets` that this node can reach are probed.
    pub fn reconcile(&mut self, scope: &Scope, state: &State, targets: impl IntoIterator<Item = Target>) {
        let mut before = std::mem::take(&mut self.0);
        for target in targets {
            let Some(plan) = target.plan(state, scope.context.node).filter(|_| !self.0.contains_key(&target)) else {
                continue;
            };
            let probe = before.remove(&target).unwrap_or_else(|| {
                // Only a new target gets a job, so that reconciling resets neither a probe's timer nor its failure
                // count.
                let (sender, registered) = watch::channel(plan.registered_at);
                // The first probes are spread over the interval.
                let phase = u32::try_from(stable_hash(&format!("{target:?}"), 0) % 1_000).unwrap_or(0);
                let first = match target.is_failing(state) {
                    // A target that is already unreachable is probed immediately. Its failure count starts at the
                    // threshold, so that a new registration interrupts the retry interval.
                    true => (Duration::ZERO, FAILURES_MAX),
                    false => (plan.interval * phase / 1_000, 0),
                };
                (sender, scope.spawn(|context| run(context, target.clone(), registered, first)))
            });
            probe.0.send_replace(plan.registered_at);
            self.0.insert(target, probe);
        }
    }
}

async fn run(
    context: Arc<ActorContext>,
    target: Target,
    mut registered: watch::Receiver<TimeMs>,
    (mut delay, mut failures): (Duration, u32),
) {
    let plan = || target.plan(&context.state.read(), context.node).filter(|_| context.effects.has_lease());
    let mut registered_at = *registered.borrow();
    loop {
        let due = context.tick_after(std::mem::take(&mut delay));
        let probe = async {
            tokio::time::sleep_until(due).await;
            let _permit = context.probes.acquire().await;
            // Planned only now, since the contacts or the lease may have changed during the wait.
            let sent = plan()?;
            let status = context.effects.send_options(sent.contacts, sent.trunk).await;
            // Discard a failure if this node has lost its lease or the phone has re-registered since the probe was
            // sent.
            let is_valid = is_reachable(status) || plan()?.registered_at == sent.registered_at;
            is_valid.then_some((status, sent.interval, sent.registered_at))
        };
        let result = tokio::select! {
            biased;
            // The phone may be back, perhaps at another address.
            _ = registered.wait_for(|at| *at > registered_at), if failures > 0 => None,
            result = probe => result,
        };
        let Some((status, interval, at)) = result else {
            failures = 0;
            if let Target::Contact(key, _) = &target {
                // The state machine sends no wake-up when a contact responds again.
                context.wakes.send(Wake::Phone(key.clone()));
            }
            continue;
        };
        registered_at = at;
        let failed = (!is_reachable(status)).then_some(status);
        failures = failed.map_or(0, |_| failures.saturating_add(1));
        // `delay` stays zero, so a first failure is confirmed on the next tick instead of after a full interval.
        if (1..FAILURES_MAX).contains(&failures) {
            continue;
        }
        let is_urgent = failed.is_some() && !matches!(target, Target::Contact(..));
        delay = if is_urgent { interval.min(RETRY) } else { interval };
        let command = target.report(&context.state.read(), failed);
        if let Some(command) = command
            && let Err(error) = context.commands.propose(&command, limits::PROPOSE_TIMEOUT).await
        {
            tracing::debug!(%error, "probe result not committed; retrying with the next probe");
        }
    }
}

/// Probes extensions that have `qualify_s`, and contacts that ignored an INVITE. Never returns.
///
/// # Panics
/// If a probe panics, so that the supervisor restarts this task.
pub async fn monitor_extensions(context: Arc<ActorContext>) {
    let (mut reader, failed) = (context.wakes.phones(), Arc::new(Notify::new()));
    let on_exit = Arc::clone(&failed);
    // A probe never returns, so any exit is a panic.
    let scope = Scope { context, notify: Arc::new(move |_| on_exit.notify_one()) };
    let mut running = BTreeMap::<TenantKey<Extension>, Probes>::new();
    let mut wakes = BTreeSet::from([Wake::All]);
    loop {
        let mut keys = Vec::new();
        for wake in wakes {
            if let Wake::Phone(key) = wake {
                keys.push(key);
                continue;
            }
            // After a failover, calls get the CPU first.
            tokio::time::sleep_until(scope.context.tick_after(Duration::from_millis(100))).await;
            keys.extend(running.keys().cloned());
            for (tenant, row) in &scope.context.state.read().sites {
                keys.extend(row.site.extensions.keys().map(|extension| (tenant.clone(), extension.clone())));
            }
        }
        for key in keys {
            let state = scope.context.state.read();
            let mut probes = running.remove(&key).unwrap_or_default();
            probes.reconcile(&scope, &state, extension_targets(&state, &key));
            if !probes.0.is_empty() {
                running.insert(key, probes);
            }
        }
        wakes = tokio::select! {
            biased;
            () = failed.notified() => std::panic::resume_unwind(Box::new("probe panicked")),
            wakes = reader.next() => wakes,
        };
    }
}

fn extension_targets(state: &State, key: &TenantKey<Extension>) -> Vec<Target> {
    let phone = state.has_qualify(key).then(|| Target::Phone((key.0.clone(), PhoneName::Extension(key.1.clone()))));
    let bindings = state.registrations.get(key).into_iter().flat_map(|row| &row.bindings);
    let unresponsive = bindings.filter(|binding| binding.is_unresponsive);
    unresponsive.map(|binding| Target::Contact(key.clone(), binding.contact.clone())).chain(phone).collect()
}
