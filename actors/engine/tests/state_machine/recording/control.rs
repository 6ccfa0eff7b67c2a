//! Recording control: policy, start, pause and opt-out, retention and replication.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::{Audio, Effect, reconcile_plan};
use strowger_model::command::{Action, Command, Dial, Observation, RecordingChange, Rejection, Reply};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{AgentId, BlobId, CallId, Extension, LegId, NodeId, QueueName, RecordingId};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::limits::{DAY_MS, RECORDING_OPT_OUT_MS, REVIEWS_PER_AGENT};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::archive::ArchiveObject;
use strowger_model::recording::{AudioReplica, RecordedLegs, RecordingRow, SealedKey};
use strowger_model::site::{NumberSpec, RecordRule, RoomSpec, Site, Target};
use strowger_state::Wake;

use crate::call::attended_transfer::attended_transfer;
use crate::harness::{World, agent_key, expect_rejection, held, site, tenant};
use crate::pbx::transfer::{establish_call, hang_up, leg_audio, refer};

const NOTICE: BlobId = BlobId([9; 32]);

fn site_with(rule: RecordRule) -> Site {
    let mut site = site();
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").record = Some(rule);
    site
}

/// A site with a recording notice, and digit 9 to opt out.
fn site_with_notice(rule: RecordRule) -> Site {
    let mut site = site_with(rule);
    site.recordings.notice = Some(NOTICE);
    site.recordings.opt_out_digit = DtmfDigit::parse('9');
    site
}

/// A world with Amy signed in.
fn staffed_world(site: Site) -> World {
    let mut world = World::with_site(site);
    for extension in ["1001", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world.sign_in("amy");
    world
}

fn answered_call(world: &mut World) -> CallId {
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    call
}

/// The stored recordings, oldest first.
fn recordings(world: &World) -> Vec<RecordingRow> {
    let rows = world.replica.rows.scan(Table::Recording, &[], None, usize::MAX);
    let rows = rows.iter().map(|(_, value)| decode_row(value));
    rows.map(|row| row.expect("a recording")).collect()
}

fn recorded_legs(world: &World, call: CallId) -> Option<RecordedLegs> {
    world.observed[&call].recorded_legs.clone()
}

/// Routes `number` to `extension`, with a recording rule.
fn add_number(site: &mut Site, number: &str, extension: &str, rule: RecordRule) {
    let spec = NumberSpec {
        target: Target::Extension(Extension::from(extension)),
        record: Some(rule),
        ..site.numbers["4010"].clone()
    };
    site.numbers.insert(number.to_string(), spec);
}

fn press(world: &mut World, call: CallId, digit: char) {
    let leg = world.caller_leg(call);
    let digit = DtmfDigit::parse(digit).expect("valid DTMF digit");
    world.observe(call, vec![Observation::Dtmf { leg, digit }]);
    world.run();
}

fn record(world: &mut World, call: CallId, on: bool) -> Reply {
    let reply = world.act(Action::Record { call, on });
    world.run();
    reply
}

fn change(world: &mut World, recording: RecordingId, change: RecordingChange) -> Reply {
    world.propose(Command::Recording { tenant: tenant(), recording, change })
}

#[test]
fn queue_call_is_recorded_and_linked_from_the_cdr() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let call = world.call("anonymous", "4008");
    assert!(recordings(&world).is_empty(), "not answered yet");
    world.agent_answers(call);
    let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
    let id = world.row(call).recording.id.expect("the call is recorded");
    let active = recorded_legs(&world, call).expect("recording is active");
    assert_eq!(active.recording, id);
    assert!(active.customers.iter().eq([&caller]) && active.others.iter().eq([&amy]));
    let row = recordings(&world).pop().expect("the row exists from the start");
    assert_eq!((row.id, row.call, row.ended_at), (id, call, None));
    // Hold is not recorded.
    world.observe(call, vec![held(amy, true)]);
    world.run();
    assert_eq!(recorded_legs(&world, call), None);
    world.observe(call, vec![held(amy, false)]);
    world.run();
    assert_eq!(recorded_legs(&world, call), Some(active));
    hang_up(&mut world, call, caller);
    assert_eq!(world.cdr(call).recording, Some(id));
    let row = recordings(&world).pop().expect("stored recording");
    assert!(row.ended_at.is_some() && row.agents.contains(&AgentId::from("amy")));
    assert_eq!(row.queue, Some(QueueName::from("support")));
}

