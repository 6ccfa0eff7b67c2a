//! Voice bots and listen-only streams.

mod audio;
mod siprec;

use std::fs;
use std::net::TcpListener;
use std::process::Command;
use std::sync::Arc;

use serde_json::{Value, json};
use strowger_tests::binaries;
use strowger_tests::bot::{Bot, incoming};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio_rustls::rustls::{ServerConfig, ServerConnection, StreamOwned};

use crate::operations::http_proxy::{Server, apply, enter_namespace, run_ok, self_signed};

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
/// Bot settings with relaxed timeouts, because the tests read the socket, and so answer pings, only intermittently.
const LONG_TIMEOUTS: &str = "timeout_s = 60\nfirst_audio_s = 0\n";
const TLS: &str = "ca_file = 'bot.pem'\n[[credential]]\nname = 'ada'\napplies_to = ['bot:ada']\n\
    header = 'X-API-Key'\nsecret_file = 'bot.secret'\n";

struct Fixture {
    cluster: Cluster,
    server: TcpListener,
    caller: Phone,
    agent: Phone,
}

impl Fixture {
    fn start(nodes: u8, environment: &[(&str, &str)]) -> Self {
        let cluster = Cluster::sized_with_env(nodes, "basic.toml", |dir| {
            self_signed(dir, "bot", "IP:127.0.0.1,IP:192.0.2.80");
            let site = include_str!("../../../sites/basic.toml")
                .replace("ring_s = 3", "record = 'always'")
                .replace("digest =", "recording_notice = 'hello.wav'\nrecording_refuse_key = '9'\ndigest =");
            fs::write(dir.join("basic.toml"), site).expect("writable");
            fs::write(dir.join("bot.secret"), "s3cret").expect("writable");
            let pairs = environment.iter();
            pairs.map(|(name, value)| (name.to_string(), value.replace("DIR", &dir.to_string_lossy()))).collect()
        });
        let agent = Phone::new([127, 0, 0, 81].into(), "1001", &cluster.password("1001"), AGENT_HZ);
        assert_eq!(agent.register(cluster.service(1), 600), Some(200));
        run_ok(cluster.client().args(["agent", "sign-in", "a1"]));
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
        run_ok(self.cluster.client().args(command.split(' ')))
    }

    fn wait_for_text(&self, path: &str, text: &str) {
        eventually(DEADLINE, &format!("{path} has {text}"), || {
            self.cluster.any_api().get(path).ok().filter(|response| response.json.to_string().contains(text))
        });
    }

    /// Asserts that the only call went to the fallback queue for `reason`, and hangs it up.
    fn assert_fallback(&self, call: &Call, reason: &str) {
        let calls = || self.cluster.any_api().list("/v1/calls");
        let row = eventually(DEADLINE, reason, || calls()?.into_iter().find(|row| row["queue"] == "fallback"));
        call.hang_up();
        eventually(DEADLINE, "the call ends", || calls().filter(Vec::is_empty));
        let explanation = self.run(&format!("why {}", row["id"].as_str().expect("an id")));
        assert!(
            explanation.split_whitespace().collect::<Vec<_>>().join(" ").contains(&format!("Voice bot ada {reason}")),
            "{explanation}"
        );
    }

    fn kill_owner(&mut self) {
        self.cluster.kill(self.cluster.holder(self.cluster.service(0)));
    }
}

fn wait_for_tone(call: &Call, hz: u32) {
    eventually(DEADLINE, &format!("the caller receives {hz} Hz"), || call.audio().detects_tone(hz).then_some(()));
}

