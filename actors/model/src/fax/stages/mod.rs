//! Fax: the audio and call state of each stage. The engine has their reactions to events.

mod entry;
mod transmission;
