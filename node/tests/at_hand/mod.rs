//! Agent desktop operations on the current customer, through the API: purchases in the screen pop, missing key fields,
//! leads and case drafts.

use serde_json::{Value, json};

use super::access::AT_WORK;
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
async fn talking() -> (Bench, String) {
    let bench = bench().await;
    let applied = upload(&format!("{SITE}{AT_WORK}{FIELDS}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
    assert_eq!(status, 200, "{text}");
    for (path, body) in [
        ("/v1/customers/C1", json!({"name": "Ann"})),
        ("/v1/records/product/WM-7", json!({"fields": {"model": "Washing machine 7", "warranty_months": "24"}})),
        ("/v1/records/purchase/P1", json!({"customer": "C1", "fields": {"product": "WM-7", "date": "2026-01-22"}})),
    ] {
        let (status, _, text) = bench.ask("PUT", path, Some(&body)).await;
        assert_eq!(status, 200, "{path}: {text}");
    }
    let call = bench.call().await;
    let with = json!({"id": "x", "type": "call_customer", "call": call.to_string(),
        "customer": "C1"});
    let (status, _, text) = bench.ask("POST", "/v1/commands", Some(&with)).await;
    assert_eq!(status, 200, "{text}");
    bench.agent_answers(call).await;
    (bench, call.to_string())
}

/// Sends a command and returns the HTTP status.
async fn give(bench: &Bench, token: &str, mut command: Value) -> u16 {
    command["id"] = json!("x");
    bench.status(token, "POST", "/v1/commands", &command).await.0
}

async fn desk(bench: &Bench, token: &str) -> Value {
    let (status, desk, text) = bench.ask_as(Some(token), "GET", "/v1/desk", None).await;
    assert_eq!(status, 200, "{text}");
    desk
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_fills_in_a_key_field_and_no_other() {
    let (bench, call) = talking().await;
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let other = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let shown = desk(&bench, &own).await;
    for (place, wanted) in [
        ("/card/records/0/title", "Purchase"),
        ("/card/records/0/day", "2026-01-22"),
        ("/card/records/0/fields/0/value", "Washing machine 7"),
        ("/card/records/0/fields/0/link", "WM-7"),
        ("/card/records/0/fields/2/value", "2028-01-22"),
        ("/card/standing/missing/0/choices/1", "south"),
    ] {
        assert_eq!(text_at(&shown, place), wanted, "{place}: {shown}");
    }
    let answer = |field: &str, value: &str| json!({"type": "key_field", "call": call, "field": field, "value": value});
    for (token, command, wanted) in [
        (&other, answer("region", "north"), 403),
        (&own, answer("remark", "rich"), 400),
        (&own, answer("region", "no"), 400),
        (&own, answer("region", "North"), 200),
    ] {
        assert_eq!(give(&bench, token, command.clone()).await, wanted, "{command}");
    }
    let ann = bench.get("/v1/customers/C1").await;
    assert_eq!(text_at(&ann, "/fields/region"), "north", "{ann}");
    let history = bench.get("/v1/customers/C1/history").await;
    let change = json!([{"name": "region", "before": null, "since": "north"}]);
    assert_eq!(history[0]["changes"], change, "{history}");
    let shown = desk(&bench, &own).await;
    let standing = &shown["card"]["standing"];
    let open = (&standing["missing"], &standing["unconfirmed"]);
    assert_eq!(open, (&json!([]), &json!([])), "the agent has confirmed the field: {shown}");

    // An API client overwrites the value, so it needs confirming again.
    let written = json!({"name": "Ann", "fields": {"region": "south"}});
    let (status, _, text) = bench.ask("PUT", "/v1/customers/C1", Some(&written)).await;
    assert_eq!(status, 200, "{text}");
    let shown = desk(&bench, &own).await;
    let value = text_at(&shown, "/card/standing/unconfirmed/0/value");
    assert_eq!(value, "south", "{shown}");
    let effective = async || {
        let shown = desk(&bench, &own).await;
        shown["card"]["standing"]["effective"].clone()
    };
    let confirm = json!({"type": "confirm", "call": call, "field": "region"});
    assert_eq!(give(&bench, &own, confirm).await, 200);
    assert_eq!(effective().await, json!(true));

    // Submitting the same value also confirms it.
    let written = json!({"name": "Ann", "fields": {"region": "north"}});
    let (status, _, text) = bench.ask("PUT", "/v1/customers/C1", Some(&written)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(effective().await, json!(false));
    assert_eq!(give(&bench, &own, answer("region", "north")).await, 200);
    assert_eq!(effective().await, json!(true));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_writes_a_lead_down_piece_by_piece() {
    let (bench, call) = talking().await;
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let other = bench.token(json!({"role": "agent", "agent": "a1"})).await;
    let shown = desk(&bench, &own).await;
    assert_eq!(text_at(&shown, "/call/lead/interests/2"), "hot", "{shown}");
    let search = format!("/v1/desk/products?call={call}&q=7%20washing");
    let found = bench.ask_as(Some(&own), "GET", &search, None).await;
    let product = json!([{"id": "WM-7", "name": "Washing machine 7"}]);
    assert_eq!(found.1, product, "{}", found.2);
    let refused = bench.ask_as(Some(&other), "GET", &search, None).await;
    assert_eq!(refused.0, 403, "{}", refused.2);
    for (token, field, value, wanted) in [
        (&other, "interest", "hot", 403),
        (&own, "interest", "boiling", 400),
        (&own, "interest", "Hot", 200),
        (&own, "product", "WM-7", 200),
        (&own, "note", "wants one in May", 200),
        (&own, "next", "soon", 400),
        (&own, "next", "3", 200),
    ] {
        let mut lead = json!({"type": "lead", "call": call});
        lead[field] = json!(value);
        assert_eq!(give(&bench, token, lead).await, wanted, "{field} {value}");
    }
    let shown = desk(&bench, &own).await;
    for (place, wanted) in [
        ("/call/lead/interest", "hot"),
        ("/call/lead/product/name", "Washing machine 7"),
        ("/call/lead/note", "wants one in May"),
        ("/call/lead/owner", "c1"),
    ] {
        assert_eq!(text_at(&shown, place), wanted, "{place}: {shown}");
    }
    let leads = bench.get("/v1/records/lead?customer=C1").await;
    assert_eq!(text_at(&leads, "/0/fields/source"), "call", "{leads}");
    let ann = bench.get("/v1/customers/C1").await;
    let mut records = ann["records"].as_array().expect("a list").iter();
    assert!(records.any(|one| one["kind"] == "lead"), "{ann}");

    let nothing = json!({"type": "lead", "call": call, "interest": "", "product": "", "note": "",
        "next": ""});
    assert_eq!(give(&bench, &own, nothing).await, 200);
    let leads = bench.get("/v1/records/lead?customer=C1").await;
    assert_eq!(leads, json!([]), "clearing all fields deletes the lead");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn lead_of_an_unknown_caller_is_on_the_list_of_today() {
    let bench = bench().await;
    let applied = upload(&format!("{SITE}{AT_WORK}{FIELDS}{TRUNK}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
    assert_eq!(status, 200, "{text}");
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let call = call_to(&bench, "4008").await;
    bench.agent_answers(call).await;
    let shown = desk(&bench, &own).await;
    assert_eq!(text_at(&shown, "/call/lead/interests/2"), "hot", "{shown}");
    let lead = json!({"type": "lead", "call": call.to_string(), "interest": "hot", "next": "0"});
    assert_eq!(give(&bench, &own, lead).await, 200);
    let shown = desk(&bench, &own).await;
    assert_eq!(text_at(&shown, "/leads/0/interest"), "hot", "{shown}");
    // The customer has a number, and no name yet.
    let asked = text_at(&shown, "/card/standing/missing/0/name");
    assert_eq!(asked, "name", "{shown}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_writes_down_who_an_unknown_caller_is() {
    let bench = bench().await;
    let applied = upload(&format!("{SITE}{AT_WORK}{FIELDS}{TRUNK}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
    assert_eq!(status, 200, "{text}");
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let call = call_to(&bench, "4008").await;
    bench.agent_answers(call).await;
    let shown = desk(&bench, &own).await;
    let asked = text_at(&shown, "/card/standing/missing/0/name");
    assert_eq!(asked, "name", "{shown}");
    assert_eq!(shown["card"]["customer"], Value::Null);
    // The name is autosaved as it is typed.
    for (field, value, wanted) in [
        ("region", "north", 400),
        ("name", "An", 200),
        ("name", "Ann", 200),
        ("region", "north", 200),
        ("remark", "rich", 400),
    ] {
        let answer = json!({"type": "key_field", "call": call.to_string(), "field": field,
            "value": value});
        assert_eq!(give(&bench, &own, answer).await, wanted, "{field} {value}");
    }
    let shown = desk(&bench, &own).await;
    for (place, wanted) in [
        ("/card/customer/name", "Ann"),
        ("/card/customer/numbers/0", "+8613800138000"),
        ("/card/customer/fields/region", "north"),
    ] {
        assert_eq!(text_at(&shown, place), wanted, "{place}: {shown}");
    }
    let all = bench.get("/v1/customers").await;
    assert_eq!(all.as_array().map(Vec::len), Some(1), "{all}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn case_is_kept_as_typed_and_written_with_the_end() {
    let (bench, call) = talking().await;
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let case = json!({"kind": "complaint", "subject": "It leaks", "fields": {"product": "WM-7"}});
    let draft = json!({"type": "end_talk", "draft": true, "call": call, "case": case});
    assert_eq!(give(&bench, &own, draft.clone()).await, 200);
    let shown = desk(&bench, &own).await;
    assert_eq!(text_at(&shown, "/draft/call"), call);
    assert_eq!(text_at(&shown, "/draft/case/fields/product"), "WM-7");
    let none = bench.get("/v1/cases").await;
    assert_eq!(none["cases"], json!([]), "a draft creates no case");
    let mut wrong = draft;
    wrong["outcome"] = json!("order");
    assert_eq!(give(&bench, &own, wrong).await, 400);

    // The desktop submits the draft that it received.
    let end = json!({"type": "end_talk", "call": call, "outcome": "order", "done": false,
        "case": shown["draft"]["case"]});
    assert_eq!(give(&bench, &own, end).await, 200);
    let shown = desk(&bench, &own).await;
    assert_eq!(shown["draft"], Value::Null, "{shown}");
    assert_eq!(text_at(&shown, "/call/cases/0/subject"), "It leaks");

    // Agent c1 has a static contact and no extension to call from.
    let id = text_at(&shown, "/call/cases/0/id");
    let back = json!({"type": "case_call", "case": id});
    assert_eq!(give(&bench, &own, back.clone()).await, 409);
    assert_eq!(give(&bench, &bench.token, back).await, 400);
    bench.context.stop.cancel();
}
