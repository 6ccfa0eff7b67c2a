//! The test kit: what tests of several crates start from. It is a dependency of tests alone.
//!
//! | module | what it does |
//! |---|---|
//! | [`dialer`] | a predictive campaign on virtual time |
//! | [`frozen`] | listings of stored encodings, and their comparison with the sealed ones |
//! | [`log_text`] | log entries as lines of a golden log |
//! | [`rows`] | one node's copy of the state machine, over rows in memory |
//! | [`site`] | a small site |
//! | [`world`] | the state machine with phones and a clock that a test moves; it checks every entry |
//! | `cluster` | Raft nodes in one process or in several, with a counter as their state (feature `cluster`) |
//! | `sound` | voices and the codecs of phones (feature `sound`) |

#[cfg(feature = "cluster")]
pub mod cluster;
pub mod dialer;
pub mod frozen;
pub mod log_text;
pub mod rows;
pub mod site;
#[cfg(feature = "sound")]
pub mod sound;
pub mod world;
