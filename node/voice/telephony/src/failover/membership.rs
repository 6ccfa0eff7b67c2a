//! This node's cluster background jobs: runs the jobs of [`strowger_actors::membership`], precomputes business hours,
//! and suspends SIP while the node has no lease.

use std::sync::Arc;
use std::time::{Duration, Instant};

use strowger_actors::membership::{ClusterJobs, LIVENESS_POLL_INTERVAL, Membership, PROPOSE_TIMEOUT};
use strowger_actors::wake::WakeHub;
use strowger_cluster::{Cluster, Liveness, ticker};
use strowger_dialplan::business_hours;
use strowger_model::command::Command;
use strowger_model::ids::{NodeId, TenantId};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_platform::systemd::{self, WatchdogCheck};
use tracing::{debug, info, warn};

use super::leadership::yield_leadership;
use super::witness::{LastServerGrace, has_live_server};
use crate::Shared;
use crate::limits;

/// How often to log again why this node cannot enter service.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// The poll interval while the node has no lease.
const NO_LEASE_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The poll interval while only the voters' lease is missing, which lasts at most a second.
const VOTER_LEASE_POLL_INTERVAL: Duration = Duration::from_millis(2);
/// The poll interval while the lease is valid.
const LEASE_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Implements [`Membership`] for this node's cluster handle.
struct Member(Cluster);

impl Membership for Member {
    fn incarnation(&self) -> u64 {
        self.0.incarnation()
    }

    fn lease_valid(&self) -> bool {
        self.0.can_act()
    }

    fn relinquish_lease(&self, declared: TimeMs) {
        self.0.relinquish_lease(declared.0);
    }

    fn is_leader(&self) -> bool {
        self.0.leader() == Some(self.0.node())
    }

    fn is_caught_up_leader(&self) -> bool {
        self.0.is_caught_up_leader()
    }

    fn expired_incarnation(&self, node: NodeId) -> Option<u64> {
        match self.0.liveness(node.0) {
            Liveness::Dead { incarnation, certain: true } => Some(incarnation),
            // Leases belong to a node, not to an incarnation. 0 means that none of its incarnations holds one.
            Liveness::Dead { certain: false, .. } => Some(0),
            Liveness::Alive { .. } | Liveness::Suspect { .. } => None,
        }
    }

    fn set_declaring_down(&self, node: NodeId, is_declaring: bool) {
        self.0.set_declaring_down(node.0, is_declaring);
    }

    fn coalesced_deadline(&self, pause: Duration) -> tokio::time::Instant {
        ticker::aligned_deadline(pause)
    }

    fn now(&self) -> TimeMs {
        TimeMs(self.0.clock_ms())
    }

    fn fence(&self, index: u64) {
        self.0.fence_off(index);
    }
}

pub fn start(shared: &Arc<Shared>, wakes: &WakeHub, witness: bool) {
    let jobs = ClusterJobs {
        witness,
        node: shared.node,
        address: shared.address,
        version: env!("CARGO_PKG_VERSION"),
        state: shared.state.clone(),
        commands: shared.commands.clone(),
        cluster: Arc::new(Member(shared.cluster.clone())),
    };
    let hours_wakes = wakes.clone();
    shared.spawn("business-hours", move |shared| extend_business_hours(shared, hours_wakes.clone()));
    let wakes = wakes.clone();
    strowger_supervisor::spawn("timers", &jobs, move |jobs| jobs.run_ticks(wakes.clone()));
    strowger_supervisor::spawn("state-comparison", &jobs, ClusterJobs::run_hash_comparison);
    shared.spawn("lease", enforce_lease);
    shared.spawn("leadership", move |shared| yield_leadership(shared, witness));
    shared.spawn("membership", move |shared| run_membership(shared, jobs.clone()));
}

/// Announces this node, declares others down, and raises the feature level.
async fn run_membership(shared: Arc<Shared>, jobs: ClusterJobs) {
    let mut events = shared.cluster.events();
    let mut applied = shared.cluster.applied();
    let mut logged_at = None;
    let mut grace = LastServerGrace::default();
    loop {
        applied.mark_unchanged();
        // A new leader declares nodes down as soon as it has applied what earlier leaders
        // committed.
        let is_catching_up =
            shared.cluster.leader() == Some(shared.cluster.node()) && !shared.cluster.is_caught_up_leader();
        let conflict = shared.state.read().node_address_conflict(shared.address);
        match &conflict {
            None => jobs.announce_up().await,
            Some(reason) if logged_at.is_none_or(|at: Instant| at.elapsed() > LOG_INTERVAL) => {
                logged_at = Some(Instant::now());
                warn!(code = code::NODE_ADDRESS_CONFLICT, reason, "node cannot enter service");
            }
            Some(_) => {}
        }
        if !(jobs.witness && grace.is_active(has_live_server(&shared), Instant::now())) {
            jobs.declare_dead_nodes().await;
        }
        jobs.raise_feature_level().await;
        systemd::report_alive(WatchdogCheck::Cluster);
        tokio::select! {
            _ = applied.changed(), if is_catching_up => {}
            // A lagging receiver loses events but no state, since it rechecks immediately.
            _ = events.recv() => {}
            () = tokio::time::sleep_until(ticker::aligned_deadline(LIVENESS_POLL_INTERVAL)) => {}
        }
    }
}

