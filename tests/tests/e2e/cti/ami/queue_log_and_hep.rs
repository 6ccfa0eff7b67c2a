//! `queue_log` exports and HEP capture with overlapping calls.

use std::collections::BTreeMap;
use std::net::UdpSocket;

use jiff::Timestamp;
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::process::Process;

use super::Phones;

#[test]
fn queue_log_exports_in_order_and_hep_correlates_legs() {
    let mut collector = None;
    let cluster = Cluster::sized_with_env(1, "ami.toml", |_| {
        let socket = collector.insert(UdpSocket::bind("127.0.0.1:0").expect("a free port"));
        vec![("STROWGER__LOG__HEP".to_owned(), socket.local_addr().expect("bound").to_string())]
    });
    let run = |line: &str| {
        let (code, out, stderr) = cluster.command(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(code, 0, "{line}: {stderr}");
        out
    };
    let wait_for_log = |needle: &str| {
        eventually(DEADLINE, needle, || Some(run("queue log --from yesterday")).filter(|log| log.contains(needle)))
    };
    let mut follow = cluster.client();
    follow.args(["queue", "log", "--follow", "--from", "yesterday"]);
    let follower = Process::spawn(&follow);

    let phones = Phones::of(&cluster);
    run("site set agent.ann.name=Ann");
    run("agent sign-in ann");
    let long_call = phones.carrier.call(phones.server, "4000");
    phones.wait_for_ringing("1001").answer();
    wait_for_log("CONNECT");
    legs_share_a_correlation_id(&collector.expect("bound"));
    let short_call = phones.carrier.call(phones.server, "4000");
    assert!(short_call.answered(DEADLINE));
    short_call.hang_up();
    wait_for_log("ABANDON");
    let cutoff = Timestamp::now();
    let first = run(&format!("queue log --from yesterday --to {cutoff}"));
    long_call.hang_up();
    let full_log = wait_for_log("COMPLETECALLER");

    assert_eq!(first + &run(&format!("queue log --from {cutoff}")), full_log);
    assert!(run(&format!("queue log --from {cutoff} --whole-calls --names")).contains("|Ann|CONNECT|"));
    // The follower's stderr notices arrive on the same channel, so skip lines without a `|`.
    for line in full_log.lines() {
        let followed = follower.wait_for_line(line, |printed| printed.contains('|').then(|| printed.to_owned()));
        assert_eq!(followed, line);
    }
}

fn legs_share_a_correlation_id(collector: &UdpSocket) {
    collector.set_read_timeout(Some(DEADLINE)).expect("a socket");
    let (mut packet, mut legs) = (vec![0; 65_536], BTreeMap::new());
    while legs.len() < 2 {
        let length = collector.recv(&mut packet).expect("a packet");
        let (mut rest, mut chunks) = (&packet[6..length], BTreeMap::new());
        while let [_, _, _, kind, high, low, ..] = *rest {
            let (chunk, after) = rest.split_at(u16::from_be_bytes([high, low]).into());
            chunks.insert(kind, String::from_utf8_lossy(&chunk[6..]).into_owned());
            rest = after;
        }
        if chunks[&15].starts_with("INVITE") {
            let call_id = chunks[&15].lines().find_map(|line| line.strip_prefix("Call-ID: "));
            legs.insert(call_id.expect("a Call-ID").to_owned(), chunks[&17].clone());
        }
    }
    assert!(legs.keys().any(|first| legs.values().all(|id| id == first)), "{legs:?}");
}
