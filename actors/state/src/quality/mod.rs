//! Quality reviews: queries of the state.

pub mod candidates;
