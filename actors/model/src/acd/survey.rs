//! Post-call surveys.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::{AgentId, QueueName};

/// The name of the survey answer that is reported in statistics.
pub const SCORE: &str = "score";
const SCORE_MAX: u8 = 5;
/// The lowest score of a satisfied caller.
pub const SATISFIED: u8 = 4;

/// A caller's survey answers after talking to an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    pub queue: QueueName,
    pub agent: AgentId,
    /// The answers so far, by flow variable name.
    pub answers: BTreeMap<String, String>,
    /// The caller has left the survey, so later flows add no answers.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_over: bool,
}

impl Survey {
    /// The `score` answer, if it is from 1 to 5.
    pub fn score(&self) -> Option<u8> {
        let score = self.answers.get(SCORE)?.parse().ok()?;
        (1..=SCORE_MAX).contains(&score).then_some(score)
    }

    /// Removes all answers except the score, which statistics count.
    pub fn keep_score_only(&mut self) {
        self.answers.retain(|name, _| name == SCORE);
    }

    /// Whether the score is 4 or 5; `None` without a score.
    pub fn is_satisfied(&self) -> Option<bool> {
        self.score().map(|score| score >= SATISFIED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_score_from_one_to_five_counts() {
        let survey = |score: &str| Survey {
            queue: QueueName::from("main"),
            agent: AgentId::from("a1"),
            answers: [("score".to_owned(), score.to_owned())].into(),
            is_over: true,
        };
        let scores = ["0", "1", "3", "4", "5", "6", "300", "", "*"];
        let expected = [None, Some(false), Some(false), Some(true), Some(true), None, None, None, None];
        assert_eq!(scores.map(|score| survey(score).is_satisfied()), expected);
    }
}
