//! Outbound campaigns: call stages.

mod abandoned;
mod connecting;
mod outdial;
mod preview;
