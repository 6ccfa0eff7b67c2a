//! Parking lots: a call is parked in the lot's first free slot, and the slot number is announced to the party that
//! parked it.

use strowger_model::call::Cause;
use strowger_model::call::reconcile::Audio;
use strowger_model::command::{Observation, Reply};
use strowger_model::ids::{CallId, LegId};
use strowger_model::ivr::announcement::Language;
use strowger_model::ivr::feature_code_result::FeatureCodeReport;
use strowger_model::limits;
use strowger_model::pbx::parking::ParkSpec;

use crate::call::attended_transfer::attended_transfer;
use crate::harness::{World, answered, ended, held, site};
use crate::pbx::blf::{subscribe, was_woken};
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, refer, transfer_status};

fn world_with_parking_lot(announce_call: bool) -> World {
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
fn blind_transfer_completes_after_slot_announcement_across_failover() {
    let mut world = world_with_parking_lot(false);
    let (call, caller, leg) = establish_call(&mut world, "1004", "1001");
    world.observe(call, vec![Observation::Referred { leg, request: 1, to: "700".into(), replaces: None }]);
    world.node_down(world.row(call).owner.0, 1);
    assert_eq!(audio(&world, call, leg), announcement("701"));
    assert_eq!(world.row(call).transfer_report_for(leg).map(|report| report.status), Some(100));
    world.run();
    assert_eq!(transfer_status(&world, call, leg), Some(200));
    world.advance(limits::TRANSFER_GRACE_MS);
    assert!(world.row(call).leg(leg).is_some_and(|leg| !leg.is_live()));
    subscribe(&mut world, "key", "701");
    assert!(was_woken(&world, "701"));
    world.observe(call, vec![ended(caller, Cause::NORMAL)]);
    assert!(was_woken(&world, "701"), "the BLF clears when the caller hangs up");
}

#[test]
fn attended_transfer_keeps_its_slot_and_full_lot_refuses_parking() {
    let mut world = world_with_parking_lot(false);
    let (first, _, parker) = establish_call(&mut world, "1004", "1001");
    world.observe(first, vec![held(parker, true)]);
    let consult = world.call("1001", "700");
    let line = world.caller_leg(consult);
    assert_eq!(leg_audio(&world, consult, line), announcement("701"));
    let (second, _, leg) = establish_call(&mut world, "1005", "1002");
    refer(&mut world, second, leg, "700");
    assert_eq!(world.row(second).parked_slot(), Some("702"));
    let (third, caller, leg) = establish_call(&mut world, "1006", "1003");
    for number in ["700", "701"] {
        refer(&mut world, third, leg, number);
        assert_eq!(transfer_status(&world, third, leg), Some(486));
        assert_eq!(leg_audio(&world, third, caller), Audio::Bridge(leg));
    }
    world.observe(third, vec![held(leg, true)]);
    assert_eq!(world.invite_at(1, "1003", "700"), Reply::CallRefused(Cause::SLOT_OCCUPIED));
    attended_transfer(&mut world, (first, parker), (consult, line));
    assert_eq!(world.row(first).parked_slot(), Some("701"));
    assert!(!world.is_live(consult));
    world.advance(ParkSpec::default().return_ms);
    assert!(world.row(second).is_ringing(), "the parker is recalled");
}

#[test]
fn parker_with_call_on_hold_is_released_and_called_back_with_slot_number() {
    for announce_call in [false, true] {
        let mut world = world_with_parking_lot(announce_call);
        let (call, _, leg) = establish_call(&mut world, "1004", "1001");
        world.observe(call, vec![held(leg, true)]);
        refer(&mut world, call, leg, "700");
        assert_eq!(transfer_status(&world, call, leg), Some(200));
        hang_up(&mut world, call, leg);
        let other = world.state(|state| state.calls.keys().copied().find(|id| *id != call));
        assert_eq!(other.is_some(), announce_call);
        if let Some(other) = other {
            let leg = world.row(other).legs[0].id;
            world.observe(other, vec![answered(leg)]);
            assert_eq!(audio(&world, other, leg), announcement("701"));
        }
    }
}
