//! Phone auto-provisioning: each phone fetches its configuration file over HTTP from any node.
//!
//! | module | purpose |
//! |---|---|
//! | [`models`](strowger_site::phones::models), [`template`](strowger_site::phones::template), [`table`](strowger_site::phones::table) | phone models, configuration templates and phone lists |
//! | `response` | decides which file a request gets, and whether it includes a password |
//! | `serve` | listens on this node's addresses |
//!
//! Each phone authenticates with its own username, `phone-MAC`, for all its extensions. Adding a phone therefore needs
//! no extension password and does not affect the extension's other phones.

mod response;
mod serve;

pub use self::response::ProvisioningServer;
pub use self::serve::serve;
