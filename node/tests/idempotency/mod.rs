//! `Idempotency-Key` over HTTP.

use std::sync::Arc;

use futures_util::future::join_all;
use serde_json::{Value, json};
use strowger_model::ports::Table;
use strowger_state::step::Step;

use super::{Bench, SITE, bench_with, text_at, upload};

const DEVICE: &str = "[[extension]]\nrange = \"2001\"\ncontact = \"sip:2001@127.0.0.60:5080\"\nqualify_s = 0\n";

/// Starts a node on which commands of the kind `failing` are never applied, as if it had crashed just before them.
async fn start(failing: &'static str) -> Bench {
    let bench = bench_with(Some(Arc::new(move |step: &Step| assert_ne!(step.kind, failing)))).await;
    let (status, _, text) =
        bench.request("POST", "/v1/site", Some(&upload(&format!("{SITE}{DEVICE}"), &[], false))).await;
    assert_eq!(status, 200, "{text}");
    bench
}

async fn send_as(bench: &Bench, token: &str, key: &str, request: &str, body: &Value) -> (u16, Value, String) {
    let (method, path) = request.split_once(' ').expect("a method and path");
    let headers = format!("{token}\r\nIdempotency-Key: {key}");
    bench.request_as(Some(&headers), method, path, Some(body)).await
}

/// Sends a request three times concurrently and then once more, asserts that all responses are identical, and returns
/// that response.
async fn send_repeatedly(bench: &Bench, request: &str, body: Value) -> Value {
    let send = || send_as(bench, &bench.token, request, request, &body);
    let concurrent = join_all([send(), send(), send()]).await;
    let (status, last, text) = send().await;
    assert!(status == 200 && text.contains("idempotent-replayed: true"), "{request}: {text}");
    for (_, response, _) in concurrent {
        assert_eq!(response, last, "{request}");
    }
    last
}

fn dial(extension: &str) -> Value {
    json!({"id": "1", "type": "call_dial", "extension": extension, "to": "4008"})
}

async fn assert_writes_run_once(bench: &Bench) {
    let customers = async {
        send_repeatedly(bench, "POST /v1/customers", json!({"name": "Ann"})).await;
        let rows: Vec<_> = (0..450).map(|n| json!({"line": n + 2, "id": format!("c{n}"), "name": "Bo"})).collect();
        let file = json!({"import": "i", "offset": 0, "restart": true, "last": true, "rows": rows});
        assert_eq!(send_repeatedly(bench, "POST /v1/customers/import", file).await["created"], 450);
        assert_eq!(bench.context.cluster.rows().scan(Table::Customer, &[], None, 999).len(), 451);
    };
    let tokens = async {
        let created = send_repeatedly(bench, "POST /v1/tokens", json!({"role": "reader", "name": "crm"})).await;
        let token = text_at(&created, "/token");
        assert_eq!(bench.request_as(Some(token), "GET", "/v1/queues", None).await.0, 200);
        let (_, secret) = token.split_once('.').expect("an id and secret");
        for (_, row) in bench.context.cluster.rows().scan(Table::Idempotency, &[], None, 99) {
            assert!(!String::from_utf8_lossy(&row).contains(secret));
        }
        send_repeatedly(bench, "DELETE /v1/tokens/crm", json!({})).await;
    };
    let site = async {
        let change = send_repeatedly(
            bench,
            "POST /v1/site",
            upload(&format!("{SITE}{DEVICE}[[extension]]\nrange = \"1004\"\n"), &[], false),
        )
        .await;
        assert_eq!(text_at(&change, "/generated/0/extension"), "1004");
        assert_eq!(bench.get("/v1/site").await["version"], 2);
        send_repeatedly(bench, "POST /v1/extensions/1001/reset-password", json!({})).await;
    };
    let others = async {
        assert!(send_repeatedly(bench, "POST /v1/commands", dial("2001")).await["call"].is_string());
        assert_eq!(bench.context.state.read().calls.len(), 1);
        send_repeatedly(bench, "POST /v1/attachments?name=a.txt", json!("text")).await;
    };
    tokio::join!(customers, tokens, site, others);
}

#[tokio::test(flavor = "multi_thread")]
async fn retried_requests_return_the_first_response() {
    Box::pin(assert_writes_run_once(&start("").await)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retried_requests_resume_if_no_response_was_stored() {
    Box::pin(assert_writes_run_once(&start("command CompleteRequest").await)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn idempotency_key_is_bound_to_token_and_request() {
    let bench = start("").await;
    let (_, other, _) = bench.request("POST", "/v1/tokens", Some(&json!({"role": "admin"}))).await;
    let (admin, long) = (bench.token.as_str(), "k".repeat(256));
    for (token, key, body, expected) in [
        (admin, "a", json!({}), (400, false)),
        (admin, "a", dial("2001"), (200, false)),
        (admin, "\"a\"", dial("2001"), (200, true)),
        (admin, "a", dial("1002"), (422, false)),
        (text_at(&other, "/token"), "a", dial("2001"), (200, false)),
        (admin, "b", dial("1002"), (409, false)),
        (admin, "b", dial("1002"), (409, true)),
        (admin, "", dial("2001"), (400, false)),
        (admin, long.as_str(), dial("2001"), (400, false)),
    ] {
        let (status, _, text) = send_as(&bench, token, key, "POST /v1/commands", &body).await;
        assert_eq!((status, text.contains("idempotent-replayed")), expected, "{key} {body}: {text}");
        assert!(text.contains("strowger-idempotency-window-ms"));
    }
    assert_eq!(bench.context.state.read().calls.len(), 2);
}
