//! PBX: extensions, phones and the dial plan.

pub mod blocklist;
pub mod extension_import;
pub mod extensions;
pub mod forwarding;
pub mod hours;
pub mod phones;
pub mod route_test;
pub mod sip_trace;
