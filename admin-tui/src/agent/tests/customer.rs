//! Customer features: offers, missing fields, cases during and between calls, and campaign calls.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use serde_json::{Value, json};
use strowger_api::{Action, Case, CaseRequest, DeskProduct, NextCall, Problem};

use super::super::app::{Effect, Msg};
use super::super::words::Language;
use super::{CAN, NOW, Station, at_rest, ended, in_call, ringing, wrap_up};
use crate::error::{Exit, Failure};

fn can_all() -> Vec<&'static str> {
    let more = ["offer", "key_field", "end_talk", "opt_out", "task_next"];
    CAN.into_iter().chain(more).chain(["case_call"]).collect()
}

fn case(id: &str, subject: &str, due: &str) -> Value {
    json!({"id": id, "kind": "complaint", "title": "Complaint", "subject": subject, "state": "open",
        "owner": "team:service", "due_at": due, "name": "Anna Meyer", "step": "Answer", "version": 3})
}

/// Adds a full customer record that lacks only the region.
fn known(mut desk: Value) -> Value {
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
    desk["can"] = json!(can_all());
    desk
}

/// A request for a new complaint.
fn complaint(subject: &str) -> CaseRequest {
    CaseRequest { kind: Some("complaint".to_owned()), subject: Some(subject.to_owned()), ..CaseRequest::default() }
}

