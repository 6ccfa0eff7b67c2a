//! PBX features: the dial plan, registrations, transfer, forwarding, pickup, parking, conferences and BLF.

pub mod blf;
pub mod blocklist;
pub mod business_hours;
pub mod calls;
pub mod dial_pattern;
pub mod dial_plan;
pub mod follow_me;
pub mod forwarding;
pub mod moderation;
pub mod parking;
pub mod phone;
pub mod provisioning;
pub mod registration;
pub mod ring_group;
mod stages;
pub mod subscription;
pub mod transfer;
