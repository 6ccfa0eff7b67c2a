//! Number normalisation, the site directory, and business hours.

pub mod business_hours;
pub mod directory;
pub mod numbering;
pub mod party;
pub mod phone;
pub mod slots;
