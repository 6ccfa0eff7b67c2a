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
        let known = row.and_then(|row| row.destinations.get(destination));
        let checked = site.trunks.get(&trunk.1).is_some_and(|spec| spec.qualify_s > 0);
        let is_down = known.is_some_and(|known| {
            let rests = self.state.meta.now.since(known.failed_at) < limits::DESTINATION_REST_MS;
            known.reach == TrunkReachability::Down && (checked || rests)
        });
        is_down || self.is_unregistered(trunk)
    }

    pub(crate) fn record_destination_probe(&mut self, seen: DestinationProbeResult) -> Reply {
        let key = (seen.tenant, seen.trunk);
        let spec = self.trunk_spec(&key);
        let is_checked = spec.is_some_and(|spec| {
            let mut destinations = spec.destinations.iter();
            spec.qualify_s > 0 && destinations.any(|choice| choice.what == seen.destination)
        });
        if !is_checked {
            return Reply::Refused(Rejection::NotFound(seen.destination));
        }
        match seen.failed {
            None => self.mark_destination_up(&key, &seen.destination, true),
            Some(status) => {
                let failures = limits::DESTINATION_FAILURES;
                self.mark_destination_down(&key, &seen.destination, (status, failures), true);
            }
        }
        Reply::Done
    }

    pub(crate) fn mark_destination_up(&mut self, trunk: &TenantKey<TrunkName>, destination: &str, checked: bool) {
        let now = self.state.meta.now;
        let row = self.state.trunks.get(trunk);
        let known = row.and_then(|row| row.destinations.get(destination));
        if known.is_some_and(|known| known.reach == TrunkReachability::Up && known.failures == 0) {
            return;
        }
        let was_down = known.is_some_and(|known| known.reach == TrunkReachability::Down);
        let since = known.filter(|known| known.reach == TrunkReachability::Up);
        let since = since.map_or(now, |known| known.since);
        let failed_at = known.map_or(now, |known| known.failed_at);
        let fresh = Destination { reach: TrunkReachability::Up, since, status: 200, failures: 0, failed_at, checked };
        let row = self.trunk_row_mut(trunk);
        row.destinations.insert(destination.to_owned(), fresh);
        if was_down {
            if checked {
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
        checked: bool,
    ) {
        let now = self.state.meta.now;
        let row = self.trunk_row_mut(trunk);
        let known = row.destinations.entry(destination.to_owned());
        let known = known.or_insert(Destination {
            reach: TrunkReachability::Unknown,
            since: now,
            status,
            failures: 0,
            failed_at: now,
            checked,
        });
        known.failures = known.failures.saturating_add(failures);
        known.failed_at = now;
        let dies = known.reach != TrunkReachability::Down && known.failures >= limits::DESTINATION_FAILURES;
        if dies {
            known.reach = TrunkReachability::Down;
            known.since = now;
            known.status = status;
            known.checked = checked;
        }
        let why = known.down_reason();
        if dies {
            let fields = [("destination", Value::from(destination)), ("reason", why.into())];
            self.event("trunk.down", &trunk.1, fields);
        }
    }

    /// Enables or disables a trunk for outbound calls. Inbound calls and calls in progress are unaffected.
    pub(crate) fn set_trunk_enabled(&mut self, trunk: &TenantKey<TrunkName>, on: bool) -> Result<(), Rejection> {
        let site = self.site(&trunk.0);
        if !site.is_some_and(|site| site.trunks.contains_key(&trunk.1)) {
            return Err(Rejection::NotFound(format!("trunk {}", trunk.1)));
        }
        self.trunk_row_mut(trunk).is_off = !on;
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
        let stays = |trunk: &TrunkName, destination: &str, known: &Destination| {
            let spec = site.trunks.get(trunk);
            spec.is_some_and(|spec| {
                let mut own = spec.destinations.iter();
                own.any(|choice| choice.what == destination) && (spec.qualify_s > 0 || !known.checked)
            })
        };
        let has_gone = |row: &TrunkRow| {
            let mut all = row.destinations.iter();
            row.tenant == site.tenant && all.any(|(one, known)| !stays(&row.name, one, known))
        };
        for row in self.state.trunks.iter_mut_if(has_gone) {
            let TrunkRow { name, destinations, .. } = row;
            destinations.retain(|destination, known| stays(name, destination, known));
        }
    }

    /// Whether a trunk that needs a registration has lost it. Outbound calls then try other trunks first.
    fn is_unregistered(&self, trunk: &TenantKey<TrunkName>) -> bool {
        let spec = self.trunk_spec(trunk);
        let row = self.state.trunks.get(trunk);
        let registration = row.and_then(|row| row.registration.as_ref());
        spec.is_some_and(|spec| spec.auth == TrunkAuth::Register) && registration.is_some_and(|known| !known.is_up)
    }
}
