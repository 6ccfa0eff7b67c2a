//! Console tests against a rendered screen. This module covers rendering; [`input`] covers keys and clicks.

mod acts;
mod bulk;
mod conversations;
mod monitoring;
mod passing;
mod past;
mod resources;
mod service;

use std::time::{Duration, Instant};

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use ratatui::Terminal;
use ratatui::backend::TestBackend;
use ratatui::buffer::Buffer;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use strowger_api::{Agent, Board, Call, Event, Trunk};

use super::app::{App, Effect, Msg};
use super::draw::{self, Theme};
use super::model::{Topic, TopicResponse};
use super::view::View;
use crate::endpoint::Endpoint;
use crate::error::{Exit, Failure};
use crate::text;

/// Server time: 14:32:07 in Shanghai.
const AT: &str = "2026-11-22T06:32:07.000Z";

/// Typical terminal sizes, and the minimum.
const SIZES: [(u16, u16); 3] = [(80, 24), (120, 30), (60, 12)];

/// Deserialises an API fixture.
fn made<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).expect("valid API JSON")
}

/// The timestamp `seconds` before [`AT`].
fn ago(seconds: i64) -> String {
    let now = text::instant_ms(AT).expect("a time");
    let then = jiff::Timestamp::from_millisecond(now - 1_000 * seconds);
    then.expect("a time").to_string()
}

fn service(level: u64, abandoned: u64) -> Value {
    json!({ "offered": 100, "answered": 100 - abandoned, "abandoned": abandoned,
        "abandoned_permille": 10 * abandoned, "sl_permille": level, "asa_ms": 7_200,
        "aht_ms": 203_000 })
}

fn queue(name: &str, waiting: u64, free: u64) -> Value {
    let (busy, paused, today, recent, gone) = match waiting {
        0 => (0, 0, 960, 970, 0),
        _ => (42, 2, 710, 580, 5),
    };
    json!({ "name": name, "waiting": waiting, "free": free, "busy": busy, "paused": paused,
        "waiting_since_at": (waiting > 0).then(|| ago(104)), "signed_in": free + busy + paused,
        "today": service(today, gone), "half_hour": service(recent, gone), "sl_formula": "SL-C",
        "sl_target_ms": 20_000, "sl_goal_permille": 800,
        "missing_agents": (waiting > 0).then_some(6) })
}

fn alarm(code: &str, about: &str, what: &str) -> Value {
    json!({ "code": code, "severity": "critical", "what": what, "since_at": ago(12), "count": 1,
        "next": "start its daemon again; its log says why it ended", "about": [about] })
}

fn caller(call: u64, from: &str, waited: i64, why: &str) -> Value {
    json!({ "call": format!("call_{call}"), "from": from, "since_at": ago(waited), "why": why })
}

/// Peak load: `waiting` callers, no available agent, and one node down.
fn board(waiting: u64) -> Board {
    let mut first = caller(2, "01062345761", 21, "kept");
    first["name"] = json!("王伟 北京朝阳区食品");
    first["tier"] = json!("VIP");
    first["priority"] = json!(100);
    first["agent"] = json!("agent001");
    first["agent_state"] = json!("talking");
    let mut third = caller(4, "01062345764", 100, "nobody_free");
    third["name"] = json!("Müller-Lüdenscheidt GmbH");
    third["gave_up"] = json!(1);
    let starved = "queue 客户服务: 18 waiting for up to 1:44, nobody free; 42 busy; 2 on pause";
    made(json!({
        "at": AT, "calls": 60, "agents": { "ready": 5, "talking": 42, "paused": 2 },
        "total": queue("", waiting, 0),
        "queues": [queue("客户服务", waiting, 0), queue("sales", 0, 5), queue("tech", 0, 5)],
        "queue": "客户服务",
        "callers": [first, caller(3, "01062345763", 104, "nobody_free"), third,
            caller(5, "\u{1b}]0;x\u{7}1009", 99, "skills")],
        "trend": { "waiting": [1, 1, 2, 3, 3, 5, 6, waiting], "free": [5, 5, 4, 3, 2, 1, 0, 0],
            "sl_permille": [null, 970, 960, 900, 800, 700, 600, 580] },
        "notices": [
            { "id": "agent011", "name": "赵强", "state": "paused", "since_at": ago(32),
                "why": "pause_over", "reason": "午餐", "limit_ms": 30_000, "is_urgent": true },
            { "id": "agent002", "name": "Lisa Berg", "state": "talking", "since_at": ago(1_450),
                "why": "long_talk", "limit_ms": 480_000, "is_urgent": true, "call": "call_1" },
            { "id": "agent004", "name": "Tom Fox", "state": "wrap_up", "since_at": ago(4),
                "why": "pause_follows", "reason": "training" },
        ],
        "stuck": [
            { "call": "call_6", "from": "01062345712", "why": "no_sound_from",
                "party": "01062345712", "since_at": ago(50) },
            { "call": "call_7", "from": "01062345721", "why": "hold", "since_at": ago(380) },
        ],
        "unreached": 1, "pause_reasons": ["午餐", "training"],
        "alarms": [alarm("SW0619", "客户服务", starved), alarm("SW0614", "node_3", "node_3 is down")],
    }))
}

