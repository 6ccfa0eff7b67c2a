//! Recordings in an archive directory, in S3, and in backups.

use std::path::Path;
use std::time::Duration;

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::seaweedfs::SeaweedFs;
use strowger_tests::tone;

const CALLER: &str = "+4930555001";
const SITE: &str = r#"
[[trunk]]
name = "telco"
destinations = ["sip:127.0.0.50:5070"]
sources = ["127.0.0.50/32"]
qualify_s = 0

[[number]]
number = "4001"
target = "extension:1002"
record = "always"
"#;

/// Starts a cluster and records one call, whose parties send 440 Hz and 620 Hz. Returns the cluster, the recording's
/// id, and the phone of extension 1002.
fn cluster_with_recording(nodes: u8, mut environment: Vec<(String, String)>) -> (Cluster, String, Phone) {
    environment.push(("STROWGER__ARCHIVE__AFTER_DAYS".to_owned(), "0".to_owned()));
    let cluster = Cluster::sized_with_env(nodes, "basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the fixture") + SITE;
        std::fs::write(path, site).expect("writable directory");
        environment
    });
    let callee = Phone::new([127, 0, 0, 82].into(), "1002", &cluster.password("1002"), 620);
    assert_eq!(callee.register(cluster.service(0), 600), Some(200));
    callee.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: Some(Duration::from_secs(5)) });
    let caller = Phone::at(([127, 0, 0, 50], 5070).into(), CALLER, "", 440);
    caller.call(cluster.service(0), "4001").ended(DEADLINE).expect("the callee hangs up");
    let id = cluster.command_list(&["recording", "list"])[0]["id"].as_str().map(str::to_owned);
    (cluster, id.expect("a recording"), callee)
}

fn get_recording(cluster: &Cluster, id: &str) -> Value {
    cluster.api(1).get(&format!("/v1/recordings/{id}")).expect("node 1 is up").json
}

fn has_alarm(cluster: &Cluster) -> bool {
    cluster.command(&["alarm", "list"]).1.contains("SW0648")
}

/// Waits until no node has a local copy, and returns the name of the object.
fn wait_archived(cluster: &Cluster, id: &str) -> String {
    eventually(DEADLINE, "the local copies are deleted", || {
        let count =
            |node| std::fs::read_dir(cluster.dir().join(format!("n{node}/data/recordings"))).map_or(0, Iterator::count);
        let name = get_recording(cluster, id)["archived_as"].as_str()?.to_owned();
        ([1, 2, 3].map(count) == [0; 3]).then_some(name)
    })
}

/// Checks that each party is on its own channel. Returns the size of the WAV file.
fn assert_plays(api: &Api, id: &str) -> usize {
    let wav = api.download(&format!("/v1/recordings/{id}/sound")).expect("the audio");
    for (offset, hz) in [(0, 440), (2, 620)] {
        let frames = wav[44..].as_chunks::<4>().0.iter();
        let channel: Vec<i16> = frames.map(|frame| i16::from_le_bytes([frame[offset], frame[offset + 1]])).collect();
        let (with_tone, audible) = (tone::tone_windows(&channel, 8_000, hz), tone::audible_windows(&channel, 8_000));
        assert!(with_tone * 2 > audible, "{hz} Hz in {with_tone} of {audible}");
    }
    wav.len()
}

fn path_string(path: &Path) -> String {
    path.display().to_string()
}

#[test]
#[ignore = "make test-long PART=interop"]
fn s3_archive_supports_playback_legal_hold_and_erasure() {
    let (binary, dir) = (SeaweedFs::install(), tempfile::tempdir().expect("temp dir"));
    let (cluster, id, phone) = cluster_with_recording(3, SeaweedFs::environment(dir.path()));
    let store = SeaweedFs::start(&binary, dir.path());
    let name = wait_archived(&cluster, &id);
    assert!(store.object(&name).expect("the object").starts_with(b"OggS"));
    assert_eq!(get_recording(&cluster, &id)["lost"], false);
    assert_plays(&cluster.api(3), &id);
    let run = |args: &[&str]| {
        let (code, _, error) = cluster.command(args);
        assert_eq!(code, 0, "{error}");
    };
    let play = serde_json::json!({"at": "1002"});
    cluster.api(1).post(&format!("/v1/recordings/{id}/play"), &play).expect("node 1 is up");
    let playback = phone.incoming(1, DEADLINE).expect("it rings");
    playback.wait(DEADLINE, |_| playback.audio().detects_tone(440)).expect("the caller is heard");

    run(&["recording", "hold", &id]);
    run(&["customer", "erase", "--number", CALLER, "--yes"]);
    eventually(DEADLINE, "the erasure has finished", || {
        cluster.api(1).list("/v1/erasures")?.pop().filter(|erasure| erasure["gone_at"].is_string())
    });
    assert_plays(&cluster.api(2), &id);
    run(&["recording", "release", &id]);
    eventually(DEADLINE, "the object is deleted", || store.object(&name).is_none().then_some(()));
}

