//! Whether a phone is reachable, and the agent state that follows from it.

use strowger_model::acd::agent::{AgentRow, AgentState, PhoneState};
use strowger_model::call::{LegRole, LegRow};
use strowger_model::ids::{Extension, TenantKey};
use strowger_model::pbx::phone::PhoneName;

use crate::State;

impl State {
    /// True if the site enables OPTIONS probes of this extension, whether or not an agent is signed in there.
    pub fn has_qualify(&self, (tenant, extension): &TenantKey<Extension>) -> bool {
        self.site(tenant).and_then(|site| site.extensions.get(extension)?.qualify_s) > Some(0)
    }

    pub fn is_phone_unreachable(&self, phone: &TenantKey<PhoneName>) -> bool {
        self.unreachable_phones.contains_key(phone)
    }

    pub fn is_station_unreachable(&self, station: &TenantKey<Extension>) -> bool {
        let phone = PhoneName::Extension(station.1.clone());
        self.is_phone_unreachable(&(station.0.clone(), phone))
    }

    pub fn no_phone_reason(&self, agent: &AgentRow) -> String {
        let phones = self.phones_of(agent);
        let failing = phones.iter().find_map(|phone| self.unreachable_phones.get(phone));
        match failing {
            Some(row) => row.reason(),
            None if agent.unreachable_until.is_some() => String::from("phone failed"),
            None => String::from("not registered"),
        }
    }

    /// An agent's phones, in order of preference.
    pub fn phones_of(&self, agent: &AgentRow) -> Vec<TenantKey<PhoneName>> {
        let station = agent.extension.clone().map(PhoneName::Extension);
        let agent_phone = PhoneName::Agent(agent.id.clone());
        let phones = station.into_iter().chain([agent_phone]);
        phones.map(|phone| (agent.tenant.clone(), phone)).collect()
    }

    pub fn phone_state(&self, agent: &AgentRow) -> PhoneState {
        self.phone_state_where(agent, |extension| self.is_reachable(extension))
    }

    /// An agent's phone state from the rows alone, independent of the current time.
    pub fn stored_phone_state(&self, agent: &AgentRow) -> PhoneState {
        self.phone_state_where(agent, |extension| {
            self.registrations.contains_key(extension) || self.has_static_contact(extension)
        })
    }

    fn phone_state_where(&self, agent: &AgentRow, is_reachable: impl Fn(&TenantKey<Extension>) -> bool) -> PhoneState {
        let spec = self.site(&agent.tenant).and_then(|site| site.agents.get(&agent.id));
        let fixed = spec.is_some_and(|spec| spec.contact.is_some() || !spec.devices.is_empty());
        let key = agent.extension.clone().map(|number| (agent.tenant.clone(), number));
        let current_call = match &agent.activity {
            strowger_model::acd::agent::AgentActivity::Talking(call)
            | strowger_model::acd::agent::AgentActivity::Offered(call) => Some(*call),
            _ => None,
        };
        if let Some(call) = current_call.and_then(|call| self.calls.get(&call)) {
            // A hold by another party does not put the agent on hold if the call is a multiparty call, or if that party
            // is a monitoring supervisor.
            let role = LegRole::Agent(agent.id.clone());
            let holds = |leg: &LegRow| leg.role == role || !(call.is_multiparty() || leg.is_monitor());
            let mut held = call.legs.iter().filter(|leg| leg.is_live() && leg.held);
            return if held.any(holds) { PhoneState::Held } else { PhoneState::Free };
        }
        let agent_phone = (agent.tenant.clone(), PhoneName::Agent(agent.id.clone()));
        match key {
            Some(key) if self.extension_calls.contains_key(&key) => PhoneState::Busy,
            Some(key) if is_reachable(&key) && !self.is_station_unreachable(&key) => PhoneState::Free,
            _ if spec.is_some_and(|spec| spec.external.number.is_some()) => PhoneState::Free,
            _ if fixed && !self.is_phone_unreachable(&agent_phone) => PhoneState::Free,
            _ => PhoneState::Unreachable,
        }
    }

    /// An agent's displayed state.
    pub fn agent_state(&self, agent: &AgentRow) -> AgentState {
        match agent.state(self.phone_state(agent)) {
            // Training must not count towards occupancy.
            AgentState::Talking if self.is_in_training(agent) => AgentState::Paused,
            state => state,
        }
    }

    /// True if the agent's only call is a training call.
    pub fn is_in_training(&self, agent: &AgentRow) -> bool {
        let is_idle = agent.activity == strowger_model::acd::agent::AgentActivity::Idle && !agent.inbox.blocks_calls();
        let station = agent.extension.as_ref().filter(|_| is_idle);
        let calls = station.and_then(|at| self.extension_calls.get(&(agent.tenant.clone(), at.clone())));
        calls.is_some_and(|calls| calls.iter().all(|id| self.calls.get(id).is_some_and(|call| call.is_training())))
    }

    /// The reason code of a Not ready agent.
    pub fn not_ready_reason(&self, agent: &AgentRow) -> Option<String> {
        let training = || self.is_in_training(agent).then(|| strowger_model::training::TRAINING.to_owned());
        agent.paused.clone().or_else(training)
    }
}
