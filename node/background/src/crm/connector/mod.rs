//! Customers who stay in a company's own system: the `[[crm]]`s of the site.
//!
//! The owner of a call asks who calls ([`screen_pop`]), by a look-up, while the caller hears ringing or music. The answer
//! becomes a customer here ([`mapping`]). When a call is over and wrapped up, the leader writes it to the company's
//! system ([`write_back`]). The state says which calls wait for that, so that none is lost when a node dies or the
//! system is down.

pub mod mapping;
pub mod message;
pub mod screen_pop;
mod target;
pub mod write_back;
