//! External CRM integration: screen pop lookups and call write-back.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use strowger_background::crm::connector::{screen_pop, write_back};
use strowger_model::ids::{CallId, CustomerId, NodeId};
use strowger_tests::poll::DEADLINE;
use tokio::time::timeout;

use super::crm_sync::{SqlConnector, sql};
use super::jobs::poll_until;
use super::privacy::call_to;
use super::{Bench, SITE, bench, free_port, text_at, upload};

const TRUNK: &str = "[[trunk]]\nname = \"out\"\ndestinations = [\"sip:127.0.0.50:5070\"]\n\
                     sources = [\"127.0.0.50/32\"]\nauth = \"ip\"\n";

/// A mock external CRM that knows the callers in these tests.
struct MockCrm {
    address: SocketAddr,
    /// The HTTP status returned to write-back requests.
    status: Mutex<u16>,
    /// The calls received, each with its `webhook-id`.
    received: Mutex<Vec<(String, Value)>>,
}

impl MockCrm {
    fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let crm = Arc::new(Self {
            address: listener.local_addr().expect("bound"),
            status: Mutex::new(503),
            received: Mutex::default(),
        });
        let shared = Arc::clone(&crm);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // The client may have disconnected.
                let _ = shared.serve(&stream);
            }
        });
        crm
    }

    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        let (mut request, mut length, mut id) = (String::new(), 0, String::new());
        reader.read_line(&mut request)?;
        loop {
            let mut line = String::new();
            reader.read_line(&mut line)?;
            let Some((name, value)) = line.trim().split_once(": ") else {
                break;
            };
            match name.to_lowercase().as_str() {
                "content-length" => length = value.parse().expect("a length"),
                "webhook-id" => value.clone_into(&mut id),
                _ => {}
            }
        }
        let mut body = vec![0; length];
        reader.read_exact(&mut body)?;
        let (status, response) = if request.starts_with("POST") {
            let call = serde_json::from_slice(&body).expect("JSON");
            self.received.lock().expect("not poisoned").push((id, call));
            (*self.status.lock().expect("not poisoned"), String::new())
        } else if request.contains("13800138000") {
            let person = json!({"number": 4711, "person": {"name": "Lee"}, "level": "gold"});
            (200, person.to_string())
        } else {
            (404, String::new())
        };
        let length = response.len();
        write!(stream, "HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{response}")
    }

    /// The ids of the calls received.
    fn calls(&self) -> Vec<String> {
        let received = self.received.lock().expect("not poisoned");
        let calls = received.iter().map(|(_, call)| text_at(call, "/call"));
        calls.map(str::to_owned).collect()
    }

    /// The site sections that configure this CRM.
    fn site(&self) -> String {
        format!(
            "[[tier]]\nname = \"gold\"\nweight = 50\n\
             [[look_up]]\nname = \"people\"\nurl = \"http://{0}/people/{{key}}\"\n\
             fields = [\"number\", \"person.name\", \"level\"]\n\
             [[crm]]\nname = \"own\"\ncard = \"people\"\n\
             fields = {{id = \"number\", name = \"person.name\", tier = \"level\"}}\n\
             calls = \"http://{0}/calls\"\ninside = true\nsecret_file = \"own.secret\"\n",
            self.address
        )
    }
}

impl Bench {
    /// A bench with a trunk, and `extra` appended to the site.
    async fn with_crm(extra: &str) -> Self {
        let bench = bench().await;
        let secret = ("own.secret", b"geheim\n".as_slice());
        let site = upload(&format!("{SITE}{TRUNK}{extra}"), &[secret], false);
        let (status, _, text) = bench.request("POST", "/v1/site", Some(&site)).await;
        assert_eq!(status, 200, "{text}");
        bench
    }

    /// Waits for the write-back alarm, and returns its text.
    async fn write_back_alarm(&self) -> String {
        poll_until(async || self.context.alarms.list().into_iter().find(|alarm| alarm.code == "SW0665")).await.what
    }

