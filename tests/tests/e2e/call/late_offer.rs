//! Late offer (RFC 3261 §13.2.1): the INVITE has no SDP, so the PBX offers in its 200 and the ACK carries the answer.

use std::net::IpAddr;
use std::time::Duration;

use strowger_tests::cluster::{Cluster, GREETING_HZ, MUSIC_HZ};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::DEADLINE;

#[test]
fn call_without_sdp_offer_outlives_its_node() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let held = cluster.sip().iter();
    let mut held = held.filter(|address| cluster.holder(**address) == victim);
    let dying = *held.next().expect("every node holds an address");
    let at = |host: u8| IpAddr::from([127, 0, 0, host]);
    let phone = |host: u8, user: &str, hz: u32| Phone::new(at(host), user, &cluster.password(user), hz);
    let called = phone(87, "1002", 620);
    assert_eq!(called.register(dying, 600), Some(200));
    called.set_policy(Policy::Answer { after: Duration::ZERO, talk: None });
    let caller = phone(88, "1001", 440);
    caller.offer_late();
    let talk = caller.call(dying, "1002");
    assert!(talk.answered(DEADLINE), "{:?}", talk.view());
    let other = called.incoming(0, DEADLINE).expect("the callee answered");
    let hear = |what: &str| {
        for (end, hz) in [(&talk, 620), (&other, 440)] {
            end.wait(DEADLINE, |_| end.audio().hears(hz))
                .unwrap_or_else(|| panic!("{hz} Hz is heard {what}: {:?}", end.view()));
        }
    };
    hear("from the start");

    let waiting = phone(89, "1003", 500);
    waiting.offer_late();
    let wait = waiting.call(dying, "4008");
    assert!(wait.answered(DEADLINE), "{:?}", wait.view());
    wait.wait(DEADLINE, |_| wait.audio().hears(GREETING_HZ)).expect("the greeting plays");
    wait.wait(DEADLINE, |_| wait.audio().hears(MUSIC_HZ)).expect("music follows");

    // If the new owner had to answer again, another ACK would give it the caller's SDP. Withholding ACKs forces it to
    // rely on the dead node's state.
    caller.withhold_acks(true);
    waiting.withhold_acks(true);
    for end in [&talk, &other, &wait] {
        end.audio().forget();
    }
    println!("node {victim} is killed");
    cluster.kill(victim);
    hear("after failover");
    wait.wait(DEADLINE, |_| wait.audio().hears(MUSIC_HZ)).expect("the music continues");
    talk.hang_up();
    other.ended(DEADLINE).expect("the callee is released");
    wait.hang_up();
}
