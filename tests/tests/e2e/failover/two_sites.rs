//! A cluster spread across two buildings: calls survive the loss of one building, and its recovery. The tests print the
//! audio gaps. The environment variable `TALKS` sets the number of calls.

use strowger_tests::two_sites::{self, Fault};

fn assert_calls_survive(fault: Fault) {
    let calls = std::env::var("TALKS").map_or(4, |text| text.parse().expect("TALKS is a number"));
    two_sites::run(fault, calls);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_survive_a_power_cut_in_the_leaders_building() {
    assert_calls_survive(Fault::LeaderPowerCut);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_survive_a_power_cut_in_a_followers_building() {
    assert_calls_survive(Fault::FollowerPowerCut);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_survive_a_link_cut_between_the_buildings() {
    assert_calls_survive(Fault::LinkCut);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_survive_daemon_crash_while_bird_advertises_routes() {
    assert_calls_survive(Fault::DaemonCrash);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_survive_daemon_hang_while_bird_advertises_routes() {
    assert_calls_survive(Fault::DaemonHang);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_survive_a_bird_crash() {
    assert_calls_survive(Fault::BirdCrash);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn isolated_building_places_emergency_calls_over_its_carrier_circuit() {
    two_sites::isolation::call_emergency_service();
}
