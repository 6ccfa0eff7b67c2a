//! Races around an agent's answer, with real phones: the agent announcement before bridging, how soon other phones stop
//! ringing, and answers that cross the caller's hangup or the offer's timeout.
//!
//! Timings are printed. The asserted limits are loose, so that a busy machine does not fail the tests.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::api::Api;
use strowger_tests::capture::{Capture, Sent};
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
    Cluster::start_with("races.toml", |folder| {
        tone::write_wav(&folder.join("sales.wav"), SALES_HZ, SALES_S);
        let file = folder.join("races.toml");
        let mut text = std::fs::read_to_string(&file).expect("the site file exists");
        change(&mut text);
        std::fs::write(&file, text).expect("writable directory");
    })
}

fn device(last: u8, port: u16) -> Phone {
    let address = SocketAddr::from(([127, 0, 0, last], port));
    Phone::at(address, "agent", "", AGENT_HZ)
}

fn caller(number: &str) -> Phone {
    Phone::new(IpAddr::from([127, 0, 0, 84]), number, "", CALLER_HZ)
}

/// True if the most recent audio is neither silence nor one of the test's tones.
fn is_speech(call: &Call) -> bool {
    let samples = call.audio().heard(Duration::from_millis(300));
    let loudest = samples.iter().map(|sample| sample.unsigned_abs()).max();
    let tones = [MUSIC_HZ, SALES_HZ, AGENT_HZ, CALLER_HZ];
    samples.len() >= 2_400
        && loudest.is_some_and(|loudest| loudest > 1_000)
        && tones.iter().all(|&hz| tone::share(&samples, 8_000, hz) < 0.3)
}

fn wait_ready(api: &Api, how_many: usize) {
    eventually(DEADLINE, "the agents are ready", || {
        let agents = api.list("/v1/agents")?;
        let ready = agents.iter().filter(|agent| agent["state"] == "ready");
        (ready.count() >= how_many).then_some(())
    });
}

fn agent_state(api: &Api, id: &str) -> Option<String> {
    let agents = api.list("/v1/agents")?;
    let mut agents = agents.iter();
    let agent = agents.find(|agent| agent["id"].as_str().is_some_and(|own| own.ends_with(id)))?;
    agent["state"].as_str().map(str::to_owned)
}

/// One statistic of a queue.
fn figure(api: &Api, queue: &str, name: &str) -> Option<u64> {
    let rows = api.list("/v1/figures")?;
    let row = rows.iter().find(|row| row["queue"] == queue)?;
    row[name].as_u64()
}

fn records_of(api: &Api, number: &str) -> Option<Vec<Value>> {
    let rows = api.cdrs()?.into_iter();
    Some(rows.filter(|row| row["from"] == number).collect())
}

/// Prints the median and maximum of `times`, and records the maximum.
fn show(what: &str, mut times: Vec<Duration>) {
    times.sort();
    let ms = |time: Option<&Duration>| time.map_or(0.0, |time| time.as_secs_f64() * 1_000.0);
    println!(
        "{what}: p50 {:.1} ms, max {:.1} ms, {} rounds",
        ms(times.get(times.len() / 2)),
        ms(times.last()),
        times.len()
    );
    let slowest = times.last().copied().unwrap_or_default();
    latency::record(what, slowest, Duration::from_secs(1));
}

/// The time from each message that satisfies `first` to the last of the next `count` messages
/// that satisfy `then`.
fn between(seen: &[Sent], first: impl Fn(&Sent) -> bool, then: impl Fn(&Sent) -> bool, count: usize) -> Vec<Duration> {
    let mut times = Vec::new();
    let mut rest = seen;
    while let Some(place) = rest.iter().position(&first) {
        let began = rest[place].at;
        rest = &rest[place + 1..];
        let until = rest.iter().position(&first).unwrap_or(rest.len());
        let followed = rest[..until].iter().filter(|one| then(one)).nth(count - 1);
        if let Some(followed) = followed {
            times.push(Duration::from_secs_f64((followed.at - began).max(0.0)));
        }
    }
    times
}

