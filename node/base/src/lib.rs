//! The ground on which the parts of the daemon stand: faults and limits, the files and keys of a node, its disk,
//! requests between nodes, sounds and recordings, and figures.
//!
//! Nothing here knows phones that call, the text of a site, or the HTTP interface.
//!
//! | module | what it does |
//! |---|---|
//! | [`fault`] | codes, messages and exit codes |
//! | [`limits`] | how much of everything there may be, and how long it may take |
//! | [`document`], [`config`] | files that people write; errors name file and line |
//! | [`numbering`], [`directory`], [`party`] | the meaning of a dialled number; names of far ends |
//! | [`fields`], [`kind`] | values of customers and records, as people write them |
//! | [`opening`] | when opening hours are open |
//! | [`secrets`], [`founding`], [`marks`] | keys of the cluster, sealed credentials, identity; marks of erased people |
//! | [`blobs`], [`peer`] | sound files on every node, requests between nodes |
//! | [`sounds`], [`speech`], [`voice`] | sounds in memory, recorded words, texts that a program speaks |
//! | [`lexicon`] | folders of words, each with the rules of its language |
//! | [`recordings`], [`scores`] | the sound of recorded calls, and how well calls sound |
//! | [`figures`], [`workplace`], [`privacy`] | figures, what agents see beside a call, and what is hidden from a reader |
//! | [`look_up`], [`outside`], [`mail_server`] | hosts that the exchange asks or writes to |
//! | [`alarms`] | conditions that this node reports to every node |
//! | [`bucket`], [`phone_login`], [`page_login`] | how often a source may do something; logins of phones and pages |
//! | [`descriptors`], [`disk`], [`memory`], [`networks`] | what the machine has |
//! | [`certificate`], [`clocks`] | certificates for HTTPS and SIP; words for clocks that are off |
//! | [`logging`], [`notify`], [`runtime`], [`owner`] | the log, messages to the service manager, threads, the user of the files |
//! | [`backup_note`], [`doctor`] | the backups of a node; its data while it does not run |

pub mod alarms;
pub mod backup_note;
pub mod blobs;
pub mod bucket;
pub mod certificate;
pub mod clocks;
pub mod config;
pub mod descriptors;
pub mod directory;
pub mod disk;
pub mod doctor;
pub mod document;
pub mod durable;
pub mod fault;
pub mod fields;
pub mod figures;
pub mod founding;
pub mod kind;
pub mod lexicon;
pub mod limits;
pub mod logging;
pub mod look_up;
pub mod mail_server;
pub mod marks;
pub mod memory;
pub mod networks;
pub mod notify;
pub mod numbering;
pub mod opening;
pub mod outside;
pub mod owner;
pub mod page_login;
pub mod party;
pub mod peer;
pub mod phone_login;
pub mod privacy;
pub mod recordings;
pub mod runtime;
pub mod scores;
pub mod secrets;
pub mod sounds;
pub mod speech;
pub mod voice;
pub mod workplace;

#[cfg(test)]
use strowger_site as site;

/// Version of the program.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");
