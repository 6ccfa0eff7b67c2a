//! CDR segments: who rang, waited, talked or held, and who ended each segment.

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::segment::Segment;
use strowger_model::call::{Cause, LegRole};
use strowger_model::command::Observation;

use crate::harness::{Phone, World, held};

fn name(role: &LegRole) -> String {
    match role {
        LegRole::Caller => "caller".to_owned(),
        LegRole::Extension(extension) | LegRole::Supervisor(extension) => extension.to_string(),
        LegRole::Agent(agent) => agent.to_string(),
        LegRole::Trunk(_, number) => number.clone(),
    }
}

/// One line per segment: kind, party, peer or queue, start and end in seconds, and who ended it.
fn timeline(cdr: &CdrRow) -> Vec<String> {
    let seconds = |at: strowger_model::time::TimeMs| at.since(cdr.started_at) / 1_000;
    let line = |segment: &Segment| {
        let peer = match &segment.queue {
            Some(queue) => queue.to_string(),
            None => segment.with.as_ref().map(name).unwrap_or_default(),
        };
        let to = segment.to.expect("a CDR has no open segments");
        let ended_by = segment.ended_by.as_ref().map(name).unwrap_or_default();
        let (kind, party) = (segment.kind.as_str(), name(&segment.party));
        let (from, to) = (seconds(segment.from), seconds(to));
        format!("{kind} {party} {peer} {from}-{to} {ended_by}").trim_end().to_owned()
    };
    cdr.segments.iter().map(line).collect()
}

#[test]
fn cdr_has_ring_talk_and_hold_segments() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1005", "desk", 3_600);
    let call = world.call("1001", "1005");
    world.advance(4_000);
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    world.advance(10_000);
    world.observe(call, vec![held(far, true)]);
    world.advance(6_000);
    world.observe(call, vec![held(far, false)]);
    world.advance(20_000);
    world.caller_hangs_up(call);
    let expected =
        ["ring 1005 caller 0-4", "talk caller 1005 4-14", "hold 1005 caller 14-20", "talk caller 1005 20-40 caller"];
    assert_eq!(timeline(&world.cdr(call)), expected);
}

#[test]
fn cdr_has_ring_segments_for_missed_offers() {
    let mut world = World::with_agents(&["ann", "bob"]);
    let call = world.call("anonymous", "4008");
    world.advance(15_000);
    world.advance(5_000);
    world.agent_answers(call);
    world.advance(30_000);
    let far = world.far_leg(call);
    world.end_leg(call, far, Cause::NORMAL);
    let timeline = timeline(&world.cdr(call));
    let kinds: Vec<&str> = timeline.iter().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(kinds, ["queue", "ring", "ring", "talk"], "{timeline:?}");
    assert_eq!(timeline[0], "queue caller support 0-20");
    let ended_by = timeline[3].split(' ').next_back();
    assert!(ended_by.is_some_and(|name| name == "ann" || name == "bob"), "{timeline:?}");
}

#[test]
fn abandoning_caller_ends_the_queue_segment() {
    let mut world = World::with_agents(&[]);
    let call = world.call("anonymous", "4008");
    world.advance(7_000);
    world.caller_hangs_up(call);
    assert_eq!(timeline(&world.cdr(call)), ["queue caller support 0-7 caller"]);
}

#[test]
fn declining_phone_ends_the_ring_segment() {
    let mut world = World::new();
    world.register("1001", "desk", 3_600);
    world.register("1005", "desk", 3_600);
    world.phones.insert("sip:1005@desk".into(), Phone::Refuses(486));
    let call = world.call("1001", "1005");
    assert_eq!(timeline(&world.cdr(call)), ["ring 1005 caller 0-0 1005"]);
}

#[test]
fn cdr_segments_identify_the_transferor() {
    let mut world = World::new();
    for extension in ["1001", "1002", "1003"] {
        world.register(extension, "desk", 3_600);
    }
    let call = world.call("1001", "1002");
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    world.advance(10_000);
    let (leg, request, to) = (far, 1, "1003".to_owned());
    world.observe(call, vec![Observation::Referred { leg, request, to, replaces: None }]);
    world.run();
    world.advance(5_000);
    let third = world.leg_at(call, "sip:1003@desk");
    world.answer_leg(call, third);
    world.advance(8_000);
    world.end_leg(call, third, Cause::NORMAL);
    let expected =
        ["ring 1002 caller 0-0", "talk caller 1002 0-10 1002", "ring 1003 caller 10-15", "talk caller 1003 15-23 1003"];
    assert_eq!(timeline(&world.cdr(call)), expected);
}
