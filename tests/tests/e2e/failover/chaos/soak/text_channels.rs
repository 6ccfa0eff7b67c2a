//! E-mail, SMS, web chat and a messenger. In each contact a new customer sends a message, is routed to an agent and
//! gets a reply, and the conversation is closed.

use std::collections::BTreeMap;
use std::net::{IpAddr, Shutdown, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::time::Instant;

use serde_json::{Value, json};
use strowger_tests::binaries;
use strowger_tests::channel_failover::Remote;
use strowger_tests::chat::Visitor;
use strowger_tests::cluster::node_number;
use strowger_tests::mock_server::{Response, serve, serve_http};
use strowger_tests::netns_cluster::{NetnsCluster, nth_phone_ip};
use strowger_tests::poll::{DEADLINE, eventually};

use super::SURVIVOR;
use super::stored_data::Stored;
use super::workload::{Audit, Nodes, Workload};
use crate::conversation::email::provider::Provider;
use crate::conversation::email::{field, mail};
use crate::conversation::sms::Smsc;
use crate::failover::chaos::load::agents_device;

/// The account name is chosen so that rendezvous hashing places its connectors on the survivor, where leaks are
/// measured. Killing a connector's node is covered by each channel's own failover test.
const ACCOUNT: &str = "help";
const BRIDGE_SECRET: &str = "0123456789abcdef0123";
const BRIDGE_PORT: u16 = 4_790;
const IMAP_PORT: u16 = 1_993;
const SMTP_PORT: u16 = 1_587;

/// Starts the providers. `smpp` is the path of the npm module.
pub fn workloads(cluster: &NetnsCluster, smpp: &str) -> Vec<Box<dyn Workload>> {
    binaries::ip("address add 127.0.0.1/32 dev lo").expect("the test's own namespace");
    let mail = Provider::listen(&cluster.file(""), &provider_ip().to_string());
    let smsc = Smsc::start(smpp);
    for port in [IMAP_PORT, SMTP_PORT, smsc.port.parse().expect("a port")] {
        forward(port);
    }
    for (name, secret) in [("sms.secret", "secret12"), ("bridge.secret", BRIDGE_SECRET)] {
        std::fs::write(cluster.file(name), secret).expect("writable");
    }
    vec![workload(mail), workload(smsc), workload(Chat::default()), workload(Bridge::start())]
}

pub fn await_connectors(cluster: &NetnsCluster) {
    eventually(2 * DEADLINE, "all three connectors run on the survivor", || {
        let mut actors = cluster.any_api().list("/v1/actors")?;
        actors
            .retain(|actor| actor["kind"] == "connector" && node_number(&actor["node"]) == Some(cluster.id(SURVIVOR)));
        (actors.len() == 3).then_some(())
    });
}

fn provider_ip() -> IpAddr {
    nth_phone_ip(14)
}

/// Lets the nodes reach a server on this namespace's 127.0.0.1.
fn forward(port: u16) {
    let copy = |mut from: &TcpStream, mut to: &TcpStream| {
        let _ = std::io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Both);
    };
    serve((provider_ip(), port), move |node| {
        let server = TcpStream::connect(("127.0.0.1", port))?;
        server.set_nodelay(true)?;
        std::thread::scope(|scope| {
            scope.spawn(|| copy(node, &server));
            copy(&server, node);
        });
        Ok(())
    });
}

/// The customers' side of a channel.
trait FarEnd: Send + 'static {
    const CHANNEL: &str;

    fn account_keys(&self) -> String;

    /// Resends customer `n`'s message until it is acknowledged.
    fn send_question(&mut self, n: usize, text: &str, nodes: &Nodes);

    /// Waits for the reply, if the customer has to fetch it.
    fn read_reply(&mut self, _n: usize, _nodes: &Nodes) {}

    /// All replies that have arrived, including duplicates.
    fn replies(&mut self) -> Vec<String>;
}

struct Conversations<F> {
    far_end: F,
    /// For each completed contact, the time span in which its reply was in flight.
    spans: BTreeMap<usize, [Instant; 2]>,
}

