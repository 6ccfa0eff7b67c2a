//! Queue treatment: announcements, DTMF options and queue exits.

use strowger_model::call::reconcile::Audio;
use strowger_model::call::{Cause, Disposition, ExitCause};
use strowger_model::command::Observation;
use strowger_model::ids::{BlobId, CallId, Extension, QueueName};
use strowger_model::ivr::speech::{Announcement, DtmfDigit, Language};
use strowger_model::site::{RingGroupSpec, Site, Target, Treatment};
use strowger_state::acd::treatment::find_overflow_loop;

use crate::harness::World;
use crate::site::site;

fn key(c: char) -> DtmfDigit {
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
    world.observe(call, vec![Observation::KeyPressed { leg, key: key(c) }]);
    world.run();
}

fn exits(world: &World, call: CallId) -> Vec<(String, ExitCause)> {
    let row = world.row(call);
    let exits = row.exits.iter();
    exits.map(|exit| (exit.queue.to_string(), exit.cause)).collect()
}

#[test]
fn a_caller_hears_place_and_estimated_wait() {
    let mut world = world(|treatment| {
        treatment.language = Language::Zh;
        treatment.announce_ms = 20_000;
        treatment.position = true;
        treatment.expected_wait = true;
        treatment.exit = Some((key('0'), queue("sales")));
    });
    world.register("1002", "bob", 36_000);
    world.sign_in("bob");
    let first = world.call("anonymous", "4008");
    let second = world.call("anonymous", "4008");
    let told = |world: &World, call: CallId| {
        let told = world.state(|state| state.queue_announcement(&state.calls[&call]));
        let Some((language, Announcement::Waiting(content))) = told else {
            panic!("no announcement: {told:?}");
        };
        assert_eq!(language, Language::Zh);
        assert_eq!(content.exit, Some(key('0')));
        (content.position, content.wait_min)
    };
    // No call has been handled yet, so there is no wait estimate.
    assert_eq!(told(&world, second), (Some(2), None));
    world.agent_answers(first);
    world.advance(170_000);
    world.leaves(first);
    world.advance(10_000);
    // One call had a handle time of 180 s (talk plus wrap-up), and one agent is signed in.
    assert_eq!(world.offered_to(second).as_deref(), Some("bob"));
    assert_eq!(told(&world, second), (Some(1), Some(3)));
    let third = world.call("anonymous", "4008");
    assert_eq!(told(&world, third), (Some(2), Some(6)));
    assert_eq!(world.row(third).visit.and_then(|visit| visit.expected_ms), Some(360_000));
    world.agent_answers(second);
    world.advance(50_000);
    world.leaves(second);
    world.advance(10_000);
    world.agent_answers(third);
    let figure = world.figure("support");
    assert_eq!(figure.foretold, 1, "only the third caller got an estimate");
    assert_eq!(figure.foretold_wait_ms, 60_000);
    assert_eq!(figure.foretold_off_ms, 300_000);
}

#[test]
fn callers_of_queues_that_share_agents_count_in_the_estimate() {
    // `amy` and `cat` serve both queues, `bob` support only, `dan` sales only.
    let mut world = World::at_work(&["dan", "bob", "amy", "cat"]);
    let four = |world: &mut World| -> Vec<CallId> {
        let numbers = ["4009", "4008", "4009", "4008"].into_iter();
        let calls: Vec<CallId> = numbers.map(|to| world.call("1005", to)).collect();
        calls.iter().for_each(|call| world.agent_answers(*call));
        calls
    };
    let calls = four(&mut world);
    world.advance(90_000);
    calls.iter().for_each(|call| world.leaves(*call));
    // Wrap-up: 10 s in support, none in sales.
    world.advance(10_000);
    four(&mut world);
    let expected = |world: &World, call: CallId| world.row(call).visit.and_then(|v| v.expected_ms);
    let first = world.call("anonymous", "4008");
    // Support: 100 s per call, divided among three agents.
    assert_eq!(expected(&world, first), Some(33_333));
    let other = world.call("1006", "4009");
    // Sales: 90 s, divided among three agents. Two of the four support agents also serve sales, so the support caller
    // ahead adds half of 100 s.
    assert_eq!(expected(&world, other), Some((90_000 + 50_000) / 3));
    let restarted = crate::rows::Copy::restored(&world.copy.rows);
    let told = |state: &strowger_state::State| {
        let order = u64::MAX;
        state.estimated_wait_ms(&crate::site::queue_key("support"), order, 2)
    };
    let known = world.state(told);
    assert!(known.is_some());
    assert_eq!(told(&restarted.state.read()), known, "a restart gives the same estimate");
}

