//! Access tokens are cluster-wide: created on one node, valid on all, revoked on all.

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

/// The HTTP status that a token gets at a node.
fn status(cluster: &Cluster, node: u64, token: &str) -> u16 {
    let api = cluster.api(node).with_token(token);
    api.get("/v1/agents").map_or(0, |response| response.status)
}

fn wait_for_status(cluster: &Cluster, token: &str, expected: u16) {
    for node in 1..=3 {
        eventually(DEADLINE, &format!("node {node} returns {expected}"), || {
            (status(cluster, node, token) == expected).then_some(())
        });
    }
}

#[test]
fn supervisor_token_is_valid_on_all_nodes_until_revoked() {
    let mut cluster = Cluster::start("basic.toml");
    let args = ["token", "create", "--role", "supervisor", "--name", "sue"];
    let (code, token, err) = cluster.command(&args);
    assert_eq!(code, 0, "{err}");
    let token = token.trim();
    wait_for_status(&cluster, token, 200);
    let sue = |node: u64| cluster.api(node).with_token(token);
    let sign_in = json!({"id": "x", "type": "agent_sign_in", "agent": "a1"});
    let signed_in = sue(2).post("/v1/commands", &sign_in).expect("a response");
    assert_eq!(signed_in.status, 200, "{signed_in:?}");
    let drain = json!({"id": "x", "type": "node_drain", "node": "node_1"});
    let refused = sue(3).post("/v1/commands", &drain).expect("a response");
    assert_eq!(refused.status, 403, "{refused:?}");
    assert_eq!(refused.json["error"]["code"], "SW0650");
    println!("the token is valid on every node: it can sign an agent in, but not drain a node");

    let mut events = sue(3).events("").expect("the stream opens");
    assert_eq!(cluster.command(&["token", "revoke", "sue"]).0, 0);
    wait_for_status(&cluster, token, 401);
    eventually(DEADLINE, "the event stream is closed", || events.poll().is_err().then_some(()));
    println!("revoked: every node rejects the token, and the open event stream is closed");

    let leader = cluster.leader();
    cluster.kill(leader);
    let trail = eventually(DEADLINE, "the audit trail survives the leader", || {
        let trail = cluster.command_list(&["audit", "--by", "sue"]);
        (!trail.is_empty()).then_some(trail)
    });
    assert_eq!((trail.len(), &trail[0]["what"]), (1, &json!("agent sign-in")));
    cluster.restart(leader);

    let old = cluster.token().to_owned();
    let (code, _, err) = cluster.command(&["token", "renew-admin"]);
    assert_eq!(code, 0, "{err}");
    wait_for_status(&cluster, &old, 401);
    let read = |name: &str| {
        let text = std::fs::read_to_string(cluster.dir().join(name)).expect("readable token file");
        text.trim().to_owned()
    };
    let new = read("admin.token");
    wait_for_status(&cluster, &new, 200);
    for node in 1..=3 {
        eventually(DEADLINE, &format!("node {node} has the new token"), || {
            (read(&format!("n{node}/data/admin.token")) == new).then_some(())
        });
    }
    let tokens: Vec<Value> = cluster.command_list(&["token", "list"]);
    assert!(tokens.is_empty(), "{tokens:?}");
    println!("the admin token is rotated on every node and in every file");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
