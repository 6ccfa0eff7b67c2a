//! Console failover against two mock nodes, one of which crashes or hangs, including when it is the only configured
//! node.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::SinkExt;
use strowger_tests::latency;
use strowger_tests::poll::DEADLINE;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;
use tokio::sync::{mpsc, watch};
use tokio_tungstenite::tungstenite::Message;

use super::app::{App, Effect, Msg};
use super::feed;
use super::mirror::Mirrors;
use super::model::{Topic, affected_topics};
use crate::client::Client;
use crate::endpoint::Access;
use crate::limits;

const AT: &str = "2026-11-22T01:00:00.000Z";

/// A mock node with its own runtime. Dropping it closes all its sockets, like killing a process.
struct MockNode {
    runtime: Option<Runtime>,
    url: String,
    unresponsive: watch::Sender<bool>,
    events: watch::Sender<u64>,
}

impl MockNode {
    fn start(calls: u64) -> Self {
        Self::start_at("127.0.0.1:0", calls)
    }

    fn start_at(address: &str, calls: u64) -> Self {
        let runtime =
            tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("a runtime");
        let listener = std::net::TcpListener::bind(address).expect("a free port");
        listener.set_nonblocking(true).expect("non-blocking socket");
        let url = format!("http://{}", listener.local_addr().expect("a bound address"));
        let (unresponsive, unresponsive_rx) = watch::channel(false);
        let (events, count) = watch::channel(0);
        runtime.spawn(async move {
            let listener = TcpListener::from_std(listener).expect("a listening socket");
            while let Ok((socket, _)) = listener.accept().await {
                tokio::spawn(serve(socket, calls, unresponsive_rx.clone(), count.clone()));
            }
        });
        Self { runtime: Some(runtime), url, unresponsive, events }
    }

    fn kill(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}

impl Drop for MockNode {
    fn drop(&mut self) {
        self.kill();
    }
}

async fn serve(
    mut socket: TcpStream,
    calls: u64,
    mut unresponsive: watch::Receiver<bool>,
    mut events: watch::Receiver<u64>,
) {
    let mut head = [0; 512];
    let peeked = socket.peek(&mut head).await.unwrap_or(0);
    if head[..peeked].starts_with(b"GET /v1/events") {
        let Ok(mut stream) = tokio_tungstenite::accept_async(socket).await else {
            return;
        };
        while events.changed().await.is_ok() {
            let cursor = format!("{}.0", *events.borrow());
            let event = serde_json::json!({ "cursor": cursor, "at": AT,
                "type": "call.arrived", "entity": "call_1" })
            .to_string();
            if stream.send(Message::text(event)).await.is_err() {
                return;
            }
        }
        return;
    }
    let mut request = Vec::new();
    loop {
        let mut bytes = [0; 1024];
        match socket.read(&mut bytes).await {
            Ok(0) | Err(_) => return,
            Ok(n) => request.extend_from_slice(&bytes[..n]),
        }
        if !request.ends_with(b"\r\n\r\n") {
            continue;
        }
        // An unresponsive node accepts requests but never replies.
        if unresponsive.wait_for(|is_unresponsive| !is_unresponsive).await.is_err() {
            return;
        }
        let body = if request.starts_with(b"GET /v1/board") {
            serde_json::json!({ "at": AT, "calls": calls })
        } else if request.starts_with(b"GET /v1/cluster") {
            serde_json::json!({ "name": "t", "id": "1", "leader": null, "term": 1,
                "applied": 1, "nodes": 2, "nodes_up": 2, "feature_level": 1,
                "service_addresses": [] })
        } else if request.starts_with(b"GET /v1/nodes/addresses") {
            serde_json::json!(["127.0.0.1", "127.0.0.2"])
        } else {
            serde_json::json!([])
        };
        let body = body.to_string();
        // Return 404 for `/v1/live`, as a node of the previous release does.
        let status = if request.starts_with(b"GET /v1/live") { "404 Not Found" } else { "200 OK" };
        let response = format!("HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        if socket.write_all(response.as_bytes()).await.is_err() {
            return;
        }
        request.clear();
    }
}

/// The console's event loop, without keyboard or screen.
struct HeadlessConsole {
    app: App,
    client: Client,
    mirrors: Arc<Mirrors>,
    tx: mpsc::Sender<Msg>,
    messages: mpsc::Receiver<Msg>,
}

impl HeadlessConsole {
    fn open(urls: &[String]) -> Self {
        let access = Access::read(urls, None, None).expect("valid URLs");
        let client = Client::new(access, limits::CONSOLE_TIMEOUT).expect("a client");
        let (tx, messages) = mpsc::channel(limits::MESSAGES_MAX);
        tokio::spawn(feed::stream_events(client.clone(), true, tx.clone()));
        Self { app: App::default(), client, mirrors: Arc::default(), tx, messages }
    }