fn agent(id: &str, name: &str, state: &str, call: Option<&str>) -> Agent {
    made(json!({ "id": id, "name": name, "extension": format!("1{}", &id[id.len() - 3..]),
        "state": state, "reason": (state == "paused").then_some("午餐"), "since_at": ago(90),
        "calls": 17, "call": call, "queues": ["客户服务"] }))
}

fn call(n: u64, from: &str, state: &str) -> Call {
    let leg = |n: u64, party: &str, way: &str| {
        json!({ "id": format!("leg_{n}"), "sip_call_id": format!("c0ffee{n}@127.0.0.1"),
            "direction": way, "party": party, "remote": "sip:x@127.0.0.9:5062", "codec": "PCMA",
            "media": "rtp", "state": "answered", "started_at": ago(60), "answered_at": ago(57) })
    };
    made(json!({ "id": format!("call_{n}"), "state": state, "from": from, "to": "4008",
        "started_at": ago(60), "queue": "客户服务", "wait_ms": 42_000, "node": "node_1",
        "customer": (n == 1).then_some("c1"), "from_name": (n == 1).then_some("王伟"),
        "tier": (n == 1).then_some("VIP"),
        "agent": (state == "bridged").then_some("agent001"), "address": "127.0.0.1", "epoch": 1,
        "legs": [leg(1, from, "in"), leg(2, "agent001", "out")] }))
}

fn node(id: &str, role: &str, state: &str) -> Value {
    json!({ "id": id, "address": format!("127.0.0.{}", &id[5..]), "state": state, "role": role,
        "calls": 6, "service_addresses": ["127.0.0.1"] })
}

fn event(kind: &str, entity: &str) -> Msg {
    let event: Event = made(json!({ "cursor": "1.0", "at": AT, "type": kind, "entity": entity }));
    Msg::Event(Box::new(event))
}

fn endpoint(address: &str) -> Endpoint {
    Endpoint::parse(&format!("http://{address}:8080")).expect("a valid URL")
}

