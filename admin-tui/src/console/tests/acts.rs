//! Effects of keys, clicks and prompt input.

use crossterm::event::{MouseButton, MouseEvent, MouseEventKind};
use strowger_api::Action;

use super::*;
use crate::console::act::WriteRequest;
use crate::console::app::Mode;
use crate::console::keys::BINDINGS;
use crate::console::view::Pane;

const SIZE: (u16, u16) = (80, 24);

impl Desk {
    /// Reports success for the single action in `effects`, and returns its request.
    pub(super) fn done(&mut self, effects: Vec<Effect>) -> WriteRequest {
        let Ok([Effect::Do(deed)]) = <[Effect; 1]>::try_from(effects) else {
            panic!("expected exactly one action");
        };
        let order = deed.order.clone();
        self.send(Msg::Outcome(deed, Ok(())));
        order
    }

    /// Clicks the first occurrence of `text` on the screen.
    fn click(&mut self, text: &str) -> Vec<Effect> {
        let screen = self.screen(SIZE);
        let mut lines = screen.lines().zip(0..);
        let (line, row) = lines.find(|(line, _)| line.contains(text)).expect(text);
        let (before, _) = line.split_once(text).expect(text);
        let column = u16::try_from(crate::text::width(before)).expect("a column");
        self.mouse(MouseEventKind::Down(MouseButton::Left), column, row)
    }

    fn mouse(&mut self, kind: MouseEventKind, column: u16, row: u16) -> Vec<Effect> {
        let modifiers = KeyModifiers::NONE;
        let mut effects = self.send(Msg::Mouse(MouseEvent { kind, column, row, modifiers }));
        effects.retain(|effect| !matches!(effect, Effect::Ask(_)));
        effects
    }
}

fn own(text: &str) -> String {
    text.to_owned()
}

/// Agent and call actions: the keys, the expected command and its undo command.
fn acts_on_people() -> Vec<(&'static str, Action, Option<Action>)> {
    let agent = || own("agent002");
    let call = || own("call_2");
    let first = || own("call_1");
    let ready = Action::AgentReady { agent: agent() };
    let paused = |agent: &str, reason: &str| Action::AgentPause { agent: own(agent), reason: own(reason) };
    let listen =
        |mode: &str| Action::CallListen { call: first(), at: own("1000"), mode: Some(own(mode)), whisper_to: None };
    let weight = |weight| Action::CallPrioritize { call: call(), weight };
    let sign_in = |extension| Action::AgentSignIn { agent: agent(), extension };
    let (out, to) = (Action::AgentSignOut { agent: agent() }, own("1005"));
    let passed = Action::CallTransfer { call: first(), to, by: None, consult: false };
    let kept = Action::CallPrefer { call: call(), agent: agent() };
    let ended = Action::CallHangup { call: first() };
    let ready_011 = Action::AgentReady { agent: own("agent011") };
    let written = Action::Message { agent: own("agent001"), text: own("我马上来 1") };
    let seen = Action::HelpSeen { agent: agent() };
    vec![
        ("3m我马上来 1\n", written, None),
        ("3↓n", seen, None),
        ("3↓p\n", paused("agent002", "午餐"), Some(ready.clone())),
        ("3↓ptrain\n", paused("agent002", "training"), Some(ready)),
        ("3↓↓↓r", ready_011, Some(paused("agent011", "午餐"))),
        ("3↓i", sign_in(None), Some(out.clone())),
        ("3↓oy", out, Some(sign_in(Some(own("1002"))))),
        ("3xy", ended.clone(), None),
        ("4xy", ended, None),
        ("3t1005\n", passed, None),
        ("4↓+", weight(i64::MAX), Some(weight(100))),
        ("4↓eLisa\n", kept, None),
        ("4l1000\n", listen("listen"), None),
        ("4w1000\n", listen("whisper"), None),
        ("3J1000\ny", listen("join"), None),
        ("3T1000\ny", listen("take_over"), None),
    ]
}

