//! The demo's history: the rules that `apply` runs.

mod business;
mod history;
