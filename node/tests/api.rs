//! API tests over real HTTP and WebSocket connections, on a single-node cluster.

mod access;
mod appointments;
mod blf;
mod campaigns;
mod cases;
mod clients;
mod conventions;
mod crm_sync;
mod crm_tutorial;
mod current_customer;
mod data_subject_rights;
mod desk;
mod external_crm;
mod idempotency;
mod identity;
mod jobs;
mod live;
mod markers;
mod merging;
mod pages;
mod phones;
mod preview;
mod privacy;
mod reconnect;
mod recordings;
mod records;
mod reporting_feed;
mod roles;
mod segments;
mod sql;
mod supervision;
mod tts;
mod typescript;
mod webhooks;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use base64::Engine as _;
use futures_util::StreamExt;
use serde_json::{Value, json};
use strowger_actors::wake::WakeHub;
use strowger_audio::speech::cache::AudioCache;
use strowger_audio::speech::tts::TtsEngine;
use strowger_cluster::{Cluster, ClusterConfig};
use strowger_engine::PbxMachine;
use strowger_http::api;
use strowger_model::command::Command;
use strowger_model::command::codec::encode_command;
use strowger_model::ids::NodeId;
use strowger_model::ports::Proposer;
use strowger_node::peer_service::PeerService;
use strowger_platform::blobs::{BlobSource, Blobs};
use strowger_platform::bootstrap;
use strowger_platform::certificate::Certificates;
use strowger_platform::config::NodeConfig;
use strowger_platform::lookup::Lookups;
use strowger_service::{NodeContext, NodeFacade};
use strowger_state::SharedState;
use strowger_state::step::Failpoint;
use strowger_tests::ports::free_port;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;

/// A stub for the rest of the node. It provides only TTS, lookups and a disk space flag.
struct StubNode(Arc<TtsEngine>, Arc<AtomicBool>, Arc<Lookups>);

impl NodeFacade for StubNode {
    fn import_leads(&self) -> strowger_state::lead_preview::ImportLeads {
        strowger_engine::import_leads
    }

    fn explain_task(&self) -> strowger_state::outbound::ExplainTask {
        strowger_engine::explain_task
    }

    fn preview_site(&self) -> strowger_state::site_preview::PreviewSite {
        strowger_rehearsal::preview_site
    }

    fn serves_sip(&self) -> bool {
        true
    }

    fn rtp_ports_in_use(&self) -> u64 {
        0
    }

    fn call_actors(&self) -> u64 {
        0
    }

    fn sip_messages(&self) -> (u64, u64) {
        (0, 0)
    }

    fn dropped(&self) -> Vec<(&'static str, &'static str, u64)> {
        Vec::new()
    }

    fn tts(&self) -> Arc<TtsEngine> {
        Arc::clone(&self.0)
    }

    fn has_disk_space(&self) -> bool {
        self.1.load(Ordering::Relaxed)
    }

    fn lookups(&self) -> Option<Arc<Lookups>> {
        Some(Arc::clone(&self.2))
    }
}

struct Bench {
    address: SocketAddr,
    token: String,
    context: Arc<NodeContext>,
    wakes: WakeHub,
    has_disk_space: Arc<AtomicBool>,
    _dir: tempfile::TempDir,
}

async fn bench() -> Bench {
    bench_with(None).await
}

