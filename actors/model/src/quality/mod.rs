//! Quality management: scorecards, sampling, reviews and calibration.
//!
//! A review holds a copy of its scorecard, and is deleted with its call or conversation. Its score is a separate row
//! without customer data, which is retained like other statistics.

pub mod review;
pub mod score;
pub mod scorecard;
pub mod store;

pub use self::review::{Contact, Origin, ReviewAction, ReviewChange, ReviewRequest, ReviewRow, ReviewState};
