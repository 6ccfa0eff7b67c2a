//! Customers: file imports with and without interruption, caller identification, and calls on the timeline.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::customers;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

fn write_csv(cluster: &Cluster, rows: u64, bad: u64) -> PathBuf {
    let path = cluster.site_dir().join("customers.csv");
    customers::write(&path, 1..rows + 1, bad);
    path
}

fn import(cluster: &Cluster, path: &Path, extra_args: &[&str]) -> Value {
    let path = path.display().to_string();
    let args = [&["--output", "json", "customer", "import", &path], extra_args].concat();
    let (code, out, err) = cluster.command(&args);
    println!("{}", err.trim().replace('\n', "; "));
    let progress: Value = serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {out}; {err}"));
    let is_complete = progress["rejected"] == 0;
    assert_eq!(code == 0, is_complete, "the exit code reflects rejected rows: {code}");
    progress
}

fn counts(progress: &Value) -> [u64; 5] {
    ["rows", "created", "updated", "unchanged", "rejected"]
        .map(|name| progress[name].as_u64().unwrap_or_else(|| panic!("{name}: {progress}")))
}

fn converged_nodes(cluster: &Cluster) -> Option<Vec<Value>> {
    let rows = cluster.api(1).list("/v1/nodes")?;
    let same = rows
        .windows(2)
        .all(|pair| pair[0]["applied"] == pair[1]["applied"] && pair[0]["state_hash"] == pair[1]["state_hash"]);
    same.then_some(rows)
}

pub(crate) fn wait_converged(cluster: &Cluster) {
    eventually(DEADLINE, "every node has the same state", || converged_nodes(cluster));
}

/// Starts an import and kills it as soon as it has imported some rows.
fn kill_import_midway(cluster: &Cluster, path: &Path) {
    let path = path.display().to_string();
    let mut running = cluster
        .client()
        .args(["customer", "import", &path])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("the CLI starts");
    let imported = || {
        let imports = cluster.api(1).list("/v1/imports")?;
        imports.first()?["rows"].as_u64().filter(|rows| *rows > 0)
    };
    eventually(DEADLINE, "some rows are imported", imported);
    let pid = Pid::from_raw(i32::try_from(running.id()).expect("a pid"));
    kill(pid, Signal::SIGKILL).expect("it was running");
    running.wait().expect("the CLI exits");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn caller_is_identified_among_thousands_of_imported_customers() {
    let cluster = Cluster::start("customers.toml");
    let path = write_csv(&cluster, 4_000, 1_000);
    let progress = import(&cluster, &path, &[]);
    assert_eq!(counts(&progress), [4_000, 3_996, 0, 0, 4]);
    let report = std::fs::read_to_string(path.with_extension("csv.rejected.csv"));
    let report = report.expect("rejected lines are reported");
    assert_eq!(report.lines().count(), 5, "{report}");
    assert!(report.contains("1001,\"invalid phone number \"\"no number\"\""), "{report}");
    let reimport = import(&cluster, &path, &[]);
    assert_eq!(counts(&reimport), [4_000, 0, 0, 3_996, 4], "nothing changes");
    wait_converged(&cluster);

    for number in ["20000010", "01020000010", "+86 10 2000 0010", "13800000010"] {
        let found = cluster.command_list(&["customer", "list", "--number", number]);
        assert_eq!(found.len(), 1, "{number}: {found:?}");
        assert_eq!(found[0]["id"], "C0000010");
    }
    let by_name = cluster.command_list(&["customer", "list", "--name", "customer 399"]);
    let ids: Vec<&str> = by_name.iter().filter_map(|customer| customer["id"].as_str()).collect();
    assert!(ids.contains(&"C0000399") && ids.contains(&"C0003990"), "{ids:?}");
    let mut listed = 0;
    let mut after = String::new();
    loop {
        let page = cluster.api(2).list(&format!("/v1/customers?limit=1000&after={after}"));
        let page = page.expect("a list");
        let Some(last) = page.last() else { break };
        after = last["id"].as_str().expect("an id").to_owned();
        listed += page.len();
    }
    assert_eq!(listed, 3_996);

    // The caller's phone sends the number in its national form.
    let phone = Phone::new("127.0.0.71".parse().expect("an address"), "01020000010", "", 440);
    let call = phone.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "the queue answers");
    eventually(DEADLINE, "another node shows the call with its customer", || {
        let calls = cluster.api(3).list("/v1/calls")?;
        let call = calls.first()?;
        assert_eq!(call["customer"], "C0000010", "{calls:?}");
        Some(())
    });
    call.hang_up();
    let customer = eventually(DEADLINE, "the call is on the timeline", || {
        let customer = cluster.api(3).get("/v1/customers/C0000010").ok()?.json;
        let contacts = customer["interactions"].as_array()?.len();
        (contacts == 1).then_some(customer)
    });
    let contact = &customer["interactions"][0];
    assert_eq!((&contact["channel"], &contact["direction"]), (&json!("call"), &json!("in")));
    assert_eq!(contact["disposition"], "abandoned");
    assert_eq!(customer["tier"], "vip");
    let cdrs = cluster.api(3).cdrs().expect("records");
    assert_eq!(cdrs[0]["customer"], "C0000010");
    assert_eq!(cdrs[0]["call"], contact["call"]);
    let (code, out, _) = cluster.command(&["customer", "show", "C0000010"]);
    assert!(code == 0 && out.contains("abandoned"), "{out}");
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}

