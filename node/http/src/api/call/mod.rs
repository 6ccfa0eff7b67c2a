//! Live calls and CDRs.

pub mod cdrs;
pub mod data;
pub mod dial;
pub mod history_page;
pub mod ladder;
pub mod live;
pub mod transfer;
pub mod why;
