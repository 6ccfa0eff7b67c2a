//! Whether the screen pop precedes the INVITE, and how quickly a desktop command reaches the phone.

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
const KEY_MAX_MS: f64 = 100.0;

/// Simulates the agent desktop: like the web page, it reloads the desk after each event, from any node that responds.
struct Screen {
    /// The id and time of each call's screen pop.
    cards: Arc<Mutex<Vec<(String, Instant)>>>,
    is_over: Arc<AtomicBool>,
}

impl Screen {
    fn open(nodes: Vec<Api>) -> Self {
        let screen = Self { cards: Arc::default(), is_over: Arc::default() };
        let (cards, is_over) = (Arc::clone(&screen.cards), Arc::clone(&screen.is_over));
        std::thread::spawn(move || {
            for api in nodes.iter().cycle() {
                if is_over.load(Ordering::Relaxed) {
                    return;
                }
                follow(api, &cards, &is_over);
                // The web page also backs off before it reconnects.
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        screen
    }

    /// The call id and time of the screen pop at `index`, if it has happened.
    fn card(&self, count: usize) -> Option<(String, Instant)> {
        self.cards.lock().expect("no panic").get(count).cloned()
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
    }
}

/// Reloads the desk after each event from this node, for as long as it responds.
fn follow(api: &Api, cards: &Mutex<Vec<(String, Instant)>>, is_over: &AtomicBool) {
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
            let mut cards = cards.lock().expect("no panic");
            if cards.iter().all(|(known, _)| known != call) {
                cards.push((call.to_owned(), Instant::now()));
            }
        }
        loop {
            match events.poll() {
                _ if is_over.load(Ordering::Relaxed) => return,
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
    let pressed = Instant::now();
    let answer = api.post("/v1/commands", &command).expect("a response");
    assert_eq!(answer.status, 200, "{}", answer.text);
    let told = phone.ended(DEADLINE).and_then(|view| view.ended);
    told.expect("the phone receives the BYE").saturating_duration_since(pressed)
}

fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1_000.0
}

#[test]
#[ignore = "make test-long PART=load"]
fn card_is_there_when_the_phone_begins_to_ring() {
    let mut cluster = Cluster::start_with("customers.toml", |folder| {
        let file = folder.join("customers.toml");
        let site = std::fs::read_to_string(&file).expect("readable site file");
        let queue = "[[queue]]\nname = \"main\"\n";
        assert!(site.contains(queue));
        let site = site.replace(queue, &format!("{queue}wrap_s = 0\n"));
        std::fs::write(file, site).expect("writable directory");
    });
    let customer = json!({"name": "王伟", "numbers": ["01020000010"]});
    let made = cluster.api(1).post("/v1/customers", &customer);
    assert_eq!(made.expect("a response").status, 200);
    let agent = Phone::new("127.0.0.67".parse().expect("an address"), "1001", &cluster.password("1001"), 440);
    assert_eq!(agent.register(cluster.service(1), 3_600), Some(200));
    let town = "127.0.0.71".parse().expect("an address");
    let caller = Phone::new(town, "01020000010", "", 620);
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    let words = ["token", "create", "--role", "agent", "--agent", "a1"];
    let (code, token, err) = cluster.command(&words);
    assert_eq!(code, 0, "{err}");
    let token = token.trim();
    let nodes = cluster.apis();
    let screen = Screen::open(nodes.iter().map(|api| api.with_token(token)).collect());

    let (mut ahead, mut keys, mut before) = (Vec::new(), Vec::new(), 0);
    for offer in 0..OFFERS {
        // Phones retain the audio of their calls, so prune the ended ones.
        agent.forget_ended(DEADLINE);
        caller.forget_ended(DEADLINE);
        let earlier = agent.calls().len();
        if offer == OFFERS / 2 {
            let victim = cluster.leader();
            cluster.kill(victim);
            println!("node {victim}, the leader, is killed, and the next call arrives immediately");
        }
        let call = caller.call(cluster.service(offer % 6), "4008");
        let rings = agent.incoming(earlier, DEADLINE);
        let rings = rings.unwrap_or_else(|| panic!("offer {offer}: {:?}", call.view()));
        let (id, shown) = eventually(DEADLINE, "the screen pop arrives", || screen.card(offer));
        let rang = rings.view().began;
        before += usize::from(shown <= rang);
        ahead.push(ms(rang.saturating_duration_since(shown)));
        if shown > rang {
            println!("offer {offer}: the screen pop is {:?} late", shown - rang);
        }
        rings.answer();
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        // The queue answered the caller long ago, so that proves nothing. Until the agent's answer is committed, the
        // hang-up command would decline the offer.
        eventually(DEADLINE, "the agent is talking", || {
            let agent = cluster.any_api().get("/v1/agents/a1").ok()?;
            (agent.json["state"] == "talking").then_some(())
        });
        keys.push(ms(hang_up(&cluster, token, &id, &rings)));
        let told = call.ended(DEADLINE);
        assert!(told.is_some(), "offer {offer}: the caller is released");
    }
    let line = |times: &[f64]| {
        let [half, most, longest] = [0.5, 0.99, 1.0].map(|share| quantile(times, share));
        format!("p50 {half:.1}, p99 {most:.1}, max {longest:.1} ms")
    };
    println!("{before} of {OFFERS} screen pops arrived before the INVITE");
    println!("lead time: {}", line(&ahead));
    println!("command to phone: {}", line(&keys));
    assert_eq!(before, OFFERS, "the screen pop arrives first");
    assert!(quantile(&keys, 0.99) <= KEY_MAX_MS);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
