//! Work on the data of a stopped node.
//!
//! Everything here takes the lock of the data directory, so it never interferes with a running
//! daemon. This module does not know what rows mean: the caller passes the machine and reads its
//! state.

mod founding;
mod raw;
mod replay;
mod survey;

pub use founding::{BootstrapSource, Recovery, bootstrap_from, preview_recovery, recover};
pub use raw::{RawStore, split_key};
pub use replay::{AsOf, Replay};
pub use survey::{Finding, StoreInspection, TableSize, inspect_store};