/// Fixture responses for the console's requests.
fn answers() -> Vec<TopicResponse> {
    let (customer, queue) = ("王伟", "客户服务");
    let known = json!({ "id": "c1", "name": customer, "tier": "VIP", "tags": [], "version": 1,
        "fields": { "city": "北京" }, "numbers": ["+861062345761"], "owner": "agent001",
        "created_at": AT, "updated_at": AT });
    let mut card = known.clone();
    card["interactions"] = json!([{ "id": "int_1", "cursor": "1", "at": ago(86_400), "queue": queue,
        "channel": "call", "direction": "in", "agent": "agent002", "disposition": "abandoned",
        "wait_ms": 100_000, "talk_ms": 0 }]);
    let mut leaves = agent("agent004", "Tom Fox", "talking", None);
    leaves.next_sign_out = true;
    vec![
        TopicResponse::Board(Box::new(board(18))),
        TopicResponse::Agents(vec![
            agent("agent001", "王小明", "talking", Some("call_1")),
            agent("agent002", "Lisa Berg", "ready", None),
            agent("agent011", "赵强", "paused", None),
            leaves,
            agent("evil\u{1b}[2J", "", "signed_out", None),
        ]),
        TopicResponse::Calls(vec![call(1, "01062345700", "bridged"), call(2, "01062345761", "queued")]),
        TopicResponse::Unreached(made(json!([{ "id": "call_9", "queue": queue, "from": "01062345799",
            "name": "北京食品", "times": 2, "waited_ms": 145_000, "since_at": ago(3_600),
            "last_at": ago(600), "dial": "01062345799" }]))),
        TopicResponse::Callbacks(made(json!([{ "id": "call_8", "queue": queue, "number": "01062345765",
            "to": "4008", "state": "waiting", "taken_at": ago(300), "since": ago(300),
            "attempts": 1 }]))),
        TopicResponse::Mailboxes(made(json!([
            { "name": "1002", "of": "extension", "new": 0, "heard": 4, "greeting": "rec_9" },
            { "name": queue, "of": "queue", "new": 2, "heard": 1 },
        ]))),
        TopicResponse::Messages(made(json!([{ "id": "rec_1", "mailbox": queue, "from": "01062345762",
            "to": "4008", "call": "call_7", "left_at": ago(700), "length_ms": 31_000 }]))),
        TopicResponse::Phones(made(json!([{ "extension": "1001", "contact": "sip:佐藤@127.0.0.9:5064",
            "transport": "udp", "node": "node_1", "expires_at": ago(-1_800) }]))),
        TopicResponse::Nodes(made(json!([
            node("node_1", "leader", "up"),
            node("node_2", "voter", "up"),
            node("node_3", "voter", "down"),
        ]))),
        TopicResponse::Cluster(made(json!({ "name": "demo", "id": "c1", "leader": "node_1", "term": 7,
            "applied": 9, "nodes": 3, "nodes_up": 2, "feature_level": 1,
            "timezone": "Asia/Shanghai", "service_addresses": [] }))),
        TopicResponse::Trunks(vec![Trunk {
            name: "peer".to_owned(),
            state: "up".to_owned(),
            channels: 1_000,
            in_use: 60,
            ..Trunk::default()
        }]),
        TopicResponse::Hours(made(json!([{ "name": "office", "state": "open", "numbers": ["4008"],
            "timezone": "Asia/Shanghai" }]))),
        TopicResponse::Customers(vec![made(known)]),
        TopicResponse::Card(made(card)),
    ]
}

/// A console connected to a busy PBX.
struct Desk {
    app: App,
    now: Instant,
}

impl Desk {
    fn new() -> Self {
        let mut desk = Self { app: App::default(), now: Instant::now() };
        desk.send(Msg::Attached(endpoint("127.0.0.1")));
        for answer in answers().into_iter().chain(service::answers()) {
            desk.answer(answer);
        }
        desk
    }

    fn send(&mut self, msg: Msg) -> Vec<Effect> {
        self.app.handle(msg, self.now)
    }

    fn answer(&mut self, answer: TopicResponse) {
        self.send(Msg::Answered(Box::new(answer), endpoint("127.0.0.1")));
    }

    /// Presses a key and returns the effects, excluding fetches.
    fn key(&mut self, code: KeyCode) -> Vec<Effect> {
        let mut effects = self.send(Msg::Key(KeyEvent::new(code, KeyModifiers::NONE)));
        effects.retain(|effect| !matches!(effect, Effect::Ask(_)));
        effects
    }

    /// Presses keys in sequence. Newline, tab, escape and `↓` map to the corresponding keys.
    fn keys(&mut self, keys: &str) -> Vec<Effect> {
        let codes = keys.chars().map(|key| match key {
            '\n' => KeyCode::Enter,
            '\t' => KeyCode::Tab,
            '\u{1b}' => KeyCode::Esc,
            '↓' => KeyCode::Down,
            key => KeyCode::Char(key),
        });
        codes.flat_map(|code| self.key(code)).collect()
    }

    fn draw(&mut self, (width, height): (u16, u16), has_colours: bool) -> Buffer {
        let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("a test screen");
        let (app, now, theme) = (&self.app, self.now, Theme::new(has_colours));
        let mut drawn = None;
        terminal.draw(|frame| drawn = Some(draw::draw(frame, app, theme, now))).expect("drawing into memory");
        self.app.drawn = drawn.expect("a drawn frame");
        terminal.backend().buffer().clone()
    }

