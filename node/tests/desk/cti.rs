//! CTI behaviour that CRM connectors and the embedded desktop rely on.

use serde_json::json;
use strowger_model::call::LegRole;
use strowger_model::ids::CallId;

use super::{get_as, send_command};
use crate::access::answered;
use crate::{Bench, SITE, bench, text_at, upload};

const CTI: &str = r#"[[extension]]
range = "1900-1901"
contact = "sip:{id}@127.0.0.61:5080"
qualify_s = 0
[[queue]]
name = "other"
[[agent]]
id = "ann"
extension = "1900"
queues = ["main", "other"]
signed_in = true
[[trunk]]
name = "carrier"
destinations = ["sip:127.0.0.62:5080"]
sources = ["127.0.0.62/32"]
channels = 30
caller_id = "fixed:+4930123450"
[[route]]
prefix = "9"
strip = 1
trunk = "carrier"
"#;

/// Starts a bench, and returns it with agent Ann's token.
async fn start() -> (Bench, String) {
    let bench = bench().await;
    let site = format!("{SITE}{CTI}").replace("[tenant]\n", "[tenant]\ncountry = \"49\"\narea = \"30\"\n");
    let body = upload(&site, &[], false);
    let (status, _, text) = bench.request("POST", "/v1/site", Some(&body)).await;
    assert_eq!(status, 200, "{text}");
    let ann = bench.token(json!({"role": "agent", "agent": "ann"})).await;
    (bench, ann)
}

async fn answer_last(bench: &Bench, call: CallId) {
    let leg = bench.context.state.read().calls[&call].legs.last().expect("a leg").id;
    bench.observe(call, vec![answered(leg)]).await;
}

/// Dials a customer, and both parties answer.
async fn connect(bench: &Bench, from: &str, customer_first: bool) -> CallId {
    let body = json!({"from": from, "to": "9040555777", "customer_first": customer_first});
    let (status, created, text) = bench.request("POST", "/v1/calls", Some(&body)).await;
    assert_eq!(status, 200, "{text}");
    let call: CallId = text_at(&created, "/call").parse().expect("an id");
    answer_last(bench, call).await;
    answer_last(bench, call).await;
    call
}

#[tokio::test(flavor = "multi_thread")]
async fn pause_of_all_queues_is_limited_to_token_scope() {
    let (bench, ann) = start().await;
    let scoped = bench.token(json!({"role": "supervisor", "queues": ["main"]})).await;
    for (token, paused, expected) in [(&scoped, true, [0, 1]), (&ann, true, [0, 0]), (&scoped, false, [1, 0])] {
        let pause = json!({"type": "queue_pause", "agent": "ann", "paused": paused});
        assert_eq!(send_command(&bench, token, pause).await, 200);
        let ready =
            ["main", "other"].map(|queue| bench.context.state.read().free_agents(&("demo".into(), queue.into())));
        assert_eq!(ready, expected);
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn sent_dtmf_is_not_exposed_in_audit_log_or_call_list() {
    let (bench, ann) = start().await;
    let call = connect(&bench, "1900", false).await;
    let dtmf = json!({"type": "call_dtmf", "call": call.to_string(), "digits": "47*11#"});
    assert_eq!(send_command(&bench, &ann, dtmf).await, 200);
    for path in ["/v1/audit", "/v1/calls"] {
        let text = bench.get(path).await.to_string();
        assert!(text.contains(&call.to_string()) && !text.contains("47*11"), "{text}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_shows_dialled_customer_number() {
    for (from, field, expected) in
        [("1900", "/call/to", "9040555777"), ("1901", "/call/from", "+4940555777"), ("4008", "/call/to", "+4940555777")]
    {
        let (bench, ann) = start().await;
        let call = connect(&bench, from, from == "4008").await;
        if from == "1901" {
            let transfer = json!({"type": "call_transfer", "call": call.to_string(), "to": "1900", "by": from});
            assert_eq!(send_command(&bench, &bench.token, transfer).await, 200);
        }
        let desk = get_as(&bench, &ann, "/v1/desk").await;
        assert_eq!(
            [field, "/calls/0/number", "/calls/0/direction"].map(|path| text_at(&desk, path)),
            [expected, "+4940555777", "out"],
            "{desk}"
        );
        bench.context.stop.cancel();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn desk_lists_waiting_call() {
    let (bench, ann) = start().await;
    connect(&bench, "1900", false).await;
    let second = bench.call_to("1900").await;
    let desk = get_as(&bench, &ann, "/v1/desk").await;
    assert_eq!(text_at(&desk, "/calls/1/number"), "1003", "{desk}");
    assert!(desk["calls"][1]["answered_at"].is_null());
    let agent_leg = bench.leg(second, |role| matches!(role, LegRole::Extension(_)));
    bench.observe(second, vec![answered(agent_leg)]).await;
    let desk = get_as(&bench, &ann, "/v1/desk").await;
    assert!(desk["calls"][0]["answered_at"].is_string() && desk["calls"][1]["answered_at"].is_string(), "{desk}");
    let scoped = bench.token(json!({"role": "supervisor", "queues": ["main"]})).await;
    assert_eq!(get_as(&bench, &scoped, "/v1/desk?agent=ann").await["calls"], json!([]));
    bench.context.stop.cancel();
}
