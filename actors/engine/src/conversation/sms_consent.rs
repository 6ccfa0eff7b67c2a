//! SMS STOP and START keywords. A DNC entry that was created only by STOP lists the accounts that received the keyword.
//! START can remove such an entry, but not one that has any other reason.

use std::collections::BTreeSet;

use strowger_model::command::Rejection;
use strowger_model::ids::{AccountId, TenantId};
use strowger_model::number::E164;
use strowger_model::outbound::task::{OptOut, dnc_entries, keys};
use strowger_model::ports::{Rows, Table};
use strowger_state::store::read_row;

use crate::Engine;

impl Engine {
    pub(crate) fn stop_sms(&mut self, rows: &mut dyn Rows, tenant: &TenantId, account: AccountId, number: E164) {
        let list = self
            .site(tenant)
            .and_then(|site| site.dnc_list(site.client_of_queue(&site.accounts.get(&account)?.queue)).cloned());
        let key = keys::dnc_entry(tenant, list.as_ref(), number);
        let earlier = match read_row::<OptOut>(rows, Table::OptOut, &key) {
            Some(entry) => entry.is_from_sms().then_some(entry.sms_stops),
            None => self.has_level(3).then(BTreeSet::new),
        };
        let reason = format!("opted out by SMS to {}", account.name());
        self.add_to_dnc(rows, (tenant, list.as_ref()), number, (reason, None));
        if let Some(earlier) = earlier
            && let Some(mut entry) = read_row::<OptOut>(rows, Table::OptOut, &key)
        {
            entry.sms_stops = earlier;
            entry.sms_stops.insert(account);
            self.writer(rows).put(Table::OptOut, &key, &entry);
        }
    }

    pub(crate) fn start_sms(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        account: &AccountId,
        number: E164,
    ) -> Result<(), Rejection> {
        let client =
            self.site(tenant).and_then(|site| site.client_of_queue(&site.accounts.get(account)?.queue).cloned());
        for mut entry in dnc_entries(rows, tenant, number) {
            // The account may have belonged to another client at the time of the STOP.
            let is_same_client = entry.client.is_none() || entry.client == client;
            if !is_same_client || !entry.sms_stops.remove(account) {
                continue;
            }
            if entry.sms_stops.is_empty() {
                self.opt_in(rows, (tenant, entry.client.as_ref()), number)?;
            } else {
                let key = keys::dnc_entry(tenant, entry.client.as_ref(), number);
                self.writer(rows).put(Table::OptOut, &key, &entry);
            }
        }
        Ok(())
    }
}
