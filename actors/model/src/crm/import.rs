//! The progress of a customer import. It is stored as a row, so that the import can resume after a restart, on another
//! node or from another command.

use serde::{Deserialize, Serialize};

use super::keys;
use crate::encoding::decode_row;
use crate::ids::{CrmSyncName, ImportRunId, TenantId};
use crate::limits;
use crate::ports::{RowsRead, Table};
use crate::time::TimeMs;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportRow {
    pub tenant: TenantId,
    /// Chosen by the importing client; the same file has the same id.
    pub id: String,
    /// Rows processed: the offset at which the next batch begins.
    #[serde(rename = "next")]
    pub next_offset: u64,
    pub created: u64,
    pub updated: u64,
    /// Customers that were already up to date.
    pub unchanged: u64,
    pub rejected: u64,
    #[serde(rename = "began_at")]
    pub started_at: TimeMs,
    /// When the last batch was committed.
    pub updated_at: TimeMs,
    /// When the last row was processed.
    pub ended_at: Option<TimeMs>,
    /// An opaque marker of the source's state at the last completed CRM sync.
    #[serde(rename = "mark", default, skip_serializing_if = "crate::encoding::is_default")]
    pub source_version: String,
    /// Consecutive CRM sync failures since the last completed run.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub failures: u32,
    /// The last failure's reason.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub failure: String,
    /// The run that journals its changes, once it has made any.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub run: Option<ImportRunId>,
}

impl ImportRow {
    pub fn new(tenant: TenantId, id: String, now: TimeMs) -> Self {
        Self { tenant, id, started_at: now, updated_at: now, ..Self::default() }
    }

    /// Restarts the import. A CRM sync keeps the source version of its last completed run until the next one completes.
    #[must_use]
    pub fn restarted(self, now: TimeMs) -> Self {
        // A retry continues the same run, so that a single undo reverts both attempts.
        let is_retry = self.ended_at.is_none() && now.since(self.updated_at) < limits::IMPORT_RETRY_MS;
        Self {
            run: self.run.filter(|_| is_retry),
            source_version: self.source_version,
            failures: self.failures,
            failure: self.failure,
            ..Self::new(self.tenant, self.id, now)
        }
    }
}

/// When the last manual import that changed anything completed. CRM syncs are ignored, since they run all day.
pub fn last_import(rows: &(impl RowsRead + ?Sized), tenant: &TenantId) -> Option<TimeMs> {
    let imports = read_imports(rows, tenant);
    let manual = imports.filter(|import| !CrmSyncName::is_import_id(&import.id) && import.created + import.updated > 0);
    manual.filter_map(|import| import.ended_at).max()
}

/// True while an unfinished import has committed a batch within the last `recent_ms`.
pub fn is_importing(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, (now, recent_ms): (TimeMs, u64)) -> bool {
    read_imports(rows, tenant).any(|import| import.ended_at.is_none() && now.since(import.updated_at) < recent_ms)
}

fn read_imports<R: RowsRead + ?Sized>(rows: &R, tenant: &TenantId) -> impl Iterator<Item = ImportRow> {
    let page = rows.scan(Table::CustomerImport, &keys::imports(tenant), None, limits::IMPORTS_RETAINED);
    page.into_iter().filter_map(|(_, row)| decode_row(&row))
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Reject")]
pub struct RejectedRow {
    /// Line of the file, from 1.
    pub line: u64,
    pub reason: String,
}
