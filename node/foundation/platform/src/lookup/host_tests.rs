//! Tests the lookup backends against mock servers that hang, reject, disconnect, send garbage or respond late.

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::{Value, json};
use strowger_model::site::Site;
use strowger_site::simulation::{SimulatedCaller, find_script, simulate};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};

use super::*;
use crate::http_client::TIMED_OUT;

/// The timeout for hosts that never respond. Other queries use [`LONG_TIMEOUT`].
const SHORT_TIMEOUT: Duration = Duration::from_millis(200);
const LONG_TIMEOUT: Duration = Duration::from_secs(5);

const SECRET: &str = "geheim";

fn spec() -> LookupSpec {
    LookupSpec { fields: vec!["state".to_owned()], ..LookupSpec::default() }
}

fn found(state: &str) -> Result<LookupResult, String> {
    Ok(LookupResult::Found([("state".to_owned(), state.to_owned())].into()))
}

/// Queries `source`, and asserts that it respects the timeout.
async fn timed_query(source: &dyn LookupBackend, key: &str, timeout: Duration) -> Result<LookupResult, String> {
    let started = Instant::now();
    let result = source.query(key, started + timeout).await;
    let elapsed = started.elapsed();
    assert!(elapsed < timeout + Duration::from_millis(500), "{key}: {elapsed:?}");
    result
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
async fn serve_http(mut stream: TcpStream) -> Option<()> {
    let (read, mut write) = stream.split();
    let mut lines = BufReader::new(read).lines();
    let request_line = lines.next_line().await.ok()??;
    let mut has_secret = false;
    while let Some(line) = lines.next_line().await.ok()?.filter(|line| !line.is_empty()) {
        has_secret |= line.eq_ignore_ascii_case("authorization: bearer geheim");
    }
    let key = request_line.split(' ').nth(1)?.strip_prefix("/orders/")?;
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
        "long" => ("200 OK", " ".repeat(limits::LOOKUP_RESPONSE_BYTES + 1)),
        _ if !has_secret => ("401 Unauthorized", String::new()),
        key => ("200 OK", json!({"state": key}).to_string()),
    };
    let response = format!("HTTP/1.1 {status}\r\nConnection: close\r\n\r\n{body}");
    write.write_all(response.as_bytes()).await.ok()
}

#[tokio::test]
async fn http_lookup_classifies_responses_and_times_out() {
    let (address, connections) = listen(serve_http).await;
    let url = format!("http://{address}/orders/{{key}}");
    let http = HttpLookup::new(&url, &spec(), Some(SECRET), &[]);
    assert_eq!(timed_query(&http, "471100", LONG_TIMEOUT).await, found("471100"));
    assert_eq!(timed_query(&http, "1/2?3", LONG_TIMEOUT).await, found("1%2F2%3F3"));
    assert_eq!(timed_query(&http, "none", LONG_TIMEOUT).await, Ok(LookupResult::Unknown));
    assert_eq!(timed_query(&http, "hangs", SHORT_TIMEOUT).await, Err(TIMED_OUT.to_owned()));
    let before = connections.load(Ordering::Relaxed);
    for (key, expected, is_failure) in [
        ("elsewhere", "redirect not followed", false),
        ("html", "invalid JSON response", true),
        ("broken", "HTTP 500", true),
        ("long", "too large", false),
        ("foreign", "HTTP 403", false),
        ("dies", "", true),
    ] {
        let result = timed_query(&http, key, LONG_TIMEOUT).await;
        assert_eq!(result.is_err(), is_failure, "{key}: {result:?}");
        let (Ok(LookupResult::Refused(result)) | Err(result)) = result else {
            panic!("{key}: {result:?}");
        };
        assert!(result.contains(expected), "{key}: {result}");
    }
    let requests = connections.load(Ordering::Relaxed) - before;
    assert_eq!(requests, 6, "one request per key, and no redirect is followed");
    let unauthenticated = HttpLookup::new(&url, &spec(), None, &[]);
    let result = timed_query(&unauthenticated, "471100", LONG_TIMEOUT).await;
    assert!(result.is_err_and(|reason| reason.contains("authentication failed")));
    // A closed port.
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let closed = listener.local_addr().expect("bound");
    drop(listener);
    let unreachable = HttpLookup::new(&format!("http://{closed}/{{key}}"), &spec(), None, &[]);
    assert!(timed_query(&unreachable, "471100", LONG_TIMEOUT).await.is_err());
}

