//! Measures the audio gap when the node that owns the calls fails, from a packet capture at the phones.
//!
//! `ROUNDS` selects table rows by a comma-separated list of filters, such as `ROUNDS="recorded address killed,plain
//! power"`. A row runs if its name contains every word of one filter. `PAIRS` sets the number of repetitions, and
//! `TALKS` the number of calls.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::time::{Duration, Instant, SystemTime};

use serde_json::Value;
use strowger_tests::audio_gap::{RtpCapture, Stream};
use strowger_tests::baresip::{Account, Baresip};
use strowger_tests::bench::{
    BenchMetric, MetricValue, maximum, median, numeric_setting, percentile, record, setting, withhold,
};
use strowger_tests::cluster::node_number;
use strowger_tests::concurrent_calls::ConcurrentCalls;
use strowger_tests::netns_cluster::site::{FailoverMode, Site, passwords, secret};
use strowger_tests::netns_cluster::{NetnsCluster, floating, nth_phone_ip, phone_ip, service};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::resource_usage;
use strowger_tests::rtp::RtpPump;

use crate::workload::{SRTP, check_target};

/// Calls between the test kit's phones, with two legs each.
const CALLS: usize = 200;
/// Repetitions of each fault with recorded calls. Their samples are pooled, because a p99 needs 1,000 streams.
const REPETITIONS: usize = 3;
/// Calls between baresip instances, which show that a real softphone's calls survive. They send no audio here.
const BARESIP_CALLS: u8 = 5;
/// The called device's SIP port.
const DEVICE_PORT: u16 = 6_060;
/// How long audio is captured before and after the node fails.
const BEFORE: Duration = Duration::from_secs(1);
const AFTER: Duration = Duration::from_secs(6);
/// A shorter gap may be jitter, unrelated to the fault.
const INTERRUPTED_MS: f64 = 60.0;

/// The faults injected in each failover mode.
const ROUNDS: [(&str, Victim, Fault); 5] = [
    ("follower killed", Victim::Follower, Fault::Killed),
    ("leader killed", Victim::Leader, Fault::Killed),
    ("follower without power", Victim::Follower, Fault::PowerLoss),
    ("leader without power", Victim::Leader, Fault::PowerLoss),
    ("leader's process stopped", Victim::Leader, Fault::Stopped),
];

#[derive(Clone, Copy, PartialEq)]
enum Mode {
    Address,
    Reinvite,
}

#[derive(Clone, Copy, PartialEq)]
enum Media {
    RecordedSrtp,
    Plain,
}

/// How a node fails.
#[derive(Clone, Copy, PartialEq)]
pub enum Fault {
    Killed,
    PowerLoss,
    Stopped,
}

impl Fault {
    /// Returns the time of the fault.
    pub fn inject(self, cluster: &mut NetnsCluster, node: u8) -> Instant {
        match self {
            Self::Killed => cluster.kill_process(node),
            Self::PowerLoss => cluster.power_off(node),
            Self::Stopped => {
                cluster.freeze(node);
                Instant::now()
            }
        }
    }

    /// Restores the node and waits for failback.
    pub fn repair(self, cluster: &mut NetnsCluster, node: u8) {
        match self {
            Self::Killed => cluster.run(node),
            Self::PowerLoss => cluster.power_on(node),
            Self::Stopped => cluster.thaw(node),
        }
        cluster.wait_for_addresses();
    }
}

/// The node that fails.
#[derive(Clone, Copy)]
enum Victim {
    Follower,
    Leader,
}

/// The result of one fault.
struct Round {
    busy_percent: f64,
    streams: Vec<Stream>,
    milestones: [Option<f64>; 4],
}

fn call_count() -> usize {
    CALLS.min(numeric_setting("TALKS", CALLS))
}

fn is_selected(row: &str) -> bool {
    let matches = |entry: &str| entry.split_whitespace().all(|word| row.contains(word));
    setting("ROUNDS").is_none_or(|entries| entries.split(',').any(matches))
}

