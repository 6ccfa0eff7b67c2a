//! Call recording: the stages of a call.

pub(crate) mod replaying;
