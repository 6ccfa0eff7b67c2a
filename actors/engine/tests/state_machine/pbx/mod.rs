//! PBX features.

mod blf;
mod blocklist;
pub(crate) mod conference;
pub(crate) mod consult;
mod display;
mod echo_test;
mod feature_codes;
pub(crate) mod follow_me;
mod forward;
pub(crate) mod forwarding;
pub(crate) mod hours;
pub(crate) mod moderator;
mod night_mode;
mod paging;
mod parking_lot;
mod pickup;
pub(crate) mod provisioning;
mod registration;
mod ring_group;
mod room;
mod room_transfer;
pub(crate) mod transfer;
