//! State transitions for PBX features.

mod blf;
mod blocklist;
mod business_hours;
pub(crate) mod click_to_dial;
mod conference_transfer;
mod customer_first;
mod external_legs;
mod follow_me;
mod forwarding_settings;
mod moderation;
mod night_mode;
mod no_answer;
mod parking;
mod pickup;
mod provisioning;
mod reachability;
mod registrations;
mod ring_group;
mod ring_phones;
mod sip_redirect;
mod stages;
mod station;
pub(crate) mod transfer;
mod transfer_completion;
