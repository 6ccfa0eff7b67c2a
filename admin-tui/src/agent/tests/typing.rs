//! Typed text never triggers shortcuts, whatever happens to the call, and shortcut keys are highlighted against their
//! labels.

use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::style::Modifier;
use serde_json::{Value, json};
use strowger_api::Action;

use super::super::app::{Mode, Msg};
use super::super::draw::{self, AgentTheme};
use super::{CAN, Station, at_rest, in_call, ringing, wrap_up};

/// An outbound call that is ringing at the far end.
fn dials() -> Value {
    let mut desk = in_call("ringing");
    desk["call"]["direction"] = json!("out");
    desk["can"] = json!(["call_hangup", "note", "end_talk", "help", "agent_pause"]);
    desk
}

#[test]
fn letters_behind_the_key_of_the_note_press_no_key() {
    let stages = [ringing(), dials(), in_call("talking"), in_call("held"), in_call("consulting"), wrap_up()];
    for desk in stages {
        let mut station = Station::at(desk);
        assert!(station.screen(80, 24).join("\n").contains("[n note]"));
        assert!(station.keys("nbox 1 +*!").is_empty());
        assert_eq!(station.app.note.text, "box 1 +*!");
    }
}

#[test]
fn letters_behind_one_that_is_no_key_press_none_either() {
    for (desk, text) in [
        (dials(), "box 1"),
        (in_call("talking"), "zeh x"),
        (wrap_up(), "z1"),
        (at_rest("ready"), "zo"),
        (at_rest("signed_out"), "zi"),
    ] {
        let mut station = Station::at(desk);
        assert!(station.keys(text).is_empty(), "{text}");
    }
    let mut station = Station::at(dials());
    assert_eq!(station.keys("x").len(), 1, "on its own it is a shortcut");
}

#[test]
fn wanted_key_counts_soon_after_a_slip() {
    let mut station = Station::at(in_call("talking"));
    assert!(station.keys("zx").is_empty());
    let last = station.screen(80, 24).pop().expect("a line");
    assert!(last.contains("again to confirm"), "{last}");
    // Rapid repeated presses.
    let pressed = [150, 150].map(|ms| {
        station.now += ms;
        station.keys("x").len()
    });
    assert_eq!(pressed, [0, 1]);

    let mut station = Station::at(in_call("talking"));
    assert!(station.keys("z").is_empty());
    station.now += 1_000;
    assert_eq!(station.keys("x").len(), 1, "a shortcut again after one second");

    let mut station = Station::at(in_call("talking"));
    assert!(station.keys("znbox").is_empty());
    assert_eq!(station.app.note.text, "box", "the note opens immediately");
}

#[test]
fn text_keeps_its_place_when_the_call_is_over() {
    let mut can: Vec<&str> = CAN.to_vec();
    can.push("end_talk");
    let mut talk = in_call("talking");
    talk["can"] = json!(can);
    talk["case_kinds"] = json!([{"name": "complaint", "title": "Complaint", "fields": []}]);

    let mut station = Station::at(talk.clone());
    assert!(station.keys("nbox").is_empty());
    station.read("127.0.0.1", at_rest("ready"));
    assert!(station.keys(" 1").is_empty());
    assert_eq!(station.app.note.text, "box 1", "the note continues");

    let mut station = Station::at(talk);
    assert!(station.keys("k1It le").is_empty());
    station.read("127.0.0.1", at_rest("ready"));
    station.now += 5_000;
    assert!(station.keys("aks, so").is_empty(), "ignored at any typing speed");
    assert!(station.screen(80, 24).join("\n").contains("Enter to continue"));
    station.keys("\n");
    assert_eq!(station.app.mode, Mode::Keys);
}

/// The desk with the next call in this state.
fn next_call(state: &str) -> Value {
    let mut desk = in_call(state);
    desk["call"]["id"] = json!("call_2");
    desk
}

fn note(call: &str, text: &str) -> Action {
    let (call, text) = (call.to_owned(), text.to_owned());
    Action::Note { call, text }
}

