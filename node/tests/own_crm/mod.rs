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

use super::copies::{Program, sql};
use super::jobs::loop_until;
use super::privacy::call_to;
use super::{Bench, SITE, bench, free_port, text_at, upload};

const TRUNK: &str = "[[trunk]]\nname = \"out\"\ndestinations = [\"sip:127.0.0.50:5070\"]\n\
                     sources = [\"127.0.0.50/32\"]\nauth = \"ip\"\n";

/// A mock external CRM that knows the callers in these tests.
struct Crm {
    address: SocketAddr,
    /// The HTTP status returned to write-back requests.
    status: Mutex<u16>,
    /// The calls received, each with its `webhook-id`.
    got: Mutex<Vec<(String, Value)>>,
}

impl Crm {
    fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let crm = Arc::new(Self {
            address: listener.local_addr().expect("bound"),
            status: Mutex::new(503),
            got: Mutex::default(),
        });
        let own = Arc::clone(&crm);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                // The client may have disconnected.
                let _ = own.serve(&stream);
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
        let (status, answer) = if request.starts_with("POST") {
            let call = serde_json::from_slice(&body).expect("JSON");
            self.got.lock().expect("not poisoned").push((id, call));
            (*self.status.lock().expect("not poisoned"), String::new())
        } else if request.contains("13800138000") {
            let person = json!({"number": 4711, "person": {"name": "Lee"}, "level": "gold"});
            (200, person.to_string())
        } else {
            (404, String::new())
        };
        let length = answer.len();
        write!(stream, "HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{answer}")
    }

    /// The ids of the calls received.
    fn calls(&self) -> Vec<String> {
        let got = self.got.lock().expect("not poisoned");
        let calls = got.iter().map(|(_, call)| text_at(call, "/call"));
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
    async fn with_crm(more: &str) -> Self {
        let bench = bench().await;
        let secret = ("own.secret", b"geheim\n".as_slice());
        let site = upload(&format!("{SITE}{TRUNK}{more}"), &[secret], false);
        let (status, _, text) = bench.ask("POST", "/v1/site", Some(&site)).await;
        assert_eq!(status, 200, "{text}");
        bench
    }

    /// Waits for the write-back alarm, and returns its text.
    async fn write_back_alarm(&self) -> String {
        loop_until(async || self.context.conditions.list().into_iter().find(|one| one.code == "SW0665")).await.what
    }

    /// Waits until the call is linked to `customer`, and checks its tier priority.
    async fn until_known(&self, call: CallId, customer: &str) {
        let mut applied = self.context.cluster.applied();
        let knowing = async {
            loop {
                applied.mark_unchanged();
                let row = self.context.state.read().calls[&call].clone();
                if row.customer == Some(CustomerId::from(customer)) {
                    return row;
                }
                applied.changed().await.expect("the cluster is running");
            }
        };
        let row = timeout(DEADLINE, knowing).await.expect("the lookup completes");
        assert_eq!(row.priority, 50, "the tier sets the priority");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_card_is_fetched_and_calls_are_written_in_order() {
    let crm = Crm::start();
    let bench = Bench::with_crm(&crm.site()).await;
    let test = bench.get("/v1/card?number=%2B8613800138000").await;
    let shown = ["/outcome", "/id", "/name", "/tier"].map(|place| text_at(&test, place));
    assert_eq!(shown, ["found", "4711", "Lee", "gold"], "{test}");
    let test = bench.get("/v1/card?number=%2B861062345678").await;
    assert_eq!(text_at(&test, "/outcome"), "unknown");
    let stored = bench.ask("GET", "/v1/customers/4711", None).await.0;
    assert_eq!(stored, 404, "a test lookup stores nothing");

    let asking = screen_pop::ScreenPopLookup {
        node: NodeId(1),
        state: bench.context.state.clone(),
        commands: bench.context.commands.clone(),
        look_ups: bench.context.gauges.lookups().expect("lookups are available"),
    };
    tokio::spawn(screen_pop::run(asking, bench.wakes.clone()));
    let mut calls = Vec::new();
    for _ in 0..2 {
        let call = call_to(&bench, "4008").await;
        bench.until_known(call, "4711").await;
        bench.caller_leaves(call).await;
        calls.push(call.to_string());
    }
    let lee = bench.get("/v1/customers/4711").await;
    assert_eq!(text_at(&lee, "/fetched_from"), "own");
    assert_eq!(text_at(&lee, "/interactions/1/call"), calls[0]);

    tokio::spawn(write_back::run(Arc::clone(&bench.context)));
    let told = bench.write_back_alarm().await;
    assert!(told.ends_with("CRM own: HTTP 503"), "{told}");
    assert!(!crm.calls().contains(&calls[1]), "the second call must wait for the first");
    let waiting = bench.get("/v1/unwritten").await;
    let number = text_at(&waiting, "/0/number");
    assert!(number.ends_with("13800138000"), "{waiting}");
    let waiting = ["/0/call", "/1/call"].map(|place| text_at(&waiting, place).to_owned());
    assert_eq!(waiting, calls[..]);
    *crm.status.lock().expect("not poisoned") = 204;
    bench.until_jobs("", 0).await;
    assert!(crm.calls().ends_with(&calls));
    assert!(bench.context.conditions.list().iter().all(|one| one.code != "SW0665"));
    let got = crm.got.lock().expect("not poisoned").pop();
    let (id, call) = got.expect("a request");
    assert_eq!(text_at(&call, "/id"), id);
    let places = ["/customer", "/number", "/queue", "/disposition"];
    let told = places.map(|place| text_at(&call, place));
    assert_eq!(told, ["4711", "+8613800138000", "main", "abandoned"]);
    bench.context.stop.cancel();
}

/// The rows of the `calls` table in `crm.db` in `dir`.
fn stored(folder: &Path) -> String {
    let script = "import sqlite3; print(*sqlite3.connect('crm.db').execute('SELECT * FROM calls'))";
    let mut python = Command::new("python3");
    let read = python.current_dir(folder).args(["-c", script]).output();
    let read = read.expect("tests need python3").stdout;
    String::from_utf8(read).expect("text").trim().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_host_gets_calls_in_a_table_or_a_file() {
    let folder = tempfile::tempdir().expect("temporary directory");
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let sections = "[table]\nsqlite = crm.db\nwrite = INSERT INTO calls VALUES ({call}, {number})\n\
                    [file]\ncsv = calls.csv\nwrite = call, disposition\n";
    let _program = Program::start(folder.path(), address, sections).await;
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
        bench.caller_leaves(call).await;
        calls.push(call);
    }
    tokio::spawn(write_back::run(Arc::clone(&bench.context)));
    let told = bench.write_back_alarm().await;
    assert!(told.ends_with("unable to open database file"), "{told}");
    sql(folder.path(), "CREATE TABLE calls (id TEXT PRIMARY KEY, number TEXT)");
    bench.change_jobs("retry", json!({"kind": "crm"})).await;
    bench.until_jobs("", 0).await;
    let row = format!("('{}', '+8613800138000')", calls[0]);
    assert_eq!(stored(folder.path()), row);
    let file = std::fs::read_to_string(folder.path().join("calls.csv")).expect("the CSV file exists");
    let (head, line) = file.split_once("\r\n").expect("two lines");
    assert_eq!(head, "id,call,disposition");
    let end = format!(",{},abandoned\r\n", calls[1]);
    assert!(line.ends_with(&end) && line.lines().count() == 1, "{line}");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn unique_violation_is_a_dead_letter_but_a_repeat_is_not() {
    let folder = tempfile::tempdir().expect("temporary directory");
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    let section = "[table]\nsqlite = crm.db\nwrite = INSERT INTO calls VALUES ({call}, {number})\n";
    let _program = Program::start(folder.path(), address, section).await;
    let site = format!("[[crm]]\nname = \"table\"\ncalls = \"{address}\"\nsecret_file = \"own.secret\"\n");
    let bench = Bench::with_crm(&site).await;
    let mut calls = Vec::new();
    for _ in 0..3 {
        let call = call_to(&bench, "4008").await;
        bench.caller_leaves(call).await;
        calls.push(call.to_string());
    }
    sql(folder.path(), "CREATE TABLE calls (id TEXT PRIMARY KEY, number TEXT UNIQUE)");
    sql(folder.path(), &format!("INSERT INTO calls VALUES ('{}', NULL)", calls[0]));
    tokio::spawn(write_back::run(Arc::clone(&bench.context)));
    bench.until_jobs("state=failed", 1).await;
    let listed = bench.get("/v1/dead-letters").await;
    assert_eq!(text_at(&listed, "/0/entity"), calls[2], "{listed}");
    assert_eq!(text_at(&listed, "/0/reason"), "UNIQUE constraint failed: calls.number");
    assert!(bench.get("/v1/alarms").await.to_string().contains("rejected by crm table: 1"));

    sql(folder.path(), "DELETE FROM calls");
    let resend = || bench.ask("POST", "/v1/dead-letters/table/resend", None);
    assert_eq!((resend().await.1["count"].as_u64(), resend().await.0), (Some(1), 404));
    bench.until_jobs("", 0).await;
    assert!(stored(folder.path()).contains(&calls[2]));
    assert!(!bench.get("/v1/alarms").await.to_string().contains("SW0666"));
    bench.context.stop.cancel();
}
