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
use strowger_model::ids::CopyName;

use super::{Bench, SITE, bench, free_port, text_at, upload};

const DAY_MS: u64 = 86_400_000;

/// A mock HTTP server that serves one file.
struct Web {
    address: SocketAddr,
    /// The response status, ETag and body.
    file: Mutex<(u16, &'static str, &'static str)>,
    /// The headers of the requests received so far.
    asked: Mutex<Vec<String>>,
}

impl Web {
    fn start() -> Arc<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let web = Arc::new(Self {
            address: listener.local_addr().expect("bound"),
            file: Mutex::new((404, "", "")),
            asked: Mutex::default(),
        });
        let own = Arc::clone(&web);
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let mut stream = stream.expect("a connection");
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
                let head = head.join("\n").to_ascii_lowercase();
                let (status, state, file) = *own.file.lock().expect("not poisoned");
                let is_known = status == 200 && head.contains(&format!("if-none-match: \"{state}\""));
                let (status, file) = if is_known { (304, "") } else { (status, file) };
                own.asked.lock().expect("not poisoned").push(head);
                let length = file.len();
                let answer = format!(
                    "HTTP/1.1 {status} X\r\nETag: \"{state}\"\r\nContent-Length: {length}\r\n\
                     Connection: close\r\n\r\n{file}"
                );
                // The client may have disconnected.
                let _ = stream.write_all(answer.as_bytes());
            }
        });
        web
    }

    fn has(&self, status: u16, state: &'static str, file: &'static str) {
        *self.file.lock().expect("not poisoned") = (status, state, file);
    }
}

impl Bench {
    /// Applies a site with one CRM sync.
    async fn copies(&self, from: &str, files: &[(&str, &[u8])]) {
        let site = format!("{SITE}[[copy]]\nname = \"people\"\n{from}\n");
        let (status, _, text) = self.ask("POST", "/v1/site", Some(&upload(&site, files, false))).await;
        assert_eq!(status, 200, "{text}");
    }

    /// Runs the sync as if `days` had passed, and returns its status.
    async fn copied(&self, days: u64, told: &mut BTreeSet<CopyName>) -> Value {
        let now = self.context.state.read().meta.now.plus(days * DAY_MS);
        sync::run_once(&self.context, now, told).await;
        let copies = self.get("/v1/copies").await;
        copies.get(0).cloned().expect("one configured sync")
    }

    async fn city(&self, customer: &str) -> String {
        let card = self.get(&format!("/v1/customers/{customer}")).await;
        text_at(&card, "/fields/city").to_owned()
    }
}