#[test]
fn strictest_recording_rule_wins() {
    let mut site = site_with(RecordRule::Always);
    let amy = site.agents.get_mut(&AgentId::from("amy"));
    amy.expect("configured agent").record = Some(RecordRule::Never);
    let mut world = staffed_world(site);
    let call = answered_call(&mut world);
    assert_eq!(world.row(call).recording.id, None);
    let reply = record(&mut world, call, true);
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    world.caller_hangs_up(call);
    assert!(recordings(&world).is_empty());
}

#[test]
fn caller_hears_the_notice_and_can_opt_out() {
    let mut world = staffed_world(site_with_notice(RecordRule::Always));
    let queued = world.call("anonymous", "4008");
    let caller = world.caller_leg(queued);
    assert!(world.observed[&queued].legs[&caller].played_recording_notice, "the notice plays in the queue");
    press(&mut world, queued, '9');
    world.agent_answers(queued);
    assert_eq!(recorded_legs(&world, queued), None);
    assert_eq!(world.row(queued).recording.state(), Some("refused"));
    world.caller_hangs_up(queued);
    world.advance(10_000);
    let connected = answered_call(&mut world);
    assert_eq!(recordings(&world).len(), 1);
    press(&mut world, connected, '9');
    assert_eq!((recorded_legs(&world, connected), recordings(&world).len()), (None, 0));
    world.caller_hangs_up(connected);
    assert!(recordings(&world).is_empty(), "hangup stores no recording");
    for refused in [queued, connected] {
        let cdr = world.cdr(refused);
        assert_eq!((cdr.recording, cdr.recording_refused), (None, true));
    }
    world.advance(10_000);
    let late = answered_call(&mut world);
    world.advance(RECORDING_OPT_OUT_MS + 1);
    press(&mut world, late, '9');
    assert!(recorded_legs(&world, late).is_some());
    world.caller_hangs_up(late);
    let cdr = world.cdr(late);
    assert!(cdr.recording.is_some() && !cdr.recording_refused);
}

#[test]
fn internal_party_toggles_on_demand_recording() {
    let mut world = staffed_world(site_with_notice(RecordRule::OnDemand));
    let call = answered_call(&mut world);
    assert_eq!(world.row(call).recording.id, None);
    assert!(matches!(record(&mut world, call, false), Reply::Refused(_)));
    let amy = world.far_leg(call);
    let toggle = |world: &mut World| {
        let digits = "*4".to_owned();
        world.observe(call, vec![Observation::Dialled { leg: amy, digits }]);
        world.run();
        recorded_legs(world, call).map(|legs| legs.recording)
    };
    let id = toggle(&mut world);
    let caller = world.caller_leg(call);
    assert!(id.is_some() && world.observed[&call].legs[&caller].played_recording_notice);
    assert_eq!(toggle(&mut world), None);
    assert_eq!(record(&mut world, call, true), Reply::Done);
    assert_eq!(recorded_legs(&world, call).map(|legs| legs.recording), id);
    record(&mut world, call, false);
    assert_eq!(recorded_legs(&world, call), None);
    assert_eq!(toggle(&mut world), id, "one recording per call");
}

#[test]
fn recording_continues_across_failover() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let call = answered_call(&mut world);
    let before = recorded_legs(&world, call).expect("recording is active");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    let after = recorded_legs(&world, call).expect("recording continues");
    assert_eq!(after.recording, before.recording);
    assert!(after.epoch > before.epoch);
    assert_eq!(after.customers, before.customers);
    assert_eq!(record(&mut world, call, false), Reply::Done);
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    world.caller_hangs_up(call);
    let paused = Vec::from_iter(recordings(&world).into_iter().map(|row| Vec::from_iter(row.paused_epochs)));
    assert_eq!(paused, [[after.epoch]], "only the second failover fell into a pause");
}

