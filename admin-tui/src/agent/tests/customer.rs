//! Tests of the customer features: offers, missing fields, cases during and between calls, and campaign calls.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use serde_json::{Value, json};
use strowger_api::{Action, Case, CaseRequest, DeskProduct, NextCall, Problem};

use super::super::app::{Effect, Msg};
use super::super::i18n::Language;
use super::{COMMANDS, NOW, TestTui, idle, in_call, ringing, submit_wrap_up, wrap_up};
use crate::error::{Exit, Failure};

fn all_commands() -> Vec<&'static str> {
    let extra = ["offer", "key_field", "end_talk", "opt_out", "task_next"];
    COMMANDS.into_iter().chain(extra).chain(["case_call"]).collect()
}

fn case(id: &str, subject: &str, due: &str) -> Value {
    json!({"id": id, "kind": "complaint", "title": "Complaint", "subject": subject, "state": "open",
        "owner": "team:service", "due_at": due, "name": "Anna Meyer", "step": "Answer", "version": 3})
}

/// Adds a full customer record that lacks only the region.
fn with_customer(mut desk: Value) -> Value {
    desk["card"]["standing"] = json!({
        "missing": [{"name": "region", "title": "Region", "ask": "In which region do you live?"}],
        "segments": [{"name": "trouble", "title": "Repaired again and again"}],
        "values": [{"name": "money", "title": "Money", "value": "1240.5"},
            {"name": "visits", "title": "Visits", "value": "0"}],
        "offer": {"segment": "trouble", "text": "Say sorry first", "script": null},
    });
    desk["card"]["cases"] = json!([case("case_1", "It leaks", "2026-12-24T06:00:00.000Z")]);
    desk["card"]["records"] = json!([{"kind": "purchase", "title": "Purchase", "id": "P1",
        "day": "2026-11-22", "fields": [{"title": "Product", "value": "Washing machine 7"},
            {"title": "Price", "value": "499"}]}]);
    desk["case_kinds"] = json!([
        {"name": "complaint", "title": "Complaint", "fields": []},
        {"name": "repair", "title": "Repair", "fields": []},
    ]);
    desk["can"] = json!(all_commands());
    desk
}

/// A request for a new complaint.
fn complaint(subject: &str) -> CaseRequest {
    CaseRequest { kind: Some("complaint".to_owned()), subject: Some(subject.to_owned()), ..CaseRequest::default() }
}

fn draft(case: Option<CaseRequest>, next: Option<NextCall>) -> Action {
    Action::SubmitWrapUp {
        call: "call_1".to_owned(),
        outcome: None,
        note: None,
        offer: None,
        case: case.map(Box::new),
        next: next.map(Box::new),
        done: None,
        draft: Some(true),
    }
}

#[test]
fn screen_pop_shows_offer_and_missing_field() {
    let mut tui = TestTui::new(with_customer(in_call("talking")));
    let screen = tui.screen(80, 24).join("\n");
    for text in [
        "➜ Say sorry first",
        "[y accepted]",
        "? In which region do you live?",
        "[e answer]",
        "Repaired again and again   Money: 1240.5",
        "! overdue   Complaint: It leaks   service",
        "Purchase   Washing machine 7",
    ] {
        assert!(screen.contains(text), "{text}:\n{screen}");
    }
    assert!(!screen.contains("Visits"), "zero values are hidden:\n{screen}");
    let small = tui.screen(60, 12).join("\n");
    assert!(small.contains("Say sorry first"), "{small}");
    let accepted = Action::Offer { call: "call_1".to_owned(), result: "taken".to_owned() };
    assert_eq!(tui.press("y"), [accepted]);
}

#[test]
fn secure_dtmf_shows_only_the_result() {
    let mut desk = in_call("talking");
    let commands = COMMANDS.into_iter().chain(["call_secret"]);
    desk["can"] = commands.collect();
    desk["secrets"] = json!([{"name": "card", "title": "Card number"}]);
    let capture =
        |secret: Option<&str>| Action::CallSecureDtmf { call: "call_1".to_owned(), secret: secret.map(str::to_owned) };
    assert_eq!(TestTui::new(desk.clone()).press("d"), [capture(None)]);
    desk["secrets"] = json!([
        {"name": "card", "title": "Card number"},
        {"name": "pin", "title": "PIN"},
    ]);
    desk["call"]["secrets"] = json!([
        {"secret": "Card number", "outcome": "valid"},
        {"secret": "PIN", "outcome": "invalid"},
    ]);
    let mut tui = TestTui::new(desk);
    let screen = tui.screen(80, 24).join("\n");
    let expected = "PIN: invalid   Card number: valid";
    assert!(screen.contains(expected), "{screen}");
    assert!(tui.press("d").is_empty());
    assert!(tui.screen(80, 24).join("\n").contains("2 PIN"));
    assert_eq!(tui.press("2"), [capture(Some("pin"))]);
}

