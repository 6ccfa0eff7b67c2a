//! Customers, cases and imports.

mod case_actions;
mod complaint;
pub(crate) mod customers;
mod import_undo;
pub(crate) mod imports;
mod many_customers;
mod screen_pop;
