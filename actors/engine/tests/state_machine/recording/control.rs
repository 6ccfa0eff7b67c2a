//! Recording control: policy, start, pause and opt-out, retention and replication.

use strowger_model::call::Disposition;
use strowger_model::call::reconcile::{Audio, Effect, reconcile_plan};
use strowger_model::command::{Action, Command, Dial, Observation, RecordingChange, Rejection, Reply};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{AgentId, BlobId, CallId, Extension, LegId, NodeId, QueueName, RecordingId};
use strowger_model::ivr::speech::DtmfDigit;
use strowger_model::limits::{DAY_MS, RECORDING_REFUSED_MS, REVIEWS_PER_AGENT};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::recording::archive::ArchiveObject;
use strowger_model::recording::{AudioReplica, RecordedLegs, RecordingRow, SealedKey};
use strowger_model::site::{NumberSpec, RecordRule, RoomSpec, Site, Target};
use strowger_state::Wake;

use crate::call::join::connect;
use crate::harness::{World, agent_key, held, refusal, site, tenant};
use crate::pbx::transfer::{hangs_up, hears, refer, talk};

const NOTICE: BlobId = BlobId([9; 32]);

fn site_with(rule: RecordRule) -> Site {
    let mut site = site();
    let support = site.queues.get_mut(&QueueName::from("support"));
    support.expect("configured queue").record = Some(rule);
    site
}

/// A site with a recording notice, and digit 9 to opt out.
fn announced(rule: RecordRule) -> Site {
    let mut site = site_with(rule);
    site.recordings.notice = Some(NOTICE);
    site.recordings.refuse_key = DtmfDigit::parse('9');
    site
}

/// A world with Amy signed in.
fn staffed(site: Site) -> World {
    let mut world = World::with_site(site);
    for extension in ["1001", "1006"] {
        world.register(extension, "desk", 3_600);
    }
    world.sign_in("amy");
    world
}

fn served(world: &mut World) -> CallId {
    let call = world.call("anonymous", "4008");
    world.agent_answers(call);
    call
}

/// The stored recordings, oldest first.
fn kept(world: &World) -> Vec<RecordingRow> {
    let rows = world.copy.rows.scan(Table::Recording, &[], None, usize::MAX);
    let rows = rows.iter().map(|(_, value)| decode_row(value));
    rows.map(|row| row.expect("a recording")).collect()
}