    /// Waits until the call is linked to `customer`, and checks its tier priority.
    async fn wait_for_customer(&self, call: CallId, customer: &str) {
        let mut applied = self.context.cluster.applied();
        let linked = async {
            loop {
                applied.mark_unchanged();
                let row = self.context.state.read().calls[&call].clone();
                if row.customer == Some(CustomerId::from(customer)) {
                    return row;
                }
                applied.changed().await.expect("the cluster is running");
            }
        };
        let row = timeout(DEADLINE, linked).await.expect("the lookup completes");
        assert_eq!(row.priority, 50, "the tier sets the priority");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn customer_is_looked_up_and_calls_are_written_back_in_order() {
    let crm = MockCrm::start();
    let bench = Bench::with_crm(&crm.site()).await;
    let result = bench.get("/v1/card?number=%2B8613800138000").await;
    let fields = ["/outcome", "/id", "/name", "/tier"].map(|pointer| text_at(&result, pointer));
    assert_eq!(fields, ["found", "4711", "Lee", "gold"], "{result}");
    let result = bench.get("/v1/card?number=%2B861062345678").await;
    assert_eq!(text_at(&result, "/outcome"), "unknown");
    let stored = bench.request("GET", "/v1/customers/4711", None).await.0;
    assert_eq!(stored, 404, "a test lookup stores nothing");

    let lookup = screen_pop::ScreenPopLookup {
        node: NodeId(1),
        state: bench.context.state.clone(),
        commands: bench.context.commands.clone(),
        lookups: bench.context.facade.lookups().expect("lookups are available"),
    };
    tokio::spawn(screen_pop::run(lookup, bench.wakes.clone()));
    let mut calls = Vec::new();
    for _ in 0..2 {
        let call = call_to(&bench, "4008").await;
        bench.wait_for_customer(call, "4711").await;
        bench.caller_cancels(call).await;
        calls.push(call.to_string());
    }
    let lee = bench.get("/v1/customers/4711").await;
    assert_eq!(text_at(&lee, "/fetched_from"), "own");
    assert_eq!(text_at(&lee, "/interactions/1/call"), calls[0]);

    tokio::spawn(write_back::run(Arc::clone(&bench.context)));
    let alarm = bench.write_back_alarm().await;
    assert!(alarm.ends_with("CRM own: HTTP 503"), "{alarm}");
    assert!(!crm.calls().contains(&calls[1]), "the second call must wait for the first");
    let waiting = bench.get("/v1/unwritten").await;
    let number = text_at(&waiting, "/0/number");
    assert!(number.ends_with("13800138000"), "{waiting}");
    let waiting = ["/0/call", "/1/call"].map(|pointer| text_at(&waiting, pointer).to_owned());
    assert_eq!(waiting, calls[..]);
    *crm.status.lock().expect("not poisoned") = 204;
    bench.wait_for_jobs("", 0).await;
    assert!(crm.calls().ends_with(&calls));
    assert!(bench.context.alarms.list().iter().all(|alarm| alarm.code != "SW0665"));
    let received = crm.received.lock().expect("not poisoned").pop();
    let (id, call) = received.expect("a request");
    assert_eq!(text_at(&call, "/id"), id);
    let pointers = ["/customer", "/number", "/queue", "/disposition"];
    let values = pointers.map(|pointer| text_at(&call, pointer));
    assert_eq!(values, ["4711", "+8613800138000", "main", "abandoned"]);
    bench.context.stop.cancel();
}

/// The rows of the `calls` table in `crm.db` in `dir`.
fn stored_calls(dir: &Path) -> String {
    let script = "import sqlite3; print(*sqlite3.connect('crm.db').execute('SELECT * FROM calls'))";
    let mut python = Command::new("python3");
    let output = python.current_dir(dir).args(["-c", script]).output();
    let output = output.expect("tests need python3").stdout;
    String::from_utf8(output).expect("text").trim().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn sql_connector_writes_calls_to_table_or_csv() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let sections = "[table]\nsqlite = crm.db\nwrite = INSERT INTO calls VALUES ({call}, {number})\n\
                    [file]\ncsv = calls.csv\nwrite = call, disposition\n";
    let _connector = SqlConnector::start(dir.path(), address, sections).await;
    let crm = |name: &str, queue: &str| {
        format!(
            "[[crm]]\nname = \"{name}\"\nqueues = [\"{queue}\"]\ncalls = \"{address}\"\n\
             secret_file = \"own.secret\"\n"
        )
    };
    let sales = "[[queue]]\nname = \"sales\"\n[[number]]\nnumber = \"4009\"\n\
                 target = \"queue:sales\"\n[[agent]]\nid = \"b1\"\nextension = \"1002\"\n\
                 queues = [\"sales\"]\n";
    let site = format!("{sales}{}{}", crm("table", "main"), crm("file", "sales"));
    let bench = Bench::with_crm(&site).await;
    let mut calls = Vec::new();
    for number in ["4008", "4009"] {
        let call = call_to(&bench, number).await;
        bench.caller_cancels(call).await;
        calls.push(call);
    }
    tokio::spawn(write_back::run(Arc::clone(&bench.context)));
    let alarm = bench.write_back_alarm().await;
    assert!(alarm.ends_with("unable to open database file"), "{alarm}");
    sql(dir.path(), "CREATE TABLE calls (id TEXT PRIMARY KEY, number TEXT)");
    bench.change_jobs("retry", json!({"kind": "crm"})).await;
    bench.wait_for_jobs("", 0).await;
    let row = format!("('{}', '+8613800138000')", calls[0]);
    assert_eq!(stored_calls(dir.path()), row);
    let file = std::fs::read_to_string(dir.path().join("calls.csv")).expect("the CSV file exists");
    let (header, line) = file.split_once("\r\n").expect("two lines");
    assert_eq!(header, "id,call,disposition");
    let end = format!(",{},abandoned\r\n", calls[1]);
    assert!(line.ends_with(&end) && line.lines().count() == 1, "{line}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn unique_violation_is_dead_lettered_but_duplicate_delivery_is_not() {
    let dir = tempfile::tempdir().expect("temporary directory");
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let section = "[table]\nsqlite = crm.db\nwrite = INSERT INTO calls VALUES ({call}, {number})\n";
    let _connector = SqlConnector::start(dir.path(), address, section).await;
    let site = format!("[[crm]]\nname = \"table\"\ncalls = \"{address}\"\nsecret_file = \"own.secret\"\n");
    let bench = Bench::with_crm(&site).await;
    let mut calls = Vec::new();
    for _ in 0..3 {
        let call = call_to(&bench, "4008").await;
        bench.caller_cancels(call).await;
        calls.push(call.to_string());
    }
    sql(dir.path(), "CREATE TABLE calls (id TEXT PRIMARY KEY, number TEXT UNIQUE)");
    sql(dir.path(), &format!("INSERT INTO calls VALUES ('{}', NULL)", calls[0]));
    tokio::spawn(write_back::run(Arc::clone(&bench.context)));
    bench.wait_for_jobs("state=failed", 1).await;
    let listed = bench.get("/v1/dead-letters").await;
    assert_eq!(text_at(&listed, "/0/entity"), calls[2], "{listed}");
    assert_eq!(text_at(&listed, "/0/reason"), "UNIQUE constraint failed: calls.number");
    assert!(bench.get("/v1/alarms").await.to_string().contains("rejected by crm table: 1"));

    sql(dir.path(), "DELETE FROM calls");
    let resend = || bench.request("POST", "/v1/dead-letters/table/resend", None);
    assert_eq!((resend().await.1["count"].as_u64(), resend().await.0), (Some(1), 404));
    bench.wait_for_jobs("", 0).await;
    assert!(stored_calls(dir.path()).contains(&calls[2]));
    assert!(!bench.get("/v1/alarms").await.to_string().contains("SW0666"));
    bench.context.stop.cancel();
}
