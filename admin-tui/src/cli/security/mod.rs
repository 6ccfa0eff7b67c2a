//! Authentication, authorisation and fraud limits.

mod audit_chain;
pub mod certificate;
pub mod limit;
pub mod login;
pub mod token;
pub mod user;
