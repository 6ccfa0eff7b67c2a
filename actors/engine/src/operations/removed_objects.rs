//! Retains the rows of objects that a site change removes, so that no user data is lost and a rollback can restore
//! them.
//!
//! CDRs, recordings, customers, cases, campaign lists and statistics need no handling here, because site changes never
//! delete them.

use strowger_model::deadline::Deadline;
use strowger_model::ids::{Extension, TenantId};
use strowger_model::keys::phone_secret;
use strowger_model::operations::removed_objects::{Removal, RemovedContent, RemovedRow};
use strowger_model::pbx::forwarding::ForwardingRow;
use strowger_model::ports::Rows;
use strowger_model::security::ownership::{NameHandover, NameKind};
use strowger_model::site::Site;
use strowger_model::voicemail::mailbox::VoicemailRow;

use crate::Engine;
use crate::cluster::nodes::RemovalMode;

impl Engine {
    /// Retains the rows that applying `site` is about to delete.
    pub(crate) fn retain_removed(&mut self, rows: &dyn Rows, site: &Site, removal: Removal, mode: RemovalMode) {
        let tenant = &site.tenant;
        let usage = self.state.usage.values().filter(|row| row.tenant == *tenant);
        let mut candidates: Vec<RemovedContent> = usage.cloned().map(RemovedContent::Usage).collect();
        let progress = self.state.progress.values().filter(|row| row.tenant == *tenant);
        candidates.extend(progress.cloned().map(RemovedContent::Progress));
        let hours = self.state.hours.values().filter(|row| row.tenant == *tenant && row.manual_override.is_some());
        candidates.extend(hours.cloned().map(RemovedContent::Hours));
        let users = self.state.users.values().filter(|row| row.access.tenant == *tenant);
        candidates.extend(users.cloned().map(Box::new).map(RemovedContent::User));
        let pins = self.state.voicemail_pins.values().filter(|row| row.tenant == *tenant);
        candidates.extend(pins.cloned().map(RemovedContent::VoicemailPin));
        if mode == RemovalMode::Purge {
            let forwarding = self.state.forwarding.values().filter(|row| row.tenant == *tenant);
            candidates.extend(forwarding.cloned().map(RemovedContent::Forwarding));
            let tokens = self.state.tokens.values().filter(|row| row.spec.tenant == *tenant && !row.is_session);
            candidates.extend(tokens.cloned().map(RemovedContent::Token));
            let phones = self.state.phones.values().filter(|row| row.spec.tenant == *tenant);
            candidates.extend(phones.map(|row| RemovedContent::Phone(row.clone(), None)));
        }
        for mut content in candidates.into_iter().filter(|content| !content.has_owner_in(site)) {
            // Retain the password only if the phone loses all its lines; otherwise it stays in use.
            if let RemovedContent::Phone(row, secret) = &mut content
                && !row.spec.extensions.iter().any(|line| site.extensions.contains_key(line))
            {
                *secret = self.sealed_secret(rows, &(tenant.clone(), phone_secret(row.spec.mac)));
            }
            if let RemovedContent::VoicemailPin(row) = &content {
                self.state.voicemail_pins.remove(&(tenant.clone(), row.extension.clone()));
            }
            self.retain_row(tenant, removal, content);
        }
    }

    /// Retires the voicemail, forwarding and portal logins of a name that has been reassigned.
    pub(crate) fn retain_handed_over(&mut self, tenant: &TenantId, handover: NameHandover<'_>, removal: Removal) {
        let voicemails: Vec<_> = self.handed_over_voicemails(tenant, handover).map(VoicemailRow::key).collect();
        for key in voicemails {
            if let Some(row) = self.state.messages.get_mut(&key) {
                row.removal = Some(removal);
            }
        }
        if handover.kind == NameKind::Agent
            && let Some(agent) = self.state.agents.get_mut(&(tenant.clone(), handover.name.into()))
        {
            // Reset the counters, which the agent list would otherwise show to the new client.
            (agent.calls, agent.talk_ms) = (0, 0);
        }
        let key = (tenant.clone(), Extension::from(handover.name));
        if handover.kind == NameKind::Extension {
            self.retain_portal_logins(tenant, &key.1, removal);
        }
        if handover.kind == NameKind::Extension
            && let Some(row) = self.state.voicemail_pins.remove(&key)
        {
            self.retain_row(tenant, removal, RemovedContent::VoicemailPin(row));
        }
        if handover.kind == NameKind::Extension
            && let Some(row) = self.state.forwarding.get(&key).cloned()
        {
            self.retain_row(tenant, removal, RemovedContent::Forwarding(row));
            self.store_forwarding(ForwardingRow::new(key.0, key.1));
        }
    }

