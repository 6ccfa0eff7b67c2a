//! The echo test.

use strowger_model::call::reconcile::Audio;
use strowger_model::command::Reply;
use strowger_model::limits;
use strowger_model::site::{NumberSpec, Target};

use crate::harness::{World, site};
use crate::pbx::transfer::leg_audio;

#[test]
fn echo_test_survives_failover_and_times_out() {
    let mut world = World::new();
    let call = world.call("1001", "*43");
    let leg = world.caller_leg(call);
    assert_eq!(leg_audio(&world, call, leg), Audio::Mix([leg].into()));
    world.node_down(world.row(call).owner.0, 1);
    world.run();
    assert!(world.row(call).moved);
    assert_eq!(leg_audio(&world, call, leg), Audio::Mix([leg].into()));
    world.advance(limits::ECHO_TEST_MS);
    assert!(!world.is_live(call));
    assert!(matches!(world.invite_at(1, "+4930123", "*43"), Reply::CallRefused(_)));
}

#[test]
fn configured_number_overrides_the_default_code() {
    let mut site = site();
    site.numbers.insert("*43".into(), NumberSpec::new(Target::Queue("sales".into())));
    let mut world = World::with_site(site);
    let call = world.call("1001", "*43");
    assert!(world.row(call).is_waiting());
}
