//! Prompts, music on hold and text-to-speech.

pub mod cache;
pub mod lexicon;
pub mod limits;
pub mod prompt_pack;
pub mod system_prompts;
pub mod tts;
