//! Phones that stop answering and answer again.

use crate::acd::agent::{AgentRow, AgentState, PhoneState};
use crate::call::{Cause, LegRole, LegRow};
use crate::ids::{AgentId, Extension};
use crate::limits;
use crate::operations::event::Value;
use crate::pbx::phone::{PhoneName, UnreachablePhoneRow};
use crate::pbx::registration::Binding;
use crate::site::Site;
use crate::state::command::{PhoneProbeResult, Rejection, Reply};
use crate::state::{Deadline, State, TenantKey};

impl State {
    /// True if the site asks for OPTIONS probes of this extension, whether or not an agent works there.
    pub fn has_qualify(&self, (tenant, extension): &TenantKey<Extension>) -> bool {
        self.site(tenant)
            .and_then(|site| site.extensions.get(extension)?.qualify_s)
            > Some(0)
    }

    /// True while this phone is known not to answer.
    pub fn is_phone_unreachable(&self, phone: &TenantKey<PhoneName>) -> bool {
        self.failing.contains_key(phone)
    }

    /// True while the phone of this extension is known not to answer.
    pub(crate) fn is_station_unreachable(&self, station: &TenantKey<Extension>) -> bool {
        let phone = PhoneName::Extension(station.1.clone());
        self.is_phone_unreachable(&(station.0.clone(), phone))
    }

    /// Why an agent has no phone, in words.
    pub fn no_phone_reason(&self, agent: &AgentRow) -> String {
        let own = self.phones_of(agent);
        let failing = own.iter().find_map(|phone| self.failing.get(phone));
        match failing {
            Some(row) => row.reason(),
            None if agent.unreachable_until.is_some() => String::from("phone failed"),
            None => String::from("not registered"),
        }
    }

    /// The phones an agent works with, best first.
    fn phones_of(&self, agent: &AgentRow) -> Vec<TenantKey<PhoneName>> {
        let station = agent.extension.clone().map(PhoneName::Extension);
        let own = PhoneName::Agent(agent.id.clone());
        let phones = station.into_iter().chain([own]);
        phones.map(|phone| (agent.tenant.clone(), phone)).collect()
    }

    /// A phone was seen to answer again, or to answer no more.
    pub(crate) fn update_phone_reachability(&mut self, seen: PhoneProbeResult) -> Reply {
        let key = (seen.tenant, seen.phone);
        let site = self.site(&key.0);
        if !site.is_some_and(|site| is_checked(site, &key.1)) {
            return Reply::Refused(Rejection::NotFound(key.1.to_string()));
        }
        let Some(contact) = seen.contact else {
            self.note_phone(key, seen.failed);
            return Reply::Done;
        };
        if let PhoneName::Extension(extension) = key.1 {
            let is_asked = |binding: &Binding| binding.contact == contact;
            self.set_contacts_unresponsive(&(key.0, extension), is_asked, seen.failed.is_some());
        }
        Reply::Done
    }

    /// A phone of this extension has started, or somebody uses it: it is there, even if the one before was not.
    pub(crate) fn mark_phone_reachable(&mut self, station: &TenantKey<Extension>) {
        let phone = PhoneName::Extension(station.1.clone());
        self.note_phone((station.0.clone(), phone), None);
        for agent in self.stations.get(station).cloned().unwrap_or_default() {
            let key = (station.0.clone(), agent);
            let rests = |agent: &AgentRow| agent.unreachable_until.is_some();
            if self.agents.get(&key).is_some_and(rests)
                && let Some(agent) = self.agents.get_mut(&key)
            {
                agent.unreachable_until = None;
            }
        }
    }

    fn note_phone(&mut self, key: TenantKey<PhoneName>, failed: Option<u16>) {
        let (known, now) = (self.failing.contains_key(&key), self.meta.now);
        match failed {
            Some(status) if !known => {
                let row = UnreachablePhoneRow {
                    tenant: key.0.clone(),
                    phone: key.1.clone(),
                    status,
                    since: now,
                };
                let fields = [("reason", Value::from(row.reason()))];
                self.event("phone.failed", &key.1, fields);
                self.failing.insert(row);
            }
            None if known => {
                self.failing.remove(&key);
                self.event("phone.answers", &key.1, []);
            }
            _ => return,
        }
        self.touch_phone(&key);
    }

