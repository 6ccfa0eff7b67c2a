//! Tests the lookup backends against mock servers that hang, reject, disconnect, send garbage or respond late.

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};
use strowger_model::site::Site;
use strowger_site::walk::{SimulatedCaller, find_script, simulate};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::http_client::LATE;

/// The timeout for hosts that never respond. Other queries use [`LONG_TIMEOUT`].
const SHORT: Duration = Duration::from_millis(200);
const AMPLE: Duration = Duration::from_secs(5);

const SECRET: &str = "geheim";

fn spec() -> LookupSpec {
    LookupSpec { fields: vec!["state".to_owned()], ..LookupSpec::default() }
}

fn found(state: &str) -> Result<LookupResult, String> {
    Ok(LookupResult::Found([("state".to_owned(), state.to_owned())].into()))
}

/// Queries `source`, and asserts that it respects the timeout.
async fn ask(source: &dyn LookupCircuit, key: &str, wait: Duration) -> Result<LookupResult, String> {
    let begun = Instant::now();
    let answer = source.query(key, begun + wait).await;
    let took = begun.elapsed();
    assert!(took < wait + Duration::from_millis(500), "{key}: {took:?}");
    answer
}

/// Serves each connection with `serve`. Returns the address and a connection counter.
async fn listen<S, F>(serve: S) -> (String, Arc<AtomicU64>)
where
    S: Fn(TcpStream) -> F + Send + 'static,
    F: Future<Output = Option<()>> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let connections = Arc::new(AtomicU64::new(0));
    let count = Arc::clone(&connections);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            count.fetch_add(1, Ordering::Relaxed);
            tokio::spawn(serve(stream));
        }
    });
    (address, connections)
}

/// Serves one HTTP request; the key selects the behaviour.
async fn web(mut stream: TcpStream) -> Option<()> {
    let (read, mut write) = stream.split();
    let mut lines = BufReader::new(read).lines();
    let first = lines.next_line().await.ok()??;
    let mut has_secret = false;
    while let Some(line) = lines.next_line().await.ok()?.filter(|line| !line.is_empty()) {
        has_secret |= line.eq_ignore_ascii_case("authorization: bearer geheim");
    }
    let key = first.split(' ').nth(1)?.strip_prefix("/orders/")?;
    let (status, body) = match key {
        "hangs" => return std::future::pending().await,
        "dies" => ("200 OK\r\nContent-Length: 100", "{".to_owned()),
        "html" => ("200 OK", "<html>Welcome".to_owned()),
        "none" => ("404 Not Found", String::new()),
        "senseless" => ("422 Unprocessable Content", String::new()),
        "foreign" => ("403 Forbidden", String::new()),
        "often" => ("429 Too Many Requests\r\nRetry-After: 30", String::new()),
        "later" => ("503 Service Unavailable\r\nRetry-After: 3600", String::new()),
        "broken" => ("500 Internal Server Error", String::new()),
        "elsewhere" => ("302 Found\r\nLocation: /orders/471100", String::new()),
        "long" => ("200 OK", " ".repeat(limits::LOOK_UP_ANSWER_BYTES + 1)),
        _ if !has_secret => ("401 Unauthorized", String::new()),
        key => ("200 OK", json!({"state": key}).to_string()),
    };
    let answer = format!("HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{body}");
    write.write_all(answer.as_bytes()).await.ok()
}

#[tokio::test]
async fn http_hosts_are_understood_and_never_waited_for_too_long() {
    let (address, connections) = listen(web).await;
    let url = format!("http://{address}/orders/{{key}}");
    let http = HttpLookup::new(&url, &spec(), Some(SECRET), &[]);
    assert_eq!(ask(&http, "471100", AMPLE).await, found("471100"));
    assert_eq!(ask(&http, "1/2?3", AMPLE).await, found("1%2F2%3F3"));
    assert_eq!(ask(&http, "none", AMPLE).await, Ok(LookupResult::Unknown));
    assert_eq!(ask(&http, "hangs", SHORT).await, Err(LATE.to_owned()));
    let before = connections.load(Ordering::Relaxed);
    for (key, words, is_failure) in [
        ("elsewhere", "redirect not followed", false),
        ("html", "invalid JSON response", true),
        ("broken", "HTTP 500", true),
        ("long", "too large", false),
        ("foreign", "HTTP 403", false),
        ("dies", "", true),
    ] {
        let told = ask(&http, key, AMPLE).await;
        assert_eq!(told.is_err(), is_failure, "{key}: {told:?}");
        let (Ok(LookupResult::Refused(told)) | Err(told)) = told else {
            panic!("{key}: {told:?}");
        };
        assert!(told.contains(words), "{key}: {told}");
    }
    let asked = connections.load(Ordering::Relaxed) - before;
    assert_eq!(asked, 6, "one request per key, and no redirect is followed");
    let stranger = HttpLookup::new(&url, &spec(), None, &[]);
    let told = ask(&stranger, "471100", AMPLE).await;
    assert!(told.is_err_and(|why| why.contains("authentication failed")));
    // A closed port.
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let closed = listener.local_addr().expect("bound");
    drop(listener);
    let nobody = HttpLookup::new(&format!("http://{closed}/{{key}}"), &spec(), None, &[]);
    assert!(ask(&nobody, "471100", AMPLE).await.is_err());
}