#[test]
fn bot_hands_over_with_data_and_stream_pauses_with_recording() {
    let fixture = Fixture::start(1, &[]);
    fixture.configure(&format!(
        "url = 'wss://SERVER/ws'\n{LONG_TIMEOUTS}{TLS}[[stream]]\nname = 'asr'\nurl = 'ws://SERVER'\ntimeout_s = 60\nqueues = ['main']"
    ));
    let dir = fixture.cluster.site_dir();
    let chain = vec![CertificateDer::from_pem_file(dir.join("bot.pem")).expect("PEM")];
    let key = PrivateKeyDer::from_pem_file(dir.join("bot.key")).expect("PEM");
    let builder = ServerConfig::builder_with_provider(strowger_types::tls_provider!().into());
    let builder = builder.with_safe_default_protocol_versions().expect("TLS versions");
    let tls = builder.with_no_client_auth().with_single_cert(chain, key).expect("a key pair");
    let tls = ServerConnection::new(Arc::new(tls)).expect("valid");
    let call = fixture.call();
    let mut bot = Bot::accept(StreamOwned::new(tls, incoming(&fixture.server)));
    let id = bot.start["callSid"].as_str().expect("an id").to_owned();
    assert_eq!(bot.headers["x-api-key"], "s3cret");
    assert_eq!(bot.start["customParameters"], json!({"from_number": "5550001", "to_number": "4001", "language": "zh"}));
    bot.wait_for_tone("inbound", Some(CALLER_HZ));

    bot.play_tone(BOT_HZ, 90);
    bot.send("mark", json!({"name": "\"问候\""}));
    wait_for_tone(&call, BOT_HZ);
    call.audio().send_dtmf("#");
    assert_eq!(bot.read_until("dtmf"), json!({"track": "inbound_track", "digit": "#"}));
    bot.send("clear", Value::Null);
    assert_eq!(bot.read_until("mark")["name"], "\"问候\"");

    bot.send("data", json!({"summary": "账单\n有误", "caller": "+1"}));
    assert_eq!(bot.read_until("error")["message"], "variable \"caller\" was rejected: add it to `fields`");
    bot.send("handover", json!({"to": "queue:main"}));
    assert_eq!(bot.read_until("stop")["callSid"], id);
    fixture.agent.incoming(0, DEADLINE).expect("an offer").answer();
    fixture.wait_for_text("/v1/desk?agent=a1", r#""summary":"账单 有误""#);
    fixture.wait_for_text(&format!("/v1/calls/{id}/sentence"), "Voice bot ada handed over to queue:main.");

    let mut stream = fixture.accept();
    assert_eq!(stream.start["callSid"], id);
    assert_eq!(stream.start["customParameters"]["agent"], "a1");
    stream.wait_for_tone("outbound", Some(AGENT_HZ));
    fixture.run(&format!("call pause {id}"));
    stream.wait_for_tone("inbound", None);
    fixture.run(&format!("call resume {id}"));
    stream.wait_for_tone("inbound", Some(CALLER_HZ));
    fixture.run(&format!("call secret {id}"));
    stream.wait_for_tone("inbound", None);
    call.audio().send_dtmf("18");
    stream.wait_for_tone("inbound", Some(CALLER_HZ));
    call.audio().send_dtmf("9");
    stream.read_until("stop");
    assert!(call.view().ended.is_none());
}

#[test]
fn bot_failure_routes_caller_to_fallback() {
    let fixture = Fixture::start(1, &[]);
    fixture.configure(&format!("url = 'ws://SERVER'\n{LONG_TIMEOUTS}"));
    for (result, destination) in [("failed", "queue:fallback"), ("completed", "hang_up"), ("queue:main", "queue:main")]
    {
        let trace: Value =
            serde_json::from_str(&fixture.run(&format!("flow test front --bot {result} --output json"))).expect("JSON");
        assert_eq!(trace["ends"], destination);
    }
    for (event, body, reason) in [
        ("media", json!({"payload": "?"}), "sent an invalid message"),
        ("handover", json!({"to": "extension:1001"}), "chose a destination that is not"),
    ] {
        let (call, mut bot) = (fixture.call(), fixture.accept());
        bot.send(event, body);
        fixture.assert_fallback(&call, reason);
    }
    let call = fixture.call();
    drop(fixture.accept());
    fixture.assert_fallback(&call, "dropped the connection");
    let (call, mut bot) = (fixture.call(), fixture.accept());
    bot.socket.close(None).expect("open");
    fixture.assert_fallback(&call, "dropped the connection");
    let call = fixture.call();
    drop(incoming(&fixture.server));
    fixture.assert_fallback(&call, "was unreachable");
    fixture.wait_for_text("/v1/alarms", "SW0960");

    let (call, mut bot) = (fixture.call(), fixture.accept());
    call.audio().watch_for(BOT_HZ);
    bot.play_tone(BOT_HZ, 1);
    bot.socket.close(None).expect("open");
    call.ended(DEADLINE).expect("the flow continues to its end");
    assert!(call.audio().watched_at().is_some(), "queued audio outlasts the connection");

    fixture.configure("url = 'ws://SERVER'\nfirst_audio_s = 1");
    let (call, mut bot) = (fixture.call(), fixture.accept());
    // The caller's tone counts as speech, which extends the timeout.
    for _ in 0..100 {
        bot.read_until("media");
    }
    fixture.assert_fallback(&call, "timed out");
}

#[test]
fn streams_reconnect_with_the_same_call_id() {
    let mut fixture = Fixture::start(3, &[]);
    for (settings, reason) in
        [("timeout_s = 2", "timed out"), ("idle_s = 1", "was silent"), ("max_s = 1", "reached its time limit")]
    {
        fixture.configure(&format!("url = 'ws://SERVER'\nfirst_audio_s = 0\n{settings}"));
        let (call, _bot) = (fixture.call(), fixture.accept());
        fixture.assert_fallback(&call, reason);
    }
    let bot_only = format!("url = 'ws://SERVER'\n{LONG_TIMEOUTS}");
    fixture.configure(&format!("{bot_only}[[stream]]\nname = 'asr'\nurl = 'ws://SERVER'\ntimeout_s = 60"));
    let (call, mut first) = (fixture.call(), fixture.accept());
    first.send("data", json!({"intent": "billing"}));
    fixture.wait_for_text("/v1/calls", "billing");
    let owner = fixture.cluster.holder(fixture.cluster.service(0));
    fixture.kill_owner();
    let mut second = fixture.accept();
    assert_eq!(second.start["callSid"], first.start["callSid"]);
    assert_eq!(second.start["customParameters"]["intent"], "billing");
    assert_eq!(second.start["customParameters"]["resumed"], "true");
    second.wait_for_tone("inbound", Some(CALLER_HZ));
    second.play_tone(BOT_HZ, 3);
    wait_for_tone(&call, BOT_HZ);
    fixture.cluster.restart(owner);
    second.socket.close(None).expect("open");
    fixture.agent.incoming(0, DEADLINE).expect("an offer").answer();

    drop(fixture.accept());
    let _reconnected = fixture.accept();
    fixture.kill_owner();
    let mut stream = fixture.accept();
    assert_eq!(stream.start["callSid"], first.start["callSid"]);
    stream.wait_for_tone("inbound", Some(CALLER_HZ));
    stream.wait_for_tone("outbound", Some(AGENT_HZ));
    fixture.configure(&bot_only);
    stream.read_until("stop");
}

#[test]
#[ignore = "make test-long PART=interop"]
fn pipecat_bot_works_over_wss_through_a_proxy() {
    let python = run_ok(Command::new(binaries::repository().join("packaging/setup.sh")).arg("pipecat"));
    assert!(enter_namespace());
    let mut fixture = Fixture::start(
        3,
        &[
            ("STROWGER__PROXY__URL", "http://127.0.0.1:3128"),
            ("STROWGER__PROXY__USER", "pbx"),
            ("STROWGER__PROXY__PASSWORD_FILE", "DIR/bot.secret"),
        ],
    );
    binaries::ip("address add 192.0.2.80/32 dev lo").expect("the test's own namespace");
    let dir = fixture.cluster.site_dir();
    let script = format!("'{}' '{}'", python.trim(), binaries::fixture("fixtures/pipecat-bot.py").display());
    let _bot = Server::start(&dir, &script, "192.0.2.80:443");
    fixture.configure(&format!("url = 'wss://192.0.2.80/ws'\n{LONG_TIMEOUTS}{TLS}"));
    fixture.assert_fallback(&fixture.call(), "was unreachable");
    fs::write(
        dir.join("proxy.conf"),
        "Port 3128\nListen 127.0.0.1\nTimeout 60\nBasicAuth pbx s3cret\nLogLevel Error\n",
    )
    .expect("writable");
    let _proxy = Server::start(&dir, "tinyproxy -d -c proxy.conf", "127.0.0.1:3128");

    let call = fixture.call();
    wait_for_tone(&call, BOT_HZ);
    call.audio().send_dtmf("1");
    wait_for_tone(&call, CALLER_HZ);
    fixture.kill_owner();
    wait_for_tone(&call, BOT_HZ);
    call.audio().send_dtmf("12");
    fixture.agent.incoming(0, DEADLINE).expect("an offer").answer();
    wait_for_tone(&call, AGENT_HZ);
    fixture.wait_for_text("/v1/desk?agent=a1", r#""summary":"5550001 pressed 2""#);
}
