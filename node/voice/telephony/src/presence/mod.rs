//! BLF and MWI: subscriptions and their notifications.

pub mod blf_mwi;
pub mod subscriptions;