async fn bench_with(failpoint: Option<Failpoint>) -> Bench {
    let dir = tempfile::tempdir().expect("temporary directory");
    let (api, cluster_port) = (free_port(), free_port());
    let text = format!("[node]\nid = 1\n[listen]\naddress = \"127.0.0.1\"\napi = {api}\ncluster = {cluster_port}\n");
    let config = NodeConfig::parse(&dir.path().join("node.toml"), &text, std::iter::empty());
    let config = config.expect("valid");
    bootstrap::init(&config, "bench").expect("cluster initialised");
    let (_, vault) = bootstrap::load(&config).expect("loaded");
    let token = vault.admin_token(0);
    let state = SharedState::checked();
    let wakes = WakeHub::default();
    let mut machine = PbxMachine::new(state.clone(), Box::new(wakes.clone()));
    machine.set_failpoint(failpoint);
    let mut settings = ClusterConfig::new(&config.data, bootstrap::cluster_address(&config));
    settings.journal_tables = strowger_analytics::journal_tables();
    let cluster = tokio::task::spawn_blocking(move || Cluster::open(settings, machine));
    let cluster = cluster.await.expect("no panic").expect("opened");
    let blobs = Blobs::new(&config.data);
    cluster.set_handler(PeerService::new(&cluster, Arc::clone(&blobs), Certificates::default()));
    let level = strowger_model::ports::FEATURE_LEVEL;
    let up = Command::NodeUp {
        node: NodeId(1),
        incarnation: cluster.incarnation(),
        address: config.listen.address,
        version: "test".to_owned(),
        level,
        witness: false,
    };
    for command in [up, Command::RaiseLevel { level }] {
        cluster.propose(encode_command(&command), Duration::from_secs(10)).await;
    }
    let audio_cache = Arc::new(AudioCache::new(Arc::clone(&blobs) as Arc<dyn BlobSource>));
    let tts_command = format!("sh {} {{voice}}", dir.path().join("speaks").display());
    let tts = TtsEngine::new(&tts_command, audio_cache, cluster.clone());
    let has_disk_space = Arc::new(AtomicBool::new(true));
    let (vault, alarms) = (Arc::new(vault), strowger_platform::alarms::NodeAlarms::default());
    let lookups = Lookups::new(cluster.clone(), state.clone(), Arc::clone(&vault), alarms.clone());
    let context = NodeContext::new(
        cluster,
        state,
        vault,
        blobs,
        Arc::new(StubNode(tts, Arc::clone(&has_disk_space), lookups)),
        alarms,
        Certificates::default(),
    );
    let address = SocketAddr::new(config.listen.address, api);
    api::serve(&context, address).await.expect("listening");
    Bench { address, token, context, wakes, has_disk_space, _dir: dir }
}

impl Bench {
    async fn request(&self, method: &str, path: &str, body: Option<&Value>) -> (u16, Value, String) {
        self.request_as(Some(&self.token), method, path, body).await
    }

    async fn request_as(
        &self,
        token: Option<&str>,
        method: &str,
        path: &str,
        body: Option<&Value>,
    ) -> (u16, Value, String) {
        let body = body.map(Value::to_string).unwrap_or_default();
        let mut head = format!(
            "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
             Content-Type: application/json\r\nContent-Length: {}\r\n",
            body.len()
        );
        if let Some(token) = token {
            write!(head, "Authorization: Bearer {token}\r\n").expect("writing to a String");
        }
        let mut stream = TcpStream::connect(self.address).await.expect("connected");
        stream.write_all(format!("{head}\r\n{body}").as_bytes()).await.expect("sent");
        let mut response = String::new();
        stream.read_to_string(&mut response).await.expect("response received");
        let (head, body) = response.split_once("\r\n\r\n").expect("response headers");
        let status = head.split(' ').nth(1).and_then(|status| status.parse().ok());
        let value = serde_json::from_str(body).unwrap_or(Value::Null);
        (status.expect("a status"), value, response)
    }

    async fn get(&self, path: &str) -> Value {
        let (status, value, text) = self.request("GET", path, None).await;
        assert_eq!(status, 200, "{text}");
        value
    }

    async fn events(&self, from: &str) -> EventStream {
        self.events_as(&self.token, from).await
    }

    async fn events_as(&self, token: &str, from: &str) -> EventStream {
        let url = format!("ws://{}/v1/events?from={from}", self.address);
        let mut request = url.into_client_request().expect("a request");
        let value = format!("Bearer {token}").parse().expect("a header");
        request.headers_mut().insert("authorization", value);
        EventStream(tokio_tungstenite::connect_async(request).await.expect("upgraded").0)
    }
}

struct EventStream(tokio_tungstenite::WebSocketStream<tokio_tungstenite::MaybeTlsStream<TcpStream>>);

impl EventStream {
    async fn next(&mut self) -> Message {
        let next = tokio::time::timeout(Duration::from_secs(5), self.0.next()).await;
        next.expect("message before the timeout").expect("open").expect("a message")
    }

    async fn event(&mut self) -> Value {
        match self.next().await {
            Message::Text(text) => serde_json::from_str(&text).expect("JSON"),
            other => panic!("expected an event, got {other:?}"),
        }
    }

