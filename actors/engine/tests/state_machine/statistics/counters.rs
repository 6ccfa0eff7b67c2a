//! Checks the statistics counters against known values: callers, offers, agent times and 15-minute intervals.

use strowger_model::call::Cause;
use strowger_model::command::Action;
use strowger_model::ids::{AgentId, CallId, LegId};
use strowger_model::pbx::parking::ParkSpec;
use strowger_model::statistics::counters::{STATS_INTERVAL_MS, StatsCounters, Subject};

use crate::call::attended_transfer::attended_transfer;
use crate::harness::{START_MS, World, agent_key, held, queue_key, site};
use crate::pbx::transfer::{establish_call, hang_up, refer};
use crate::rows::Replica;

fn queue(name: &str) -> Subject {
    Subject::Queue(queue_key(name).1)
}

fn agent(name: &str) -> Subject {
    Subject::Agent(agent_key(name).1)
}

#[test]
fn answers_and_abandons_are_compared_with_the_queues_target() {
    let mut site = site();
    let name = queue_key("support").1;
    let spec = site.queues.get_mut(&name).expect("configured queue");
    (spec.sl_ms, spec.short_abandon_ms) = (7_000, 3_000);
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    for (wait, in_target, short) in [(2_999, 1, 1), (3_000, 1, 0), (7_000, 1, 0), (7_001, 0, 0)] {
        let before = world.queue_stats("support");
        let call = world.call("anonymous", "4008");
        world.advance(wait);
        world.caller_hangs_up(call);
        let after = world.queue_stats("support");
        let counted = (
            after.abandoned - before.abandoned,
            after.abandoned_in_target - before.abandoned_in_target,
            after.short_abandoned - before.short_abandoned,
        );
        assert_eq!(counted, (1, in_target, short), "after {wait} ms");
    }
    for (wait, in_target) in [(7_000, 1), (7_001, 0)] {
        let before = world.queue_stats("support");
        let call = world.call("anonymous", "4008");
        world.advance(wait);
        world.sign_in("amy");
        world.run();
        world.agent_answers(call);
        world.caller_hangs_up(call);
        world.act(Action::SignOut { agent: AgentId::from("amy") });
        world.run();
        let after = world.queue_stats("support");
        let counted = (
            after.answered - before.answered,
            after.answered_in_target - before.answered_in_target,
            after.answered_wait_ms - before.answered_wait_ms,
        );
        assert_eq!(counted, (1, in_target, wait), "after {wait} ms");
    }
}

#[test]
fn handle_time_components_add_up_to_busy_time() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.advance(4_000);
    world.agent_answers(call);
    world.advance(30_000);
    let (near, far) = (world.caller_leg(call), world.far_leg(call));
    world.observe(call, vec![held(far, true)]);
    world.advance(6_000);
    // While both parties hold the call at once, the overlapping hold time is counted only once.
    world.observe(call, vec![held(near, true)]);
    world.observe(call, vec![held(far, false)]);
    world.advance(1_000);
    world.observe(call, vec![held(near, false)]);
    world.advance(20_000);
    world.end_leg(call, far, Cause::NORMAL);
    world.advance(60_000);
    for counters in [world.queue_stats("support"), world.agent_stats("bob")] {
        let parts = (counters.ring_ms, counters.talk_ms, counters.hold_ms, counters.wrap_ms);
        assert_eq!(parts, (4_000, 50_000, 7_000, 10_000));
        assert_eq!((counters.offers, counters.missed, counters.answered), (1, 0, 1));
        assert_eq!(counters.aht_ms(), Some(67_000));
    }
    assert_eq!(world.agent_stats("bob").busy_ms, 71_000);
    let cdr = world.cdr(call);
    assert_eq!(cdr.talk_ms, 57_000, "CDR talk time includes hold");
}

#[test]
fn missed_offer_counts_for_queue_and_agent() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.advance(15_000);
    world.caller_hangs_up(call);
    for counters in [world.queue_stats("support"), world.agent_stats("bob")] {
        assert_eq!((counters.offers, counters.missed), (1, 1));
        assert_eq!(counters.ring_ms, 15_000);
        assert_eq!(counters.missed_rate(), Some(1_000));
    }
}

/// Connects a caller to Amy. Returns the call and her leg.
fn served_by_amy() -> (World, CallId, LegId) {
    let mut site = site();
    site.parking.insert("701".to_string(), ParkSpec::default());
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1004", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world.sign_in("amy");
    let call = world.call("1006", "4008");
    world.agent_answers(call);
    world.advance(10_000);
    let amy = world.far_leg(call);
    (world, call, amy)
}

/// The transfer counts of Amy and of the queue.
fn transfers(world: &World) -> (u64, u64) {
    let (agent, queue) = (world.agent_stats("amy"), world.queue_stats("support"));
    (agent.transfers, queue.transfers)
}

