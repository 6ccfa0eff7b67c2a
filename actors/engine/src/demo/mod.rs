//! Loads the demo's synthetic history.

mod business;
mod history;
