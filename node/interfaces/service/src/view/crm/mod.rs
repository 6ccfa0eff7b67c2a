//! CRM: customers, records, cases and imports.

mod case_actions;
pub(crate) mod cases;
pub(crate) mod customers;
pub(crate) mod erasures;
pub(crate) mod leads;
pub(crate) mod segmentation;

pub use self::cases::{case, case_counts, case_kinds, earliest_call_time, listed_case, product_title};
pub use self::customers::{customer, history, import, interaction, merged_history, record};
pub use self::erasures::{erased_tables, erasure, receipts};
pub use self::leads::products;
pub use self::segmentation::{customer_funnel, customer_profile, customer_segments};
