//! Renders KPI targets and canary rollouts for the API, for alarms, and for the `why` and `route test` commands.

use strowger_analytics::statistics::targets::TargetMeasurement;
use strowger_analytics::statistics::visibility::Visibility;
use strowger_api as api;
use strowger_model::pbx::dial_plan::Destination;
use strowger_model::site::Site;
use strowger_model::statistics::counters::Subject;
use strowger_model::targets::canary::{CanaryMark, CanaryRow};
use strowger_model::targets::metric::Measurement;
use strowger_model::targets::{Goal, TargetRow, TargetSpec};
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;
use strowger_state::State;

use super::operations::alarms::Finding;
use crate::security::access_scope::AccessScope;

impl AccessScope {
    /// True if a target covers only queues of this scope. Targets are internal, so clients see none.
    pub fn can_view_target(&self, spec: &TargetSpec) -> bool {
        match self {
            Self::Everything => true,
            Self::Queues(queues, _) => !spec.goal.queues.is_empty() && spec.goal.queues.is_subset(queues),
            Self::Client(_) | Self::Agent(..) | Self::Extension(_) => false,
        }
    }

    /// True if a target's committed check is visible. The check includes calls from any previous owner of its queues,
    /// so it is hidden if it overlaps a period that this scope may not see.
    pub fn can_view_target_check(&self, state: &State, row: &TargetRow) -> bool {
        let site = state.site(&row.tenant);
        site.and_then(|site| site.targets.get(&row.name)).is_some_and(|spec| {
            let queues = spec.goal.queues.iter().cloned().map(Subject::Queue);
            let mut hidden = queues.filter_map(|queue| self.hidden_statistics(&queue));
            self.can_view_target(spec) && !hidden.any(|statistics| statistics.ends_after(row.check.from))
        })
    }
}

fn verdict(goal: &Goal, measured: Option<Measurement>) -> String {
    let label = match measured.map(|measured| goal.is_met(measured)) {
        Some(Some(true)) => "met",
        Some(Some(false)) => "breached",
        Some(None) => "low_sample",
        None => "pending",
    };
    label.to_owned()
}

/// A target with its committed status, but without today's value.
pub fn target(name: &str, spec: &TargetSpec, row: Option<&TargetRow>) -> api::KpiTarget {
    let goal = &spec.goal;
    let measured = row.map(|row| row.check.measured);
    api::KpiTarget {
        name: name.to_owned(),
        metric: goal.metric.as_str().to_owned(),
        goal_permille: goal.permille,
        owner: spec.owner.clone(),
        queues: goal.queues.iter().map(ToString::to_string).collect(),
        days: goal.days,
        min_sample: goal.min_sample,
        process: spec.process.clone(),
        state: verdict(goal, measured),
        day: row.map(|row| row.check.day.clone()),
        value_permille: measured.and_then(|measurement| measurement.permille),
        sample: measured.map_or(0, |measurement| measurement.sample),
        today_permille: None,
    }
}

/// One day of a target's history.
pub fn day(
    spec: &TargetSpec,
    TargetMeasurement { check, misses, counters }: TargetMeasurement,
    now: TimeMs,
) -> api::TargetDay {
    let drivers = spec.drivers.iter();
    api::TargetDay {
        from_at: check.from.into(),
        to_at: check.to.into(),
        state: verdict(&spec.goal, (check.to <= now).then_some(check.measured)),
        value_permille: check.measured.permille,
        sample: check.measured.sample,
        day: check.day,
        misses,
        drivers: drivers.filter_map(|driver| Some((driver.field().to_owned(), driver.value(&counters)?))).collect(),
    }
}

