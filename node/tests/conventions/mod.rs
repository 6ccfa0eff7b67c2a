//! What all operations share: paging, the guard against misspelt fields, and incremental sync.

use serde_json::{Value, json};
use strowger_api::ops;

use super::{Bench, SITE, bench, text_at, upload};

async fn bench_with_customers() -> Bench {
    let bench = bench().await;
    send(&bench, "POST", "/v1/site", upload(SITE, &[], false)).await;
    for (n, id) in ["a&1", "b", "c", "d", "e"].into_iter().enumerate() {
        let profile = json!({"name": "Ann", "numbers": [format!("+861380013800{n}")]});
        send(&bench, "PUT", &ops::customer_replace(id).to_string(), profile).await;
    }
    bench
}

async fn send(bench: &Bench, method: &str, path: &str, body: Value) -> Value {
    let (status, response, text) = bench.request(method, path, Some(&body)).await;
    assert_eq!(status, 200, "{path}: {text}");
    response
}

fn link<'r>(response: &'r str, relation: &str) -> Option<&'r str> {
    response.lines().find_map(|line| line.strip_prefix("link: <")?.strip_suffix(&format!(">; rel=\"{relation}\"")))
}

/// The items of all pages, and the number of pages.
async fn follow(bench: &Bench, path: &str) -> (Vec<Value>, usize) {
    let (mut items, mut pages, mut next) = (Vec::new(), 0, Some(path.to_owned()));
    while let Some(path) = next {
        let (status, page, text) = bench.request("GET", &path, None).await;
        assert!(status == 200 && pages < 100 && !text.contains("unknown-inputs"), "{path}: {text}");
        let list = page.as_array().or_else(|| page.as_object()?.values().find_map(Value::as_array));
        items.extend_from_slice(list.expect("a list"));
        (pages, next) = (pages + 1, link(&text, "next").map(str::to_owned));
    }
    (items, pages)
}

#[tokio::test(flavor = "multi_thread")]
async fn links_page_through_stored_and_live_lists() {
    let bench = bench_with_customers().await;
    for path in
        ["/v1/customers?", "/v1/customers?name=Ann&loose=true&", "/v1/audit?", "/v1/extensions?", "/v1/changes?"]
    {
        let ((whole, _), (paged, pages)) =
            (follow(&bench, path).await, follow(&bench, &format!("{path}limit=2")).await);
        assert!(whole.len() >= 3 && pages >= 2, "{path}: {pages} pages of {whole:?}");
        assert_eq!(paged, whole, "{path}");
    }
    assert_eq!(follow(&bench, "/v1/customers?after=c&limit=1").await.0.len(), 2);
    let (status, error, _) = bench.request("GET", "/v1/agents?limit=few", None).await;
    assert_eq!((status, text_at(&error, "/error/where")), (400, "query.limit"));
}

#[tokio::test(flavor = "multi_thread")]
async fn misspelt_field_cannot_erase_a_value() {
    let bench = bench_with_customers().await;
    let misspelt = json!({"name": "Anna", "phone": "+8613800138009"});
    let (status, error, _) = bench.request("PUT", "/v1/customers/b", Some(&misspelt)).await;
    assert_eq!((status, text_at(&error, "/error/where")), (400, "body.phone"));
    assert_eq!(bench.get("/v1/customers/b").await["numbers"], json!(["+8613800138001"]));

    send(&bench, "PUT", "/v1/customers/new", misspelt).await;
    let mut edited = bench.get("/v1/customers").await[1].clone();
    edited["numbers"] = json!([]);
    assert_eq!(send(&bench, "PUT", "/v1/customers/b", edited).await["numbers"], json!([]));
}

#[tokio::test(flavor = "multi_thread")]
async fn change_log_has_updates_deletions_and_erasures() {
    let bench = bench_with_customers().await;
    let start = bench.get("/v1/changes?since=now").await;
    assert_eq!(start["changes"], json!([]));
    send(&bench, "PATCH", "/v1/customers/b", json!({"name": "Bea"})).await;
    send(&bench, "DELETE", "/v1/customers/c", json!({})).await;
    send(&bench, "PATCH", "/v1/customers/d", json!({"name": "Dee"})).await;
    bench.erase_customer("d").await;

    let page = bench.get(&format!("/v1/changes?kind=customer&cursor={}", text_at(&start, "/resume"))).await;
    let summary =
        |change: &Value| json!([change["id"], change["id_sha256"], change["deleted"], change["customer"]["name"]]);
    let sha256_of_d = "18ac3e7343f016890c510e93f935261169d9e3f565436429830faf0934f4f8e4";
    assert_eq!(
        page["changes"].as_array().expect("a list").iter().map(summary).collect::<Value>(),
        json!([["b", null, false, "Bea"], ["c", null, true, null], [null, sha256_of_d, true, null]])
    );
    assert_eq!(bench.get(&format!("/v1/changes?cursor={}", text_at(&page, "/resume"))).await["changes"], json!([]));
    let since = text_at(&page, "/changes/1/at");
    assert_eq!(bench.get(&format!("/v1/changes?since={since}")).await["changes"][0]["at"], since);
    assert_eq!(bench.request("GET", "/v1/changes?since=2020-01-01", None).await.0, 410);
}

#[tokio::test(flavor = "multi_thread")]
async fn ended_call_names_its_parties_and_links_to_its_cdr() {
    let bench = bench_with_customers().await;
    let mut events = bench.events("now").await;
    let call = bench.call().await;
    bench.caller_cancels(call).await;
    let ended = events.wait_for("call.ended").await;
    assert_eq!(json!([ended["from"], ended["to"], ended["direction"]]), json!(["1003", "4008", "internal"]));
    let (status, _, text) = bench.request("GET", &format!("/v1/calls/{call}"), None).await;
    assert_eq!(status, 404);
    assert_eq!(bench.get(link(&text, "related").expect("a link")).await["call"], call.to_string());
}
