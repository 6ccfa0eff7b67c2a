//! How often agents open the usual questions of a site, so that the company sees which answers are needed.

use serde::{Deserialize, Serialize};

use crate::encoding::decode_row;
use crate::ids::TenantId;
use crate::keys::{append, terminated};
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

/// Use of a question. The count stays when another version of the site has another answer to it. It is forgotten when
/// nobody has opened the question for a year.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaqRow {
    /// How often agents have opened it.
    pub opened: u64,
    /// When one did so last.
    pub last_at: TimeMs,
}

/// Beginning of the keys of a tenant's questions.
pub fn faq_prefix(tenant: &TenantId) -> Vec<u8> {
    terminated(&[tenant.as_str()])
}

/// Key of a question. It has a hash of it, since a question may be long.
pub fn faq_key(tenant: &TenantId, question: &str) -> Vec<u8> {
    let hash = blake3::hash(question.as_bytes());
    append(faq_prefix(tenant), &hash.as_bytes()[..16])
}

pub fn read_faq_usage(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, question: &str) -> FaqRow {
    let row = rows.get(Table::Faq, &faq_key(tenant, question));
    row.and_then(|row| decode_row(&row)).unwrap_or_default()
}
