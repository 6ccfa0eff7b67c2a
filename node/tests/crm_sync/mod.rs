//! Scheduled CRM sync of customer tables, from an HTTP server and from a database.

mod paging;

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Command};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::{Value, json};
use strowger_background::crm::sync;
use strowger_model::ids::CrmSyncName;

use super::{Bench, SITE, bench, free_port, text_at, upload};

const DAY_MS: u64 = 86_400_000;

/// A mock HTTP server that serves one file.
struct MockServer {
    address: SocketAddr,
    /// The response status, ETag and body.
    response: Mutex<(u16, &'static str, &'static str)>,
    /// The headers of the requests received so far.
    requests: Mutex<Vec<String>>,
}

impl MockServer {
    fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let server = Arc::new(Self {
            address: listener.local_addr().expect("bound"),
            response: Mutex::new((404, "", "")),
            requests: Mutex::default(),
        });
        let shared = Arc::clone(&server);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.expect("a connection");
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let head = head.join("\n").to_ascii_lowercase();
                let (status, etag, body) = *shared.response.lock().expect("not poisoned");
                let is_unchanged = status == 200 && head.contains(&format!("if-none-match: \"{etag}\""));
                let (status, body) = if is_unchanged { (304, "") } else { (status, body) };
                shared.requests.lock().expect("not poisoned").push(head);
                let length = body.len();
                let response = format!(
                    "HTTP/1.1 {status} X\r\nETag: \"{etag}\"\r\nContent-Length: {length}\r\n\
                     Connection: close\r\n\r\n{body}"
                );
                // The client may have disconnected.
                let _ = stream.write_all(response.as_bytes());
            }
        });
        server
    }

    fn set_response(&self, status: u16, etag: &'static str, body: &'static str) {
        *self.response.lock().expect("not poisoned") = (status, etag, body);
    }
}

impl Bench {
    /// Applies a site with one CRM sync.
    async fn configure_sync(&self, source: &str, files: &[(&str, &[u8])]) {
        let site = format!("{SITE}[[copy]]\nname = \"people\"\n{source}\n");
        let (status, _, text) = self.request("POST", "/v1/site", Some(&upload(&site, files, false))).await;
        assert_eq!(status, 200, "{text}");
    }

    /// Runs the sync as if `days` had passed, and returns its status.
    async fn run_sync(&self, days: u64, reported: &mut BTreeSet<CrmSyncName>) -> Value {
        let now = self.context.state.read().meta.now.plus(days * DAY_MS);
        sync::run_once(&self.context, now, reported).await;
        let syncs = self.get("/v1/copies").await;
        syncs.get(0).cloned().expect("one configured sync")
    }

    async fn city(&self, customer: &str) -> String {
        let record = self.get(&format!("/v1/customers/{customer}")).await;
        text_at(&record, "/fields/city").to_owned()
    }
}

/// The counters of a sync: rows, created, updated, rejected.
fn counts(sync_status: &Value) -> [u64; 4] {
    let names = ["rows", "created", "updated", "rejected"];
    names.map(|name| sync_status.get(name).and_then(Value::as_u64).expect(name))
}

#[tokio::test(flavor = "multi_thread")]
async fn erased_customer_is_not_synced_again() {
    let (bench, server, reported) = (bench().await, MockServer::start(), &mut BTreeSet::new());
    bench.configure_sync(&format!("url = \"http://{}/c.csv\"", server.address), &[]).await;
    let table = "id,name,number\nC1,Li,+861062345678\nC2,Wu,\n";
    server.set_response(200, "a", table);
    assert_eq!(counts(&bench.run_sync(0, reported).await), [2, 2, 0, 0]);
    bench.erase_customer("C1").await;
    server.set_response(200, "b", table);
    assert_eq!(counts(&bench.run_sync(2, reported).await), [2, 0, 0, 1]);
    let rejects = bench.get("/v1/imports/copy%3Apeople/rejects").await.to_string();
    assert!(rejects.contains("was erased") && !rejects.contains("C1"), "{rejects}");
}

