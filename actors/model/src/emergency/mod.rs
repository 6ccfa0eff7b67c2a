//! Emergency calls: trunk pre-emption, the callback window, and operation without quorum.

mod calls;
pub mod trunk_rank;
