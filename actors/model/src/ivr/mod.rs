//! Announcements, texts, and the keys people press.

// It uses types of calls, which are not there for clients of the interface.
pub mod feature_code_result;
pub mod flow;
pub mod keypad;
pub mod number_rules;
pub mod numerals;
pub mod prompt_set;
pub mod speech;
mod stages;
pub mod text;
pub mod value;
