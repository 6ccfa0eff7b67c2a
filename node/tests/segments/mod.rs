//! Customer segments through the API: re-segmentation after a site change, counts, dry runs and the agent desktop.

use serde_json::{Value, json};
use strowger_background::crm::segmentation;

use super::access::AT_WORK;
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
    async fn applies(&self, site: &str) {
        let applied = upload(site, &[], false);
        let (status, _, text) = self.ask("POST", "/v1/site", Some(&applied)).await;
        assert_eq!(status, 200, "{text}");
    }

    async fn puts(&self, path: &str, body: Value) {
        let (status, _, text) = self.ask("PUT", path, Some(&body)).await;
        assert_eq!(status, 200, "{path}: {text}");
    }

    async fn sorted(&self) -> Value {
        // The first run starts the re-segmentation, and the second completes it.
        segmentation::run_once(&self.context).await;
        segmentation::run_once(&self.context).await;
        self.get("/v1/segments").await
    }
}

/// Two customers, one of whom made a purchase before the segments were defined.
async fn shop() -> Bench {
    let bench = bench().await;
    bench.applies(&format!("{SITE}{AT_WORK}")).await;
    for (id, name) in [("C1", "Ann"), ("C2", "Bob")] {
        let path = format!("/v1/customers/{id}");
        bench.puts(&path, json!({"name": name})).await;
    }
    let purchase = json!({"customer": "C1", "fields": {"price": "499"}});
    bench.puts("/v1/records/purchase/P1", purchase).await;
    bench.applies(&format!("{SITE}{AT_WORK}{SEGMENTS}")).await;
    bench
}

#[tokio::test(flavor = "multi_thread")]
async fn another_site_sorts_customers_and_they_are_counted() {
    let bench = shop().await;
    let shown = bench.get("/v1/segments").await;
    assert_eq!(shown["segments"][0]["customers"], json!(0), "{shown}");
    let shown = bench.sorted().await;
    for (place, wanted) in [
        ("/segments/0/customers", json!(1)),
        ("/sorting/state", json!("ended")),
        ("/sorting/looked", json!(2)),
        ("/values/2/name", json!("money")),
    ] {
        assert_eq!(shown.pointer(place), Some(&wanted), "{place}: {shown}");
    }
    let regular = bench.get("/v1/customers?segment=regular").await;
    assert_eq!(regular.as_array().map(Vec::len), Some(1), "{regular}");
    assert_eq!(text_at(&regular, "/0/id"), "C1");
    assert_eq!(text_at(&regular, "/0/tier_by_rule"), "vip");
    let steps = bench.get("/v1/steps").await;
    for (place, wanted) in [
        ("/customers", json!(2)),
        ("/effective", json!(0)),
        ("/missing/0/title", json!("Region")),
        ("/missing/0/customers", json!(2)),
        ("/in_segments", json!(1)),
        ("/valued", json!(1)),
        ("/with_offer", json!(1)),
    ] {
        assert_eq!(steps.pointer(place), Some(&wanted), "{place}: {steps}");
    }
    let again = bench.sorted().await;
    assert_eq!(again["sorting"], shown["sorting"], "no second re-segmentation on the same day");

    for question in ["when=money%20%3E%20100", "name=regular"] {
        let found = bench.get(&format!("/v1/segments/try?{question}")).await;
        let counts = (&found["looked"], &found["found"]);
        assert_eq!(counts, (&json!(2), &json!(1)), "{found}");
        assert_eq!(text_at(&found, "/customers/0/name"), "Ann");
        let why = text_at(&found, "/customers/0/why/0");
        assert!(why.ends_with(": yes"), "{found}");
    }
    let (status, fault, _) = bench.ask("GET", "/v1/segments/try?when=mony%20%3E%201", None).await;
    assert_eq!(status, 400);
    let told = text_at(&fault, "/error/what");
    assert!(told.contains("character 1") && told.contains("`money`"), "{told}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_agent_sees_the_offer_and_notes_the_answer() {
    let bench = shop().await;
    bench.sorted().await;
    let own = bench.token(json!({"role": "agent", "agent": "c1"})).await;
    let call = bench.call().await.to_string();
    let with = json!({"id": "x", "type": "call_customer", "call": call, "customer": "C1"});
    assert_eq!(bench.ask("POST", "/v1/commands", Some(&with)).await.0, 200);
    let (_, desk, _) = bench.ask_as(Some(&own), "GET", "/v1/desk", None).await;
    for (place, wanted) in [
        ("/card/standing/offer/text", "Offer the warranty"),
        ("/card/standing/segments/0/title", "Regular customers"),
        ("/card/standing/missing/0/ask", "In which region do you live?"),
        ("/card/standing/tier", "vip"),
    ] {
        assert_eq!(text_at(&desk, place), wanted, "{place}: {desk}");
    }
    let can = desk["can"].as_array().expect("a list");
    assert!(can.contains(&json!("offer")), "{desk}");
    for (result, status) in [("perhaps", 400), ("taken", 200)] {
        let answer = json!({"id": "x", "type": "offer", "call": call, "result": result});
        let given = bench.ask_as(Some(&own), "POST", "/v1/commands", Some(&answer));
        let (given, _, text) = given.await;
        assert_eq!(given, status, "{result}: {text}");
    }
    let (_, desk, _) = bench.ask_as(Some(&own), "GET", "/v1/desk", None).await;
    assert_eq!(text_at(&desk, "/call/offer"), "taken", "{desk}");
    bench.context.stop.cancel();
}
