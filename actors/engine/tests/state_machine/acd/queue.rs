//! Queues and agents: call distribution and agent time accounting.

use strowger_model::acd::agent::{AgentActivity, AgentState};
use strowger_model::call::reconcile::LegPhase;
use strowger_model::call::{Cause, Disposition, ObservedLegState};
use strowger_model::command::{Action, Command, Rejection, Reply};
use strowger_model::ids::AgentId;
use strowger_model::limits;

use crate::harness::{Phone, World, agent_key, answered, expect_rejection, held, queue_key};

fn agent(name: &str) -> AgentId {
    AgentId::from(name)
}

#[test]
fn callers_are_served_in_fifo_order() {
    let mut world = World::with_agents(&[]);
    let calls: Vec<_> = (0..4).map(|_| world.call("anonymous", "4008")).collect();
    let positions: Vec<_> =
        calls.iter().map(|call| world.state(|state| state.queue_position(&state.calls[call]))).collect();
    assert_eq!(positions, [Some(1), Some(2), Some(3), Some(4)]);
    world.sign_in("bob");
    world.run();
    for call in calls {
        assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
        world.agent_answers(call);
        world.advance(1_000);
        world.caller_hangs_up(call);
        assert_eq!(world.agent("bob"), AgentState::WrapUp);
        world.advance(10_000);
    }
    let stats = world.queue_stats("support");
    assert_eq!((stats.entered, stats.answered, stats.abandoned), (4, 4, 0));
    assert_eq!((stats.talk_ms, stats.hold_ms), (4_000, 0));
    assert_eq!(stats.answered_wait_ms, 11_000 + 22_000 + 33_000);
}

#[test]
fn longest_idle_agent_is_offered_first() {
    let mut world = World::with_agents(&["cat", "amy", "bob"]);
    let calls: Vec<_> = (0..3).map(|_| world.call("anonymous", "4008")).collect();
    let offered: Vec<_> = calls.iter().map(|call| world.offered_to(*call)).collect();
    let names: Vec<&str> = offered.iter().flatten().map(String::as_str).collect();
    assert_eq!(names, ["cat", "amy", "bob"]);
    // Cat's call ends first, so cat is the longest idle in the next round.
    for call in [calls[0], calls[2], calls[1]] {
        world.agent_answers(call);
        world.caller_hangs_up(call);
        world.advance(100);
    }
    world.advance(20_000);
    let next: Vec<_> = (0..3).map(|_| world.call("anonymous", "4008")).collect();
    let offered: Vec<_> = next.iter().map(|call| world.offered_to(*call)).collect();
    let names: Vec<&str> = offered.iter().flatten().map(String::as_str).collect();
    assert_eq!(names, ["cat", "bob", "amy"]);
}

#[test]
fn agent_is_offered_one_call_at_a_time() {
    let mut world = World::with_agents(&["bob"]);
    let first = world.call("anonymous", "4008");
    let second = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(first).as_deref(), Some("bob"));
    assert_eq!(world.offered_to(second), None);
    world.agent_answers(first);
    assert_eq!(world.offered_to(second), None);
    assert_eq!(world.call_state(second), "queued");
}

#[test]
fn missed_call_keeps_position_and_rings_next_agent() {
    let mut world = World::with_agents(&["bob", "cat"]);
    let first = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(first).as_deref(), Some("bob"));
    world.act(Action::Pause { agent: agent("cat"), reason: "lunch".into() });
    let second = world.call("anonymous", "4008");
    world.advance(15_000);
    let position = |world: &World, call| world.state(|state| state.queue_position(&state.calls[&call]));
    assert_eq!(position(&world, first), Some(1));
    assert_eq!(position(&world, second), Some(2));
    // Bob has just missed the first caller, so bob is offered the second one meanwhile.
    assert_eq!(world.offered_to(first), None);
    assert_eq!(world.offered_to(second).as_deref(), Some("bob"));
    world.act(Action::Ready { agent: agent("cat") });
    world.run();
    assert_eq!(world.offered_to(first).as_deref(), Some("cat"));
    world.agent_answers(first);
    assert_eq!(world.row(first).agent, Some(agent("cat")));
}

#[test]
fn missed_call_is_reoffered_after_the_skip_period() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.advance(15_000);
    assert_eq!(world.offered_to(call), None);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    world.advance(limits::MISSED_SKIP_MS - 1);
    assert_eq!(world.offered_to(call), None);
    world.advance(1);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn repeated_missed_offers_auto_pause_the_agent() {
    let mut world = World::with_agents(&["bob"]);
    let first = world.call("anonymous", "4008");
    world.advance(15_000);
    let second = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(second).as_deref(), Some("bob"));
    world.advance(15_000);
    assert_eq!(world.agent("bob"), AgentState::Paused);
    world.advance(120_000);
    assert_eq!(world.offered_to(first), None);
    world.act(Action::Ready { agent: agent("bob") });
    world.run();
    assert_eq!(world.offered_to(first).as_deref(), Some("bob"));
}

