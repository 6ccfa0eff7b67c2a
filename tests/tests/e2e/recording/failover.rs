//! Recording across failover: each call yields one playable file with one channel per party. If a node is permanently
//! lost, its recordings are re-replicated.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::agent_calls::quantile;
use strowger_tests::cluster::Cluster;
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone::{self, RATE};

/// Replication starts a few seconds after a call ends, and is slow.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(120);
/// Talk time before the kill, and again after it.
const TALK_TIME: Duration = Duration::from_secs(3);
const CUSTOMER_HZ: u32 = 440;
const AGENT_HZ: u32 = 700;

/// Enables recording on the queue.
pub fn enable_recording(dir: &Path) {
    let file = dir.join("basic.toml");
    let text = std::fs::read_to_string(&file).expect("readable site file");
    let changed = text.replace("strategy = ", "record = \"always\"\nstrategy = ");
    assert_ne!(text, changed);
    std::fs::write(&file, changed).expect("writable site file");
}

/// A service address that a node holds.
pub fn service_address_of(cluster: &Cluster, node: u64) -> SocketAddr {
    let mut addresses = cluster.sip().iter();
    *addresses.find(|address| cluster.holder(**address) == node).expect("every node holds an address")
}

/// A connected call between a customer and an agent.
pub struct AgentCall {
    agent: Phone,
    _customer: Phone,
    /// The customer's leg.
    call: Call,
    /// The agent's leg.
    offer: Call,
}

impl AgentCall {
    /// The customer calls `call_address`; the agent registers at `registrar`.
    pub fn connect(cluster: &Cluster, call_address: SocketAddr, registrar: SocketAddr) -> Self {
        let agent = Phone::new(IpAddr::from([127, 0, 0, 81]), "1001", &cluster.password("1001"), AGENT_HZ);
        assert_eq!(agent.register(registrar, 600), Some(200));
        let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
        assert_eq!(code, 0, "{err}");
        let customer = Phone::new(IpAddr::from([127, 0, 0, 82]), "5550001", "", CUSTOMER_HZ);
        let call = customer.call(call_address, "4008");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let offer = agent.incoming(0, DEADLINE).expect("the call is offered");
        offer.answer();
        expect_tone(&call, AGENT_HZ);
        expect_tone(&offer, CUSTOMER_HZ);
        Self { agent, _customer: customer, call, offer }
    }

    /// Asserts that audio still flows in both directions.
    pub fn assert_audio(&self) {
        for (leg, hz) in [(&self.call, AGENT_HZ), (&self.offer, CUSTOMER_HZ)] {
            leg.audio().reset();
            expect_tone(leg, hz);
        }
    }

    /// Hangs up as the customer and returns the recording ID from the CDR.
    pub fn hang_up(&self, cluster: &Cluster) -> String {
        self.call.hang_up();
        self.offer.ended(DEADLINE).expect("the agent is disconnected");
        eventually(DEADLINE, "the CDR references the recording", || {
            let records = cluster.any_api().cdrs()?;
            let cdr = records.iter().find(|row| row["from"] == "5550001")?;
            cdr["recordings"][0].as_str().map(str::to_owned)
        })
    }
}

/// Fetches a recording's metadata from the API.
pub fn get_recording(cluster: &Cluster, id: &str) -> Option<Value> {
    let response = cluster.any_api().get(&format!("/v1/recordings/{id}"));
    let response = response.ok().filter(|response| response.status == 200)?;
    Some(response.json)
}

/// Exports a recording as a WAV file.
fn export(cluster: &Cluster, id: &str) -> PathBuf {
    let file = cluster.dir().join("call.wav");
    let path = file.to_str().expect("plain ASCII");
    let (code, _, err) = cluster.command(&["recording", "export", id, path]);
    assert_eq!(code, 0, "{err}");
    file
}

fn expect_tone(call: &Call, hz: u32) {
    let detected = call.wait(DEADLINE, |_| call.audio().detects_tone(hz));
    assert!(detected.is_some(), "{hz} Hz: {:?}", call.audio().counts());
}

/// The samples of both channels.
fn channels(file: &Path) -> [Vec<i16>; 2] {
    let mut wav = hound::WavReader::open(file).expect("a WAV file");
    let spec = wav.spec();
    let format = (spec.channels, spec.sample_rate, spec.bits_per_sample);
    assert_eq!(format, (2, RATE, 16));
    let interleaved: Vec<i16> = wav.samples().collect::<Result<_, _>>().expect("valid samples");
    [0, 1].map(|channel| interleaved.iter().skip(channel).step_by(2).copied().collect())
}

