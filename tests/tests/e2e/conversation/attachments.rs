//! Attachment files: every kind of backup, failover, repair, and erasure on a node that was down.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::backup::continuous::{Offsite, assert_failure, assert_success, files, wait_archived};
use crate::backup::snapshot::{flip_bit, invite, path_str};

const SECRET: &str = "0123456789abcdef0123";
const CONNECTOR: &str = "[[connector]]\nname = 'im'\nqueue = 'main'\nurl = 'http://127.0.0.1:4790/'\ninside = true\nsecret_file = 'im.secret'\n";

fn start(nodes: u8) -> Cluster {
    Cluster::sized_with(nodes, "basic.toml", |dir| {
        let file = dir.join("basic.toml");
        fs::write(&file, fs::read_to_string(&file).expect("readable") + CONNECTOR).expect("writable");
        fs::write(dir.join("im.secret"), SECRET).expect("writable");
    })
}

/// Posts a request, retrying through a failover, and returns the response body.
fn post(api: &Api, path: &str, body: &Value) -> Value {
    let response = eventually(DEADLINE, path, || api.post(path, body).ok().filter(|response| response.status < 500));
    assert_eq!(response.status, 200, "{path}: {}", response.text);
    response.json
}

struct Attachment {
    conversation: String,
    id: String,
    content: Vec<u8>,
}

impl Attachment {
    /// Opens a conversation, and uploads a file of several chunks.
    fn new(api: &Api, name: &str) -> Self {
        let message = json!({"id": name, "from": format!("{name}@example.org"), "text": "hello"});
        let received = post(&api.with_token(SECRET), "/connectors/im/messages", &message);
        let conversation = received["interaction"].as_str().expect("an id").to_owned();
        let content = json!(format!("{name}{:?}", Vec::from_iter(0..60_000)));
        let file = post(api, &format!("/v1/interactions/{conversation}/attachments?name=a.json"), &content);
        Self {
            conversation,
            id: file["id"].as_str().expect("an id").to_owned(),
            content: content.to_string().into_bytes(),
        }
    }

    fn route(&self) -> String {
        format!("/v1/interactions/{}/attachments/{}", self.conversation, self.id)
    }

    fn path(&self, node_file: &Path) -> PathBuf {
        node_file.with_file_name("data/attachments/00000000").join(&self.id)
    }

    fn is_stored_on(&self, node_file: &Path) -> bool {
        fs::read(self.path(node_file)).is_ok_and(|stored| stored == self.content)
    }

    fn wait_replicated_to(&self, node_file: &Path) {
        eventually(DEADLINE, "the node has a replica", || self.is_stored_on(node_file).then_some(()));
    }

    fn wait_deleted(&self, node_file: &Path) {
        eventually(DEADLINE, "the file is deleted", || (!self.path(node_file).exists()).then_some(()));
    }

    fn assert_served(&self, api: &Api) {
        assert!(eventually(DEADLINE, "a download", || api.download(&self.route()).ok()) == self.content);
    }
}

#[test]
fn every_kind_of_backup_restores_attachments() {
    let (mut cluster, offsite) = (start(1), Offsite::new());
    let (api, file) = (cluster.api(1), cluster.node_file(1));
    let in_base = Attachment::new(&api, "anna");
    offsite.save_key(&cluster);
    assert_success(run_subcommand("backup", &file, &["--keep", "2", "--to", path_str(&offsite.path("daily"))]));
    cluster.terminate(1);
    assert_success(run_subcommand("backup", &file, &["--to", path_str(&offsite.path("stopped"))]));
    let backups = [offsite.path("first"), files(&offsite.path("daily")).remove(0), offsite.path("stopped")];
    for (index, from) in backups.iter().enumerate() {
        let rows = from.join("rows").metadata().expect("a backup has rows");
        assert!(rows.len() < in_base.content.len() as u64, "the content is not stored in rows");
        let node = node_file(&offsite.path(&format!("plain-{index}")), 1);
        assert_success(run_subcommand(
            "restore",
            &node,
            &["--from", path_str(from), "--key", path_str(&offsite.path("key"))],
        ));
        assert!(in_base.is_stored_on(&node), "{from:?}");
    }

    cluster.restart_with(1, &offsite.variables());
    wait_archived(&api);
    // This attachment is deleted again within one backup upload interval.
    let short_lived = Attachment::new(&api, "ben");
    let entry = api.list("/v1/nodes").expect("nodes")[0]["applied"].to_string();
    assert_success(cluster.command(&["interaction", "delete", &short_lived.conversation, "--yes"]));
    short_lived.wait_deleted(&file);
    cluster.stop();
    flip_bit(&in_base.path(&file));
    let (code, report, _) =
        binaries::run(binaries::strowgerd().args(["doctor", "--data"]).arg(file.with_file_name("data")));
    assert!(code == 1 && report.contains(&in_base.id), "{report}");
    let incomplete = offsite.path("incomplete");
    assert_failure(
        run_subcommand("backup", &file, &["--to", path_str(&incomplete)]),
        &["SW0112", "1 attachments are not included"],
    );
    let partial = node_file(&offsite.path("partial"), 1);
    let restore = |flags: &[&str]| {
        run_subcommand(
            "restore",
            &partial,
            &[&["--from", path_str(&incomplete), "--key", path_str(&offsite.path("key"))][..], flags].concat(),
        )
    };
    assert_failure(restore(&["--check"]), &["SW0113", &in_base.id]);
    assert_failure(restore(&[]), &["SW0113", "--allow-missing"]);
    assert!(assert_success(restore(&["--allow-missing"])).contains(&in_base.id));
    assert_success(offsite.restore("deleted", &["--until-entry", &entry]));
    let node = offsite.path("deleted/node.toml");
    let restored = Daemon::run(&node, 1);
    in_base.assert_served(&restored.api());
    short_lived.wait_deleted(&node);
    assert_eq!(restored.api().get(&short_lived.route()).expect("a response").status, 404);
    drop(restored);
    let listed = assert_success(offsite.restore(
        "listed",
        &["--check", "--from", path_str(&backups[0]), "--erased", path_str(&offsite.path("archive"))],
    ));
    assert!(listed.contains(&short_lived.conversation), "{listed}");
    assert_success(
        offsite.restore("earlier", &["--until-entry", &entry, "--skip-deletion", &short_lived.conversation]),
    );
    let restored = Daemon::run(&offsite.path("earlier/node.toml"), 1);
    in_base.assert_served(&restored.api());
    short_lived.assert_served(&restored.api());

    let archive = files(&offsite.path("archive")).remove(0);
    files(&archive.join("1/attachments")).iter().for_each(|object| flip_bit(object));
    assert_failure(offsite.restore("check", &["--check"]), &["SW0471", &in_base.id]);
    assert_failure(offsite.restore("refused", &[]), &["SW0471", "--allow-missing"]);
    assert!(assert_success(offsite.restore("accepted", &["--allow-missing"])).contains(&in_base.id));
}

