//! Call signalling and control.

mod basic_calls;
pub(crate) mod call_control;
mod call_data;
mod cti;
mod dead_ends;
mod dial;
mod duration;
pub(crate) mod join;
mod segments;