#[test]
fn the_advert_is_played_on_request_and_costs_no_place() {
    let advert = BlobId([9; 32]);
    let mut world = world(|treatment| treatment.advert = Some((key('2'), advert)));
    let first = world.call("anonymous", "4008");
    let second = world.call("anonymous", "4008");
    press(&mut world, first, '2');
    press(&mut world, first, '5');
    let row = world.row(first);
    assert_eq!(row.visit.map(|visit| visit.adverts), Some(1));
    assert_eq!(world.figure("support").adverts, 1, "other digits are ignored");
    let place = |call| world.state(|state| state.queue_position(&state.calls[&call]));
    assert_eq!((place(first), place(second)), (Some(1), Some(2)));
    let heard = world.state(|state| {
        use strowger_model::call::reconcile::{CallObserved, Effect, LegObserved, LegPhase, reconcile_plan};
        let row = &state.calls[&second];
        let leg = row.legs[0].id;
        let mut row = row.clone();
        if let Some(visit) = &mut row.visit {
            visit.adverts = 1;
        }
        let mut observed = CallObserved { greeted: true, ..CallObserved::default() };
        let up = LegObserved {
            known: false,
            phase: LegPhase::Up,
            audio: Audio::Silence,
            told: None,
            announced: false,
            told_early: false,
            noticed: 0,
            overheard: false,
            informed: false,
        };
        observed.legs.insert(leg, up);
        reconcile_plan(Some(&row), &observed).into_iter().find_map(|effect| match effect {
            Effect::Hear(_, audio) => Some(audio),
            _ => None,
        })
    });
    assert_eq!(heard, Some(Audio::Advert(advert)));
}

#[test]
fn a_key_leads_to_another_queue_and_keeps_the_place_by_arrival() {
    let mut world = world(|treatment| treatment.exit = Some((key('0'), queue("sales"))));
    let first = world.call("anonymous", "4008");
    let other = world.call("1005", "4009");
    world.advance(4_000);
    press(&mut world, first, '0');
    assert_eq!(exits(&world, first), [("support".to_owned(), ExitCause::Key)]);
    let place = |call| world.state(|state| state.queue_position(&state.calls[&call]));
    assert_eq!((place(first), place(other)), (Some(1), Some(2)));
    let (support, sales) = (world.figure("support"), world.figure("sales"));
    assert_eq!((support.entered, support.overflowed), (1, 1));
    assert_eq!((sales.entered, sales.departures()), (2, 0));
    world.leaves(first);
    let cdr = world.cdr(first);
    assert_eq!(cdr.disposition, Disposition::Abandoned);
    assert_eq!(cdr.exits.len(), 1);
    assert_eq!(cdr.exits[0].waited_ms, 4_000);
    assert_eq!(world.figure("sales").abandoned, 1);
}

#[test]
fn the_longest_wait_ends_even_while_a_caller_is_offered() {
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
    assert_eq!(world.figure("support").missed, 0, "the cancelled offer is not a miss");
    assert_eq!(world.state(|state| state.check_invariants()), Vec::<String>::new());
}

#[test]
fn a_full_queue_and_one_without_agents_send_on() {
    let mut full = world(|treatment| treatment.max_length = Some((2, queue("sales"))));
    let calls: Vec<CallId> = (0..3).map(|_| full.call("anonymous", "4008")).collect();
    assert!(exits(&full, calls[1]).is_empty());
    assert_eq!(exits(&full, calls[2]), [("support".to_owned(), ExitCause::Full)]);
    assert_eq!(full.figure("support").overflowed, 1);

    let mut unstaffed = world(|treatment| treatment.unstaffed = Some(queue("sales")));
    let call = unstaffed.call("anonymous", "4008");
    assert_eq!(exits(&unstaffed, call), [("support".to_owned(), ExitCause::Unstaffed)]);
    unstaffed.register("1002", "bob", 36_000);
    unstaffed.sign_in("bob");
    let call = unstaffed.call("anonymous", "4008");
    assert!(exits(&unstaffed, call).is_empty());
}

#[test]
fn a_caller_may_leave_the_queue_for_an_extension() {
    let to = Target::Extension(Extension::from("1008"));
    let mut world = world(|treatment| treatment.exit = Some((key('0'), to.clone())));
    world.register("1008", "desk", 36_000);
    let call = world.call("anonymous", "4008");
    world.run();
    press(&mut world, call, '0');
    assert_eq!(world.word(call), "ringing");
    let far = world.far_leg(call);
    world.answers(call, far);
    world.run();
    assert_eq!(world.word(call), "bridged");
    world.advance(5_000);
    world.leaves(call);
    let cdr = world.cdr(call);
    assert_eq!((cdr.disposition, cdr.talk_ms, cdr.queue), (Disposition::Answered, 5_000, None));
    let figure = world.figure("support");
    assert_eq!((figure.overflowed, figure.answered), (1, 0));
    assert_eq!(figure.talk_ms, 0, "talk time after the exit is not the queue's");

    // If the target is unregistered, the call ends and its CDR records the overflow.
    let nobody = world.call("anonymous", "4008");
    world.run();
    world.register("1008", "desk", 0);
    press(&mut world, nobody, '0');
    world.run();
    let cdr = world.cdr(nobody);
    assert_eq!(cdr.disposition, Disposition::Overflowed);
    assert_eq!(cdr.cause, Cause::NOT_REGISTERED);
}

#[test]
fn queues_that_send_callers_in_circles_are_found() {
    let mut site = site_with(|treatment| treatment.max_wait = Some((1, queue("sales"))));
    assert_eq!(find_overflow_loop(&site), None);
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    let sales = sales.expect("a configured queue");
    sales.treatment.exit = Some((key('0'), queue("support")));
    assert_eq!(find_overflow_loop(&site), None, "a DTMF exit is the caller's choice");
    let sales = site.queues.get_mut(&QueueName::from("sales"));
    let sales = sales.expect("a configured queue");
    sales.treatment.unstaffed = Some(queue("support"));
    let names = |way: Vec<QueueName>| {
        let names: Vec<String> = way.iter().map(ToString::to_string).collect();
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
