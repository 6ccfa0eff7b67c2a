//! State transitions for statistics.

mod attribution;
mod count;
mod repeat_callers;
mod statements;