/// The remaining actions, in the same format.
fn acts_on_things() -> Vec<(&'static str, Action, Option<Action>)> {
    let drain = || Action::NodeDrain { node: own("node_1") };
    let undrain = || Action::NodeUndrain { node: own("node_1") };
    let using = |on| Action::TrunkUse { trunk: own("peer"), on };
    let hours = |open, for_s| Action::HoursOverride { hours: own("office"), open, for_s };
    let silent = |on| Action::ExtensionDnd { extension: own("1001"), on };
    let cancel = |callback: &str| Action::CallbackCancel { callback: own(callback) };
    let take = Action::CallbackTake { caller: own("call_9") };
    let dial = |extension: &str, to: &str| Action::CallDial {
        extension: own(extension),
        to: own(to),
        auto_answer: false,
        data: Default::default(),
        caller_id: None,
        customer_first: false,
        timeout_ms: None,
    };
    vec![
        ("9b", take, Some(cancel("call_9"))),
        ("9c\n", dial("1002", "01062345799"), None),
        ("/王伟\n↓↓c1007\n", dial("1007", "+861062345761"), None),
        (":callb\nxy", cancel("call_8"), None),
        ("6dy", drain(), Some(undrain())),
        ("6r", undrain(), Some(drain())),
        ("8dy", using(false), Some(using(true))),
        ("8r", using(true), Some(using(false))),
        (":hours\nc2h\n", hours(Some(false), Some(7_200)), Some(hours(None, None))),
        (":hours\nr", hours(None, None), None),
        ("5d", silent(true), Some(silent(false))),
    ]
}

#[test]
fn keys_act_on_the_selected_thing_and_u_takes_it_back() {
    for (keys, action, back) in acts_on_people().into_iter().chain(acts_on_things()) {
        let mut desk = Desk::new();
        let effects = desk.keys(keys);
        assert_eq!(desk.done(effects), WriteRequest::Command(action), "{keys:?}");
        assert_eq!(desk.app.mode, Mode::Browse);
        // A transfer completes only on its event.
        desk.send(super::passing::ended("call_1", 200));
        let screen = desk.screen(SIZE);
        assert!(screen.contains("done: "), "{keys:?}: {screen}");
        assert_eq!(screen.contains("u undo"), back.is_some(), "{keys:?}");
        let mut effects = desk.keys("u");
        let is_harmful = matches!(
            back,
            Some(Action::AgentSignOut { .. } | Action::NodeDrain { .. } | Action::TrunkUse { on: false, .. })
        );
        if is_harmful {
            assert!(effects.is_empty(), "{keys:?} was undone without confirmation");
            effects = desk.keys("y");
        }
        match back {
            Some(back) => assert_eq!(desk.done(effects), WriteRequest::Command(back), "{keys:?}"),
            None => assert!(effects.is_empty(), "{keys:?}: {effects:?}"),
        }
    }
}

#[test]
fn harmful_acts_need_a_yes() {
    for keys in ["3o", "3x", "4x", "6d", "8d", "3J1000\n", "3T1000\n", "0\n↓x", "5f\n"] {
        let mut desk = Desk::new();
        assert!(desk.keys(keys).is_empty(), "{keys}");
        assert!(matches!(desk.app.mode, Mode::Confirm(_)), "{keys}");
        let other = "qjz4\n ";
        assert!(desk.keys(other).is_empty(), "other keys do not confirm");
        assert!(desk.keys("n").is_empty());
        assert_eq!(desk.app.mode, Mode::Browse);
    }
}

#[test]
fn problem_of_an_agent_who_calls_for_help_is_the_agent() {
    let mut desk = Desk::new();
    let board =
        Board { alarms: made(json!([alarm("SW0670", "agent001", "王小明 needs help: 请来一下")])), ..board(0) };
    desk.answer(TopicResponse::Board(Box::new(board)));
    let effects = desk.keys("7l1000\n");
    let order = desk.done(effects);
    assert!(matches!(order, WriteRequest::Command(Action::CallListen { call, .. }) if call == "call_1"));
    desk.keys("\n");
    let screen = desk.screen(SIZE);
    assert!(screen.contains("needs help: 请来一下"), "{screen}");
    assert!(desk.keys("m \n").is_empty(), "an empty message is not sent");
}

#[test]
fn a_pause_during_a_call_says_that_it_follows() {
    let mut desk = Desk::new();
    let effects = desk.keys("3p\n");
    desk.done(effects);
    let screen = desk.screen((120, 30));
    let said = "done: set 王小明 agent001 to Not ready after the call (午餐)";
    assert!(screen.contains(said), "{screen}");
    let mut agents = desk.app.model.agents.clone();
    agents[0].next_pause = Some(own("午餐"));
    desk.answer(TopicResponse::Agents(agents));
    let screen = desk.screen((120, 30));
    assert!(screen.contains("next: Not ready (午餐)"), "{screen}");
}

