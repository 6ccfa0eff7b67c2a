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
    pub(crate) fn register(&mut self, request: &Register) -> Reply {
        let key = (request.tenant.clone(), request.extension.clone());
        let site = self.site(&request.tenant);
        let can_register =
            site.is_some_and(|site| site.extensions.get(&request.extension).is_some_and(|spec| spec.contact.is_none()));
        if !can_register {
            return Reply::Refused(Rejection::NotFound(format!("extension {}", request.extension)));
        }
        // The node checked this before proposing, but the site may have changed since.
        if site.is_some_and(|site| !site.allows_transport(&request.extension, request.flow.transport)) {
            let reason = format!("{} has to register over TLS", request.extension);
            return Reply::Refused(Rejection::Conflict(reason));
        }
        let mut tokens = request.contacts.iter().filter_map(|contact| contact.token);
        if tokens.any(|token| !self.is_softphone_of(token, &request.extension)) {
            return Reply::Refused(Rejection::Unauthorized);
        }
        let now = self.state.meta.now;
        let empty = RegistrationRow {
            tenant: request.tenant.clone(),
            extension: request.extension.clone(),
            bindings: Vec::new(),
            is_overflowing: false,
        };
        let stored = self.state.registrations.get(&key);
        let old = stored.unwrap_or(&empty);
        let before = old.bindings.len();
        // A phone keeps its Call-ID until it reboots (RFC 3261 §10.2).
        let is_known = old.bindings.iter().any(|binding| binding.call_id == request.call_id);
        let RegisterResult { row, displaced } = match old.with_register(request, now) {
            Ok(result) => result,
            Err(RegisterRejection::OutOfOrder) => return Reply::Refused(Rejection::OutOfOrder),
            Err(RegisterRejection::TooMany) => return Reply::Refused(Rejection::TooManyContacts),
        };
        let is_changed = stored != Some(&row);
        if let Some(contact) = displaced {
            let fields = [("contact", Value::from(contact))];
            self.event("phone.displaced", &request.extension, fields);
        }
        let bindings = row.reply_bindings();
        if (before == 0) != bindings.is_empty() {
            let kind = if bindings.is_empty() { "phone.left" } else { "phone.registered" };
            self.event(kind, &request.extension, []);
        }
        if is_changed {
            self.store_registration(key.clone(), row);
        }
        let has_call_id = |binding: &Binding| binding.call_id == request.call_id;
        if !is_known && bindings.iter().any(has_call_id) {
            self.mark_phone_reachable(&key);
        }
        Reply::Registered { now, bindings }
    }

    /// Drops the bindings that a new site invalidates: unencrypted ones where TLS is now required, and softphones whose
    /// agent no longer has the extension.
    pub(crate) fn reconcile_bindings(&mut self, tenant: &TenantId, site: &Site) {
        self.drop_bindings(|state, (row_tenant, extension), binding| {
            let has_moved = binding.token.is_some_and(|token| !state.is_softphone_of(token, extension));
            row_tenant == tenant && (has_moved || !site.allows_transport(extension, binding.flow.transport))
        });
    }

    /// Whether the token exists and may register a softphone at `extension`, which must be the token's own extension or
    /// its agent's.
    fn is_softphone_of(&self, token: TokenId, extension: &Extension) -> bool {
        let spec = self.state.tokens.get(&token).map(|row| &row.spec);
        spec.and_then(|spec| spec.softphone_extension(self.site(&spec.tenant)?)) == Some(extension)
    }

    /// Replaces an extension's SIP password and unregisters its phones. Agent desktop softphones stay registered,
    /// because they do not use this password.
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
        let former_key = (key.0.clone(), versioned_secret(&key.1, 0));
        self.state.batch.secrets.extend([(key.clone(), Some(sealed)), (former_key, former)]);
        self.event("extension.password_reset", &key.1, []);
        self.drop_bindings(|_, row_key, binding| row_key == key && binding.token.is_none());
        Reply::Done
    }

    /// Removes bindings before they expire.
    pub(crate) fn drop_bindings(&mut self, should_drop: impl Fn(&Self, &TenantKey<Extension>, &Binding) -> bool) {
        let rows = self.state.registrations.iter();
        let rows = rows.filter(|(key, row)| row.bindings.iter().any(|binding| should_drop(self, key, binding)));
        let rows: Vec<_> = rows.map(|(key, row)| (key.clone(), row.clone())).collect();
        for (key, mut row) in rows {
            row.bindings.retain(|binding| !should_drop(self, &key, binding));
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
        let is_unresponsive = cause == Cause::NO_RESPONSE;
        if leg.desired == DesiredLegState::Alert && (is_unresponsive || !is_device_failure(cause)) {
            self.set_contacts_unresponsive(key, |binding| binding.matches_target(target), is_unresponsive);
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
    /// may be switched off. They are still rung, but a call does not wait if they are the only phones ringing.
    pub(crate) fn is_unresponsive(&self, key: &TenantKey<Extension>) -> bool {
        let now = self.state.meta.now;
        let row = self.state.registrations.get(key);
        let bindings = row.into_iter().flat_map(|row| &row.bindings);
        let mut live = bindings.filter(|binding| binding.expires_at > now);
        live.next().is_some_and(|first| first.is_unresponsive) && live.all(|binding| binding.is_unresponsive)
    }

    pub(crate) fn is_registered_from_same_host(
        &self,
        first: &TenantKey<Extension>,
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
        hosts(first).iter().any(|host| others.contains(host))
    }

    pub(crate) fn on_registration_deadline(&mut self, key: &TenantKey<Extension>) {
        let Some(mut row) = self.state.registrations.get(key).cloned() else {
            return;
        };
        let now = self.state.meta.now;
        let before = row.bindings.len();
        row.bindings.retain(|binding| binding.expires_at > now);
        if row.bindings.len() == before {
            // The bindings have been refreshed since the deadline was set, so re-arm it.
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
        let pending_expiry = self.state.registrations.get(&key);
        let pending_expiry = pending_expiry.and_then(RegistrationRow::next_expiry);
        let pending_expiry = pending_expiry.filter(|pending_expiry| *pending_expiry > self.state.meta.now);
        if let Some(due) = row.next_expiry()
            && pending_expiry.is_none_or(|pending_expiry| due < pending_expiry)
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