/// On the leader, extends the precomputed business hours before they run out.
async fn extend_business_hours(shared: Arc<Shared>, wakes: WakeHub) {
    // A wall-clock step also triggers this.
    let mut changed = wakes.cluster();
    let mut interval = tokio::time::interval(limits::HOURS_POLL_INTERVAL);
    interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = interval.tick() => {}
            Ok(()) = changed.changed() => {}
        }
        if shared.cluster.leader() != Some(shared.node.0) {
            continue;
        }
        let (now, sites) = {
            let state = shared.state.read();
            let now = state.meta.now.max(TimeMs(shared.cluster.clock_ms()));
            let is_due = |tenant: &TenantId| {
                let mut rows = state.hours.values().filter(|row| row.tenant == *tenant);
                rows.any(|row| {
                    state.meta.clock.has_stale_hours || row.times.until.since(now) < limits::HOURS_HORIZON_MIN_MS
                })
            };
            let sites = state.sites.iter().filter(|(tenant, _)| is_due(tenant));
            let sites: Vec<_> = sites.map(|(_, row)| Arc::clone(row)).collect();
            (now, sites)
        };
        for row in sites {
            let command = Command::HoursSet {
                tenant: row.site.tenant.clone(),
                site_version: row.version,
                times: business_hours::open_times(&row.site, now),
            };
            if let Err(reason) = shared.commands.propose(&command, PROPOSE_TIMEOUT).await {
                debug!(%reason, "cannot extend the business hours schedule yet");
            }
        }
    }
}

/// Suspends SIP sending while the node has no lease. RTP continues, except to phones that now exchange audio with
/// another node.
async fn enforce_lease(shared: Arc<Shared>) {
    let mut is_suspended = false;
    // A node that has just started has had no lease to lose.
    let mut had_lease = false;
    loop {
        systemd::report_alive(WatchdogCheck::Lease);
        let now = Instant::now();
        let remaining = shared.cluster.lease_remaining();
        let valid = !remaining.is_zero() || shared.cluster.lease_valid();
        let survivability = shared.survivability().inspect(|survivability| survivability.set_lease_valid(valid));
        // With uncertain ownership, the engine assumes that a silent party has moved to another node. That is not so in
        // an emergency call, whose parties must keep receiving audio.
        let no_emergency = || survivability.is_none_or(|survivability| survivability.pinned_addresses().is_empty());
        shared.engine.set_ownership_uncertain(remaining.is_zero() && no_emergency());
        if let Some(endpoint) = shared.endpoint() {
            // `now` was read before `remaining`, so a pause in between can only shorten the send lease.
            endpoint.set_send_lease(now + remaining, shared.cluster.lease_revalidations());
        }
        shared.rtp_timeouts.set_quorum(valid, std::time::Instant::now());
        let lost = had_lease && !valid;
        had_lease |= valid;
        if let Some(endpoint) = shared.endpoint()
            && is_suspended == valid
        {
            is_suspended = !valid;
            endpoint.set_fenced(is_suspended);
            if lost && shared.cluster.is_shutting_down() {
                info!("lease released: shutting down");
            } else if lost {
                warn!("lease lost: SIP sending suspended, audio continues");
            } else if is_suspended {
                info!("no lease yet: SIP sending suspended");
            } else {
                info!("lease acquired: SIP sending enabled");
            }
        }
        // If the lease expires before the next poll, wake exactly at its expiry.
        if !valid {
            tokio::time::sleep(NO_LEASE_POLL_INTERVAL).await;
        } else if remaining.is_zero() {
            tokio::time::sleep(VOTER_LEASE_POLL_INTERVAL).await;
        } else if remaining <= LEASE_POLL_INTERVAL {
            tokio::time::sleep(remaining).await;
        } else {
            tokio::time::sleep_until(ticker::aligned_deadline(LEASE_POLL_INTERVAL)).await;
        }
    }
}
