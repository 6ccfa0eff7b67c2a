//! CRM: customers, records, cases and imports.

pub mod customer_filter;
pub mod customer_names;
pub mod customers;
pub mod erased_people;
pub mod fields;
pub mod name_search;
pub mod word_search;
