//! Emergency calls: trunk pre-emption, the callback window, and operation without quorum.

pub mod rules;
pub mod trunk_rank;