    /// The screen as lines of text, as a terminal shows it. A wide character also covers the cell
    /// after it.
    fn screen(&mut self, (width, height): (u16, u16)) -> String {
        let buffer = self.draw((width, height), true);
        let mut lines = Vec::new();
        for y in 0..height {
            let mut line = String::new();
            let mut x = 0;
            while x < width {
                let symbol = buffer[(x, y)].symbol();
                line.push_str(symbol);
                x += u16::try_from(text::width(symbol).max(1)).expect("a narrow symbol");
            }
            lines.push(line.trim_end().to_owned());
        }
        lines.join("\n")
    }
}

/// Asserts that the screen contains the `expected` strings and matches its snapshot.
fn assert_look(desk: &mut Desk, name: &str, size: (u16, u16), words: &[&str]) {
    let screen = desk.screen(size);
    for word in words {
        assert!(screen.contains(word), "{word} is not in {name}:\n{screen}");
    }
    let (width, height) = size;
    insta::assert_snapshot!(format!("{name}_{width}x{height}"), screen);
}

#[test]
fn first_screen_says_who_waits_and_what_is_wrong() {
    let mut desk = Desk::new();
    let always = [
        " 4 ALARMS ",
        "nodes 2/3 up",
        "14:32:07 CST live",
        "WAITING 18",
        "LONGEST 1:44",
        "ELIGIBLE 0/5",
        "SL 20 s 71% goal 80%",
        "nobody free",
        "客户服务",
        "★王伟 北京朝阳区食品",
    ];
    let usual = [
        "ABANDONED 5 (5%)",
        "node_3 is down",
        "58% ▼",
        "next callers: 客户服务",
        "VIP; reserved: 王小明 (on call)",
        "abandoned 1× before",
        "15 more below",
        "午餐 (max 0:30)",
        "Enter open",
    ];
    let wide = [
        "LAST 30 MIN 58%",
        "午餐 (max 0:30)",
        "next: training",
        "no audio from caller, 0:50",
        "on hold for 6:20",
        "14 more below",
        "6 more needed",
        "node_1 leader",
        "peer 60 of 1000",
    ];
    for (size, more) in SIZES.into_iter().zip([&usual[..], &wide, &[]]) {
        assert_look(&mut desk, "now", size, &[&always[..], more].concat());
    }
}

#[test]
fn chinese_screen_uses_the_words_of_the_trade() {
    let mut desk = Desk::new();
    desk.keys("L");
    let words = [
        " 4 个问题 ",
        "排队 18",
        "20秒应答率 71% 目标 80%",
        "客户服务：18 人排队，无人示闲；2 人示忙",
        "即将接入：客户服务",
        "无人示闲",
    ];
    assert_look(&mut desk, "now_zh", (80, 24), &words);
    desk.keys("3");
    let words = ["坐席", "示闲", "已签出", "随后签出"];
    assert_look(&mut desk, "agents_zh", (80, 24), &words);
    desk.keys("L");
    assert!(desk.screen((80, 24)).contains("Agents"));
}

#[test]
fn every_list_shows_what_matters() {
    for (name, keys, words) in [
        ("queues", "2", &["71%", "58% ▼"][..]),
        ("agents", "3", &["王小明 agent001", "午餐", "signing out"]),
        ("calls", "4", &["★王伟", "王小明", "talking", "waiting"]),
        ("phones", "5", &["1001", "sip:佐藤@127.0.0.9"]),
        ("nodes", "6", &["leader", "down"]),
        ("problems", "7", &["node_3 is down", "press 0 to view"]),
        ("trunks", "8", &["peer", "1000"]),
        ("gave_up", "9", &["北京食品", "2:25", "10:00"]),
        ("mailboxes", "0", &["客户服务", "1002"]),
        ("callbacks", ":callb\n", &["01062345765", "waiting"]),
        ("hours", ":hours\n", &["office", "open now", "4008"]),
        ("anyone", "/王", &["王小明 agent001", "customer", "VIP"]),
    ] {
        let mut desk = Desk::new();
        desk.keys(keys);
        assert_look(&mut desk, name, (80, 24), words);
    }
}

