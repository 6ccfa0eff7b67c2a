//! Tests of the customer segment API: re-segmentation after a site change, counts, dry runs and the agent desktop.

use serde_json::{Value, json};
use strowger_background::crm::segmentation;

use super::access::STATIC_AGENT;
use super::{Bench, SITE, bench, text_at, upload};

const SEGMENTS: &str = r#"[[tier]]
name = "vip"
[[field]]
name = "region"
title = "Region"
key = true
ask = "In which region do you live?"
[[segment]]
name = "regular"
title = "Regular customers"
when = 'frequency >= 1'
tier = "vip"
offer = "Offer the warranty"
"#;

impl Bench {
    async fn apply_site(&self, site: &str) {
        let body = upload(site, &[], false);
        let (status, _, text) = self.request("POST", "/v1/site", Some(&body)).await;
        assert_eq!(status, 200, "{text}");
    }

    async fn put(&self, path: &str, body: Value) {
        let (status, _, text) = self.request("PUT", path, Some(&body)).await;
        assert_eq!(status, 200, "{path}: {text}");
    }

    async fn resegment(&self) -> Value {
        // The first run starts the re-segmentation, and the second completes it.
        segmentation::run_once(&self.context).await;
        segmentation::run_once(&self.context).await;
        self.get("/v1/segments").await
    }
}

/// Creates a bench with two customers, one of whom made a purchase before the segments were defined.
async fn bench_with_segments() -> Bench {
    let bench = bench().await;
    bench.apply_site(&format!("{SITE}{STATIC_AGENT}")).await;
    for (id, name) in [("C1", "Ann"), ("C2", "Bob")] {
        let path = format!("/v1/customers/{id}");
        bench.put(&path, json!({"name": name})).await;
    }
    let purchase = json!({"customer": "C1", "fields": {"price": "499"}});
    bench.put("/v1/records/purchase/P1", purchase).await;
    bench.apply_site(&format!("{SITE}{STATIC_AGENT}{SEGMENTS}")).await;
    bench
}

#[tokio::test(flavor = "multi_thread")]
async fn site_change_resegments_customers() {
    let bench = bench_with_segments().await;
    let segments = bench.get("/v1/segments").await;
    assert_eq!(segments["segments"][0]["customers"], json!(0), "{segments}");
    let segments = bench.resegment().await;
    for (pointer, expected) in [
        ("/segments/0/customers", json!(1)),
        ("/sorting/state", json!("ended")),
        ("/sorting/looked", json!(2)),
        ("/values/2/name", json!("money")),
    ] {
        assert_eq!(segments.pointer(pointer), Some(&expected), "{pointer}: {segments}");
    }
    let regular = bench.get("/v1/customers?segment=regular").await;
    assert_eq!(regular.as_array().map(Vec::len), Some(1), "{regular}");
    assert_eq!(text_at(&regular, "/0/id"), "C1");
    assert_eq!(text_at(&regular, "/0/tier_by_rule"), "vip");
    let steps = bench.get("/v1/steps").await;
    for (pointer, expected) in [
        ("/customers", json!(2)),
        ("/effective", json!(0)),
        ("/missing/0/title", json!("Region")),
        ("/missing/0/customers", json!(2)),
        ("/in_segments", json!(1)),
        ("/valued", json!(1)),
        ("/with_offer", json!(1)),
    ] {
        assert_eq!(steps.pointer(pointer), Some(&expected), "{pointer}: {steps}");
    }
    let rerun = bench.resegment().await;
    assert_eq!(rerun["sorting"], segments["sorting"], "no second re-segmentation on the same day");

    for query in ["when=money%20%3E%20100", "name=regular"] {
        let found = bench.get(&format!("/v1/segments/try?{query}")).await;
        let counts = (&found["looked"], &found["found"]);
        assert_eq!(counts, (&json!(2), &json!(1)), "{found}");
        assert_eq!(text_at(&found, "/customers/0/name"), "Ann");
        let reason = text_at(&found, "/customers/0/why/0");
        assert!(reason.ends_with(": yes"), "{found}");
    }
    let (status, error, _) = bench.request("GET", "/v1/segments/try?when=mony%20%3E%201", None).await;
    assert_eq!(status, 400);
    let message = text_at(&error, "/error/what");
    assert!(message.contains("character 1") && message.contains("`money`"), "{message}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn agent_sees_offer_and_records_response() {
    let bench = bench_with_segments().await;
    bench.resegment().await;
    let token = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let call = bench.call().await.to_string();
    let link = json!({"id": "x", "type": "call_customer", "call": call, "customer": "C1"});
    assert_eq!(bench.request("POST", "/v1/commands", Some(&link)).await.0, 200);
    let (_, desk, _) = bench.request_as(Some(&token), "GET", "/v1/desk", None).await;
    for (pointer, expected) in [
        ("/card/standing/offer/text", "Offer the warranty"),
        ("/card/standing/segments/0/title", "Regular customers"),
        ("/card/standing/missing/0/ask", "In which region do you live?"),
        ("/card/standing/tier", "vip"),
    ] {
        assert_eq!(text_at(&desk, pointer), expected, "{pointer}: {desk}");
    }
    let allowed = desk["can"].as_array().expect("a list");
    assert!(allowed.contains(&json!("offer")), "{desk}");
    for (result, status) in [("perhaps", 400), ("taken", 200)] {
        let answer = json!({"id": "x", "type": "offer", "call": call, "result": result});
        let response = bench.request_as(Some(&token), "POST", "/v1/commands", Some(&answer));
        let (actual, _, text) = response.await;
        assert_eq!(actual, status, "{result}: {text}");
    }
    let (_, desk, _) = bench.request_as(Some(&token), "GET", "/v1/desk", None).await;
    assert_eq!(text_at(&desk, "/call/offer"), "taken", "{desk}");
    bench.context.stop.cancel();
}
