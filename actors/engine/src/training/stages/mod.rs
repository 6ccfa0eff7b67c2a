//! The call stage of training calls.

mod script;