#[test]
fn policy_change_applies_immediately_and_survives_failover_and_hold() {
    use RecordRule::{Always, Never, OnDemand};
    for (first, changes, state) in [
        (Always, &[Never][..], None),
        (Never, &[Always], Some("on")),
        (Always, &[OnDemand], Some("on")),
        (Always, &[Never, Always], Some("on")),
    ] {
        let mut world = staffed_world(site_with_notice(first));
        let call = answered_call(&mut world);
        let check = |world: &mut World| {
            world.run();
            assert_eq!(world.row(call).recording.state(), state, "{changes:?}");
            assert_eq!(recorded_legs(world, call).is_some(), state.is_some(), "{changes:?}");
        };
        for (base, rule) in (1..).zip(changes) {
            world.apply_site(site_with_notice(*rule), base);
        }
        check(&mut world);
        let (owner, amy) = (world.row(call).owner, world.far_leg(call));
        world.node_down(owner.0, 1);
        check(&mut world);
        for on in [true, false] {
            world.observe(call, vec![held(amy, on)]);
            world.run();
        }
        check(&mut world);
        assert_eq!(recordings(&world).len(), 1);
    }
}

#[test]
fn signing_in_applies_the_agents_rule_to_a_call_in_progress() {
    let mut site = site();
    let amy = site.agents.get_mut(&AgentId::from("amy"));
    amy.expect("configured agent").record = Some(RecordRule::Always);
    let mut world = World::with_site(site);
    for extension in ["1001", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    let (call, ..) = establish_call(&mut world, "1006", "1001");
    assert_eq!(recorded_legs(&world, call), None);
    world.sign_in("amy");
    world.run();
    assert!(recorded_legs(&world, call).is_some());
}

#[test]
fn recording_stops_on_entering_a_conference_room() {
    let mut site = site_with(RecordRule::Always);
    site.rooms.insert("7000".to_string(), RoomSpec::default());
    let mut world = staffed_world(site);
    let call = world.call("+495550", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    assert!(recorded_legs(&world, call).is_some());
    refer(&mut world, call, amy, "7000");
    world.advance(5_000);
    // Other participants have not heard the notice.
    world.call("1006", "7000");
    assert_eq!(world.row(call).connected_legs().count(), 2);
    assert_eq!(recorded_legs(&world, call), None);
    assert_eq!(world.row(call).recording.state(), None);
    let ended_at = recordings(&world)[0].ended_at;
    assert!(ended_at.is_some());
    world.advance(5_000);
    world.act(Action::Hangup { call });
    world.run();
    assert_eq!(recordings(&world)[0].ended_at, ended_at);
}

#[test]
fn opt_out_follows_the_party_through_an_attended_transfer() {
    for rule in [RecordRule::Always, RecordRule::Never] {
        let mut site = site_with_notice(RecordRule::OnDemand);
        add_number(&mut site, "4010", "1008", RecordRule::Always);
        add_number(&mut site, "4011", "1008", rule);
        let mut world = World::with_site(site);
        for extension in ["1006", "1008"] {
            world.register(extension, "desk", 3_600);
        }
        let (first, _, first_line) = establish_call(&mut world, "+495550", "4011");
        if rule == RecordRule::Always {
            press(&mut world, first, '9');
        }
        assert_eq!(recorded_legs(&world, first), None);
        let (second, _, second_line) = establish_call(&mut world, "1006", "4010");
        assert!(recorded_legs(&world, second).is_some());
        attended_transfer(&mut world, (second, second_line), (first, first_line));
        assert_eq!(world.call_state(second), "bridged");
        assert_eq!(recorded_legs(&world, second), None, "{rule:?}");
        let reply = record(&mut world, second, true);
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    }
}

#[test]
fn late_joiner_hears_the_notice_before_being_recorded() {
    let mut world = staffed_world(site_with_notice(RecordRule::Always));
    let call = answered_call(&mut world);
    let (caller, to) = (world.caller_leg(call), Some("1006".to_string()));
    let invite = Action::Conference { call, to, by: None };
    assert_eq!(world.act(invite), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1006@desk");
    world.answer_leg(call, third);
    let active = recorded_legs(&world, call).expect("recording continues");
    assert!(active.others.contains(&third));
    // The same state, but before the third party has heard the notice.
    let mut observed = world.observed[&call].clone();
    observed.legs.get_mut(&third).expect("observed leg").played_recording_notice = false;
    let effects = reconcile_plan(Some(&world.row(call)), &observed);
    let gets_notice = |leg: LegId| effects.contains(&Effect::SetAudio(leg, Audio::RecordingNotice(NOTICE)));
    assert!(gets_notice(third) && !gets_notice(caller), "only the new party hears the notice");
    let recorded = effects.iter().find_map(|effect| match effect {
        Effect::Record(legs) => legs.clone(),
        _ => None,
    });
    assert!(!recorded.expect("recording continues").others.contains(&third));
}

#[test]
fn never_rule_applies_to_a_signed_out_agent() {
    for (agent_rule, is_recorded) in [(None, true), (Some(RecordRule::Never), false)] {
        for works_elsewhere in [false, true] {
            let mut site = site();
            add_number(&mut site, "4010", "1001", RecordRule::Always);
            let spec = site.agents.get_mut(&AgentId::from("amy"));
            spec.expect("configured agent").record = agent_rule;
            let mut world = World::with_site(site);
            world.register("1001", "desk", 3_600);
            if works_elsewhere {
                world.act(Action::SignIn { agent: AgentId::from("amy"), extension: Some(Extension::from("1005")) });
            }
            let (call, ..) = establish_call(&mut world, "+495550", "4010");
            assert_eq!(recorded_legs(&world, call).is_some(), is_recorded);
        }
    }
}

#[test]
fn never_rule_of_a_transfer_target_applies() {
    let mut site = site_with(RecordRule::Always);
    add_number(&mut site, "4011", "1006", RecordRule::Never);
    let mut world = staffed_world(site);
    for (to, is_recorded) in [("1006", true), ("4011", false)] {
        let call = answered_call(&mut world);
        let amy = world.far_leg(call);
        refer(&mut world, call, amy, to);
        let third = world.leg_at(call, "sip:1006@desk");
        world.answer_leg(call, third);
        assert_eq!(recorded_legs(&world, call).is_some(), is_recorded, "{to}");
        world.caller_hangs_up(call);
        world.advance(60_000);
    }
}

#[test]
fn recording_lists_every_queue_it_spans() {
    let mut site = site_with(RecordRule::Always);
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    sales.expect("configured queue").record = Some(RecordRule::Always);
    let mut world = staffed_world(site);
    world.register("1004", "desk", 3_600);
    world.sign_in("dan");
    let call = answered_call(&mut world);
    let amy = world.far_leg(call);
    let queues = |world: &World| {
        let row = recordings(world).pop().expect("stored recording");
        let names = row.queues.iter().map(ToString::to_string);
        names.collect::<Vec<_>>()
    };
    assert_eq!(queues(&world), ["support"]);
    refer(&mut world, call, amy, "4009");
    let dan = world.leg_at(call, "sip:1004@desk");
    world.answer_leg(call, dan);
    assert_eq!(queues(&world), ["sales", "support"], "updated during the call");
}

#[test]
fn agent_desktop_lists_the_latest_reviews() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let mut ids = Vec::new();
    for _ in 0..REVIEWS_PER_AGENT + 1 {
        let call = answered_call(&mut world);
        ids.extend(world.row(call).recording.id);
        world.caller_hangs_up(call);
        world.advance(10_000);
    }
    let reviewed =
        |world: &World, agent: &str| world.state(|state| state.agents[&agent_key(agent)].desktop.reviewed.clone());
    // The first recording is reviewed again at the end, and must be listed only once, in last place.
    for id in ids.iter().chain(&ids[..1]) {
        let review = RecordingChange::Review { rating: 5, text: String::new() };
        assert_eq!(change(&mut world, *id, review), Reply::Done);
    }
    let mut expected = ids[2..].to_vec();
    expected.push(ids[0]);
    assert_eq!(reviewed(&world, "amy"), expected);
    assert!(reviewed(&world, "bob").is_empty());
}

#[test]
fn old_recordings_expire_unless_on_legal_hold() {
    let mut site = site_with(RecordRule::Always);
    site.recordings.days = 2;
    let mut world = staffed_world(site);
    let mut ids = Vec::new();
    for _ in 0..3 {
        let call = answered_call(&mut world);
        ids.extend(world.row(call).recording.id);
        world.caller_hangs_up(call);
        world.advance(10_000);
    }
    let review = RecordingChange::Review { rating: 4, text: "well done".to_owned() };
    assert_eq!(change(&mut world, ids[1], review), Reply::Done);
    assert_eq!(change(&mut world, ids[1], RecordingChange::Hold(true)), Reply::Done);
    let reply = change(&mut world, ids[1], RecordingChange::Remove);
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "on legal hold");
    assert_eq!(change(&mut world, ids[0], RecordingChange::Remove), Reply::Done);
    assert_eq!(recordings(&world).len(), 2);
    world.advance(2 * DAY_MS + 120_000);
    let remaining = recordings(&world);
    assert_eq!(remaining.iter().map(|row| row.id).collect::<Vec<_>>(), [ids[1]]);
    assert_eq!(remaining[0].review.as_ref().map(|review| review.rating), Some(4));
    change(&mut world, ids[1], RecordingChange::Hold(false));
    world.advance(120_000);
    assert!(recordings(&world).is_empty());
}

#[test]
fn recording_plays_on_a_phone_and_dtmf_seeks() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let call = answered_call(&mut world);
    let id = world.row(call).recording.id.expect("the call is recorded");
    world.caller_hangs_up(call);
    let dial = |recording: RecordingId| Command::Dial {
        id: String::new(),
        tenant: tenant(),
        request: Dial {
            extension: Extension::from("1006"),
            to: recording.to_string(),
            called: None,
            auto_answer: false,
            recording: Some(recording),
            text: None,
            data: Default::default(),
            options: Default::default(),
        },
    };
    let mut foreign = recordings(&world).remove(0);
    (foreign.id, foreign.tenant) = (RecordingId(8), "other".into());
    let key = foreign.id.0.to_be_bytes();
    let rows = &mut world.replica.rows;
    rows.replace(Table::Recording, &key, encode_row(&foreign));
    for unknown in [RecordingId(7), foreign.id] {
        let reply = world.propose(dial(unknown));
        assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
    }
    let reply = world.propose(dial(id));
    let Reply::Call { call, leg } = reply else {
        panic!("{reply:?}");
    };
    world.run();
    world.answer_leg(call, leg);
    let offset_ms = |world: &World, leg: LegId| match leg_audio(world, call, leg) {
        Audio::Replay(recording, from_ms, _) if recording == id => from_ms,
        other => panic!("{other:?}"),
    };
    assert_eq!(offset_ms(&world, leg), 0);
    world.advance(25_000);
    press(&mut world, call, '6');
    assert_eq!(offset_ms(&world, leg), 35_000);
    press(&mut world, call, '4');
    press(&mut world, call, '1');
    assert_eq!(offset_ms(&world, leg), 25_000);
    world.observe(call, vec![Observation::Confirmed { leg }]);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

fn propose_key(world: &mut World, recording: RecordingId, key: u8) {
    let keys = vec![SealedKey { recording, key: vec![key] }];
    let reply = world.propose(Command::RecordingKeys { keys });
    assert_eq!(reply, Reply::Done);
}

/// Reports how many audio samples of the recording `node` has stored, or `None` if its copy is corrupt.
fn report_replica(world: &mut World, node: u64, recording: RecordingId, samples: Option<u64>) -> Reply {
    world.propose(Command::RecordingCopies { node: NodeId(node), copies: vec![AudioReplica { recording, samples }] })
}

/// Runs a recorded call until the caller hangs up. Returns the recording's ID.
fn finished_recording(world: &mut World) -> RecordingId {
    let call = answered_call(world);
    let id = world.row(call).recording.id.expect("the call is recorded");
    propose_key(world, id, 7);
    world.caller_hangs_up(call);
    id
}

#[test]
fn recording_keeps_its_first_key_until_deleted() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let id = finished_recording(&mut world);
    propose_key(&mut world, id, 8);
    assert_eq!(recordings(&world)[0].key, [7], "the audio is encrypted with the first key");
    assert_eq!(change(&mut world, id, RecordingChange::Remove), Reply::Done);
    propose_key(&mut world, id, 9);
    report_replica(&mut world, 1, id, Some(5));
    assert!(recordings(&world).is_empty(), "late commands do not resurrect it");
}

