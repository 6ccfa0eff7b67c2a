//! Backing up a running cluster, and restoring the backup as a new cluster.

use std::fmt::Write as _;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, verb};
use strowger_tests::dice::Dice;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::process::Process;
use strowger_tests::single::{Single, strowgerd, timed};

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

pub(crate) fn phone(last: u8, user: &str, password: &str) -> Phone {
    let address = format!("127.0.0.{last}").parse().expect("an address");
    Phone::new(address, user, password, VOICE_HZ)
}

/// Leaves a voicemail of a few seconds and waits until it is saved.
pub(crate) fn leave_message(caller: &Phone, cluster: &Cluster) {
    let call = caller.call(cluster.service(0), "4000");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    // Skip the greeting.
    call.audio().dial("#");
    std::thread::sleep(Duration::from_millis(3_500));
    call.audio().dial("#");
    eventually(DEADLINE, "the voicemail is saved", || {
        let messages = cluster.api(1).list("/v1/mailboxes/1004")?;
        (messages.len() == 1).then_some(())
    });
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
}

/// Retrieves this phone's voicemail and asserts that the message plays.
pub(crate) fn hears_message(owner: &Phone, server: SocketAddr) {
    assert_eq!(owner.register(server, 600), Some(200));
    let call = owner.call(server, "*97");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    // Skip the message count and the caller's number.
    call.audio().dial("11");
    let heard = call.wait(DEADLINE, |_| call.audio().hears(VOICE_HZ));
    assert!(heard.is_some(), "{:?}", call.audio().counts());
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
}

pub(crate) fn text(path: &Path) -> &str {
    path.to_str().expect("plain ASCII")
}

pub(crate) fn flip(path: &Path) {
    let mut bytes = std::fs::read(path).expect("readable backup file");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(path, bytes).expect("written");
}

