//! IVR call stages.

pub(crate) mod bot;
mod menu;
mod recorded_answer;
mod secure_dtmf;
