//! Call recording: the stages of a call.

mod replaying;
