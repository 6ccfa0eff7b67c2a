//! Late offer (RFC 3261 §13.2.1): the INVITE has no SDP, so the PBX offers in its 200 and the ACK carries the answer.

use std::net::IpAddr;
use std::time::Duration;

use strowger_tests::cluster::{Cluster, GREETING_HZ, MUSIC_HZ};
use strowger_tests::phone::{Phone, Policy};
use strowger_tests::poll::DEADLINE;

#[test]
fn late_offer_call_survives_node_failure() {
    let mut cluster = Cluster::start("basic.toml");
    let victim = cluster.leader();
    let addresses = cluster.sip().iter();
    let mut addresses = addresses.filter(|address| cluster.holder(**address) == victim);
    let server = *addresses.next().expect("every node holds an address");
    let address = |host: u8| IpAddr::from([127, 0, 0, host]);
    let phone = |host: u8, user: &str, hz: u32| Phone::new(address(host), user, &cluster.password(user), hz);
    let callee = phone(87, "1002", 620);
    assert_eq!(callee.register(server, 600), Some(200));
    callee.set_policy(Policy::Answer { after: Duration::ZERO, talk_time: None });
    let caller = phone(88, "1001", 440);
    caller.use_late_offer();
    let call = caller.call(server, "1002");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let callee_leg = callee.incoming(0, DEADLINE).expect("the callee answered");
    let assert_audio = |when: &str| {
        for (end, hz) in [(&call, 620), (&callee_leg, 440)] {
            end.wait(DEADLINE, |_| end.audio().detects_tone(hz))
                .unwrap_or_else(|| panic!("{hz} Hz is heard {when}: {:?}", end.view()));
        }
    };
    assert_audio("from the start");

    let waiting = phone(89, "1003", 500);
    waiting.use_late_offer();
    let queued = waiting.call(server, "4008");
    assert!(queued.answered(DEADLINE), "{:?}", queued.view());
    queued.wait(DEADLINE, |_| queued.audio().detects_tone(GREETING_HZ)).expect("the greeting plays");
    queued.wait(DEADLINE, |_| queued.audio().detects_tone(MUSIC_HZ)).expect("music follows");

    // If the new owner had to answer again, another ACK would give it the caller's SDP. Withholding ACKs forces it to
    // rely on the dead node's state.
    caller.withhold_acks(true);
    waiting.withhold_acks(true);
    for end in [&call, &callee_leg, &queued] {
        end.audio().clear_samples();
    }
    println!("node {victim} is killed");
    cluster.kill(victim);
    assert_audio("after failover");
    queued.wait(DEADLINE, |_| queued.audio().detects_tone(MUSIC_HZ)).expect("the music continues");
    call.hang_up();
    callee_leg.ended(DEADLINE).expect("the callee is released");
    queued.hang_up();
}
