//! Time from the agent's answer to two-way audio, for each kind of audio that the caller may be hearing: greeting,
//! music, announcement or marketing message.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use strowger_tests::agent_calls::quantile;
use strowger_tests::api::Api;
use strowger_tests::cluster::{Cluster, GREETING_HZ, MUSIC_HZ};
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::process::use_production_leases;
use strowger_tests::rtp::Audio;
use strowger_tests::tone;

/// Concurrent callers, one per agent.
const CALLERS: usize = 10;
const ADVERT_HZ: u32 = 1_200;
const AGENT_HZ: u32 = 2_700;
/// The target is 200 ms in 99 of 100 calls. A busy test machine may take longer, but exceeding this limit is a failure.
const BROKEN: Duration = Duration::from_secs(1);

/// Audio counts as a pure tone if one frequency has this fraction of the energy. Speech has much less.
const PURE: f64 = 0.8;

/// The audio that the caller hears when the agent answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Hearing {
    Greeting,
    Music,
    Words,
    Advert,
}

const ALL: [Hearing; 4] = [Hearing::Greeting, Hearing::Music, Hearing::Words, Hearing::Advert];

impl Hearing {
    /// True if the most recent audio is of this kind: a specific tone, or none of the tones.
    fn is_heard(self, audio: &Audio) -> bool {
        let samples = audio.heard(Duration::from_millis(200));
        let is_tone = |hz| tone::share(&samples, tone::RATE, hz) > PURE;
        samples.len() >= 1_600
            && match self {
                Self::Greeting => is_tone(GREETING_HZ),
                Self::Music => is_tone(MUSIC_HZ),
                Self::Advert => is_tone(ADVERT_HZ),
                // Speech has pauses, so its level is not a reliable indicator.
                Self::Words => ![GREETING_HZ, MUSIC_HZ, ADVERT_HZ].into_iter().any(is_tone),
            }
    }
}

/// One sample: the ms from the answer until the agent hears the caller, and until the caller hears the agent.
#[derive(Clone, Copy, Debug)]
struct Bridged {
    hearing: Hearing,
    agent_ms: f64,
    caller_ms: f64,
}

/// Waits for this caller's next offer at the agents' device.
fn offer(device: &Phone, caller: &str, after: usize) -> Call {
    eventually(DEADLINE, "the caller is offered to an agent", || {
        let calls = device.calls();
        let mut own = calls.into_iter().filter(|call| call.view().peer == caller);
        own.nth(after)
    })
}