#[test]
fn a_backup_of_a_running_cluster_becomes_another_one() {
    let mut cluster = Cluster::start_with("basic.toml", |folder| {
        let file = folder.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        std::fs::write(&file, text + MAILBOX).expect("writable directory");
    });
    let csv = cluster.site_folder().join("more.csv");
    std::fs::write(&csv, "extension,password\n2001,precious\n").expect("written");
    let (code, _, err) = cluster.command(&["extension", "import", text(&csv)]);
    assert_eq!(code, 0, "{err}");
    let service = cluster.service(0);
    let caller = phone(86, "5550001", "");
    let heard = caller.call(service, "4008");
    assert!(heard.answered(DEADLINE), "{:?}", heard.view());
    heard.hang_up();
    heard.ended(DEADLINE).expect("the call ends");
    leave_message(&caller, &cluster);
    let owner = phone(89, "1004", &cluster.password("1004"));
    let one = phone(87, "2001", "precious");
    assert_eq!(one.register(service, 600), Some(200));
    let other = phone(88, "1002", &cluster.password("1002"));
    assert_eq!(other.register(service, 600), Some(200));
    other.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
    let talking = one.call(service, "1002");
    assert!(talking.answered(DEADLINE), "{:?}", talking.view());
    let waiting = caller.call(service, "4008");
    assert!(waiting.answered(DEADLINE), "{:?}", waiting.view());
    eventually(DEADLINE, "two calls are live and two have CDRs", || {
        let (calls, cdrs) = (cluster.api(1).list("/v1/calls")?, cluster.api(1).cdrs()?);
        (calls.len() == 2 && cdrs.len() == 2).then_some(())
    });

    let folder = tempfile::tempdir().expect("temp dir");
    let (to, key) = (folder.path().join("backup"), folder.path().join("key"));
    let own = cluster.dir().join("n1/node.toml");
    let taken = verb("backup", &own, &["--to", text(&to), "--key-to", text(&key)]);
    println!("{}", taken.1.trim());
    assert_eq!(taken.0, 0, "{}", taken.2);
    eventually(DEADLINE, "the backup time is replicated", || {
        let shown = cluster.api(2).get("/v1/cluster").ok()?.json;
        (shown["backup_at"].is_string() && shown["key_saved"] == true).then_some(())
    });
    let mut names: Vec<PathBuf> =
        std::fs::read_dir(folder.path()).expect("readable directory").map(|entry| entry.expect("listed").path()).collect();
    names.sort();
    assert_eq!(names, [to.clone(), key.clone()], "no temporary files remain");
    let again = verb("backup", &own, &["--to", text(&to)]);
    assert_eq!(again.0, 1, "{}", again.2);
    assert!(again.2.contains("SW0112"), "{}", again.2);
    let manifest = std::fs::read_to_string(to.join("manifest.json")).expect("a manifest");
    let manifest: Value = serde_json::from_str(&manifest).expect("JSON");
    assert_eq!(
        manifest["manifest"]["files"].as_array().map(Vec::len),
        Some(4),
        "rows, two audio files of the site, and the voicemail"
    );
    let daily = folder.path().join("new/daily");
    let added = verb("backup", &own, &["--keep", "3", "--to", text(&daily)]);
    assert_eq!(added.0, 0, "missing directories are created: {}", added.2);
    // The backup did not disturb any call.
    assert!(talking.view().ended.is_none() && waiting.view().ended.is_none());
    talking.hang_up();
    talking.ended(DEADLINE).expect("the call ends");
    cluster.stop();

    // A corrupt backup is rejected, and the error names the file.
    let blob = std::fs::read_dir(to.join("blobs")).expect("audio files").next();
    let blob = blob.expect("a blob").expect("listed").path();
    for victim in [to.join("rows"), to.join("manifest.json"), blob] {
        flip(&victim);
        let target = folder.path().join("refused");
        let file = node_file(&target, 1);
        let refused = verb("restore", &file, &["--from", text(&to), "--key", text(&key)]);
        assert_eq!(refused.0, 5, "{}", refused.2);
        assert!(refused.2.contains("SW0113"), "{}", refused.2);
        assert!(refused.2.contains(text(&victim)), "{}", refused.2);
        assert!(!target.join("data").exists(), "no data directory was created");
        flip(&victim);
    }

    let home = folder.path().join("n1");
    let file = node_file(&home, 1);
    let keyless = verb("restore", &file, &["--from", text(&to)]);
    assert_eq!(keyless.0, 1, "{}", keyless.2);
    assert!(keyless.2.contains("SW0116"), "{}", keyless.2);
    let other_key = folder.path().join("other-key");
    std::fs::write(&other_key, format!("swk1.{}\n", "07".repeat(32))).expect("written");
    let words = ["--from", text(&to), "--key", text(&other_key)];
    let mistaken = verb("restore", &file, &words);
    assert_eq!(mistaken.0, 1, "{}", mistaken.2);
    assert!(mistaken.2.contains("SW0116"), "{}", mistaken.2);
    assert!(!home.join("data").exists(), "no data directory was created");
    let restored = verb("restore", &file, &["--from", text(&to), "--key", text(&key)]);
    println!("{}", restored.1.trim());
    assert_eq!(restored.0, 0, "{}", restored.2);
    assert!(restored.1.contains("secrets=21"), "{}", restored.1);
    let twice = verb("restore", &file, &["--from", text(&to), "--key", text(&key)]);
    assert_eq!(twice.0, 1, "{}", twice.2);
    assert!(twice.2.contains("SW0115"), "{}", twice.2);

    let first = Daemon::run(&file, 1);
    let api = first.api();
    let shown = api.get("/v1/cluster").expect("the node responds").json;
    let old = &manifest["manifest"]["cluster"];
    assert_ne!(&shown["id"], old, "the cluster id is new");
    assert_eq!(shown["key_saved"], false, "the cluster key is new");
    let records = api.cdrs().expect("CDRs");
    let mut ends: Vec<&str> = records.iter().filter_map(|row| row["disposition"].as_str()).collect();
    ends.sort_unstable();
    assert_eq!(ends, ["abandoned", "answered", "node_lost", "node_lost"], "{records:#?}");
    assert_eq!(api.list("/v1/calls").expect("calls").len(), 0);
    let figures = api.list("/v1/figures").expect("stats");
    let main = figures.iter().find(|row| row["name"] == "main").expect("main");
    assert_eq!(main["offered"], 2, "{main}");
    assert_eq!((&main["abandoned"], &main["node_lost"]), (&1.into(), &1.into()));

    // An empty node joins the new cluster. A node of the old one is ignored.
    let (token, _) = invite(&api);
    let second = node_file(&folder.path().join("n2"), 2);
    let joined = verb("join", &second, &["--token", &token]);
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
        eventually(DEADLINE, "the address is served", || (one.register(*service, 600) == Some(200)).then_some(()));
        assert_eq!(other.register(*service, 600), Some(200), "{service}");
    }
    let call = one.call(cluster.service(1), "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
    let greeted = caller.call(cluster.service(1), "4008");
    assert!(greeted.answered(DEADLINE), "{:?}", greeted.view());
    greeted
        .wait(DEADLINE, |_| greeted.audio().hears(strowger_tests::cluster::GREETING_HZ))
        .expect("the audio files were restored");
    greeted.hang_up();
    hears_message(&owner, cluster.service(1));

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
    assert_eq!(second.end(), Some(0));
    assert_eq!(first.end(), Some(0));
}

