//! Statistics: the rules that `apply` runs.

mod attribution;
mod count;
mod counted;
mod statements;
