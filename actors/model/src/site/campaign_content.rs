//! Campaign content and measurement: the IVR flow or text, AMD, survey quotas and A/B variants.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::conversation::Medium;
use crate::ids::{AccountId, FlowName};

/// The content delivered to a recipient. A variant overrides the parts that it sets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Creative {
    pub flow: Option<FlowName>,
    /// The message template.
    pub text: Option<String>,
    /// The e-mail subject template.
    pub subject: Option<String>,
}

/// One arm of an A/B test.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct VariantSpec {
    /// Its name, under which results are counted.
    pub name: String,
    pub weight: u32,
    pub script: Option<String>,
    /// Shown to the agent, and available as `{offer}`.
    pub offer: Option<String>,
    pub creative: Creative,
}

/// A campaign's content settings.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct ContentSpec {
    /// The flow or text of an agentless campaign.
    pub creative: Creative,
    /// The sending SMS or e-mail account.
    pub account: Option<AccountId>,
    /// The opt-out notice that ends each message.
    #[default("Reply STOP to opt out.")]
    pub footer: String,
    /// The cost of a message, in millionths of the tenant's currency.
    pub message_cost: Option<u64>,
    /// Concurrent agentless calls.
    #[default(10)]
    pub lines: u32,
    /// Agentless calls or messages started per minute.
    #[default(60)]
    pub per_minute: u32,
    /// Variables from the call list or the customer.
    pub fields: Vec<String>,
    /// How long before its appointment a task is due.
    pub remind_ms: Option<u64>,
    /// The flow variables that are survey answers. The last one completes a response.
    pub questions: Vec<String>,
    /// The number of complete responses that ends the survey.
    pub quota: Option<u64>,
    /// Response quotas per respondent group, keyed by `variable=value`.
    pub quotas: BTreeMap<String, u64>,
    /// The flow for respondents over quota.
    pub quota_flow: Option<FlowName>,
    /// Answering-machine detection is on.
    pub amd: bool,
    /// The flow played after a machine's beep.
    pub amd_flow: Option<FlowName>,
    /// The arms of the A/B test; the first is the control.
    pub variants: Vec<VariantSpec>,
    /// The outcomes, outcome groups and survey answers (`question=answer`) that count as a conversion.
    pub conversion: Vec<String>,
}

impl ContentSpec {
    /// True for an IVR, SMS or e-mail campaign.
    pub fn is_agentless(&self) -> bool {
        self.creative.flow.is_some() || self.account.is_some()
    }

    /// The channel of a text campaign.
    pub fn medium(&self) -> Option<Medium> {
        self.account.as_ref().map(AccountId::medium)
    }

    pub fn creative_for(&self, variant: Option<&VariantSpec>) -> Creative {
        let overrides = variant.map(|variant| variant.creative.clone()).unwrap_or_default();
        let base = self.creative.clone();
        Creative {
            flow: overrides.flow.or(base.flow),
            text: overrides.text.or(base.text),
            subject: overrides.subject.or(base.subject),
        }
    }

    /// The campaign's flow or text, and those of its variants.
    pub fn creatives(&self) -> impl Iterator<Item = &Creative> {
        std::iter::once(&self.creative).chain(self.variants.iter().map(|variant| &variant.creative))
    }

    /// Every flow that its calls may start in.
    pub fn entry_flows(&self) -> impl Iterator<Item = &FlowName> {
        self.creatives().filter_map(|creative| creative.flow.as_ref()).chain(&self.quota_flow).chain(&self.amd_flow)
    }
}
