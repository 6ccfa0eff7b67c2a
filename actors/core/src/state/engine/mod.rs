//! The part of the state that knows no feature: the state machine with its tables and deadlines, and the
//! comparison of hashes.

pub mod compare;
pub(crate) mod deadline;
pub mod dry_run;
pub(crate) mod entry;
pub(crate) mod isolation;
pub mod journal;
pub mod lead_preview;
pub mod machine;
pub(crate) mod rows;
pub(crate) mod shared;
pub mod step;
pub mod store;
pub mod table;
