//! Access control and fraud limits.

mod access;
mod guests;
mod login;
mod toll_fraud;
