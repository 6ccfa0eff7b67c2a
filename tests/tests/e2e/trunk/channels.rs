//! A 60-channel trunk never carries more than 60 calls, even under tenfold overload and a node failure. The calls are
//! counted both in the cluster and at the far end.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually, poll_until};
use strowger_tests::sipp::{Running, Sipp};

const CHANNELS: u64 = 60;
/// Channels of calls lost with their node must be released within this time.
const RECOVERY_DEADLINE: Duration = Duration::from_secs(5);

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// The only trunk, as reported by any responsive node.
fn trunk(cluster: &Cluster) -> Option<Value> {
    let apis = cluster.apis().into_iter();
    apis.filter_map(|api| api.list("/v1/trunks")).next()?.into_iter().next()
}

fn count_field(row: &Value, name: &str) -> u64 {
    row[name].as_u64().unwrap_or(u64::MAX)
}

/// Offers `rate` calls per second to one service address for `load`. Each admitted call lasts `talk_time`.
fn start_callers(server: SocketAddr, port: u16, rate: u32, talk_time: Duration, load: Duration) -> Running {
    let seconds = u32::try_from(load.as_secs()).expect("fits in u32");
    Sipp::new("trunk_call", SocketAddr::new(address("127.0.0.60:1").ip(), port))
        .to(server, "95550001")
        .rows((0..100).map(|n| format!("b{n:03};0")))
        .key("talk_ms", &talk_time.as_millis().to_string())
        .calls(rate * seconds, rate)
        .timeout(load + talk_time + Duration::from_secs(20))
        .start()
}

/// Returns the peak concurrency and the total number of calls from the far end's message log. A call counts from its
/// INVITE until the BYE or the far end's rejection.
fn far_end_peak(log: &str) -> (usize, usize) {
    let mut live = BTreeSet::new();
    let (mut peak, mut calls) = (0, 0);
    for line in log.lines() {
        let fields: Vec<&str> = line.split('\t').collect();
        let [_, _, _, direction, call, cseq, start, ..] = fields.as_slice() else {
            continue;
        };
        let is_rejection =
            start.starts_with("SIP/2.0 ") && !start.starts_with("SIP/2.0 1") && !start.starts_with("SIP/2.0 2");
        match *direction {
            "R" if start.starts_with("INVITE ") => calls += usize::from(live.insert(*call)),
            "R" if start.starts_with("BYE ") => drop(live.remove(call)),
            "S" if is_rejection && cseq.ends_with("INVITE") => drop(live.remove(call)),
            _ => {}
        }
        peak = peak.max(live.len());
    }
    (peak, calls)
}

/// Offers ten times the trunk's capacity through all nodes, and kills one of them. With `takeover = "address"` its
/// calls survive; with `reinvite` the other nodes end them.
fn overload_and_kill(failover_mode: &str, talk_time: Duration, before: Duration, after: Duration) {
    let mut cluster = Cluster::start_with("trunk.toml", |dir| {
        let path = dir.join("trunk.toml");
        let site = std::fs::read_to_string(&path).expect("readable site file");
        let setting = format!("takeover = \"{failover_mode}\"");
        assert!(site.contains("takeover = \"address\""));
        let site = site.replace("takeover = \"address\"", &setting);
        std::fs::write(path, site).expect("writable site file");
    });
    let load = before + after;
    let carrier = Sipp::new("carrier", address("127.0.0.50:5070"))
        .calls(1_000_000, 1_000)
        .short_messages()
        .timeout(load + talk_time + Duration::from_secs(90))
        .start();
    let capacity = CHANNELS * 1_000 / u64::try_from(talk_time.as_millis()).expect("fits in u64");
    let rate = u32::try_from((10 * capacity).div_ceil(3)).expect("fits in u32");
    let running: Vec<Running> = (1..=3u64)
        .zip(5081..)
        .map(|(node, port)| {
            let addresses = cluster.sip().iter();
            let mut owned = addresses.filter(|server| cluster.holder(**server) == node);
            let server = *owned.next().expect("every node holds an address");
            start_callers(server, port, rate, talk_time, load)
        })
        .collect();
    println!("offering {} calls/s against a capacity of {capacity}", 3 * rate);
    let watch_until = Instant::now() + before;
    let mut peak_in_use = 0;
    while Instant::now() < watch_until {
        if let Some(row) = trunk(&cluster) {
            peak_in_use = peak_in_use.max(count_field(&row, "in_use"));
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    let row = trunk(&cluster).expect("a node responds");
    println!("before the kill: {row}");
    assert_eq!(peak_in_use, CHANNELS, "the trunk is full");
    assert!(count_field(&row, "refused") > 0, "excess calls were refused");

    let victim = cluster.leader();
    let killed_at = cluster.kill(victim);
    println!("killed node {victim}, the leader");
    let mut releasing = 0;
    let recovered = poll_until(DEADLINE, || {
        let row = trunk(&cluster)?;
        let in_use = count_field(&row, "in_use");
        assert!(in_use <= CHANNELS, "{row}");
        let is_failed_over = {
            let api = cluster.any_api();
            let nodes = api.list("/v1/nodes")?;
            // Once the dead node's addresses have moved, the number of its orphaned legs is known.
            nodes.iter().any(|node| {
                let addresses = node["service_addresses"].as_array();
                node["state"] == "down" && addresses.is_some_and(Vec::is_empty)
            })
        };
        releasing = releasing.max(count_field(&row, "releasing"));
        (is_failed_over && count_field(&row, "releasing") == 0).then(|| killed_at.elapsed())
    });
    let recovered = recovered.expect("the channels are released");
    println!(
        "the dead node's channels were released {} ms after the kill (up to {releasing} pending)",
        recovered.as_millis()
    );
    assert!(recovered <= RECOVERY_DEADLINE, "{recovered:?}");
    eventually(DEADLINE, "the trunk is full again", || {
        (count_field(&trunk(&cluster)?, "in_use") == CHANNELS).then_some(())
    });

    // Callers at the dead node's address keep retransmitting for half a minute, so the test does not wait for SIPp to
    // exit.
    eventually(load + talk_time + DEADLINE, "every channel is free at the end", || {
        (count_field(&trunk(&cluster)?, "in_use") == 0).then_some(())
    });
    for callers in running {
        let counts = callers.counts();
        println!("callers: {} created, {} successful", counts.created, counts.successful);
    }
    let row = trunk(&cluster).expect("a node responds");
    println!("at the end: {row}");
    assert_eq!(count_field(&row, "peak"), CHANNELS, "the recorded peak equals the limit");
    let (peak, calls) = far_end_peak(&carrier.messages());
    println!("the far end received {calls} calls, peak concurrency {peak}");
    assert_eq!(peak as u64, CHANNELS, "the peak at the far end equals the limit");
    assert!(calls as u64 > CHANNELS);
    let (code, out, err) = cluster.command(&["trunk", "show", "peer"]);
    assert_eq!(code, 0, "{err}");
    println!("{out}");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
#[ignore = "make test-long PART=failover"]
fn channel_limit_holds_across_reinvite_failover() {
    let seconds = Duration::from_secs;
    overload_and_kill("reinvite", seconds(10), seconds(6), seconds(10));
}

#[test]
#[ignore = "make test-long PART=load"]
fn channel_limit_holds_across_address_failover() {
    let seconds = Duration::from_secs;
    overload_and_kill("address", seconds(4), seconds(20), seconds(30));
}
