//! Ring-no-answer: an agent who misses offers is auto-paused with the miss count as the reason, and supervisors see an
//! alarm in every interface. One feature code makes the agent ready again. Callers keep their positions.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::terminal::Terminal;

const ALARM_CODE: &str = "SW0612";
/// Long enough for the cool-down before a missed caller is re-offered to the same agent, plus one offer. If the phone
/// does not ring within this time, the paused agent is not getting offers.
const QUIET_PERIOD: Duration = Duration::from_secs(8);

/// Offers ring for two seconds, and an agent is paused after two consecutive misses.
fn start() -> Cluster {
    Cluster::start_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let text = text
            .replacen("ring_s = 3", "ring_s = 2", 1)
            .replacen("missed_max = 3", "missed_max = 2", 1)
            .replacen("wrap_s = 2", "wrap_s = 0", 1);
        std::fs::write(&file, text).expect("writable directory");
    })
}

fn phone(cluster: &Cluster, last_octet: u8, user: &str, hz: u32) -> Phone {
    let address = IpAddr::from([127, 0, 0, last_octet]);
    let phone = Phone::new(address, user, &cluster.password(user), hz);
    assert_eq!(phone.register(cluster.service(last_octet.into()), 600), Some(200));
    phone
}

fn agent(cluster: &Cluster, id: &str) -> Option<Value> {
    let agents = cluster.any_api().list("/v1/agents")?;
    let agent_id = |agent: &&Value| agent["id"].as_str().is_some_and(|text| text.ends_with(id));
    agents.iter().find(agent_id).cloned()
}

fn wait_state(cluster: &Cluster, id: &str, state: &str) -> Value {
    eventually(DEADLINE, &format!("{id} is {state}"), || agent(cluster, id).filter(|agent| agent["state"] == state))
}

fn command(cluster: &Cluster, arguments: &[&str]) {
    let (code, _, err) = cluster.command(arguments);
    assert_eq!(code, 0, "{arguments:?}: {err}");
}

/// Dials a feature code and waits for the confirmation and the PBX's BYE.
fn dial_feature_code(phone: &Phone, server: SocketAddr, code: &str) {
    let call = phone.call(server, code);
    assert!(call.answered(DEADLINE), "{code}: {:?}", call.view());
    call.ended(DEADLINE).expect("the PBX hangs up");
}

