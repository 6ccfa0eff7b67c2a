//! The agent desktop.

pub mod faq;
