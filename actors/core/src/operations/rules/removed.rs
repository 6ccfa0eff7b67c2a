//! Site changes destroy no user data: rows of removed objects are retained, and return with a rollback.
//!
//! CDRs, recordings, customers, cases, campaign lists and statistics need nothing here, because no site
//! change touches them.

use crate::cluster::rules::nodes::RemovalMode;
use crate::ids::{Extension, TenantId};
use crate::operations::removed::{Removal, RemovedContent, RemovedRow};
use crate::operations::rules::progress::site_jobs;
use crate::pbx::forwarding::ForwardingRow;
use crate::ports::Rows;
use crate::security::access::TokenSpec;
use crate::security::tenure::{NameHandover, NameKind, Tenures};
use crate::site::Site;
use crate::state::engine::store::phone_secret;
use crate::state::{Deadline, State};
use crate::voicemail::mailbox::VoicemailRow;
use crate::voicemail::pin::VoicemailPinRow;

impl RemovedContent {
    /// True if `site` has every object to which the row belongs.
    fn has_owner_in(&self, site: &Site) -> bool {
        let has = |extension: &Extension| site.extensions.contains_key(extension);
        match self {
            Self::Forwarding(row) => has(&row.extension),
            Self::Usage(row) => has(&row.extension),
            Self::Phone(row, _) => row.spec.extensions.iter().all(has),
            Self::Token(row) => row.spec.has_owner_in(site),
            Self::User(row) => row.access.has_owner_in(site),
            Self::Progress(row) => site_jobs(site).any(|duty| duty == row.duty),
            Self::Hours(row) => site.hours.contains_key(&row.times.name),
            Self::VoicemailPin(row) => {
                has(&row.extension)
                    && site
                        .mailboxes
                        .all
                        .contains_key(&row.extension.as_str().into())
            }
        }
    }

    /// True if those objects are the ones that had their names in site `version`.
    fn has_holder_in(&self, tenures: &Tenures, version: u64) -> bool {
        let resumes =
            |kind: NameKind, name: &str| tenures.resumes(kind, name, version, |term| term.holder);
        let has = |extension: &Extension| resumes(NameKind::Extension, extension.as_str());
        let grants = |spec: &TokenSpec| {
            spec.extension.iter().all(|number| {
                tenures.resumes(NameKind::Extension, number.as_str(), version, |term| {
                    term.custody
                })
            }) && spec
                .agent
                .iter()
                .all(|id| resumes(NameKind::Agent, id.as_str()))
                && spec
                    .client
                    .iter()
                    .all(|name| resumes(NameKind::Client, name.as_str()))
        };
        match self {
            Self::Forwarding(ForwardingRow { extension, .. })
            | Self::VoicemailPin(VoicemailPinRow { extension, .. }) => {
                tenures.resumes(NameKind::Extension, extension.as_str(), version, |term| {
                    term.custody
                })
            }
            Self::Usage(row) => has(&row.extension),
            Self::Phone(row, _) => row.spec.extensions.iter().all(has),
            Self::Token(row) => grants(&row.spec),
            Self::User(row) => grants(&row.access),
            Self::Progress(_) | Self::Hours(_) => true,
        }
    }
}

impl State {
    /// Retains the rows that applying `site` is about to delete.
    pub(crate) fn retain_removed(
        &mut self,
        rows: &dyn Rows,
        site: &Site,
        removal: Removal,
        leaving: RemovalMode,
    ) {
        let tenant = &site.tenant;
        let usage = self.usage.values().filter(|row| row.tenant == *tenant);
        let mut all: Vec<RemovedContent> = usage.cloned().map(RemovedContent::Usage).collect();
        let progress = self.progress.values().filter(|row| row.tenant == *tenant);
        all.extend(progress.cloned().map(RemovedContent::Progress));
        let hours = self
            .hours
            .values()
            .filter(|row| row.tenant == *tenant && row.spoken.is_some());
        all.extend(hours.cloned().map(RemovedContent::Hours));
        let users = self
            .users
            .values()
            .filter(|row| row.access.tenant == *tenant);
        all.extend(users.cloned().map(Box::new).map(RemovedContent::User));
        let pins = self
            .voicemail_pins
            .values()
            .filter(|row| row.tenant == *tenant);
        all.extend(pins.cloned().map(RemovedContent::VoicemailPin));
        if leaving == RemovalMode::Forgotten {
            let forwarding = self.forwarding.values().filter(|row| row.tenant == *tenant);
            all.extend(forwarding.cloned().map(RemovedContent::Forwarding));
            let tokens = self
                .tokens
                .values()
                .filter(|row| row.spec.tenant == *tenant && !row.is_session);
            all.extend(tokens.cloned().map(RemovedContent::Token));
            let phones = self
                .phones
                .values()
                .filter(|row| row.spec.tenant == *tenant);
            all.extend(phones.map(|row| RemovedContent::Phone(row.clone(), None)));
        }
        for mut content in all
            .into_iter()
            .filter(|content| !content.has_owner_in(site))
        {
            // A phone that keeps a line keeps its password.
            if let RemovedContent::Phone(row, secret) = &mut content
                && !row
                    .spec
                    .extensions
                    .iter()
                    .any(|line| site.extensions.contains_key(line))
            {
                *secret = self.sealed_secret(rows, &(tenant.clone(), phone_secret(row.spec.mac)));
            }
            if let RemovedContent::VoicemailPin(row) = &content {
                self.voicemail_pins
                    .remove(&(tenant.clone(), row.extension.clone()));
            }
            self.retain_row(tenant, removal, content);
        }
    }

