//! A 60-channel trunk under tenfold overload and a node failure never exceeds 60 calls, locally or at the far end.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use serde_json::Value;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually, within_time};
use strowger_tests::sipp::{Running, Sipp};

const CHANNELS: u64 = 60;
/// Channels of calls lost with their node must be released within this time.
const RECOVERED: Duration = Duration::from_secs(5);

fn address(text: &str) -> SocketAddr {
    text.parse().expect("an address")
}

/// The only trunk, as reported by any responsive node.
fn trunk(cluster: &Cluster) -> Option<Value> {
    let answering = cluster.apis().into_iter();
    answering.filter_map(|api| api.list("/v1/trunks")).next()?.into_iter().next()
}

fn number(row: &Value, name: &str) -> u64 {
    row[name].as_u64().unwrap_or(u64::MAX)
}

/// Offers `rate` calls per second to one service address for `load`. Each admitted call lasts `talk_time`.
fn callers(server: SocketAddr, port: u16, rate: u32, talk: Duration, load: Duration) -> Running {
    let seconds = u32::try_from(load.as_secs()).expect("fits in u32");
    Sipp::new("trunk_call", SocketAddr::new(address("127.0.0.60:1").ip(), port))
        .to(server, "95550001")
        .rows((0..100).map(|n| format!("b{n:03};0")))
        .key("talk_ms", &talk.as_millis().to_string())
        .calls(rate * seconds, rate)
        .timeout(load + talk + Duration::from_secs(20))
        .start()
}

/// Returns the peak concurrency and the total number of calls from the far end's message log. A call counts from its
/// INVITE until the BYE or the far end's rejection.
fn peak_at_the_far_end(log: &str) -> (usize, usize) {
    let mut live = BTreeSet::new();
    let (mut peak, mut calls) = (0, 0);
    for line in log.lines() {
        let fields: Vec<&str> = line.split('\t').collect();
        let [_, _, _, way, call, cseq, start, ..] = fields.as_slice() else {
            continue;
        };
        let refuses =
            start.starts_with("SIP/2.0 ") && !start.starts_with("SIP/2.0 1") && !start.starts_with("SIP/2.0 2");
        match *way {
            "R" if start.starts_with("INVITE ") => calls += usize::from(live.insert(*call)),
            "R" if start.starts_with("BYE ") => drop(live.remove(call)),
            "S" if refuses && cseq.ends_with("INVITE") => drop(live.remove(call)),
            _ => {}
        }
        peak = peak.max(live.len());
    }
    (peak, calls)
}

/// Offers ten times the trunk's capacity through all nodes, and kills one of them. With `takeover = "address"` its
/// calls survive; with `reinvite` the other nodes end them.
fn overload_and_kill(takeover: &str, talk: Duration, before: Duration, after: Duration) {
    let mut cluster = Cluster::start_with("trunk.toml", |folder| {
        let path = folder.join("trunk.toml");
        let site = std::fs::read_to_string(&path).expect("readable site file");
        let wanted = format!("takeover = \"{takeover}\"");
        assert!(site.contains("takeover = \"address\""));
        let site = site.replace("takeover = \"address\"", &wanted);
        std::fs::write(path, site).expect("writable site file");
    });
    let load = before + after;
    let carrier = Sipp::new("carrier", address("127.0.0.50:5070"))
        .calls(1_000_000, 1_000)
        .short_messages()
        .timeout(load + talk + Duration::from_secs(90))
        .start();
    let carried = CHANNELS * 1_000 / u64::try_from(talk.as_millis()).expect("fits in u64");
    let rate = u32::try_from((10 * carried).div_ceil(3)).expect("fits in u32");
    let running: Vec<Running> = (1..=3u64)
        .zip(5081..)
        .map(|(node, port)| {
            let held = cluster.sip().iter();
            let mut held = held.filter(|server| cluster.holder(**server) == node);
            let server = *held.next().expect("every node holds an address");
            callers(server, port, rate, talk, load)
        })
        .collect();
    println!("offering {} calls/s against a capacity of {carried}", 3 * rate);
    let watch_until = Instant::now() + before;
    let mut highest = 0;
    while Instant::now() < watch_until {
        if let Some(row) = trunk(&cluster) {
            highest = highest.max(number(&row, "in_use"));
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    let row = trunk(&cluster).expect("a node responds");
    println!("before the kill: {row}");
    assert_eq!(highest, CHANNELS, "the trunk is full");
    assert!(number(&row, "refused") > 0, "excess calls were refused");

    let victim = cluster.leader();
    let killed_at = cluster.kill(victim);
    println!("killed node {victim}, the leader");
    let mut releasing = 0;
    let recovered = within_time(DEADLINE, || {
        let row = trunk(&cluster)?;
        let in_use = number(&row, "in_use");
        assert!(in_use <= CHANNELS, "{row}");
        let declared = {
            let api = cluster.any_api();
            let nodes = api.list("/v1/nodes")?;
            // Its addresses have moved, so the number of its orphaned legs is known.
            nodes.iter().any(|node| {
                let held = node["service_addresses"].as_array();
                node["state"] == "down" && held.is_some_and(Vec::is_empty)
            })
        };
        releasing = releasing.max(number(&row, "releasing"));
        (declared && number(&row, "releasing") == 0).then(|| killed_at.elapsed())
    });
    let recovered = recovered.expect("the channels are released");
    println!(
        "the dead node's channels were released {} ms after the kill (up to {releasing} pending)",
        recovered.as_millis()
    );
    assert!(recovered <= RECOVERED, "{recovered:?}");
    eventually(DEADLINE, "the trunk is full again", || (number(&trunk(&cluster)?, "in_use") == CHANNELS).then_some(()));

    // Callers at the dead node's address keep retransmitting for half a minute, so the test does not wait for SIPp to
    // exit.
    eventually(load + talk + DEADLINE, "every channel is free at the end", || {
        (number(&trunk(&cluster)?, "in_use") == 0).then_some(())
    });
    for callers in running {
        let counts = callers.counts();
        println!("callers: {} created, {} successful", counts.created, counts.successful);
    }
    let row = trunk(&cluster).expect("a node responds");
    println!("at the end: {row}");
    assert_eq!(number(&row, "peak"), CHANNELS, "the recorded peak equals the limit");
    let (peak, calls) = peak_at_the_far_end(&carrier.messages());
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
fn a_full_trunk_stays_full_and_exact_when_a_node_dies() {
    let seconds = Duration::from_secs;
    overload_and_kill("reinvite", seconds(10), seconds(6), seconds(10));
}

#[test]
#[ignore = "make test-long PART=load"]
fn sixty_channels_are_never_sixty_one() {
    let seconds = Duration::from_secs;
    overload_and_kill("address", seconds(4), seconds(20), seconds(30));
}
