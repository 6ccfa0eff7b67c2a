//! Outsourcing clients.

mod administration;
