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
use strowger_tests::latency;
use strowger_tests::phone::{Call, Phone};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::talks::Talks;
use strowger_tests::tone::{self, RATE};

/// Replication starts a few seconds after a call ends, and is slow.
const COPIED: Duration = Duration::from_secs(120);
/// Talk time before the kill, and again after it.
const TALK: Duration = Duration::from_secs(3);
const CUSTOMER_HZ: u32 = 440;
const AGENT_HZ: u32 = 700;

/// Enables recording on the queue.
pub fn records(folder: &Path) {
    let file = folder.join("basic.toml");
    let text = std::fs::read_to_string(&file).expect("readable site file");
    let changed = text.replace("strategy = ", "record = \"always\"\nstrategy = ");
    assert_ne!(text, changed);
    std::fs::write(&file, changed).expect("writable site file");
}

/// A service address that a node holds.
pub fn held_by(cluster: &Cluster, node: u64) -> SocketAddr {
    let mut held = cluster.sip().iter();
    *held.find(|address| cluster.holder(**address) == node).expect("every node holds an address")
}

/// A connected call between a customer and an agent.
pub struct Talk {
    agent: Phone,
    _customer: Phone,
    /// The customer's leg.
    call: Call,
    /// The agent's leg.
    offer: Call,
}

impl Talk {
    /// The customer calls `call_address`; the agent registers at `registrar`.
    pub fn begin(cluster: &Cluster, called: SocketAddr, registered: SocketAddr) -> Self {
        let agent = Phone::new(IpAddr::from([127, 0, 0, 81]), "1001", &cluster.password("1001"), AGENT_HZ);
        assert_eq!(agent.register(registered, 600), Some(200));
        let (code, _, err) = cluster.command(&["agent", "sign-in", "a1"]);
        assert_eq!(code, 0, "{err}");
        let customer = Phone::new(IpAddr::from([127, 0, 0, 82]), "5550001", "", CUSTOMER_HZ);
        let call = customer.call(called, "4008");
        assert!(call.answered(DEADLINE), "{:?}", call.view());
        let offer = agent.incoming(0, DEADLINE).expect("the call is offered");
        offer.answer();
        hears(&call, AGENT_HZ);
        hears(&offer, CUSTOMER_HZ);
        Self { agent, _customer: customer, call, offer }
    }

    /// Asserts that audio still flows in both directions.
    pub fn assert_audio(&self) {
        for (end, hz) in [(&self.call, AGENT_HZ), (&self.offer, CUSTOMER_HZ)] {
            end.audio().reset();
            hears(end, hz);
        }
    }

    /// Hangs up as the customer and returns the recording ID from the CDR.
    pub fn end(&self, cluster: &Cluster) -> String {
        self.call.hang_up();
        self.offer.ended(DEADLINE).expect("the agent is disconnected");
        eventually(DEADLINE, "the CDR references the recording", || {
            let records = cluster.any_api().cdrs()?;
            let own = records.iter().find(|row| row["from"] == "5550001")?;
            own["recordings"][0].as_str().map(str::to_owned)
        })
    }
}

/// Fetches a recording's metadata from the API.
pub fn shown(cluster: &Cluster, id: &str) -> Option<Value> {
    let answer = cluster.any_api().get(&format!("/v1/recordings/{id}"));
    let answer = answer.ok().filter(|answer| answer.status == 200)?;
    Some(answer.json)
}

/// Exports a recording as a WAV file.
fn export(cluster: &Cluster, id: &str) -> PathBuf {
    let file = cluster.dir().join("call.wav");
    let path = file.to_str().expect("plain ASCII");
    let (code, _, err) = cluster.command(&["recording", "export", id, path]);
    assert_eq!(code, 0, "{err}");
    file
}

fn hears(call: &Call, hz: u32) {
    let heard = call.wait(DEADLINE, |_| call.audio().hears(hz));
    assert!(heard.is_some(), "{hz} Hz: {:?}", call.audio().counts());
}