/// Echoes the request line and body.
async fn serve_echo(mut stream: TcpStream) -> Option<()> {
    let (mut request, mut buffer) = (String::new(), [0; 1_024]);
    while !request.ends_with('}') {
        let read = stream.read(&mut buffer).await.ok()?;
        let text = std::str::from_utf8(buffer.get(..read)?).ok()?;
        request.push_str(Some(text).filter(|text| !text.is_empty())?);
    }
    let (head, body) = request.split_once("\r\n\r\n")?;
    let state = format!("{} {body}", head.lines().next()?);
    let body = json!({"state": state});
    let response = format!("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{body}");
    stream.write_all(response.as_bytes()).await.ok()
}

#[tokio::test]
async fn secure_digits_are_not_sent_in_url() {
    let (address, _) = listen(serve_echo).await;
    let url = format!("http://{address}/pins/{{key}}");
    let http = HttpLookup::new(&url, &spec(), Some(SECRET), &[]);
    let result = http.query_sensitive("C7/4711", Instant::now() + LONG_TIMEOUT).await;
    assert_eq!(result, found("POST /pins/ HTTP/1.1 {\"key\":\"C7/4711\"}"));
}

#[tokio::test]
async fn rejected_keys_do_not_trip_breaker() {
    let (address, connections) = listen(serve_http).await;
    let url = format!("http://{address}/orders/{{key}}");
    let deadline = || Instant::now() + LONG_TIMEOUT;
    for (key, fails) in
        [("senseless", false), ("foreign", false), ("elsewhere", false), ("broken", true), ("html", true)]
    {
        let http = Box::new(HttpLookup::new(&url, &spec(), Some(SECRET), &[]));
        let breaker = CircuitBreaker::new(http, &spec(), Arc::new(Semaphore::new(8)));
        for _ in 0..limits::LOOKUP_FAILURES_MAX {
            let result = breaker.query_cached(key, deadline()).await;
            assert_eq!(result.is_err(), fails, "{key}: {result:?}");
        }
        assert_eq!(breaker.try_trip(), fails, "{key}");
    }
    // Retry-After is honoured.
    let http = Box::new(HttpLookup::new(&url, &spec(), Some(SECRET), &[]));
    let breaker = CircuitBreaker::new(http, &spec(), Arc::new(Semaphore::new(8)));
    let before = connections.load(Ordering::Relaxed);
    for key in ["often", "471100", "471100"] {
        assert!(breaker.query_cached(key, deadline()).await.is_err(), "{key}");
    }
    assert_eq!(connections.load(Ordering::Relaxed) - before, 1);
    assert!(!breaker.try_trip(), "a short backoff does not trip the breaker");
}

#[tokio::test]
async fn long_backoff_and_repeated_rejections_are_reported() {
    let (address, _) = listen(serve_http).await;
    let url = format!("http://{address}/orders/{{key}}");
    let deadline = || Instant::now() + LONG_TIMEOUT;
    let new_breaker = || {
        let http = Box::new(HttpLookup::new(&url, &spec(), Some(SECRET), &[]));
        CircuitBreaker::new(http, &spec(), Arc::new(Semaphore::new(8)))
    };
    let backing_off = new_breaker();
    for _ in 0..limits::LOOKUP_FAILURES_MAX {
        assert!(!backing_off.try_trip());
        assert!(backing_off.query_cached("later", deadline()).await.is_err());
    }
    assert!(backing_off.try_trip(), "a one-hour backoff trips the breaker");
    let redirecting = new_breaker();
    for _ in 0..limits::LOOKUP_REJECTIONS_MAX {
        assert!(!redirecting.is_rejecting_all());
        assert!(redirecting.query_cached("elsewhere", deadline()).await.is_ok());
    }
    assert!(redirecting.is_rejecting_all() && !redirecting.take_recovered());
    assert_eq!(redirecting.query_cached("471100", deadline()).await, found("471100"));
    assert!(redirecting.take_recovered() && !redirecting.take_recovered(), "recovery is reported once");
}

/// Serves the line protocol; the key selects the behaviour.
async fn serve_line(mut stream: TcpStream) -> Option<()> {
    let (read, mut write) = stream.split();
    let mut lines = BufReader::new(read).lines();
    write.write_all(b"{\"challenge\": \"9b1f\"}\n").await.ok()?;
    let proof: Value = serde_json::from_str(&lines.next_line().await.ok()??).ok()?;
    if proof["proof"] != line_protocol::challenge_response(SECRET, "9b1f") {
        let refusal = b"{\"error\": \"wrong secret\"}\n";
        return write.write_all(refusal).await.ok();
    }
    write.write_all(b"{\"ready\": true}\n").await.ok()?;
    let mut held = String::new();
    while let Some(line) = lines.next_line().await.ok()? {
        let request: Value = serde_json::from_str(&line).ok()?;
        let (id, key) = (&request["id"], request["key"].as_str()?);
        let response = match key {
            "hangs" => continue,
            "dies" => return None,
            "nonsense" => json!("hello"),
            "fails" => json!({"id": id, "error": "the disk is full"}),
            "none" => json!({"id": id, "found": null, "error": null}),
            key if request["secret"] == true => json!({"id": id, "error": format!("{key} is late")}),
            key => json!({"id": id, "found": {"state": key}}),
        };
        if key == "last" {
            held = format!("{response}\n");
            continue;
        }
        let response = format!("{response}\n{}", std::mem::take(&mut held));
        write.write_all(response.as_bytes()).await.ok()?;
    }
    None
}