fn tape(world: &World, call: CallId) -> Option<RecordedLegs> {
    world.seen[&call].tape.clone()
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

fn press(world: &mut World, call: CallId, key: char) {
    let leg = world.caller_leg(call);
    let key = DtmfDigit::parse(key).expect("valid DTMF digit");
    world.observe(call, vec![Observation::KeyPressed { leg, key }]);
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
fn a_queue_records_its_calls_and_the_record_names_it() {
    let mut world = staffed(site_with(RecordRule::Always));
    let call = world.call("anonymous", "4008");
    assert!(kept(&world).is_empty(), "not answered yet");
    world.agent_answers(call);
    let (caller, amy) = (world.caller_leg(call), world.far_leg(call));
    let id = world.row(call).recording.id.expect("the call is recorded");
    let own = tape(&world, call).expect("recording is active");
    assert_eq!(own.recording, id);
    assert!(own.customers.iter().eq([&caller]) && own.others.iter().eq([&amy]));
    let row = kept(&world).pop().expect("the row exists from the start");
    assert_eq!((row.id, row.call, row.ended_at), (id, call, None));
    // Hold is not recorded.
    world.observe(call, vec![held(amy, true)]);
    world.run();
    assert_eq!(tape(&world, call), None);
    world.observe(call, vec![held(amy, false)]);
    world.run();
    assert_eq!(tape(&world, call), Some(own));
    hangs_up(&mut world, call, caller);
    assert_eq!(world.cdr(call).recording, Some(id));
    let row = kept(&world).pop().expect("stored recording");
    assert!(row.ended_at.is_some() && row.agents.contains(&AgentId::from("amy")));
    assert_eq!(row.queue, Some(QueueName::from("support")));
}

#[test]
fn the_strictest_rule_counts() {
    let mut site = site_with(RecordRule::Always);
    let amy = site.agents.get_mut(&AgentId::from("amy"));
    amy.expect("configured agent").record = Some(RecordRule::Never);
    let mut world = staffed(site);
    let call = served(&mut world);
    assert_eq!(world.row(call).recording.id, None);
    let reply = record(&mut world, call, true);
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
    world.leaves(call);
    assert!(kept(&world).is_empty());
}

#[test]
fn callers_are_told_and_may_refuse() {
    let mut world = staffed(announced(RecordRule::Always));
    let waits = world.call("anonymous", "4008");
    let caller = world.caller_leg(waits);
    assert!(world.seen[&waits].legs[&caller].informed, "the notice plays in the queue");
    press(&mut world, waits, '9');
    world.agent_answers(waits);
    assert_eq!(tape(&world, waits), None);
    assert_eq!(world.row(waits).recording.state(), Some("refused"));
    world.leaves(waits);
    world.advance(10_000);
    let talks = served(&mut world);
    assert_eq!(kept(&world).len(), 1);
    press(&mut world, talks, '9');
    assert_eq!((tape(&world, talks), kept(&world).len()), (None, 0));
    world.leaves(talks);
    assert!(kept(&world).is_empty(), "hangup stores no recording");
    for refused in [waits, talks] {
        let record = world.cdr(refused);
        assert_eq!((record.recording, record.recording_refused), (None, true));
    }
    world.advance(10_000);
    let late = served(&mut world);
    world.advance(RECORDING_REFUSED_MS + 1);
    press(&mut world, late, '9');
    assert!(tape(&world, late).is_some());
    world.leaves(late);
    let record = world.cdr(late);
    assert!(record.recording.is_some() && !record.recording_refused);
}

#[test]
fn somebody_of_the_house_records_when_it_is_wanted() {
    let mut world = staffed(announced(RecordRule::OnDemand));
    let call = served(&mut world);
    assert_eq!(world.row(call).recording.id, None);
    assert!(matches!(record(&mut world, call, false), Reply::Refused(_)));
    let amy = world.far_leg(call);
    let dials = |world: &mut World| {
        let digits = "*4".to_owned();
        world.observe(call, vec![Observation::Dialled { leg: amy, digits }]);
        world.run();
        tape(world, call).map(|tape| tape.recording)
    };
    let id = dials(&mut world);
    let caller = world.caller_leg(call);
    assert!(id.is_some() && world.seen[&call].legs[&caller].informed);
    assert_eq!(dials(&mut world), None);
    assert_eq!(record(&mut world, call, true), Reply::Done);
    assert_eq!(tape(&world, call).map(|tape| tape.recording), id);
    record(&mut world, call, false);
    assert_eq!(tape(&world, call), None);
    assert_eq!(dials(&mut world), id, "one recording per call");
}

#[test]
fn the_next_owner_goes_on_with_the_same_recording() {
    let mut world = staffed(site_with(RecordRule::Always));
    let call = served(&mut world);
    let before = tape(&world, call).expect("recording is active");
    let owner = world.row(call).owner;
    world.node_down(owner.0, 1);
    world.run();
    let after = tape(&world, call).expect("recording continues");
    assert_eq!(after.recording, before.recording);
    assert!(after.epoch > before.epoch);
    assert_eq!(after.customers, before.customers);
    world.leaves(call);
    assert_eq!(kept(&world).len(), 1);
}

#[test]
fn a_policy_change_applies_immediately_and_survives_failover_and_hold() {
    use RecordRule::{Always, Never, OnDemand};
    for (first, changes, state) in [
        (Always, &[Never][..], None),
        (Never, &[Always], Some("on")),
        (Always, &[OnDemand], Some("on")),
        (Always, &[Never, Always], Some("on")),
    ] {
        let mut world = staffed(announced(first));
        let call = served(&mut world);
        let check = |world: &mut World| {
            world.run();
            assert_eq!(world.row(call).recording.state(), state, "{changes:?}");
            assert_eq!(tape(world, call).is_some(), state.is_some(), "{changes:?}");
        };
        for (base, rule) in (1..).zip(changes) {
            world.apply_site(announced(*rule), base);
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
        assert_eq!(kept(&world).len(), 1);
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
    let (call, ..) = talk(&mut world, "1006", "1001");
    assert_eq!(tape(&world, call), None);
    world.sign_in("amy");
    world.run();
    assert!(tape(&world, call).is_some());
}

#[test]
fn a_recording_ends_at_the_door_of_a_conference_room() {
    let mut site = site_with(RecordRule::Always);
    site.rooms.insert("7000".to_string(), RoomSpec::default());
    let mut world = staffed(site);
    let call = world.call("+495550", "4008");
    world.agent_answers(call);
    let amy = world.far_leg(call);
    assert!(tape(&world, call).is_some());
    refer(&mut world, call, amy, "7000");
    world.advance(5_000);
    // Other participants have not heard the notice.
    world.call("1006", "7000");
    assert_eq!(world.row(call).connected_legs().count(), 2);
    assert_eq!(tape(&world, call), None);
    assert_eq!(world.row(call).recording.state(), None);
    let ended_at = kept(&world)[0].ended_at;
    assert!(ended_at.is_some());
    world.advance(5_000);
    world.act(Action::Hangup { call });
    world.run();
    assert_eq!(kept(&world)[0].ended_at, ended_at);
}

#[test]
fn a_refusal_goes_with_the_party_into_another_call() {
    for own in [RecordRule::Always, RecordRule::Never] {
        let mut site = announced(RecordRule::OnDemand);
        add_number(&mut site, "4010", "1008", RecordRule::Always);
        add_number(&mut site, "4011", "1008", own);
        let mut world = World::with_site(site);
        for extension in ["1006", "1008"] {
            world.register(extension, "desk", 3_600);
        }
        let (first, _, asks) = talk(&mut world, "+495550", "4011");
        if own == RecordRule::Always {
            press(&mut world, first, '9');
        }
        assert_eq!(tape(&world, first), None);
        let (second, _, here) = talk(&mut world, "1006", "4010");
        assert!(tape(&world, second).is_some());
        connect(&mut world, (second, here), (first, asks));
        assert_eq!(world.word(second), "bridged");
        assert_eq!(tape(&world, second), None, "{own:?}");
        let reply = record(&mut world, second, true);
        assert!(matches!(refusal(&reply), Rejection::Conflict(_)));
    }
}

#[test]
fn a_party_who_comes_later_is_told_before_it_is_recorded() {
    let mut world = staffed(announced(RecordRule::Always));
    let call = served(&mut world);
    let (caller, to) = (world.caller_leg(call), Some("1006".to_string()));
    let joins = Action::Join { call, to, by: None };
    assert_eq!(world.act(joins), Reply::Done);
    world.run();
    let third = world.leg_at(call, "sip:1006@desk");
    world.answers(call, third);
    let runs = tape(&world, call).expect("recording continues");
    assert!(runs.others.contains(&third));
    // The same state, but before the third party has heard the notice.
    let mut seen = world.seen[&call].clone();
    seen.legs.get_mut(&third).expect("observed leg").informed = false;
    let effects = reconcile_plan(Some(&world.row(call)), &seen);
    let is_told = |leg: LegId| effects.contains(&Effect::Hear(leg, Audio::Informs(NOTICE)));
    assert!(is_told(third) && !is_told(caller), "only the new party hears the notice");
    let taped = effects.iter().find_map(|effect| match effect {
        Effect::Record(tape) => tape.clone(),
        _ => None,
    });
    assert!(!taped.expect("recording continues").others.contains(&third));
}

#[test]
fn never_holds_for_an_agent_who_is_not_signed_in() {
    for (amy, is_recorded) in [(None, true), (Some(RecordRule::Never), false)] {
        for works_elsewhere in [false, true] {
            let mut site = site();
            add_number(&mut site, "4010", "1001", RecordRule::Always);
            let spec = site.agents.get_mut(&AgentId::from("amy"));
            spec.expect("configured agent").record = amy;
            let mut world = World::with_site(site);
            world.register("1001", "desk", 3_600);
            if works_elsewhere {
                world.act(Action::SignIn { agent: AgentId::from("amy"), extension: Some(Extension::from("1005")) });
            }
            let (call, ..) = talk(&mut world, "+495550", "4010");
            assert_eq!(tape(&world, call).is_some(), is_recorded);
        }
    }
}

#[test]
fn never_holds_for_a_number_to_which_a_caller_is_passed_on() {
    let mut site = site_with(RecordRule::Always);
    add_number(&mut site, "4011", "1006", RecordRule::Never);
    let mut world = staffed(site);
    for (to, is_recorded) in [("1006", true), ("4011", false)] {
        let call = served(&mut world);
        let amy = world.far_leg(call);
        refer(&mut world, call, amy, to);
        let third = world.leg_at(call, "sip:1006@desk");
        world.answers(call, third);
        assert_eq!(tape(&world, call).is_some(), is_recorded, "{to}");
        world.leaves(call);
        world.advance(60_000);
    }
}

#[test]
fn a_recording_names_all_queues_that_are_heard_in_it() {
    let mut site = site_with(RecordRule::Always);
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    sales.expect("configured queue").record = Some(RecordRule::Always);
    let mut world = staffed(site);
    world.register("1004", "desk", 3_600);
    world.sign_in("dan");
    let call = served(&mut world);
    let amy = world.far_leg(call);
    let queues = |world: &World| {
        let row = kept(world).pop().expect("stored recording");
        let names = row.queues.iter().map(ToString::to_string);
        names.collect::<Vec<_>>()
    };
    assert_eq!(queues(&world), ["support"]);
    refer(&mut world, call, amy, "4009");
    let dan = world.leg_at(call, "sip:1004@desk");
    world.answers(call, dan);
    assert_eq!(queues(&world), ["sales", "support"], "updated during the call");
}

#[test]
fn agents_get_the_latest_marks_on_their_screens() {
    let mut world = staffed(site_with(RecordRule::Always));
    let mut ids = Vec::new();
    for _ in 0..REVIEWS_PER_AGENT + 1 {
        let call = served(&mut world);
        ids.extend(world.row(call).recording.id);
        world.leaves(call);
        world.advance(10_000);
    }
    let shown =
        |world: &World, agent: &str| world.state(|state| state.agents[&agent_key(agent)].workplace.reviewed.clone());
    // The first is reviewed twice, and is listed once, at the end.
    for id in ids.iter().chain(&ids[..1]) {
        let review = RecordingChange::Review { mark: 5, text: String::new() };
        assert_eq!(change(&mut world, *id, review), Reply::Done);
    }
    let mut wanted = ids[2..].to_vec();
    wanted.push(ids[0]);
    assert_eq!(shown(&world, "amy"), wanted);
    assert!(shown(&world, "bob").is_empty());
}

#[test]
fn old_recordings_go_unless_somebody_holds_them() {
    let mut site = site_with(RecordRule::Always);
    site.recordings.days = 2;
    let mut world = staffed(site);
    let mut ids = Vec::new();
    for _ in 0..3 {
        let call = served(&mut world);
        ids.extend(world.row(call).recording.id);
        world.leaves(call);
        world.advance(10_000);
    }
    let review = RecordingChange::Review { mark: 4, text: "well done".to_owned() };
    assert_eq!(change(&mut world, ids[1], review), Reply::Done);
    assert_eq!(change(&mut world, ids[1], RecordingChange::Hold(true)), Reply::Done);
    let reply = change(&mut world, ids[1], RecordingChange::Remove);
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "on legal hold");
    assert_eq!(change(&mut world, ids[0], RecordingChange::Remove), Reply::Done);
    assert_eq!(kept(&world).len(), 2);
    world.advance(2 * DAY_MS + 120_000);
    let left = kept(&world);
    assert_eq!(left.iter().map(|row| row.id).collect::<Vec<_>>(), [ids[1]]);
    assert_eq!(left[0].review.as_ref().map(|review| review.mark), Some(4));
    change(&mut world, ids[1], RecordingChange::Hold(false));
    world.advance(120_000);
    assert!(kept(&world).is_empty());
}

#[test]
fn a_recording_is_played_at_a_phone_and_keys_skip() {
    let mut world = staffed(site_with(RecordRule::Always));
    let call = served(&mut world);
    let id = world.row(call).recording.id.expect("the call is recorded");
    world.leaves(call);
    let dial = |plays: RecordingId| Command::Dial {
        id: String::new(),
        tenant: tenant(),
        wish: Dial {
            extension: Extension::from("1006"),
            to: plays.to_string(),
            called: None,
            auto_answer: false,
            plays: Some(plays),
            says: None,
            data: Default::default(),
            options: Default::default(),
        },
    };
    let mut others = kept(&world).remove(0);
    (others.id, others.tenant) = (RecordingId(8), "other".into());
    let key = others.id.0.to_be_bytes();
    let rows = &mut world.copy.rows;
    rows.replace(Table::Recording, &key, encode_row(&others));
    for unknown in [RecordingId(7), others.id] {
        let reply = world.propose(dial(unknown));
        assert!(matches!(refusal(&reply), Rejection::NotFound(_)));
    }
    let reply = world.propose(dial(id));
    let Reply::Call { call, leg } = reply else {
        panic!("{reply:?}");
    };
    world.run();
    world.answers(call, leg);
    let at = |world: &World, leg: LegId| match hears(world, call, leg) {
        Audio::Replay(recording, from_ms, _) if recording == id => from_ms,
        other => panic!("{other:?}"),
    };
    assert_eq!(at(&world, leg), 0);
    world.advance(25_000);
    press(&mut world, call, '6');
    assert_eq!(at(&world, leg), 35_000);
    press(&mut world, call, '4');
    press(&mut world, call, '1');
    assert_eq!(at(&world, leg), 25_000);
    world.observe(call, vec![Observation::Confirmed { leg }]);
    world.run();
    assert_eq!(world.cdr(call).disposition, Disposition::Answered);
}

fn propose_key(world: &mut World, recording: RecordingId, key: u8) {
    let keys = vec![SealedKey { recording, key: vec![key] }];
    let reply = world.propose(Command::RecordingKeys { keys });
    assert_eq!(reply, Reply::Done);
}

/// Reports how many samples a node has; `None` if its replica is corrupt.
fn has(world: &mut World, node: u64, recording: RecordingId, samples: Option<u64>) -> Reply {
    world.propose(Command::RecordingCopies { node: NodeId(node), copies: vec![AudioReplica { recording, samples }] })
}

/// Records a call to its end.
fn recorded(world: &mut World) -> RecordingId {
    let call = served(world);
    let id = world.row(call).recording.id.expect("the call is recorded");
    propose_key(world, id, 7);
    world.leaves(call);
    id
}

#[test]
fn a_recording_keeps_its_first_key_until_it_is_deleted() {
    let mut world = staffed(site_with(RecordRule::Always));
    let id = recorded(&mut world);
    propose_key(&mut world, id, 8);
    assert_eq!(kept(&world)[0].key, [7], "the audio is encrypted with the first key");
    assert_eq!(change(&mut world, id, RecordingChange::Remove), Reply::Done);
    propose_key(&mut world, id, 9);
    has(&mut world, 1, id, Some(5));
    assert!(kept(&world).is_empty(), "late commands do not resurrect it");
}

#[test]
fn only_nodes_with_all_sound_are_noted() {
    let mut world = staffed(site_with(RecordRule::Always));
    let id = recorded(&mut world);
    // Reporting node, its sample count, expected replicas.
    for (node, samples, noted) in [
        (1, Some(90), &[1][..]),
        (2, Some(100), &[2]),
        (1, Some(90), &[2]),
        (1, Some(100), &[1, 2]),
        (2, None, &[1]),
        (1, None, &[]),
        (3, Some(50), &[3]),
    ] {
        assert_eq!(has(&mut world, node, id, samples), Reply::Done);
        let copies = &kept(&world)[0].copies;
        let copies: Vec<u64> = copies.iter().map(|node| node.0).collect();
        assert_eq!(copies, noted, "node {node} has {samples:?}");
    }
}

#[test]
fn nodes_are_woken_when_the_row_of_a_recording_changes() {
    let mut world = staffed(site_with(RecordRule::Always));
    let id = recorded(&mut world);
    let is_woken = |world: &World| world.copy.wakes.take().contains(&Wake::Recording(id));
    is_woken(&world);
    // Reported sample count, and whether it changes the row.
    for (samples, is_new) in [(Some(100), true), (Some(100), false), (None, true)] {
        has(&mut world, 1, id, samples);
        assert_eq!(is_woken(&world), is_new, "{samples:?}");
    }
    assert_eq!(change(&mut world, id, RecordingChange::Remove), Reply::Done);
    assert!(is_woken(&world), "the audio must be deleted");
}

#[test]
fn copies_spread_to_a_second_zone_once_it_is_up() {
    let mut world = staffed(site_with(RecordRule::Always));
    let id = recorded(&mut world);
    let need = |world: &World| {
        let row = kept(world).pop().expect("stored recording");
        world.state(|state| (state.is_under_replicated(&row), state.next_replica_node(&row).map(|node| node.0)))
    };
    crate::cluster::zones::set_zones(&mut world);
    has(&mut world, 1, id, Some(100));
    assert_eq!(need(&world), (true, Some(3)));
    world.node_down(3, 1);
    assert_eq!(need(&world), (true, Some(2)));
    has(&mut world, 2, id, Some(100));
    assert_eq!(need(&world), (true, None));
    world.node_up(3, 2);
    assert_eq!(need(&world), (true, Some(3)));
    has(&mut world, 3, id, Some(100));
    assert_eq!(need(&world), (false, None));
}

#[test]
fn a_new_copy_is_made_for_a_removed_node_only() {
    let mut world = staffed(site_with(RecordRule::Always));
    let id = recorded(&mut world);
    let next = |world: &World| {
        let row = kept(world).pop().expect("stored recording");
        world.state(|state| state.next_replica_node(&row))
    };
    assert_eq!(next(&world), None, "nodes with partial audio come first");
    has(&mut world, 1, id, Some(100));
    assert!(next(&world).is_some());
    has(&mut world, 2, id, Some(100));
    world.node_down(2, 1);
    world.run();
    assert_eq!(next(&world), None, "the node is only down");
    world.act(Action::Forget { node: NodeId(2) });
    assert_eq!(next(&world), Some(NodeId(3)));
    let late = has(&mut world, 2, id, Some(100));
    assert!(matches!(refusal(&late), Rejection::NotFound(_)));
    has(&mut world, 3, id, Some(100));
    assert_eq!(next(&world), None);
    let row = kept(&world).pop().expect("stored recording");
    let holders = world.state(|state| state.replica_nodes(&row));
    assert!(holders.into_iter().eq([NodeId(1), NodeId(3)]));
}

#[test]
fn no_archive_object_is_orphaned_by_races_or_retention() {
    let mut site = site_with(RecordRule::Always);
    site.recordings.days = 1;
    let mut world = staffed(site);
    let recording = recorded(&mut world);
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
        world.copy.rows.scan(Table::Tombstone, &[], None, 9).into_iter().flat_map(|(name, _)| name).collect()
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