#[test]
fn full_screen_pop_at_80x24() {
    let mut tui = TestTui::new(with_customer(in_call("talking")));
    insta::assert_snapshot!("customer_80x24", tui.screen(80, 24).join("\n"));
    let mut chinese = TestTui::with_language(Language::Chinese, with_customer(in_call("talking")));
    insta::assert_snapshot!("customer_chinese_80x24", chinese.screen(80, 24).join("\n"));
}

#[test]
fn case_is_autosaved_and_submitted_with_outcome() {
    let mut tui = TestTui::new(with_customer(in_call("talking")));
    assert!(tui.press("k1It leaks").is_empty(), "keys are text input");
    tui.now += 1_000;
    let saved = draft(Some(complaint("It leaks")), None);
    assert_eq!(tui.commands(Msg::Tick), [saved]);
    assert!(tui.commands(Msg::Tick).is_empty(), "once");
    assert!(tui.press(" again").is_empty());
    // This desk response predates the latest input, and must not overwrite it.
    tui.load_desk("127.0.0.1", with_customer(wrap_up()));
    tui.press("\n");
    let submit = submit_wrap_up("order", Some(complaint("It leaks again")));
    assert_eq!(tui.press("1"), std::slice::from_ref(&submit));

    let failure = Failure::Api {
        exit: Exit::Refused,
        status: Some(409),
        problem: Problem {
            code: "SW0123".to_owned(),
            what: "the date is missing".to_owned(),
            location: None,
            next: None,
        },
    };
    let resent = tui.commands(Msg::CommandsDone(vec![submit], Err(failure)));
    let saved_draft = draft(Some(complaint("It leaks again")), None);
    assert_eq!(resent, [saved_draft], "nothing is lost");
    let last = tui.screen(80, 24).pop().expect("a line");
    assert!(last.contains("the date is missing"), "{last}");
}

#[test]
fn new_case_prompts_for_fields_after_subject() {
    let mut desk = with_customer(in_call("talking"));
    desk["case_kinds"][0]["fields"] = json!([
        {"name": "product", "title": "Product", "form": "link", "link": "product"},
        {"name": "colour", "title": "Colour", "form": "text"},
        {"name": "serial", "title": "Serial number", "form": "text"},
    ]);
    desk["card"]["records"][0]["fields"][0]["link"] = json!("WM-7");
    let mut tui = TestTui::new(desk);
    tui.press("k1It leaks\n1\n");
    let screen = tui.screen(80, 24).join("\n");
    assert!(screen.contains("Serial number:"), "{screen}");
    tui.press("A7\n");
    tui.now += 1_000;
    let fields = [("product", "WM-7"), ("serial", "A7")];
    let fields = fields.map(|(name, text)| (name.to_owned(), Some(text.to_owned())));
    let case = CaseRequest { fields: fields.into(), ..complaint("It leaks") };
    assert_eq!(tui.commands(Msg::Tick), [draft(Some(case), None)]);
}

#[test]
fn callback_can_be_scheduled_right_after_case_entry() {
    let mut tui = TestTui::new(with_customer(wrap_up()));
    let with_callback = CaseRequest { call_back: Some("2026-12-24T07:32:07Z".to_owned()), ..complaint("It leaks") };
    // The digit selects the time, not an outcome.
    let expected = [complaint("It leaks"), with_callback].map(|case| draft(Some(case), None));
    assert_eq!(tui.press("k1It leaks\u{1b}l1"), expected);
}

#[test]
fn discarded_case_is_not_opened_on_submit() {
    let mut tui = TestTui::new(with_customer(wrap_up()));
    assert!(tui.press("k1I").is_empty());
    let backspace = || Msg::Key(KeyEvent::new(KeyCode::Backspace, KeyModifiers::NONE));
    assert!(tui.commands(backspace()).is_empty(), "one character is deleted");
    assert_eq!(tui.commands(backspace()), [draft(None, None)]);
    let submit = submit_wrap_up("order", None);
    assert_eq!(tui.press("1"), [draft(None, None), submit]);
}

