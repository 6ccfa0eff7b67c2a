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
use crate::operator_error::{OperatorError, code};
use crate::secrets::Vault;

/// Bootstraps a single-node cluster.
///
/// # Errors
/// If the data directory is not writable, or already has an identity.
pub fn init(config: &NodeConfig, name: &str) -> Result<Identity, OperatorError> {
    prepare(config)?;
    let created = identity::init(&config.data, name, config.id, cluster_address(config));
    let identity = created.map_err(|error| identity_error(&error))?;
    write_access_files(&config.data, &identity)?;
    Ok(identity)
}

/// Joins the cluster that issued `token`, with the given node id or with one that the cluster assigns. The token must
/// be valid either for that id or for any id.
///
/// # Errors
/// Each cause of failure has its own error code. A failed join leaves nothing behind.
pub fn join(config: &NodeConfig, token: &str, node_id: Option<u64>) -> Result<JoinedNode, OperatorError> {
    prepare(config)?;
    let joined = identity::join_as(&config.data, token.trim(), node_id, cluster_address(config));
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
    let identity = Identity::load(&config.data).map_err(|error| identity_error(&error))?;
    if identity.node != config.id {
        let what = format!("the data directory belongs to node {}, not {}", identity.node, config.id);
        let next = "correct [node] id or data";
        let location = config.file.display().to_string();
        return Err(OperatorError::new(code::NODE_FILE_VALUE, what, next).at(location));
    }
    // Do not overwrite an existing file, since the admin token may have been rotated. Once the node is running, it
    // learns the current token and writes it.
    if !token_file(&config.data).is_file() {
        write_initial_token(&config.data, &identity)?;
    }
    write_ca_bundle(&config.data, &identity)?;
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
    write_initial_token(data, identity)?;
    write_ca_bundle(data, identity)
}

fn prepare(config: &NodeConfig) -> Result<(), OperatorError> {
    std::fs::create_dir_all(&config.data).map_err(|error| data_dir_error(&config.data, &error))
}

fn data_dir_error(path: &Path, error: &std::io::Error) -> OperatorError {
    let next = "make the directory writable, or correct [node] data";
    OperatorError::new(code::DATA_DIR, error.to_string(), next).at(path.display().to_string())
}

fn identity_error(error: &IdentityError) -> OperatorError {
    let next = match error {
        IdentityError::Missing(_) => "run `strowgerd init` or `strowgerd join` first",
        IdentityError::Exists(_) => "start the existing node, or specify another data directory",
        _ => "run `strowger explain` with this code",
    };
    OperatorError::from_error(code::DATA_DIR, error, next)
}

/// Reads the admin token from its file.
pub fn read_token(data: &Path) -> Result<String, OperatorError> {
    let path = token_file(data);
    let text = std::fs::read_to_string(&path).map_err(|error| data_dir_error(&path, &error))?;
    Ok(text.trim().to_owned())
}

/// Writes the admin token, readable by the owner of the file only.
pub fn write_token(data: &Path, token: &str) -> Result<(), OperatorError> {
    write_if_changed(&token_file(data), &format!("{token}\n"), 0o600)
}

fn write_initial_token(data: &Path, identity: &Identity) -> Result<(), OperatorError> {
    let vault = Vault::new(|context| identity.derive_key(context));
    write_token(data, &vault.admin_token(0))
}

/// Writes the certificates of the trusted CAs to `ca.pem`.
pub fn write_ca_bundle(data: &Path, identity: &Identity) -> Result<(), OperatorError> {
    write_if_changed(&ca_file(data), &ca_bundle(identity), 0o644)
}

/// The certificates of the trusted CAs in PEM format, the active one first.
pub fn ca_bundle(identity: &Identity) -> String {
    identity.ca_bundle().iter().map(|ca| pem(ca)).collect()
}

/// Writes the node URLs next to the token, so that the local CLI can fail over when this node is down.
pub fn write_nodes(data: &Path, urls: &[String]) -> Result<(), OperatorError> {
    let text = format!("{}\n", urls.join("\n"));
    write_if_changed(&token_file(data).with_extension("token.nodes"), &text, 0o600)
}

fn write_if_changed(path: &Path, text: &str, mode: u32) -> Result<(), OperatorError> {
    if std::fs::read_to_string(path).is_ok_and(|existing| existing == text) {
        return Ok(());
    }
    let temp_path = path.with_extension("new");
    let write = || -> std::io::Result<()> {
        let mut options = std::fs::OpenOptions::new();
        options.write(true).create(true).truncate(true).mode(mode);
        options.open(&temp_path)?.write_all(text.as_bytes())?;
        std::fs::rename(&temp_path, path)
    };
    write().map_err(|error| data_dir_error(path, &error))
}

/// The SHA-256 fingerprint of a certificate, written as `openssl x509 -fingerprint` does.
pub fn fingerprint(certificate: &[u8]) -> String {
    let bytes = Sha256::digest(certificate);
    let pairs: Vec<String> = bytes.iter().map(|byte| format!("{byte:02X}")).collect();
    pairs.join(":")
}

/// Encodes a certificate as PEM (RFC 7468 §5). Parsers skip the explanatory fingerprint line before it (§2).
pub fn pem(certificate: &[u8]) -> String {
    const LINE_LENGTH: usize = 64;
    let base64 = base64::engine::general_purpose::STANDARD.encode(certificate);
    let mut text = format!("SHA-256 fingerprint: {}\n-----BEGIN CERTIFICATE-----\n", fingerprint(certificate));
    for line in base64.as_bytes().chunks(LINE_LENGTH) {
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

    fn config(dir: &Path, id: u64) -> NodeConfig {
        let text = format!("[node]\nid = {id}\n[listen]\naddress = \"127.0.0.1\"\n");
        NodeConfig::parse(&dir.join("node.toml"), &text, std::iter::empty()).expect("valid")
    }

    #[test]
    fn init_creates_identity_only_once() {
        let dir = tempfile::tempdir().expect("temp dir");
        let config = config(dir.path(), 1);
        let missing = load(&config).err().expect("no identity yet");
        assert_eq!(missing.code, "SW0410");
        init(&config, "lab").expect("initialised");
        let duplicate = init(&config, "lab").expect_err("already initialised");
        assert_eq!(duplicate.code, "SW0411");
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
    fn foreign_data_dir_and_invalid_token_are_rejected() {
        let dir = tempfile::tempdir().expect("temp dir");
        init(&config(dir.path(), 1), "lab").expect("initialised");
        let error = load(&config(dir.path(), 2)).err().expect("node 1's data");
        assert_eq!(error.code, code::NODE_FILE_VALUE);
        let empty = tempfile::tempdir().expect("temp dir");
        let error = join(&config(empty.path(), 2), "not-a-token", Some(2)).expect_err("invalid token");
        assert_eq!(error.code, "SW0430");
    }
}
