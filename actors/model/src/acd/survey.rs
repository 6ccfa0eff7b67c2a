//! The answers of a caller to the questions after a talk.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::ids::{AgentId, QueueName};

/// Name of the answer that counts in the figures.
pub const SCORE: &str = "score";
const BEST: u8 = 5;
/// The lowest score of a satisfied caller.
pub const SATISFIED: u8 = 4;

/// The answers of a caller after the talk with an agent.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    pub queue: QueueName,
    pub agent: AgentId,
    /// The answers so far, under the names that the flow gives them.
    pub answers: BTreeMap<String, String>,
    /// True once the caller has left the questions: flows that follow add no answers.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_over: bool,
}

impl Survey {
    /// The answer `score` if it is one, from 1 to 5.
    pub fn score(&self) -> Option<u8> {
        let score = self.answers.get(SCORE)?.parse().ok()?;
        (1..=BEST).contains(&score).then_some(score)
    }

    /// Takes out everything but the score, which figures count.
    pub fn keep_score_only(&mut self) {
        self.answers.retain(|name, _| name == SCORE);
    }

    /// Whether the caller was satisfied, which a score of 4 or 5 says; `None` without a score.
    pub fn is_satisfied(&self) -> Option<bool> {
        self.score().map(|score| score >= SATISFIED)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_score_from_one_to_five_counts() {
        let said = |score: &str| Survey {
            queue: QueueName::from("main"),
            agent: AgentId::from("a1"),
            answers: [("score".to_owned(), score.to_owned())].into(),
            is_over: true,
        };
        let scores = ["0", "1", "3", "4", "5", "6", "300", "", "*"];
        let wanted = [None, Some(false), Some(false), Some(true), Some(true), None, None, None, None];
        assert_eq!(scores.map(|score| said(score).is_satisfied()), wanted);
    }
}