#[test]
fn draft_from_another_session_is_resumed() {
    let mut desk = with_customer(wrap_up());
    desk["draft"] = json!({"call": "call_1", "case": {"kind": "complaint", "subject": "It le"}});
    let mut tui = TestTui::new(desk);
    assert_eq!(tui.press("kaks\n").len(), 1, "the shortcut resumes the draft");
    let submit = submit_wrap_up("order", Some(complaint("It leaks")));
    assert_eq!(tui.press("1"), [submit]);
}

#[test]
fn outcome_can_also_close_the_case() {
    let mut desk = with_customer(wrap_up());
    desk["call"]["cases"] = json!([case("case_1", "It leaks", "2026-12-24T06:00:00.000Z")]);
    let mut tui = TestTui::new(desk);
    let closed =
        CaseRequest { case: Some("case_1".to_owned()), state: Some("closed".to_owned()), ..CaseRequest::default() };
    assert_eq!(tui.press("c"), [draft(Some(closed.clone()), None)]);
    assert_eq!(tui.press("1"), [submit_wrap_up("order", Some(closed))]);
}

#[test]
fn missing_field_is_entered_inline() {
    let answer = |value: &str| Action::KeyField {
        call: "call_1".to_owned(),
        field: "region".to_owned(),
        value: value.to_owned(),
    };
    let mut tui = TestTui::new(with_customer(in_call("talking")));
    assert!(tui.press("enorth").is_empty());
    assert_eq!(tui.press("\n"), [answer("north")]);

    let mut desk = with_customer(in_call("talking"));
    desk["card"]["standing"]["missing"][0]["choices"] = json!(["north", "south"]);
    assert_eq!(TestTui::new(desk).press("e2"), [answer("south")]);
}

/// A lead command with only these fields set.
fn lead(interest: Option<&str>, product: Option<&str>, note: Option<&str>) -> Action {
    Action::Lead {
        call: "call_1".to_owned(),
        interest: interest.map(str::to_owned),
        product: product.map(str::to_owned),
        note: note.map(str::to_owned),
        next: None,
        owner: None,
    }
}

/// A connected call that allows lead capture.
fn with_lead() -> Value {
    let mut desk = with_customer(in_call("talking"));
    desk["can"] = json!(["lead", "note"]);
    desk["call"]["lead"] = json!({"interests": ["cold", "warm", "hot"]});
    desk
}

#[test]
fn lead_is_saved_field_by_field() {
    let mut tui = TestTui::new(with_lead());
    assert!(tui.press("i").is_empty(), "prompts for the interest level");
    assert_eq!(tui.press("3"), [lead(Some("hot"), None, None)]);
    assert!(tui.press("dryer").is_empty());
    let enter = Msg::Key(KeyEvent::new(KeyCode::Enter, KeyModifiers::NONE));
    let effects = tui.app.handle(enter, tui.now);
    let search = Effect::SearchProducts("call_1".to_owned(), "dryer".to_owned());
    assert!(effects.contains(&search), "{effects:?}");
    let product = |id: &str, name: &str| DeskProduct { id: id.to_owned(), name: name.to_owned() };
    let products = vec![product("D7", "Dryer 7"), product("D9", "Dryer 9")];
    let results = |call: &str, products| Msg::ProductsLoaded(call.to_owned(), "dryer".to_owned(), Ok(products));
    let stale = results("call_0", vec![product("D7", "Dryer 7")]);
    assert!(tui.commands(stale).is_empty(), "results for the previous call are ignored");
    tui.commands(results("call_1", products));
    assert_eq!(tui.press("2"), [lead(None, Some("D9"), None)]);
    let note = lead(None, None, Some("in May"));
    assert_eq!(tui.press("in May\n"), [note]);
    let mut follow_up = lead(None, None, None);
    if let Action::Lead { next, .. } = &mut follow_up {
        *next = Some("30".to_owned());
    }
    assert_eq!(tui.press("30\n"), [follow_up], "follow-up in days");
}