    /// Takes the voicemail, forwarding and portal logins of a name that has changed hands out of use.
    pub(crate) fn retain_handed_over(
        &mut self,
        tenant: &TenantId,
        handover: NameHandover<'_>,
        removal: Removal,
    ) {
        let messages: Vec<_> = self
            .handed_over_voicemails(tenant, handover)
            .map(VoicemailRow::key)
            .collect();
        for key in messages {
            if let Some(row) = self.messages.get_mut(&key) {
                row.removal = Some(removal);
            }
        }
        if handover.kind == NameKind::Agent
            && let Some(agent) = self.agents.get_mut(&(tenant.clone(), handover.name.into()))
        {
            // The agent list shows these counters to the new client.
            (agent.calls, agent.talk_ms) = (0, 0);
        }
        let key = (tenant.clone(), Extension::from(handover.name));
        if handover.kind == NameKind::Extension {
            self.retain_portal_logins(tenant, &key.1, removal);
        }
        if handover.kind == NameKind::Extension
            && let Some(row) = self.voicemail_pins.remove(&key)
        {
            self.retain_row(tenant, removal, RemovedContent::VoicemailPin(row));
        }
        if handover.kind == NameKind::Extension
            && let Some(row) = self.forwarding.get(&key).cloned()
        {
            self.retain_row(tenant, removal, RemovedContent::Forwarding(row));
            self.store_forwarding(ForwardingRow::new(key.0, key.1));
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
        // Not minted: one entry mints fewer ids than a large site has rows.
        let id = self.removed.keys().next_back().map_or(1, |last| last + 1);
        self.removed.insert(RemovedRow {
            id,
            tenant: tenant.clone(),
            removal,
            content,
        });
    }

    /// Restores what was removed after `version`, to which the site is being rolled back.
    pub(crate) fn restore_removed(&mut self, site: &Site, version: u64) {
        self.restore_voicemails(site, version);
        let tenures = self.tenures(&site.tenant);
        let returning = self.removed.values().filter(|row| {
            row.tenant == site.tenant
                && version < row.removal.version
                && row.content.has_owner_in(site)
                && row.content.has_holder_in(&tenures, row.removal.version - 1)
        });
        // Newest first, so that the row closest to `version` wins.
        let returning: Vec<u64> = returning.rev().map(|row| row.id).collect();
        for id in returning {
            if let Some(row) = self.removed.remove(&id) {
                self.restore_row(row.content);
            }
        }
    }

    fn restore_row(&mut self, content: RemovedContent) {
        match content {
            RemovedContent::Forwarding(row) => self.store_forwarding(row),
            RemovedContent::Usage(row) => self.usage.insert(row),
            RemovedContent::Progress(row) => self.progress.insert(row),
            RemovedContent::Hours(row) => self.hours.insert(row),
            RemovedContent::VoicemailPin(row) => {
                // A PIN that the same owner has set since then stays.
                let key = (row.tenant.clone(), row.extension.clone());
                self.voicemail_pins.get_or_insert_with(&key, || row);
            }
            RemovedContent::User(row) => {
                if self.users.values().any(|other| other.collides_with(&row)) {
                    self.batch.secrets.push((row.totp_secret(), None));
                } else {
                    self.event("user.restored", row.name(), []);
                    self.users.insert(*row);
                }
            }
            RemovedContent::Token(row) => {
                let is_replaced = self
                    .tokens
                    .values()
                    .any(|other| !other.is_session && other.spec.name == row.spec.name);
                if is_replaced || !row.is_valid(self.meta.now) {
                    return;
                }
                if let Some(end) = row.ends_at {
                    self.set_deadline(end, Deadline::Token(row.id));
                }
                self.event(
                    "token.restored",
                    row.id,
                    [("name", row.spec.name.as_str().into())],
                );
                self.tokens.insert(row);
            }
            RemovedContent::Phone(row, secret) => match self.phones.get_mut(&row.spec.mac) {
                Some(phone) if phone.added_at == row.added_at => {
                    phone.spec.extensions = row.spec.extensions
                }
                None if secret.is_some() || row.is_due => {
                    let name = (row.spec.tenant.clone(), phone_secret(row.spec.mac));
                    self.batch.secrets.push((name, secret));
                    self.phones.insert(row);
                }
                // An operator has removed or reassigned the phone since.
                Some(_) | None => {}
            },
        }
    }

    /// After a restore the cluster has new keys and a new log, so sealed passwords and positions are void.
    pub(crate) fn reset_removed_after_restore(&mut self) {
        for id in self.removed.keys().copied().collect::<Vec<_>>() {
            match self.removed.get_mut(&id).map(|row| &mut row.content) {
                Some(RemovedContent::Phone(row, secret)) => row.is_due |= secret.take().is_some(),
                Some(RemovedContent::Progress(_)) => drop(self.removed.remove(&id)),
                Some(_) | None => {}
            }
        }
    }
}
