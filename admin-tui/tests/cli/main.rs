//! CLI tests from a script's point of view: exit codes, output streams and formats, against a mock node with canned
//! responses.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Output};
use std::sync::{Arc, Mutex};

mod discovery;
mod retries;
mod tables;

type Responses = BTreeMap<&'static str, (u16, &'static str)>;

/// A mock node that serves a canned response per `METHOD path` and records the requests.
struct MockNode {
    url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl MockNode {
    fn start(responses: &[(&'static str, u16, &'static str)]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port on loopback");
        let url = format!("http://{}", listener.local_addr().expect("a bound address"));
        let responses: Responses =
            responses.iter().map(|(request, status, body)| (*request, (*status, *body))).collect();
        let requests = Arc::new(Mutex::new(Vec::new()));
        let request_log = Arc::clone(&requests);
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let (responses, request_log) = (responses.clone(), Arc::clone(&request_log));
                std::thread::spawn(move || serve(socket, &responses, &request_log));
            }
        });
        Self { url, requests }
    }

    fn run(&self, args: &[&str]) -> Output {
        run(&self.url, args)
    }

    /// The requests received, excluding credential and node discovery.
    fn requests(&self) -> Vec<String> {
        let requests = self.requests.lock().expect("lock not poisoned");
        let discovery_paths = ["/health/files", "/v1/nodes/addresses"];
        let is_explicit = |request: &&String| !discovery_paths.iter().any(|path| request.contains(path));
        requests.iter().filter(is_explicit).cloned().collect()
    }
}

fn serve(socket: TcpStream, responses: &Responses, request_log: &Mutex<Vec<String>>) {
    let mut reader = BufReader::new(socket);
    loop {
        let mut head = Vec::new();
        loop {
            let mut line = String::new();
            match reader.read_line(&mut line) {
                Ok(0) | Err(_) => return,
                Ok(_) if line.trim().is_empty() => break,
                Ok(_) => head.push(line.trim().to_owned()),
            }
        }
        let header = |name: &str| {
            head.iter().find_map(|line| {
                let (found, value) = line.split_once(':')?;
                found.eq_ignore_ascii_case(name).then(|| value.trim().to_owned())
            })
        };
        let body = if header("transfer-encoding").is_some() {
            read_chunks(&mut reader)
        } else {
            let length = header("content-length").and_then(|n| n.parse().ok()).unwrap_or(0);
            let mut body = vec![0; length];
            reader.read_exact(&mut body).expect("the body follows");
            body
        };
        let request = head[0].trim_end_matches(" HTTP/1.1").to_owned();
        let token = header("authorization").unwrap_or_default();
        let body = String::from_utf8_lossy(&body).into_owned();
        request_log.lock().expect("lock not poisoned").push(format!("{request} {token} {body}"));
        let (status, response) = responses.get(request.as_str()).copied().unwrap_or((404, ""));
        let length = response.len();
        let text = format!("HTTP/1.1 {status} X\r\nContent-Length: {length}\r\n\r\n{response}");
        if reader.get_mut().write_all(text.as_bytes()).is_err() {
            return;
        }
    }
}

fn read_chunks(reader: &mut impl BufRead) -> Vec<u8> {
    let mut body = Vec::new();
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).expect("a chunk follows");
        let length = usize::from_str_radix(line.trim(), 16).expect("a chunk length");
        let mut chunk = vec![0; length + 2];
        reader.read_exact(&mut chunk).expect("the chunk follows");
        if length == 0 {
            return body;
        }
        body.extend_from_slice(&chunk[..length]);
    }
}

fn run(api: &str, args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_strowger"))
        .env_remove("STROWGER_TOKEN_FILE")
        .env_remove("STROWGER_CA_FILE")
        .env("STROWGER_API", api)
        .args(args)
        .output()
        .expect("the binary runs")
}

fn exit_code(output: &Output) -> i32 {
    output.status.code().expect("an exit code")
}

fn stdout(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("UTF-8")
}

fn stderr(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).expect("UTF-8")
}

/// A URL where nothing listens.
fn dead_url() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port on loopback");
    format!("http://{}", listener.local_addr().expect("a bound address"))
}

const AGENTS: &str = r#"[{"id":"a1","name":"Anna","extension":"1001","state":"ready","reason":null,
    "since_at":"2026-11-22T01:00:00.000Z","calls":3,"call":null,"queues":["main","東京"]}]"#;
