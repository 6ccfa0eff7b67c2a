//! Registrations: applies REGISTER requests and expires bindings (RFC 3261 §10.3).

use std::net::IpAddr;

use strowger_model::call::{Cause, DesiredLegState, LegRole, LegRow};
use strowger_model::command::{Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, Extension, TenantId, TenantKey, TokenId};
use strowger_model::keys::versioned_secret;
use strowger_model::operations::event::Value;
use strowger_model::pbx::phone::PhoneName;
use strowger_model::pbx::registration::{Binding, Register, RegisterRejection, RegisterResult, RegistrationRow};
use strowger_model::site::Site;

use crate::Engine;
use crate::acd::offer::is_device_failure;

impl Engine {
    pub(crate) fn register(&mut self, wish: &Register) -> Reply {
        let key = (wish.tenant.clone(), wish.extension.clone());
        let site = self.site(&wish.tenant);
        let known =
            site.is_some_and(|site| site.extensions.get(&wish.extension).is_some_and(|spec| spec.contact.is_none()));
        if !known {
            return Reply::Refused(Rejection::NotFound(format!("extension {}", wish.extension)));
        }
        // The node checked this before proposing, but the site may have changed since.
        if site.is_some_and(|site| !site.allows_transport(&wish.extension, wish.flow.transport)) {
            let why = format!("{} has to register over TLS", wish.extension);
            return Reply::Refused(Rejection::Conflict(why));
        }
        let mut tokens = wish.contacts.iter().filter_map(|contact| contact.token);
        if tokens.any(|token| !self.is_softphone_of(token, &wish.extension)) {
            return Reply::Refused(Rejection::Unauthorized);
        }
        let now = self.state.meta.now;
        let empty = RegistrationRow {
            tenant: wish.tenant.clone(),
            extension: wish.extension.clone(),
            bindings: Vec::new(),
            is_crowded: false,
        };
        let stored = self.state.registrations.get(&key);
        let old = stored.unwrap_or(&empty);
        let before = old.bindings.len();
        // A phone keeps its Call-ID until it reboots (RFC 3261 §10.2).
        let is_known = old.bindings.iter().any(|one| one.call_id == wish.call_id);
        let RegisterResult { row, displaced } = match old.with_register(wish, now) {
            Ok(done) => done,
            Err(RegisterRejection::OutOfOrder) => return Reply::Refused(Rejection::OutOfOrder),
            Err(RegisterRejection::TooMany) => return Reply::Refused(Rejection::TooManyContacts),
        };
        let is_changed = stored != Some(&row);
        if let Some(contact) = displaced {
            let fields = [("contact", Value::from(contact))];
            self.event("phone.displaced", &wish.extension, fields);
        }
        let bindings = row.reply_bindings();
        if (before == 0) != bindings.is_empty() {
            let kind = if bindings.is_empty() { "phone.left" } else { "phone.registered" };
            self.event(kind, &wish.extension, []);
        }
        if is_changed {
            self.store_registration(key.clone(), row);
        }
        let is_there = |one: &Binding| one.call_id == wish.call_id;
        if !is_known && bindings.iter().any(is_there) {
            self.mark_phone_reachable(&key);
        }
        Reply::Registered { now, bindings }
    }

    /// Drops the bindings that a new site invalidates: unencrypted ones where TLS is now required, and softphones whose
    /// agent no longer has the extension.
    pub(crate) fn reconcile_bindings(&mut self, tenant: &TenantId, site: &Site) {
        self.drop_bindings(|state, (of, extension), binding| {
            let has_moved = binding.token.is_some_and(|token| !state.is_softphone_of(token, extension));
            of == tenant && (has_moved || !site.allows_transport(extension, binding.flow.transport))
        });
    }

    /// Whether the token exists and `extension` is its own or its agent's.
    fn is_softphone_of(&self, token: TokenId, extension: &Extension) -> bool {
        let spec = self.state.tokens.get(&token).map(|row| &row.spec);
        spec.and_then(|spec| spec.softphone_extension(self.site(&spec.tenant)?)) == Some(extension)
    }

    /// Softphones of the agent desktop stay registered, because they do not use this password.
    pub(crate) fn reset_sip_password(
        &mut self,
        key: &TenantKey<Extension>,
        sealed: Vec<u8>,
        former: Option<Vec<u8>>,
    ) -> Reply {
        let spec = self.site(&key.0).and_then(|site| site.extensions.get(&key.1));
        if spec.is_none_or(|spec| spec.contact.is_some()) {
            return Reply::Refused(Rejection::Stale);
        }
        let aside = (key.0.clone(), versioned_secret(&key.1, 0));
        self.state.batch.secrets.extend([(key.clone(), Some(sealed)), (aside, former)]);
        self.event("extension.password_reset", &key.1, []);
        self.drop_bindings(|_, own, binding| own == key && binding.token.is_none());
        Reply::Done
    }