    /// Skips events until one of this type arrives.
    async fn wait_for(&mut self, kind: &str) -> Value {
        loop {
            let event = self.event().await;
            if event.get("type").and_then(Value::as_str) == Some(kind) {
                return event;
            }
        }
    }
}

const SITE: &str = r#"[cluster]
service_addresses = ["127.0.0.1"]
[tenant]
name = "demo"
domain = "demo.invalid"
digest = ["MD5"]
[[extension]]
range = "1001-1003"
[[queue]]
name = "main"
[[number]]
number = "4008"
target = "queue:main"
[[agent]]
id = "a1"
extension = "1001"
queues = ["main"]
"#;

fn upload(text: &str, files: &[(&str, &[u8])], dry_run: bool) -> Value {
    let base64 = base64::engine::general_purpose::STANDARD;
    let files: BTreeMap<_, _> = files.iter().map(|(name, bytes)| (*name, base64.encode(bytes))).collect();
    json!({ "file": "site.toml", "text": text, "attachments": files, "dry_run": dry_run })
}

fn text_at<'v>(value: &'v Value, pointer: &str) -> &'v str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or("")
}

#[tokio::test(flavor = "multi_thread")]
async fn health_checks_report_stalled_signalling() {
    let bench = bench().await;
    for (age_s, status, state) in [(0, 200, "up"), (20, 503, "suspect")] {
        let last = Instant::now().checked_sub(Duration::from_secs(age_s));
        let last = last.expect("host uptime exceeds the heartbeat age");
        bench.context.liveness.record_heartbeat(last);
        for path in ["/health/live", "/health/ready"] {
            let (actual, _, text) = bench.request_as(None, "GET", path, None).await;
            let is_reported = text.contains("signalling and call processing have been stalled");
            assert_eq!((actual, is_reported), (status, age_s > 0), "{path}: {text}");
        }
        // `strowger doctor` reads this endpoint.
        let nodes = bench.get("/v1/nodes").await;
        assert_eq!(text_at(&nodes, "/0/state"), state);
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn only_health_and_metrics_are_unauthenticated() {
    let bench = bench().await;
    for path in ["/health/live", "/health/ready", "/metrics"] {
        assert_eq!(bench.request_as(None, "GET", path, None).await.0, 200, "{path}");
    }
    for path in ["/v1/nodes", "/v1/events", "/v1/openapi.json", "/v1/site"] {
        let (status, body, text) = bench.request_as(None, "GET", path, None).await;
        assert_eq!((status, text_at(&body, "/error/code")), (401, "SW0601"), "{text}");
        let (status, ..) = bench.request_as(Some("wrong"), "GET", path, None).await;
        assert_eq!(status, 401);
    }
    assert!(bench.get("/v1/openapi.json").await.pointer("/paths/~1v1~1nodes").is_some());
    let (status, body, _) = bench.request("GET", "/v1/nothing", None).await;
    assert_eq!((status, text_at(&body, "/error/code")), (404, "SW0602"));
    assert_eq!(bench.request("DELETE", "/v1/nodes", None).await.0, 405);
    let nodes = bench.get("/v1/nodes").await;
    assert_eq!(text_at(&nodes, "/0/id"), "node_1");
    assert_eq!(text_at(&nodes, "/0/role"), "leader");
    assert_eq!(text_at(&nodes, "/0/state"), "up");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn site_is_validated_applied_and_rolled_back() {
    let bench = bench().await;
    let invalid = SITE.replace("domain", "domian");
    let (status, body, _) = bench.request("POST", "/v1/site", Some(&upload(&invalid, &[], false))).await;
    assert_eq!((status, text_at(&body, "/error/code")), (422, "SW0202"));
    assert_eq!(text_at(&body, "/error/where"), "site.toml:5");

    let (status, dry, _) = bench.request("POST", "/v1/site", Some(&upload(SITE, &[], true))).await;
    assert_eq!((status, dry.pointer("/version")), (200, Some(&json!(0))));
    assert_eq!(bench.request("GET", "/v1/site", None).await.0, 404, "a dry run applies nothing");

    let (status, applied, text) = bench.request("POST", "/v1/site", Some(&upload(SITE, &[], false))).await;
    assert_eq!((status, applied.pointer("/version")), (200, Some(&json!(1))), "{text}");
    assert_eq!(applied.pointer("/generated").and_then(Value::as_array).map(Vec::len), Some(3));
    let (_, reapplied, _) = bench.request("POST", "/v1/site", Some(&upload(SITE, &[], false))).await;
    assert_eq!(reapplied.pointer("/version"), Some(&json!(1)), "nothing changed, no new version");

    let changed = SITE.replace("[[queue]]\nname = \"main\"", "[[queue]]\nname = \"main\"\nring_s = 20");
    let (_, second, _) = bench.request("POST", "/v1/site", Some(&upload(&changed, &[], false))).await;
    assert_eq!(second.pointer("/diff"), Some(&json!(["~ queue main: ring_s 15 → 20"])));
    assert_eq!(second.pointer("/generated"), Some(&json!([])), "secrets are retained");
    // Without a version, rolls back to the previous one.
    let rollback = json!({});
    let (_, third, _) = bench.request("POST", "/v1/site/rollback", Some(&rollback)).await;
    assert_eq!(third.pointer("/version"), Some(&json!(3)));
    let history = bench.get("/v1/site/history").await;
    assert_eq!(history.as_array().map(Vec::len), Some(3));
    assert_eq!(history.pointer("/0/current"), Some(&json!(true)));
    assert_eq!(text_at(&history, "/2/author"), "admin");
    assert_eq!(text_at(&history, "/0/operation"), "site rollback");
    for (query, diff) in [
        ("", json!(["~ queue main: ring_s 20 → unset"])),
        ("&before=3", json!(["~ queue main: ring_s unset → 20"])),
        ("&before=2&base=3", json!([])),
    ] {
        let page = bench.get(&format!("/v1/site/history?diff=true&limit=1{query}")).await;
        assert_eq!(page.pointer("/0/diff"), Some(&diff), "{query}");
    }
    assert_eq!(text_at(&bench.get("/v1/site").await, "/text"), SITE);
    assert_eq!(bench.get("/v1/extensions").await.as_array().map(Vec::len), Some(3));
    for (path, next) in [
        ("/v1/queues/mian", "did you mean main?"),
        ("/v1/agents/a2", "available: a1"),
        ("/v1/extensions/1021", "available: 1001-1003"),
        ("/v1/trunks/telco", "none exist"),
    ] {
        let (status, response, _) = bench.request("GET", path, None).await;
        assert_eq!((status, text_at(&response, "/error/next")), (404, next));
    }
    let stats = bench.get("/v1/figures").await;
    assert_eq!(stats.pointer("/0/offered"), Some(&json!(0)));
    assert_eq!(stats.pointer("/0/sl_formula"), Some(&json!("SL-C")));
    assert_eq!(stats.pointer("/0/sl_permille"), Some(&json!(null)));
    let tenants = bench.get("/v1/figures?of=tenant").await;
    assert_eq!(tenants.pointer("/0/of"), Some(&json!("tenant")));
    for (path, status) in [
        ("/v1/figures?of=queue&name=nowhere", 404),
        ("/v1/figures?of=nothing", 400),
        ("/v1/figures/intervals?of=queue&name=nowhere", 404),
        ("/v1/figures/intervals?by=day&from=2026-11-22&to=2026-11-23", 200),
        ("/v1/figures/intervals?by=month&of=agent", 200),
        ("/v1/figures/intervals?from=yestreday", 400),
    ] {
        let (actual, body, _) = bench.request("GET", path, None).await;
        assert_eq!(actual, status, "{path}: {body}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_report_outcomes_and_event_stream_resumes() {
    let bench = bench().await;
    bench.request("POST", "/v1/site", Some(&upload(SITE, &[], false))).await;
    let sign_in = json!({ "id": "c1", "type": "agent_sign_in", "agent": "a1", "extension": null });
    let (status, response, text) = bench.request("POST", "/v1/commands", Some(&sign_in)).await;
    assert_eq!((status, text_at(&response, "/outcome")), (200, "done"), "{text}");
    assert_eq!(text_at(&bench.get("/v1/agents/a1").await, "/state"), "no_phone");

    let unknown = json!({ "id": "c2", "type": "agent_ready", "agent": "nobody" });
    let (status, body, _) = bench.request("POST", "/v1/commands", Some(&unknown)).await;
    assert_eq!((status, text_at(&body, "/error/code")), (404, "SW0602"));
    let (status, body, _) = bench.request("POST", "/v1/commands", Some(&json!({ "id": "c" }))).await;
    assert_eq!((status, text_at(&body, "/error/code")), (400, "SW0603"));
    let remove = json!({ "id": "c3", "type": "node_remove", "node": "1" });
    let (status, body, _) = bench.request("POST", "/v1/commands", Some(&remove)).await;
    assert_eq!((status, text_at(&body, "/error/code")), (409, "SW0604"));

    let mut all = bench.events("0").await;
    let applied = all.wait_for("site.applied").await;
    let cursor = text_at(&applied, "/cursor").to_owned();
    let outcome = all.wait_for("command.outcome").await;
    assert_eq!(text_at(&outcome, "/entity"), "c1");
    let mut resumed = bench.events(&cursor).await;
    let first = resumed.event().await;
    assert_ne!(text_at(&first, "/cursor"), cursor, "events before the cursor are not replayed");
    assert_ne!(text_at(&first, "/type"), "site.applied");

    let mut now = bench.events("now").await;
    let sign_out = json!({ "id": "c4", "type": "agent_sign_out", "agent": "a1" });
    bench.request("POST", "/v1/commands", Some(&sign_out)).await;
    assert_eq!(text_at(&now.wait_for("command.outcome").await, "/entity"), "c4");

    let mut stale = bench.events("0.7").await;
    assert_eq!(text_at(&stale.event().await, "/error/code"), "SW0607");
    match stale.next().await {
        Message::Close(Some(frame)) => assert_eq!(u16::from(frame.code), 4000),
        other => panic!("expected a close frame, got {other:?}"),
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn business_hours_can_be_queried_and_overridden() {
    let bench = bench().await;
    let days = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
    let week = days.map(|day| format!("{day} = \"00:00-24:00\"\n")).concat();
    let text = format!(
        "{SITE}[[hours]]\nname = \"office\"\ntimezone = \"Europe/Berlin\"\n{week}\
         [[holiday]]\nhours = \"office\"\ndate = \"2020-01-01\"\nopen = \"\"\n"
    );
    let (status, _, response) = bench.request("POST", "/v1/site", Some(&upload(&text, &[], false))).await;
    assert_eq!(status, 200, "{response}");
    let now = bench.get("/v1/hours").await;
    assert_eq!(text_at(&now, "/0/name"), "office");
    assert_eq!(text_at(&now, "/0/state"), "open");
    assert_eq!(now.pointer("/0/overridden_until_at"), Some(&Value::Null));

    let override_hours = |open: Value, for_s: Value| {
        json!({ "id": "h", "type": "hours_override", "hours": "office",
            "open": open, "for_s": for_s })
    };
    let close = override_hours(json!(false), json!(3_600));
    assert_eq!(bench.request("POST", "/v1/commands", Some(&close)).await.0, 200);
    let now = bench.get("/v1/hours/office").await;
    assert_eq!(text_at(&now, "/state"), "closed");
    let (until, next) = (text_at(&now, "/overridden_until_at").to_owned(), text_at(&now, "/next_change_at").to_owned());
    assert_eq!(until, next, "reopens when the override expires");
    let short = override_hours(json!(false), json!(1));
    assert_eq!(bench.request("POST", "/v1/commands", Some(&short)).await.0, 200);
    tokio::time::sleep(Duration::from_millis(1_200)).await;
    let now = bench.get("/v1/hours/office").await;
    assert_eq!(text_at(&now, "/state"), "open", "the override has expired");
    let unbounded = override_hours(json!(true), Value::Null);
    let (status, body, _) = bench.request("POST", "/v1/commands", Some(&unbounded)).await;
    assert_eq!((status, text_at(&body, "/error/code")), (400, "SW0603"));

    let day = bench.get("/v1/hours/office/days/2020-01-01").await;
    assert_eq!(day.pointer("/holiday"), Some(&json!(true)));
    assert_eq!(day.pointer("/spans"), Some(&json!([])));
    let day = bench.get("/v1/hours/office/days/2027-03-28").await;
    assert_eq!(day.pointer("/spans"), Some(&json!(["00:00-24:00"])));
    let times = json!([{ "from_at": "2027-03-27T23:00:00.000Z",
        "to_at": "2027-03-28T22:00:00.000Z" }]);
    assert_eq!(day.pointer("/times"), Some(&times));
    for (path, status) in
        [("/v1/hours/office/days/tomorrow", 400), ("/v1/hours/other/days/2027-01-01", 404), ("/v1/hours/other", 404)]
    {
        assert_eq!(bench.request("GET", path, None).await.0, status, "{path}");
    }
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_passwords_are_applied_in_one_request() {
    let bench = bench().await;
    let mut csv = String::from("extension,password\n");
    for n in 0..10_000 {
        writeln!(csv, "{},secret-{n}", 20_000 + n).expect("writing to a String");
    }
    let text = format!("{SITE}[[extension]]\nfile = \"users.csv\"\nname = \"Hall\"\n");
    let body = upload(&text, &[("users.csv", csv.as_bytes())], false);
    let started = Instant::now();
    let (status, applied, text) = bench.request("POST", "/v1/site", Some(&body)).await;
    assert_eq!((status, applied.pointer("/version")), (200, Some(&json!(1))), "{text}");
    println!("10,000 secrets applied in {:?}", started.elapsed());
    assert_eq!(bench.get("/v1/extensions").await.as_array().map(Vec::len), Some(10_003));
    let extension = bench.get("/v1/extensions/20000").await;
    assert_eq!(text_at(&extension, "/name"), "Hall");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn imported_extensions_survive_site_apply_and_rollback() {
    let bench = bench().await;
    let import = |text: &str, replace: bool, dry_run: bool| json!({ "file": "u.csv", "text": text, "replace": replace, "dry_run": dry_run });
    let path = "/v1/extensions/import";
    let csv = "extension,password\n5001,a\n1001,b\n";
    let (status, ..) = bench.request("POST", path, Some(&import(csv, false, false))).await;
    assert_eq!(status, 404, "no site to import into");
    let (status, ..) = bench.request("POST", "/v1/site", Some(&upload(SITE, &[], false))).await;
    assert_eq!(status, 200);
    let bad = "extension,password\n5001,a\n4008,b\n";
    let (status, body, _) = bench.request("POST", path, Some(&import(bad, false, false))).await;
    assert_eq!((status, text_at(&body, "/error/code")), (422, "SW0209"));
    assert_eq!(text_at(&body, "/error/where"), "u.csv:3");
    let (status, body, _) = bench.request("POST", path, Some(&json!({ "file": "x" }))).await;
    assert_eq!((status, text_at(&body, "/error/code")), (400, "SW0603"));

    let counts = |body: &Value| {
        ["version", "added", "updated", "unchanged", "removed"]
            .map(|name| body.get(name).and_then(Value::as_u64).unwrap_or(99))
    };
    let (_, dry, _) = bench.request("POST", path, Some(&import(csv, false, true))).await;
    assert_eq!(counts(&dry), [1, 1, 1, 0, 0]);
    let (_, imported, text) = bench.request("POST", path, Some(&import(csv, false, false))).await;
    assert_eq!(counts(&imported), [2, 1, 1, 0, 0], "{text}");
    let (_, reimported, _) = bench.request("POST", path, Some(&import(csv, false, false))).await;
    assert_eq!(counts(&reimported), [2, 0, 0, 2, 0], "nothing new, no new version");
    assert_eq!(text_at(&bench.get("/v1/site").await, "/text"), SITE);

    let changed = SITE.replace("extension = \"1001\"", "extension = \"5001\"");
    let (status, applied, text) = bench.request("POST", "/v1/site", Some(&upload(&changed, &[], false))).await;
    assert_eq!(status, 200, "an agent may use an imported extension: {text}");
    assert_eq!(applied.pointer("/generated"), Some(&json!([])), "secrets are retained");
    let retained = bench.get("/v1/extensions/5001").await;
    assert_eq!(retained.get("imported"), Some(&json!(true)));
    let (_, rollback, text) = bench.request("POST", "/v1/site/rollback", Some(&json!({ "version": 1 }))).await;
    assert_eq!(rollback.pointer("/version"), Some(&json!(4)), "{text}");
    assert_eq!(rollback.pointer("/generated"), Some(&json!([])));
    assert!(text.contains("passwords of extensions 1001 changed"), "{text}");
    bench.get("/v1/extensions/5001").await;
    let other = import("extension,password\n5002,a\n", true, false);
    let (_, replaced, _) = bench.request("POST", path, Some(&other)).await;
    assert_eq!(counts(&replaced), [5, 1, 0, 0, 1]);
    assert_eq!(bench.request("GET", "/v1/extensions/5001", None).await.0, 404);
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn exported_site_can_be_reapplied_without_secret_files() {
    let bench = bench().await;
    let text = format!(
        "{SITE}\n[[extension]]\nfile = \"people.csv\"\n[[trunk]]\nname = \"telco\"\nauth = \"register\"\n\
         registrar = \"sip:telco.example\"\nuser = \"co1\"\npassword_file = \"telco.secret\"\n"
    );
    let files: [(&str, &[u8]); 2] =
        [("people.csv", b"extension,password\n2001,geheim\n"), ("telco.secret", b"s3cret\n")];
    let site = upload(&text, &files, false);
    let (status, _, response) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!(status, 200, "{response}");

    let exported = bench.get("/v1/site").await;
    assert_eq!(exported.pointer("/files"), Some(&json!(["people.csv"])));
    let file = bench.get("/v1/site?file=people.csv").await;
    let base64 = base64::engine::general_purpose::STANDARD;
    let people = base64.decode(text_at(&file, "/content")).expect("base64");
    assert_eq!(people, b"extension,password\n2001,\n");
    let (status, ..) = bench.request("GET", "/v1/site?file=telco.secret", None).await;
    assert_eq!(status, 404, "secrets are never exported");

    let exported_files: [(&str, &[u8]); 1] = [("people.csv", &people)];
    let site = upload(text_at(&exported, "/text"), &exported_files, false);
    let (status, reapplied, response) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!((status, reapplied.pointer("/version")), (200, Some(&json!(1))), "{response}");
    let other_registrar = text.replace("sip:telco.example", "sip:other.example");
    let site = upload(&other_registrar, &exported_files, false);
    let (status, _, response) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert!(status == 422 && response.contains("telco.secret"), "{response}");

    // Rolling back restores a trunk's removed account along with its password.
    let (before, _) = text.split_once("auth = ").expect("an account");
    let peer = format!(
        "{before}auth = \"ip\"\ndestinations = [\"sip:127.0.0.50:5070\"]\n\
         sources = [\"127.0.0.50/32\"]\nqualify_s = 0\n"
    );
    let (status, _, response) = bench.request("POST", "/v1/site", Some(&upload(&peer, &exported_files, false))).await;
    assert_eq!(status, 200, "{response}");
    let (status, _, response) = bench.request("POST", "/v1/site/rollback", Some(&json!({}))).await;
    assert_eq!(status, 200, "{response}");
    let site = upload(&text, &exported_files, false);
    let (status, reapplied, response) = bench.request("POST", "/v1/site", Some(&site)).await;
    assert_eq!((status, reapplied.pointer("/version")), (200, Some(&json!(3))), "{response}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn ten_thousand_extensions_are_imported_in_one_request() {
    let bench = bench().await;
    bench.request("POST", "/v1/site", Some(&upload(SITE, &[], false))).await;
    let mut csv = String::from("extension,password\n");
    for n in 0..10_000 {
        writeln!(csv, "{},secret-{n}", 20_000 + n).expect("writing to a String");
    }
    let body = json!({ "file": "u.csv", "text": csv });
    let started = Instant::now();
    let (status, imported, text) = bench.request("POST", "/v1/extensions/import", Some(&body)).await;
    assert_eq!((status, imported.get("added")), (200, Some(&json!(10_000))), "{text}");
    println!("10,000 extensions imported in {:?}", started.elapsed());
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn stalled_task_does_not_report_quorum_loss() {
    let bench = bench().await;
    let mut lost = std::pin::pin!(bench.context.until_quorum_lost());
    assert!(futures_util::poll!(&mut lost).is_pending());
    // Simulate a task that blocks without polling, as it may while encoding a large change.
    std::thread::sleep(strowger_platform::limits::QUORUM_WAIT * 2);
    assert!(futures_util::poll!(&mut lost).is_pending());
    bench.context.stop.cancel();
}
