//! Merging duplicate customers through the API.

use serde_json::{Value, json};

use super::{Bench, SITE, bench, text_at, upload};

const CLIENTS: &str = "[[client]]\nname = \"acme\"\n";

/// A bench with Ann under two ids, and a customer of another client.
async fn exchange() -> Bench {
    let bench = bench().await;
    let applied = upload(&format!("{SITE}{CLIENTS}"), &[], false);
    let (status, _, text) = bench.ask("POST", "/v1/site", Some(&applied)).await;
    assert_eq!(status, 200, "{text}");
    for (path, body) in [
        ("/v1/customers/A", json!({"name": "Ann", "numbers": ["+8613800138000"], "fields": {"city": "Xi'an"}})),
        ("/v1/customers/B", json!({"name": "Ann", "numbers": ["+8613800138001"], "fields": {"city": "Wuhan"}})),
        ("/v1/customers/C", json!({"name": "Ann", "client": "acme"})),
        ("/v1/records/purchase/P1", json!({"customer": "A"})),
    ] {
        let (status, _, text) = bench.ask("PUT", path, Some(&body)).await;
        assert_eq!(status, 200, "{path}: {text}");
    }
    bench
}

async fn merge(bench: &Bench, from: &str, wish: Value) -> (u16, Value, String) {
    let path = format!("/v1/customers/{from}/merge");
    bench.ask("POST", &path, Some(&wish)).await
}

#[tokio::test(flavor = "multi_thread")]
async fn merging_is_previewed_done_and_found_in_the_history() {
    let bench = exchange().await;
    let preview = merge(&bench, "A", json!({"into": "B", "dry_run": true})).await;
    assert_eq!(preview.0, 200, "{}", preview.2);
    let left_out = json!([{"name": "city", "stays": "Wuhan", "goes": "Xi'an"}]);
    assert_eq!(preview.1["left_out"], left_out, "{}", preview.2);
    assert_eq!(preview.1["records"], json!(1), "{}", preview.2);
    let still = bench.get("/v1/customers/A").await;
    assert_eq!(text_at(&still, "/id"), "A", "a dry run changes nothing");

    let done = merge(&bench, "A", json!({"into": "B"})).await;
    assert_eq!(done.1["done"], json!(true), "{}", done.2);
    let numbers = json!(["+8613800138001", "+8613800138000"]);
    // The old id resolves to the surviving customer.
    let card = bench.get("/v1/customers/A").await;
    assert_eq!(text_at(&card, "/id"), "B", "{card}");
    assert_eq!(card["numbers"], numbers, "{card}");
    assert_eq!(card["merged"], json!(["A"]), "{card}");
    assert_eq!(text_at(&card, "/records/0/id"), "P1", "{card}");
    let bought = bench.get("/v1/records/purchase?customer=A").await;
    assert_eq!(text_at(&bought, "/0/id"), "P1", "{bought}");
    let history = bench.get("/v1/customers/B/history").await;
    assert_eq!(history[0]["merged"], json!(["A"]), "{history}");
    assert_eq!(text_at(&history, "/2/of"), "A", "{history}");
    assert_eq!(text_at(&history, "/2/texts/city"), "Xi'an", "{history}");

    let change = json!({"name": "Anna"});
    let (status, _, text) = bench.ask("PATCH", "/v1/customers/A", Some(&change)).await;
    assert!(status == 409 && text.contains("merged into B"), "{text}");
    for (from, into, wanted) in [("A", "B", 409), ("B", "C", 409), ("B", "D", 400)] {
        let refused = merge(&bench, from, json!({"into": into})).await;
        assert_eq!(refused.0, wanted, "{from} {into}: {}", refused.2);
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_still_has_the_former_id_is_told_so() {
    let bench = exchange().await;
    assert_eq!(merge(&bench, "A", json!({"into": "B"})).await.0, 200);
    let row = json!({"line": 2, "id": "A", "name": "Ann", "tier": null, "tags": [], "fields": {},
        "numbers": ["+8613800138009"], "owner": null});
    let file = json!({"import": "file", "offset": 0, "last": true, "rows": [row], "rejects": []});
    let (status, import, text) = bench.ask("POST", "/v1/customers/import", Some(&file)).await;
    assert_eq!(status, 200, "{text}");
    assert_eq!(import["unchanged"], json!(1), "{text}");
    let doubt = text_at(&import, "/doubts/0/reason");
    assert!(doubt.contains("merged into B"), "{text}");
    let purchase = json!({"customer": "A"});
    let path = "/v1/records/purchase/P2";
    let (_, made, text) = bench.ask("PUT", path, Some(&purchase)).await;
    assert_eq!(text_at(&made, "/customer"), "B", "{text}");
    bench.context.stop.cancel();
}
