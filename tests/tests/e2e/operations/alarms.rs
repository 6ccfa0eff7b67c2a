//! A dead carrier, a full trunk, an unstaffed queue and a drained or dead node raise alarms on every node. Each alarm
//! clears with its cause.

use std::time::Duration;

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

/// The alarms with this code, as reported by `node`.
fn alarms(cluster: &Cluster, node: u64, code: &str) -> Option<Vec<Value>> {
    let mut alarms = cluster.api(node).list("/v1/alarms")?;
    alarms.retain(|alarm| alarm["code"] == code);
    Some(alarms)
}

pub(crate) fn wait_for_alarm(cluster: &Cluster, node: u64, code: &str) -> Value {
    let alarm = eventually(DEADLINE, &format!("{code} is raised on node {node}"), || {
        let mut alarms = alarms(cluster, node, code)?;
        assert!(alarms.len() < 2, "duplicate alarms: {alarms:?}");
        alarms.pop()
    });
    println!("{alarm}");
    assert!(alarm["since_at"].as_str().is_some_and(|at| at.ends_with('Z')));
    assert!(alarm["next"].as_str().is_some_and(|next| !next.is_empty()));
    alarm
}

pub(crate) fn wait_for_alarm_cleared(cluster: &Cluster, node: u64, code: &str) {
    eventually(DEADLINE, &format!("{code} clears on node {node}"), || {
        alarms(cluster, node, code)?.is_empty().then_some(())
    });
}

fn wait_for_trunk_state(cluster: &Cluster, state: &str) {
    eventually(DEADLINE, &format!("the trunk is {state}"), || {
        let trunks = cluster.command_list(&["trunk", "list"]);
        (trunks.first()?["state"] == state).then_some(())
    });
}

fn doctor_passes(cluster: &Cluster) -> bool {
    cluster.command(&["doctor"]).0 == 0
}

#[test]
fn dead_carrier_and_full_trunk_raise_alarms() {
    let cluster = Cluster::start_with("trunk.toml", |dir| {
        let path = dir.join("trunk.toml");
        let site = std::fs::read_to_string(&path).expect("readable site file");
        let site = site.replace("qualify_s = 0", "qualify_s = 1");
        let site = site.replace("channels = 60", "channels = 1");
        std::fs::write(path, site).expect("writable site file");
    });
    wait_for_trunk_state(&cluster, "down");
    let carrier = "127.0.0.50:5070".parse().expect("an address");
    let carrier = Phone::at(carrier, "carrier", "", 440);
    wait_for_trunk_state(&cluster, "up");
    wait_for_alarm_cleared(&cluster, 1, "SW0617");
    eventually(DEADLINE, "doctor passes", || doctor_passes(&cluster).then_some(()));

    carrier.set_policy(Policy::Silent);
    wait_for_trunk_state(&cluster, "down");
    for node in 1..=3 {
        assert_eq!(wait_for_alarm(&cluster, node, "SW0617")["severity"], "critical");
    }
    assert!(!doctor_passes(&cluster));
    carrier.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    wait_for_trunk_state(&cluster, "up");
    wait_for_alarm_cleared(&cluster, 2, "SW0617");
    let is_logged = |text: &str| {
        let log = cluster.log(1);
        let mut lines = log.iter().map(Value::to_string);
        lines.any(|line| line.contains("SW0617") && line.contains(text))
    };
    assert!(is_logged("alarm"), "the alarm is logged");
    eventually(DEADLINE, "the cleared alarm is logged", || is_logged("alarm cleared").then_some(()));

    let address = "127.0.0.65".parse().expect("an address");
    let caller = Phone::new(address, "1001", &cluster.password("1001"), 620);
    assert_eq!(caller.register(cluster.service(0), 60), Some(200));
    let call = caller.call(cluster.service(0), "95550001");
    assert!(call.answered(DEADLINE));
    assert_eq!(wait_for_alarm(&cluster, 3, "SW0616")["severity"], "critical");
    call.hang_up();
    wait_for_alarm_cleared(&cluster, 3, "SW0616");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn unstaffed_queue_and_lost_nodes_raise_alarms() {
    let mut cluster = Cluster::start("basic.toml");
    let address = "127.0.0.65".parse().expect("an address");
    let caller = Phone::new(address, "1001", &cluster.password("1001"), 620);
    assert_eq!(caller.register(cluster.service(0), 60), Some(200));
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "the queue answers with music");
    let alarm = wait_for_alarm(&cluster, 2, "SW0619");
    assert_eq!(alarm["severity"], "critical", "no agent is signed in");
    assert!(!doctor_passes(&cluster));
    assert_eq!(cluster.command(&["queue", "set", "main", "alarm_waiting=1"]).0, 0);
    assert_eq!(wait_for_alarm(&cluster, 2, "SW1223")["what"], "queue main: 1 waiting (threshold 1)");
    eventually(DEADLINE, "load and RTT are measured", || {
        let nodes = cluster.api(2).list("/v1/nodes")?;
        let is_measured = |gauge: &str| nodes.iter().any(|node| node["usage"][gauge].is_u64());
        ["load_milli", "peer_rtt_us"].into_iter().all(is_measured).then_some(())
    });
    let dial = json!({"id": "1", "type": "call_dial", "extension": "1001", "to": "77777"});
    let refusal = cluster.api(2).post("/v1/commands", &dial).expect("a response").text;
    assert!(refusal.contains("no extension or route matches"), "{refusal}");
    call.hang_up();
    wait_for_alarm_cleared(&cluster, 2, "SW0619");
    wait_for_alarm_cleared(&cluster, 2, "SW1223");

    let node = (1..=3).find(|node| *node != cluster.leader());
    let node = node.expect("a follower");
    let name = format!("node_{node}");
    let other = node % 3 + 1;
    assert_eq!(cluster.command(&["node", "drain", &name]).0, 0);
    assert_eq!(wait_for_alarm(&cluster, other, "SW0615")["severity"], "warning");
    assert_eq!(cluster.command(&["node", "undrain", &name]).0, 0);
    wait_for_alarm_cleared(&cluster, other, "SW0615");
    cluster.kill(node);
    let alarm = wait_for_alarm(&cluster, other, "SW0614");
    assert_eq!(alarm["severity"], "critical", "another failure would lose quorum");
    let api = cluster.api(other);
    let down = || api.metric("strowger_nodes", &[("state", "down")]);
    assert_eq!(down(), Some(1.0));
    assert_eq!(api.metric("strowger_alarms", &[("severity", "critical")]), Some(1.0));
    cluster.restart(node);
    wait_for_alarm_cleared(&cluster, other, "SW0614");
    eventually(DEADLINE, "doctor passes", || doctor_passes(&cluster).then_some(()));
}

