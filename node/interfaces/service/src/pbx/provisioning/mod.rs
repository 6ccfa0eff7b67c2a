//! Phones that set themselves up: each fetches a file with its settings over HTTP, from any node.
//!
//! | module | what it does |
//! |---|---|
//! | [`models`](strowger_site::phones::models), [`template`](strowger_site::phones::template), [`table`](strowger_site::phones::table) | their models and files, and tables of phones |
//! | `answer` | decides who gets which file, and whether with a password |
//! | `serve` | listens at the addresses of this node |
//!
//! Each phone logs in by a name of its own, `phone-MAC`, for all its extensions. So nobody has to
//! know the password of an extension to add a phone to it, and the other phones there go on.

mod response;
mod serve;

pub use self::response::ProvisioningServer;
pub use self::serve::serve;