#[test]
fn note_stays_with_its_call_when_the_next_one_comes() {
    // The phone may auto-answer.
    for state in ["offered", "talking"] {
        let mut station = Station::at(wrap_up());
        station.keys("ndo not give hi");
        station.read("127.0.0.1", at_rest("ready"));
        station.read("127.0.0.1", next_call(state));
        assert!(station.keys("m any more credit").is_empty());
        let screen = station.screen(80, 24).join("\n");
        assert!(screen.contains("note for previous call"), "{screen}");
        let whole = note("call_1", "do not give him any more credit");
        assert_eq!(station.keys("\n"), [whole]);
        assert_eq!(station.keys("nnew\n"), [note("call_2", "new")]);
    }
}

#[test]
fn pause_in_a_text_does_not_make_keys_of_its_letters() {
    let mut talk = in_call("talking");
    talk["can"] = json!(["note", "end_talk", "lead", "call_transfer"]);
    talk["case_kinds"] = json!([{"name": "complaint", "title": "Complaint", "fields": []}]);
    for begun in ["nwants a", "k1It is a", "iWasher", "fhow", "t10"] {
        let mut station = Station::at(talk.clone());
        station.keys(begun);
        station.read("127.0.0.1", next_call("offered"));
        let last = station.screen(80, 24).pop().expect("a line");
        assert!(last.contains("then Space answers"), "{begun}: {last}");
        for letter in [" ", "d", "r"] {
            station.now += 4_000;
            let given = station.keys(letter);
            let is_note = |one: &Action| matches!(one, Action::Note { call, .. } if call == "call_1");
            assert!(given.iter().all(is_note), "{begun}: {given:?}");
        }
        station.keys("\n");
        let call = "call_2".to_owned();
        assert_eq!(station.keys(" "), [Action::Answer { call }], "{begun}");
    }
}

#[test]
fn click_ends_the_note_and_answers() {
    let mut station = Station::at(wrap_up());
    station.keys("ntea");
    station.read("127.0.0.1", next_call("offered"));
    let lines = station.screen(80, 24);
    let row = lines.iter().position(|line| line.contains("ANSWER"));
    let row = u16::try_from(row.expect("the shortcut is shown")).expect("a small screen");
    let call = "call_2".to_owned();
    let wanted = [note("call_1", "tea"), Action::Answer { call }];
    assert_eq!(station.commands(Msg::Click(5, row)), wanted);
}

#[test]
fn question_mark_says_where_the_keys_are() {
    let mut station = Station::at(in_call("talking"));
    assert!(station.keys("?").is_empty());
    let last = station.screen(80, 24).pop().expect("a line");
    assert!(last.contains("available keys"), "{last}");
}

#[test]
fn agent_is_told_for_some_seconds_why_nobody_answers() {
    let mut call = dials();
    call["card"] = Value::Null;
    call["call"]["to"] = json!("2099");
    call["call"]["with"] = json!("Workshop");
    let mut over = at_rest("ready");
    over["unanswered"] = json!({"call": "call_1", "at": "2026-12-24T06:32:08.000Z", "why": "busy"});
    let mut station = Station::at(call);
    station.read("127.0.0.1", over.clone());
    let last = |station: &mut Station| station.screen(80, 24).pop().expect("a line");
    assert_eq!(last(&mut station), " Workshop: busy");
    station.now += 9_000;
    station.read("127.0.0.1", over);
    assert!(last(&mut station).contains("23 calls"), "shown only once");
}

#[test]
fn keys_are_bold_and_their_words_are_not() {
    let mut station = Station::at(in_call("talking"));
    let lines = station.screen(80, 24);
    let row = lines.iter().position(|line| line.contains(" h hold"));
    let row = u16::try_from(row.expect("the shortcut is shown")).expect("a small screen");
    let mut terminal = Terminal::new(TestBackend::new(80, 24)).expect("a test screen");
    let (app, now) = (&station.app, station.now);
    let draws = |frame: &mut ratatui::Frame<'_>| {
        draw::draw(frame, app, AgentTheme { has_color: false }, now);
    };
    terminal.draw(draws).expect("draw succeeds");
    let buffer = terminal.backend().buffer();
    let is_bold = |x: u16| buffer[(x, row)].modifier.contains(Modifier::BOLD);
    assert_eq!([1, 3].map(is_bold), [true, false]);
}
