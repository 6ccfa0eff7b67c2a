//! Tests of the retry policy and the window against seeded providers, in virtual time.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use crate::jobs::policy::{Policy, Report};
use crate::jobs::window::Window;
use crate::jobs::{Failure, Job, Outcome, Scope, Verdict, limits};

const JOBS: u64 = 40;
const PARTITIONS: u64 = 8;

#[derive(Default)]
struct Run {
    delivered: Vec<u64>,
    failed: Vec<u64>,
    /// When each request began.
    requests: Vec<Duration>,
    spent: u32,
    had_alarm: bool,
    seconds: u64,
}

/// Runs every job to completion. `provider` receives the job number and the time in seconds.
fn simulate(seed: u64, concurrency: usize, provider: impl Fn(u64, u64) -> Option<Failure>) -> Run {
    let (mut random, mut run, mut now) = (StdRng::seed_from_u64(seed), Run::default(), Duration::ZERO);
    let (mut policy, mut window) = (Policy::default(), Window::new(concurrency, concurrency == 1));
    for number in 0..JOBS {
        window.admit(Job::new(format!("{number:02}"), "").in_partition(number % PARTITIONS), now);
    }
    let number = |job: &Job| job.item.parse::<u64>().expect("a number");
    let (mut running, mut trial) = (BTreeMap::<(Duration, u64), Report>::new(), None);
    while window.len() > 0 {
        assert!(run.requests.len() < 10_000, "seed {seed} does not end");
        for job in window.start(now, policy.probe_at()).into_iter().chain(trial.take()) {
            let result = provider(number(&job), now.as_secs()).map_or(Ok(Outcome::Delivered), Err);
            let end = now + Duration::from_millis(random.random_range(200..400));
            run.requests.push(now);
            running.insert((end, number(&job)), Report { job, started: now, is_claimed: false, result });
        }
        assert!(running.len() <= concurrency, "seed {seed}");
        let end = running.keys().next().map(|key| key.0);
        now = [end, window.next_due(now), policy.probe_at().filter(|due| *due > now)]
            .into_iter()
            .flatten()
            .min()
            .expect("something is due");
        let Some(entry) = running.first_entry().filter(|_| end == Some(now)) else {
            continue;
        };
        let report = entry.remove();
        let (mut job, mut due) = (report.job.clone(), None);
        match policy.decide(&report, now, random.random()) {
            Verdict::Done => run.delivered.push(number(&job)),
            Verdict::Failed(_) | Verdict::Unknown(_) => run.failed.push(number(&job)),
            Verdict::Retry { after, counts_as_attempt, .. } => {
                due = Some(now + after);
                job.attempts += u32::from(counts_as_attempt);
                run.spent += u32::from(counts_as_attempt);
            }
        }
        for (head, _) in window.finish_trial(&job.item, report.result.is_ok()) {
            run.failed.push(number(&head));
            window.release(head, None);
        }
        window.release(job, due);
        trial = policy.unattributed_error(&report).and_then(|error| window.overtake(&report.job.item, error));
        run.had_alarm |= policy.alarm().is_some();
    }
    let partitions = if concurrency == 1 { 1 } else { PARTITIONS };
    for partition in 0..partitions {
        assert!(
            run.delivered.iter().filter(|number| *number % partitions == partition).is_sorted(),
            "seed {seed}: {:?}",
            run.delivered
        );
    }
    assert_eq!((run.delivered.len() + run.failed.len()) as u64, JOBS, "seed {seed}");
    run.failed.sort_unstable();
    Run { seconds: now.as_secs(), ..run }
}

fn cases() -> impl Iterator<Item = (u64, usize)> {
    (0..50).flat_map(|seed| [1, 3, 16].map(|concurrency| (seed, concurrency)))
}

#[test]
fn outage_spends_no_attempts() {
    for (seed, concurrency) in cases() {
        for scope in [Scope::Provider, Scope::UnknownOutcome, Scope::Unclassified, Scope::UnclassifiedTemporary] {
            let run = simulate(seed, concurrency, |_, second| {
                (1..600).contains(&second).then(|| Failure::new(scope, "down"))
            });
            // If the provider recovers between a job's error and the trial of the next job, the first is mistaken for a
            // poison job.
            let false_positives = if scope == Scope::Unclassified { limits::STREAK } else { 0 };
            assert!(run.failed.len() <= false_positives, "seed {seed}, {scope:?}");
            assert!(run.spent == 0 && run.had_alarm, "seed {seed}, {scope:?}");
            assert!(run.seconds < 690 && run.requests.len() < 200, "seed {seed}, {scope:?}");
        }
    }
}

