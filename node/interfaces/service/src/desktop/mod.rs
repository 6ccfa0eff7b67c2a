//! Data that the agent desktop shows alongside a call: the caller's city, embedded pages and FAQ answers.
//!
//! Pure functions of the site: no state, no IO.

pub mod cities;
pub mod colleagues;
pub mod directory;
pub mod faq;
pub mod faq_cache;
pub mod history;
pub mod notes;
pub mod softphone;
