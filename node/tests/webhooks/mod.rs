//! Webhook delivery.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hmac::{Hmac, KeyInit, Mac};
use serde_json::{Value, json};
use sha2::Sha256;
use strowger_background::notifications::webhooks;
use strowger_model::ids::TenantId;
use strowger_model::operations::progress::ClusterJob;
use strowger_tests::poll::DEADLINE;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::{Bench, text_at};

const SECRET: &str = "geheim";

/// A received webhook request.
#[derive(Debug)]
struct Got {
    id: String,
    event: Value,
}

/// Starts a webhook receiver that responds with the `first` statuses, and then 204. Returns its port and its
/// deliveries.
async fn receiver(first: &'static [&str]) -> (u16, mpsc::UnboundedReceiver<Got>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("bound").port();
    let (sender, got) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        let mut count = 0;
        while let Ok((stream, _)) = listener.accept().await {
            if let Some(one) = take(stream, first.get(count).unwrap_or(&"204 No Content")).await {
                let _ = sender.send(one);
                count += 1;
            }
        }
    });
    (port, got)
}

/// Reads one message, checks its signature and answers it.
async fn take(stream: TcpStream, status: &str) -> Option<Got> {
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
    let header = |wanted: &str| {
        let found = headers.iter().find(|(name, _)| name == wanted);
        found.map(|(_, value)| value.clone())
    };
    let mut body = vec![0; header("content-length")?.parse().ok()?];
    stream.read_exact(&mut body).await.ok()?;
    let answer = format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
    stream.write_all(answer.as_bytes()).await.ok()?;
    let id = header("webhook-id")?;
    let mut mac: Hmac<Sha256> = Hmac::new_from_slice(SECRET.as_bytes()).expect("a key");
    mac.update(format!("{id}.{}.", header("webhook-timestamp")?).as_bytes());
    mac.update(&body);
    let wanted = format!("v1,{}", STANDARD.encode(mac.finalize().into_bytes()));
    assert_eq!(header("webhook-signature"), Some(wanted));
    let event = serde_json::from_slice(&body).ok()?;
    Some(Got { id, event })
}

async fn next(got: &mut mpsc::UnboundedReceiver<Got>) -> Got {
    let one = timeout(DEADLINE, got.recv()).await;
    one.expect("delivery before the timeout").expect("the receiver is running")
}

/// Waits until the replicated delivery cursor has reached this event.
async fn until_noted(bench: &Bench, cursor: &str) {
    let (index, part) = cursor.split_once('.').expect("a cursor");
    let wanted: (u64, u32) = (index.parse().expect("a number"), part.parse().expect("a number"));
    let key = (TenantId::from("demo"), ClusterJob::Webhook("shop".into()));
    let mut applied = bench.context.cluster.applied();
    let noting = async {
        loop {
            applied.mark_unchanged();
            let done = {
                let state = bench.context.state.read();
                let row = state.progress.get(&key);
                row.map(|row| (row.done, row.part))
            };
            if done >= Some(wanted) {
                return;
            }
            applied.changed().await.expect("the cluster is running");
        }
    };
    timeout(DEADLINE, noting).await.expect("the cursor is committed");
}

#[tokio::test(flavor = "multi_thread")]
async fn events_reach_a_program_once_also_after_a_failure() {
    let (port, mut got) = receiver(&["503 Service Unavailable"]).await;
    let hook = format!(
        "[[webhook]]\nname = \"shop\"\nurl = \"http://127.0.0.1:{port}/calls\"\ninside = true\n\
         events = [\"call.ended\"]\nsecret_file = \"shop.secret\"\nclient = \"acme\"\n"
    );
    let secret = ("shop.secret", SECRET.as_bytes());
    let bench = Bench::for_two(&hook, &[secret]).await;
    let sending = tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let mut calls = Vec::new();
    for number in ["994499449", "4008"] {
        let call = bench.call_to(number).await;
        bench.caller_leaves(call).await;
        calls.push(call.to_string());
    }
    let (refused, again) = (next(&mut got).await, next(&mut got).await);
    assert_eq!(refused.id, again.id, "a retry has the same id");
    assert_eq!(text_at(&again.event, "/entity"), calls[1], "only acme's call is delivered");
    assert_eq!(text_at(&again.event, "/record/client"), "acme");
    assert_eq!(again.event["record"]["queue"], json!("main"));

    // After failover, delivery resumes from the committed cursor.
    until_noted(&bench, text_at(&again.event, "/cursor")).await;
    sending.abort();
    let call = bench.call_to("4008").await;
    bench.caller_leaves(call).await;
    tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let next = next(&mut got).await;
    assert_eq!(text_at(&next.event, "/entity"), call.to_string());
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_event_is_listed_and_resent_with_its_id() {
    let (port, mut got) = receiver(&["400 Bad Request", "422 Unprocessable Content"]).await;
    let hook = format!(
        "[[webhook]]\nname = \"shop\"\nurl = \"http://127.0.0.1:{port}\"\ninside = true\n\
         events = [\"call.ended\"]\nsecret_file = \"shop.secret\"\n"
    );
    let bench = Bench::for_two(&hook, &[("shop.secret", SECRET.as_bytes())]).await;
    tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let call = async || bench.caller_leaves(bench.call_to("4008").await).await;
    let mut sent = Vec::new();
    for _ in 0..3 {
        call().await;
        sent.push(next(&mut got).await);
    }
    let listed = bench.get("/v1/dead-letters").await;
    assert_eq!(["/0/reason", "/1/reason"].map(|at| text_at(&listed, at)), ["HTTP 400", "HTTP 422"]);
    let first = format!("/v1/dead-letters/{}", text_at(&listed, "/0/id"));
    assert_eq!(bench.ask("DELETE", &first, None).await.1["count"], 1);
    assert_eq!(bench.ask("POST", "/v1/dead-letters/shop/resend", None).await.1["count"], 1);
    let again = next(&mut got).await;
    assert_eq!((&again.id, &again.event), (&sent[1].id, &sent[1].event));
    call().await;
    assert_ne!(next(&mut got).await.id, again.id);
    assert_eq!(bench.get("/v1/dead-letters").await, json!([]));
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn delayed_call_holds_back_only_its_own_events() {
    let (port, mut got) = receiver(&["409 Conflict\r\nRetry-After: 3600"]).await;
    let hook = format!(
        "[[webhook]]\nname = \"shop\"\nurl = \"http://127.0.0.1:{port}\"\ninside = true\n\
         events = [\"call.arrived\", \"call.ended\"]\nsecret_file = \"shop.secret\"\nconcurrency = 4\n"
    );
    let bench = Bench::for_two(&hook, &[("shop.secret", SECRET.as_bytes())]).await;
    tokio::spawn(webhooks::run(Arc::clone(&bench.context)));
    let mut expect = async |call: String, kinds: &[&str]| {
        for kind in kinds {
            let event = next(&mut got).await.event;
            assert_eq!((text_at(&event, "/entity"), text_at(&event, "/type")), (call.as_str(), *kind));
        }
    };
    let first = bench.call_to("4008").await;
    bench.caller_leaves(first).await;
    expect(first.to_string(), &["call.arrived"]).await;
    let second = bench.call_to("4008").await;
    bench.caller_leaves(second).await;
    expect(second.to_string(), &["call.arrived", "call.ended"]).await;
    bench.until_jobs("state=retrying", 1).await;
    assert_eq!(bench.change_jobs("retry", json!({"target": "shop"})).await, 1);
    expect(first.to_string(), &["call.arrived", "call.ended"]).await;
    bench.until_jobs("", 0).await;
    bench.context.stop.cancel();
}
