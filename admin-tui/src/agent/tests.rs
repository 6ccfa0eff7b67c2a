//! Tests the agent TUI on an in-memory terminal with a fake desk: rendering at each size, and keyboard and mouse input.

mod customer;
mod typing;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use jiff::tz::TimeZone;
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use serde_json::{Value, json};
use strowger_api::{Action, CaseRequest, Desk, Faq};

use super::app::{App, Effect, Msg};
use super::draw::{self, AgentTheme};
use super::words::Language;
use crate::error::Failure;
use crate::text;

/// 2026-12-24T06:32:07Z, in milliseconds.
const NOW: i64 = 1_798_093_927_000;

/// The commands that the server accepts. The current stage hides some of them.
const CAN: [&str; 18] = [
    "agent_sign_in",
    "agent_sign_out",
    "agent_pause",
    "help",
    "answer",
    "decline",
    "hold",
    "resume",
    "call_hangup",
    "call_transfer",
    "call_join",
    "call_complete",
    "call_reconnect",
    "call_dial",
    "wrap_up_more",
    "wrap_up_done",
    "note",
    "outcome",
];

/// A ringing call from a known customer.
fn ringing() -> Value {
    let customer = json!({"id": "c1", "name": "王伟", "tier": "VIP", "tags": [],
        "fields": {"company": "北京朝阳区食品有限公司"}, "numbers": ["+861062345678"],
        "owner": "agent001", "version": 1, "created_at": "2026-01-01T00:00:00.000Z",
        "updated_at": "2026-01-01T00:00:00.000Z", "last_contact_at": null, "last_agent": null});
    json!({
        "at": "2026-12-24T06:32:07.000Z",
        "agent": "a1", "name": "王小明", "extension": "1007", "state": "offered",
        "since_at": "2026-12-24T06:32:04.000Z",
        "queues": [{"name": "main", "title": "客户服务", "waiting": 4, "longest_wait_ms": 21000}],
        "call": {"id": "call_1", "state": "offered", "since_at": "2026-12-24T06:32:04.000Z",
            "direction": "in", "from": "+861062345678", "to": "4008", "queue": "main",
            "waited_ms": 21000, "city": "北京"},
        "card": {"customer": customer, "candidates": [], "contacts": [
            {"at": "2026-12-24T02:12:00.000Z", "queue": "客户服务", "disposition": "abandoned",
                "talk_ms": 0, "waited_ms": 100_000},
            {"at": "2026-12-12T02:12:00.000Z", "agent": "李娜", "disposition": "answered",
                "outcome": "complaint/late delivery", "talk_ms": 370_000, "note": "上次投诉发货延迟"},
        ]},
        "outcomes": {"forced": true, "tree": [
            {"name": "order", "children": []},
            {"name": "complaint", "children": [{"name": "late delivery", "children": []}]},
        ]},
        "pauses": ["lunch", "training"], "can": CAN,
        "last_caller": {"number": "01062345678"},
        "today": {"calls": 23, "talk_ms": 0, "mean_talk_ms": 220_000},
    })
}

/// The ringing desk with some fields overridden.
fn with(changes: Value) -> Value {
    let mut desk = ringing();
    let (desk_fields, changes) = (desk.as_object_mut(), changes.as_object().cloned());
    desk_fields.expect("an object").extend(changes.expect("an object"));
    desk
}

fn in_call(state: &str) -> Value {
    let mut call = ringing()["call"].clone();
    call["state"] = json!(state);
    with(json!({"state": "talking", "call": call}))
}

/// A connected call that can be recorded.
fn recorded(state: Option<&str>) -> Value {
    let mut desk = in_call("talking");
    desk["call"]["recording"] = json!(state);
    desk["can"] = json!(["call_record"]);
    desk
}

fn wrap_up() -> Value {
    let mut desk = in_call("wrap_up");
    desk["wrap_up"] = json!({"ends_at": "2026-12-24T06:32:15.000Z", "awaits_outcome": true});
    let can = CAN.iter().filter(|command| **command != "wrap_up_done");
    desk["can"] = can.copied().collect();
    desk
}

