//! Failures after ringing or a bot's greeting, and outages that look like callee results.

use strowger_model::breaker::CallProvider;
use strowger_model::breaker::dial::CarrierResponse::{Final, Progress, Ringing};
use strowger_model::outbound::dial_result::DialResult;
use strowger_model::site::Retry;

use super::*;

const PAUSE_MS: u64 = 600_000;

fn campaign(mode: DiallingMode, leads: u32) -> Dialer {
    Dialer::with_campaign(mode, leads, |_, spec| {
        (spec.pause_ms, spec.calls_per_customer) = (PAUSE_MS, 2);
    })
}

fn agentless(leads: u32) -> Dialer {
    campaign(DiallingMode::Agentless, leads)
}

fn lead_index(number: &str) -> u32 {
    number[number.len() - 4..].parse().expect("digits")
}

impl Dialer {
    /// Each round's calls fail after three seconds. Returns the number of calls.
    fn fail_slowly(&mut self, rounds: u32, provisional: Option<&CarrierResponse>, status: u16) -> usize {
        let mut calls = 0;
        for _ in 0..rounds {
            self.round();
            let legs = ringing(&self.world);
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
                self.world.ends(call, leg, Cause::from_status(status));
            }
        }
        calls
    }

    fn history(&self) -> Vec<usize> {
        self.tasks.iter().map(|id| task(&self.world, *id).attempts.len()).collect()
    }

    fn failed_trials(&self) -> Option<u32> {
        let key = (tenant(), CallProvider::Bot("ada".into()));
        self.world.state(|state| Some(state.breakers.get(&key)?.open.as_ref()?.probes))
    }

    fn greet_and_fail(&mut self) {
        let call = self.talk(BotStatus::Active);
        self.report(call, BotStatus::Failed(BotFailure::Disconnected));
    }

    fn pass_probe(&mut self) {
        self.world.propose(Command::BotRecovered(tenant(), "ada".into()));
        self.round();
        self.round();
        assert_eq!(ringing(&self.world).len(), 1, "one trial call");
    }
}

#[test]
fn identical_failures_open_the_breaker_and_redial_nobody_early() {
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
        assert!(dialer.is_open() && calls < 28, "{case}: {calls} calls");
        assert_eq!(dialer.spent(), 0, "{case}");
        assert_eq!(dialer.history().iter().filter(|calls| **calls == 1).count(), calls, "{case}");
        dialer.world.advance(PAUSE_MS);
        dialer.run(30, |_, number| Cause::from_status([486, 410][lead_index(number) as usize % 2]));
        assert_eq!((dialer.spent(), dialer.is_open()), (30, false), "{case}");
    }
}

#[test]
fn a_poor_list_gets_through() {
    let mut dialer = agentless(100);
    dialer.run(30, |_, number| Cause::from_status(if lead_index(number) % 15 == 7 { 486 } else { 404 }));
    assert_eq!((dialer.spent(), dialer.invites.len()), (100, 100));
}

#[test]
fn dead_numbers_between_ringing_calls_are_no_run_in_either_pass() {
    for cause in [Cause::from_status(404), NO_ROUTE] {
        let mut dialer = Dialer::with_campaign(DiallingMode::Agentless, 50, |site, spec| {
            (spec.attempts, spec.calls_per_customer, spec.content.lines) = (2, 2, 50);
            spec.redial.insert(DialResult::InvalidNumber, Retry::Again(PAUSE_MS));
            site.trunks.get_mut(&TrunkName::from("out")).expect("a trunk").channels = 100;
        });
        (0..6).for_each(|_| dialer.round());
        assert_eq!(ringing(&dialer.world).len(), 50);
        for (call, leg, _) in ringing(&dialer.world).into_iter().step_by(2) {
            dialer.world.ends(call, leg, cause);
        }
        assert!(!dialer.is_open());
        while !ringing(&dialer.world).is_empty() {
            dialer.talk(BotStatus::Completed);
        }
        dialer.world.advance(PAUSE_MS);
        dialer.run(5, |_, _| cause);
        assert_eq!((dialer.spent(), dialer.is_open()), (75, false));
    }
}

#[test]
fn probes_skip_a_block_of_dead_numbers() {
    let mut dialer = agentless(50);
    dialer.run(80, |_, number| Cause::from_status(if lead_index(number) < 35 { 404 } else { 486 }));
    assert_eq!((dialer.history(), dialer.is_open()), (vec![1; 50], false));
}

#[test]
fn a_call_that_may_have_rung_counts_and_waits() {
    let mut dialer = agentless(1);
    for calls in [1, 1, 0] {
        assert_eq!(dialer.fail_slowly(20, Some(&Progress), 503), calls);
        dialer.world.advance(PAUSE_MS);
    }
    assert_eq!((dialer.spent(), dialer.history()), (0, vec![2]));
}

#[test]
fn callees_who_decline_are_not_redialled() {
    let (mut slow, mut instant) = (agentless(4), agentless(4));
    slow.fail_slowly(10, Some(&Progress), 403);
    instant.run(30, |_, _| Cause::from_status(603));
    for dialer in [slow, instant] {
        assert_eq!((dialer.spent(), dialer.is_open()), (4, false));
    }
}

#[test]
fn a_bot_that_fails_after_its_greeting_gets_single_trial_calls() {
    let mut dialer = agentless(12);
    for _ in 0..3 {
        dialer.round();
        dialer.greet_and_fail();
    }
    for trials in 0..3 {
        dialer.run(5, |_, _| panic!("dialled before a probe"));
        assert_eq!((dialer.spent(), dialer.failed_trials()), (0, Some(trials)));
        assert!(dialer.blocked_by().ends_with("insufficient_quota"));
        dialer.pass_probe();
        dialer.greet_and_fail();
    }
    assert_eq!(check_counts(&dialer.world).reached, 0);
    dialer.pass_probe();
    let call = dialer.talk(BotStatus::Active);
    dialer.world.advance(20_000);
    dialer.report(call, BotStatus::Failed(BotFailure::Disconnected));
    assert_eq!((dialer.failed_trials(), check_counts(&dialer.world).reached), (None, 1));
}

#[test]
fn a_list_of_dead_numbers_ends_after_two_passes() {
    let mut dialer = agentless(22);
    dialer.run(20, |_, _| Cause::from_status(404));
    assert!(dialer.is_open());
    for _ in 0..30 {
        dialer.world.advance(PAUSE_MS);
        dialer.run(1, |_, _| Cause::from_status(404));
    }
    assert_eq!((dialer.history(), check_counts(&dialer.world).done), (vec![2; 22], 22));
    for id in &dialer.tasks {
        assert_eq!(task(&dialer.world, *id).dial_result(), Some(DialResult::InvalidNumber));
    }
}
