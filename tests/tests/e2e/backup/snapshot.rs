//! Backing up a running cluster, and restoring the backup as a new cluster.

use std::fmt::Write as _;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::process::Process;
use strowger_tests::rng::SeededRng;
use strowger_tests::single_node::{SingleNode, strowgerd, timed};

/// The tone that every phone in this module sends.
const VOICE_HZ: u32 = 440;
/// A mailbox, and a number that routes to it.
pub(crate) const MAILBOX: &str = r#"
[[mailbox]]
extension = "1004"

[[number]]
number = "4000"
target = "mailbox:1004"
public = true
"#;

pub(crate) fn phone(last_octet: u8, user: &str, password: &str) -> Phone {
    let address = format!("127.0.0.{last_octet}").parse().expect("an address");
    Phone::new(address, user, password, VOICE_HZ)
}

/// Leaves a voicemail of a few seconds and waits until it is saved.
pub(crate) fn leave_message(caller: &Phone, cluster: &Cluster) {
    let call = caller.call(cluster.service(0), "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    // Skip the greeting.
    call.audio().send_dtmf("#");
    std::thread::sleep(Duration::from_millis(3_500));
    call.audio().send_dtmf("#");
    eventually(DEADLINE, "the voicemail is saved", || {
        let messages = cluster.api(1).list("/v1/mailboxes/1004")?;
        (messages.len() == 1).then_some(())
    });
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
}

/// Retrieves this phone's voicemail and asserts that the message plays.
pub(crate) fn assert_voicemail_plays(owner: &Phone, server: SocketAddr) {
    assert_eq!(owner.register(server, 600), Some(200));
    let call = owner.call(server, "*97");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    // Skip the message count and the caller's number.
    call.audio().send_dtmf("11");
    let played = call.wait(DEADLINE, |_| call.audio().detects_tone(VOICE_HZ));
    assert!(played.is_some(), "{:?}", call.audio().counts());
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
}

pub(crate) fn path_str(path: &Path) -> &str {
    path.to_str().expect("plain ASCII")
}

pub(crate) fn flip_bit(path: &Path) {
    let mut bytes = std::fs::read(path).expect("readable backup file");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(path, bytes).expect("written");
}

#[test]
fn live_backup_restores_as_a_new_cluster() {
    let mut cluster = Cluster::start_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        std::fs::write(&file, text + MAILBOX).expect("writable directory");
    });
    let csv = cluster.site_dir().join("more.csv");
    std::fs::write(&csv, "extension,password\n2001,precious\n").expect("written");
    let (code, _, err) = cluster.command(&["extension", "import", path_str(&csv)]);
    assert_eq!(code, 0, "{err}");
    let service = cluster.service(0);
    let caller = phone(86, "5550001", "");
    let abandoned = caller.call(service, "4008");
    assert!(abandoned.answered(DEADLINE), "{:?}", abandoned.view());
    abandoned.hang_up();
    abandoned.ended(DEADLINE).expect("the call ends");
    leave_message(&caller, &cluster);
    let owner = phone(89, "1004", &cluster.password("1004"));
    let imported = phone(87, "2001", "precious");
    assert_eq!(imported.register(service, 600), Some(200));
    let other = phone(88, "1002", &cluster.password("1002"));
    assert_eq!(other.register(service, 600), Some(200));
    other.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let talking = imported.call(service, "1002");
    assert!(talking.answered(DEADLINE), "{:?}", talking.view());
    let waiting = caller.call(service, "4008");
    assert!(waiting.answered(DEADLINE), "{:?}", waiting.view());
    eventually(DEADLINE, "two calls are live and two have CDRs", || {
        let (calls, cdrs) = (cluster.api(1).list("/v1/calls")?, cluster.api(1).cdrs()?);
        (calls.len() == 2 && cdrs.len() == 2).then_some(())
    });

    let dir = tempfile::tempdir().expect("temp dir");
    let (to, key) = (dir.path().join("backup"), dir.path().join("key"));
    let config = cluster.dir().join("n1/node.toml");
    let backup = run_subcommand("backup", &config, &["--to", path_str(&to), "--key-to", path_str(&key)]);
    println!("{}", backup.1.trim());
    assert_eq!(backup.0, 0, "{}", backup.2);
    eventually(DEADLINE, "the backup time is replicated", || {
        let status = cluster.api(2).get("/v1/cluster").ok()?.json;
        (status["backup_at"].is_string() && status["key_saved"] == true).then_some(())
    });
    let mut names: Vec<PathBuf> =
        std::fs::read_dir(dir.path()).expect("readable directory").map(|entry| entry.expect("listed").path()).collect();
    names.sort();
    assert_eq!(names, [to.clone(), key.clone()], "no temporary files remain");
    let repeated = run_subcommand("backup", &config, &["--to", path_str(&to)]);
    assert_eq!(repeated.0, 1, "{}", repeated.2);
    assert!(repeated.2.contains("SW0112"), "{}", repeated.2);
    let manifest = std::fs::read_to_string(to.join("manifest.json")).expect("a manifest");
    let manifest: Value = serde_json::from_str(&manifest).expect("JSON");
    assert_eq!(
        manifest["manifest"]["files"].as_array().map(Vec::len),
        Some(4),
        "rows, two audio files of the site, and the voicemail"
    );
    let daily = dir.path().join("new/daily");
    let rotated = run_subcommand("backup", &config, &["--keep", "3", "--to", path_str(&daily)]);
    assert_eq!(rotated.0, 0, "missing directories are created: {}", rotated.2);
    // The backup did not disturb any call.
    assert!(talking.view().ended.is_none() && waiting.view().ended.is_none());
    talking.hang_up();
    talking.ended(DEADLINE).expect("the call ends");
    cluster.stop();

    // A corrupt backup is rejected, and the error names the file.
    let blob = std::fs::read_dir(to.join("blobs")).expect("audio files").next();
    let blob = blob.expect("a blob").expect("listed").path();
    for victim in [to.join("rows"), to.join("manifest.json"), blob] {
        flip_bit(&victim);
        let target = dir.path().join("refused");
        let file = node_file(&target, 1);
        let refused = run_subcommand("restore", &file, &["--from", path_str(&to), "--key", path_str(&key)]);
        assert_eq!(refused.0, 5, "{}", refused.2);
        assert!(refused.2.contains("SW0113"), "{}", refused.2);
        assert!(refused.2.contains(path_str(&victim)), "{}", refused.2);
        assert!(!target.join("data").exists(), "no data directory was created");
        flip_bit(&victim);
    }

    let node_dir = dir.path().join("n1");
    let file = node_file(&node_dir, 1);
    let keyless = run_subcommand("restore", &file, &["--from", path_str(&to)]);
    assert_eq!(keyless.0, 1, "{}", keyless.2);
    assert!(keyless.2.contains("SW0116"), "{}", keyless.2);
    let other_key = dir.path().join("other-key");
    std::fs::write(&other_key, format!("swk1.{}\n", "07".repeat(32))).expect("written");
    let args = ["--from", path_str(&to), "--key", path_str(&other_key)];
    let wrong_key = run_subcommand("restore", &file, &args);
    assert_eq!(wrong_key.0, 1, "{}", wrong_key.2);
    assert!(wrong_key.2.contains("SW0116"), "{}", wrong_key.2);
    assert!(!node_dir.join("data").exists(), "no data directory was created");
    let restored = run_subcommand("restore", &file, &["--from", path_str(&to), "--key", path_str(&key)]);
    println!("{}", restored.1.trim());
    assert_eq!(restored.0, 0, "{}", restored.2);
    assert!(restored.1.contains("secrets=21"), "{}", restored.1);
    let twice = run_subcommand("restore", &file, &["--from", path_str(&to), "--key", path_str(&key)]);
    assert_eq!(twice.0, 1, "{}", twice.2);
    assert!(twice.2.contains("SW0115"), "{}", twice.2);

    let first = Daemon::run(&file, 1);
    let api = first.api();
    let status = api.get("/v1/cluster").expect("the node responds").json;
    let old = &manifest["manifest"]["cluster"];
    assert_ne!(&status["id"], old, "the cluster id is new");
    assert_eq!(status["key_saved"], false, "the cluster key is new");
    let cdrs = api.cdrs().expect("CDRs");
    let mut dispositions: Vec<&str> = cdrs.iter().filter_map(|row| row["disposition"].as_str()).collect();
    dispositions.sort_unstable();
    assert_eq!(dispositions, ["abandoned", "answered", "node_lost", "node_lost"], "{cdrs:#?}");
    assert_eq!(api.list("/v1/calls").expect("calls").len(), 0);
    let stats = api.list("/v1/figures").expect("stats");
    let main = stats.iter().find(|row| row["name"] == "main").expect("main");
    assert_eq!(main["offered"], 2, "{main}");
    assert_eq!((&main["abandoned"], &main["node_lost"]), (&1.into(), &1.into()));

    // An empty node joins the new cluster. A node of the old one is ignored.
    let (token, _) = invite(&api);
    let second = node_file(&dir.path().join("n2"), 2);
    let joined = run_subcommand("join", &second, &["--token", &token]);
    assert_eq!(joined.0, 0, "{}", joined.2);
    let second = Daemon::run(&second, 2);
    eventually(DEADLINE, "both nodes are voters", || {
        let nodes = second.api().list("/v1/nodes")?;
        let up = nodes.iter().filter(|node| node["state"] == "up").count();
        let learners = nodes.iter().any(|node| node["role"] == "learner");
        (nodes.len() == 2 && up == 2 && !learners).then_some(())
    });
    // Passwords are valid in both clusters: an imported one and a generated one.
    for service in cluster.sip() {
        eventually(DEADLINE, "the address is served", || (imported.register(*service, 600) == Some(200)).then_some(()));
        assert_eq!(other.register(*service, 600), Some(200), "{service}");
    }
    let call = imported.call(cluster.service(1), "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
    let queued = caller.call(cluster.service(1), "4008");
    assert!(queued.answered(DEADLINE), "{:?}", queued.view());
    queued
        .wait(DEADLINE, |_| queued.audio().detects_tone(strowger_tests::cluster::GREETING_HZ))
        .expect("the audio files were restored");
    queued.hang_up();
    assert_voicemail_plays(&owner, cluster.service(1));

    // A node of the old cluster, started at its old address, reaches no other node.
    let old = Process::spawn(&strowger_tests::daemon::command("run", &cluster.node_file(3)));
    eventually(DEADLINE, "the old node logs a cluster mismatch", || {
        let log = cluster.log(3);
        let refused = |event: &Value| event.to_string().contains("SW0440");
        log.iter().any(refused).then_some(())
    });
    let nodes = api.list("/v1/nodes").expect("nodes");
    assert_eq!(nodes.len(), 2, "{nodes:#?}");
    drop(old);
    assert_eq!(second.terminate(), Some(0));
    assert_eq!(first.terminate(), Some(0));
}

