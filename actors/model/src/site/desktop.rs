//! The parts of a site that help agents in their talks: outcomes to choose from, scripts, answers to usual
//! questions, and the cities of numbers.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::SecureDtmfSpec;
use crate::ids::{BlobId, ClientName, KindName};

/// The parts of a site for the screens of agents.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "WorkplaceSpec")]
pub struct DesktopSpec {
    /// The shared outcomes, in the order written: up to three levels with `/` between them. Phones
    /// choose one by its place, from 1.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub outcomes: Vec<String>,
    /// The kinds of the cases that outcomes open, by outcome.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cases: BTreeMap<String, KindName>,
    /// Scripts for talks, by name.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub guides: BTreeMap<String, AgentScriptSpec>,
    /// Usual questions with their answers, in sites that were written before these had a file of their own.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub faq: Vec<FaqEntry>,
    /// The file with the usual questions and answers, which each node has.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub questions: Option<FaqFile>,
    /// Cities by the first digits of their numbers, with the country code and without `+`. They come before
    /// those that the exchange knows.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cities: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub secrets: BTreeMap<String, SecureDtmfSpec>,
}

named_enum! {
    /// Whether agents have to choose an outcome after the talks of a queue.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum OutcomeRule {
        /// They may.
        #[default]
        Asked = "asked",
        /// Wrap-up does not end before they have.
        Forced = "forced",
    }
}

/// A script for a talk: what the agent says, step by step. The first step is where it begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GuideSpec")]
pub struct AgentScriptSpec {
    pub steps: Vec<AgentScriptStep>,
}

impl AgentScriptSpec {
    /// True if these answers lead on from the first step, one after the other.
    pub fn is_valid_path(&self, answers: &[String]) -> bool {
        let mut step = self.steps.first();
        answers.iter().all(|answer| {
            let mut choices = step.into_iter().flat_map(|step| &step.choices);
            let choice = choices.find(|choice| choice.label == *answer);
            step = choice.and_then(|choice| self.steps.iter().find(|one| one.id == choice.go));
            choice.is_some()
        })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GuideStep")]
pub struct AgentScriptStep {
    /// Its name within the script.
    pub id: String,
    /// The words of the agent.
    pub say: String,
    /// The answers of the other party that lead on; none at an end.
    pub choices: Vec<AgentScriptChoice>,
}

/// An answer that leads to another step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GuideChoice")]
pub struct AgentScriptChoice {
    pub label: String,
    /// The step that follows.
    pub go: String,
}

/// The usual questions of a site. They are no part of its row: that is read and written whole, for each version, and they
/// may have megabytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaqFile {
    /// A list of [`FaqEntry`] in JSON.
    pub blob: BlobId,
    pub count: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaqEntry {
    pub question: String,
    pub answer: String,
    /// Other words under which people look for it.
    pub keywords: Vec<String>,
    /// The client that it belongs to; `None` if it is shared.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
}
