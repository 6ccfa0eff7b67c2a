//! Queue callers whom an agent keeps on hold for too long.

use strowger_model::acd::agent::AgentState;
use strowger_model::ids::{CallId, LegId};
use strowger_model::limits;
use strowger_model::time::TimeMs;

use crate::harness::{World, held, site};
use crate::pbx::transfer::{hang_up, transfers};

/// Hold time after which a caller returns to the queue.
const RETURN_MS: u64 = 300_000;

/// Amy answers a call and puts it on hold. Returns the call and her leg.
fn put_call_on_hold() -> (World, CallId, LegId) {
    let mut site = site();
    for queue in site.queues.values_mut() {
        queue.hold_return_ms = RETURN_MS;
    }
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world.sign_in("amy");
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    world.observe(call, vec![held(amy, true)]);
    world.run();
    (world, call, amy)
}

/// True if the hold is flagged to supervisors as overdue.
fn is_overdue(world: &World, call: CallId) -> bool {
    let now = TimeMs(world.now);
    world.state(|state| state.overdue_hold(&state.calls[&call], now).is_some())
}

#[test]
fn long_hold_returns_caller_to_front_of_queue() {
    let (mut world, call, _) = put_call_on_hold();
    world.advance(limits::HOLD_MAX_MS - 1);
    assert!(!is_overdue(&world, call));
    world.advance(1);
    assert!(is_overdue(&world, call));
    let later = world.call("anonymous", "4008");
    world.advance(RETURN_MS - limits::HOLD_MAX_MS - 1);
    assert_eq!(world.call_state(call), "held");
    world.advance(1);
    assert_eq!(world.call_state(call), "queued");
    assert!(!is_overdue(&world, call));
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.sign_in("bob");
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    assert_eq!(world.offered_to(later), None);
    world.agent_answers(call);
    world.caller_hangs_up(call);
    let expected = [("amy".to_string(), "queue:support".to_string(), 200)];
    assert_eq!(transfers(&world, call), expected);
}

#[test]
fn caller_stays_on_hold_during_a_consultation() {
    let (mut world, call, amy) = put_call_on_hold();
    let consultation = world.call("1001", "1006");
    let colleague = world.far_leg(consultation);
    world.answer_leg(consultation, colleague);
    world.advance(RETURN_MS);
    assert_eq!(world.call_state(call), "held");
    // A new hold restarts the timer.
    world.observe(call, vec![held(amy, false)]);
    world.observe(call, vec![held(amy, true)]);
    hang_up(&mut world, consultation, colleague);
    world.advance(RETURN_MS - 1);
    assert_eq!(world.call_state(call), "held");
    world.advance(1);
    assert_eq!(world.call_state(call), "queued");
}