pub(crate) fn invite(api: &strowger_tests::api::Api) -> (String, Value) {
    let request = serde_json::json!({ "ttl_s": 600 });
    eventually(DEADLINE, "an invitation", || {
        let response = api.post("/v1/nodes/invite", &request).ok()?;
        let token = response.json["token"].as_str()?.to_owned();
        Some((token, response.json))
    })
}

/// Customers per import file, and the number and size of their text fields.
const FILE_ROWS: u64 = 100_000;
const FIELDS: usize = 7;
const FIELD_BYTES: usize = 1_000;
const ROW_BYTES: u64 = (FIELDS * FIELD_BYTES) as u64;

/// Writes customers with random, poorly compressible fields.
fn write_large_customers(path: &Path, from: u64, rng: &mut SeededRng) {
    let file = std::fs::File::create(path).expect("writable directory");
    let mut file = std::io::BufWriter::new(file);
    let fields: String = (1..=FIELDS).map(|n| format!(",field{n}")).collect();
    writeln!(file, "id,name,number{fields}").expect("written");
    let mut line = String::new();
    for n in from..from + FILE_ROWS {
        line.clear();
        write!(line, "C{n:09},Customer {n},+47{}", 20_000_000 + n).expect("text");
        for _ in 0..FIELDS {
            line.push(',');
            let end = line.len() + FIELD_BYTES;
            while line.len() < end {
                write!(line, "{:016x}", rng.next_u64()).expect("text");
            }
            line.truncate(end);
        }
        writeln!(file, "{line}").expect("written");
    }
    file.flush().expect("written");
}