#[test]
fn messages_are_heard_handed_on_and_deleted() {
    let play = json!({ "at": "1000" });
    let give = json!({ "to": "1002" });
    for (keys, order) in [
        ("h1000\n", WriteRequest::Request("POST", own("/v1/messages/rec_1/play"), play)),
        ("t100\n", WriteRequest::Request("POST", own("/v1/messages/rec_1/forward"), give)),
        ("xy", WriteRequest::Request("DELETE", own("/v1/messages/rec_1"), json!({}))),
    ] {
        let mut desk = Desk::new();
        desk.keys("0\n↓");
        let effects = desk.keys(keys);
        assert_eq!(desk.done(effects), order, "{keys}");
    }
}

#[test]
fn greeting_of_an_owner_is_heard_and_deleted() {
    let play = json!({ "at": "1000" });
    for (keys, order) in [
        ("h1000\n", WriteRequest::Request("POST", own("/v1/messages/rec_9/play"), play)),
        ("xy", WriteRequest::Request("DELETE", own("/v1/messages/rec_9"), json!({}))),
    ] {
        let mut desk = Desk::new();
        desk.keys("0↓\n↓↓");
        let effects = desk.keys(keys);
        assert_eq!(desk.done(effects), order, "{keys}");
        let screen = desk.screen(SIZE);
        assert!(screen.contains("personal greeting"), "{screen}");
    }
}

#[test]
fn recording_of_a_call_gets_a_mark_and_a_sentence() {
    let mut desk = Desk::new();
    desk.keys(":unwr\n\n");
    for wrong in ["m\n", "m6\n", "m12\n", "mgood\n"] {
        assert!(desk.keys(wrong).is_empty(), "{wrong}");
        let screen = desk.screen(SIZE);
        assert!(screen.contains("from 1 to 5"), "{screen}");
    }
    let effects = desk.keys("m4 Well explained\n");
    let review = json!({ "mark": 4, "text": "Well explained" });
    let path = own("/v1/recordings/call_70/review");
    assert_eq!(desk.done(effects), WriteRequest::Request("PUT", path, review));
}

#[test]
fn nothing_is_changed_while_the_console_only_reads() {
    let mut desk = Desk::new();
    desk.keys("3↓R");
    for key in ["p", "o", "m", "u"] {
        assert!(desk.keys(key).is_empty(), "{key}");
        assert_eq!(desk.app.mode, Mode::Browse, "{key}");
    }
    let screen = desk.screen(SIZE);
    assert!(screen.contains("READ ONLY"), "{screen}");
    assert!(!screen.contains("p not ready"), "{screen}");
    let effects = desk.keys("Rp\n");
    let paused = Action::AgentPause { agent: own("agent002"), reason: own("午餐") };
    assert_eq!(desk.done(effects), WriteRequest::Command(paused));
}

#[test]
fn the_phone_of_the_user_is_asked_for_once() {
    let mut desk = Desk::new();
    let effects = desk.keys("4l1000\n");
    desk.done(effects);
    let effects = desk.keys("w");
    let order = desk.done(effects);
    assert!(matches!(order, WriteRequest::Command(Action::CallListen { at, .. }) if at == "1000"));
    desk.keys("P1001\n");
    assert_eq!(desk.app.phone.as_deref(), Some("1001"));
}

#[test]
fn letters_typed_into_filters_and_questions_are_no_commands() {
    let typed = "qxproidu?/123456jkgGLyn";
    for begin in ["3/", "/", "3p", ":", "4t", "5f"] {
        let mut desk = Desk::new();
        desk.keys(begin);
        let (view, mode) = (desk.app.view, std::mem::discriminant(&desk.app.mode));
        assert!(desk.keys(typed).is_empty(), "{begin}");
        desk.send(Msg::Paste(own("q\ny")));
        assert_eq!(desk.app.view, view, "{begin}");
        assert_eq!(std::mem::discriminant(&desk.app.mode), mode, "{begin}");
        let shown = format!("{typed}qy");
        assert!(desk.screen(SIZE).contains(&shown), "{begin}");
    }
    let mut desk = Desk::new();
    desk.send(Msg::Paste(own("q4xy")));
    assert_eq!((desk.app.view, &desk.app.mode), (View::Now, &Mode::Browse));
}

