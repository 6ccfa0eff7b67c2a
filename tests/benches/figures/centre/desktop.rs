//! Simulates voice agents' desktops: sends the HTTP requests of a desktop with its default tab open, without the cost
//! of running a browser.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::thread::{JoinHandle, sleep};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::api::{Api, ApiResponse};
use strowger_tests::binaries::repository;
use strowger_tests::poll::eventually;

pub const OUTCOME: &str = "resolved";
const NOTE: &str = "The parcel was due on Monday. Sent the tracking link.";
const WRAP_UP: Duration = Duration::from_secs(3);
const TIMEOUT: Duration = Duration::from_secs(30);

const POLL: Duration = Duration::from_secs(2);
const PRESENCE: Duration = Duration::from_secs(5);
const DISCOVERY: Duration = Duration::from_secs(60);

/// Snippets of the desktop's JavaScript that this simulation mirrors. If one of them changes, the benchmark fails until
/// this module is updated to match.
const MIRRORED: [(&str, &str); 11] = [
    ("agent.js", "DISCOVERY_MS = 60_000;"),
    ("agent.js", "[link.learnNodes(), loadFaxLines()]"),
    ("agent.js", "every(POLL_MS, () => {\n    refresh();"),
    ("agent.js", "await store.link.readLive('/v1/desk');"),
    ("link.js", "!== 'interaction.message') this.#changed();"),
    ("desk/store.js", "POLL_MS = 2000;"),
    ("desk/inbox.js", "!hasInbox()) await sleep(POLL_MS);"),
    ("desk/inbox.js", "hasInbox() || !store.desk?.voice_only;"),
    ("desk/tools.js", "PRESENCE_MS = 5000;"),
    ("desk/tools.js", "let active = 'directory';"),
    ("desk/tools.js", ">= PRESENCE_MS || desk.state !== previous?.state"),
];

/// Open desktops, closed when dropped.
#[derive(Default)]
pub struct Desktops {
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct Shared {
    is_closed: AtomicBool,
    requests: AtomicU64,
    screen_pops: AtomicU64,
    wrap_ups: AtomicU64,
}

struct Desktop {
    api: Api,
    agent: String,
    shared: Arc<Shared>,
    desk: Value,
    directory_due: Instant,
    wrap_up_due: Option<Instant>,
}

impl Desktops {
    /// Opens the desktops of agents `a0`, `a1` and so on, spread over the nodes.
    pub fn open(nodes: &[Api], agents: u32) -> Self {
        for (file, code) in MIRRORED {
            let source = std::fs::read_to_string(repository().join("node/web").join(file));
            assert!(source.is_ok_and(|source| source.contains(code)), "{file} lacks `{code}`: update {}", file!());
        }
        let mut desktops = Self::default();
        for (n, node) in (0..agents).zip(nodes.iter().cycle()) {
            let agent = format!("a{n}");
            let created = body("token", node.post("/v1/tokens", &json!({"role": "agent", "agent": agent})));
            let api = Api::with_timeout(node.base(), created["token"].as_str().expect("a token"), TIMEOUT);
            eventually(TIMEOUT, "the token is applied", || api.get("/v1/desk").ok().filter(|desk| desk.status == 200));
            let desktop = Desktop {
                api,
                agent,
                shared: Arc::clone(&desktops.shared),
                desk: Value::Null,
                directory_due: Instant::now(),
                wrap_up_due: None,
            };
            desktops.threads.push(std::thread::spawn(move || {
                // Stagger the start, because real desktops do not poll in lockstep.
                sleep(POLL * n / agents);
                desktop.run();
            }));
        }
        desktops
    }

    pub fn requests(&self) -> u64 {
        self.shared.requests.load(Relaxed)
    }

    /// Panics unless all desktops are still running and `calls` calls have had a screen pop and an outcome.
    pub fn assert_handled(&self, calls: u32) {
        assert!(!self.threads.iter().any(JoinHandle::is_finished), "a desktop failed");
        for (description, count) in [
            ("every call had a screen pop", &self.shared.screen_pops),
            ("every call has an outcome", &self.shared.wrap_ups),
        ] {
            eventually(TIMEOUT, description, || (count.load(Relaxed) >= calls.into()).then_some(()));
        }
    }
}

impl Drop for Desktops {
    fn drop(&mut self) {
        self.shared.is_closed.store(true, Relaxed);
        for thread in self.threads.drain(..) {
            let _ = thread.join();
        }
    }
}

impl Desktop {
    fn run(mut self) {
        let mut events = self.api.events("now").expect("the event stream opens");
        let (mut poll_due, mut discovery_due) = (Instant::now(), Instant::now());
        while !self.shared.is_closed.load(Relaxed) {
            let now = Instant::now();
            if now >= poll_due {
                poll_due += POLL;
                self.refresh();
                if self.desk["voice_only"] != true {
                    self.get(&format!("/v1/agents/{}/inbox", self.agent));
                }
            }
            if now >= discovery_due {
                discovery_due += DISCOVERY;
                self.get("/v1/nodes/addresses");
                self.get("/v1/fax-lines");
            }
            if self.wrap_up_due.take_if(|due| now >= *due).is_some() {
                self.command(json!({"type": "note", "text": NOTE}));
                self.command(json!({"type": "end_talk", "outcome": OUTCOME, "note": NOTE}));
                self.shared.wrap_ups.fetch_add(1, Relaxed);
                self.refresh();
            }
            // A browser coalesces the events that arrive during a read, so this is an upper bound.
            if events.poll().expect("the event stream stays open").is_some() {
                self.refresh();
            }
        }
    }

    fn refresh(&mut self) {
        let (desk, now) = (self.get_live("/v1/desk"), Instant::now());
        if now >= self.directory_due || desk["state"] != self.desk["state"] {
            self.directory_due = now + PRESENCE;
            self.get_live("/v1/desk/directory?q=");
        }
        if let Some(customer) = desk["card"]["customer"]["id"].as_str()
            && self.desk["card"]["customer"]["id"] != customer
        {
            self.get(&format!("/v1/interactions?state=all&customer={customer}&limit=10"));
            self.shared.screen_pops.fetch_add(1, Relaxed);
        }
        if desk["wrap_up"].is_object() && self.desk["wrap_up"].is_null() {
            self.wrap_up_due = Some(now + WRAP_UP);
        }
        self.desk = desk;
    }

    fn get(&self, path: &str) -> Value {
        self.shared.requests.fetch_add(1, Relaxed);
        body(path, self.api.get(path))
    }

    fn get_live(&self, path: &str) -> Value {
        self.shared.requests.fetch_add(1, Relaxed);
        body(path, self.api.get_local(path))
    }

    /// Sends a command for the current call.
    fn command(&self, mut command: Value) {
        let id = format!("page_{}", self.shared.requests.fetch_add(1, Relaxed));
        command["id"] = id.as_str().into();
        command["call"] = self.desk["call"]["id"].clone();
        body(&command.to_string(), self.api.post_with_key("/v1/commands", &id, &command));
    }
}

fn body(request: &str, response: Result<ApiResponse, String>) -> Value {
    let response = response.unwrap_or_else(|error| panic!("{request}: {error}"));
    assert!(response.status < 300, "{request}: {}", response.text);
    response.json
}
