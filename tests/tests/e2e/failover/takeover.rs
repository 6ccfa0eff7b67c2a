//! Failover of calls in states other than a plain bridge: ringing phones ring again, queued callers are served, held
//! calls stay on hold, and an earlier DTMF digit still counts.

use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use serde_json::Value;
use strowger_tests::agent_calls::quantile;
use strowger_tests::api::Api;
use strowger_tests::cluster::{Cluster, MUSIC_HZ, node_number};
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually, within_time};
use strowger_tests::process::use_production_leases;
use strowger_tests::sipp::Sipp;
use strowger_tests::talks::Talks;

fn local(last: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, last])
}

fn address_of(cluster: &Cluster, node: u64) -> SocketAddr {
    let held = cluster.sip().iter();
    let mut held = held.filter(|address| cluster.holder(**address) == node);
    *held.next().expect("every node holds an address")
}

fn records_from(api: &Api, number: &str) -> Vec<Value> {
    let rows = api.cdrs().unwrap_or_default();
    let own = rows.into_iter().filter(|row| row["from"].as_str().is_some_and(|from| from == number));
    own.collect()
}

fn one_record(api: &Api, number: &str, disposition: &str) {
    let rows = eventually(DEADLINE, &format!("{number} has a CDR"), || {
        let rows = records_from(api, number);
        (!rows.is_empty()).then_some(rows)
    });
    assert_eq!(rows.len(), 1, "{rows:#?}");
    assert_eq!(rows[0]["disposition"], disposition, "{rows:#?}");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn calls_in_every_state_outlive_their_node() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let survivor = victim % 3 + 1;
    let (dying, living) = (address_of(&cluster, victim), address_of(&cluster, survivor));
    let phone = |user: &str, hz: u32| {
        let phone = Phone::new(local(81), user, &cluster.password(user), hz);
        assert_eq!(phone.register(living, 600), Some(200), "{user}");
        phone
    };
    let api = cluster.api(survivor);

    println!("one call is ringing an extension");
    let (ringing, rung) = (phone("1003", 440), phone("1004", 620));
    let unanswered = ringing.call(dying, "1004");
    let first_ring = rung.incoming(0, DEADLINE).expect("the extension rings");
    unanswered.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");

    println!("one call is on hold");
    let (holder, held) = (phone("1005", 440), phone("1006", 620));
    held.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
    let holding = holder.call(dying, "1006");
    assert!(holding.answered(DEADLINE), "{:?}", holding.view());
    let held_call = held.incoming(0, DEADLINE).expect("the callee received the call");
    assert_eq!(holding.hold(), Some(200));
    held_call.wait(DEADLINE, |_| held_call.audio().hears(MUSIC_HZ)).expect("music on hold");

    println!("a queued caller is being offered to an agent");
    let agent = phone("1001", 700);
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    let waiter = Phone::new(local(82), "5550001", "", 500);
    let queued = waiter.call(dying, "4008");
    assert!(queued.answered(DEADLINE), "{:?}", queued.view());
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");

    println!("node {victim}, the leader, is killed");
    for call in [&holding, &held_call, &queued] {
        call.audio().reset();
    }
    let killed_at = cluster.kill(victim);

    let again = agent.incoming(1, DEADLINE).expect("offered again");
    println!("  the agent's phone rings again {} ms after the kill", killed_at.elapsed().as_millis());
    offer.ended(DEADLINE).expect("the first INVITE is cancelled");
    again.answer();
    queued.wait(DEADLINE, |_| queued.audio().hears(700)).expect("audio from the agent");
    again.wait(DEADLINE, |_| again.audio().hears(500)).expect("audio from the caller");

    let second_ring = rung.incoming(1, DEADLINE).expect("the extension rings again");
    first_ring.ended(DEADLINE).expect("the first INVITE is cancelled");
    second_ring.answer();
    assert!(unanswered.answered(DEADLINE), "{:?}", unanswered.view());
    unanswered.wait(DEADLINE, |_| unanswered.audio().hears(620)).expect("audio from the extension");
    second_ring.wait(DEADLINE, |_| second_ring.audio().hears(440)).expect("audio from the caller");

    held_call.audio().forget();
    held_call.wait(DEADLINE, |_| held_call.audio().hears(MUSIC_HZ)).expect("music on hold after the failover");
    assert_eq!(holding.resume(), Some(200));
    held_call.wait(DEADLINE, |_| held_call.audio().hears(440)).expect("audio after resume");
    println!("  the held party had an audio gap of {} ms", held_call.audio().counts().gap_max.as_millis());

    println!("the calls are hung up from different sides, and each leaves one CDR");
    second_ring.hang_up();
    unanswered.ended(DEADLINE).expect("the caller receives a BYE");
    holding.hang_up();
    held_call.ended(DEADLINE).expect("the held party receives a BYE");
    again.hang_up();
    queued.ended(DEADLINE).expect("the caller receives a BYE");
    for number in ["1003", "1005", "5550001"] {
        one_record(&api, number, "answered");
    }
    let figures = api.list("/v1/figures").expect("the queue stats");
    let row = figures.first().expect("the queue has stats");
    assert_eq!(
        (&row["offered"], &row["answered"], &row["node_lost"], &row["missed"]),
        (&1.into(), &1.into(), &0.into(), &0.into()),
        "{row:#}"
    );

    println!("the node restarts, and the addresses are rebalanced");
    cluster.restart(victim);
    eventually(DEADLINE, "every node holds addresses", || {
        let nodes = api.list("/v1/nodes")?;
        let fair = nodes.iter().all(|node| {
            let held = node["service_addresses"].as_array();
            node["state"] == "up" && held.is_some_and(|held| held.len() == 2)
        });
        fair.then_some(())
    });
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Concurrent calls on the killed node; `STROWGER_CALLS` overrides it.
const CALLS: usize = 100;
/// Audio gaps caused by a kill end within this time.
const WATCH: Duration = Duration::from_secs(5);

/// Establishes concurrent calls through a node.
fn talk(cluster: &Cluster, node: u64, calls: usize) -> Talks {
    let device = "127.0.0.60:6060".parse().expect("an address");
    let device = Phone::at(device, "all", "", 620);
    // The demo trusts this address, so the per-source rate limit does not apply.
    let callers = ["1001", "1002", "1003"];
    let callers = callers.map(|user| Phone::new(local(1), user, &cluster.password(user), 440));
    let server = address_of(cluster, node);
    Talks::begin(server, callers.into(), device, 3_001, calls)
}

/// Kills `victim` while it carries calls. Returns each leg's longest audio gap, in ms.
fn gaps_of_a_kill(cluster: &mut Cluster, victim: u64, calls: usize) -> Vec<f64> {
    let talks = talk(cluster, victim, calls);
    std::thread::sleep(Duration::from_secs(1));
    println!("{calls} calls, before the kill: longest gap {:.0} ms", quantile(&talks.gaps(), 1.0));
    talks.ends.iter().for_each(|end| end.audio().reset());
    cluster.kill(victim);
    std::thread::sleep(WATCH);
    let gaps = talks.gaps();
    talks.end();
    gaps
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn a_node_is_taken_out_of_service_under_calls_and_comes_back() {
    const CALLS: usize = 20;
    let mut cluster = Cluster::start("takeover.toml");
    let node = cluster.leader();
    let name = node.to_string();
    let talks = talk(&cluster, node, CALLS);
    let calls_of = |cluster: &Cluster| {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        let own = nodes.iter().find(|row| node_number(&row["id"]) == Some(node));
        own.and_then(|row| row["calls"].as_u64())
    };
    assert_eq!(calls_of(&cluster), Some(CALLS as u64));
    let (code, _, err) = cluster.command(&["node", "drain", &name]);
    assert_eq!(code, 0, "{err}");
    eventually(DEADLINE, "the node has no calls left", || (calls_of(&cluster)? == 0).then_some(()));
    std::thread::sleep(Duration::from_secs(2));
    println!("drained: longest audio gap across {CALLS} calls {:.0} ms", quantile(&talks.gaps(), 1.0));
    talks.ends.iter().for_each(|end| end.audio().reset());
    cluster.end(node);
    std::thread::sleep(Duration::from_secs(2));
    println!("stopped: longest audio gap {:.0} ms", quantile(&talks.gaps(), 1.0));
    cluster.restart(node);
    let (code, _, err) = cluster.command(&["node", "undrain", &name]);
    assert_eq!(code, 0, "{err}");
    talks.gaps();
    talks.end();
    let api = cluster.api(node);
    let records = eventually(DEADLINE, "each call has a CDR", || api.cdrs().filter(|rows| rows.len() >= CALLS));
    assert_eq!(records.len(), CALLS);
    for record in &records {
        assert_eq!(record["disposition"], "answered", "{record:#}");
    }
    eventually(DEADLINE, "the node holds addresses again", || {
        let held = cluster.sip().iter();
        let own = held.filter(|address| cluster.holder(**address) == node);
        (own.count() == 2).then_some(())
    });
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn callers_of_a_drained_address_reach_its_new_holder() {
    const CALLS: u32 = 360;
    let cluster = Cluster::start("crowd.toml");
    let service = cluster.service(0);
    // Call as a carrier, which is not challenged: SIPp treats a challenge from the new holder, after one from the old
    // holder, as a rejection.
    let callers = Sipp::new("call", SocketAddr::new(local(61), 6_061))
        .to(service, "4008")
        .rows([String::from("+4930111222;100")])
        .calls(CALLS, 40)
        // On a slow machine the rate falls, so that no call is shed as overload.
        .together(12)
        .short_messages()
        .timeout(3 * DEADLINE)
        .start();
    for turn in 1..=2 {
        eventually(DEADLINE, "calls keep arriving", || (callers.counts().created > 100 * turn).then_some(()));
        let holder = cluster.holder(service).to_string();
        for verb in ["drain", "undrain"] {
            let (code, _, err) = cluster.command(&["node", verb, &holder]);
            assert_eq!(code, 0, "{err}");
        }
    }
    // A retransmitted 200 to its INVITE makes SIPp abandon its BYE and count the call as failed, so count the answers
    // instead.
    let is_answer = |line: &&str| line.contains("1 INVITE") && line.contains("SIP/2.0 200");
    let all = within_time(DEADLINE, || {
        let messages = callers.messages();
        let answers = messages.lines().filter(is_answer);
        let answered: BTreeSet<_> = answers.filter_map(|line| line.split('\t').nth(4)).collect();
        (answered.len() == CALLS as usize).then_some(())
    });
    let given_up = callers.given_up();
    assert!(all.is_some(), "unanswered calls: {given_up:#?}");
}

/// Freezes a node's process for `pause` while it carries calls, two of which are hung up meanwhile. All others
/// continue, no leg receives a burst of stale audio, and each call leaves one CDR.
fn stands_still(cluster: &mut Cluster, node: u64, still: Duration) {
    const CALLS: usize = 12;
    /// The most packets that a leg may receive in the first 100 ms. Fifteen are due in that time or were less than 200
    /// ms old when the process resumed; a 4 s pause would leave a backlog of 200.
    const BURST_MAX: u64 = 40;
    let before = cluster.any_api().cdrs().expect("the CDRs").len();
    let mut talks = talk(cluster, node, CALLS);
    cluster.signal(node, Signal::SIGSTOP);
    // Their BYEs go unanswered until this node resumes or its calls fail over. Calls reach the device in any order, so
    // the second one is found by its caller ID.
    let mut called = talks.ends[CALLS..].iter();
    let of_other = called.find(|end| end.view().peer == "1002");
    let leaving = [&talks.ends[0], of_other.expect("a call from 1002")].map(Call::clone);
    leaving.iter().for_each(Call::hang_up);
    std::thread::sleep(still);
    let received = |talks: &Talks| -> Vec<u64> {
        let counts = talks.ends.iter().map(|end| end.audio().counts());
        counts.map(|counts| counts.received).collect()
    };
    let at_waking = received(&talks);
    cluster.signal(node, Signal::SIGCONT);
    let woken = Instant::now();
    std::thread::sleep(Duration::from_millis(100));
    let came = received(&talks).into_iter().zip(at_waking);
    let burst = came.map(|(now, then)| now - then).max().unwrap_or(0);
    for end in &leaving {
        end.ended(DEADLINE).expect("the BYE is answered");
    }
    eventually(DEADLINE, "both peers receive a BYE", || {
        let ended = talks.ends.iter().filter(|end| end.view().ended.is_some());
        (ended.count() == 4).then_some(())
    });
    talks.ends.retain(|end| end.view().ended.is_none());
    talks.calls = CALLS - 2;
    assert_eq!(talks.ends.len(), 2 * talks.calls, "no other call was dropped");
    for end in &talks.ends {
        eventually(DEADLINE, "every leg receives audio again", || {
            let last = end.audio().counts().last?;
            (last > woken + Duration::from_millis(300)).then_some(())
        });
    }
    println!(
        "node {node} was frozen for {still:?}: longest audio gap {:.0} ms; one leg received {burst} \
         packets within 100 ms",
        quantile(&talks.gaps(), 1.0),
    );
    assert!(burst <= BURST_MAX, "a burst of {burst} stale packets");
    eventually(DEADLINE, "the node is up", || {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        nodes.iter().all(|node| node["state"] == "up").then_some(())
    });
    talks.end();
    let records = eventually(DEADLINE, "each call has a CDR", || {
        let rows = cluster.any_api().cdrs();
        rows.filter(|rows| rows.len() >= before + CALLS)
    });
    assert_eq!(records.len(), before + CALLS);
    for record in &records {
        assert_eq!(record["disposition"], "answered", "{record:#}");
    }
}

#[test]
fn a_node_that_stands_still_steps_back_in() {
    use_production_leases();
    let mut cluster = Cluster::start("takeover.toml");
    // The partition tests cover a long freeze of a follower.
    for (still_ms, leads) in [(300, false), (4_000, true)] {
        let leader = cluster.leader();
        let node = if leads { leader } else { leader % 3 + 1 };
        stands_still(&mut cluster, node, Duration::from_millis(still_ms));
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=load"]
fn how_long_a_hundred_calls_hear_nothing_when_their_node_dies() {
    use_production_leases();
    let asked = std::env::var("STROWGER_CALLS").ok();
    let calls = asked.and_then(|text| text.parse().ok()).unwrap_or(CALLS);
    let mut cluster = Cluster::start("takeover.toml");
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    for (victim, who) in [(follower, "a follower"), (leader, "the leader")] {
        let gaps = gaps_of_a_kill(&mut cluster, victim, calls);
        println!(
            "{who} killed: audio gap on {} legs p50 {:.0}, p90 {:.0}, p99 {:.0}, max {:.0} ms",
            gaps.len(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 0.9),
            quantile(&gaps, 0.99),
            quantile(&gaps, 1.0)
        );
        for (from, to) in [(0, 40), (40, 60), (60, 80), (80, 100), (100, 150), (150, 300), (300, 5_000)] {
            let fits = |gap: &&f64| (f64::from(from)..f64::from(to)).contains(*gap);
            println!("  {from:>4} to {to:>4} ms: {}", gaps.iter().filter(fits).count());
        }
        cluster.restart(victim);
        eventually(DEADLINE, "the node is up again", || {
            let nodes = cluster.any_api().list("/v1/nodes")?;
            nodes.iter().all(|node| node["state"] == "up").then_some(())
        });
    }
    let records = cluster.any_api().cdrs().expect("the CDRs");
    let answered = records.iter().filter(|row| row["disposition"] == "answered");
    assert_eq!((records.len(), answered.count()), (2 * calls, 2 * calls));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn phone_whose_answer_was_lost_is_not_taken_for_busy() {
    use_production_leases();
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let survivor = victim % 3 + 1;
    let (dying, living) = (address_of(&cluster, victim), address_of(&cluster, survivor));
    let phone = |user: &str, hz: u32| {
        let phone = Phone::new(local(90), user, &cluster.password(user), hz);
        assert_eq!(phone.register(living, 600), Some(200), "{user}");
        phone
    };
    let (caller, called) = (phone("1003", 440), phone("1004", 620));
    called.set_policy(Policy::OneLine);
    let call = caller.call(dying, "1004");
    let ring = called.incoming(0, DEADLINE).expect("the callee rings");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");

    println!("the 200 reaches node {victim}, which is killed before reading it");
    cluster.signal(victim, Signal::SIGSTOP);
    ring.answer();
    cluster.kill(victim);
    let again = called.incoming(1, DEADLINE);
    let again = again.unwrap_or_else(|| panic!("the callee did not ring again: {:?}", call.view()));
    assert_eq!(again.view().phase, Phase::Ringing, "{:?}", again.view());
    let first = ring.ended(DEADLINE).expect("the first call ends");
    assert!(first.ended_by_peer, "{first:?}");
    again.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    for (end, hz) in [(&call, 620), (&again, 440)] {
        end.wait(DEADLINE, |_| end.audio().hears(hz)).unwrap_or_else(|| panic!("no {hz} Hz tone: {:?}", end.view()));
    }
    call.hang_up();
    again.ended(DEADLINE).expect("the callee receives a BYE");
    one_record(&cluster.api(survivor), "1003", "answered");
}