fn line_lookup(address: &str, secret: &str) -> LineLookup {
    let line = LineLookup::new(address, &"orders".into(), &spec(), secret, &[]);
    line.expect("infallible without TLS")
}

#[tokio::test]
async fn line_lookup_multiplexes_and_reconnects() {
    let (address, connections) = listen(serve_line).await;
    let line = line_lookup(&address, SECRET);
    let count = || connections.load(Ordering::Relaxed);
    // The responses arrive out of order.
    let both = tokio::join!(timed_query(&line, "last", LONG_TIMEOUT), async {
        while count() == 0 {
            tokio::task::yield_now().await;
        }
        timed_query(&line, "first", LONG_TIMEOUT).await
    });
    assert_eq!(both, (found("last"), found("first")));
    assert_eq!(timed_query(&line, "none", LONG_TIMEOUT).await, Ok(LookupResult::Unknown));
    let result = timed_query(&line, "fails", LONG_TIMEOUT).await;
    assert_eq!(result, Err("the disk is full".to_owned()));
    assert_eq!(count(), 1);
    // After each of these, the next query reconnects.
    for (key, wait) in [("nonsense", LONG_TIMEOUT), ("dies", LONG_TIMEOUT), ("hangs", SHORT_TIMEOUT)] {
        assert!(timed_query(&line, key, wait).await.is_err(), "{key}");
        assert_eq!(timed_query(&line, "471100", LONG_TIMEOUT).await, found("471100"));
    }
    let result = timed_query(&line_lookup(&address, "guessed"), "471100", LONG_TIMEOUT).await;
    assert_eq!(result, Err("wrong secret".to_owned()));
}

#[tokio::test]
async fn sensitive_keys_are_flagged_and_masked_in_errors() {
    let (address, _) = listen(serve_line).await;
    let source = Box::new(line_lookup(&address, SECRET));
    let breaker = CircuitBreaker::new(source, &spec(), Arc::new(Semaphore::new(1)));
    let result = breaker.query_sensitive("4711", Instant::now() + LONG_TIMEOUT).await;
    assert_eq!(result, Err("**** is late".to_owned()));
}

/// The address of a closed port.
async fn closed_address() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    listener.local_addr().expect("bound").to_string()
}

/// A site whose flow looks up the caller's number, with a branch for each outcome.
fn lookup_site() -> Site {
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
    let parsed = strowger_site::read("site.toml", text, &BTreeMap::new());
    parsed.expect("valid").site
}

#[tokio::test]
async fn flow_routes_callers_for_every_host_failure() {
    let site = lookup_site();
    let (http_address, _) = listen(serve_http).await;
    let (line_address, _) = listen(serve_line).await;
    let http = |address: &str| -> Box<dyn LookupBackend> {
        let url = format!("http://{address}/orders/{{key}}");
        Box::new(HttpLookup::new(&url, &spec(), Some(SECRET), &[]))
    };
    let line = |address: &str| -> Box<dyn LookupBackend> { Box::new(line_lookup(address, SECRET)) };
    for (kind, source, unreachable, malformed_key) in [
        ("http", http(&http_address), http(&closed_address().await), "html"),
        ("line", line(&line_address), line(&closed_address().await), "nonsense"),
    ] {
        for (source, key, timeout, expected) in [
            (&source, "471100", LONG_TIMEOUT, "queue:sent"),
            (&source, "none", LONG_TIMEOUT, "hang_up"),
            (&source, "hangs", SHORT_TIMEOUT, "queue:main"),
            (&source, malformed_key, LONG_TIMEOUT, "queue:main"),
            (&source, "dies", LONG_TIMEOUT, "queue:main"),
            (&unreachable, "471100", LONG_TIMEOUT, "queue:main"),
        ] {
            let answer = to_flow_answer(timed_query(&**source, key, timeout).await);
            let script = find_script(&site, "known").expect("the script exists");
            let caller = SimulatedCaller { number: Some(key.to_owned()), ..SimulatedCaller::default() };
            let simulation = simulate(&site, script, caller, (&|_| true, &|_| answer.clone()));
            assert_eq!(simulation.destination, expected, "{kind} {key}");
            println!("{kind}, {key}: {answer:?}, routed to {expected}");
        }
    }
}