/// The wrap-up submission with an outcome and an optional case.
fn ended(outcome: &str, case: Option<CaseRequest>) -> Action {
    Action::EndTalk {
        call: "call_1".to_owned(),
        outcome: Some(outcome.to_owned()),
        note: None,
        offer: None,
        case: case.map(Box::new),
        next: None,
        done: Some(true),
        draft: None,
    }
}

fn at_rest(state: &str) -> Value {
    with(json!({"state": state, "call": null, "card": null}))
}

struct Station {
    app: App,
    now: i64,
}

impl Station {
    fn at(desk: Value) -> Self {
        Self::speaking(Language::English, desk)
    }

    fn speaking(language: Language, desk: Value) -> Self {
        let app = App::new(language, TimeZone::UTC, NOW);
        let mut station = Self { app, now: NOW };
        station.read("127.0.0.1", desk);
        station
    }

    fn read(&mut self, node: &str, desk: Value) {
        let desk: Desk = serde_json::from_value(desk).expect("a desk");
        let read = Msg::Read(node.to_owned(), Box::new(Ok(desk)));
        self.app.handle(read, self.now);
    }

    /// Presses keys and returns the resulting commands.
    fn keys(&mut self, letters: &str) -> Vec<Action> {
        let codes = letters.chars().map(|letter| match letter {
            '\n' => KeyCode::Enter,
            '\u{1b}' => KeyCode::Esc,
            letter => KeyCode::Char(letter),
        });
        let codes: Vec<KeyCode> = codes.collect();
        let press = |code| Msg::Key(KeyEvent::new(code, KeyModifiers::NONE));
        codes.into_iter().flat_map(|code| self.commands(press(code))).collect()
    }

    fn commands(&mut self, msg: Msg) -> Vec<Action> {
        let effects = self.app.handle(msg, self.now);
        let given = effects.into_iter().filter_map(|effect| match effect {
            Effect::Give(actions) => Some(actions),
            Effect::Look
            | Effect::Search(_)
            | Effect::Products(..)
            | Effect::Open(_)
            | Effect::AllCases
            | Effect::Change(..)
            | Effect::SkipFields(..)
            | Effect::Quit => None,
        });
        given.flatten().collect()
    }

    /// The lines of the screen. A wide character also covers the cell after it.
    fn screen(&mut self, columns: u16, rows: u16) -> Vec<String> {
        let mut terminal = Terminal::new(TestBackend::new(columns, rows)).expect("a test screen");
        let (app, now) = (&self.app, self.now);
        let look = AgentTheme { has_color: false };
        let mut hits = Vec::new();
        terminal.draw(|frame| hits = draw::draw(frame, app, look, now)).expect("draw succeeds");
        self.app.hits = hits;
        let buffer = terminal.backend().buffer();
        let line = |y: u16| {
            let (mut line, mut x) = (String::new(), 0);
            while x < columns {
                let symbol = buffer[(x, y)].symbol();
                line.push_str(symbol);
                x += u16::try_from(text::width(symbol).max(1)).expect("a narrow symbol");
            }
            line.trim_end().to_owned()
        };
        (0..rows).map(line).collect()
    }
}

#[test]
fn a_talk_in_the_clear_says_so_where_others_are_encrypted() {
    for (encrypted, wanted) in [(None, [false, false]), (Some(true), [true, false]), (Some(false), [false, true])] {
        let mut desk = in_call("talking");
        desk["call"]["encrypted"] = json!(encrypted);
        let screen = Station::at(desk).screen(60, 12).join("\n");
        let said = ["encrypted", "NOT ENCRYPTED"].map(|words| screen.contains(words));
        assert_eq!(said, wanted, "{screen}");
    }
}

