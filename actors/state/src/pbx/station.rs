//! Maps agents to their extensions (stations).

use strowger_model::acd::agent::AgentRow;
use strowger_model::call::{CallRow, Caller, LegRole, LegRow};
use strowger_model::command::Rejection;
use strowger_model::ids::{AgentId, Extension, TenantKey};
use strowger_model::pbx::dial_plan::{Destination, FeatureCode};
use strowger_model::security::user::UserRow;
use strowger_model::site::Site;

use crate::State;

/// The sign-in feature code, followed by an agent number.
const SIGN_IN: &str = "*11";

impl State {
    /// Returns the echo test if an extension dialled its code and the site has no other use for that number; otherwise
    /// `routed`.
    pub fn or_echo_test(&self, site: &Site, (from, to): (&Caller, &str), routed: Destination) -> Destination {
        let is_echo = !to.is_empty()
            && to == site.codes.echo_test
            && matches!(routed, Destination::Refused(_) | Destination::Trunk { .. })
            && !site.numbers.contains_key(to)
            && self.has_level(3);
        match from.extension.as_ref().filter(|_| is_echo) {
            Some(extension) => Destination::Code(FeatureCode::EchoTest, extension.clone()),
            None => routed,
        }
    }

    pub fn station_of(call: &CallRow, role: &LegRole) -> Option<TenantKey<Extension>> {
        let extension = match role {
            LegRole::Caller => call.from.extension.clone()?,
            LegRole::Extension(extension) | LegRole::Supervisor(extension) => extension.clone(),
            LegRole::Agent(_) | LegRole::Trunk(..) => return None,
        };
        Some((call.tenant.clone(), extension))
    }

    pub fn agent_of_leg(&self, call: &CallRow, leg: &LegRow) -> Option<AgentId> {
        let extension = match &leg.role {
            LegRole::Agent(agent) => return Some(agent.clone()),
            LegRole::Caller => call.from.extension.clone()?,
            LegRole::Extension(extension) | LegRole::Supervisor(extension) => extension.clone(),
            LegRole::Trunk(..) => return None,
        };
        self.signed_in_at(&(call.tenant.clone(), extension))
    }

    pub fn signed_in_at(&self, station: &TenantKey<Extension>) -> Option<AgentId> {
        let is_signed_in = |agent: &&AgentId| {
            let row = self.agents.get(&(station.0.clone(), (*agent).clone()));
            row.is_some_and(|row| row.signed_in)
        };
        self.stations.get(station)?.iter().find(is_signed_in).cloned()
    }

    /// The user whose agent number follows the sign-in code in a dialled number.
    pub fn hot_desk_user(&self, dialled: &str) -> Option<&UserRow> {
        let number = dialled.strip_prefix(SIGN_IN)?;
        self.users.values().find(|user| user.agent_number.as_deref() == Some(number))
    }

    /// Strips the agent number from a sign-in code, since the dial plan does not know agent numbers.
    pub fn without_agent_number<'d>(&self, dialled: &'d str) -> &'d str {
        self.hot_desk_user(dialled).map_or(dialled, |_| SIGN_IN)
    }

    /// The agent at an extension, for feature codes.
    pub fn agent_at(&self, station: &TenantKey<Extension>) -> Option<TenantKey<AgentId>> {
        let site = self.site(&station.0)?;
        let agents = self.stations.get(station)?;
        let mut configured = agents.iter().filter(|agent| site.agents.contains_key(agent));
        let signed_in = agents
            .iter()
            .find(|agent| self.agents.get(&(station.0.clone(), (*agent).clone())).is_some_and(|row| row.signed_in));
        signed_in.or_else(|| configured.next()).map(|agent| (station.0.clone(), agent.clone()))
    }

    /// True if a leg belongs to this agent: a queue rang the agent on it, or it is at the agent's home extension.
    /// Anyone could sign in at another extension, so legs there count only for the agent's own campaign calls, or if
    /// the agent is hot desking there.
    pub fn is_agent_leg(&self, call: &CallRow, leg: &LegRow, agent: &AgentRow) -> bool {
        let site = self.site(&agent.tenant);
        let spec = site.and_then(|site| site.agents.get(&agent.id));
        let home = spec.and_then(|spec| spec.extension.as_ref());
        let station = agent.extension.as_ref().filter(|_| agent.signed_in);
        let is_own_task = call.task.as_ref().is_some_and(|task| task.agent == agent.id);
        let station =
            station.filter(|station| is_own_task || home == Some(station) || agent.hot_desks_at(station.as_str()));
        match &leg.role {
            LegRole::Agent(id) => *id == agent.id,
            LegRole::Extension(extension) => {
                station == Some(extension)
                    || call.receivers.iter().any(|receiver| receiver.leg == leg.id && receiver.agent == agent.id)
            }
            LegRole::Caller => station.is_some() && call.from.extension.as_ref() == station,
            LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        }
    }

    /// An agent's live leg in a call, preferring an answered one.
    pub fn live_agent_leg<'c>(&self, call: &'c CallRow, agent: &AgentRow) -> Option<&'c LegRow> {
        let live = call.legs.iter().filter(|leg| leg.is_live());
        let agent_legs = live.filter(|leg| self.is_agent_leg(call, leg, agent));
        agent_legs.max_by_key(|leg| leg.answered_at.is_some())
    }
}

pub fn unknown_agent(key: &TenantKey<AgentId>) -> Rejection {
    Rejection::NotFound(format!("agent {}", key.1))
}
