//! Continuous backup and point-in-time recovery, and backups of a stopped node.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use jiff::Timestamp;
use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::phone::Policy;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::seaweedfs::SeaweedFs;
use strowger_tests::sipp::Sipp;
use tempfile::TempDir;

use crate::backup::snapshot::{MAILBOX, assert_voicemail_plays, flip_bit, leave_message, path_str, phone};

const RECORDED_NUMBER: &str =
    "[[number]]\nnumber = \"4001\"\ntarget = \"extension:1002\"\nrecord = \"always\"\npublic = true\n";

/// Everything that survives the loss of the cluster: the archive, the key and the `[backup]` settings.
pub(crate) struct Offsite {
    dir: TempDir,
    environment: Vec<(String, String)>,
}

impl Offsite {
    pub(crate) fn new() -> Self {
        let dir = tempfile::tempdir().expect("temp dir");
        let archive = dir.path().join("archive");
        std::fs::create_dir(&archive).expect("writable");
        let settings = [("DIRECTORY", path_str(&archive)), ("INTERVAL_S", "1")];
        let environment = settings.map(|(key, value)| (format!("STROWGER__BACKUP__{key}"), value.to_owned()));
        Self { dir, environment: environment.into() }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn variables(&self) -> Vec<(&str, &str)> {
        self.environment.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }

    /// Saves the key by taking a one-off backup into `first`.
    pub(crate) fn save_key(&self, cluster: &Cluster) {
        assert_success(run_subcommand(
            "backup",
            &cluster.node_file(1),
            &["--to", path_str(&self.path("first")), "--key-to", path_str(&self.path("key"))],
        ));
    }

    /// Restores into the directory `node`.
    pub(crate) fn restore(&self, node: &str, flags: &[&str]) -> (i32, String, String) {
        let mut command = binaries::strowgerd();
        command.envs(self.variables()).arg("restore").args(flags);
        binaries::run(command.arg("--key").arg(self.path("key")).arg("--config").arg(node_file(&self.path(node), 1)))
    }

    pub(crate) fn start(&self, node: &str) -> Daemon {
        Daemon::run_with(&self.path(node).join("node.toml"), 1, &self.variables())
    }
}

#[track_caller]
pub(crate) fn assert_success((code, out, err): (i32, String, String)) -> String {
    assert_eq!(code, 0, "{out}{err}");
    out + &err
}

#[track_caller]
pub(crate) fn assert_contains_all(output: &str, needles: &[&str]) {
    assert!(needles.iter().all(|needle| output.contains(needle)), "{needles:?} in {output}");
}

#[track_caller]
pub(crate) fn assert_failure((code, out, err): (i32, String, String), needles: &[&str]) -> String {
    assert_ne!(code, 0, "{out}{err}");
    assert_contains_all(&err, needles);
    err
}

pub(crate) fn files(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let mut files: Vec<PathBuf> =
        entries.map(|entry| entry.path()).filter(|path| !path_str(path).contains('~')).collect();
    files.sort();
    files
}

fn time(value: &Value) -> Option<Timestamp> {
    value.as_str()?.parse().ok()
}

/// Waits until all changes so far are restorable, and returns a cluster time after them.
pub(crate) fn wait_archived(api: &Api) -> String {
    let started = Instant::now();
    eventually(DEADLINE, "the archive catches up", || {
        let waited = started.elapsed();
        let backup = api.get("/v1/cluster").ok()?.json["continuous_backup"].take();
        let is_current = Duration::from_millis(backup["lag_ms"].as_u64()? + 1) < waited;
        time(&backup["latest_at"]).filter(|_| is_current).map(|at| at.to_string())
    })
}

fn import(cluster: &Cluster, ids: &[u8]) {
    let rows: String = ids.iter().map(|id| format!("C{id},Confidential {id},+493055500{id}\n")).collect();
    let file = cluster.site_dir().join("customers.csv");
    std::fs::write(&file, format!("id,name,number\n{rows}")).expect("writable");
    assert_success(cluster.command(&["customer", "import", path_str(&file)]));
}

/// Returns the id of the erasure.
fn erase(cluster: &Cluster, customer: &str) -> String {
    assert_success(cluster.command(&["customer", "erase", customer, "--yes"]));
    let erasures = cluster.command_list(&["customer", "erasures"]);
    erasures.iter().filter_map(|row| row["id"].as_str()).max().expect("an erasure").to_owned()
}

fn wait_for_customers(api: &Api, expected: &[u8]) {
    let exists = |id: &u8| api.get(&format!("/v1/customers/C{id}")).is_ok_and(|response| response.status == 200);
    eventually(DEADLINE, &format!("the customers are {expected:?}"), || {
        (Vec::from_iter((1..=5).filter(exists)) == expected).then_some(())
    });
}

fn wait_for_alarm(api: &Api, code: &str, expected: bool) {
    eventually(DEADLINE, code, || {
        (api.list("/v1/alarms")?.iter().any(|alarm| alarm["code"] == code) == expected).then_some(())
    });
}

fn destroy(cluster: &mut Cluster) {
    for node in 1..=cluster.ready().nodes {
        cluster.kill(node);
    }
    cluster.stop();
    for node in 1..=cluster.ready().nodes {
        std::fs::remove_dir_all(cluster.dir().join(format!("n{node}/data"))).expect("removed");
    }
}

/// The node that took the first base backup.
fn first_backup_node(cluster: &Cluster) -> u64 {
    let has_written =
        |node: &u64| cluster.log(*node).iter().any(|event| event.to_string().contains("base backup archived"));
    eventually(DEADLINE, "a base backup", || (1..=3).find(has_written))
}

#[test]
fn point_in_time_restore_keeps_later_erasures_and_dnc_entries() {
    let offsite = Offsite::new();
    let mut cluster = Cluster::start_with_env("basic.toml", |dir| {
        let site = std::fs::read_to_string(dir.join("basic.toml")).expect("the fixture");
        std::fs::write(dir.join("basic.toml"), site + MAILBOX + RECORDED_NUMBER).expect("writable");
        offsite.environment.clone()
    });
    offsite.save_key(&cluster);
    import(&cluster, &[1, 2, 3]);
    let (caller, callee) = (phone(86, "5550001", ""), phone(87, "1002", &cluster.password("1002")));
    assert_eq!(callee.register(cluster.service(0), 600), Some(200));
    callee.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: Some(Duration::from_secs(2)) });
    caller.call(cluster.service(0), "4001").ended(DEADLINE).expect("the callee hangs up");
    leave_message(&caller, &cluster);
    let writer = first_backup_node(&cluster);
    let timeline = files(&offsite.path("archive")).remove(0).join("1");
    eventually(DEADLINE, "the audio is archived", || (files(&timeline.join("audio")).len() == 2).then_some(()));
    let recording = cluster.command_list(&["recording", "list"]).remove(0);
    let audio_path = format!("/v1/recordings/{}/sound", recording["id"].as_str().expect("an id"));
    let audio = cluster.api(1).download(&audio_path).expect("the audio");
    assert_contains_all(&cluster.command(&["doctor"]).1, &["restorable from"]);

    cluster.kill(writer);
    let survivor = cluster.api(writer % 3 + 1);
    wait_archived(&survivor);
    cluster.restart_with(writer, &[]);
    let finding = format!("node_{writer} lacks [backup]");
    eventually(DEADLINE, &finding, || cluster.command(&["doctor"]).1.contains(&finding).then_some(()));
    cluster.kill(writer);
    cluster.restart_with(writer, &offsite.variables());
    import(&cluster, &[4]);
    let created =
        eventually(DEADLINE, "the customer", || time(&survivor.get("/v1/customers/C4").ok()?.json["created_at"]));
    import(&cluster, &[5]);
    let [valid, mistaken] = ["C1", "C2"].map(|customer| erase(&cluster, customer));
    assert_success(cluster.command(&["dnc", "add", "+4930555099"]));
    let dnc = eventually(DEADLINE, "the entry", || survivor.list("/v1/optouts").filter(|list| list.len() == 1));
    wait_archived(&survivor);
    destroy(&mut cluster);

    let window = assert_success(offsite.restore("unused", &["--check"]));
    assert_eq!(window.matches("window from").count(), 1, "{window}");
    let output =
        assert_success(offsite.restore("past", &["--until", &created.to_string(), "--skip-erasure", &mistaken]));
    assert_contains_all(&output, &[&valid, "1 later erasures and 1 later do-not-call", "strowger restore resume"]);
    let node = offsite.start("past");
    wait_for_customers(&node.api(), &[2, 3, 4]);
    assert_eq!(node.api().list("/v1/optouts"), Some(dnc));
    assert!(node.api().download(&audio_path) == Ok(audio));
    assert_voicemail_plays(&phone(89, "1004", &cluster.password("1004")), cluster.service(0));
    wait_archived(&node.api());
    drop(node);

    assert!(
        assert_success(offsite.restore("unused", &["--check"])).starts_with(&window),
        "the successor has its own archive"
    );
    assert_success(offsite.restore("latest", &["--allow-unknown"]));
    wait_for_customers(&offsite.start("latest").api(), &[3, 4, 5]);
    let output =
        assert_success(offsite.restore("plain", &["--from", path_str(&offsite.path("first")), "--allow-unknown"]));
    assert_contains_all(&output, &["2 later erasures and 1 later do-not-call"]);
}

