//! Golden tests for each output format.

use serde_json::{Value, json};

use super::*;

fn calls() -> Vec<Value> {
    vec![
        json!({"id": "call_00000007_0", "state": "bridged", "from": "1001", "to": "1002",
            "started_at": "2026-11-22T01:38:35.123Z", "queue": null, "agent": null,
            "position": null, "wait_ms": null, "node": "node_1", "address": "127.0.0.1",
            "epoch": 1, "legs": [{"id": "leg_1", "sip_call_id": "a@b", "direction": "in",
                "party": "1001", "remote": "sip:1001@127.0.0.9", "codec": "PCMA",
                "state": "answered", "answered_at": "2026-11-22T01:38:36.000Z"}]}),
        json!({"id": "call_00000012_0", "state": "queued", "from": "東京支店", "to": "4008",
            "started_at": "2026-11-22T01:39:00.000Z", "queue": "main", "agent": null,
            "position": 12, "wait_ms": 754_000, "node": "node_2", "address": "127.0.0.2",
            "epoch": 3, "legs": []}),
        json!({"id": "call_00000013_0", "state": "ringing", "from": "evil\u{1b}[2J\u{9b}1m",
            "to": "quote \" comma,", "started_at": "2026-11-22T01:39:01.000Z", "node": null,
            "added_later": true}),
    ]
}

#[test]
fn tables_align_wide_names_and_escape_controls() {
    insta::assert_snapshot!("calls_table", list(Output::Table, &shape::CALL, &calls()));
    insta::assert_snapshot!("calls_none", list(Output::Table, &shape::CALL, &[]));
}

#[test]
fn json_is_one_array_and_keeps_unknown_fields() {
    let text = list(Output::Json, &shape::CALL, &calls());
    let parsed: Value = serde_json::from_str(&text).expect("valid JSON");
    assert_eq!(parsed, Value::Array(calls()));
    assert!(!text.chars().any(|c| c.is_control() && c != '\n'), "{text:?}");
    assert_eq!(list(Output::Json, &shape::CALL, &[]), "[]\n");
}

#[test]
fn csv_uses_api_field_names() {
    insta::assert_snapshot!("calls_csv", list(Output::Csv, &shape::CALL, &calls()));
    insta::assert_snapshot!("calls_csv_none", list(Output::Csv, &shape::CALL, &[]));
}

#[test]
fn single_object_shows_fields_and_nested_tables() {
    insta::assert_snapshot!("call_one", item(Output::Table, &shape::CALL, &calls()[0]));
    let node = json!({"id": "node_1", "state": "up", "service_addresses":
        ["127.0.0.1", "127.0.0.4"], "term": null});
    insta::assert_snapshot!("node_one", item(Output::Table, &shape::NODE, &node));
}

#[test]
fn recording_list_shows_the_review_score() {
    let recording = |text: &str| {
        json!({"id": "rec_1", "review": {"mark": 4, "text": text, "by": "sue",
            "at": "2026-11-22T01:38:36.000Z"}})
    };
    let recordings = ["Well explained.", ""].map(recording);
    let text = list(Output::Table, &shape::RECORDING, &recordings);
    let lines: Vec<&str> = text.lines().skip(1).collect();
    assert!(lines[0].contains(" 4 by sue: Well explained. "), "{text}");
    assert!(lines[1].contains(" 4 by sue "), "{text}");
}

#[test]
fn audio_quality_is_shown_in_milliseconds_and_percent() {
    let line = json!({"leg": "leg_1", "way": "from", "party": "1001", "mos": 4.39,
        "loss_permille": 12, "jitter_ms": 7, "round_trip_ms": null, "silent_ms": 50_000});
    let text = list(Output::Table, &shape::QUALITY, &[line]);
    for expected in ["4.39", "1.2%", "7 ms", "0:50"] {
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn call_table_shows_current_parties() {
    let transferred = [json!({"from": "1001", "from_name": "Anna", "to": "1002", "now_to": null,
        "now_from": {"number": "1003", "name": null, "talks": true}})];
    let table = list(Output::Table, &shape::CALL, &transferred);
    assert!(table.contains("1003") && table.contains("1002"), "{table}");
    assert!(!table.contains("1001") && !table.contains("Anna"), "{table}");
    assert!(list(Output::Csv, &shape::CALL, &transferred).contains("1001"));
}

#[test]
fn call_data_is_listed_regardless_of_variable_names() {
    let data = json!({"account": "42", "segment": "gold"});
    assert_eq!(super::table::cell("call_data", &data), "account=42, segment=gold");
}

#[test]
fn timestamp_outside_shape_columns_is_detected() {
    let campaign = serde_json::json!({ "hours_change_at": "2026-03-01T08:00:00.000Z" });
    assert!(shape::CAMPAIGN.has_times(&campaign));
}