#[test]
fn declined_offer_is_a_miss_but_phone_failure_is_not() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    let leg = world.far_leg(call);
    world.end_leg(call, leg, Cause::from_status(503));
    assert_eq!(world.agent("bob"), AgentState::NoPhone);
    world.advance(limits::UNREACHABLE_MS);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    let leg = world.far_leg(call);
    world.end_leg(call, leg, Cause::BUSY);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(world.offered_to(call), None, "bob has just declined this call");
    let missed = world.state(|state| state.agents[&agent_key("bob")].missed);
    assert_eq!(missed, 1, "a phone failure is not a missed offer");
}

#[test]
fn abandon_during_an_offer_frees_the_agent() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.advance(3_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    assert_eq!((cdr.wait_ms(), cdr.agent), (Some(3_000), None));
    assert_eq!(world.agent("bob"), AgentState::Ready);
    let stats = world.queue_stats("support");
    assert_eq!((stats.entered, stats.abandoned), (1, 1));
    assert_eq!(world.state(|state| state.agents[&agent_key("bob")].missed), 0);
}

#[test]
fn answer_after_offer_timeout_is_hung_up() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    let leg = world.far_leg(call);
    world.now += 15_000;
    world.propose(Command::Tick);
    world.set_phase(call, leg, LegPhase::Proposed);
    world.observe(call, vec![answered(leg)]);
    assert_eq!(world.call_state(call), "queued");
    assert_eq!(world.agent("bob"), AgentState::Offered, "until the leg has ended");
    world.run();
    assert_eq!(world.row(call).legs[1].observed, ObservedLegState::Ended);
    assert_eq!(world.agent("bob"), AgentState::Ready);
    assert_eq!(world.queue_stats("support").answered, 0);
}

#[test]
fn answer_racing_the_ring_timeout_is_either_answered_or_missed() {
    for (answer_ms, ticks_first) in (14_998..=15_002).flat_map(|ms| [(ms, false), (ms, true)]) {
        let mut world = World::with_agents(&["bob"]);
        let call = world.call("anonymous", "4008");
        let leg = world.far_leg(call);
        world.now += answer_ms;
        if ticks_first {
            world.propose(Command::Tick);
        }
        world.set_phase(call, leg, LegPhase::Proposed);
        world.observe(call, vec![answered(leg)]);
        world.run();
        world.caller_hangs_up(call);
        let (stats, cdr) = (world.queue_stats("support"), world.cdr(call));
        let outcome = (stats.answered, stats.abandoned, cdr.disposition, cdr.agent.is_some());
        let is_answered = outcome == (1, 0, Disposition::Answered, true);
        let is_missed = outcome == (0, 1, Disposition::Abandoned, false);
        // An answer at or after the deadline may still be accepted if it commits before the tick that processes the
        // timeout.
        let is_allowed = if answer_ms < 15_000 { is_answered } else { is_missed || (is_answered && !ticks_first) };
        assert!(is_allowed, "{answer_ms} ms, tick first: {ticks_first}: {outcome:?}");
    }
}

#[test]
fn abandon_racing_an_answer_counts_once() {
    for caller_first in [true, false] {
        let mut world = World::with_agents(&["bob"]);
        let call = world.call("anonymous", "4008");
        let (near, far) = (world.caller_leg(call), world.far_leg(call));
        world.set_phase(call, near, LegPhase::Gone);
        world.set_phase(call, far, LegPhase::Proposed);
        let hangup = crate::harness::ended(near, Cause::NORMAL);
        let observations = if caller_first { vec![hangup, answered(far)] } else { vec![answered(far), hangup] };
        world.observe(call, observations);
        world.run();
        let stats = world.queue_stats("support");
        let expected = if caller_first { (0, 1) } else { (1, 0) };
        assert_eq!((stats.answered, stats.abandoned), expected);
        let disposition = if caller_first { "abandoned" } else { "answered" };
        assert_eq!(world.cdr(call).disposition.as_str(), disposition);
    }
}

#[test]
fn wrap_up_ends_on_timeout_or_command() {
    let mut world = World::with_agents(&["bob"]);
    for by_command in [false, true] {
        let call = world.call("anonymous", "4008");
        world.agent_answers(call);
        let far = world.far_leg(call);
        world.end_leg(call, far, Cause::NORMAL);
        assert_eq!(world.agent("bob"), AgentState::WrapUp);
        let waiting = world.call("anonymous", "4008");
        assert_eq!(world.offered_to(waiting), None);
        if by_command {
            world.act(Action::Ready { agent: agent("bob") });
            world.run();
        } else {
            world.advance(9_999);
            assert_eq!(world.agent("bob"), AgentState::WrapUp);
            world.advance(1);
        }
        assert_eq!(world.offered_to(waiting).as_deref(), Some("bob"));
        world.caller_hangs_up(waiting);
    }
}

