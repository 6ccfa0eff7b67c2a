//! Callbacks with real phones: requested by DTMF, dialled customer-first or agent-first, and cancelled.

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

/// Ringback tone frequency.
const RINGING_HZ: u32 = 425;

/// Starts a cluster whose queue offers a callback on DTMF 1. `settings` holds extra TOML for that queue.
fn cluster(words: &str) -> Cluster {
    Cluster::single_with("basic.toml", |folder| {
        let file = folder.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let more = format!("music = \"hold.wav\"\ncallback_key = \"1\"\n{words}");
        let text = text.replacen("music = \"hold.wav\"\n", &more, 1);
        std::fs::write(&file, text).expect("writable directory");
    })
}

/// Calls the queue, requests a callback by DTMF and returns the callback.
fn take(cluster: &Cluster, caller: &Phone) -> Value {
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let audio = call.audio();
    call.wait(DEADLINE, |_| audio.hears(MUSIC_HZ)).expect("music after the greeting");
    audio.dial("1");
    let parted = call.ended(DEADLINE).expect("the PBX hangs up");
    assert!(parted.ended_by_peer);
    eventually(DEADLINE, "the callback is listed", || cluster.any_api().list("/v1/callbacks")?.first().cloned())
}

/// Signs an agent in by feature code.
fn sign_in(cluster: &Cluster, agent: &Phone) {
    let code = agent.call(cluster.service(1), "*11");
    assert!(code.answered(DEADLINE), "{:?}", code.view());
    code.ended(DEADLINE).expect("the PBX hangs up");
}

