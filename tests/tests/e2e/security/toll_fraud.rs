//! Toll fraud: an attacker with an extension's password places as many outbound calls as possible.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::{Running, Sipp, authentication};

/// The extension's limits on outbound calls: concurrent, and per hour.
const MAX_CONCURRENT: usize = 2;
const MAX_PER_HOUR: usize = 20;
/// Calls per second per node. The total is well over ten times what the limits allow.
const RATE: u32 = 7;
const LOAD_DURATION: Duration = Duration::from_secs(35);
const TALK_TIME: Duration = Duration::from_millis(1_500);
/// An alarm must be raised within this time.
const ALARM_DEADLINE: Duration = Duration::from_secs(5);

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// Starts the attacker's SIPp load against one node.
fn start_attacker(cluster: &Cluster, node: u64) -> Running {
    let mut addresses = cluster.sip().iter();
    let server = addresses.find(|server| cluster.holder(**server) == node);
    let server = *server.expect("every node holds an address");
    let password = cluster.password("1001");
    let login = authentication("1001", &password);
    let seconds = u32::try_from(LOAD_DURATION.as_secs()).expect("fits in u32");
    let port = 5_090 + u16::try_from(node).expect("fits in u16");
    Sipp::new("call_auth", address(&format!("127.0.0.{}:{port}", 60 + node)))
        .to(server, "0")
        .rows([format!("1001;{login};95550001")])
        .key("talk_ms", &TALK_TIME.as_millis().to_string())
        .calls(RATE * seconds, RATE)
        .timeout(LOAD_DURATION + Duration::from_secs(40))
        .start()
}

/// A call as logged by the far end. Times are in seconds.
#[derive(Clone, Copy, Default)]
struct LoggedCall {
    acknowledged: Option<f64>,
    /// The first CANCEL or BYE.
    ended: Option<f64>,
}

impl LoggedCall {
    fn is_connected_at(&self, at: f64) -> bool {
        let has_started = self.acknowledged.is_some_and(|from| from <= at);
        has_started && self.ended.is_none_or(|until| at < until)
    }
}

/// Parses every call from the far end's message log, including unanswered ones.
fn parse_calls(log: &str) -> Vec<LoggedCall> {
    let mut calls = BTreeMap::<&str, LoggedCall>::new();
    for line in log.lines() {
        let fields: Vec<&str> = line.split('\t').map(str::trim).collect();
        let [_, _, at, "R", call, _, start, ..] = fields.as_slice() else {
            continue;
        };
        let at = at.parse::<f64>().ok();
        match (start.split(' ').next(), calls.get_mut(call)) {
            (Some("INVITE"), None) => drop(calls.insert(call, LoggedCall::default())),
            (Some("ACK"), Some(logged)) => logged.acknowledged = logged.acknowledged.or(at),
            (Some("BYE" | "CANCEL"), Some(logged)) => logged.ended = logged.ended.or(at),
            _ => {}
        }
    }
    calls.into_values().collect()
}

/// Starts a cluster whose extensions have these limits.
fn start(limits: &str) -> Cluster {
    Cluster::start_with("trunk.toml", |dir| {
        let file = dir.join("trunk.toml");
        let site = std::fs::read_to_string(&file).expect("readable site file");
        let range = "range = \"1001-1020\"\n";
        assert!(site.contains(range));
        let site = site.replace(range, &format!("{range}{limits}"));
        std::fs::write(file, site).expect("writable site file");
    })
}

#[test]
fn answer_racing_cancel_is_charged_one_minute() {
    let cluster = start("minutes_per_day = 1\n");
    let carrier = Phone::at(address("127.0.0.50:5070"), "5550001", "", 500);
    carrier.set_policy(Policy::RaceCancel);
    let password = cluster.password("1001");
    let attacker = Phone::at(address("127.0.0.61:5091"), "1001", &password, 700);
    let call = attacker.call(cluster.service(0), "95550001");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the attacker gets ringback");
    let carrier_leg = carrier.incoming(0, DEADLINE).expect("the carrier rings");
    call.hang_up();
    let view = carrier_leg.ended(DEADLINE).expect("the carrier's leg ends");
    assert!(view.answered.is_some() && view.ended_by_peer, "{view:?}");
    let cdr = eventually(DEADLINE, "the CDR is written", || cluster.any_api().cdrs()?.pop());
    assert_eq!(cdr["disposition"], "abandoned", "{cdr:#}");
    let next = attacker.call(cluster.service(0), "95550001");
    let refused = next.ended(DEADLINE).expect("the daily quota is exhausted");
    assert_eq!(refused.status, Some(403));
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn stolen_password_cannot_exceed_call_limits() {
    let limits = format!("calls_out = {MAX_CONCURRENT}\ncalls_per_hour = {MAX_PER_HOUR}\n");
    let mut cluster = start(&limits);
    let carrier = Sipp::new("carrier", address("127.0.0.50:5070"))
        .calls(1_000_000, 1_000)
        .short_messages()
        .timeout(LOAD_DURATION + Duration::from_secs(90))
        .start();
    let attackers: Vec<Running> = (1..=3).map(|node| start_attacker(&cluster, node)).collect();
    let started = Instant::now();
    eventually(ALARM_DEADLINE, "an alarm names the extension", || {
        let alarms = cluster.any_api().list("/v1/alarms")?;
        // Either the concurrent or the hourly limit, whichever is hit first.
        let is_limit_alarm = |alarm: &&serde_json::Value| alarm["code"] == "SW0304" || alarm["code"] == "SW0680";
        let mut alarms = alarms.iter().filter(is_limit_alarm);
        alarms.any(|alarm| alarm.to_string().contains("1001")).then_some(())
    });
    println!("alarm raised {} ms after the first call", started.elapsed().as_millis());
    eventually(LOAD_DURATION, "half of the calls have ended", || {
        let calls = parse_calls(&carrier.messages());
        let ended = calls.iter().filter(|call| call.ended.is_some()).count();
        (ended >= MAX_PER_HOUR / 2).then_some(())
    });
    let victim = cluster.leader();
    cluster.kill(victim);
    println!("killed node {victim}, the leader");
    for (node, attacker) in (1..).zip(attackers) {
        let counts = attacker.wait();
        println!("node {node}: {} calls attempted", counts.created);
    }
    let calls = parse_calls(&carrier.messages());
    let concurrent_at = |at: f64| calls.iter().filter(|call| call.is_connected_at(at)).count();
    let starts = calls.iter().filter_map(|call| call.acknowledged);
    let peak = starts.map(concurrent_at).max();
    println!("{} calls reached the far end, peak concurrency {peak:?}", calls.len());
    assert_eq!(peak, Some(MAX_CONCURRENT), "the concurrent limit is reached but not exceeded");
    assert!(calls.len() <= MAX_PER_HOUR, "the hourly limit is not exceeded");
    // A counted attempt may have been lost with its node before the INVITE was sent.
    assert!(calls.len() >= MAX_PER_HOUR - MAX_CONCURRENT, "calls continue after the kill");
    let (code, out, err) = cluster.command(&["limit", "show", "1001"]);
    assert_eq!(code, 0, "{err}");
    println!("{out}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