#[test]
fn card_and_keys_are_there_at_every_size() {
    for (columns, rows) in [(60, 12), (80, 24), (120, 30)] {
        for (desk, wanted) in [
            (ringing(), ["王伟", "上次投诉发货延迟", "[ Space ANSWER ]", "d decline"]),
            (in_call("talking"), ["王伟", "h hold", "t transfer", "x hang up"]),
            (in_call("consulting"), ["王伟", "t complete transfer", "b back", "c merge"]),
            (wrap_up(), ["WRAP-UP 0:08", "1 order", "2 complaint", "+ extend 1 min"]),
            (at_rest("ready"), ["READY", "p not ready", "l redial", "23 calls"]),
            (at_rest("signed_out"), ["SIGNED OUT", "i sign in", "23 calls", "q quit"]),
        ] {
            let mut station = Station::at(desk);
            let screen = station.screen(columns, rows).join("\n");
            for text in wanted {
                assert!(screen.contains(text), "{columns}×{rows}, {text}:\n{screen}");
            }
        }
    }
}

#[test]
fn card_says_who_calls_whom_and_what_colleagues_noted() {
    let mut desk = ringing();
    desk["call"]["client"] = json!({"name": "acme", "title": "Acme"});
    desk["call"]["notes"] = json!([{"agent": "李娜", "by": "li", "text": "wants\ntea"}]);
    let screen = Station::at(desk).screen(60, 12).join("\n");
    for text in ["王伟 → Acme", "! 李娜: wants tea"] {
        assert!(screen.contains(text), "{text}:\n{screen}");
    }
}

#[test]
fn marks_of_supervisors_are_read_between_calls() {
    let mark = json!({"mark": 4, "text": "Well explained", "by": "lisa",
        "at": "2026-12-24T06:00:00.000Z"});
    let reviews = json!([{"id": "rec_1", "cursor": "1", "call": "call_0", "from": "01062345678",
        "to": "4008", "queue": "main", "agents": ["a1"], "began_at": "2026-12-23T14:03:00.000Z",
        "ended_at": null, "held": false, "review": mark}]);
    let mut desk = at_rest("ready");
    desk["reviews"] = reviews.clone();
    let screen = Station::at(desk).screen(80, 24).join("\n");
    let wanted = "4/5  Well explained  (23 Dec 14:03, 01062345678; lisa)";
    assert!(screen.contains(wanted), "{screen}");
    let mut desk = in_call("talking");
    desk["reviews"] = reviews;
    let screen = Station::at(desk).screen(80, 24).join("\n");
    assert!(!screen.contains("Well explained"), "{screen}");
}

#[test]
fn the_screen_at_three_sizes() {
    for (columns, rows) in [(60, 12), (80, 24), (120, 30)] {
        let screen = Station::at(ringing()).screen(columns, rows).join("\n");
        insta::assert_snapshot!(format!("ringing_{columns}x{rows}"), screen);
    }
    let mut chinese = Station::speaking(Language::Chinese, in_call("talking"));
    insta::assert_snapshot!("talking_chinese_80x24", chinese.screen(80, 24).join("\n"));
}

#[test]
fn keys_give_the_commands_of_their_stage() {
    let call = || "call_1".to_owned();
    let agent = || "a1".to_owned();
    let transfer = |consult| Action::CallTransfer { call: call(), to: "1003".to_owned(), by: None, consult };
    let pause = Action::AgentPause { agent: agent(), reason: "training".to_owned() };
    let dial = Action::CallDial {
        extension: "1007".to_owned(),
        to: "01062345678".to_owned(),
        auto_answer: true,
        data: Default::default(),
        caller_id: None,
        customer_first: false,
        timeout_ms: None,
    };
    let end = ended("complaint/late delivery", None);
    let record = |on| Action::CallRecord { call: call(), on };
    for (desk, keys, wanted) in [
        (ringing(), " ", vec![Action::Answer { call: call() }]),
        (ringing(), "d", vec![Action::Decline { call: call() }]),
        (ringing(), "x", vec![]),
        (in_call("talking"), "h", vec![Action::Hold { call: call() }]),
        (in_call("held"), "h", vec![Action::Resume { call: call() }]),
        (in_call("talking"), "t1003\n", vec![transfer(false)]),
        (in_call("talking"), "a1003\n", vec![transfer(true)]),
        (in_call("talking"), "t1003\u{1b}", vec![]),
        (in_call("talking"), "x", vec![Action::CallHangup { call: call() }]),
        (in_call("consulting"), "x ", vec![]),
        (recorded(None), "*", vec![record(true)]),
        (recorded(Some("on")), "*", vec![record(false)]),
        (recorded(Some("paused")), "*", vec![record(true)]),
        (wrap_up(), "21", vec![end]),
        (wrap_up(), "r", vec![]),
        (at_rest("ready"), "p2", vec![pause]),
        (at_rest("ready"), "l\n", vec![dial]),
        (at_rest("signed_out"), "i", vec![Action::AgentSignIn { agent: agent(), extension: None }]),
    ] {
        assert_eq!(Station::at(desk).keys(keys), wanted, "{keys:?}");
    }
}