/// Plays the recording to a phone and asserts that playback takes about `length`.
fn assert_playback(cluster: &Cluster, phone: &Phone, id: &str, length: Duration) {
    let before = phone.calls().len();
    let (code, _, err) = cluster.command(&["recording", "play", id, "--at", "1001"]);
    assert_eq!(code, 0, "{err}");
    let call = phone.incoming(before, DEADLINE).expect("the phone rings");
    call.answer();
    let started = Instant::now();
    call.ended(length + DEADLINE).expect("the call ends with the recording");
    let elapsed = started.elapsed();
    let slack = Duration::from_secs(2);
    assert!(elapsed + slack > length, "{elapsed:?}");
    latency::record("playback", elapsed, length + slack);
}

#[test]
fn recording_survives_failover_as_one_file() {
    let mut cluster = Cluster::start_with("basic.toml", enable_recording);
    let victim = cluster.leader();
    let (failing, surviving) = (service_address_of(&cluster, victim), service_address_of(&cluster, victim % 3 + 1));
    let agent_call = AgentCall::connect(&cluster, failing, surviving);
    let AgentCall { call, offer, .. } = &agent_call;
    std::thread::sleep(TALK_TIME);

    for call in [call, offer] {
        call.audio().reset();
        call.audio().clear_samples();
    }
    let killed_at = cluster.kill(victim);
    expect_tone(call, AGENT_HZ);
    expect_tone(offer, CUSTOMER_HZ);
    let outage = killed_at.elapsed();
    println!("two-way audio resumed {} ms after the kill", outage.as_millis());
    std::thread::sleep(TALK_TIME);
    let id = agent_call.hang_up(&cluster);
    let list = cluster.command_list(&["recording", "list"]);
    assert_eq!(list.len(), 1, "{list:#?}");
    assert_eq!(list[0]["id"], *id);
    let mut events = (1..=3).flat_map(|node| cluster.log(node));
    let is_fast =
        |fields: &serde_json::Value| fields["message"] == "calls failed over to this node" && fields["bridged"] == 1;
    // On a busy machine, the call's actor may resume it first.
    assert!(
        !latency::is_enforced() || events.any(|event| is_fast(&event["fields"])),
        "fast resume covers recorded calls"
    );
    // The last audio is written shortly after the call ends.
    std::thread::sleep(Duration::from_secs(1));
    let recording = get_recording(&cluster, &id).expect("the recording exists");
    let gaps = recording["gaps"].as_array().expect("a list");
    assert_eq!(gaps.len(), 1, "{recording:#}");
    assert_eq!(gaps[0]["cause"], "takeover");
    let missing = Duration::from_millis(gaps[0]["missing_ms"].as_u64().expect("a number"));
    assert!(missing < outage + Duration::from_secs(2), "{missing:?}");

    let length = recording["length_ms"].as_u64().expect("a number");
    assert_playback(&cluster, &agent_call.agent, &id, Duration::from_millis(length));

    let file = export(&cluster, &id);
    let channels = channels(&file);
    for (samples, [expected_hz, other_hz]) in channels.iter().zip([[CUSTOMER_HZ, AGENT_HZ], [AGENT_HZ, CUSTOMER_HZ]]) {
        let windows = |hz: u32| tone::tone_windows(samples, RATE, hz);
        // Expect six seconds of talk time, minus up to two that may be lost in the failover.
        assert!(windows(expected_hz) >= 35, "{} of {expected_hz} Hz", windows(expected_hz));
        assert_eq!(windows(other_hz), 0, "{other_hz} Hz is on the wrong channel");
        let (before, after) = samples.split_at(samples.len() / 2);
        for half in [before, after] {
            assert!(tone::tone_windows(half, RATE, expected_hz) >= 8);
        }
    }
    let opus_file = cluster.dir().join("call.opus");
    let path = opus_file.to_str().expect("plain ASCII");
    let (code, _, err) = cluster.command(&["recording", "export", &id, path]);
    assert_eq!(code, 0, "{err}");
    let [opus, wav] = [&opus_file, &file].map(|file| std::fs::read(file).expect("written"));
    assert!(opus.starts_with(b"OggS") && opus[28..].starts_with(b"OpusHead"));
    assert!(opus.len() * 3 < wav.len(), "{} bytes", opus.len());
    let audit = cluster.command_list(&["audit", "--last", "20"]);
    let is_export = |row: &Value| row["what"] == "recording export" && row["on"] == *id;
    assert!(audit.iter().any(is_export), "{audit:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn recording_pause_holds_across_failover() {
    for is_paused_first in [true, false] {
        let mut cluster = Cluster::start_with("basic.toml", enable_recording);
        let victim = cluster.leader();
        let agent_call = AgentCall::connect(
            &cluster,
            service_address_of(&cluster, victim),
            service_address_of(&cluster, victim % 3 + 1),
        );
        let started = Instant::now();
        let calls = cluster.command_list(&["call", "list"]);
        let call = calls[0]["id"].as_str().expect("an id");
        let control = |cluster: &Cluster, verb| {
            eventually(DEADLINE, verb, || (cluster.command(&["call", verb, call]).0 == 0).then_some(()));
        };
        if is_paused_first {
            control(&cluster, "pause");
            cluster.kill(victim);
        } else {
            cluster.kill(victim);
            control(&cluster, "pause");
        }
        let paused = Instant::now();
        agent_call.assert_audio();
        std::thread::sleep(2 * TALK_TIME);
        let pause = paused.elapsed();
        control(&cluster, "resume");
        std::thread::sleep(TALK_TIME);
        let id = agent_call.hang_up(&cluster);
        // Recording begins slightly before `started`.
        let limit = (started.elapsed() + TALK_TIME / 2).saturating_sub(pause);
        let [customer, _] = channels(&export(&cluster, &id));
        let recorded_ms = 100 * tone::tone_windows(&customer, RATE, CUSTOMER_HZ) as u128;
        assert!((1_000..limit.as_millis()).contains(&recorded_ms), "{recorded_ms} ms, limit {limit:?}");
    }
}

/// The path of a recording on a node's disk.
pub fn stored_path(cluster: &Cluster, node: u64, id: &str) -> Option<PathBuf> {
    let dir = cluster.dir().join(format!("n{node}/data/recordings"));
    let dirs = std::fs::read_dir(dir).ok()?.flatten();
    let mut files = dirs.map(|dir| dir.path().join(id));
    files.find(|file| file.exists())
}

#[test]
#[ignore = "make test-long PART=failover"]
fn recording_is_re_replicated_after_node_removal() {
    let mut cluster = Cluster::start_with("basic.toml", enable_recording);
    let address = service_address_of(&cluster, cluster.leader());
    let agent_call = AgentCall::connect(&cluster, address, address);
    std::thread::sleep(Duration::from_secs(2));
    let id = agent_call.hang_up(&cluster);
    let replica_count = |cluster: &Cluster| get_recording(cluster, &id)?["copies"].as_u64();
    eventually(REPLICATION_TIMEOUT, "two complete replicas", || (replica_count(&cluster) == Some(2)).then_some(()));
    let (holders, others): (Vec<u64>, Vec<u64>) = (1..=3).partition(|node| stored_path(&cluster, *node, &id).is_some());
    let ([lost, survivor], [spare]) = (&holders[..], &others[..]) else {
        panic!("replicas on {holders:?}, none on {others:?}");
    };
    let original = std::fs::read(export(&cluster, &id)).expect("just written");

    cluster.kill(*lost);
    eventually(DEADLINE, "the dead node is removed", || {
        let (code, ..) = cluster.command(&["node", "remove", &lost.to_string()]);
        (code == 0).then_some(())
    });
    eventually(REPLICATION_TIMEOUT, "the third node has a replica", || {
        let is_stored = stored_path(&cluster, *spare, &id).is_some();
        (is_stored && replica_count(&cluster) == Some(2)).then_some(())
    });

    // Leave only the new replica.
    let old = stored_path(&cluster, *survivor, &id).expect("the old replica");
    std::fs::remove_file(old).expect("removable file");
    let from_new_replica = std::fs::read(export(&cluster, &id)).expect("just written");
    assert!(from_new_replica == original, "{} and {} bytes", original.len(), from_new_replica.len());
    let length = get_recording(&cluster, &id).and_then(|recording| recording["length_ms"].as_u64());
    let length = Duration::from_millis(length.expect("a length"));
    assert_playback(&cluster, &agent_call.agent, &id, length);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Concurrent calls in the load test.
const CALLS: usize = 200;
const FIRST_NUMBER: usize = 5_001;

/// Adds a recorded number for each extension of the answering device.
fn add_recorded_numbers(dir: &Path) {
    let file = dir.join("takeover.toml");
    let mut text = std::fs::read_to_string(&file).expect("readable site file");
    for n in 0..CALLS {
        let (number, extension) = (FIRST_NUMBER + n, 3_001 + n);
        let target = format!("target = \"extension:{extension}\"");
        write!(text, "\n[[number]]\nnumber = \"{number}\"\n{target}\nrecord = \"always\"\n")
            .expect("writing to a String cannot fail");
    }
    std::fs::write(&file, text).expect("writable site file");
}

/// Verifies a call's recording and returns the duration of the missing audio.
fn verify_recording(cluster: &Cluster, cdr: &Value, failed_over: bool, outage: Duration) -> Duration {
    let ms = |value: &Value| Duration::from_millis(value.as_u64().expect("a number"));
    let id = cdr["recordings"][0].as_str().expect("a recording");
    let recording = get_recording(cluster, id).expect("the recording exists");
    let gaps = recording["gaps"].as_array().expect("a list");
    let missing: Duration = gaps.iter().map(|gap| ms(&gap["missing_ms"])).sum();
    let has_failover_gap = gaps.iter().any(|gap| gap["cause"] == "takeover");
    assert_eq!(has_failover_gap, failed_over, "{cdr:#} {recording:#}");
    let tolerance = Duration::from_secs(2) + outage;
    assert!(missing <= tolerance, "{missing:?} are missing: {recording:#}");

    let talk_time = ms(&cdr["talk_ms"]);
    let channels = channels(&export(cluster, id));
    for (samples, hz) in channels.iter().zip([CUSTOMER_HZ, AGENT_HZ]) {
        let length = Duration::from_secs_f64(samples.len() as f64 / f64::from(RATE));
        assert!(length.abs_diff(talk_time) < tolerance, "{length:?} of {talk_time:?}");
        let windows = tone::tone_windows(samples, RATE, hz);
        let audible = Duration::from_millis(100) * u32::try_from(windows).expect("a short call");
        assert!(audible + tolerance + Duration::from_secs(1) > talk_time, "{audible:?} of {talk_time:?}");
    }
    missing
}

#[test]
#[ignore = "make test-long PART=load"]
fn two_hundred_recorded_calls_survive_failover() {
    let mut cluster = Cluster::start_with("takeover.toml", add_recorded_numbers);
    let victim = cluster.leader();
    let (second, third) = (victim % 3 + 1, (victim + 1) % 3 + 1);
    // Half of the calls are on the victim.
    let servers = [victim, second, victim, third].map(|node| service_address_of(&cluster, node));
    let device = "127.0.0.60:6060".parse().expect("an address");
    let device = Phone::at(device, "all", "", AGENT_HZ);
    // The demo trusts this address, so the per-source rate limit does not apply.
    let trusted = IpAddr::from([127, 0, 0, 1]);
    let caller = |user: &str| Phone::new(trusted, user, &cluster.password(user), CUSTOMER_HZ);
    let callers = ["1001", "1002", "1003"].map(caller);
    let calls = ConcurrentCalls::establish_across(&servers, callers.into(), device, FIRST_NUMBER, CALLS);
    std::thread::sleep(TALK_TIME);
    cluster.kill(victim);
    std::thread::sleep(TALK_TIME);
    let outage = quantile(&calls.gaps(), 1.0);
    println!("{CALLS} calls survived the kill; longest audio gap {outage:.0} ms");
    calls.hang_up_all();

    let records = eventually(DEADLINE, "each call has a CDR", || {
        let records = cluster.any_api().cdrs()?;
        (records.len() >= CALLS).then_some(records)
    });
    assert_eq!(records.len(), CALLS);
    let ids = records.iter().filter_map(|row| row["recordings"][0].as_str());
    let ids: BTreeSet<&str> = ids.collect();
    assert_eq!(ids.len(), CALLS, "each CDR references a distinct recording");
    eventually(REPLICATION_TIMEOUT, "every recording has two replicas", || {
        let is_replicated = |id: &&str| get_recording(&cluster, id).is_some_and(|row| row["copies"] == 2);
        ids.iter().all(is_replicated).then_some(())
    });
    let outage = Duration::from_secs_f64(outage / 1_000.0);
    let (mut failover_count, mut missing) = (0, Vec::new());
    for record in &records {
        assert_eq!(record["disposition"], "answered", "{record:#}");
        let to: usize = record["to"].as_str().and_then(|to| to.parse().ok()).expect("a number");
        let failed_over = (to - FIRST_NUMBER).is_multiple_of(2);
        failover_count += usize::from(failed_over);
        let gap = verify_recording(&cluster, record, failed_over, outage);
        missing.push(gap.as_secs_f64() * 1_000.0);
    }
    println!(
        "{CALLS} playable files, {failover_count} from failed-over calls; missing audio: p50 {:.0}, max \
         {:.0} ms",
        quantile(&missing, 0.5),
        quantile(&missing, 1.0)
    );
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
