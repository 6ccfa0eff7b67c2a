//! Deterministic simulation of the PBX: the real state machine, actors, cluster jobs and leases on several nodes. The
//! network, disks, clocks and phones are simulated from one seed, on virtual time and without sockets.
//!
//! The same seed produces the same trace, line for line, so a seed is enough to reproduce a failure.
//!
//! | module | purpose |
//! |---|---|
//! | `world` | event queue, virtual time, network |
//! | `raft` | a Raft model: one log, leaders, quorums, snapshots |
//! | `liveness` | the cluster crate's leases on virtual time |
//! | `clocks` | the cluster clock, system clock steps, and time invariants |
//! | `disk` | row storage, and data loss on power failure |
//! | `node` | node processes, which run the production code |
//! | `legs` | a model of SIP and RTP: legs as messages |
//! | `leg_routing` | messages for legs that are not on the receiving node |
//! | `admission` | turns an INVITE into a call |
//! | `phones` | callers, agents, extensions, customers |
//! | `operators` | agent sign-in and sign-out, node drains, site changes |
//! | `customers` | customers, cases and campaign calls |
//! | `channels` | conversations, connectors and their providers |
//! | `voicemail` | a shared mailbox, silence checks and saved messages |
//! | `delivery` | the invariant that no acknowledged item is lost |
//! | `erasure` | erasures, and the invariant that they leave no data behind |
//! | `upgrade` | a rolling upgrade with a feature level raise |
//! | `faults` | fault injection |
//! | `slow_nodes` | outlier detection, and leadership transfers |
//! | `restores` | backups, and restores beside the running cluster |
//! | `zones` | zone loss, and failback invariants |
//! | `apply_faults` | panics and read errors in `apply`, fencing and repair |
//! | `idempotency` | retries that race for an idempotency key |
//! | `rejections` | the invariant that a rejected call never rings |
//! | `checks` | the properties that must hold despite faults |
//! | `readers` | event stream clients that switch between nodes |
//! | `connected_calls` | invariants of connected calls |
//! | `decisions` | the state machine's decisions for a log, as JSON |
//!
//! These modules model, with messages, what the daemon does with sockets. Keep them in sync with it:
//!
//! | module | models |
//! |---|---|
//! | `admission` | `node/voice/telephony/src/signalling/admission.rs` |
//! | `legs` | `node/voice/telephony/src/legs.rs`, and the legs of `node/voice/sip` |
//! | `leg_routing` | `node/voice/telephony/src/failover/peer_relay.rs` and `orphaned_legs.rs` |
//! | `channels::connector` | `node/background/src/channels/outbox.rs` and `inbound.rs` |
//! | `erasure::job` | `node/background/src/gdpr/erasure.rs` and `wipe.rs` |
//! | `raft` | openraft |
//!
//! Not simulated: SIP and RTP themselves, registrations, RocksDB, QUIC, openraft's messages, and the crash detector's
//! sockets. These have their own tests with real processes.

mod actors;
mod admission;
mod apply_faults;
mod attendant;
mod call_control;
mod carrier;
mod channels;
mod checks;
mod clocks;
mod connected_calls;
mod customers;
pub mod decisions;
mod delivery;
mod disk;
mod erasure;
mod event_readers;
mod faults;
mod follow_me;
mod idempotency;
mod jobs;
mod leg_routing;
mod legs;
mod liveness;
mod networks;
mod node;
mod operators;
mod phones;
mod plan;
mod raft;
mod rejections;
mod restores;
mod rng;
mod site;
mod slow_nodes;
mod trace;
mod upgrade;
mod voicemail;
mod world;
mod zones;

use std::collections::BTreeMap;

use crate::faults::Fault;
pub use crate::plan::Plan;
use crate::world::{Event, Sim};

