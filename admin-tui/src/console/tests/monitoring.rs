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
    desk.answer(TopicResponse::History(PathResponse::new(
        &crate::console::paths::history("9999"),
        page,
    )));
    desk.keys("/9999\n");
    assert!(desk.screen((80, 24)).contains("past call"));
    desk.keys("D/999");
    assert!(!desk.screen((80, 24)).contains("01062349999"));
    desk.keys("9\n");
    assert_look(
        &mut desk,
        "history",
        (80, 24),
        &["11-22 14:27", "01062349999", "Lisa Berg", "1:19", "●"],
    );
    assert_eq!(desk.keys("o"), [Effect::Link("call_9".to_owned())]);
}

#[test]
fn gauges_and_charts_fill_a_large_window() {
    let mut desk = Desk::new();
    let mut busy = node("node_1", "leader", "up");
    busy["usage"] =
        json!({ "cpu_permille": 420, "disk_bytes": 3_u64 << 30, "disk_total_bytes": 4_u64 << 30 });
    desk.answer(TopicResponse::Nodes(vec![made(busy)]));
    assert_look(
        &mut desk,
        "now",
        (160, 45),
        &["42%", "3.0/4.0 GiB", "unknown", "30 min ago"],
    );
    let screen = desk.screen((160, 45));
    assert!(
        screen.lines().filter(|line| line.contains('█')).count() >= 8,
        "{screen}"
    );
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
        WriteRequest::Request(
            "POST",
            "/v1/alarms/SW0616/acknowledge".to_owned(),
            json!({})
        )
    );
    board.alarms[0].acknowledged_by = Some("sue".to_owned());
    desk.answer(TopicResponse::Board(Box::new(board)));
    assert!(desk.screen((160, 45)).contains("acknowledged by sue"));
}
