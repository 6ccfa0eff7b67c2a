//! The result of a rehearsal: the JSON output, and the source of the text and HTML reports.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Serialize, Serializer};
use strowger_model::statistics::counters::{Formula, StatsCounters};

use crate::engine::{Outcome, Run};
use crate::estimate::Estimate;
use crate::recorded_stats::RecordedCalls;
use crate::scenario::{Rehearsal, Scenario};
use crate::time::HOUR;

const PRODUCTION_CODE: &str = "Dial plan, business hours, IVR menus and flows, queues, skills, priorities, overflow, callbacks, \
    transfers, wrap-up, campaign pacing and blending, chat routing, trunk channel limits, call failover and statistics.";
const MODELLED: [&str; 6] = [
    "Callers listen to each IVR prompt in full, take 0.5 s per digit and choose the shortest path to their \
     queue. They are unknown to the CRM, and skip surveys.",
    "A lookup takes 0.2 s and a voice bot 30 s; both lead to the caller's queue. PINs are correct. TTS length is estimated from the \
     text. An announcement takes 3 s; voicemail takes 30 s and stores no message.",
    "Agents adhere to their shifts, use the full wrap-up time, and do not hold. A transfer is blind, halfway through the talk time. Extensions always answer; \
     external numbers answer after 10 s.",
    "The carrier hunts through all inbound trunks. A site without trunks has unlimited channels.",
    "A node or trunk failure is detected instantly, a partition after 1.25 s and a slow disk after 3 s. A trunk failure drops \
     its calls. Loss of quorum drops and blocks all calls, although a real cluster keeps established audio.",
    "Not included: SIP, audio, Raft, disks, server load, manual outbound calls, agentless campaigns, e-mail, SMS, and \
     run-time settings such as call forwarding and the blocklist.",
];

#[derive(Clone, Copy)]
pub enum Unit {
    Count,
    /// From 0 to 1.
    Ratio,
    Seconds,
}

#[derive(Serialize)]
pub struct Metric {
    #[serde(skip)]
    pub key: &'static str,
    #[serde(skip)]
    pub label: &'static str,
    #[serde(skip)]
    pub unit: Unit,
    #[serde(flatten)]
    pub estimate: Option<Estimate>,
    /// Difference from the baseline, paired by run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub difference: Option<Estimate>,
    /// The value recorded in the call list; only in the baseline.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recorded: Option<f64>,
}

/// Metrics in display order. They serialise as a JSON object.
pub struct Metrics(pub Vec<Metric>);

impl Metrics {
    pub fn find(&self, key: &str) -> Option<&Metric> {
        self.0.iter().find(|metric| metric.key == key)
    }
}

impl Serialize for Metrics {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|metric| (metric.key, metric)))
    }
}

#[derive(Serialize)]
pub struct Interval {
    pub start: String,
    pub answered: Option<f64>,
    pub abandoned: Option<f64>,
    /// Overflows and callbacks.
    pub diverted: Option<f64>,
    /// Blocked or dropped.
    pub lost: Option<f64>,
    pub service_level: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recorded_service_level: Option<f64>,
}

#[derive(Serialize)]
pub struct ScenarioReport {
    pub name: String,
    /// The formula and targets behind `service_level`.
    pub service_level_basis: String,
    pub totals: Metrics,
    /// The call count for each outcome. The counts add up to the number of simulated calls.
    pub outcomes: Metrics,
    pub queues: BTreeMap<String, Metrics>,
    pub intervals: Vec<Interval>,
}

#[derive(Serialize)]
pub struct Input {
    pub file: String,
    pub is_forecast: bool,
    pub rows: u64,
    pub calls: usize,
    pub skipped: BTreeMap<&'static str, usize>,
    pub ignored_columns: Vec<String>,
    pub from: String,
    pub to: String,
    pub timezone: String,
    pub recorded_abandon_rate: Option<f64>,
    pub recorded_mean_wait_s: Option<f64>,
}