/// Start-up period without callers or faults, in ms.
pub(crate) const WARM_UP_MS: u64 = 5_000;
/// Time allowed for the cluster to quiesce after the faults stop, in ms. In that phase callers no longer hang up while
/// they wait, so one who reaches voicemail records for the full five minutes.
const QUIESCE_TIMEOUT_MS: u64 = 600_000;
/// Extra time to quiesce for each phone that is still in a call, since two agents may have to serve hundreds of
/// callers.
const QUIESCE_MS_PER_PHONE: u64 = 5_000;

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// Hash of the trace. Equal seeds give equal hashes.
    pub hash: String,
    /// The violated property and a description.
    pub violation: Option<(&'static str, String)>,
    /// The last lines of the trace, or all if requested.
    pub trace: String,
    /// Simulated time, ms.
    pub duration_ms: u64,
    /// Calls admitted.
    pub calls: usize,
    /// Calls that were connected.
    pub connected_calls: u64,
    /// Outbound campaign calls.
    pub campaign_calls: u64,
    /// Cases that were opened.
    pub cases: usize,
    /// Numbers on the DNC list.
    pub opt_outs: usize,
    /// Occurrences of each channel, pacing, erasure and upgrade activity.
    pub counts: BTreeMap<&'static str, u64>,
    /// Events read by each reader.
    pub events: usize,
    /// Log entries.
    pub entries: u64,
    /// Faults injected.
    pub faults: u64,
    /// Leader elections.
    pub elections: u64,
    /// For each condition that has a time limit, such as a stuck agent, the longest time that it persisted, in ms.
    pub longest: [(&'static str, u64); 8],
    /// The Raft log, if requested.
    pub log: decisions::Log,
}

/// Runs `plan` to completion, or until a property is violated.
///
/// # Panics
/// If the runtime cannot be built.
pub fn run(plan: Plan) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime without I/O always builds");
    runtime.block_on(simulate(plan))
}

async fn simulate(plan: Plan) -> Outcome {
    let seed = plan.seed;
    let sim = Sim::new(plan.clone());
    {
        let mut world = sim.world();
        world.schedule(0, Event::Heartbeat);
        for node in 1..=plan.nodes {
            let at = world.rng.range(0, 500);
            world.schedule(at, Event::Start(node));
        }
    }
    tokio::spawn(operators::bootstrap(sim.clone()));
    sim.run_until(WARM_UP_MS).await;
    {
        let mut world = sim.world();
        world.schedule(0, Event::Check);
        world.schedule(0, Event::Call);
        world.schedule(0, Event::OperatorAction);
        if world.plan.customers > 0 {
            world.schedule(0, Event::CrmAction);
        }
        if plan.channels {
            world.schedule(0, Event::ChannelAction);
            // Wait until there is data to erase.
            world.schedule(plan.busy_ms / 3, Event::Erase);
        }
        // Skipped when recording a log, because its replay would not reproduce these faults.
        if plan.apply_faults && plan.kill_every_ms.is_none() && !plan.full_log {
            world.schedule(0, Event::ApplyFault);
        }
        world.schedule_upgrade(1);
        match plan.kill_every_ms {
            Some(interval) => world.schedule(interval, Event::Fault(Fault::Kill)),
            None => world.schedule(0, Event::Fault(Fault::Any)),
        }
    }
    sim.run_until(WARM_UP_MS + plan.busy_ms).await;
    sim.world().stop_faults();
    let mut until = WARM_UP_MS + plan.busy_ms;
    let phones = sim.world().far_ends.values().filter(|far| far.is_live()).count();
    let deadline = until + QUIESCE_TIMEOUT_MS + QUIESCE_MS_PER_PHONE * phones as u64;
    loop {
        until += 5_000;
        sim.run_until(until).await;
        let mut world = sim.world();
        if world.checks.has_violation() {
            break;
        }
        if world.is_quiescent() {
            break;
        }
        if until > deadline {
            let reason = world.describe_outstanding();
            world.record_violation("quiescence", reason);
            break;
        }
    }
    // Let the remaining timers of ended calls fire.
    if !sim.world().checks.has_violation() {
        let mut deadline = until + 120_000;
        sim.run_until(deadline).await;
        // Voicemail and echo test timers run for five minutes.
        while deadline < until + 320_000 && sim.world().has_call_timers() {
            deadline += 20_000;
            sim.run_until(deadline).await;
        }
        // The last entry may still be in flight to a node.
        let mut extra_ms = 0;
        while !sim.world().all_caught_up() && extra_ms < 1_000 {
            extra_ms += 10;
            sim.run_until(deadline + extra_ms).await;
        }
        let mut world = sim.world();
        if !world.checks.has_violation() {
            world.check_end();
        }
        if !world.checks.has_violation() {
            world.audit(true);
        }
    }
    let mut world = sim.world();
    let outcome = Outcome {
        seed,
        hash: world.trace.hash(),
        violation: world.checks.violation(),
        trace: world.trace.text(),
        duration_ms: world.now(),
        calls: world.arrived.len(),
        connected_calls: world.checks.connected_count,
        campaign_calls: world.oracle.dials,
        cases: world.oracle.cases,
        opt_outs: world.oracle.opted_out.len(),
        counts: std::mem::take(&mut world.checks.counts),
        events: world.readers.events_read(),
        entries: world.raft.last(),
        faults: world.checks.faults,
        elections: world.raft.elections,
        longest: world.checks.longest(),
        log: std::mem::take(&mut world.log),
    };
    // Break the reference cycle between the nodes' tasks and the world, so that both are freed.
    let nodes = std::mem::take(&mut world.nodes);
    drop(world);
    drop(nodes);
    outcome
}
