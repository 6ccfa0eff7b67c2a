//! Large sites: teams, marks, bulk actions, long names and the detail pane.

use super::*;
use crate::console::act::{UserAction, WriteRequest};
use crate::console::form::job::{Job, Outcome};

const SMALL: (u16, u16) = (80, 24);

/// Agents a1 to a300 in 20 teams, in the API's order.
fn floor() -> Desk {
    let agents = (1..=300).map(|n| Agent {
        id: format!("a{n}"),
        team: Some(format!("team{}", n % 20)),
        ..agent("000", "", "ready", None)
    });
    let mut agents: Vec<Agent> = agents.collect();
    agents.sort_by_key(|agent| agent.id.clone());
    let mut desk = Desk::new();
    desk.answer(TopicResponse::Agents(agents));
    desk
}

fn ids(desk: &Desk) -> Vec<String> {
    let grid = desk.app.grid(desk.app.focus(), desk.now);
    grid.rows.iter().map(|row| row.target.id.clone()).collect()
}

fn sent(effects: Vec<Effect>) -> Option<Box<UserAction>> {
    effects.into_iter().find_map(|effect| match effect {
        Effect::Do(action) => Some(action),
        _ => None,
    })
}

fn edits(action: &UserAction) -> &[Value] {
    let WriteRequest::Request(_, _, body) = &action.order else {
        panic!("{action:?}");
    };
    body["edits"].as_array().expect("edits")
}

fn assert_shows(desk: &mut Desk, text: &str) {
    let screen = desk.screen(SMALL);
    assert!(screen.contains(text), "no {text} in\n{screen}");
}

#[test]
fn agents_sort_naturally_and_filter_by_exact_team() {
    let mut desk = floor();
    desk.keys("3");
    assert_eq!(ids(&desk)[8..11], ["a9", "a10", "a11"]);
    desk.keys("sS");
    assert_eq!(ids(&desk)[..2], ["a300", "a299"]);
    for keys in ["/team7\n", "/TEAM:team1\n", "1@team1\n"] {
        desk.keys(keys);
        assert_shows(&mut desk, "15 of 300");
    }
}

#[test]
fn team_moves_in_one_version_and_back() {
    let mut desk = floor();
    assert_eq!(desk.keys("@team7\n*vsales\n"), [Effect::Form(Job::BaseVersion)]);
    desk.send(Msg::Form(Box::new(Ok(Outcome::BaseVersion(Some(7))))));
    assert_shows(&mut desk, "move to queue sales: apply to 15 of 15?");
    let action = sent(desk.keys("y")).expect("a request");
    let edit =
        |op: &str, queue: &str| json!({ "op": op, "section": "agent", "name": "a7", "values": { "queues": [queue] } });
    assert_eq!(edits(&action)[..2], [edit("add_items", "sales"), edit("remove_items", "客户服务")]);
    assert!(matches!(&action.order, WriteRequest::Request(_, _, body) if body["base"] == 7));
    desk.send(Msg::SiteVersion(8));
    assert_eq!(sent(desk.send(Msg::Outcome(action, Ok(())))), None);
    assert_shows(&mut desk, "15 of 15 done, 0 failed");
    let undo = sent(desk.keys("\u{1b}uy")).expect("a request");
    assert!(matches!(&undo.order, WriteRequest::Request(_, _, body) if body["base"] == 8));
    assert_eq!(edits(&undo)[28..], [edit("add_items", "客户服务"), edit("remove_items", "sales")]);
}

#[test]
fn each_row_has_a_result_and_unfinished_rows_stay_marked() {
    let mut desk = floor();
    desk.keys("3   ");
    assert_shows(&mut desk, "3 marked");
    let first = sent(desk.keys("ptraining\ny")).expect("a request");
    let refused = Err(Failure::usage("out of scope", "ask"));
    let second = sent(desk.send(Msg::Outcome(first, refused))).expect("the next request");
    desk.key(KeyCode::Esc);
    assert_eq!(sent(desk.send(Msg::Outcome(second, Ok(())))), None);
    for text in
        ["1 of 3 done, 1 failed", "✗ a1", "out of scope", "✓ a2  set a2 to Not ready (training)", "- a3  not sent"]
    {
        assert_shows(&mut desk, text);
    }
    desk.key(KeyCode::Esc);
    assert_shows(&mut desk, "2 marked");
    desk.key(KeyCode::Esc);
    assert_eq!((desk.app.view, desk.app.marked().len()), (View::Agents, 0));
}

#[test]
fn rate_limited_row_is_retried_on_the_next_tick() {
    let mut desk = floor();
    let first = sent(desk.keys("3*oy")).expect("a request");
    assert_eq!(sent(desk.send(Msg::Tick)), None);
    let body = json!({ "error": { "code": "SW0610", "what": "rate limit" } }).to_string();
    let busy = crate::client::failure_from_response(&endpoint("127.0.0.1"), 503, &body);
    assert_eq!(sent(desk.send(Msg::Outcome(first.clone(), Err(busy)))), None);
    assert_eq!(sent(desk.send(Msg::Tick)), Some(first));
}

#[test]
fn agents_already_in_the_state_are_skipped() {
    let mut desk = Desk::new();
    desk.keys("3*o");
    assert_shows(&mut desk, "apply to 4 of 5?");
    assert!(desk.keys("n4").is_empty());
    assert!(desk.app.marked().is_empty(), "marks belong to one list");
}

#[test]
fn long_queue_names_stay_distinct() {
    let (mut desk, mut board) = (Desk::new(), board(0));
    let names = ["sales-de", "sales-en", "support-de", "客户服务"];
    board.queues = names.map(|name| made(queue(&format!("fabrikam-international-{name}"), 0, 1))).into();
    desk.answer(TopicResponse::Board(Box::new(board)));
    for view in ["1", "2"] {
        desk.keys(view);
        for name in names {
            assert_shows(&mut desk, &format!("-{name} "));
        }
    }
}

#[test]
fn detail_pane_follows_the_selection_on_wide_terminals() {
    let mut desk = Desk::new();
    desk.keys("3↓");
    assert!(desk.screen((160, 45)).contains("│ Lisa Berg agent002"));
    assert!(!desk.screen(SMALL).contains('│'));
    desk.keys("|");
    assert!(!desk.screen((160, 45)).contains('│'));
}

#[test]
fn a_move_spares_the_next_holder_of_an_agent_id() {
    let mut desk = floor();
    desk.keys("3vsales\n");
    let successor = Agent { id: "a1".to_owned(), ..agent("000", "Stranger", "ready", None) };
    desk.answer(TopicResponse::Agents(vec![successor]));
    assert_eq!(sent(desk.keys("y")), None);
    assert_shows(&mut desk, "1 failed");
}

#[test]
fn a_colon_leaves_a_confirmation_for_the_palette() {
    for keys in ["3o", "3*o"] {
        let mut desk = floor();
        desk.keys(keys);
        assert_eq!(sent(desk.keys(":call history\n")), None);
        assert_eq!(desk.app.view, View::History);
    }
}