#[derive(Serialize)]
pub struct Report {
    pub input: Input,
    pub seed: u64,
    pub runs: usize,
    /// The fraction of planned working time that was lost.
    pub shrinkage: f64,
    /// A hash of all results, excluding file names.
    pub hash: String,
    pub warnings: Vec<String>,
    pub scenarios: Vec<ScenarioReport>,
    pub assumptions: Vec<String>,
    pub real: &'static str,
    pub modelled: [&'static str; 6],
}

impl Report {
    pub fn new(rehearsal: &Rehearsal<'_>, runs: &[Run]) -> Self {
        let (traffic, options) = (&rehearsal.traffic, rehearsal.options);
        let all: Vec<Sample<'_>> = rehearsal.scenarios.iter().zip(runs.chunks(rehearsal.runs)).collect();
        let reports = all.iter().enumerate().map(|(index, sample)| {
            Analysis { rehearsal, sample: *sample, baseline: (index > 0).then(|| all[0]) }.report()
        });
        let mut scenarios: Vec<ScenarioReport> = reports.collect();
        add_recorded(rehearsal, &mut scenarios[0]);
        let stats: Vec<_> = scenarios
            .iter()
            .map(|report| (&report.totals, &report.outcomes, &report.queues, &report.intervals))
            .collect();
        let hash = blake3::hash(&serde_json::to_vec(&stats).unwrap_or_default()).to_hex()[..16].to_owned();
        let (waited, abandoned, wait_ms) = traffic.recorded_waits();
        let mut assumptions = traffic.assumptions().to_vec();
        assumptions.push(format!(
            "Agents answer after {} s of ringing. {} % of callers accept a callback, 10 s after the offer.",
            options.ring as f64 / 1e3,
            options.callback_percent
        ));
        assumptions.push(crate::shrinkage::assumption(rehearsal));
        assumptions.extend(options.workload.assumptions());
        let input = Input {
            file: options.calls.display().to_string(),
            is_forecast: traffic.is_forecast(),
            rows: traffic.rows,
            calls: traffic.calls,
            skipped: traffic.list.skipped.clone(),
            ignored_columns: traffic.ignored_columns.clone(),
            from: rehearsal.clock.format(traffic.start),
            to: rehearsal.clock.format(traffic.end),
            timezone: rehearsal.scenarios[0].centre.model.site.timezone.clone(),
            recorded_abandon_rate: ratio(abandoned, waited),
            recorded_mean_wait_s: ratio(wait_ms, waited * 1_000).filter(|_| !traffic.has_hidden_waits),
        };
        let mut warnings = rehearsal.warnings.clone();
        for (index, (_, runs)) in all.iter().enumerate() {
            warnings.extend(rollback_warnings(index + 1, runs));
            warnings.extend(
                runs[0]
                    .idle_campaigns
                    .iter()
                    .map(|(name, reason)| format!("scenario {}: campaign {name} placed no calls: {reason}", index + 1)),
            );
            if runs[0].outcomes[Outcome::Blocked as usize] > 0 {
                warnings.push(format!("scenario {} blocks calls, which its service level does not count", index + 1));
            }
        }
        Self {
            input,
            seed: options.seed,
            runs: rehearsal.runs,
            shrinkage: if rehearsal.has_shrinkage() { rehearsal.shrinkage } else { 0.0 },
            hash,
            warnings,
            scenarios,
            assumptions,
            real: PRODUCTION_CODE,
            modelled: MODELLED,
        }
    }
}

/// Adds the values recorded in the call list to the baseline report.
fn add_recorded(rehearsal: &Rehearsal<'_>, report: &mut ScenarioReport) {
    let (recorded, baseline) = (RecordedCalls::count(rehearsal), &rehearsal.scenarios[0]);
    let fill = |metrics: &mut Metrics, counters: &StatsCounters, formula: Formula| {
        for (metric, (_, value)) in metrics.0.iter_mut().zip(QUEUE_METRICS) {
            if ["service_level", "abandon_rate", "asa_s"].contains(&metric.key) {
                metric.recorded = value(counters, formula);
            }
        }
    };
    fill(&mut report.totals, &recorded.total, formula(baseline));
    for (queue, spec) in &baseline.centre.model.site.queues {
        if let Some((metrics, counters)) = report.queues.get_mut(queue.as_str()).zip(recorded.queues.get(queue)) {
            fill(metrics, counters, spec.sl_formula);
        }
    }
    for (index, counters) in &recorded.intervals {
        report.intervals[*index].recorded_service_level = service_level(counters, formula(baseline));
    }
}

/// Warns about canaries that rolled back. From then on the metrics reflect the baseline configuration, which would make
/// the candidate look better than it is.
fn rollback_warnings(scenario: usize, runs: &[Run]) -> Vec<String> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for name in runs.iter().flat_map(|run| &run.rolled_back) {
        *counts.entry(name.as_str()).or_default() += 1;
    }
    let total = runs.len();
    let warnings = counts
        .into_iter()
        .map(|(name, count)| format!("scenario {scenario}: canary {name} rolled back in {count} of {total} runs"));
    warnings.collect()
}

