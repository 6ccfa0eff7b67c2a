//! Campaigns: lists of calls that agents make, with rules about when, how often and by whom.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use super::{AgentSpec, ContentSpec, DialerSpec, OutcomeRule, RecordRule, Site};
use crate::acd::skill::SkillRule;
use crate::crm::formula::Formula;
use crate::ids::{AgentId, CampaignName, ClientName, HoursName, QueueName, TrunkName};
use crate::number::E164;
use crate::outbound::dial_result::DialResult;
use crate::time::TimeMs;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiallingMode {
    /// An agent asks for the next one, and sees the customer before anybody is dialled.
    #[default]
    Preview,
    /// An agent who is free gets the next one without asking.
    Progressive,
    /// More calls ring than agents are free, within the abandon limit.
    Predictive,
    /// No agents take part. It follows from the campaign's flow or account.
    Agentless,
}

impl DiallingMode {
    /// The values of `pace`, in the order documents list them.
    pub const ALL: [Self; 3] = [Self::Preview, Self::Progressive, Self::Predictive];

    /// The word in the site file.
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
    /// Somebody calls again after so many ms.
    Again(u64),
    /// The number is never called again for any campaign.
    Never,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, SmartDefault)]
#[serde(default)]
pub struct CampaignSpec {
    pub title: String,
    /// Place in the order of the site file, from 0. It breaks ties between campaigns that share agents.
    pub place: u32,
    pub client: Option<ClientName>,
    /// Its agents may call, and go back to its callers when some wait.
    pub queue: Option<QueueName>,
    /// Further agents who may call. Without a queue and these, all agents may.
    pub agents: BTreeSet<AgentId>,
    pub skills: SkillRule,
    /// The customers who are to be called; `None` = tasks come by hand, by import or from cases.
    pub when: Option<Formula>,
    /// The hours in which customers may be called.
    pub hours: HoursName,
    /// The same for numbers that begin like this, with `+` and country code. The longest beginning counts.
    pub abroad: BTreeMap<String, HoursName>,
    /// How often a customer is called who does not answer.
    #[default(3)]
    pub attempts: u32,
    /// Pause between two such calls, ms.
    #[default(4 * 3_600_000)]
    pub pause_ms: u64,
    /// The next step by the outcome of a talk. One for a group of outcomes holds for all of them.
    pub retry: BTreeMap<String, Retry>,
    /// The next step by the result of a call that reached nobody.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub redial: BTreeMap<DialResult, Retry>,
    /// The site sets no `pause_s`, so each result has its own default delay.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub has_default_delays: bool,
    /// Its share of the calls of agents whom other campaigns use too; `None` = 1.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub weight: Option<u32>,
    /// It contacts nobody who has had so many attempts, from any campaign, within seven days.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub attempts_per_week: Option<u32>,
    /// Calls that may be made on one day; `None` = without limit.
    pub calls_per_day: Option<u32>,
    /// Calls of all campaigns that one customer may get on a day.
    #[default(2)]
    pub calls_per_customer: u32,
    /// The rule puts nobody on the list while so many tasks are open.
    #[default(1_000)]
    pub open_max: u32,
    /// After so many ms, the rule may put the same customer on the list again; `None` = never.
    pub repeat_ms: Option<u64>,
    /// Calls go out over this trunk only.
    pub trunk: Option<TrunkName>,
    /// The number that customers are shown.
    pub caller_id: Option<String>,
    /// The script that agents see during the talk, by its name.
    pub guide: Option<String>,
    /// Its screen pop URL; `None` = that of its queue or client.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub pop: Option<String>,
    pub pace: DiallingMode,
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub dialer: DialerSpec,
    /// Its flow or text, AMD, quotas and variants.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub content: ContentSpec,
    /// Whether agents have to choose an outcome, if the site has some.
    #[default(OutcomeRule::Forced)]
    pub outcome: OutcomeRule,
    /// Customer key fields that must be set, or skipped with a reason, before wrap-up ends.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub required_fields: Vec<String>,
    /// After-call work, ms, of agents who have no time of their own.
    #[default(30_000)]
    pub wrap_ms: u64,
    /// The consent on which the calls rely. Each task keeps it.
    pub consent: String,
    /// Nobody is called before this time.
    pub from: Option<TimeMs>,
    /// Nobody is called from this time on.
    pub until: Option<TimeMs>,
    /// Whether its calls are recorded; `None` = as for its queue or client.
    #[serde(skip_serializing_if = "crate::encoding::is_default")]
    pub record: Option<RecordRule>,
}

