//! IVR: menus and flows, prompts, text-to-speech and DTMF input.

// This module depends on call types, which are not available to API clients.
pub mod announcement;
pub mod feature_code_result;
pub mod flow;
pub mod keypad;
pub mod number_rules;
pub mod numerals;
pub mod prompt_set;
pub mod spoken_value;
mod stages;
pub mod tts_template;
