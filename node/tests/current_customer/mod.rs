//! Tests of the agent desktop's API for the customer on the current call: purchases in the screen pop, missing key
//! fields, leads and case drafts.

use serde_json::{Value, json};

use super::access::STATIC_AGENT;
use super::privacy::call_to;
use super::{Bench, SITE, bench, text_at, upload};

const FIELDS: &str = r#"[[field]]
name = "region"
form = "choice"
choices = ["north", "south"]
key = true
confirm_days = 365
[[field]]
name = "remark"
[[outcome]]
name = "order"
"#;

const TRUNK: &str = r#"[[trunk]]
name = "out"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
auth = "ip"
"#;

/// Connects agent c1 to Ann, who has bought a washing machine.
async fn connected_call() -> (Bench, String) {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{STATIC_AGENT}{FIELDS}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    for (path, body) in [
        ("/v1/customers/C1", json!({"name": "Ann"})),
        ("/v1/records/product/WM-7", json!({"fields": {"model": "Washing machine 7", "warranty_months": "24"}})),
        ("/v1/records/purchase/P1", json!({"customer": "C1", "fields": {"product": "WM-7", "date": "2026-01-22"}})),
    ] {
        let (status, _, text) = bench.request("PUT", path, Some(&body)).await;
        assert_eq!(status, 200, "{path}: {text}");
    }
    let call = bench.call().await;
    let link = json!({"id": "x", "type": "call_customer", "call": call.to_string(),
        "customer": "C1"});
    let (status, _, text) = bench.request("POST", "/v1/commands", Some(&link)).await;
    assert_eq!(status, 200, "{text}");
    bench.agent_answers(call).await;
    (bench, call.to_string())
}

/// Sends a command and returns the HTTP status.
async fn send_command(bench: &Bench, token: &str, mut command: Value) -> u16 {
    command["id"] = json!("x");
    bench.status(token, "POST", "/v1/commands", &command).await.0
}