/// Measures recorded calls with address failover, which the README quotes.
pub fn measure_headline(text: &mut String) {
    let _ = write!(
        text,
        "## Audio gap at failover\n\nThree nodes and the phones run in four bridged network namespaces. The failing \
         node carries {} G.711 calls, plus {BARESIP_CALLS} baresip calls without audio. The phones' RTP thread has raised \
         priority, since real phones have their own CPUs. The gap of a stream is its longest interval between two RTP \
         packets, captured at the phones from {} s before the fault to {} s after it. A lossless stream shows 20 ms. \
         Recorded calls use SDES-SRTP on both legs, every packet must decrypt to the other phone's audio, and a row pools \
         {} faults.\n\n",
        call_count(),
        BEFORE.as_secs(),
        AFTER.as_secs(),
        numeric_setting("PAIRS", REPETITIONS),
    );
    record_metrics(&write_table(text, &[(Media::RecordedSrtp, Mode::Address)]));
    text.push_str(
        "\nThe last five columns are milliseconds after the fault: a survivor detects the exit; the leader proposes \
         `NodeDown`; the first new owner applies it; all calls are bridged and their re-INVITEs sent; half of the \
         interrupted streams are flowing again.\n\n",
    );
}

pub fn measure_others(text: &mut String) {
    text.push_str(
        "## Audio gap with re-INVITE or plain calls\n\nThe [same method](#audio-gap-at-failover), with one fault per row for \
         plain calls. They use the eBPF relay, which keeps forwarding briefly after the process has gone.\n\n",
    );
    write_table(
        text,
        &[(Media::RecordedSrtp, Mode::Reinvite), (Media::Plain, Mode::Address), (Media::Plain, Mode::Reinvite)],
    );
}

/// Returns the p99 gap of each row.
fn write_table(text: &mut String, kinds: &[(Media, Mode)]) -> Vec<(Fault, MetricValue)> {
    let _ = writeln!(
        text,
        "| Calls | Failover mode | Fault | CPU % before | Streams | Gap p50, ms | p90 | p99 | Max | Detected | \
         Declared down | Applied | Bridged | Half restored |\n|{}",
        "---|".repeat(14),
    );
    let mut p99s = Vec::new();
    for &(media, mode) in kinds {
        let (media_name, repetitions) =
            if media == Media::Plain { ("plain", 1) } else { ("recorded SRTP", REPETITIONS) };
        let mode_name = if mode == Mode::Address { "address" } else { "reinvite" };
        for (fault_name, victim, fault) in ROUNDS {
            let name = format!("{media_name} | {mode_name} | {fault_name}");
            if !is_selected(&name) {
                continue;
            }
            let Some(mut cluster) = NetnsCluster::start(site(mode, media).text(), &passwords()) else {
                return p99s;
            };
            let rounds =
                (0..numeric_setting("PAIRS", repetitions)).map(|_| round(&mut cluster, mode, media, victim, fault));
            let p99 = write_row(text, &name, &rounds.collect::<Vec<_>>());
            if (media, fault) == (Media::RecordedSrtp, Fault::Killed) {
                check_target(&format!("audio gap p99, {mode_name} failover, {fault_name}, ms"), p99, 100.0);
            }
            p99s.push((fault, p99));
        }
    }
    p99s
}

fn record_metrics(p99s: &[(Fault, MetricValue)]) {
    record(BenchMetric::FailoverCalls, call_count() as f64);
    for (metric, fault) in
        [(BenchMetric::KillGapP99Ms, Fault::Killed), (BenchMetric::PowerLossGapP99Ms, Fault::PowerLoss)]
    {
        let rows = p99s.iter().filter(|row| row.0 == fault).map(|row| row.1);
        let worst = rows.reduce(|worst, p99| worst.zip_with(p99, f64::max));
        record(metric, worst.unwrap_or(MetricValue::Undefined));
    }
}

/// Appends a table row for these rounds, and returns their p99 gap.
fn write_row(text: &mut String, name: &str, rounds: &[Round]) -> MetricValue {
    let streams = rounds.iter().flat_map(|round| &round.streams);
    let gaps: Vec<f64> = streams.clone().map(|stream| stream.gap_ms).collect();
    let interrupted = streams.filter(|stream| stream.gap_ms > INTERRUPTED_MS);
    let restored: Vec<f64> = interrupted.map(|stream| stream.resumed_ms).collect();
    let [p50, p90, p99] = [50, 90, 99].map(|percent| percentile(&gaps, percent));
    let busy: Vec<f64> = rounds.iter().map(|round| round.busy_percent).collect();
    let milestones = [0, 1, 2, 3].map(|index| {
        let times: Vec<f64> = rounds.iter().filter_map(|round| round.milestones[index]).collect();
        format!("{:.0}", MetricValue::from(median(&times)))
    });
    let _ = writeln!(
        text,
        "| {name} | {:.0} | {} | {p50:.0} | {p90:.0} | {p99:.0} | {:.0} | {} | {:.0} |",
        median(&busy),
        gaps.len(),
        maximum(&gaps),
        milestones.join(" | "),
        percentile(&restored, 50),
    );
    p99
}

