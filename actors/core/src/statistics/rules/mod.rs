//! Statistics: the rules that `apply` runs.

pub(crate) mod attribution;
pub mod count;
pub(crate) mod counted;
pub(crate) mod statements;
