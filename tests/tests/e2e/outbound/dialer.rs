//! The dialer over SIP: preview dialling, overdial calls (those dialled beyond the number of free agents), abandoned
//! calls, blending, and a node failure.

mod campaign_operations;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

use serde_json::Value;
use strowger_tests::cluster::{Cluster, node_number};
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::rtp::RtpPump;
use strowger_tests::sipp::Sipp;

use crate::failover::reinvite::{assert_tone, auto_answer};

const CARRIER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(127, 0, 0, 52)), 5_070);
const AGENT_HZ: u32 = 440;

fn phone(cluster: &Cluster, n: u8) -> Phone {
    let extension = format!("100{n}");
    let phone = Phone::new(IpAddr::from([127, 0, 0, 64 + n]), &extension, &cluster.password(&extension), AGENT_HZ);
    assert_eq!(phone.register(cluster.service(usize::from(n % 6)), 600), Some(200));
    auto_answer(&phone);
    phone
}

fn run(cluster: &Cluster, arguments: &[&str]) {
    let (code, _, error) = cluster.command(arguments);
    assert_eq!(code, 0, "{arguments:?}: {error}");
}

fn number(n: usize) -> String {
    format!("+49301234{n:04}")
}

fn import(cluster: &Cluster, campaign: &str, leads: Range<usize>) {
    let file = cluster.site_dir().join("leads.csv");
    let numbers: Vec<String> = leads.map(number).collect();
    std::fs::write(&file, format!("number\n{}\n", numbers.join("\n"))).expect("a temporary directory");
    run(cluster, &["task", "import", campaign, &file.to_string_lossy()]);
}

fn wait_for_campaign(cluster: &Cluster, what: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(DEADLINE, what, || {
        let response = cluster.any_api().get("/v1/campaigns/offer").ok()?;
        predicate(&response.json).then_some(response.json)
    })
}

#[test]
fn overdial_calls_reach_an_agent_or_the_opt_out_offer() {
    let cluster = Cluster::single("dialer.toml");
    let agents = [1, 2, 3].map(|n| phone(&cluster, n));
    for agent in &agents {
        agent.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: Some(Duration::from_millis(1_200)) });
    }
    let sipp = Sipp::new("carrier", CARRIER).calls(9, 10).start();
    import(&cluster, "offer", 0..9);
    let counts = sipp.wait();
    assert_eq!(counts.successful, 9, "{}", counts.errors);
    wait_for_campaign(&cluster, "the first calls end", |campaign| campaign["dialling"] == 0);

    let carrier = Phone::at(CARRIER, "carrier", "", 880);
    agents.iter().for_each(auto_answer);
    run(&cluster, &["agent", "pause", "a3"]);
    import(&cluster, "offer", 9..11);
    wait_for_campaign(&cluster, "two overdial calls ring", |campaign| campaign["dialer"]["ringing"] == 2);
    let [served, abandoned] = [0, 1].map(|n| carrier.incoming(n, DEADLINE).expect("the campaign dials"));
    assert_eq!(served.peer_message().user("From"), "4008");
    run(&cluster, &["agent", "pause", "a2"]);
    served.answer();
    assert_tone(&served, AGENT_HZ, "the first callee");
    let live = cluster.command_list(&["call", "list", "--agent", "a1"]);
    assert_eq!(live.len(), 1, "{live:?}");
    assert_eq!(live[0]["agent"], "a1");
    abandoned.answer();
    eventually(DEADLINE, "the message plays", || {
        let samples = abandoned.audio().recent_samples(Duration::from_millis(200));
        samples.iter().any(|sample| *sample > 2_000).then_some(())
    });
    abandoned.audio().send_dtmf("9");
    let entry = eventually(DEADLINE, "the opt-out", || cluster.command_list(&["dnc", "list"]).pop());
    assert_eq!(entry["number"], abandoned.peer_message().user("To"));

    // No agent is available, so this caller waits past the service level target while the confirmation plays.
    let caller = phone(&cluster, 9);
    let inbound = caller.call(cluster.service(1), "4008");
    abandoned.ended(DEADLINE).expect("the confirmation ends the call");
    served.hang_up();
    wait_for_campaign(&cluster, "the agents are blended to inbound", |campaign| {
        campaign["blended"] == true && campaign["dialling"] == 0
    });
    inbound.hang_up();
    let report = cluster.command_list(&["campaign", "compliance", "offer"]).remove(0);
    assert_eq!([&report["dialled"], &report["abandoned"], &report["messages"]], [11, 1, 1], "{report}");
    check_preview_dialling(&cluster, &agents[1], &carrier);
}

