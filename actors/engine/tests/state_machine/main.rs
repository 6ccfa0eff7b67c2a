//! End-to-end tests of the state machine, covering calls, queues, agents, registrations and nodes. Commands are
//! submitted in their encoded form, and the invariants are checked after each log entry.

mod acd;
mod breaker;
mod call;
mod clients;
mod cluster;
mod conversation;
mod crm;
mod demo;
mod desktop;
mod emergency;
mod encoding;
mod ivr;
mod machine;
mod operations;
mod outbound;
mod pbx;
mod proptest_config;
mod quality;
mod recording;
mod security;
mod statistics;
mod targets;
mod training;
mod transcript;
mod trunk;
mod voicemail;

use strowger_kit::{rows, site, world as harness};
