//! Which extension's phone is in which call: derived from the legs of calls, kept so
//! that the state of an agent is known without a search. And which agent sits at which extension.

use crate::acd::agent::AgentRow;
use crate::call::{CallRow, Caller, LegRole, LegRow};
use crate::ids::{AgentId, CallId, Extension, TenantId};
use crate::ivr::speech::Language;
use crate::pbx::dial_plan::{Destination, FeatureCode};
use crate::security::user::UserRow;
use crate::site::Site;
use crate::state::command::Rejection;
use crate::state::{State, TenantKey, Wake};
use crate::time::TimeMs;

/// The feature code that an agent number follows.
const SIGN_IN: &str = "*11";

impl State {
    /// The echo test, if an extension has dialled its code and that means nothing else in the site; else `routed`.
    pub fn or_echo_test(
        &self,
        site: &Site,
        (from, to): (&Caller, &str),
        routed: Destination,
    ) -> Destination {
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

    pub(crate) fn station_of(call: &CallRow, role: &LegRole) -> Option<TenantKey<Extension>> {
        let extension = match role {
            LegRole::Caller => call.from.extension.clone()?,
            LegRole::Extension(extension) | LegRole::Supervisor(extension) => extension.clone(),
            LegRole::Agent(_) | LegRole::Trunk(..) => return None,
        };
        Some((call.tenant.clone(), extension))
    }

    pub(crate) fn occupy_station(&mut self, station: &TenantKey<Extension>, call: CallId) {
        let calls = self.occupied.entry(station.clone()).or_default();
        let was_free = calls.is_empty();
        calls.insert(call);
        if was_free {
            self.touch_station(station);
        }
    }

    /// Frees the phone of an ended leg unless another leg of the call is still there.
    pub(crate) fn vacate_leg(&mut self, id: CallId, role: &LegRole) {
        let Some(call) = self.calls.get(&id) else {
            return;
        };
        let Some(station) = Self::station_of(call, role) else {
            return;
        };
        let still = call.legs.iter().any(|leg| {
            leg.is_live() && Self::station_of(call, &leg.role).as_ref() == Some(&station)
        });
        if still {
            return;
        }
        self.wake_watchers(&station);
        let Some(calls) = self.occupied.get_mut(&station) else {
            return;
        };
        calls.remove(&id);
        if calls.is_empty() {
            self.occupied.remove(&station);
            if let Some(agents) = self.stations.get(&station).cloned() {
                let now: TimeMs = self.meta.now;
                for agent in agents {
                    if let Some(row) = self.agents.get_mut(&(station.0.clone(), agent)) {
                        row.idle_since = row.idle_since.max(now);
                    }
                }
            }
            self.touch_station(&station);
        }
    }

    /// The phone of an extension has changed, which affects the agents who work there.
    pub(crate) fn touch_station(&mut self, station: &TenantKey<Extension>) {
        for agent in self.stations.get(station).into_iter().flatten() {
            self.agents
                .mark_pending(&(station.0.clone(), agent.clone()));
        }
    }

    /// The agent at the far end of a leg.
    pub(crate) fn agent_of_leg(&self, call: &CallRow, leg: &LegRow) -> Option<AgentId> {
        let extension = match &leg.role {
            LegRole::Agent(agent) => return Some(agent.clone()),
            LegRole::Caller => call.from.extension.clone()?,
            LegRole::Extension(extension) | LegRole::Supervisor(extension) => extension.clone(),
            LegRole::Trunk(..) => return None,
        };
        self.signed_in_at(&(call.tenant.clone(), extension))
    }

    /// The agent who is signed in at an extension.
    pub(crate) fn signed_in_at(&self, station: &TenantKey<Extension>) -> Option<AgentId> {
        let is_signed_in = |agent: &&AgentId| {
            let row = self.agents.get(&(station.0.clone(), (*agent).clone()));
            row.is_some_and(|row| row.signed_in)
        };
        self.stations
            .get(station)?
            .iter()
            .find(is_signed_in)
            .cloned()
    }

    /// The user whose agent number follows the sign-in code in a dialled number.
    pub(crate) fn hot_desk_user(&self, dialled: &str) -> Option<&UserRow> {
        let number = dialled.strip_prefix(SIGN_IN)?;
        self.users
            .values()
            .find(|user| user.agent_number.as_deref() == Some(number))
    }

    /// A dialled number as the dial plan sees it, which does not know agent numbers.
    pub fn without_agent_number<'d>(&self, dialled: &'d str) -> &'d str {
        self.hot_desk_user(dialled).map_or(dialled, |_| SIGN_IN)
    }

    /// The prompt language of an agent's first queue, or else of the site.
    pub(crate) fn agent_language(
        &self,
        tenant: &TenantId,
        agent: Option<&TenantKey<AgentId>>,
    ) -> Language {
        let Some(site) = self.site(tenant) else {
            return Language::default();
        };
        let spec = agent.and_then(|(_, agent)| site.agents.get(agent));
        let own = spec.and_then(|spec| spec.queues.iter().find_map(|name| site.queues.get(name)));
        let queue = own.or_else(|| site.queues.values().next());
        queue.map_or_else(Language::default, |queue| queue.treatment.language)
    }

    /// The agent at an extension, for feature codes.
    pub(crate) fn agent_at(&self, station: &TenantKey<Extension>) -> Option<TenantKey<AgentId>> {
        let site = self.site(&station.0)?;
        let agents = self.stations.get(station)?;
        let mut all = agents
            .iter()
            .filter(|agent| site.agents.contains_key(agent));
        let signed_in = agents.iter().find(|agent| {
            self.agents
                .get(&(station.0.clone(), (*agent).clone()))
                .is_some_and(|row| row.signed_in)
        });
        signed_in
            .or_else(|| all.next())
            .map(|agent| (station.0.clone(), agent.clone()))
    }

    /// True for a leg whose far end is this agent: at the phone of the own station, or wherever a queue has
    /// called the agent. Calls at another extension are not the agent's, since anybody could sign in there; only
    /// those are that the agent makes for a campaign, and those at a hot desk.
    pub fn is_agent_leg(&self, call: &CallRow, leg: &LegRow, agent: &AgentRow) -> bool {
        let site = self.site(&agent.tenant);
        let spec = site.and_then(|site| site.agents.get(&agent.id));
        let home = spec.and_then(|spec| spec.extension.as_ref());
        let station = agent.extension.as_ref().filter(|_| agent.signed_in);
        let is_own_task = call
            .task
            .as_ref()
            .is_some_and(|task| task.agent == agent.id);
        let station = station.filter(|station| {
            is_own_task || home == Some(station) || agent.hot_desks_at(station.as_str())
        });
        match &leg.role {
            LegRole::Agent(id) => *id == agent.id,
            LegRole::Extension(extension) => {
                station == Some(extension)
                    || call
                        .receivers
                        .iter()
                        .any(|receiver| receiver.leg == leg.id && receiver.agent == agent.id)
            }
            LegRole::Caller => station.is_some() && call.from.extension.as_ref() == station,
            LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        }
    }

    /// The live leg of an agent in a call: the one that was answered, if there are several.
    pub fn live_agent_leg<'c>(&self, call: &'c CallRow, agent: &AgentRow) -> Option<&'c LegRow> {
        let live = call.legs.iter().filter(|leg| leg.is_live());
        let own = live.filter(|leg| self.is_agent_leg(call, leg, agent));
        own.max_by_key(|leg| leg.answered_at.is_some())
    }

    /// Wakes the nodes that tell the watchers of an extension, if there are any.
    pub(crate) fn wake_watchers(&mut self, extension: &TenantKey<Extension>) {
        if self.watched.contains_key(extension) {
            let (tenant, extension) = extension.clone();
            self.batch.wakes.push(Wake::Watched(tenant, extension));
        }
    }
}

pub(crate) fn unknown_agent(key: &TenantKey<AgentId>) -> Rejection {
    Rejection::NotFound(format!("agent {}", key.1))
}
