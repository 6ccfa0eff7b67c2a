//! Storage, replication and export of call recordings, voicemail audio and attachments.
//!
//! | module | purpose |
//! |---|---|
//! | [`attachments`] | the content of attachments, including faxes |
//! | [`catalog`] | the rows of recordings: their keys, and which nodes have the sound |
//! | [`chunk`] | how a passage of sound is sealed and written, with its checksums |
//! | [`store`] | the files of this node |
//! | [`writer`] | writes what is recorded here, and gives a copy to another node |
//! | [`schedule`] | which recordings a node has to look at, and when |
//! | [`replication`] | sees that two nodes have the sound, also when one of them is lost for good |
//! | [`scrub`] | verifies the local replica, and repairs it from another |
//! | [`layout`] | one recording, put together from the files of all nodes |
//! | [`vad`] | whether it contains speech |
//! | [`wav`] | its sound as a file that every player knows |
//! | [`opus`] | the same in a small file |
//! | [`strowger_platform::object_store`] | the directory or S3 bucket to which old recordings move |
//!
//! The node that owns a call writes its sound, and sends each passage to one other node at once. When
//! another node takes the call over, it goes on in a file of its own. The row of a recording is in the
//! log (`strowger_model::recording`); a file without a row is deleted.
//!
//! The sound is kept as G.711 in two channels, which costs hardly any processor time while calls go on. Of
//! phones that send G.722 or Opus, only the sound above 4 kHz is lost. An hour takes 58 MB on each of the two
//! nodes. It is encrypted on their disks and between them; the archive has plain Ogg Opus files.

pub mod attachments;
pub mod catalog;
pub mod chunk;
pub mod layout;
pub mod limits;
pub mod opus;
pub mod replication;
pub mod schedule;
pub mod scrub;
pub mod store;
pub mod vad;
pub mod wav;
pub mod writer;
