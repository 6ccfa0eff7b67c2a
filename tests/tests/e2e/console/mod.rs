//! The terminal console.

mod screens;
mod tasks;