#[test]
fn everything_can_be_opened() {
    for (name, keys, words) in [
        ("queue", "2\n", &["★王伟", "Lisa Berg agent002", "› 客户服务"][..]),
        ("agent", "3\n", &["王小明 agent001", "on call", "01062345700"]),
        ("call", "4\n", &["★王伟  VIP", "Recent contacts", "Technical details", "14:31:07+08"]),
        ("node", "6\n", &["leader", "Service addresses"]),
        ("problem", "7\n", &["42 busy; 2 on pause", "its log says why it ended"]),
        ("trunk", "8\n", &["60", "Destinations"]),
        ("caller", "9\n", &["total wait", "2:25"]),
        ("mailbox", "0\n", &["● 01062345762", "0:31"]),
        ("customer", "/王伟\n↓↓\n", &["北京", "agent002", "abandoned"]),
    ] {
        let mut desk = Desk::new();
        desk.keys(keys);
        assert_look(&mut desk, &format!("{name}_open"), (80, 24), words);
    }
}

#[test]
fn questions_and_help_look_like_boxes_and_tables() {
    for (name, keys, words) in [
        ("sure", "4x", &["hang up 王伟 – 王小明", "y  yes"][..]),
        ("reason", "3p", &["reason for 王小明 agent001", "training"]),
        ("help", "3?", &["Help: keys", "whisper"]),
        ("filter", "3/赵", &["赵强", "1 of 5"]),
    ] {
        let mut desk = Desk::new();
        desk.keys(keys);
        assert_look(&mut desk, name, (120, 30), words);
    }
}

#[test]
fn what_technicians_need_stands_below_the_people_of_a_call() {
    let mut desk = Desk::new();
    desk.keys("4\nG");
    let screen = desk.screen((80, 24));
    for text in ["PCMA, unencrypted", "c0ffee2@127.0.0.1"] {
        assert!(screen.contains(text), "{text} in {screen}");
    }
}

#[test]
fn agents_are_shown_with_those_to_whom_they_talk() {
    let mut desk = Desk::new();
    let with = |name: Option<&str>, talks: bool| {
        let mut one = agent("agent001", "王小明", "talking", Some("call_1"));
        one.with = made(json!({ "number": "+49221471", "name": name, "talks": talks }));
        one
    };
    for (party, shown) in [
        (with(Some("Anna Meyer"), true), "Anna Meyer"),
        (with(None, true), "+49221471"),
        (with(Some("Anna Meyer"), false), "out: Anna Meyer"),
    ] {
        desk.answer(TopicResponse::Agents(vec![party]));
        for keys in ["1", "3"] {
            desk.keys(keys);
            let screen = desk.screen(SIZES[1]);
            assert!(screen.contains(shown), "{shown} in {screen}");
        }
    }
}

#[test]
fn problems_name_people_and_leave_no_line_empty() {
    let mut desk = Desk::new();
    desk.answer(TopicResponse::Mailboxes(Vec::new()));
    let mut paused = alarm("SW0613", "agent011", "赵强 has paused too long for 午餐");
    paused["next"] = json!("ask the agent; `strowger agent ready` ends the pause");
    paused["names"] = json!(["赵强"]);
    let board = Board { alarms: made(json!([paused])), unreached: 0, ..board(0) };
    desk.answer(TopicResponse::Board(Box::new(board)));
    let screen = desk.screen(SIZES[1]);
    let lines: Vec<&str> = screen.lines().collect();
    assert!(lines[3].ends_with("r sets Ready"), "{screen}");
    assert!(lines[4].contains("queues, worst first"), "{screen}");
    desk.keys("L");
    let screen = desk.screen(SIZES[1]);
    assert!(screen.contains("示忙超时：赵强"), "{screen}");
}

/// Lowers the service-level goals so that every queue meets its goal.
fn within_goal(mut board: Board) -> Board {
    for queue in &mut board.queues {
        queue.sl_goal_permille = Some(500);
    }
    board
}

#[test]
fn every_problem_can_be_read_to_its_end() {
    let mut desk = Desk::new();
    desk.answer(TopicResponse::Mailboxes(Vec::new()));
    let last = "queue main: 18 waiting for up to 1:44, nobody free; 42 busy; 2 on pause";
    let mut alarms: Vec<Value> =
        (1..9).map(|n| alarm("SW0617", &n.to_string(), &format!("trunk {n} is down"))).collect();
    alarms.push(alarm("SW0619", "main", last));
    let board = Board { alarms: made(json!(alarms)), unreached: 0, ..within_goal(board(18)) };
    desk.answer(TopicResponse::Board(Box::new(board)));
    let screen = desk.screen((80, 24));
    assert!(screen.contains("5 more: press 7 for all"), "{screen}");
    desk.keys("7G\n");
    let screen = desk.screen((80, 24));
    for part in ["2 on pause", "its log says why it ended"] {
        assert!(screen.contains(part), "{screen}");
    }
}

