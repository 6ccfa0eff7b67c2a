//! Callbacks with real phones: requested by DTMF, dialled customer-first or agent-first, and cancelled.

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

/// Ringback tone frequency.
const RINGBACK_HZ: u32 = 425;

/// Starts a cluster whose queue offers a callback on DTMF 1. `settings` holds extra TOML for that queue.
fn cluster(settings: &str) -> Cluster {
    Cluster::single_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let replacement = format!("music = \"hold.wav\"\ncallback_key = \"1\"\n{settings}");
        let text = text.replacen("music = \"hold.wav\"\n", &replacement, 1);
        std::fs::write(&file, text).expect("writable directory");
    })
}

/// Calls the queue, requests a callback by DTMF and returns the callback.
fn request_callback(cluster: &Cluster, caller: &Phone) -> Value {
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let audio = call.audio();
    call.wait(DEADLINE, |_| audio.detects_tone(MUSIC_HZ)).expect("music after the greeting");
    audio.send_dtmf("1");
    let ended = call.ended(DEADLINE).expect("the PBX hangs up");
    assert!(ended.ended_by_peer);
    eventually(DEADLINE, "the callback is listed", || cluster.any_api().list("/v1/callbacks")?.first().cloned())
}

/// Signs an agent in by feature code.
fn sign_in(cluster: &Cluster, agent: &Phone) {
    let code = agent.call(cluster.service(1), "*11");
    assert!(code.answered(DEADLINE), "{:?}", code.view());
    code.ended(DEADLINE).expect("the PBX hangs up");
}

