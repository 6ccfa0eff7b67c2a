//! Clock steps preserve timers and durations, and never expire data early.

use strowger_model::acd::agent::AgentState;
use strowger_model::cluster::clock::ClockRow;
use strowger_model::command::{Action, Command, Rejection, Reply};
use strowger_model::limits::DAY_MS;
use strowger_model::ports::time::{ClockStep, StepCause};
use strowger_model::time::TimeMs;

use crate::acd::callback;
use crate::harness::{World, agent_key, site};
use crate::rows::Replica;

const HOUR: i64 = 3_600_000;
const DAY: i64 = 24 * HOUR;
const YEAR: i64 = 365 * DAY;

/// Simulates a cluster restart with all clocks set a year ahead.
pub fn boot_a_year_ahead(world: &mut World) {
    step_clock(world, YEAR, StepCause::Start);
    world.advance(120_000);
}

pub fn step_back_a_year(world: &mut World) {
    step_clock(world, -YEAR, StepCause::Jump);
}

fn step_clock(world: &mut World, by_ms: i64, cause: StepCause) {
    let date_ms = world.now.saturating_add_signed(by_ms);
    let step = Command::ClockStep(ClockStep { date_ms, cause });
    assert_eq!(world.propose(step), Reply::Done);
    world.now = date_ms;
    assert_eq!(Replica::restored(&world.replica.rows).dump(), world.replica.dump());
}

fn clock(world: &World) -> ClockRow {
    world.state(|state| state.meta.clock.clone())
}

/// A cluster with one CDR, which is kept for ten days.
fn world_with_cdr() -> World {
    let mut site = site();
    site.records_days = 10;
    let mut world = World::with_site(site);
    world.invite_at(1, "1001", "1003");
    world
}

/// Lets `ms` elapse normally, without a clock step, and counts the CDRs that retention has kept.
fn cdrs_after(world: &mut World, ms: u64) -> usize {
    world.now += ms;
    world.advance(120_000);
    world.cdrs().len()
}

/// Runs two queue calls, invoking `disturb` in each phase. Returns the offer timeout (s), the wait time (ms), the talk
/// time (ms) and the wrap-up time (s).
fn measure_call_timings(mut disturb: impl FnMut(&mut World)) -> [u64; 4] {
    let seconds_in = |world: &mut World, state: AgentState| {
        let is_over = |_: &u64| {
            world.advance(1_000);
            world.agent("amy") != state
        };
        (1..100).find(is_over).expect("the timer fires")
    };
    let mut world = World::with_agents(&["amy"]);
    let call = world.call("1002", "4008");
    world.advance(2_000);
    disturb(&mut world);
    world.agent_answers(call);
    world.advance(2_000);
    disturb(&mut world);
    world.advance(3_000);
    world.caller_hangs_up(call);
    let cdr = world.cdr(call);
    assert_eq!(cdr.ended_at, TimeMs(world.now));
    disturb(&mut world);
    let wrap_s = seconds_in(&mut world, AgentState::WrapUp);
    world.call("1002", "4008");
    disturb(&mut world);
    let ring_s = seconds_in(&mut world, AgentState::Offered);
    let answered_at = cdr.answered_at.expect("answered");
    [ring_s, answered_at.since(cdr.started_at), cdr.ended_at.since(answered_at), wrap_s]
}

#[test]
fn timers_and_durations_survive_any_clock_step() {
    let expected = measure_call_timings(|_| {});
    assert!(expected[0] > 1 && expected[3] > 1, "{expected:?}");
    assert_eq!(expected[1..3], [2_000, 5_000]);
    for by_ms in [YEAR, -YEAR, 2 * HOUR, -2 * HOUR, 1_500, -1_500] {
        for cause in [StepCause::Jump, StepCause::LateMajority, StepCause::Start] {
            let is_downtime = cause == StepCause::Start && by_ms == 1_500;
            let actual = measure_call_timings(|world| step_clock(world, by_ms, cause));
            assert_eq!(actual == expected, !is_downtime, "{by_ms} ms, {cause:?}: {actual:?}");
        }
    }
}

/// The agent's ready time and signed-in time in seconds, as `agent list` shows them.
fn running_totals(world: &World) -> (u64, u64) {
    world.state(|state| {
        let (row, now) = (&state.agents[&agent_key("amy")], TimeMs(world.now));
        (row.times_at(now)[AgentState::Ready.slot()] / 1_000, row.work_ms_at(now) / 1_000)
    })
}

#[test]
fn running_totals_of_agents_exclude_downtime() {
    // The second outage is a restart under a wrong date, which is corrected later.
    for (outage_ms, correction_ms) in [(3 * HOUR, 0), (YEAR, -YEAR)] {
        for is_paused_meanwhile in [false, true] {
            let mut world = World::with_agents(&["amy"]);
            let dates = |world: &World| {
                world.state(|state| state.agents.get(&agent_key("amy")).map(|row| (row.since, row.signed_in_since)))
            };
            let before = dates(&world);
            world.advance(10_000);
            step_clock(&mut world, outage_ms, StepCause::Start);
            assert_eq!(running_totals(&world), (10, 10));
            assert_eq!(dates(&world), before);

            world.advance(5_000);
            if is_paused_meanwhile {
                assert_eq!(world.act(Action::Pause { agent: "amy".into(), reason: String::new() }), Reply::Done);
            }
            step_clock(&mut world, correction_ms, StepCause::Jump);
            world.advance(2_000);
            let expected = (if is_paused_meanwhile { 15 } else { 17 }, 17);
            assert_eq!(running_totals(&world), expected, "{outage_ms} ms");

            assert_eq!(world.act(Action::SignOut { agent: "amy".into() }), Reply::Done);
            world.advance(60_000);
            assert_eq!(running_totals(&world), expected, "{outage_ms} ms");
            assert_eq!(world.agent_stats("amy").staffed_ms / 1_000, 17);
        }
    }
}