/// Echoes the request line and body.
async fn mirror(mut stream: TcpStream) -> Option<()> {
    let (mut asked, mut part) = (String::new(), [0; 1_024]);
    while !asked.ends_with('}') {
        let read = stream.read(&mut part).await.ok()?;
        let text = std::str::from_utf8(part.get(..read)?).ok()?;
        asked.push_str(Some(text).filter(|text| !text.is_empty())?);
    }
    let (head, body) = asked.split_once("\r\n\r\n")?;
    let state = format!("{} {body}", head.lines().next()?);
    let body = json!({"state": state});
    let answer = format!("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{body}");
    stream.write_all(answer.as_bytes()).await.ok()
}

#[tokio::test]
async fn secret_digits_stand_in_no_address() {
    let (address, _) = listen(mirror).await;
    let url = format!("http://{address}/pins/{{key}}");
    let http = HttpLookup::new(&url, &spec(), Some(SECRET), &[]);
    let told = http.query_secret("C7/4711", Instant::now() + AMPLE).await;
    assert_eq!(told, found("POST /pins/ HTTP/1.1 {\"key\":\"C7/4711\"}"));
}

#[tokio::test]
async fn keys_that_a_healthy_host_refuses_harm_no_other_caller() {
    let (address, connections) = listen(web).await;
    let url = format!("http://{address}/orders/{{key}}");
    let until = || Instant::now() + AMPLE;
    for (key, fails) in
        [("senseless", false), ("foreign", false), ("elsewhere", false), ("broken", true), ("html", true)]
    {
        let http = Box::new(HttpLookup::new(&url, &spec(), Some(SECRET), &[]));
        let guarded = CircuitBreaker::new(http, &spec(), Arc::new(Semaphore::new(8)));
        for _ in 0..limits::LOOK_UP_FAILURES {
            let answer = guarded.query_cached(key, until()).await;
            assert_eq!(answer.is_err(), fails, "{key}: {answer:?}");
        }
        assert_eq!(guarded.try_trip(), fails, "{key}");
    }
    // Retry-After is honoured.
    let http = Box::new(HttpLookup::new(&url, &spec(), Some(SECRET), &[]));
    let guarded = CircuitBreaker::new(http, &spec(), Arc::new(Semaphore::new(8)));
    let before = connections.load(Ordering::Relaxed);
    for key in ["often", "471100", "471100"] {
        assert!(guarded.query_cached(key, until()).await.is_err(), "{key}");
    }
    assert_eq!(connections.load(Ordering::Relaxed) - before, 1);
    assert!(!guarded.try_trip(), "a short backoff does not trip the breaker");
}

#[tokio::test]
async fn operators_learn_that_a_host_tells_nothing_for_long() {
    let (address, _) = listen(web).await;
    let url = format!("http://{address}/orders/{{key}}");
    let until = || Instant::now() + AMPLE;
    let guarded = || {
        let http = Box::new(HttpLookup::new(&url, &spec(), Some(SECRET), &[]));
        CircuitBreaker::new(http, &spec(), Arc::new(Semaphore::new(8)))
    };
    let closed = guarded();
    for _ in 0..limits::LOOK_UP_FAILURES {
        assert!(!closed.try_trip());
        assert!(closed.query_cached("later", until()).await.is_err());
    }
    assert!(closed.try_trip(), "a one-hour backoff trips the breaker");
    let moved = guarded();
    for _ in 0..limits::LOOK_UP_REFUSED {
        assert!(!moved.is_rejecting_all());
        assert!(moved.query_cached("elsewhere", until()).await.is_ok());
    }
    assert!(moved.is_rejecting_all() && !moved.take_recovered());
    assert_eq!(moved.query_cached("471100", until()).await, found("471100"));
    assert!(moved.take_recovered() && !moved.take_recovered(), "recovery is reported once");
}

