//! Repairs malformed do-not-call (DNC) entries by also listing the valid numbers that they probably mean.
//!
//! `apply` compares numbers exactly, so the corrected number needs its own entry. The malformed entry is retained: it
//! is the record of the opt-out, and it blocks tasks with the same malformed number, which a carrier may still connect.

use std::collections::BTreeSet;

use strowger_dialplan::phone;
use strowger_model::command::{CrmChange, NewOptOut, TaskChange};
use strowger_model::ids::TenantId;
use strowger_model::limits::TASK_TEXT_BYTES;
use strowger_model::number::E164;
use strowger_model::outbound::task::{keys, read_opt_out};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::Site;
use strowger_platform::operator_error::code;

use crate::crm::customers::{propose, read_blocking, tenant_and_site};
use crate::error::ApiError;
use crate::{NodeContext, limits};

/// Removes a number from the DNC list. Its malformed variants are removed first, because the repair would otherwise add
/// the number again.
///
/// # Errors
/// The number is not listed, or a commit fails.
pub async fn remove(context: &NodeContext, number: E164) -> Result<(), ApiError> {
    let (_, site) = tenant_and_site(context)?;
    let malformed = read_blocking(context, move |rows| malformed_entries(rows, &site, number)).await?;
    for number in malformed.into_iter().chain([number]) {
        propose(context, None, CrmChange::Task(TaskChange::OptIn { number })).await?;
    }
    Ok(())
}

/// Waits until this node has finished its start-up check of the DNC list.
///
/// # Errors
/// The check is still running.
pub async fn until_checked(context: &NodeContext) -> Result<(), ApiError> {
    let Some(host) = context.facade.actors() else {
        return Ok(());
    };
    let checked = tokio::time::timeout(limits::COMMIT_DEADLINE, host.context.until_dnc_checked());
    checked.await.map_err(|_| {
        let what = "this node is still checking the do-not-call list";
        ApiError::new(code::BUSY, what, "try again in a few seconds")
    })
}

/// The DNC entries to add for a malformed entry: one for each corrected number that is not listed yet.
pub fn missing_entries(rows: &dyn RowsRead, site: &Site, malformed: E164) -> Vec<NewOptOut> {
    let mut numbers = phone::corrections(&site.numbering, malformed);
    numbers.retain(|number| read_opt_out(rows, &site.tenant, *number).is_none());
    // `remove` deletes the malformed entry first, so reading it last detects a concurrent removal.
    let Some(original) = read_opt_out(rows, &site.tenant, malformed) else {
        return Vec::new();
    };
    let mut reason = format!("corrected from {}", abbreviated(malformed));
    if !original.reason.is_empty() {
        reason = format!("{reason}: {}", original.reason);
    }
    while reason.len() > TASK_TEXT_BYTES {
        reason.pop();
    }
    let entry = |number| NewOptOut { number, reason: reason.clone(), call: original.call };
    numbers.into_iter().map(entry).collect()
}

/// The last four digits, for texts shown to tokens that may not see phone numbers.
pub fn abbreviated(number: E164) -> String {
    format!("…{:04}", u64::from_be_bytes(number.to_be_bytes()) % 10_000)
}

/// The number that follows a prefix in a key.
pub fn number_in_key(key: &[u8], prefix: &[u8]) -> Option<E164> {
    let bytes = key.strip_prefix(prefix)?.first_chunk::<8>()?;
    E164::from_digits(&u64::from_be_bytes(*bytes).to_string())
}

/// The malformed DNC entries whose correction is the listed number `real`.
fn malformed_entries(rows: &dyn RowsRead, site: &Site, real: E164) -> BTreeSet<E164> {
    let mut found = BTreeSet::new();
    let is_listed = |number: &E164| read_opt_out(rows, &site.tenant, *number).is_some();
    if !is_listed(&real) {
        return found;
    }
    for range in phone::malformed_ranges(&site.numbering, real) {
        let next = |number: &E164| next_entry(rows, &site.tenant, *number);
        let numbers = std::iter::successors(Some(*range.start()), next);
        found.extend(numbers.take_while(|number| range.contains(number)));
    }
    found.retain(|number| phone::corrections(&site.numbering, *number).contains(&real) && is_listed(number));
    found
}

fn next_entry(rows: &dyn RowsRead, tenant: &TenantId, after: E164) -> Option<E164> {
    let (prefix, after) = (keys::opt_outs(tenant), keys::opt_out(tenant, after));
    let (key, _) = rows.scan(Table::OptOut, &prefix, Some(after.as_slice()), 1).pop()?;
    number_in_key(&key, &prefix)
}

#[cfg(test)]
mod tests {
    use strowger_kit::rows::MemRows;
    use strowger_model::encoding::encode_row;
    use strowger_model::outbound::task::OptOut;
    use strowger_model::time::TimeMs;

    use super::*;

    fn add(rows: &mut MemRows, site: &Site, number: E164) {
        let entry = OptOut {
            client: None,
            tenant: site.tenant.clone(),
            number,
            at: TimeMs(1),
            by: Default::default(),
            reason: "letter".to_owned(),
            call: None,
            sms_stops: BTreeSet::new(),
        };
        rows.replace(Table::OptOut, &keys::opt_out(&site.tenant, number), encode_row(&entry));
    }

    #[test]
    fn corrected_number_is_added_once_and_stays_removed() {
        let (site, mut rows) = (Site::default(), MemRows::default());
        let [real, with_zero, with_extension, other] =
            ["+442079460456", "+4402079460456", "+44207946045612", "+4402079460457"]
                .map(|text| text.parse::<E164>().expect(text));
        for number in [with_zero, with_extension, other] {
            add(&mut rows, &site, number);
        }
        let expected = NewOptOut { number: real, reason: "corrected from …0456: letter".to_owned(), call: None };
        assert_eq!(missing_entries(&rows, &site, with_zero), [expected]);
        add(&mut rows, &site, real);
        assert!(missing_entries(&rows, &site, with_zero).is_empty());

        let malformed = malformed_entries(&rows, &site, real);
        assert_eq!(malformed, BTreeSet::from([with_zero, with_extension]));
        for number in malformed.into_iter().chain([real]) {
            rows.remove(Table::OptOut, &keys::opt_out(&site.tenant, number));
        }
        assert!(missing_entries(&rows, &site, with_zero).is_empty());
    }
}