/// Calls the queue and waits for music on hold.
fn wait_in_queue(cluster: &Cluster, phone: &Phone, service: usize) -> Call {
    let call = phone.call(cluster.service(service), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the caller hears music");
    call
}

fn positions(cluster: &Cluster) -> Vec<(String, u64)> {
    let calls = cluster.any_api().list("/v1/calls").unwrap_or_default();
    let mut positions: Vec<(String, u64)> =
        calls.iter().filter_map(|call| Some((call["from"].as_str()?.to_owned(), call["position"].as_u64()?))).collect();
    positions.sort_by_key(|(_, position)| *position);
    positions
}

/// The missed-offer alarms reported by the API.
fn alarms(cluster: &Cluster) -> Option<Vec<Value>> {
    let overview = cluster.any_api().get("/v1/overview").ok()?.json;
    let alarms = overview["alarms"].as_array()?;
    Some(alarms.iter().filter(|alarm| alarm["code"] == ALARM_CODE).cloned().collect())
}

/// Asserts that the alarm has cleared everywhere. Others may remain, since callers are waiting and no agent is free.
fn assert_alarm_cleared(cluster: &Cluster) {
    eventually(DEADLINE, "the alarm clears", || alarms(cluster)?.is_empty().then_some(()));
    eventually(DEADLINE, "doctor no longer reports the alarm", || {
        let (_, out, _) = cluster.command(&["doctor"]);
        (!out.contains(ALARM_CODE)).then_some(())
    });
}

/// Checks that the alarm names the agent, over HTTP and on the command line.
fn assert_alarm_raised(cluster: &Cluster) {
    let raised = eventually(DEADLINE, "the alarm is raised", || alarms(cluster).filter(|raised| !raised.is_empty()));
    assert_eq!(raised.len(), 1, "{raised:#?}");
    let what = raised[0]["what"].as_str().unwrap_or_default();
    assert!(what.contains("a1") && what.contains("missed 2"), "{what}");
    let (_, out, _) = cluster.command(&["doctor"]);
    assert!(out.contains(ALARM_CODE) && out.contains("missed 2"), "{out}");
}

/// Lets two consecutive offers ring out, and returns the callers' numbers.
fn miss_two(agent_phone: &Phone, from: usize) -> Vec<String> {
    (from..from + 2)
        .map(|n| {
            let offer = agent_phone.incoming(n, DEADLINE).expect("a call is offered");
            let view = offer.ended(DEADLINE).expect("it rings out");
            assert!(view.ended_by_peer, "{view:?}");
            view.peer
        })
        .collect()
}

#[test]
fn missed_offers_pause_the_agent_until_feature_code() {
    let mut cluster = start();
    let first = phone(&cluster, 2, "1001", 620);
    let second = phone(&cluster, 3, "1002", 700);
    let x = Phone::new(IpAddr::from([127, 0, 0, 84]), "5550010", "", 440);
    let y = Phone::new(IpAddr::from([127, 0, 0, 85]), "5550020", "", 520);
    let mut events = cluster.any_api().events("").expect("the stream opens");
    let console = {
        let mut command = cluster.client();
        command.args(["console", "--language", "en"]);
        Terminal::start(&command, 24, 80)
    };

    println!("both callers ring out at the only agent, who is then paused");
    let x_call = wait_in_queue(&cluster, &x, 1);
    let y_call = wait_in_queue(&cluster, &y, 4);
    let expected_positions = [("5550010".to_owned(), 1), ("5550020".to_owned(), 2)];
    command(&cluster, &["agent", "sign-in", "a1"]);
    let missed = miss_two(&first, 0);
    assert_eq!(missed, ["5550010", "5550020"], "a missed caller is skipped in favour of the other");
    let paused = wait_state(&cluster, "a1", "paused");
    assert_eq!(paused["reason"], "missed 2", "{paused:#}");
    assert_eq!(positions(&cluster), expected_positions, "the callers keep their positions");
    for call in [&x_call, &y_call] {
        call.audio().clear_samples();
        call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the caller still hears music");
    }

    println!("supervisors are notified via the API, console, CLI and event stream");
    assert_alarm_raised(&cluster);
    let text = console.wait(DEADLINE, |text| text.contains("a1 was set to Not ready: missed 2"));
    println!("{}", text.unwrap_or_else(|| panic!("the console:\n{}", console.text())));
    let event = eventually(DEADLINE, "agent.missed is emitted", || {
        while let Ok(Some(event)) = events.poll() {
            if event["type"] == "agent.missed" {
                return Some(event);
            }
        }
        None
    });
    assert_eq!((&event["entity"], &event["missed"]), (&"a1".into(), &2.into()), "{event:#}");

    println!("the leader is killed: the pause, alarm and positions survive");
    let leader = cluster.leader();
    cluster.kill(leader);
    let paused = wait_state(&cluster, "a1", "paused");
    assert_eq!(paused["reason"], "missed 2", "{paused:#}");
    eventually(DEADLINE, "the alarm is still raised", || (alarms(&cluster)?.len() == 1).then_some(()));
    assert_eq!(positions(&cluster), expected_positions, "the callers keep their positions");
    let calls_before = first.calls().len();
    std::thread::sleep(QUIET_PERIOD);
    assert_eq!(first.calls().len(), calls_before, "a paused agent is not rung");
    cluster.restart(leader);

    println!("after the ready feature code, the agent is offered the first caller again");
    dial_feature_code(&first, cluster.service(2), "*14");
    let offer = first.incoming(calls_before + 1, DEADLINE).expect("offered again");
    assert_eq!(offer.view().peer, "5550010", "the caller kept the first position");
    assert_alarm_cleared(&cluster);

    println!("after another miss, the caller is offered to the second agent only");
    command(&cluster, &["agent", "sign-in", "a2"]);
    let to_second = second.incoming(0, DEADLINE).expect("offered to the other agent");
    // The first caller is still ringing at the first agent, so this offer is for the second caller. The first caller is
    // offered next.
    offer.ended(DEADLINE).expect("it rings out");
    to_second.answer();
    to_second
        .wait(DEADLINE, |_| to_second.audio().detects_tone(520))
        .expect("the second agent talks with the second caller");
    to_second.hang_up();
    y_call.ended(DEADLINE).expect("the call ends");
    let to_second = second.incoming(1, DEADLINE).expect("the first caller is offered to the second agent");
    assert_eq!(to_second.view().peer, "5550010");
    assert_eq!(first.calls().len(), calls_before + 2, "the agent who missed the caller is skipped");
    to_second.answer();
    x_call.wait(DEADLINE, |_| x_call.audio().detects_tone(700)).expect("the first caller talks with the second agent");
    to_second.hang_up();
    x_call.ended(DEADLINE).expect("the call ends");
    let stats = cluster.any_api().list("/v1/figures").expect("a node responds");
    assert_eq!(stats[0]["missed"], 3, "{:#}", stats[0]);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
