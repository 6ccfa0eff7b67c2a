//! Operating a cluster: alarms, events and recovery.

pub mod backup;
pub mod dead_letters;
pub mod events;
pub mod health;
pub mod restore_hold;
