//! Voice bots and listen-only streams.

mod audio;

use std::fs;
use std::net::TcpListener;
use std::process::Command;
use std::sync::Arc;

use serde_json::{Value, json};
use strowger_tests::bot::{Bot, incoming};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::programs;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::operations::http_proxy::{Server, apply, has_namespace, self_signed, succeed};

const CALLER_HZ: u32 = 440;
const AGENT_HZ: u32 = 700;
const BOT_HZ: u32 = 1_000;
const SITE: &str = r#"
[[number]]
number = "4001"
target = "flow:front"
public = true

[[queue]]
name = "fallback"

[[flow]]
name = "front"
steps = [
  {set = "_private", to = "x"},
  {bot = "ada", handover = ["queue:main"], otherwise = "queue:fallback"},
  {when = "intent", is = "billing", go = "queue:main"},
  {go = "hang_up"},
]

[[flow_test]]
begins = "flow:front"
bot_data = {intent = "billing"}
ends = "queue:main"

[[secret]]
name = "card"
title = "Card"
ask = "Your card?"
digits = "2"
check_digit = true

[[bot]]
name = "ada"
fields = ["intent", "summary"]
parameters = {language = "zh"}
"#;
/// The tests read and answer pings only intermittently.
const LONG_TIMEOUTS: &str = "timeout_s = 60\nfirst_audio_s = 0\n";
const TLS: &str = "ca_file = 'bot.pem'\n[[credential]]\nname = 'ada'\napplies_to = ['bot:ada']\n\
    header = 'X-API-Key'\nsecret_file = 'bot.secret'\n";

struct Scene {
    cluster: Cluster,
    server: TcpListener,
    caller: Phone,
    agent: Phone,
}

impl Scene {
    fn start(nodes: u8, environment: &[(&str, &str)]) -> Self {
        let cluster = Cluster::sized_in(nodes, "basic.toml", |folder| {
            self_signed(folder, "bot", "IP:127.0.0.1,IP:192.0.2.80");
            let site = include_str!("../../../sites/basic.toml")
                .replace("ring_s = 3", "record = 'always'")
                .replace("digest =", "recording_notice = 'hello.wav'\nrecording_refuse_key = '9'\ndigest =");
            fs::write(folder.join("basic.toml"), site).expect("writable");
            fs::write(folder.join("bot.secret"), "s3cret").expect("writable");
            let pairs = environment.iter();
            pairs.map(|(name, value)| (name.to_string(), value.replace("DIR", &folder.to_string_lossy()))).collect()
        });
        let agent = Phone::new([127, 0, 0, 81].into(), "1001", &cluster.password("1001"), AGENT_HZ);
        assert_eq!(agent.register(cluster.service(1), 600), Some(200));
        succeed(cluster.client().args(["agent", "sign-in", "a1"]));
        let server = TcpListener::bind("127.0.0.1:0").expect("a free port");
        Self { cluster, server, caller: Phone::new([127, 0, 0, 82].into(), "5550001", "", CALLER_HZ), agent }
    }

    /// Applies [`SITE`], followed by extra bot settings and further sections.
    fn configure(&self, rest: &str) {
        let rest = rest.replace("SERVER", &self.server.local_addr().expect("bound").to_string());
        let applied = apply(&self.cluster, &format!("{SITE}{rest}"));
        assert_eq!(applied.0, 0, "{applied:?}");
    }

    fn call(&self) -> Call {
        self.caller.call(self.cluster.service(0), "4001")
    }

    fn accept(&self) -> Bot {
        Bot::accept(incoming(&self.server))
    }

    fn run(&self, command: &str) -> String {
        succeed(self.cluster.client().args(command.split(' ')))
    }

    fn shows(&self, path: &str, text: &str) {
        eventually(DEADLINE, &format!("{path} has {text}"), || {
            self.cluster.any_api().get(path).ok().filter(|response| response.json.to_string().contains(text))
        });
    }

    /// Asserts that the only call went to the fallback queue for `reason`, and hangs it up.
    fn falls_back(&self, call: &Call, reason: &str) {
        let calls = || self.cluster.any_api().list("/v1/calls");
        let row = eventually(DEADLINE, reason, || calls()?.into_iter().find(|row| row["queue"] == "fallback"));
        call.hang_up();
        eventually(DEADLINE, "the call ends", || calls().filter(Vec::is_empty));
        let why = self.run(&format!("why {}", row["id"].as_str().expect("an id")));
        assert!(
            why.split_whitespace().collect::<Vec<_>>().join(" ").contains(&format!("Voice bot ada {reason}")),
            "{why}"
        );
    }

