//! The demo.

mod first_day;
mod traffic;
mod working_day;