#[tokio::test(flavor = "multi_thread")]
async fn http_table_is_synced_when_it_changes() {
    let (bench, server, reported) = (bench().await, MockServer::start(), &mut BTreeSet::new());
    bench.configure_sync(&format!("url = \"http://{}/c.csv\"", server.address), &[]).await;
    server.set_response(200, "a", "id,name,number,city\nC1,Li,+861062345678,Xian\nC2,Wu,soon,\nC3,Ma,,Wuhan\n");
    let sync_status = bench.run_sync(0, reported).await;
    assert_eq!((text_at(&sync_status, "/state"), counts(&sync_status)), ("ended", [3, 2, 0, 1]), "{sync_status}");
    let rejects = bench.get("/v1/imports/copy%3Apeople/rejects").await;
    assert_eq!(rejects.pointer("/0/line"), Some(&json!(3)));
    assert!(text_at(&rejects, "/0/reason").contains("C2"), "{rejects}");

    let patch = json!({"fields": {"city": "Beijing", "note": "kind"}});
    assert_eq!(bench.request("PATCH", "/v1/customers/C1", Some(&patch)).await.0, 200);
    let sync_status = bench.run_sync(0, reported).await;
    assert_eq!(counts(&sync_status), [3, 2, 0, 1], "the sync is not due yet");
    server.set_response(200, "b", "id,name,number,city\nC1,Li,+861062345678,Xian\nC2,Wu,,\n");
    let sync_status = bench.run_sync(1, reported).await;
    assert_eq!(counts(&sync_status), [2, 1, 0, 0], "{sync_status}");
    assert_eq!(bench.city("C1").await, "Beijing", "an unchanged row must not overwrite local edits");
    assert_eq!(bench.city("C3").await, "Wuhan", "a sync never deletes customers");
    assert_eq!(counts(&bench.run_sync(2, reported).await), [0; 4], "the file is unchanged");
    server.set_response(200, "c", "id,city\nC1,Lhasa\n");
    assert_eq!(counts(&bench.run_sync(3, reported).await), [1, 0, 1, 0]);
    let record = bench.get("/v1/customers/C1").await;
    let values = ["/name", "/fields/city", "/fields/note"].map(|field| text_at(&record, field));
    assert_eq!(values, ["Li", "Lhasa", "kind"], "other columns are preserved");
    let requests = server.requests.lock().expect("not poisoned").clone();
    let is_conditional: Vec<bool> = requests.iter().map(|head| head.contains("if-none-match")).collect();
    assert_eq!(is_conditional, [false, false, true, true], "no conditional request while a row is rejected");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_sync_changes_nothing_and_raises_alarm() {
    let (bench, server, reported) = (bench().await, MockServer::start(), &mut BTreeSet::new());
    bench.configure_sync(&format!("url = \"http://{}/c.csv\"", server.address), &[]).await;
    server.set_response(200, "a", "id,city\nC1,Xian\n");
    assert_eq!(counts(&bench.run_sync(0, reported).await), [1, 1, 0, 0]);
    for (days, status, file, message) in [
        (1, 500, "", "HTTP 500"),
        (2, 200, "<html>Please log in</html>", "missing column id"),
        (3, 302, "", "redirect not followed"),
    ] {
        server.set_response(status, "b", file);
        let sync_status = bench.run_sync(days, reported).await;
        assert_eq!(text_at(&sync_status, "/state"), "failed", "{sync_status}");
        assert!(text_at(&sync_status, "/why").contains(message), "{sync_status}");
    }
    server.set_response(200, "c", "id,city\nC1,Lhasa\n");
    bench.has_disk_space.store(false, Ordering::Relaxed);
    let sync_status = bench.run_sync(4, reported).await;
    assert!(text_at(&sync_status, "/why").contains("nearly full"), "{sync_status}");
    assert_eq!(bench.city("C1").await, "Xian");
    bench.has_disk_space.store(true, Ordering::Relaxed);
    let sync_status = bench.run_sync(5, reported).await;
    assert_eq!((text_at(&sync_status, "/state"), counts(&sync_status)), ("ended", [1, 0, 1, 0]), "{sync_status}");
    let alarms = || {
        let active = bench.context.alarms.list();
        active.iter().filter(|alarm| alarm.code == "SW0662").count()
    };
    assert_eq!(alarms(), 1);
    bench.run_sync(0, reported).await;
    assert_eq!(alarms(), 0, "the alarm has cleared");
    bench.context.stop.cancel();
}

/// A running `strowger-sql` connector, killed on drop.
pub(super) struct SqlConnector(Child);

impl SqlConnector {
    /// Starts the connector in `dir` with these config sections, and waits until it listens on `address`.
    pub(super) async fn start(dir: &Path, address: SocketAddr, sections: &str) -> Self {
        let config = format!("[strowger-sql]\nlisten = {address}\nsecret_file = own.secret\n{sections}");
        for (name, text) in [("sql.ini", config.as_str()), ("own.secret", "geheim\n")] {
            std::fs::write(dir.join(name), text).expect("writable directory");
        }
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../packaging/dist/sql/strowger-sql");
        let mut python = Command::new("python3");
        let child = python.current_dir(dir).args([script, "sql.ini"]).spawn();
        let connector = Self(child.expect("connector started"));
        for _ in 0..500 {
            if tokio::net::TcpStream::connect(address).await.is_ok() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        connector
    }
}

impl Drop for SqlConnector {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs an SQL script on `crm.db` in `dir`.
pub(super) fn sql(dir: &Path, text: &str) {
    let script = "import sqlite3, sys; sqlite3.connect('crm.db').executescript(sys.argv[1])";
    let status = Command::new("python3").current_dir(dir).args(["-c", script, text]).status();
    assert!(status.expect("tests need python3").success(), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn database_table_is_synced_incrementally() {
    let (bench, reported) = (bench().await, &mut BTreeSet::new());
    let dir = tempfile::tempdir().expect("temporary directory");
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    sql(
        dir.path(),
        "CREATE TABLE people (id TEXT, city TEXT, seen TEXT);\
         INSERT INTO people VALUES ('C1', 'Xian', '2026-01-01'), ('C2', 'Wuhan', '2026-01-02')",
    );
    let section = "[people]\nsqlite = crm.db\nchanged = seen\n\
                   copy = SELECT id, city, seen FROM people WHERE seen >= {since}\n";
    let _connector = SqlConnector::start(dir.path(), address, section).await;
    let source = format!("line = \"{address}\"\nsecret_file = \"own.secret\"");
    bench.configure_sync(&source, &[("own.secret", b"geheim\n".as_slice())]).await;
    let first = bench.run_sync(0, reported).await;
    sql(dir.path(), "INSERT INTO people VALUES ('C3', 'Lhasa', '2026-01-03')");
    let second = bench.run_sync(1, reported).await;
    assert_eq!(counts(&first), [2, 2, 0, 0], "{first}");
    assert_eq!(counts(&second), [2, 1, 0, 0], "{second}");
    assert_eq!(bench.city("C3").await, "Lhasa");
    bench.context.stop.cancel();
}
