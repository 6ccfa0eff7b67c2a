//! Phone auto-provisioning: adding and removing phones, and issuing their passwords.
//!
//! A password fetch is committed before the phone gets the response, so no other device can fetch that password later,
//! from any node.

use std::collections::BTreeSet;
use std::net::IpAddr;

use strowger_model::command::{Rejection, Reply};
use strowger_model::ids::{Extension, Mac, TenantKey};
use strowger_model::keys::{phone_secret, secret_key};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::provisioning::{PasswordFetch, PhoneRow, PhoneSpec};
use strowger_model::ports::{Rows, Table};
use strowger_model::site::Site;

use crate::Engine;
use crate::cluster::nodes::RemovalMode;

impl Engine {
    /// Adds phones atomically. Existing phones are updated if `replace` is set.
    pub(crate) fn add_phones(&mut self, phones: Vec<PhoneSpec>, replace: bool) -> Reply {
        if let Err(rejection) = self.check_phones(&phones, replace) {
            return Reply::Refused(rejection);
        }
        let (mut added, mut changed) = (0, 0);
        for spec in phones {
            let mac = spec.mac;
            match self.state.phones.get(&mac).map(|existing| &existing.spec) {
                None => {
                    added += 1;
                    self.state.phones.insert(PhoneRow {
                        spec,
                        added_at: self.state.meta.now,
                        added_by: self.state.batch.author.clone().unwrap_or_default(),
                        is_password_due: true,
                        fetched: None,
                    });
                    self.phone_event("phone.added", mac, None);
                }
                Some(existing) if *existing == spec => {}
                Some(existing) => {
                    changed += 1;
                    let mut extensions = spec.extensions.iter();
                    let has_new_line = extensions.any(|extension| !existing.extensions.contains(extension));
                    if let Some(row) = self.state.phones.get_mut(&mac) {
                        // The phone has no password for a line that it did not have before.
                        row.is_password_due |= has_new_line;
                        row.spec = spec;
                    }
                    self.phone_event("phone.changed", mac, None);
                }
            }
        }
        Reply::Phones { added, changed }
    }

    fn check_phones(&self, phones: &[PhoneSpec], replace: bool) -> Result<(), Rejection> {
        let conflict = |reason: String| Err(Rejection::Conflict(reason));
        let max = limits::PHONES_PER_COMMAND;
        if phones.len() > max {
            return conflict(format!("more than {max} phones at once"));
        }
        let mut new = BTreeSet::new();
        let mut seen = BTreeSet::new();
        for spec in phones {
            let (mac, tenant) = (spec.mac, &spec.tenant);
            spec.validate().map_err(Rejection::Conflict)?;
            if !seen.insert(mac) {
                return conflict(format!("phone {mac} is there twice"));
            }
            let site = self.known_site(tenant)?;
            if let Some(unknown) = spec.unknown_reference(site) {
                return Err(Rejection::NotFound(unknown));
            }
            match self.state.phones.get(&mac) {
                None => {
                    new.insert(mac);
                }
                Some(existing) if replace && existing.spec.tenant == *tenant => {}
                Some(_) => return conflict(format!("phone {mac} is there already")),
            }
        }
        if self.state.phones.len() + new.len() > limits::PHONES {
            let max = limits::PHONES;
            return conflict(format!("there can be {max} phones at most; remove some"));
        }
        Ok(())
    }

    /// Removes a phone, and its password with it.
    pub(crate) fn remove_phone(&mut self, phone: Mac) -> Reply {
        let Some(row) = self.state.phones.remove(&phone) else {
            return phone_not_found(phone);
        };
        let secret = (row.spec.tenant, phone_secret(phone));
        self.state.batch.secrets.push((secret, None));
        self.event("phone.removed", phone, []);
        Reply::Done
    }

