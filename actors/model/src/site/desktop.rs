//! Agent desktop configuration: outcomes, agent scripts, the FAQ and area-code cities.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use super::SecureDtmfSpec;
use crate::ids::{BlobId, ClientName, KindName};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[serde(rename = "WorkplaceSpec")]
pub struct DesktopSpec {
    /// The shared outcomes in configuration order, with up to three levels separated by `/`. Phones select one by its
    /// 1-based index.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub outcomes: Vec<String>,
    /// The case type that each outcome opens.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cases: BTreeMap<String, KindName>,
    #[serde(rename = "guides", skip_serializing_if = "crate::encoding::is_default")]
    pub agent_scripts: BTreeMap<String, AgentScriptSpec>,
    /// Legacy inline FAQ entries, from sites stored without a FAQ file.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub faq: Vec<FaqEntry>,
    /// The FAQ file, replicated to every node.
    #[serde(rename = "questions", skip_serializing_if = "crate::encoding::is_default")]
    pub faq_file: Option<FaqFile>,
    /// City names by number prefix, with the country code and without `+`. They override the built-in table.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub cities: BTreeMap<String, String>,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub secrets: BTreeMap<String, SecureDtmfSpec>,
}

named_enum! {
    /// Whether agents must select an outcome after a queue's calls.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    pub enum OutcomeRule {
        #[default]
        #[serde(rename = "Asked")]
        Optional = "asked",
        /// Wrap-up does not end until an outcome is selected.
        #[serde(rename = "Forced")]
        Required = "forced",
    }
}

/// A branching agent script, which starts at its first step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GuideSpec")]
pub struct AgentScriptSpec {
    pub steps: Vec<AgentScriptStep>,
}

impl AgentScriptSpec {
    /// True if these answers form a path from the first step.
    pub fn is_valid_path(&self, answers: &[String]) -> bool {
        let mut step = self.steps.first();
        answers.iter().all(|answer| {
            let mut choices = step.into_iter().flat_map(|step| &step.choices);
            let choice = choices.find(|choice| choice.label == *answer);
            step = choice.and_then(|choice| self.steps.iter().find(|step| step.id == choice.go));
            choice.is_some()
        })
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GuideStep")]
pub struct AgentScriptStep {
    /// Unique within the script.
    pub id: String,
    /// The text that the agent reads out.
    pub say: String,
    /// The customer's possible answers; empty for a final step.
    pub choices: Vec<AgentScriptChoice>,
}

/// An answer that leads to another step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "GuideChoice")]
pub struct AgentScriptChoice {
    pub label: String,
    /// The id of the next step.
    pub go: String,
}

/// A site's FAQ. It can be megabytes in size, so it is stored outside the site row, which is read and written whole for
/// every version.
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
    /// Additional search terms.
    pub keywords: Vec<String>,
    /// The client that it belongs to; `None` if it is shared.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
}