type Sample<'a> = (&'a Scenario, &'a [Run]);
/// A metric's JSON key, label and unit.
type MetricInfo = (&'static str, &'static str, Unit);
type QueueMetricFn = fn(&StatsCounters, Formula) -> Option<f64>;
type RunMetricFn = fn(&Run) -> Option<f64>;
type RunCountFn = fn(&Run) -> u64;

const QUEUE_METRICS: [(MetricInfo, QueueMetricFn); 7] = [
    (("offered", "Offered", Unit::Count), |counters, _| Some(counters.entered as f64)),
    (("service_level", "Service level", Unit::Ratio), service_level),
    (("abandon_rate", "Abandon rate", Unit::Ratio), |counters, _| ratio(counters.abandoned, counters.entered)),
    (("asa_s", "ASA", Unit::Seconds), |counters, _| ratio(counters.answered_wait_ms, counters.answered * 1_000)),
    (("wait_max_s", "Longest wait to answer", Unit::Seconds), |counters, _| {
        ratio(counters.wait_max_ms, 1_000).filter(|_| counters.answered > 0)
    }),
    (("aht_s", "AHT", Unit::Seconds), |counters, _| ratio(counters.handling_ms(), counters.answered * 1_000)),
    (("overflowed", "Overflowed", Unit::Count), |counters, _| Some(counters.overflowed as f64)),
];

const RUN_METRICS: [(MetricInfo, RunMetricFn); 6] = [
    (("wait_probability", "Callers who waited", Unit::Ratio), |run| ratio(run.delayed, run.queued)),
    (("mean_wait_s", "Mean wait of all callers", Unit::Seconds), |run| ratio(run.wait_ms, run.queued * 1_000)),
    (("occupancy", "Occupancy", Unit::Ratio), |run| ratio(run.agents.busy_ms, run.agents.staffed_ms)),
    (("agent_hours", "Agent hours", Unit::Count), |run| ratio(run.agents.staffed_ms, HOUR)),
    (("lost", "Blocked or dropped", Unit::Count), |run| {
        Some((run.outcomes[Outcome::Blocked as usize] + run.outcomes[Outcome::Dropped as usize]) as f64)
    }),
    (("failed_over", "Calls kept by failover", Unit::Count), |run| Some(run.failed_over as f64)),
];

const WORKLOAD_COUNTS: [(&str, &str, RunCountFn); 8] = [
    ("transfers", "Transfers", |run| run.total.transfers),
    ("redials", "Redials", |run| run.redials),
    ("campaign_dials", "Campaign dials", |run| run.dials),
    ("campaign_connects", "Campaign connects", |run| run.connects),
    ("campaign_abandons", "Campaign abandons", |run| run.campaign_abandons),
    ("chats", "Chats offered", |run| run.chats),
    ("chats_answered", "Chats answered", |run| run.chat_queues.answered),
    ("chats_in_target", "Chats answered in target", |run| run.chat_queues.answered_in_target),
];

struct Analysis<'a> {
    rehearsal: &'a Rehearsal<'a>,
    sample: Sample<'a>,
    baseline: Option<Sample<'a>>,
}

