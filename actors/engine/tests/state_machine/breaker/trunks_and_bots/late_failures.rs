//! Circuit breaker behaviour when a call fails late (after ringing or after the bot's greeting), and when a carrier
//! outage produces responses that normally describe the callee, such as 404 or 480.

use strowger_model::breaker::CallProvider;
use strowger_model::breaker::dial::CarrierResponse::{Final, Progress, Ringing};
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::site::Retry;

use super::*;
use crate::outbound::lead_lists::{import, lead};

const PAUSE_MS: u64 = 600_000;

fn campaign(mode: DiallingMode, leads: u32) -> Dialer {
    Dialer::with_campaign(mode, leads, |_, spec| {
        (spec.pause_ms, spec.calls_per_customer) = (PAUSE_MS, 2);
    })
}

fn agentless_campaign(leads: u32) -> Dialer {
    campaign(DiallingMode::Agentless, leads)
}

fn lead_index(number: &str) -> u32 {
    number[number.len() - 4..].parse().expect("digits")
}

impl Dialer {
    /// Dials `rounds` rounds, failing every call with `status` after three seconds. Returns the number of calls placed.
    fn fail_slowly(&mut self, rounds: u32, provisional: Option<&CarrierResponse>, status: u16) -> usize {
        let mut calls = 0;
        for _ in 0..rounds {
            self.dial_round();
            let legs = ringing_legs(&self.world);
            for &(call, leg, _) in &legs {
                if let Some(response) = provisional.cloned() {
                    self.world.observe(call, vec![Observation::Carrier { leg, response }]);
                }
            }
            self.world.advance(3_000);
            calls += legs.len();
            for (call, leg, _) in legs {
                let response = Final(status.to_string(), None);
                self.world.observe(call, vec![Observation::Carrier { leg, response }]);
                self.world.end_leg(call, leg, Cause::from_status(status));
            }
        }
        calls
    }

    fn calls_per_task(&self) -> Vec<usize> {
        self.tasks.iter().map(|id| task(&self.world, *id).attempts.len()).collect()
    }

    fn failed_trials(&self) -> Option<u32> {
        let key = (tenant(), CallProvider::Bot("ada".into()));
        self.world.state(|state| Some(state.breakers.get(&key)?.open.as_ref()?.probes))
    }

    fn greet_and_fail(&mut self) {
        let call = self.answer_with_bot(BotStatus::Active);
        self.report_bot_status(call, BotStatus::Failed(BotFailure::Disconnected));
    }

    fn pass_probe(&mut self) {
        self.world.propose(Command::BotRecovered(tenant(), "ada".into()));
        self.dial_round();
        self.dial_round();
        assert_eq!(ringing_legs(&self.world).len(), 1, "one trial call");
    }
}

#[test]
fn identical_failures_open_the_breaker_without_early_redials() {
    let cases = [
        (Some(Progress), 480),
        (Some(Progress), 403),
        (Some(Progress), 487),
        (Some(Ringing), 503),
        (Some(Ringing), 603),
        (None, 480),
        (None, 404),
    ];
    for ((provisional, status), mode) in cases.into_iter().zip(MODES.into_iter().cycle()) {
        let (mut dialer, case) = (campaign(mode, 30), format!("{mode:?} {status}"));
        let calls = dialer.fail_slowly(25, provisional.as_ref(), status);
        assert!(dialer.is_breaker_open() && calls < 28, "{case}: {calls} calls");
        assert_eq!(dialer.attempts_used(), 0, "{case}");
        assert_eq!(dialer.calls_per_task().iter().filter(|calls| **calls == 1).count(), calls, "{case}");
        dialer.world.advance(PAUSE_MS);
        dialer.run(30, |_, number| Cause::from_status([486, 410][lead_index(number) as usize % 2]));
        assert_eq!((dialer.attempts_used(), dialer.is_breaker_open()), (30, false), "{case}");
    }
}

#[test]
fn mostly_invalid_list_is_dialled_to_completion() {
    let mut dialer = agentless_campaign(100);
    dialer.run(30, |_, number| Cause::from_status(if lead_index(number) % 15 == 7 { 486 } else { 404 }));
    assert_eq!((dialer.attempts_used(), dialer.invites.len()), (100, 100));
}

