//! Carriers at which we register: which service address a registration names, how it stands, and
//! what that means for calls.
//!
//! The node that holds the address keeps the registration. When that node dies, the address moves,
//! and its next holder goes on; the carrier sees the same address all the time.

use std::net::IpAddr;

use crate::cluster::address::AddressRow;
use crate::cluster::rules::nodes::RemovalMode;
use crate::ids::TrunkName;
use crate::limits;
use crate::operations::event::Value;
use crate::site::{Site, TrunkAuth};
use crate::state::command::{RegistrarReport, Rejection, Reply};
use crate::state::engine::store::account_secret;
use crate::state::{State, TenantKey};
use crate::trunk::{TrunkReachability, TrunkRegistration, TrunkState};

impl State {
    /// The service address that is registered at a trunk's carrier; `None` if the trunk does not
    /// register, or no node serves any address. The addresses are ranked for each trunk, so that
    /// trunks spread over them, and a trunk stays with its address as long as a node serves it.
    pub fn registration_address(&self, trunk: &TenantKey<TrunkName>) -> Option<IpAddr> {
        self.trunk_spec(trunk)?.registrar()?;
        self.trunk_anchor(trunk)
    }

    /// The address whose holder registers and probes a trunk; `None` if any node will do.
    pub fn trunk_anchor(&self, trunk: &TenantKey<TrunkName>) -> Option<IpAddr> {
        self.trunk_spec(trunk)
            .filter(|spec| spec.registrar().is_some() || self.has_several_networks())?;
        let rank = |row: &&AddressRow| {
            let text = format!("{} {} {}", row.address, trunk.0, trunk.1);
            *blake3::hash(text.as_bytes()).as_bytes()
        };
        let rows = self.outbound_anchors().into_iter();
        let served = rows.filter(|row| row.trouble.is_none());
        served.max_by_key(rank).map(|row| row.address)
    }

    /// Whether calls can use a trunk, by its registration and its destinations.
    pub fn trunk_state(&self, trunk: &TenantKey<TrunkName>) -> TrunkState {
        let reach = self.trunk_reachability(trunk);
        let spec = self.trunk_spec(trunk);
        let Some(spec) = spec.filter(|spec| spec.registrar().is_some()) else {
            return reach.into();
        };
        let row = self.trunks.get(trunk);
        let registration = row.and_then(|row| row.registration.as_ref());
        let own = match registration {
            Some(known) if known.is_up => TrunkState::Up,
            Some(_) => TrunkState::Down,
            None if self.registration_address(trunk).is_some() => TrunkState::Registering,
            None => TrunkState::Unknown,
        };
        match (own, reach) {
            (_, TrunkReachability::Up) if spec.auth == TrunkAuth::Both => TrunkState::Up,
            (TrunkState::Up, TrunkReachability::Down) => TrunkState::Down,
            _ => own,
        }
    }

    /// A registrar has answered the node that keeps our registration there, or has not.
    pub(crate) fn update_trunk_registration(&mut self, seen: RegistrarReport) -> Reply {
        let key = (seen.tenant, seen.trunk);
        let address = self.addresses.get(&seen.address);
        let is_current = address.is_some_and(|row| row.epoch == seen.epoch)
            && self.registration_address(&key) == Some(seen.address);
        if !is_current {
            return Reply::Refused(Rejection::Stale);
        }
        let now = self.meta.now;
        let row = self.trunk_row_mut(&key);
        let before = row.registration.take();
        let turned = before.as_ref().is_none_or(|old| old.is_up != seen.is_up);
        let since = before.as_ref().filter(|_| !turned).map(|old| old.since);
        let failing = before.as_ref().and_then(|old| old.failing_since);
        let answer = cut(seen.answer);
        let mut route = seen.route;
        route.truncate(limits::CARRIER_ROUTES);
        let routes_fit = route
            .iter()
            .all(|one| one.len() <= limits::CARRIER_ROUTE_BYTES);
        row.registration = Some(TrunkRegistration {
            is_up: seen.is_up,
            since: since.unwrap_or(now),
            failing_since: seen.is_failing.then(|| failing.unwrap_or(now)),
            answer: answer.clone(),
            realm: seen.realm.map(cut).or(before.and_then(|old| old.realm)),
            route: if routes_fit { route } else { Vec::new() },
            server: seen.server,
        });
        if turned && seen.is_up {
            self.expedite_probe(&key);
            let fields = [("address", Value::from(seen.address.to_string()))];
            self.event("trunk.registered", &key.1, fields);
        } else if turned {
            self.unregistered(&key.1, answer);
        }
        Reply::Done
    }

    fn unregistered(&mut self, trunk: &TrunkName, reason: String) {
        self.event("trunk.unregistered", trunk, [("reason", reason.into())]);
    }

    /// Forgets registrations and passwords of accounts that leave with a change of the site.
    pub(crate) fn reconcile_trunk_accounts(
        &mut self,
        before: Option<&Site>,
        site: &Site,
        leaving: RemovalMode,
    ) {
        let before = before.into_iter().flat_map(|before| &before.trunks);
        for (name, old) in before {
            let new = site.trunks.get(name);
            let new = new.and_then(|spec| spec.account.as_ref());
            let Some(account) = &old.account else {
                continue;
            };
            let key = (site.tenant.clone(), name.clone());
            let is_same = new.is_some_and(|new| {
                new.registrar == account.registrar
                    && new.user == account.user
                    && new.login() == account.login()
                    && new.realm == account.realm
            });
            // The password in force is another account's. That of a version that returns comes with the command.
            let is_void = match leaving {
                RemovalMode::Forgotten => new.is_none(),
                RemovalMode::Kept => new.is_some() && !is_same,
            };
            if is_void {
                let secret = (key.0.clone(), account_secret(name));
                self.batch.secrets.push((secret, None));
            }
            if is_same {
                continue;
            }
            let row = self.trunks.get(&key);
            if row.is_none_or(|row| row.registration.is_none()) {
                continue;
            }
            let known = self.trunk_row_mut(&key).registration.take();
            if known.is_some_and(|known| known.is_up) {
                self.unregistered(name, String::from("the site has no such account any more"));
            }
        }
    }
}

/// A text of a carrier, not longer than a row may keep.
fn cut(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(limits::CARRIER_TEXT_BYTES));
    text
}
