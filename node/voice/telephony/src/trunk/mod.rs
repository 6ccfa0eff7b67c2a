//! SIP trunks: carrier accounts, registration, DNS and TLS, and alarms about misconfigured carriers.

mod accounts;
pub mod carrier;
pub mod dns;
pub mod missing_ack;
pub mod registration;
pub mod rejections;
pub(crate) mod responses;
pub mod route_check;
pub mod routing;
pub mod tls;
pub mod unknown_did;
pub mod unknown_source;
