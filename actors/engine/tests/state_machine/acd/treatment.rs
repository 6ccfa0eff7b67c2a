//! Queue treatment: announcements, DTMF options and queue exits.

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition, ExitCause};
use strowger_model::command::Observation;
use strowger_model::ids::{BlobId, CallId, Extension, QueueName};
use strowger_model::ivr::announcement::{Announcement, DtmfDigit, Language};
use strowger_model::site::{RingGroupSpec, Site, Target, Treatment};
use strowger_state::acd::treatment::find_overflow_loop;

use crate::harness::World;
use crate::site::site;

fn dtmf(c: char) -> DtmfDigit {
    DtmfDigit::parse(c).expect("a DTMF digit")
}

fn queue(name: &str) -> Target {
    Target::Queue(QueueName::from(name))
}

/// The default site, with the support queue's treatment modified by `change`.
fn site_with(change: impl FnOnce(&mut Treatment)) -> Site {
    let mut site = site();
    let spec = site.queues.get_mut(&QueueName::from("support"));
    change(&mut spec.expect("a configured queue").treatment);
    site
}

fn world(change: impl FnOnce(&mut Treatment)) -> World {
    World::with_site(site_with(change))
}

fn press(world: &mut World, call: CallId, c: char) {
    let leg = world.caller_leg(call);
    world.observe(call, vec![Observation::Dtmf { leg, digit: dtmf(c) }]);
    world.run();
}

fn exits(world: &World, call: CallId) -> Vec<(String, ExitCause)> {
    let row = world.row(call);
    let exits = row.exits.iter();
    exits.map(|exit| (exit.queue.to_string(), exit.cause)).collect()
}

#[test]
fn position_and_estimated_wait_are_announced() {
    let mut world = world(|treatment| {
        treatment.language = Language::Zh;
        treatment.announce_ms = 20_000;
        treatment.position = true;
        treatment.expected_wait = true;
        treatment.exit = Some((dtmf('0'), queue("sales")));
    });
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let first = world.call("anonymous", "4008");
    let second = world.call("anonymous", "4008");
    let announcement = |world: &World, call: CallId| {
        let announcement = world.state(|state| state.queue_announcement(&state.calls[&call]));
        let Some((language, Announcement::Waiting(content))) = announcement else {
            panic!("no announcement: {announcement:?}");
        };
        assert_eq!(language, Language::Zh);
        assert_eq!(content.exit, Some(dtmf('0')));
        (content.position, content.wait_min)
    };
    // No call has been handled yet, so there is no wait estimate.
    assert_eq!(announcement(&world, second), (Some(2), None));
    world.agent_answers(first);
    world.advance(170_000);
    world.caller_hangs_up(first);
    world.advance(10_000);
    // The estimate is now based on one signed-in agent and one completed call, whose handle time was 180 s (talk plus
    // wrap-up).
    assert_eq!(world.offered_to(second).as_deref(), Some("bob"));
    assert_eq!(announcement(&world, second), (Some(1), Some(3)));
    let third = world.call("anonymous", "4008");
    assert_eq!(announcement(&world, third), (Some(2), Some(6)));
    assert_eq!(world.row(third).queue_entry.and_then(|entry| entry.expected_ms), Some(360_000));
    world.agent_answers(second);
    world.advance(50_000);
    world.caller_hangs_up(second);
    world.advance(10_000);
    world.agent_answers(third);
    let stats = world.queue_stats("support");
    assert_eq!(stats.estimated, 1, "only the third caller got an estimate");
    assert_eq!(stats.estimated_wait_ms, 60_000);
    assert_eq!(stats.estimate_error_ms, 300_000);
}