#[test]
#[ignore = "make test-long PART=size; needs 50 GB of disk, or GIGABYTES=N"]
fn multi_gigabyte_store_is_backed_up_and_restored() {
    let gigabytes = std::env::var("GIGABYTES").ok();
    let gigabytes: u64 = gigabytes.and_then(|text| text.parse().ok()).unwrap_or(10);
    let mut first = SingleNode::bootstrap("");
    let dir = first.dir().to_owned();
    let files = (gigabytes << 30).div_ceil(FILE_ROWS * ROW_BYTES);
    let mut rng = SeededRng::new(1);
    let started = Instant::now();
    for number in 0..files {
        let list = dir.join("customers.csv");
        write_large_customers(&list, number * FILE_ROWS, &mut rng);
        timed(&mut first.client(&["customer", "import", path_str(&list)]));
        println!("{} customers after {} s", (number + 1) * FILE_ROWS, started.elapsed().as_secs());
    }
    let last = format!("C{:09}", files * FILE_ROWS - 1);
    let last_fields = |daemon: &Daemon| {
        let customer = daemon.api().get(&format!("/v1/customers/{last}"));
        customer.expect("a node responds").json["fields"].to_string()
    };
    let before = last_fields(first.daemon());

    let (to, key) = (dir.join("backup"), dir.join("key"));
    let args = ["backup", "--to", path_str(&to), "--key-to", path_str(&key)];
    let (output, elapsed) = timed(&mut first.strowgerd(&args));
    println!("{output}\nbacked up in {} s", elapsed.as_secs());
    assert_eq!(first.terminate(), Some(0));
    std::fs::remove_dir_all(first.node_dir()).expect("removed");

    let file = node_file(&dir.join("n2"), 1);
    let args = ["restore", "--from", path_str(&to), "--key", path_str(&key)];
    let (output, elapsed) = timed(&mut strowgerd(&args, &file));
    println!("{output}\nrestored in {} s", elapsed.as_secs());
    let started = Instant::now();
    let restored = Daemon::run(&file, 1);
    println!("serving {} ms later", started.elapsed().as_millis());
    assert_eq!(last_fields(&restored), before);
    assert!(before.len() as u64 > ROW_BYTES, "{before}");
    assert_eq!(restored.terminate(), Some(0));
}