    /// Allows a phone to fetch a new password. The current one stays valid until then.
    pub(crate) fn renew_phone_password(&mut self, phone: Mac) -> Reply {
        let Some(row) = self.state.phones.get_mut(&phone) else {
            return phone_not_found(phone);
        };
        row.is_password_due = true;
        self.event("phone.renewed", phone, []);
        Reply::Done
    }

    /// Handles a provisioning request. Issues the new password if one is due. A retry from the same address shortly
    /// afterwards gets it again, since the response may have been lost.
    pub(crate) fn provision_phone(&mut self, rows: &dyn Rows, phone: Mac, from: IpAddr, secret: Vec<u8>) -> Reply {
        let now = self.state.meta.now;
        let Some(row) = self.state.phones.get(&phone) else {
            return phone_not_found(phone);
        };
        let key = (row.spec.tenant.clone(), phone_secret(phone));
        if !row.is_password_due {
            let is_retry = row.can_fetch_password(from, now);
            let secret = is_retry.then(|| self.sealed_secret(rows, &key)).flatten();
            return Reply::PhoneSettings { secret };
        }
        if secret.is_empty() || secret.len() > limits::PHONE_SECRET_BYTES {
            return Reply::Refused(Rejection::Conflict("that is no sealed password".into()));
        }
        if let Some(row) = self.state.phones.get_mut(&phone) {
            row.is_password_due = false;
            row.fetched = Some(PasswordFetch { at: now, from });
        }
        self.state.batch.secrets.push((key, Some(secret.clone())));
        self.phone_event("phone.fetched", phone, Some(from));
        Reply::PhoneSettings { secret: Some(secret) }
    }

    /// An encrypted secret, including pending writes of the current entry.
    pub(crate) fn sealed_secret(&self, rows: &dyn Rows, key: &TenantKey<Extension>) -> Option<Vec<u8>> {
        let mut pending_writes = self.state.batch.secrets.iter().rev();
        match pending_writes.find(|(other, _)| other == key) {
            Some((_, secret)) => secret.clone(),
            None => rows.get(Table::Secret, &secret_key(&key.0, &key.1)),
        }
    }

    /// Removes deleted extensions from their phones, and removes phones with no lines left. Otherwise an old phone
    /// would ring for the next user of that number.
    pub(crate) fn reconcile_provisioning(&mut self, site: &Site, removal: RemovalMode) {
        if removal == RemovalMode::Retain {
            return;
        }
        let exists = |extension: &Extension| site.extensions.contains_key(extension);
        let affected = self
            .state
            .phones
            .keys_if(|_, row| row.spec.tenant == site.tenant && !row.spec.extensions.iter().all(exists));
        for phone in affected {
            let remaining = self.state.phones.get_mut(&phone).map_or(0, |row| {
                row.spec.extensions.retain(exists);
                row.spec.extensions.len()
            });
            if remaining == 0 {
                self.remove_phone(phone);
            } else {
                self.phone_event("phone.changed", phone, None);
            }
        }
    }

    /// After a restore, lets phones fetch new passwords if theirs were lost with the old cluster's key.
    pub(crate) fn reprovision_after_restore(&mut self, rows: &dyn Rows) {
        let lost = self.state.phones.keys_if(|_, row| {
            let key = (row.spec.tenant.clone(), phone_secret(row.spec.mac));
            !row.is_password_due && self.sealed_secret(rows, &key).is_none()
        });
        for phone in lost {
            self.renew_phone_password(phone);
        }
    }

    fn phone_event(&mut self, kind: &str, phone: Mac, from: Option<IpAddr>) {
        let extension = self.state.phones.get(&phone);
        let extension = extension.and_then(|row| row.spec.extensions.first());
        let extension = extension.map(|extension| ("extension", extension.as_str().into()));
        let from = from.map(|from| ("address", Value::from(from.to_string())));
        let fields: Vec<_> = extension.into_iter().chain(from).collect();
        self.event(kind, phone, fields);
    }
}

fn phone_not_found(phone: Mac) -> Reply {
    Reply::Refused(Rejection::NotFound(format!("phone {phone}")))
}
