//! Measures whether the screen pop reaches the agent before the INVITE, and how quickly a desktop command reaches the
//! phone.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde_json::json;
use strowger_tests::agent_calls::quantile;
use strowger_tests::api::Api;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};

const OFFERS: usize = 1_000;
/// A desktop command must reach the phone within this time.
const COMMAND_LATENCY_MAX_MS: f64 = 100.0;

/// Simulates the agent desktop. Like the web page, it refetches `/v1/desk` after each event, from any node that
/// responds.
struct Screen {
    /// The id and time of each call's screen pop.
    pops: Arc<Mutex<Vec<(String, Instant)>>>,
    stop: Arc<AtomicBool>,
}

impl Screen {
    fn open(nodes: Vec<Api>) -> Self {
        let screen = Self { pops: Arc::default(), stop: Arc::default() };
        let (pops, stop) = (Arc::clone(&screen.pops), Arc::clone(&screen.stop));
        std::thread::spawn(move || {
            for api in nodes.iter().cycle() {
                if stop.load(Ordering::Relaxed) {
                    return;
                }
                record_screen_pops(api, &pops, &stop);
                // The web page also backs off before it reconnects.
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        screen
    }

    /// The call id and time of the screen pop at `index`, if it has happened.
    fn screen_pop(&self, index: usize) -> Option<(String, Instant)> {
        self.pops.lock().expect("no panic").get(index).cloned()
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

/// Refetches `/v1/desk` after each event from this node and records new screen pops, until the node stops responding.
fn record_screen_pops(api: &Api, pops: &Mutex<Vec<(String, Instant)>>, stop: &AtomicBool) {
    let Ok(mut events) = api.events("") else {
        return;
    };
    loop {
        let Ok(desk) = api.get("/v1/desk") else {
            return;
        };
        let call = desk.json["call"]["id"].as_str();
        let call = call.filter(|_| desk.json["card"]["customer"]["name"].is_string());
        if let Some(call) = call {
            let mut pops = pops.lock().expect("no panic");
            if pops.iter().all(|(known, _)| known != call) {
                pops.push((call.to_owned(), Instant::now()));
            }
        }
        loop {
            match events.poll() {
                _ if stop.load(Ordering::Relaxed) => return,
                Ok(None) => {}
                Ok(Some(_)) => break,
                Err(_) => return,
            }
        }
    }
}

/// Hangs up through the desktop API. Returns the time until the phone receives the BYE.
fn hang_up(cluster: &Cluster, token: &str, call: &str, phone: &Call) -> Duration {
    let api = cluster.any_api().with_token(token);
    let command = json!({ "id": format!("end_{call}"), "type": "call_hangup", "call": call });
    let sent_at = Instant::now();
    let response = api.post("/v1/commands", &command).expect("a response");
    assert_eq!(response.status, 200, "{}", response.text);
    let ended_at = phone.ended(DEADLINE).and_then(|view| view.ended);
    ended_at.expect("the phone receives the BYE").saturating_duration_since(sent_at)
}

fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1_000.0
}

#[test]
#[ignore = "make test-long PART=load"]
fn screen_pop_arrives_before_the_phone_rings() {
    let mut cluster = Cluster::start_with("customers.toml", |dir| {
        let file = dir.join("customers.toml");
        let site = std::fs::read_to_string(&file).expect("readable site file");
        let queue = "[[queue]]\nname = \"main\"\n";
        assert!(site.contains(queue));
        let site = site.replace(queue, &format!("{queue}wrap_s = 0\n"));
        std::fs::write(file, site).expect("writable directory");
    });
    let customer = json!({"name": "王伟", "numbers": ["01020000010"]});
    let created = cluster.api(1).post("/v1/customers", &customer);
    assert_eq!(created.expect("a response").status, 200);
    let agent = Phone::new("127.0.0.67".parse().expect("an address"), "1001", &cluster.password("1001"), 440);
    assert_eq!(agent.register(cluster.service(1), 3_600), Some(200));
    let address = "127.0.0.71".parse().expect("an address");
    let caller = Phone::new(address, "01020000010", "", 620);
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    let args = ["token", "create", "--role", "agent", "--agent", "a1"];
    let (code, token, err) = cluster.command(&args);
    assert_eq!(code, 0, "{err}");
    let token = token.trim();
    let nodes = cluster.apis();
    let screen = Screen::open(nodes.iter().map(|api| api.with_token(token)).collect());

    let (mut lead_times_ms, mut command_ms, mut in_time) = (Vec::new(), Vec::new(), 0);
    for offer in 0..OFFERS {
        // Phones retain the audio of their calls, so prune the ended ones.
        agent.prune_ended(DEADLINE);
        caller.prune_ended(DEADLINE);
        let calls_before = agent.calls().len();
        if offer == OFFERS / 2 {
            let victim = cluster.leader();
            cluster.kill(victim);
            println!("node {victim}, the leader, is killed, and the next call arrives immediately");
        }
        let call = caller.call(cluster.service(offer % 6), "4008");
        let ringing = agent.incoming(calls_before, DEADLINE);
        let ringing = ringing.unwrap_or_else(|| panic!("offer {offer}: {:?}", call.view()));
        let (id, popped_at) = eventually(DEADLINE, "the screen pop arrives", || screen.screen_pop(offer));
        let rang_at = ringing.view().started;
        in_time += usize::from(popped_at <= rang_at);
        lead_times_ms.push(ms(rang_at.saturating_duration_since(popped_at)));
        if popped_at > rang_at {
            println!("offer {offer}: the screen pop is {:?} late", popped_at - rang_at);
        }
        ringing.answer();
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        // The queue answers the caller before any agent does, so wait for the agent's state instead. Until the agent's
        // answer is committed, the hang-up command would decline the offer.
        eventually(DEADLINE, "the agent is talking", || {
            let agent = cluster.any_api().get("/v1/agents/a1").ok()?;
            (agent.json["state"] == "talking").then_some(())
        });
        command_ms.push(ms(hang_up(&cluster, token, &id, &ringing)));
        let ended = call.ended(DEADLINE);
        assert!(ended.is_some(), "offer {offer}: the caller is released");
    }
    let format_percentiles = |times: &[f64]| {
        let [p50, p99, longest] = [0.5, 0.99, 1.0].map(|fraction| quantile(times, fraction));
        format!("p50 {p50:.1}, p99 {p99:.1}, max {longest:.1} ms")
    };
    println!("{in_time} of {OFFERS} screen pops arrived before the INVITE");
    println!("lead time: {}", format_percentiles(&lead_times_ms));
    println!("command to phone: {}", format_percentiles(&command_ms));
    assert_eq!(in_time, OFFERS, "the screen pop arrives first");
    assert!(quantile(&command_ms, 0.99) <= COMMAND_LATENCY_MAX_MS);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
