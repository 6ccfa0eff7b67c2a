//! Desktop call control (answer, hold, hang up), and messages between agents and supervisors.

use strowger_model::acd::agent::AgentState;
use strowger_model::call::reconcile::{Audio, Effect, reconcile_plan};
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Rejection, Reply};
use strowger_model::ids::AgentId;
use strowger_model::pbx::forwarding::{ForwardChange, ForwardRequest, ForwardWhen};

use crate::harness::{Phone, World, agent_key, held, refusal};
use crate::pbx::transfer::{hears, phones, talk};

fn amy() -> Option<AgentId> {
    Some(AgentId::from("amy"))
}

#[test]
fn ringing_phone_is_called_anew_once_it_is_free() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("anonymous", "4008");
    let first = world.far_leg(call);
    let answer = || Action::Answer { call, agent: amy() };
    assert_eq!(world.act(answer()), Reply::Done);
    let due = reconcile_plan(Some(&world.row(call)), &world.seen[&call]);
    assert!(due.contains(&Effect::End(first, Cause::ELSEWHERE)), "{due:?}");
    let calls = |one: &Effect| matches!(one, Effect::Invite(_));
    assert!(!due.iter().any(calls), "a single-line phone would still be busy: {due:?}");
    world.run();
    let again = world.far_leg(call);
    assert_ne!(again, first);
    assert!(world.row(call).leg(again).is_some_and(|leg| leg.answers));
    assert_eq!(world.agent("amy"), AgentState::Offered);
    // Answering again is a no-op.
    assert_eq!(world.act(answer()), Reply::Done);
    world.run();
    assert_eq!(world.far_leg(call), again);
    world.answers(call, again);
    assert_eq!(world.word(call), "bridged");
    assert_eq!(world.agent_figure("amy").missed, 0);
    let reply = world.act(answer());
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
}

#[test]
fn call_to_an_extension_is_answered_in_the_same_way() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("1002", "1001");
    let first = world.far_leg(call);
    let answer = Action::Answer { call, agent: amy() };
    world.phones.insert("sip:1001@desk".into(), Phone::Answers);
    assert_eq!(world.act(answer), Reply::Done);
    world.run();
    assert_ne!(world.far_leg(call), first);
    assert_eq!(world.word(call), "bridged");
}

#[test]
fn hold_by_command_lasts_until_it_is_taken_back() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let own = world.far_leg(call);
    let caller = world.caller_leg(call);
    let hold = |on| Action::Hold { call, on, agent: amy() };
    assert_eq!(world.act(hold(true)), Reply::Done);
    world.run();
    assert!(matches!(hears(&world, call, caller), Audio::Music(_)));
    assert_eq!(world.agent("amy"), AgentState::Held);
    // Her phone, unaware of the hold, refreshes its session.
    world.observe(call, vec![held(own, false)]);
    assert_eq!(world.agent("amy"), AgentState::Held);
    assert_eq!(world.act(hold(false)), Reply::Done);
    world.run();
    assert_eq!(hears(&world, call, caller), Audio::Bridge(own));
    assert_eq!(world.agent("amy"), AgentState::Talking);

    world.observe(call, vec![held(own, true)]);
    let reply = world.act(hold(false));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
    world.observe(call, vec![held(own, false)]);
    assert_eq!(world.agent("amy"), AgentState::Talking);
}

#[test]
fn agent_who_hangs_up_lets_the_others_talk() {
    let mut world = phones();
    world.sign_in("amy");
    let (call, caller, _) = talk(&mut world, "1001", "1002");
    let join = Action::Join { call, to: Some("1003".to_owned()), by: Some("1001".into()) };
    assert_eq!(world.act(join), Reply::Done);
    world.run();
    let third = world.far_leg(call);
    world.answers(call, third);
    let leave = |agent: &str| Action::Leave { call, agent: AgentId::from(agent) };
    let other = world.act(leave("dan"));
    assert!(matches!(refusal(&other), Rejection::Conflict(_)));
    assert_eq!(world.act(leave("amy")), Reply::Done);
    world.run();
    assert!(world.row(call).leg(caller).is_some_and(|leg| !leg.is_live()));
    assert_eq!(world.word(call), "bridged");
}