    /// Unregisters the phones of extensions that were just reassigned, which would otherwise ring until their
    /// registrations expire.
    pub(crate) fn unregister_predecessors(&mut self, old: Option<&Site>, site: &Site) {
        let holder_versions =
            |site: &Site, extension| site.mailboxes.withheld.get(extension).map(|row| row.versions.clone());
        for extension in site.mailboxes.withheld.keys() {
            if old.is_some_and(|old| holder_versions(old, extension) != holder_versions(site, extension)) {
                self.drop_bindings(|_, (tenant, number), binding| {
                    (tenant, number) == (&site.tenant, extension) && binding.token.is_none()
                });
            }
        }
    }

    fn retain_portal_logins(&mut self, tenant: &TenantId, extension: &Extension, removal: Removal) {
        for row in self.revoke_extension_tokens(tenant, extension) {
            if !row.is_session {
                self.retain_row(tenant, removal, RemovedContent::Token(row));
            }
        }
        if let Some(user) = self.extension_user(tenant, extension).cloned() {
            self.delete_user(user.name());
            self.retain_row(tenant, removal, RemovedContent::User(Box::new(user)));
        }
    }

    fn retain_row(&mut self, tenant: &TenantId, removal: Removal, content: RemovedContent) {
        // Does not use `mint_id`: a large site has more rows than one entry can mint IDs.
        let id = self.state.removed.keys().next_back().map_or(1, |last| last + 1);
        self.state.removed.insert(RemovedRow { id, tenant: tenant.clone(), removal, content });
    }

    /// Restores what was removed after `version`, to which the site is being rolled back.
    pub(crate) fn restore_removed(&mut self, site: &Site, version: u64) {
        self.restore_voicemails(site, version);
        let ownership_history = self.ownership_history(&site.tenant);
        let restorable = self.state.removed.values().filter(|row| {
            row.tenant == site.tenant
                && version < row.removal.version
                && row.content.has_owner_in(site)
                && row.content.has_entity_in(&ownership_history, row.removal.version - 1)
        });
        // Newest first, so that the row closest to `version` wins.
        let restorable: Vec<u64> = restorable.rev().map(|row| row.id).collect();
        for id in restorable {
            if let Some(row) = self.state.removed.remove(&id) {
                self.restore_row(row.content);
            }
        }
    }

    fn restore_row(&mut self, content: RemovedContent) {
        match content {
            RemovedContent::Forwarding(row) => self.store_forwarding(row),
            RemovedContent::Usage(row) => self.state.usage.insert(row),
            RemovedContent::Progress(row) => self.state.progress.insert(row),
            RemovedContent::Hours(row) => self.state.hours.insert(row),
            RemovedContent::VoicemailPin(row) => {
                // A PIN that the same owner has set since takes precedence.
                let key = (row.tenant.clone(), row.extension.clone());
                self.state.voicemail_pins.get_or_insert_with(&key, || row);
            }
            RemovedContent::User(row) => {
                if self.state.users.values().any(|other| other.collides_with(&row)) {
                    self.state.batch.secrets.push((row.totp_secret(), None));
                } else {
                    self.event("user.restored", row.name(), []);
                    self.state.users.insert(*row);
                }
            }
            RemovedContent::Token(row) => {
                let is_replaced =
                    self.state.tokens.values().any(|other| !other.is_session && other.spec.name == row.spec.name);
                if is_replaced || !row.is_valid(self.state.meta.now) {
                    return;
                }
                if let Some(end) = row.ends_at {
                    self.state.set_deadline(end, Deadline::Token(row.id));
                }
                self.event("token.restored", row.id, [("name", row.spec.name.as_str().into())]);
                self.state.tokens.insert(row);
            }
            RemovedContent::Phone(row, secret) => match self.state.phones.get_mut(&row.spec.mac) {
                Some(phone) if phone.added_at == row.added_at => phone.spec.extensions = row.spec.extensions,
                None if secret.is_some() || row.is_password_due => {
                    let name = (row.spec.tenant.clone(), phone_secret(row.spec.mac));
                    self.state.batch.secrets.push((name, secret));
                    self.state.phones.insert(row);
                }
                // An operator has removed or reassigned the phone since.
                Some(_) | None => {}
            },
        }
    }

    /// After a restore the cluster has new keys and a new log, so encrypted passwords and log positions are invalid.
    pub(crate) fn reset_removed_after_restore(&mut self) {
        for id in self.state.removed.keys().copied().collect::<Vec<_>>() {
            match self.state.removed.get_mut(&id).map(|row| &mut row.content) {
                Some(RemovedContent::Phone(row, secret)) => row.is_password_due |= secret.take().is_some(),
                Some(RemovedContent::Progress(_)) => drop(self.state.removed.remove(&id)),
                Some(_) | None => {}
            }
        }
    }
}
