//! FAQ usage statistics, which show which answers agents need.

use serde::{Deserialize, Serialize};

use crate::encoding::decode_row;
use crate::ids::TenantId;
use crate::keys::{append, terminated};
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

/// The usage of an FAQ entry. The count survives changes to the answer, and expires after a year without use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaqRow {
    /// How often agents have opened it.
    pub opened: u64,
    /// When it was last opened.
    pub last_at: TimeMs,
}

/// Prefix of a tenant's FAQ usage rows.
pub fn faq_prefix(tenant: &TenantId) -> Vec<u8> {
    terminated(&[tenant.as_str()])
}

/// Key of an FAQ entry. The question is hashed, since it may be long.
pub fn faq_key(tenant: &TenantId, question: &str) -> Vec<u8> {
    let hash = blake3::hash(question.as_bytes());
    append(faq_prefix(tenant), &hash.as_bytes()[..16])
}

pub fn read_faq_usage(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, question: &str) -> FaqRow {
    let row = rows.get(Table::Faq, &faq_key(tenant, question));
    row.and_then(|row| decode_row(&row)).unwrap_or_default()
}