fn check_preview_dialling(cluster: &Cluster, agent: &Phone, carrier: &Phone) {
    let (agent_calls, carrier_calls) = (agent.calls().len(), carrier.calls().len());
    import(cluster, "renewal", 20..21);
    run(cluster, &["agent", "ready", "a2"]);
    run(cluster, &["task", "next", "a2"]);
    let call = agent.incoming(agent_calls, DEADLINE).expect("the agent is called");
    assert!(call.answered(DEADLINE));
    assert!(carrier.incoming(carrier_calls, Duration::from_secs(1)).is_none());
    call.audio().send_dtmf("1");
    let callee = carrier.incoming(carrier_calls, DEADLINE).expect("the digit dials");
    callee.answer();
    assert_tone(&callee, AGENT_HZ, "the previewed callee");
}

/// Every second callee answers after a second and talks for two; the rest are busy.
fn act_as_callee(n: usize, call: &Call) {
    let view = call.view();
    match view.answered {
        _ if view.ended.is_some() => {}
        Some(at) if at.elapsed() > Duration::from_secs(2) => call.hang_up(),
        None if view.started.elapsed() > Duration::from_secs(1) && n.is_multiple_of(2) => call.answer(),
        None if view.started.elapsed() > Duration::from_secs(2) => call.hang_up(),
        Some(_) | None => {}
    }
}

#[test]
#[ignore = "make test-long PART=failover"]
fn pacing_node_failure_loses_and_duplicates_no_leads() {
    const LEADS: usize = 150;
    let mut cluster = Cluster::start("dialer.toml");
    // An RTP thread per call would starve the nodes.
    let pump = RtpPump::start();
    let _agents = [1, 2, 3, 4, 5, 6].map(|n| phone(&cluster, n).with_rtp_pump(&pump));
    let carrier = Phone::at(CARRIER, "carrier", "", 880).with_rtp_pump(&pump);
    let node = eventually(DEADLINE, "the queue's actor runs", || {
        let actors = cluster.command_list(&["actor", "list"]);
        node_number(&actors.iter().find(|actor| actor["kind"] == "queue")?["node"])
    });
    let api = cluster.api(node % 3 + 1);
    import(&cluster, "offer", 0..LEADS);
    let mut is_killed = false;
    let totals = eventually(3 * DEADLINE, "the list is exhausted", || {
        let calls = carrier.calls();
        for (n, call) in calls.iter().enumerate() {
            act_as_callee(n, call);
        }
        let is_overdial_on_node = |call: &Value| {
            call["from"] == "4008" && call["state"] == "ringing" && node_number(&call["node"]) == Some(node)
        };
        if !is_killed && calls.len() > LEADS / 2 && api.list("/v1/calls")?.iter().any(is_overdial_on_node) {
            cluster.kill(node);
            is_killed = true;
        }
        let totals = api.get("/v1/campaigns/offer").ok()?.json;
        (totals["all"] == LEADS && totals["due"] == 0 && totals["dialling"] == 0).then_some(totals)
    });
    let dialled: Vec<String> = carrier.calls().iter().map(|call| call.peer_message().user("To")).collect();
    assert_eq!(dialled.iter().collect::<BTreeSet<_>>().len(), dialled.len(), "a lead was dialled twice");
    let tasks = cluster.command_list(&["task", "list", "offer", "--limit", "200"]);
    assert_eq!(tasks.len(), LEADS);
    for task in tasks {
        // A node may have failed between the commit and the INVITE; such a task is retried.
        let is_dialled = dialled.iter().any(|number| task["number"] == number.as_str());
        assert!(is_dialled || task["attempts"][0]["disposition"] == "node_lost", "{task}");
        assert_eq!(task["state"], if task["reached"] == true { "done" } else { "again" }, "{task}");
    }
    let report = cluster.command_list(&["campaign", "compliance", "offer"]).remove(0);
    println!("{} INVITEs\n{totals}\n{report}", dialled.len());
    assert!(report["within_limit"] == true && report["interrupted"] != 0, "{report}");
    assert_eq!(cluster.panics(), Vec::<Value>::new());
}
