//! PBX features.

mod attended_transfer;
mod blf;
mod display;
mod features;
mod follow_me;
mod forwarding;
mod hours;
mod office;
mod provisioning;
mod reception;
mod transfer;
