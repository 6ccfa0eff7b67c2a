//! The rules of clients.

mod retention;
