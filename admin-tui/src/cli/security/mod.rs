//! Authentication, authorisation and fraud limits.

pub mod certificate;
pub mod limit;
pub mod login;
pub mod token;
pub mod user;
