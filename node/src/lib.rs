//! The daemon `strowgerd`: the composition root, which starts, connects and stops all parts of a node.

pub mod daemon;
#[cfg(test)]
mod frozen;
pub mod peer_service;
