//! Transfer results, and a call's parties after a transfer.

use super::*;

const SIZE: (u16, u16) = (120, 30);

pub(super) fn ended(call: &str, status: u16) -> Msg {
    let event = json!({ "cursor": "1.0", "at": AT, "type": "call.transfer_ended", "entity": call,
        "status": status });
    Msg::Event(Box::new(made(event)))
}

#[test]
fn transfer_is_done_only_when_somebody_has_taken_the_call() {
    for (end, told) in [
        (ended("call_1", 200), "done: transfer"),
        (ended("call_1", 486), "1005: busy or declined"),
        (ended("call_1", 480), "1005: not answered"),
        (ended("call_2", 486), "awaiting answer: transfer"),
        (event("call.consulted", "call_1"), "awaiting answer: transfer"),
        (event("call.ended", "call_1"), "1005: the call has ended"),
        (Msg::Lost(String::new()), "result unknown"),
    ] {
        let mut desk = Desk::new();
        let effects = desk.keys("3t1005\n");
        desk.done(effects);
        let screen = desk.screen(SIZE);
        assert!(screen.contains("awaiting answer: transfer"), "{screen}");
        desk.send(end);
        let screen = desk.screen(SIZE);
        assert!(screen.contains(told), "{told}: {screen}");
        assert_eq!(desk.app.recent_action(desk.now).is_some(), told.starts_with("done"));
    }
}

#[test]
fn failure_is_told_that_comes_before_the_answer_to_the_command() {
    let mut desk = Desk::new();
    let effects = desk.keys("3t1005\n");
    desk.send(ended("call_1", 486));
    desk.done(effects);
    assert!(desk.screen(SIZE).contains("busy or declined"));
    assert!(desk.app.recent_action(desk.now).is_none() && desk.app.passing.is_empty());
}

#[test]
fn question_is_done_when_the_colleague_answers() {
    let mut desk = Desk::new();
    let effects = desk.keys("4a1005\n");
    desk.done(effects);
    assert!(desk.app.recent_action(desk.now).is_none());
    desk.send(event("call.consulted", "call_1"));
    assert!(desk.screen(SIZE).contains("done: consult 1005"));
}

#[test]
fn taking_the_party_back_is_no_failure() {
    let mut desk = Desk::new();
    let effects = desk.keys("4a1005\n");
    desk.done(effects);
    let mut asking = call(1, "1771", "consulting");
    asking.id = "call_1".into();
    desk.answer(TopicResponse::Calls(vec![asking]));
    let effects = desk.keys("b");
    desk.done(effects);
    desk.send(ended("call_1", 487));
    let screen = desk.screen(SIZE);
    assert!(screen.contains("done: retrieve held party"), "{screen}");
}

#[test]
fn list_names_the_parties_that_are_in_a_call_now() {
    let mut desk = Desk::new();
    let mut passed = call(7, "1771", "bridged");
    passed.now_from = Some(made(json!({ "number": "1773", "name": "Carla" })));
    passed.now_to = Some(made(json!({ "number": "1774" })));
    desk.answer(TopicResponse::Calls(vec![passed]));
    desk.keys("4");
    let screen = desk.screen(SIZE);
    assert!(screen.contains("Carla") && screen.contains("1774"), "{screen}");
    assert!(!screen.contains("1771"), "{screen}");
}