#[test]
fn only_complete_replicas_are_listed() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let id = finished_recording(&mut world);
    // Each case holds the reporting node, its sample count, and the nodes then expected to be listed as replicas.
    for (node, samples, expected) in [
        (1, Some(90), &[1][..]),
        (2, Some(100), &[2]),
        (1, Some(90), &[2]),
        (1, Some(100), &[1, 2]),
        (2, None, &[1]),
        (1, None, &[]),
        (3, Some(50), &[3]),
    ] {
        assert_eq!(report_replica(&mut world, node, id, samples), Reply::Done);
        let replicas = &recordings(&world)[0].replicas;
        let replicas: Vec<u64> = replicas.iter().map(|node| node.0).collect();
        assert_eq!(replicas, expected, "node {node} has {samples:?}");
    }
}

#[test]
fn recording_row_change_wakes_nodes() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let id = finished_recording(&mut world);
    let was_woken = |world: &World| world.replica.wakes.take().contains(&Wake::Recording(id));
    was_woken(&world);
    // Each case holds the reported sample count, and whether the report changes the row.
    for (samples, is_new) in [(Some(100), true), (Some(100), false), (None, true)] {
        report_replica(&mut world, 1, id, samples);
        assert_eq!(was_woken(&world), is_new, "{samples:?}");
    }
    assert_eq!(change(&mut world, id, RecordingChange::Remove), Reply::Done);
    assert!(was_woken(&world), "the audio must be deleted");
}