    fn touch_phone(&mut self, key: &TenantKey<PhoneName>) {
        match &key.1 {
            PhoneName::Extension(extension) => {
                self.touch_station(&(key.0.clone(), extension.clone()));
            }
            PhoneName::Agent(agent) => {
                self.agents.mark_pending(&(key.0.clone(), agent.clone()));
            }
        }
    }

    /// Forgets that a phone fails, because it is gone.
    pub(crate) fn clear_phone_failure(&mut self, key: &TenantKey<PhoneName>) {
        if self.failing.remove(key).is_some() {
            self.touch_phone(key);
        }
    }

    /// The phone of an agent failed an offer. If the site checks the phone, the agent has no phone
    /// until it answers again; any other phone is not rung for a while.
    pub(crate) fn phone_failed(&mut self, key: &TenantKey<AgentId>, cause: Cause) {
        // A lack of our own ports says nothing about the phone.
        let says = matches!(cause.status, 408 | 503) && cause != Cause::CONGESTION;
        match self.checked_phone(key).filter(|_| says) {
            Some(phone) => self.note_phone(phone, Some(cause.status)),
            None => self.rest_phone(key),
        }
    }

    /// The phone of an agent has died in a talk. If the site checks the phone, it is known by now whether it is
    /// away or has started again. Any other phone is not rung for a while.
    pub(crate) fn phone_lost_in_call(&mut self, key: &TenantKey<AgentId>) {
        if self.checked_phone(key).is_none() {
            self.rest_phone(key);
        }
    }

    pub(crate) fn has_outside_phone(&self, key: &TenantKey<AgentId>) -> bool {
        let spec = self.site(&key.0).and_then(|site| site.agents.get(&key.1));
        spec.is_some_and(|spec| spec.outside.number.is_some())
    }

    /// The best of an agent's phones that the site checks.
    fn checked_phone(&self, key: &TenantKey<AgentId>) -> Option<TenantKey<PhoneName>> {
        // No probe reaches an outside number, which would otherwise be redialled at once.
        if self.has_outside_phone(key) {
            return None;
        }
        let (row, site) = self.agents.get(key).zip(self.site(&key.0))?;
        let mut own = self.phones_of(row).into_iter();
        own.find(|phone| is_checked(site, &phone.1))
    }

    /// Forgets phones that a changed site checks no more.
    pub(crate) fn reconcile_phone_probes(&mut self, site: &Site) {
        let gone: Vec<TenantKey<PhoneName>> = self
            .failing
            .keys()
            .filter(|(of, phone)| *of == site.tenant && !is_checked(site, phone))
            .cloned()
            .collect();
        for key in gone {
            self.clear_phone_failure(&key);
        }
    }

    /// The state of an agent's phone.
    pub fn phone_state(&self, agent: &AgentRow) -> PhoneState {
        self.phone_state_where(agent, |extension| self.is_reachable(extension))
    }

    /// The state of an agent's phone by the rows alone, whatever the time is.
    pub(crate) fn stored_phone_state(&self, agent: &AgentRow) -> PhoneState {
        self.phone_state_where(agent, |extension| {
            self.registrations.contains_key(extension) || self.has_static_contact(extension)
        })
    }

