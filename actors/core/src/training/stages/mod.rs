//! The call stage of training calls.

pub(crate) mod script;
