//! The data model of the replicated state machine: rows, [commands](command), [ids] and the validated [site].
//!
//! Each domain has a module here, and one of the same name in `strowger-state` and `strowger-engine`. Functions in this
//! crate operate on rows, never on the whole state. They use no I/O, clock or randomness.

pub mod acd;
pub mod attribution;
pub mod breaker;
pub mod call;
pub mod clients;
pub mod cluster;
pub mod collections;
pub mod command;
pub mod conversation;
pub mod crm;
pub mod deadline;
pub mod demo;
pub mod desktop;
pub mod emergency;
pub mod fax;
pub mod ids;
pub mod ivr;
pub mod keys;
pub mod levels;
pub mod limits;
pub mod number;
pub mod operations;
pub mod outbound;
pub mod pbx;
pub mod quality;
pub mod recording;
pub mod scan;
pub mod security;
pub mod site;
pub mod statistics;
pub mod suggestion;
pub mod targets;
pub mod time;
pub mod training;
pub mod transcript;
pub mod trunk;
pub mod voicemail;

pub use strowger_port::{self as ports, encoding};
pub use strowger_types::{amd, call_state, codec, countries, named_enum, srtp, toml_error};
