//! Known customers: they call in, and agents record outcomes, open cases and call them for campaigns. Only some seeds
//! have customers; see [`Plan::customers`](crate::plan::Plan::customers).
//!
//! | file | purpose |
//! |---|---|
//! | `site` | the CRM part of the site |
//! | `agent_actions` | agents' CRM actions |
//! | `imports` | mistaken imports and their undo |
//! | `leads` | lead lists, and the check for forbidden calls |
//! | `appointments` | appointments and required fields |
//! | `segmentation` | the re-segmentation job, as in the daemon |
//! | `oracle` | tracks committed commands and checks each campaign call |
//! | `audit` | cross-checks all customer rows |

pub mod agent_actions;
pub mod appointments;
mod attribution;
pub mod audit;
pub mod case_actions;
pub mod imports;
pub mod leads;
pub mod oracle;
pub mod segmentation;
pub mod site;