#[test]
fn queue_without_wrap_up_frees_agent_immediately() {
    let mut world = World::with_agents(&["dan"]);
    let call = world.call("1002", "4009");
    world.agent_answers(call);
    world.caller_hangs_up(call);
    assert_eq!(world.agent("dan"), AgentState::Ready);
}

#[test]
fn sign_out_during_a_call_is_deferred() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    world.act(Action::SignOut { agent: agent("bob") });
    assert_eq!(world.agent("bob"), AgentState::Talking);
    assert_eq!(world.call_state(call), "bridged");
    world.caller_hangs_up(call);
    assert_eq!(world.agent("bob"), AgentState::SignedOut);
    let next = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(next), None);
}

#[test]
fn pause_during_a_queue_call_starts_after_wrap_up() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let reason = "lunch".to_string();
    world.act(Action::Pause { agent: agent("bob"), reason });
    assert_eq!(world.agent("bob"), AgentState::Talking);
    world.caller_hangs_up(call);
    world.advance(10_000);
    assert_eq!(world.agent("bob"), AgentState::Paused);
}

#[test]
fn pause_during_a_direct_call_starts_after_hangup() {
    for by_phone in [false, true] {
        let mut world = World::with_agents(&["bob"]);
        world.register("1005", "desk", 36_000);
        let status = |world: &World| {
            world.state(|state| {
                let bob = &state.agents[&(crate::site::tenant(), agent("bob"))];
                (bob.reported_state, bob.next_pause().is_some())
            })
        };
        let call = world.call("1002", "1005");
        world.answer_leg(call, world.far_leg(call));
        if by_phone {
            world.call("1002", "*13");
        } else {
            world.act(Action::Pause { agent: agent("bob"), reason: "lunch".to_string() });
        }
        world.advance(60_000);
        assert_eq!(status(&world), (AgentState::Talking, true), "{by_phone}");
        world.caller_hangs_up(call);
        assert_eq!(status(&world), (AgentState::Paused, false), "{by_phone}");
        world.call("1002", "1005");
        assert_eq!(status(&world), (AgentState::Paused, false), "the pause continues");
    }
}

#[test]
fn reported_agent_state_tracks_hold() {
    let mut world = World::with_agents(&["bob"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let far = world.far_leg(call);
    world.observe(call, vec![held(far, true)]);
    assert_eq!(world.agent("bob"), AgentState::Held);
    world.observe(call, vec![held(far, false)]);
    assert_eq!(world.agent("bob"), AgentState::Talking);
    let states: Vec<String> = world
        .events()
        .into_iter()
        .filter(|event| event.kind == "agent.state" && event.entity == "bob")
        .filter_map(|event| match event.fields.first() {
            Some((_, strowger_model::operations::event::Value::Text(state))) => Some(state.clone()),
            _ => None,
        })
        .collect();
    assert_eq!(states, ["ready", "offered", "talking", "held", "talking"]);
}

#[test]
fn unregistered_agent_gets_no_offers_until_registered() {
    let mut world = World::with_agents(&["bob"]);
    world.register("1002", "desk", 0);
    assert_eq!(world.agent("bob"), AgentState::NoPhone);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call), None);
    world.register("1002", "desk", 60);
    world.run();
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
}

#[test]
fn direct_call_keeps_the_agent_busy() {
    let mut world = World::with_agents(&["bob"]);
    let direct = world.call("1001", "1002");
    let far = world.far_leg(direct);
    world.answer_leg(direct, far);
    assert_eq!(world.agent("bob"), AgentState::Talking);
    let waiting = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(waiting), None);
    world.caller_hangs_up(direct);
    world.run();
    assert_eq!(world.offered_to(waiting).as_deref(), Some("bob"));
}

#[test]
fn offer_forks_to_all_agent_phones() {
    let mut world = World::with_agents(&["bob"]);
    world.register("1002", "mobile", 60);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.row(call).legs.len(), 3);
    let desk = world.leg_at(call, "sip:1002@desk");
    world.end_leg(call, desk, Cause::BUSY);
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"), "the other phone keeps ringing");
    let mobile = world.leg_at(call, "sip:1002@mobile");
    world.answer_leg(call, mobile);
    assert_eq!(world.call_state(call), "bridged");
    assert_eq!(world.state(|state| state.agents[&agent_key("bob")].calls), 1);
}

