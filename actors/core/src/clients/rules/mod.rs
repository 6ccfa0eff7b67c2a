//! The rules of clients.

mod attribution;
mod quotas;
mod retention;
