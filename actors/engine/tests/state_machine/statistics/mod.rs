//! Statistics and reports.

pub(crate) mod attribution;
mod counters;
mod mixed_days;
pub(crate) mod sums;
