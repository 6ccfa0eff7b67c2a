//! Webhook delay behind a slow receiver, and the memory that a backlog of jobs adds.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::mpsc::{Receiver, channel};
use std::thread::sleep;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use strowger_tests::bench::{maximum, percentile, scale_factor};
use strowger_tests::cluster::Cluster;
use strowger_tests::mock_server::{Response, serve_http};
use strowger_tests::poll::eventually;
use strowger_tests::resource_usage::resident_kib;
use strowger_tests::sipp::Sipp;

use crate::assert_successful;

const SITE: &str = "queue_figures.toml";
const CALL_RATE: u32 = 10;
const RESPONSE_TIME: Duration = Duration::from_millis(300);
const CONCURRENCY: [u16; 2] = [1, 64];
/// Wait after the load, for the last deliveries and for the allocator to return freed pages.
const TAIL: Duration = Duration::from_secs(15);
const ENDPOINT: &str = "url = 'http://127.0.0.87:8000/'\ninside = true\nsecret_file = 'secret'\n";
const WRITERS: u32 = 16;

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    text.push_str("## Background jobs\n\n");
    measure_webhook_delay(text);
    measure_backlog_memory(text);
}

fn measure_webhook_delay(text: &mut String) {
    let calls = (600.0 * scale_factor()) as u32;
    let webhooks = CONCURRENCY.map(|limit| {
        let endpoint = ENDPOINT.replace("8000", &(8_000 + limit).to_string());
        format!("[[webhook]]\nname = 'w{limit}'\nevents = ['call.*', 'agent.*']\nconcurrency = {limit}\n{endpoint}")
    });
    let cluster = start(3, &webhooks.concat());
    let receivers = CONCURRENCY.map(|limit| start_webhook_receiver(8_000 + limit));
    let timeout = Duration::from_secs(u64::from(60 + calls / CALL_RATE));
    let _agents = Sipp::new("answer", SocketAddr::from(([127, 0, 0, 60], 6060)))
        .pause(Duration::from_secs(2))
        .calls(2 * calls, 10)
        .timeout(timeout + TAIL)
        .start();
    // The cluster's start-up events were emitted before the receivers were listening.
    sleep(TAIL);
    let started = Timestamp::now();
    let callers = Sipp::new("call", SocketAddr::from(([127, 0, 0, 1], 6092)))
        .to(cluster.service(0), "4008")
        .rows((1..=calls).map(|n| format!("c{n:05};0")));
    assert_successful("queue calls", &callers.calls(calls, CALL_RATE).timeout(timeout).run(), calls);
    sleep(TAIL);
    let _ = writeln!(
        text,
        "{calls} queue calls of 2 s arrive at {CALL_RATE} per second. Two webhooks send all call and agent events to a receiver that \
         takes {RESPONSE_TIME:?}. Delay runs from an event's time to its arrival, and the run ends {TAIL:?} after the \
         last call. The order is checked: total with `concurrency = 1`, otherwise per entity.\n\n\
         | `concurrency` | Events delivered | Calls delivered | Median delay, s | p99, s | Maximum, s |\n|---|---|---|---|---|---|"
    );
    for (limit, receiver) in CONCURRENCY.into_iter().zip(receivers) {
        let arrivals: Vec<_> = receiver.try_iter().collect();
        assert_ordered(&arrivals, limit == 1);
        let ended = arrivals.iter().filter(|(_, event)| event["type"] == "call.ended").count();
        let delay = |(arrived, event): &(Timestamp, Value)| {
            let at: Timestamp = event["at"].as_str()?.parse().ok()?;
            (at >= started).then(|| arrived.duration_since(at).as_secs_f64())
        };
        let delays: Vec<f64> = arrivals.iter().filter_map(delay).collect();
        assert!(!delays.is_empty(), "events arrive");
        let [median, p99] = [50, 99].map(|percent| percentile(&delays, percent));
        let max = maximum(&delays);
        let _ = writeln!(text, "| {limit} | {} | {ended} | {median:.2} | {p99:.2} | {max:.2} |", delays.len());
    }
}

