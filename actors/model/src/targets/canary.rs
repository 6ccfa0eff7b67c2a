//! Canary releases: a new IVR menu or flow takes a share of the calls that reach an existing one.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::metric::Sample;
use crate::ids::TenantId;
use crate::keys::hash_u64;
use crate::limits;
use crate::site::{Script, Site};
use crate::time::TimeMs;

/// A `[[canary]]` of the site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct CanarySpec {
    /// The existing menu or flow.
    #[default(Script::Flow("".into()))]
    pub baseline: Script,
    /// The new one.
    #[default(Script::Flow("".into()))]
    pub candidate: Script,
    /// The candidate's share of calls.
    pub percent: u64,
    /// Callers are split by number, so each gets the same version every time.
    pub is_sticky: bool,
    /// The targets that the candidate's calls must meet.
    pub targets: BTreeSet<String>,
}

impl Site {
    /// The candidate that may take the calls of a menu or flow.
    pub fn candidate_for(&self, baseline: &Script) -> Option<&Script> {
        let canary = self.canaries.values().find(|spec| spec.baseline == *baseline);
        canary.map(|spec| &spec.candidate)
    }
}

/// The current run of a canary.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CanaryRow {
    pub tenant: TenantId,
    pub name: String,
    /// The candidate menu or flow. A rollback stays in effect until the site configures a different candidate.
    pub script: Script,
    /// Identifies the run; calls of an earlier one are not counted.
    pub run: u64,
    pub started_at: TimeMs,
    pub baseline: Cohort,
    pub candidate: Cohort,
    pub rollback: Option<CanaryRollback>,
}

impl CanaryRow {
    pub fn cohort_mut(&mut self, is_candidate: bool) -> &mut Cohort {
        if is_candidate { &mut self.candidate } else { &mut self.baseline }
    }

    /// Builds the tag that records which version a call was assigned. After a rollback, every call gets the baseline.
    pub fn mark(&self, spec: &CanarySpec, is_selected: bool) -> CanaryMark {
        let is_candidate = is_selected && self.rollback.is_none();
        let script = if is_candidate { &spec.candidate } else { &spec.baseline };
        CanaryMark {
            name: self.name.clone(),
            run: self.rollback.is_none().then_some(self.run),
            script: script.clone(),
            is_candidate,
            missed: BTreeSet::new(),
        }
    }

    /// True if the next call goes to the candidate.
    pub fn next_is_candidate(&self, spec: &CanarySpec, caller: Option<&str>) -> bool {
        let bucket = match caller.filter(|_| spec.is_sticky) {
            Some(caller) => hash_u64(format!("{}\n{caller}", self.name).as_bytes()),
            // Spaces the candidate's calls evenly, so that any 100 consecutive calls contain exactly `percent` of them.
            None => (self.baseline.calls + self.candidate.calls) * spec.percent,
        };
        bucket % 100 < spec.percent
    }
}

/// The calls that were routed to one version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cohort {
    /// The number of calls, including those still in progress.
    pub calls: u64,
    /// For each target, the last completed sample and the one being collected.
    pub samples: BTreeMap<String, (Sample, Sample)>,
}

impl Cohort {
    /// The finished calls on which a target is evaluated.
    pub fn sample(&self, target: &str) -> Sample {
        self.samples.get(target).map_or_else(Sample::default, |(full, current)| full.plus(*current))
    }

    pub fn add_sample(&mut self, target: &str, sample: Sample) {
        let (full, current) = self.samples.entry(target.to_owned()).or_default();
        *current = current.plus(sample);
        if current.size >= limits::CANARY_SAMPLE {
            *full = std::mem::take(current);
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CanaryRollback {
    pub at: TimeMs,
    /// The breached target; `None` for a manual rollback.
    pub target: Option<String>,
    /// The breach, or who rolled it back.
    pub reason: String,
    pub is_mail_due: bool,
}

/// The version that a canary assigned to a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CanaryMark {
    pub name: String,
    /// Its run; `None` if it had been rolled back.
    pub run: Option<u64>,
    /// The menu or flow that the call got.
    pub script: Script,
    pub is_candidate: bool,
    /// In a CDR, the targets against which the call counted.
    pub missed: BTreeSet<String>,
}

/// The version to use if the next IVR steps reach a canary's baseline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CanaryChoice {
    pub baseline: Script,
    pub candidate: Script,
    pub mark: CanaryMark,
    pub is_reached: bool,
}

/// The version of `script` that a caller gets. A candidate that routes to its own baseline gets the baseline, so that
/// it can use it as a fallback.
pub(crate) fn version_of(choices: &mut [CanaryChoice], from: Option<&Script>, script: Script) -> Script {
    let mut choices = choices.iter_mut();
    let Some(choice) = choices.find(|choice| choice.baseline == script && from != Some(&choice.candidate)) else {
        return script;
    };
    choice.is_reached = true;
    choice.mark.script.clone()
}