/// Serves the line protocol; the key selects the behaviour.
async fn program(mut stream: TcpStream) -> Option<()> {
    let (read, mut write) = stream.split();
    let mut lines = BufReader::new(read).lines();
    write.write_all(b"{\"challenge\": \"9b1f\"}\n").await.ok()?;
    let proof: Value = serde_json::from_str(&lines.next_line().await.ok()??).ok()?;
    if proof["proof"] != line::challenge_response(SECRET, "9b1f") {
        let refusal = b"{\"error\": \"wrong secret\"}\n";
        return write.write_all(refusal).await.ok();
    }
    write.write_all(b"{\"ready\": true}\n").await.ok()?;
    let mut held = String::new();
    while let Some(line) = lines.next_line().await.ok()? {
        let asked: Value = serde_json::from_str(&line).ok()?;
        let (id, key) = (&asked["id"], asked["key"].as_str()?);
        let answer = match key {
            "hangs" => continue,
            "dies" => return None,
            "nonsense" => json!("hello"),
            "fails" => json!({"id": id, "error": "the disk is full"}),
            "none" => json!({"id": id, "found": null, "error": null}),
            key if asked["secret"] == true => json!({"id": id, "error": format!("{key} is late")}),
            key => json!({"id": id, "found": {"state": key}}),
        };
        if key == "last" {
            held = format!("{answer}\n");
            continue;
        }
        let answer = format!("{answer}\n{}", std::mem::take(&mut held));
        write.write_all(answer.as_bytes()).await.ok()?;
    }
    None
}

fn line_to(address: &str, secret: &str) -> LineLookup {
    let line = LineLookup::new(address, &"orders".into(), &spec(), secret, &[]);
    line.expect("infallible without TLS")
}

#[tokio::test]
async fn a_line_carries_many_questions_and_outlives_its_host() {
    let (address, connections) = listen(program).await;
    let line = line_to(&address, SECRET);
    let count = || connections.load(Ordering::Relaxed);
    // The responses arrive out of order.
    let both = tokio::join!(ask(&line, "last", AMPLE), async {
        while count() == 0 {
            tokio::task::yield_now().await;
        }
        ask(&line, "first", AMPLE).await
    });
    assert_eq!(both, (found("last"), found("first")));
    assert_eq!(ask(&line, "none", AMPLE).await, Ok(LookupResult::Unknown));
    let told = ask(&line, "fails", AMPLE).await;
    assert_eq!(told, Err("the disk is full".to_owned()));
    assert_eq!(count(), 1);
    // After each of these, the next query reconnects.
    for (key, wait) in [("nonsense", AMPLE), ("dies", AMPLE), ("hangs", SHORT)] {
        assert!(ask(&line, key, wait).await.is_err(), "{key}");
        assert_eq!(ask(&line, "471100", AMPLE).await, found("471100"));
    }
    let told = ask(&line_to(&address, "guessed"), "471100", AMPLE).await;
    assert_eq!(told, Err("wrong secret".to_owned()));
}

#[tokio::test]
async fn hosts_know_which_keys_are_secret_and_cannot_tell_them() {
    let (address, _) = listen(program).await;
    let source = Box::new(line_to(&address, SECRET));
    let guarded = CircuitBreaker::new(source, &spec(), Arc::new(Semaphore::new(1)));
    let told = guarded.query_secret("4711", Instant::now() + AMPLE).await;
    assert_eq!(told, Err("**** is late".to_owned()));
}

/// The address of a closed port.
async fn closed() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    listener.local_addr().expect("bound").to_string()
}

/// A site whose flow looks up the caller's number, with a branch for each outcome.
fn known_callers() -> Site {
    let text = r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
[[queue]]
name = "sent"
[[queue]]
name = "main"
[[look_up]]
name = "orders"
from = "customers"
fields = ["state"]
[[flow]]
name = "known"
steps = [
  {look_up = "orders", key = "{caller}", unknown = "hang_up", otherwise = "queue:main"},
  {go = "queue:sent"},
]
"#;
    let read = strowger_site::read("site.toml", text, &BTreeMap::new());
    read.expect("valid").site
}

#[tokio::test]
async fn callers_go_where_the_flow_says_whatever_a_host_does() {
    let site = known_callers();
    let (web, _) = listen(web).await;
    let (program, _) = listen(program).await;
    let http = |address: &str| -> Box<dyn LookupCircuit> {
        let url = format!("http://{address}/orders/{{key}}");
        Box::new(HttpLookup::new(&url, &spec(), Some(SECRET), &[]))
    };
    let line = |address: &str| -> Box<dyn LookupCircuit> { Box::new(line_to(address, SECRET)) };
    for (kind, source, refuses, nonsense) in [
        ("http", http(&web), http(&closed().await), "html"),
        ("line", line(&program), line(&closed().await), "nonsense"),
    ] {
        for (source, key, wait, wanted) in [
            (&source, "471100", AMPLE, "queue:sent"),
            (&source, "none", AMPLE, "hang_up"),
            (&source, "hangs", SHORT, "queue:main"),
            (&source, nonsense, AMPLE, "queue:main"),
            (&source, "dies", AMPLE, "queue:main"),
            (&refuses, "471100", AMPLE, "queue:main"),
        ] {
            let answer = for_flow(ask(&**source, key, wait).await);
            let script = find_script(&site, "known").expect("the script exists");
            let walker = SimulatedCaller { number: Some(key.to_owned()), ..SimulatedCaller::default() };
            let walked = simulate(&site, script, walker, (&|_| true, &|_| answer.clone()));
            assert_eq!(walked.ends, wanted, "{kind} {key}");
            println!("{kind}, {key}: {answer:?}, routed to {wanted}");
        }
    }
}

