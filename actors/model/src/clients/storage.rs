//! A client's storage use and retention progress.

use serde::{Deserialize, Serialize};

use crate::encoding::decode_row;
use crate::ids::{ClientName, TenantId};
use crate::ports::{RowsRead, Table};
use crate::recording::RecordingRow;
use crate::time::TimeMs;

/// Bytes in a megabyte of quota.
pub const MB: u64 = 1_000_000;

/// Stereo G.711.
const AUDIO_BYTES_PER_MS: u64 = 16;

/// A client's storage usage and retention cursors. The row is created when the client first gets a retention period or
/// storage quota. The cursors are replicated, so that each sweep does bounded work and deletes the same rows on every
/// node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientStorageRow {
    /// The size of the recordings with ids up to `counted_to`.
    pub bytes: u64,
    /// The cursor of the initial count; `u64::MAX` once that is complete.
    pub counted_to: u64,
    /// The id of the last CDR that retention has examined.
    pub cdrs_swept_to: u64,
    /// The id of the last recording that retention has examined.
    pub recordings_swept_to: u64,
    /// The end of the newest call whose CDR has expired.
    pub records_deleted_to: TimeMs,
    /// The index key of the last ended task that retention has examined.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub tasks_swept_to: Option<Vec<u8>>,
}

/// The key in [`Table::ClientStorage`].
pub fn storage_key(tenant: &TenantId, client: &ClientName) -> Vec<u8> {
    [tenant.as_str(), client.as_str()].join("\0").into_bytes()
}

/// A client's row, or an empty one.
pub fn read_storage(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, client: &ClientName) -> ClientStorageRow {
    let row = rows.get(Table::ClientStorage, &storage_key(tenant, client));
    row.and_then(|row| decode_row(&row)).unwrap_or_default()
}

impl RecordingRow {
    /// Its size for the quota. This depends only on its duration, not on its replicas or archiving.
    pub fn quota_bytes(&self) -> u64 {
        let ms = self.ended_at.map_or(0, |end| end.since(self.started_at));
        ms.saturating_mul(AUDIO_BYTES_PER_MS)
    }
}
