//! The call stage of a fax.

mod transmission;
