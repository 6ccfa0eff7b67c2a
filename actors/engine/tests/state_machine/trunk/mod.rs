//! SIP trunks.

pub(crate) mod channels;
mod destination;
mod registration;
mod routes;
mod transit;
