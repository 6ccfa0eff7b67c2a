//! SIP trunks: the rules that `apply` runs.

pub(crate) mod channels;
mod destinations;
mod registration;