#[test]
fn consult_names_the_colleague() {
    let mut desk = in_call("talking");
    desk["call"]["consult"] = json!({"incoming": true, "with": "Nina Park", "answered": true});
    let screen = Station::at(desk).screen(80, 24).join("\n");
    assert!(screen.contains("Consult from Nina Park, about:"), "{screen}");
}

#[test]
fn only_x_hangs_up() {
    let mut station = Station::at(ringing());
    assert_eq!(station.keys(" ").len(), 1);
    station.read("127.0.0.1", in_call("talking"));
    station.now += 5_000;
    assert!(station.keys(" ").is_empty());
    station.now += 5_000;
    let call = "call_1".to_owned();
    assert_eq!(station.keys("x"), [Action::CallHangup { call }]);
}

#[test]
fn blank_answers_the_own_phone_and_never_hangs_it_up() {
    let mut desk = in_call("ringing");
    desk["call"]["direction"] = json!("out");
    let call = || "call_1".to_owned();
    let mut station = Station::at(desk.clone());
    assert!(station.screen(80, 24).join("\n").contains("Space ANSWER"));
    assert_eq!(station.keys(" "), [Action::Answer { call: call() }]);
    assert_eq!(station.keys("x"), [Action::CallHangup { call: call() }]);
    // Auto-answer was requested, which some phones do not support.
    desk["can"] = json!(["call_hangup"]);
    station.read("127.0.0.1", desk);
    station.now += 10_000;
    assert!(station.keys(" ").is_empty());
    assert_eq!(station.keys("x"), [Action::CallHangup { call: call() }]);
}

#[test]
fn text_that_is_typed_while_it_rings_turns_nobody_away() {
    let call = || "call_1".to_owned();
    let mut station = Station::at(ringing());
    assert!(station.keys("we add a").is_empty(), "no shortcut fires");
    let last = station.screen(80, 24).pop().expect("a line");
    assert!(last.contains("Space again to answer"), "{last}");
    station.now += 400;
    assert!(station.keys("d").is_empty(), "still treated as text");
    station.now += 400;
    assert_eq!(station.keys("d"), [Action::Decline { call: call() }]);

    let mut station = Station::at(ringing());
    for letter in ["a", " ", "d", "a", "d", " ", "q"] {
        assert!(station.keys(letter).is_empty(), "slowly typed: {letter}");
        station.now += 350;
    }
    let last = station.screen(80, 24).pop().expect("a line");
    assert!(last.contains("q again to quit"), "{last}");

    let mut station = Station::at(wrap_up());
    assert!(station.keys("nsend").is_empty());
    let mut next = ringing();
    next["call"]["id"] = json!("call_2");
    station.read("127.0.0.1", next);
    assert!(station.keys(" dad").is_empty(), "the call arrived while typing");
    assert_eq!(station.keys("\n").len(), 1, "the note is sent");
    let call = "call_2".to_owned();
    assert_eq!(station.keys(" "), [Action::Answer { call }]);
}

#[test]
fn note_can_be_begun_while_it_rings() {
    let mut station = Station::at(ringing());
    assert!(station.keys("ndear d").is_empty());
    assert_eq!(station.app.note.text, "dear d");
    let call = "call_1".to_owned();
    let note = Action::Note { call: call.clone(), text: "dear d".to_owned() };
    assert_eq!(station.keys("\n "), [note, Action::Answer { call }]);
}

