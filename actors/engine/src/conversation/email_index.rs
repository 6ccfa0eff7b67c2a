//! The index of customers by e-mail address. It is written only while a channel needs it, and is backfilled when the
//! first such account is configured.

use strowger_model::conversation::{Medium, keys, read};
use strowger_model::crm::keys::customers;
use strowger_model::crm::{Customer, Profile};
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode_row;
use strowger_model::ids::TenantId;
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::Site;

use crate::Engine;

/// Customers indexed per command.
const BACKFILL_PAGE: usize = 256;

fn needs_index(site: &Site) -> bool {
    site.accounts.keys().any(|account| matches!(account.medium(), Medium::Email | Medium::Connector))
}

fn entries(tenant: &TenantId, profile: Option<&Profile>) -> Vec<Vec<u8>> {
    let Some(profile) = profile else {
        return Vec::new();
    };
    let key = |email: &String| [keys::email_prefix(tenant, email).as_slice(), profile.id.as_str().as_bytes()].concat();
    read::emails(profile).iter().map(key).collect()
}

impl Engine {
    /// Updates the index after a change to a customer's profile.
    pub(crate) fn index_emails(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        old: Option<&Profile>,
        new: Option<&Profile>,
    ) {
        let new = entries(tenant, new.filter(|_| self.site(tenant).is_some_and(|site| needs_index(site))));
        for key in entries(tenant, old) {
            if !new.contains(&key) && rows.get(Table::ConversationIndex, &key).is_some() {
                self.writer(rows).delete(Table::ConversationIndex, &key);
            }
        }
        for key in new {
            self.writer(rows).put_bytes(Table::ConversationIndex, &key, Vec::new());
        }
    }

    pub(crate) fn reconcile_email_index(&mut self, before: Option<&Site>, site: &Site) {
        if needs_index(site) && !before.is_some_and(needs_index) {
            self.state.batch.conversations.backfill.insert(site.tenant.clone());
        }
    }

    pub(crate) fn backfill_emails(&mut self, rows: &mut dyn Rows, tenant: TenantId) {
        let cursor = keys::email_backfill_key(&tenant);
        let after = rows.get(Table::ConversationIndex, &cursor);
        let page = rows.scan(Table::Customer, &customers(&tenant), after.as_deref(), BACKFILL_PAGE);
        for customer in page.iter().filter_map(|(_, value)| decode_row::<Customer>(value)) {
            self.index_emails(rows, &tenant, None, Some(&customer.profile));
        }
        match page.get(BACKFILL_PAGE - 1).filter(|_| self.site(&tenant).is_some_and(|site| needs_index(site))) {
            Some((last, _)) => {
                self.writer(rows).put_bytes(Table::ConversationIndex, &cursor, last.clone());
                self.set_deadline_in(limits::CONVERSATION_BATCH_MS, Deadline::EmailIndex(tenant));
            }
            None => self.writer(rows).delete(Table::ConversationIndex, &cursor),
        }
    }
}