/// A canary; `None` if it was removed from the site.
pub fn canary(state: &State, row: &CanaryRow) -> Option<api::Canary> {
    let site = state.site(&row.tenant)?;
    let spec = site.canaries.get(&row.name)?;
    let result = |name: &String| {
        let goal = &site.targets.get(name)?.goal;
        let [candidate, baseline] =
            [&row.candidate, &row.baseline].map(|cohort| goal.metric.measure(cohort.sample(name)));
        Some(api::CanaryResult {
            target: name.clone(),
            metric: goal.metric.as_str().to_owned(),
            goal_permille: goal.permille,
            state: verdict(goal, Some(candidate)),
            candidate_permille: candidate.permille,
            candidate_sample: candidate.sample,
            baseline_permille: baseline.permille,
            baseline_sample: baseline.sample,
        })
    };
    let rollback = row.rollback.as_ref();
    Some(api::Canary {
        name: row.name.clone(),
        state: rollback.map_or("running", |_| "rolled_back").to_owned(),
        baseline: spec.baseline.to_string(),
        candidate: spec.candidate.to_string(),
        percent: spec.percent,
        started_at: row.started_at.into(),
        baseline_calls: row.baseline.calls,
        candidate_calls: row.candidate.calls,
        rolled_back_at: rollback.map(|rollback| rollback.at.into()),
        reason: rollback.map(|rollback| rollback.reason.clone()),
        targets: spec.targets.iter().filter_map(result).collect(),
    })
}

pub(super) fn findings(state: &State) -> impl Iterator<Item = Finding> {
    let breaches = state.targets.values().filter_map(move |row| breach_finding(state.site(&row.tenant)?, row));
    breaches.chain(state.canaries.values().filter_map(move |row| rollback_finding(state.site(&row.tenant)?, row)))
}

pub fn breach_finding(site: &Site, row: &TargetRow) -> Option<Finding> {
    let (name, since) = (&row.name, row.breached_at?);
    let spec = site.targets.get(name)?;
    let period = match spec.goal.days {
        1 => format!("on {}", row.check.day),
        days => format!("in the {days} days to {}", row.check.day),
    };
    let what = format!("target {name} breached {period}: {}", spec.goal.describe(row.check.measured));
    let next = format!("owner {}: review the calls; `strowger target calls {name}` lists them", spec.owner);
    Some(Finding::new(code::TARGET_BREACHED, name, what, &next).warning().since(since))
}

pub fn rollback_finding(site: &Site, row: &CanaryRow) -> Option<Finding> {
    let (name, rollback) = (&row.name, row.rollback.as_ref()?);
    let (spec, target) = (site.canaries.get(name)?, site.targets.get(rollback.target.as_ref()?));
    let what = format!("canary {name} rolled back to {}: {}", spec.baseline, rollback.reason);
    let owner = target.map_or_else(String::new, |target| format!("owner {}: ", target.owner));
    let next =
        format!("{owner}fix {} and restart the canary; `strowger canary calls {name}` lists the calls", spec.candidate);
    Some(Finding::new(code::CANARY_ROLLED_BACK, name, what, &next).warning().since(rollback.at))
}

/// The note about a call's canaries in `why` output.
pub(super) fn canary_note(marks: &[CanaryMark]) -> String {
    let sentence = |mark: &CanaryMark| {
        let (name, script) = (&mark.name, &mark.script);
        match (mark.run, mark.is_candidate) {
            (None, _) => {
                format!(" Canary {name} was rolled back, so the call used the baseline, {script}.")
            }
            (_, true) => format!(" Canary {name} routed the call to the candidate, {script}."),
            (_, false) => format!(" Canary {name} kept the call on the baseline, {script}."),
        }
    };
    marks.iter().map(sentence).collect()
}

/// The `route test` description of a running canary at the destination.
pub(super) fn describe_split(state: &State, site: &Site, destination: &Destination) -> Option<String> {
    let Destination::Script(script) = destination else {
        return None;
    };
    let (name, spec) = site.canaries.iter().find(|(_, spec)| spec.baseline == *script)?;
    let row = state.canaries.get(&(site.tenant.clone(), name.clone()))?;
    row.rollback.is_none().then(|| format!("canary {name} routes {}% of calls to {}", spec.percent, spec.candidate))
}