#[test]
fn erasure_waits_for_object_lock_and_deletes_every_version() {
    let (binary, dir) = (SeaweedFs::install(), tempfile::tempdir().expect("temp dir"));
    let (cluster, id, _phone) = cluster_with_recording(1, SeaweedFs::environment(dir.path()));
    let store = SeaweedFs::start(&binary, dir.path());
    store.enable_object_lock();
    let name = wait_archived(&cluster, &id);
    store.overwrite(&name);
    store.set_legal_hold(&name, "ON");
    assert_eq!(store.versions(&name), 2);
    assert_eq!(cluster.command(&["customer", "erase", "--number", CALLER, "--yes"]).0, 0);
    eventually(DEADLINE, "the alarm includes the S3 error", || {
        cluster.command(&["alarm", "list", "--json"]).1.contains("AccessDenied: Access Denied").then_some(())
    });
    let is_pending = || cluster.command(&["customer", "erasures"]).1.contains(&name);
    cluster.command(&["job", "discard", "--kind", "archive", "--state", "pending"]);
    assert!(is_pending() && cluster.command(&["job", "list", "--json"]).1.contains(&name));

    store.set_legal_hold(&name, "OFF");
    eventually(DEADLINE, "the deletion", || (!is_pending() && !has_alarm(&cluster)).then_some(()));
    assert_eq!(store.versions(&name), 0);
}

#[test]
fn local_copies_are_kept_until_the_archive_is_writable() {
    let dir = tempfile::tempdir().expect("temp dir");
    let [archive_dir, backup, key] = ["share", "backup", "key"].map(|name| dir.path().join(name));
    let (mut cluster, id, _phone) =
        cluster_with_recording(3, vec![("STROWGER__ARCHIVE__DIRECTORY".to_owned(), path_string(&archive_dir))]);
    eventually(DEADLINE, "the alarm", || has_alarm(&cluster).then_some(()));
    let size = assert_plays(&cluster.api(1), &id);
    let backup_result = run_subcommand(
        "backup",
        &cluster.node_file(1),
        &["--recordings", "--to", &path_string(&backup), "--key-to", &path_string(&key)],
    );
    assert_eq!((backup_result.0, backup_result.2.as_str()), (0, ""));

    std::fs::create_dir(&archive_dir).expect("writable directory");
    let object = archive_dir.join(wait_archived(&cluster, &id));
    assert_eq!(assert_plays(&cluster.api(1), &id), size);
    eventually(DEADLINE, "the alarm clears", || (!has_alarm(&cluster)).then_some(()));
    std::fs::write(&object, "OggS").expect("writable directory");
    let corrupt = cluster.api(1).get(&format!("/v1/recordings/{id}/sound")).expect("node 1 is up");
    assert!(corrupt.status == 503 && corrupt.json.to_string().contains("checksum"), "{}", corrupt.json);
    assert_eq!(cluster.api(1).delete(&format!("/v1/recordings/{id}")).map(|response| response.status), Ok(200));
    eventually(DEADLINE, "the object is deleted", || (!object.exists()).then_some(()));

    cluster.stop();
    let file = node_file(&dir.path().join("restored"), 1);
    let restored = run_subcommand("restore", &file, &["--from", &path_string(&backup), "--key", &path_string(&key)]);
    assert!(restored.0 == 0 && !restored.2.contains("recordings"), "{restored:?}");
    assert_eq!(assert_plays(&Daemon::run(&file, 1).api(), &id), size);
}
