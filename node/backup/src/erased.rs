//! People who were erased after a backup was taken: they are in it, and a restore must not bring them back.
//!
//! A newer backup has their marks. By these they are found among the rows of the older one, and the new exchange begins
//! with erasing them again.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use strowger_cluster::copy::RowsFile;
use strowger_core::call::cdr::CdrRow;
use strowger_core::conversation::ConversationRow;
use strowger_core::crm::{Customer, EraseWish, ErasureRow, Mark};
use strowger_core::ids::{Extension, TenantId};
use strowger_core::limits::ERASURES;
use strowger_core::outbound::recipient::EMAIL;
use strowger_core::outbound::task::Task;
use strowger_core::ports::Table;
use strowger_core::site::Site;
use strowger_core::state::command::{Command, CrmChange};
use strowger_core::state::engine::machine::encode_command;
use strowger_core::state::engine::store::marks_secret;
use strowger_core::state::{SiteRow, decode_row};
use strowger_dialplan::numbering;
use strowger_platform::erasure_marks::MarksKey;
use strowger_platform::secrets::{SealKey, Vault};

use super::manifest::Manifest;
use super::series;

/// Looks for erased people among the rows of an older backup.
pub(super) struct Again<'a> {
    vault: &'a Vault,
    keys: BTreeMap<TenantId, MarksKey>,
    /// All marks of a person, by each of them.
    people: BTreeMap<Mark, Arc<Vec<Mark>>>,
    sites: BTreeMap<TenantId, Arc<Site>>,
    /// Tenants whose marks have a key in the older backup already.
    keyed: BTreeSet<TenantId>,
    found: BTreeSet<Mark>,
    /// The first commands of the new exchange.
    commands: &'a RefCell<Vec<Vec<u8>>>,
}

/// The backups of the same cluster in the same folder that are newer than this one, the newest first.
pub(super) fn newer(from: &Path, manifest: &Manifest) -> impl Iterator<Item = PathBuf> {
    let folder = from
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty());
    let all = series::kept(folder.unwrap_or(Path::new(".")), 0);
    let newest = all.into_iter().rev().map(|one| PathBuf::from(one.place));
    newest.filter(move |place| is_newer(place, manifest))
}

/// True for the folder of a backup of the same cluster that was taken later.
fn is_newer(folder: &Path, than: &Manifest) -> bool {
    let found = Manifest::read(folder);
    found.is_ok_and(|one| one.cluster == than.cluster && one.taken.index > than.taken.index)
}

/// The tenant and the name of a secret with this key.
pub(super) fn of_secret(key: &[u8]) -> Option<(TenantId, Extension)> {
    let (tenant, name) = std::str::from_utf8(key).ok()?.split_once('\0')?;
    Some((TenantId::from(tenant), Extension::from(name)))
}

impl<'a> Again<'a> {
    /// Nobody was erased, as far as anybody knows.
    pub(super) fn nobody(vault: &'a Vault, commands: &'a RefCell<Vec<Vec<u8>>>) -> Self {
        Self {
            vault,
            keys: BTreeMap::new(),
            people: BTreeMap::new(),
            sites: BTreeMap::new(),
            keyed: BTreeSet::new(),
            found: BTreeSet::new(),
            commands,
        }
    }

    /// Takes in whom the backup in `newer` knows as erased since the older one, which ends at the log entry `since`.
    ///
    /// # Errors
    /// Its rows cannot be read.
    pub(super) fn read(&mut self, newer: &Path, old: &SealKey, since: u64) -> io::Result<()> {
        RowsFile::read(&newer.join("rows"), |table, key, value| match table {
            Table::Secret => {
                let marks = of_secret(key).filter(|(_, name)| *name == marks_secret());
                let Some((tenant, name)) = marks else { return };
                let sealed = self.vault.reseal(old, &tenant, &name, value);
                let opened = sealed.and_then(|sealed| self.vault.open_marks_key(&tenant, &sealed));
                if let Some(opened) = opened {
                    self.keys.insert(tenant, opened);
                }
            }
            Table::Erasure | Table::Erased => {
                let row = decode_row::<ErasureRow>(value).filter(|row| row.id.index() > since);
                let Some(row) = row else { return };
                let marks = Arc::new(row.marks);
                for mark in marks.iter() {
                    self.people.insert(*mark, Arc::clone(&marks));
                }
            }
            _ => {}
        })
    }

