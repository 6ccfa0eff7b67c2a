//! Call recording stages: their audio and call state. Their event handlers are in the engine.

pub mod replaying;