#[test]
fn poison_jobs_do_not_fail_others() {
    for (seed, concurrency) in cases() {
        for scope in [Scope::Permanent, Scope::Unclassified] {
            let poison = [seed % 9, 10 + seed % 7, 20];
            let run =
                simulate(seed, concurrency, |number, _| poison.contains(&number).then(|| Failure::new(scope, "bad")));
            assert_eq!(run.failed, poison, "seed {seed}");
            assert!(run.seconds < 180, "seed {seed}");
        }
    }
}

#[test]
fn probes_bypass_a_job_that_mimics_an_outage() {
    let run = simulate(0, 3, |number, second| (number == 0 && second < 300).then(|| Failure::provider("forbidden")));
    assert_eq!(run.delivered[35..], [0, 8, 16, 24, 32]);
}

#[test]
fn retry_after_pauses_the_whole_queue() {
    let throttled = Failure::provider("throttled").with_retry_after(Duration::from_secs(90));
    for (seed, concurrency) in cases() {
        let run = simulate(seed, concurrency, |number, second| (number == 0 && second == 0).then(|| throttled.clone()));
        let resumed = run.requests.iter().map(Duration::as_secs).find(|second| *second > 0);
        assert_eq!(resumed, Some(90), "seed {seed}");
    }
}

#[test]
fn temporary_error_fails_after_three_days() {
    let run = simulate(0, 3, |number, _| (number == 39).then(|| Failure::temporary("deferred")));
    assert_eq!((run.failed, run.spent + 1, run.had_alarm), (vec![39], limits::ATTEMPTS, false));
    assert!((66..78).contains(&(run.seconds / 3_600)));
}

#[test]
fn lost_reply_after_a_claim_is_not_retried() {
    let report = Report {
        job: Job::new(1, ""),
        started: Duration::ZERO,
        is_claimed: true,
        result: Err(Failure::unknown_outcome("reset")),
    };
    assert_eq!(Policy::default().decide(&report, Duration::ZERO, 0), Verdict::Unknown("reset".to_owned()));
}

#[test]
fn lone_unclassified_error_fails_after_a_day() {
    let run = simulate(0, 1, |number, _| (number == 39).then(|| Failure::unclassified("HTTP 500")));
    assert_eq!((run.failed, run.seconds / 86_400), (vec![39], 1));
}

/// The send times, in seconds over ten minutes, of a campaign whose queue is empty between messages.
fn paced_send_times(policy: &mut Policy, failure: &Failure) -> Vec<u64> {
    let mut sent = Vec::new();
    for second in 0..600 {
        let now = Duration::from_secs(second);
        if policy.probe_at() <= Some(now) {
            policy.try_close(now);
            let report =
                Report { job: Job::new(second, ""), started: now, is_claimed: true, result: Err(failure.clone()) };
            policy.decide(&report, now, 0);
            sent.push(second);
        }
    }
    sent
}

#[test]
fn unknown_outcomes_pause_a_paced_queue() {
    let mut policy = Policy::default();
    let sent = paced_send_times(&mut policy, &Failure::unknown_outcome("HTTP 500"));
    assert_eq!(sent, [0, 1, 2, 17, 47, 107, 227, 467]);
    assert_eq!(policy.alarm(), Some("HTTP 500"));
    policy.try_close(Duration::from_secs(467) + limits::LOSS_MEMORY);
    assert_eq!((policy.alarm(), policy.probe_at()), (None, None));
}

#[test]
fn deferring_every_recipient_opens_the_breaker() {
    let mut policy = Policy::default();
    paced_send_times(&mut policy, &Failure::temporary("450 4.1.2"));
    assert!(policy.probe_at().is_some());
}

#[test]
fn unclassified_deferral_of_one_job_is_temporary() {
    let run = simulate(0, 3, |number, second| {
        (number == 0 && second < 3_600).then(|| Failure::new(Scope::UnclassifiedTemporary, "later"))
    });
    assert!(run.failed.is_empty() && run.spent > limits::POISON_FAILURES && !run.had_alarm);
}

#[test]
fn rejecting_every_job_opens_the_breaker() {
    let rejection = Failure { is_generic: true, ..Failure::permanent("HTTP 400") };
    let run = simulate(0, 1, |_, second| (second < 60).then(|| rejection.clone()));
    let probes = run.failed.len() - limits::REJECTION_STREAK;
    assert!(run.had_alarm && probes <= 7, "{probes}");
}
