//! Validation of rows before they are imported.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{CaseRequest, CustomerUpload, RecordUpload, TaskLine};

/// Up to 1,000 rows to validate, in any one of the lists.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct ImportCheck {
    /// Record type of `records`, or campaign of `tasks`.
    pub target: String,
    /// Customers.
    pub customers: Option<CustomerUpload>,
    /// Records or past contacts.
    pub records: Option<RecordUpload>,
    /// Campaign tasks.
    pub tasks: Vec<TaskLine>,
    /// Cases. The `line` of a rejection is the index in this list.
    pub cases: Vec<CaseRequest>,
    /// Phone numbers. The `line` of a rejection is the index in this list.
    pub numbers: Vec<String>,
}