fn site(mode: Mode, media: Media) -> Site {
    let (failover, address_of): (_, fn(u8) -> SocketAddr) = match mode {
        Mode::Address => (FailoverMode::Address, floating),
        Mode::Reinvite => (FailoverMode::Reinvite, service),
    };
    let (caller_settings, callee_settings) = match media {
        Media::RecordedSrtp => ("secure = 'wanted'", "secure = 'wanted'\nrecord = 'always'"),
        Media::Plain => ("", ""),
    };
    Site::new(failover, (1..=3).map(address_of))
        .append(caller_settings)
        .device("3001-3200", (phone_ip(), DEVICE_PORT).into())
        .append(callee_settings)
}

fn round(cluster: &mut NetnsCluster, mode: Mode, media: Media, victim: Victim, fault: Fault) -> Round {
    let leader = cluster.leader();
    let victim = match victim {
        Victim::Leader => leader,
        Victim::Follower => leader % 3 + 1,
    };
    let server = match mode {
        Mode::Reinvite => service(victim),
        Mode::Address => (1..=3)
            .map(floating)
            .find(|at| address_owner(cluster, &at.ip().to_string()) == Some(victim))
            .expect("each node holds an address"),
    };
    let cdrs_before = cluster.any_api().cdrs().map_or(0, |rows| rows.len());
    let (pump, frame_bytes, recorded) = match media {
        Media::RecordedSrtp => (RtpPump::with_srtp(SRTP), 224, call_count()),
        Media::Plain => (RtpPump::start(), 214, 0),
    };
    let load = start_calls(server, &pump);
    let mut pairs: Vec<_> = (0..BARESIP_CALLS).map(|pair| baresip_call(server, pair)).collect();
    assert_recording(cluster, victim, recorded);
    // Excludes baresip, whose silent calls get only RTP keep-alives.
    let filter = format!("udp and dst host {} and len = {frame_bytes}", phone_ip());
    let capture = RtpCapture::start("bridge", &filter);
    let busy_percent = cpu_utilisation_during(BEFORE);
    let failed_at = fault.inject(cluster, victim);
    let fault_time = SystemTime::now() - failed_at.elapsed();
    std::thread::sleep(AFTER.saturating_sub(failed_at.elapsed()));
    let fault_time = fault_time.duration_since(SystemTime::UNIX_EPOCH);
    let fault_time = fault_time.expect("after 1970").as_secs_f64();
    let streams = capture.finish(fault_time);
    let timings = failover_milestones(cluster, victim, fault_time);
    assert!(streams.len() >= 2 * call_count(), "{} streams", streams.len());
    for (baresip, other) in &mut pairs {
        baresip.hang_up();
        assert!(other.wait_for("CALL_CLOSED", DEADLINE), "the other baresip receives the hangup");
    }
    load.gaps();
    let corrupt: u64 = load.legs.iter().map(|leg| leg.audio().counts().corrupt).sum();
    if corrupt > 0 {
        withhold(format!("{corrupt} SRTP packets were corrupt, so the capture understates the gap"));
    }
    assert_recording(cluster, victim % 3 + 1, recorded);
    load.hang_up_all();
    fault.repair(cluster, victim);
    let placed = call_count() + usize::from(BARESIP_CALLS);
    let rows = eventually(DEADLINE, "every call has a CDR", || {
        let rows = cluster.any_api().cdrs();
        rows.filter(|rows| rows.len() >= cdrs_before + placed)
    });
    assert_eq!(rows.len(), cdrs_before + placed, "one CDR per call");
    assert!(rows.iter().all(|row| row["disposition"] == "answered"));
    Round { busy_percent, streams: streams.into_values().collect(), milestones: timings }
}

