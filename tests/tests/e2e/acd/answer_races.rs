//! Races around an agent's answer, with real phones: the agent announcement before bridging, how soon other phones stop
//! ringing, and answers that cross the caller's hangup or the offer's timeout.
//!
//! Timings are printed. The asserted limits are loose, so that a busy machine does not fail the tests.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::capture::{Capture, CapturedMessage};
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone;

/// Rounds per measurement.
const ROUNDS: usize = 10;
/// Tone and length of the agent announcement.
const SALES_HZ: u32 = 1_200;
const SALES_S: u32 = 3;
/// The tones of agents and callers.
const AGENT_HZ: u32 = 700;
const CALLER_HZ: u32 = 440;
/// Concurrent callers whose agents answer just as the offer expires, and the number of rounds.
const RACERS: usize = 10;
const RACES: usize = 5;

fn start() -> Cluster {
    start_with(|_| {})
}

fn start_with(change: impl FnOnce(&mut String)) -> Cluster {
    Cluster::start_with("races.toml", |dir| {
        tone::write_wav(&dir.join("sales.wav"), SALES_HZ, SALES_S);
        let file = dir.join("races.toml");
        let mut text = std::fs::read_to_string(&file).expect("the site file exists");
        change(&mut text);
        std::fs::write(&file, text).expect("writable directory");
    })
}

fn device(last_octet: u8, port: u16) -> Phone {
    let address = SocketAddr::from(([127, 0, 0, last_octet], port));
    Phone::at(address, "agent", "", AGENT_HZ)
}

fn caller(number: &str) -> Phone {
    Phone::new(IpAddr::from([127, 0, 0, 84]), number, "", CALLER_HZ)
}

/// True if the most recent audio is neither silence nor one of the test's tones.
fn is_speech(call: &Call) -> bool {
    let samples = call.audio().recent_samples(Duration::from_millis(300));
    let peak = samples.iter().map(|sample| sample.unsigned_abs()).max();
    let tones = [MUSIC_HZ, SALES_HZ, AGENT_HZ, CALLER_HZ];
    samples.len() >= 2_400
        && peak.is_some_and(|peak| peak > 1_000)
        && tones.iter().all(|&hz| tone::energy_ratio(&samples, 8_000, hz) < 0.3)
}

fn wait_ready(api: &Api, count: usize) {
    eventually(DEADLINE, "the agents are ready", || {
        let agents = api.list("/v1/agents")?;
        let ready = agents.iter().filter(|agent| agent["state"] == "ready");
        (ready.count() >= count).then_some(())
    });
}

fn agent_state(api: &Api, id: &str) -> Option<String> {
    let agents = api.list("/v1/agents")?;
    let mut agents = agents.iter();
    let agent = agents.find(|agent| agent["id"].as_str().is_some_and(|agent_id| agent_id.ends_with(id)))?;
    agent["state"].as_str().map(str::to_owned)
}

/// One statistic of a queue.
fn queue_stat(api: &Api, queue: &str, name: &str) -> Option<u64> {
    let rows = api.list("/v1/figures")?;
    let row = rows.iter().find(|row| row["queue"] == queue)?;
    row[name].as_u64()
}

fn cdrs_from(api: &Api, number: &str) -> Option<Vec<Value>> {
    let rows = api.cdrs()?.into_iter();
    Some(rows.filter(|row| row["from"] == number).collect())
}

/// Prints the median and maximum of `times`, and records the maximum.
fn report_latency(label: &str, mut times: Vec<Duration>) {
    times.sort();
    let ms = |time: Option<&Duration>| time.map_or(0.0, |time| time.as_secs_f64() * 1_000.0);
    println!(
        "{label}: p50 {:.1} ms, max {:.1} ms, {} rounds",
        ms(times.get(times.len() / 2)),
        ms(times.last()),
        times.len()
    );
    let slowest = times.last().copied().unwrap_or_default();
    latency::record(label, slowest, Duration::from_secs(1));
}

