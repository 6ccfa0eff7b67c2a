//! The connector for external CRMs, configured as `[[crm]]`.
//!
//! The node that owns a call looks up the caller ([`screen_pop`]) during ringback or music on hold, and maps the
//! response to a local customer ([`mapping`]). After wrap-up, the leader writes the call to the external CRM
//! ([`write_back`]). Pending write-backs are replicated, so they survive a node failure or a CRM outage.

mod destination;
pub mod mapping;
pub mod message;
pub mod screen_pop;
pub mod write_back;
