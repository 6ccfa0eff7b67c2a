//! Emergency calls.

mod survivability;
