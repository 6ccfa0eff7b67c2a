//! IVR call stages.

pub(crate) mod bot;
mod menu;
mod secure_dtmf;
mod spoken_answer;
