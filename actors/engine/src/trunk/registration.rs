//! Outbound registration with carriers: the registered service address, its status, and the effect on calls.
//!
//! The node that holds the address maintains the registration. If it fails, the address's next holder continues, so the
//! carrier always sees the same address.

use strowger_model::command::{RegistrarReport, Rejection, Reply};
use strowger_model::ids::TrunkName;
use strowger_model::keys::account_secret;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::site::Site;
use strowger_model::trunk::TrunkRegistration;

use crate::Engine;
use crate::cluster::nodes::RemovalMode;

impl Engine {
    pub(crate) fn update_trunk_registration(&mut self, report: RegistrarReport) -> Reply {
        let key = (report.tenant, report.trunk);
        let address = self.state.addresses.get(&report.address);
        let is_current = address.is_some_and(|row| row.epoch == report.epoch)
            && self.registration_address(&key) == Some(report.address);
        if !is_current {
            return Reply::Refused(Rejection::Stale);
        }
        let now = self.state.meta.now;
        let row = self.trunk_row_mut(&key);
        let previous = row.registration.take();
        let changed = previous.as_ref().is_none_or(|old| old.is_up != report.is_up);
        let since = previous.as_ref().filter(|_| !changed).map(|old| old.since);
        let failing = previous.as_ref().and_then(|old| old.failing_since);
        let response = truncate_carrier_text(report.response);
        let mut route = report.route;
        route.truncate(limits::CARRIER_ROUTES);
        let routes_fit = route.iter().all(|hop| hop.len() <= limits::CARRIER_ROUTE_BYTES);
        row.registration = Some(TrunkRegistration {
            is_up: report.is_up,
            since: since.unwrap_or(now),
            failing_since: report.is_failing.then(|| failing.unwrap_or(now)),
            answer: response.clone(),
            realm: report.realm.map(truncate_carrier_text).or(previous.and_then(|old| old.realm)),
            route: if routes_fit { route } else { Vec::new() },
            server: report.server,
        });
        if changed && report.is_up {
            self.expedite_probe(&key);
            let fields = [("address", Value::from(report.address.to_string()))];
            self.event("trunk.registered", &key.1, fields);
        } else if changed {
            self.emit_unregistered(&key.1, response);
        }
        Reply::Done
    }

    fn emit_unregistered(&mut self, trunk: &TrunkName, reason: String) {
        self.event("trunk.unregistered", trunk, [("reason", reason.into())]);
    }

    /// Deletes the registrations and passwords of trunk accounts that a site change removes or replaces.
    pub(crate) fn reconcile_trunk_accounts(&mut self, old_site: Option<&Site>, site: &Site, removal: RemovalMode) {
        let old_trunks = old_site.into_iter().flat_map(|old_site| &old_site.trunks);
        for (name, old) in old_trunks {
            let new = site.trunks.get(name);
            let new = new.and_then(|spec| spec.account.as_ref());
            let Some(account) = &old.account else {
                continue;
            };
            let key = (site.tenant.clone(), name.clone());
            let is_same_account = new.is_some_and(|new| {
                new.registrar == account.registrar
                    && new.user == account.user
                    && new.login() == account.login()
                    && new.realm == account.realm
            });
            // Delete the password if it belongs to a different account. A restored site version supplies its own
            // password in the command.
            let is_obsolete = match removal {
                RemovalMode::Purge => new.is_none(),
                RemovalMode::Retain => new.is_some() && !is_same_account,
            };
            if is_obsolete {
                let secret = (key.0.clone(), account_secret(name));
                self.state.batch.secrets.push((secret, None));
            }
            if is_same_account {
                continue;
            }
            let row = self.state.trunks.get(&key);
            if row.is_none_or(|row| row.registration.is_none()) {
                continue;
            }
            let registration = self.trunk_row_mut(&key).registration.take();
            if registration.is_some_and(|registration| registration.is_up) {
                self.emit_unregistered(name, String::from("the site has no such account any more"));
            }
        }
    }
}

fn truncate_carrier_text(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(limits::CARRIER_TEXT_BYTES));
    text
}
