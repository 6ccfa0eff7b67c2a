//! Locates the node URLs, access token and CA certificate when the command line does not specify them.
//!
//! A local node reports the paths of its own token and CA files; file permissions decide which users may read them.
//! Otherwise, the files are looked up in the user's and the system's configuration directories, where `strowger login`
//! or an operator put them, and then in the local node's data directory. [`crate::endpoint`] reads them.
//!
//! The node addresses that were discovered using a token are cached next to that token's file.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use base64::Engine as _;
use rustls_pki_types::CertificateDer;
use serde::Deserialize;

use crate::endpoint::{Endpoint, Token, read_small_file};
use crate::error::Failure;
use crate::limits;

/// File names, the same in every directory.
const TOKEN: &str = "admin.token";
const CA: &str = "ca.pem";
/// The nodes of the last login, one URL per line.
const NODES: &str = "nodes";
/// The user name, if the last login was with a password.
const USER: &str = "user";

const LOCAL_NODE_URL: &str = "http://127.0.0.1:8080";

/// The local service's node file.
const NODE_FILE: &str = "/etc/strowger/node.toml";

/// The node cache in the user's configuration directory, for a token whose own directory is not writable.
const FALLBACK_NODE_CACHE: &str = "other.token.nodes";

/// Response size limit; the response holds only two paths.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CredentialFiles {
    pub token: Option<PathBuf>,
    /// The certificate of the cluster's CA.
    pub ca: Option<PathBuf>,
}

/// The response of `/health/files`.
#[derive(Deserialize)]
#[serde(rename = "Told")]
struct FilesResponse {
    token_file: PathBuf,
    ca_file: PathBuf,
}

/// The part of a node file that locates the data directory.
#[derive(Deserialize)]
struct NodeFile {
    node: NodeSection,
}

#[derive(Deserialize)]
struct NodeSection {
    /// Defaults to `data` next to the node file.
    data: Option<PathBuf>,
}

/// The nodes discovered with a token.
#[derive(Debug)]
pub struct CachedNodes {
    /// All nodes, including those that were configured at the time.
    pub nodes: Vec<Endpoint>,
    pub age: Duration,
}

impl CredentialFiles {
    /// Fills in the files that the command line does not specify. For a loopback node, the files that it reports take
    /// precedence; for other nodes, the configuration directories do.
    pub fn with_defaults(self, urls: &[String]) -> Self {
        if self.token.is_some() && self.ca.is_some() {
            return self;
        }
        let endpoint = urls.iter().find_map(|url| Endpoint::parse(url.trim()).ok());
        let local = endpoint.as_ref().filter(|endpoint| !endpoint.tls);
        let dirs = || {
            let dirs = config_dirs().into_iter();
            dirs.map(|dir| Self::in_dir(&dir))
        };
        let from_node = || query_local_node(endpoint.as_ref());
        let found = if local.is_some() {
            // An unreadable file is used only as a last resort, so that the error can say which users may read it.
            let reported = from_node();
            let first = self.or(Self::from_session(local)).or(reported.clone().readable());
            dirs().fold(first, Self::or).or(reported)
        } else {
            dirs().fold(self, Self::or).or(from_node())
        };
        let found = found.or(Self::from_node_file(Path::new(NODE_FILE)));
        found.or_ca_beside_token()
    }

    /// The credentials saved by a password login to this node. They take precedence over the node's admin token, so
    /// that commands run as the logged-in user.
    fn from_session(node: Option<&Endpoint>) -> Self {
        let dir = user_config_dir().filter(|dir| dir.join(USER).is_file());
        let dir = dir.filter(|_| node.is_some_and(|node| default_nodes().contains(&node.to_string())));
        dir.map(|dir| Self::in_dir(&dir)).unwrap_or_default()
    }

