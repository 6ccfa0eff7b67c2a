//! Registered phones that stop responding, and the explanation of skills-based routing decisions.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

/// Three agents, two of whom have the language skill that the queue requires.
fn start() -> Cluster {
    Cluster::single_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let rule = "music = \"hold.wav\"\nskills = \"lang>=2\"\n";
        let mut text = text.replacen("music = \"hold.wav\"\n", rule, 1);
        for (id, level) in [("a1", 3), ("a2", 2)] {
            let agent = format!("id = \"{id}\"\n");
            text = text.replacen(&agent, &format!("{agent}skills = {{lang = {level}}}\n"), 1);
        }
        text.push_str(
            "\n[[agent]]\nid = \"a3\"\nextension = \"1003\"\nqueues = [\"main\"]\n\
             skills = {lang = 1}\n",
        );
        std::fs::write(&file, text).expect("writable directory");
    })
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

fn names<'v>(rows: &'v Value, key: &str) -> Vec<&'v str> {
    let rows = rows.as_array().into_iter().flatten();
    rows.filter_map(|row| row[key].as_str()).collect()
}

#[test]
fn agent_with_unresponsive_phone_gets_no_offers_until_it_recovers() {
    let cluster = start();
    let address = IpAddr::from([127, 0, 0, 75]);
    let phones: Vec<Phone> = ["1001", "1002", "1003"]
        .into_iter()
        .zip(0..)
        .map(|(name, service)| {
            let phone = Phone::new(address, name, &cluster.password(name), 620);
            assert_eq!(phone.register(cluster.service(service), 600), Some(200));
            phone
        })
        .collect();
    for id in ["a1", "a3"] {
        command(&cluster, &["agent", "sign-in", id]);
        wait_state(&cluster, id, "ready");
    }

    // Like a phone whose process is stopped: its registration is valid for ten more minutes.
    phones[0].set_policy(Policy::Silent);
    let silenced_at = Instant::now();
    let agent_row = wait_state(&cluster, "a1", "no_phone");
    println!("unresponsive phone: no_phone after {:?}", silenced_at.elapsed());
    println!("reported reason: {}", agent_row["reason"]);
    let caller = Phone::new(address, "5550005", "", 440);
    let call = caller.call(cluster.service(4), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the caller waits");
    std::thread::sleep(Duration::from_secs(1));
    let offers = || {
        let rows = cluster.any_api().list("/v1/figures")?;
        let row = rows.iter().find(|row| row["queue"] == "main")?;
        row["offers"].as_u64()
    };
    assert_eq!(offers(), Some(0), "an unresponsive phone gets no offers");
    assert_eq!(phones[2].calls().len(), 0, "an agent without the skill gets no offers");

    // The second agent signs in and is then paused: qualified, but unavailable.
    command(&cluster, &["agent", "sign-in", "a2"]);
    let a2_offer = phones[1].incoming(0, DEADLINE).expect("the second agent is offered the call");
    wait_state(&cluster, "a2", "offered");
    a2_offer.hang_up();
    command(&cluster, &["agent", "pause", "a2"]);
    wait_state(&cluster, "a2", "paused");

    phones[0].set_policy(Policy::Ring);
    let recovered_at = Instant::now();
    let offer = phones[0].incoming(0, DEADLINE).expect("the first agent is offered the call immediately");
    println!("the phone responds again: offered after {:?}", recovered_at.elapsed());
    offer.answer();
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(440)).expect("the agent hears the caller");
    wait_state(&cluster, "a1", "talking");

    let calls = cluster.any_api().list("/v1/calls").expect("a list");
    let live = calls.iter().find(|row| row["from"] == "5550005");
    let id = live.and_then(|row| row["id"].as_str()).expect("the call is live");
    let decisions = cluster.command_list(&["why", id]);
    assert_eq!(decisions.len(), 2, "one for each assignment: {decisions:#?}");
    for (decision, winner) in decisions.iter().zip(["a2", "a1"]) {
        let selected = decision["winners"][0].as_str();
        assert!(selected.is_some_and(|selected| selected.ends_with(winner)), "{decision:#}");
        assert_eq!(names(&decision["candidates"], "agent"), [selected.unwrap_or("")]);
        let index = decision["index"].as_u64();
        assert!(index.is_some_and(|index| index > 0), "{decision:#}");
        assert_eq!(decision["unfit"], 1, "{decision:#}");
        let excluded = names(&decision["excluded"], "agent");
        assert!(excluded.iter().any(|agent| agent.ends_with("a3")), "{decision:#}");
    }
    assert!(decisions[0]["index"].as_u64() < decisions[1]["index"].as_u64());
    let (code, text, err) = cluster.command(&["why", id]);
    assert_eq!(code, 0, "{err}");
    println!("{text}");
    for word in ["a1", "a2", "a3", "skills", "no_phone", "missed_this_caller"] {
        assert!(text.contains(word), "{word}: {text}");
    }
    let (code, text, err) = cluster.command(&["call", "ladder", id]);
    assert_eq!(code, 0, "{err}");
    for word in ["INVITE sip:", "call.offered", "eligible, strategy", "SIP/2.0 200"] {
        assert!(text.contains(word), "{word}: {text}");
    }
    call.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");
    eventually(DEADLINE, "the CDR is written", || {
        let cdrs = cluster.any_api().cdrs()?;
        cdrs.iter().any(|cdr| cdr["call"] == id).then_some(())
    });
    let after = cluster.command_list(&["why", id]);
    assert_eq!(after, decisions, "unchanged after the call ends");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
