//! Certificate renewal and CA rotation on three nodes, with calls in progress.

use std::fs;
use std::net::SocketAddr;

use serde_json::Value;
use strowger_tests::binaries;
use strowger_tests::cluster::Cluster;
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

use crate::operations::http_proxy::{apply, enter_namespace, run_ok, shell};

const SECTIONS: &str = r#"
[web]
name = "pbx.example.com"

[[extension]]
range = "3001-3006"
contact = "sip:{id}@127.0.0.60:6060"
"#;

fn cli(cluster: &Cluster, line: &str) -> String {
    run_ok(cluster.client().args(line.split(' ')))
}

/// Runs a script as an operator whose login is saved in the cluster's directory.
fn run(cluster: &Cluster, script: &str) -> (i32, String, String) {
    let dir = cluster.dir();
    binaries::run(shell(&dir, script).env("XDG_CONFIG_HOME", &dir))
}

fn await_success(cluster: &Cluster, script: &str) -> String {
    eventually(DEADLINE, script, || {
        let (code, out, _) = run(cluster, script);
        (code == 0).then_some(out)
    })
}

/// Returns a shell command that prints the serial number of the SIP certificate, if it verifies against `ca_file`.
fn handshake_command(service: SocketAddr, ca_file: &str) -> String {
    format!(
        "timeout 10 openssl s_client -connect {}:5061 -CAfile {ca_file} -verify_return_error </dev/null >served \
         && openssl x509 -in served -noout -serial",
        service.ip()
    )
}

fn assert_trusted_with(cluster: &Cluster, ca_file: &str) {
    for service in cluster.sip() {
        await_success(cluster, &handshake_command(*service, ca_file));
    }
}

fn start_calls(cluster: &Cluster) -> ConcurrentCalls {
    let caller = Phone::new([127, 0, 0, 85].into(), "1001", &cluster.password("1001"), 440);
    let device = Phone::at(([127, 0, 0, 60], 6060).into(), "all", "", 620);
    ConcurrentCalls::establish_across(cluster.sip(), vec![caller], device, 3_001, 6)
}

/// Waits until a phone can register at `node`. It retries, because a digest nonce goes stale when its service address
/// moves.
fn await_registration(cluster: &Cluster, node: u64) {
    let phone = Phone::new([127, 0, 0, 86].into(), "1002", &cluster.password("1002"), 440);
    eventually(DEADLINE, "the node accepts the SIP password", || {
        let service = cluster.sip().iter().copied().find(|service| cluster.holder(*service) == node)?;
        (phone.register(service, 600) == Some(200)).then_some(())
    });
}

fn term(cluster: &Cluster) -> Value {
    cluster.command_list(&["node", "list"])[0]["term"].clone()
}

/// Retires the old CA and waits until each node has replaced the connections that used it. Asserts that this causes no
/// election.
fn retire(cluster: &Cluster) {
    let before = term(cluster);
    cli(cluster, "ca retire");
    for node in 1..=3 {
        await_success(cluster, &format!("grep -q 'by a retired CA' n{node}/log/strowgerd.log"));
        let file = cluster.dir().join(format!("n{node}/data/ca.pem"));
        assert_eq!(fs::read_to_string(file).expect("readable"), cli(cluster, "ca export"));
    }
    assert_eq!(term(cluster), before);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn ca_rotates_with_live_calls_and_a_node_crash() {
    if !enter_namespace() {
        return;
    }
    let mut cluster = Cluster::start("basic.toml");
    let applied = apply(&cluster, SECTIONS);
    assert_eq!(applied.0, 0, "{applied:?}");
    let backup = "strowgerd backup --config n2/node.toml";
    await_success(&cluster, &format!("cp n1/data/ca.pem old.pem && {backup} --to old --key-to old.key"));
    await_success(&cluster, "strowger login https://127.0.0.2:443 --ca-file old.pem <admin.token");
    let calls = start_calls(&cluster);

    let with_old_ca = handshake_command(cluster.service(0), "old.pem");
    let serial = await_success(&cluster, &with_old_ca);
    assert_eq!(cli(&cluster, "certificate renew").matches("renewed").count(), 3);
    assert_ne!(await_success(&cluster, &with_old_ca), serial);

    await_success(&cluster, "strowger ca rotate --days 100 && strowger ca export >both.pem");
    cluster.kill(3);
    eventually(DEADLINE, "the refusal names the node", || {
        let (code, _, error) = cluster.command(&["ca", "activate"]);
        assert_ne!(code, 0);
        error.contains("waiting for node_3").then_some(())
    });
    cluster.restart(3);
    await_success(&cluster, "strowger ca activate");
    assert_trusted_with(&cluster, "both.pem");
    assert_ne!(run(&cluster, &with_old_ca).0, 0);
    await_success(&cluster, "strowger ca rollback");
    assert_trusted_with(&cluster, "old.pem");
    await_success(&cluster, "strowger ca activate");
    retire(&cluster);
    assert_trusted_with(&cluster, "n1/data/ca.pem");
    println!("audio gaps in ms: {:.0?}", calls.gaps());
    calls.hang_up_all();

    await_success(&cluster, "strowger doctor | grep 'cluster CA.*warning'");
    let audit = cli(&cluster, "audit");
    for action in ["certificate renew", "ca rotate", "ca activate", "ca rollback", "ca retire"] {
        assert!(audit.contains(action), "{audit}");
    }
    // SIP passwords and backups still decrypt with the same key after a restart.
    cluster.kill(2);
    cluster.restart(2);
    await_registration(&cluster, 2);
    await_success(&cluster, &format!("{backup} --to new --key-to new.key && cmp old.key new.key"));
}