/// A bundled line protocol server, which is killed on drop.
struct Program(std::process::Child);

impl Program {
    /// Starts `packaging/dist/sql/NAME` in `dir`.
    fn start(folder: &std::path::Path, name: &str, arguments: &[&str]) -> Self {
        let scripts = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../packaging/dist/sql");
        let mut python = std::process::Command::new("python3");
        python.current_dir(folder).arg(format!("{scripts}/{name}"));
        Self(python.args(arguments).spawn().expect("tests need python3"))
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Retries the query until the server is listening.
async fn answers(line: &LineLookup, key: &str, state: &str) {
    let begun = Instant::now();
    while ask(line, key, AMPLE).await != found(state) {
        assert!(begun.elapsed() < 4 * AMPLE, "the server did not respond");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Creates the SQL connector's data and starts it. Returns its listen address.
async fn sql(folder: &std::path::Path) -> (Program, String) {
    let address = closed().await;
    let config = format!(
        "[strowger-sql]\nlisten = {address}\nsecret_file = sql.secret\n\
         [orders]\nsqlite = shop.db\nquery = SELECT state, '50%' FROM orders WHERE id = {{key}}\n\
         [people]\ncsv = people.csv\ncolumn = number\n"
    );
    for (name, text) in
        [("sql.ini", config.as_str()), ("sql.secret", "geheim\n"), ("people.csv", "number,state\n1,away\n")]
    {
        std::fs::write(folder.join(name), text).expect("writable temp dir");
    }
    let make = "import sqlite3; made = sqlite3.connect('shop.db'); made.executescript(\
        \"CREATE TABLE orders (id INTEGER, state TEXT); INSERT INTO orders VALUES (471100, 'sent')\")";
    let mut python = std::process::Command::new("python3");
    let made = python.current_dir(folder).args(["-c", make]).status();
    assert!(made.expect("tests need python3").success());
    let program = Program::start(folder, "strowger-sql", &["sql.ini"]);
    (program, address)
}

#[tokio::test]
async fn the_program_for_databases_answers_on_the_line() {
    let folder = tempfile::tempdir().expect("temp dir");
    let (_program, address) = sql(folder.path()).await;
    let people = LineLookup::new(&address, &"people".into(), &spec(), SECRET, &[]).expect("no TLS");
    answers(&people, "1", "away").await;
    assert_eq!(ask(&people, "2", AMPLE).await, Ok(LookupResult::Unknown));
    let orders = line_to(&address, SECRET);
    assert_eq!(ask(&orders, "471100", AMPLE).await, found("sent"));
    let injected = ask(&orders, "1 OR 1=1", AMPLE).await;
    assert_eq!(injected, Ok(LookupResult::Unknown), "the key is a bound parameter");
    let other = LineLookup::new(&address, &"other".into(), &spec(), SECRET, &[]).expect("no TLS");
    assert!(ask(&other, "1", AMPLE).await.is_err());
    let told = ask(&line_to(&address, "guessed"), "1", AMPLE).await;
    assert_eq!(told, Err("authentication failed: wrong secret".to_owned()));
}

#[tokio::test]
async fn the_sample_for_an_old_host_answers_on_the_line() {
    let folder = tempfile::tempdir().expect("temp dir");
    let orders = "471100  sent      12.50\n471101  packed    8.00\n";
    for (name, text) in [("orders.txt", orders), ("secret", "geheim\n")] {
        std::fs::write(folder.path().join(name), text).expect("writable temp dir");
    }
    let address = closed().await;
    let words = [address.as_str(), "secret", "orders.txt"];
    let _program = Program::start(folder.path(), "old-host.py", &words);
    let line = line_to(&address, SECRET);
    answers(&line, "471101", "packed").await;
    assert_eq!(ask(&line, "47110", AMPLE).await, Ok(LookupResult::Unknown));
    let told = ask(&line_to(&address, "guessed"), "471100", AMPLE).await;
    assert_eq!(told, Err("authentication failed: wrong secret".to_owned()));
}
