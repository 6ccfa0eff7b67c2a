//! Business hours: time-based routing, manual overrides and the after-hours announcement.

use strowger_model::call::reconcile::{Audio, CallObserved, Effect, LegPhase, reconcile_plan};
use strowger_model::call::{Cause, Disposition};
use strowger_model::command::{Action, Command, Rejection, Reply, SiteApply};
use strowger_model::ids::{Extension, HoursName, QueueName};
use strowger_model::ivr::announcement::{Announcement, Language};
use strowger_model::pbx::business_hours::{HoursSpec, OpenTimes, Span};
use strowger_model::site::{AfterHoursAction, Site, Target};
use strowger_model::statistics::counters::StatsEvent;
use strowger_model::time::TimeMs;

use crate::harness::{START_MS, World, expect_rejection};
use crate::rows::Replica;
use crate::site::{site, tenant};

const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;

/// Open from hour 1 to 4 and 5 to 10 of each day, counted from `START_MS`.
pub fn open_times(days: u64) -> OpenTimes {
    let spans = (0..days).flat_map(|day| {
        let begin = START_MS + day * DAY;
        [(TimeMs(begin + HOUR), TimeMs(begin + 4 * HOUR)), (TimeMs(begin + 5 * HOUR), TimeMs(begin + 10 * HOUR))]
    });
    OpenTimes { name: HoursName::from("office"), until: TimeMs(START_MS + days * DAY), open: spans.collect() }
}

fn queue(name: &str) -> Target {
    Target::Queue(QueueName::from(name))
}

/// The default site, with business hours on 4008.
pub fn site_with(closed: AfterHoursAction) -> Site {
    let mut site = site();
    let spec = HoursSpec {
        timezone: "UTC".to_string(),
        week: std::array::from_fn(|_| vec![Span { from: 60, to: 240 }]),
        holidays: std::collections::BTreeMap::new(),
        ..HoursSpec::default()
    };
    site.hours.insert(HoursName::from("office"), spec);
    let number = site.numbers.get_mut("4008").expect("configured number");
    number.hours = Some((HoursName::from("office"), closed));
    site
}

pub fn apply(world: &mut World, site: Site, base: u64, times: Vec<OpenTimes>) -> Reply {
    world.propose(Command::SiteApply(SiteApply {
        site: site.into(),
        text: String::new(),
        base,
        secrets: Vec::new(),
        times,
    }))
}

fn world(closed: AfterHoursAction) -> World {
    let mut world = World::new();
    let reply = apply(&mut world, site_with(closed), 1, vec![open_times(15)]);
    assert_eq!(reply, Reply::Site { version: 2 });
    world
}

fn world_with_after_hours_queue() -> World {
    world(AfterHoursAction::To(queue("sales")))
}

/// The queue that a call to 4008 currently reaches.
pub fn routed_queue(world: &mut World) -> String {
    let call = world.call("anonymous", "4008");
    let queue_entry = world.row(call).queue_entry.expect("the caller is queued");
    world.caller_hangs_up(call);
    queue_entry.queue.to_string()
}

pub fn override_hours(world: &mut World, open: Option<bool>, for_ms: u64) -> Reply {
    let until = TimeMs(world.now + for_ms);
    world.act(Action::OverrideHours { hours: HoursName::from("office"), open, until })
}

#[test]
fn calls_are_routed_by_business_hours() {
    let table = [
        (0, "sales"),
        (HOUR - 1, "sales"),
        (HOUR, "support"),
        (4 * HOUR - 1, "support"),
        (4 * HOUR, "sales"),
        (5 * HOUR, "support"),
        (10 * HOUR - 1, "support"),
        (10 * HOUR, "sales"),
        (DAY + HOUR, "support"),
        (14 * DAY + 9 * HOUR, "support"),
        (14 * DAY + 10 * HOUR, "sales"),
        // Beyond the precomputed opening times, the last week's schedule repeats.
        (15 * DAY, "sales"),
        (15 * DAY + HOUR, "support"),
        (100 * DAY + 11 * HOUR, "sales"),
        (100 * DAY + 6 * HOUR, "support"),
    ];
    for (at, queue) in table {
        let mut world = world_with_after_hours_queue();
        world.now = START_MS + at;
        assert_eq!(routed_queue(&mut world), queue, "after {at} ms");
    }
}

#[test]
fn after_hours_call_skips_the_greeting_and_can_reach_an_extension() {
    let mut world = world_with_after_hours_queue();
    let call = world.call("anonymous", "4008");
    assert_eq!(world.row(call).greeting, None);
    world.caller_hangs_up(call);
    world.now = START_MS + HOUR;
    let call = world.call("anonymous", "4008");
    assert!(world.row(call).greeting.is_some());

    let to = Target::Extension(Extension::from("1001"));
    let mut world = self::world(AfterHoursAction::To(to));
    world.register("1001", "amy", 3_600);
    let call = world.call("anonymous", "4008");
    assert_eq!(world.call_state(call), "ringing");
}