const DRAINED: &str = r#"{"id":"node_2","address":"127.0.0.2","state":"draining","role":"voter",
    "term":1,"applied":7,"lag":0,"calls":0,"version":"0.1.0","state_hash":"aa",
    "service_addresses":[]}"#;
const DRAINING: &str = r#"{"id":"node_2","address":"127.0.0.2","state":"draining","role":"voter",
    "term":1,"applied":7,"lag":0,"calls":34,"version":"0.1.0","state_hash":"aa",
    "service_addresses":["127.0.0.2"]}"#;
const REFUSED: &str = r#"{"error":{"code":"SW0310","what":"agent a1 is not signed in",
    "where":"agent a1","next":"sign the agent in"}}"#;

#[test]
fn list_prints_as_table_json_and_csv() {
    let node = MockNode::start(&[("GET /v1/agents", 200, AGENTS)]);
    let table = node.run(&["agent", "list"]);
    assert_eq!(
        stdout(&table),
        "AGENT  NAME  EXTENSION  STATE  REASON  SINCE                 CALLS  CALL  QUEUES\n\
         a1     Anna  1001       ready  -       2026-11-22 01:00:00Z      3  -     main 東京\n"
    );
    let json = node.run(&["agent", "list", "--output", "json"]);
    let sent: serde_json::Value = serde_json::from_str(AGENTS).expect("JSON");
    let printed: serde_json::Value = serde_json::from_str(&stdout(&json)).expect("JSON");
    assert_eq!(printed, sent);
    let csv = node.run(&["--output", "csv", "agent", "list"]);
    assert_eq!(
        stdout(&csv),
        "id,extension,state,reason,since_at,calls,call,queues,name\n\
         a1,1001,ready,,2026-11-22T01:00:00.000Z,3,,main 東京,Anna\n"
    );
    for output in [table, json, csv] {
        assert_eq!((exit_code(&output), stderr(&output)), (0, String::new()));
    }
    let extensions = r#"[{"extension":"1001","name":"Anna Meyer","registrations":1}]"#;
    let node = MockNode::start(&[("GET /v1/extensions", 200, extensions)]);
    let table = stdout(&node.run(&["extension", "list"]));
    assert!(table.contains("1001       Anna Meyer"), "{table}");
}

