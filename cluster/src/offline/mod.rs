//! Offline operations on a stopped node's data.
//!
//! Everything here locks the data directory, so it never interferes with a running daemon. This module does not
//! interpret rows: the caller passes the state machine and reads its state.

mod bootstrap;
mod inspect;
mod raw;
mod replay;

pub use bootstrap::{BootstrapSource, Recovery, bootstrap_from, preview_recovery, recover};
pub use inspect::{Finding, StoreInspection, TableSize, inspect_store};
pub use raw::{RawStore, split_key};
pub use replay::{AsOf, Replay};
