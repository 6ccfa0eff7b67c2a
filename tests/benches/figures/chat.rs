//! Web chat under load: latency to the agent's screen, memory, and the effect on call set-up.

mod seed;

use std::collections::HashMap;
use std::fmt::Write as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant, UNIX_EPOCH};

use serde_json::json;
use strowger_tests::api::Api;
use strowger_tests::bench::{EFFECT_ROUNDS, median_percentile, p99_effect, scale_factor, setting};
use strowger_tests::browser::{self, Browser};
use strowger_tests::chat::Visitor;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::eventually;
use strowger_tests::resource_usage::resident_kib;

use crate::compare::server::Server;
use crate::compare::{EXTENSIONS, callers, registrations, start_callees};
use crate::{CALL_RATE, assert_successful, extension, write_users};

const OPEN: usize = 1_000;
const AGENTS: u32 = 100;
const STORED: f64 = 100_000.0;
/// Messages on screen before the first sample.
const TRANSCRIPT: usize = 200;
const SAMPLES: f64 = 1_000.0;
/// Interval between messages from one visitor.
const INTERVAL: Duration = Duration::from_secs(20);
/// Interval between messages in the chat on screen.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(60);
const LOAD_EARLIER: &str = "document.querySelector('#transcript .earlier')?.click();
    document.querySelectorAll('#transcript .bubble').length";
/// A script that records each message's latency in the page. The text of a message is its send time. The script
/// measures from a timer set in an animation frame, because that fires after layout and paint.
const OBSERVE: &str = "window.latencies = [];
    new MutationObserver((changes) => changes.flatMap((change) => [...change.addedNodes]).forEach((node) => {
        const sent = /<([0-9a-f]+)>/.exec(node.textContent);
        if (sent) requestAnimationFrame(() => setTimeout(() => latencies.push(Date.now() - parseInt(sent[1], 16))));
    })).observe(document.querySelector('#transcript'), { childList: true, subtree: true })";

/// Runs the benchmark and appends its section.
pub fn measure(text: &mut String) {
    let (chromium, scale) = (browser::install(), scale_factor());
    let [open, stored] = [OPEN as f64, STORED].map(|count| (count * scale.min(1.0)) as usize);
    let (mut cluster, started) = (Cluster::start_with("figures.toml", write_site), Instant::now());
    let entries = seed::closed_chats(&mut cluster, stored);
    assert!(entries <= AGENTS as usize, "each token commits one entry");
    eprintln!("{stored} chats seeded in {:.0?}", started.elapsed());
    let (apis, pids) = (cluster.apis(), [1, 2, 3].map(|node| cluster.pid(node)));
    let token =
        |n| cluster.command(&["token", "create", "--role", "agent", "--agent", &format!("a{n}")]).1.trim().to_owned();
    let tokens: Vec<String> = (0..AGENTS).map(token).collect();
    let server = Server::Strowger(cluster);
    assert_successful(
        "registrations",
        &registrations(&server, EXTENSIONS / 2).calls(EXTENSIONS / 2, 500).max_concurrent(50).run(),
        EXTENSIONS / 2,
    );
    let _phones = start_callees();
    let calls = (1_100.0 * scale) as u32;
    call_setup(&server, CALL_RATE);
    let rounds = || [(); EFFECT_ROUNDS].map(|()| call_setup(&server, calls));
    let unloaded = rounds();

    let (mut probe, mut visitors) = open_chats(&apis, open);
    let is_running = &AtomicBool::new(true);
    let (loaded, on_screen, fetched) = scope(|threads| {
        let desktops = tokens.iter().enumerate().skip(1).map(|(n, token)| (n, Api::new(apis[n % 3].base(), token)));
        let desktops: Vec<_> =
            desktops.map(|(n, api)| threads.spawn(move || follow_inbox(&api, n, is_running))).collect();
        threads.spawn(|| send(&mut visitors, INTERVAL / open as u32, |_| is_running.load(Ordering::Relaxed)));
        let url = format!("{}/agent#token={}", apis[1].base(), tokens[0]);
        let _stop = StopGuard(is_running);
        let loaded = rounds();
        let on_screen = chromium
            .filter(|_| setting("WORK").is_none_or(|work| work != "calls"))
            .map(|chromium| screen_latencies(&chromium, &url, &mut probe, (SAMPLES * scale) as u32));
        is_running.store(false, Ordering::Relaxed);
        let fetched: Vec<f64> = desktops.into_iter().flat_map(|desktop| desktop.join().expect("no panic")).collect();
        (loaded, on_screen, fetched)
    });
    let memory_mb = pids.map(resident_kib).into_iter().fold(0.0, f64::max) * 1.024e-3;
    let _ = writeln!(
        text,
        "## Web chat\n\n{open} open chats with {AGENTS} agents, beside {stored} closed one-message conversations. Each \
         visitor writes every 20 s. One agent uses Chromium on another node than the visitor, and watches a chat that \
         starts at {TRANSCRIPT} messages and gets four more a second. A sample ends after the paint. The other agents \
         make the inbox's requests without a browser. Calls arrive at {CALL_RATE} a second, before Chromium starts. \
         Their percentiles are medians of {EFFECT_ROUNDS} rounds before the chats open, and of as many after.\n\n\
         | Latency | p50, ms | p99, ms | Samples |\n|---|---|---|---|"
    );
    for (name, rounds) in [
        ("Visitor to the agent's screen", on_screen.as_slice()),
        ("Visitor to the other agents' HTTP clients", &[fetched]),
        ("Call setup without open chats", &unloaded),
        ("Call setup with them", &loaded),
    ] {
        let [p50, p99] = [50, 99].map(|percent| median_percentile(rounds, percent));
        let _ = writeln!(text, "| {name} | {p50:.1} | {p99:.1} | {} |", rounds.concat().len());
    }
    let ratio = p99_effect(&loaded, &unloaded);
    let _ =
        writeln!(text, "\nRatio of the call setup p99: {ratio}. The largest node has {memory_mb:.0} MB resident.\n");
}

