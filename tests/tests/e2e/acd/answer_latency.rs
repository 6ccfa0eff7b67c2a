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
/// The hard limit for the test. The target is 200 ms in 99 of 100 calls, but a busy test machine may take longer.
const LATENCY_LIMIT: Duration = Duration::from_secs(1);

/// Audio counts as a pure tone if one frequency has this fraction of the energy. Speech has much less.
const PURE_TONE_RATIO: f64 = 0.8;

/// The audio that the caller hears when the agent answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum QueueAudio {
    Greeting,
    Music,
    Announcement,
    Advert,
}

const ALL: [QueueAudio; 4] = [QueueAudio::Greeting, QueueAudio::Music, QueueAudio::Announcement, QueueAudio::Advert];

impl QueueAudio {
    /// True if the most recent audio is of this kind: a specific tone, or none of the tones.
    fn is_playing(self, audio: &Audio) -> bool {
        let samples = audio.recent_samples(Duration::from_millis(200));
        let is_tone = |hz| tone::energy_ratio(&samples, tone::RATE, hz) > PURE_TONE_RATIO;
        samples.len() >= 1_600
            && match self {
                Self::Greeting => is_tone(GREETING_HZ),
                Self::Music => is_tone(MUSIC_HZ),
                Self::Advert => is_tone(ADVERT_HZ),
                // Speech has pauses, so its level is not a reliable indicator.
                Self::Announcement => ![GREETING_HZ, MUSIC_HZ, ADVERT_HZ].into_iter().any(is_tone),
            }
    }
}

/// One sample: the ms from the answer until the agent hears the caller, and until the caller hears the agent.
#[derive(Clone, Copy, Debug)]
struct Sample {
    queue_audio: QueueAudio,
    agent_ms: f64,
    caller_ms: f64,
}

/// Waits for this caller's next offer at the agents' device.
fn wait_for_offer(device: &Phone, caller: &str, index: usize) -> Call {
    eventually(DEADLINE, "the caller is offered to an agent", || {
        let calls = device.calls();
        let mut offers = calls.into_iter().filter(|call| call.view().peer == caller);
        offers.nth(index)
    })
}

