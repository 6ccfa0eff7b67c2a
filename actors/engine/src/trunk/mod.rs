//! SIP trunk state transitions.

pub(crate) mod channels;
mod destinations;
mod registration;
