//! IVR menus, flows and voice bots.

pub(crate) mod attendant;
mod bots;
mod failover;
mod lookups;
pub(crate) mod menu;
mod recorded_answers;
pub(crate) mod secure_dtmf;
mod tts;
