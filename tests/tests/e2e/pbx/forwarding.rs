//! Call forwarding, DND, ring groups and click-to-call.

use std::time::Duration;

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::hears;

const AT_ONCE: Policy = Policy::Answer { after: Duration::ZERO, talk: None };

pub(crate) fn phone(cluster: &Cluster, user: &str, tone_hz: u32) -> Phone {
    let address = "127.0.0.75".parse().expect("an address");
    let phone = Phone::new(address, user, &cluster.password(user), tone_hz);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
    phone
}

/// Dials a feature code and waits for the confirmation tone and hang-up.
pub(crate) fn dials(cluster: &Cluster, phone: &Phone, code: &str) {
    let call = phone.call(cluster.service(0), code);
    assert!(call.answered(DEADLINE), "{code}: {:?}", call.view());
    let over = call.ended(DEADLINE).expect("the PBX hangs up after the confirmation tone");
    assert!(over.ended_by_peer, "{code}: {over:?}");
}

pub(crate) fn done(cluster: &Cluster, words: &[&str]) -> String {
    let (code, out, err) = cluster.command(words);
    assert_eq!(code, 0, "{words:?}: {err}");
    out
}

pub(crate) fn talk(caller: &Call, called: &Call, [caller_hz, called_hz]: [u32; 2]) {
    hears(caller, called_hz, "the caller");
    hears(called, caller_hz, "the callee");
}

/// Waits for the CDR of the only call between these numbers.
fn record(cluster: &Cluster, from: &str, to: &str) -> Value {
    eventually(DEADLINE, "the CDR is written", || {
        let records = cluster.any_api().cdrs()?;
        let own = |row: &Value| row["from"] == from && row["to"] == to;
        let mut own = records.into_iter().filter(own);
        let first = own.next()?;
        assert!(own.next().is_none(), "duplicate CDR");
        Some(first)
    })
}