#[test]
fn times_are_local_without_cluster_read_permission() {
    let node = MockNode::start(&[
        ("GET /v1/agents", 200, AGENTS),
        ("GET /v1/cluster", 403, REFUSED),
        ("GET /v1/session", 200, r#"{"timezone":"Europe/Berlin"}"#),
    ]);
    let table = stdout(&node.run(&["agent", "list"]));
    assert!(table.contains("2026-11-22 02:00:00+01"), "{table}");
}

#[test]
fn each_outcome_has_its_exit_code() {
    let node = MockNode::start(&[
        ("GET /v1/agents", 200, "[]"),
        ("POST /v1/commands", 409, REFUSED),
        ("GET /v1/queues", 401, ""),
        ("GET /v1/trunks", 503, ""),
        ("GET /v1/calls", 200, "<html>"),
    ]);
    for (args, expected, text) in [
        (&["agent", "list"][..], 0, ""),
        (&["agent", "pause", "a1"], 1, "SW0310 agent a1 is not signed in; agent a1; sign the"),
        (&["queue", "list"], 1, "SW0911 "),
        (&["call", "list"], 1, "SW0907 "),
        (&["agent"], 2, "SW0909 "),
        (&["call", "show", "call_1"], 3, "SW0911 "),
        (&["trunk", "list"], 4, "SW0911 "),
        (&["site", "apply", "/no/such/site.toml"], 5, "SW0904 "),
        (&["--token-file", "/no/such/token", "agent", "list"], 5, "SW0906 "),
        (&["--api", "http://192.0.2.1:80", "agent", "list"], 2, "SW0910 "),
        (&["console"], 2, "SW0909 "),
    ] {
        let output = node.run(args);
        assert_eq!(exit_code(&output), expected, "{args:?}: {}", stderr(&output));
        assert!(stderr(&output).starts_with(text), "{args:?}: {}", stderr(&output));
        assert!(stderr(&output).lines().count() <= 1, "{args:?}: {}", stderr(&output));
    }
}

#[test]
fn unreachable_node_exits_4_in_the_requested_format() {
    let output = run(&dead_url(), &["node", "list"]);
    assert_eq!(exit_code(&output), 4);
    assert!(stderr(&output).starts_with("SW0902 no node reachable; http://127.0.0.1:"));
    let output = run(&dead_url(), &["node", "list", "--output", "json"]);
    assert_eq!((exit_code(&output), stdout(&output)), (4, String::new()));
    let error: serde_json::Value = serde_json::from_str(&stderr(&output)).expect("JSON");
    assert_eq!(error["error"]["code"], "SW0902");
    for field in ["what", "where", "next"] {
        assert!(error["error"][field].is_string(), "{field}: {error}");
    }
    let output = run(&dead_url(), &["node", "dance", "--output", "json"]);
    assert_eq!(exit_code(&output), 2);
    let error: serde_json::Value = serde_json::from_str(&stderr(&output)).expect("JSON");
    assert_eq!(error["error"]["code"], "SW0901");
}

#[test]
fn refused_export_keeps_the_existing_file() {
    let node = MockNode::start(&[("GET /v1/recordings/", 404, REFUSED)]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("call.wav");
    std::fs::write(&file, "older").expect("written");
    let name = file.to_str().expect("UTF-8");
    let output = node.run(&["recording", "export", "rec_0000000001A45", name]);
    assert_ne!(exit_code(&output), 0, "{}", stdout(&output));
    assert_eq!(std::fs::read(&file).expect("still there"), b"older");
    assert_eq!(dir.path().read_dir().expect("a readable directory").count(), 1);
}

#[test]
fn commands_fail_over_to_the_next_node() {
    let node = MockNode::start(&[("GET /v1/agents", 200, "[]"), ("POST /v1/commands", 200, "{}")]);
    let api = format!("{},{}", dead_url(), node.url);
    assert_eq!(exit_code(&run(&api, &["agent", "list"])), 0);
    let output = run(&api, &["agent", "ready", "a1"]);
    assert_eq!((exit_code(&output), stdout(&output)), (0, "done\n".to_owned()));
}

#[test]
fn commands_and_token_match_the_wire_format() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let token = dir.path().join("token");
    std::fs::write(&token, "s3cret\n").expect("written");
    let token = token.to_str().expect("UTF-8");
    let node = MockNode::start(&[("POST /v1/commands", 200, r#"{"id":"x","outcome":"done"}"#)]);
    for (args, fields) in [
        (
            &["agent", "sign-in", "a1", "--extension", "1002"][..],
            r#""type":"agent_sign_in","agent":"a1","extension":"1002"}"#,
        ),
        (&["agent", "pause", "a1", "--reason", "lunch"], r#""type":"agent_pause","agent":"a1","reason":"lunch"}"#),
        (&["call", "hangup", "call_1"], r#""type":"call_hangup","call":"call_1"}"#),
        (
            &["call", "take-over", "call_1", "--at", "1007"],
            r#""type":"call_listen","call":"call_1","at":"1007","mode":"take_over"}"#,
        ),
        (&["node", "undrain", "2"], r#""type":"node_undrain","node":"node_2"}"#),
    ] {
        let args = [&["--token-file", token], args].concat();
        assert_eq!(exit_code(&node.run(&args)), 0);
        let request = node.requests().pop().expect("a request");
        assert!(request.starts_with("POST /v1/commands Bearer s3cret {\"id\":\"cmd_"), "{request}");
        assert!(request.ends_with(fields), "{request}");
    }
    let output = node.run(&["call", "hangup", "call_1", "-o", "json"]);
    let outcome: serde_json::Value = serde_json::from_str(&stdout(&output)).expect("JSON");
    assert_eq!(outcome["outcome"], "done");
}

#[test]
fn recording_link_uses_the_external_address() {
    let link = r#"{"path":"/listen/rec_1.x","expires_at":"2026-11-22T02:00:00.000Z"}"#;
    let nodes = r#"[{"id":"node_1","address":"192.0.2.11","state":"up"}]"#;
    let node = MockNode::start(&[("POST /v1/recordings/rec_1/link", 200, link), ("GET /v1/nodes", 200, nodes)]);
    let link = stdout(&node.run(&["recording", "link", "rec_1"]));
    assert!(link.starts_with("https://192.0.2.11:"), "{link}");
    assert!(link.ends_with("/listen/rec_1.x\n"), "{link}");
}

#[test]
fn phone_add_prints_the_provisioning_url() {
    let url = r#"{"mac":"001565abcdef","url":"http://192.0.2.10:8088/"}"#;
    let node = MockNode::start(&[("POST /v1/phones", 200, url)]);
    let args = ["phone", "add", "00:15:65:AB:CD:EF", "1007", "--model", "yealink-t4x"];
    let output = node.run(&args);
    let expected = "provisioning URL for the phone: http://192.0.2.10:8088/\n";
    assert_eq!((exit_code(&output), stdout(&output).as_str()), (0, expected));
    let sent = node.requests().pop().expect("a request");
    let request = r#"{"mac":"00:15:65:AB:CD:EF","extensions":["1007"],"model":"yealink-t4x","#;
    assert!(sent.contains(request), "{sent}");

    let no_url = r#"{"mac":"001565abcdef","url":null}"#;
    let node = MockNode::start(&[("POST /v1/phones", 200, no_url)]);
    assert!(stdout(&node.run(&args)).contains("[provisioning]"));
}

#[test]
fn token_create_prints_and_renew_updates_the_file() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("admin.token");
    std::fs::write(&file, "old\n").expect("written");
    let created = r#"{"token":"tok_1.secret","id":"tok_1","expires_at":null}"#;
    let renewed = r#"{"token":"new","was_used":true}"#;
    let node = MockNode::start(&[("POST /v1/tokens", 200, created), ("POST /v1/tokens/renew-admin", 200, renewed)]);
    let file = file.to_str().expect("plain ASCII");
    let args = ["--token-file", file, "token", "create", "--role", "reader"];
    let output = node.run(&args);
    assert_eq!((exit_code(&output), stdout(&output)), (0, "tok_1.secret\n".into()));
    let output = node.run(&[&args[..3], &["renew-admin"]].concat());
    assert_eq!((exit_code(&output), stdout(&output)), (0, "done\n".into()));
    assert_eq!(std::fs::read_to_string(file).expect("readable file"), "new\n");
    let requests = node.requests();
    assert!(requests[0].contains(r#""role":"reader""#), "{requests:?}");
    let output = node.run(&["token", "create", "--role", "boss"]);
    assert_eq!(exit_code(&output), 2, "no such role");
}

#[test]
fn drain_waits_for_calls_and_reports_the_count() {
    let done = ("POST /v1/commands", 200, r#"{"id":"x","outcome":"done"}"#);
    let empty = MockNode::start(&[done, ("GET /v1/nodes/node_2", 200, DRAINED)]);
    let output = empty.run(&["node", "drain", "2"]);
    assert_eq!((exit_code(&output), stdout(&output)), (0, "done\n".to_owned()));
    assert_eq!(stderr(&output), "node_2 has 0 calls left\n");
    let requests = empty.requests();
    assert!(requests[0].ends_with(r#""type":"node_drain","node":"node_2"}"#), "{requests:?}");
    let output = empty.run(&["node", "drain", "2", "-o", "json"]);
    let outcome: serde_json::Value = serde_json::from_str(&stdout(&output)).expect("JSON");
    assert_eq!(outcome["outcome"], "done");
    assert_eq!(stderr(&output), "");

    let busy = MockNode::start(&[done, ("GET /v1/nodes/node_2", 200, DRAINING)]);
    let output = busy.run(&["node", "drain", "2", "--within-s", "0"]);
    assert_eq!((exit_code(&output), stdout(&output)), (4, String::new()));
    assert_eq!(
        stderr(&output),
        "node_2 has 34 calls left\nSW0913 node_2 still has 34 calls and continues draining; \
         wait and retry; `strowger call list` shows the remaining calls\n"
    );
}

#[test]
fn site_apply_sends_attachments_and_prints_the_diff() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let site = dir.path().join("site.toml");
    std::fs::write(&site, "[[queue]]\nname = \"main\"\nmusic = \"hold.wav\"\n").expect("written");
    let change = r#"{"version":4,"dry_run":false,"diff":["+ queue main"],"calls_affected":0,
        "agents_affected":2,"generated":[{"extension":"1001","password":"abc"}],
        "warnings":["nobody reaches extension 112"]}"#;
    let node = MockNode::start(&[("POST /v1/site", 200, change)]);
    let args = ["site", "apply", site.to_str().expect("UTF-8")];
    let missing = node.run(&args);
    assert_eq!(exit_code(&missing), 5);
    assert!(stderr(&missing).contains("site.toml:3"), "{}", stderr(&missing));
    std::fs::write(dir.path().join("hold.wav"), "RIFF").expect("written");
    let applied = node.run(&args);
    assert_eq!(
        stdout(&applied),
        "+ queue main\nactive: version 4; 0 calls, 2 agents affected\n\n\
         generated passwords (shown only once)\nEXTENSION  PASSWORD\n1001       abc\n\
         warning: nobody reaches extension 112\n"
    );
    assert!(node.requests()[0].contains(r#""attachments":{"hold.wav":"UklGRg=="}"#));
    let invalid = r#"{"error":{"code":"SW0120","what":"unknown key rings","where":"site.toml:3",
        "next":"did you mean ring_s?"}}"#;
    let node = MockNode::start(&[("POST /v1/site", 422, invalid)]);
    let refused = node.run(&args);
    assert_eq!(exit_code(&refused), 5);
    assert_eq!(stderr(&refused), "SW0120 unknown key rings; site.toml:3; did you mean ring_s?\n");
}

const RECORDS: &str = r#"{"records":[{"id":"cdr_2","cursor":"0000000000000002","call":"call_1",
    "direction":"in","from":"+4930123450","to":"4008","started_at":"2026-11-22T01:38:35.123Z","answered_at":null,
    "ended_at":"2026-11-22T01:39:05.000Z","wait_ms":29500,"talk_ms":0,"queue":"客服","agent":null,
    "node":"node_1","disposition":"abandoned","sip_status":487,"q850":16,"transfers":[],
    "legs":[]}],"next":"0000000000000002","timezone":"Asia/Shanghai"}"#;
const NO_RECORDS: &str = r#"{"records":[],"next":null,"timezone":"Asia/Shanghai"}"#;

#[test]
fn cdr_list_paginates_and_uses_the_site_time_zone() {
    let node = MockNode::start(&[
        ("GET /v1/cdrs/page?last=1&gave_up=true", 200, RECORDS),
        ("GET /v1/cdrs/page?last=100", 200, RECORDS),
        ("GET /v1/cdrs/page?last=99&before=0000000000000002", 200, NO_RECORDS),
        ("GET /v1/cdrs/page?limit=100&after=0000000000000001", 200, RECORDS),
        ("GET /v1/cdrs/page?limit=99&after=0000000000000002", 200, NO_RECORDS),
    ]);
    let truncated = node.run(&["cdr", "list", "--last", "1", "--gave-up"]);
    let line = "2026-11-22 09:38:35+08  in         +4930123450  4008  -         abandoned";
    assert!(stdout(&truncated).contains(line));
    let hint = "older records: --before 0000000000000002; use --limit N for more\n";
    assert_eq!((exit_code(&truncated), stderr(&truncated).as_str()), (0, hint));
    let json = node.run(&["cdr", "list", "-o", "json"]);
    let records: serde_json::Value = serde_json::from_str(&stdout(&json)).expect("JSON");
    assert_eq!(records[0]["started_at"], "2026-11-22T01:38:35.123Z");
    assert_eq!(records[0]["started"], serde_json::Value::Null);
    assert_eq!((records.as_array().map(Vec::len), stderr(&json)), (Some(1), String::new()));
    let forward = node.run(&["cdr", "list", "--after", "0000000000000001", "-o", "json"]);
    assert_eq!(stdout(&forward), stdout(&json));
}

#[test]
fn statistic_drills_down_to_its_calls() {
    let stats = r#"[{"tenant":"t","of":"queue","name":"main","from_at":"2026-11-21T16:00:00Z",
        "to_at":"2026-11-22T02:00:00Z","offered":1,"answered":0,"abandoned":1,"sl_formula":"SL-D",
        "sl_words":"answered within 0:20, divided by all offered","sl_permille":0}]"#;
    let node = MockNode::start(&[
        ("GET /v1/figures/intervals?of=queue&name=main&by=whole&from=today", 200, stats),
        (
            "GET /v1/cdrs/page?last=1000&from=2026-11-21T16%3A00%3A00Z&to=2026-11-22T02%3A00%3A00Z\
             &queue=main&counted=abandoned",
            200,
            NO_RECORDS,
        ),
    ]);
    let today = node.run(&["figures", "--queue", "main", "--today"]);
    let text = stdout(&today);
    assert!(text.contains("divided by all offered"), "{text}");
    let calls = node.run(&["figures", "--queue", "main", "--calls", "abandoned"]);
    let result = (exit_code(&calls), stdout(&calls));
    assert_eq!(result, (0, "none\n".to_owned()), "{}", stderr(&calls));
}

#[test]
fn lists_are_filtered_and_sorted() {
    let queues = r#"[{"name":"a","waiting":0},{"name":"b","waiting":2},{"name":"c","waiting":7}]"#;
    let node = MockNode::start(&[("GET /v1/queues", 200, queues)]);
    let args = ["queue", "list", "--waiting", "--sort", "-WAITING", "-o", "csv"];
    let names = |output: &Output| {
        let lines = stdout(output);
        let lines = lines.lines().skip(1);
        let names: Vec<String> = lines.map(|line| line.chars().take(1).collect()).collect();
        names.concat()
    };
    assert_eq!(names(&node.run(&args)), "cb");
    let unknown = node.run(&["queue", "list", "--sort", "COLOUR"]);
    assert_eq!(exit_code(&unknown), 2);
    assert!(stderr(&unknown).contains("LONGEST"), "{}", stderr(&unknown));
}

#[test]
fn cdr_show_and_why_commands_explain_unqueued_call() {
    let record = r#"{"id":"cdr_2","call":"call_1","from":"1001","to":"1999","queue":null,
        "agent":null,"disposition":"rejected","sip_status":404,"q850":1,"exits":[],"segments":[]}"#;
    let node = MockNode::start(&[("GET /v1/cdrs/call_1", 200, record), ("GET /v1/calls/call_1/why", 200, "[]")]);
    let json = node.run(&["cdr", "show", "call_1", "--json"]);
    let parsed: serde_json::Value = serde_json::from_str(&stdout(&json)).expect("JSON");
    assert_eq!(parsed["sip_status"], 404);
    let table = stdout(&node.run(&["cdr", "show", "call_1"]));
    assert!(table.contains("404 unknown number"), "{table}");
    let why = node.run(&["why", "call_1"]);
    let expected = "the call was not queued, so no agent was selected: \
                 it was not connected (404 unknown number)\n";
    assert_eq!((exit_code(&why), stdout(&why).as_str()), (0, expected));
    assert_eq!(exit_code(&node.run(&["cdr", "show", "call_2"])), 3);
}

#[test]
fn records_are_exported_for_excel() {
    let node = MockNode::start(&[
        ("GET /v1/cdrs/page?limit=1000", 200, RECORDS),
        ("GET /v1/cdrs/page?limit=1000&after=0000000000000002", 200, NO_RECORDS),
    ]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = |name: &str| dir.path().join(name).display().to_string();
    let csv = node.run(&["cdr", "export", &path("calls.csv")]);
    assert_eq!(exit_code(&csv), 0, "{}", stderr(&csv));
    assert!(stdout(&csv).starts_with("exported 1 calls to "), "{}", stdout(&csv));
    let text = std::fs::read_to_string(path("calls.csv")).expect("written");
    let lines: Vec<&str> = text.split("\r\n").collect();
    assert!(lines[0].starts_with("\u{feff}Started,From,To,Result,"), "{text}");
    assert!(lines[1].starts_with("2026-11-22 09:38:35,'+4930123450,4008,abandoned,29,0,客服,,"), "{text}");
    let excel = node.run(&["cdr", "export", &path("calls.xlsx"), "-o", "json"]);
    let summary: serde_json::Value = serde_json::from_str(&stdout(&excel)).expect("JSON");
    assert_eq!((&summary["records"], &summary["timezone"]), (&1.into(), &"Asia/Shanghai".into()));
    let bytes = std::fs::read(path("calls.xlsx")).expect("written");
    assert!(bytes.starts_with(b"PK"), "a workbook is a ZIP file");
    let file_count = std::fs::read_dir(dir.path()).expect("readable directory").count();
    assert_eq!(file_count, 2, "no other file is left");
    assert_eq!(exit_code(&node.run(&["cdr", "export", &path("calls.txt")])), 2);
    assert_eq!(exit_code(&node.run(&["cdr", "export", "/no/such/folder/calls.csv"])), 1);
}

#[test]
fn failed_tts_keeps_the_existing_file() {
    let refusal = r#"{"error":{"code":"SW0230","what":"it is not installed","next":"install it"}}"#;
    let node =
        MockNode::start(&[("GET /v1/say?text=Hello", 200, "RIFF"), ("GET /v1/say?text=Hello&voice=xx", 422, refusal)]);
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("menu.wav");
    let path = file.display().to_string();
    let synthesised = node.run(&["say", "Hello", "--out", &path]);
    assert_eq!(exit_code(&synthesised), 0, "{}", stderr(&synthesised));
    let refused = node.run(&["say", "Hello", "--voice", "xx", "--out", &path]);
    assert_ne!(exit_code(&refused), 0);
    assert!(stderr(&refused).contains("SW0230"), "{}", stderr(&refused));
    assert_eq!(std::fs::read(&file).expect("the file still exists"), b"RIFF");
}

#[test]
fn site_check_prints_a_summary_or_errors() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let site = dir.path().join("site.toml");
    std::fs::write(&site, "[[queue]]\nmusic = \"hold.wav\"\n").expect("written");
    let args = ["site", "check", site.to_str().expect("UTF-8")];
    let valid = r#"{"mistakes":[],"missing":["no [[trunk]]"],
        "topics":[{"title":"Numbers","lines":["4008 leads to queue main"]}],
        "warnings":["nobody reaches extension 112"]}"#;
    let checked = MockNode::start(&[("POST /v1/site/check", 200, valid)]).run(&args);
    assert_eq!(
        (exit_code(&checked), stdout(&checked).as_str()),
        (
            0,
            "Numbers\n  4008 leads to queue main\nNot configured (optional)\n  no [[trunk]]\n\
             Warnings\n  nobody reaches extension 112\n"
        )
    );
    let invalid = r#"{"mistakes":[
        {"code":"SW0203","what":"[[queue]] lacks `name`","where":"site.toml:1","next":"add one"},
        {"code":"SW0208","what":"the file is missing","where":"site.toml:2","next":"put it there"}],
        "topics":[],"missing":[]}"#;
    let checked = MockNode::start(&[("POST /v1/site/check", 200, invalid)]).run(&args);
    assert_eq!(
        (exit_code(&checked), stderr(&checked).as_str()),
        (
            5,
            "SW0203 [[queue]] lacks `name`; site.toml:1; add one\n\
             SW0208 the file is missing; site.toml:2; put it there\n"
        )
    );
}

