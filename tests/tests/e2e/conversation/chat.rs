//! Web chat over its WebSocket: resuming, isolation, limits, callbacks and the survey.

mod browser;
mod presence;
mod thresholds;

use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::channel_failover::{self, CUSTOMERS, Remote};
use strowger_tests::chat::Visitor;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

fn start(chat_keys: &str) -> Cluster {
    Cluster::start_with("chat.toml", |directory| {
        let path = directory.join("chat.toml");
        let site = std::fs::read_to_string(&path).expect("the fixture was copied");
        std::fs::write(path, site + chat_keys).expect("a temporary directory");
    })
}

/// Posts to node 2, because the tests kill node 1.
fn post(cluster: &Cluster, path: &str, body: &Value) -> Value {
    let response = cluster.api(2).post(path, body).expect("node 2 is up");
    assert!(response.status < 300, "{path}: {}", response.text);
    response.json
}

fn get(cluster: &Cluster, path: &str) -> Value {
    cluster.api(2).get(path).expect("node 2 is up").json
}

/// Connects an agent's inbox and signs the agent in.
fn sign_in(cluster: &Cluster, agent: &str) {
    get(cluster, &format!("/v1/agents/{agent}/inbox"));
    post(cluster, "/v1/commands", &json!({"id": agent, "type": "agent_sign_in", "agent": agent}));
}

fn add_customer(cluster: &Cluster) -> Value {
    let customer = json!({"name": "Anna Meyer", "numbers": ["+493023125100"], "fields": {"email": "anna@example.com"}});
    post(cluster, "/v1/customers", &customer)["id"].clone()
}

fn assert_result(visitor: &mut Visitor, request: &Value, result: &str) {
    assert_eq!(visitor.request(request).as_deref(), Some(result), "{request}");
}

#[test]
fn visitor_resumes_without_gaps_and_sees_only_its_own_chat() {
    let mut cluster = start("auto_accept = true");
    let nodes = cluster.apis();
    add_customer(&cluster);
    let mut anna = Visitor::new(nodes[0].base(), 1);
    assert_eq!(anna.status["online"], false);
    let first =
        json!({"type": "message", "id": "1", "text": "你好", "name": "Anna Meyer", "email": "anna@example.com"});
    assert_result(&mut anna, &first, "ack");
    let mut other = Visitor::new(nodes[1].base(), 2);
    other.send_message("second");
    assert_eq!([&anna.status["position"], &other.status["position"]], [1, 2]);
    let path = anna.path();
    let row = get(&cluster, &path);
    assert_eq!(json!([row["claimed"], row["customer"]]), json!(["anna@example.com", null]));
    sign_in(&cluster, "a1");
    anna.read_until(|frame| frame["agent"] == "Li Na").expect("an agent joins");

    // More than one page of replies, none of which the visitor has read.
    let replies: Vec<String> = (0..55).map(|n| format!("reply {n}")).collect();
    post(&cluster, &format!("{path}/messages"), &json!({"text": "internal", "note": true}));
    for text in &replies {
        post(&cluster, &format!("{path}/messages"), &json!({"text": text}));
    }
    cluster.kill(1);
    eventually(DEADLINE, "the retried message is acknowledged", || {
        anna.connect(nodes[1].base())?;
        anna.request(&first).filter(|result| result == "ack")
    });
    assert_eq!((anna.texts("visitor"), anna.texts("agent")), (vec!["你好".to_owned()], replies));
    other.messages = vec![anna.messages[0].clone()];
    other.connect(nodes[1].base()).expect("connected");
    assert_eq!(other.texts("agent"), [""; 0], "a cursor gives no access");

    post(&cluster, &format!("{path}/commands"), &json!({"type": "close"}));
    anna.read_until(|frame| frame["survey"] == "How was this chat?").expect("the survey");
    for _retry in 0..2 {
        assert_result(&mut anna, &json!({"type": "survey", "id": "2", "score": 4, "comment": "Quick"}), "ack");
    }
    assert_eq!(get(&cluster, &path)["score"], 4);
    assert_eq!(get(&cluster, &format!("{path}/messages")).to_string().matches("Quick").count(), 1);
    anna.send_message("one more thing");
    assert_ne!(anna.path(), path, "a message after the close starts a new chat");
}

