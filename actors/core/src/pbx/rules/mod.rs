//! PBX features: the rules that `apply` runs.

pub(crate) mod blf;
pub(crate) mod blocklist;
pub(crate) mod business_hours;
pub(crate) mod click_to_dial;
mod customer_first;
pub(crate) mod external_legs;
pub(crate) mod follow_me;
pub mod forward;
pub(crate) mod forwarding_settings;
pub(crate) mod moderation;
pub(crate) mod night_mode;
pub(crate) mod no_answer;
pub(crate) mod parking;
pub(crate) mod pickup;
pub mod presence;
pub(crate) mod provisioning;
pub(crate) mod reachability;
pub(crate) mod registrations;
pub mod ring_group;
pub(crate) mod ring_phones;
pub(crate) mod room_transfer;
pub(crate) mod station;
pub mod transfer;
pub(crate) mod transfer_completion;