fn workload(far_end: impl FarEnd) -> Box<dyn Workload> {
    Box::new(Conversations { far_end, spans: BTreeMap::new() })
}

fn texts(channel: &str, n: usize) -> [String; 2] {
    ["question", "reply"].map(|kind| format!("{channel} {kind} {n}"))
}

impl<F: FarEnd> Workload for Conversations<F> {
    fn name(&self) -> &'static str {
        F::CHANNEL
    }

    /// Sets `interruptible`, because otherwise an agent in a conversation is shown as talking, which the checks would
    /// report as a stuck call.
    fn site_sections(&self) -> String {
        let (name, device, keys) = (F::CHANNEL, agents_device(), self.far_end.account_keys());
        format!(
            "[[queue]]\nname = '{name}'\nwrap_s = 0\n\
             [[agent]]\nid = '{name}'\ncontact = 'sip:{name}@{device}'\nqualify_s = 0\nqueues = ['{name}']\n\
             signed_in = true\nassume_inbox = true\ncapacity = {{{name} = 5}}\n\
             [[{name}]]\nname = '{ACCOUNT}'\nqueue = '{name}'\nauto_accept = true\ninterruptible = true\n{keys}\n"
        )
    }

    fn contact(&mut self, n: usize, nodes: &Nodes) {
        let (api, [question, reply]) = (nodes.survivor(), texts(F::CHANNEL, n));
        let message = |path: &str, text: &str| {
            let transcript = api.list(&format!("{path}/messages"))?;
            transcript.into_iter().find(|message| message["text"] == text)
        };
        self.far_end.send_question(n, &question, nodes);
        let path = eventually(2 * DEADLINE, &format!("{question} reaches its agent"), || {
            let open = api.list(&format!("/v1/interactions?agent={}", F::CHANNEL))?;
            let path = format!("/v1/interactions/{}", field(open.first()?, "id"));
            message(&path, &question).map(|_| path)
        });
        let start = Instant::now();
        nodes.post(n, &format!("{path}/messages"), &json!({"text": reply}));
        eventually(2 * DEADLINE, &format!("{reply} leaves the outbox"), || {
            message(&path, &reply).filter(|sent| !matches!(field(sent, "status"), "queued" | "sending"))
        });
        self.spans.insert(n, [start, Instant::now()]);
        self.far_end.read_reply(n, nodes);
        nodes.post(n, &format!("{path}/commands"), &json!({"type": "close"}));
    }

    fn verify(&mut self, stored: &Stored, audit: &mut Audit) -> String {
        let (messages, replies, mut unknown) = (stored.index("messages", "text"), self.far_end.replies(), 0);
        let statuses = |text: &str| Vec::from_iter(messages(text).into_iter().map(|row| field(row, "status")));
        for (n, span) in &self.spans {
            let [question, reply] = texts(F::CHANNEL, *n);
            let (inbound, outbound) = (statuses(&question), statuses(&reply));
            audit.check(inbound == ["received"], || format!("{question} is {inbound:?}"));
            let copies = replies.iter().filter(|text| **text == reply).count();
            let is_valid = match (&outbound[..], copies) {
                (["sent" | "delivered"], 1) => true,
                (["unknown"], 0 | 1) => {
                    unknown += 1;
                    audit.was_interrupted(*span)
                }
                _ => false,
            };
            audit.check(is_valid, || format!("{reply} is {outbound:?} and arrived {copies} times"));
        }
        format!("{} conversations, {} replies arrived, {unknown} unknown", self.spans.len(), replies.len())
    }
}

impl FarEnd for Provider {
    const CHANNEL: &str = "email";

    fn account_keys(&self) -> String {
        let ip = provider_ip();
        format!(
            "address = 'support@example.com'\npassword_file = 'mail.secret'\nca_file = 'mail.pem'\n\
             imap = 'imaps://{ip}:{IMAP_PORT}'\nsmtp = 'smtp://{ip}:{SMTP_PORT}?tls=required'"
        )
    }

