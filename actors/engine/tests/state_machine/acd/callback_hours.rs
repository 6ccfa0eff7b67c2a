//! Callback hours: when customers may be dialled, and how callbacks wait until then.

use strowger_model::acd::agent::AgentState;
use strowger_model::acd::callback::CallbackState;
use strowger_model::command::{Action, Command, Observation, Reply, SiteApply};
use strowger_model::ids::{CallId, HoursName, QueueName};
use strowger_model::ivr::announcement::DtmfDigit;
use strowger_model::pbx::business_hours::{HoursSpec, OpenTimes, Span};
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_state::State;

use crate::harness::{Phone, START_MS, World};
use crate::rows::Replica;
use crate::site::{queue_key, site};

const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;

/// The default site, with support callbacks limited to office hours.
fn office_site() -> Site {
    let mut site = site();
    let spec = HoursSpec {
        timezone: "UTC".to_string(),
        week: std::array::from_fn(|_| vec![Span { from: 60, to: 240 }]),
        holidays: std::collections::BTreeMap::new(),
        ..HoursSpec::default()
    };
    site.hours.insert(HoursName::from("office"), spec);
    let spec = site.queues.get_mut(&QueueName::from("support"));
    let rule = spec.and_then(|spec| spec.treatment.callback.as_mut());
    rule.expect("callbacks are enabled").hours = Some(HoursName::from("office"));
    site
}

/// Open from hour 1 to hour 4 of each day, counted from `START_MS`.
fn open_times(days: u64) -> Vec<OpenTimes> {
    let open = (0..days).map(|day| {
        let begin = START_MS + day * DAY;
        (TimeMs(begin + HOUR), TimeMs(begin + 4 * HOUR))
    });
    vec![OpenTimes { name: HoursName::from("office"), until: TimeMs(START_MS + days * DAY), open: open.collect() }]
}

fn apply(world: &mut World, site: Site, base: u64, times: Vec<OpenTimes>) {
    let reply = world.propose(Command::SiteApply(SiteApply {
        site: site.into(),
        text: String::new(),
        base,
        secrets: Vec::new(),
        times,
    }));
    assert_eq!(reply, Reply::Site { version: base + 1 });
}

/// A world at `START_MS`, one hour before the office opens. The agent and the customer have static contacts.
fn world() -> World {
    let mut world = World::new();
    apply(&mut world, office_site(), 1, open_times(15));
    world
}

fn request_callback(world: &mut World, from: &str) -> CallId {
    let call = world.call(from, "4008");
    let leg = world.caller_leg(call);
    let digit = DtmfDigit::parse('1').expect("a DTMF digit");
    world.observe(call, vec![Observation::Dtmf { leg, digit }]);
    world.run();
    assert_eq!(world.call_state(call), "over");
    call
}

fn callback_state(world: &World, origin: CallId) -> &'static str {
    world.state(|state| state.callbacks[&origin].state.as_str())
}

fn override_hours(world: &mut World, open: Option<bool>, for_ms: u64) {
    let until = TimeMs(world.now + for_ms);
    let reply = world.act(Action::OverrideHours { hours: HoursName::from("office"), open, until });
    assert_eq!(reply, Reply::Done);
    world.run();
}

#[test]
fn callback_outside_hours_does_not_block_callers() {
    let mut world = world();
    let origin = request_callback(&mut world, "1090");
    world.sign_in("eve");
    world.run();
    assert_eq!(world.agent("eve"), AgentState::Ready);
    let opens = world.state(|state| state.callbacks_resume_at(&queue_key("support")));
    assert_eq!(opens, Some(TimeMs(START_MS + HOUR)));
    let later = world.call("1006", "4008");
    assert_eq!(world.offered_to(later).as_deref(), Some("eve"));
    let position = world.state(|state| state.queue_position(&state.calls[&later]));
    assert_eq!(position, Some(1), "this caller is first in line");
    world.agent_answers(later);
    world.caller_hangs_up(later);
    world.advance(HOUR - 1 - (world.now - START_MS));
    assert_eq!(callback_state(&world, origin), "waiting");
    world.advance(1);
    assert_eq!(callback_state(&world, origin), "dialling");
    assert_eq!(world.agent("eve"), AgentState::Offered);
}

