//! State transitions for training calls.

mod results;
mod stages;
mod start;