#[test]
fn callback_aged_by_downtime_precedes_a_newer_call() {
    let mut world = callback::world();
    world.register("1005", "desk", 36_000);
    let call = world.call("anonymous", "4008");
    let origin = callback::request_callback(&mut world, "1005");
    step_clock(&mut world, 2 * HOUR, StepCause::Start);
    callback::sign_in_bob(&mut world);
    assert!(callback::current_attempt(&world, origin).is_some());
    assert!(world.row(call).is_waiting());
}

#[test]
fn retention_ignores_a_jump_until_it_is_confirmed() {
    for (by_ms, cause) in [(YEAR, StepCause::Start), (4 * DAY, StepCause::Jump)] {
        let mut world = world_with_cdr();
        let before = TimeMs(world.now);
        step_clock(&mut world, by_ms, cause);
        assert_eq!(cdrs_after(&mut world, 9 * DAY_MS), 1);
        assert_eq!(clock(&world).unconfirmed_ms, by_ms.unsigned_abs());
        assert_eq!(world.propose(Command::ConfirmDate(before)), Reply::Refused(Rejection::Stale));
        world.propose(Command::ConfirmDate(TimeMs(world.now)));
        assert_eq!(cdrs_after(&mut world, 0), 0);
    }
}

#[test]
fn weekend_power_off_needs_no_date_confirmation() {
    let mut world = world_with_cdr();
    for remaining in [1, 0, 0, 0] {
        step_clock(&mut world, 62 * HOUR, StepCause::Start);
        assert_eq!(cdrs_after(&mut world, 106 * 3_600_000), remaining);
        assert_eq!((clock(&world).lag_ms, clock(&world).unconfirmed_ms), (0, 0));
    }
}

#[test]
fn small_clock_jumps_accumulate_as_unconfirmed_time() {
    let mut world = world_with_cdr();
    for _ in 0..20 {
        step_clock(&mut world, 2 * DAY, StepCause::Start);
    }
    assert_eq!(cdrs_after(&mut world, 5 * DAY_MS), 1);
    assert!(clock(&world).unconfirmed_ms > 30 * DAY_MS);
}

#[test]
fn corrected_jump_clears_the_retention_hold() {
    let mut world = world_with_cdr();
    step_clock(&mut world, YEAR + HOUR, StepCause::Start);
    world.invite_at(1, "1001", "1003");
    step_clock(&mut world, -YEAR, StepCause::Jump);
    assert_eq!(clock(&world).unconfirmed_ms, 0);
    world.invite_at(1, "1001", "1003");
    assert_eq!(cdrs_after(&mut world, 9 * DAY_MS), 3);
    assert_eq!(cdrs_after(&mut world, DAY_MS), 0);
}

#[test]
fn clocks_that_go_back_need_correction_or_confirmation() {
    let mut world = world_with_cdr();
    let offsets = |world: &World| (clock(world).set_back_ms, clock(world).unconfirmed_ms);
    step_clock(&mut world, -YEAR, StepCause::Start);
    assert_eq!(offsets(&world), (YEAR.unsigned_abs(), 0));
    step_clock(&mut world, YEAR, StepCause::Jump);
    assert_eq!(offsets(&world), (0, 0), "the correction raises no alarm");
    step_clock(&mut world, -2 * DAY, StepCause::Jump);
    assert_ne!(offsets(&world), (0, 0));
    world.propose(Command::ConfirmDate(TimeMs(world.now)));
    assert_eq!(offsets(&world), (0, 0));
}

#[test]
fn successive_wrong_dates_delete_no_record_early() {
    for steps in
        [&[-YEAR, -2 * HOUR, YEAR + 2 * HOUR][..], &[-YEAR, 2 * YEAR, -YEAR], &[-YEAR, YEAR, -YEAR, -DAY, YEAR + DAY]]
    {
        let mut world = world_with_cdr();
        for by_ms in steps {
            step_clock(&mut world, *by_ms, StepCause::Jump);
            world.invite_at(1, "1001", "1003");
        }
        world.propose(Command::ConfirmDate(TimeMs(world.now)));
        assert_eq!(cdrs_after(&mut world, 5 * DAY_MS), steps.len() + 1, "{steps:?}");
    }
}

#[test]
fn backdated_records_get_their_full_retention_period() {
    let mut world = world_with_cdr();
    step_clock(&mut world, -YEAR, StepCause::Jump);
    assert_eq!(cdrs_after(&mut world, 5 * DAY_MS), 1);
    world.invite_at(1, "1001", "1003");
    step_clock(&mut world, YEAR, StepCause::Jump);
    world.propose(Command::ConfirmDate(TimeMs(world.now)));
    for (days, remaining) in [(4, 2), (1, 1), (4, 1), (1, 0)] {
        assert_eq!(cdrs_after(&mut world, days * DAY_MS), remaining);
    }
}

#[test]
fn backward_clock_step_recovers_from_a_future_timestamp() {
    let mut world = World::with_agents(&["amy"]);
    world.now += YEAR.unsigned_abs();
    world.register("1001", "desk", 3_600);
    world.advance(0);
    let call = world.call("1002", "4008");
    world.agent_answers(call);
    world.caller_hangs_up(call);
    step_clock(&mut world, -YEAR, StepCause::LateMajority);
    assert_eq!(world.agent("amy"), AgentState::WrapUp);
    world.advance(60_000);
    assert_eq!(world.agent("amy"), AgentState::Ready);
    assert_eq!(clock(&world).unconfirmed_ms, 0);
}
