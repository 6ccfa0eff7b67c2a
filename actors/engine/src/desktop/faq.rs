//! Counts how often agents open each FAQ entry.
//!
//! FAQ texts are not part of the replicated state; the node that receives the command checks that the question exists.
//! The cost of counting is therefore independent of the number of questions.

use strowger_model::command::Reply;
use strowger_model::desktop::faq::{FaqRow, faq_key, faq_prefix, read_faq_usage};
use strowger_model::encoding::decode_row;
use strowger_model::ids::TenantId;
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_state::tables::acd::FAQ;

use crate::Engine;

impl Engine {
    pub(crate) fn record_faq_opened(&mut self, rows: &mut dyn Rows, tenant: &TenantId, question: &str) -> Reply {
        let mut row = read_faq_usage(rows, tenant, question);
        let key = faq_key(tenant, question);
        if row.opened == 0 {
            self.prune_faq_usage(rows, tenant, &key);
        }
        row.opened = row.opened.saturating_add(1);
        row.last_at = self.state.meta.now;
        self.writer(rows).put(Table::Faq, &key, &row);
        // Skip the audit log.
        self.state.batch.is_continued = true;
        Reply::Done
    }

    /// Deletes some entries that have not been opened for a year. The scan starts at a new entry's key, which is a
    /// hash, so all entries are eventually visited.
    fn prune_faq_usage(&mut self, rows: &mut dyn Rows, tenant: &TenantId, start_key: &[u8]) {
        let (now, retention_ms) = (self.retention_now(), FAQ.retention_ms(self, None, None));
        let page = rows.scan(Table::Faq, &faq_prefix(tenant), Some(start_key), limits::FAQS_SCANNED);
        let is_expired = |row: &[u8]| {
            let row = decode_row::<FaqRow>(row);
            row.is_none_or(|row| now.since(row.last_at) > retention_ms)
        };
        let mut writer = self.writer(rows);
        for (key, _) in page.iter().filter(|(_, row)| is_expired(row)) {
            writer.delete(Table::Faq, key);
        }
    }
}
