//! `strowgerd init` and `strowgerd join`: create a node's identity, and write the files that the CLI needs to reach the
//! cluster (the admin token and the CA certificate).

use std::io::Write;
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use sha2::{Digest, Sha256};
use strowger_cluster::identity::{self, Identity, JoinedNode};
use strowger_cluster::{IdentityError, JoinError};

use crate::config::NodeConfig;
use crate::fault::{OperatorError, code};
use crate::secrets::Vault;

/// Bootstraps a single-node cluster.
///
/// # Errors
/// If the data directory is not writable, or already has an identity.
pub fn init(config: &NodeConfig, name: &str) -> Result<Identity, OperatorError> {
    prepare(config)?;
    let made = identity::init(&config.data, name, config.id, cluster_address(config));
    let identity = made.map_err(|error| of_identity(&error))?;
    write_access_files(&config.data, &identity)?;
    Ok(identity)
}

/// Joins the cluster of `token` with the given node id, or with one that the cluster assigns. The token must be valid
/// for that id, or for any.
///
/// # Errors
/// Each cause has its own code. A failed join leaves nothing behind.
pub fn join(config: &NodeConfig, token: &str, number: Option<u64>) -> Result<JoinedNode, OperatorError> {
    prepare(config)?;
    let joined = identity::join_as(&config.data, token.trim(), number, cluster_address(config));
    let joined = joined.map_err(|error| {
        let next = match &error {
            JoinError::OtherNode(_) | JoinError::NodeTaken(_) => {
                "delete the node file or correct its [node] id, and use the same token again"
            }
            _ => "create a new token with `strowger node invite`; tokens are single-use and expire",
        };
        OperatorError::from_error(code::START, &error, next)
    })?;
    write_access_files(&config.data, &joined.identity)?;
    Ok(joined)
}

/// Loads the node's identity and the cluster's keys, and recreates missing CLI access files.
///
/// # Errors
/// If there is no identity, or it belongs to another node.
pub fn load(config: &NodeConfig) -> Result<(Identity, Vault), OperatorError> {
    let identity = Identity::load(&config.data).map_err(|error| of_identity(&error))?;
    if identity.node != config.id {
        let what = format!("the data directory belongs to node {}, not {}", identity.node, config.id);
        let next = "correct [node] id or data";
        let place = config.file.display().to_string();
        return Err(OperatorError::new(code::NODE_FILE_VALUE, what, next).at(place));
    }
    // The admin token may have been rotated. The node learns that once it runs, and then writes the current one.
    if !token_file(&config.data).is_file() {
        write_first_token(&config.data, &identity)?;
    }
    write_authority(&config.data, &identity)?;
    let vault = Vault::new(|context| identity.derive_key(context));
    Ok((identity, vault))
}

/// The address at which other nodes reach this one.
pub fn cluster_address(config: &NodeConfig) -> SocketAddr {
    SocketAddr::new(config.listen.address, config.listen.cluster)
}

/// The file with the admin token.
pub fn token_file(data: &Path) -> PathBuf {
    data.join("admin.token")
}

pub fn ca_file(data: &Path) -> PathBuf {
    data.join("ca.pem")
}

/// Writes the admin token and the CA certificate into a new data directory.
pub fn write_access_files(data: &Path, identity: &Identity) -> Result<(), OperatorError> {
    write_first_token(data, identity)?;
    write_authority(data, identity)
}

fn prepare(config: &NodeConfig) -> Result<(), OperatorError> {
    std::fs::create_dir_all(&config.data).map_err(|error| of_data(&config.data, &error))
}

fn of_data(path: &Path, error: &std::io::Error) -> OperatorError {
    let next = "make the directory writable, or correct [node] data";
    OperatorError::new(code::DATA_FOLDER, error.to_string(), next).at(path.display().to_string())
}

fn of_identity(error: &IdentityError) -> OperatorError {
    let next = match error {
        IdentityError::Missing(_) => "run `strowgerd init` or `strowgerd join` first",
        IdentityError::Exists(_) => "start the existing node, or specify another data directory",
        _ => "run `strowger explain` with this code",
    };
    OperatorError::from_error(code::DATA_FOLDER, error, next)
}

/// Reads the admin token from its file.
pub fn read_token(data: &Path) -> Result<String, OperatorError> {
    let path = token_file(data);
    let text = std::fs::read_to_string(&path).map_err(|error| of_data(&path, &error))?;
    Ok(text.trim().to_owned())
}

