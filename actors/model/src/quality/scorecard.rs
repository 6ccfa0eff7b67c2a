//! Scorecards and sampling rules, and the arithmetic of a score.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::crm::Direction;
use crate::ids::{AgentId, ClientName, QueueName, TeamName};

/// The least common multiple of 1 to 10. Ratings are converted to this scale without loss, so that only the final score
/// is rounded.
const COMMON_SCALE: u64 = 2_520;

/// Ratings by criterion; `None` is N/A.
pub type CriterionRatings = BTreeMap<String, Option<u8>>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct QualitySpec {
    pub scorecards: BTreeMap<String, Scorecard>,
    pub sampling: BTreeMap<String, SamplingRule>,
}

/// An evaluation form.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Scorecard {
    /// Display name; may be empty.
    pub title: String,
    /// The only client whose contacts it may score.
    pub client: Option<ClientName>,
    /// The lowest passing score.
    #[default(80)]
    pub pass_percent: u64,
    /// Agents may play their reviewed calls.
    #[default(true)]
    pub agent_playback: bool,
    /// In display order.
    pub criteria: Vec<Criterion>,
}

/// A question on a scorecard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct Criterion {
    /// Unique within the scorecard.
    pub name: String,
    /// The question; may be empty.
    pub title: String,
    /// Guidance for reviewers.
    pub help: String,
    #[default(1)]
    pub weight: u16,
    /// The highest rating; a scale of 1 makes it a yes/no question.
    #[default(1)]
    pub scale: u16,
    /// A rating of 0 is a critical error.
    pub critical: bool,
    /// N/A is allowed.
    pub optional: bool,
}

/// The result of a completed scorecard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grade {
    /// The score, rounded down; 0 after a critical error.
    pub permille: u64,
    pub passed: bool,
    pub critical: bool,
}

impl Scorecard {
    pub fn applies_to(&self, client: Option<&ClientName>) -> bool {
        self.client.is_none() || self.client.as_ref() == client
    }

    /// The weighted mean of the ratings that apply.
    ///
    /// # Errors
    /// An answer is unknown, missing or out of range, or no weighted criterion applies.
    pub fn grade(&self, answers: &CriterionRatings) -> Result<Grade, String> {
        let mut names: Vec<&str> = self.criteria.iter().map(|criterion| criterion.name.as_str()).collect();
        if let Some(unknown) = answers.keys().find(|name| !names.contains(&name.as_str())) {
            return Err(format!("unknown criterion `{unknown:.64}`: the scorecard has {}", names.join(", ")));
        }
        names.retain(|name| !answers.contains_key(*name));
        if !names.is_empty() {
            return Err(format!("no rating for {}", names.join(", ")));
        }
        let (mut earned, mut possible, mut critical) = (0_u64, 0_u64, false);
        for criterion in &self.criteria {
            let (weight, scale) = (u64::from(criterion.weight), u64::from(criterion.scale.max(1)));
            match criterion.rating(answers) {
                None if criterion.optional => {}
                Some(rating) if rating <= scale => {
                    earned += weight * rating * COMMON_SCALE / scale;
                    possible += weight * COMMON_SCALE;
                    critical |= criterion.critical && rating == 0;
                }
                _ => {
                    return Err(format!("`{}` needs a rating from 0 to {scale}", criterion.name));
                }
            }
        }
        let permille = if critical { Some(0) } else { (earned * 1_000).checked_div(possible) };
        let permille = permille.ok_or("every weighted criterion is N/A")?;
        Ok(Grade { permille, passed: !critical && permille >= self.pass_percent * 10, critical })
    }
}

impl Criterion {
    /// Its rating, unless it is N/A.
    pub fn rating(&self, answers: &CriterionRatings) -> Option<u64> {
        answers.get(&self.name).copied().flatten().map(u64::from)
    }

    /// The grade for this criterion alone; any rating above 0 passes.
    pub fn result(&self, answers: &CriterionRatings) -> Option<Grade> {
        let rating = self.rating(answers)?;
        Some(Grade {
            permille: (rating * 1_000).checked_div(u64::from(self.scale))?,
            passed: rating > 0,
            critical: self.critical && rating == 0,
        })
    }
}

/// Selects finished contacts for review. An empty filter matches everything.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
pub struct SamplingRule {
    pub scorecard: String,
    /// The percentage of matching contacts.
    #[default(100)]
    pub percent: u64,
    /// Reviews per agent within `days`.
    pub max_per_agent: Option<usize>,
    /// The rolling window for `max_per_agent`, in days.
    #[default(7)]
    pub days: u64,
    pub queues: BTreeSet<QueueName>,
    pub agents: BTreeSet<AgentId>,
    pub teams: BTreeSet<TeamName>,
    /// Channel filter: `voice` or a digital channel.
    pub channels: BTreeSet<String>,
    /// Outcome filter; a group matches its outcomes.
    pub outcomes: BTreeSet<String>,
    pub direction: Option<Direction>,
    /// Matches only contacts with at least this much talk or handle time.
    pub min_duration_ms: u64,
    /// Matches only contacts whose survey score is at most this.
    pub max_survey_score: Option<u16>,
    /// Calls without a recording match too.
    pub unrecorded: bool,
}

impl SamplingRule {
    /// True if a contact is in the sample. The hash includes the rule's name, so that rules sample independently.
    pub fn is_sampled(&self, name: &str, contact: u64) -> bool {
        let hash = blake3::hash(&[name.as_bytes(), &contact.to_be_bytes()[..]].concat());
        let [a, b, c, d, ..] = *hash.as_bytes();
        u64::from(u32::from_be_bytes([a, b, c, d])) % 100 < self.percent
    }
}