fn is_request(one: &Sent, method: &str) -> bool {
    one.method.as_deref() == Some(method)
}

#[test]
fn an_agent_is_told_whose_call_it_is_before_he_hears_the_caller() {
    let cluster = start();
    let api = cluster.any_api();
    let agent = device(64, 6_064);
    let caller = caller("5550001");
    wait_ready(&api, 7);

    let call = caller.call(cluster.service(0), "4010");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().hears(MUSIC_HZ)).expect("the caller waits with music");
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");
    offer.answer();
    let answered = Instant::now();
    offer.wait(DEADLINE, |_| offer.audio().hears(SALES_HZ)).expect("the agent hears the announcement");
    assert_eq!(agent_state(&api, "b1").as_deref(), Some("talking"));
    call.audio().forget();
    call.wait(DEADLINE, |_| call.audio().hears(MUSIC_HZ)).expect("the caller still hears music");
    offer.wait(DEADLINE, |_| offer.audio().hears(CALLER_HZ)).expect("then the agent hears the caller");
    let bridged = answered.elapsed();
    call.wait(DEADLINE, |_| call.audio().hears(AGENT_HZ)).expect("the caller hears the agent");
    println!("an announcement of {SALES_S} s: bridged after {bridged:?}");
    assert!(bridged >= Duration::from_secs(u64::from(SALES_S)), "{bridged:?}");
    call.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends too");

    println!("a DTMF digit skips the announcement");
    let call = caller.call(cluster.service(2), "4010");
    let offer = agent.incoming(1, DEADLINE).expect("the call is offered");
    offer.answer();
    let answered = Instant::now();
    offer.wait(DEADLINE, |_| offer.audio().hears(SALES_HZ)).expect("the agent hears the announcement");
    offer.audio().dial("1");
    offer.wait(DEADLINE, |_| offer.audio().hears(CALLER_HZ)).expect("the agent hears the caller");
    latency::record("bridged after DTMF", answered.elapsed(), Duration::from_secs(SALES_S.into()));

    println!("the caller hangs up during the announcement");
    offer.hang_up();
    call.ended(DEADLINE).expect("the caller's leg ends too");
    let call = caller.call(cluster.service(4), "4010");
    let offer = agent.incoming(2, DEADLINE).expect("the call is offered");
    offer.answer();
    offer.wait(DEADLINE, |_| offer.audio().hears(SALES_HZ)).expect("the agent hears the announcement");
    call.hang_up();
    let ended = latency::measure(Duration::from_secs(2), "the offer ends", || offer.ended(Duration::ZERO));
    assert!(ended.ended_by_peer);
    let records =
        eventually(DEADLINE, "the CDRs are written", || records_of(&api, "5550001").filter(|rows| rows.len() == 3));
    let answered = |row: &Value| row["disposition"] == "answered" && !row["agent"].is_null();
    assert!(records.iter().all(answered), "{records:#?}");
    let talked = records.iter().filter_map(|row| row["talk_ms"].as_u64());
    let longest = talked.max().unwrap_or(0);
    assert!(longest >= 1_000 * u64::from(SALES_S), "talk time starts at the answer");
    wait_ready(&api, 7);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn phones_stop_ringing_when_caller_leaves_or_other_answers() {
    let cluster = start();
    let api = cluster.any_api();
    let (one, all) = (device(62, 6_062), device(63, 6_063));
    let caller = caller("5550002");
    wait_ready(&api, 7);
    let capture = Capture::start(cluster.service(0).port());

    let mut times = Vec::new();
    for round in 0..ROUNDS {
        let call = caller.call(cluster.service(round % 6), "4008");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let offer = one.incoming(round, DEADLINE).expect("the call is offered");
        let left = Instant::now();
        call.hang_up();
        let ended = offer.ended(DEADLINE).expect("the offer is cancelled").ended;
        times.push(ended.expect("it ended").saturating_duration_since(left));
    }
    show("caller hangs up, the agent's phone stops ringing", times);
    assert_eq!(figure(&api, "one", "missed"), Some(0));

    let mut times = Vec::new();
    for round in 0..ROUNDS {
        let call = caller.call(cluster.service(round % 6), "4009");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let rung = eventually(DEADLINE, "five phones ring", || {
            let calls: Vec<Call> = all.calls().into_iter().skip(round * 5).collect();
            (calls.len() == 5).then_some(calls)
        });
        let answered = Instant::now();
        rung[round % 5].answer();
        for (place, other) in rung.iter().enumerate() {
            if place != round % 5 {
                let ended = other.ended(DEADLINE).expect("the offer is cancelled").ended;
                times.push(ended.expect("it ended").saturating_duration_since(answered));
            }
        }
        call.hang_up();
        rung[round % 5].ended(DEADLINE).expect("the agent's leg ends");
        wait_ready(&api, 7);
    }
    show("one of five answers, the others stop ringing", times);
    assert_eq!(figure(&api, "all", "missed"), Some(0));

    match capture.and_then(Capture::finish) {
        None => println!("packet capture is unavailable; these times were measured at the phones"),
        Some(seen) => {
            let leaves = IpAddr::from([127, 0, 0, 84]);
            let (first, five) = (one.address().ip(), all.address().ip());
            let times = between(
                &seen,
                |sent| is_request(sent, "BYE") && sent.from == leaves,
                |sent| is_request(sent, "CANCEL") && sent.to == first,
                1,
            );
            assert_eq!(times.len(), ROUNDS);
            show("captured, from the caller's BYE to the CANCEL", times);
            let times = between(
                &seen,
                |sent| sent.status == Some(200) && sent.of == "INVITE" && sent.from == five,
                |sent| is_request(sent, "CANCEL") && sent.to == five,
                4,
            );
            assert_eq!(times.len(), ROUNDS);
            show("captured, from the answer to the last of four CANCELs", times);
        }
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn agent_who_answers_too_late_hears_that_caller_left() {
    let cluster = start();
    let api = cluster.any_api();
    let (one, all) = (device(62, 6_062), device(63, 6_063));
    one.set_policy(Policy::Cross);
    all.set_policy(Policy::Cross);
    let (first, second) = (caller("5550003"), caller("5550004"));
    wait_ready(&api, 7);

    let call = first.call(cluster.service(1), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let offer = one.incoming(0, DEADLINE).expect("the call is offered");
    call.hang_up();
    // The second caller waits while the agent still hears the notice about the first.
    let waits = second.call(cluster.service(3), "4008");
    let speaks = offer.wait(DEADLINE, |_| is_speech(&offer));
    assert_eq!(speaks.expect("the notice is played").phase, Phase::Up);
    let records = eventually(DEADLINE, "the CDR is written without waiting for the notice", || {
        records_of(&api, "5550003").filter(|rows| !rows.is_empty())
    });
    let view = offer.ended(DEADLINE).expect("the PBX hangs up after the notice");
    assert!(view.ended_by_peer);
    let (answered, ended) = (view.answered.expect("it answered"), view.ended);
    let told = ended.expect("it ended") - answered;
    latency::record("the agent's leg ends", told, Duration::from_secs(6));
    assert_eq!(records.len(), 1, "{records:#?}");
    assert_eq!(records[0]["disposition"], "abandoned", "{records:#?}");
    assert!(records[0]["agent"].is_null(), "{records:#?}");

    let next = one.incoming(1, DEADLINE).expect("the next caller is offered");
    let began = next.view().began;
    assert!(began >= ended.expect("it ended"), "the next offer waits for that leg to end");
    println!("the next caller rang {:?} later", began - ended.expect("it ended"));
    next.answer();
    next.wait(DEADLINE, |_| next.audio().hears(CALLER_HZ)).expect("the agent hears the next caller");
    waits.hang_up();
    next.ended(DEADLINE).expect("the agent's leg ends too");
    assert_eq!(figure(&api, "one", "missed"), Some(0));
    assert_eq!(figure(&api, "one", "answered"), Some(1));
    assert_eq!(figure(&api, "one", "abandoned"), Some(1));
    let agents = api.list("/v1/figures?of=agent").expect("the node responds");
    let own = |row: &&Value| row["name"].as_str().is_some_and(|name| name.ends_with("r1"));
    let r1 = agents.iter().find(own);
    assert_eq!(r1.map(|row| &row["missed"]), Some(&Value::from(0)), "{r1:?}");

    println!("four of five agents answer after another has taken the call");
    let call = first.call(cluster.service(2), "4009");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let rung = eventually(DEADLINE, "five phones ring", || Some(all.calls()).filter(|calls| calls.len() == 5));
    rung[2].answer();
    for (place, other) in rung.iter().enumerate().filter(|(place, _)| *place != 2) {
        other.wait(DEADLINE, |_| is_speech(other)).unwrap_or_else(|| panic!("agent {place} hears no notice"));
        assert!(other.ended(DEADLINE).expect("the late agent's leg ends").ended_by_peer);
    }
    eventually(DEADLINE, "four agents are ready and one is talking", || {
        let agents = api.list("/v1/agents")?;
        let all = || agents.iter().filter(|agent| agent["queues"][0] == "all");
        let count = |state: &str| all().filter(|agent| agent["state"] == state).count();
        ((count("ready"), count("talking")) == (4, 1)).then_some(())
    });
    call.wait(DEADLINE, |_| call.audio().hears(AGENT_HZ)).expect("the caller hears the first agent to answer");
    call.hang_up();
    rung[2].ended(DEADLINE).expect("the agent's leg ends too");
    assert_eq!(figure(&api, "all", "missed"), Some(0));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Checks each call's events, and the statistics against them. If the machine stalls, an offer can expire before
/// its INVITE is sent. The call is then offered again, and the caller may hang up during that offer.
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
        let sum: u64 = (0..RACERS).filter_map(|n| figure(api, &format!("t{n}"), name)).sum();
        assert_eq!(usize::try_from(sum), Ok(steps.matches(step).count()), "{name}");
    }
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn answer_at_the_end_of_its_offer_has_one_outcome() {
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
            let rung = agents.calls().into_iter().skip(earlier);
            let latest: BTreeMap<_, _> = rung.map(|offer| (offer.view().peer, offer)).collect();
            (latest.len() == RACERS).then(|| Vec::from_iter(latest.into_values()))
        });
        // Answer around the end of the offer, which in a debug build began well before the phone rang.
        let mut due: Vec<(Instant, &Call)> = offers
            .iter()
            .enumerate()
            .map(|(n, offer)| {
                let jitter = u64::try_from((race * RACERS + n) * 17 % 41).expect("small");
                (offer.view().began + Duration::from_millis(765 + 6 * jitter), offer)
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
    let rows = eventually(DEADLINE, "every call has a CDR", || {
        api.cdrs().filter(|rows| rows.len() >= RACES * RACERS)
    });
    assert_eq!(rows.len(), RACES * RACERS, "exactly one CDR per call");
    let answered = rows.iter().filter(|row| row["disposition"] == "answered");
    let abandoned = rows.iter().filter(|row| row["disposition"] == "abandoned");
    let (answered, abandoned) = (answered.count(), abandoned.count());
    println!("{answered} answers were in time, {abandoned} came too late");
    assert_eq!(answered + abandoned, RACES * RACERS, "{rows:#?}");
    assert_one_outcome_per_offer(&api, answered);
    let talked = |row: &&Value| row["disposition"] != "answered" && !row["agent"].is_null();
    assert_eq!(rows.iter().filter(talked).count(), 0, "{rows:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
