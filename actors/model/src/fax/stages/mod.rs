//! The audio and call state of the fax stages. Their event handlers are in the engine.

mod entry;
mod transmission;
