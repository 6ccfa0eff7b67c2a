//! Call forwarding, DND, ring groups and click-to-call.

use std::time::Duration;

use serde_json::Value;
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::assert_tone;

const AUTO_ANSWER: Policy = Policy::Answer { after: Duration::ZERO, talk_time: None };

pub(crate) fn phone(cluster: &Cluster, user: &str, tone_hz: u32) -> Phone {
    let address = "127.0.0.75".parse().expect("an address");
    let phone = Phone::new(address, user, &cluster.password(user), tone_hz);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
    phone
}

/// Dials a feature code and waits for the confirmation tone and hang-up.
pub(crate) fn dial_feature_code(cluster: &Cluster, phone: &Phone, code: &str) {
    let call = phone.call(cluster.service(0), code);
    assert!(call.answered(DEADLINE), "{code}: {:?}", call.view());
    let view = call.ended(DEADLINE).expect("the PBX hangs up after the confirmation tone");
    assert!(view.ended_by_peer, "{code}: {view:?}");
}

pub(crate) fn run_cli(cluster: &Cluster, args: &[&str]) -> String {
    let (code, out, err) = cluster.command(args);
    assert_eq!(code, 0, "{args:?}: {err}");
    out
}

pub(crate) fn assert_two_way_audio(caller: &Call, callee: &Call, [caller_hz, callee_hz]: [u32; 2]) {
    assert_tone(caller, callee_hz, "the caller");
    assert_tone(callee, caller_hz, "the callee");
}

/// Waits for the CDR of the only call between these numbers.
fn wait_for_cdr(cluster: &Cluster, from: &str, to: &str) -> Value {
    eventually(DEADLINE, "the CDR is written", || {
        let records = cluster.any_api().cdrs()?;
        let is_match = |row: &Value| row["from"] == from && row["to"] == to;
        let mut matching = records.into_iter().filter(is_match);
        let first = matching.next()?;
        assert!(matching.next().is_none(), "duplicate CDR");
        Some(first)
    })
}