#[test]
fn restore_rejects_a_damaged_archive_and_names_the_object() {
    let offsite = Offsite::new();
    let mut cluster = Cluster::sized_with_env(1, "basic.toml", |_| offsite.environment.clone());
    offsite.save_key(&cluster);
    for id in 1..=3 {
        wait_archived(&cluster.api(1));
        import(&cluster, &[id]);
    }
    wait_archived(&cluster.api(1));
    destroy(&mut cluster);
    let root = files(&offsite.path("archive")).remove(0);
    let (log, base) = (files(&root.join("1/log")), files(&root.join("1/base")));
    let read = |path: &Path| std::fs::read(path).expect("an object");
    assert!(log.iter().all(|path| !String::from_utf8_lossy(&read(path)).contains("Confidential")));
    let [.., middle, tail] = &log[..] else { panic!("{log:?}") };
    let name = |path: &Path| path_str(path.strip_prefix(&root).expect("under the archive root")).to_owned();
    let remove = |path: &Path| std::fs::remove_file(path).expect("removed");
    let truncate = |path: &Path| std::fs::write(path, &read(path)[..60]).expect("written");
    let swap = |path: &Path| std::fs::write(path, read(tail)).expect("written");
    let assert_refused = |path: &Path, damage: &dyn Fn(&Path), expected: &str| {
        let intact = read(path);
        damage(path);
        assert_failure(offsite.restore("node", &["--check"]), &["SW0471", expected]);
        let error = assert_failure(offsite.restore("node", &[]), &["SW0471", expected]);
        assert!(files(&offsite.path("node/data")).is_empty());
        if let Some((_, time)) = error.split_once("--until ") {
            assert_failure(offsite.restore("node", &["--until", time.trim()]), &["SW0474", expected]);
            let output = assert_success(offsite.restore("node", &["--until", time.trim(), "--allow-unknown"]));
            assert_contains_all(&output, &[expected, "are unknown"]);
            std::fs::remove_dir_all(offsite.path("node")).expect("removed");
        }
        std::fs::write(path, intact).expect("written");
    };
    assert_refused(middle, &remove, "missing before log/");
    assert_refused(middle, &truncate, &name(middle));
    assert_refused(middle, &flip_bit, &name(middle));
    assert_refused(middle, &swap, &name(middle));
    assert_refused(tail, &remove, "missing at the end");
    assert_refused(&root.join("head"), &remove, "head is missing");
    assert_refused(&base[1], &flip_bit, &name(&base[1]));
    for time in ["2001-01-01 00:00", "2101-01-01 00:00"] {
        assert_failure(offsite.restore("node", &["--until", time]), &["SW0472"]);
    }
    // Simulates a build whose state machine diverges.
    let mut other = binaries::strowgerd();
    other.env("STROWGER_PANIC_POINT", "command Crm.Import").args([
        "restore",
        "--check",
        "--from",
        path_str(&offsite.path("archive")),
        "--key",
        path_str(&offsite.path("key")),
    ]);
    assert_failure(binaries::run(&mut other), &["SW0471", "state hash"]);
    let preflight = |environment: &[(&str, &str)]| {
        let mut command = binaries::strowgerd();
        command.envs(environment.iter().copied()).args(["preflight", "--from"]).arg(offsite.path("archive"));
        binaries::run(command.arg("--key").arg(offsite.path("key")))
    };
    let output = assert_success(preflight(&[]));
    assert!(output.contains("passed") && !output.contains("entries=0 "), "{output}");
    assert_failure(preflight(&[("STROWGER_PANIC_POINT", "command Crm.Import")]), &["SW0475", "state hash"]);
    let blob = files(&root.join("1/blobs")).remove(0);
    flip_bit(&blob);
    assert_failure(offsite.restore("node", &["--check"]), &["SW0471", &name(&blob)]);
    std::fs::write(offsite.path("key"), format!("swk1.{}", "07".repeat(32))).expect("written");
    assert_failure(offsite.restore("node", &[]), &["SW0116"]);
}