#[test]
fn nothing_is_well_while_callers_wait_and_nobody_is_free() {
    let mut desk = Desk::new();
    desk.answer(TopicResponse::Mailboxes(Vec::new()));
    for (waiting, text) in [(3, "3 waiting, no agent available yet"), (0, "no active alarms")] {
        let board = Board { alarms: Vec::new(), unreached: 0, ..within_goal(board(waiting)) };
        desk.answer(TopicResponse::Board(Box::new(board)));
        let screen = desk.screen(SIZES[0]);
        assert!(screen.contains(text), "{screen}");
    }
}

#[test]
fn large_screen_is_filled_with_agents_and_callers() {
    let mut desk = Desk::new();
    let agents = (0..20).map(|n| agent(&format!("s{n:03}"), "", "talking", None));
    desk.answer(TopicResponse::Agents(agents.collect()));
    let screen = desk.screen((200, 50));
    for text in ["s000", "s019", "赵强", "★王伟", "on hold for 6:20"] {
        assert!(screen.contains(text), "{text} in {screen}");
    }
}

#[test]
fn top_line_says_what_too_few_nodes_mean() {
    let mut desk = Desk::new();
    let board = Board { alarms: made(json!([alarm("SW0605", "", "node_1 reaches no majority")])), ..board(0) };
    desk.answer(TopicResponse::Board(Box::new(board)));
    for (size, text) in [(SIZES[0], "NO NEW CALLS: quorum lost"), (SIZES[2], "NO NEW CALLS")] {
        let screen = desk.screen(size);
        let first = screen.lines().next().expect("a line");
        assert!(first.contains(text) && !first.contains("live"), "{first}");
    }
}

#[test]
fn agents_of_one_name_are_told_apart_by_extension() {
    let mut desk = Desk::new();
    let agents = ["agent011", "agent012"].map(|id| agent(id, "赵强", "paused", None));
    desk.answer(TopicResponse::Agents(agents.to_vec()));
    let screen = desk.screen(SIZES[1]);
    assert!(screen.contains("赵强 1011"), "{screen}");
}

#[test]
fn customer_has_outcomes_and_notes_of_earlier_calls() {
    let mut desk = Desk::new();
    let Some(mut card) = desk.app.model.card.clone() else {
        panic!("customer details are loaded");
    };
    card.interactions[0].outcome = Some("complaint/late delivery".to_owned());
    card.interactions[0].note = Some("wants tea\nand milk".to_owned());
    desk.answer(TopicResponse::Card(card));
    desk.keys("/王伟\n↓↓\n");
    let screen = desk.screen(SIZES[0]);
    let said = "complaint / late delivery; wants tea; and milk";
    assert!(screen.contains(said), "{screen}");
}

#[test]
fn each_size_and_language_can_be_drawn_everywhere() {
    let places = [
        "1", "2", "3", "4", "5", "6", "7", "8", "9", "0", "?", "3p", "4x", "2\n", "4\n", ":", "/x", "C", "W", "M", "V",
        "C\n", "M\n", "V\n", "Mw", "Cn",
    ];
    for keys in places {
        let mut desk = Desk::new();
        for _ in 0..2 {
            desk.keys(keys);
            for size in [(1, 1), (10, 3), (59, 30), (60, 12), (110, 12), (200, 12), (300, 80)] {
                let screen = desk.screen(size);
                let is_clean = !screen.chars().any(|c| c.is_control() && c != '\n');
                assert!(is_clean, "{keys} {size:?}: {screen:?}");
            }
            desk.keys("\u{1b}\u{1b}\u{1b}L");
        }
    }
    assert!(Desk::new().screen((40, 10)).contains("at least 60×12"));
}

