//! Test fixtures shared by several crates. A dev-dependency only.
//!
//! | module | purpose |
//! |---|---|
//! | [`dialer`] | a predictive campaign on virtual time |
//! | [`frozen`] | listings of stored encodings, checked against the sealed ones |
//! | [`log_text`] | log entries as lines of a golden log |
//! | [`rows`] | one replica of the state machine, over in-memory rows |
//! | [`site`] | a small site |
//! | [`world`] | the state machine with simulated phones and a manual clock; it checks every entry |
//! | `cluster` | Raft nodes in one process or several, with a counter as their state (feature `cluster`) |
//! | `audio` | test voices and phone codecs (feature `sound`) |

#[cfg(feature = "sound")]
pub mod audio;
#[cfg(feature = "cluster")]
pub mod cluster;
pub mod dialer;
pub mod frozen;
pub mod log_text;
pub mod rows;
pub mod site;
pub mod world;
