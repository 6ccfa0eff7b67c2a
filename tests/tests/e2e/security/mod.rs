//! Access control and fraud limits.

mod access;
mod admin_access;
mod guests;
mod login;
mod toll_fraud;
