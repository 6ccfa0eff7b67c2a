//! Cases through the API: their lifecycle from the call to closure, and their visibility.

use serde_json::{Value, json};

use super::access::STATIC_AGENT;
use super::{Bench, SITE, bench, text_at, upload};

/// An outcome that opens a complaint case, unless the agent has already entered one.
const OUTCOMES: &str = "[[outcome]]\nname = \"complaint\"\ncase = \"complaint\"\n";

/// Connects agent c1 to Ann.
async fn connected_call() -> (Bench, String) {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{STATIC_AGENT}{OUTCOMES}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let ann = json!({"name": "Ann"});
    let put = bench.request("PUT", "/v1/customers/C1", Some(&ann)).await;
    assert_eq!(put.0, 200, "{}", put.2);
    let call = bench.call().await;
    let link = json!({"id": "x", "type": "call_customer", "call": call.to_string(),
        "customer": "C1"});
    let (status, _, text) = bench.request("POST", "/v1/commands", Some(&link)).await;
    assert_eq!(status, 200, "{text}");
    bench.agent_answers(call).await;
    (bench, call.to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn complaint_is_opened_from_call_reassigned_and_closed() {
    let (bench, call) = connected_call().await;
    let agent = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let other_agent = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let end = json!({"id": "x", "type": "end_talk", "call": call, "outcome": "complaint",
        "note": "wants it today", "done": false, "case": {"kind": "complaint",
            "subject": "It leaks", "fields": {"product": "WM-7"}, "call_back": "2 hours"}});
    let response = bench.status(&other_agent, "POST", "/v1/commands", &end).await;
    assert_eq!(response.0, 403, "the call belongs to another agent");
    let (status, _, text) = bench.request_as(Some(&agent), "POST", "/v1/commands", Some(&end)).await;
    assert_eq!(status, 200, "{text}");

    let page = bench.get("/v1/cases?customer=ann").await;
    let cases = page["cases"].as_array().map(Vec::len);
    assert_eq!(cases, Some(1), "the outcome must not open a second case: {page}");
    for (pointer, expected) in [
        ("/cases/0/subject", "It leaks"),
        ("/cases/0/owner", "agent:c1"),
        ("/cases/0/name", "Ann"),
        ("/cases/0/queue", "main"),
        ("/cases/0/calls/0", call.as_str()),
    ] {
        assert_eq!(text_at(&page, pointer), expected, "{pointer}: {page}");
    }
    let (_, desk, text) = bench.request_as(Some(&agent), "GET", "/v1/desk", None).await;
    assert_eq!(text_at(&desk, "/card/cases/0/subject"), "It leaks", "{text}");
    assert_eq!(text_at(&desk, "/cases/0/subject"), "It leaks", "{text}");

    let path = format!("/v1/cases/{}", text_at(&page, "/cases/0/id"));
    assert_eq!(bench.status(&other_agent, "GET", &path, &Value::Null).await.0, 404);
    let reassign = json!({"owner": "a1", "note": "ask the workshop"});
    let (status, case, text) = bench.request_as(Some(&agent), "PATCH", &path, Some(&reassign)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(text_at(&case, "/notes/0/text"), "ask the workshop");
    let (_, mine, text) = bench.request_as(Some(&other_agent), "GET", "/v1/cases?mine=true", None).await;
    assert_eq!(text_at(&mine, "/cases/0/subject"), "It leaks", "{text}");

    let closed = json!({"state": "closed"});
    let (status, case, text) = bench.request("PATCH", &path, Some(&closed)).await;
    assert_eq!((status, text_at(&case, "/state")), (200, "closed"), "{text}");
    assert_eq!(bench.get("/v1/cases").await["cases"], json!([]));
    let all = bench.get("/v1/cases?state=all&kind=complaint").await;
    assert_eq!(text_at(&all, "/cases/0/owner"), "agent:a1", "{all}");
    let counts = bench.get("/v1/cases/count?by=product").await;
    let row = &counts["rows"][0];
    assert_eq!(text_at(row, "/name"), "WM-7", "{counts}");
    let numbers = ["open", "opened", "closed"].map(|field| row[field].as_u64());
    assert_eq!(numbers, [Some(0), Some(1), Some(1)], "{counts}");
    let history = bench.get(&format!("{path}/history")).await;
    assert_eq!(history.as_array().map(Vec::len), Some(3), "{history}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_case_requests_are_rejected_without_effect() {
    let (bench, _) = connected_call().await;
    let agent = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    for (request, expected, message) in [
        (json!({}), 400, "missing case type"),
        (json!({"kind": "complant"}), 400, "complaint"),
        (json!({"kind": "repair", "due": "soon"}), 400, "invalid time"),
        (json!({"kind": "repair", "due": "2001-01-01"}), 409, "is in the past"),
        (json!({"kind": "repair", "owner": "zoe"}), 400, "invalid owner"),
        (json!({"kind": "repair", "fields": {"colour": "red"}}), 400, "colour"),
        (json!({"kind": "repair", "customer": "C9"}), 400, "C9"),
    ] {
        let (status, _, text) = bench.request("POST", "/v1/cases", Some(&request)).await;
        assert!(status == expected && text.contains(message), "{request}: {text}");
    }
    // Opening a case must not disclose another agent's customer.
    let foreign = json!({"kind": "repair", "customer": "C1"});
    let response = bench.status(&agent, "POST", "/v1/cases", &foreign).await;
    assert_eq!(response, (403, "SW0650".to_owned()));
    assert_eq!(bench.get("/v1/cases?state=all").await["cases"], json!([]));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn opening_a_case_runs_its_actions_unless_skipped() {
    let bench = bench().await;
    let kind = "[[case]]\nname = 'repair'\nactions = [{name = 'park', on = 'opened', state = 'waiting'}]\n";
    let site = upload(&format!("{SITE}{kind}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    for (skip, state) in [(None, "waiting"), (Some(true), "open")] {
        let request = json!({"kind": "repair", "skip_actions": skip});
        let (_, case, text) = bench.request("POST", "/v1/cases", Some(&request)).await;
        assert_eq!(case["state"], state, "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn external_id_allows_importing_overdue_case_once() {
    let bench = bench().await;
    bench.request("POST", "/v1/site", Some(&upload(SITE, &[], false))).await;
    for (id, expected) in [("T-1", 200), ("T-1", 409), ("T-10", 200), ("", 409)] {
        let request = json!({"kind": "repair", "external_id": id, "due": "2020-01-01"});
        let (status, _, text) = bench.request("POST", "/v1/cases", Some(&request)).await;
        assert_eq!(status, expected, "{text}");
    }
    let page = bench.get("/v1/cases?overdue=true&external_id=T-1").await;
    assert_eq!(page["cases"][0]["external_id"], "T-1");
    assert_eq!(page["cases"][1], Value::Null);
    let closed = json!({"kind": "repair", "external_id": "T-2", "state": "Closed", "opened": "2020-01-01T08:00:00Z"});
    let (_, case, text) = bench.request("POST", "/v1/cases", Some(&closed)).await;
    assert_eq!(case["closed_at"], "2020-01-01T08:00:00.000Z", "{text}");
}
