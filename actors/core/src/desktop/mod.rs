//! Agent desktop: wrap-up, notes, help requests and call control from a screen.

pub mod faq;
pub mod notes;
pub mod rules;
pub mod session;
