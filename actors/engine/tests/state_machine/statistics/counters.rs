//! Statistics counters against known values: callers, offers, agent times and 15-minute intervals.

use strowger_model::call::Cause;
use strowger_model::command::Action;
use strowger_model::ids::{AgentId, CallId, LegId};
use strowger_model::pbx::parking::ParkSpec;
use strowger_model::statistics::tally::{QUARTER_MS, StatsCounters, Subject};

use crate::call::join::connect;
use crate::harness::{BEGIN, World, agent_key, held, queue_key, site};
use crate::pbx::transfer::{hangs_up, refer, talk};
use crate::rows::Copy;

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
        let before = world.figure("support");
        let call = world.call("anonymous", "4008");
        world.advance(wait);
        world.leaves(call);
        let after = world.figure("support");
        let counted = (
            after.abandoned - before.abandoned,
            after.abandoned_in_target - before.abandoned_in_target,
            after.short_abandoned - before.short_abandoned,
        );
        assert_eq!(counted, (1, in_target, short), "after {wait} ms");
    }
    for (wait, in_target) in [(7_000, 1), (7_001, 0)] {
        let before = world.figure("support");
        let call = world.call("anonymous", "4008");
        world.advance(wait);
        world.sign_in("amy");
        world.run();
        world.agent_answers(call);
        world.leaves(call);
        world.act(Action::SignOut { agent: AgentId::from("amy") });
        world.run();
        let after = world.figure("support");
        let counted = (
            after.answered - before.answered,
            after.answered_in_target - before.answered_in_target,
            after.answered_wait_ms - before.answered_wait_ms,
        );
        assert_eq!(counted, (1, in_target, wait), "after {wait} ms");
    }
}