    /// Falls back to a CA file next to the token, since a node's data directory holds both. Without the CA, no other
    /// node could be reached while the local one is down.
    fn or_ca_beside_token(self) -> Self {
        let token = self.token.as_deref().filter(|token| is_in_safe_dir(token));
        let sibling = token.map(|token| token.with_file_name(CA));
        let ca = self.ca.or(sibling.filter(|path| path.is_file()));
        Self { ca, ..self }
    }

    /// The local node's files, located through its node file, which also works while the node is down.
    fn from_node_file(node_file: &Path) -> Self {
        let data = || {
            let parsed: NodeFile = toml::from_str(&read_small_file(node_file).ok()?).ok()?;
            let data = parsed.node.data.unwrap_or_else(|| PathBuf::from("data"));
            Some(node_file.parent()?.join(data))
        };
        let files = data().map(|dir| Self::in_dir(&dir).readable());
        files.unwrap_or_default()
    }

    fn in_dir(dir: &Path) -> Self {
        let existing = |name: &str| Some(dir.join(name)).filter(|path| path.is_file());
        Self { token: existing(TOKEN), ca: existing(CA) }
    }

    fn readable(self) -> Self {
        let is_readable = |path: &PathBuf| std::fs::File::open(path).is_ok();
        Self { token: self.token.filter(is_readable), ca: self.ca.filter(is_readable) }
    }

    fn or(self, other: Self) -> Self {
        Self { token: self.token.or(other.token), ca: self.ca.or(other.ca) }
    }
}

/// The configuration directories: the user's, then the system's.
fn config_dirs() -> Vec<PathBuf> {
    user_config_dir().into_iter().chain([PathBuf::from("/etc/strowger")]).collect()
}

fn user_config_dir() -> Option<PathBuf> {
    let env_var = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
    let base = env_var("XDG_CONFIG_HOME").map(PathBuf::from);
    let base = base.or_else(|| Some(PathBuf::from(env_var("HOME")?).join(".config")));
    base.map(|dir| dir.join("strowger"))
}

/// The default node URLs: those of the last login, or else the local node.
pub fn default_nodes() -> Vec<String> {
    let stored = config_dirs().into_iter().find_map(|dir| {
        let text = read_small_file(&dir.join(NODES)).ok()?;
        let urls: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        (!urls.is_empty()).then_some(urls)
    });
    stored.unwrap_or_else(|| vec![LOCAL_NODE_URL.to_owned()])
}

