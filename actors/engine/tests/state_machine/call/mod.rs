//! Call signalling and control.

pub(crate) mod attended_transfer;
mod basic_calls;
pub(crate) mod call_control;
mod call_data;
mod click_to_dial;
mod cti;
mod dead_ends;
mod max_duration;
mod segments;