#[test]
fn interleaved_dead_numbers_do_not_open_the_breaker() {
    for cause in [Cause::from_status(404), NO_ROUTE] {
        let mut dialer = Dialer::with_campaign(DiallingMode::Agentless, 50, |site, spec| {
            (spec.attempts, spec.calls_per_customer, spec.content.lines) = (2, 2, 50);
            spec.redial.insert(DialResult::InvalidNumber, Retry::After(PAUSE_MS));
            site.trunks.get_mut(&TrunkName::from("out")).expect("a trunk").channels = 100;
        });
        (0..6).for_each(|_| dialer.dial_round());
        assert_eq!(ringing_legs(&dialer.world).len(), 50);
        for (call, leg, _) in ringing_legs(&dialer.world).into_iter().step_by(2) {
            dialer.world.end_leg(call, leg, cause);
        }
        assert!(!dialer.is_breaker_open());
        while !ringing_legs(&dialer.world).is_empty() {
            dialer.answer_with_bot(BotStatus::Completed);
        }
        dialer.world.advance(PAUSE_MS);
        dialer.run(5, |_, _| cause);
        assert_eq!((dialer.attempts_used(), dialer.is_breaker_open()), (75, false));
    }
}

#[test]
fn probes_skip_a_block_of_dead_numbers() {
    let mut dialer = agentless_campaign(50);
    dialer.run(80, |_, number| Cause::from_status(if lead_index(number) < 35 { 404 } else { 486 }));
    assert_eq!((dialer.calls_per_task(), dialer.is_breaker_open()), (vec![1; 50], false));
}

#[test]
fn dead_list_is_held_until_another_list_fails_too() {
    let mut dialer = agentless_campaign(0);
    let run = |dialer: &mut Dialer, list: &str, numbers: std::ops::Range<u32>, status: u16| {
        import(&mut dialer.world, list, numbers.clone().map(|n| lead("", &[n])));
        let seconds = if status == 404 { 10 } else { 30 };
        dialer.run(seconds, |_, number| {
            Cause::from_status(if numbers.contains(&lead_index(number)) { status } else { 404 })
        });
        let dialled = dialer.invites.iter().filter(|(.., number)| numbers.contains(&lead_index(number))).count();
        (dialled, dialer.world.state(|state| state.held_lists().count()), dialer.is_breaker_open())
    };
    let (dialled, held, is_open) = run(&mut dialer, "dead", 0..60, 404);
    assert!(dialled < 28 && held == 1 && !is_open, "{dialled} {held} {is_open}");
    let (_, held, is_open) = run(&mut dialer, "other", 100..110, 404);
    assert_eq!((held, is_open), (0, true));

    let mut dialer = agentless_campaign(0);
    run(&mut dialer, "dead", 0..60, 404);
    let (dialled, _, is_open) = run(&mut dialer, "valid", 100..110, 486);
    assert_eq!((dialled, is_open), (10, false));
}

#[test]
fn failure_after_progress_counts_as_a_call_and_delays_redial() {
    let mut dialer = agentless_campaign(1);
    for calls in [1, 1, 0] {
        assert_eq!(dialer.fail_slowly(20, Some(&Progress), 503), calls);
        dialer.world.advance(PAUSE_MS);
    }
    assert_eq!((dialer.attempts_used(), dialer.calls_per_task()), (0, vec![2]));
}

#[test]
fn declined_calls_are_not_redialled() {
    let (mut slow, mut instant) = (agentless_campaign(4), agentless_campaign(4));
    slow.fail_slowly(10, Some(&Progress), 403);
    instant.run(30, |_, _| Cause::from_status(603));
    for dialer in [slow, instant] {
        assert_eq!((dialer.attempts_used(), dialer.is_breaker_open()), (4, false));
    }
}

#[test]
fn bot_failing_after_greeting_gets_one_trial_call_per_probe() {
    let mut dialer = agentless_campaign(12);
    for _ in 0..3 {
        dialer.dial_round();
        dialer.greet_and_fail();
    }
    for trials in 0..3 {
        dialer.run(5, |_, _| panic!("dialled before a probe"));
        assert_eq!((dialer.attempts_used(), dialer.failed_trials()), (0, Some(trials)));
        assert!(dialer.blocked_by().ends_with("insufficient_quota"));
        dialer.pass_probe();
        dialer.greet_and_fail();
    }
    assert_eq!(check_counts(&dialer.world).reached, 0);
    dialer.pass_probe();
    let call = dialer.answer_with_bot(BotStatus::Active);
    dialer.world.advance(20_000);
    dialer.report_bot_status(call, BotStatus::Failed(BotFailure::Disconnected));
    assert_eq!((dialer.failed_trials(), check_counts(&dialer.world).reached), (None, 1));
}

#[test]
fn list_of_dead_numbers_ends_after_two_passes() {
    let mut dialer = agentless_campaign(22);
    dialer.run(20, |_, _| Cause::from_status(404));
    assert!(dialer.is_breaker_open());
    for _ in 0..30 {
        dialer.world.advance(PAUSE_MS);
        dialer.run(1, |_, _| Cause::from_status(404));
    }
    assert_eq!((dialer.calls_per_task(), check_counts(&dialer.world).done), (vec![2; 22], 22));
    for id in &dialer.tasks {
        assert_eq!(task(&dialer.world, *id).dial_result(), Some(DialResult::InvalidNumber));
    }
}
