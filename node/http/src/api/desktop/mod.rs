//! The agent desktop.

pub mod current_customer;
pub mod faq;
pub mod lists;
pub mod screen_pop;
pub mod session;