#[test]
fn listed_lead_is_dialled_by_digit() {
    let mut desk = idle("ready");
    desk["leads"] = json!([
        {"id": "lead_1", "name": "Ann", "interest": "hot", "next": "2026-12-24"},
        {"id": "lead_2", "name": "Bob", "note": "wants a dryer", "next": "2026-12-24"},
    ]);
    desk["can"] = json!(["lead_call"]);
    let mut tui = TestTui::new(desk);
    let screen = tui.screen(80, 24).join("\n");
    assert!(screen.contains("Bob   wants a dryer"), "{screen}");
    assert!(tui.press("k").is_empty(), "prompts for the lead");
    let lead = "lead_2".to_owned();
    assert_eq!(tui.press("2"), [Action::LeadCall { lead }]);
}

#[test]
fn unconfirmed_field_is_confirmed_or_corrected() {
    let mut desk = with_customer(in_call("talking"));
    desk["card"]["standing"]["missing"] = json!([]);
    desk["card"]["standing"]["unconfirmed"] = json!([{"name": "city", "title": "City", "value": "Berlin"}]);
    desk["can"] = json!(["key_field", "confirm"]);
    let mut tui = TestTui::new(desk);
    let screen = tui.screen(80, 24).join("\n");
    assert!(screen.contains("City: Berlin   still correct?"), "{screen}");
    let (call, field) = ("call_1".to_owned(), "city".to_owned());
    let confirm = Action::Confirm { call: call.clone(), field: field.clone() };
    assert_eq!(tui.press("j"), [confirm]);
    let value = "Berlin-Mitte".to_owned();
    let corrected = Action::KeyField { call, field, value };
    assert_eq!(tui.press("e-Mitte\n"), [corrected]);
}

#[test]
fn lead_note_survives_node_failure_and_next_call() {
    let mut desk = with_lead();
    desk["call"]["lead"]["interest"] = json!("hot");
    let mut tui = TestTui::new(desk);
    let note = lead(None, None, Some("in May"));
    let note = [note];
    assert_eq!(tui.press("i\nin May\n"), note);
    let unreachable = Failure::NoNode { tried: String::new() };
    tui.commands(Msg::CommandsDone(note.to_vec(), Err(unreachable)));
    tui.now += 3_000;
    assert_eq!(tui.commands(Msg::Tick), note, "retried");

    tui.press("\u{1b}i\nin May");
    let mut next = ringing();
    next["call"]["id"] = json!("call_2");
    let next = serde_json::from_value(next).expect("a desk");
    let msg = Msg::DeskLoaded("127.0.0.1".to_owned(), Box::new(Ok(next)));
    assert_eq!(tui.commands(msg), note);
}

#[test]
fn campaign_call_offers_callback_and_dnc() {
    let mut desk = with_customer(in_call("talking"));
    desk["tasks"] = json!({"task": {"id": "task_1", "campaign": "check", "title": "Check"}});
    let mut tui = TestTui::new(desk);
    let at = |at: &str| NextCall { at: at.to_owned(), ..NextCall::default() };
    let tomorrow = draft(None, Some(at("2026-12-25 09:00")));
    assert_eq!(tui.press("l3"), [tomorrow]);
    let call = "call_1".to_owned();
    assert!(tui.press("s").is_empty(), "asks for confirmation");
    assert_eq!(tui.press("1"), [Action::OptOut { call }]);
}

#[test]
fn own_cases_are_sorted_by_urgency() {
    let mut desk = idle("ready");
    desk["cases"] = json!([
        case("case_2", "It is loud", "2026-12-24T09:00:00.000Z"),
        case("case_1", "It leaks", "2026-12-24T06:00:00.000Z"),
    ]);
    desk["can"] = json!(all_commands());
    let mut tui = TestTui::new(desk);
    let screen = tui.screen(80, 24);
    let first = screen.iter().find(|line| line.contains("▸1"));
    let first = first.expect("a case is selected");
    assert!(first.contains("! overdue   Complaint: It leaks"), "{first}");
    let call = |case: &str| Action::CaseCall { case: case.to_owned() };
    assert_eq!(tui.press("b"), [call("case_1")]);
    tui.press("2");
    assert_eq!(tui.press("b"), [call("case_2")]);

    let press = |c| Msg::Key(KeyEvent::new(KeyCode::Char(c), KeyModifiers::NONE));
    let step = tui.app.handle(press('s'), NOW);
    let request = CaseRequest { step: Some(String::new()), version: Some(3), ..CaseRequest::default() };
    let change = Effect::EditCase("case_2".to_owned(), Box::new(request));
    assert!(step.contains(&change), "{step:?}");
    let closed = Case { id: "case_2".into(), state: "closed".to_owned(), ..Case::default() };
    tui.commands(Msg::CaseLoaded(Box::new(Ok(closed))));
    let screen = tui.screen(80, 24).join("\n");
    assert!(!screen.contains("loud"), "{screen}");
}