#[test]
fn site_new_and_explain_work_without_a_cluster() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let site = dir.path().join("site.toml").display().to_string();
    let new = run(&dead_url(), &["site", "new", &site, "--name", "example"]);
    assert_eq!(exit_code(&new), 0, "{}", stderr(&new));
    assert!(stdout(&new).contains("strowger site apply"), "{}", stdout(&new));
    let repeated = run(&dead_url(), &["site", "new", &site, "--name", "example"]);
    assert_eq!(exit_code(&repeated), 1);
    assert!(stderr(&repeated).starts_with("SW0921 "), "{}", stderr(&repeated));
    let key = run(&dead_url(), &["site", "explain", "queue.ring_s"]);
    assert!(stdout(&key).contains("1 to 600"), "{}", stdout(&key));
    let unknown = run(&dead_url(), &["site", "explain", "rings"]);
    assert_eq!(exit_code(&unknown), 3);
    assert!(stderr(&unknown).contains("queue.ring_s"), "{}", stderr(&unknown));
}

#[test]
fn doctor_reports_failed_checks() {
    let cluster = r#"{"name":"t","id":"1","leader":"node_1","term":1,"applied":7,"nodes":1,
        "nodes_up":1,"feature_level":1,"service_addresses":[{"address":"127.0.0.1","node":"node_1",
        "epoch":1,"calls":0}]}"#;
    let nodes = r#"[{"id":"node_1","address":"127.0.0.1","state":"up","role":"leader","term":1,
        "applied":7,"lag":0,"calls":0,"version":"0.1.0","state_hash":"aa",
        "service_addresses":["127.0.0.1"]}]"#;
    let overview = r#"{"at":"2026-11-22T01:00:00.000Z","calls":0,"registrations":0,"waiting":0,
        "longest_wait_ms":0,"agents":{},"figures":[],"alarms":[]}"#;
    let healthy = MockNode::start(&[
        ("GET /v1/cluster", 200, cluster),
        ("GET /v1/nodes", 200, nodes),
        ("GET /v1/figures", 200, "[]"),
        ("GET /v1/overview", 200, overview),
        ("GET /v1/trunks", 200, "[]"),
        ("GET /v1/queues", 200, "[]"),
        ("GET /v1/calls", 200, "[]"),
        ("GET /v1/extensions", 200, "[]"),
    ]);
    let output = healthy.run(&["doctor", "--output", "json"]);
    assert_eq!(exit_code(&output), 0, "{}{}", stdout(&output), stderr(&output));
    let checks: serde_json::Value = serde_json::from_str(&stdout(&output)).expect("JSON");
    assert_eq!(checks.as_array().map(Vec::len), Some(23));
    let stats = r#"[{"tenant":"t","name":"main","queue":"main","offered":3,"answered":1,"abandoned":1,
        "overflowed":0,"callback_taken":0,"node_lost":0,"waiting":0,"answered_wait_ms":0,
        "talk_ms":0}]"#;
    let unhealthy = MockNode::start(&[
        ("GET /v1/cluster", 200, cluster),
        ("GET /v1/nodes", 200, nodes),
        ("GET /v1/figures", 200, stats),
        ("GET /v1/overview", 200, overview),
        ("GET /v1/trunks", 200, "[]"),
        ("GET /v1/queues", 200, "[]"),
        ("GET /v1/calls", 200, "[]"),
        ("GET /v1/extensions", 200, "[]"),
    ]);
    let output = unhealthy.run(&["doctor"]);
    assert_eq!(exit_code(&output), 1);
    assert!(stdout(&output).contains("t main: offered 3, sum 2"), "{}", stdout(&output));
    assert!(stderr(&output).starts_with("SW0908 1 of 23 checks failed"), "{}", stderr(&output));
}

