//! Replay, daily statistics, full-text search and SIP ladders.

use super::*;
use crate::console::past::{PastData, PastResponse};

/// Answers a topic's request, whose path must contain `expected`.
fn respond(desk: &mut Desk, topic: Topic, expected: &str, data: PastData) {
    let wanted = desk.app.subscriptions().into_iter().find(|one| one.ask.topic == topic);
    let path = wanted.expect("a request").ask.path;
    assert!(path.contains(expected), "{path}");
    desk.answer(TopicResponse::Past(topic, Box::new(PastResponse { path, data })));
}

fn assert_shown(desk: &mut Desk, words: &[&str]) {
    assert!(!desk.screen((60, 12)).contains('\u{1b}'));
    for size in [(80, 24), (160, 45)] {
        let screen = desk.screen(size);
        for word in words {
            assert!(screen.contains(word), "no {word}:\n{screen}");
        }
    }
}

#[test]
fn an_abandoned_call_opens_its_replay() {
    let mut desk = Desk::new();
    let floor = PastData::Replay(made(json!({
        "at": ago(600), "gaps": ["catching_up"],
        "waiting": [{ "contact": { "id": "call_9", "channel": "voice", "name": "王伟\u{1b}[2J" }, "wait_ms": 95_000, "result": "abandoned" }],
        "agents": [{ "id": "agent002", "state": "paused", "reason": "lunch", "state_ms": 62_000 }],
    })));
    desk.keys("9B");
    respond(&mut desk, Topic::Past, "replay?call=call_9", floor.clone());
    assert_shown(&mut desk, &["REPLAY 2026-11-22 14:22:07", "1:35", "then abandoned", "lunch", "may be incomplete"]);
    assert!(desk.keys("↓r").is_empty(), "a replayed agent takes no commands");
    desk.keys("[[>");
    respond(&mut desk, Topic::Past, "T06%3A20%3A12.000Z", floor);
    desk.keys("=noon\n");
    respond(&mut desk, Topic::Past, "at=noon", PastData::Refused("invalid time".to_owned()));
    assert_shown(&mut desk, &["invalid time"]);
}

#[test]
fn a_day_leads_to_its_hours_and_their_replay() {
    let mut desk = Desk::new();
    let figures = PastData::Statistics(made(
        json!([{ "name": "sales", "from_at": "2026-11-21T01:00:00.000Z", "offered": 417, "sl_permille": 640 }]),
    ));
    desk.keys(":queue stat\n");
    respond(&mut desk, Topic::Past, "by=whole&from=2026-11-21&to=2026-11-22", figures.clone());
    respond(&mut desk, Topic::PastDetail, "name=sales", figures);
    assert_shown(&mut desk, &["Sat 2026-11-21", "▼ 64%", "Offered calls", "417│", "Service level"]);
    desk.keys("[");
    assert_shown(&mut desk, &["Fri 2026-11-20", "loading…"]);
    desk.keys("]\n");
    assert_shown(&mut desk, &["09:00"]);
    desk.keys("\n");
    respond(&mut desk, Topic::Past, "replay?at=2026-11-21T01", PastData::Replay(made(json!({}))));
}

#[test]
fn staffing_charts_tomorrows_shortfall() {
    let mut desk = Desk::new();
    let intervals = (0..48).map(|index| {
        let needed = if index == 21 { 9 } else { 4 };
        let start = format!("2026-11-23T{:02}:{:02}", index / 2, index % 2 * 30);
        json!({ "queues": ["sales"], "start": start, "calls": 20, "needed": needed, "scheduled": 6, "surplus": 6 - needed })
    });
    let coverage = made(json!({ "intervals": Vec::from_iter(intervals), "notes": [] }));
    desk.keys(":forecast\n");
    respond(&mut desk, Topic::Past, "period=2026-11-23", PastData::Coverage(coverage));
    assert_shown(&mut desk, &["960", "144.0", "3.0  10:30", "Scheduled agents", "++++", "Forecast calls"]);
}

#[test]
fn a_search_pages_and_leads_to_a_sip_message() {
    let mut desk = Desk::new();
    let page = PastData::Search(made(json!({ "cursor": "older", "kinds": [], "indexed": true,
        "hits": [{ "kind": "note", "id": "call_9", "at": AT, "snippet": "promised a refund" }] })));
    desk.keys(":fulltext\nrefund");
    assert_eq!(desk.app.model.past.list_path(View::FullText), None);
    desk.keys("\n");
    respond(&mut desk, Topic::Past, "q=refund", page.clone());
    desk.keys("[");
    respond(&mut desk, Topic::Past, "before=older", page);
    assert_shown(&mut desk, &["page 2", "promised a refund"]);
    desk.keys("F");
    let ladder = made(json!({ "call": "call_9", "silent_nodes": [], "steps": [
        { "at": AT, "what": "INVITE sip:4008@pbx SIP/2.0", "from": "192.0.2.1:5060", "text": "INVITE\r\nCall-ID: a\u{1b}b\r\n" },
        { "at": AT, "what": "SIP/2.0 486 Busy Here", "to": "192.0.2.1:5060", "is_sent": true, "text": "" },
    ] }));
    respond(&mut desk, Topic::PastDetail, "call_9/ladder", PastData::Ladder(ladder));
    assert_shown(&mut desk, &["192.0.2.1:5060 ├── INVITE ─", "│<─ 486 Busy Here"]);
    desk.keys("\n");
    assert_shown(&mut desk, &["Call-ID: a"]);
}

#[test]
fn a_repeat_callers_last_abandon_is_replayed_without_an_agents_successor() {
    let mut desk = Desk::new();
    desk.app.model.unreached[0].last_call = Some("call_12".into());
    desk.keys("9B");
    let floor = json!({ "at": ago(600), "agents": [{ "id": "agent002", "former": true, "state": "ready" }] });
    respond(&mut desk, Topic::Past, "call=call_12", PastData::Replay(made(floor)));
    desk.keys("\n");
    assert_shown(&mut desk, &["agent002 (former)"]);
    assert!(!desk.screen((160, 45)).contains("Lisa"));
}
