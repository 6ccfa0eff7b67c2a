//! Announcements, texts, and the keys people press.

pub mod mail;
pub mod number_rules;
pub mod numerals;
pub mod own_words;
// It uses types of calls, which are not there for clients of the interface.
pub mod report;
pub mod speech;
pub mod text;
pub mod value;