#[test]
fn replicas_spread_to_a_second_zone_once_it_is_up() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let id = finished_recording(&mut world);
    let replication = |world: &World| {
        let row = recordings(world).pop().expect("stored recording");
        world.state(|state| (state.is_under_replicated(&row), state.next_replica_node(&row).map(|node| node.0)))
    };
    crate::cluster::zones::set_zones(&mut world);
    report_replica(&mut world, 1, id, Some(100));
    assert_eq!(replication(&world), (true, Some(3)));
    world.node_down(3, 1);
    assert_eq!(replication(&world), (true, Some(2)));
    report_replica(&mut world, 2, id, Some(100));
    assert_eq!(replication(&world), (true, None));
    world.node_up(3, 2);
    assert_eq!(replication(&world), (true, Some(3)));
    report_replica(&mut world, 3, id, Some(100));
    assert_eq!(replication(&world), (false, None));
}

#[test]
fn replica_is_replaced_only_when_its_node_is_removed() {
    let mut world = staffed_world(site_with(RecordRule::Always));
    let id = finished_recording(&mut world);
    let next = |world: &World| {
        let row = recordings(world).pop().expect("stored recording");
        world.state(|state| state.next_replica_node(&row))
    };
    assert_eq!(next(&world), None, "nodes with partial audio come first");
    report_replica(&mut world, 1, id, Some(100));
    assert!(next(&world).is_some());
    report_replica(&mut world, 2, id, Some(100));
    world.node_down(2, 1);
    world.run();
    assert_eq!(next(&world), None, "the node is only down");
    world.act(Action::ForgetNode { node: NodeId(2) });
    assert_eq!(next(&world), Some(NodeId(3)));
    let late = report_replica(&mut world, 2, id, Some(100));
    assert!(matches!(expect_rejection(&late), Rejection::NotFound(_)));
    report_replica(&mut world, 3, id, Some(100));
    assert_eq!(next(&world), None);
    let row = recordings(&world).pop().expect("stored recording");
    let holders = world.state(|state| state.replica_nodes(&row));
    assert!(holders.into_iter().eq([NodeId(1), NodeId(3)]));
}

