//! Building, packaging and installing.

mod cargo_install;
mod fresh_install;
mod package;
mod setup;
mod standalone;