#[test]
fn caller_takes_callback_and_is_connected_to_free_agent() {
    let cluster = cluster("");
    let api = cluster.any_api();
    let address = "127.0.0.86".parse().expect("an address");
    let agent = Phone::new(address, "1002", &cluster.password("1002"), 700);
    let caller = Phone::new(address, "1003", &cluster.password("1003"), 440);
    assert_eq!(agent.register(cluster.service(1), 120), Some(200));
    assert_eq!(caller.register(cluster.service(0), 120), Some(200));

    let stands = take(&cluster, &caller);
    assert_eq!(stands["state"], "waiting", "{stands:#}");
    assert_eq!(stands["number"], "1003", "{stands:#}");

    sign_in(&cluster, &agent);
    let back = caller.incoming(1, DEADLINE).expect("the customer is dialled");
    back.answer();
    let offer = agent.incoming(1, DEADLINE).expect("the agent is offered the call");
    offer.answer();
    offer.wait(DEADLINE, |_| offer.audio().hears(440)).expect("the agent hears the customer");
    back.wait(DEADLINE, |_| back.audio().hears(700)).expect("the customer hears the agent");
    back.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");
    let record = eventually(DEADLINE, "the CDR is written", || {
        let rows = api.cdrs()?;
        let of = |row: &serde_json::Value| row["callback"] == stands["id"];
        rows.into_iter().find(of)
    });
    assert_eq!(record["disposition"], "answered", "{record:#}");
    let ends = (&record["from"], &record["to"]);
    assert_eq!(ends, (&stands["to"], &stands["number"]), "{record:#}");
    assert_eq!(api.list("/v1/callbacks").map(|rows| rows.len()), Some(0));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn a_callback_is_taken_back_by_command_and_by_calling_again() {
    let cluster = cluster("");
    let api = cluster.any_api();
    let address = "127.0.0.87".parse().expect("an address");
    let agent = Phone::new(address, "1002", &cluster.password("1002"), 700);
    let caller = Phone::new(address, "1003", &cluster.password("1003"), 440);
    assert_eq!(agent.register(cluster.service(1), 120), Some(200));
    assert_eq!(caller.register(cluster.service(0), 120), Some(200));

    let stands = take(&cluster, &caller);
    let id = stands["id"].as_str().expect("an id").to_owned();
    sign_in(&cluster, &agent);
    let back = caller.incoming(1, DEADLINE).expect("the customer is dialled");
    let (exit, ..) = cluster.command(&["callback", "cancel", &id]);
    assert_eq!(exit, 0);
    back.ended(DEADLINE).expect("the customer's phone stops ringing");
    let agent_is = |wanted: &str| {
        eventually(DEADLINE, "the agent reaches the expected state", || {
            let agents = api.list("/v1/agents")?;
            let own = agents.into_iter().find(|agent| agent["id"] == "a2")?;
            (own["state"] == wanted).then_some(own)
        })
    };
    agent_is("ready");
    assert_eq!(api.list("/v1/callbacks").map(|rows| rows.len()), Some(0));
    let again = api.delete(&format!("/v1/callbacks/{id}"));
    assert_eq!(again.map(|answer| answer.status), Ok(404));

    // Keep the agent paused while the customer requests another callback and then calls again.
    let (exit, ..) = cluster.command(&["agent", "pause", "a2"]);
    assert_eq!(exit, 0);
    take(&cluster, &caller);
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
    offer.wait(DEADLINE, |_| offer.audio().hears(440)).expect("the agent hears the customer");
    call.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");
    take(&cluster, &caller);
    let stands = eventually(DEADLINE, "the last callback is listed", || api.list("/v1/callbacks")?.first().cloned());
    let id = stands["id"].as_str().expect("an id");
    let gone = api.delete(&format!("/v1/callbacks/{id}"));
    assert_eq!(gone.map(|answer| answer.status), Ok(200));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn an_agent_is_rung_first_hears_it_ring_and_then_the_customer() {
    let words = "callback_first = \"agent\"\ncallback_attempts = 2\ncallback_pause_s = 10\n";
    let cluster = cluster(words);
    let api = cluster.any_api();
    let address = "127.0.0.88".parse().expect("an address");
    let agent = Phone::new(address, "1002", &cluster.password("1002"), 700);
    let caller = Phone::new(address, "1003", &cluster.password("1003"), 440);
    assert_eq!(agent.register(cluster.service(1), 120), Some(200));
    assert_eq!(caller.register(cluster.service(0), 120), Some(200));
    let stands = take(&cluster, &caller);
    sign_in(&cluster, &agent);

    // First attempt: the agent hangs up before the customer answers.
    let offer = agent.incoming(1, DEADLINE).expect("the agent is rung first");
    assert_eq!(caller.calls().len(), 1, "the customer is not dialled yet");
    offer.answer();
    let back = caller.incoming(1, DEADLINE).expect("then the customer is dialled");
    offer.wait(DEADLINE, |_| offer.audio().hears(RINGING_HZ)).expect("the agent hears ringback");
    offer.hang_up();
    back.ended(DEADLINE).expect("the customer's phone stops ringing");
    let rests = eventually(DEADLINE, "the callback waits for a retry", || {
        let rows = api.list("/v1/callbacks")?;
        rows.into_iter().find(|row| row["state"] == "resting")
    });
    assert_eq!(rests["attempts"], 1, "{rests:#}");

    // Second attempt: the call connects.
    let offer = agent.incoming(2, DEADLINE).expect("the agent is rung again");
    offer.answer();
    let back = caller.incoming(2, DEADLINE).expect("the customer is dialled again");
    back.answer();
    offer.wait(DEADLINE, |_| offer.audio().hears(440)).expect("the agent hears the customer");
    back.wait(DEADLINE, |_| back.audio().hears(700)).expect("the customer hears the agent");
    back.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");
    let records = eventually(DEADLINE, "both attempts have a CDR", || {
        let rows = api.cdrs()?.into_iter();
        let own: Vec<Value> = rows.filter(|row| row["callback"] == stands["id"]).collect();
        (own.len() == 2).then_some(own)
    });
    assert_eq!(records[0]["disposition"], "no_answer", "{:#}", records[0]);
    for record in &records {
        // A callback is outbound, so the customer is the callee.
        assert_eq!((&record["from"], &record["to"]), (&stands["to"], &stands["number"]));
    }
    assert_eq!(records[1]["disposition"], "answered", "{:#}", records[1]);
    assert_eq!(records[1]["agent"], "a2", "{:#}", records[1]);
    assert_eq!(api.list("/v1/callbacks").map(|rows| rows.len()), Some(0));
    let queues = api.list("/v1/figures").expect("the node responds");
    let figures = queues.first().expect("there is one queue");
    for (name, count) in [("offered", 2), ("answered", 1), ("callback_taken", 1)] {
        assert_eq!(figures[name], count, "{figures:#}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
