//! Toll fraud: an attacker with an extension's password places as many outbound calls as possible.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use strowger_tests::cluster::Cluster;
use strowger_tests::phone::{Phase, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::sipp::{Running, Sipp, authentication};

/// The extension's limits on outbound calls: concurrent, and per hour.
const AT_ONCE: usize = 2;
const PER_HOUR: usize = 20;
/// Calls per second per node. The total is well over ten times what the limits allow.
const RATE: u32 = 7;
const LOAD: Duration = Duration::from_secs(35);
const TALK: Duration = Duration::from_millis(1_500);
/// An alarm must be raised within this time.
const TOLD_MAX: Duration = Duration::from_secs(5);

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// Starts the attacker's SIPp load against one node.
fn thief(cluster: &Cluster, node: u64) -> Running {
    let mut held = cluster.sip().iter();
    let server = held.find(|server| cluster.holder(**server) == node);
    let server = *server.expect("every node holds an address");
    let password = cluster.password("1001");
    let login = authentication("1001", &password);
    let seconds = u32::try_from(LOAD.as_secs()).expect("fits in u32");
    let port = 5_090 + u16::try_from(node).expect("fits in u16");
    Sipp::new("call_auth", address(&format!("127.0.0.{}:{port}", 60 + node)))
        .to(server, "0")
        .rows([format!("1001;{login};95550001")])
        .key("talk_ms", &TALK.as_millis().to_string())
        .calls(RATE * seconds, RATE)
        .timeout(LOAD + Duration::from_secs(40))
        .start()
}

/// A call as logged by the far end. Times are in seconds.
#[derive(Clone, Copy, Default)]
struct Seen {
    acknowledged: Option<f64>,
    /// The first CANCEL or BYE.
    ended: Option<f64>,
}

impl Seen {
    fn talks_at(&self, at: f64) -> bool {
        let has_begun = self.acknowledged.is_some_and(|from| from <= at);
        has_begun && self.ended.is_none_or(|until| at < until)
    }
}

/// Parses every call from the far end's message log, including unanswered ones.
fn calls(log: &str) -> Vec<Seen> {
    let mut calls = BTreeMap::<&str, Seen>::new();
    for line in log.lines() {
        let fields: Vec<&str> = line.split('\t').map(str::trim).collect();
        let [_, _, at, "R", call, _, start, ..] = fields.as_slice() else {
            continue;
        };
        let at = at.parse::<f64>().ok();
        match (start.split(' ').next(), calls.get_mut(call)) {
            (Some("INVITE"), None) => drop(calls.insert(call, Seen::default())),
            (Some("ACK"), Some(seen)) => seen.acknowledged = seen.acknowledged.or(at),
            (Some("BYE" | "CANCEL"), Some(seen)) => seen.ended = seen.ended.or(at),
            _ => {}
        }
    }
    calls.into_values().collect()
}

/// Starts a cluster whose extensions have these limits.
fn start(limits: &str) -> Cluster {
    Cluster::start_with("trunk.toml", |folder| {
        let file = folder.join("trunk.toml");
        let site = std::fs::read_to_string(&file).expect("readable site file");
        let range = "range = \"1001-1020\"\n";
        assert!(site.contains(range));
        let site = site.replace(range, &format!("{range}{limits}"));
        std::fs::write(file, site).expect("writable site file");
    })
}

#[test]
fn an_answer_that_crosses_the_cancel_costs_a_minute() {
    let cluster = start("minutes_per_day = 1\n");
    let carrier = Phone::at(address("127.0.0.50:5070"), "5550001", "", 500);
    carrier.set_policy(Policy::Cross);
    let password = cluster.password("1001");
    let thief = Phone::at(address("127.0.0.61:5091"), "1001", &password, 700);
    let call = thief.call(cluster.service(0), "95550001");
    call.wait(DEADLINE, |view| view.phase == Phase::Ringing).expect("the attacker gets ringback");
    let rings = carrier.incoming(0, DEADLINE).expect("the carrier rings");
    call.hang_up();
    let told = rings.ended(DEADLINE).expect("the carrier's leg ends");
    assert!(told.answered.is_some() && told.ended_by_peer, "{told:?}");
    let record = eventually(DEADLINE, "the CDR is written", || cluster.any_api().cdrs()?.pop());
    assert_eq!(record["disposition"], "abandoned", "{record:#}");
    let next = thief.call(cluster.service(0), "95550001");
    let refused = next.ended(DEADLINE).expect("the daily quota is exhausted");
    assert_eq!(refused.status, Some(403));
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn stolen_password_gets_no_call_beyond_the_limits() {
    let limits = format!("calls_out = {AT_ONCE}\ncalls_per_hour = {PER_HOUR}\n");
    let mut cluster = start(&limits);
    let carrier = Sipp::new("carrier", address("127.0.0.50:5070"))
        .calls(1_000_000, 1_000)
        .short_messages()
        .timeout(LOAD + Duration::from_secs(90))
        .start();
    let thieves: Vec<Running> = (1..=3).map(|node| thief(&cluster, node)).collect();
    let began = Instant::now();
    eventually(TOLD_MAX, "an alarm names the extension", || {
        let alarms = cluster.any_api().list("/v1/alarms")?;
        // Either the concurrent or the hourly limit, whichever is hit first.
        let told = |one: &&serde_json::Value| one["code"] == "SW0304" || one["code"] == "SW0680";
        let mut alarms = alarms.iter().filter(told);
        alarms.any(|one| one.to_string().contains("1001")).then_some(())
    });
    println!("alarm raised {} ms after the first call", began.elapsed().as_millis());
    eventually(LOAD, "half of the calls have ended", || {
        let calls = calls(&carrier.messages());
        let over = calls.iter().filter(|call| call.ended.is_some()).count();
        (over >= PER_HOUR / 2).then_some(())
    });
    let victim = cluster.leader();
    cluster.kill(victim);
    println!("killed node {victim}, the leader");
    for (node, thief) in (1..).zip(thieves) {
        let counts = thief.wait();
        println!("node {node}: {} calls attempted", counts.created);
    }
    let calls = calls(&carrier.messages());
    let together = |at: f64| calls.iter().filter(|call| call.talks_at(at)).count();
    let beginnings = calls.iter().filter_map(|call| call.acknowledged);
    let most = beginnings.map(together).max();
    println!("{} calls reached the far end, peak concurrency {most:?}", calls.len());
    assert_eq!(most, Some(AT_ONCE), "the concurrent limit is reached but not exceeded");
    assert!(calls.len() <= PER_HOUR, "the hourly limit is not exceeded");
    // A counted attempt may have been lost with its node before the INVITE was sent.
    assert!(calls.len() >= PER_HOUR - AT_ONCE, "calls continue after the kill");
    let (code, out, err) = cluster.command(&["limit", "show", "1001"]);
    assert_eq!(code, 0, "{err}");
    println!("{out}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
