//! Building, packaging and installing.

mod cargo_install;
mod fresh_install;
mod package;
mod release_checks;
mod setup;
mod standalone;
