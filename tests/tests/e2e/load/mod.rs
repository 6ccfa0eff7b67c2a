//! Load and size.

mod budgets;
mod full_scale;
mod overload;
mod registration_storm;
