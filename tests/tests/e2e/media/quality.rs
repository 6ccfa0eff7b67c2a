//! Call quality: a party that sends no audio is flagged and alarmed on every node, and CDRs report each leg's quality.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{answers, hears};
use crate::operations::alarms::{is_over, stands};

/// The documented detection time is three seconds. A loaded test machine may take longer, but more than this is a bug.
const BROKEN: Duration = Duration::from_secs(6);

/// The latest CDR from this number, once there are `count` of them.
fn record(cluster: &Cluster, from: &str, count: usize) -> Value {
    eventually(DEADLINE, "the call has a CDR", || {
        let mut records = cluster.any_api().cdrs()?;
        records.retain(|row| row["from"] == from);
        (records.len() == count).then(|| records.pop())?
    })
}

/// The CDR's quality entry for the audio from this party.
fn sound_from(record: &Value, party: &str) -> Value {
    let lines = record["quality"].as_array().expect("a list");
    let mut own = lines.iter().filter(|line| line["way"] == "from" && line["party"] == party);
    own.next().unwrap_or_else(|| panic!("{party}: {record:#}")).clone()
}

/// Connects two muted phones. `prior_calls` is the number of calls that the callee has already received.
fn unheard(cluster: &Cluster, (caller, called): (&Phone, &Phone), before: usize) -> Call {
    called.set_policy(Policy::Ring);
    let call = caller.call(cluster.service(0), called.user());
    call.audio().set_muted(true);
    let other = called.incoming(before, DEADLINE).expect("the callee rings");
    other.audio().set_muted(true);
    other.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call
}

#[test]
fn party_who_is_not_heard_is_told_at_every_node() {
    let cluster = Cluster::start("office.toml");
    let phone = |user: &str, hz: u32| {
        // Each phone has its own IP address, as desk phones do.
        let address = format!("127.0.0.8{}", user.trim_start_matches("100"));
        let address = address.parse().expect("an address");
        let phone = Phone::new(address, user, &cluster.password(user), hz);
        assert_eq!(phone.register(cluster.service(0), 600), Some(200), "{user}");
        phone
    };
    let (caller, called) = (phone("1001", 440), phone("1002", 620));
    answers(&called);
    let call = caller.call(cluster.service(0), "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let other = called.incoming(0, DEADLINE).expect("the callee rings");
    hears(&call, 620, "audio to the caller");
    hears(&other, 440, "audio to the callee");

    println!("the callee stops sending audio");
    other.audio().set_muted(true);
    let began = Instant::now();
    for api in cluster.apis() {
        eventually(DEADLINE, "the call is flagged", || {
            let calls = api.list("/v1/calls")?;
            (calls.first()?["no_sound_from"] == json!(["1002"])).then_some(())
        });
    }
    latency::record("every node flags the call", began.elapsed(), BROKEN);
    let alarm = stands(&cluster, 2, "SW0636");
    let what = alarm["what"].as_str().unwrap_or_default();
    assert!(what.contains("no audio from 1002: 1001 hears nothing"), "{what}");
    other.audio().set_muted(false);
    is_over(&cluster, 2, "SW0636");
    hears(&call, 620, "audio to the caller after unmuting");
    call.hang_up();
    let sounded = record(&cluster, "1001", 1);
    assert_eq!(sounded["no_sound_from"], json!([]), "{sounded:#}");
    let line = sound_from(&sounded, "1002");
    assert!(line["silent_ms"].as_u64() >= Some(2_000), "{line}");
    assert!(line["mos"].as_f64() > Some(3.6), "{line}");
    assert_eq!(sound_from(&sounded, "1001")["silent_ms"], Value::Null);

    println!("calls that never have audio");
    let others = ["1003", "1004", "1005", "1006"].map(|user| phone(user, 500));
    let call = unheard(&cluster, (&caller, &called), 1);
    let [one, two, three, four] = &others;
    let more = [(one, two), (three, four)].map(|pair| unheard(&cluster, pair, 0));
    assert_eq!(stands(&cluster, 2, "SW0644")["severity"], "critical");
    more.iter().for_each(Call::hang_up);
    call.hang_up();
    let silent = record(&cluster, "1001", 2);
    assert_eq!(silent["disposition"], "answered");
    assert_eq!(silent["no_sound_from"], json!(["1001", "1002"]), "{silent:#}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
