//! CRM records through the API: value normalisation, history, imports and visibility.

use serde_json::{Value, json};

use super::access::AT_WORK;
use super::{Bench, SITE, bench, text_at, upload};

const NUMBER: &str = "+8613800138000";

/// A bench with one customer.
async fn exchange() -> Bench {
    let bench = bench().await;
    let applied = upload(&format!("{SITE}{AT_WORK}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
    assert_eq!(status, 200, "{text}");
    let ann = json!({"name": "Ann", "numbers": [NUMBER]});
    let put = bench.ask("PUT", "/v1/customers/C1", Some(&ann)).await;
    assert_eq!(put.0, 200, "{}", put.2);
    bench
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_is_kept_in_one_form_with_its_history() {
    let bench = exchange().await;
    let path = "/v1/records/purchase/P1";
    let wish = json!({"customer": "+86 138 0013 8000",
        "fields": {"product": "WM-7", "price": "¥1,299.90", "date": "2026/1/2"}});
    let (status, made, text) = bench.ask("PUT", path, Some(&wish)).await;
    assert_eq!(status, 200, "{text}");
    for (place, wanted) in [("/customer", "C1"), ("/fields/price", "1299.9"), ("/fields/date", "2026-01-02")] {
        assert_eq!(text_at(&made, place), wanted, "{text}");
    }
    for (path, body, wanted, told) in [
        (path, json!({"fields": {"colour": "red"}}), 400, "colour"),
        (path, json!({"fields": {"price": "cheap"}}), 400, "Price"),
        (path, json!({"customer": "C9"}), 400, "unknown customer C9"),
        (path, json!({"version": 7}), 409, "version 1"),
        ("/v1/records/purchas/P1", json!({}), 404, "purchas"),
    ] {
        let (status, _, text) = bench.ask("PUT", path, Some(&body)).await;
        assert!(status == wanted && text.contains(told), "{body}: {text}");
    }
    let cheaper = json!({"fields": {"price": "999", "date": null}});
    let (status, _, text) = bench.ask("PATCH", path, Some(&cheaper)).await;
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
    let then = bench.get(&format!("{history}?at={since}")).await;
    assert_eq!(then, json!([all[0].clone()]));
    let early = format!("{history}?at=2001-01-01");
    let (status, _, text) = bench.ask("GET", &early, None).await;
    assert!(status == 404 && text.contains("did not exist at that time"), "{text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_without_their_customer_are_told_by_line() {
    let bench = exchange().await;
    let rows = json!({"import": "i1", "offset": 0, "last": true, "rows": [
        {"line": 2, "id": "P1", "customer": "C1", "fields": {"price": "5"}},
        {"line": 3, "id": "P2", "customer": "C9"},
        {"line": 4, "id": "P3"}]});
    let path = "/v1/records/purchase/import";
    let (status, taken, text) = bench.ask("POST", path, Some(&rows)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!((&taken["created"], &taken["rejected"]), (&json!(2), &json!(1)));
    assert_eq!(taken["doubts"][0]["line"], json!(4), "a row without a customer gets a warning");
    let rejects = bench.get("/v1/imports/i1/rejects").await;
    assert_eq!(rejects[0]["line"], json!(3), "{rejects}");
    assert!(rejects.to_string().contains("C9"), "{rejects}");

    // A file without names updates existing customers, but creates none.
    let row = |line: u64, id: &str| json!({"line": line, "id": id, "name": "", "fields": {"city": "Ulm"}});
    let cities = json!({"import": "i2", "offset": 0, "last": true, "columns": ["id", "city"],
        "rows": [row(2, "C1"), row(3, "C8")]});
    let path = "/v1/customers/import";
    let (_, taken, text) = bench.ask("POST", path, Some(&cities)).await;
    let counts = ["created", "updated", "rejected"].map(|name| taken[name].as_u64());
    assert_eq!(counts, [Some(0), Some(1), Some(1)], "{text}");
    let known = bench.get("/v1/customers/C1").await;
    let texts = ["/name", "/fields/city"].map(|place| text_at(&known, place));
    assert_eq!(texts, ["Ann", "Ulm"]);

    // For duplicate ids the last row wins, even if it equals the stored value.
    let row = |line: u64, city: &str| json!({"line": line, "id": "C1", "name": "", "fields": {"city": city}});
    let twice = json!({"import": "i3", "offset": 0, "last": true, "columns": ["id", "city"],
        "rows": [row(2, "Bonn"), row(3, "Ulm")]});
    let (status, _, text) = bench.ask("POST", path, Some(&twice)).await;
    assert_eq!(status, 200, "{text}");
    let known = bench.get("/v1/customers/C1").await;
    assert_eq!(text_at(&known, "/fields/city"), "Ulm", "{known}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn past_contacts_are_imported_once() {
    let bench = exchange().await;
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
        let (status, taken, text) = bench.ask("POST", path, Some(&file)).await;
        assert_eq!(status, 200, "{text}");
        ["created", "updated", "unchanged", "rejected"].map(|name| taken[name].as_u64())
    };
    let (late, early) = ("2021-03-04T09:00:00.000Z", "2019-03-04T09:00:00.000Z");
    assert_eq!(send("i1", late).await, [2, 0, 0, 3].map(Some));
    let rejects = bench.get("/v1/imports/i1/rejects").await;
    assert_eq!(rejects[0]["line"], json!(4));
    let why = "direction: \"up\" is not one of in, out";
    assert_eq!(text_at(&rejects, "/0/reason"), why);
    assert_eq!(send("i2", late).await, [0, 0, 2, 3].map(Some));
    let card = bench.get("/v1/customers/C1").await;
    assert_eq!(text_at(&card, "/last_contact_at"), late);
    assert_eq!(text_at(&card, "/interactions/0/note"), "It leaks");

    assert_eq!(send("i3", early).await, [0, 1, 1, 3].map(Some));
    let card = bench.get("/v1/customers/C1").await;
    assert_eq!(card["interactions"].as_array().map(Vec::len), Some(2));
    assert_eq!(text_at(&card, "/interactions/1/at"), early);
    assert_eq!(card["last_contact_at"], card["interactions"][0]["at"]);

    let first = bench.get("/v1/records/contact?limit=1").await;
    let rest = format!("/v1/records/contact?after={}", text_at(&first, "/0/id"));
    let rest = bench.get(&rest).await;
    assert_eq!(rest.as_array().map(Vec::len), Some(1));
    assert_eq!(text_at(&rest, "/0/fields/note"), "It leaks");
    let again = |line: u64, one: &Value| json!({"line": line, "id": one["id"], "customer": one["customer"], "fields": one["fields"]});
    let rows = [again(2, &first[0]), again(3, &rest[0])];
    let file = json!({"import": "i4", "offset": 0, "last": true, "rows": rows});
    let path = "/v1/records/contact/import";
    let (_, taken, text) = bench.ask("POST", path, Some(&file)).await;
    assert_eq!(taken["unchanged"], json!(2), "listed records must round-trip: {text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agents_see_records_of_their_customer_and_of_nobody() {
    let bench = exchange().await;
    for (path, wish) in [
        ("/v1/records/purchase/P1", json!({"customer": "C1"})),
        ("/v1/records/product/WM-7", json!({"fields": {"model": "7"}})),
    ] {
        let (status, _, text) = bench.ask("PUT", path, Some(&wish)).await;
        assert_eq!(status, 200, "{text}");
    }
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let of_customer = ["/v1/records/purchase/P1", "/v1/records/purchase?customer=C1"];
    let is_shown = async |path: &str, wanted: u16| {
        let (status, _) = bench.status(&own, "GET", path, &Value::Null).await;
        assert_eq!(status, wanted, "{path}");
    };
    for path in of_customer {
        is_shown(path, 403).await;
    }
    is_shown("/v1/records/product/WM-7", 200).await;
    is_shown("/v1/records/product", 400).await;
    let call = bench.call().await;
    let with = json!({"id": "x", "type": "call_customer", "call": call.to_string(),
        "customer": "C1"});
    let (status, _, text) = bench.ask("POST", "/v1/commands", Some(&with)).await;
    assert_eq!(status, 200, "{text}");
    bench.agent_answers(call).await;
    for path in of_customer {
        is_shown(path, 200).await;
    }
    bench.context.stop.cancel();
}
