//! State transitions for outsourcing clients.

mod retention;
