//! The trunk actor: it registers with the carrier, sends OPTIONS probes, and assesses the trunk's health from the calls
//! of all nodes.

pub mod health;

use std::net::IpAddr;
use std::time::Duration;

use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::site::Account;
use strowger_model::time::TimeMs;
use strowger_model::trunk::TrunkReachability;
use strowger_state::State;
use tokio::time::Instant;

use self::health::Health;
use crate::context::{Alarm, CancellationToken, Mode};
use crate::entity::{AlarmSlot, Entity, EntityActor, Job, Scope};
use crate::hint::Hint;
use crate::probe::{Probes, Target};

pub type TrunkActor = EntityActor<Trunk>;

/// The desired registration of a trunk.
#[derive(Clone, PartialEq, Eq)]
pub struct Registration {
    pub trunk: TenantKey<TrunkName>,
    pub account: Account,
    /// The service address to register.
    pub address: IpAddr,
}

impl Registration {
    fn plan(state: &State, trunk: &TenantKey<TrunkName>) -> Option<Self> {
        Some(Self {
            address: state.registration_address(trunk)?,
            account: account(state, trunk)?.clone(),
            trunk: trunk.clone(),
        })
    }

    /// Whether the site no longer has this account, so that it must be unregistered at the carrier. Otherwise the
    /// binding is left in place for this or another node to refresh.
    pub fn is_obsolete(&self, state: &State) -> bool {
        account(state, &self.trunk)
            .is_none_or(|current| current.registrar != self.account.registrar || current.user != self.account.user)
    }
}

fn account<'s>(state: &'s State, (tenant, name): &TenantKey<TrunkName>) -> Option<&'s Account> {
    state.site(tenant)?.trunks.get(name)?.account.as_ref()
}

struct Registering {
    plan: Registration,
    unregister: CancellationToken,
    job: Job,
}

pub struct Trunk {
    key: TenantKey<TrunkName>,
    registering: Option<Registering>,
    probes: Probes,
    health: Health,
    rejection_alarm: AlarmSlot,
    quality_alarm: AlarmSlot,
}

impl Trunk {
    pub(crate) fn new(key: TenantKey<TrunkName>) -> Self {
        Self {
            key,
            registering: None,
            probes: Probes::default(),
            health: Health::default(),
            rejection_alarm: AlarmSlot::default(),
            quality_alarm: AlarmSlot::default(),
        }
    }

    /// The alarm for an open circuit breaker, and the time at which it expires unless the trunk is probed again. `None`
    /// for a trunk that is down, which has its own alarm.
    fn outage_alarm(&self, state: &State, now: TimeMs) -> Option<(Alarm, Instant)> {
        let open = state.trunk_outage(&self.key)?;
        let remaining = health::REJECTION_TTL.checked_sub(Duration::from_millis(now.since(open.probe_at)))?;
        let text = format!("{}; campaigns, callbacks and faxes avoid it until a probe succeeds", open.reason);
        (state.trunk_reachability(&self.key) != TrunkReachability::Down)
            .then(|| (Alarm::TrunkRejects(text), Instant::now() + remaining))
    }

    fn register(&mut self, scope: &Scope, state: &State, plan: Option<Registration>) {
        if let Some(current) = &self.registering {
            if current.plan.is_obsolete(state) {
                current.unregister.cancel();
            }
            // A new registration must wait until the old one has unregistered, because both may use the same contact.
            let keep_current = match current.unregister.is_cancelled() {
                true => !current.job.is_finished(),
                false => plan.as_ref() == Some(&current.plan),
            };
            if keep_current {
                return;
            }
        }
        self.registering = plan.map(|plan| {
            let unregister = CancellationToken::new();
            let (registration, token) = (plan.clone(), unregister.clone());
            let job = scope.spawn(|context| async move { context.effects.register(registration, token).await });
            Registering { plan, unregister, job }
        });
    }
}

impl Entity for Trunk {
    fn hint(&mut self, hint: Hint) {
        self.health.observe(hint, Instant::now());
    }

    fn reconcile(&mut self, scope: &Scope) -> Option<Instant> {
        let now = scope.context.effects.now();
        let state = scope.context.state.read();
        self.register(scope, &state, Registration::plan(&state, &self.key));
        if scope.context.mode == Mode::Emergency {
            return None;
        }
        let (tenant, name) = &self.key;
        let destinations = state.site(tenant)?.trunks.get(name)?.destinations.iter();
        self.probes.reconcile(
            scope,
            &state,
            destinations.map(|to| Target::Destination(self.key.clone(), to.value.clone())),
        );
        let expiry = self.health.expire(Instant::now());
        let (outage, stale_at) = self.outage_alarm(&state, now).unzip();
        self.rejection_alarm.set(scope, name.as_str(), outage.or(self.health.rejection_alarm()));
        let quality = self.health.quality_alarm(self.quality_alarm.is_raised());
        self.quality_alarm.set(scope, name.as_str(), quality);
        expiry.into_iter().chain(stale_at).min()
    }

    fn retire(&mut self, scope: &Scope) -> bool {
        self.probes = Probes::default();
        self.register(scope, &scope.context.state.read(), None);
        // The actor stays until an obsolete binding is removed, since stopping would abort that job.
        self.registering.is_none()
    }
}
