//! Strowger as users see it: real nodes, real phones, commands and the console.
//!
//! All tests are in one program, so that their clusters run in parallel: each has a network of
//! its own, if the machine allows that (see `strowger_tests::network`).

mod acd;
mod backup;
mod call;
mod clients;
mod cluster;
mod compat;
mod console;
mod conversation;
mod crm;
mod cti;
mod demo;
mod desktop;
mod emergency;
mod failover;
mod fax;
mod ivr;
mod load;
mod media;
mod operations;
mod outbound;
mod packaging;
mod pbx;
mod planning;
mod quality;
mod recording;
mod security;
mod site;
mod statistics;
mod tidy;
mod trunk;
mod voicemail;
