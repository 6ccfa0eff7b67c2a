//! Counting how often agents open the usual questions.
//!
//! The texts are no part of the state: the node that takes the command looks whether the site has the question. So a count
//! costs the same for ten questions and for ten thousand.

use strowger_model::command::Reply;
use strowger_model::desktop::faq::{FaqRow, faq_key, faq_prefix, read_faq_usage};
use strowger_model::encoding::decode_row;
use strowger_model::ids::TenantId;
use strowger_model::limits;
use strowger_model::ports::{Rows, Table};
use strowger_state::tables::acd::FAQ;

use crate::Engine;

impl Engine {
    pub(crate) fn faq_opened(&mut self, rows: &mut dyn Rows, tenant: &TenantId, question: &str) -> Reply {
        let mut row = read_faq_usage(rows, tenant, question);
        let key = faq_key(tenant, question);
        if row.opened == 0 {
            self.forget_questions(rows, tenant, &key);
        }
        row.opened = row.opened.saturating_add(1);
        row.last_at = self.state.meta.now;
        self.writer(rows).put(Table::Faq, &key, &row);
        // It is no deed for the audit trail.
        self.state.batch.is_continued = true;
        Reply::Done
    }

    /// Forgets some questions that nobody has opened for a year. They follow a new one, whose key is a hash: so all have
    /// their turn.
    fn forget_questions(&mut self, rows: &mut dyn Rows, tenant: &TenantId, new: &[u8]) {
        let (now, kept_ms) = (self.retention_now(), FAQ.retention_ms(self, None, None));
        let page = rows.scan(Table::Faq, &faq_prefix(tenant), Some(new), limits::FAQS_LOOKED);
        let is_old = |row: &[u8]| {
            let row = decode_row::<FaqRow>(row);
            row.is_none_or(|row| now.since(row.last_at) > kept_ms)
        };
        let mut writer = self.writer(rows);
        for (key, _) in page.iter().filter(|(_, row)| is_old(row)) {
            writer.delete(Table::Faq, key);
        }
    }
}
