//! Campaign settings: who is called, when, how often and by which agents.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{AgentSpec, ContentSpec, DialerSpec, OutcomeRule, RecordRule, Site};
use crate::acd::skill::SkillRule;
use crate::crm::formula::Formula;
use crate::ids::{AgentId, CampaignName, ClientName, HoursName, QueueName, TrunkName};
use crate::number::E164;
use crate::outbound::caller_id::CallerIdPool;
use crate::outbound::dial_result::DialResult;
use crate::time::TimeMs;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiallingMode {
    /// An agent requests the next task, and reviews the customer before dialling.
    #[default]
    Preview,
    /// A free agent is given the next task automatically.
    Progressive,
    /// Dials more calls than there are free agents, within the abandon limit.
    Predictive,
    /// No agents take part. Implied by the campaign's flow or account.
    Agentless,
}

impl DiallingMode {
    /// The dialling modes, in documentation order.
    pub const ALL: [Self; 3] = [Self::Preview, Self::Progressive, Self::Predictive];

    /// The keyword in the site file.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Preview => "preview",
            Self::Progressive => "progressive",
            Self::Predictive => "predictive",
            Self::Agentless => "agentless",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Retry {
    /// The customer is not called again for this task.
    Done,
    /// Retries after this many ms.
    #[serde(rename = "Again")]
    After(u64),
    /// Adds the number to the DNC list, so that no campaign calls it again.
    Never,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct CampaignSpec {
    pub title: String,
    /// 0-based position in the site file. Breaks ties between campaigns that share agents.
    #[serde(rename = "place")]
    pub position: u32,
    pub client: Option<ClientName>,
    /// The queue whose agents work the campaign. They return to its inbound calls when callers are waiting.
    pub queue: Option<QueueName>,
    /// Additional eligible agents. If this is empty and there is no queue, all agents are eligible.
    pub agents: BTreeSet<AgentId>,
    pub skills: SkillRule,
    /// The rule that selects customers; `None` = tasks are added manually, by import or from cases.
    pub when: Option<Formula>,
    /// Calling hours.
    pub hours: HoursName,
    /// Calling hours by E.164 prefix, including `+` and the country code. The longest match wins.
    pub abroad: BTreeMap<String, HoursName>,
    /// Maximum attempts on a customer who does not answer.
    #[default(3)]
    pub attempts: u32,
    /// Delay between attempts, ms.
    #[default(4 * 3_600_000)]
    pub pause_ms: u64,
    /// The retry rule by outcome. A rule for an outcome group applies to all its outcomes.
    pub retry: BTreeMap<String, Retry>,
    /// The retry rule by dial result, for calls that did not reach a person.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub redial: BTreeMap<DialResult, Retry>,
    /// True if the site sets no `pause_s`, in which case each dial result has its own default retry delay.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_default_delays: bool,
    /// Its share of agents that other campaigns also use; `None` = 1.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub weight: Option<u32>,
    /// Skips people who have had this many attempts, from any campaign, within seven days.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub attempts_per_week: Option<u32>,
    /// Daily call cap; `None` = unlimited.
    pub calls_per_day: Option<u32>,
    /// Daily call cap per customer, across all campaigns.
    #[default(2)]
    pub calls_per_customer: u32,
    /// The selection rule adds no tasks while this many are open.
    #[default(1_000)]
    pub open_max: u32,
    /// Delay before the selection rule may add the same customer again, ms; `None` = never.
    pub repeat_ms: Option<u64>,
    /// Restricts its calls to this trunk.
    pub trunk: Option<TrunkName>,
    pub caller_id: Option<String>,
    /// Replaces `caller_id` unless it is empty.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub caller_ids: CallerIdPool,
    /// The name of the agent script.
    #[serde(rename = "guide")]
    pub agent_script: Option<String>,
    /// Its screen pop URL; `None` = that of its queue or client.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pop: Option<String>,
    #[serde(rename = "pace")]
    pub dialling_mode: DiallingMode,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub dialer: DialerSpec,
    /// Its flow or text, AMD, quotas and variants.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub content: ContentSpec,
    /// Whether agents must choose an outcome, if the site defines any.
    #[default(OutcomeRule::Required)]
    pub outcome: OutcomeRule,
    /// Customer key fields that must be set, or skipped with a reason, before wrap-up ends.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub required_fields: Vec<String>,
    /// Wrap-up time, unless the agent overrides it, ms.
    #[default(30_000)]
    pub wrap_ms: u64,
    /// The consent that the calls rely on, copied into each task.
    pub consent: String,
    /// Start of the campaign.
    pub from: Option<TimeMs>,
    /// Exclusive end of the campaign.
    pub until: Option<TimeMs>,
    /// Whether its calls are recorded; `None` = as for its queue or client.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
}

impl CampaignSpec {
    /// True if the agent is eligible for this campaign.
    pub fn admits_agent(&self, id: &AgentId, agent: &AgentSpec) -> bool {
        let serves = |queue: &QueueName| agent.queues.contains(queue);
        let is_member = self.agents.contains(id) || self.queue.as_ref().is_some_and(serves);
        let is_unrestricted = self.agents.is_empty() && self.queue.is_none();
        (is_member || is_unrestricted)
            && self.skills.matches(&agent.skills)
            && self.dialling_mode != DiallingMode::Agentless
    }

    /// The calling hours for a number.
    pub fn hours_of(&self, number: E164) -> &HoursName {
        self.international_hours(number).unwrap_or(&self.hours)
    }

    /// The hours that `abroad` sets for a number.
    pub fn international_hours(&self, number: E164) -> Option<&HoursName> {
        let number = number.to_string();
        let matching = self.abroad.iter();
        let matching = matching.filter(|(prefix, _)| number.starts_with(prefix.as_str()));
        let best = matching.max_by_key(|(prefix, _)| prefix.len());
        best.map(|(_, hours)| hours)
    }

    pub fn all_hours(&self) -> impl Iterator<Item = &HoursName> {
        std::iter::once(&self.hours).chain(self.abroad.values())
    }

    /// The retry rule for this outcome, or else for its most specific group that has one.
    pub fn retry_after(&self, outcome: &str) -> Option<Retry> {
        let mut name = outcome;
        loop {
            if let Some(retry) = self.retry.get(name) {
                return Some(*retry);
            }
            (name, _) = name.rsplit_once('/')?;
        }
    }

    pub fn is_valid_at(&self, now: TimeMs) -> bool {
        self.from.is_none_or(|from| from <= now) && self.until.is_none_or(|until| now < until)
    }
}

impl Site {
    pub fn campaign(&self, name: &CampaignName) -> Option<&CampaignSpec> {
        self.records.campaigns.get(name)
    }

    /// The best number for a campaign's callees to call back: preferably its queue's, never another client's.
    pub fn campaign_callback_number(&self, spec: &CampaignSpec) -> Option<&String> {
        let client = self.client_of_campaign(spec);
        let numbers = self
            .numbers
            .iter()
            .filter(|(number, _)| self.client_of_number(number).is_none_or(|owner| Some(owner) == client));
        let best = numbers.min_by_key(|(_, number)| {
            let is_campaign_queue =
                matches!(&number.target, super::Target::Queue(queue) if Some(queue) == spec.queue.as_ref());
            (!is_campaign_queue, !number.public)
        });
        best.map(|(number, _)| number)
    }

    /// True if calls back to this number would reach another client than the campaign's.
    pub fn is_foreign_caller_id(&self, spec: &CampaignSpec, number: &str) -> bool {
        self.client_of_number(number).is_some_and(|owner| Some(owner) != self.client_of_campaign(spec))
    }

    /// The campaigns that an agent is eligible for, in site file order.
    pub fn campaigns_of(&self, agent: &AgentId) -> Vec<(&CampaignName, &CampaignSpec)> {
        let Some(spec) = self.agents.get(agent) else {
            return Vec::new();
        };
        let all = self.records.campaigns.iter();
        let mut eligible: Vec<_> = all.filter(|(_, campaign)| campaign.admits_agent(agent, spec)).collect();
        eligible.sort_by_key(|(_, campaign)| campaign.position);
        eligible
    }

    /// The queue to which a campaign's calls belong. Another client's queue only supplies agents.
    pub fn queue_of_campaign(&self, name: &CampaignName) -> Option<&QueueName> {
        let campaign = self.campaign(name)?;
        let queue = campaign.queue.as_ref()?;
        let owner = self.client_of_queue(queue);
        (owner.is_none() || owner == self.client_of_campaign(campaign)).then_some(queue)
    }

    /// The campaign's client, or else its queue's.
    pub fn client_of_campaign<'s>(&'s self, campaign: &'s CampaignSpec) -> Option<&'s ClientName> {
        let queue = campaign.queue.as_ref();
        let queue_client = || self.client_of_queue(queue?);
        campaign.client.as_ref().or_else(queue_client)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_rule_falls_back_to_the_outcome_group() {
        let mut campaign = CampaignSpec::default();
        let rules = [("no interest", Retry::Never), ("later", Retry::After(5)), ("later/sold", Retry::Done)];
        campaign.retry = rules.map(|(name, retry)| (name.to_owned(), retry)).into();
        for (outcome, expected) in [
            ("later", Some(Retry::After(5))),
            ("later/in spring/may", Some(Retry::After(5))),
            ("later/sold", Some(Retry::Done)),
            ("laterally", None),
            ("", None),
        ] {
            assert_eq!(campaign.retry_after(outcome), expected, "{outcome}");
        }
    }

    #[test]
    fn calling_hours_use_the_longest_matching_prefix() {
        let mut campaign = CampaignSpec { hours: "office".into(), ..CampaignSpec::default() };
        let overrides = [("+1", "east"), ("+1604", "west")];
        let overrides = overrides.map(|(prefix, hours)| (prefix.to_owned(), HoursName::from(hours)));
        campaign.abroad = overrides.into();
        for (number, expected) in [("+4930123456", "office"), ("+12125550100", "east"), ("+16045550100", "west")] {
            let number: E164 = number.parse().expect("valid number");
            assert_eq!(campaign.hours_of(number).as_str(), expected);
        }
    }

    #[test]
    fn eligibility_requires_membership_and_skills() {
        let mut campaign = CampaignSpec::default();
        let (amy, bob) = (AgentId::from("amy"), AgentId::from("bob"));
        let agent = AgentSpec { queues: BTreeSet::from(["service".into()]), ..AgentSpec::default() };
        assert!(campaign.admits_agent(&amy, &agent), "unrestricted by default");
        campaign.queue = Some("sales".into());
        assert!(!campaign.admits_agent(&amy, &agent));
        campaign.agents.insert(amy.clone());
        assert!(campaign.admits_agent(&amy, &agent) && !campaign.admits_agent(&bob, &agent));
        campaign.queue = Some("service".into());
        assert!(campaign.admits_agent(&bob, &agent));
        campaign.skills = SkillRule::AtLeast("heating".into(), 2);
        assert!(!campaign.admits_agent(&amy, &agent));
    }
}
