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
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::phone::{Call, Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::process::use_production_leases;
use strowger_tests::sipp::Sipp;

fn loopback(last_octet: u8) -> IpAddr {
    IpAddr::from([127, 0, 0, last_octet])
}

fn address_of(cluster: &Cluster, node: u64) -> SocketAddr {
    let addresses = cluster.sip().iter();
    let mut addresses = addresses.filter(|address| cluster.holder(**address) == node);
    *addresses.next().expect("every node holds an address")
}

fn cdrs_from(api: &Api, number: &str) -> Vec<Value> {
    let rows = api.cdrs().unwrap_or_default();
    let matching = rows.into_iter().filter(|row| row["from"].as_str().is_some_and(|from| from == number));
    matching.collect()
}

fn assert_one_cdr(api: &Api, number: &str, disposition: &str) {
    let rows = eventually(DEADLINE, &format!("{number} has a CDR"), || {
        let rows = cdrs_from(api, number);
        (!rows.is_empty()).then_some(rows)
    });
    assert_eq!(rows.len(), 1, "{rows:#?}");
    assert_eq!(rows[0]["disposition"], disposition, "{rows:#?}");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn calls_in_every_state_survive_node_failure() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let survivor = victim % 3 + 1;
    let (victim_address, survivor_address) = (address_of(&cluster, victim), address_of(&cluster, survivor));
    let phone = |user: &str, hz: u32| {
        let phone = Phone::new(loopback(81), user, &cluster.password(user), hz);
        assert_eq!(phone.register(survivor_address, 600), Some(200), "{user}");
        phone
    };
    let api = cluster.api(survivor);

    println!("one call is ringing an extension");
    let (ringing_caller, ringing_callee) = (phone("1003", 440), phone("1004", 620));
    let unanswered = ringing_caller.call(victim_address, "1004");
    let first_ring = ringing_callee.incoming(0, DEADLINE).expect("the extension rings");
    unanswered.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");

    println!("one call is on hold");
    let (holder, held_phone) = (phone("1005", 440), phone("1006", 620));
    held_phone.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let holding = holder.call(victim_address, "1006");
    assert!(holding.answered(DEADLINE), "{:?}", holding.view());
    let held_call = held_phone.incoming(0, DEADLINE).expect("the callee received the call");
    assert_eq!(holding.hold(), Some(200));
    held_call.wait(DEADLINE, |_| held_call.audio().detects_tone(MUSIC_HZ)).expect("music on hold");

    println!("a queued caller is being offered to an agent");
    let agent = phone("1001", 700);
    let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
    assert_eq!(code, 0, "{err}");
    let queue_caller = Phone::new(loopback(82), "5550001", "", 500);
    let queued = queue_caller.call(victim_address, "4008");
    assert!(queued.answered(DEADLINE), "{:?}", queued.view());
    let offer = agent.incoming(0, DEADLINE).expect("the call is offered");

    println!("node {victim}, the leader, is killed");
    for call in [&holding, &held_call, &queued] {
        call.audio().reset();
    }
    let killed_at = cluster.kill(victim);

    let second_offer = agent.incoming(1, DEADLINE).expect("offered again");
    println!("  the agent's phone rings again {} ms after the kill", killed_at.elapsed().as_millis());
    offer.ended(DEADLINE).expect("the first INVITE is cancelled");
    second_offer.answer();
    queued.wait(DEADLINE, |_| queued.audio().detects_tone(700)).expect("audio from the agent");
    second_offer.wait(DEADLINE, |_| second_offer.audio().detects_tone(500)).expect("audio from the caller");

    let second_ring = ringing_callee.incoming(1, DEADLINE).expect("the extension rings again");
    first_ring.ended(DEADLINE).expect("the first INVITE is cancelled");
    second_ring.answer();
    assert!(unanswered.answered(DEADLINE), "{:?}", unanswered.view());
    unanswered.wait(DEADLINE, |_| unanswered.audio().detects_tone(620)).expect("audio from the extension");
    second_ring.wait(DEADLINE, |_| second_ring.audio().detects_tone(440)).expect("audio from the caller");

    held_call.audio().clear_samples();
    held_call.wait(DEADLINE, |_| held_call.audio().detects_tone(MUSIC_HZ)).expect("music on hold after the failover");
    assert_eq!(holding.resume(), Some(200));
    held_call.wait(DEADLINE, |_| held_call.audio().detects_tone(440)).expect("audio after resume");
    println!("  the held party had an audio gap of {} ms", held_call.audio().counts().gap_max.as_millis());

    println!("the calls are hung up from different sides, and each leaves one CDR");
    second_ring.hang_up();
    unanswered.ended(DEADLINE).expect("the caller receives a BYE");
    holding.hang_up();
    held_call.ended(DEADLINE).expect("the held party receives a BYE");
    second_offer.hang_up();
    queued.ended(DEADLINE).expect("the caller receives a BYE");
    for number in ["1003", "1005", "5550001"] {
        assert_one_cdr(&api, number, "answered");
    }
    let stats = api.list("/v1/figures").expect("the queue stats");
    let row = stats.first().expect("the queue has stats");
    assert_eq!(
        (&row["offered"], &row["answered"], &row["node_lost"], &row["missed"]),
        (&1.into(), &1.into(), &0.into(), &0.into()),
        "{row:#}"
    );

    println!("the node restarts, and the addresses are rebalanced");
    cluster.restart(victim);
    eventually(DEADLINE, "every node holds addresses", || {
        let nodes = api.list("/v1/nodes")?;
        let is_balanced = nodes.iter().all(|node| {
            let addresses = node["service_addresses"].as_array();
            node["state"] == "up" && addresses.is_some_and(|addresses| addresses.len() == 2)
        });
        is_balanced.then_some(())
    });
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Concurrent calls on the killed node; `STROWGER_CALLS` overrides it.
const CALLS: usize = 100;
/// Audio gaps caused by a kill end within this time.
const OBSERVATION_TIME: Duration = Duration::from_secs(5);

/// Establishes concurrent calls through a node.
fn establish_calls(cluster: &Cluster, node: u64, calls: usize) -> ConcurrentCalls {
    let device = "127.0.0.60:6060".parse().expect("an address");
    let device = Phone::at(device, "all", "", 620);
    // The demo trusts this address, so the per-source rate limit does not apply.
    let callers = ["1001", "1002", "1003"];
    let callers = callers.map(|user| Phone::new(loopback(1), user, &cluster.password(user), 440));
    let server = address_of(cluster, node);
    ConcurrentCalls::establish(server, callers.into(), device, 3_001, calls)
}

/// Kills `victim` while it carries calls. Returns each leg's longest audio gap, in ms.
fn measure_kill_gaps(cluster: &mut Cluster, victim: u64, calls: usize) -> Vec<f64> {
    let active_calls = establish_calls(cluster, victim, calls);
    std::thread::sleep(Duration::from_secs(1));
    println!("{calls} calls, before the kill: longest gap {:.0} ms", quantile(&active_calls.gaps(), 1.0));
    active_calls.legs.iter().for_each(|leg| leg.audio().reset());
    cluster.kill(victim);
    std::thread::sleep(OBSERVATION_TIME);
    let gaps = active_calls.gaps();
    active_calls.hang_up_all();
    gaps
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn calls_survive_drain_restart_and_undrain() {
    const CALLS: usize = 20;
    let mut cluster = Cluster::start("takeover.toml");
    let node = cluster.leader();
    let name = node.to_string();
    let active_calls = establish_calls(&cluster, node, CALLS);
    let call_count = |cluster: &Cluster| {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        let row = nodes.iter().find(|row| node_number(&row["id"]) == Some(node));
        row.and_then(|row| row["calls"].as_u64())
    };
    assert_eq!(call_count(&cluster), Some(CALLS as u64));
    let (code, _, err) = cluster.command(&["node", "drain", &name]);
    assert_eq!(code, 0, "{err}");
    eventually(DEADLINE, "the node has no calls left", || (call_count(&cluster)? == 0).then_some(()));
    std::thread::sleep(Duration::from_secs(2));
    println!("drained: longest audio gap across {CALLS} calls {:.0} ms", quantile(&active_calls.gaps(), 1.0));
    active_calls.legs.iter().for_each(|leg| leg.audio().reset());
    cluster.terminate(node);
    std::thread::sleep(Duration::from_secs(2));
    println!("stopped: longest audio gap {:.0} ms", quantile(&active_calls.gaps(), 1.0));
    cluster.restart(node);
    let (code, _, err) = cluster.command(&["node", "undrain", &name]);
    assert_eq!(code, 0, "{err}");
    active_calls.gaps();
    active_calls.hang_up_all();
    let api = cluster.api(node);
    let cdrs = eventually(DEADLINE, "each call has a CDR", || api.cdrs().filter(|rows| rows.len() >= CALLS));
    assert_eq!(cdrs.len(), CALLS);
    for cdr in &cdrs {
        assert_eq!(cdr["disposition"], "answered", "{cdr:#}");
    }
    eventually(DEADLINE, "the node holds addresses again", || {
        let addresses = cluster.sip().iter();
        let owned = addresses.filter(|address| cluster.holder(**address) == node);
        (owned.count() == 2).then_some(())
    });
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn callers_of_a_drained_address_reach_its_new_holder() {
    const CALLS: u32 = 360;
    let cluster = Cluster::start("crowd.toml");
    let service = cluster.service(0);
    // Call as a carrier, which is not challenged for authentication. SIPp would treat a second challenge, from the
    // address's new holder, as a rejection.
    let callers = Sipp::new("call", SocketAddr::new(loopback(61), 6_061))
        .to(service, "4008")
        .rows([String::from("+4930111222;100")])
        .calls(CALLS, 40)
        // Cap concurrency, so that on a slow machine the call rate falls and no call is shed as overload.
        .max_concurrent(12)
        .short_messages()
        .timeout(3 * DEADLINE)
        .start();
    for round in 1..=2 {
        eventually(DEADLINE, "calls keep arriving", || (callers.counts().created > 100 * round).then_some(()));
        let holder = cluster.holder(service).to_string();
        for verb in ["drain", "undrain"] {
            let (code, _, err) = cluster.command(&["node", verb, &holder]);
            assert_eq!(code, 0, "{err}");
        }
    }
    // A retransmitted 200 to its INVITE makes SIPp abandon its BYE and count the call as failed, so count the answers
    // instead.
    let is_answer = |line: &&str| line.contains("1 INVITE") && line.contains("SIP/2.0 200");
    let all_answered = poll_until(DEADLINE, || {
        let messages = callers.messages();
        let answers = messages.lines().filter(is_answer);
        let answered: BTreeSet<_> = answers.filter_map(|line| line.split('\t').nth(4)).collect();
        (answered.len() == CALLS as usize).then_some(())
    });
    let aborted = callers.aborted_calls();
    assert!(all_answered.is_some(), "unanswered calls: {aborted:#?}");
}

/// Freezes a node's process for `pause` while it carries calls, and hangs up two of them meanwhile. Checks that all
/// other calls continue, that no leg receives a burst of stale audio, and that each call leaves one CDR.
fn freeze_and_check(cluster: &mut Cluster, node: u64, pause: Duration) {
    const CALLS: usize = 12;
    /// The most packets that a leg may receive in the first 100 ms after the process resumes. Fifteen are expected:
    /// those due in that time, and those less than 200 ms old. Flushing the whole backlog of a 4 s pause would
    /// send 200.
    const BURST_MAX: u64 = 40;
    let before = cluster.any_api().cdrs().expect("the CDRs").len();
    let mut active_calls = establish_calls(cluster, node, CALLS);
    cluster.signal(node, Signal::SIGSTOP);
    // Hang up one call from each side. The BYEs go unanswered until this node resumes or its calls fail over. Calls
    // reach the device in any order, so the second call is identified by its caller ID.
    let mut callee_legs = active_calls.legs[CALLS..].iter();
    let second = callee_legs.find(|leg| leg.view().peer == "1002");
    let hung_up = [&active_calls.legs[0], second.expect("a call from 1002")].map(Call::clone);
    hung_up.iter().for_each(Call::hang_up);
    std::thread::sleep(pause);
    let received = |active_calls: &ConcurrentCalls| -> Vec<u64> {
        let counts = active_calls.legs.iter().map(|leg| leg.audio().counts());
        counts.map(|counts| counts.received).collect()
    };
    let at_resume = received(&active_calls);
    cluster.signal(node, Signal::SIGCONT);
    let resumed_at = Instant::now();
    std::thread::sleep(Duration::from_millis(100));
    let counts_since = received(&active_calls).into_iter().zip(at_resume);
    let burst = counts_since.map(|(after, before)| after - before).max().unwrap_or(0);
    for leg in &hung_up {
        leg.ended(DEADLINE).expect("the BYE is answered");
    }
    eventually(DEADLINE, "both peers receive a BYE", || {
        let ended = active_calls.legs.iter().filter(|leg| leg.view().ended.is_some());
        (ended.count() == 4).then_some(())
    });
    active_calls.legs.retain(|leg| leg.view().ended.is_none());
    active_calls.count = CALLS - 2;
    assert_eq!(active_calls.legs.len(), 2 * active_calls.count, "no other call was dropped");
    for leg in &active_calls.legs {
        eventually(DEADLINE, "every leg receives audio again", || {
            let last = leg.audio().counts().last?;
            (last > resumed_at + Duration::from_millis(300)).then_some(())
        });
    }
    println!(
        "node {node} was frozen for {pause:?}: longest audio gap {:.0} ms; one leg received {burst} \
         packets within 100 ms",
        quantile(&active_calls.gaps(), 1.0),
    );
    assert!(burst <= BURST_MAX, "a burst of {burst} stale packets");
    eventually(DEADLINE, "the node is up", || {
        let nodes = cluster.any_api().list("/v1/nodes")?;
        nodes.iter().all(|node| node["state"] == "up").then_some(())
    });
    active_calls.hang_up_all();
    let cdrs = eventually(DEADLINE, "each call has a CDR", || {
        let rows = cluster.any_api().cdrs();
        rows.filter(|rows| rows.len() >= before + CALLS)
    });
    assert_eq!(cdrs.len(), before + CALLS);
    for cdr in &cdrs {
        assert_eq!(cdr["disposition"], "answered", "{cdr:#}");
    }
}

#[test]
fn frozen_node_resumes_without_dropping_calls() {
    use_production_leases();
    let mut cluster = Cluster::start("takeover.toml");
    // The partition tests cover a long freeze of a follower.
    for (pause_ms, is_leader) in [(300, false), (4_000, true)] {
        let leader = cluster.leader();
        let node = if is_leader { leader } else { leader % 3 + 1 };
        freeze_and_check(&mut cluster, node, Duration::from_millis(pause_ms));
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=load"]
fn audio_gap_of_hundred_calls_on_node_kill() {
    use_production_leases();
    let env_calls = std::env::var("STROWGER_CALLS").ok();
    let calls = env_calls.and_then(|text| text.parse().ok()).unwrap_or(CALLS);
    let mut cluster = Cluster::start("takeover.toml");
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    for (victim, role) in [(follower, "a follower"), (leader, "the leader")] {
        let gaps = measure_kill_gaps(&mut cluster, victim, calls);
        println!(
            "{role} killed: audio gap on {} legs p50 {:.0}, p90 {:.0}, p99 {:.0}, max {:.0} ms",
            gaps.len(),
            quantile(&gaps, 0.5),
            quantile(&gaps, 0.9),
            quantile(&gaps, 0.99),
            quantile(&gaps, 1.0)
        );
        for (from, to) in [(0, 40), (40, 60), (60, 80), (80, 100), (100, 150), (150, 300), (300, 5_000)] {
            let in_bucket = |gap: &&f64| (f64::from(from)..f64::from(to)).contains(*gap);
            println!("  {from:>4} to {to:>4} ms: {}", gaps.iter().filter(in_bucket).count());
        }
        cluster.restart(victim);
        eventually(DEADLINE, "the node is up again", || {
            let nodes = cluster.any_api().list("/v1/nodes")?;
            nodes.iter().all(|node| node["state"] == "up").then_some(())
        });
    }
    let cdrs = cluster.any_api().cdrs().expect("the CDRs");
    let answered = cdrs.iter().filter(|row| row["disposition"] == "answered");
    assert_eq!((cdrs.len(), answered.count()), (2 * calls, 2 * calls));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn phone_whose_answer_was_lost_is_not_treated_as_busy() {
    assert_lost_answer_rings_again(Duration::ZERO);
}

/// The phone retransmits its 200 after 3.5 s, and then not for another 4 s.
#[test]
#[ignore = "make test-long PART=failover"]
fn phone_whose_answer_was_lost_is_not_treated_as_busy_after_a_slow_failover() {
    assert_lost_answer_rings_again(Duration::from_millis(3_600));
}

fn assert_lost_answer_rings_again(without_quorum: Duration) {
    use_production_leases();
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let survivor = victim % 3 + 1;
    let (victim_address, survivor_address) = (address_of(&cluster, victim), address_of(&cluster, survivor));
    let phone = |user: &str, hz: u32| {
        let phone = Phone::new(loopback(90), user, &cluster.password(user), hz);
        assert_eq!(phone.register(survivor_address, 600), Some(200), "{user}");
        phone
    };
    let (caller, callee) = (phone("1003", 440), phone("1004", 620));
    callee.set_policy(Policy::SingleLine);
    let call = caller.call(victim_address, "1004");
    let first_ring = callee.incoming(0, DEADLINE).expect("the callee rings");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the caller gets ringback");

    if !without_quorum.is_zero() {
        // A slow failover rejects a call whose admission is unconfirmed, and no event reports the confirmation.
        std::thread::sleep(Duration::from_secs(1));
    }
    println!("the 200 reaches node {victim}, which is killed before reading it");
    cluster.signal(victim, Signal::SIGSTOP);
    first_ring.answer();
    let third = survivor % 3 + 1;
    cluster.signal(third, Signal::SIGSTOP);
    cluster.kill(victim);
    std::thread::sleep(without_quorum);
    cluster.signal(third, Signal::SIGCONT);
    let second_ring = callee.incoming(1, DEADLINE);
    let second_ring = second_ring.unwrap_or_else(|| panic!("the callee did not ring again: {:?}", call.view()));
    assert_eq!(second_ring.view().phase, Phase::Ringing, "{:?}", second_ring.view());
    let first = first_ring.ended(DEADLINE).expect("the first call ends");
    assert!(first.ended_by_peer, "{first:?}");
    second_ring.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    for (leg, hz) in [(&call, 620), (&second_ring, 440)] {
        leg.wait(DEADLINE, |_| leg.audio().detects_tone(hz))
            .unwrap_or_else(|| panic!("no {hz} Hz tone: {:?}", leg.view()));
    }
    call.hang_up();
    second_ring.ended(DEADLINE).expect("the callee receives a BYE");
    assert_one_cdr(&cluster.api(survivor), "1003", "answered");
}