#[test]
fn the_parts_of_handling_add_up_to_the_agents_busy_time() {
    let mut world = World::at_work(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.advance(4_000);
    world.agent_answers(call);
    world.advance(30_000);
    let (near, far) = (world.caller_leg(call), world.far_leg(call));
    world.observe(call, vec![held(far, true)]);
    world.advance(6_000);
    // While both hold, only one hold is counted.
    world.observe(call, vec![held(near, true)]);
    world.observe(call, vec![held(far, false)]);
    world.advance(1_000);
    world.observe(call, vec![held(near, false)]);
    world.advance(20_000);
    world.ends(call, far, Cause::NORMAL);
    world.advance(60_000);
    for tally in [world.figure("support"), world.agent_figure("bob")] {
        let parts = (tally.ring_ms, tally.talk_ms, tally.hold_ms, tally.wrap_ms);
        assert_eq!(parts, (4_000, 50_000, 7_000, 10_000));
        assert_eq!((tally.offers, tally.missed, tally.answered), (1, 0, 1));
        assert_eq!(tally.mean_handling_ms(), Some(67_000));
    }
    assert_eq!(world.agent_figure("bob").busy_ms, 71_000);
    let cdr = world.cdr(call);
    assert_eq!(cdr.talk_ms, 57_000, "CDR talk time includes hold");
}

#[test]
fn a_missed_offer_is_counted_for_queue_and_agent() {
    let mut world = World::at_work(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.advance(15_000);
    world.leaves(call);
    for tally in [world.figure("support"), world.agent_figure("bob")] {
        assert_eq!((tally.offers, tally.missed), (1, 1));
        assert_eq!(tally.ring_ms, 15_000);
        assert_eq!(tally.missed_share(), Some(1_000));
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
    let (own, queue) = (world.agent_figure("amy"), world.figure("support"));
    (own.transfers, queue.transfers)
}

#[test]
fn caller_passed_on_without_a_question_is_counted_once() {
    for (hangs_up_first, node_dies) in [(false, false), (true, false), (true, true)] {
        let (mut world, call, amy) = served_by_amy();
        refer(&mut world, call, amy, "1002");
        if hangs_up_first {
            hangs_up(&mut world, call, amy);
        }
        if node_dies {
            let owner = world.row(call).owner;
            world.node_down(owner.0, 1);
            world.run();
        }
        assert_eq!(transfers(&world), (0, 0), "the target has not answered yet");
        let colleague = world.leg_at(call, "sip:1002@desk");
        world.answers(call, colleague);
        world.advance(60_000);
        world.leaves(call);
        assert_eq!(transfers(&world), (1, 1), "node fails: {node_dies}");
    }
    let (mut world, call, amy) = served_by_amy();
    refer(&mut world, call, amy, "4009");
    assert_eq!(transfers(&world), (1, 1), "to another queue");
}

#[test]
fn caller_passed_on_after_a_question_is_counted_once() {
    // Amy consults a colleague, is called by one, or consults another queue, where Dan answers.
    for (from, to) in [("1001", "1002"), ("1002", "1001"), ("1001", "4009")] {
        for asks_in_first in [true, false] {
            let (mut world, call, amy) = served_by_amy();
            world.sign_in("dan");
            let (other, caller, called) = talk(&mut world, from, to);
            let own = if from == "1001" { caller } else { called };
            if asks_in_first {
                connect(&mut world, (call, amy), (other, own));
            } else {
                connect(&mut world, (other, own), (call, amy));
            }
            world.advance(60_000);
            assert_eq!(transfers(&world), (1, 1), "{from} to {to}");
            assert_eq!(world.agent_figure("dan").transfers, 0);
        }
    }
}

#[test]
fn callers_who_come_back_or_are_parked_are_no_transfers() {
    for way in ["refused", "parked", "phone failure"] {
        let (mut world, call, amy) = served_by_amy();
        match way {
            "refused" => {
                refer(&mut world, call, amy, "1002");
                let colleague = world.leg_at(call, "sip:1002@desk");
                world.ends(call, colleague, Cause::BUSY);
            }
            "parked" => refer(&mut world, call, amy, "701"),
            _ => world.ends(call, amy, Cause::SILENCE),
        }
        assert!(world.is_live(call), "{way}");
        assert_eq!(transfers(&world), (0, 0), "{way}");
    }
}

#[test]
fn each_fact_stands_in_the_quarter_in_which_it_happened() {
    let mut world = World::at_work(&["bob"]);
    let into = world.now % QUARTER_MS;
    world.advance(QUARTER_MS - into - 2_000);
    let first = world.now + 2_000 - QUARTER_MS;
    assert_eq!(first % QUARTER_MS, 0);
    let call = world.call("anonymous", "4008");
    world.advance(5_000);
    world.agent_answers(call);
    world.advance(QUARTER_MS);
    world.leaves(call);
    world.advance(3 * QUARTER_MS);
    let quarters = world.quarters(&queue("support"));
    let told: Vec<_> =
        quarters.iter().map(|(at, t)| ((at - first) / QUARTER_MS, t.entered, t.answered, t.talk_ms)).collect();
    assert_eq!(told, [(0, 1, 0, 0), (1, 0, 1, 0), (2, 0, 0, QUARTER_MS)], "entered, answered, talked");
}

#[test]
fn time_at_work_is_spread_over_its_quarters() {
    let mut world = World::at_work(&[]);
    let into = world.now % QUARTER_MS;
    world.advance(QUARTER_MS - into + 60_000);
    let second = world.now - 60_000;
    world.sign_in("bob");
    world.advance(2 * QUARTER_MS);
    let bob = AgentId::from("bob");
    world.act(Action::Pause { agent: bob.clone(), reason: "lunch".into() });
    world.advance(30_000);
    world.act(Action::SignOut { agent: bob });
    let told: Vec<_> = world
        .quarters(&agent("bob"))
        .iter()
        .map(|(at, t)| ((at - second) / QUARTER_MS, t.staffed_ms, t.paused_ms))
        .collect();
    assert_eq!(told, [(0, QUARTER_MS - 60_000, 0), (1, QUARTER_MS, 0), (2, 60_000 + 30_000, 30_000),]);
    let live = world.agent_figure("bob");
    assert_eq!(live.staffed_ms, 2 * QUARTER_MS + 30_000);
    assert_eq!(live.occupancy(), Some(0));
    assert!(world.now > BEGIN);
}

#[test]
fn figures_survive_a_restart_at_every_step() {
    let mut world = World::at_work(&["bob"]);
    let mut served = 0;
    for _ in 0..3 {
        let call = world.call("anonymous", "4008");
        world.copy = Copy::restored(&world.copy.rows);
        world.reconcile();
        world.agent_answers(call);
        world.copy = Copy::restored(&world.copy.rows);
        world.leaves(call);
        world.reconcile();
        world.advance(400_000);
        world.copy = Copy::restored(&world.copy.rows);
        served += 1;
        let live = world.figure("support");
        assert_eq!((live.entered, live.answered), (served, served));
        let mut sum = StatsCounters::default();
        let quarters = world.quarters(&queue("support"));
        quarters.iter().for_each(|(_, tally)| sum.add(tally));
        assert_eq!(sum, live);
    }
}