#[test]
fn help_all_lists_every_command() {
    let output = run(&dead_url(), &["help", "all"]);
    assert_eq!(exit_code(&output), 0);
    assert!(["\n  lead-list ", "--token-file", "Exit status:"].iter().all(|text| stdout(&output).contains(text)));
}

#[test]
fn completion_offers_names_from_the_cluster() {
    let node = MockNode::start(&[("GET /v1/agents", 200, AGENTS), ("GET /v1/queues", 200, r#"[{"name":"main"}]"#)]);
    // It accepts connections, and never answers.
    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port on loopback");
    let silent_url = format!("http://{}", silent.local_addr().expect("a bound address"));
    for (url, line, expected) in [
        (&node.url, "agent show a", "a1"),
        (&node.url, "queue add-agent main a", "a1"),
        (&node.url, "cdr list --queue m", "main"),
        (&node.url, "queue add m", ""),
        (&silent_url, "agent show a", ""),
    ] {
        let mut command = Command::new(env!("CARGO_BIN_EXE_strowger"));
        command.env("STROWGER_COMPLETE", "fish").args(["--", "strowger", "--api", url]).args(line.split(' '));
        let output = command.output().expect("the binary runs");
        assert_eq!((stdout(&output).trim(), stderr(&output).as_str()), (expected, ""), "{line}");
    }
}

#[test]
fn usage_errors_keep_their_lines() {
    for (args, expected) in [
        (&["agnet"][..], "SW0901 unrecognized subcommand 'agnet'\n\n  tip: "),
        (&["call", "hangup"], "provided:\n  <ID>\n\nUsage: strowger call hangup <ID>\n"),
        (&["alarm"], "Examples:\n  strowger alarm list\n"),
    ] {
        let output = run(&dead_url(), args);
        assert_eq!(exit_code(&output), 2);
        assert!(stderr(&output).contains(expected), "{}", stderr(&output));
    }
}

#[test]
fn man_pages_have_examples_and_exit_status() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    assert_eq!(exit_code(&run(&dead_url(), &["manual", dir.path().to_str().expect("UTF-8")])), 0);
    for name in ["strowger.1", "strowger-queue.1", "strowger-queue-list.1"] {
        let page = std::fs::read_to_string(dir.path().join(name)).expect(name);
        assert!(
            [".SH EXAMPLES", "strowger queue list", "EXIT STATUS"].iter().all(|text| page.contains(text)),
            "{page}"
        );
    }
}
