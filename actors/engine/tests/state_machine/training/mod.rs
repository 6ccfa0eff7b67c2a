//! Training calls.

mod calls;
