//! `strowgerd doctor --data` accepts intact data and detects every kind of corruption.

use std::path::Path;

use crate::cluster::corruption::{data_dir, entries, flip_bit, keys, open};
use serde_json::Value;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

/// Runs the check. Returns the exit code, the report and stderr.
fn doctor(dir: &Path) -> (i32, Value, String) {
    let mut command = binaries::strowgerd();
    command.args(["doctor", "--output", "json", "--data"]);
    let (code, out, err) = binaries::run(command.arg(dir));
    let report = serde_json::from_str(&out).unwrap_or(Value::Null);
    (code, report, err)
}

/// Asserts that there is exactly one finding, and returns it.
fn only_finding(dir: &Path) -> String {
    let (code, report, err) = doctor(dir);
    assert_eq!(code, 1, "{report:#} {err}");
    assert!(err.contains("SW0111"), "{err}");
    assert_eq!(report["wrong"], 1, "{report:#}");
    let finding = &report["findings"][0];
    let text = |field: &str| finding[field].as_str().expect("a string").to_owned();
    format!("{}: {}", text("where"), text("what"))
}

#[test]
fn doctor_accepts_intact_data_and_reports_each_corruption() {
    let mut cluster = Cluster::start("basic.toml");
    let caller = Phone::new("127.0.0.77".parse().expect("an address"), "5550002", "", 440);
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
    eventually(DEADLINE, "the CDR is on every node", || {
        (1..=3).all(|node| cluster.api(node).cdrs().is_some_and(|rows| rows.len() == 1)).then_some(())
    });
    let node = 2;
    let dir = data_dir(&cluster, node);

    let (code, _, err) = doctor(&dir);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0420"), "the daemon is running: {err}");

    cluster.terminate(node);
    let (code, report, err) = doctor(&dir);
    println!("{report:#}");
    assert_eq!((code, err.as_str()), (0, ""), "{report:#}");
    assert_eq!(report["node"], "node_2");
    assert_eq!(report["wrong"], 0);
    assert_eq!(report["tables"]["cdr"]["rows"], 1);
    assert_eq!(report["tables"]["agent"]["rows"], 2);
    assert!(report["tables"]["cdr"]["largest"].as_u64() > Some(50));
    assert_eq!(report["blobs"]["files"], 2, "greeting and music");
    assert_eq!(report["state"]["index"], report["applied"]);
    let (_, second_report, _) = doctor(&dir);
    assert_eq!(report, second_report, "the check is read-only");
    let plain = binaries::run(binaries::strowgerd().args(["doctor", "--data"]).arg(&dir));
    assert!(plain.1.contains("table cdr rows 1 keys "), "{}", plain.1);
    assert!(plain.1.ends_with("fine\n"), "{}", plain.1);

    let db = open(&dir);
    let log = entries(&db);
    let entry = log[log.len() / 2].clone();
    let index = u64::from_be_bytes(entry[5..].try_into().expect("eight bytes"));
    flip_bit(&db, "raft", &entry);
    drop(db);
    let finding = only_finding(&dir);
    println!("{finding}");
    assert!(finding.starts_with(&format!("log entry {index}: ")), "{finding}");
    assert!(finding.contains("checksum"), "{finding}");

    let db = open(&dir);
    flip_bit(&db, "raft", &entry);
    let raft = db.cf_handle("raft").expect("the column family exists");
    let intact = db.get_cf(raft, &entry).expect("readable").expect("the entry exists");
    db.delete_cf(raft, &entry).expect("deleted");
    drop(db);
    let finding = only_finding(&dir);
    println!("{finding}");
    assert!(finding.contains(&format!("entries {index} to {index} are missing")), "{finding}");

    let db = open(&dir);
    db.put_cf(db.cf_handle("raft").expect("the column family exists"), &entry, intact).expect("put back");
    let record = keys(&db, "crm").into_iter().find(|key| key[4] == 64);
    let record = record.expect("a call detail record");
    flip_bit(&db, "crm", &record);
    drop(db);
    let finding = only_finding(&dir);
    println!("{finding}");
    assert!(finding.starts_with("crm key 0000000140"), "{finding}");

    let db = open(&dir);
    flip_bit(&db, "crm", &record);
    drop(db);
    let (code, _, err) = doctor(&dir);
    assert_eq!(code, 0, "intact again: {err}");
    let audio_files = walk(&dir.join("blobs"));
    let mut bytes = std::fs::read(&audio_files[0]).expect("an audio file");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    std::fs::write(&audio_files[0], bytes).expect("written");
    let finding = only_finding(&dir);
    println!("{finding}");
    assert!(finding.contains("checksum mismatch"), "{finding}");

    // The node starts with a corrupt audio file, and fetches an intact copy.
    cluster.restart(node);
    eventually(DEADLINE, "the audio file is repaired", || {
        let intact = std::fs::read(&audio_files[0]).ok()?;
        let name = hex::encode(blake3::hash(&intact).as_bytes());
        audio_files[0].ends_with(name).then_some(())
    });

    let (code, _, err) = doctor(&cluster.dir().join("nowhere"));
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("SW0410"), "{err}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

fn walk(dir: &Path) -> Vec<std::path::PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).expect("readable directory").flatten() {
        match entry.path() {
            path if path.is_dir() => found.extend(walk(&path)),
            path => found.push(path),
        }
    }
    found.sort();
    found
}