#[test]
fn agent_with_static_contact_can_sign_in_elsewhere() {
    let mut world = World::with_agents(&["eve"]);
    let call = world.call("anonymous", "4008");
    world.leg_at(call, "sip:eve@127.0.0.91");
    world.caller_hangs_up(call);
    let extension = Some("1005".into());
    world.act(Action::SignIn { agent: agent("eve"), extension });
    let call = world.call("anonymous", "4008");
    world.leg_at(call, "sip:eve@127.0.0.91");
    world.caller_hangs_up(call);
    world.register("1005", "desk", 60);
    let call = world.call("anonymous", "4008");
    world.leg_at(call, "sip:1005@desk");
}

#[test]
fn two_agents_cannot_share_an_extension() {
    let mut world = World::with_agents(&["bob"]);
    let sign_in_at = |extension: &str| Action::SignIn { agent: agent("amy"), extension: Some(extension.into()) };
    let taken = world.act(sign_in_at("1002"));
    assert!(matches!(expect_rejection(&taken), Rejection::Conflict(_)));
    let unknown = world.act(sign_in_at("9999"));
    assert!(matches!(expect_rejection(&unknown), Rejection::NotFound(_)));
    world.act(Action::SignOut { agent: agent("bob") });
    assert_eq!(world.act(sign_in_at("1002")), Reply::Done);
    let reply = world.sign_in("bob");
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "bob's extension is taken");
}

#[test]
fn invalid_agent_actions_are_refused() {
    let mut world = World::new();
    let reply = world.sign_in("nobody");
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
    let reply = world.act(Action::Ready { agent: agent("bob") });
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    let reason = String::new();
    let reply = world.act(Action::Pause { agent: agent("bob"), reason });
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
}

#[test]
fn multi_queue_agent_gets_the_oldest_call() {
    let mut world = World::with_agents(&[]);
    let sales = world.call("1002", "4009");
    world.advance(5);
    let support = world.call("anonymous", "4008");
    world.sign_in("amy");
    world.run();
    assert_eq!(world.offered_to(sales).as_deref(), Some("amy"));
    assert_eq!(world.offered_to(support), None);
}

#[test]
fn repeatedly_declined_call_keeps_waiting_with_bounded_legs() {
    let mut world = World::with_agents(&[]);
    world.phones.insert("sip:1004@desk".into(), Phone::Refuses(486));
    world.sign_in("dan");
    let call = world.call("1002", "4009");
    let caller = world.caller_leg(call);
    world.in_bulk(|world| {
        for _ in 0..limits::LEGS_PER_CALL + 20 {
            world.register("1004", "desk", 3_600);
            world.advance(limits::MISSED_SKIP_MS);
        }
    });
    assert_eq!(world.row(call).legs.len(), limits::LEGS_PER_CALL);
    assert_eq!(world.row(call).legs[0].id, caller);
    world.phones.insert("sip:1004@desk".into(), Phone::Answers);
    world.advance(limits::MISSED_SKIP_MS);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn command_with_an_id_emits_an_outcome_event() {
    let mut world = World::with_agents(&["bob"]);
    let (tenant, action) = (crate::harness::tenant(), Action::Ready { agent: agent("cat") });
    let id = "cmd-1".to_string();
    world.propose(Command::Act { id, tenant, action });
    let last = world.events().pop().expect("an event");
    assert_eq!((last.kind.as_str(), last.entity.as_str()), ("command.outcome", "cmd-1"));
}

#[test]
fn answered_call_leaves_the_waiting_list() {
    let mut world = World::with_agents(&["bob"]);
    let calls: Vec<_> = (0..3).map(|_| world.call("anonymous", "4008")).collect();
    world.agent_answers(calls[0]);
    world.state(|state| {
        let waiting: Vec<_> = state.waiting_calls(&queue_key("support")).map(|call| call.id).collect();
        assert_eq!(waiting, calls[1..]);
        let bob = &state.agents[&agent_key("bob")];
        assert_eq!(bob.activity, AgentActivity::Talking(calls[0]));
    });
}

#[test]
fn queue_position_reflects_priority_order() {
    let mut world = World::with_agents(&[]);
    let calls = ["1", "2", "3"].map(|from| {
        let call = world.call(from, "4008");
        world.advance(1_000);
        call
    });
    let positions = |world: &World| calls.map(|call| world.state(|state| state.queue_position(&state.calls[&call])));
    assert_eq!(positions(&world), [Some(1), Some(2), Some(3)]);
    let (call, weight) = (calls[2], 100);
    world.act(Action::Prioritize { call, weight });
    assert_eq!(positions(&world), [Some(2), Some(3), Some(1)]);
    world.sign_in("bob");
    world.run();
    assert_eq!(world.offered_to(calls[2]).as_deref(), Some("bob"));
}