/// Waits until the caller hears the given audio, answers `delay` later, and measures the time to two-way audio.
fn one(
    device: &Phone,
    caller: (&Phone, u32),
    (server, round): (SocketAddr, usize),
    hearing: Hearing,
    late: Duration,
) -> Bridged {
    let (phone, own_hz) = caller;
    let call = phone.call(server, "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let offer = offer(device, phone.user(), round);
    let heard = call.audio();
    if matches!(hearing, Hearing::Words | Hearing::Advert) {
        call.wait(DEADLINE, |_| Hearing::Music.is_heard(&heard)).expect("music after the greeting");
    }
    if hearing == Hearing::Advert {
        heard.dial("2");
    }
    call.wait(DEADLINE, |_| hearing.is_heard(&heard)).unwrap_or_else(|| panic!("{hearing:?} is never played"));
    // Answer at different points of the audio.
    std::thread::sleep(late);
    let still = hearing.is_heard(&heard);
    heard.watch_for(AGENT_HZ);
    offer.audio().watch_for(own_hz);
    let answered = Instant::now();
    offer.answer();
    let first = |audio: &Audio, who: &str| {
        let at = eventually(DEADLINE, who, || audio.watched_at());
        at.duration_since(answered).as_secs_f64() * 1_000.0
    };
    let bridged = Bridged {
        hearing,
        agent_ms: first(&offer.audio(), "the agent hears the caller"),
        caller_ms: first(&heard, "the caller hears the agent"),
    };
    assert!(still, "{hearing:?} had ended when the agent answered");
    call.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends");
    bridged
}

/// Starts three nodes and waits for ten ready agents.
fn start() -> Cluster {
    let cluster = Cluster::start_with("bridge.toml", |folder| {
        tone::write_wav(&folder.join("advert.wav"), ADVERT_HZ, 3);
    });
    wait_ready(&cluster.any_api());
    cluster
}

fn wait_ready(api: &Api) {
    eventually(DEADLINE, "ten agents are ready", || {
        let agents = api.list("/v1/agents")?;
        let ready = agents.iter().filter(|agent| agent["state"] == "ready");
        (ready.count() == CALLERS).then_some(())
    });
}

/// The device shared by all agents.
fn device() -> Phone {
    let address = "127.0.0.60:6060".parse().expect("an address");
    Phone::at(address, "agents", "", AGENT_HZ)
}

/// Measures `rounds` calls from each of ten concurrent callers, spread over all service addresses.
fn bridge(rounds: usize) {
    let cluster = start();
    let api = cluster.any_api();
    let device = &device();
    let all: Vec<Bridged> = std::thread::scope(|scope| {
        let callers = (0..CALLERS).map(|n| {
            let server = cluster.service(n % 6);
            scope.spawn(move || {
                // 1,500 to 2,400 Hz: unique per caller, and not used by the PBX.
                let own_hz = 1_500 + 100 * u32::try_from(n).expect("small");
                // The demo site trusts this address, so it may exceed a single phone's rate limit.
                let user = format!("55500{n:02}");
                let phone = Phone::new(IpAddr::from([127, 0, 0, 1]), &user, "", own_hz);
                let calls = (0..rounds).map(|round| {
                    let hearing = ALL[(n + round) % ALL.len()];
                    let late = Duration::from_millis((n * 37 + round * 53) as u64 % 300);
                    one(device, (&phone, own_hz), (server, round), hearing, late)
                });
                calls.collect::<Vec<_>>()
            })
        });
        let callers: Vec<_> = callers.collect();
        let ended = callers.into_iter().map(|caller| caller.join());
        ended.flat_map(|calls| calls.expect("every caller is served")).collect()
    });

    let mut kinds: BTreeMap<String, Vec<Bridged>> = BTreeMap::new();
    for one in &all {
        let kind = format!("{:?}", one.hearing).to_lowercase();
        kinds.entry(kind).or_default().push(*one);
    }
    kinds.insert("any audio".to_owned(), all.clone());
    println!("from the agent's 200 to the first packet of the other party, ms:");
    for (kind, ones) in &kinds {
        let agent = ones.iter().map(|one| one.agent_ms).collect::<Vec<f64>>();
        let caller = ones.iter().map(|one| one.caller_ms).collect();
        for (who, ms) in [("agent hears caller", agent), ("caller hears agent", caller)] {
            println!(
                "  {kind:<18} {who}: p50 {:>5.1}, p99 {:>5.1}, max {:>5.1} ({} calls)",
                quantile(&ms, 0.5),
                quantile(&ms, 0.99),
                quantile(&ms, 1.0),
                ms.len()
            );
        }
    }
    assert_eq!(kinds.len(), ALL.len() + 1, "every kind of audio was measured");
    for one in &all {
        let longest = one.agent_ms.max(one.caller_ms);
        latency::record("two-way audio", Duration::from_secs_f64(longest.max(0.0) / 1_000.0), BROKEN);
    }
    let records =
        eventually(DEADLINE, "every call has a CDR", || api.cdrs().filter(|rows| rows.len() >= all.len()));
    let answered = records.iter().filter(|row| row["disposition"] == "answered");
    assert_eq!((records.len(), answered.count()), (all.len(), all.len()));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn caller_and_agent_hear_each_other_at_once() {
    bridge(4);
}

#[test]
#[ignore = "make test-long PART=load"]
fn how_soon_caller_and_agent_hear_each_other() {
    bridge(40);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn caller_answered_while_nodes_are_stopped_talks_afterwards() {
    use_production_leases();
    let cluster = start();
    let api = cluster.any_api();
    let device = device();
    let callers: Vec<Phone> = (0..6)
        .map(|n| {
            let user = format!("55500{n:02}");
            Phone::new(IpAddr::from([127, 0, 0, 1]), &user, "", 1_500)
        })
        .collect();
    for stall_ms in [1_000, 2_500] {
        device.set_policy(Policy::Ring);
        let before = device.calls().len();
        // On a busy machine, the nodes may still be electing a leader after the previous stall.
        let calls: Vec<Call> = callers
            .iter()
            .enumerate()
            .map(|(n, phone)| {
                eventually(DEADLINE, "the caller is answered", || {
                    let call = phone.call(cluster.service(n), "4008");
                    call.answered(DEADLINE).then_some(call)
                })
            })
            .collect();
        eventually(DEADLINE, "all are offered", || (device.calls().len() == before + calls.len()).then_some(()));
        // If two of three nodes are stopped, no node has a lease. The agents answer during that
        // time.
        for node in 1..=2 {
            cluster.signal(node, Signal::SIGSTOP);
        }
        std::thread::sleep(Duration::from_millis(stall_ms / 2));
        device.calls().iter().skip(before).for_each(Call::answer);
        std::thread::sleep(Duration::from_millis(stall_ms / 2));
        for node in 1..=2 {
            cluster.signal(node, Signal::SIGCONT);
        }
        // If a node was declared down meanwhile, its callers are offered to an agent again.
        device.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
        let began = Instant::now();
        for call in &calls {
            call.wait(DEADLINE, |_| call.audio().hears(AGENT_HZ))
                .unwrap_or_else(|| panic!("{stall_ms} ms: no agent is heard: {:?}", call.view()));
        }
        let offered = device.calls().len() - before;
        println!(
            "stopped for {stall_ms} ms: all {} connected {} ms later, {} offered again",
            calls.len(),
            began.elapsed().as_millis(),
            offered - calls.len()
        );
        calls.iter().for_each(Call::hang_up);
        wait_ready(&api);
    }
    let wanted = 2 * callers.len();
    let records = eventually(DEADLINE, "every call has a CDR", || api.cdrs().filter(|rows| rows.len() >= wanted));
    assert_eq!(records.len(), wanted);
    for record in &records {
        assert_eq!(record["disposition"], "answered", "{record:#}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
