//! The data model of the replicated state machine: rows, [commands](command), [ids] and the validated [site].
//!
//! Each domain has a module here, and one of the same name in `strowger-state` and `strowger-engine`. Functions in this
//! crate operate on rows, never on the whole state. They use no I/O, clock or randomness.
//!
//! These product terms are the same in Rust and in the interfaces:
//!
//! | Product term | Standard term |
//! |---|---|
//! | `desk` | agent desktop |
//! | `kind`, `record` | custom object type, and one object |
//! | `outcome` | wrap-up code |
//! | `script` | IVR program; in the site file, an agent script |
//! | service address | floating IP |
//! | `site` | the cluster's configuration |
//! | `task` | call-list entry |
//! | `what`, `next` | an error's or alarm's message, and its remedy |
//!
//! Stored fields keep their names, even where the standard term differs:
//!
//! | Fixed name | Standard term | Found in |
//! |---|---|---|
//! | `disputed` | suspected provider fault | stored call-list entry |
//! | `form` | scorecard snapshot | stored quality review |
//! | `goal_ms` | service level threshold | stored site (`TierSpec`) |
//! | `is_kept` | saved message, exempt from retention | stored voicemail |
//! | `is_message` | is a voicemail message or greeting | stored recording |
//! | `is_refused` | recording opt-out | stored call recording state |
//! | `meets_goal` | conversion | stored call-list entry |
//! | `one_call` | call waiting disabled | stored site (`ExtensionSpec`) |
//! | `own_agent_ms` | preferred agent timeout | stored site (`TierSpec`) |
//! | `run_status` | SIP status that tripped the circuit breaker | stored breaker state (`OpenBreaker`) |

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
pub use strowger_types::{amd, audit_chain, call_state, codec, countries, named_enum, srtp, toml_error};