#[test]
fn wait_estimate_includes_queues_that_share_agents() {
    // `amy` and `cat` serve both queues, `bob` support only, `dan` sales only.
    let mut world = World::with_agents(&["dan", "bob", "amy", "cat"]);
    let answer_four_calls = |world: &mut World| -> Vec<CallId> {
        let numbers = ["4009", "4008", "4009", "4008"].into_iter();
        let calls: Vec<CallId> = numbers.map(|to| world.call("1005", to)).collect();
        calls.iter().for_each(|call| world.agent_answers(*call));
        calls
    };
    let calls = answer_four_calls(&mut world);
    world.advance(90_000);
    calls.iter().for_each(|call| world.caller_hangs_up(*call));
    // Wrap-up: 10 s in support, none in sales.
    world.advance(10_000);
    answer_four_calls(&mut world);
    let expected = |world: &World, call: CallId| world.row(call).queue_entry.and_then(|v| v.expected_ms);
    let first = world.call("anonymous", "4008");
    // The support queue's handle time is 100 s per call, divided among its three agents.
    assert_eq!(expected(&world, first), Some(33_333));
    let other = world.call("1006", "4009");
    // The sales queue's handle time is 90 s, divided among its three agents. Two of the four support agents also serve
    // sales, so the caller already waiting in support adds half of its 100 s.
    assert_eq!(expected(&world, other), Some((90_000 + 50_000) / 3));
    let restarted = crate::rows::Replica::restored(&world.replica.rows);
    let estimate = |state: &strowger_state::State| {
        let order = u64::MAX;
        state.estimated_wait_ms(&crate::site::queue_key("support"), order, 2)
    };
    let before = world.state(estimate);
    assert!(before.is_some());
    assert_eq!(estimate(&restarted.state.read()), before, "a restart gives the same estimate");
}

#[test]
fn advert_plays_on_request_without_losing_position() {
    let advert = BlobId([9; 32]);
    let mut world = world(|treatment| treatment.advert = Some((dtmf('2'), advert)));
    let first = world.call("anonymous", "4008");
    let second = world.call("anonymous", "4008");
    press(&mut world, first, '2');
    press(&mut world, first, '5');
    let row = world.row(first);
    assert_eq!(row.queue_entry.map(|entry| entry.adverts), Some(1));
    assert_eq!(world.queue_stats("support").adverts, 1, "other digits are ignored");
    let position = |call| world.state(|state| state.queue_position(&state.calls[&call]));
    assert_eq!((position(first), position(second)), (Some(1), Some(2)));
    let played = world.state(|state| {
        use strowger_model::call::reconcile::{CallObserved, Effect, LegObserved, LegPhase, reconcile_plan};
        let row = &state.calls[&second];
        let leg = row.legs[0].id;
        let mut row = row.clone();
        if let Some(entry) = &mut row.queue_entry {
            entry.adverts = 1;
        }
        let mut observed = CallObserved { greeted: true, ..CallObserved::default() };
        let up = LegObserved {
            is_resumed: false,
            phase: LegPhase::Up,
            audio: Audio::Silence,
            last_transfer_report: None,
            announced: false,
            sent_early_media: false,
            last_conference_tone: 0,
            shows_monitoring: false,
            played_recording_notice: false,
        };
        observed.legs.insert(leg, up);
        reconcile_plan(Some(&row), &observed).into_iter().find_map(|effect| match effect {
            Effect::SetAudio(_, audio) => Some(audio),
            _ => None,
        })
    });
    assert_eq!(played, Some(Audio::Advert(advert)));
}

#[test]
fn exit_digit_changes_queue_and_keeps_arrival_order() {
    let mut world = world(|treatment| treatment.exit = Some((dtmf('0'), queue("sales"))));
    let first = world.call("anonymous", "4008");
    let other = world.call("1005", "4009");
    world.advance(4_000);
    press(&mut world, first, '0');
    assert_eq!(exits(&world, first), [("support".to_owned(), ExitCause::ExitDigit)]);
    let position = |call| world.state(|state| state.queue_position(&state.calls[&call]));
    assert_eq!((position(first), position(other)), (Some(1), Some(2)));
    let (support, sales) = (world.queue_stats("support"), world.queue_stats("sales"));
    assert_eq!((support.entered, support.overflowed), (1, 1));
    assert_eq!((sales.entered, sales.departures()), (2, 0));
    world.caller_hangs_up(first);
    let cdr = world.cdr(first);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    assert_eq!(cdr.exits.len(), 1);
    assert_eq!(cdr.exits[0].waited_ms, 4_000);
    assert_eq!(world.queue_stats("sales").abandoned, 1);
}