#[test]
fn customers_are_edited_with_versions_and_removed() {
    let cluster = Cluster::start("customers.toml");
    let edit = |args: &[&str]| {
        let (code, out, err) = cluster.command(&[&["-o", "json", "customer", "edit"], args].concat());
        let json: Value = serde_json::from_str(&out).unwrap_or_default();
        (code, json, err)
    };
    let (code, created, err) = edit(&["C1", "--new", "name=Lee", "number=62345678", "city=Beijing"]);
    assert_eq!(code, 0, "{err}");
    assert_eq!(created["numbers"], json!(["+861062345678"]));
    assert_eq!(edit(&["C1", "--new", "name=Other"]).0, 1, "it exists");
    let (_, changed, _) = edit(&["C1", "tier=vip", "city=", "tags=a,b"]);
    assert_eq!((&changed["version"], &changed["tier"]), (&json!(2), &json!("vip")));
    assert_eq!((&changed["fields"], &changed["tags"]), (&json!({}), &json!(["a", "b"])));
    let (code, _, err) = edit(&["C1", "--version", "1", "name=Late"]);
    assert!(code == 1 && err.contains("is at version 2"), "{err}");
    assert_eq!(edit(&["C9", "name=Nobody"]).0, 3);
    assert_eq!(edit(&["C1", "nothing"]).0, 2);
    assert_eq!(edit(&["C1", "number=12"]).0, 1, "invalid number");
    let body = json!({"name": "Wang", "numbers": ["13800138000"]});
    let created = cluster.api(2).post("/v1/customers", &body).expect("a response");
    let id = created.json["id"].as_str().expect("an id").to_owned();
    assert!(id.starts_with("cust_"), "{}", created.text);
    assert_eq!(cluster.command(&["customer", "remove", &id]).0, 0);
    assert_eq!(cluster.command(&["customer", "show", &id]).0, 3);

    // While the call is live, an operator can select which of two matching customers is calling.
    assert_eq!(edit(&["C2", "--new", "name=Lee too", "number=62345678"]).0, 0);
    let phone = Phone::new("127.0.0.71".parse().expect("an address"), "62345678", "", 440);
    let call = phone.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "the queue answers");
    let calls = cluster.api(1).list("/v1/calls").expect("a list");
    assert_eq!(calls[0]["customer"], "C1");
    let pick = json!({"id": "pick", "type": "call_customer", "call": calls[0]["id"], "customer": "C2"});
    let response = cluster.api(1).post("/v1/commands", &pick).expect("a response");
    assert_eq!(response.status, 200, "{}", response.text);
    call.hang_up();
    eventually(DEADLINE, "the call is on the selected customer's timeline", || {
        let customer = cluster.api(1).get("/v1/customers/C2").ok()?.json;
        (customer["interactions"].as_array()?.len() == 1).then_some(())
    });
    let customer = cluster.api(1).get("/v1/customers/C1").expect("a response").json;
    assert_eq!(customer["interactions"], json!([]));
}

#[test]
#[ignore = "make test-long PART=failover"]
fn killed_import_resumes_where_it_stopped() {
    let mut cluster = Cluster::start("customers.toml");
    let rows = 6_000;
    let path = write_csv(&cluster, rows, 2_500);
    kill_import_midway(&cluster, &path);
    let imports = cluster.api(1).list("/v1/imports").expect("a list");
    let (id, imported) = (&imports[0]["id"], imports[0]["rows"].as_u64().expect("a number"));
    assert!(imported > 0 && imported < rows, "killed in the middle: {imports:?}");
    // The node that accepted the rows is killed too.
    let leader = cluster.leader();
    cluster.kill(leader);
    let progress = import(&cluster, &path, &["--resume"]);
    assert_eq!(&progress["id"], id);
    assert_eq!(counts(&progress), [rows, rows - 2, 0, 0, 2], "{imported} rows were already imported");
    let report = std::fs::read_to_string(path.with_extension("csv.rejected.csv"));
    assert_eq!(report.expect("written").lines().count(), 3);
    let repeated = import(&cluster, &path, &["--resume"]);
    assert_eq!(counts(&repeated), counts(&progress), "resuming a finished import is a no-op");
    cluster.restart(leader);
    eventually(Duration::from_secs(60), "the restarted node has caught up", || {
        let found = cluster.api(leader).get(&format!("/v1/customers/C{rows:07}")).ok()?;
        (found.status == 200).then_some(())
    });
    wait_converged(&cluster);
}