    fn send_question(&mut self, n: usize, text: &str, _: &Nodes) {
        self.deliver(mail(&format!("customer{n}"), "", text));
    }

    fn replies(&mut self) -> Vec<String> {
        self.received()
    }
}

impl FarEnd for Smsc {
    const CHANNEL: &str = "sms";

    fn account_keys(&self) -> String {
        let (ip, port) = (provider_ip(), &self.port);
        format!("url = 'smpp://{ip}:{port}'\nuser = 'main'\npassword_file = 'sms.secret'\nfrom = '10690'")
    }

    fn send_question(&mut self, n: usize, text: &str, _: &Nodes) {
        // A non-zero last digit triggers a fault in the mock SMSC.
        let from = format!("+4915112{n:05}0");
        let pdu = json!({"text": text, "data_coding": 8, "receipted_message_id": format!("m{n}")});
        eventually(2 * DEADLINE, text, || self.try_deliver("main", &from, pdu.clone()).then_some(()));
    }

    fn replies(&mut self) -> Vec<String> {
        self.received()
    }
}

#[derive(Default)]
struct Chat {
    visitor: Option<Visitor>,
    replies: Vec<String>,
}

impl FarEnd for Chat {
    const CHANNEL: &str = "chat";

    fn account_keys(&self) -> String {
        "chats_per_hour = 100000\nmessages_per_minute = 100000".to_owned()
    }

    fn send_question(&mut self, n: usize, text: &str, nodes: &Nodes) {
        let visitor = self.visitor.insert(Visitor::disconnected(n));
        nodes.retry(n, |api| {
            visitor.connect(api.base()).ok_or("no connection")?;
            let response = visitor.request(&json!({"type": "message", "id": n.to_string(), "text": text}));
            let response = response.ok_or("no response")?;
            (response == "ack").then_some(()).ok_or(response)
        });
    }

    fn read_reply(&mut self, n: usize, nodes: &Nodes) {
        let mut visitor = self.visitor.take().expect("a question was sent");
        let is_reply = |frame: &Value| frame["type"] == "message" && frame["from"] == "agent";
        nodes.retry(n, |api| {
            if visitor.messages.iter().any(is_reply) || visitor.read_until(is_reply).is_some() {
                return Ok(());
            }
            visitor.connect(api.base());
            Err("no reply".to_owned())
        });
        // Reconnect to fetch any missed messages, which would include a duplicate reply.
        visitor.connect(nodes.survivor().base());
        self.replies.extend(visitor.texts("agent"));
    }

    fn replies(&mut self) -> Vec<String> {
        self.replies.clone()
    }
}

/// A messenger bridge, with the requests that it has received.
struct Bridge(Receiver<Value>);

impl Bridge {
    fn start() -> Self {
        let (sender, requests) = channel();
        serve_http((provider_ip(), BRIDGE_PORT), move |request| {
            sender.send(request.json()).ok()?;
            Some(Response::new(200, "ok"))
        });
        Self(requests)
    }
}

impl FarEnd for Bridge {
    const CHANNEL: &str = "connector";

    fn account_keys(&self) -> String {
        let ip = provider_ip();
        format!("url = 'http://{ip}:{BRIDGE_PORT}/'\ninside = true\nsecret_file = 'bridge.secret'")
    }

    fn send_question(&mut self, n: usize, text: &str, nodes: &Nodes) {
        let body = json!({"id": n.to_string(), "from": format!("user{n}"), "text": text});
        nodes.retry(n, |api| {
            let response = api.with_token(BRIDGE_SECRET).post(&format!("/connectors/{ACCOUNT}/messages"), &body)?;
            (response.status == 200).then_some(()).ok_or(response.text)
        });
    }

    /// Delivery is at least once, so a bridge deduplicates by id.
    fn replies(&mut self) -> Vec<String> {
        let messages = self.0.try_iter().filter(|request| request["type"] == "message");
        let by_id = messages.map(|message| (message["id"].to_string(), field(&message, "text").to_owned()));
        BTreeMap::from_iter(by_id).into_values().collect()
    }
}
