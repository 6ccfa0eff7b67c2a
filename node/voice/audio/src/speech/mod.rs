//! Prompts, music on hold and text-to-speech.

pub mod cache;
pub mod limits;
pub mod prompt_pack;
pub mod prompt_set;
pub mod system_prompts;
pub mod tts;