#[test]
fn act_means_the_row_it_names_even_when_rows_move() {
    let mut desk = Desk::new();
    desk.keys("4x");
    desk.answer(TopicResponse::Calls(vec![call(3, "1009", "queued")]));
    let effects = desk.keys("y");
    let ended = Action::CallHangup { call: own("call_1") };
    assert_eq!(desk.done(effects), WriteRequest::Command(ended));
}

#[test]
fn row_that_moved_just_now_is_still_the_one_that_is_meant() {
    let mut desk = Desk::new();
    desk.keys("7");
    let alarms = json!([alarm("SW0614", "node_3", "node_3 is down")]);
    let after = Board { alarms: made(alarms), ..board(0) };
    desk.answer(TopicResponse::Board(Box::new(after)));
    desk.keys("\n");
    let screen = desk.screen(SIZE);
    let over = "alarm cleared: 客户服务";
    assert!(screen.contains(over), "{screen}");
    desk.keys("\n");
    assert!(desk.screen(SIZE).contains("Lisa Berg"), "the alarm's queue opens");
    desk.keys("\u{1b}\u{1b}\n");
    assert!(desk.screen(SIZE).contains("node_3 is down"));
}

#[test]
fn done_deeds_leave_the_screen_and_are_taken_back_after_a_yes() {
    let mut desk = Desk::new();
    let effects = desk.keys("3↓p\n");
    desk.done(effects);
    desk.now += Duration::from_secs(14);
    assert!(desk.screen(SIZE).contains("done: set Lisa"));
    desk.now += Duration::from_secs(1);
    assert!(!desk.screen(SIZE).contains("done: "));
    assert!(desk.keys("u").is_empty());
    let effects = desk.keys("y");
    let ready = Action::AgentReady { agent: own("agent002") };
    assert_eq!(desk.done(effects), WriteRequest::Command(ready));
}

#[test]
fn key_line_begins_with_what_a_silent_call_needs() {
    let mut desk = Desk::new();
    let alarms = json!([alarm("SW0636", "call_6", "no sound from 01062345712")]);
    let board = Board { alarms: made(alarms), ..board(0) };
    desk.answer(TopicResponse::Board(Box::new(board)));
    desk.keys("7");
    let keys = desk.screen(SIZE).lines().last().map(str::to_owned);
    let keys = keys.expect("a line");
    assert!(keys.contains("l listen  x hang up"), "{keys}");
    assert!(!keys.contains("prioritise"), "{keys}");
}

#[test]
fn search_without_result_says_so() {
    let mut desk = Desk::new();
    desk.answer(TopicResponse::Customers(Vec::new()));
    desk.keys("/");
    assert!(desk.screen(SIZE).contains("type a name or number"));
    desk.keys("wei");
    // The first responses are for the earlier query "w".
    for _ in 0..2 {
        assert!(desk.screen(SIZE).contains("loading…"));
        desk.app.model.books.on_response(Topic::History, desk.now);
        desk.answer(TopicResponse::Customers(Vec::new()));
    }
    let screen = desk.screen(SIZE);
    assert!(screen.contains("no match for this name"), "{screen}");
}

#[test]
fn parts_of_the_first_screen_take_keys_in_turn() {
    let mut desk = Desk::new();
    for part in [Pane::Queues, Pane::Callers, Pane::Agents, Pane::Alarms, Pane::Queues] {
        desk.screen(SIZE);
        assert_eq!(desk.app.focus(), part);
        desk.keys("\t");
    }
    // The callers pane has the focus, so `+` prioritises its first caller.
    let effects = desk.keys("+");
    let order = desk.done(effects);
    assert!(matches!(order, WriteRequest::Command(Action::CallPrioritize { call, .. }) if call == "call_2"));
}

#[test]
fn link_to_a_recording_is_copied_and_stays_to_be_opened() {
    let mut desk = Desk::new();
    assert_eq!(desk.keys("4o"), [Effect::Link(own("call_1"))]);
    let link = own("https://192.0.2.11:8080/listen/rec_1.1798093927000.0.c0ffee");
    let made = |link: &String| Msg::Linked(Ok(link.clone()));
    let copied = Effect::Copy(link.clone());
    assert!(desk.send(made(&link)).contains(&copied));
    let screen = desk.screen(SIZE);
    assert!(screen.contains(&link), "{screen}");
    // Without a desktop there is no browser.
    assert!(desk.keys("x\n").is_empty());
    assert_eq!(desk.app.mode, Mode::Browse);
    desk.app.has_browser = true;
    desk.send(made(&link));
    assert_eq!(desk.keys("\n"), [Effect::Browse(link.clone())]);
    assert!(desk.screen(SIZE).contains(&link), "the browser may fail to open");
    desk.keys("q/");
    assert!(desk.send(made(&link)).contains(&copied));
    assert_eq!(desk.app.mode, Mode::Filter, "typing is not interrupted");
}