#[test]
#[ignore = "make test-long PART=failover"]
fn attachments_survive_node_failure_and_erasure_reaches_the_failed_node() {
    let mut cluster = start(3);
    let nodes = [1, 2, 3].map(|node| cluster.node_file(node));
    let erased = Attachment::new(&cluster.api(3), "anna");
    cluster.kill(3);
    assert!(erased.is_stored_on(&nodes[0]) || erased.is_stored_on(&nodes[1]));
    (1..=2).for_each(|node| erased.assert_served(&cluster.api(node)));
    let kept = Attachment::new(&cluster.api(1), "ben");
    assert!(kept.is_stored_on(&nodes[0]) && kept.is_stored_on(&nodes[1]));
    assert_success(cluster.command(&["customer", "erase", "--email", "anna@example.org", "--yes"]));
    nodes[..2].iter().for_each(|node| erased.wait_deleted(node));
    assert!(erased.is_stored_on(&nodes[2]));
    cluster.restart(3);
    erased.wait_deleted(&nodes[2]);
    kept.wait_replicated_to(&nodes[2]);

    // A download repairs one replica, and the scrub the other.
    nodes[1..].iter().for_each(|node| flip_bit(&kept.path(node)));
    kept.assert_served(&cluster.api(2));
    assert!(kept.is_stored_on(&nodes[1]));
    kept.wait_replicated_to(&nodes[2]);

    // The stopped node has the only replica.
    cluster.kill(3);
    eventually(DEADLINE, "the node is down", || {
        (cluster.api(1).get("/v1/nodes/3").ok()?.json["state"] == "down").then_some(())
    });
    for node in &nodes[..2] {
        fs::remove_file(kept.path(node)).expect("stored");
    }
    eventually(DEADLINE, "the removal is refused", || {
        let (code, _, error) = cluster.command(&["node", "remove", "3"]);
        assert_ne!(code, 0);
        error.contains("1 missing").then_some(())
    });
    assert_success(cluster.command(&["node", "remove", "3", "--force"]));
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn new_node_fetches_attachments_and_reports_lost_ones() {
    let cluster = start(1);
    let (api, first) = (cluster.api(1), cluster.node_file(1));
    let [kept, lost] = ["anna", "ben"].map(|name| Attachment::new(&api, name));
    fs::remove_file(lost.path(&first)).expect("stored");
    assert_eq!(api.get(&lost.route()).expect("a response").status, 410);
    let export = api.download("/v1/person/data?number=ben@example.org").expect("a ZIP file");
    assert!(String::from_utf8_lossy(&export).contains("a.json.MISSING.txt"));
    let backup = cluster.dir().join("backup");
    assert_failure(
        run_subcommand("backup", &first, &["--to", path_str(&backup)]),
        &["SW0112", "1 attachments are not included"],
    );
    assert!(backup.join("manifest.json").exists());

    let second = node_file(&cluster.dir().join("n2"), 2);
    assert_success(run_subcommand("join", &second, &["--token", &invite(&api).0]));
    let _second = Daemon::run(&second, 2);
    kept.wait_replicated_to(&second);
    let has_alarm = || Some(api.list("/v1/alarms")?.iter().any(|alarm| alarm["code"] == "SW1177"));
    eventually(DEADLINE, "SW1177 is raised", || has_alarm().filter(|is_raised| *is_raised));
    fs::write(lost.path(&first), &lost.content).expect("writable");
    lost.wait_replicated_to(&second);
    eventually(DEADLINE, "SW1177 clears", || has_alarm().filter(|is_raised| !is_raised));

    // The peer cannot create its replica.
    let directory = second.with_file_name("data/attachments");
    fs::remove_dir_all(&directory).and_then(|()| fs::write(&directory, "")).expect("writable");
    let refused = api.post("/v1/attachments?name=b", &json!("content")).expect("a response");
    assert_eq!((refused.status, &refused.json["error"]["code"]), (503, &json!("SW1175")));
    eventually(DEADLINE, "the rejected upload is garbage-collected", || {
        (files(kept.path(&first).parent()?).len() == 2).then_some(())
    });
}
