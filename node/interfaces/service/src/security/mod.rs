//! Authentication, authorisation and fraud limits.

pub mod access_scope;
pub mod login;
pub mod permissions;
pub mod principal;
pub mod rate_limit;
