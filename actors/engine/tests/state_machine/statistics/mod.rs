//! Statistics and reports.

pub(crate) mod attribution;
pub(crate) mod consistency;
mod counters;
mod mixed_days;