impl Analysis<'_> {
    fn report(&self) -> ScenarioReport {
        let (scenario, runs) = self.sample;
        let failures = scenario.failures.iter().map(|failure| failure.describe(&self.rehearsal.clock));
        let name: Vec<String> = std::iter::once(scenario.centre.name.clone()).chain(failures).collect();
        let queue_metrics =
            QUEUE_METRICS.map(|(name, value)| self.metric(name, |scenario, run| value(&run.total, formula(scenario))));
        let run_metrics = RUN_METRICS.map(|(name, value)| self.metric(name, |_, run| value(run)));
        let workload = WORKLOAD_COUNTS.map(|(key, label, count)| self.count(key, label, count));
        let outcomes =
            Outcome::ALL.map(|(outcome, key, label)| self.count(key, label, |run| run.outcomes[outcome as usize]));
        let (mut queues, mut targets) = (BTreeMap::new(), BTreeSet::new());
        for (queue, spec) in &scenario.centre.model.site.queues {
            let metrics = QUEUE_METRICS.map(|(name, value)| {
                self.metric(name, |scenario, run| {
                    value(run.queues.get(queue)?, scenario.centre.model.site.queues.get(queue)?.sl_formula)
                })
            });
            queues.insert(queue.to_string(), Metrics(metrics.into()));
            targets.insert(spec.sl_ms / 1_000);
        }
        let target = targets
            .first()
            .filter(|_| targets.len() == 1)
            .map_or_else(|| "each queue's target".to_owned(), |target| format!("{target} s"));
        let intervals = self.rehearsal.intervals.iter().enumerate().map(|(index, start)| {
            let mean = |value: &dyn Fn(&Run) -> Option<f64>| Some(self.estimate(runs.iter().map(value))?.value);
            Interval {
                start: self.rehearsal.clock.format(*start),
                answered: mean(&|run| Some(run.intervals[index].answered as f64)),
                abandoned: mean(&|run| Some(run.intervals[index].abandoned as f64)),
                diverted: mean(&|run| {
                    Some((run.intervals[index].overflowed + run.intervals[index].callback_taken) as f64)
                }),
                recorded_service_level: None,
                lost: mean(&|run| Some(run.lost[index] as f64)),
                service_level: mean(&|run| service_level(&run.intervals[index], formula(scenario))),
            }
        });
        ScenarioReport {
            name: name.join(", "),
            service_level_basis: format!("{} within {target}", formula(scenario).as_str()),
            totals: Metrics(queue_metrics.into_iter().chain(run_metrics).chain(workload).collect()),
            outcomes: Metrics(outcomes.into()),
            queues,
            intervals: intervals.collect(),
        }
    }

    fn metric(&self, (key, label, unit): MetricInfo, value: impl Fn(&Scenario, &Run) -> Option<f64>) -> Metric {
        let (scenario, runs) = self.sample;
        let difference = self.baseline.and_then(|(baseline, paired)| {
            self.estimate(
                runs.iter().zip(paired).map(|(run, other)| Some(value(scenario, run)? - value(baseline, other)?)),
            )
        });
        Metric {
            key,
            label,
            unit,
            estimate: self.estimate(runs.iter().map(|run| value(scenario, run))),
            difference,
            recorded: None,
        }
    }

    fn count(&self, key: &'static str, label: &'static str, count: impl Fn(&Run) -> u64) -> Metric {
        self.metric((key, label, Unit::Count), |_, run| Some(count(run) as f64))
    }

    fn estimate(&self, values: impl Iterator<Item = Option<f64>>) -> Option<Estimate> {
        let values: Vec<Option<f64>> = values.collect();
        if self.rehearsal.traffic.is_forecast() {
            Estimate::from_runs(&values)
        } else if self.rehearsal.has_shrinkage() {
            Estimate::from_replays(&values)
        } else {
            Estimate::from_replay(&values)
        }
    }
}

/// The queues' common service-level formula, or the default if they differ.
pub fn formula(scenario: &Scenario) -> Formula {
    let mut formulas = scenario.centre.model.site.queues.values().map(|queue| queue.sl_formula);
    formulas.next().filter(|first| formulas.all(|other| other == *first)).unwrap_or_default()
}

pub fn service_level(counters: &StatsCounters, formula: Formula) -> Option<f64> {
    ratio(counters.service_level(formula, counters.departures())?, 1_000)
}

fn ratio(part: u64, whole: u64) -> Option<f64> {
    (whole > 0).then(|| part as f64 / whole as f64)
}
