//! The queue at 4008: a full walk-through with one caller and two agents, and a run with many callers.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::cluster::{Cluster, GREETING_HZ, MUSIC_HZ};
use strowger_tests::phone::{Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::Sipp;
use strowger_tests::terminal::Terminal;

/// Number of callers in the multi-caller test.
const CALLERS: usize = 50;

fn agent_state(api: &Api, id: &str) -> Option<String> {
    let agents = api.list("/v1/agents")?;
    let agent = agents.iter().find(|agent| agent["id"].as_str().is_some_and(|agent_id| agent_id.ends_with(id)))?;
    agent["state"].as_str().map(str::to_owned)
}

fn wait_state(api: &Api, id: &str, state: &str) {
    eventually(DEADLINE, &format!("{id} is {state}"), || {
        (agent_state(api, id).as_deref() == Some(state)).then_some(())
    });
}

/// Dials a feature code and hangs up as soon as the confirmation tone starts.
fn dial_feature_code(phone: &Phone, server: SocketAddr, code: &str) {
    let call = phone.call(server, code);
    assert!(call.answered(DEADLINE), "{code}: {:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().counts().received > 0).expect("a confirmation tone plays");
    call.hang_up();
    call.ended(DEADLINE).expect("the call ends");
}

/// Dials a feature code and lets the confirmation play until the PBX sends BYE.
fn feature_code_until_bye(phone: &Phone, server: SocketAddr, code: &str) {
    let call = phone.call(server, code);
    assert!(call.answered(DEADLINE), "{code}: {:?}", call.view());
    assert!(call.ended(DEADLINE).expect("the PBX hangs up").ended_by_peer, "{code}");
    assert!(call.audio().counts().received > 0, "{code} is confirmed by a tone");
}

#[test]
fn queue_call_lifecycle_with_two_agents() {
    let cluster = Cluster::start("basic.toml");
    let api = cluster.api(2);
    let address = "127.0.0.75".parse().expect("an address");
    let agent = Phone::new(address, "1001", &cluster.password("1001"), 620);
    let second = Phone::new(address, "1002", &cluster.password("1002"), 700);
    let caller = Phone::new(address, "5550001", "", 440);
    assert_eq!(second.register(cluster.service(1), 120), Some(200));
    assert_eq!(agent.register(cluster.service(0), 120), Some(200));

    println!("the caller is greeted and waits with music");
    let call = caller.call(cluster.service(3), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().detects_tone(GREETING_HZ)).expect("the greeting is heard");
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the music is heard");
    eventually(DEADLINE, "the caller is counted as waiting", || {
        let queues = api.list("/v1/queues")?;
        (queues.first()?["waiting"] == 1).then_some(())
    });

    println!("the agent signs in and misses the offer: the caller keeps its position");
    feature_code_until_bye(&agent, cluster.service(0), "*11");
    let offer = agent.incoming(1, DEADLINE).expect("the call is offered");
    wait_state(&api, "a1", "offered");
    offer.ended(DEADLINE).expect("the offer ends after ring_s");
    assert_eq!(call.view().phase, Phase::Up, "the caller is still there");
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the music continues");

    println!("the next agent is offered the caller and answers: bridged immediately");
    dial_feature_code(&second, cluster.service(1), "*11");
    let offer = second.incoming(1, DEADLINE).expect("offered to the other agent");
    offer.answer();
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(440)).expect("the agent hears the caller");
    call.wait(DEADLINE, |_| call.audio().detects_tone(700)).expect("the caller hears the agent");
    wait_state(&api, "a2", "talking");
    call.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");
    wait_state(&api, "a2", "wrap_up");
    wait_state(&api, "a2", "ready");
    dial_feature_code(&second, cluster.service(1), "*12");
    wait_state(&api, "a2", "signed_out");

    println!("pause, ready and sign-out, by feature code and by CLI");
    dial_feature_code(&agent, cluster.service(0), "*13");
    wait_state(&api, "a1", "paused");
    dial_feature_code(&agent, cluster.service(0), "*14");
    wait_state(&api, "a1", "ready");
    for (verb, state) in [("pause", "paused"), ("ready", "ready"), ("sign-out", "signed_out"), ("sign-in", "ready")] {
        let (code, _, err) = cluster.command(&["agent", verb, "a1"]);
        assert_eq!(code, 0, "agent {verb}: {err}");
        wait_state(&api, "a1", state);
    }
    dial_feature_code(&agent, cluster.service(0), "*12");
    wait_state(&api, "a1", "signed_out");

    println!("an abandoned call is cleaned up");
    let call = caller.call(cluster.service(5), "4008");
    assert!(call.answered(DEADLINE));
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the music is heard");
    call.hang_up();
    eventually(DEADLINE, "the stats add up", || {
        let stats = api.get("/v1/figures").ok()?.json;
        let row = queue_stats(&stats, "main")?;
        let value = |name: &str| row[name].as_u64().unwrap_or(u64::MAX);
        (value("offered") == 2 && value("answered") == 1 && value("abandoned") == 1 && value("waiting") == 0)
            .then_some(())
    });
    let rows = api.cdrs().expect("the node responds");
    let queued: Vec<&Value> = rows.iter().filter(|row| !row["queue"].is_null()).collect();
    assert_eq!(queued.len(), 2, "{queued:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Extracts one queue's stats from an array of queues, or from an object that contains one.
fn queue_stats(stats: &Value, queue: &str) -> Option<Value> {
    let rows = stats.as_array().or_else(|| stats["queues"].as_array())?;
    let is_queue = |row: &&Value| ["queue", "name"].iter().any(|key| row[*key] == queue);
    rows.iter().find(is_queue).cloned()
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn fifty_callers_are_served_in_order_and_counted_once() {
    let cluster = Cluster::start("crowd.toml");
    let api = cluster.api(1);
    let agents = Phone::at("127.0.0.60:6060".parse().expect("an address"), "agents", "", 620);
    let talk_time = Some(Duration::from_millis(400));
    agents.set_policy(Policy::Answer { after: Duration::from_millis(50), talk_time });
    eventually(DEADLINE, "five agents are ready", || {
        let ready = api.list("/v1/agents")?.iter().filter(|a| a["state"] == "ready").count();
        (ready == 5).then_some(())
    });
    let counts = Sipp::new("call", "127.0.0.61:6061".parse().expect("an address"))
        .to(cluster.service(1), "4008")
        .rows((1..=CALLERS).map(|n| format!("c{n:04};0")))
        .calls(u32::try_from(CALLERS).expect("small"), 20)
        .timeout(Duration::from_secs(90))
        .run();
    assert_eq!((counts.code, counts.successful, counts.failed), (0, 50, 0), "{counts:?}");
    println!("50 callers, 5 agents: every caller was served; {} retransmissions", counts.retransmissions);

    let served: Vec<String> = agents.calls().iter().map(|call| call.view().peer).collect();
    assert_eq!(served.iter().collect::<BTreeSet<_>>().len(), CALLERS, "each once: {served:?}");
    assert_eq!(served.len(), CALLERS, "none twice: {served:?}");

    let mut rows = eventually(DEADLINE, "50 CDRs are written", || api.cdrs().filter(|rows| rows.len() >= CALLERS));
    assert_eq!(rows.len(), CALLERS, "one CDR per call");
    assert!(rows.iter().all(|row| row["disposition"] == "answered"), "{rows:#?}");
    let time = |row: &Value, name: &str| row[name].as_str().unwrap_or_default().to_owned();
    rows.sort_by_key(|row| time(row, "queued_at"));
    // Callers enter the queue 50 ms apart. An answer follows its offer by 50 ms plus the latency of two processes, so
    // only callers close together in the queue may be reordered.
    let order: Vec<usize> = {
        let mut by_answer: Vec<(String, usize)> =
            rows.iter().enumerate().map(|(position, row)| (time(row, "answered_at"), position)).collect();
        by_answer.sort();
        by_answer.into_iter().map(|(_, position)| position).collect()
    };
    for (answered, &queued) in order.iter().enumerate() {
        assert!(answered.abs_diff(queued) < 5, "served out of order: {order:?}");
    }
    println!("served in the order of arrival: {order:?}");

    eventually(DEADLINE, "the last wrap-up has ended and is counted", || {
        let agents = api.list("/v1/agents")?;
        agents.iter().all(|a| a["state"] == "ready").then_some(())
    });
    let stats =
        queue_stats(&api.get("/v1/figures").expect("the node responds").json, "main").expect("the queue has stats");
    let (code, out, err) = cluster.command(&["--output", "json", "figures"]);
    assert_eq!(code, 0, "{err}");
    let printed: Value = serde_json::from_str(&out).expect("valid JSON");
    let printed = queue_stats(&printed, "main").expect("the queue has stats");
    for name in ["offered", "answered", "abandoned", "overflowed", "callback_taken", "node_lost"] {
        let metric = format!("strowger_queue_{name}_total");
        let metric = api.metric(&metric, &[("queue", "main")]).unwrap_or(0.0);
        let expected: u64 = if matches!(name, "offered" | "answered") { 50 } else { 0 };
        assert_eq!(stats[name].as_u64(), Some(expected), "{name} via the API: {stats:#}");
        assert_eq!(printed[name].as_u64(), Some(expected), "{name} via the CLI: {printed:#}");
        assert!((metric - expected as f64).abs() < 0.5, "{name} in metrics: {metric}");
    }
    println!("service level, wait times and history agree across all interfaces");
    let intervals = api.get("/v1/figures/intervals?by=quarter").expect("the node responds").json;
    let interval_stats = intervals.as_array().cloned().unwrap_or_default();
    for name in
        ["offered", "answered", "answered_in_target", "answered_wait_ms", "talk_ms", "wrap_ms", "offers", "missed"]
    {
        let live = stats[name].as_u64();
        assert_eq!(printed[name].as_u64(), live, "{name} via the CLI");
        let history: u64 = interval_stats.iter().filter_map(|row| row[name].as_u64()).sum();
        assert_eq!(Some(history), live, "{name} by interval: {intervals:#}");
    }
    for name in ["sl_formula", "sl_permille", "asa_ms", "aht_ms", "wait_p90_ms"] {
        assert!(!stats[name].is_null(), "{name}: {stats:#}");
        assert_eq!(printed[name], stats[name], "{name} via the CLI");
    }
    let metric = |name: &str| api.metric(name, &[("queue", "main")]).unwrap_or(-1.0);
    let in_target = stats["answered_in_target"].as_u64().unwrap_or(0) as f64;
    assert!((metric("strowger_queue_answered_in_target_total") - in_target).abs() < 0.5);
    assert!((metric("strowger_queue_wait_seconds_count") - 50.0).abs() < 0.5);
    let waited = stats["answered_wait_ms"].as_u64().unwrap_or(0) as f64 / 1_000.0;
    assert!((metric("strowger_queue_wait_seconds_sum") - waited).abs() < 0.000_5);
    let agents = api.list("/v1/figures?of=agent").expect("the node responds");
    let answered_by_agents: u64 = agents.iter().filter_map(|row| row["answered"].as_u64()).sum();
    assert_eq!(answered_by_agents, 50, "each answered call belongs to one agent: {agents:#?}");
    let permille = stats["sl_permille"].as_u64().unwrap_or(0);
    let level = format!(" {}%", permille / 10);

    let mut command = cluster.client();
    command.args(["console", "--language", "en"]);
    let mut console = Terminal::start(&command, 24, 80);
    console.send("2");
    let is_row = |line: &str| line.contains('▸') && line.contains(&level);
    let screen = console.wait(DEADLINE, |text| text.contains("2 Queues") && text.lines().any(is_row));
    assert!(screen.is_some(), "{level}:\n{}", console.text());
    // The queue's detail view lists its callers and agents, with the stats at the bottom.
    console.send("\r");
    console.send("G");
    let text = console.wait(DEADLINE, |text| {
        let mut lines = text.lines();
        lines.any(|line| line.contains("Calls answered") && line.contains("50"))
    });
    println!("{}", text.unwrap_or_else(|| panic!("the console shows 50:\n{}", console.text())));
    console.send("q");
    assert_eq!(console.wait_exit(DEADLINE), Some(0), "q quits the console");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