    /// Runs until `done`. Returns the time it took.
    async fn run_until(&mut self, done: impl Fn(&App) -> bool) -> Duration {
        let start = Instant::now();
        let mut tick = tokio::time::interval(limits::TICK_INTERVAL);
        while !done(&self.app) {
            assert!(start.elapsed() < DEADLINE, "timed out: {:?}", self.app.connection);
            let msg = tokio::select! {
                Some(msg) = self.messages.recv() => msg,
                _ = tick.tick() => Msg::Tick,
            };
            for effect in self.app.handle(msg, Instant::now()) {
                match effect {
                    Effect::Fetch(request) => feed::spawn_fetch(&self.client, &self.mirrors, request, &self.tx),
                    other => panic!("unexpected effect {other:?}"),
                }
            }
        }
        start.elapsed()
    }
}

fn attached_to(app: &App, url: &str) -> bool {
    app.connection.stream && app.connection.node.as_ref().is_some_and(|node| node.to_string() == url)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn console_fails_over_when_its_node_dies() {
    let (mut first, second) = (MockNode::start(11), MockNode::start(22));
    let mut console = HeadlessConsole::open(&[first.url.clone(), second.url.clone()]);
    let url = first.url.clone();
    console.run_until(|app| attached_to(app, &url) && app.model.dashboard.calls == 11).await;
    first.kill();
    let url = second.url.clone();
    let elapsed = console.run_until(|app| attached_to(app, &url) && app.model.dashboard.calls == 22).await;
    latency::record("failover", elapsed, Duration::from_secs(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn console_fails_over_to_a_discovered_node() {
    let mut first = MockNode::start(11);
    let second = MockNode::start_at(&first.url.replace("http://127.0.0.1", "127.0.0.2"), 22);
    let mut console = HeadlessConsole::open(std::slice::from_ref(&first.url));
    let client = console.client.clone();
    tokio::spawn(feed::run_discovery(client.clone()));
    let url = first.url.clone();
    console.run_until(|app| attached_to(app, &url) && client.nodes().len() == 2).await;
    first.kill();
    let url = second.url.clone();
    let elapsed = console.run_until(|app| attached_to(app, &url) && app.model.dashboard.calls == 22).await;
    latency::record("failover", elapsed, Duration::from_secs(1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn console_fails_over_from_an_unresponsive_node() {
    let (first, second) = (MockNode::start(11), MockNode::start(22));
    let mut console = HeadlessConsole::open(&[first.url.clone(), second.url.clone()]);
    let url = first.url.clone();
    console.run_until(|app| attached_to(app, &url) && app.model.dashboard.calls == 11).await;
    first.unresponsive.send_replace(true);
    let url = second.url.clone();
    let elapsed = console.run_until(|app| attached_to(app, &url) && app.model.dashboard.calls == 22).await;
    // The limit is the poll interval plus the response timeout.
    latency::record("failover", elapsed, Duration::from_secs(2));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn event_reaches_the_console_promptly() {
    let node = MockNode::start(11);
    let mut console = HeadlessConsole::open(std::slice::from_ref(&node.url));
    let url = node.url.clone();
    console.run_until(|app| attached_to(app, &url) && app.model.dashboard.calls == 11).await;
    let sent = Instant::now();
    node.events.send_replace(1);
    let kind = loop {
        let next = tokio::time::timeout(DEADLINE, console.messages.recv()).await;
        let next = next.expect("event before the deadline");
        if let Msg::Event(event) = next.expect("the channel is open") {
            break event.kind;
        }
    };
    latency::record("event delivery", sent.elapsed(), limits::POLL_INTERVAL);
    assert!(affected_topics(&kind).contains(&Topic::Dashboard), "{kind}");
}