#[test]
fn columns_stand_under_each_other_with_wide_names() {
    let mut desk = Desk::new();
    desk.keys("3");
    let screen = desk.screen((120, 30));
    let at = |row: &str, word: &str| {
        let mut lines = screen.lines();
        let line = lines.find(|line| line.contains(row)).expect("the row");
        let (before, _) = line.split_once(word).expect("the word");
        text::width(before)
    };
    let head = at("QUEUES", "STATE");
    assert_eq!((at("赵强", "not ready"), at("Lisa", "ready")), (head, head));
    assert_eq!(at("QUEUES", "QUEUES"), at("赵强", "客户服务"));
}

#[test]
fn selection_shows_without_colours() {
    use ratatui::style::{Color, Modifier};
    let mut desk = Desk::new();
    desk.keys("3");
    let buffer = desk.draw((80, 24), false);
    let is_plain = |cell: &ratatui::buffer::Cell| (cell.fg, cell.bg) == (Color::Reset, Color::Reset);
    assert!(buffer.content.iter().all(is_plain));
    // The title, statistics, tabs and headings precede the first row.
    let (first, second) = (&buffer[(3, 4)], &buffer[(3, 5)]);
    assert!(first.modifier.contains(Modifier::REVERSED));
    assert!(!second.modifier.contains(Modifier::REVERSED));
}

#[test]
fn old_data_is_marked_and_the_trouble_is_told() {
    let mut desk = Desk::new();
    assert!(!desk.screen((80, 24)).contains("STALE"));
    desk.send(Msg::Lost("stream closed".to_owned()));
    desk.now += Duration::from_secs(3);
    let screen = desk.screen((80, 24));
    for part in ["STALE 3 s", "stream closed"] {
        assert!(screen.contains(part), "{screen}");
    }
    desk.answer(TopicResponse::Board(Box::new(board(4))));
    desk.send(Msg::Attached(endpoint("127.0.0.2")));
    let screen = desk.screen((80, 24));
    for part in ["node_2 http://127.0.0.2:8080", "WAITING 4", "CST live"] {
        assert!(screen.contains(part), "{screen}");
    }
}

#[test]
fn a_failure_is_shown_whole_until_the_next_key() {
    let mut desk = Desk::new();
    let Some(Effect::Do(deed)) = desk.keys("3↓r").pop() else {
        panic!("setting Ready needs no confirmation");
    };
    let failure = Failure::NoAnswer { url: "http://127.0.0.1:8080".to_owned(), why: "timed out".to_owned() };
    desk.send(Msg::Outcome(deed, Err(failure)));
    desk.now += Duration::from_secs(1);
    let screen = desk.screen((80, 24));
    let words: Vec<&str> = screen.split_whitespace().collect();
    for part in ["set Lisa Berg agent002 to Ready: SW0903 no response from the node", "before retrying"] {
        assert!(words.join(" ").contains(part), "{part} in {screen}");
    }
    desk.keys("j");
    assert!(!desk.screen((80, 24)).contains("SW0903"));
}

#[test]
fn a_list_that_is_refused_says_why() {
    let mut desk = Desk::new();
    desk.answer(TopicResponse::Trunks(Vec::new()));
    let problem = json!({ "code": "SW0650", "what": "this token may not read trunks" });
    let failure = Failure::Answered { exit: Exit::Refused, status: Some(403), problem: made(problem) };
    desk.send(Msg::Missed(Topic::Trunks, failure));
    desk.keys("8");
    let screen = desk.screen((80, 24));
    assert!(screen.contains("SW0650 this token may not"), "{screen}");
}

#[test]
fn only_news_is_drawn_and_events_bring_it() {
    let mut desk = Desk::new();
    desk.app.is_dirty = false;
    desk.answer(TopicResponse::Board(Box::new(board(18))));
    desk.send(Msg::Tick);
    assert!(!desk.app.is_dirty, "nothing has changed");
    desk.now += crate::limits::COALESCE_INTERVAL;
    let asked = desk.send(event("call.arrived", "call_1"));
    let is_board = |effect: &Effect| matches!(effect, Effect::Ask(ask) if ask.topic == Topic::Board);
    assert!(asked.iter().any(is_board), "{asked:?}");
    let again = desk.send(event("call.arrived", "call_1"));
    assert!(again.is_empty(), "requests are already in flight: {again:?}");
    desk.answer(TopicResponse::Board(Box::new(board(7))));
    assert!(desk.app.is_dirty && desk.screen((80, 24)).contains("WAITING 7"));
    assert_eq!(desk.app.view, View::Now);
}