impl CampaignSpec {
    /// True for an agent who may make its calls.
    pub fn admits_agent(&self, id: &AgentId, agent: &AgentSpec) -> bool {
        let serves = |queue: &QueueName| agent.queues.contains(queue);
        let is_meant = self.agents.contains(id) || self.queue.as_ref().is_some_and(serves);
        let is_open = self.agents.is_empty() && self.queue.is_none();
        (is_meant || is_open) && self.skills.matches(&agent.skills) && self.pace != DiallingMode::Agentless
    }

    /// The hours in which a number may be called.
    pub fn hours_of(&self, number: E164) -> &HoursName {
        self.international_hours(number).unwrap_or(&self.hours)
    }

    /// The hours that `abroad` sets for a number.
    pub fn international_hours(&self, number: E164) -> Option<&HoursName> {
        let number = number.to_string();
        let fits = self.abroad.iter();
        let fits = fits.filter(|(beginning, _)| number.starts_with(beginning.as_str()));
        let best = fits.max_by_key(|(beginning, _)| beginning.len());
        best.map(|(_, hours)| hours)
    }

    pub fn all_hours(&self) -> impl Iterator<Item = &HoursName> {
        std::iter::once(&self.hours).chain(self.abroad.values())
    }

    /// The next step after a talk with this outcome: as the site says for the outcome, or else for the smallest
    /// of its groups that is named.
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
            let is_own = matches!(&number.target, super::Target::Queue(queue) if Some(queue) == spec.queue.as_ref());
            (!is_own, !number.public)
        });
        best.map(|(number, _)| number)
    }

    /// The campaigns for which an agent may call, in the order of the site file.
    pub fn campaigns_of(&self, agent: &AgentId) -> Vec<(&CampaignName, &CampaignSpec)> {
        let Some(spec) = self.agents.get(agent) else {
            return Vec::new();
        };
        let all = self.records.campaigns.iter();
        let mut own: Vec<_> = all.filter(|(_, one)| one.admits_agent(agent, spec)).collect();
        own.sort_by_key(|(_, one)| one.place);
        own
    }

    /// The queue to which a campaign's calls belong. Another client's queue only supplies agents.
    pub fn queue_of_campaign(&self, name: &CampaignName) -> Option<&QueueName> {
        let campaign = self.campaign(name)?;
        let queue = campaign.queue.as_ref()?;
        let owner = self.client_of_queue(queue);
        (owner.is_none() || owner == self.client_of_campaign(campaign)).then_some(queue)
    }

    /// The client company for which the calls of a campaign are made: its own, or that of its queue.
    pub fn client_of_campaign<'s>(&'s self, campaign: &'s CampaignSpec) -> Option<&'s ClientName> {
        let queue = campaign.queue.as_ref();
        let of_queue = || self.client_of_queue(queue?);
        campaign.client.as_ref().or_else(of_queue)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outcome_follows_its_own_rule_or_that_of_its_group() {
        let mut campaign = CampaignSpec::default();
        let rules = [("no interest", Retry::Never), ("later", Retry::Again(5)), ("later/sold", Retry::Done)];
        campaign.retry = rules.map(|(name, retry)| (name.to_owned(), retry)).into();
        for (outcome, wanted) in [
            ("later", Some(Retry::Again(5))),
            ("later/in spring/may", Some(Retry::Again(5))),
            ("later/sold", Some(Retry::Done)),
            ("laterally", None),
            ("", None),
        ] {
            assert_eq!(campaign.retry_after(outcome), wanted, "{outcome}");
        }
    }

    #[test]
    fn numbers_abroad_have_hours_of_their_own() {
        let mut campaign = CampaignSpec { hours: "office".into(), ..CampaignSpec::default() };
        let abroad = [("+1", "east"), ("+1604", "west")];
        let abroad = abroad.map(|(beginning, hours)| (beginning.to_owned(), HoursName::from(hours)));
        campaign.abroad = abroad.into();
        for (number, wanted) in [("+4930123456", "office"), ("+12125550100", "east"), ("+16045550100", "west")] {
            let number: E164 = number.parse().expect("a number");
            assert_eq!(campaign.hours_of(number).as_str(), wanted);
        }
    }

    #[test]
    fn agents_of_the_queue_may_call_if_they_have_the_skills() {
        let mut campaign = CampaignSpec::default();
        let (amy, bob) = (AgentId::from("amy"), AgentId::from("bob"));
        let agent = AgentSpec { queues: BTreeSet::from(["service".into()]), ..AgentSpec::default() };
        assert!(campaign.admits_agent(&amy, &agent), "no rule says who may call");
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