/// The counters of a sync: rows, created, updated, rejected.
fn counts(copy: &Value) -> [u64; 4] {
    let names = ["rows", "created", "updated", "rejected"];
    names.map(|name| copy.get(name).and_then(Value::as_u64).expect(name))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_on_a_web_server_is_copied_when_it_changes() {
    let (bench, web, told) = (bench().await, Web::start(), &mut BTreeSet::new());
    bench.copies(&format!("url = \"http://{}/c.csv\"", web.address), &[]).await;
    web.has(200, "a", "id,name,number,city\nC1,Li,+861062345678,Xian\nC2,Wu,soon,\nC3,Ma,,Wuhan\n");
    let copy = bench.copied(0, told).await;
    assert_eq!((text_at(&copy, "/state"), counts(&copy)), ("ended", [3, 2, 0, 1]), "{copy}");
    let refused = bench.get("/v1/imports/copy%3Apeople/rejects").await;
    assert_eq!(refused.pointer("/0/line"), Some(&json!(3)));
    assert!(text_at(&refused, "/0/reason").contains("C2"), "{refused}");

    let patch = json!({"fields": {"city": "Beijing", "note": "kind"}});
    assert_eq!(bench.ask("PATCH", "/v1/customers/C1", Some(&patch)).await.0, 200);
    let copy = bench.copied(0, told).await;
    assert_eq!(counts(&copy), [3, 2, 0, 1], "the sync is not due yet");
    web.has(200, "b", "id,name,number,city\nC1,Li,+861062345678,Xian\nC2,Wu,,\n");
    let copy = bench.copied(1, told).await;
    assert_eq!(counts(&copy), [2, 1, 0, 0], "{copy}");
    assert_eq!(bench.city("C1").await, "Beijing", "an unchanged row must not overwrite local edits");
    assert_eq!(bench.city("C3").await, "Wuhan", "a sync never deletes customers");
    assert_eq!(counts(&bench.copied(2, told).await), [0; 4], "the file is unchanged");
    web.has(200, "c", "id,city\nC1,Lhasa\n");
    assert_eq!(counts(&bench.copied(3, told).await), [1, 0, 1, 0]);
    let card = bench.get("/v1/customers/C1").await;
    let kept = ["/name", "/fields/city", "/fields/note"].map(|field| text_at(&card, field));
    assert_eq!(kept, ["Li", "Lhasa", "kind"], "other columns are preserved");
    let asked = web.asked.lock().expect("not poisoned").clone();
    let is_conditional: Vec<bool> = asked.iter().map(|head| head.contains("if-none-match")).collect();
    assert_eq!(is_conditional, [false, false, true, true], "no conditional request while a row is rejected");
    bench.context.stop.cancel();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_that_cannot_be_copied_harms_nothing_and_is_told() {
    let (bench, web, told) = (bench().await, Web::start(), &mut BTreeSet::new());
    bench.copies(&format!("url = \"http://{}/c.csv\"", web.address), &[]).await;
    web.has(200, "a", "id,city\nC1,Xian\n");
    assert_eq!(counts(&bench.copied(0, told).await), [1, 1, 0, 0]);
    for (days, status, file, words) in [
        (1, 500, "", "HTTP 500"),
        (2, 200, "<html>Please log in</html>", "missing column id"),
        (3, 302, "", "redirect not followed"),
    ] {
        web.has(status, "b", file);
        let copy = bench.copied(days, told).await;
        assert_eq!(text_at(&copy, "/state"), "failed", "{copy}");
        assert!(text_at(&copy, "/why").contains(words), "{copy}");
    }
    web.has(200, "c", "id,city\nC1,Lhasa\n");
    bench.has_room.store(false, Ordering::Relaxed);
    let copy = bench.copied(4, told).await;
    assert!(text_at(&copy, "/why").contains("nearly full"), "{copy}");
    assert_eq!(bench.city("C1").await, "Xian");
    bench.has_room.store(true, Ordering::Relaxed);
    let copy = bench.copied(5, told).await;
    assert_eq!((text_at(&copy, "/state"), counts(&copy)), ("ended", [1, 0, 1, 0]), "{copy}");
    let alarms = || {
        let conditions = bench.context.conditions.list();
        conditions.iter().filter(|one| one.code == "SW0662").count()
    };
    assert_eq!(alarms(), 1);
    bench.copied(0, told).await;
    assert_eq!(alarms(), 0, "the alarm has cleared");
    bench.context.stop.cancel();
}

/// A running `strowger-sql` connector, killed on drop.
pub(super) struct Program(Child);

impl Program {
    /// Starts the connector in `dir` with these config sections, and waits until it listens on `address`.
    pub(super) async fn start(folder: &Path, address: SocketAddr, sections: &str) -> Self {
        let config = format!("[strowger-sql]\nlisten = {address}\nsecret_file = own.secret\n{sections}");
        for (name, text) in [("sql.ini", config.as_str()), ("own.secret", "geheim\n")] {
            std::fs::write(folder.join(name), text).expect("writable directory");
        }
        let program = concat!(env!("CARGO_MANIFEST_DIR"), "/../packaging/dist/sql/strowger-sql");
        let mut python = Command::new("python3");
        let started = python.current_dir(folder).args([program, "sql.ini"]).spawn();
        let program = Self(started.expect("connector started"));
        for _ in 0..500 {
            if tokio::net::TcpStream::connect(address).await.is_ok() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        program
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs an SQL script on `crm.db` in `dir`.
pub(super) fn sql(folder: &Path, text: &str) {
    let script = "import sqlite3, sys; sqlite3.connect('crm.db').executescript(sys.argv[1])";
    let done = Command::new("python3").current_dir(folder).args(["-c", script, text]).status();
    assert!(done.expect("tests need python3").success(), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_of_a_database_is_copied_with_what_has_changed() {
    let (bench, told) = (bench().await, &mut BTreeSet::new());
    let folder = tempfile::tempdir().expect("temporary directory");
    let address = SocketAddr::from(([127, 0, 0, 1], free_port()));
    sql(
        folder.path(),
        "CREATE TABLE people (id TEXT, city TEXT, seen TEXT);\
         INSERT INTO people VALUES ('C1', 'Xian', '2026-01-01'), ('C2', 'Wuhan', '2026-01-02')",
    );
    let section = "[people]\nsqlite = crm.db\nchanged = seen\n\
                   copy = SELECT id, city, seen FROM people WHERE seen >= {since}\n";
    let _program = Program::start(folder.path(), address, section).await;
    let from = format!("line = \"{address}\"\nsecret_file = \"own.secret\"");
    bench.copies(&from, &[("own.secret", b"geheim\n".as_slice())]).await;
    let first = bench.copied(0, told).await;
    sql(folder.path(), "INSERT INTO people VALUES ('C3', 'Lhasa', '2026-01-03')");
    let second = bench.copied(1, told).await;
    assert_eq!(counts(&first), [2, 2, 0, 0], "{first}");
    assert_eq!(counts(&second), [2, 1, 0, 0], "{second}");
    assert_eq!(bench.city("C3").await, "Lhasa");
    bench.context.stop.cancel();
}
