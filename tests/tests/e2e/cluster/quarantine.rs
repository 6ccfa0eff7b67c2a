//! A command that panics on all nodes is quarantined; a node that is the only one to panic is fenced.

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

/// The environment variable that injects a panic. Only a debug build of the daemon reads it.
const PANIC_POINT: &str = "STROWGER_PANIC_POINT";
const SIGN_IN: &str = "command Act.SignIn";

/// Waits until a node shows this many alarms with a code.
fn wait_for_alarms(cluster: &Cluster, node: u64, code: &str, count: usize) -> Vec<Value> {
    eventually(DEADLINE, code, || {
        let mut alarms = cluster.api(node).list("/v1/alarms")?;
        alarms.retain(|alarm| alarm["code"] == code);
        (alarms.len() == count).then_some(alarms)
    })
}

#[test]
fn panicking_command_is_quarantined_and_single_node_panic_fences_it() {
    let mut cluster = Cluster::start_with_env("basic.toml", |_| vec![(PANIC_POINT.into(), SIGN_IN.into())]);
    let caller = Phone::new([127, 0, 0, 76].into(), "5550001", "", 440);
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());

    let (code, _, error) = cluster.command(&["agent", "sign-in", "a1"]);
    assert!(code != 0 && error.contains("SW0455"), "{code}: {error}");
    let victim = cluster.leader() % 3 + 1;
    let healthy = victim % 3 + 1;
    cluster.kill(victim);
    cluster.restart_with(victim, &[(PANIC_POINT, &format!("{SIGN_IN},command Act.SignOut"))]);
    for node in 1..=3 {
        let alarm = wait_for_alarms(&cluster, node, "SW0455", 1).remove(0);
        assert!(alarm.to_string().contains(SIGN_IN), "{alarm}");
        let agents = cluster.api(node).list("/v1/agents").expect("agents");
        assert_eq!(agents[0]["state"], agents[1]["state"], "no agent signed in");
    }
    let (code, _, error) = cluster.command(&["alarm", "acknowledge", "SW0455"]);
    assert_eq!(code, 0, "{error}");
    wait_for_alarms(&cluster, healthy, "SW0455", 0);
    wait_for_alarms(&cluster, healthy, "SW0403", 0);

    let sign_out = json!({"id": "x", "type": "agent_sign_out", "agent": "a1"});
    cluster.api(healthy).post("/v1/commands", &sign_out).expect("a response");
    // A divergence alarm for this node also shows that the other two nodes' hashes agree.
    let alarm = wait_for_alarms(&cluster, healthy, "SW0403", 1).remove(0);
    assert!(alarm.to_string().contains(&format!("node_{victim}")), "{alarm}");
    eventually(DEADLINE, "the fenced node exits", || cluster.api(victim).get("/health/live").err());
    wait_for_alarms(&cluster, healthy, "SW0455", 0);

    assert!(call.view().ended.is_none(), "{:?}", call.view());
    call.hang_up();
    eventually(DEADLINE, "the call's CDR", || cluster.api(healthy).cdrs()?.pop());
}
