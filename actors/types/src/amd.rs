//! Answering-machine detection (AMD) types shared by the state machine and the media engine.

use serde::{Deserialize, Serialize};

/// The phase of detection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AmdPhase {
    /// Classifies the callee as human or machine.
    Classify,
    /// Waits for the end of the machine's greeting.
    AwaitBeep,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AmdResult {
    /// A short greeting, then a pause.
    Human,
    /// A long greeting, or a tone.
    Machine,
    /// No speech. The callee is treated as a person.
    Unknown,
    /// The machine is recording.
    GreetingEnded,
}

impl AmdResult {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Human => "human",
            Self::Machine | Self::GreetingEnded => "machine",
            Self::Unknown => "unknown",
        }
    }
}
