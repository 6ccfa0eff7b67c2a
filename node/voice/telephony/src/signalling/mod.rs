//! SIP request handling, call admission, and the headers of PBX features.

pub mod admission;
pub mod auto_answer;
pub mod call_return;
pub mod caller_id;
mod carrier_data;
pub mod diversion;
pub mod handler;
pub mod info;
pub mod late_notice;
pub mod leg_events;
pub mod options;
pub mod replaces;
