//! Training calls: the audio and call state of each stage. Their event handlers are in the engine.

mod script;
