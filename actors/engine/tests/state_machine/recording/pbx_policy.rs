//! The recording policy of extensions, ring groups, routes and conference rooms.

use std::collections::BTreeSet;

use strowger_model::command::Observation;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{BlobId, CallId, Extension, LegId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::RecordingRow;
use strowger_model::site::RecordRule::{Always, Never, OnDemand};
use strowger_model::site::{NumberSpec, RecordRule, RingGroupSpec, RoomSpec, Target};

use crate::harness::{World, site};
use crate::pbx::consult::dial_in_call;
use crate::pbx::moderator::join_room;
use crate::pbx::transfer::{establish_call, hang_up, refer};

/// Extension 1001 gets the recording rule `caller_rule`. Extension 1002, the ring group at 600, the outbound route and
/// the conference room at 7000 get the rule `record`.
fn world_with_rules(caller_rule: Option<RecordRule>, record: Option<RecordRule>) -> World {
    let mut site = site();
    for (extension, rule) in [("1001", caller_rule), ("1002", record)] {
        site.extensions.get_mut(&Extension::from(extension)).expect("known").record = rule;
    }
    site.routes[0].record = record;
    let group = RingGroupSpec { members: vec!["1003".into()], record, ..RingGroupSpec::default() };
    site.ring_groups.insert("desk".into(), group);
    site.numbers.insert("600".into(), NumberSpec::new(Target::Group("desk".into())));
    let room = RoomSpec { moderator_pin: Some("99".into()), record, ..RoomSpec::default() };
    site.rooms.insert("7000".into(), room);
    site.recordings.notice = Some(BlobId([9; 32]));
    site.recordings.opt_out_digit = DtmfDigit::parse('9');
    let mut world = World::with_site(site);
    for extension in ["1001", "1002", "1003", "1004"] {
        world.register(extension, "desk", 3_600);
    }
    world
}

fn recorded(world: &World, call: CallId) -> BTreeSet<LegId> {
    let legs = world.observed[&call].recorded_legs.as_ref();
    legs.map(|legs| &legs.customers | &legs.others).unwrap_or_default()
}

fn recordings(world: &World) -> Vec<RecordingRow> {
    let rows = world.replica.rows.scan(Table::Recording, &[], None, usize::MAX);
    rows.iter().map(|(_, row)| decode_row(row).expect("a row")).collect()
}

#[test]
fn rule_precedence_is_never_then_always_then_on_demand() {
    for to in ["1002", "600", "05550123"] {
        for (caller_rule, other, before, after_code) in [
            (None, None, 0, 0),
            (None, Some(OnDemand), 0, 2),
            (Some(OnDemand), Some(Always), 2, 0),
            (Some(Always), None, 2, 0),
            (Some(Always), Some(Never), 0, 0),
            (Some(Never), Some(Always), 0, 0),
        ] {
            let mut world = world_with_rules(caller_rule, other);
            let (call, caller, _) = establish_call(&mut world, "1001", to);
            assert_eq!(recorded(&world, call).len(), before, "{to} {caller_rule:?} {other:?}");
            dial_in_call(&mut world, call, caller, "*4");
            assert_eq!(recorded(&world, call).len(), after_code, "{to} {caller_rule:?} {other:?}");
        }
    }
}

#[test]
fn extension_rule_covers_forwarded_but_not_emergency_calls() {
    let mut world = world_with_rules(Some(Always), None);
    world.call("1001", "*7105550123");
    let (call, ..) = establish_call(&mut world, "1004", "1001");
    assert_eq!(recorded(&world, call).len(), 2);
    let (call, ..) = establish_call(&mut world, "1001", "112");
    assert!(recorded(&world, call).is_empty());
}

#[test]
fn room_records_only_audible_consenting_participants() {
    let mut world = world_with_rules(Some(Never), Some(Always));
    let (room, guest) = join_room(&mut world, "+4930123", false);
    let (_, moderator) = join_room(&mut world, "1003", true);
    assert_eq!(recorded(&world, room), [guest, moderator].into());
    let (_, unrecorded) = join_room(&mut world, "1001", false);
    assert!(recorded(&world, room).is_empty());
    hang_up(&mut world, room, unrecorded);
    world.advance(limits::RECORDING_OPT_OUT_MS + 1);
    for digits in ["9", "*4", "*1"] {
        dial_in_call(&mut world, room, guest, digits);
    }
    assert_eq!(recorded(&world, room), [moderator].into());
    let (_, late) = join_room(&mut world, "+4930124", false);
    assert!(world.observed[&room].legs[&late].played_recording_notice);
    dial_in_call(&mut world, room, late, "9");
    assert!(recorded(&world, room).is_empty() && recordings(&world).is_empty());
}

#[test]
fn room_recording_is_separate_from_the_first_callers_recording() {
    for rule in [None, Some(Always)] {
        let mut world = world_with_rules(Some(Always), rule);
        world.sign_in("amy");
        let (room, leg, agent) = establish_call(&mut world, "+4930123", "4008");
        refer(&mut world, room, agent, "7000");
        hang_up(&mut world, room, agent);
        world.observe(room, vec![Observation::PinEntered { leg, is_correct: true }]);
        let (_, moderator) = join_room(&mut world, "1001", true);
        hang_up(&mut world, room, moderator);
        hang_up(&mut world, room, leg);
        let rows = recordings(&world);
        assert_eq!(rows.len(), 1 + usize::from(rule.is_some()));
        assert_eq!(world.cdr(room).recording, Some(rows[0].id));
        assert!(rows[0].queue.is_some() && rows.iter().all(|row| row.ended_at.is_some()));
        assert!(rows[1..].iter().all(|row| row.to == "7000" && row.queue.is_none() && row.agents.is_empty()));
    }
}
