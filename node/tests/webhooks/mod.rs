//! Webhook delivery.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use serde_json::{Value, json};
use sha2::Sha256;
use strowger_background::notifications::webhooks;
use strowger_model::ids::TenantId;
use strowger_model::operations::job_cursor::ClusterJob;
use strowger_tests::poll::DEADLINE;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::{Bench, text_at};

const SECRET: &str = "geheim";

/// A received webhook request.
#[derive(Debug)]
struct Delivery {
    id: String,
    event: Value,
}

/// Starts a webhook receiver that answers its first requests with the statuses in `first`, and later ones with 204.
/// Returns its port and a channel of the received deliveries.
async fn start_receiver(first: &'static [&str]) -> (u16, mpsc::UnboundedReceiver<Delivery>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("bound").port();
    let (sender, deliveries) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut count = 0;
        while let Ok((stream, _)) = listener.accept().await {
            if let Some(delivery) = handle_request(stream, first.get(count).unwrap_or(&"204 No Content")).await {
                let _ = sender.send(delivery);
                count += 1;
            }
        }
    });
    (port, deliveries)
}

/// Reads one message, checks its signature and answers it.
async fn handle_request(stream: TcpStream, status: &str) -> Option<Delivery> {
    let mut stream = BufReader::new(stream);
    let mut headers = Vec::new();
    loop {
        let mut line = String::new();
        stream.read_line(&mut line).await.ok()?;
        match line.trim().split_once(": ") {
            Some((name, value)) => headers.push((name.to_lowercase(), value.to_owned())),
            None if line.trim().is_empty() => break,
            None => {}
        }
    }
    let header = |expected: &str| {
        let found = headers.iter().find(|(name, _)| name == expected);
        found.map(|(_, value)| value.clone())
    };
    let mut body = vec![0; header("content-length")?.parse().ok()?];
    stream.read_exact(&mut body).await.ok()?;
    let response = format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
    stream.write_all(response.as_bytes()).await.ok()?;
    let id = header("webhook-id")?;
    let mut mac: Hmac<Sha256> = Hmac::new_from_slice(SECRET.as_bytes()).expect("a key");
    mac.update(format!("{id}.{}.", header("webhook-timestamp")?).as_bytes());
    mac.update(&body);
    let expected = format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()));
    assert_eq!(header("webhook-signature"), Some(expected));
    let event = serde_json::from_slice(&body).ok()?;
    Some(Delivery { id, event })
}

async fn next_delivery(deliveries: &mut mpsc::UnboundedReceiver<Delivery>) -> Delivery {
    let result = timeout(DEADLINE, deliveries.recv()).await;
    result.expect("delivery before the timeout").expect("the receiver is running")
}

/// Waits until the replicated delivery cursor has reached this event.
async fn wait_for_cursor(bench: &Bench, cursor: &str) {
    let (index, part) = cursor.split_once('.').expect("a cursor");
    let expected: (u64, u32) = (index.parse().expect("a number"), part.parse().expect("a number"));
    let key = (TenantId::from("demo"), ClusterJob::Webhook("shop".into()));
    let mut applied = bench.context.cluster.applied();
    let committed = async {
        loop {
            applied.mark_unchanged();
            let done = {
                let state = bench.context.state.read();
                let row = state.progress.get(&key);
                row.map(|row| (row.done, row.part))
            };
            if done >= Some(expected) {
                return;
            }
            applied.changed().await.expect("the cluster is running");
        }
    };
    timeout(DEADLINE, committed).await.expect("the cursor is committed");
}

