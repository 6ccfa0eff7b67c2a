//! Call quality: a party that sends no audio is flagged and alarmed on every node, and CDRs report each leg's quality.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{assert_tone, auto_answer};
use crate::operations::alarms::{wait_for_alarm, wait_for_alarm_cleared};

/// The documented detection time is three seconds. A loaded test machine may take longer, but more than this is a bug.
const DETECTION_MAX: Duration = Duration::from_secs(6);

/// The latest CDR from this number, once there are `count` of them.
fn latest_cdr(cluster: &Cluster, from: &str, count: usize) -> Value {
    eventually(DEADLINE, "the call has a CDR", || {
        let mut cdrs = cluster.any_api().cdrs()?;
        cdrs.retain(|row| row["from"] == from);
        (cdrs.len() == count).then(|| cdrs.pop())?
    })
}

/// The CDR's quality entry for the audio from this party.
fn quality_from(cdr: &Value, party: &str) -> Value {
    let entries = cdr["quality"].as_array().expect("a list");
    let mut matching = entries.iter().filter(|entry| entry["way"] == "from" && entry["party"] == party);
    matching.next().unwrap_or_else(|| panic!("{party}: {cdr:#}")).clone()
}

/// Connects two muted phones. `prior_calls` is the number of calls that the callee has already received.
fn silent_call(cluster: &Cluster, (caller, callee): (&Phone, &Phone), prior_calls: usize) -> Call {
    callee.set_policy(Policy::Ring);
    let call = caller.call(cluster.service(0), callee.user());
    call.audio().set_muted(true);
    let callee_leg = callee.incoming(prior_calls, DEADLINE).expect("the callee rings");
    callee_leg.audio().set_muted(true);
    callee_leg.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call
}

#[test]
fn missing_audio_is_reported_on_every_node() {
    let cluster = Cluster::start("office.toml");
    let phone = |user: &str, hz: u32| {
        // Each phone has its own IP address, as desk phones do.
        let address = format!("127.0.0.8{}", user.trim_start_matches("100"));
        let address = address.parse().expect("an address");
        let phone = Phone::new(address, user, &cluster.password(user), hz);
        assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
        phone
    };
    let (caller, callee) = (phone("1001", 440), phone("1002", 620));
    auto_answer(&callee);
    let call = caller.call(cluster.service(0), "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee rings");
    assert_tone(&call, 620, "audio to the caller");
    assert_tone(&callee_leg, 440, "audio to the callee");

    println!("the callee stops sending audio");
    callee_leg.audio().set_muted(true);
    let started = Instant::now();
    for api in cluster.apis() {
        eventually(DEADLINE, "the call is flagged", || {
            let calls = api.list("/v1/calls")?;
            (calls.first()?["no_sound_from"] == json!(["1002"])).then_some(())
        });
    }
    latency::record("every node flags the call", started.elapsed(), DETECTION_MAX);
    let alarm = wait_for_alarm(&cluster, 2, "SW0636");
    let what = alarm["what"].as_str().unwrap_or_default();
    assert!(what.contains("no audio from 1002: 1001 hears nothing"), "{what}");
    callee_leg.audio().set_muted(false);
    wait_for_alarm_cleared(&cluster, 2, "SW0636");
    assert_tone(&call, 620, "audio to the caller after unmuting");
    call.hang_up();
    let cdr = latest_cdr(&cluster, "1001", 1);
    assert_eq!(cdr["no_sound_from"], json!([]), "{cdr:#}");
    let entry = quality_from(&cdr, "1002");
    assert!(entry["silent_ms"].as_u64() >= Some(2_000), "{entry}");
    assert!(entry["mos"].as_f64() > Some(3.6), "{entry}");
    assert_eq!(quality_from(&cdr, "1001")["silent_ms"], Value::Null);

    println!("calls that never have audio");
    let others = ["1003", "1004", "1005", "1006"].map(|user| phone(user, 500));
    let call = silent_call(&cluster, (&caller, &callee), 1);
    let [a, b, c, d] = &others;
    let other_calls = [(a, b), (c, d)].map(|pair| silent_call(&cluster, pair, 0));
    assert_eq!(wait_for_alarm(&cluster, 2, "SW0644")["severity"], "critical");
    other_calls.iter().for_each(Call::hang_up);
    call.hang_up();
    let silent_cdr = latest_cdr(&cluster, "1001", 2);
    assert_eq!(silent_cdr["disposition"], "answered");
    assert_eq!(silent_cdr["no_sound_from"], json!(["1001", "1002"]), "{silent_cdr:#}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