#[test]
fn blind_transfer_is_counted_once() {
    for (hangs_up_first, node_fails) in [(false, false), (true, false), (true, true)] {
        let (mut world, call, amy) = served_by_amy();
        refer(&mut world, call, amy, "1002");
        if hangs_up_first {
            hang_up(&mut world, call, amy);
        }
        if node_fails {
            let owner = world.row(call).owner;
            world.node_down(owner.0, 1);
            world.run();
        }
        assert_eq!(transfers(&world), (0, 0), "the target has not answered yet");
        let colleague = world.leg_at(call, "sip:1002@desk");
        world.answer_leg(call, colleague);
        world.advance(60_000);
        world.caller_hangs_up(call);
        assert_eq!(transfers(&world), (1, 1), "node fails: {node_fails}");
    }
    let (mut world, call, amy) = served_by_amy();
    refer(&mut world, call, amy, "4009");
    assert_eq!(transfers(&world), (1, 1), "to another queue");
}

#[test]
fn attended_transfer_is_counted_once() {
    // Amy consults a colleague, is called by one, or consults another queue, where Dan answers.
    for (from, to) in [("1001", "1002"), ("1002", "1001"), ("1001", "4009")] {
        for refers_first_call in [true, false] {
            let (mut world, call, amy) = served_by_amy();
            world.sign_in("dan");
            let (other, caller, callee) = establish_call(&mut world, from, to);
            let consult_leg = if from == "1001" { caller } else { callee };
            if refers_first_call {
                attended_transfer(&mut world, (call, amy), (other, consult_leg));
            } else {
                attended_transfer(&mut world, (other, consult_leg), (call, amy));
            }
            world.advance(60_000);
            assert_eq!(transfers(&world), (1, 1), "{from} to {to}");
            assert_eq!(world.agent_stats("dan").transfers, 0);
        }
    }
}

#[test]
fn failed_transfers_parking_and_requeues_are_not_counted() {
    for case in ["refused", "parked", "phone failure"] {
        let (mut world, call, amy) = served_by_amy();
        match case {
            "refused" => {
                refer(&mut world, call, amy, "1002");
                let colleague = world.leg_at(call, "sip:1002@desk");
                world.end_leg(call, colleague, Cause::BUSY);
            }
            "parked" => refer(&mut world, call, amy, "701"),
            _ => world.end_leg(call, amy, Cause::NO_RESPONSE),
        }
        assert!(world.is_live(call), "{case}");
        assert_eq!(transfers(&world), (0, 0), "{case}");
    }
}

#[test]
fn events_are_counted_in_the_interval_they_occur() {
    let mut world = World::with_agents(&["bob"]);
    let offset = world.now % STATS_INTERVAL_MS;
    world.advance(STATS_INTERVAL_MS - offset - 2_000);
    let first = world.now + 2_000 - STATS_INTERVAL_MS;
    assert_eq!(first % STATS_INTERVAL_MS, 0);
    let call = world.call("anonymous", "4008");
    world.advance(5_000);
    world.agent_answers(call);
    world.advance(STATS_INTERVAL_MS);
    world.caller_hangs_up(call);
    world.advance(3 * STATS_INTERVAL_MS);
    let intervals = world.intervals(&queue("support"));
    let actual: Vec<_> =
        intervals.iter().map(|(at, t)| ((at - first) / STATS_INTERVAL_MS, t.entered, t.answered, t.talk_ms)).collect();
    assert_eq!(actual, [(0, 1, 0, 0), (1, 0, 1, 0), (2, 0, 0, STATS_INTERVAL_MS)], "entered, answered, talked");
}

#[test]
fn staffed_time_is_split_across_intervals() {
    let mut world = World::with_agents(&[]);
    let offset = world.now % STATS_INTERVAL_MS;
    world.advance(STATS_INTERVAL_MS - offset + 60_000);
    let second = world.now - 60_000;
    world.sign_in("bob");
    world.advance(2 * STATS_INTERVAL_MS);
    let bob = AgentId::from("bob");
    world.act(Action::Pause { agent: bob.clone(), reason: "lunch".into() });
    world.advance(30_000);
    world.act(Action::SignOut { agent: bob });
    let actual: Vec<_> = world
        .intervals(&agent("bob"))
        .iter()
        .map(|(at, t)| ((at - second) / STATS_INTERVAL_MS, t.staffed_ms, t.paused_ms))
        .collect();
    assert_eq!(actual, [(0, STATS_INTERVAL_MS - 60_000, 0), (1, STATS_INTERVAL_MS, 0), (2, 60_000 + 30_000, 30_000),]);
    let live = world.agent_stats("bob");
    assert_eq!(live.staffed_ms, 2 * STATS_INTERVAL_MS + 30_000);
    assert_eq!(live.occupancy(), Some(0));
    assert!(world.now > START_MS);
}

#[test]
fn stats_survive_a_restart_at_every_step() {
    let mut world = World::with_agents(&["bob"]);
    let mut served = 0;
    for _ in 0..3 {
        let call = world.call("anonymous", "4008");
        world.replica = Replica::restored(&world.replica.rows);
        world.reconcile();
        world.agent_answers(call);
        world.replica = Replica::restored(&world.replica.rows);
        world.caller_hangs_up(call);
        world.reconcile();
        world.advance(400_000);
        world.replica = Replica::restored(&world.replica.rows);
        served += 1;
        let live = world.queue_stats("support");
        assert_eq!((live.entered, live.answered), (served, served));
        let mut sum = StatsCounters::default();
        let intervals = world.intervals(&queue("support"));
        intervals.iter().for_each(|(_, counters)| sum.add(counters));
        assert_eq!(sum, live);
    }
}