#[tokio::test(flavor = "multi_thread")]
async fn webhook_retries_and_resumes_without_duplicates() {
    let (port, mut deliveries) = start_receiver(&["503 Service Unavailable"]).await;
    let hook = format!(
        "[[webhook]]\nname = \"shop\"\nurl = \"http://127.0.0.1:{port}/calls\"\ninside = true\n\
         events = [\"call.ended\"]\nsecret_file = \"shop.secret\"\nclient = \"acme\"\n"
    );
    let secret = ("shop.secret", SECRET.as_bytes());
    let bench = Bench::with_two_clients(&hook, &[secret]).await;
    let job = tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let mut calls = Vec::new();
    for number in ["994499449", "4008"] {
        let call = bench.call_to(number).await;
        bench.caller_cancels(call).await;
        calls.push(call.to_string());
    }
    let (failed, retried) = (next_delivery(&mut deliveries).await, next_delivery(&mut deliveries).await);
    assert_eq!(failed.id, retried.id, "a retry has the same id");
    assert_eq!(text_at(&retried.event, "/entity"), calls[1], "only acme's call is delivered");
    assert_eq!(text_at(&retried.event, "/record/client"), "acme");
    assert_eq!(retried.event["record"]["queue"], json!("main"));

    // After failover, delivery resumes from the committed cursor.
    wait_for_cursor(&bench, text_at(&retried.event, "/cursor")).await;
    job.abort();
    let call = bench.call_to("4008").await;
    bench.caller_cancels(call).await;
    tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let next = next_delivery(&mut deliveries).await;
    assert_eq!(text_at(&next.event, "/entity"), call.to_string());
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_event_is_listed_and_resent_with_its_id() {
    let (port, mut deliveries) = start_receiver(&["400 Bad Request", "422 Unprocessable Content"]).await;
    let hook = format!(
        "[[webhook]]\nname = \"shop\"\nurl = \"http://127.0.0.1:{port}\"\ninside = true\n\
         events = [\"call.ended\"]\nsecret_file = \"shop.secret\"\n"
    );
    let bench = Bench::with_two_clients(&hook, &[("shop.secret", SECRET.as_bytes())]).await;
    tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let call = async || bench.caller_cancels(bench.call_to("4008").await).await;
    let mut sent = Vec::new();
    for _ in 0..3 {
        call().await;
        sent.push(next_delivery(&mut deliveries).await);
    }
    let listed = bench.get("/v1/dead-letters").await;
    assert_eq!(["/0/reason", "/1/reason"].map(|pointer| text_at(&listed, pointer)), ["HTTP 400", "HTTP 422"]);
    let first = format!("/v1/dead-letters/{}", text_at(&listed, "/0/id"));
    assert_eq!(bench.request("DELETE", &first, None).await.1["count"], 1);
    assert_eq!(bench.request("POST", "/v1/dead-letters/shop/resend", None).await.1["count"], 1);
    let resent = next_delivery(&mut deliveries).await;
    assert_eq!((&resent.id, &resent.event), (&sent[1].id, &sent[1].event));
    call().await;
    assert_ne!(next_delivery(&mut deliveries).await.id, resent.id);
    assert_eq!(bench.get("/v1/dead-letters").await, json!([]));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn retry_after_blocks_only_events_of_same_call() {
    let (port, mut deliveries) = start_receiver(&["409 Conflict\r\nRetry-After: 3600"]).await;
    let hook = format!(
        "[[webhook]]\nname = \"shop\"\nurl = \"http://127.0.0.1:{port}\"\ninside = true\n\
         events = [\"call.arrived\", \"call.ended\"]\nsecret_file = \"shop.secret\"\nconcurrency = 4\n"
    );
    let bench = Bench::with_two_clients(&hook, &[("shop.secret", SECRET.as_bytes())]).await;
    tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let mut expect = async |call: String, kinds: &[&str]| {
        for kind in kinds {
            let event = next_delivery(&mut deliveries).await.event;
            assert_eq!((text_at(&event, "/entity"), text_at(&event, "/type")), (call.as_str(), *kind));
        }
    };
    let first = bench.call_to("4008").await;
    bench.caller_cancels(first).await;
    expect(first.to_string(), &["call.arrived"]).await;
    let second = bench.call_to("4008").await;
    bench.caller_cancels(second).await;
    expect(second.to_string(), &["call.arrived", "call.ended"]).await;
    bench.wait_for_jobs("state=retrying", 1).await;
    assert_eq!(bench.change_jobs("retry", json!({"target": "shop"})).await, 1);
    expect(first.to_string(), &["call.arrived", "call.ended"]).await;
    bench.wait_for_jobs("", 0).await;
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn otlp_webhook_sends_one_trace_per_call() {
    let (port, mut deliveries) = start_receiver(&[]).await;
    let hook = format!(
        "[[webhook]]\nname = \"shop\"\nurl = \"http://127.0.0.1:{port}/v1/traces\"\nallow_private = true\n\
         events = [\"call.arrived\", \"call.ended\"]\nsecret_file = \"shop.secret\"\notlp = true\n"
    );
    let bench = Bench::with_two_clients(&hook, &[("shop.secret", SECRET.as_bytes())]).await;
    tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let mut traces = Vec::new();
    for _ in 0..2 {
        bench.caller_cancels(bench.call_to("4008").await).await;
        let mut spans = Vec::new();
        for _ in 0..2 {
            let request = next_delivery(&mut deliveries).await.event;
            spans.extend_from_slice(request["resourceSpans"][0]["scopeSpans"][0]["spans"].as_array().expect("spans"));
        }
        let root = spans.remove(1);
        let names = [&root, &spans[0], &spans[1]].map(|span| text_at(span, "/name"));
        assert_eq!((names, text_at(&root, "/parentSpanId")), (["call", "call.arrived", "leg"], ""));
        for span in &spans {
            assert_eq!((&span["traceId"], &span["parentSpanId"]), (&root["traceId"], &root["spanId"]));
            let times = [(&root, "/startTimeUnixNano"), (span, "/startTimeUnixNano"), (span, "/endTimeUnixNano")];
            assert!(times.map(|(span, field)| text_at(span, field)).is_sorted(), "{span}");
        }
        traces.push(text_at(&root, "/traceId").to_owned());
    }
    assert!(traces[0].len() == 32 && traces[0] != traces[1], "{traces:?}");
    bench.context.stop.cancel();
}
