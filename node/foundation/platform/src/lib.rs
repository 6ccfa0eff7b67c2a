//! Infrastructure that all parts of the daemon share: errors, limits, the node file, logging, secrets, disk,
//! requests between nodes, and data dips.

pub mod alarms;
pub mod atomic_file;
pub mod backup_status;
pub mod blobs;
pub mod bootstrap;
pub mod certificate;
pub mod clock;
pub mod clock_offset;
pub mod config;
pub mod continuous_backup;
pub mod disk;
pub mod egress;
pub mod external_error;
pub mod fd_limit;
pub mod file_owner;
pub mod http_client;
pub mod limits;
pub mod logging;
pub mod lookup;
pub mod mail_server;
pub mod masking;
pub mod memory;
pub mod networks;
pub mod object_store;
pub mod operator_error;
pub mod peer_rpc;
pub mod phone_login;
pub mod public_certificate;
pub mod rate_limit;
pub mod resource_usage;
pub mod runtime;
pub mod secrets;
pub mod systemd;
pub mod tombstones;
pub mod toml_reader;
pub mod turn;
pub mod webrtc_login;

pub const VERSION: &str = env!("CARGO_PKG_VERSION");
