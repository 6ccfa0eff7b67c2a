//! Tests of the CRM record API: value normalisation, history, imports and visibility.

use serde_json::{Value, json};

use super::access::STATIC_AGENT;
use super::{Bench, SITE, bench, text_at, upload};

const NUMBER: &str = "+8613800138000";

/// A bench with one customer.
async fn bench_with_customer() -> Bench {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{STATIC_AGENT}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    let ann = json!({"name": "Ann", "numbers": [NUMBER]});
    let put = bench.request("PUT", "/v1/customers/C1", Some(&ann)).await;
    assert_eq!(put.0, 200, "{}", put.2);
    bench
}

#[tokio::test(flavor = "multi_thread")]
async fn record_values_are_normalised_and_versioned() {
    let bench = bench_with_customer().await;
    let path = "/v1/records/purchase/P1";
    let request = json!({"customer": "+86 138 0013 8000",
        "fields": {"product": "WM-7", "price": "¥1,299.90", "date": "2026/1/2"}});
    let (status, created, text) = bench.request("PUT", path, Some(&request)).await;
    assert_eq!(status, 200, "{text}");
    for (pointer, expected) in [("/customer", "C1"), ("/fields/price", "1299.9"), ("/fields/date", "2026-01-02")] {
        assert_eq!(text_at(&created, pointer), expected, "{text}");
    }
    for (path, body, expected, message) in [
        (path, json!({"fields": {"colour": "red"}}), 400, "colour"),
        (path, json!({"fields": {"price": "cheap"}}), 400, "Price"),
        (path, json!({"customer": "C9"}), 400, "unknown customer C9"),
        (path, json!({"version": 7}), 409, "version 1"),
        ("/v1/records/purchas/P1", json!({}), 404, "purchas"),
    ] {
        let (status, _, text) = bench.request("PUT", path, Some(&body)).await;
        assert!(status == expected && text.contains(message), "{body}: {text}");
    }
    let cheaper = json!({"fields": {"price": "999", "date": null}});
    let (status, _, text) = bench.request("PATCH", path, Some(&cheaper)).await;
    assert_eq!(status, 200, "{text}");
    let listed = bench.get("/v1/records/purchase?customer=C1").await;
    let fields = json!({"product": "WM-7", "price": "999"});
    assert_eq!(listed[0]["fields"], fields, "{listed}");

    let history = format!("{path}/history");
    let all = bench.get(&history).await;
    assert_eq!(all.as_array().map(Vec::len), Some(2), "{all}");
    let price = json!({"name": "price", "before": "1299.9", "since": "999"});
    assert_eq!(all[0]["changes"][1], price, "{all}");
    let since = text_at(&all, "/0/from_at");
    let version_at = bench.get(&format!("{history}?at={since}")).await;
    assert_eq!(version_at, json!([all[0].clone()]));
    let early = format!("{history}?at=2001-01-01");
    let (status, _, text) = bench.request("GET", &early, None).await;
    assert!(status == 404 && text.contains("did not exist at that time"), "{text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn import_is_incomplete_until_its_last_batch() {
    let bench = bench_with_customer().await;
    for (offset, state) in [(0, "incomplete"), (1, "imported")] {
        let rows = json!([{"line": offset + 2, "id": format!("P{offset}"), "customer": "C1"}]);
        let batch = json!({"import": "i1", "offset": offset, "last": offset == 1, "rows": rows});
        let (status, _, text) = bench.request("POST", "/v1/records/purchase/import", Some(&batch)).await;
        assert_eq!(status, 200, "{text}");
        assert_eq!(bench.get("/v1/import-runs/i1").await["state"], state);
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn import_reports_unknown_customers_by_line() {
    let bench = bench_with_customer().await;
    let rows = json!({"import": "i1", "offset": 0, "last": true, "rows": [
        {"line": 2, "id": "P1", "customer": "C1", "fields": {"price": "5"}},
        {"line": 3, "id": "P2", "customer": "C9"},
        {"line": 4, "id": "P3"}]});
    let path = "/v1/records/purchase/import";
    let (status, imported, text) = bench.request("POST", path, Some(&rows)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!((&imported["created"], &imported["rejected"]), (&json!(2), &json!(1)));
    assert_eq!(imported["doubts"][0]["line"], json!(4), "a row without a customer gets a warning");
    let rejects = bench.get("/v1/imports/i1/rejects").await;
    assert_eq!(rejects[0]["line"], json!(3), "{rejects}");
    assert!(rejects.to_string().contains("C9"), "{rejects}");

    // An import without a name column updates existing customers, but cannot create new ones.
    let row = |line: u64, id: &str| json!({"line": line, "id": id, "name": "", "fields": {"city": "Ulm"}});
    let cities = json!({"import": "i2", "offset": 0, "last": true, "columns": ["id", "city"],
        "rows": [row(2, "C1"), row(3, "C8")]});
    let path = "/v1/customers/import";
    let (_, imported, text) = bench.request("POST", path, Some(&cities)).await;
    let counts = ["created", "updated", "rejected"].map(|name| imported[name].as_u64());
    assert_eq!(counts, [Some(0), Some(1), Some(1)], "{text}");
    let customer = bench.get("/v1/customers/C1").await;
    let texts = ["/name", "/fields/city"].map(|pointer| text_at(&customer, pointer));
    assert_eq!(texts, ["Ann", "Ulm"]);

    // For duplicate ids the last row wins, even if it equals the stored value.
    let row = |line: u64, city: &str| json!({"line": line, "id": "C1", "name": "", "fields": {"city": city}});
    let twice = json!({"import": "i3", "offset": 0, "last": true, "columns": ["id", "city"],
        "rows": [row(2, "Bonn"), row(3, "Ulm")]});
    let (status, _, text) = bench.request("POST", path, Some(&twice)).await;
    assert_eq!(status, 200, "{text}");
    let customer = bench.get("/v1/customers/C1").await;
    assert_eq!(text_at(&customer, "/fields/city"), "Ulm", "{customer}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn past_contacts_are_imported_once() {
    let bench = bench_with_customer().await;
    let send = async |import: &str, date: &str| {
        let row = |line: u64, customer: &str, fields: Value| json!({"line": line, "id": line.to_string(), "customer": customer, "fields": fields});
        let file = json!({"import": import, "offset": 0, "last": true, "rows": [
            row(2, NUMBER, json!({"date": date, "seconds": "90", "note": "It leaks"})),
            row(3, "C1", json!({"date": "2020-01-02T09:00:00Z", "direction": "Out"})),
            row(4, "C1", json!({"date": "2020-01-02", "direction": "up"})),
            row(5, "C1", json!({"date": "2999-01-02"})),
            row(6, "C9", json!({"date": "2020-01-02"})),
        ]});
        let path = "/v1/records/contact/import";
        let (status, imported, text) = bench.request("POST", path, Some(&file)).await;
        assert_eq!(status, 200, "{text}");
        ["created", "updated", "unchanged", "rejected"].map(|name| imported[name].as_u64())
    };
    let (late, early) = ("2021-03-04T09:00:00.000Z", "2019-03-04T09:00:00.000Z");
    assert_eq!(send("i1", late).await, [2, 0, 0, 3].map(Some));
    let rejects = bench.get("/v1/imports/i1/rejects").await;
    assert_eq!(rejects[0]["line"], json!(4));
    let reason = "direction: \"up\" is not one of in, out";
    assert_eq!(text_at(&rejects, "/0/reason"), reason);
    assert_eq!(send("i2", late).await, [0, 0, 2, 3].map(Some));
    let profile = bench.get("/v1/customers/C1").await;
    assert_eq!(text_at(&profile, "/last_contact_at"), late);
    assert_eq!(text_at(&profile, "/interactions/0/note"), "It leaks");

    assert_eq!(send("i3", early).await, [0, 1, 1, 3].map(Some));
    let profile = bench.get("/v1/customers/C1").await;
    assert_eq!(profile["interactions"].as_array().map(Vec::len), Some(2));
    assert_eq!(text_at(&profile, "/interactions/1/at"), early);
    assert_eq!(profile["last_contact_at"], profile["interactions"][0]["at"]);

    let first = bench.get("/v1/records/contact?limit=1").await;
    let rest = format!("/v1/records/contact?after={}", text_at(&first, "/0/id"));
    let rest = bench.get(&rest).await;
    assert_eq!(rest.as_array().map(Vec::len), Some(1));
    assert_eq!(text_at(&rest, "/0/fields/note"), "It leaks");
    let to_row = |line: u64, record: &Value| json!({"line": line, "id": record["id"], "customer": record["customer"], "fields": record["fields"]});
    let rows = [to_row(2, &first[0]), to_row(3, &rest[0])];
    let file = json!({"import": "i4", "offset": 0, "last": true, "rows": rows});
    let path = "/v1/records/contact/import";
    let (_, imported, text) = bench.request("POST", path, Some(&file)).await;
    assert_eq!(imported["unchanged"], json!(2), "listed records must round-trip: {text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agents_see_only_current_customer_and_unlinked_records() {
    let bench = bench_with_customer().await;
    for (path, request) in [
        ("/v1/records/purchase/P1", json!({"customer": "C1"})),
        ("/v1/records/product/WM-7", json!({"fields": {"model": "7"}})),
    ] {
        let (status, _, text) = bench.request("PUT", path, Some(&request)).await;
        assert_eq!(status, 200, "{text}");
    }
    let token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let customer_paths = ["/v1/records/purchase/P1", "/v1/records/purchase?customer=C1"];
    let assert_status = async |path: &str, expected: u16| {
        let (status, _) = bench.status(&token, "GET", path, &Value::Null).await;
        assert_eq!(status, expected, "{path}");
    };
    for path in customer_paths {
        assert_status(path, 403).await;
    }
    assert_status("/v1/records/product/WM-7", 200).await;
    assert_status("/v1/records/product", 400).await;
    let call = bench.call().await;
    let link = json!({"id": "x", "type": "call_customer", "call": call.to_string(),
        "customer": "C1"});
    let (status, _, text) = bench.request("POST", "/v1/commands", Some(&link)).await;
    assert_eq!(status, 200, "{text}");
    bench.agent_answers(call).await;
    for path in customer_paths {
        assert_status(path, 200).await;
    }
    bench.context.stop.cancel();
}