#[test]
fn message_is_closed_by_its_key_or_by_the_next_call() {
    let message = json!([{"at": "2026-12-24T06:32:00.000Z", "from": "sue", "text": "tea?"}]);
    let with_message = |mut desk: Value| {
        desk["messages"] = message.clone();
        desk
    };
    let shows = |station: &mut Station| {
        let last = station.screen(80, 24).pop().expect("a line");
        last.contains("[m dismiss] sue: tea?")
    };
    let mut station = Station::at(with_message(at_rest("ready")));
    assert!(shows(&mut station));
    station.keys("m");
    assert!(!shows(&mut station));
    for (seen_ms, stays) in [(10_000, true), (31_000, false)] {
        let mut station = Station::at(with_message(at_rest("ready")));
        station.now += seen_ms;
        station.read("127.0.0.1", with_message(ringing()));
        assert_eq!(shows(&mut station), stays, "{seen_ms}");
    }
}

#[test]
fn contacts_have_the_time_of_the_site() {
    let mut desk = ringing();
    desk["timezone"] = json!("Asia/Shanghai");
    let screen = Station::at(desk).screen(80, 24).join("\n");
    assert!(screen.contains("24 Dec 10:12"), "{screen}");
}

#[test]
fn contacts_of_earlier_years_name_the_year() {
    let mut desk = ringing();
    desk["card"]["contacts"][1]["at"] = json!("2023-12-12T12:12:00.000Z");
    let screen = Station::at(desk).screen(80, 24).join("\n");
    assert!(screen.contains("12 Dec 2023"), "{screen}");
}

#[test]
fn note_is_sent_when_typing_pauses_and_when_it_is_left() {
    let mut station = Station::at(in_call("talking"));
    assert!(station.keys("nhot").is_empty(), "keys are text input");
    station.now += 1_000;
    let note = |text: &str| Action::Note { call: "call_1".to_owned(), text: text.to_owned() };
    assert_eq!(station.commands(Msg::Tick), [note("hot")]);
    assert!(station.commands(Msg::Tick).is_empty(), "once");
    assert!(station.keys(" tea").is_empty());
    let mut next = ringing();
    next["call"]["id"] = json!("call_2");
    let next: Desk = serde_json::from_value(next).expect("a desk");
    let read = Msg::Read("127.0.0.1".to_owned(), Box::new(Ok(next)));
    assert!(station.commands(read).is_empty());
    assert_eq!(station.keys("\u{1b}"), [note("hot tea")]);
    assert_eq!(station.app.note.text, "");
}

#[test]
fn last_words_of_a_note_are_sent_when_the_screen_ends() {
    let mut station = Station::at(in_call("talking"));
    assert!(station.keys("nhot").is_empty());
    let call = "call_1".to_owned();
    let text = "hot".to_owned();
    assert_eq!(station.commands(Msg::End), [Action::Note { call, text }]);
}

#[test]
fn digits_lead_through_the_script() {
    let script = json!({"name": "order", "steps": [
        {"id": "hello", "say": "您好，请问有什么可以帮您？".repeat(8), "choices": [
            {"label": "new", "go": "number"}, {"label": "known", "go": "end"}]},
        {"id": "number", "say": "Your number?", "choices": []},
    ]});
    let mut desk = in_call("talking");
    desk["script"] = script;
    let mut station = Station::at(desk.clone());
    let screen = station.screen(80, 24).join("\n");
    let parts = screen.matches('帮').count();
    assert_eq!(parts, 8, "nothing is truncated:\n{screen}");
    assert!(screen.contains("1 new  2 known"), "{screen}");
    let way = |answers: &[&str]| Action::Script {
        call: "call_1".to_owned(),
        script: "order".to_owned(),
        answers: answers.iter().map(|one| (*one).to_owned()).collect(),
    };
    assert_eq!(station.keys("1"), [way(&["new"])]);
    let screen = station.screen(80, 24).join("\n");
    assert!(screen.contains("Your number?"), "{screen}");

    // An answer lost in a node failure is resent.
    let lost = Failure::NoNode { tried: String::new() };
    let lost = Msg::Given(vec![way(&["new"])], Err(lost));
    assert!(station.commands(lost).is_empty());
    station.now += 3_000;
    assert_eq!(station.commands(Msg::Tick), [way(&["new"])]);
    // An older command with fewer answers may have been applied last.
    let older = Msg::Given(vec![way(&[])], Ok(()));
    assert_eq!(station.commands(older), [way(&["new"])]);
    let newest = Msg::Given(vec![way(&["new"])], Ok(()));
    assert!(station.commands(newest).is_empty());

    // A restarted TUI resumes at the current step.
    desk["call"]["scripts"] = json!([{"script": "order", "answers": ["new"]}]);
    let mut station = Station::at(desk);
    let screen = station.screen(80, 24).join("\n");
    assert!(screen.contains("Your number?"), "{screen}");
}

