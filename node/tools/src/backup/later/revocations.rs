//! Credentials of the restored state that were removed or replaced later, and that must not work again.
//!
//! Secrets that we present to others, such as trunk passwords, grant no access here, and are restored as they were.

use std::collections::BTreeMap;

use strowger_model::command::Command;
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{Extension, Mac, TenantId, TenantKey, TokenId, mint};
use strowger_model::keys::{phone_secret, secret_key, versioned_secret, versioned_secret_prefix};
use strowger_model::pbx::provisioning::PhoneRow;
use strowger_model::ports::{Row, Table};
use strowger_model::security::access::TokenRow;
use strowger_model::security::user::{UserChange, UserRow};
use strowger_model::voicemail::pin::VoicemailPinRow;
use strowger_platform::operator_error::printable;

use super::CarryOver;
use super::state::LaterState;
use crate::backup::encryption::BackupKey;

/// The rows of the tables that declare `OnRestore::KeepRevoked`.
#[derive(Default)]
pub(super) struct Credentials {
    /// By id, with the row's key.
    users: BTreeMap<u64, (Vec<u8>, UserRow)>,
    tokens: BTreeMap<TokenId, TokenRow>,
    phones: BTreeMap<Mac, PhoneRow>,
    voicemail_pins: BTreeMap<Vec<u8>, VoicemailPinRow>,
    /// The plaintext is `None` if no key decrypts it.
    pub(super) secrets: BTreeMap<TenantKey<Extension>, Option<Vec<u8>>>,
}

/// Splits the row key of a secret into tenant and name.
fn parse_secret_key(key: &[u8]) -> Option<(TenantId, Extension)> {
    let (tenant, name) = std::str::from_utf8(key).ok()?.split_once('\0')?;
    Some((TenantId::from(tenant), Extension::from(name)))
}

impl Credentials {
    pub(super) fn visit(&mut self, table: Table, key: &[u8], value: &[u8], keys: &[BackupKey]) {
        match table {
            Table::User => self.users.extend(decode_row::<UserRow>(value).map(|row| (row.id, (key.to_vec(), row)))),
            Table::Token => self.tokens.extend(decode_row::<TokenRow>(value).map(|row| (row.id, row))),
            Table::Phone => self.phones.extend(decode_row::<PhoneRow>(value).map(|row| (row.spec.mac, row))),
            Table::VoicemailPin => self.voicemail_pins.extend(decode_row(value).map(|row| (key.to_vec(), row))),
            Table::Secret => {
                let plain = keys.iter().find_map(|backup_key| backup_key.cipher().open_secret(key, value));
                self.secrets.extend(parse_secret_key(key).map(|name| (name, plain)));
            }
            _ => {}
        }
    }

    /// True if a site change has removed the secret. A restore without the key also loses secrets, but archives none.
    fn has_removed(&self, (tenant, name): &TenantKey<Extension>) -> bool {
        let prefix = versioned_secret_prefix(name);
        let next = self.secrets.range((tenant.clone(), prefix.clone())..).next();
        !self.secrets.contains_key(&(tenant.clone(), name.clone()))
            && next.is_some_and(|((_, archived), _)| archived.as_str().starts_with(prefix.as_str()))
    }
}

/// A secret with its new plaintext, or `None` to delete it.
type SecretChange = (TenantKey<Extension>, Option<Vec<u8>>);

/// The changes that keep one credential invalid.
#[derive(Default)]
pub(super) struct Revocation {
    /// The user name, token id, extension or MAC address, as `--skip-revocation` takes it.
    pub(super) name: String,
    /// What happened later, followed by the name.
    event: &'static str,
    command: Option<Command>,
    row: Option<(Table, Row)>,
    secrets: Vec<SecretChange>,
}

impl Revocation {
    fn new(event: &'static str, name: impl ToString) -> Self {
        Self { name: name.to_string(), event, ..Self::default() }
    }

    pub(super) fn describe(&self) -> String {
        format!("{} {}", self.event, printable(&self.name))
    }

    pub(super) fn apply(self, carry_over: &mut CarryOver) {
        carry_over.report.push(format!("keeping the {}", self.describe()));
        carry_over.commands.extend(self.command);
        carry_over.rows.extend(self.row);
        carry_over
            .secrets
            .extend(self.secrets.into_iter().map(|((tenant, name), plain)| (secret_key(&tenant, &name), plain)));
    }
}

/// `later` is ordered oldest first.
pub(super) fn find(restored: &Credentials, later: &[LaterState]) -> Vec<Revocation> {
    let mut found: Vec<Revocation> =
        restored.users.values().filter_map(|(key, user)| of_user(key, user, later)).collect();
    for row in restored.tokens.values().filter(|row| !row.is_session) {
        let is_revoked = |state: &LaterState| {
            row.id.index() <= state.fork.index
                && row.is_valid(state.point.at)
                && !state.credentials.tokens.contains_key(&row.id)
        };
        let command = Some(Command::TokenRevoke { token: row.id });
        found.extend(
            later
                .iter()
                .any(is_revoked)
                .then(|| Revocation { command, ..Revocation::new("revocation of token", row.id) }),
        );
    }
    for (mac, row) in &restored.phones {
        let is_removed = |state: &LaterState| {
            (state.descends_from_restored || row.added_at <= state.fork.at)
                && !state.credentials.phones.contains_key(mac)
        };
        let name = (row.spec.tenant.clone(), phone_secret(*mac));
        found.extend(if later.iter().any(is_removed) {
            Some(Revocation {
                command: Some(Command::PhoneRemove { phone: *mac }),
                ..Revocation::new("removal of phone", mac)
            })
        } else {
            of_password(restored, &name, later)
                .map(|(_, secrets)| Revocation { secrets, ..Revocation::new("password change of phone", mac) })
        });
    }
    // Only the secrets of extensions have no space in their name.
    for name in restored.secrets.keys().filter(|(_, name)| !name.as_str().contains(' ')) {
        found.extend(of_password(restored, name, later).map(|(is_replaced, secrets)| {
            let event =
                if is_replaced { "password change of extension" } else { "revocation of the password of extension" };
            Revocation { secrets, ..Revocation::new(event, &name.1) }
        }));
    }
    for (key, row) in &restored.voicemail_pins {
        let descendants = later.iter().filter(|state| state.descends_from_restored);
        let changed =
            descendants.filter_map(|state| state.credentials.voicemail_pins.get(key)).rfind(|later| *later != row);
        found.extend(changed.map(|later| Revocation {
            row: Some((Table::VoicemailPin, (key.clone(), encode_row(later)))),
            ..Revocation::new("voicemail PIN change of extension", &row.extension)
        }));
    }
    found
}

