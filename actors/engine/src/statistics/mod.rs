//! State transitions for statistics.

mod attribution;
mod count;
mod counted;
mod statements;