/// Calls the queue repeatedly until `stop` is set. Returns each call's answer latency.
fn call_repeatedly(cluster: &Cluster, stop: &AtomicBool) -> Vec<Duration> {
    let address = "127.0.0.71".parse().expect("an address");
    let phone = Phone::new(address, "62345678", "", 440);
    let mut latencies: Vec<Duration> = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let started = Instant::now();
        let call = phone.call(cluster.service(latencies.len() % 6), "4008");
        assert!(call.answered(DEADLINE), "the queue answers");
        latencies.push(started.elapsed());
        call.hang_up();
        std::thread::sleep(Duration::from_millis(200));
    }
    latencies
}

/// Runs `work` while a phone calls repeatedly. Prints the answer latencies, and returns the result of `work`.
fn with_calls<T>(cluster: &Cluster, label: &str, work: impl FnOnce() -> T) -> T {
    let stop = AtomicBool::new(false);
    let (result, mut latencies) = std::thread::scope(|scope| {
        let caller = scope.spawn(|| call_repeatedly(cluster, &stop));
        let result = work();
        stop.store(true, Ordering::Relaxed);
        (result, caller.join().expect("the caller's thread"))
    });
    println!("{} calls answered {label}: {}", latencies.len(), percentiles(&mut latencies));
    result
}

pub(crate) fn percentiles(times: &mut [Duration]) -> String {
    times.sort();
    let percentile = |percent: usize| times[(times.len() - 1) * percent / 100];
    format!("p50 {:?} p99 {:?} max {:?}", percentile(50), percentile(99), percentile(100))
}

/// `make bench ONLY=import` measures the speed.
#[test]
#[ignore = "make test-long PART=load"]
fn calls_are_answered_while_a_million_customers_are_imported() {
    let cluster = Cluster::start("customers.toml");
    let rows = std::env::var("STROWGER_IMPORT_ROWS").ok();
    let rows: u64 = rows.and_then(|rows| rows.parse().ok()).unwrap_or(1_000_000);
    let path = write_csv(&cluster, rows, 100_000);
    with_calls(&cluster, "before", || std::thread::sleep(Duration::from_secs(15)));
    let started = Instant::now();
    let progress = with_calls(&cluster, "meanwhile", || import(&cluster, &path, &[]));
    let elapsed = started.elapsed();
    let rate = u128::from(rows) * 1_000 / elapsed.as_millis().max(1);
    println!("{rows} rows in {elapsed:?}, {rate} rows/s");
    assert_eq!(progress["rows"], rows);
    let lookup = |n: u64| {
        let lookup_start = Instant::now();
        let number = 20_000_000 + n * (rows / 500) - 1;
        let found = cluster.api(1).list(&format!("/v1/customers?number={number}"));
        assert_eq!(found.expect("a list").len(), 1, "{number}");
        lookup_start.elapsed()
    };
    let mut latencies: Vec<Duration> = (1..=500).map(lookup).collect();
    println!("lookup by number over HTTP: {}", percentiles(&mut latencies));
    wait_converged(&cluster);
}

#[test]
fn loose_search_matches_ids_word_order_and_umlauts() {
    let cluster = Cluster::single("customers.toml");
    let path = cluster.site_dir().join("few.csv");
    let rows = "id,name\n1234,Anna Meyer\n2,Bernd Meyer\n3,Jürgen Müller\n4,Ute Mueller\n5,Ali Özdemir\n\
                12345678,Eva Groß\n";
    std::fs::write(&path, rows).expect("a file");
    let (code, _, err) = cluster.command(&["customer", "import", &path.display().to_string()]);
    assert_eq!(code, 0, "{err}");
    for (query, expected) in [
        ("name=1234", "1234"),
        ("number=12345678", "12345678"),
        ("name=meyer%20anna", "1234"),
        ("name=meyer,%20an", "1234"),
        ("name=meyer", "1234 2"),
        ("name=muller", "3"),
        ("name=mueller", "4 3"),
        ("name=m%C3%BCller", "3 4"),
        ("name=muller%20jurgen", "3"),
        ("name=oezdemir", "5"),
        ("name=gross", "12345678"),
        ("name=meyer%20ute", ""),
    ] {
        eventually(DEADLINE, query, || {
            let found = cluster.api(1).list(&format!("/v1/customers?loose=true&{query}"))?;
            let ids: Vec<&str> = found.iter().filter_map(|customer| customer["id"].as_str()).collect();
            (ids.join(" ") == expected).then_some(())
        });
    }
    let (_, _, err) = cluster.command(&["customer", "list", "--limit", "2"]);
    assert!(err.contains("--after 12345678"), "{err}");
}