fn of_user(key: &[u8], user: &UserRow, later: &[LaterState]) -> Option<Revocation> {
    let (mut newest, mut totp_key) = (user, None);
    for state in later.iter().filter(|state| user.id <= mint(state.fork.index, u16::MAX)) {
        let Some((_, row)) = state.credentials.users.get(&user.id) else {
            let command = Command::UserChange {
                name: user.name().to_owned(),
                revision: user.revision,
                change: UserChange::Remove,
            };
            return Some(Revocation { command: Some(command), ..Revocation::new("removal of user", user.name()) });
        };
        // A new PIN keeps the revision.
        if row.revision > newest.revision || state.descends_from_restored && row.revision == newest.revision {
            (newest, totp_key) = (row, state.credentials.secrets.get(&user.totp_secret()).cloned().flatten());
        }
    }
    // The later role may refer to agents and queues that the restored site lacks, so an administrator must grant it again.
    let has_other_access = newest.access != user.access;
    let event = if newest.is_disabled && !user.is_disabled {
        "disabling of user"
    } else if has_other_access {
        "role change, by disabling user"
    } else if (&newest.credential, &newest.pin, newest.invitation, newest.totp_step.is_some())
        != (&user.credential, &user.pin, user.invitation, user.totp_step.is_some())
        || newest.revision != user.revision && newest.totp_step.is_some()
    {
        "credential change of user"
    } else {
        return None;
    };
    let row = UserRow {
        revision: newest.revision,
        invitation: newest.invitation,
        inviter: newest.inviter.clone(),
        credential: newest.credential.clone(),
        totp_step: newest.totp_step,
        pin: newest.pin.clone(),
        is_disabled: newest.is_disabled || has_other_access,
        ..user.clone()
    };
    let (row, secrets) = (Some((Table::User, (key.to_vec(), encode_row(&row)))), vec![(user.totp_secret(), totp_key)]);
    Some(Revocation { row, secrets, ..Revocation::new(event, user.name()) })
}

/// Returns whether a later password takes the place of this SIP password, and the secrets to write.
fn of_password(
    restored: &Credentials,
    name: &TenantKey<Extension>,
    later: &[LaterState],
) -> Option<(bool, Vec<SecretChange>)> {
    let original = restored.secrets.get(name)?.as_ref()?;
    let mut current = Some(original);
    for state in later {
        match state.credentials.secrets.get(name).and_then(Option::as_ref) {
            Some(other) if other == original || Some(other) == current => {}
            // On a timeline that branched off earlier, the other password may be the older one, so neither is kept.
            Some(other) => current = state.descends_from_restored.then_some(other),
            None if state.credentials.has_removed(name) => current = None,
            None => {}
        }
    }
    // As a former password, it does not get a phone that still uses it banned.
    let former = ((name.0.clone(), versioned_secret(&name.1, 0)), Some(original.clone()));
    (current != Some(original)).then(|| (current.is_some(), vec![(name.clone(), current.cloned()), former]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sip_password_follows_later_timelines() {
        let name = (TenantId::from("t"), Extension::from("1001"));
        let archived = (name.0.clone(), versioned_secret(&name.1, 3));
        let credentials = |name: &TenantKey<Extension>, password: &str| Credentials {
            secrets: [(name.clone(), Some(password.into()))].into(),
            ..Credentials::default()
        };
        let unrelated = (name.0.clone(), Extension::from("1002"));
        for (later, expected) in [
            (vec![(true, &name, "old")], None),
            (vec![(true, &name, "new")], Some(Some("new"))),
            (vec![(true, &name, "new"), (true, &name, "old")], Some(Some("new"))),
            (vec![(true, &name, "new"), (false, &name, "new")], Some(Some("new"))),
            (vec![(false, &name, "older")], Some(None)),
            (vec![(true, &archived, "old")], Some(None)),
            (vec![(true, &unrelated, "lost without the key")], None),
        ] {
            let states = later.iter().map(|(descends_from_restored, name, password)| {
                let mut state = LaterState::default();
                (state.descends_from_restored, state.credentials) =
                    (*descends_from_restored, credentials(name, password));
                state
            });
            let found = of_password(&credentials(&name, "old"), &name, &Vec::from_iter(states));
            let password = found.map(|(_, secrets)| secrets[0].1.clone());
            assert_eq!(password, expected.map(|password| password.map(Vec::from)), "{later:?}");
        }
    }
}
