//! Merging duplicate customers through the API.

use serde_json::{Value, json};

use super::{Bench, SITE, bench, text_at, upload};

const CLIENTS: &str = "[[client]]\nname = \"acme\"\n";

/// A bench with Ann under two ids, and a customer of another client.
async fn bench_with_duplicates() -> Bench {
    let bench = bench().await;
    let site = upload(&format!("{SITE}{CLIENTS}"), &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{text}");
    for (path, body) in [
        ("/v1/customers/A", json!({"name": "Ann", "numbers": ["+8613800138000"], "fields": {"city": "Xi'an"}})),
        ("/v1/customers/B", json!({"name": "Ann", "numbers": ["+8613800138001"], "fields": {"city": "Wuhan"}})),
        ("/v1/customers/C", json!({"name": "Ann", "client": "acme"})),
        ("/v1/records/purchase/P1", json!({"customer": "A"})),
    ] {
        let (status, _, text) = bench.request("PUT", path, Some(&body)).await;
        assert_eq!(status, 200, "{path}: {text}");
    }
    bench
}

async fn merge(bench: &Bench, from: &str, request: Value) -> (u16, Value, String) {
    let path = format!("/v1/customers/{from}/merge");
    bench.request("POST", &path, Some(&request)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn merge_is_previewed_applied_and_recorded_in_history() {
    let bench = bench_with_duplicates().await;
    let preview = merge(&bench, "A", json!({"into": "B", "dry_run": true})).await;
    assert_eq!(preview.0, 200, "{}", preview.2);
    let left_out = json!([{"name": "city", "stays": "Wuhan", "goes": "Xi'an"}]);
    assert_eq!(preview.1["left_out"], left_out, "{}", preview.2);
    assert_eq!(preview.1["records"], json!(1), "{}", preview.2);
    let unchanged = bench.get("/v1/customers/A").await;
    assert_eq!(text_at(&unchanged, "/id"), "A", "a dry run changes nothing");

    let merged = merge(&bench, "A", json!({"into": "B"})).await;
    assert_eq!(merged.1["done"], json!(true), "{}", merged.2);
    let numbers = json!(["+8613800138001", "+8613800138000"]);
    // The old id resolves to the surviving customer.
    let customer = bench.get("/v1/customers/A").await;
    assert_eq!(text_at(&customer, "/id"), "B", "{customer}");
    assert_eq!(customer["numbers"], numbers, "{customer}");
    assert_eq!(customer["merged"], json!(["A"]), "{customer}");
    assert_eq!(text_at(&customer, "/records/0/id"), "P1", "{customer}");
    let purchases = bench.get("/v1/records/purchase?customer=A").await;
    assert_eq!(text_at(&purchases, "/0/id"), "P1", "{purchases}");
    let history = bench.get("/v1/customers/B/history").await;
    assert_eq!(history[0]["merged"], json!(["A"]), "{history}");
    assert_eq!(text_at(&history, "/2/of"), "A", "{history}");
    assert_eq!(text_at(&history, "/2/texts/city"), "Xi'an", "{history}");

    let change = json!({"name": "Anna"});
    let (status, _, text) = bench.request("PATCH", "/v1/customers/A", Some(&change)).await;
    assert!(status == 409 && text.contains("merged into B"), "{text}");
    for (from, into, expected) in [("A", "B", 409), ("B", "C", 409), ("B", "D", 400)] {
        let response = merge(&bench, from, json!({"into": into})).await;
        assert_eq!(response.0, expected, "{from} {into}: {}", response.2);
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn import_with_merged_id_warns_and_resolves() {
    let bench = bench_with_duplicates().await;
    assert_eq!(merge(&bench, "A", json!({"into": "B"})).await.0, 200);
    let row = json!({"line": 2, "id": "A", "name": "Ann", "tier": null, "tags": [], "fields": {},
        "numbers": ["+8613800138009"], "owner": null});
    let file = json!({"import": "file", "offset": 0, "last": true, "rows": [row], "rejects": []});
    let (status, import, text) = bench.request("POST", "/v1/customers/import", Some(&file)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(import["unchanged"], json!(1), "{text}");
    let warning = text_at(&import, "/doubts/0/reason");
    assert!(warning.contains("merged into B"), "{text}");
    let purchase = json!({"customer": "A"});
    let path = "/v1/records/purchase/P2";
    let (_, created, text) = bench.request("PUT", path, Some(&purchase)).await;
    assert_eq!(text_at(&created, "/customer"), "B", "{text}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn consent_history_outlasts_other_versions_and_a_merge() {
    let bench = super::bench().await;
    let site = format!("{}[[field]]\nname = 'consent'\nkeep_history = true\n", super::SITE);
    assert_eq!(bench.request("POST", "/v1/site", Some(&super::upload(&site, &[], false))).await.0, 200);
    for version in 1..=60 {
        let consent = if version < 3 { "yes" } else { "no" };
        let profile = json!({"name": format!("Ann {version}"), "fields": {"consent": consent}});
        assert_eq!(bench.request("PUT", "/v1/customers/ann", Some(&profile)).await.0, 200);
    }
    assert_eq!(bench.request("PUT", "/v1/customers/anne", Some(&json!({"name": "Anne"}))).await.0, 200);
    let expired = async |id: &str| -> Value {
        let history = bench.get(&format!("/v1/customers/{id}/history")).await;
        let expired = history.as_array().expect("a list").iter().filter(|version| version["texts"]["name"].is_null());
        expired.map(|version| json!([version["version"], version["texts"], version["by"], version["of"]])).collect()
    };
    let expected = |of: Value| json!([[3, {"consent": "no"}, "admin", of], [1, {"consent": "yes"}, "admin", of]]);
    assert_eq!(expired("ann").await, expected(Value::Null));
    assert_eq!(merge(&bench, "ann", json!({"into": "anne"})).await.0, 200);
    assert_eq!(expired("anne").await, expected(json!("ann")));
}