#[test]
fn stopped_node_is_backed_up_even_if_its_next_entry_panics() {
    let offsite = Offsite { environment: Vec::new(), ..Offsite::new() };
    let mut cluster = Cluster::single("basic.toml");
    import(&cluster, &[1, 2]);
    offsite.save_key(&cluster);
    erase(&cluster, "C1");
    assert_success(cluster.command(&["dnc", "add", "+4930555099"]));
    import(&cluster, &[3]);
    cluster.kill(1);
    cluster.stop();
    let [first, second, third, data] = ["first", "second", "third", "old/data"].map(|name| offsite.path(name));
    assert_success(run_subcommand("backup", &cluster.node_file(1), &["--to", path_str(&second)]));
    assert_contains_all(&assert_success(offsite.restore("new", &["--from", path_str(&second)])), &["are unknown"]);
    wait_for_customers(&offsite.start("new").api(), &[2, 3]);
    assert_contains_all(
        &assert_success(offsite.restore("old", &["--from", path_str(&first)])),
        &["1 later erasures and 1 later do-not-call"],
    );

    // The restored node has not applied its first log entry yet, and a panic in that entry cannot be quarantined.
    let mut backup = binaries::strowgerd();
    backup.env("STROWGER_PANIC_POINT", "command Refounded").args([
        "backup",
        "--data",
        path_str(&data),
        "--to",
        path_str(&third),
    ]);
    assert_contains_all(&assert_success(binaries::run(&mut backup)), &["panics", "not in this backup"]);
    assert_success(run_subcommand(
        "restore",
        &node_file(&offsite.path("rescued"), 1),
        &["--from", path_str(&third), "--without-key"],
    ));

    let node = offsite.start("old");
    wait_for_customers(&node.api(), &[2]);
    assert_eq!(node.api().list("/v1/optouts").expect("the list").len(), 1);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn archive_outage_raises_an_alarm_and_forced_recovery_forks_a_timeline() {
    let offsite = Offsite::new();
    let mut cluster = Cluster::start_with_env("basic.toml", |_| offsite.environment.clone());
    let api = cluster.api(2);
    offsite.save_key(&cluster);
    wait_archived(&api);
    std::fs::rename(offsite.path("archive"), offsite.path("unmounted")).expect("renamed");
    import(&cluster, &[1]);
    wait_for_alarm(&api, "SW0470", true);
    assert!(api.metric("strowger_backup_lag_seconds", &[]) > Some(10.0));
    assert_ne!(cluster.command(&["doctor"]).0, 0);
    std::fs::rename(offsite.path("unmounted"), offsite.path("archive")).expect("renamed");
    wait_for_alarm(&api, "SW0470", false);

    cluster.terminate(3);
    import(&cluster, &[2]);
    wait_archived(&api);
    cluster.kill(1);
    cluster.kill(2);
    assert_success(run_subcommand("recover", &cluster.node_file(3), &["--force"]));
    cluster.restart_with(3, &offsite.variables());
    import(&cluster, &[3]);
    wait_archived(&cluster.api(3));
    cluster.stop();
    for (timeline, customers) in [("1", [1, 2]), ("2", [1, 3])] {
        assert_success(offsite.restore(timeline, &["--timeline", timeline, "--allow-unknown"]));
        wait_for_customers(&offsite.start(timeline).api(), &customers);
    }
}

#[test]
#[ignore = "make test-long PART=failover"]
fn three_disks_destroyed_under_load_are_restored_from_s3() {
    let (binary, mut offsite) = (SeaweedFs::install(), Offsite::new());
    let settings = SeaweedFs::environment(&offsite.path("archive")).into_iter();
    offsite.environment = settings.map(|(name, value)| (name.replace("ARCHIVE", "BACKUP"), value)).collect();
    let mut cluster = Cluster::start_with_env("queue_figures.toml", |_| offsite.environment.clone());
    let _store = SeaweedFs::start(&binary, &offsite.path("archive"));
    offsite.save_key(&cluster);
    let writer = first_backup_node(&cluster);
    let agents = Sipp::new("answer", SocketAddr::from(([127, 0, 0, 60], 6060))).pause(Duration::from_millis(200));
    let callers = Sipp::new("call", SocketAddr::from(([127, 0, 0, 1], 6092)))
        .to(cluster.service(0), "4008")
        .max_concurrent(20)
        .rows((1..=3_000).map(|n| format!("c{n:05};0")));
    let load = [agents, callers].map(|sipp| sipp.calls(3_000, 5).timeout(4 * DEADLINE).start());
    eventually(DEADLINE, "the first calls", || {
        cluster.api(1).list("/v1/cdrs?limit=50").filter(|cdrs| cdrs.len() == 50)
    });
    cluster.kill(writer);
    wait_archived(&cluster.api(writer % 3 + 1));
    cluster.restart_with(writer, &offsite.variables());
    std::thread::sleep(Duration::from_secs(60));
    let cdrs = eventually(DEADLINE, "the CDRs", || cluster.any_api().cdrs());
    let destroyed = Timestamp::now();
    destroy(&mut cluster);
    drop(load);

    let started = Instant::now();
    let output = assert_success(offsite.restore("node", &[]));
    println!("{output}restored in {:?}; the disks were destroyed at {destroyed}", started.elapsed());
    let restored = offsite.start("node").api().cdrs().expect("CDRs");
    let summary =
        |cdr: &Value| ["id", "from", "ended_at", "talk_ms", "disposition"].map(|field| cdr[field].to_string());
    let restored: BTreeSet<_> = restored.iter().map(summary).collect();
    let due: BTreeSet<_> = cdrs
        .iter()
        .filter(|cdr| time(&cdr["ended_at"]) < Some(destroyed - Duration::from_secs(60)))
        .map(summary)
        .collect();
    println!("{} CDRs, {} older than 60 s, {} restored", cdrs.len(), due.len(), restored.len());
    assert!(due.len() >= 50, "too little load");
    assert_eq!(&due - &restored, BTreeSet::new());
}