/// The samples of both channels.
fn channels(file: &Path) -> [Vec<i16>; 2] {
    let mut wav = hound::WavReader::open(file).expect("a WAV file");
    let spec = wav.spec();
    let format = (spec.channels, spec.sample_rate, spec.bits_per_sample);
    assert_eq!(format, (2, RATE, 16));
    let all: Vec<i16> = wav.samples().collect::<Result<_, _>>().expect("valid samples");
    [0, 1].map(|number| all.iter().skip(number).step_by(2).copied().collect())
}

/// Plays the recording to a phone and asserts that playback takes about `length`.
fn is_played(cluster: &Cluster, phone: &Phone, id: &str, lasts: Duration) {
    let before = phone.calls().len();
    let (code, _, err) = cluster.command(&["recording", "play", id, "--at", "1001"]);
    assert_eq!(code, 0, "{err}");
    let call = phone.incoming(before, DEADLINE).expect("the phone rings");
    call.answer();
    let begun = Instant::now();
    call.ended(lasts + DEADLINE).expect("the call ends with the recording");
    let took = begun.elapsed();
    let slack = Duration::from_secs(2);
    assert!(took + slack > lasts, "{took:?}");
    latency::record("playback", took, lasts + slack);
}

#[test]
fn a_recorded_call_outlives_its_node_in_one_file() {
    let mut cluster = Cluster::start_with("basic.toml", records);
    let victim = cluster.leader();
    let (dying, living) = (held_by(&cluster, victim), held_by(&cluster, victim % 3 + 1));
    let talk = Talk::begin(&cluster, dying, living);
    let Talk { call, offer, .. } = &talk;
    std::thread::sleep(TALK);

    for call in [call, offer] {
        call.audio().reset();
        call.audio().forget();
    }
    let killed_at = cluster.kill(victim);
    hears(call, AGENT_HZ);
    hears(offer, CUSTOMER_HZ);
    let outage = killed_at.elapsed();
    println!("two-way audio resumed {} ms after the kill", outage.as_millis());
    std::thread::sleep(TALK);
    let id = talk.end(&cluster);
    let list = cluster.command_list(&["recording", "list"]);
    assert_eq!(list.len(), 1, "{list:#?}");
    assert_eq!(list[0]["id"], *id);
    let mut events = (1..=3).flat_map(|node| cluster.log(node));
    assert!(
        events.any(
            |event| event["fields"]["message"] == "calls failed over to this node" && event["fields"]["talks"] == 1
        ),
        "fast resume covers recorded calls"
    );
    // The last audio is written shortly after the call ends.
    std::thread::sleep(Duration::from_secs(1));
    let shown = shown(&cluster, &id).expect("the recording exists");
    let gaps = shown["gaps"].as_array().expect("a list");
    assert_eq!(gaps.len(), 1, "{shown:#}");
    assert_eq!(gaps[0]["cause"], "takeover");
    let missing = Duration::from_millis(gaps[0]["missing_ms"].as_u64().expect("a number"));
    assert!(missing < outage + Duration::from_secs(2), "{missing:?}");

    let lasts = shown["length_ms"].as_u64().expect("a number");
    is_played(&cluster, &talk.agent, &id, Duration::from_millis(lasts));

    let file = export(&cluster, &id);
    let channels = channels(&file);
    for (sound, [own, other]) in channels.iter().zip([[CUSTOMER_HZ, AGENT_HZ], [AGENT_HZ, CUSTOMER_HZ]]) {
        let parts = |hz: u32| tone::stretches_with(sound, RATE, hz);
        // Six seconds of talk time, less the two that may be lost.
        assert!(parts(own) >= 35, "{} of {own} Hz", parts(own));
        assert_eq!(parts(other), 0, "{other} Hz is on the wrong channel");
        let (before, after) = sound.split_at(sound.len() / 2);
        for half in [before, after] {
            assert!(tone::stretches_with(half, RATE, own) >= 8);
        }
    }
    let small = cluster.dir().join("call.opus");
    let path = small.to_str().expect("plain ASCII");
    let (code, _, err) = cluster.command(&["recording", "export", &id, path]);
    assert_eq!(code, 0, "{err}");
    let [small, large] = [&small, &file].map(|file| std::fs::read(file).expect("written"));
    assert!(small.starts_with(b"OggS") && small[28..].starts_with(b"OpusHead"));
    assert!(small.len() * 3 < large.len(), "{} bytes", small.len());
    let audit = cluster.command_list(&["audit", "--last", "20"]);
    let told = |row: &Value| row["what"] == "recording export" && row["on"] == *id;
    assert!(audit.iter().any(told), "{audit:#?}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_pause_before_or_during_a_failover_stays_unrecorded() {
    for is_paused_first in [true, false] {
        let mut cluster = Cluster::start_with("basic.toml", records);
        let victim = cluster.leader();
        let talk = Talk::begin(&cluster, held_by(&cluster, victim), held_by(&cluster, victim % 3 + 1));
        let began = Instant::now();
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
        talk.assert_audio();
        std::thread::sleep(2 * TALK);
        let pause = paused.elapsed();
        control(&cluster, "resume");
        std::thread::sleep(TALK);
        let id = talk.end(&cluster);
        // Recording begins slightly before `started`.
        let limit = (began.elapsed() + TALK / 2).saturating_sub(pause);
        let [customer, _] = channels(&export(&cluster, &id));
        let recorded_ms = 100 * tone::stretches_with(&customer, RATE, CUSTOMER_HZ) as u128;
        assert!((1_000..limit.as_millis()).contains(&recorded_ms), "{recorded_ms} ms, limit {limit:?}");
    }
}

/// The path of a recording on a node's disk.
pub fn stored(cluster: &Cluster, node: u64, id: &str) -> Option<PathBuf> {
    let folder = cluster.dir().join(format!("n{node}/data/recordings"));
    let folders = std::fs::read_dir(folder).ok()?.flatten();
    let mut files = folders.map(|folder| folder.path().join(id));
    files.find(|file| file.exists())
}

#[test]
#[ignore = "make test-long PART=failover"]
fn a_new_copy_is_made_when_a_node_is_removed() {
    let mut cluster = Cluster::start_with("basic.toml", records);
    let address = held_by(&cluster, cluster.leader());
    let talk = Talk::begin(&cluster, address, address);
    std::thread::sleep(Duration::from_secs(2));
    let id = talk.end(&cluster);
    let copies = |cluster: &Cluster| shown(cluster, &id)?["copies"].as_u64();
    eventually(COPIED, "two complete replicas", || (copies(&cluster) == Some(2)).then_some(()));
    let (holders, others): (Vec<u64>, Vec<u64>) = (1..=3).partition(|node| stored(&cluster, *node, &id).is_some());
    let ([lost, left], [new]) = (&holders[..], &others[..]) else {
        panic!("replicas on {holders:?}, none on {others:?}");
    };
    let sound = std::fs::read(export(&cluster, &id)).expect("just written");

    cluster.kill(*lost);
    eventually(DEADLINE, "the dead node is removed", || {
        let (code, ..) = cluster.command(&["node", "remove", &lost.to_string()]);
        (code == 0).then_some(())
    });
    eventually(COPIED, "the third node has a replica", || {
        let is_there = stored(&cluster, *new, &id).is_some();
        (is_there && copies(&cluster) == Some(2)).then_some(())
    });

    // Leave only the new replica.
    let old = stored(&cluster, *left, &id).expect("the old replica");
    std::fs::remove_file(old).expect("removable file");
    let again = std::fs::read(export(&cluster, &id)).expect("just written");
    assert!(again == sound, "{} and {} bytes", sound.len(), again.len());
    let lasts = shown(&cluster, &id).and_then(|shown| shown["length_ms"].as_u64());
    let lasts = Duration::from_millis(lasts.expect("a length"));
    is_played(&cluster, &talk.agent, &id, lasts);
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// Concurrent calls in the load test.
const CALLS: usize = 200;
const FIRST: usize = 5_001;

/// Adds a recorded number for each extension of the answering device.
fn records_the_device(folder: &Path) {
    let file = folder.join("takeover.toml");
    let mut text = std::fs::read_to_string(&file).expect("readable site file");
    for n in 0..CALLS {
        let (number, extension) = (FIRST + n, 3_001 + n);
        let target = format!("target = \"extension:{extension}\"");
        write!(text, "\n[[number]]\nnumber = \"{number}\"\n{target}\nrecord = \"always\"\n").expect("writing to a String cannot fail");
    }
    std::fs::write(&file, text).expect("writable site file");
}

/// Verifies a call's recording and returns the duration of the missing audio.
fn is_complete(cluster: &Cluster, record: &Value, has_moved: bool, outage: Duration) -> Duration {
    let ms = |value: &Value| Duration::from_millis(value.as_u64().expect("a number"));
    let id = record["recordings"][0].as_str().expect("a recording");
    let shown = shown(cluster, id).expect("the recording exists");
    let gaps = shown["gaps"].as_array().expect("a list");
    let missing: Duration = gaps.iter().map(|gap| ms(&gap["missing_ms"])).sum();
    let is_marked = gaps.iter().any(|gap| gap["cause"] == "takeover");
    assert_eq!(is_marked, has_moved, "{record:#} {shown:#}");
    let most = Duration::from_secs(2) + outage;
    assert!(missing <= most, "{missing:?} are missing: {shown:#}");

    let talked = ms(&record["talk_ms"]);
    let channels = channels(&export(cluster, id));
    for (sound, hz) in channels.iter().zip([CUSTOMER_HZ, AGENT_HZ]) {
        let lasts = Duration::from_secs_f64(sound.len() as f64 / f64::from(RATE));
        assert!(lasts.abs_diff(talked) < most, "{lasts:?} of {talked:?}");
        let tenths = tone::stretches_with(sound, RATE, hz);
        let heard = Duration::from_millis(100) * u32::try_from(tenths).expect("a short call");
        assert!(heard + most + Duration::from_secs(1) > talked, "{heard:?} of {talked:?}");
    }
    missing
}

#[test]
#[ignore = "make test-long PART=load"]
fn two_hundred_recorded_calls_outlive_a_kill() {
    let mut cluster = Cluster::start_with("takeover.toml", records_the_device);
    let victim = cluster.leader();
    let (one, other) = (victim % 3 + 1, (victim + 1) % 3 + 1);
    // Half of the calls are on the victim.
    let servers = [victim, one, victim, other].map(|node| held_by(&cluster, node));
    let device = "127.0.0.60:6060".parse().expect("an address");
    let device = Phone::at(device, "all", "", AGENT_HZ);
    // The demo trusts this address, so the per-source rate limit does not apply.
    let trusted = IpAddr::from([127, 0, 0, 1]);
    let caller = |user: &str| Phone::new(trusted, user, &cluster.password(user), CUSTOMER_HZ);
    let callers = ["1001", "1002", "1003"].map(caller);
    let talks = Talks::begin_over(&servers, callers.into(), device, FIRST, CALLS);
    std::thread::sleep(TALK);
    cluster.kill(victim);
    std::thread::sleep(TALK);
    let outage = quantile(&talks.gaps(), 1.0);
    println!("{CALLS} calls survived the kill; longest audio gap {outage:.0} ms");
    talks.end();

    let records = eventually(DEADLINE, "each call has a CDR", || {
        let records = cluster.any_api().cdrs()?;
        (records.len() >= CALLS).then_some(records)
    });
    assert_eq!(records.len(), CALLS);
    let ids = records.iter().filter_map(|row| row["recordings"][0].as_str());
    let ids: BTreeSet<&str> = ids.collect();
    assert_eq!(ids.len(), CALLS, "each CDR references a distinct recording");
    eventually(COPIED, "every recording has two replicas", || {
        let is_copied = |id: &&str| shown(&cluster, id).is_some_and(|row| row["copies"] == 2);
        ids.iter().all(is_copied).then_some(())
    });
    let outage = Duration::from_secs_f64(outage / 1_000.0);
    let (mut moved, mut missing) = (0, Vec::new());
    for record in &records {
        assert_eq!(record["disposition"], "answered", "{record:#}");
        let to: usize = record["to"].as_str().and_then(|to| to.parse().ok()).expect("a number");
        let has_moved = (to - FIRST).is_multiple_of(2);
        moved += usize::from(has_moved);
        let missed = is_complete(&cluster, record, has_moved, outage);
        missing.push(missed.as_secs_f64() * 1_000.0);
    }
    println!(
        "{CALLS} playable files, {moved} from failed-over calls; missing audio: p50 {:.0}, max {:.0} ms",
        quantile(&missing, 0.5),
        quantile(&missing, 1.0)
    );
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
