//! Desktop call control (answer, hold, hang up), and messages between agents and supervisors.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::{Audio, Effect, reconcile_plan};
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::AgentId;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};

use crate::harness::{Phone, World, agent_key, expect_rejection, held};
use crate::pbx::transfer::{establish_call, leg_audio, phones};

fn amy() -> Option<AgentId> {
    Some(AgentId::from("amy"))
}

#[test]
fn desktop_answer_cancels_ringing_leg_then_redials_with_auto_answer() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    let first = world.far_leg(call);
    let answer = || Action::Answer { call, agent: amy() };
    assert_eq!(world.act(answer()), Reply::Done);
    let plan = reconcile_plan(Some(&world.row(call)), &world.observed[&call]);
    assert!(plan.contains(&Effect::End(first, Cause::ANSWERED_ELSEWHERE)), "{plan:?}");
    let is_invite = |effect: &Effect| matches!(effect, Effect::Invite(_));
    assert!(!plan.iter().any(is_invite), "a single-line phone would still be busy: {plan:?}");
    world.run();
    let second = world.far_leg(call);
    assert_ne!(second, first);
    assert!(world.row(call).leg(second).is_some_and(|leg| leg.auto_answer));
    assert_eq!(world.agent("amy"), AgentState::Offered);
    // Answering again is a no-op.
    assert_eq!(world.act(answer()), Reply::Done);
    world.run();
    assert_eq!(world.far_leg(call), second);
    world.answer_leg(call, second);
    assert_eq!(world.call_state(call), "bridged");
    assert_eq!(world.agent_stats("amy").missed, 0);
    let reply = world.act(answer());
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
}

#[test]
fn answer_works_for_direct_calls() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("1002", "1001");
    let first = world.far_leg(call);
    let answer = Action::Answer { call, agent: amy() };
    world.phones.insert("sip:1001@desk".into(), Phone::Answers);
    assert_eq!(world.act(answer), Reply::Done);
    world.run();
    assert_ne!(world.far_leg(call), first);
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn hold_by_command_lasts_until_resumed_by_command() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let agent_leg = world.far_leg(call);
    let caller = world.caller_leg(call);
    let hold = |on| Action::Hold { call, on, agent: amy() };
    assert_eq!(world.act(hold(true)), Reply::Done);
    world.run();
    assert!(matches!(leg_audio(&world, call, caller), Audio::Music(_)));
    assert_eq!(world.agent("amy"), AgentState::Held);
    // Her phone, unaware of the hold, refreshes its session.
    world.observe(call, vec![held(agent_leg, false)]);
    assert_eq!(world.agent("amy"), AgentState::Held);
    assert_eq!(world.act(hold(false)), Reply::Done);
    world.run();
    assert_eq!(leg_audio(&world, call, caller), Audio::Bridge(agent_leg));
    assert_eq!(world.agent("amy"), AgentState::Talking);

    world.observe(call, vec![held(agent_leg, true)]);
    let reply = world.act(hold(false));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    world.observe(call, vec![held(agent_leg, false)]);
    assert_eq!(world.agent("amy"), AgentState::Talking);
}

#[test]
fn conference_continues_after_the_agent_leaves() {
    let mut world = phones();
    world.sign_in("amy");
    let (call, caller, _) = establish_call(&mut world, "1001", "1002");
    let join = Action::Conference { call, to: Some("1003".to_owned()), by: Some("1001".into()) };
    assert_eq!(world.act(join), Reply::Done);
    world.run();
    let third = world.far_leg(call);
    world.answer_leg(call, third);
    let leave = |agent: &str| Action::Leave { call, agent: AgentId::from(agent) };
    let other = world.act(leave("dan"));
    assert!(matches!(expect_rejection(&other), Rejection::Conflict(_)));
    assert_eq!(world.act(leave("amy")), Reply::Done);
    world.run();
    assert!(world.row(call).leg(caller).is_some_and(|leg| !leg.is_live()));
    assert_eq!(world.call_state(call), "bridged");
}

