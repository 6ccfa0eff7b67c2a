//! IVR: the stages of a call.

pub(crate) mod bot;
mod menu;
mod secure_dtmf;
mod spoken_answer;
