//! PBX: extensions, phones and the dial plan.

pub mod atomic_import;
pub mod blocklist;
pub mod extension;
pub mod follow_me;
pub mod hours;
pub mod phone;
pub mod route;
