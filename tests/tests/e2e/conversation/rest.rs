//! A conversation over REST: roles, the long poll, attachments, a node failure, export, and erasure after a restore.

use std::fs;

use serde_json::{Value, json};
use strowger_tests::api::Api;
use strowger_tests::cluster::Cluster;
use strowger_tests::daemon::{Daemon, node_file, run_subcommand};
use strowger_tests::poll::{DEADLINE, eventually};

const SECRET: &str = "0123456789abcdef0123";
const ANNA: &str = "anna@example.org";
/// No bridge listens, so replies stay in the outbox.
const SITE: &str = r#"
[[connector]]
name = "im"
queue = "main"
url = "http://127.0.0.1:4790/"
inside = true
secret_file = "im.secret"
"#;

/// Posts a request, retrying on connection and server errors so that it succeeds across a failover.
fn post(api: &Api, path: &str, body: &Value) -> Value {
    let response = eventually(DEADLINE, path, || api.post(path, body).ok().filter(|response| response.status < 500));
    assert_eq!(response.status, 200, "{path}: {}", response.text);
    response.json
}

fn get(api: &Api, path: &str) -> Value {
    eventually(DEADLINE, path, || api.get(path).ok().filter(|response| response.status == 200)).json
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

fn cli(cluster: &Cluster, line: &str) -> String {
    let (code, out, err) = cluster.command(&line.split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{line}: {err}");
    out.trim().to_owned()
}

/// Posts an inbound message through the connector API, and returns the id of its conversation.
fn receive(api: &Api, from: &str) -> String {
    let body = json!({"id": "1", "from": from, "name": "安娜", "text": "我的订单呢?"});
    text(&post(&api.with_token(SECRET), "/connectors/im/messages", &body)["interaction"]).to_owned()
}

#[test]
fn conversation_survives_failover_and_stays_erased_after_restore() {
    let mut cluster = Cluster::start_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        fs::write(&file, fs::read_to_string(&file).expect("readable") + SITE).expect("writable");
        fs::write(dir.join("im.secret"), SECRET).expect("writable");
    });
    let [a1, a2, reader] = ["agent --agent a1", "agent --agent a2", "reader --name bi"]
        .map(|role| cli(&cluster, &format!("token create --role {role}")));
    let id = receive(&cluster.api(3), ANNA);
    let path = |rest: &str| format!("/v1/interactions/{id}{rest}");
    get(&cluster.api(1), &path(""));
    assert!(cli(&cluster, &format!("why {id}")).contains("no agent is on duty"));

    let agent = cluster.api(3).with_token(&a1);
    let poll = format!("/v1/agents/a1/inbox?after={}", text(&get(&agent, "/v1/agents/a1/inbox")["version"]));
    let inbox = std::thread::scope(|threads| {
        let waiting = threads.spawn(|| get(&agent, &poll));
        cli(&cluster, "agent sign-in a1");
        waiting.join().expect("a response")
    });
    assert_eq!(inbox["interactions"][0]["state"], "offered");
    post(&agent, &path("/commands"), &json!({"type": "accept"}));
    for (token, status) in [(&a2, 200), (&reader, 403)] {
        assert_eq!(agent.with_token(token).get(&path("/messages")).expect("a response").status, status);
    }
    assert_eq!(get(&agent.with_token(&reader), &path(""))["name"], "****");
    let content = json!("0123456".repeat(50_000));
    assert_eq!(agent.post(&path("/messages"), &json!({"text": content})).expect("a response").status, 413);
    let file = post(&agent, &path("/attachments?name=../label.txt"), &content);
    let reply = json!({"id": "r1", "text": "已发货", "attachments": [file["id"]]});
    assert_eq!(post(&agent, &path("/messages"), &reply)["seq"], 2);

    cluster.kill(3);
    let agent = cluster.api(1).with_token(&a1);
    assert_eq!(post(&agent, &path("/messages"), &reply)["seq"], 2);
    let stored = agent.download(&path(&format!("/attachments/{}", text(&file["id"])))).expect("stored");
    assert!(stored == content.to_string().into_bytes());
    assert_eq!(post(&agent, &path("/commands"), &json!({"type": "close"}))["close_reason"], "resolved");
    let export = cluster.api(1).download(&format!("/v1/person/data?number={ANNA}")).expect("a ZIP file");
    assert!(String::from_utf8_lossy(&export).contains(&format!("attachments/{}-.._label.txt", text(&file["id"]))));
    erase_and_restore(cluster);
}

fn erase_and_restore(mut cluster: Cluster) {
    let other = receive(&cluster.api(1), "ben@example.org");
    let assert_only_other_remains = |api: &Api| {
        eventually(DEADLINE, "Anna is erased", || api.list("/v1/interactions?state=all").filter(|all| all.len() == 1));
        assert_eq!(get(api, &format!("/v1/interactions/{other}/messages"))[0]["text"], "我的订单呢?");
    };
    let dir = tempfile::tempdir().expect("a temporary directory");
    let root = dir.path().display().to_string();
    let (old, key) = (format!("{root}/old"), format!("{root}/key"));
    let run = |name: &str, file: &std::path::Path, arguments: &[&str]| {
        let (code, _, err) = run_subcommand(name, file, arguments);
        assert_eq!(code, 0, "{err}");
    };
    run("backup", &cluster.node_file(1), &["--to", &old, "--key-to", &key]);
    cli(&cluster, &format!("customer erase --email {ANNA} --yes"));
    assert_only_other_remains(&cluster.api(1));
    run("backup", &cluster.node_file(1), &["--keep", "3", "--to", &root]);
    cluster.stop();
    let file = node_file(&dir.path().join("n1"), 1);
    run("restore", &file, &["--from", &old, "--key", &key]);
    let restored = Daemon::run(&file, 1);
    assert_only_other_remains(&restored.api());
}
