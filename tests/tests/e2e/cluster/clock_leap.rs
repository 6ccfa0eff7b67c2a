//! The leader's clock jumps forward by an hour.

use std::net::IpAddr;

use strowger_tests::clock::{Clock, Moment};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

/// A clock jump would show in the data as an offset of at least half an hour.
const HALF_HOUR_S: u64 = 1_800;

#[test]
fn a_leader_whose_clock_leaps_hands_over_and_nothing_expires() {
    let mut clock = None;
    let cluster = Cluster::start_in("basic.toml", |folder| {
        let own = Clock::real(folder);
        let environment = own.environment().to_vec();
        clock = Some(own);
        environment
    });
    let clock = clock.expect("set during start-up");
    let at = |host: u8| IpAddr::from([127, 0, 0, host]);
    let called = Phone::new(at(85), "1002", &cluster.password("1002"), 620);
    assert_eq!(called.register(cluster.service(1), 120), Some(200));
    let caller = Phone::new(at(86), "1001", &cluster.password("1001"), 440);
    let talk = caller.call(cluster.service(0), "1002");
    let ring = called.incoming(0, DEADLINE).expect("it rings");
    ring.answer();
    assert!(talk.answered(DEADLINE), "{:?}", talk.view());

    let leader = cluster.leader();
    println!("the clock of node {leader}, the leader, jumps forward by an hour");
    clock.leap(cluster.pid(leader), 1);
    let heir = eventually(DEADLINE, "another node is leader", || {
        let heir = cluster.leader();
        (heir != leader).then_some(heir)
    });
    let told = cluster.log(leader);
    let alarm = told.iter().any(|line| line.to_string().contains("SW0405"));
    assert!(alarm, "the clock alarm is logged");
    let api = cluster.api(heir);
    let registered = api.list("/v1/registrations").expect("a node answers");
    assert_eq!(registered.len(), 1, "the two-minute registration has not expired: {registered:?}");
    assert!(talk.view().ended.is_none(), "{:?}", talk.view());
    talk.hang_up();
    ring.ended(DEADLINE).expect("the callee is released");
    let record = eventually(DEADLINE, "the CDR is written", || api.cdrs()?.pop());
    let ended = record["ended_at"].as_str().expect("a timestamp");
    let late = Moment::real().plus(HALF_HOUR_S).text();
    assert!(ended < late.as_str(), "{record}");

    let again = caller.call(cluster.service(0), "1002");
    let ring = called.incoming(1, DEADLINE);
    let ring = ring.unwrap_or_else(|| panic!("it rings again: {:?}", again.view()));
    ring.answer();
    assert!(again.answered(DEADLINE), "{:?}", again.view());
    again.hang_up();
    ring.ended(DEADLINE).expect("the callee is released");
}
