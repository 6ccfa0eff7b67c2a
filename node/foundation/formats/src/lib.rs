//! File formats that the daemon and the CLI share: imported [`table`]s, and HTML [`document`]s.

pub mod document;
pub mod table;
