//! Agent desktop: wrap-up, notes, help requests and call control from a screen.

mod calls;
pub mod faq;
pub mod notes;
pub mod session;
