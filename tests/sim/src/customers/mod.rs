//! Customers whom the company knows: they call, agents note how the talks went, open cases, and call them back for
//! campaigns. Only some seeds have customers, see [`Plan::customers`](crate::plan::Plan::customers).
//!
//! | file | purpose |
//! |---|---|
//! | `site` | the part of the site about them |
//! | `work` | what agents do about them |
//! | `imports` | mistaken imports and their undo |
//! | `leads` | lead lists, and the check for forbidden calls |
//! | `service` | appointments and required fields |
//! | `sorting` | a node sorts them, as the daemon does |
//! | `books` | notes what was committed, and judges each call for a campaign |
//! | `accounts` | holds all rows about them against each other |

pub mod accounts;
mod attribution;
pub mod books;
pub mod case_actions;
pub mod imports;
pub mod leads;
pub mod service;
pub mod site;
pub mod sorting;
pub mod work;