/// The time from each message that satisfies `first` to the last of the next `count` messages
/// that satisfy `then`.
fn intervals(
    captured: &[CapturedMessage],
    first: impl Fn(&CapturedMessage) -> bool,
    then: impl Fn(&CapturedMessage) -> bool,
    count: usize,
) -> Vec<Duration> {
    let mut times = Vec::new();
    let mut rest = captured;
    while let Some(index) = rest.iter().position(&first) {
        let started = rest[index].at;
        rest = &rest[index + 1..];
        let until = rest.iter().position(&first).unwrap_or(rest.len());
        let last = rest[..until].iter().filter(|message| then(message)).nth(count - 1);
        if let Some(last) = last {
            times.push(Duration::from_secs_f64((last.at - started).max(0.0)));
        }
    }
    times
}

fn is_request(message: &CapturedMessage, method: &str) -> bool {
    message.method.as_deref() == Some(method)
}

#[test]
fn agent_announcement_plays_before_bridging() {
    let cluster = start();
    let api = cluster.any_api();
    let agent = device(64, 6_064);
    let caller = caller("5550001");
    wait_ready(&api, 7);

    let call = caller.call(cluster.service(0), "4010");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the caller waits with music");
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");
    offer.answer();
    let answered = Instant::now();
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(SALES_HZ)).expect("the agent hears the announcement");
    assert_eq!(agent_state(&api, "b1").as_deref(), Some("talking"));
    call.audio().clear_samples();
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the caller still hears music");
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(CALLER_HZ)).expect("then the agent hears the caller");
    let bridged = answered.elapsed();
    call.wait(DEADLINE, |_| call.audio().detects_tone(AGENT_HZ)).expect("the caller hears the agent");
    println!("an announcement of {SALES_S} s: bridged after {bridged:?}");
    assert!(bridged >= Duration::from_secs(u64::from(SALES_S)), "{bridged:?}");
    call.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");

    println!("a DTMF digit skips the announcement");
    let call = caller.call(cluster.service(2), "4010");
    let offer = agent.incoming(1, DEADLINE).expect("the call is offered");
    offer.answer();
    let answered = Instant::now();
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(SALES_HZ)).expect("the agent hears the announcement");
    offer.audio().send_dtmf("1");
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(CALLER_HZ)).expect("the agent hears the caller");
    latency::record("bridged after DTMF", answered.elapsed(), Duration::from_secs(SALES_S.into()));

    println!("the caller hangs up during the announcement");
    offer.hang_up();
    call.ended(DEADLINE).expect("the caller's leg ends too");
    let call = caller.call(cluster.service(4), "4010");
    let offer = agent.incoming(2, DEADLINE).expect("the call is offered");
    offer.answer();
    offer.wait(DEADLINE, |_| offer.audio().detects_tone(SALES_HZ)).expect("the agent hears the announcement");
    call.hang_up();
    let ended = latency::measure(Duration::from_secs(2), "the offer ends", || offer.ended(Duration::ZERO));
    assert!(ended.ended_by_peer);
    let cdrs =
        eventually(DEADLINE, "the CDRs are written", || cdrs_from(&api, "5550001").filter(|rows| rows.len() == 3));
    let answered = |row: &Value| row["disposition"] == "answered" && !row["agent"].is_null();
    assert!(cdrs.iter().all(answered), "{cdrs:#?}");
    let talk_times = cdrs.iter().filter_map(|row| row["talk_ms"].as_u64());
    let longest = talk_times.max().unwrap_or(0);
    assert!(longest >= 1_000 * u64::from(SALES_S), "talk time starts at the answer");
    wait_ready(&api, 7);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn ringing_stops_on_abandon_or_answer_elsewhere() {
    let cluster = start();
    let api = cluster.any_api();
    let (phone, ring_group) = (device(62, 6_062), device(63, 6_063));
    let caller = caller("5550002");
    wait_ready(&api, 7);
    let capture = Capture::start(cluster.service(0).port());

    let mut times = Vec::new();
    for round in 0..ROUNDS {
        let call = caller.call(cluster.service(round % 6), "4008");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let offer = phone.incoming(round, DEADLINE).expect("the call is offered");
        let hung_up_at = Instant::now();
        call.hang_up();
        let ended = offer.ended(DEADLINE).expect("the offer is cancelled").ended;
        times.push(ended.expect("it ended").saturating_duration_since(hung_up_at));
    }
    report_latency("caller hangs up, the agent's phone stops ringing", times);
    assert_eq!(queue_stat(&api, "one", "missed"), Some(0));

    let mut times = Vec::new();
    for round in 0..ROUNDS {
        let call = caller.call(cluster.service(round % 6), "4009");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let offers = eventually(DEADLINE, "five phones ring", || {
            let calls: Vec<Call> = ring_group.calls().into_iter().skip(round * 5).collect();
            (calls.len() == 5).then_some(calls)
        });
        let answered = Instant::now();
        offers[round % 5].answer();
        for (index, other) in offers.iter().enumerate() {
            if index != round % 5 {
                let ended = other.ended(DEADLINE).expect("the offer is cancelled").ended;
                times.push(ended.expect("it ended").saturating_duration_since(answered));
            }
        }
        call.hang_up();
        offers[round % 5].ended(DEADLINE).expect("the agent's leg ends");
        wait_ready(&api, 7);
    }
    report_latency("one of five answers, the others stop ringing", times);
    assert_eq!(queue_stat(&api, "all", "missed"), Some(0));

    match capture.and_then(Capture::finish) {
        None => println!("packet capture is unavailable; these times were measured at the phones"),
        Some(captured) => {
            let caller_ip = IpAddr::from([127, 0, 0, 84]);
            let (phone_ip, group_ip) = (phone.address().ip(), ring_group.address().ip());
            let times = intervals(
                &captured,
                |message| is_request(message, "BYE") && message.from == caller_ip,
                |message| is_request(message, "CANCEL") && message.to == phone_ip,
                1,
            );
            assert_eq!(times.len(), ROUNDS);
            report_latency("captured, from the caller's BYE to the CANCEL", times);
            let times = intervals(
                &captured,
                |message| message.status == Some(200) && message.cseq_method == "INVITE" && message.from == group_ip,
                |message| is_request(message, "CANCEL") && message.to == group_ip,
                4,
            );
            assert_eq!(times.len(), ROUNDS);
            report_latency("captured, from the answer to the last of four CANCELs", times);
        }
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn late_answer_plays_notice_to_agent() {
    let cluster = start();
    let api = cluster.any_api();
    let (phone, ring_group) = (device(62, 6_062), device(63, 6_063));
    phone.set_policy(Policy::RaceCancel);
    ring_group.set_policy(Policy::RaceCancel);
    let (first, second) = (caller("5550003"), caller("5550004"));
    wait_ready(&api, 7);

    let call = first.call(cluster.service(1), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let offer = phone.incoming(0, DEADLINE).expect("the call is offered");
    call.hang_up();
    // The second caller waits while the agent still hears the notice about the first.
    let waiting = second.call(cluster.service(3), "4008");
    let notice = offer.wait(DEADLINE, |_| is_speech(&offer));
    assert_eq!(notice.expect("the notice is played").phase, Phase::Up);
    let cdrs = eventually(DEADLINE, "the CDR is written without waiting for the notice", || {
        cdrs_from(&api, "5550003").filter(|rows| !rows.is_empty())
    });
    let view = offer.ended(DEADLINE).expect("the PBX hangs up after the notice");
    assert!(view.ended_by_peer);
    let (answered, ended) = (view.answered.expect("it answered"), view.ended);
    let notice_duration = ended.expect("it ended") - answered;
    latency::record("the agent's leg ends", notice_duration, Duration::from_secs(6));
    assert_eq!(cdrs.len(), 1, "{cdrs:#?}");
    assert_eq!(cdrs[0]["disposition"], "abandoned", "{cdrs:#?}");
    assert!(cdrs[0]["agent"].is_null(), "{cdrs:#?}");

    let next = phone.incoming(1, DEADLINE).expect("the next caller is offered");
    let started = next.view().started;
    assert!(started >= ended.expect("it ended"), "the next offer waits for that leg to end");
    println!("the next caller rang {:?} later", started - ended.expect("it ended"));
    next.answer();
    next.wait(DEADLINE, |_| next.audio().detects_tone(CALLER_HZ)).expect("the agent hears the next caller");
    waiting.hang_up();
    next.ended(DEADLINE).expect("the agent's leg ends too");
    assert_eq!(queue_stat(&api, "one", "missed"), Some(0));
    assert_eq!(queue_stat(&api, "one", "answered"), Some(1));
    assert_eq!(queue_stat(&api, "one", "abandoned"), Some(1));
    let agents = api.list("/v1/figures?of=agent").expect("the node responds");
    let is_r1 = |row: &&Value| row["name"].as_str().is_some_and(|name| name.ends_with("r1"));
    let r1 = agents.iter().find(is_r1);
    assert_eq!(r1.map(|row| &row["missed"]), Some(&Value::from(0)), "{r1:?}");

    println!("four of five agents answer after another has taken the call");
    let call = first.call(cluster.service(2), "4009");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let offers = eventually(DEADLINE, "five phones ring", || Some(ring_group.calls()).filter(|calls| calls.len() == 5));
    offers[2].answer();
    for (index, other) in offers.iter().enumerate().filter(|(index, _)| *index != 2) {
        other.wait(DEADLINE, |_| is_speech(other)).unwrap_or_else(|| panic!("agent {index} hears no notice"));
        assert!(other.ended(DEADLINE).expect("the late agent's leg ends").ended_by_peer);
    }
    eventually(DEADLINE, "four agents are ready and one is talking", || {
        let agents = api.list("/v1/agents")?;
        let members = || agents.iter().filter(|agent| agent["queues"][0] == "all");
        let count = |state: &str| members().filter(|agent| agent["state"] == state).count();
        ((count("ready"), count("talking")) == (4, 1)).then_some(())
    });
    call.wait(DEADLINE, |_| call.audio().detects_tone(AGENT_HZ)).expect("the caller hears the first agent to answer");
    call.hang_up();
    offers[2].ended(DEADLINE).expect("the agent's leg ends too");
    assert_eq!(queue_stat(&api, "all", "missed"), Some(0));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Checks from each call's events that every offer was either answered or missed, and that the queue statistics agree.
/// If the machine stalls, an offer can expire before its INVITE is sent. The call is then offered again, and the caller
/// may hang up during that offer.
fn assert_one_outcome_per_offer(api: &Api, answered: usize) {
    let mut events = api.events("0").expect("the event stream opens");
    let (mut histories, mut ended) = (BTreeMap::<String, String>::new(), 0);
    while ended < RACES * RACERS {
        let event = eventually(DEADLINE, "every call's events", || events.poll().expect("the stream stays open"));
        match event["type"].as_str().and_then(|kind| kind.strip_prefix("call.")) {
            Some("ended") => ended += 1,
            Some(step @ ("offered" | "missed" | "bridged")) => {
                histories.entry(event["entity"].to_string()).or_default().extend([step, " "]);
            }
            _ => {}
        }
    }
    assert_eq!(histories.len(), RACES * RACERS);
    for (call, history) in &histories {
        let last = history.trim_start_matches("offered missed ");
        assert!(
            matches!(last, "" | "offered bridged " | "offered ") && history != "offered ",
            "an offer is answered or missed: {call} was {history}"
        );
    }
    let steps: String = histories.into_values().collect();
    assert_eq!(steps.matches("bridged").count(), answered);
    for (name, step) in [("offers", "offered"), ("missed", "missed"), ("answered", "bridged")] {
        let sum: u64 = (0..RACERS).filter_map(|n| queue_stat(api, &format!("t{n}"), name)).sum();
        assert_eq!(usize::try_from(sum), Ok(steps.matches(step).count()), "{name}");
    }
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn answer_racing_offer_timeout_has_one_outcome() {
    let cluster = start_with(|text| {
        for n in 0..RACERS {
            text.push_str(&format!(
                "\n[[queue]]\nname = \"t{n}\"\nring_s = 1\nwrap_s = 0\nmissed_max = 0\n\
                 [[number]]\nnumber = \"42{n:02}\"\ntarget = \"queue:t{n}\"\npublic = true\n\
                 [[agent]]\nid = \"t{n}\"\ncontact = \"sip:t{n}@127.0.0.65:6065\"\n\
                 queues = [\"t{n}\"]\nsigned_in = true\nqualify_s = 0\n"
            ));
        }
    });
    let api = cluster.any_api();
    let agents = device(65, 6_065);
    // One address per caller, because concurrent guest calls are limited per address.
    let callers: Vec<Phone> = (0..RACERS)
        .map(|n| {
            let address = IpAddr::from([127, 0, 1, u8::try_from(n + 1).expect("small")]);
            Phone::new(address, &format!("55510{n:02}"), "", CALLER_HZ)
        })
        .collect();
    wait_ready(&api, 7 + RACERS);
    for race in 0..RACES {
        let earlier = agents.calls().len();
        let calls: Vec<Call> = callers
            .iter()
            .enumerate()
            .map(|(n, phone)| phone.call(cluster.service((race + n) % 6), &format!("42{n:02}")))
            .collect();
        let offers = eventually(DEADLINE, "every agent's phone rings", || {
            let ringing = agents.calls().into_iter().skip(earlier);
            let latest: BTreeMap<_, _> = ringing.map(|offer| (offer.view().peer, offer)).collect();
            (latest.len() == RACERS).then(|| Vec::from_iter(latest.into_values()))
        });
        // Answer around the time that the offer expires. Its one-second timeout starts well before the phone rings in a
        // debug build, so most delays are shorter than that.
        let mut due: Vec<(Instant, &Call)> = offers
            .iter()
            .enumerate()
            .map(|(n, offer)| {
                let jitter = u64::try_from((race * RACERS + n) * 17 % 41).expect("small");
                (offer.view().started + Duration::from_millis(765 + 6 * jitter), offer)
            })
            .collect();
        due.sort_by_key(|(at, _)| *at);
        for (at, offer) in due {
            std::thread::sleep(at.saturating_duration_since(Instant::now()));
            offer.answer();
        }
        std::thread::sleep(Duration::from_millis(300));
        for call in &calls {
            call.hang_up();
        }
        for offer in &offers {
            offer.ended(DEADLINE).expect("every agent's leg ends");
        }
        wait_ready(&api, 7 + RACERS);
    }
    let rows = eventually(DEADLINE, "every call has a CDR", || api.cdrs().filter(|rows| rows.len() >= RACES * RACERS));
    assert_eq!(rows.len(), RACES * RACERS, "exactly one CDR per call");
    let answered = rows.iter().filter(|row| row["disposition"] == "answered");
    let abandoned = rows.iter().filter(|row| row["disposition"] == "abandoned");
    let (answered, abandoned) = (answered.count(), abandoned.count());
    println!("{answered} answers were in time, {abandoned} came too late");
    assert_eq!(answered + abandoned, RACES * RACERS, "{rows:#?}");
    assert_one_outcome_per_offer(&api, answered);
    let is_misattributed = |row: &&Value| row["disposition"] != "answered" && !row["agent"].is_null();
    assert_eq!(rows.iter().filter(is_misattributed).count(), 0, "{rows:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
