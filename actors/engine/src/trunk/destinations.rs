//! Reachability of trunk destinations, learnt from calls and, if qualify is enabled, from OPTIONS probes.

use strowger_model::command::{DestinationProbeResult, Rejection, Reply};
use strowger_model::ids::{TenantKey, TrunkName};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::site::{Site, TrunkAuth};
use strowger_model::trunk::{Destination, TrunkReachability, TrunkRow};

use crate::Engine;

impl Engine {
    /// Whether calls should try every other destination first. Without qualify, a failed destination is tried again
    /// after a cooldown, since its recovery would otherwise go unnoticed.
    pub(crate) fn is_destination_avoided(&self, site: &Site, trunk: &TenantKey<TrunkName>, destination: &str) -> bool {
        let row = self.state.trunks.get(trunk);
        let health = row.and_then(|row| row.destinations.get(destination));
        let is_qualified = site.trunks.get(&trunk.1).is_some_and(|spec| spec.qualify_s > 0);
        let is_down = health.is_some_and(|health| {
            let is_cooling_down = self.state.meta.now.since(health.failed_at) < limits::DESTINATION_COOLDOWN_MS;
            health.reach == TrunkReachability::Down && (is_qualified || is_cooling_down)
        });
        is_down || self.is_unregistered(trunk)
    }

    pub(crate) fn record_destination_probe(&mut self, result: DestinationProbeResult) -> Reply {
        let key = (result.tenant, result.trunk);
        let spec = self.trunk_spec(&key);
        let is_qualified = spec.is_some_and(|spec| {
            let mut destinations = spec.destinations.iter();
            spec.qualify_s > 0 && destinations.any(|choice| choice.value == result.destination)
        });
        if !is_qualified {
            return Reply::Refused(Rejection::NotFound(result.destination));
        }
        match result.failed {
            None => self.mark_destination_up(&key, &result.destination, true),
            Some(status) => {
                let failures = limits::DESTINATION_FAILURES;
                self.mark_destination_down(&key, &result.destination, (status, failures), true);
            }
        }
        Reply::Done
    }

    pub(crate) fn mark_destination_up(&mut self, trunk: &TenantKey<TrunkName>, destination: &str, by_probe: bool) {
        let now = self.state.meta.now;
        let row = self.state.trunks.get(trunk);
        let health = row.and_then(|row| row.destinations.get(destination));
        if health.is_some_and(|health| health.reach == TrunkReachability::Up && health.failures == 0) {
            return;
        }
        let was_down = health.is_some_and(|health| health.reach == TrunkReachability::Down);
        let since = health.filter(|health| health.reach == TrunkReachability::Up);
        let since = since.map_or(now, |health| health.since);
        let failed_at = health.map_or(now, |health| health.failed_at);
        let healthy =
            Destination { reach: TrunkReachability::Up, since, status: 200, failures: 0, failed_at, checked: by_probe };
        let row = self.trunk_row_mut(trunk);
        row.destinations.insert(destination.to_owned(), healthy);
        if was_down {
            if by_probe {
                self.expedite_probe(trunk);
            }
            let fields = [("destination", Value::from(destination))];
            self.event("trunk.up", &trunk.1, fields);
        }
    }

    pub(crate) fn mark_destination_down(
        &mut self,
        trunk: &TenantKey<TrunkName>,
        destination: &str,
        (status, failures): (u16, u32),
        by_probe: bool,
    ) {
        let now = self.state.meta.now;
        let row = self.trunk_row_mut(trunk);
        let health = row.destinations.entry(destination.to_owned());
        let health = health.or_insert(Destination {
            reach: TrunkReachability::Unknown,
            since: now,
            status,
            failures: 0,
            failed_at: now,
            checked: by_probe,
        });
        health.failures = health.failures.saturating_add(failures);
        health.failed_at = now;
        let goes_down = health.reach != TrunkReachability::Down && health.failures >= limits::DESTINATION_FAILURES;
        if goes_down {
            health.reach = TrunkReachability::Down;
            health.since = now;
            health.status = status;
            health.checked = by_probe;
        }
        let reason = health.down_reason();
        if goes_down {
            let fields = [("destination", Value::from(destination)), ("reason", reason.into())];
            self.event("trunk.down", &trunk.1, fields);
        }
    }

    /// Enables or disables a trunk for outbound calls. Inbound calls and calls in progress are unaffected.
    pub(crate) fn set_trunk_enabled(&mut self, trunk: &TenantKey<TrunkName>, on: bool) -> Result<(), Rejection> {
        let site = self.site(&trunk.0);
        if !site.is_some_and(|site| site.trunks.contains_key(&trunk.1)) {
            return Err(Rejection::NotFound(format!("trunk {}", trunk.1)));
        }
        self.trunk_row_mut(trunk).is_disabled = !on;
        self.expedite_probe(trunk);
        let kind = if on { "trunk.used" } else { "trunk.unused" };
        self.event(kind, &trunk.1, []);
        Ok(())
    }

    pub(crate) fn trunk_row_mut(&mut self, trunk: &TenantKey<TrunkName>) -> &mut TrunkRow {
        let new = || TrunkRow::new(trunk.0.clone(), trunk.1.clone());
        self.state.trunks.get_or_insert_with(trunk, new)
    }

    /// Drops the state of removed destinations, and probe results if qualify was disabled.
    pub(crate) fn reconcile_destinations(&mut self, site: &Site) {
        let is_current = |trunk: &TrunkName, destination: &str, health: &Destination| {
            let spec = site.trunks.get(trunk);
            spec.is_some_and(|spec| {
                let mut configured = spec.destinations.iter();
                configured.any(|choice| choice.value == destination) && (spec.qualify_s > 0 || !health.checked)
            })
        };
        let has_obsolete = |row: &TrunkRow| {
            let mut destinations = row.destinations.iter();
            row.tenant == site.tenant
                && destinations.any(|(destination, health)| !is_current(&row.name, destination, health))
        };
        for row in self.state.trunks.iter_mut_if(has_obsolete) {
            let TrunkRow { name, destinations, .. } = row;
            destinations.retain(|destination, health| is_current(name, destination, health));
        }
    }

    /// Whether a trunk that needs a registration has lost it. Outbound calls then try other trunks first.
    fn is_unregistered(&self, trunk: &TenantKey<TrunkName>) -> bool {
        let spec = self.trunk_spec(trunk);
        let row = self.state.trunks.get(trunk);
        let registration = row.and_then(|row| row.registration.as_ref());
        spec.is_some_and(|spec| spec.auth == TrunkAuth::Register)
            && registration.is_some_and(|registration| !registration.is_up)
    }
}
