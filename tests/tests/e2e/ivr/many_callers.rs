//! Two hundred concurrent callers in the demo's IVR. Each sends DTMF for a minute, and every prompt must play without a
//! gap.

use std::net::IpAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::agent_calls::quantile;
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::rtp_stream::{JITTER_BUFFER, StreamStats};

/// The number of callers. They share three extensions, because each is limited to 100 concurrent calls.
const CALLERS: usize = 200;
/// The delay between new calls, which keeps the call rate at a tenth of the per-source rate limit.
const CALL_INTERVAL: Duration = Duration::from_millis(20);
/// Each caller's DTMF input, with its time in seconds after the answer. The caller selects English, then makes three
/// order enquiries with the customer number. A prompt lasts several seconds, so most of these digits interrupt one.
const DTMF_SCRIPT: [(u64, &str); 7] =
    [(4, "1"), (9, "1"), (14, "1234"), (25, "1"), (30, "1234"), (41, "1"), (46, "1234")];
/// The caller hangs up after this many seconds.
const CALL_SECS: u64 = 58;
/// Prompts per call: the two menus, and for each order an input prompt, two replies and a menu.
const PROMPTS: u64 = 2 + 3 * 4;
/// The minimum number of RTP packets that each caller must receive. Prompts play for more than two thirds of the call.
const PACKETS_MIN: u64 = CALL_SECS * 50 * 2 / 3;
/// One packet in this many may arrive late, and one prompt in a hundred may stall briefly, because the phones share the
/// CPUs with the nodes.
const PACKETS_PER_LATE_PACKET: u64 = 1_000;

/// Calls the IVR from all phones, and waits until every call is answered.
fn call_all(cluster: &Cluster, phones: &[Phone]) -> Vec<Call> {
    let calls = (0..CALLERS).map(|number| {
        std::thread::sleep(CALL_INTERVAL);
        let server = cluster.service(number % cluster.sip().len());
        phones[number % phones.len()].call(server, "4000")
    });
    let calls: Vec<Call> = calls.collect();
    for call in &calls {
        assert!(call.answered(DEADLINE), "{:?}", call.view());
    }
    calls
}

/// Sends every caller's digits on schedule, and returns after `CALL_SECS`.
fn run_dtmf_script(calls: &[Call]) {
    let mut schedule: Vec<(Instant, usize, &str)> = Vec::new();
    for (index, call) in calls.iter().enumerate() {
        let answered = call.view().answered.expect("the call is answered");
        let due = |seconds: u64| answered + Duration::from_secs(seconds);
        schedule.extend(DTMF_SCRIPT.map(|(seconds, digits)| (due(seconds), index, digits)));
        schedule.push((due(CALL_SECS), index, ""));
    }
    schedule.sort_unstable();
    for (due, index, digits) in schedule {
        std::thread::sleep(due.saturating_duration_since(Instant::now()));
        calls[index].audio().send_dtmf(digits);
    }
}

/// Prints and checks the RTP statistics of all callers.
fn check_streams(streams: &[StreamStats]) {
    let sum = |count: fn(&StreamStats) -> u64| streams.iter().map(count).sum::<u64>();
    let (packets, late) = (sum(|stream| stream.packets), sum(|stream| stream.late));
    let audio_secs = streams.iter().map(|stream| stream.packets as f64 / 50.0);
    let audio_secs: Vec<f64> = audio_secs.collect();
    // A stalled prompt resumes as a new talkspurt.
    let interrupted = sum(|stream| stream.talkspurts.saturating_sub(PROMPTS));
    println!(
        "{CALLERS} callers received {:.0} to {:.0} s of audio each, and {interrupted} prompts stalled; \
         of {packets} packets {} are missing, {} have a wrong timestamp, {late} arrived more than {} ms \
         late",
        quantile(&audio_secs, 0.0),
        quantile(&audio_secs, 1.0),
        sum(|stream| stream.missing),
        sum(|stream| stream.mistimed),
        JITTER_BUFFER.as_millis(),
    );
    for stream in streams {
        assert_eq!((stream.missing, stream.mistimed), (0, 0), "{stream:?}");
        assert!(stream.packets >= PACKETS_MIN, "{stream:?}");
        // Allow for the silence between words.
        assert!(stream.audible * 5 > stream.packets * 2, "{stream:?}");
    }
    assert!(late * PACKETS_PER_LATE_PACKET <= packets, "{late} of {packets}");
    let prompts = PROMPTS * streams.len() as u64;
    assert!(interrupted * 100 <= prompts, "{interrupted} of {prompts}");
}

/// The digits entered in a call, each with its menu or flow, from the CDR.
fn ivr_inputs(cdr: &Value) -> Vec<(String, String)> {
    let segments = cdr["segments"].as_array().into_iter().flatten();
    let menus = segments.filter(|segment| segment["kind"] == "menu");
    let inputs = menus.flat_map(|segment| {
        let name = segment["with"].as_str().unwrap_or_default();
        let keys = segment["keys"].as_array().into_iter().flatten();
        let keys = keys.filter_map(Value::as_str);
        keys.map(move |keys| (name.to_owned(), keys.to_owned()))
    });
    inputs.collect()
}

#[test]
#[ignore = "make test-long PART=load"]
fn prompts_play_without_gaps_for_two_hundred_callers() {
    let cluster = Cluster::sample();
    eventually(DEADLINE, "the demo's customers are loaded", || {
        let customer = cluster.any_api().get("/v1/customers/1234").ok()?;
        (customer.status == 200).then_some(())
    });
    // The demo trusts this address, so the per-source rate limit does not apply.
    let trusted = IpAddr::from([127, 0, 0, 1]);
    let phone = |user: &str| Phone::new(trusted, user, &cluster.password(user), 440);
    let phones = ["1001", "1002", "1003"].map(phone);
    let calls = call_all(&cluster, &phones);
    eventually(DEADLINE, "all callers are in menus", || {
        let listed = cluster.any_api().list("/v1/calls")?;
        let in_menus = listed.iter().filter(|call| call["menu"].is_string());
        (in_menus.count() == CALLERS).then_some(())
    });
    let (before, started) = (cluster.cpu_ms(), Instant::now());
    run_dtmf_script(&calls);
    let cpu_ms = cluster.cpu_ms() - before;
    let per_caller = cpu_ms / started.elapsed().as_secs_f64() / CALLERS as f64;
    println!("CPU per caller across the three nodes: {per_caller:.2} ms/s");

    let streams = calls.iter().map(|call| call.audio().counts().stream);
    let streams: Vec<StreamStats> = streams.collect();
    for call in &calls {
        assert!(call.view().ended.is_none(), "{:?}", call.view());
        call.hang_up();
    }
    check_streams(&streams);
    let cdrs = eventually(DEADLINE, "each call has a CDR", || {
        let cdrs = cluster.any_api().cdrs()?;
        (cdrs.len() >= CALLERS).then_some(cdrs)
    });
    let order = [("menu:english", "1"), ("flow:order", "1234")];
    let expected = [&[("menu:main", "1")][..], &order, &order, &order].concat();
    for cdr in &cdrs {
        let inputs = ivr_inputs(cdr);
        let inputs: Vec<(&str, &str)> = inputs.iter().map(|(a, b)| (&**a, &**b)).collect();
        assert_eq!(inputs, expected, "{cdr:#}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
