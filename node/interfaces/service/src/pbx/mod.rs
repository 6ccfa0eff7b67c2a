//! PBX: extensions, phones and the dial plan.

pub mod provisioning;