    /// Looks at a row of the older backup.
    pub(super) fn look(&mut self, table: Table, key: &[u8], value: &[u8]) {
        if self.people.is_empty() {
            return;
        }
        match table {
            Table::Secret => {
                let marks = of_secret(key).filter(|(_, name)| *name == marks_secret());
                self.keyed.extend(marks.map(|(tenant, _)| tenant));
            }
            // The newest version comes last.
            Table::Site => {
                if let Some(row) = decode_row::<SiteRow>(value) {
                    self.sites.insert(row.site.tenant.clone(), row.site);
                }
            }
            Table::Customer => {
                let Some(row) = decode_row::<Customer>(value) else {
                    return;
                };
                let id = row.profile.id;
                let mark = self.keys.get(&row.tenant).map(|key| key.of_customer(&id));
                self.erase(&row.tenant, mark, |wish| wish.customer = Some(id));
            }
            Table::Conversation | Table::ClosedConversation => {
                if let Some(row) = decode_row::<ConversationRow>(value) {
                    self.look_at_address(&row.tenant, row.party.address);
                    self.look_at_address(&row.tenant, row.party.claimed);
                }
            }
            Table::Task => {
                if let Some(row) = decode_row::<Task>(value)
                    && row.customer.is_none()
                    && let Some(address) = row.data.values.get(EMAIL)
                {
                    self.look_at_address(&row.tenant, address.clone());
                }
            }
            Table::Cdr => {
                let Some(row) = decode_row::<CdrRow>(value) else {
                    return;
                };
                let site = self.sites.get(&row.tenant);
                let number = site.and_then(|site| numbering::e164(&site.numbering, row.outside()));
                let key = self.keys.get(&row.tenant);
                let mark = key.zip(number).map(|(key, number)| key.of_number(number));
                // If the number is one of a customer, this is refused, and the customer is erased by the id.
                self.erase(&row.tenant, mark, |wish| wish.number = number);
            }
            _ => {}
        }
    }

    fn look_at_address(&mut self, tenant: &TenantId, address: String) {
        let key = self.keys.get(tenant);
        if address.contains('@') {
            let mark = key.map(|key| key.of_email(&address));
            return self.erase(tenant, mark, |wish| wish.email = Some(address));
        }
        let number = self
            .sites
            .get(tenant)
            .and_then(|site| numbering::e164(&site.numbering, &address));
        let mark = key.zip(number).map(|(key, number)| key.of_number(number));
        self.erase(tenant, mark, |wish| wish.number = number);
    }

    /// Has somebody erased if the mark says so. `name` names the person.
    fn erase(&mut self, tenant: &TenantId, mark: Option<Mark>, name: impl FnOnce(&mut EraseWish)) {
        let person = mark.and_then(|mark| Some((mark, self.people.get(&mark)?)));
        let Some((mark, marks)) = person else { return };
        if !self.found.insert(mark) || self.found.len() > ERASURES {
            return;
        }
        let is_first = self.keyed.insert(tenant.clone());
        let key = self.keys.get(tenant).filter(|_| is_first);
        let key = key.map(|key| self.vault.seal_marks_key(tenant, key));
        let mut wish = EraseWish {
            customer: None,
            number: None,
            email: None,
            marks: marks.to_vec(),
            key: key.unwrap_or_default(),
        };
        name(&mut wish);
        let command = Command::Crm {
            id: String::new(),
            tenant: tenant.clone(),
            change: CrmChange::Erase(wish),
        };
        self.commands.borrow_mut().push(encode_command(&command));
    }

    /// How many customers and numbers were found, and how many of them are too many to be erased again.
    pub(super) fn found(&self) -> (usize, usize) {
        let all = self.found.len();
        (all, all.saturating_sub(ERASURES))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use strowger_core::state::encode_row;
    use strowger_core::state::engine::machine::decode_command;

    use super::*;

    fn customer(id: &str) -> Vec<u8> {
        let profile = json!({
            "id": id, "name": "", "tier": null, "tags": [], "fields": {}, "numbers": [], "owner": null,
        });
        let row = json!({
            "tenant": "t", "profile": profile, "version": 1, "created_at": 0, "updated_at": 0,
            "last_contact_at": null, "last_agent": null,
        });
        encode_row(&serde_json::from_value::<Customer>(row).expect("a customer"))
    }

    #[test]
    fn erased_customer_in_an_older_backup_is_erased_again() {
        let vault = Vault::new(|context| blake3::derive_key(context, &[7; 32]));
        let (commands, key) = (RefCell::default(), MarksKey([7; 32]));
        let mark = key.of_customer(&"C-7".into());
        let mut again = Again::nobody(&vault, &commands);
        again.look(Table::Customer, b"", &customer("C-7"));
        assert_eq!(again.found(), (0, 0), "nobody knows of it yet");
        again.people.insert(mark, Arc::new(vec![mark]));
        again.keys.insert("t".into(), key);
        for id in ["C-7", "C-8", "C-7"] {
            again.look(Table::Customer, b"", &customer(id));
        }
        let commands = commands.take();
        let wishes: Vec<EraseWish> = commands
            .iter()
            .filter_map(|command| match decode_command(command)? {
                Command::Crm {
                    change: CrmChange::Erase(wish),
                    ..
                } => Some(wish),
                _ => None,
            })
            .collect();
        assert_eq!((commands.len(), wishes.len()), (1, 1));
        assert_eq!(wishes[0].customer, Some("C-7".into()));
        assert_eq!(wishes[0].marks, [mark]);
        let key = vault.open_marks_key(&"t".into(), &wishes[0].key);
        assert!(key.is_some(), "the new exchange has no key for marks yet");
    }
}
