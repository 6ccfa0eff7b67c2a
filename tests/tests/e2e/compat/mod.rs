//! Compatibility with released versions.

mod interface;
mod releases;
mod upgrade;
