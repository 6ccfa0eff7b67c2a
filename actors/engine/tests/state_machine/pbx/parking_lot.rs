//! Parking in the first free slot of a lot, announced to the parker.

use strowger_model::call::Cause;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Observation, Reply};
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::feature_code_result::FeatureCodeReport;
use strowger_model::ivr::speech::Language;
use strowger_model::limits;
use strowger_model::pbx::parking::ParkSpec;

use crate::call::join::connect;
use crate::harness::{World, answered, ended, held, site};
use crate::pbx::blf::{subscribe, woken};
use crate::pbx::transfer::{hangs_up, hears, refer, talk, told};

fn office(announce_call: bool) -> World {
    let mut site = site();
    for slot in ["701", "702"] {
        let spec = ParkSpec { lot: Some("700".into()), announce_call, ..ParkSpec::default() };
        site.parking.insert(slot.into(), spec);
    }
    let mut world = World::with_site(site);
    for extension in 1001..=1006 {
        world.register(&extension.to_string(), "desk", 3_600);
    }
    world
}

fn announcement(slot: &str) -> Audio {
    Audio::Report(FeatureCodeReport::parking_slot(Language::En, slot))
}

fn audio(world: &World, call: CallId, leg: LegId) -> Audio {
    let row = world.row(call);
    row.steady_audio(row.leg(leg).expect("the leg"))
}

#[test]
fn a_blind_transfer_completes_after_the_announcement_even_across_failover() {
    let mut world = office(false);
    let (call, caller, leg) = talk(&mut world, "1004", "1001");
    world.observe(call, vec![Observation::Referred { leg, request: 1, to: "700".into(), joins: None }]);
    world.node_down(world.row(call).owner.0, 1);
    assert_eq!(audio(&world, call, leg), announcement("701"));
    assert_eq!(world.row(call).transfer_report_for(leg).map(|report| report.status), Some(100));
    world.run();
    assert_eq!(told(&world, call, leg), Some(200));
    world.advance(limits::TRANSFER_LEFT_MS);
    assert!(world.row(call).leg(leg).is_some_and(|leg| !leg.is_live()));
    subscribe(&mut world, "key", "701");
    assert!(woken(&world, "701"));
    world.observe(call, vec![ended(caller, Cause::NORMAL)]);
    assert!(woken(&world, "701"), "the BLF clears when the caller hangs up");
}

#[test]
fn an_attended_transfer_keeps_its_slot_and_a_full_lot_keeps_the_call() {
    let mut world = office(false);
    let (first, _, parker) = talk(&mut world, "1004", "1001");
    world.observe(first, vec![held(parker, true)]);
    let consult = world.call("1001", "700");
    let line = world.caller_leg(consult);
    assert_eq!(hears(&world, consult, line), announcement("701"));
    let (second, _, leg) = talk(&mut world, "1005", "1002");
    refer(&mut world, second, leg, "700");
    assert_eq!(world.row(second).parked_slot(), Some("702"));
    let (third, caller, leg) = talk(&mut world, "1006", "1003");
    for number in ["700", "701"] {
        refer(&mut world, third, leg, number);
        assert_eq!(told(&world, third, leg), Some(486));
        assert_eq!(hears(&world, third, caller), Audio::Bridge(leg));
    }
    world.observe(third, vec![held(leg, true)]);
    assert_eq!(world.invite_at(1, "1003", "700"), Reply::CallRefused(Cause::PLACE_TAKEN));
    connect(&mut world, (first, parker), (consult, line));
    assert_eq!(world.row(first).parked_slot(), Some("701"));
    assert!(!world.is_live(consult));
    world.advance(ParkSpec::default().return_ms);
    assert!(world.row(second).is_ringing(), "the parker is recalled");
}

#[test]
fn a_parker_on_hold_is_released_at_once_and_called_with_the_slot() {
    for announce_call in [false, true] {
        let mut world = office(announce_call);
        let (call, _, leg) = talk(&mut world, "1004", "1001");
        world.observe(call, vec![held(leg, true)]);
        refer(&mut world, call, leg, "700");
        assert_eq!(told(&world, call, leg), Some(200));
        hangs_up(&mut world, call, leg);
        let other = world.state(|state| state.calls.keys().copied().find(|id| *id != call));
        assert_eq!(other.is_some(), announce_call);
        if let Some(other) = other {
            let leg = world.row(other).legs[0].id;
            world.observe(other, vec![answered(leg)]);
            assert_eq!(audio(&world, other, leg), announcement("701"));
        }
    }
}
