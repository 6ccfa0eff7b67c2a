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
    /// The candidate. A rollback holds until the site names another.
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

    /// The tag of a call that was assigned to one version. After a rollback, every call gets the baseline.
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
    pub fn takes_next(&self, spec: &CanarySpec, caller: Option<&str>) -> bool {
        let bucket = match caller.filter(|_| spec.is_sticky) {
            Some(caller) => hash_u64(format!("{}\n{caller}", self.name).as_bytes()),
            // Spreads the share evenly, and exactly over any 100 calls.
            None => (self.baseline.calls + self.candidate.calls) * spec.percent,
        };
        bucket % 100 < spec.percent
    }
}

/// The calls that one version got.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cohort {
    /// Including active ones.
    pub calls: u64,
    /// By target: the last full sample and the current one.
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

/// The version of `script` that a caller gets. A candidate can fall back to its own baseline.
pub(crate) fn version_of(choices: &mut [CanaryChoice], from: Option<&Script>, script: Script) -> Script {
    let mut choices = choices.iter_mut();
    let Some(choice) = choices.find(|choice| choice.baseline == script && from != Some(&choice.candidate)) else {
        return script;
    };
    choice.is_reached = true;
    choice.mark.script.clone()
}
