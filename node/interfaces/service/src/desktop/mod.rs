//! Things that an agent's screen shows beside the call: the city of a number, the page of another program,
//! and answers to usual questions.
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
