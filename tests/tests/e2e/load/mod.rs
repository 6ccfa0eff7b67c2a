//! Load and size.

mod full_scale;
mod overload;
mod registration_storm;