#[test]
fn agent_who_declines_is_passed_over() {
    for hangs_up in [false, true] {
        let mut world = World::at_work(&["amy", "bob"]);
        let call = world.call("anonymous", "4008");
        assert_eq!(world.offered_to(call).as_deref(), Some("amy"));
        let decline = match hangs_up {
            true => Action::Leave { call, agent: AgentId::from("amy") },
            false => Action::Decline { call, agent: amy() },
        };
        assert_eq!(world.act(decline.clone()), Reply::Done);
        world.run();
        assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
        assert_eq!(world.agent_figure("amy").missed, 1);
        let again = world.act(decline);
        assert!(matches!(refusal(&again), Rejection::Conflict(_)));
    }
}

#[test]
fn declined_direct_call_goes_on_as_if_she_were_busy() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("1002", "1001");
    let decline = |call| Action::Decline { call, agent: amy() };
    assert_eq!(world.act(decline(call)), Reply::Done);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Busy);
    let change = ForwardChange { when: ForwardWhen::Busy, to: Some("1003".to_owned()) };
    let wish = ForwardRequest { anew: true, changes: vec![change], no_answer_ms: None };
    let extension = "1001".into();
    assert_eq!(world.act(Action::Forward { extension, wish }), Reply::Done);
    let call = world.call("1002", "1001");
    assert_eq!(world.act(decline(call)), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    assert_eq!(world.word(call), "bridged");
    let reply = world.act(decline(call));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
}

#[test]
fn agent_who_holds_by_command_hears_the_colleague_she_asks() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let own = world.far_leg(call);
    let hold = Action::Hold { call, on: true, agent: amy() };
    assert_eq!(world.act(hold), Reply::Done);
    let ask = Action::Consult { call, to: "1003".to_owned(), by: Some("1001".into()) };
    assert_eq!(world.act(ask), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1003@desk");
    world.answers(call, third);
    assert_eq!(hears(&world, call, own), Audio::Bridge(third));
}

#[test]
fn direct_talk_can_be_called_again_and_written_about() {
    let mut world = World::at_work(&["amy"]);
    for (from, to) in [("1002", "1001"), ("1001", "1002")] {
        let (call, ..) = talk(&mut world, from, to);
        world.leaves(call);
        assert!(!world.is_live(call));
        assert_eq!(world.agent("amy"), AgentState::Ready);
        let key = agent_key("amy");
        let last = world.state(|state| state.agents[&key].workplace.last.clone());
        let last = last.map(|last| (last.call, last.number));
        assert_eq!(last, Some((call, "1002".to_owned())));
        let note = Action::Note { call, agent: amy(), text: "hot tea".to_owned() };
        assert_eq!(world.act(note), Reply::Done);
        assert_eq!(world.cdr(call).summary.joined_notes(), "hot tea");
    }
}

#[test]
fn call_for_help_stands_until_a_supervisor_reacts() {
    let mut world = World::at_work(&["amy"]);
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    let help = |text: &str| Action::Help { agent: AgentId::from("amy"), text: text.to_owned() };
    let message = |text: &str| Action::Message { agent: AgentId::from("amy"), text: text.to_owned() };
    let stands = |world: &World| {
        let key = agent_key("amy");
        world.state(|state| state.agents[&key].workplace.clone())
    };
    assert_eq!(world.act(help("he shouts")), Reply::Done);
    let wanted = stands(&world).help.expect("a help request");
    assert_eq!(wanted.queue.map(|queue| queue.to_string()).as_deref(), Some("support"));
    assert_eq!(world.act(message("I am with you")), Reply::Done);
    let after = stands(&world);
    assert_eq!(after.help, None);
    assert_eq!(after.messages.len(), 1);
    for _ in 0..20 {
        assert_eq!(world.act(message("again")), Reply::Done);
    }
    assert_eq!(stands(&world).messages.len(), strowger_model::limits::MEMOS_PER_AGENT);
    let gone = Action::SignOut { agent: AgentId::from("amy") };
    world.act(gone);
    let reply = world.act(message("where are you?"));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
}
