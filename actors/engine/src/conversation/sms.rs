//! Changes proposed by SMS connectors, and reassembly of concatenated SMS.

use std::collections::BTreeMap;

use strowger_model::command::Rejection;
use strowger_model::conversation::sms::{Reassembly, SmsChange, SmsEnvelope, SmsPart, SmsPartsRow};
use strowger_model::conversation::{MessageId, MessageStatus};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{AccountId, TenantId, TenantKey};
use strowger_model::limits;
use strowger_model::ports::Rows;

use crate::Engine;

impl Engine {
    pub(crate) fn change_sms(
        &mut self,
        rows: &mut dyn Rows,
        tenant: TenantId,
        change: SmsChange,
    ) -> Result<(), Rejection> {
        match change {
            SmsChange::Part(envelope, number, part) => self.store_sms_part(tenant, envelope, number, part)?,
            SmsChange::Finished(id) => {
                if let Some(row) = self.state.sms_parts.get_mut(&id) {
                    (row.state, row.at) = (Reassembly::Finished, self.state.meta.now);
                }
            }
            SmsChange::Stop(account, number) => self.stop_sms(rows, &tenant, account, number),
            SmsChange::Start(account, number) => self.start_sms(rows, &tenant, &account, number)?,
            SmsChange::Accepted(account, id, parts) => {
                self.record_accepted_parts(rows, &(tenant, account), id, parts)?
            }
        }
        Ok(())
    }

    fn record_accepted_parts(
        &mut self,
        rows: &mut dyn Rows,
        account: &TenantKey<AccountId>,
        id: MessageId,
        parts: Vec<String>,
    ) -> Result<(), Rejection> {
        let (row, message) = self.load_message(rows, account, id)?;
        // A connector's report is authoritative even after its lease has expired.
        let is_unfinished = message.due.is_some() || message.status == MessageStatus::Unknown;
        if !is_unfinished || parts.len() <= message.accepted.len() {
            return Ok(());
        }
        let new = parts.iter().filter(|part| !message.accepted.contains(part));
        self.put_part_aliases(rows, &row, new, id);
        self.update_message(rows, &row, message, |message| message.accepted = parts);
        Ok(())
    }

    fn store_sms_part(
        &mut self,
        tenant: TenantId,
        envelope: SmsEnvelope,
        number: u8,
        part: SmsPart,
    ) -> Result<(), Rejection> {
        let related = self.state.sms_parts.values().filter(|row| row.envelope == envelope && row.tenant == tenant);
        let (finished, open): (Vec<&SmsPartsRow>, Vec<&SmsPartsRow>) =
            related.partition(|row| row.state == Reassembly::Finished);
        let is_duplicate = finished.iter().any(|row| row.parts.get(&number) == Some(&part));
        // If a stored part has the same number but different content, the new part belongs to another SMS that reuses
        // the concatenation reference.
        let matching = open.into_iter().rfind(|row| row.parts.get(&number).is_none_or(|stored| *stored == part));
        let mut row = match matching.cloned() {
            Some(row) => row,
            None => self.begin_reassembly(tenant, envelope)?,
        };
        if !is_duplicate {
            row.state = Reassembly::Pending;
        }
        row.at = self.state.meta.now;
        row.parts.insert(number, part);
        if row.state == Reassembly::Duplicate && row.parts.len() == usize::from(row.envelope.total) {
            row.state = Reassembly::Finished;
        }
        self.state.sms_parts.insert(row);
        Ok(())
    }

    fn begin_reassembly(&mut self, tenant: TenantId, envelope: SmsEnvelope) -> Result<SmsPartsRow, Rejection> {
        if self.state.sms_parts.len() >= limits::SMS_REASSEMBLIES {
            let oldest = self.state.sms_parts.values().find(|row| row.state != Reassembly::Pending).map(|row| row.id);
            let full = || Rejection::Conflict(format!("{} long texts are incomplete", limits::SMS_REASSEMBLIES));
            self.state.sms_parts.remove(&oldest.ok_or_else(full)?);
        }
        let (id, at) = (self.mint_id(), self.state.meta.now);
        self.state.set_deadline(at.plus(limits::SMS_REDELIVERY_MS), Deadline::SmsParts(id));
        Ok(SmsPartsRow { id, tenant, envelope, parts: BTreeMap::new(), at, state: Reassembly::Duplicate })
    }

    /// Drops reassembly state after the redelivery window. A pending SMS is kept for its connector as long as the
    /// account exists.
    pub(crate) fn expire_sms_parts(&mut self, id: u64) {
        let Some(row) = self.state.sms_parts.get(&id) else {
            return;
        };
        let is_needed =
            row.state == Reassembly::Pending && self.account_spec(&row.tenant, &row.envelope.account).is_some();
        let since = if is_needed { self.state.meta.now } else { row.at };
        let due = since.plus(limits::SMS_REDELIVERY_MS);
        if due > self.state.meta.now {
            self.state.set_deadline(due, Deadline::SmsParts(id));
        } else {
            self.state.sms_parts.remove(&id);
        }
    }
}
