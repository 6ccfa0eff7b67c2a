//! Clients of an outsourcer.

pub mod quotas;
