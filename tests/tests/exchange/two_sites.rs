//! Calls survive the loss of a building, and its return.

use strowger_tests::two_sites::{self, Fault};

/// Allows for a debug build on a busy machine. `make bench ONLY=sites` has the real figures.
const GAP_MS_MAX: f64 = 3_000.0;

fn assert_calls_survive(fault: Fault) {
    for gaps in two_sites::run(fault, 4).into_iter().flatten() {
        assert!(gaps.moved.iter().all(|ms| *ms < GAP_MS_MAX), "{gaps:?}");
        assert!(
            gaps.other.iter().all(|ms| *ms < GAP_MS_MAX / 6.0),
            "{gaps:?}"
        );
    }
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
fn calls_survive_a_daemon_crash_while_bird_announces() {
    assert_calls_survive(Fault::DaemonCrash);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_survive_a_daemon_hang_while_bird_announces() {
    assert_calls_survive(Fault::DaemonHang);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn calls_survive_a_bird_crash() {
    assert_calls_survive(Fault::BirdCrash);
}
