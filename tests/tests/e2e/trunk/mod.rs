//! SIP trunks.

pub(crate) mod carrier_interop;
mod channels;
mod legacy_pbx;
mod nat;
mod outbound_proxy;
pub(crate) mod registration;
mod srv;
mod tls;
mod transit;