    fn kill_owner(&mut self) {
        self.cluster.kill(self.cluster.holder(self.cluster.service(0)));
    }
}

fn hears(call: &Call, hz: u32) {
    eventually(DEADLINE, &format!("the caller receives {hz} Hz"), || call.audio().hears(hz).then_some(()));
}

#[test]
fn bot_hands_over_with_data_and_the_stream_follows_the_recording() {
    let scene = Scene::start(1, &[]);
    scene.configure(&format!(
        "url = 'wss://SERVER/ws'\n{LONG_TIMEOUTS}{TLS}[[stream]]\nname = 'asr'\nurl = 'ws://SERVER'\ntimeout_s = 60\nqueues = ['main']"
    ));
    let folder = scene.cluster.site_folder();
    let chain = vec![CertificateDer::from_pem_file(folder.join("bot.pem")).expect("PEM")];
    let key = PrivateKeyDer::from_pem_file(folder.join("bot.key")).expect("PEM");
    let tls = ServerConfig::builder().with_no_client_auth().with_single_cert(chain, key).expect("a key pair");
    let tls = ServerConnection::new(Arc::new(tls)).expect("valid");
    let call = scene.call();
    let mut bot = Bot::accept(StreamOwned::new(tls, incoming(&scene.server)));
    let id = bot.start["callSid"].as_str().expect("an id").to_owned();
    assert_eq!(bot.headers["x-api-key"], "s3cret");
    assert_eq!(bot.start["customParameters"], json!({"from_number": "5550001", "to_number": "4001", "language": "zh"}));
    bot.hears("inbound", Some(CALLER_HZ));

    bot.play_tone(BOT_HZ, 90);
    bot.send("mark", json!({"name": "\"问候\""}));
    hears(&call, BOT_HZ);
    call.audio().dial("#");
    assert_eq!(bot.until("dtmf"), json!({"track": "inbound_track", "digit": "#"}));
    bot.send("clear", Value::Null);
    assert_eq!(bot.until("mark")["name"], "\"问候\"");

    bot.send("data", json!({"summary": "账单\n有误", "caller": "+1"}));
    assert_eq!(bot.until("error")["message"], "variable \"caller\" was rejected: add it to `fields`");
    bot.send("handover", json!({"to": "queue:main"}));
    assert_eq!(bot.until("stop")["callSid"], id);
    scene.agent.incoming(0, DEADLINE).expect("an offer").answer();
    scene.shows("/v1/desk?agent=a1", r#""summary":"账单 有误""#);
    scene.shows(&format!("/v1/calls/{id}/sentence"), "Voice bot ada handed over to queue:main.");

    let mut stream = scene.accept();
    assert_eq!(stream.start["callSid"], id);
    assert_eq!(stream.start["customParameters"]["agent"], "a1");
    stream.hears("outbound", Some(AGENT_HZ));
    scene.run(&format!("call pause {id}"));
    stream.hears("inbound", None);
    scene.run(&format!("call resume {id}"));
    stream.hears("inbound", Some(CALLER_HZ));
    scene.run(&format!("call secret {id}"));
    stream.hears("inbound", None);
    call.audio().dial("18");
    stream.hears("inbound", Some(CALLER_HZ));
    call.audio().dial("9");
    stream.until("stop");
    assert!(call.view().ended.is_none());
}

#[test]
fn failing_bot_sends_the_caller_to_otherwise() {
    let scene = Scene::start(1, &[]);
    scene.configure(&format!("url = 'ws://SERVER'\n{LONG_TIMEOUTS}"));
    for (result, ends) in [("failed", "queue:fallback"), ("completed", "hang_up"), ("queue:main", "queue:main")] {
        let walked: Value =
            serde_json::from_str(&scene.run(&format!("flow test front --bot {result} --output json"))).expect("JSON");
        assert_eq!(walked["ends"], ends);
    }
    for (event, body, reason) in [
        ("media", json!({"payload": "?"}), "sent an invalid message"),
        ("handover", json!({"to": "extension:1001"}), "chose a destination that is not"),
    ] {
        let (call, mut bot) = (scene.call(), scene.accept());
        bot.send(event, body);
        scene.falls_back(&call, reason);
    }
    let call = scene.call();
    drop(scene.accept());
    scene.falls_back(&call, "dropped the connection");
    let (call, mut bot) = (scene.call(), scene.accept());
    bot.socket.close(None).expect("open");
    scene.falls_back(&call, "dropped the connection");
    let call = scene.call();
    drop(incoming(&scene.server));
    scene.falls_back(&call, "was unreachable");
    scene.shows("/v1/alarms", "SW0960");

    let (call, mut bot) = (scene.call(), scene.accept());
    call.audio().watch_for(BOT_HZ);
    bot.play_tone(BOT_HZ, 1);
    bot.socket.close(None).expect("open");
    call.ended(DEADLINE).expect("the flow continues to its end");
    assert!(call.audio().watched_at().is_some(), "queued audio outlasts the connection");

    scene.configure("url = 'ws://SERVER'\nfirst_audio_s = 1");
    let (call, mut bot) = (scene.call(), scene.accept());
    // The caller's tone counts as speech, which extends the timeout.
    for _ in 0..100 {
        bot.until("media");
    }
    scene.falls_back(&call, "timed out");
}

#[test]
fn streams_reconnect_with_the_same_call_id() {
    let mut scene = Scene::start(3, &[]);
    for (keys, reason) in
        [("timeout_s = 2", "timed out"), ("idle_s = 1", "was silent"), ("max_s = 1", "reached its time limit")]
    {
        scene.configure(&format!("url = 'ws://SERVER'\nfirst_audio_s = 0\n{keys}"));
        let (call, _bot) = (scene.call(), scene.accept());
        scene.falls_back(&call, reason);
    }
    let bot_only = format!("url = 'ws://SERVER'\n{LONG_TIMEOUTS}");
    scene.configure(&format!("{bot_only}[[stream]]\nname = 'asr'\nurl = 'ws://SERVER'\ntimeout_s = 60"));
    let (call, mut first) = (scene.call(), scene.accept());
    first.send("data", json!({"intent": "billing"}));
    scene.shows("/v1/calls", "billing");
    let owner = scene.cluster.holder(scene.cluster.service(0));
    scene.kill_owner();
    let mut second = scene.accept();
    assert_eq!(second.start["callSid"], first.start["callSid"]);
    assert_eq!(second.start["customParameters"]["intent"], "billing");
    assert_eq!(second.start["customParameters"]["resumed"], "true");
    second.hears("inbound", Some(CALLER_HZ));
    second.play_tone(BOT_HZ, 3);
    hears(&call, BOT_HZ);
    scene.cluster.restart(owner);
    second.socket.close(None).expect("open");
    scene.agent.incoming(0, DEADLINE).expect("an offer").answer();

    drop(scene.accept());
    let _reconnected = scene.accept();
    scene.kill_owner();
    let mut stream = scene.accept();
    assert_eq!(stream.start["callSid"], first.start["callSid"]);
    stream.hears("inbound", Some(CALLER_HZ));
    stream.hears("outbound", Some(AGENT_HZ));
    scene.configure(&bot_only);
    stream.until("stop");
}

#[test]
#[ignore = "make test-long PART=interop"]
fn pipecat_bot_works_over_wss_through_a_proxy() {
    let python = succeed(Command::new(programs::repository().join("packaging/setup.sh")).arg("pipecat"));
    assert!(has_namespace());
    let mut scene = Scene::start(
        3,
        &[
            ("STROWGER__PROXY__URL", "http://127.0.0.1:3128"),
            ("STROWGER__PROXY__USER", "pbx"),
            ("STROWGER__PROXY__PASSWORD_FILE", "DIR/bot.secret"),
        ],
    );
    programs::ip("address add 192.0.2.80/32 dev lo").expect("the test's own namespace");
    let folder = scene.cluster.site_folder();
    let script = format!("'{}' '{}'", python.trim(), programs::fixture("fixtures/pipecat-bot.py").display());
    let _bot = Server::start(&folder, &script, "192.0.2.80:443");
    scene.configure(&format!("url = 'wss://192.0.2.80/ws'\n{LONG_TIMEOUTS}{TLS}"));
    scene.falls_back(&scene.call(), "was unreachable");
    fs::write(
        folder.join("proxy.conf"),
        "Port 3128\nListen 127.0.0.1\nTimeout 60\nBasicAuth pbx s3cret\nLogLevel Error\n",
    )
    .expect("writable");
    let _proxy = Server::start(&folder, "tinyproxy -d -c proxy.conf", "127.0.0.1:3128");

    let call = scene.call();
    hears(&call, BOT_HZ);
    call.audio().dial("1");
    hears(&call, CALLER_HZ);
    scene.kill_owner();
    hears(&call, BOT_HZ);
    call.audio().dial("12");
    scene.agent.incoming(0, DEADLINE).expect("an offer").answer();
    hears(&call, AGENT_HZ);
    scene.shows("/v1/desk?agent=a1", r#""summary":"5550001 pressed 2""#);
}