pub(crate) fn invite(api: &strowger_tests::api::Api) -> (String, Value) {
    let wish = serde_json::json!({ "ttl_s": 600 });
    eventually(DEADLINE, "an invitation", || {
        let answer = api.post("/v1/nodes/invite", &wish).ok()?;
        let token = answer.json["token"].as_str()?.to_owned();
        Some((token, answer.json))
    })
}

/// Customers per import file, and the number and size of their text fields.
const FILE_ROWS: u64 = 100_000;
const FIELDS: usize = 7;
const FIELD_BYTES: usize = 1_000;
const ROW_BYTES: u64 = (FIELDS * FIELD_BYTES) as u64;

/// Writes customers with random, poorly compressible fields.
fn large_customers(path: &Path, from: u64, dice: &mut Dice) {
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
                write!(line, "{:016x}", dice.roll()).expect("text");
            }
            line.truncate(end);
        }
        writeln!(file, "{line}").expect("written");
    }
    file.flush().expect("written");
}

#[test]
#[ignore = "make test-long PART=size; needs 50 GB of disk, or GIGABYTES=N"]
fn gigabytes_are_backed_up_and_restored() {
    let wanted = std::env::var("GIGABYTES").ok();
    let wanted: u64 = wanted.and_then(|text| text.parse().ok()).unwrap_or(10);
    let mut first = Single::found("");
    let folder = first.folder().to_owned();
    let files = (wanted << 30).div_ceil(FILE_ROWS * ROW_BYTES);
    let mut dice = Dice::new(1);
    let began = Instant::now();
    for number in 0..files {
        let list = folder.join("customers.csv");
        large_customers(&list, number * FILE_ROWS, &mut dice);
        timed(&mut first.client(&["customer", "import", text(&list)]));
        println!("{} customers after {} s", (number + 1) * FILE_ROWS, began.elapsed().as_secs());
    }
    let last = format!("C{:09}", files * FILE_ROWS - 1);
    let shown = |url: &Daemon| {
        let customer = url.api().get(&format!("/v1/customers/{last}"));
        customer.expect("a node responds").json["fields"].to_string()
    };
    let before = shown(first.daemon());

    let (to, key) = (folder.join("backup"), folder.join("key"));
    let words = ["backup", "--to", text(&to), "--key-to", text(&key)];
    let (said, took) = timed(&mut first.strowgerd(&words));
    println!("{said}\nbacked up in {} s", took.as_secs());
    assert_eq!(first.end(), Some(0));
    std::fs::remove_dir_all(first.home()).expect("removed");

    let file = node_file(&folder.join("n2"), 1);
    let words = ["restore", "--from", text(&to), "--key", text(&key)];
    let (said, took) = timed(&mut strowgerd(&words, &file));
    println!("{said}\nrestored in {} s", took.as_secs());
    let began = Instant::now();
    let restored = Daemon::run(&file, 1);
    println!("serving {} ms later", began.elapsed().as_millis());
    assert_eq!(shown(&restored), before);
    assert!(before.len() as u64 > ROW_BYTES, "{before}");
    assert_eq!(restored.end(), Some(0));
}
