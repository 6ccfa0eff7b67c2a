//! The site's case types and valid case owners.

use std::collections::BTreeMap;

use super::Site;
use crate::crm::case::{Case, CaseAction, CaseEffect, CaseOwner, CaseSpec, built_in_kinds};
use crate::ids::{AgentId, KindName, TeamName};

impl Site {
    /// The site's case type with this name, or else the built-in one.
    pub fn case_kind(&self, name: &KindName) -> Option<&CaseSpec> {
        let custom = self.records.cases.get(name);
        custom.or_else(|| built_in_kinds().get(name))
    }

    pub fn case_kinds(&self) -> BTreeMap<&KindName, &CaseSpec> {
        built_in_kinds().iter().chain(&self.records.cases).collect()
    }

    pub fn case_title<'s>(&'s self, name: &'s KindName) -> &'s str {
        let spec = self.case_kind(name);
        spec.map_or(name.as_str(), |spec| spec.title.as_str())
    }

    pub fn case_actions(&self) -> impl Iterator<Item = &CaseAction> {
        self.records.cases.values().flat_map(|spec| &spec.actions)
    }

    /// True if the action would disclose the case to a client that does not own it.
    pub fn is_foreign_action(&self, action: &CaseAction, case: &Case) -> bool {
        let client = match &action.effect {
            CaseEffect::Message(id) => self.accounts.get(id).and_then(|spec| self.client_of_queue(&spec.queue)),
            CaseEffect::Task(name) => self.campaign(name).and_then(|spec| self.client_of_campaign(spec)),
            CaseEffect::Webhook(name) => self.webhooks.get(name).and_then(|spec| spec.client.as_ref()),
            CaseEffect::Assign(CaseOwner::Queue(queue)) => {
                self.client_of_queue(queue).filter(|_| case.content.client.is_some())
            }
            CaseEffect::Assign(_) | CaseEffect::Step(_) | CaseEffect::State(_) | CaseEffect::Lookup(_) => None,
        };
        client.is_some() && client != case.content.client.as_ref()
    }

    pub fn has_owner(&self, owner: &CaseOwner) -> bool {
        match owner {
            CaseOwner::Agent(agent) => self.agents.contains_key(agent),
            CaseOwner::Team(team) => self.has_team(team),
            CaseOwner::Queue(queue) => self.queues.contains_key(queue),
        }
    }

    pub fn has_team(&self, team: &TeamName) -> bool {
        self.agents.values().any(|agent| agent.team.as_ref() == Some(team))
    }

    /// The case owners that an agent acts for: the agent, the agent's team, and each of the agent's queues.
    pub fn owners_of(&self, agent: &AgentId) -> Vec<CaseOwner> {
        let spec = self.agents.get(agent);
        let team = spec.and_then(|spec| spec.team.clone());
        let queues = spec.into_iter().flat_map(|spec| &spec.queues).cloned();
        let agent_owner = CaseOwner::Agent(agent.clone());
        let team = team.map(CaseOwner::Team);
        let queues = queues.map(CaseOwner::Queue);
        std::iter::once(agent_owner).chain(team).chain(queues).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::QueueName;
    use crate::site::AgentSpec;

    #[test]
    fn agent_acts_for_own_team_and_queues() {
        let mut site = Site::default();
        let spec = AgentSpec {
            team: Some("service".into()),
            queues: [QueueName::from("main")].into(),
            ..AgentSpec::default()
        };
        site.agents.insert("anna".into(), spec);
        let owners = site.owners_of(&"anna".into());
        let names: Vec<String> = owners.iter().map(ToString::to_string).collect();
        assert_eq!(names, ["agent:anna", "team:service", "queue:main"]);
        for (owner, exists) in [
            (CaseOwner::Agent("anna".into()), true),
            (CaseOwner::Team("service".into()), true),
            (CaseOwner::Team("sales".into()), false),
            (CaseOwner::Queue("main".into()), false),
        ] {
            assert_eq!(site.has_owner(&owner), exists, "{owner}");
        }
    }

    #[test]
    fn site_case_type_overrides_the_built_in_one() {
        let mut site = Site::default();
        let custom = CaseSpec { title: "Grievance".to_owned(), ..CaseSpec::default() };
        site.records.cases.insert("complaint".into(), custom);
        let names: Vec<&str> = site.case_kinds().into_keys().map(KindName::as_str).collect();
        assert_eq!(names, ["appointment", "complaint", "enquiry", "repair"]);
        assert_eq!(site.case_title(&"complaint".into()), "Grievance");
        assert_eq!(site.case_title(&"gone".into()), "gone");
    }
}
