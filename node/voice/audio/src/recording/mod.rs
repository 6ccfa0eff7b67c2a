//! Storage, replication and export of call recordings, voicemail audio and attachments.
//!
//! | module | purpose |
//! |---|---|
//! | [`attachments`] | attachment content, including faxes |
//! | [`catalog`] | recording rows: their keys and replica locations |
//! | [`chunk`] | the encrypted, checksummed format of an audio chunk |
//! | [`store`] | this node's files |
//! | [`writer`] | writes local recordings and streams a replica to another node |
//! | [`schedule`] | which recordings a node must check, and when |
//! | [`replication`] | maintains two replicas, even after the permanent loss of a node |
//! | [`scrub`] | verifies the local replica, and repairs it from another |
//! | [`assembly`] | assembles one recording from the files of all nodes |
//! | [`vad`] | voice activity detection |
//! | [`wav`] | WAV export |
//! | [`opus`] | Ogg Opus export |
//! | [`strowger_platform::object_store`] | the directory or S3 bucket that archives old recordings |
//!
//! The node that owns a call writes its audio and immediately sends each chunk to one other node. After a failover, the
//! new owner continues in its own file. A recording's row is in the log (`strowger_model::recording`); a file without a
//! row is deleted.
//!
//! Audio is stored as two-channel G.711, which costs almost no CPU during calls. G.722 and Opus calls lose only the
//! band above 4 kHz. An hour takes 58 MB on each of the two nodes. Audio is encrypted at rest and between nodes; the
//! archive holds unencrypted Ogg Opus files.

pub mod assembly;
pub mod attachments;
pub mod catalog;
pub mod chunk;
pub mod limits;
pub mod opus;
pub mod replication;
pub mod schedule;
pub mod scrub;
pub mod store;
pub mod vad;
pub mod wav;
pub mod writer;