async fn desk(bench: &Bench, token: &str) -> Value {
    let (status, desk, text) = bench.request_as(Some(token), "GET", "/v1/desk", None).await;
    assert_eq!(status, 200, "{text}");
    desk
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_can_set_only_key_customer_fields() {
    let (bench, call) = connected_call().await;
    let agent = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let other_agent = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let view = desk(&bench, &agent).await;
    for (pointer, expected) in [
        ("/card/records/0/title", "Purchase"),
        ("/card/records/0/day", "2026-01-22"),
        ("/card/records/0/fields/0/value", "Washing machine 7"),
        ("/card/records/0/fields/0/link", "WM-7"),
        ("/card/records/0/fields/2/value", "2028-01-22"),
        ("/card/standing/missing/0/choices/1", "south"),
    ] {
        assert_eq!(text_at(&view, pointer), expected, "{pointer}: {view}");
    }
    let set_field =
        |field: &str, value: &str| json!({"type": "key_field", "call": call, "field": field, "value": value});
    for (token, command, expected) in [
        (&other_agent, set_field("region", "north"), 403),
        (&agent, set_field("remark", "rich"), 400),
        (&agent, set_field("region", "no"), 400),
        (&agent, set_field("region", "North"), 200),
    ] {
        assert_eq!(send_command(&bench, token, command.clone()).await, expected, "{command}");
    }
    let ann = bench.get("/v1/customers/C1").await;
    assert_eq!(text_at(&ann, "/fields/region"), "north", "{ann}");
    let history = bench.get("/v1/customers/C1/history").await;
    let change = json!([{"name": "region", "before": null, "since": "north"}]);
    assert_eq!(history[0]["changes"], change, "{history}");
    let view = desk(&bench, &agent).await;
    let segmentation = &view["card"]["standing"];
    let pending = (&segmentation["missing"], &segmentation["unconfirmed"]);
    assert_eq!(pending, (&json!([]), &json!([])), "the agent has confirmed the field: {view}");

    // An API client overwrites the value, so it needs confirming again.
    let update = json!({"name": "Ann", "fields": {"region": "south"}});
    let (status, _, text) = bench.request("PUT", "/v1/customers/C1", Some(&update)).await;
    assert_eq!(status, 200, "{text}");
    let view = desk(&bench, &agent).await;
    let value = text_at(&view, "/card/standing/unconfirmed/0/value");
    assert_eq!(value, "south", "{view}");
    let is_complete = async || {
        let view = desk(&bench, &agent).await;
        view["card"]["standing"]["effective"].clone()
    };
    let confirm = json!({"type": "confirm", "call": call, "field": "region"});
    assert_eq!(send_command(&bench, &agent, confirm).await, 200);
    assert_eq!(is_complete().await, json!(true));

    // Submitting the same value also confirms it.
    let update = json!({"name": "Ann", "fields": {"region": "north"}});
    let (status, _, text) = bench.request("PUT", "/v1/customers/C1", Some(&update)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(is_complete().await, json!(false));
    assert_eq!(send_command(&bench, &agent, set_field("region", "north")).await, 200);
    assert_eq!(is_complete().await, json!(true));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_captures_lead_field_by_field() {
    let (bench, call) = connected_call().await;
    let agent = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let other_agent = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let view = desk(&bench, &agent).await;
    assert_eq!(text_at(&view, "/call/lead/interests/2"), "hot", "{view}");
    let search = format!("/v1/desk/products?call={call}&q=7%20washing");
    let found = bench.request_as(Some(&agent), "GET", &search, None).await;
    let product = json!([{"id": "WM-7", "name": "Washing machine 7"}]);
    assert_eq!(found.1, product, "{}", found.2);
    let forbidden = bench.request_as(Some(&other_agent), "GET", &search, None).await;
    assert_eq!(forbidden.0, 403, "{}", forbidden.2);
    for (token, field, value, expected) in [
        (&other_agent, "interest", "hot", 403),
        (&agent, "interest", "boiling", 400),
        (&agent, "interest", "Hot", 200),
        (&agent, "product", "WM-7", 200),
        (&agent, "note", "wants one in May", 200),
        (&agent, "next", "soon", 400),
        (&agent, "next", "3", 200),
    ] {
        let mut lead = json!({"type": "lead", "call": call});
        lead[field] = json!(value);
        assert_eq!(send_command(&bench, token, lead).await, expected, "{field} {value}");
    }
    let view = desk(&bench, &agent).await;
    for (pointer, expected) in [
        ("/call/lead/interest", "hot"),
        ("/call/lead/product/name", "Washing machine 7"),
        ("/call/lead/note", "wants one in May"),
        ("/call/lead/owner", "c1"),
    ] {
        assert_eq!(text_at(&view, pointer), expected, "{pointer}: {view}");
    }
    let leads = bench.get("/v1/records/lead?customer=C1").await;
    assert_eq!(text_at(&leads, "/0/fields/source"), "call", "{leads}");
    let ann = bench.get("/v1/customers/C1").await;
    let mut records = ann["records"].as_array().expect("a list").iter();
    assert!(records.any(|record| record["kind"] == "lead"), "{ann}");

    let clear = json!({"type": "lead", "call": call, "interest": "", "product": "", "note": "",
        "next": ""});
    assert_eq!(send_command(&bench, &agent, clear).await, 200);
    let leads = bench.get("/v1/records/lead?customer=C1").await;
    assert_eq!(leads, json!([]), "clearing all fields deletes the lead");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn unknown_callers_lead_is_listed_as_due_today() {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{STATIC_AGENT}{FIELDS}{TRUNK}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let agent = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let call = call_to(&bench, "4008").await;
    bench.agent_answers(call).await;
    let view = desk(&bench, &agent).await;
    assert_eq!(text_at(&view, "/call/lead/interests/2"), "hot", "{view}");
    let lead = json!({"type": "lead", "call": call.to_string(), "interest": "hot", "next": "0"});
    assert_eq!(send_command(&bench, &agent, lead).await, 200);
    let view = desk(&bench, &agent).await;
    assert_eq!(text_at(&view, "/leads/0/interest"), "hot", "{view}");
    // The customer has a number, and no name yet.
    let missing = text_at(&view, "/card/standing/missing/0/name");
    assert_eq!(missing, "name", "{view}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_creates_customer_for_unknown_caller() {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{STATIC_AGENT}{FIELDS}{TRUNK}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let agent = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let call = call_to(&bench, "4008").await;
    bench.agent_answers(call).await;
    let view = desk(&bench, &agent).await;
    let missing = text_at(&view, "/card/standing/missing/0/name");
    assert_eq!(missing, "name", "{view}");
    assert_eq!(view["card"]["customer"], Value::Null);
    // The name is autosaved as it is typed.
    for (field, value, expected) in [
        ("region", "north", 400),
        ("name", "An", 200),
        ("name", "Ann", 200),
        ("region", "north", 200),
        ("remark", "rich", 400),
    ] {
        let set_field = json!({"type": "key_field", "call": call.to_string(), "field": field,
            "value": value});
        assert_eq!(send_command(&bench, &agent, set_field).await, expected, "{field} {value}");
    }
    let view = desk(&bench, &agent).await;
    for (pointer, expected) in [
        ("/card/customer/name", "Ann"),
        ("/card/customer/numbers/0", "+8613800138000"),
        ("/card/customer/fields/region", "north"),
    ] {
        assert_eq!(text_at(&view, pointer), expected, "{pointer}: {view}");
    }
    let all = bench.get("/v1/customers").await;
    assert_eq!(all.as_array().map(Vec::len), Some(1), "{all}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn case_draft_is_saved_and_committed_at_wrap_up() {
    let (bench, call) = connected_call().await;
    let agent = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let case = json!({"kind": "complaint", "subject": "It leaks", "fields": {"product": "WM-7"}});
    let draft = json!({"type": "end_talk", "draft": true, "call": call, "case": case});
    assert_eq!(send_command(&bench, &agent, draft.clone()).await, 200);
    let view = desk(&bench, &agent).await;
    assert_eq!(text_at(&view, "/draft/call"), call);
    assert_eq!(text_at(&view, "/draft/case/fields/product"), "WM-7");
    let cases = bench.get("/v1/cases").await;
    assert_eq!(cases["cases"], json!([]), "a draft creates no case");
    let mut invalid = draft;
    invalid["outcome"] = json!("order");
    assert_eq!(send_command(&bench, &agent, invalid).await, 400);

    // The desktop submits the draft that it received.
    let end = json!({"type": "end_talk", "call": call, "outcome": "order", "done": false,
        "case": view["draft"]["case"]});
    assert_eq!(send_command(&bench, &agent, end).await, 200);
    let view = desk(&bench, &agent).await;
    assert_eq!(view["draft"], Value::Null, "{view}");
    assert_eq!(text_at(&view, "/call/cases/0/subject"), "It leaks");

    // Agent c1 has a static contact and no extension to call from.
    let id = text_at(&view, "/call/cases/0/id");
    let callback = json!({"type": "case_call", "case": id});
    assert_eq!(send_command(&bench, &agent, callback.clone()).await, 409);
    assert_eq!(send_command(&bench, &bench.token, callback).await, 400);
    bench.context.stop.cancel();
}