#[test]
fn case_note_stays_with_its_original_case() {
    let mut desk = idle("ready");
    let leaks = case("case_1", "It leaks", "2026-12-24T09:00:00.000Z");
    desk["cases"] = json!([leaks]);
    let mut tui = TestTui::new(desk.clone());
    assert!(tui.press("ncalled").is_empty());
    let burns = case("case_2", "It burns", "2026-12-24T06:00:00.000Z");
    desk["cases"] = json!([leaks, burns]);
    tui.load_desk("127.0.0.1", desk);
    let enter = Msg::Key(KeyEvent::new(KeyCode::Enter, KeyModifiers::NONE));
    let effects = tui.app.handle(enter, NOW);
    let request = CaseRequest { note: Some("called".to_owned()), ..CaseRequest::default() };
    let change = Effect::EditCase("case_1".to_owned(), Box::new(request));
    assert!(effects.contains(&change), "{effects:?}");
}

#[test]
fn campaign_status_explains_why_dialling_is_blocked() {
    let mut desk = idle("ready");
    let campaign = json!({"name": "check", "title": "Check", "calling": true, "left": 12});
    desk["tasks"] = json!({"campaigns": [campaign], "callers_first": 0});
    desk["can"] = json!(all_commands());
    let mut tui = TestTui::new(desk.clone());
    let screen = tui.screen(80, 24).join("\n");
    assert!(screen.contains("Check: 12 to call"), "{screen}");
    let next = Action::TaskNext { preview: false, agent: "a1".to_owned(), campaign: None };
    assert_eq!(tui.press("g"), [next]);
    desk["tasks"]["callers_first"] = json!(3);
    let screen = TestTui::new(desk).screen(80, 24).join("\n");
    assert!(screen.contains("3 waiting: inbound calls take priority"), "{screen}");
}

#[test]
fn typing_after_a_call_does_not_dial() {
    let mut desk = idle("ready");
    desk["can"] = json!(all_commands());
    let mut tui = TestTui::new(desk);
    for key in ["z", "g"] {
        assert!(tui.press(key).is_empty(), "{key}");
        tui.now += 100;
    }
    tui.now += 400;
    assert_eq!(tui.press("g").len(), 1, "confirmed by a second press");
}

#[test]
fn lead_name_and_columns_are_escaped() {
    let mut desk = in_call("talking");
    let columns = json!([{"title": "city", "value": "Reno\nNV"}, {"title": "plan", "value": "gold\u{1b}[2J"}]);
    desk["tasks"] = json!({"lead": {"name": "Ann Lee", "columns": columns}});
    let screen = TestTui::new(desk).screen(80, 24).join("\n");
    assert!(screen.contains("Ann Lee") && screen.contains("city: Reno NV   plan: gold"), "{screen}");
    assert!(!screen.contains('\u{1b}'));
}

#[test]
fn required_field_is_saved_on_enter_or_skipped_with_a_reason() {
    let mut desk = with_customer(wrap_up());
    desk["wrap_up"]["missing_fields"] = json!([{"name": "city", "title": "City", "editable": true}]);
    let mut tui = TestTui::new(desk);
    let screen = tui.screen(80, 24).concat();
    assert!(screen.contains("Required: City") && screen.contains("z skip"), "{screen}");
    let sent = tui.press("1");
    assert!(matches!(sent[..], [Action::SubmitWrapUp { done: Some(false), .. }]), "{sent:?}");

    tui.press("eBo");
    tui.now += 5_000;
    assert!(tui.commands(Msg::Tick).is_empty());
    let sent = tui.press("nn\n");
    assert!(
        matches!(&sent[..], [Action::KeyField { field, value, .. }] if field == "city" && value == "Bonn"),
        "{sent:?}"
    );

    tui.press("z");
    let digit = KeyEvent::new(KeyCode::Char('3'), KeyModifiers::NONE);
    let effects = tui.app.handle(Msg::Key(digit), tui.now);
    assert!(matches!(&effects[..], [Effect::SkipFields(_, skip), ..] if skip.reason == "disconnected"), "{effects:?}");
}
