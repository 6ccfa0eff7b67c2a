//! Building, packaging and installing.

mod cargo_install;
mod machines;
mod package;
mod setup;
mod standalone;