#[test]
#[ignore = "make test-long PART=failover"]
fn forwards_set_at_a_phone_outlive_the_node_that_took_them() {
    let mut cluster = Cluster::start("basic.toml");
    let caller = phone(&cluster, "1003", 440);
    let away = phone(&cluster, "1004", 620);
    let colleague = phone(&cluster, "1005", 880);
    colleague.set_policy(AT_ONCE);
    dials(&cluster, &away, "*711005");
    let holder = cluster.holder(cluster.service(0));
    cluster.kill(holder);
    let call = caller.call(cluster.service(0), "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let taken = colleague.incoming(0, DEADLINE).expect("the target rings");
    talk(&call, &taken, [440, 880]);
    let invite = taken.peer_message();
    let told = invite.header("Diversion").unwrap_or_default();
    assert!(told.contains("sip:1004@") && told.contains("reason=unconditional"), "{told:?}");
    let history = invite.header("History-Info").unwrap_or_default();
    assert!(history.contains("index=1.1"), "{history:?}");
    call.hang_up();
    taken.ended(DEADLINE).expect("the target is disconnected");
    assert!(away.calls().iter().all(|call| !call.view().incoming));
    let record = record(&cluster, "1003", "1004");
    let segments = record["segments"].as_array().expect("segments");
    let forwarded = segments.iter().find(|one| one["kind"] == "ring");
    let forwarded = forwarded.expect("a ring segment");
    assert_eq!(forwarded["forwarded_by"], serde_json::json!(["1004"]));

    // Set forward-on-busy and DND through the CLI.
    let busy = ["extension", "forward", "1004", "--none", "--busy", "1005"];
    done(&cluster, &busy);
    done(&cluster, &["extension", "dnd", "1004", "on"]);
    let shown = done(&cluster, &["--output", "json", "extension", "show", "1004"]);
    let shown: Value = serde_json::from_str(&shown).expect("JSON");
    assert_eq!(shown["forwards"], serde_json::json!({ "busy": "1005" }));
    assert_eq!(shown["do_not_disturb"], true);
    let call = caller.call(cluster.service(1), "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    dials(&cluster, &away, "*70");
    let refused = caller.call(cluster.service(1), "1004");
    let refused = refused.ended(DEADLINE).expect("the call is rejected");
    assert_eq!(refused.status, Some(486));
    let (code, _, err) = cluster.command(&["extension", "forward", "1004", "--always", "777"]);
    assert_eq!(code, 1, "{err}");
}

/// Adds the ring group `office` at 600 to the basic site: 1004 and 1005 in sequence, then the queue.
fn with_group(site: &std::path::Path) {
    let path = site.join("basic.toml");
    let text = std::fs::read_to_string(&path).expect("the site");
    let group = "\n[[ring_group]]\nname = \"office\"\nnumbers = [\"600\"]\n\
        members = [\"1004-1005\"]\nring = \"in_turn\"\nring_s = 4\notherwise = \"queue:main\"\n";
    std::fs::write(&path, text + group).expect("writable site file");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn ring_group_rings_in_turn_and_leads_to_a_queue() {
    let cluster = Cluster::start_with("basic.toml", with_group);
    let caller = phone(&cluster, "1003", 440);
    let first = phone(&cluster, "1004", 620);
    let second = phone(&cluster, "1005", 880);
    let call = caller.call(cluster.service(0), "600");
    let rang = first.incoming(0, DEADLINE).expect("the first member rings");
    rang.ended(DEADLINE).expect("the first member times out");
    let taken = second.incoming(0, DEADLINE).expect("the second member rings");
    taken.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    talk(&call, &taken, [440, 880]);
    call.hang_up();
    done(&cluster, &["extension", "dnd", "1004", "on"]);
    done(&cluster, &["extension", "dnd", "1005", "on"]);
    let call = caller.call(cluster.service(1), "600");
    assert!(call.answered(DEADLINE), "the queue answers: {:?}", call.view());
    hears(&call, MUSIC_HZ, "the queued caller");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn command_rings_the_extension_and_then_the_other_side() {
    let cluster = Cluster::start("basic.toml");
    let caller = phone(&cluster, "1003", 440);
    let called = phone(&cluster, "1004", 620);
    called.set_policy(AT_ONCE);
    let mut events = cluster.any_api().events("").expect("an event stream");
    let id = done(&cluster, &["call", "dial", "1003", "1004", "--auto-answer"]);
    let prompt = caller.incoming(0, DEADLINE).expect("the extension rings first");
    let invite = prompt.peer_message();
    assert_eq!(prompt.view().peer, "1004", "the caller ID shows the destination");
    let asked = invite.header("Call-Info").unwrap_or_default();
    assert!(asked.contains("answer-after=0"), "{asked:?}");
    assert!(called.calls().is_empty(), "the destination is dialled only after the answer");
    prompt.answer();
    let taken = called.incoming(0, DEADLINE).expect("the destination rings");
    assert_eq!(taken.view().peer, "1003");
    talk(&prompt, &taken, [440, 620]);
    taken.hang_up();
    prompt.ended(DEADLINE).expect("the extension is disconnected");
    let record = record(&cluster, "1003", "1004");
    assert_eq!(record["disposition"], "answered");
    assert_eq!(record["call"], id.trim());
    let outcome = eventually(DEADLINE, "the outcome event", || {
        let event = events.poll().ok()??;
        (event["type"] == "command.outcome").then_some(event)
    });
    assert_eq!(outcome["call"], id.trim());
    let (code, _, err) = cluster.command(&["call", "dial", "1003", "112"]);
    assert_eq!(code, 1, "{err}");
}

#[test]
fn second_caller_finds_a_phone_busy_that_takes_one_call() {
    let cluster = Cluster::single_with("basic.toml", |site| {
        let path = site.join("basic.toml");
        let text = std::fs::read_to_string(&path).expect("the site");
        let door = "\n[[extension]]\nrange = \"1030\"\ncall_waiting = false\n";
        std::fs::write(&path, text + door).expect("writable site file");
    });
    let one = phone(&cluster, "1030", 440);
    let caller = phone(&cluster, "1003", 620);
    let other = phone(&cluster, "1004", 880);
    one.set_policy(AT_ONCE);
    other.set_policy(AT_ONCE);
    let first = caller.call(cluster.service(0), "1030");
    assert!(first.answered(DEADLINE), "{:?}", first.view());
    let second = other.call(cluster.service(1), "1030");
    let second = second.ended(DEADLINE).expect("the call is rejected");
    assert_eq!(second.status, Some(486));
    done(&cluster, &["extension", "forward", "1030", "--busy", "1004"]);
    let third = caller.call(cluster.service(1), "1030");
    assert!(third.answered(DEADLINE), "{:?}", third.view());
    assert!(other.incoming(1, DEADLINE).is_some(), "the call is forwarded on busy");
}
