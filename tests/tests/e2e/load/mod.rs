//! Load and size.

mod overload;
mod registration_storm;
mod size;
