//! Call history, node gauges, trend charts and alarm acknowledgement.

use super::*;
use crate::console::act::WriteRequest;
use crate::console::model::PathResponse;

#[test]
fn history_shows_the_result_of_its_own_search_only() {
    let mut desk = Desk::new();
    let call = json!({ "id": "cdr_1", "cursor": "1", "call": "call_9", "from": "01062349999", "to": "4008",
        "started_at": ago(300), "ended_at": ago(200), "talk_ms": 79_000, "agent": "agent002",
        "disposition": "answered", "recordings": ["rec_9"], "legs": [] });
    let page = made(json!({ "records": [call], "timezone": "UTC" }));
    desk.answer(TopicResponse::History(PathResponse::new(&crate::console::paths::history("9999"), page)));
    desk.keys("/9999\n");
    assert!(desk.screen((80, 24)).contains("past call"));
    desk.keys("D/999");
    assert!(!desk.screen((80, 24)).contains("01062349999"));
    desk.keys("9\n");
    assert_look(&mut desk, "history", (80, 24), &["11-22 14:27", "01062349999", "Lisa Berg", "1:19", "●"]);
    assert_eq!(desk.keys("o"), [Effect::Link("call_9".to_owned())]);
}

#[test]
fn gauges_and_charts_fill_a_large_window() {
    let mut desk = Desk::new();
    let mut busy = node("node_1", "leader", "up");
    busy["usage"] = json!({ "host_cpu_permille": 420, "load_milli": 1_500, "rtp_loss_permille": 12, "commit_us": 4_200,
            "disk_bytes": 3_u64 << 30, "disk_total_bytes": 4_u64 << 30 });
    desk.answer(TopicResponse::Nodes(vec![made(busy)]));
    assert_look(
        &mut desk,
        "now",
        (160, 45),
        &["42% load 1.5", "1.2%", "4.2 ms", "■■■■■■■■", "3.0/4.0 GiB", "unknown", "30 min ago"],
    );
    let screen = desk.screen((160, 45));
    assert!(screen.lines().filter(|line| line.contains('█')).count() >= 8, "{screen}");
}

#[test]
fn alarm_is_acknowledged_after_confirmation() {
    let mut desk = Desk::new();
    let mut board = board(0);
    board.alarms = vec![made(alarm("SW0616", "carrier", "trunk carrier is down"))];
    desk.answer(TopicResponse::Board(Box::new(board.clone())));
    let effects = desk.keys("7Ky");
    assert_eq!(
        desk.done(effects),
        WriteRequest::Request("POST", "/v1/alarms/SW0616/acknowledge".to_owned(), json!({}))
    );
    board.alarms[0].acknowledged_by = Some("sue".to_owned());
    desk.answer(TopicResponse::Board(Box::new(board)));
    assert!(desk.screen((160, 45)).contains("acknowledged by sue"));
}

#[test]
fn chats_count_as_waiting_and_breaches_are_marked() {
    let mut desk = Desk::new();
    let queue = json!({ "name": "main", "waiting": 1, "waiting_since_at": ago(5), "chats": 2,
        "chats_since_at": ago(95), "breaches": ["wait"] });
    let board = json!({ "at": ago(0), "total": queue, "queues": [queue], "queue": "main" });
    desk.answer(TopicResponse::Board(made(board)));
    let screen = desk.screen((80, 24));
    for text in ["WAITING 3 (2 chat)", "LONGEST 1:35", "!1:35", "chats: 2"] {
        assert!(screen.contains(text), "{text}\n{screen}");
    }
    desk.keys("Z");
    assert!(desk.screen((80, 24)).contains("bell off"));
}