#[test]
#[ignore = "make test-long PART=failover"]
fn forwarding_set_by_feature_code_survives_failover() {
    let mut cluster = Cluster::start("basic.toml");
    let caller = phone(&cluster, "1003", 440);
    let forwarder = phone(&cluster, "1004", 620);
    let target = phone(&cluster, "1005", 880);
    target.set_policy(AUTO_ANSWER);
    dial_feature_code(&cluster, &forwarder, "*711005");
    let holder = cluster.holder(cluster.service(0));
    cluster.kill(holder);
    let call = caller.call(cluster.service(0), "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let incoming = target.incoming(0, DEADLINE).expect("the target rings");
    assert_two_way_audio(&call, &incoming, [440, 880]);
    let invite = incoming.peer_message();
    let diversion = invite.header("Diversion").unwrap_or_default();
    assert!(diversion.contains("sip:1004@") && diversion.contains("reason=unconditional"), "{diversion:?}");
    let history = invite.header("History-Info").unwrap_or_default();
    assert!(history.contains("index=1.1"), "{history:?}");
    call.hang_up();
    incoming.ended(DEADLINE).expect("the target is disconnected");
    assert!(forwarder.calls().iter().all(|call| !call.view().incoming));
    let cdr = wait_for_cdr(&cluster, "1003", "1004");
    let segments = cdr["segments"].as_array().expect("segments");
    let forwarded = segments.iter().find(|segment| segment["kind"] == "ring");
    let forwarded = forwarded.expect("a ring segment");
    assert_eq!(forwarded["forwarded_by"], serde_json::json!(["1004"]));

    // Set forward-on-busy and DND through the CLI.
    let busy = ["extension", "forward", "1004", "--none", "--busy", "1005"];
    run_cli(&cluster, &busy);
    run_cli(&cluster, &["extension", "dnd", "1004", "on"]);
    let extension = run_cli(&cluster, &["--output", "json", "extension", "show", "1004"]);
    let extension: Value = serde_json::from_str(&extension).expect("JSON");
    assert_eq!(extension["forwards"], serde_json::json!({ "busy": "1005" }));
    assert_eq!(extension["do_not_disturb"], true);
    let call = caller.call(cluster.service(1), "1004");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.hang_up();
    dial_feature_code(&cluster, &forwarder, "*70");
    let refused = caller.call(cluster.service(1), "1004");
    let refused = refused.ended(DEADLINE).expect("the call is rejected");
    assert_eq!(refused.status, Some(486));
    let (code, _, err) = cluster.command(&["extension", "forward", "1004", "--always", "777"]);
    assert_eq!(code, 1, "{err}");
}

/// Adds the ring group `office` at 600 to the basic site: 1004 and 1005 in sequence, then the queue.
fn add_ring_group(site: &std::path::Path) {
    let path = site.join("basic.toml");
    let text = std::fs::read_to_string(&path).expect("the site");
    let group = "\n[[ring_group]]\nname = \"office\"\nnumbers = [\"600\"]\n\
        members = [\"1004-1005\"]\nring = \"in_turn\"\nring_s = 4\notherwise = \"queue:main\"\n";
    std::fs::write(&path, text + group).expect("writable site file");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn sequential_ring_group_overflows_to_a_queue() {
    let cluster = Cluster::start_with("basic.toml", add_ring_group);
    let caller = phone(&cluster, "1003", 440);
    let first = phone(&cluster, "1004", 620);
    let second = phone(&cluster, "1005", 880);
    let call = caller.call(cluster.service(0), "600");
    let first_leg = first.incoming(0, DEADLINE).expect("the first member rings");
    first_leg.ended(DEADLINE).expect("the first member times out");
    let incoming = second.incoming(0, DEADLINE).expect("the second member rings");
    incoming.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    assert_two_way_audio(&call, &incoming, [440, 880]);
    call.hang_up();
    run_cli(&cluster, &["extension", "dnd", "1004", "on"]);
    run_cli(&cluster, &["extension", "dnd", "1005", "on"]);
    let call = caller.call(cluster.service(1), "600");
    assert!(call.answered(DEADLINE), "the queue answers: {:?}", call.view());
    assert_tone(&call, MUSIC_HZ, "the queued caller");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn click_to_call_rings_extension_then_destination() {
    let cluster = Cluster::start("basic.toml");
    let caller = phone(&cluster, "1003", 440);
    let callee = phone(&cluster, "1004", 620);
    callee.set_policy(AUTO_ANSWER);
    let mut events = cluster.any_api().events("").expect("an event stream");
    let id = run_cli(&cluster, &["call", "dial", "1003", "1004", "--auto-answer"]);
    let first_leg = caller.incoming(0, DEADLINE).expect("the extension rings first");
    let invite = first_leg.peer_message();
    assert_eq!(first_leg.view().peer, "1004", "the caller ID shows the destination");
    let call_info = invite.header("Call-Info").unwrap_or_default();
    assert!(call_info.contains("answer-after=0"), "{call_info:?}");
    assert!(callee.calls().is_empty(), "the destination is dialled only after the answer");
    first_leg.answer();
    let incoming = callee.incoming(0, DEADLINE).expect("the destination rings");
    assert_eq!(incoming.view().peer, "1003");
    assert_two_way_audio(&first_leg, &incoming, [440, 620]);
    incoming.hang_up();
    first_leg.ended(DEADLINE).expect("the extension is disconnected");
    let cdr = wait_for_cdr(&cluster, "1003", "1004");
    assert_eq!(cdr["disposition"], "answered");
    assert_eq!(cdr["call"], id.trim());
    let outcome = eventually(DEADLINE, "the outcome event", || {
        let event = events.poll().ok()??;
        (event["type"] == "command.outcome").then_some(event)
    });
    assert_eq!(outcome["call"], id.trim());
    let (code, _, err) = cluster.command(&["call", "dial", "1003", "112"]);
    assert_eq!(code, 1, "{err}");
}

#[test]
fn second_call_gets_busy_without_call_waiting() {
    let cluster = Cluster::single_with("basic.toml", |site| {
        let path = site.join("basic.toml");
        let text = std::fs::read_to_string(&path).expect("the site");
        let extension = "\n[[extension]]\nrange = \"1030\"\ncall_waiting = false\n";
        std::fs::write(&path, text + extension).expect("writable site file");
    });
    let callee = phone(&cluster, "1030", 440);
    let caller = phone(&cluster, "1003", 620);
    let other = phone(&cluster, "1004", 880);
    callee.set_policy(AUTO_ANSWER);
    other.set_policy(AUTO_ANSWER);
    let first = caller.call(cluster.service(0), "1030");
    assert!(first.answered(DEADLINE), "{:?}", first.view());
    let second = other.call(cluster.service(1), "1030");
    let second = second.ended(DEADLINE).expect("the call is rejected");
    assert_eq!(second.status, Some(486));
    run_cli(&cluster, &["extension", "forward", "1030", "--busy", "1004"]);
    let third = caller.call(cluster.service(1), "1030");
    assert!(third.answered(DEADLINE), "{:?}", third.view());
    assert!(other.incoming(1, DEADLINE).is_some(), "the call is forwarded on busy");
}
