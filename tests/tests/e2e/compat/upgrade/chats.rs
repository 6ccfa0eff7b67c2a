//! Web chats during the upgrade. Each side retries a message on the next node until it is acknowledged.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::chat::Visitor;
use strowger_tests::netns_cluster::NetnsCluster;
use strowger_tests::netns_cluster::site::Site;
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::chaos::load::agents_device;

/// One visitor per node. This is also the number of chats that one agent can handle.
const VISITORS: usize = 3;
const AGENT: &str = "c001";
const PAUSE: Duration = Duration::from_millis(200);
/// The chat account. It is `interruptible`, because otherwise a chat shows its agent as talking, which the checks would
/// mistake for a stuck call.
const ACCOUNT: &str = r#"
[[chat]]
name = "support"
queue = "chat"
auto_accept = true
interruptible = true
messages_per_minute = 100000
"#;

pub fn add_to(site: Site) -> Site {
    site.queue("chat", 0, 0).agents(&format!("{AGENT}-{AGENT}"), agents_device(), "chat", true).append(ACCOUNT)
}

pub struct Chats {
    /// The number of completed rounds. In each round, every visitor sends a question and gets a reply.
    rounds: Arc<AtomicUsize>,
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Vec<Visitor>>,
}

impl Chats {
    pub fn start(cluster: &NetnsCluster) -> Self {
        let nodes: Vec<Api> = cluster.numbers().map(|node| cluster.api(node)).collect();
        nodes[0].get(&format!("/v1/agents/{AGENT}/inbox")).expect("the inbox connects");
        let rounds = Arc::new(AtomicUsize::new(0));
        let stop = Arc::new(AtomicBool::new(false));
        let (completed, stopped) = (Arc::clone(&rounds), Arc::clone(&stop));
        let thread = std::thread::spawn(move || {
            let connect = |n: usize| Visitor::new(nodes[n % nodes.len()].base(), n);
            let mut visitors: Vec<Visitor> = (0..VISITORS).map(connect).collect();
            while !stopped.load(Ordering::Relaxed) {
                let round = completed.load(Ordering::Relaxed);
                for visitor in &mut visitors {
                    exchange_messages(&nodes, visitor, round);
                    std::thread::sleep(PAUSE);
                }
                completed.store(round + 1, Ordering::Relaxed);
            }
            visitors
        });
        Self { rounds, stop, thread }
    }

    /// Waits for a whole round that starts after now.
    pub fn assert_progress(&self) {
        let before = self.rounds.load(Ordering::Relaxed);
        eventually(DEADLINE, "the chats continue", || (self.rounds.load(Ordering::Relaxed) > before + 1).then_some(()));
    }

    /// Asserts that each visitor and every node has each acknowledged message once, and in order.
    pub fn finish(self, cluster: &NetnsCluster) {
        self.stop.store(true, Ordering::Relaxed);
        let visitors = self.thread.join().expect("every message is acknowledged");
        let rounds = self.rounds.load(Ordering::Relaxed);
        let sent: Vec<String> = (0..rounds).flat_map(texts_of_round).collect();
        let is_last = |message: &Value| message["text"] == sent[sent.len() - 1];
        for mut visitor in visitors {
            if !visitor.messages.iter().any(is_last) {
                visitor.read_until(is_last);
            }
            let path = visitor.path();
            assert_eq!(texts(&visitor.messages), sent, "{path} at its visitor");
            for node in cluster.numbers() {
                let api = cluster.api(node);
                let stored = eventually(DEADLINE, "the node has the last reply", || {
                    transcript(&api, &path).filter(|all| all.iter().any(is_last))
                });
                assert_eq!(texts(&stored), sent, "{path} on node {node}");
                let chat = api.get(&path).expect("the node runs").json;
                assert_eq!(chat["agent"], AGENT, "{chat}");
            }
        }
        let count = VISITORS * sent.len();
        println!("  {count} messages in {VISITORS} chats, each stored and delivered once");
    }
}

fn texts_of_round(round: usize) -> [String; 2] {
    ["question", "reply"].map(|kind| format!("{kind}-{round}"))
}

fn exchange_messages(nodes: &[Api], visitor: &mut Visitor, round: usize) {
    let [question, reply] = texts_of_round(round);
    let mut rotation = nodes.iter().cycle().skip(round);
    let frame = json!({"type": "message", "id": question, "text": question});
    eventually(DEADLINE, &question, || {
        let is_acknowledged = visitor.request(&frame).as_deref() == Some("ack");
        if !is_acknowledged {
            visitor.connect(rotation.next()?.base());
        }
        is_acknowledged.then_some(())
    });
    let path = format!("{}/messages", visitor.path());
    let body = json!({"id": reply, "text": reply});
    eventually(DEADLINE, &reply, || {
        let response = rotation.next()?.post(&path, &body).ok()?;
        (response.status < 300).then_some(())
    });
}

fn transcript(api: &Api, path: &str) -> Option<Vec<Value>> {
    let mut messages: Vec<Value> = Vec::new();
    loop {
        let after = messages.last().and_then(|last| last["seq"].as_u64());
        let page = api.list(&format!("{path}/messages?after={}", after.unwrap_or(0)))?;
        if page.is_empty() {
            return Some(messages);
        }
        messages.extend(page);
    }
}

fn texts(messages: &[Value]) -> Vec<&str> {
    let texts = messages.iter().map(|message| message["text"].as_str());
    texts.map(Option::unwrap_or_default).collect()
}
