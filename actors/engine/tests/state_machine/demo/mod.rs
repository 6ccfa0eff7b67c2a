//! The demo.

mod history;
