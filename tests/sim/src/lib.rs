//! The exchange under simulation: the real state machine, actors, cluster duties and
//! leases on several nodes. The network, the disks, the clocks and all phones are simulated
//! from one seed, on virtual time and without sockets.
//!
//! The same seed gives the same run to the last line of its trace, so a failure can be named by
//! a number.
//!
//! | module | what it does |
//! |---|---|
//! | `world` | the queue of events, virtual time, the network |
//! | `agreement` | a stand-in for Raft: one log, leaders, quorums, snapshots |
//! | `liveness` | the leases of the cluster crate on virtual time |
//! | `clocks` | the cluster clock, steps of system clocks, and the invariants of time |
//! | `disk` | rows, and their loss in a power failure |
//! | `node` | incarnations of nodes, which run the exchange's own code |
//! | `exchange` | a stand-in for SIP and RTP: legs as messages |
//! | `routing` | messages for legs that are not here |
//! | `admission` | an INVITE becomes a call |
//! | `phones` | callers, agents, lines, customers |
//! | `operators` | sign agents in and out, drain nodes, change the site |
//! | `customers` | customers with their cases, and calls for campaigns |
//! | `channels` | conversations, connectors and their providers |
//! | `voicemail` | a shared box, screening verdicts and kept messages |
//! | `delivery` | the invariant that no acknowledged item is lost |
//! | `erasure` | erasures, and the invariant that they leave nothing |
//! | `upgrade` | a rolling upgrade with a feature level raise |
//! | `faults` | the faults |
//! | `zones` | zone loss, and the invariants of failback |
//! | `apply_faults` | panics and read errors in `apply`, the fence and the repair |
//! | `idempotency` | retries that race for an idempotency key |
//! | `rejections` | the invariant that a rejected call never rings |
//! | `checks` | the properties that must hold all the same |
//! | `readers` | clients that read the events at changing nodes |
//! | `promises` | what no entry may do to a call in which two parties talk |
//! | `decisions` | what the core decides on a log, as JSON |
//!
//! These modules repeat in messages what the daemon does with sockets. A change there has to be made here too:
//!
//! | module | repeats |
//! |---|---|
//! | `admission` | `node/voice/telephony/src/signalling/admission.rs` |
//! | `exchange` | `node/voice/telephony/src/legs.rs`, and the legs of `node/voice/sip` |
//! | `routing` | `node/voice/telephony/src/failover/peer_relay.rs` and `orphaned_legs.rs` |
//! | `channels::connector` | `node/background/src/channels/outbox.rs` and `inbound.rs` |
//! | `erasure::job` | `node/background/src/gdpr/search.rs` and `wipe.rs` |
//! | `agreement` | openraft |
//!
//! Not simulated: SIP and RTP themselves, registrations, RocksDB, QUIC, openraft's messages,
//! the sockets of the death watch. Those have tests of their own with real processes.

mod actors;
mod admission;
mod agreement;
mod apply_faults;
mod attendant;
mod call_control;
mod carrier;
mod chance;
mod channels;
mod checks;
mod clocks;
mod customers;
pub mod decisions;
mod delivery;
mod disk;
mod erasure;
mod exchange;
mod faults;
mod follow_me;
mod idempotency;
mod jobs;
mod liveness;
mod networks;
mod node;
mod operators;
mod phones;
mod plan;
mod promises;
mod readers;
mod rejections;
mod routing;
mod site;
mod trace;
mod upgrade;
mod voicemail;
mod world;
mod zones;

use std::collections::BTreeMap;

use crate::faults::Fault;
pub use crate::plan::Plan;
use crate::world::{Event, Sim};

/// How long there are neither callers nor faults at the start, ms.
pub(crate) const QUIET_START: u64 = 5_000;
/// How long the exchange may take, in ms, to finish everything after the faults have ended.
/// Waiting callers no longer hang up by then, so one who reaches voicemail records for the full five minutes.
const REST_MAX: u64 = 600_000;
/// Added for each phone in a call, since two agents may have to serve hundreds of callers.
const REST_PER_PHONE: u64 = 5_000;