#[test]
fn max_wait_overflows_even_during_an_offer() {
    let mut world = world(|treatment| treatment.max_wait = Some((12_000, queue("sales"))));
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let call = world.call("anonymous", "4008");
    assert_eq!(world.offered_to(call).as_deref(), Some("bob"));
    world.advance(11_999);
    assert!(exits(&world, call).is_empty());
    world.advance(1);
    world.run();
    assert_eq!(exits(&world, call), [("support".to_owned(), ExitCause::MaxWait)]);
    assert_eq!(world.offered_to(call), None);
    assert_eq!(world.queue_stats("support").missed, 0, "the cancelled offer is not a miss");
    assert_eq!(world.state(|state| state.check_invariants()), Vec::<String>::new());
}

#[test]
fn full_and_unstaffed_queues_overflow() {
    let mut full = world(|treatment| treatment.max_length = Some((2, queue("sales"))));
    let calls: Vec<CallId> = (0..3).map(|_| full.call("anonymous", "4008")).collect();
    assert!(exits(&full, calls[1]).is_empty());
    assert_eq!(exits(&full, calls[2]), [("support".to_owned(), ExitCause::Full)]);
    assert_eq!(full.queue_stats("support").overflowed, 1);

    let mut unstaffed = world(|treatment| treatment.unstaffed = Some(queue("sales")));
    let call = unstaffed.call("anonymous", "4008");
    assert_eq!(exits(&unstaffed, call), [("support".to_owned(), ExitCause::Unstaffed)]);
    unstaffed.register("1002", "bob", 36_000);
    unstaffed.sign_in("bob");
    let call = unstaffed.call("anonymous", "4008");
    assert!(exits(&unstaffed, call).is_empty());
}

#[test]
fn exit_digit_can_route_to_an_extension() {
    let to = Target::Extension(Extension::from("1008"));
    let mut world = world(|treatment| treatment.exit = Some((dtmf('0'), to.clone())));
    world.register("1008", "desk", 36_000);
    let call = world.call("anonymous", "4008");
    world.run();
    press(&mut world, call, '0');
    assert_eq!(world.call_state(call), "ringing");
    let far = world.far_leg(call);
    world.answer_leg(call, far);
    world.run();
    assert_eq!(world.call_state(call), "bridged");
    world.advance(5_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms, cdr.queue), (Disposition::Answered, 5_000, None));
    let stats = world.queue_stats("support");
    assert_eq!((stats.overflowed, stats.answered), (1, 0));
    assert_eq!(stats.talk_ms, 0, "talk time after the exit is not the queue's");

    // If the target is unregistered, the call ends and its CDR records the overflow.
    let unroutable = world.call("anonymous", "4008");
    world.run();
    world.register("1008", "desk", 0);
    press(&mut world, unroutable, '0');
    world.run();
    let cdr = world.cdr(unroutable);
    assert_eq!(cdr.disposition, Disposition::Overflowed);
    assert_eq!(cdr.cause, Cause::NOT_REGISTERED);
}

#[test]
fn overflow_loops_are_detected() {
    let mut site = site_with(|treatment| treatment.max_wait = Some((1, queue("sales"))));
    assert_eq!(find_overflow_loop(&site), None);
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    let sales = sales.expect("a configured queue");
    sales.treatment.exit = Some((dtmf('0'), queue("support")));
    assert_eq!(find_overflow_loop(&site), None, "a DTMF exit is the caller's choice");
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    let sales = sales.expect("a configured queue");
    sales.treatment.unstaffed = Some(queue("support"));
    let names = |path: Vec<QueueName>| {
        let names: Vec<String> = path.iter().map(ToString::to_string).collect();
        names.join(" ")
    };
    assert_eq!(find_overflow_loop(&site).map(names).as_deref(), Some("sales support sales"));
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    let sales = sales.expect("a configured queue");
    sales.treatment.unstaffed = Some(Target::Group("office".into()));
    assert_eq!(find_overflow_loop(&site), None);
    let office = RingGroupSpec { otherwise: Some(queue("support")), ..RingGroupSpec::default() };
    site.ring_groups.insert("office".into(), office);
    assert!(find_overflow_loop(&site).is_some(), "the group's no-answer target closes the loop");
}