    fn phone_state_where(
        &self,
        agent: &AgentRow,
        is_reachable: impl Fn(&TenantKey<Extension>) -> bool,
    ) -> PhoneState {
        let spec = self
            .site(&agent.tenant)
            .and_then(|site| site.agents.get(&agent.id));
        let fixed = spec.is_some_and(|spec| spec.contact.is_some() || !spec.devices.is_empty());
        let key = agent
            .extension
            .clone()
            .map(|number| (agent.tenant.clone(), number));
        let own_call = match &agent.activity {
            crate::acd::agent::AgentActivity::Talking(call)
            | crate::acd::agent::AgentActivity::Offered(call) => Some(*call),
            _ => None,
        };
        if let Some(call) = own_call.and_then(|call| self.calls.get(&call)) {
            // Of several, each holds for itself alone, and so does a supervisor who listens.
            let role = LegRole::Agent(agent.id.clone());
            let holds =
                |leg: &LegRow| leg.role == role || !(call.is_multiparty() || leg.is_monitor());
            let mut held = call.legs.iter().filter(|leg| leg.is_live() && leg.held);
            return if held.any(holds) {
                PhoneState::Held
            } else {
                PhoneState::Free
            };
        }
        let own = (agent.tenant.clone(), PhoneName::Agent(agent.id.clone()));
        match key {
            Some(key) if self.occupied.contains_key(&key) => PhoneState::Busy,
            Some(key) if is_reachable(&key) && !self.is_station_unreachable(&key) => {
                PhoneState::Free
            }
            _ if spec.is_some_and(|spec| spec.outside.number.is_some()) => PhoneState::Free,
            _ if fixed && !self.is_phone_unreachable(&own) => PhoneState::Free,
            _ => PhoneState::Unreachable,
        }
    }

    /// The state of an agent to show.
    pub fn agent_state(&self, agent: &AgentRow) -> AgentState {
        match agent.state(self.phone_state(agent)) {
            // Training must not count towards occupancy.
            AgentState::Talking if self.is_in_training(agent) => AgentState::Paused,
            state => state,
        }
    }

    /// True if the agent's only call is a training call.
    pub fn is_in_training(&self, agent: &AgentRow) -> bool {
        let is_idle =
            agent.activity == crate::acd::agent::AgentActivity::Idle && !agent.inbox.blocks_calls();
        let station = agent.extension.as_ref().filter(|_| is_idle);
        let calls = station.and_then(|at| self.occupied.get(&(agent.tenant.clone(), at.clone())));
        calls.is_some_and(|calls| {
            calls
                .iter()
                .all(|id| self.calls.get(id).is_some_and(|call| call.is_training()))
        })
    }

    /// The reason code of a Not ready agent.
    pub fn not_ready_reason(&self, agent: &AgentRow) -> Option<String> {
        let training = || {
            self.is_in_training(agent)
                .then(|| crate::training::TRAINING.to_owned())
        };
        agent.paused.clone().or_else(training)
    }

    /// The agent's phone failed: it is not rung for a while.
    fn rest_phone(&mut self, key: &TenantKey<AgentId>) {
        let until = self.meta.now.plus(limits::UNREACHABLE_MS);
        let Some(agent) = self.agents.get_mut(key) else {
            return;
        };
        agent.unreachable_until = Some(until);
        self.set_deadline(until, Deadline::Agent(key.0.clone(), key.1.clone()));
    }

    /// Notes whether contacts of an extension have answered what was sent to them last.
    pub(crate) fn set_contacts_unresponsive(
        &mut self,
        key: &TenantKey<Extension>,
        is_meant: impl Fn(&Binding) -> bool,
        is_silent: bool,
    ) {
        let changes = |binding: &Binding| is_meant(binding) && binding.is_silent != is_silent;
        let row = self.registrations.get(key);
        if !row.is_some_and(|row| row.bindings.iter().any(changes)) {
            return;
        }
        let row = self.registrations.get_mut(key);
        let bindings = row.into_iter().flat_map(|row| &mut row.bindings);
        for binding in bindings.filter(|binding| changes(binding)) {
            binding.is_silent = is_silent;
        }
    }
}

/// True when the site wants this phone checked.
fn is_checked(site: &Site, phone: &PhoneName) -> bool {
    match phone {
        PhoneName::Extension(extension) => site
            .extensions
            .get(extension)
            .is_some_and(|spec| spec.qualify_s != Some(0)),
        PhoneName::Agent(agent) => site
            .agents
            .get(agent)
            .is_some_and(|spec| spec.qualify_s > 0 && spec.contact.is_some()),
    }
}