#[test]
fn after_hours_announcement_is_recorded_as_rejected() {
    let mut world = world(AfterHoursAction::Announce(Language::Zh));
    let reply = world.invite_at(1, "anonymous", "4008");
    let Reply::Call { call, leg } = reply else {
        panic!("not admitted: {reply:?}");
    };
    assert_eq!(world.call_state(call), "announcing");
    // The call is answered first: no prompt can play before the leg is up.
    let mut observed = CallObserved::default();
    let effects = reconcile_plan(Some(&world.row(call)), &observed);
    assert_eq!(effects, [Effect::BuildAnswer(leg)]);
    observed.legs.entry(leg).or_default().phase = LegPhase::Up;
    let effects = reconcile_plan(Some(&world.row(call)), &observed);
    let announcement = Audio::Say(Language::Zh, Announcement::Closed);
    assert_eq!(effects, [Effect::SetAudio(leg, announcement)]);
    world.run();
    let cdr = world.cdr(call);
    assert_eq!(cdr.disposition, Disposition::Rejected);
    assert_eq!(cdr.cause, Cause::CLOSED);
    assert_eq!((cdr.queue, cdr.talk_ms), (None, 0));
    let events: Vec<StatsEvent> = cdr.counted.iter().map(|counted| counted.event).collect();
    assert_eq!(events, [StatsEvent::AfterHours]);
    assert_eq!(world.queue_stats("support").entered, 0);
}

#[test]
fn interrupted_or_stalled_announcement_yields_the_same_cdr() {
    let mut world = world(AfterHoursAction::Announce(Language::En));
    let reply = world.invite_at(1, "anonymous", "4008");
    let Reply::Call { call, .. } = reply else {
        panic!("not admitted: {reply:?}");
    };
    world.caller_hangs_up(call);
    assert_eq!(world.cdr(call).cause, Cause::CLOSED);

    let reply = world.invite_at(1, "anonymous", "4008");
    let Reply::Call { call, .. } = reply else {
        panic!("not admitted: {reply:?}");
    };
    // The state machine ends the call even if its owner does nothing.
    world.now += 59_999;
    world.propose(Command::Tick);
    assert_eq!(world.call_state(call), "announcing");
    world.now += 1;
    world.propose(Command::Tick);
    assert_eq!(world.call_state(call), "clearing");
    world.advance(60_000);
    assert_eq!(world.cdr(call).disposition, Disposition::Rejected);
}

#[test]
fn hours_override_applies_until_it_expires() {
    let mut world = world_with_after_hours_queue();
    assert_eq!(override_hours(&mut world, Some(true), 2 * HOUR), Reply::Done);
    assert_eq!(routed_queue(&mut world), "support");
    world.now = START_MS + 2 * HOUR;
    assert_eq!(routed_queue(&mut world), "support", "the schedule applies again");
    assert_eq!(override_hours(&mut world, Some(false), HOUR), Reply::Done);
    assert_eq!(routed_queue(&mut world), "sales");
    world.now += HOUR - 1;
    assert_eq!(routed_queue(&mut world), "sales");
    world.now += 1;
    assert_eq!(routed_queue(&mut world), "support", "no command was needed");
    override_hours(&mut world, Some(false), HOUR);
    assert_eq!(routed_queue(&mut world), "sales");
    assert_eq!(override_hours(&mut world, None, 0), Reply::Done);
    assert_eq!(routed_queue(&mut world), "support", "override cleared");
    let events = world.events();
    let overrides = events.iter().filter(|event| event.kind == "hours.override");
    assert_eq!(overrides.count(), 4);

    let past = override_hours(&mut world, Some(true), 0);
    assert!(matches!(expect_rejection(&past), Rejection::Conflict(_)));
    let too_long = override_hours(&mut world, Some(true), 400 * DAY);
    assert!(matches!(expect_rejection(&too_long), Rejection::Conflict(_)));
    let unknown = world.act(Action::OverrideHours {
        hours: HoursName::from("other"),
        open: Some(true),
        until: TimeMs(world.now + 1),
    });
    assert!(matches!(expect_rejection(&unknown), Rejection::NotFound(_)));
}

#[test]
fn opening_times_update_needs_current_site_version_and_only_extends_them() {
    let mut world = world_with_after_hours_queue();
    let set = |days, site_version| Command::HoursSet { tenant: tenant(), site_version, times: vec![open_times(days)] };
    let until = |world: &World| world.state(|state| state.hours.values().next().map(|row| row.times.until));
    assert_eq!(until(&world), Some(TimeMs(START_MS + 15 * DAY)));
    let stale = world.propose(set(30, 1));
    assert_eq!(expect_rejection(&stale), &Rejection::Stale);
    assert_eq!(world.propose(set(22, 2)), Reply::Done);
    assert_eq!(until(&world), Some(TimeMs(START_MS + 22 * DAY)));
    assert_eq!(world.propose(set(20, 2)), Reply::Done);
    assert_eq!(until(&world), Some(TimeMs(START_MS + 22 * DAY)));
    // After the clock steps back, the first update replaces the opening times even though it ends earlier. Later
    // updates can again only extend them.
    crate::cluster::clock::step_back_a_year(&mut world);
    world.propose_all(&[set(20, 2), set(18, 2)]);
    assert_eq!(until(&world), Some(TimeMs(START_MS + 20 * DAY)));
}

#[test]
fn override_survives_a_site_change_and_a_restart() {
    let mut world = world_with_after_hours_queue();
    override_hours(&mut world, Some(true), 30 * HOUR);
    let site = site_with(AfterHoursAction::To(queue("sales")));
    apply(&mut world, site, 2, vec![open_times(15)]);
    assert_eq!(routed_queue(&mut world), "support");
    let restored = Replica::restored(&world.replica.rows);
    assert_eq!(restored.dump(), world.replica.dump());
    let mut plain = self::site();
    plain.hours.clear();
    apply(&mut world, plain, 3, Vec::new());
    assert!(world.state(|state| state.hours.is_empty()));
    let restored = Replica::restored(&world.replica.rows);
    assert!(restored.state.read().hours.is_empty());
    assert_eq!(routed_queue(&mut world), "support", "always open without hours");
}