#[test]
fn callers_of_the_selected_queue_are_asked_for() {
    let mut desk = Desk::new();
    let path = |effects: &[Effect]| {
        let mut asked = effects.iter().filter_map(|effect| match effect {
            Effect::Ask(ask) => Some(ask.path.clone()),
            _ => None,
        });
        asked.find(|path| path.starts_with("/v1/board") || path.starts_with("/v1/customers"))
    };
    let down = KeyEvent::new(KeyCode::Down, KeyModifiers::NONE);
    let effects = desk.send(Msg::Key(down));
    assert_eq!(path(&effects).as_deref(), Some("/v1/board?queue=sales"));
    desk.keys("/");
    let letter = KeyEvent::new(KeyCode::Char('王'), KeyModifiers::NONE);
    let effects = desk.send(Msg::Key(letter));
    let wanted = "/v1/customers?name=%E7%8E%8B&loose=true&limit=50";
    assert_eq!(path(&effects).as_deref(), Some(wanted));

    let mut desk = Desk::new();
    desk.keys("/");
    let digit = KeyEvent::new(KeyCode::Char('7'), KeyModifiers::NONE);
    let effects = desk.send(Msg::Key(digit));
    let wanted = "/v1/customers?name=7&loose=true&limit=50";
    assert_eq!(path(&effects).as_deref(), Some(wanted), "a digit may be a customer ID");
}

#[test]
fn caller_is_not_offered_what_the_site_cannot_do() {
    let mut desk = Desk::new();
    let caller = json!([{ "id": "call_9", "queue": "main", "from": "+861062345799", "times": 1,
        "no_callback": "queue", "dial": null }]);
    desk.answer(TopicResponse::Unreached(made(caller)));
    desk.keys("9");
    assert!(!desk.screen(SIZE).contains("b call back"));
    assert!(desk.keys("b").is_empty());
    let told = |desk: &Desk| desk.app.notice().map(|notice| notice.text.clone());
    let told_b = told(&desk).expect("a reason");
    assert!(told_b.contains("disabled for queue main"), "{told_b}");
    desk.answer(TopicResponse::Trunks(Vec::new()));
    assert!(desk.keys("c").is_empty());
    let told_c = told(&desk).expect("a reason");
    assert!(told_c.contains("no outbound routes"), "{told_c}");
}

#[test]
fn lists_are_sorted_and_turned_by_key() {
    let mut desk = Desk::new();
    let mut first = |keys: &str| {
        desk.keys(keys);
        desk.screen(SIZE);
        desk.keys("g");
        desk.app.selected(desk.now).map(|target| target.id)
    };
    assert_eq!(first("3").as_deref(), Some("agent001"));
    assert_eq!(first("s").as_deref(), Some("evil\u{1b}[2J"), "by name");
    assert_eq!(first("S").as_deref(), Some("agent011"), "by name, descending");
    assert_eq!(first("sssssss").as_deref(), Some("agent001"), "original order");
}

#[test]
fn keys_in_the_help_scroll_it_and_leave_the_list_alone() {
    let mut desk = Desk::new();
    desk.keys("3?");
    let mut seen = String::new();
    for _ in BINDINGS {
        seen.push_str(&desk.screen((60, 12)));
        desk.keys("j");
    }
    for wanted in ["Every agent's state", "agent: sign in", "toggle read-only mode"] {
        assert!(seen.contains(wanted), "no {wanted}");
    }
    assert!(!seen.contains("case: close"), "keys of other views are hidden");
    desk.keys("k");
    let screen = desk.screen((60, 12));
    assert!(screen.contains(" 1 below"), "{screen}");
    desk.keys("?");
    let selected = desk.app.selected(desk.now).map(|target| target.id);
    assert_eq!(selected.as_deref(), Some("agent001"));
}

