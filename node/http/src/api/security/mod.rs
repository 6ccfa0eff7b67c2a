//! Authentication, authorisation and fraud limits.

pub mod audit;
pub mod audit_findings;
pub mod bans;
pub mod certificate;
pub mod failed_logins;
pub mod login;
pub mod spending;
pub mod tokens;