fn start_webhook_receiver(port: u16) -> Receiver<(Timestamp, Value)> {
    let (sender, arrivals) = channel();
    serve_http(("127.0.0.87", port), move |request| {
        sender.send((Timestamp::now(), request.json())).ok()?;
        sleep(RESPONSE_TIME);
        Some(Response::new(200, ""))
    });
    arrivals
}

fn assert_ordered(arrivals: &[(Timestamp, Value)], expects_total_order: bool) {
    let mut latest = BTreeMap::new();
    for (_, event) in arrivals {
        let parts = event["cursor"].as_str().expect("a cursor").split('.');
        let cursor: Vec<u64> = parts.map(|part| part.parse().expect("a number")).collect();
        let ordering_key = event["entity"].as_str().filter(|_| !expects_total_order);
        assert!(latest.insert(ordering_key, cursor.clone()) < Some(cursor), "out of order: {event}");
    }
}

fn measure_backlog_memory(text: &mut String) {
    let jobs = (100.0 * scale_factor()).ceil() as u32 * 1_000;
    let _ = writeln!(
        text,
        "\nA single node queues {jobs} jobs for a receiver that is down. Its resident memory is read before, and {TAIL:?} \
         after. The growth includes RocksDB's buffers for the data itself: DNC entries with their events, or one \
         conversation per message.\n\n| Backlog | Before, MB | After, MB | Added, MB |\n|---|---|---|---|"
    );
    let mut row = |name: &str, section: &str, requests: u32, request: fn(u32) -> (&'static str, Value)| {
        let cluster = start(1, &format!("{section}\nname = 'down'\n{ENDPOINT}"));
        let resident_mb = || {
            sleep(TAIL);
            resident_kib(cluster.pid(1)) * 1_024.0 / 1e6
        };
        let before = resident_mb();
        post_all(&cluster, requests, request);
        let after = resident_mb();
        let queues = cluster.command_list(&["job", "status"]);
        assert_eq!(queues[0]["pending"], jobs, "{queues:?}");
        let _ = writeln!(text, "| {name} | {before:.0} | {after:.0} | {:.0} |", after - before);
    };
    row("Webhook events", "[[webhook]]\nevents = ['optout.added']\nconcurrency = 64", jobs / 100, |batch| {
        let numbers: Vec<_> = (0..100).map(|n| format!("+49171{:07}", 1_000_000 + batch * 100 + n)).collect();
        ("/v1/optouts", json!({"numbers": numbers}))
    });
    row("Outbox messages", "[[connector]]\nqueue = 'main'", jobs, |n| {
        let message = json!({"id": format!("m-{n}"), "account": "connector:down", "to": format!("user-{n}"), "text": "It ships today."});
        ("/v1/interactions", message)
    });
    text.push('\n');
}

/// The requests are idempotent, so throttled or timed-out ones are retried.
fn post_all(cluster: &Cluster, requests: u32, request: fn(u32) -> (&'static str, Value)) {
    std::thread::scope(|scope| {
        for writer in 0..WRITERS {
            let api = cluster.api(1);
            scope.spawn(move || {
                for (path, body) in (writer..requests).step_by(WRITERS as usize).map(request) {
                    let response = eventually(Duration::from_secs(60), path, || {
                        api.post(path, &body).ok().filter(|response| !matches!(response.status, 429 | 503 | 504))
                    });
                    assert!(response.status < 300, "{path}: {}", response.text);
                }
            });
        }
    });
}

fn start(nodes: u8, sections: &str) -> Cluster {
    Cluster::sized_with(nodes, SITE, |directory| {
        let site = std::fs::read_to_string(directory.join(SITE)).expect("the fixture");
        std::fs::write(directory.join(SITE), site + sections).expect("writable");
        std::fs::write(directory.join("secret"), "0123456789abcdef0123456789abcdef").expect("writable");
    })
}