/// Edits and applies `basic.toml`. Returns the command's stdout.
fn edit_and_apply(cluster: &Cluster, change: impl FnOnce(String) -> String) -> String {
    let path = cluster.site_dir().join("basic.toml");
    let site = std::fs::read_to_string(&path).expect("readable site file");
    std::fs::write(&path, change(site)).expect("writable site file");
    let (code, out, err) = cluster.command(&["site", "apply", &path.to_string_lossy()]);
    assert_eq!(code, 0, "{err}");
    out
}

#[test]
fn removing_a_service_address_in_use_raises_an_alarm() {
    let cluster = Cluster::start("basic.toml");
    let address = "127.0.0.65".parse().expect("an address");
    let phone = Phone::new(address, "1001", &cluster.password("1001"), 620);
    assert_eq!(phone.register(cluster.service(5), 600), Some(200));
    let removed = cluster.service(5).ip();
    let out = edit_and_apply(&cluster, |site| site.replace(&format!(", \"{removed}\""), ""));
    let warning = format!("warning: extensions 1001 are registered at {removed}");
    assert!(out.contains(&warning), "{out}");
    assert_eq!(wait_for_alarm(&cluster, 1, "SW0647")["severity"], "critical");
    assert!(!doctor_passes(&cluster));
    assert_eq!(phone.register(cluster.service(0), 600), Some(200));
    wait_for_alarm_cleared(&cluster, 1, "SW0647");
}

#[test]
fn missing_tts_engine_raises_an_alarm_before_any_call() {
    let mut cluster = Cluster::start("basic.toml");
    let flow = r#"[[flow]]
name = "order"
steps = [
  {ask = "Your order?", digits = "4", into = "order", otherwise = "back"},
  {say = "It is {order}."},
  {go = "back"},
]"#;
    edit_and_apply(&cluster, |site| format!("{site}\n{flow}"));
    cluster.terminate(3);
    cluster.restart_with(3, &[("STROWGER__NODE__VOICE", "no-such-program")]);
    let alarm = wait_for_alarm(&cluster, 1, "SW0230").to_string();
    let names_cause = alarm.contains("node_3") && alarm.contains("no-such-program is not installed");
    assert!(names_cause, "{alarm}");
    let (_, out, _) = cluster.command(&["doctor"]);
    assert!(out.contains("SW0230"), "{out}");
    cluster.terminate(3);
    cluster.restart(3);
    wait_for_alarm_cleared(&cluster, 1, "SW0230");
}

/// Asserts that alarms, metrics, the API and `doctor` all report that `node` has no quorum.
fn assert_no_quorum(cluster: &Cluster, node: u64) {
    let alarm = wait_for_alarm(cluster, node, "SW0605");
    assert_eq!(alarm["severity"], "critical");
    let api = cluster.api(node);
    assert_eq!(api.metric("strowger_leader", &[]), Some(0.0));
    assert_eq!(api.metric("strowger_nodes", &[("state", "down")]), Some(2.0));
    let critical = api.metric("strowger_alarms", &[("severity", "critical")]);
    assert!(critical.is_some_and(|critical| critical >= 1.0));
    let status = api.get("/v1/cluster").expect("a response").json;
    assert_eq!((&status["leader"], &status["nodes_up"]), (&Value::Null, &Value::from(1)), "{status}");
    let nodes = api.list("/v1/nodes").expect("a response");
    let down = nodes.iter().filter(|node| node["state"] == "down");
    assert_eq!(down.count(), 2, "{nodes:?}");
    let (code, out, err) = cluster.command(&["doctor"]);
    assert_eq!(code, 1, "{out}{err}");
    for problem in ["quorum", "is down", "is unassigned"] {
        assert!(out.contains(problem), "{problem} in {out}");
    }
}

#[test]
fn quorum_loss_shows_in_alarms_metrics_and_doctor() {
    let mut cluster = Cluster::start("basic.toml");
    let leader = cluster.leader();
    let others: Vec<u64> = (1..=3).filter(|node| *node != leader).collect();
    for node in &others {
        cluster.kill(*node);
    }
    assert_no_quorum(&cluster, leader);
    cluster.kill(leader);
    cluster.restart_without_waiting(others[0]);
    eventually(DEADLINE, "the API is up", || cluster.api(others[0]).list("/v1/nodes"));
    assert_no_quorum(&cluster, others[0]);
}
