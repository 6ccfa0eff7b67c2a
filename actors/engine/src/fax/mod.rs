//! Fax state transitions.

mod dispatch;
mod stages;