/// Waits until the caller hears the given audio, answers `delay` later, and measures the time to two-way audio.
fn measure_answer(
    device: &Phone,
    caller: (&Phone, u32),
    (server, round): (SocketAddr, usize),
    queue_audio: QueueAudio,
    delay: Duration,
) -> Sample {
    let (phone, caller_hz) = caller;
    let call = phone.call(server, "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let offer = wait_for_offer(device, phone.user(), round);
    let caller_audio = call.audio();
    if matches!(queue_audio, QueueAudio::Announcement | QueueAudio::Advert) {
        call.wait(DEADLINE, |_| QueueAudio::Music.is_playing(&caller_audio)).expect("music after the greeting");
    }
    if queue_audio == QueueAudio::Advert {
        caller_audio.send_dtmf("2");
    }
    call.wait(DEADLINE, |_| queue_audio.is_playing(&caller_audio))
        .unwrap_or_else(|| panic!("{queue_audio:?} is never played"));
    // Answer at different points of the audio.
    std::thread::sleep(delay);
    let was_playing = queue_audio.is_playing(&caller_audio);
    caller_audio.watch_for(AGENT_HZ);
    offer.audio().watch_for(caller_hz);
    let answered = Instant::now();
    offer.answer();
    let latency_ms = |audio: &Audio, description: &str| {
        let at = eventually(DEADLINE, description, || audio.watched_at());
        at.duration_since(answered).as_secs_f64() * 1_000.0
    };
    let sample = Sample {
        queue_audio,
        agent_ms: latency_ms(&offer.audio(), "the agent hears the caller"),
        caller_ms: latency_ms(&caller_audio, "the caller hears the agent"),
    };
    assert!(was_playing, "{queue_audio:?} had ended when the agent answered");
    call.hang_up();
    offer.ended(DEADLINE).expect("the agent's leg ends");
    sample
}

/// Starts three nodes and waits for ten ready agents.
fn start() -> Cluster {
    let cluster = Cluster::start_with("bridge.toml", |dir| {
        tone::write_wav(&dir.join("advert.wav"), ADVERT_HZ, 3);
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
fn measure_latency(rounds: usize) {
    let cluster = start();
    let api = cluster.any_api();
    let device = &device();
    let samples: Vec<Sample> = std::thread::scope(|scope| {
        let callers = (0..CALLERS).map(|n| {
            let server = cluster.service(n % 6);
            scope.spawn(move || {
                // 1,500 to 2,400 Hz: unique per caller, and not used by the PBX.
                let caller_hz = 1_500 + 100 * u32::try_from(n).expect("small");
                // The demo site trusts this address, so it may exceed a single phone's rate limit.
                let user = format!("55500{n:02}");
                let phone = Phone::new(IpAddr::from([127, 0, 0, 1]), &user, "", caller_hz);
                let calls = (0..rounds).map(|round| {
                    let queue_audio = ALL[(n + round) % ALL.len()];
                    let delay = Duration::from_millis((n * 37 + round * 53) as u64 % 300);
                    measure_answer(device, (&phone, caller_hz), (server, round), queue_audio, delay)
                });
                calls.collect::<Vec<_>>()
            })
        });
        let callers: Vec<_> = callers.collect();
        let results = callers.into_iter().map(|caller| caller.join());
        results.flat_map(|calls| calls.expect("every caller is served")).collect()
    });

    let mut kinds: BTreeMap<String, Vec<Sample>> = BTreeMap::new();
    for sample in &samples {
        let kind = format!("{:?}", sample.queue_audio).to_lowercase();
        kinds.entry(kind).or_default().push(*sample);
    }
    kinds.insert("any audio".to_owned(), samples.clone());
    println!("from the agent's 200 to the first packet of the other party, ms:");
    for (kind, group) in &kinds {
        let agent = group.iter().map(|sample| sample.agent_ms).collect::<Vec<f64>>();
        let caller = group.iter().map(|sample| sample.caller_ms).collect();
        for (direction, ms) in [("agent hears caller", agent), ("caller hears agent", caller)] {
            println!(
                "  {kind:<18} {direction}: p50 {:>5.1}, p99 {:>5.1}, max {:>5.1} ({} calls)",
                quantile(&ms, 0.5),
                quantile(&ms, 0.99),
                quantile(&ms, 1.0),
                ms.len()
            );
        }
    }
    assert_eq!(kinds.len(), ALL.len() + 1, "every kind of audio was measured");
    for sample in &samples {
        let longest = sample.agent_ms.max(sample.caller_ms);
        latency::record("two-way audio", Duration::from_secs_f64(longest.max(0.0) / 1_000.0), LATENCY_LIMIT);
    }
    let cdrs = eventually(DEADLINE, "every call has a CDR", || api.cdrs().filter(|rows| rows.len() >= samples.len()));
    let answered = cdrs.iter().filter(|row| row["disposition"] == "answered");
    assert_eq!((cdrs.len(), answered.count()), (samples.len(), samples.len()));
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn two_way_audio_starts_promptly_after_answer() {
    measure_latency(4);
}

#[test]
#[ignore = "make test-long PART=load"]
fn answer_to_audio_latency_under_load() {
    measure_latency(40);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn call_answered_during_quorum_loss_connects_afterwards() {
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
        device.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
        let started = Instant::now();
        for call in &calls {
            call.wait(DEADLINE, |_| call.audio().detects_tone(AGENT_HZ))
                .unwrap_or_else(|| panic!("{stall_ms} ms: no agent is heard: {:?}", call.view()));
        }
        let offered = device.calls().len() - before;
        println!(
            "stopped for {stall_ms} ms: all {} connected {} ms later, {} offered again",
            calls.len(),
            started.elapsed().as_millis(),
            offered - calls.len()
        );
        calls.iter().for_each(Call::hang_up);
        wait_ready(&api);
    }
    let expected = 2 * callers.len();
    let cdrs = eventually(DEADLINE, "every call has a CDR", || api.cdrs().filter(|rows| rows.len() >= expected));
    assert_eq!(cdrs.len(), expected);
    for cdr in &cdrs {
        assert_eq!(cdr["disposition"], "answered", "{cdr:#}");
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