#[test]
fn long_lists_scroll_with_the_selection() {
    let mut desk = Desk::new();
    let agents = (0..200).map(|n| agent(&format!("s{n:03}"), "", "ready", None));
    desk.answer(TopicResponse::Agents(agents.collect()));
    desk.keys("3G");
    let screen = desk.screen(SIZE);
    assert!(screen.contains("s199") && !screen.contains("s100"));
    desk.key(KeyCode::PageUp);
    desk.keys("g");
    let screen = desk.screen(SIZE);
    assert!(screen.contains("s000") && screen.contains(" more below"));
}

#[test]
fn selected_queue_is_on_the_smallest_screen() {
    let mut desk = Desk::new();
    for name in ["客户服务", "sales", "tech"] {
        let screen = desk.screen((60, 12));
        let mut lines = screen.lines();
        assert!(lines.any(|line| line.starts_with('▸') && line.contains(name)));
        desk.keys("↓");
    }
}

#[test]
fn everything_on_the_screen_can_be_clicked() {
    let mut desk = Desk::new();
    desk.click("sales");
    assert_eq!(desk.app.selected(desk.now).map(|one| one.id), Some(own("sales")));
    desk.click("sales");
    assert_eq!(desk.app.opened.len(), 1, "a second click opens it");
    desk.keys("\u{1b}");
    desk.click("ALARMS");
    assert_eq!(desk.app.view, View::Alarms);
    desk.click("3 Agents");
    desk.click("AGENT");
    assert!(desk.app.sort(Pane::List(View::Agents)).is_some());
    desk.click("Lisa");
    desk.click("p not ready");
    desk.click("training");
    let last = desk.click("sign out");
    assert!(last.is_empty() && matches!(desk.app.mode, Mode::Confirm(_)));
    let effects = desk.click("y  yes");
    let out = Action::AgentSignOut { agent: own("agent002") };
    assert_eq!(desk.done(effects), WriteRequest::Command(out));
}

#[test]
fn wheel_moves_in_the_list_below_it() {
    let mut desk = Desk::new();
    desk.keys("3");
    desk.screen(SIZE);
    desk.mouse(MouseEventKind::ScrollDown, 5, 6);
    let selected = desk.app.selected(desk.now).map(|target| target.id);
    assert_eq!(selected.as_deref(), Some("agent011"));
}

#[test]
fn stray_typing_changes_nothing() {
    let mut desk = Desk::new();
    desk.keys("3↓");
    assert!(desk.keys("hello you").is_empty());
    assert_eq!(desk.app.mode, Mode::Browse);
    assert!(desk.screen(SIZE).contains("typing detected"));
    desk.now += Duration::from_secs(1);
    assert!(desk.keys("okay").is_empty(), "text that starts with a bound key");
    desk.now += Duration::from_secs(1);
    assert_eq!(desk.keys("y").len(), 1, "keys work again after a second");
}

#[test]
fn top_line_counts_no_nodes_while_nothing_is_known() {
    let mut desk = Desk::new();
    desk.now += Duration::from_secs(60);
    let screen = desk.screen(SIZE);
    let first = screen.lines().next().expect("a line");
    assert!(first.contains("STALE") && first.contains("nodes: unknown"), "{first}");
    assert!(!first.contains("2/3"), "{first}");
}

#[test]
fn queue_that_misses_its_goal_needs_somebody() {
    let mut desk = Desk::new();
    let mut board = board(18);
    board.alarms.clear();
    desk.answer(TopicResponse::Board(Box::new(board)));
    let screen = desk.screen(SIZE);
    let wanted = "客户服务: service level 58% in the last 30 minutes, goal 80%";
    assert!(screen.contains(wanted), "{screen}");
    assert!(screen.contains(" 3 ALARMS "), "{screen}");
}

#[test]
fn agents_who_are_signed_out_come_last() {
    let mut desk = Desk::new();
    desk.answer(TopicResponse::Agents(vec![
        agent("agent001", "Ann Away", "signed_out", None),
        agent("agent002", "Lisa Berg", "ready", None),
    ]));
    desk.keys("3");
    let screen = desk.screen(SIZE);
    let place = |name: &str| screen.find(name).expect("the agent is listed");
    assert!(place("Lisa Berg") < place("Ann Away"), "{screen}");
}

#[test]
fn views_open_by_current_name_old_name_and_synonym() {
    for name in ["alarms", "problems", "alerts"] {
        let mut desk = Desk::new();
        desk.keys(&format!(":{name}\n"));
        assert_eq!(desk.app.view, View::Alarms, "{name}");
    }
}
