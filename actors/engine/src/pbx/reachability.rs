//! Phone reachability, from qualify probes and call failures.

use strowger_model::acd::agent::AgentRow;
use strowger_model::call::Cause;
use strowger_model::command::{PhoneProbeResult, Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AgentId, Extension, TenantKey};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::phone::{PhoneName, UnreachablePhoneRow};
use strowger_model::pbx::registration::Binding;
use strowger_model::site::Site;

use crate::Engine;

impl Engine {
    pub(crate) fn update_phone_reachability(&mut self, result: PhoneProbeResult) -> Reply {
        let key = (result.tenant, result.phone);
        let site = self.site(&key.0);
        if !site.is_some_and(|site| is_qualified(site, &key.1)) {
            return Reply::Refused(Rejection::NotFound(key.1.to_string()));
        }
        let Some(contact) = result.contact else {
            self.set_phone_reachability(key, result.failed);
            return Reply::Done;
        };
        if let PhoneName::Extension(extension) = key.1 {
            let is_probed = |binding: &Binding| binding.contact == contact;
            self.set_contacts_unresponsive(&(key.0, extension), is_probed, result.failed.is_some());
        }
        Reply::Done
    }

    /// Marks an extension as reachable because one of its phones has booted or is in use, even if an earlier phone at
    /// that extension had failed.
    pub(crate) fn mark_phone_reachable(&mut self, station: &TenantKey<Extension>) {
        let phone = PhoneName::Extension(station.1.clone());
        self.set_phone_reachability((station.0.clone(), phone), None);
        for agent in self.state.stations.get(station).cloned().unwrap_or_default() {
            let key = (station.0.clone(), agent);
            let is_backing_off = |agent: &AgentRow| agent.unreachable_until.is_some();
            if self.state.agents.get(&key).is_some_and(is_backing_off)
                && let Some(agent) = self.state.agents.get_mut(&key)
            {
                agent.unreachable_until = None;
            }
        }
    }

    fn set_phone_reachability(&mut self, key: TenantKey<PhoneName>, failed: Option<u16>) {
        let (was_unreachable, now) = (self.state.unreachable_phones.contains_key(&key), self.state.meta.now);
        match failed {
            Some(status) if !was_unreachable => {
                let row = UnreachablePhoneRow { tenant: key.0.clone(), phone: key.1.clone(), status, since: now };
                let fields = [("reason", Value::from(row.reason()))];
                self.event("phone.failed", &key.1, fields);
                self.state.unreachable_phones.insert(row);
            }
            None if was_unreachable => {
                self.state.unreachable_phones.remove(&key);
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
                self.state.agents.mark_pending(&(key.0.clone(), agent.clone()));
            }
        }
    }

    pub(crate) fn clear_phone_failure(&mut self, key: &TenantKey<PhoneName>) {
        if self.state.unreachable_phones.remove(key).is_some() {
            self.touch_phone(key);
        }
    }

    /// Handles the failure of an offer to an agent's phone. A phone monitored by qualify probes is marked unreachable
    /// until it answers one; any other phone gets a backoff period.
    pub(crate) fn phone_failed(&mut self, key: &TenantKey<AgentId>, cause: Cause) {
        // Running out of our own ports is not the phone's failure.
        let is_unreachable = matches!(cause.status, 408 | 503) && cause != Cause::CONGESTION;
        match self.qualified_phone(key).filter(|_| is_unreachable) {
            Some(phone) => self.set_phone_reachability(phone, Some(cause.status)),
            None => self.back_off_phone(key),
        }
    }

    /// Handles the loss of an agent's phone mid-call. For a phone monitored by qualify probes, they have already shown
    /// whether it is down or has rebooted. Any other phone gets a backoff period.
    pub(crate) fn phone_lost_in_call(&mut self, key: &TenantKey<AgentId>) {
        if self.qualified_phone(key).is_none() {
            self.back_off_phone(key);
        }
    }

    pub(crate) fn has_external_phone(&self, key: &TenantKey<AgentId>) -> bool {
        self.agent_spec(key).is_some_and(|spec| spec.external.number.is_some())
    }

    /// The agent's most preferred phone among those monitored by qualify probes.
    fn qualified_phone(&self, key: &TenantKey<AgentId>) -> Option<TenantKey<PhoneName>> {
        // An external number cannot be probed, and without a backoff it would be redialled immediately.
        if self.has_external_phone(key) {
            return None;
        }
        let (row, site) = self.state.agents.get(key).zip(self.site(&key.0))?;
        let mut phones = self.phones_of(row).into_iter();
        phones.find(|phone| is_qualified(site, &phone.1))
    }

    /// Clears the failures of phones that the new site no longer qualifies.
    pub(crate) fn reconcile_phone_probes(&mut self, site: &Site) {
        let obsolete = self
            .state
            .unreachable_phones
            .keys_if(|(tenant, phone), _| *tenant == site.tenant && !is_qualified(site, phone));
        for key in obsolete {
            self.clear_phone_failure(&key);
        }
    }

    /// Stops offering calls to an agent's failed phone for a while.
    fn back_off_phone(&mut self, key: &TenantKey<AgentId>) {
        let until = self.state.meta.now.plus(limits::UNREACHABLE_MS);
        let Some(agent) = self.state.agents.get_mut(key) else {
            return;
        };
        agent.unreachable_until = Some(until);
        self.state.set_deadline(until, Deadline::Agent(key.0.clone(), key.1.clone()));
    }

    /// Records whether the matching contacts responded to their last request.
    pub(crate) fn set_contacts_unresponsive(
        &mut self,
        key: &TenantKey<Extension>,
        predicate: impl Fn(&Binding) -> bool,
        is_unresponsive: bool,
    ) {
        let needs_update = |binding: &Binding| predicate(binding) && binding.is_unresponsive != is_unresponsive;
        let row = self.state.registrations.get(key);
        if !row.is_some_and(|row| row.bindings.iter().any(needs_update)) {
            return;
        }
        let row = self.state.registrations.get_mut(key);
        let bindings = row.into_iter().flat_map(|row| &mut row.bindings);
        for binding in bindings.filter(|binding| needs_update(binding)) {
            binding.is_unresponsive = is_unresponsive;
        }
    }
}

fn is_qualified(site: &Site, phone: &PhoneName) -> bool {
    match phone {
        PhoneName::Extension(extension) => site.extensions.get(extension).is_some_and(|spec| spec.qualify_s != Some(0)),
        PhoneName::Agent(agent) => {
            site.agents.get(agent).is_some_and(|spec| spec.qualify_s > 0 && spec.contact.is_some())
        }
    }
}
