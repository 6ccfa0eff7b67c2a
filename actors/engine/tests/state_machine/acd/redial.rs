//! Redial: which callers resume their saved queue position.

use strowger_model::call::Disposition;
use strowger_model::ids::{CallId, QueueName};
use strowger_state::State;

use crate::harness::World;
use crate::rows::Replica;
use crate::site::{queue_key, site};

fn position(world: &World, call: CallId) -> Option<u64> {
    world.state(|state| state.queue_position(&state.calls[&call]))
}

fn saved_count(world: &World) -> usize {
    world.state(|state| state.saved_positions.len())
}

/// The numbers of a queue's callers, in service order.
fn waiting_numbers(world: &World, queue: &str) -> Vec<String> {
    world.state(|state| {
        let key = queue_key(queue);
        let waiting = state.waiting_calls(&key);
        waiting.map(|call| call.from.number.clone()).collect()
    })
}

#[test]
fn timely_redial_resumes_the_queue_position() {
    let mut world = World::new();
    let first = world.call("1005", "4008");
    world.advance(20_000);
    let second = world.call("1006", "4008");
    world.advance(1_000);
    world.caller_hangs_up(first);
    assert_eq!(waiting_numbers(&world, "support"), ["1006"]);
    world.advance(59_999);
    let redial = world.call("1005", "4008");
    assert_eq!((position(&world, redial), position(&world, second)), (Some(1), Some(2)));
    assert_eq!(saved_count(&world), 0, "a saved position is used once");
    let resumed = world.events();
    let resumed = resumed.iter().find(|event| event.kind == "call.place_resumed");
    assert_eq!(resumed.map(|event| &*event.entity), Some(&*redial.to_string()));
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    assert_eq!(world.offered_to(redial).as_deref(), Some("bob"));
    world.agent_answers(redial);
    // Stats and CDRs count two calls, each with its own wait time.
    world.advance(5_000);
    world.caller_hangs_up(redial);
    let (abandoned, answered) = (world.cdr(first), world.cdr(redial));
    assert_eq!((abandoned.disposition, abandoned.wait_ms()), (Disposition::Abandoned, Some(21_000)));
    assert_eq!((answered.disposition, answered.wait_ms()), (Disposition::Answered, Some(0)));
    let stats = world.queue_stats("support");
    assert_eq!((stats.entered, stats.abandoned, stats.answered), (3, 1, 1));
}

#[test]
fn late_or_unmatched_redial_joins_at_the_back() {
    for (from, to, pause_ms, expected) in [
        ("1005", "4008", 60_000, 2),
        ("1007", "4008", 1_000, 2),
        ("1005", "4009", 1_000, 2),
        ("1005", "4008", 59_000, 1),
    ] {
        let mut world = World::new();
        let first = world.call("1005", "4008");
        world.call("1006", "4008");
        world.call("1006", "4009");
        world.caller_hangs_up(first);
        world.advance(pause_ms);
        let redial = world.call(from, to);
        let found = position(&world, redial);
        assert_eq!(found, Some(expected), "{from} to {to} after {pause_ms} ms");
    }
    let mut world = World::new();
    let first = world.call("anonymous", "4008");
    world.call("1006", "4008");
    world.caller_hangs_up(first);
    assert_eq!(saved_count(&world), 0, "anonymous callers are indistinguishable");
    let redial = world.call("anonymous", "4008");
    assert_eq!(position(&world, redial), Some(2));
}

#[test]
fn redial_matches_e164_numbers() {
    let mut world = World::new();
    let first = world.call("+861062345678", "4008");
    world.call("1006", "4008");
    world.caller_hangs_up(first);
    let redial = world.call("+861062345678", "4008");
    assert_eq!(position(&world, redial), Some(1));
}

#[test]
fn only_the_best_position_is_saved_and_it_is_used_once() {
    let mut world = World::new();
    let first = world.call("1005", "4008");
    world.call("1006", "4008");
    let third = world.call("1005", "4008");
    world.caller_hangs_up(first);
    world.advance(1_000);
    world.caller_hangs_up(third);
    assert_eq!(saved_count(&world), 1);
    let redial = world.call("1005", "4008");
    let second_redial = world.call("1005", "4008");
    assert_eq!((position(&world, redial), position(&world, second_redial)), (Some(1), Some(3)));
    // Abandoning again saves the same position.
    world.caller_hangs_up(redial);
    let third_redial = world.call("1005", "4008");
    assert_eq!(position(&world, third_redial), Some(1));
}

#[test]
fn answered_or_evicted_callers_save_no_position() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("1005", "4008");
    world.agent_answers(call);
    world.caller_hangs_up(call);
    assert_eq!(saved_count(&world), 0);
    let mut world = World::new();
    let call = world.call("1005", "4008");
    let mut new_site = site();
    new_site.queues.remove(&QueueName::from("support"));
    new_site.numbers.remove("4008");
    for agent in new_site.agents.values_mut() {
        agent.queues.remove(&QueueName::from("support"));
    }
    world.apply_site(new_site, 1);
    world.run();
    assert_eq!(world.call_state(call), "over");
    assert_eq!(saved_count(&world), 0, "the queue was deleted");
}

#[test]
fn zero_redial_window_disables_saved_positions() {
    let mut config = site();
    for spec in config.queues.values_mut() {
        spec.treatment.redial_ms = 0;
    }
    let mut world = World::with_site(config);
    let first = world.call("1005", "4008");
    world.call("1006", "4008");
    world.caller_hangs_up(first);
    assert_eq!(saved_count(&world), 0);
    let redial = world.call("1005", "4008");
    assert_eq!(position(&world, redial), Some(2));
}

#[test]
fn position_survives_node_loss_and_restart() {
    let mut world = World::new();
    let first = world.call("1005", "4008");
    let owner = world.row(first).owner;
    let survivor = (1..=6).find(|index| world.state(|state| state.holder(crate::site::address(*index)) != Some(owner)));
    let survivor = survivor.expect("three nodes share the addresses");
    world.invite_at(survivor, "1006", "4008");
    // Bar the address on the other nodes so that the call is lost with its node: in this failover mode, a call cannot
    // move to another address.
    let others: Vec<u64> = (1..=3).filter(|node| *node != owner.0).collect();
    let address = world.row(first).address;
    world.bar_address(address, &others);
    world.node_down(owner.0, 1);
    world.reconcile();
    assert_eq!(world.cdr(first).disposition, Disposition::NodeLost);
    assert_eq!(waiting_numbers(&world, "support"), ["1006"]);
    // The stored rows suffice to restore the saved positions.
    let restarted = Replica::restored(&world.replica.rows);
    let positions = world.state(|state| state.saved_positions.clone());
    assert_eq!(*restarted.state.read().saved_positions, positions);
    assert_eq!(restarted.state.read().check_invariants(), Vec::<String>::new());
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
    let redial = world.invite_at(survivor, "1005", "4008");
    assert!(matches!(redial, strowger_model::command::Reply::Call { .. }));
    assert_eq!(waiting_numbers(&world, "support"), ["1005", "1006"]);
}
