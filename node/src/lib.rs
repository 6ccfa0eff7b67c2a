//! The daemon `strowgerd`: the composition root, which starts, connects and stops all parts of a node.

pub mod daemon;
#[cfg(test)]
mod frozen;
pub mod peer_service;

/// `VERSION+COMMIT`, followed by `.FINGERPRINT` while the feature level is open.
pub const VERSION: &str = env!("STROWGER_BUILD_VERSION");

/// Identifies this build's definition of the open feature level. A release has none.
const FINGERPRINT: Option<&str> = option_env!("STROWGER_BUILD_FINGERPRINT");