/// Writes the admin token, readable by the owner of the file only.
pub fn write_token(data: &Path, token: &str) -> Result<(), OperatorError> {
    write_unless_there(&token_file(data), &format!("{token}\n"), 0o600)
}

fn write_first_token(data: &Path, identity: &Identity) -> Result<(), OperatorError> {
    let vault = Vault::new(|context| identity.derive_key(context));
    write_token(data, &vault.admin_token(0))
}

/// Writes the certificates of the trusted CAs to `ca.pem`.
pub fn write_authority(data: &Path, identity: &Identity) -> Result<(), OperatorError> {
    write_unless_there(&ca_file(data), &ca_bundle(identity), 0o644)
}

/// The certificates of the trusted CAs in PEM format, the active one first.
pub fn ca_bundle(identity: &Identity) -> String {
    identity.ca_bundle().iter().map(|ca| pem(ca)).collect()
}

/// Writes the node URLs next to the token, so that the local CLI can fail over when this node is down.
pub fn write_nodes(data: &Path, urls: &[String]) -> Result<(), OperatorError> {
    let text = format!("{}\n", urls.join("\n"));
    write_unless_there(&token_file(data).with_extension("token.nodes"), &text, 0o600)
}

fn write_unless_there(path: &Path, text: &str, mode: u32) -> Result<(), OperatorError> {
    if std::fs::read_to_string(path).is_ok_and(|known| known == text) {
        return Ok(());
    }
    let draft = path.with_extension("new");
    let written = || -> std::io::Result<()> {
        let mut options = std::fs::OpenOptions::new();
        options.write(true).create(true).truncate(true).mode(mode);
        options.open(&draft)?.write_all(text.as_bytes())?;
        std::fs::rename(&draft, path)
    };
    written().map_err(|error| of_data(path, &error))
}

/// The SHA-256 fingerprint of a certificate, written as `openssl x509 -fingerprint` does.
pub fn fingerprint(certificate: &[u8]) -> String {
    let bytes = Sha256::digest(certificate);
    let pairs: Vec<String> = bytes.iter().map(|byte| format!("{byte:02X}")).collect();
    pairs.join(":")
}

/// Encodes a certificate as PEM (RFC 7468 §5). Parsers skip the explanatory fingerprint line before it (§2).
pub fn pem(certificate: &[u8]) -> String {
    const LINE: usize = 64;
    let base64 = base64::engine::general_purpose::STANDARD.encode(certificate);
    let mut text = format!("SHA-256 fingerprint: {}\n-----BEGIN CERTIFICATE-----\n", fingerprint(certificate));
    for line in base64.as_bytes().chunks(LINE) {
        text.push_str(&String::from_utf8_lossy(line));
        text.push('\n');
    }
    text.push_str("-----END CERTIFICATE-----\n");
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    fn config(folder: &Path, id: u64) -> NodeConfig {
        let text = format!("[node]\nid = {id}\n[listen]\naddress = \"127.0.0.1\"\n");
        NodeConfig::parse(&folder.join("node.toml"), &text, std::iter::empty()).expect("valid")
    }

    #[test]
    fn founded_node_has_identity_and_is_not_founded_twice() {
        let folder = tempfile::tempdir().expect("temp dir");
        let config = config(folder.path(), 1);
        let missing = load(&config).err().expect("no identity yet");
        assert_eq!(missing.code, "SW0410");
        init(&config, "lab").expect("initialised");
        let again = init(&config, "lab").expect_err("already initialised");
        assert_eq!(again.code, "SW0411");
        let (identity, vault) = load(&config).expect("loaded");
        assert_eq!(identity.node, 1);
        let token = read_token(&config.data).expect("token");
        assert!(vault.is_admin(&token, 0));
        write_token(&config.data, "renewed").expect("written");
        load(&config).expect("loaded");
        assert_eq!(read_token(&config.data).expect("token"), "renewed");
        let mode = std::fs::metadata(token_file(&config.data)).expect("token").permissions();
        assert_eq!(mode.mode() & 0o777, 0o600);
    }

    #[test]
    fn another_nodes_data_is_refused_and_so_is_a_wrong_token() {
        let folder = tempfile::tempdir().expect("temp dir");
        init(&config(folder.path(), 1), "lab").expect("initialised");
        let fault = load(&config(folder.path(), 2)).err().expect("node 1's data");
        assert_eq!(fault.code, code::NODE_FILE_VALUE);
        let empty = tempfile::tempdir().expect("temp dir");
        let fault = join(&config(empty.path(), 2), "not-a-token", Some(2)).expect_err("invalid token");
        assert_eq!(fault.code, "SW0430");
    }
}