fn draft(case: Option<CaseRequest>, next: Option<NextCall>) -> Action {
    Action::EndTalk {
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
fn card_says_what_to_offer_and_to_ask() {
    let mut station = Station::at(known(in_call("talking")));
    let screen = station.screen(80, 24).join("\n");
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
    let small = station.screen(60, 12).join("\n");
    assert!(small.contains("Say sorry first"), "{small}");
    let taken = Action::Offer { call: "call_1".to_owned(), result: "taken".to_owned() };
    assert_eq!(station.keys("y"), [taken]);
}

#[test]
fn secret_digits_are_asked_for_and_only_their_result_is_shown() {
    let mut desk = in_call("talking");
    let can = CAN.into_iter().chain(["call_secret"]);
    desk["can"] = can.collect();
    desk["secrets"] = json!([{"name": "card", "title": "Card number"}]);
    let asked =
        |secret: Option<&str>| Action::CallSecret { call: "call_1".to_owned(), secret: secret.map(str::to_owned) };
    assert_eq!(Station::at(desk.clone()).keys("d"), [asked(None)]);
    desk["secrets"] = json!([
        {"name": "card", "title": "Card number"},
        {"name": "pin", "title": "PIN"},
    ]);
    desk["call"]["secrets"] = json!([
        {"secret": "Card number", "outcome": "valid"},
        {"secret": "PIN", "outcome": "invalid"},
    ]);
    let mut station = Station::at(desk);
    let screen = station.screen(80, 24).join("\n");
    let told = "PIN: invalid   Card number: valid";
    assert!(screen.contains(told), "{screen}");
    assert!(station.keys("d").is_empty());
    assert!(station.screen(80, 24).join("\n").contains("2 PIN"));
    assert_eq!(station.keys("2"), [asked(Some("pin"))]);
}

#[test]
fn whole_card_at_80x24() {
    let mut station = Station::at(known(in_call("talking")));
    insta::assert_snapshot!("customer_80x24", station.screen(80, 24).join("\n"));
    let mut chinese = Station::speaking(Language::Chinese, known(in_call("talking")));
    insta::assert_snapshot!("customer_chinese_80x24", chinese.screen(80, 24).join("\n"));
}

#[test]
fn case_is_saved_as_typed_and_ends_with_the_outcome() {
    let mut station = Station::at(known(in_call("talking")));
    assert!(station.keys("k1It leaks").is_empty(), "keys are text input");
    station.now += 1_000;
    let saved = draft(Some(complaint("It leaks")), None);
    assert_eq!(station.commands(Msg::Tick), [saved]);
    assert!(station.commands(Msg::Tick).is_empty(), "once");
    assert!(station.keys(" again").is_empty());
    // This desk predates the latest input, which must be kept.
    station.read("127.0.0.1", known(wrap_up()));
    station.keys("\n");
    let end = ended("order", Some(complaint("It leaks again")));
    assert_eq!(station.keys("1"), std::slice::from_ref(&end));

    let refused = Failure::Answered {
        exit: Exit::Refused,
        status: Some(409),
        problem: Problem { code: "SW0123".to_owned(), what: "the date is missing".to_owned(), place: None, next: None },
    };
    let again = station.commands(Msg::Given(vec![end], Err(refused)));
    let kept = draft(Some(complaint("It leaks again")), None);
    assert_eq!(again, [kept], "nothing is lost");
    let last = station.screen(80, 24).pop().expect("a line");
    assert!(last.contains("the date is missing"), "{last}");
}

#[test]
fn fields_of_a_new_case_follow_its_subject() {
    let mut desk = known(in_call("talking"));
    desk["case_kinds"][0]["fields"] = json!([
        {"name": "product", "title": "Product", "form": "link", "link": "product"},
        {"name": "colour", "title": "Colour", "form": "text"},
        {"name": "serial", "title": "Serial number", "form": "text"},
    ]);
    desk["card"]["records"][0]["fields"][0]["link"] = json!("WM-7");
    let mut station = Station::at(desk);
    station.keys("k1It leaks\n1\n");
    let screen = station.screen(80, 24).join("\n");
    assert!(screen.contains("Serial number:"), "{screen}");
    station.keys("A7\n");
    station.now += 1_000;
    let fields = [("product", "WM-7"), ("serial", "A7")];
    let fields = fields.map(|(name, text)| (name.to_owned(), Some(text.to_owned())));
    let case = CaseRequest { fields: fields.into(), ..complaint("It leaks") };
    assert_eq!(station.commands(Msg::Tick), [draft(Some(case), None)]);
}

#[test]
fn time_for_a_call_follows_the_case_without_delay() {
    let mut station = Station::at(known(wrap_up()));
    let promised = CaseRequest { call_back: Some("2026-12-24T07:32:07Z".to_owned()), ..complaint("It leaks") };
    // The digit selects the time, not an outcome.
    let wanted = [complaint("It leaks"), promised].map(|case| draft(Some(case), None));
    assert_eq!(station.keys("k1It leaks\u{1b}l1"), wanted);
}

#[test]
fn case_that_is_left_out_is_not_opened_with_the_outcome() {
    let mut station = Station::at(known(wrap_up()));
    assert!(station.keys("k1I").is_empty());
    let back = || Msg::Key(KeyEvent::new(KeyCode::Backspace, KeyModifiers::NONE));
    assert!(station.commands(back()).is_empty(), "one character is deleted");
    assert_eq!(station.commands(back()), [draft(None, None)]);
    let end = ended("order", None);
    assert_eq!(station.keys("1"), [draft(None, None), end]);
}

#[test]
fn draft_of_another_screen_is_taken_over() {
    let mut desk = known(wrap_up());
    desk["draft"] = json!({"call": "call_1", "case": {"kind": "complaint", "subject": "It le"}});
    let mut station = Station::at(desk);
    assert_eq!(station.keys("kaks\n").len(), 1, "the shortcut resumes the draft");
    let end = ended("order", Some(complaint("It leaks")));
    assert_eq!(station.keys("1"), [end]);
}

#[test]
fn outcome_closes_the_open_case_as_well() {
    let mut desk = known(wrap_up());
    desk["call"]["cases"] = json!([case("case_1", "It leaks", "2026-12-24T06:00:00.000Z")]);
    let mut station = Station::at(desk);
    let closed =
        CaseRequest { case: Some("case_1".to_owned()), state: Some("closed".to_owned()), ..CaseRequest::default() };
    assert_eq!(station.keys("c"), [draft(Some(closed.clone()), None)]);
    assert_eq!(station.keys("1"), [ended("order", Some(closed))]);
}

#[test]
fn missing_field_is_answered_where_it_is_asked() {
    let answer = |value: &str| Action::KeyField {
        call: "call_1".to_owned(),
        field: "region".to_owned(),
        value: value.to_owned(),
    };
    let mut station = Station::at(known(in_call("talking")));
    assert!(station.keys("enorth").is_empty());
    assert_eq!(station.keys("\n"), [answer("north")]);

    let mut desk = known(in_call("talking"));
    desk["card"]["standing"]["missing"][0]["choices"] = json!(["north", "south"]);
    assert_eq!(Station::at(desk).keys("e2"), [answer("south")]);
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
    let mut desk = known(in_call("talking"));
    desk["can"] = json!(["lead", "note"]);
    desk["call"]["lead"] = json!({"interests": ["cold", "warm", "hot"]});
    desk
}

#[test]
fn lead_is_saved_with_two_keys_and_can_be_gone_on_with() {
    let mut station = Station::at(with_lead());
    assert!(station.keys("i").is_empty(), "prompts for the interest level");
    assert_eq!(station.keys("3"), [lead(Some("hot"), None, None)]);
    assert!(station.keys("dryer").is_empty());
    let enter = Msg::Key(KeyEvent::new(KeyCode::Enter, KeyModifiers::NONE));
    let effects = station.app.handle(enter, station.now);
    let search = Effect::Products("call_1".to_owned(), "dryer".to_owned());
    assert!(effects.contains(&search), "{effects:?}");
    let product = |id: &str, name: &str| DeskProduct { id: id.to_owned(), name: name.to_owned() };
    let found = vec![product("D7", "Dryer 7"), product("D9", "Dryer 9")];
    let answered = |call: &str, found| Msg::Products(call.to_owned(), "dryer".to_owned(), Ok(found));
    let of_other = answered("call_0", vec![product("D7", "Dryer 7")]);
    assert!(station.commands(of_other).is_empty(), "results for the previous call are ignored");
    station.commands(answered("call_1", found));
    assert_eq!(station.keys("2"), [lead(None, Some("D9"), None)]);
    let note = lead(None, None, Some("in May"));
    assert_eq!(station.keys("in May\n"), [note]);
    let mut on = lead(None, None, None);
    if let Action::Lead { next, .. } = &mut on {
        *next = Some("30".to_owned());
    }
    assert_eq!(station.keys("30\n"), [on], "follow-up in days");
}

#[test]
fn lead_on_the_list_is_called_by_its_digit() {
    let mut desk = at_rest("ready");
    desk["leads"] = json!([
        {"id": "lead_1", "name": "Ann", "interest": "hot", "next": "2026-12-24"},
        {"id": "lead_2", "name": "Bob", "note": "wants a dryer", "next": "2026-12-24"},
    ]);
    desk["can"] = json!(["lead_call"]);
    let mut station = Station::at(desk);
    let screen = station.screen(80, 24).join("\n");
    assert!(screen.contains("Bob   wants a dryer"), "{screen}");
    assert!(station.keys("k").is_empty(), "prompts for the lead");
    let lead = "lead_2".to_owned();
    assert_eq!(station.keys("2"), [Action::LeadCall { lead }]);
}

#[test]
fn known_field_is_confirmed_with_one_key_or_corrected() {
    let mut desk = known(in_call("talking"));
    desk["card"]["standing"]["missing"] = json!([]);
    desk["card"]["standing"]["unconfirmed"] = json!([{"name": "city", "title": "City", "value": "Berlin"}]);
    desk["can"] = json!(["key_field", "confirm"]);
    let mut station = Station::at(desk);
    let screen = station.screen(80, 24).join("\n");
    assert!(screen.contains("City: Berlin   still correct?"), "{screen}");
    let (call, field) = ("call_1".to_owned(), "city".to_owned());
    let confirm = Action::Confirm { call: call.clone(), field: field.clone() };
    assert_eq!(station.keys("j"), [confirm]);
    let value = "Berlin-Mitte".to_owned();
    let corrected = Action::KeyField { call, field, value };
    assert_eq!(station.keys("e-Mitte\n"), [corrected]);
}

#[test]
fn note_on_a_lead_is_not_lost_with_its_node_or_the_next_call() {
    let mut desk = with_lead();
    desk["call"]["lead"]["interest"] = json!("hot");
    let mut station = Station::at(desk);
    let note = lead(None, None, Some("in May"));
    let note = [note];
    assert_eq!(station.keys("i\nin May\n"), note);
    let silent = Failure::NoNode { tried: String::new() };
    station.commands(Msg::Given(note.to_vec(), Err(silent)));
    station.now += 3_000;
    assert_eq!(station.commands(Msg::Tick), note, "retried");

    station.keys("\u{1b}i\nin May");
    let mut next = ringing();
    next["call"]["id"] = json!("call_2");
    let next = serde_json::from_value(next).expect("a desk");
    let read = Msg::Read("127.0.0.1".to_owned(), Box::new(Ok(next)));
    assert_eq!(station.commands(read), note);
}

#[test]
fn customer_of_a_campaign_is_called_again_at_a_time() {
    let mut desk = known(in_call("talking"));
    desk["tasks"] = json!({"task": {"id": "task_1", "campaign": "check", "title": "Check"}});
    let mut station = Station::at(desk);
    let at = |at: &str| NextCall { at: at.to_owned(), ..NextCall::default() };
    let tomorrow = draft(None, Some(at("2026-12-25 09:00")));
    assert_eq!(station.keys("l3"), [tomorrow]);
    let call = "call_1".to_owned();
    assert!(station.keys("s").is_empty(), "asks for confirmation");
    assert_eq!(station.keys("1"), [Action::OptOut { call }]);
}

#[test]
fn own_cases_stand_with_the_most_urgent_first() {
    let mut desk = at_rest("ready");
    desk["cases"] = json!([
        case("case_2", "It is loud", "2026-12-24T09:00:00.000Z"),
        case("case_1", "It leaks", "2026-12-24T06:00:00.000Z"),
    ]);
    desk["can"] = json!(can_all());
    let mut station = Station::at(desk);
    let screen = station.screen(80, 24);
    let first = screen.iter().find(|line| line.contains("▸1"));
    let first = first.expect("a case is selected");
    assert!(first.contains("! overdue   Complaint: It leaks"), "{first}");
    let call = |case: &str| Action::CaseCall { case: case.to_owned() };
    assert_eq!(station.keys("b"), [call("case_1")]);
    station.keys("2");
    assert_eq!(station.keys("b"), [call("case_2")]);

    let press = |letter| Msg::Key(KeyEvent::new(KeyCode::Char(letter), KeyModifiers::NONE));
    let step = station.app.handle(press('s'), NOW);
    let wish = CaseRequest { step: Some(String::new()), version: Some(3), ..CaseRequest::default() };
    let change = Effect::Change("case_2".to_owned(), Box::new(wish));
    assert!(step.contains(&change), "{step:?}");
    let closed = Case { id: "case_2".into(), state: "closed".to_owned(), ..Case::default() };
    station.commands(Msg::Opened(Box::new(Ok(closed))));
    let screen = station.screen(80, 24).join("\n");
    assert!(!screen.contains("loud"), "{screen}");
}

#[test]
fn note_goes_to_the_case_for_which_it_was_begun() {
    let mut desk = at_rest("ready");
    let leaks = case("case_1", "It leaks", "2026-12-24T09:00:00.000Z");
    desk["cases"] = json!([leaks]);
    let mut station = Station::at(desk.clone());
    assert!(station.keys("ncalled").is_empty());
    let burns = case("case_2", "It burns", "2026-12-24T06:00:00.000Z");
    desk["cases"] = json!([leaks, burns]);
    station.read("127.0.0.1", desk);
    let enter = Msg::Key(KeyEvent::new(KeyCode::Enter, KeyModifiers::NONE));
    let effects = station.app.handle(enter, NOW);
    let wish = CaseRequest { note: Some("called".to_owned()), ..CaseRequest::default() };
    let change = Effect::Change("case_1".to_owned(), Box::new(wish));
    assert!(effects.contains(&change), "{effects:?}");
}

#[test]
fn screen_says_why_there_is_no_next_call() {
    let mut desk = at_rest("ready");
    let campaign = json!({"name": "check", "title": "Check", "calling": true, "left": 12});
    desk["tasks"] = json!({"campaigns": [campaign], "callers_first": 0});
    desk["can"] = json!(can_all());
    let mut station = Station::at(desk.clone());
    let screen = station.screen(80, 24).join("\n");
    assert!(screen.contains("Check: 12 to call"), "{screen}");
    let next = Action::TaskNext { preview: false, agent: "a1".to_owned(), campaign: None };
    assert_eq!(station.keys("g"), [next]);
    desk["tasks"]["callers_first"] = json!(3);
    let screen = Station::at(desk).screen(80, 24).join("\n");
    assert!(screen.contains("3 waiting: inbound calls take priority"), "{screen}");
}

#[test]
fn text_that_goes_on_after_a_talk_calls_nobody() {
    let mut desk = at_rest("ready");
    desk["can"] = json!(can_all());
    let mut station = Station::at(desk);
    for letter in ["z", "g"] {
        assert!(station.keys(letter).is_empty(), "{letter}");
        station.now += 100;
    }
    station.now += 400;
    assert_eq!(station.keys("g").len(), 1, "confirmed by a second press");
}

#[test]
fn a_leads_name_and_columns_are_shown_escaped() {
    let mut desk = in_call("talking");
    let columns = json!([{"title": "city", "value": "Reno\nNV"}, {"title": "plan", "value": "gold\u{1b}[2J"}]);
    desk["tasks"] = json!({"lead": {"name": "Ann Lee", "columns": columns}});
    let screen = Station::at(desk).screen(80, 24).join("\n");
    assert!(screen.contains("Ann Lee") && screen.contains("city: Reno NV   plan: gold"), "{screen}");
    assert!(!screen.contains('\u{1b}'));
}

#[test]
fn required_field_is_saved_on_enter_or_skipped_with_a_reason() {
    let mut desk = known(wrap_up());
    desk["wrap_up"]["missing_fields"] = json!([{"name": "city", "title": "City", "editable": true}]);
    let mut station = Station::at(desk);
    let screen = station.screen(80, 24).concat();
    assert!(screen.contains("Required: City") && screen.contains("z skip"), "{screen}");
    let sent = station.keys("1");
    assert!(matches!(sent[..], [Action::EndTalk { done: Some(false), .. }]), "{sent:?}");

    station.keys("eBo");
    station.now += 5_000;
    assert!(station.commands(Msg::Tick).is_empty());
    let sent = station.keys("nn\n");
    assert!(
        matches!(&sent[..], [Action::KeyField { field, value, .. }] if field == "city" && value == "Bonn"),
        "{sent:?}"
    );

    station.keys("z");
    let digit = KeyEvent::new(KeyCode::Char('3'), KeyModifiers::NONE);
    let effects = station.app.handle(Msg::Key(digit), station.now);
    assert!(matches!(&effects[..], [Effect::SkipFields(_, skip), ..] if skip.reason == "disconnected"), "{effects:?}");
}