#[test]
fn declined_offer_goes_to_the_next_agent() {
    for hangs_up in [false, true] {
        let mut world = World::with_agents(&["amy", "bob"]);
        let call = world.call("anonymous", "4008");
        assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
        let decline = match hangs_up {
            true => Action::Leave { call, agent: AgentId::from("amy") },
            false => Action::Decline { call, agent: amy() },
        };
        assert_eq!(world.act(decline.clone()), Reply::Done);
        world.run();
        assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
        assert_eq!(world.agent_stats("amy").missed, 1);
        let repeated = world.act(decline);
        assert!(matches!(expect_rejection(&repeated), Rejection::Conflict(_)));
    }
}

#[test]
fn declined_direct_call_is_treated_as_busy() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("1002", "1001");
    let decline = |call| Action::Decline { call, agent: amy() };
    assert_eq!(world.act(decline(call)), Reply::Done);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Busy);
    let change = ForwardChange { when: ForwardWhen::Busy, to: Some("1003".to_owned()) };
    let request = ForwardRequest { replace_all: true, changes: vec![change], no_answer_ms: None };
    let extension = "1001".into();
    assert_eq!(world.act(Action::Forward { extension, request }), Reply::Done);
    let call = world.call("1002", "1001");
    assert_eq!(world.act(decline(call)), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert_eq!(world.call_state(call), "bridged");
    let reply = world.act(decline(call));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
}

#[test]
fn consultation_has_audio_after_hold_by_command() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let agent_leg = world.far_leg(call);
    let hold = Action::Hold { call, on: true, agent: amy() };
    assert_eq!(world.act(hold), Reply::Done);
    let consult = Action::Consult { call, to: "1003".to_owned(), by: Some("1001".into()) };
    assert_eq!(world.act(consult), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    assert_eq!(leg_audio(&world, call, agent_leg), Audio::Bridge(third));
}

#[test]
fn direct_call_supports_redial_and_notes() {
    let mut world = World::with_agents(&["amy"]);
    for (from, to) in [("1002", "1001"), ("1001", "1002")] {
        let (call, ..) = establish_call(&mut world, from, to);
        world.caller_hangs_up(call);
        assert!(!world.is_live(call));
        assert_eq!(world.agent("amy"), AgentState::Ready);
        let key = agent_key("amy");
        let last = world.state(|state| state.agents[&key].desktop.last.clone());
        let last = last.map(|last| (last.call, last.number));
        assert_eq!(last, Some((call, "1002".to_owned())));
        let note = Action::Note { call, agent: amy(), text: "hot tea".to_owned() };
        assert_eq!(world.act(note), Reply::Done);
        assert_eq!(world.cdr(call).summary.joined_notes(), "hot tea");
    }
}

#[test]
fn help_request_stays_open_until_a_supervisor_replies() {
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let help = |text: &str| Action::Help { agent: AgentId::from("amy"), text: text.to_owned() };
    let message = |text: &str| Action::Message { agent: AgentId::from("amy"), text: text.to_owned() };
    let desktop = |world: &World| {
        let key = agent_key("amy");
        world.state(|state| state.agents[&key].desktop.clone())
    };
    assert_eq!(world.act(help("he shouts")), Reply::Done);
    let request = desktop(&world).help.expect("a help request");
    assert_eq!(request.queue.map(|queue| queue.to_string()).as_deref(), Some("support"));
    assert_eq!(world.act(message("I am with you")), Reply::Done);
    let after = desktop(&world);
    assert_eq!(after.help, None);
    assert_eq!(after.messages.len(), 1);
    for _ in 0..20 {
        assert_eq!(world.act(message("again")), Reply::Done);
    }
    assert_eq!(desktop(&world).messages.len(), strowger_model::limits::MESSAGES_PER_AGENT);
    let sign_out = Action::SignOut { agent: AgentId::from("amy") };
    world.act(sign_out);
    let reply = world.act(message("where are you?"));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
}
