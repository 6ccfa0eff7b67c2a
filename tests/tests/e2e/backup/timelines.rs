//! Chains of restores: what is never undone, ids that never repeat, and encrypted snapshots.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::run_subcommand;
use strowger_tests::poll::{DEADLINE, eventually};

use super::continuous::{Offsite, assert_contains_all, assert_failure, assert_success, files, wait_archived};
use super::snapshot::{path_str, phone};
use crate::conversation::connector_api::{MESSAGES, SECRET, start_bridge};

#[track_caller]
fn post(api: &Api, path: &str, body: &Value) -> Value {
    let response = api.post(path, body).expect("a response");
    assert!(response.status < 300, "{path}: {}", response.text);
    response.json
}

fn cli(api: &Api, data: &Path, arguments: &[&str]) -> String {
    let mut command = binaries::strowger();
    command.env("STROWGER_API", api.base()).env("STROWGER_TOKEN_FILE", data.join("admin.token"));
    let (code, out, err) = binaries::run(command.args(arguments));
    assert_eq!(code, 0, "{arguments:?}: {out}{err}");
    out
}

fn column(api: &Api, path: &str, field: &str) -> BTreeSet<String> {
    let rows = api.list(path).unwrap_or_else(|| panic!("{path}"));
    rows.iter().filter_map(|row| Some(row[field].as_str()?.to_owned())).collect()
}

#[test]
fn chain_of_restores_undoes_no_erasure_or_revocation_and_repeats_no_id() {
    let offsite = Offsite::new();
    let environment =
        |_: &Path| offsite.variables().iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    let mut cluster = Cluster::sized_with_env(1, "basic.toml", environment);
    let (api, data, replies) = (cluster.api(1), cluster.dir().join("n1/data"), start_bridge(&cluster));
    for n in 1..=3 {
        cli(&api, &data, &["customer", "add", &format!("C{n}"), "name=Confidential"]);
        cli(&api, &data, &["user", "add", &format!("u{n}"), "--role", "admin"]);
    }
    let token = cli(&api, &data, &["token", "add", "--role", "admin", "--name", "robot"]);
    let attachments = json!([{"name": "a.txt", "media_type": "text/plain", "data": "Q29uZmlkZW50aWFs"}]);
    let question =
        post(&api.with_token(SECRET), MESSAGES, &json!({"id": "1", "from": "anna", "attachments": attachments}));
    let thread = format!("/v1/interactions/{}/messages", question["interaction"].as_str().expect("an id"));
    offsite.save_key(&cluster);
    for file in files(&offsite.path("first")).iter().filter(|file| file.is_file()) {
        assert!(!String::from_utf8_lossy(&std::fs::read(file).expect("readable")).contains("Confidential"), "{file:?}");
    }
    assert_contains_all(&assert_success(run_subcommand("preflight", &cluster.node_file(1), &[])), &["passed"]);
    let moment = wait_archived(&api);

    // Each timeline replies once and opens a case.
    let mut cases = BTreeSet::new();
    let mut work = |api: &Api, text: &str| {
        post(api, &thread, &json!({"text": text}));
        assert!(cases.insert(post(api, "/v1/cases", &json!({"kind": "complaint", "subject": text}))["id"].to_string()));
        eventually(DEADLINE, "the bridge accepts the reply as new", || {
            let replies = replies.lock().expect("no panic");
            (replies.values().filter(|text| text.starts_with("timeline")).count() == cases.len()).then_some(())
        });
    };
    work(&api, "timeline a");
    cli(&api, &data, &["customer", "erase", "C1", "--yes"]);
    cli(&api, &data, &["user", "remove", "u1"]);
    cli(&api, &data, &["token", "revoke", "robot"]);
    cli(&api, &data, &["blocklist", "add", "+4930555001"]);
    let (leaked, reset) = (cluster.password("1003"), post(&api, "/v1/extensions/1003/reset-password", &json!({})));
    wait_archived(&api);
    cluster.stop();

    let output = assert_success(offsite.restore("b", &["--until", &moment]));
    assert_contains_all(&output, &["removal of user u1", "revocation of token", "+4930555001", "extension 1003"]);
    let (node, data) = (offsite.start("b"), offsite.path("b/data"));
    cli(&node.api(), &data, &["restore", "resume", "all"]);
    work(&node.api(), "timeline b");
    cli(&node.api(), &data, &["customer", "erase", "C2", "--yes"]);
    cli(&node.api(), &data, &["user", "disable", "u2"]);
    cli(&node.api(), &data, &["dnc", "add", "+4930555002"]);
    let (second, key) = (offsite.path("elsewhere/second"), offsite.path("key-b"));
    assert_success(run_subcommand(
        "backup",
        &offsite.path("b/node.toml"),
        &["--to", path_str(&second), "--key-to", path_str(&key)],
    ));
    wait_archived(&node.api());
    drop(node);

    assert_failure(offsite.restore("c", &["--until", &moment]), &["SW0474", "its key was not given"]);
    let first = offsite.path("first");
    for evidence in [
        &["--key", path_str(&key)][..],
        &["--erased", path_str(&data)],
        &["--key", path_str(&key), "--erased", path_str(&second)],
    ] {
        let output = assert_success(offsite.restore("c", &[&["--from", path_str(&first)], evidence].concat()));
        assert_contains_all(
            &output,
            &["2 later erasures and 1 later do-not-call entries, 1 blocklist entries and 4 revocations"],
        );
        std::fs::remove_dir_all(offsite.path("c")).expect("removed");
    }
    // The data directory that was moved aside needs no flag.
    std::fs::rename(&data, offsite.path("b/data.old")).expect("renamed");
    assert_success(offsite.restore("b", &["--until", &moment]));
    let node = offsite.start("b");
    let api = node.api();
    let status = |id| api.get(&format!("/v1/customers/{id}")).expect("a response").status;
    eventually(DEADLINE, "both erasures hold", || {
        let statuses = ["C2", "C1", "C3"].map(status);
        assert!(!statuses[..2].contains(&200), "an erased customer is served");
        (statuses == [404, 404, 200]).then_some(())
    });
    cli(&api, &data, &["restore", "resume", "all"]);
    work(&api, "timeline c");
    let users = api.list("/v1/users").expect("users");
    assert_eq!(
        Vec::from_iter(users.iter().map(|user| json!([user["name"], user["disabled"]]))),
        [json!(["u2", true]), json!(["u3", false])]
    );
    assert_eq!(api.with_token(token.trim()).get("/v1/customers/C3").expect("a response").status, 401);
    assert_eq!(column(&api, "/v1/optouts", "number"), ["+4930555002".to_owned()].into());
    assert_eq!(column(&api, "/v1/blocklist", "caller"), ["+4930555001".to_owned()].into());
    let register = |password: &str| phone(87, "1003", password).register(cluster.service(0), 60);
    eventually(DEADLINE, "the new password works", || {
        (register(reset["password"].as_str()?) == Some(200)).then_some(())
    });
    assert_ne!(register(&leaked), Some(200));
}