/// The result of a run.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The seed.
    pub seed: u64,
    /// Hash over the trace: equal for equal seeds.
    pub hash: String,
    /// The broken property, and a description.
    pub broken: Option<(&'static str, String)>,
    /// The last lines of the trace, or all if requested.
    pub trace: String,
    /// Simulated time, ms.
    pub lasted_ms: u64,
    /// Calls admitted.
    pub calls: usize,
    /// Calls in which two parties talked.
    pub talks: u64,
    /// Calls in which a customer was dialled for a campaign.
    pub campaign_calls: u64,
    /// Cases that were opened.
    pub cases: usize,
    /// Numbers that nobody may dial any more.
    pub opt_outs: usize,
    /// How often each activity of channels, pacing, erasure and upgrades occurred.
    pub counts: BTreeMap<&'static str, u64>,
    /// Events that each reader read.
    pub events: usize,
    /// Entries of the log.
    pub entries: u64,
    /// Faults.
    pub faults: u64,
    /// Elections.
    pub elections: u64,
    /// The longest duration of each thing that must not last long, in ms.
    pub longest: [(&'static str, u64); 8],
    /// The log, when it was wanted.
    pub log: decisions::Log,
}

/// Runs `plan` to its end, or until a property is broken.
///
/// # Panics
/// When no runtime can be made.
pub fn run(plan: Plan) -> Outcome {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .expect("a runtime without sockets needs nothing that can be missing");
    runtime.block_on(play(plan))
}

async fn play(plan: Plan) -> Outcome {
    let seed = plan.seed;
    let sim = Sim::new(plan.clone());
    {
        let mut world = sim.world();
        world.after(0, Event::Heartbeat);
        for node in 1..=plan.nodes {
            let at = world.chance.within(0, 500);
            world.after(at, Event::Start(node));
        }
    }
    tokio::spawn(operators::establish(sim.clone()));
    sim.play(QUIET_START).await;
    {
        let mut world = sim.world();
        world.after(0, Event::Look);
        world.after(0, Event::Call);
        world.after(0, Event::Operate);
        if world.plan.customers > 0 {
            world.after(0, Event::Work);
        }
        if plan.channels {
            world.after(0, Event::Converse);
            // By then there is something to erase.
            world.after(plan.busy_ms / 3, Event::Erase);
        }
        // A recorded log is replayed without fault injection.
        if plan.apply_faults && plan.kill_every_ms.is_none() && !plan.whole_log {
            world.after(0, Event::ApplyFault);
        }
        world.schedule_upgrade(1);
        match plan.kill_every_ms {
            Some(every) => world.after(every, Event::Fault(Fault::Kill)),
            None => world.after(0, Event::Fault(Fault::Any)),
        }
    }
    sim.play(QUIET_START + plan.busy_ms).await;
    sim.world().calm_down();
    let mut until = QUIET_START + plan.busy_ms;
    let phones = sim.world().fars.values().filter(|far| far.is_live()).count();
    let last = until + REST_MAX + REST_PER_PHONE * phones as u64;
    loop {
        until += 5_000;
        sim.play(until).await;
        let mut world = sim.world();
        if world.checks.is_broken() {
            break;
        }
        if world.is_quiet() {
            break;
        }
        if until > last {
            let why = world.going_on();
            world.broken("rest", why);
            break;
        }
    }
    // Timers of calls that are over still fire.
    if !sim.world().checks.is_broken() {
        let mut last = until + 120_000;
        sim.play(last).await;
        // Those of voicemail and the echo test run for five minutes.
        while last < until + 320_000 && sim.world().has_call_timers() {
            last += 20_000;
            sim.play(last).await;
        }
        // The last entry may still be on its way to a node.
        let mut more = 0;
        while !sim.world().is_level() && more < 1_000 {
            more += 10;
            sim.play(last + more).await;
        }
        let mut world = sim.world();
        if !world.checks.is_broken() {
            world.check_end();
        }
        if !world.checks.is_broken() {
            world.audit(true);
        }
    }
    let mut world = sim.world();
    let outcome = Outcome {
        seed,
        hash: world.trace.hash(),
        broken: world.checks.broken(),
        trace: world.trace.text(),
        lasted_ms: world.now(),
        calls: world.arrived.len(),
        talks: world.checks.talked,
        campaign_calls: world.books.dials,
        cases: world.books.cases,
        opt_outs: world.books.opted_out.len(),
        counts: std::mem::take(&mut world.checks.counts),
        events: world.readers.read(),
        entries: world.agreement.last(),
        faults: world.checks.faults,
        elections: world.agreement.elections,
        longest: world.checks.longest(),
        log: std::mem::take(&mut world.log),
    };
    // The nodes' tasks and the world refer to each other: separate them, so that both are freed.
    let nodes = std::mem::take(&mut world.nodes);
    drop(world);
    drop(nodes);
    outcome
}