#[test]
fn retry_due_after_closing_waits_for_next_opening() {
    let mut world = world();
    let busy = Phone::Refuses(486);
    world.phones.insert("sip:door@127.0.0.90".into(), busy);
    let origin = request_callback(&mut world, "1090");
    world.sign_in("eve");
    world.advance(4 * HOUR - 10_000);
    let is_pending = world.state(|state| state.callbacks.contains_key(&origin));
    assert!(!is_pending, "both attempts were made during opening hours");

    let origin = request_callback(&mut world, "1090");
    let row = world.state(|state| state.callbacks[&origin].clone());
    assert!(matches!(row.state, CallbackState::RetryWait { .. }), "{row:?}");
    world.phones.insert("sip:door@127.0.0.90".into(), Phone::Rings);
    world.advance(40_000);
    assert_eq!(callback_state(&world, origin), "waiting", "the retry delay ended after closing");
    assert_eq!(world.agent("eve"), AgentState::Ready);
    world.advance(DAY + HOUR - (world.now - START_MS));
    assert_eq!(callback_state(&world, origin), "dialling");
}

#[test]
fn attempt_in_progress_continues_past_closing() {
    let mut world = world();
    world.sign_in("eve");
    world.advance(4 * HOUR - 1_000);
    let origin = request_callback(&mut world, "1090");
    assert_eq!(callback_state(&world, origin), "dialling");
    world.advance(2_000);
    let call = world.state(|state| state.callbacks[&origin].state.call());
    let call = call.expect("an attempt in progress");
    let leg = world.leg_at(call, "sip:door@127.0.0.90");
    world.answer_leg(call, leg);
    assert_eq!(world.offered_to(call).as_deref(), Some("eve"));
}

#[test]
fn hours_override_applies_to_callbacks_immediately() {
    let mut world = world();
    world.sign_in("eve");
    let origin = request_callback(&mut world, "1090");
    override_hours(&mut world, Some(true), 10_000);
    assert_eq!(callback_state(&world, origin), "dialling");
    world.act(Action::CancelCallback { callback: origin });
    world.run();
    override_hours(&mut world, Some(false), 2 * HOUR);
    let origin = request_callback(&mut world, "1090");
    world.advance(2 * HOUR - 1);
    assert_eq!(callback_state(&world, origin), "waiting", "the override takes precedence over the schedule");
    world.advance(1);
    assert_eq!(callback_state(&world, origin), "dialling");
}

#[test]
fn callback_hours_survive_restart_and_track_site_changes() {
    let mut world = world();
    let origin = request_callback(&mut world, "1090");
    world.sign_in("eve");
    world.advance(HOUR / 2);
    let mut restarted = Replica::restored(&world.replica.rows);
    assert_eq!(restarted.dump(), world.replica.dump());
    // Both replicas must stay identical from here.
    let before = world.log.len();
    world.advance(HOUR / 2 + 1_000);
    for (meta, batch) in &world.log[before..] {
        restarted.apply(*meta, batch);
    }
    assert_eq!(restarted.dump(), world.replica.dump());
    let call = world.state(|state| state.callbacks[&origin].state.call());
    let leg = world.leg_at(call.expect("an attempt in progress"), "sip:door@127.0.0.90");
    world.end_leg(call.expect("an attempt in progress"), leg, strowger_model::call::Cause::BUSY);
    // The next site version has no callback hours, so dialling is always allowed.
    let mut unrestricted_site = site();
    unrestricted_site.hours.clear();
    override_hours(&mut world, Some(false), DAY);
    world.advance(60_000);
    assert_eq!(callback_state(&world, origin), "waiting");
    apply(&mut world, unrestricted_site, 2, Vec::new());
    world.run();
    assert_eq!(callback_state(&world, origin), "dialling");
    assert_eq!(world.state(State::check_invariants), Vec::<String>::new());
}
