//! Emergency calls.

mod calls;
