//! Phones that set themselves up: their models, tables of them, and what each is told.
//!
//! | module | what it does |
//! |---|---|
//! | [`models`] | the models: names of files, templates |
//! | `settings`, `zone` | what a phone is told: lines, service addresses, lamps, time zone |
//! | [`template`] | turns that into the file of a model |
//! | [`phonebook`] | the company phonebook, in each vendor's format |
//! | [`table`] | phones as people write them |

pub(crate) mod feature_keys;
pub mod models;
pub mod phonebook;
mod settings;
pub mod table;
pub mod template;
pub(crate) mod zone;

use std::net::SocketAddr;

use smart_default::SmartDefault;
use strowger_model::ids::Mac;
use strowger_model::site::Site;

use self::models::ResolvedModel;
pub use self::settings::{Settings, blf_target, servers};

/// The file with the certificate of the cluster's authority, which phones need for TLS.
pub const AUTHORITY: &str = "ca.crt";

/// The ports that phones use, the same on every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, SmartDefault)]
pub struct Ports {
    /// For their files, over TCP.
    #[default(8_088)]
    pub files: u16,
    /// For SIP over UDP.
    #[default(5_060)]
    pub sip: u16,
    /// For SIP over TLS.
    #[default(5_061)]
    pub tls: u16,
}

/// The address to enter at a phone, or to put into DHCP option 66. It is that of the service address
/// that the phone uses first, which another node takes over when its holder dies. `None` while the
/// site names no networks of phones, since nobody gets a file then.
pub fn url(site: &Site, phone: Mac, model: Option<&ResolvedModel>, ports: Ports) -> Option<String> {
    if site.provisioning.networks.is_empty() {
        return None;
    }
    let address = settings::servers(site, phone).next()?;
    let file = model.map_or("", |known| known.model.maker.url_file_name());
    Some(format!("http://{}/{file}", SocketAddr::new(address, ports.files)))
}
