//! Phone auto-provisioning: models, phone tables and per-phone configuration.
//!
//! | module | purpose |
//! |---|---|
//! | [`models`] | supported models: file names and templates |
//! | `settings`, `time_zone` | per-phone settings: lines, service addresses, BLF keys, time zone |
//! | [`template`] | renders the settings as a model's configuration file |
//! | [`phonebook`] | the company phonebook, in each vendor's format |
//! | [`table`] | parses phone tables |

pub(crate) mod feature_keys;
pub mod models;
pub mod phonebook;
mod settings;
pub mod table;
pub mod template;
pub(crate) mod time_zone;

use std::net::SocketAddr;

use smart_default::SmartDefault;
use strowger_model::ids::Mac;
use strowger_model::site::Site;

use self::models::ResolvedModel;
pub use self::settings::{Settings, blf_target, servers};

/// File name of the cluster CA certificate, which phones need for TLS.
pub const CA_FILE: &str = "ca.crt";

/// The ports that phones use, the same on every node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, SmartDefault)]
pub struct Ports {
    /// Provisioning files, over TCP.
    #[default(8_088)]
    pub files: u16,
    /// SIP over UDP.
    #[default(5_060)]
    pub sip: u16,
    /// SIP over TLS.
    #[default(5_061)]
    pub tls: u16,
}

/// The provisioning URL to enter on a phone or in DHCP option 66. It uses the phone's primary service address, which
/// fails over to another node. `None` if the site lists no provisioning networks, since no files are served then.
pub fn url(site: &Site, phone: Mac, model: Option<&ResolvedModel>, ports: Ports) -> Option<String> {
    if site.provisioning.networks.is_empty() {
        return None;
    }
    let address = settings::servers(site, phone).next()?;
    let file = model.map_or("", |resolved| resolved.model.vendor.url_file_name());
    Some(format!("http://{}/{file}", SocketAddr::new(address, ports.files)))
}