/// Stops the load threads if a measurement panics.
struct StopGuard<'a>(&'a AtomicBool);

impl Drop for StopGuard<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

fn write_site(directory: &Path) {
    write_users(directory);
    let path = directory.join("figures.toml");
    let mut site = std::fs::read_to_string(&path).expect("the fixture was copied");
    site.push_str(
        "[[queue]]\nname = 'main'\n[[chat]]\nname = 'web'\nqueue = 'main'\nauto_accept = true\nreply_s = 0\n\
         connections_per_address = 10000\nchats_per_hour = 1000000\nmessages_per_minute = 1000000\n",
    );
    for n in 0..AGENTS {
        let (extension, capacity) = (extension(EXTENSIONS + n), OPEN / AGENTS as usize);
        let _ = writeln!(
            site,
            "[[agent]]\nid = 'a{n}'\nextension = '{extension}'\nqueues = ['main']\nsigned_in = true\nassume_inbox = true\ncapacity = {{ chat = {capacity} }}"
        );
    }
    std::fs::write(path, site).expect("a temporary directory");
}

/// Latencies from the authenticated INVITE to its 200, in ms.
fn call_setup(server: &Server, calls: u32) -> Vec<f64> {
    let counts = callers(server, "0").calls(calls, CALL_RATE).response_times().run();
    assert_successful("calls", &counts, calls);
    counts.response_ms
}

/// Opens `count` chats, and gives the first one in agent `a0`'s inbox a long transcript. Returns that chat's visitor,
/// and all the other visitors.
fn open_chats(apis: &[Api], count: usize) -> (Visitor, Vec<Visitor>) {
    let mut visitors: Vec<Visitor> = (0..count).map(|n| Visitor::new(apis[n % 3].base(), n)).collect();
    visitors.iter_mut().for_each(|visitor| visitor.send_message("hello"));
    let inbox = apis[0].get("/v1/agents/a0/inbox").expect("an inbox").json;
    let first = inbox["interactions"][0]["id"].as_str().expect("a0 has chats");
    let position = visitors.iter().position(|visitor| visitor.path().ends_with(first));
    let mut probe = visitors.remove(position.expect("its visitor"));
    probe.connect(apis[0].base()).expect("node 1 is up");
    for n in 2..=TRANSCRIPT {
        probe.send_message(&format!("Message {n}: the parcel was due on Monday, and is not here."));
    }
    (probe, visitors)
}

fn now_ms() -> u128 {
    UNIX_EPOCH.elapsed().expect("after 1970").as_millis()
}

/// Sends on a fixed schedule without waiting for acknowledgements, to avoid coordinated omission.
fn send(visitors: &mut [Visitor], interval: Duration, should_continue: impl Fn(u32) -> bool) {
    let (started, count) = (Instant::now(), visitors.len());
    for n in (0..u32::MAX).take_while(|n| should_continue(*n)) {
        sleep((interval * n).saturating_sub(started.elapsed()));
        let message = json!({"type": "message", "id": n.to_string(), "text": format!("<{:x}>", now_ms())});
        visitors[n as usize % count].write(&message).expect("the chat is open");
    }
}

/// Follows an inbox as the desktop does, and returns the latency of each message.
fn follow_inbox(api: &Api, agent: usize, is_running: &AtomicBool) -> Vec<f64> {
    let (mut version, mut cursors, mut latencies) = (String::new(), HashMap::new(), Vec::new());
    while is_running.load(Ordering::Relaxed) {
        // An idle long poll outlasts the client's timeout.
        let Ok(inbox) = api.get(&format!("/v1/agents/a{agent}/inbox?after={version}")) else {
            continue;
        };
        inbox.json["version"].as_str().expect("a version").clone_into(&mut version);
        for row in inbox.json["interactions"].as_array().expect("a list") {
            let id = row["id"].as_str().expect("an id");
            let after = cursors.entry(id.to_owned()).or_insert(1_u64);
            if row["messages"] == *after {
                continue;
            }
            for message in api.list(&format!("/v1/interactions/{id}/messages?after={after}")).expect("messages") {
                let sent_ms =
                    u128::from_str_radix(message["text"].as_str().expect("a text").trim_matches(['<', '>']), 16)
                        .expect("a time");
                latencies.push((now_ms() - sent_ms) as f64);
                *after += 1;
            }
        }
    }
    latencies
}

/// Opens the agent desktop in Chromium, sends `count` messages, and returns the time in ms from sending each to the
/// frame that shows it.
fn screen_latencies(chromium: &Path, url: &str, visitor: &mut Visitor, count: u32) -> Vec<f64> {
    let mut page = Browser::start(chromium, (1366, 768));
    page.open(url);
    page.wait_for_text_in(TIMEOUT, "#transcript", &format!("Message {TRANSCRIPT}:"));
    eventually(TIMEOUT, "the whole transcript is loaded", || (page.eval(LOAD_EARLIER) == TRANSCRIPT).then_some(()));
    // Chromium's start-up would compete with the nodes.
    sleep(Duration::from_secs(3));
    page.eval(OBSERVE);
    send(std::slice::from_mut(visitor), PROBE_INTERVAL, |n| n < count);
    eventually(TIMEOUT, "every message is shown once", || {
        serde_json::from_value::<Vec<f64>>(page.eval("latencies")).ok().filter(|all| all.len() == count as usize)
    })
}
