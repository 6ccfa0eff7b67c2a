//! SIP trunks: the rules that `apply` runs.

pub(crate) mod channels;
pub(crate) mod destinations;
pub(crate) mod registration;