#[test]
fn one_of_several_customers_is_chosen_by_a_digit() {
    let mut desk = ringing();
    desk["card"]["candidates"] = json!([{"id": "c1", "name": "王伟", "tier": "VIP"}, {"id": "c2", "name": "王芳"}]);
    let mut station = Station::at(desk);
    assert!(station.keys("w").is_empty());
    let screen = station.screen(80, 24).join("\n");
    assert!(screen.contains("2 王芳"), "{screen}");
    let chosen = Action::CallCustomer { call: "call_1".to_owned(), customer: Some("c2".to_owned()) };
    assert_eq!(station.keys("2"), [chosen]);
}

#[test]
fn answers_to_a_question_stay_until_they_are_closed() {
    let mut station = Station::at(in_call("talking"));
    assert!(station.keys("f保修").is_empty());
    let enter = Msg::Key(KeyEvent::new(KeyCode::Enter, KeyModifiers::NONE));
    let effects = station.app.handle(enter, station.now);
    assert!(effects.contains(&Effect::Search("保修".to_owned())), "{effects:?}");
    let found = Faq {
        client: None,
        question: "保修期多长？".to_owned(),
        answer: "两年。".to_owned(),
        keywords: Vec::new(),
        opened: 0,
    };
    let question = found.question.clone();
    let read = station.commands(Msg::Found(Ok(vec![found])));
    assert_eq!(read, [Action::FaqOpened { question }]);
    let screen = station.screen(80, 24).join("\n");
    assert!(screen.contains("两年。"), "{screen}");
    station.keys("\u{1b}");
    let screen = station.screen(80, 24).join("\n");
    assert!(!screen.contains("两年。"), "{screen}");
}

#[test]
fn mouse_presses_what_is_under_it() {
    let mut station = Station::at(ringing());
    let lines = station.screen(80, 24);
    let row = lines.iter().position(|line| line.contains("ANSWER"));
    let row = u16::try_from(row.expect("the shortcut is shown")).expect("a small screen");
    let call = "call_1".to_owned();
    assert_eq!(station.commands(Msg::Click(5, row)), [Action::Answer { call }]);
    assert!(station.commands(Msg::Click(79, row)).is_empty());
}

#[test]
fn another_node_is_named_and_silence_is_told() {
    let mut station = Station::at(in_call("talking"));
    station.read("127.0.0.2", in_call("talking"));
    let last = station.screen(80, 24).pop().expect("a line");
    assert!(last.contains("127.0.0.2 connected"), "{last}");
    let silent = Failure::NoNode { tried: String::new() };
    station.now += 9_000;
    let read = Msg::Read("127.0.0.2".to_owned(), Box::new(Err(silent)));
    station.commands(read);
    let last = station.screen(80, 24).pop().expect("a line");
    assert_eq!(last, " 0:09  connection lost, reconnecting");
}

#[test]
fn agent_is_told_when_too_few_nodes_run() {
    for is_cut_off in [true, false] {
        let mut desk = at_rest("ready");
        desk["no_new_calls"] = json!(is_cut_off);
        let last = Station::at(desk).screen(60, 12).pop().expect("a line");
        assert_eq!(last.contains("NO NEW CALLS"), is_cut_off, "{last}");
    }
}

#[test]
fn names_from_outside_cannot_command_the_terminal() {
    let mut desk = ringing();
    desk["card"]["customer"]["name"] = json!("evil\u{1b}[2J");
    let screen = Station::at(desk).screen(80, 24).join("\n");
    assert!(screen.contains("evil\\u{1b}[2J"), "{screen}");
}
