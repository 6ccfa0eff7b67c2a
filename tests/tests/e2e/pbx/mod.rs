//! PBX features.

mod attended_transfer;
mod blf;
mod caller_id;
mod features;
mod follow_me;
mod forwarding;
mod hours;
mod office_features;
mod provisioning;
mod reception;
mod transfer;
