//! Fax line rules.

mod dispatch;
mod stages;
