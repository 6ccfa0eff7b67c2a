//! The call stage of a fax.

mod entry;
mod transmission;