#[test]
fn callback_connects_the_customer_to_a_free_agent() {
    let cluster = cluster("");
    let api = cluster.any_api();
    let address = "127.0.0.86".parse().expect("an address");
    let agent = Phone::new(address, "1002", &cluster.password("1002"), 700);
    let caller = Phone::new(address, "1003", &cluster.password("1003"), 440);
    assert_eq!(agent.register(cluster.service(1), 120), Some(200));
    assert_eq!(caller.register(cluster.service(0), 120), Some(200));

    let callback = request_callback(&cluster, &caller);
    assert_eq!(callback["state"], "waiting", "{callback:#}");
    assert_eq!(callback["number"], "1003", "{callback:#}");

    sign_in(&cluster, &agent);
    let customer_leg = caller.incoming(1, DEADLINE).expect("the customer is dialled");
    customer_leg.answer();
    let offer = agent.incoming(1, DEADLINE).expect("the agent is offered the call");
    offer.answer();
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(440)).expect("the agent hears the customer");
    customer_leg.wait(DEADLINE, |_| customer_leg.audio().detects_tone(700)).expect("the customer hears the agent");
    customer_leg.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");
    let cdr = eventually(DEADLINE, "the CDR is written", || {
        let rows = api.cdrs()?;
        let is_callback = |row: &serde_json::Value| row["callback"] == callback["id"];
        rows.into_iter().find(is_callback)
    });
    assert_eq!(cdr["disposition"], "answered", "{cdr:#}");
    let parties = (&cdr["from"], &cdr["to"]);
    assert_eq!(parties, (&callback["to"], &callback["number"]), "{cdr:#}");
    assert_eq!(api.list("/v1/callbacks").map(|rows| rows.len()), Some(0));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn callback_is_cancelled_by_command_or_by_calling_again() {
    let cluster = cluster("");
    let api = cluster.any_api();
    let address = "127.0.0.87".parse().expect("an address");
    let agent = Phone::new(address, "1002", &cluster.password("1002"), 700);
    let caller = Phone::new(address, "1003", &cluster.password("1003"), 440);
    assert_eq!(agent.register(cluster.service(1), 120), Some(200));
    assert_eq!(caller.register(cluster.service(0), 120), Some(200));

    let callback = request_callback(&cluster, &caller);
    let id = callback["id"].as_str().expect("an id").to_owned();
    sign_in(&cluster, &agent);
    let customer_leg = caller.incoming(1, DEADLINE).expect("the customer is dialled");
    let (exit, ..) = cluster.command(&["callback", "cancel", &id]);
    assert_eq!(exit, 0);
    customer_leg.ended(DEADLINE).expect("the customer's phone stops ringing");
    let wait_agent_state = |expected: &str| {
        eventually(DEADLINE, "the agent reaches the expected state", || {
            let agents = api.list("/v1/agents")?;
            let agent = agents.into_iter().find(|agent| agent["id"] == "a2")?;
            (agent["state"] == expected).then_some(agent)
        })
    };
    wait_agent_state("ready");
    assert_eq!(api.list("/v1/callbacks").map(|rows| rows.len()), Some(0));
    let second_delete = api.delete(&format!("/v1/callbacks/{id}"));
    assert_eq!(second_delete.map(|response| response.status), Ok(404));

    // Keep the agent paused while the customer requests another callback and then calls again.
    let (exit, ..) = cluster.command(&["agent", "pause", "a2"]);
    assert_eq!(exit, 0);
    request_callback(&cluster, &caller);
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    eventually(DEADLINE, "the callback is cancelled", || {
        let rows = api.list("/v1/callbacks")?;
        rows.is_empty().then_some(())
    });
    let (exit, ..) = cluster.command(&["agent", "ready", "a2"]);
    assert_eq!(exit, 0);
    let offer = agent.incoming(1, DEADLINE).expect("the agent is offered the call");
    offer.answer();
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(440)).expect("the agent hears the customer");
    call.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");
    request_callback(&cluster, &caller);
    let callback = eventually(DEADLINE, "the last callback is listed", || api.list("/v1/callbacks")?.first().cloned());
    let id = callback["id"].as_str().expect("an id");
    let deleted = api.delete(&format!("/v1/callbacks/{id}"));
    assert_eq!(deleted.map(|response| response.status), Ok(200));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn agent_first_callback_plays_ringback_then_bridges() {
    let settings = "callback_first = \"agent\"\ncallback_attempts = 2\ncallback_pause_s = 10\n";
    let cluster = cluster(settings);
    let api = cluster.any_api();
    let address = "127.0.0.88".parse().expect("an address");
    let agent = Phone::new(address, "1002", &cluster.password("1002"), 700);
    let caller = Phone::new(address, "1003", &cluster.password("1003"), 440);
    assert_eq!(agent.register(cluster.service(1), 120), Some(200));
    assert_eq!(caller.register(cluster.service(0), 120), Some(200));
    let callback = request_callback(&cluster, &caller);
    sign_in(&cluster, &agent);

    // First attempt: the agent hangs up before the customer answers.
    let offer = agent.incoming(1, DEADLINE).expect("the agent is rung first");
    assert_eq!(caller.calls().len(), 1, "the customer is not dialled yet");
    offer.answer();
    let customer_leg = caller.incoming(1, DEADLINE).expect("then the customer is dialled");
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(RINGBACK_HZ)).expect("the agent hears ringback");
    offer.hang_up();
    customer_leg.ended(DEADLINE).expect("the customer's phone stops ringing");
    let pending_retry = eventually(DEADLINE, "the callback waits for a retry", || {
        let rows = api.list("/v1/callbacks")?;
        rows.into_iter().find(|row| row["state"] == "resting")
    });
    assert_eq!(pending_retry["attempts"], 1, "{pending_retry:#}");

    // Second attempt: the call connects.
    let offer = agent.incoming(2, DEADLINE).expect("the agent is rung again");
    offer.answer();
    let customer_leg = caller.incoming(2, DEADLINE).expect("the customer is dialled again");
    customer_leg.answer();
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(440)).expect("the agent hears the customer");
    customer_leg.wait(DEADLINE, |_| customer_leg.audio().detects_tone(700)).expect("the customer hears the agent");
    customer_leg.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");
    let cdrs = eventually(DEADLINE, "both attempts have a CDR", || {
        let rows = api.cdrs()?.into_iter();
        let attempts: Vec<Value> = rows.filter(|row| row["callback"] == callback["id"]).collect();
        (attempts.len() == 2).then_some(attempts)
    });
    assert_eq!(cdrs[0]["disposition"], "no_answer", "{:#}", cdrs[0]);
    for cdr in &cdrs {
        // A callback is outbound, so the customer is the callee.
        assert_eq!((&cdr["from"], &cdr["to"]), (&callback["to"], &callback["number"]));
    }
    assert_eq!(cdrs[1]["disposition"], "answered", "{:#}", cdrs[1]);
    assert_eq!(cdrs[1]["agent"], "a2", "{:#}", cdrs[1]);
    assert_eq!(api.list("/v1/callbacks").map(|rows| rows.len()), Some(0));
    let queues = api.list("/v1/figures").expect("the node responds");
    let stats = queues.first().expect("there is one queue");
    for (name, count) in [("offered", 2), ("answered", 1), ("callback_taken", 1)] {
        assert_eq!(stats[name], count, "{stats:#}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