#[test]
fn no_archive_object_is_orphaned_by_races_or_retention() {
    let mut site = site_with(RecordRule::Always);
    site.recordings.days = 1;
    let mut world = staffed_world(site);
    let recording = finished_recording(&mut world);
    let upload = |world: &mut World, name: &str, is_verified| {
        let object = ArchiveObject {
            name: name.to_owned(),
            blake3: String::new(),
            bytes: 1,
            samples: 100,
            gaps: Vec::new(),
            is_verified,
        };
        world.propose(Command::RecordingArchived { recording, object }) == Reply::Done
    };
    let tombstones = |world: &World| -> Vec<u8> {
        world.replica.rows.scan(Table::Tombstone, &[], None, 9).into_iter().flat_map(|(name, _)| name).collect()
    };
    let steps = [
        ("a", false, true),
        ("b", false, true),
        ("a", true, false),
        ("b", true, true),
        ("b", true, true),
        ("c", false, false),
    ];
    for (name, is_verified, is_accepted) in steps {
        assert_eq!(upload(&mut world, name, is_verified), is_accepted, "{name}");
    }
    assert_eq!(tombstones(&world), b"ac");
    world.propose(Command::ArchivePurged(vec!["a".to_owned(), "c".to_owned()]));
    world.advance(2 * DAY_MS);
    world.propose(Command::Tick);
    assert_eq!(tombstones(&world), b"b");
}