fn start_calls(server: SocketAddr, pump: &RtpPump) -> ConcurrentCalls {
    let callers =
        ["1001", "1002", "1003"].map(|user| Phone::new(phone_ip(), user, &secret(user), 440).with_rtp_pump(pump));
    let device = Phone::at((phone_ip(), DEVICE_PORT).into(), "all", "", 620).with_rtp_pump(pump);
    ConcurrentCalls::establish(server, callers.into(), device, 3_001, call_count())
}

fn assert_recording(cluster: &NetnsCluster, node: u8, calls: usize) {
    eventually(DEADLINE, &format!("{calls} calls are being recorded"), || {
        let recordings = cluster.api(node).list(&format!("/v1/recordings?last={CALLS}"))?;
        let running = recordings.iter().filter(|recording| recording["ended_at"].is_null());
        (running.count() == calls).then_some(())
    });
}

/// Establishes a call between two baresip phones through `server`.
fn baresip_call(server: std::net::SocketAddr, pair: u8) -> (Baresip, Baresip) {
    let users = [0, 1].map(|end| (1_011 + 2 * u32::from(pair) + end).to_string());
    let account = |end: u8| Account {
        address: nth_phone_ip(1 + 2 * pair + end),
        port: 0,
        server: Some(server),
        user: &users[usize::from(end)],
        password: "",
        transport: "udp",
        tone_hz: 440,
        auto_answer: end == 1,
    };
    let secrets = users.clone().map(|user| secret(&user));
    let mut ends = [0_u8, 1].map(|end| {
        let password = secrets[usize::from(end)].as_str();
        let mut phone = Baresip::start(&Account { password, ..account(end) });
        // The API would also list the stale binding of the previous round.
        assert!(phone.wait_registered(DEADLINE), "baresip is registered");
        phone
    });
    ends[0].dial(&format!("sip:{}@{}", users[1], server.ip()));
    for end in &mut ends {
        assert!(end.wait_for("CALL_ESTABLISHED", DEADLINE), "the baresip call is established");
    }
    let [baresip, other] = ends;
    (baresip, other)
}

fn address_owner(cluster: &NetnsCluster, address: &str) -> Option<u8> {
    let nodes = cluster.any_api().list("/v1/nodes")?;
    let owner = nodes.iter().find(|node| {
        let addresses = node["service_addresses"].as_array();
        addresses.is_some_and(|addresses| addresses.iter().any(|at| at == address))
    });
    u8::try_from(node_number(&owner?["id"])?).ok()
}

/// Sleeps for `time`, and returns the CPU utilisation of all cores during it, in percent.
fn cpu_utilisation_during(time: Duration) -> f64 {
    let (started, before) = (Instant::now(), resource_usage::machine_cpu_ms());
    std::thread::sleep(time);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let available_ms = started.elapsed().as_secs_f64() * 1_000.0 * cores as f64;
    100.0 * (resource_usage::machine_cpu_ms() - before) / available_ms
}

/// When the surviving nodes detected the failure, proposed `NodeDown`, applied it, and finished bridging the calls. In
/// ms after `fault_time`, taken from their logs.
fn failover_milestones(cluster: &NetnsCluster, victim: u8, fault_time: f64) -> [Option<f64>; 4] {
    let others = cluster.numbers().filter(|number| *number != victim);
    let events: Vec<Value> = others.flat_map(|number| cluster.log(number)).collect();
    // Yields each matching event's log time and the start time of its work.
    let logged = |message: &'static str| {
        let logged = events.iter();
        let logged = logged.filter(move |event| event["fields"]["message"] == message);
        logged.filter_map(|event| {
            let at = (unix_seconds(&event["timestamp"])? - fault_time) * 1_000.0;
            let took_ms = event["fields"]["took_ms"].as_f64().unwrap_or(0.0);
            (at > -5.0).then_some((at, at - took_ms))
        })
    };
    let first = |message| logged(message).map(|(_, started)| started).reduce(f64::min);
    let last = |message| logged(message).map(|(at, _)| at).reduce(f64::max);
    [
        first("peer crash confirmed"),
        first("declaring a node down"),
        first("calls failed over to this node"),
        last("calls failed over to this node"),
    ]
}

/// Converts an RFC 3339 timestamp to Unix seconds.
fn unix_seconds(text: &Value) -> Option<f64> {
    let time: jiff::Timestamp = text.as_str()?.parse().ok()?;
    Some(time.as_duration().as_secs_f64())
}
