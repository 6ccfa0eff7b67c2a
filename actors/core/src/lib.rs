//! The replicated state machine, where every decision is made.
//!
//! Nothing here touches a socket, a clock, a file or a random source. Time and identity come with each log entry,
//! so the same log gives the same state on every node, in a test and in the simulator.
//!
//! [`state`] is the engine: tables, commands and `apply`. [`site`] is the validated configuration. The other folders are
//! domains, each with its rows at the top, its `rules`, and its call `stages`. Rows never import from rules or stages.

pub mod acd;
pub mod attribution;
pub mod breaker;
pub mod call;
pub mod clients;
pub mod cluster;
pub mod conversation;
pub mod crm;
pub mod demo;
pub mod desktop;
pub mod emergency;
pub mod fax;
pub mod ids;
pub mod ivr;
pub mod levels;
pub mod limits;
pub mod nearest;
pub mod number;
pub mod operations;
pub mod outbound;
pub mod pbx;
pub mod quality;
pub mod recording;
pub mod scan;
pub mod security;
pub mod site;
pub mod state;
pub mod statistics;
pub mod tables;
pub mod targets;
pub mod time;
pub mod training;
pub mod transcript;
pub mod trunk;
pub mod voicemail;

pub use strowger_port::{self as ports, encoding};
pub use strowger_types::{amd, call_state, codec, countries, misread, named_enum, srtp};