    /// Removes bindings before they expire.
    pub(crate) fn drop_bindings(&mut self, is_void: impl Fn(&Self, &TenantKey<Extension>, &Binding) -> bool) {
        let rows = self.state.registrations.iter();
        let rows = rows.filter(|(key, row)| row.bindings.iter().any(|one| is_void(self, key, one)));
        let rows: Vec<_> = rows.map(|(key, row)| (key.clone(), row.clone())).collect();
        for (key, mut row) in rows {
            row.bindings.retain(|one| !is_void(self, &key, one));
            if row.bindings.is_empty() {
                self.event("phone.left", &row.extension, []);
            }
            self.store_registration(key, row);
        }
    }

    /// Records whether a phone responded at all to a leg that ended unanswered.
    pub(crate) fn record_contact_response(&mut self, key: &TenantKey<Extension>, leg: &LegRow) {
        let (Some(target), Some(cause)) = (&leg.target, leg.cause) else {
            return;
        };
        // A cancelled leg, or an INVITE that we could not send, is no evidence either way.
        let is_silent = cause == Cause::SILENCE;
        if leg.want == DesiredLegState::Alert && (is_silent || !is_device_failure(cause)) {
            self.set_contacts_unresponsive(key, |binding| binding.matches_target(target), is_silent);
        }
    }

    /// Marks the contact that answered a leg as responsive, if it belongs to an extension.
    pub(crate) fn record_contact_answer(&mut self, id: CallId, leg: &LegRow) {
        let tenant = self.state.calls.get(&id).map(|call| call.tenant.clone());
        if let (LegRole::Extension(extension), Some(target)) = (&leg.role, &leg.target)
            && let Some(tenant) = tenant
        {
            let key = (tenant, extension.clone());
            self.set_contacts_unresponsive(&key, |binding| binding.matches_target(target), false);
        }
    }

    /// Whether all of an extension's contacts failed to respond to their last call and have been silent since, so they
    /// may be switched off. They are still rung, but a call does not wait for them alone.
    pub(crate) fn is_unresponsive(&self, key: &TenantKey<Extension>) -> bool {
        let now = self.state.meta.now;
        let row = self.state.registrations.get(key);
        let bindings = row.into_iter().flat_map(|row| &row.bindings);
        let mut live = bindings.filter(|binding| binding.expires_at > now);
        live.next().is_some_and(|first| first.is_silent) && live.all(|binding| binding.is_silent)
    }

    pub(crate) fn is_registered_from_same_host(
        &self,
        one: &TenantKey<Extension>,
        other: &TenantKey<Extension>,
    ) -> bool {
        let now = self.state.meta.now;
        let hosts = |key: &TenantKey<Extension>| -> Vec<IpAddr> {
            let row = self.state.registrations.get(key);
            let bindings = row.into_iter().flat_map(|row| &row.bindings);
            let live = bindings.filter(|binding| binding.expires_at > now);
            live.map(|binding| binding.flow.remote.ip()).collect()
        };
        let others = hosts(other);
        hosts(one).iter().any(|host| others.contains(host))
    }

    pub(crate) fn registration_due(&mut self, key: &TenantKey<Extension>) {
        let Some(mut row) = self.state.registrations.get(key).cloned() else {
            return;
        };
        let now = self.state.meta.now;
        let before = row.bindings.len();
        row.bindings.retain(|binding| binding.expires_at > now);
        if row.bindings.len() == before {
            // Refreshed meanwhile.
            if let Some(due) = row.next_expiry() {
                self.state.set_deadline(due, Deadline::Registration(key.0.clone(), key.1.clone()));
            }
            return;
        }
        if row.bindings.is_empty() {
            self.event("phone.expired", &key.1, []);
        }
        self.store_registration(key.clone(), row);
    }

    fn store_registration(&mut self, key: TenantKey<Extension>, row: RegistrationRow) {
        // One deadline is set at or before the earliest expiry, and re-arms itself when it fires. Phones behind NAT
        // refresh a one-hour registration every 30 seconds, and would otherwise add a deadline each time.
        let stands = self.state.registrations.get(&key);
        let stands = stands.and_then(RegistrationRow::next_expiry);
        let stands = stands.filter(|stands| *stands > self.state.meta.now);
        if let Some(due) = row.next_expiry()
            && stands.is_none_or(|stands| due < stands)
        {
            self.state.set_deadline(due, Deadline::Registration(key.0.clone(), key.1.clone()));
        }
        // The old binding may have expired before its deadline fired: the row existed, but no phone
        // could be reached.
        let before = (self.state.registrations.contains_key(&key), self.is_reachable(&key));
        let is_reachable = !row.bindings.is_empty();
        if is_reachable {
            self.state.registrations.insert(row);
        } else {
            self.state.registrations.remove(&key);
            self.clear_phone_failure(&(key.0.clone(), PhoneName::Extension(key.1.clone())));
        }
        if before != (is_reachable, is_reachable) {
            self.touch_station(&key);
        }
    }
}