#[test]
fn origins_rates_and_callbacks_are_limited() {
    let cluster = start("chats_per_hour = 1\nconnections_per_address = 2");
    let api = cluster.api(2);
    assert!(api.download("/chat/widget.js").expect("served").len() < 30_000);
    let handshake_status =
        |origin: &str| match ureq::get(format!("{}/chat/socket", api.base())).header("origin", origin).call() {
            Err(ureq::Error::StatusCode(status)) => status,
            response => response.expect("node 2 is up").status().as_u16(),
        };
    assert_eq!(["https://www.shop.example", "http://127.0.0.1:8099", api.base()].map(handshake_status), [204; 3]);
    assert_eq!(
        ["https://myshop.example", "https://www.shop.example.org", "http://www.shop.example", "null"]
            .map(handshake_status),
        [403; 4]
    );
    let [mut first, mut second] = [1, 2].map(|number| Visitor::new(api.base(), number));
    assert_eq!(handshake_status(api.base()), 429);
    first.send_message("hello");
    assert_result(&mut second, &json!({"type": "message", "id": "1", "text": "hello"}), "SW0831");
    for (length, is_accepted) in [(4_001, false), (4_000, true), (0, false)] {
        let result = first.request(&json!({"type": "message", "id": "1", "text": "好".repeat(length)}));
        assert_eq!(result.expect("a response") == "ack", is_accepted, "{length}");
    }

    let customer = add_customer(&cluster);
    for (number, result) in [
        ("112", "SW0832"),
        ("1001", "SW0832"),
        ("0900 1234567", "SW0832"),
        ("+43 1 2345678", "SW0832"),
        ("030 23125100", "ack"),
        ("030 23125101", "SW0831"),
    ] {
        assert_result(&mut second, &json!({"type": "callback", "id": number, "number": number}), result);
    }
    let callback = eventually(DEADLINE, "the callback", || api.list("/v1/callbacks")?.pop());
    assert_eq!(callback["customer"], customer);
    let carrier = Phone::at(([127, 0, 0, 71], 5070).into(), "carrier", "", 620);
    let agent = Phone::new([127, 0, 0, 67].into(), "1001", &cluster.password("1001"), 440);
    agent.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    assert_eq!(agent.register(cluster.service(1), 600), Some(200));
    sign_in(&cluster, "a1");
    let call = carrier.incoming(0, DEADLINE).expect("the visitor is called");
    call.answer();
    eventually(DEADLINE, "the visitor hears the agent", || call.audio().detects_tone(440).then_some(()));
    let invite = format!("{:?}", call.peer_message());
    assert!(invite.contains("sip:03023125100@") && invite.contains("3023125000@"), "{invite}");
}

struct Visitors {
    nodes: Vec<String>,
    visitors: Vec<Visitor>,
}

impl Remote for Visitors {
    fn send(&mut self, n: usize, text: &str) -> Result<(), String> {
        let visitor = &mut self.visitors[n % CUSTOMERS];
        let result = visitor.request(&json!({"type": "message", "id": n.to_string(), "text": text}));
        if result.as_deref() == Some("ack") {
            return Ok(());
        }
        self.nodes.rotate_left(1);
        visitor.connect(&self.nodes[0]);
        Err(format!("{result:?}"))
    }

    fn received(&mut self) -> Vec<String> {
        for visitor in &mut self.visitors {
            visitor.connect(&self.nodes[0]);
        }
        self.visitors.iter().flat_map(|visitor| visitor.texts("agent")).collect()
    }
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn no_message_is_lost_while_nodes_are_killed() {
    let mut cluster = start("chats_per_hour = 10000\nmessages_per_minute = 100000\nconnections_per_address = 500");
    let nodes: Vec<String> = cluster.apis().iter().map(|api| api.base().to_owned()).collect();
    let visitors = (0..CUSTOMERS).map(|n| Visitor::new(&nodes[n % 3], n)).collect();
    channel_failover::run(&mut cluster, "chat", Visitors { nodes, visitors });
}
