//! The SMS channel, tested against an SMSC built on the npm package `smpp`, and against Kannel.

mod gateways;
mod smpp;
mod twilio;

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

/// An external server process, killed when the test ends.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// The mock SMSC, which runs `tests/fixtures/smsc.mjs`.
pub(crate) struct Smsc {
    pub(crate) port: String,
    control: Api,
    _process: Process,
}

impl Smsc {
    pub(crate) fn start(module: &str) -> Self {
        let mut node = Command::new("node");
        node.arg(binaries::fixture("fixtures/smsc.mjs")).arg(module);
        let mut process =
            Process(node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Node is installed"));
        let mut line = String::new();
        BufReader::new(process.0.stdout.take().expect("piped")).read_line(&mut line).expect("it starts");
        let (port, control) = line.trim().split_once(' ').expect("two ports");
        Self { port: port.to_owned(), control: Api::new(&format!("http://127.0.0.1:{control}"), ""), _process: process }
    }

    /// Delivers an inbound SMS to the cluster. Returns true if the PDU was acknowledged.
    pub(crate) fn try_deliver(&self, user: &str, from: &str, mut pdu: Value) -> bool {
        (pdu["user"], pdu["from"]) = (json!(user), json!(from.trim_start_matches('+')));
        self.control.post("/deliver", &pdu).is_ok_and(|response| response.json == 0)
    }

    fn deliver(&self, user: &str, from: &str, pdu: Value) {
        eventually(DEADLINE, "the PDU is acknowledged", || self.try_deliver(user, from, pdu.clone()).then_some(()));
    }

    /// Scripts the SMSC's next responses for a recipient. The last response repeats indefinitely, and 0 means success.
    fn script_responses(&self, to: &str, responses: &Value) {
        self.control.post("/script", &json!([to.trim_start_matches('+'), responses])).expect("the SMSC runs");
    }

    fn submitted(&self, field: &str, value: &str) -> Vec<Value> {
        let mut all = self.control.list("/submitted").expect("the SMSC runs");
        all.retain(|part| part[field] == value.trim_start_matches('+'));
        all
    }
}

pub(crate) fn install(tool: &str) -> String {
    let (code, out, error) = binaries::run(Command::new(binaries::repository().join("packaging/setup.sh")).arg(tool));
    assert_eq!(code, 0, "{error}");
    out.trim().to_owned()
}

/// Starts a cluster with SMS accounts, each given as a name and extra TOML settings.
fn start(accounts: impl FnOnce(&Smsc) -> Vec<(&'static str, String)>) -> (Cluster, Smsc) {
    let (module, mut smsc) = (install("smpp"), None);
    let cluster = Cluster::start_with("sms.toml", |dir| {
        let mut site = std::fs::read_to_string(dir.join("sms.toml")).expect("the fixture");
        for (name, settings) in accounts(smsc.insert(Smsc::start(&module))) {
            let password = if name == "wrong" { "guess" } else { "secret12" };
            std::fs::write(dir.join(name), password).expect("writable");
            site += &format!(
                "[[sms]]\nname = '{name}'\nqueue = 'main'\nfrom = '10690'\npassword_file = '{name}'\n{settings}\n"
            );
        }
        std::fs::write(dir.join("sms.toml"), site).expect("writable");
    });
    (cluster, smsc.expect("it was started"))
}

fn cli(cluster: &Cluster, args: &[&str]) -> Value {
    let (code, out, error) = cluster.command(&[args, &["--json"][..]].concat());
    assert_eq!(code, 0, "{args:?}: {error}");
    serde_json::from_str(&out).expect("JSON")
}

/// Sends an SMS through the CLI, and returns the id of its conversation.
fn send(cluster: &Cluster, account: &str, to: &str, text: &str) -> String {
    let sent = cli(cluster, &["interaction", "send", &format!("sms:{account}"), text, "--to", to]);
    sent["interaction"].as_str().expect("an id").to_owned()
}

/// Waits until the values of `field` in the messages exchanged with `number` equal `expected`, in order.
#[track_caller]
fn expect_messages(cluster: &Cluster, number: &str, field: &str, expected: &[&str]) -> Vec<Value> {
    let (api, mut messages) = (cluster.any_api(), Vec::new());
    let matched = strowger_tests::poll::poll_until(DEADLINE, || {
        messages.clear();
        for conversation in
            api.list(&format!("/v1/interactions?state=all&address={}", number.replace('+', "%2B")))?.iter().rev()
        {
            messages.extend(api.list(&format!("/v1/interactions/{}/messages", conversation["id"].as_str()?))?);
        }
        messages.iter().map(|message| message[field].as_str()).eq(expected.iter().copied().map(Some)).then_some(())
    });
    assert!(matched.is_some(), "expected {expected:?} in {messages:#?}");
    messages
}

fn expect_alarm(cluster: &Cluster, text: &str) {
    eventually(DEADLINE, text, || cluster.any_api().get("/v1/alarms").ok().filter(|alarms| alarms.text.contains(text)));
}

fn texts(parts: &[Value]) -> Vec<&str> {
    parts.iter().filter_map(|part| part["text"].as_str()).collect()
}
