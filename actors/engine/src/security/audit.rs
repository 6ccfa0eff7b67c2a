//! Writes the audit log, whose entries form a hash chain in the order of their keys.

use strowger_model::audit_chain;
use strowger_model::ports::{Rows, Table};
use strowger_model::security::access::{AuditLink, AuditRow};
use strowger_state::store::truncate_for_audit;

use crate::Engine;

impl Engine {
    /// Audits what a phone or the identity provider has changed.
    pub(crate) fn audit_without_token(&mut self, by: String, operation: &str, target: String, refused: Option<String>) {
        if self.has_level(4) {
            let (at, operation, target) = (self.state.meta.now, operation.to_owned(), truncate_for_audit(target));
            let row = AuditRow {
                at,
                by,
                token: None,
                operation,
                target,
                refused: refused.map(truncate_for_audit),
                reason: None,
                link: None,
            };
            let key = self.mint_id();
            self.state.batch.audits.push((key, row));
        }
    }

    /// Stores an entry at once, so that an erasure later in this log entry finds it.
    pub(crate) fn write_audit(&mut self, rows: &mut dyn Rows, row: AuditRow) {
        let key = self.mint_id();
        if self.has_level(4) {
            self.state.batch.audits.push((key, row));
            self.chain_audits(rows);
        } else {
            self.writer(rows).put(Table::Audit, &key.to_be_bytes(), &row);
        }
    }

    /// Appends the pending entries to the chain.
    pub(crate) fn chain_audits(&mut self, rows: &mut dyn Rows) {
        for (key, mut row) in std::mem::take(&mut self.state.batch.audits) {
            // The state hash depends on every earlier write, and is not retained.
            let salt = audit_chain::hash(&[&format!("{:x?}", self.state.meta.hash), &key.to_string()]);
            let details_hash =
                audit_chain::details_hash(&salt, &row.target, row.refused.as_deref(), row.reason.as_deref());
            row.link = Some(AuditLink { previous: self.state.meta.audit_head.clone(), details_hash, salt: Some(salt) });
            self.state.meta.audit_head = row.hash(key).unwrap_or_default();
            self.writer(rows).put(Table::Audit, &key.to_be_bytes(), &row);
        }
    }
}
