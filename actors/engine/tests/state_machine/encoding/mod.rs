//! Stored encodings and sealed feature levels.

mod fields;
mod frozen;
mod golden;
mod level;
pub(crate) mod tables;
mod values;
