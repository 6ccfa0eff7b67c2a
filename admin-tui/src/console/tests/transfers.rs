//! Transfer results, and a call's parties after a transfer.

use super::*;

const SIZE: (u16, u16) = (120, 30);

pub(super) fn transfer_ended(call: &str, status: u16) -> Msg {
    let event = json!({ "cursor": "1.0", "at": AT, "type": "call.transfer_ended", "entity": call,
        "status": status });
    Msg::Event(Box::new(from_json(event)))
}

#[test]
fn transfer_completes_only_when_the_target_answers() {
    for (message, expected) in [
        (transfer_ended("call_1", 200), "done: transfer"),
        (transfer_ended("call_1", 486), "1005: busy or declined"),
        (transfer_ended("call_1", 480), "1005: not answered"),
        (transfer_ended("call_2", 486), "awaiting answer: transfer"),
        (event("call.consulted", "call_1"), "awaiting answer: transfer"),
        (event("call.ended", "call_1"), "1005: the call has ended"),
        (Msg::StreamLost(String::new()), "result unknown"),
    ] {
        let mut console = TestConsole::new();
        let effects = console.keys("3t1005\n");
        console.complete_action(effects);
        let screen = console.screen(SIZE);
        assert!(screen.contains("awaiting answer: transfer"), "{screen}");
        console.send(message);
        let screen = console.screen(SIZE);
        assert!(screen.contains(expected), "{expected}: {screen}");
        assert_eq!(console.app.recent_action(console.now).is_some(), expected.starts_with("done"));
    }
}

#[test]
fn transfer_failure_before_the_response_is_reported() {
    let mut console = TestConsole::new();
    let effects = console.keys("3t1005\n");
    console.send(transfer_ended("call_1", 486));
    console.complete_action(effects);
    assert!(console.screen(SIZE).contains("busy or declined"));
    assert!(console.app.recent_action(console.now).is_none() && console.app.pending_transfers.is_empty());
}

#[test]
fn consultation_completes_when_the_target_answers() {
    let mut console = TestConsole::new();
    let effects = console.keys("4a1005\n");
    console.complete_action(effects);
    assert!(console.app.recent_action(console.now).is_none());
    console.send(event("call.consulted", "call_1"));
    assert!(console.screen(SIZE).contains("done: consult 1005"));
}

#[test]
fn retrieving_the_held_party_is_not_a_failure() {
    let mut console = TestConsole::new();
    let effects = console.keys("4a1005\n");
    console.complete_action(effects);
    let mut consulting = call(1, "1771", "consulting");
    consulting.id = "call_1".into();
    console.respond(TopicResponse::Calls(vec![consulting]));
    let effects = console.keys("b");
    console.complete_action(effects);
    console.send(transfer_ended("call_1", 487));
    let screen = console.screen(SIZE);
    assert!(screen.contains("done: retrieve held party"), "{screen}");
}

#[test]
fn call_list_shows_current_parties_after_transfer() {
    let mut console = TestConsole::new();
    let mut transferred = call(7, "1771", "bridged");
    transferred.current_from = Some(from_json(json!({ "number": "1773", "name": "Carla" })));
    transferred.current_to = Some(from_json(json!({ "number": "1774" })));
    console.respond(TopicResponse::Calls(vec![transferred]));
    console.keys("4");
    let screen = console.screen(SIZE);
    assert!(screen.contains("Carla") && screen.contains("1774"), "{screen}");
    assert!(!screen.contains("1771"), "{screen}");
}
