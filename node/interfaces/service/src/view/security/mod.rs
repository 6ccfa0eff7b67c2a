//! Authentication, authorisation and fraud limits.

pub mod limits;
