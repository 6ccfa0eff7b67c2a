//! The leader's clock jumps forward by an hour.

use std::net::IpAddr;

use strowger_tests::clock::{FakeClock, UtcTime};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

/// A clock jump would show in the data as an offset of at least half an hour.
const HALF_HOUR_S: u64 = 1_800;

#[test]
fn leader_with_clock_jump_hands_over_and_nothing_expires() {
    let mut clock = None;
    let cluster = Cluster::start_with_env("basic.toml", |dir| {
        let fake = FakeClock::real(dir);
        let environment = fake.environment().to_vec();
        clock = Some(fake);
        environment
    });
    let clock = clock.expect("set during start-up");
    let address = |host: u8| IpAddr::from([127, 0, 0, host]);
    let callee = Phone::new(address(85), "1002", &cluster.password("1002"), 620);
    assert_eq!(callee.register(cluster.service(1), 120), Some(200));
    let caller = Phone::new(address(86), "1001", &cluster.password("1001"), 440);
    let call = caller.call(cluster.service(0), "1002");
    let callee_leg = callee.incoming(0, DEADLINE).expect("it rings");
    callee_leg.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());

    let leader = cluster.leader();
    println!("the clock of node {leader}, the leader, jumps forward by an hour");
    clock.jump(cluster.pid(leader), 1);
    let successor = eventually(DEADLINE, "another node is leader", || {
        let successor = cluster.leader();
        (successor != leader).then_some(successor)
    });
    let log = cluster.log(leader);
    let has_alarm = log.iter().any(|line| line.to_string().contains("SW0405"));
    assert!(has_alarm, "the clock alarm is logged");
    let api = cluster.api(successor);
    let registered = api.list("/v1/registrations").expect("a node answers");
    assert_eq!(registered.len(), 1, "the two-minute registration has not expired: {registered:?}");
    assert!(call.view().ended.is_none(), "{:?}", call.view());
    call.hang_up();
    callee_leg.ended(DEADLINE).expect("the callee is released");
    let record = eventually(DEADLINE, "the CDR is written", || api.cdrs()?.pop());
    let ended = record["ended_at"].as_str().expect("a timestamp");
    let limit = UtcTime::now().plus(HALF_HOUR_S).to_rfc3339();
    assert!(ended < limit.as_str(), "{record}");

    let second_call = caller.call(cluster.service(0), "1002");
    let callee_leg = callee.incoming(1, DEADLINE);
    let callee_leg = callee_leg.unwrap_or_else(|| panic!("it rings again: {:?}", second_call.view()));
    callee_leg.answer();
    assert!(second_call.answered(DEADLINE), "{:?}", second_call.view());
    second_call.hang_up();
    callee_leg.ended(DEADLINE).expect("the callee is released");
}