/// Stores a cluster's URLs and credentials in the user's configuration directory, readable only by the user. Returns
/// the directory.
pub fn save_login(
    urls: &[String],
    token: &Token,
    user: Option<&str>,
    roots: &[CertificateDer<'static>],
) -> Result<PathBuf, Failure> {
    let dir = user_config_dir().ok_or_else(|| Failure::secret("~/.config/strowger", "HOME is not set"))?;
    let certificates: String = roots.iter().map(|root| pem(root)).collect();
    let write_files = || -> io::Result<()> {
        let mut builder = std::fs::DirBuilder::new();
        builder.recursive(true).mode(0o700).create(&dir)?;
        write_private(&dir.join(TOKEN), &format!("{}\n", token.text()))?;
        match user {
            Some(user) => write_private(&dir.join(USER), &format!("{user}\n"))?,
            None => remove(&dir.join(USER))?,
        }
        if certificates.is_empty() {
            // A stale CA from another cluster would not match the new token.
            remove(&dir.join(CA))?;
        } else {
            write_private(&dir.join(CA), &certificates)?;
        }
        // Written last, because its presence makes commands use the other files.
        write_private(&dir.join(NODES), &format!("{}\n", urls.join("\n")))
    };
    write_files().map_err(|error| Failure::secret(&dir, error))?;
    Ok(dir)
}

/// True if the user has confirmed this CA in the previous login.
pub fn is_saved_ca(certificate: &[u8]) -> bool {
    let saved = user_config_dir().and_then(|dir| read_small_file(&dir.join(CA)).ok());
    saved.is_some_and(|saved| saved.contains(pem(certificate).trim()))
}

/// The CA file that [`save_login`] wrote, if it contains exactly `roots`.
pub fn login_ca_file(roots: &[CertificateDer<'static>]) -> Option<PathBuf> {
    let path = user_config_dir().filter(|dir| dir.join(NODES).is_file())?.join(CA);
    (crate::endpoint::read_roots(&path).ok()? == roots).then_some(path)
}

/// Deletes the credentials that [`save_login`] saved, if `used` is their token file.
pub fn delete_login(used: Option<&Path>) -> Result<(), Failure> {
    let Some(dir) = user_config_dir().filter(|dir| used == Some(dir.join(TOKEN).as_path())) else {
        return Ok(());
    };
    let removed = [TOKEN, USER].iter().try_for_each(|name| remove(&dir.join(name)));
    removed.map_err(|error| Failure::secret(dir, error))
}

/// Candidate paths of a token's node cache, in order of preference.
fn cache_paths(token_file: &Path) -> impl Iterator<Item = PathBuf> {
    let mut name = token_file.file_name().unwrap_or_default().to_owned();
    name.push(".nodes");
    let sibling = token_file.with_file_name(name);
    let fallback = user_config_dir().map(|dir| dir.join(FALLBACK_NODE_CACHE));
    let sibling = is_in_safe_dir(token_file).then_some(sibling);
    sibling.into_iter().chain(fallback)
}

/// Whether the token's directory is not world-writable. In a directory such as /tmp, another user could plant a node
/// cache or CA file next to the token, and so have the token sent to their own server.
fn is_in_safe_dir(token_file: &Path) -> bool {
    let dir = token_file.with_file_name(".").metadata();
    dir.is_ok_and(|metadata| metadata.mode() & 0o002 == 0)
}

/// Caches the node URLs discovered with this token. If that fails, the next command rediscovers them.
pub fn cache_nodes(token_file: &Path, urls: &[String]) {
    let text = format!("{}\n", urls.join("\n"));
    let write = |path: &PathBuf| -> io::Result<()> {
        let mut builder = std::fs::DirBuilder::new();
        let dir = path.parent().unwrap_or(Path::new(""));
        builder.recursive(true).mode(0o700).create(dir)?;
        write_private(path, &text)
    };
    let _ = cache_paths(token_file).find(|path| write(path).is_ok());
}

/// Returns the cached nodes that were last discovered with this token. `None` if the cache lists none of the
/// `configured` nodes, which means that they belong to another cluster or have never responded. Also `None` if the
/// token is newer than the cache, since the cluster may have been re-created.
pub fn cached_nodes(token_file: &Path, configured: &[Endpoint]) -> Option<CachedNodes> {
    let modified = |path: &Path| path.metadata().and_then(|metadata| metadata.modified()).ok();
    let token_modified = modified(token_file);
    cache_paths(token_file).find_map(|path| {
        let text = read_small_file(&path).ok()?;
        let urls = text.split_whitespace();
        let nodes: Vec<Endpoint> = urls.filter_map(|url| Endpoint::parse(url).ok()).collect();
        let modified = modified(&path).filter(|modified| Some(*modified) >= token_modified)?;
        // A future timestamp comes from a wrong clock, so treat it as stale.
        let age = modified.elapsed().unwrap_or(Duration::MAX);
        let is_same_cluster = nodes.iter().any(|node| configured.contains(node));
        is_same_cluster.then_some(CachedNodes { nodes, age })
    })
}

/// Atomically replaces a file, readable only by its owner.
pub(crate) fn write_private(path: &Path, text: &str) -> io::Result<()> {
    // The pid keeps concurrent commands from sharing a temporary file.
    let temp_path = path.with_extension(format!("{}.new", std::process::id()));
    // Remove any leftover file first, because it would keep its old permissions.
    remove(&temp_path)?;
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(0o600).open(&temp_path)?;
    file.write_all(text.as_bytes())?;
    std::fs::rename(&temp_path, path)
}

fn remove(path: &Path) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// A certificate in PEM format (RFC 7468 §5).
fn pem(certificate: &[u8]) -> String {
    const LINE_LENGTH: usize = 64;
    let base64 = base64::engine::general_purpose::STANDARD.encode(certificate);
    let lines = base64.as_bytes().chunks(LINE_LENGTH);
    let lines: String = lines.map(|line| format!("{}\n", String::from_utf8_lossy(line))).collect();
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
}

/// Queries the local node for its file paths, if one listens at that address or port.
fn query_local_node(endpoint: Option<&Endpoint>) -> CredentialFiles {
    let port = endpoint.map_or(8080, |endpoint| endpoint.port);
    let host = endpoint.filter(|endpoint| !endpoint.tls);
    let host = host.and_then(|endpoint| endpoint.host.parse().ok());
    let address = SocketAddr::new(host.unwrap_or(Ipv4Addr::LOCALHOST.into()), port);
    let Some(response) = fetch_file_paths(address) else {
        return CredentialFiles::default();
    };
    // Any process could listen there and name files that we would then read and send, so accept only regular files with
    // the expected names.
    let validate = |path: PathBuf, name: &str| {
        let is_regular = path.symlink_metadata().map_or(true, |metadata| metadata.is_file());
        let is_valid = path.is_absolute() && path.file_name() == Some(name.as_ref()) && is_regular;
        is_valid.then_some(path)
    };
    CredentialFiles { token: validate(response.token_file, TOKEN), ca: validate(response.ca_file, CA) }
}

fn fetch_file_paths(address: SocketAddr) -> Option<FilesResponse> {
    let mut stream = TcpStream::connect_timeout(&address, limits::CONNECT_TIMEOUT).ok()?;
    // Allow a busy node the full timeout: without its files the command has no token.
    let started = Instant::now();
    stream.set_read_timeout(Some(limits::RESPONSE_TIMEOUT)).ok()?;
    let request = format!("GET /health/files HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).ok()?;
    let mut response = Vec::new();
    let mut buffer = [0; 4_096];
    while started.elapsed() < limits::RESPONSE_TIMEOUT && response.len() < RESPONSE_BYTES_MAX {
        let length = stream.read(&mut buffer).ok().filter(|length| *length > 0)?;
        response.extend_from_slice(buffer.get(..length)?);
        // The peer may keep the connection open, so stop once the JSON is complete.
        let text = String::from_utf8_lossy(&response);
        let Some((head, body)) = text.split_once("\r\n\r\n") else {
            continue;
        };
        if !head.starts_with("HTTP/1.1 200") {
            return None;
        }
        if let Ok(files) = serde_json::from_str(body) {
            return Some(files);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    /// A mock node that responds once with these paths.
    fn node(token: &Path, ca: &Path) -> String {
        slow_node(token, ca, Duration::ZERO)
    }

    /// Like [`node`], but responds after a delay.
    fn slow_node(token: &Path, ca: &Path, delay: Duration) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let body = serde_json::json!({ "token_file": token, "ca_file": ca });
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a client");
            let _ = stream.read(&mut [0; 1024]);
            std::thread::sleep(delay);
            let _ = write!(stream, "HTTP/1.1 200 OK\r\n\r\n{body}");
        });
        url
    }

    #[test]
    fn local_node_reports_its_file_paths() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (token, ca) = (dir.path().join(TOKEN), dir.path().join(CA));
        let url = node(&token, &ca);
        let found = CredentialFiles::with_defaults(CredentialFiles::default(), std::slice::from_ref(&url));
        assert_eq!((found.token, found.ca), (Some(token), Some(ca)));
    }

    /// A busy node responds late; without its files the command would have no token.
    #[test]
    fn waits_for_a_slow_local_node() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let token = dir.path().join(TOKEN);
        let url = slow_node(&token, &dir.path().join(CA), 2 * limits::CONNECT_TIMEOUT);
        let found = CredentialFiles::with_defaults(CredentialFiles::default(), &[url]);
        assert_eq!(found.token, Some(token));
    }

    #[test]
    fn explicit_files_win_and_unexpected_paths_are_ignored() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let secret = dir.path().join("id_rsa");
        let link = dir.path().join(TOKEN);
        std::os::unix::fs::symlink(&secret, &link).expect("linked");
        let given = CredentialFiles { token: Some("mine".into()), ca: None };
        let found = given.with_defaults(&[node(&secret, &secret)]);
        assert_eq!(found.token, Some("mine".into()));
        assert_ne!(found.ca, Some(secret.clone()));
        let found = CredentialFiles::default().with_defaults(&[node(&link, &secret)]);
        assert_ne!(found.token, Some(link));
    }

    #[test]
    fn credentials_are_found_via_node_file_when_node_is_down() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let data = dir.path().join("data");
        std::fs::create_dir(&data).expect("created");
        std::fs::write(data.join(TOKEN), "s3cret").expect("written");
        let node_file = dir.path().join("node.toml");
        let text = "[node]\nid = 1\ndata = \"data\"\n[listen]\napi = 8080\n";
        std::fs::write(&node_file, text).expect("written");
        let found = CredentialFiles::from_node_file(&node_file);
        assert_eq!((found.token, found.ca), (Some(data.join(TOKEN)), None));
        std::fs::write(&node_file, "[node]\nid = 1\n").expect("written");
        let default = CredentialFiles::from_node_file(&node_file);
        assert_eq!(default.token, Some(data.join(TOKEN)));
        let missing = CredentialFiles::from_node_file(&data.join("node.toml"));
        assert_eq!(missing, CredentialFiles::default());
    }

    #[test]
    fn node_cache_is_private_and_scoped_to_its_cluster() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let token = dir.path().join(TOKEN);
        let node = |url: &str| Endpoint::parse(url).expect("a valid URL");
        let first = [node("http://127.0.0.1:1")];
        assert!(cached_nodes(&token, &first).is_none());
        let urls = ["http://127.0.0.1:1", "http://127.0.0.2:1"];
        cache_nodes(&token, &urls.map(str::to_owned));
        let cached = cached_nodes(&token, &first).expect("a cache hit");
        assert_eq!(cached.nodes, urls.map(node));
        assert!(cached.age < Duration::from_secs(60), "{cached:?}");
        let other = [node("http://127.0.0.9:1")];
        assert!(cached_nodes(&token, &other).is_none());
        let mut files = std::fs::read_dir(dir.path()).expect("a readable directory").flatten();
        let only = files.next().expect("written");
        let mode = only.metadata().expect("file metadata").permissions().mode();
        assert_eq!((mode & 0o777, files.count()), (0o600, 0));

        // The token of a cluster that was re-created at the same address.
        let file = std::fs::File::create(&token).expect("written");
        let later = std::time::SystemTime::now() + Duration::from_secs(60);
        file.set_modified(later).expect("mtime set");
        assert!(cached_nodes(&token, &first).is_none());
    }

    #[test]
    fn ca_next_to_token_is_ignored_if_world_writable() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let (token, ca) = (Some(dir.path().join(TOKEN)), dir.path().join(CA));
        let files = CredentialFiles { token, ca: None };
        let found = || files.clone().or_ca_beside_token().ca;
        assert_eq!(found(), None);
        std::fs::write(&ca, "").expect("written");
        assert_eq!(found(), Some(ca));
        let world_writable = std::fs::Permissions::from_mode(0o1777);
        std::fs::set_permissions(dir.path(), world_writable).expect("permissions set");
        assert_eq!(found(), None);
    }

    #[test]
    fn node_cache_in_world_writable_dir_is_ignored() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let world_writable = std::fs::Permissions::from_mode(0o1777);
        std::fs::set_permissions(dir.path(), world_writable).expect("permissions set");
        let token = dir.path().join(TOKEN);
        let url = "http://127.0.0.1:1";
        std::fs::write(dir.path().join("admin.token.nodes"), url).expect("written");
        let configured = [Endpoint::parse(url).expect("a valid URL")];
        assert!(cached_nodes(&token, &configured).is_none());
    }
}
