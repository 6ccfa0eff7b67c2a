//! The end-to-end test harness, which starts real clusters and real phones.
//!
//! It treats the binaries as black boxes, using only the interfaces that operators rely on: the ready line, the demo
//! directory, HTTP, the CLI, SIP and RTP. It links no other workspace crate, so a test cannot share a bug with the
//! product. Everything that it starts is stopped on drop.

pub mod affinity;
pub mod agent_calls;
pub mod api;
pub mod asterisk;
pub mod audio_gap;
pub mod baresip;
pub mod bench;
pub mod binaries;
pub mod bot;
pub mod browser;
pub mod call_load;
pub mod capture;
pub mod channel_failover;
pub mod chat;
pub mod clock;
pub mod cluster;
pub mod concurrent_calls;
pub mod customers;
pub mod daemon;
pub mod databases;
pub mod deb_package;
pub mod doc_commands;
pub mod doc_steps;
pub mod g711;
pub mod kamailio;
pub mod latency;
pub mod linearizability;
pub mod machines;
pub mod mock_server;
pub mod name_server;
pub mod netns_cluster;
pub mod netns_host;
pub mod netstring;
pub mod network;
pub mod phone;
pub mod poll;
pub mod ports;
pub mod prerequisite;
pub mod process;
pub mod registration_storm;
pub mod rehearsal;
pub mod resource_usage;
pub mod rng;
pub mod rtp;
pub mod rtp_stream;
pub mod rx_timestamp;
pub mod seaweedfs;
pub mod single_node;
pub mod sipp;
pub mod softphone;
pub mod standalone_host;
pub mod terminal;
pub mod tone;
pub mod torture;
pub mod two_sites;