/// A bundled line protocol server, which is killed on drop.
struct ServerProcess(std::process::Child);

impl ServerProcess {
    /// Starts `packaging/dist/sql/NAME` in `dir`.
    fn start(dir: &std::path::Path, name: &str, arguments: &[&str]) -> Self {
        let scripts = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../packaging/dist/sql");
        let mut python = std::process::Command::new("python3");
        python.current_dir(dir).arg(format!("{scripts}/{name}"));
        Self(python.args(arguments).spawn().expect("tests need python3"))
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Retries the query until the server is listening.
async fn wait_for_result(line: &LineLookup, key: &str, state: &str) {
    let started = Instant::now();
    while timed_query(line, key, LONG_TIMEOUT).await != found(state) {
        assert!(started.elapsed() < 4 * LONG_TIMEOUT, "the server did not respond");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Creates the SQL connector's data and starts it. Returns its listen address.
async fn start_sql_connector(dir: &std::path::Path) -> (ServerProcess, String) {
    let address = closed_address().await;
    let config = format!(
        "[strowger-sql]\nlisten = {address}\nsecret_file = sql.secret\n\
         [orders]\nsqlite = shop.db\nquery = SELECT state, '50%' FROM orders WHERE id = {{key}}\n\
         [people]\ncsv = people.csv\ncolumn = number\n"
    );
    for (name, text) in
        [("sql.ini", config.as_str()), ("sql.secret", "geheim\n"), ("people.csv", "number,state\n1,away\n")]
    {
        std::fs::write(dir.join(name), text).expect("writable temp dir");
    }
    let script = "import sqlite3; made = sqlite3.connect('shop.db'); made.executescript(\
        \"CREATE TABLE orders (id INTEGER, state TEXT); INSERT INTO orders VALUES (471100, 'sent')\")";
    let mut python = std::process::Command::new("python3");
    let status = python.current_dir(dir).args(["-c", script]).status();
    assert!(status.expect("tests need python3").success());
    let server = ServerProcess::start(dir, "strowger-sql", &["sql.ini"]);
    (server, address)
}

#[tokio::test]
async fn sql_connector_serves_line_protocol() {
    let dir = tempfile::tempdir().expect("temp dir");
    let (_server, address) = start_sql_connector(dir.path()).await;
    let people = LineLookup::new(&address, &"people".into(), &spec(), SECRET, &[]).expect("no TLS");
    wait_for_result(&people, "1", "away").await;
    assert_eq!(timed_query(&people, "2", LONG_TIMEOUT).await, Ok(LookupResult::Unknown));
    let orders = line_lookup(&address, SECRET);
    assert_eq!(timed_query(&orders, "471100", LONG_TIMEOUT).await, found("sent"));
    let injected = timed_query(&orders, "1 OR 1=1", LONG_TIMEOUT).await;
    assert_eq!(injected, Ok(LookupResult::Unknown), "the key is a bound parameter");
    let other = LineLookup::new(&address, &"other".into(), &spec(), SECRET, &[]).expect("no TLS");
    assert!(timed_query(&other, "1", LONG_TIMEOUT).await.is_err());
    let result = timed_query(&line_lookup(&address, "guessed"), "1", LONG_TIMEOUT).await;
    assert_eq!(result, Err("authentication failed: wrong secret".to_owned()));
}

#[tokio::test]
async fn legacy_host_sample_serves_line_protocol() {
    let dir = tempfile::tempdir().expect("temp dir");
    let orders = "471100  sent      12.50\n471101  packed    8.00\n";
    for (name, text) in [("orders.txt", orders), ("secret", "geheim\n")] {
        std::fs::write(dir.path().join(name), text).expect("writable temp dir");
    }
    let address = closed_address().await;
    let arguments = [address.as_str(), "secret", "orders.txt"];
    let _server = ServerProcess::start(dir.path(), "old-host.py", &arguments);
    let line = line_lookup(&address, SECRET);
    wait_for_result(&line, "471101", "packed").await;
    assert_eq!(timed_query(&line, "47110", LONG_TIMEOUT).await, Ok(LookupResult::Unknown));
    let result = timed_query(&line_lookup(&address, "guessed"), "471100", LONG_TIMEOUT).await;
    assert_eq!(result, Err("authentication failed: wrong secret".to_owned()));
}
