//! Finds the nodes, access token and CA certificate when the command line does not specify them.
//!
//! A local node reports the paths of its own files; file permissions decide which users may read them. Otherwise the
//! files are in the user's or the system's configuration directory, where `strowger login` stored them or an operator
//! copied them, or in the local node's data directory. [`crate::endpoint`] reads them.
//!
//! The nodes that [`crate::nodes`] discovered with a token are cached next to that token.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use base64::Engine as _;
use rustls_pki_types::CertificateDer;
use serde::Deserialize;

use crate::endpoint::{Endpoint, Token, read_small};
use crate::error::Failure;
use crate::limits;

/// File names, the same in every directory.
const TOKEN: &str = "admin.token";
const CA: &str = "ca.pem";
/// The nodes of the last login, one URL per line.
const NODES: &str = "nodes";
/// The user name, if the last login was with a password.
const USER: &str = "user";

const NEAR: &str = "http://127.0.0.1:8080";

/// The local service's node file.
const NODE_FILE: &str = "/etc/strowger/node.toml";

/// The node cache in the user's configuration directory, for a token whose own directory is not writable.
const ELSEWHERE: &str = "other.token.nodes";

/// Response size limit; the response holds only two paths.
const ANSWER_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CredentialFiles {
    pub token: Option<PathBuf>,
    /// The certificate of the cluster's CA.
    pub ca: Option<PathBuf>,
}

/// The response of `/health/files`.
#[derive(Deserialize)]
struct Told {
    token_file: PathBuf,
    ca_file: PathBuf,
}

/// The part of a node file that locates the data directory.
#[derive(Deserialize)]
struct NodeFile {
    node: NodePart,
}

#[derive(Deserialize)]
struct NodePart {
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
        let near = endpoint.as_ref().filter(|endpoint| !endpoint.tls);
        let folders = || {
            let folders = folders().into_iter();
            folders.map(|folder| Self::in_folder(&folder))
        };
        let of_node = || ask(endpoint.as_ref());
        let found = if near.is_some() {
            // An unreadable file is used only as a last resort, so that the error can say which users may read it.
            let told = of_node();
            let first = self.or(Self::of_session(near)).or(told.clone().readable());
            folders().fold(first, Self::or).or(told)
        } else {
            folders().fold(self, Self::or).or(of_node())
        };
        let found = found.or(Self::of_silent_node(Path::new(NODE_FILE)));
        found.or_ca_beside_token()
    }

    /// The files of a password login to this node. They take precedence over its admin token, so that commands run as
    /// that user.
    fn of_session(node: Option<&Endpoint>) -> Self {
        let folder = own_folder().filter(|folder| folder.join(USER).is_file());
        let folder = folder.filter(|_| node.is_some_and(|node| default_nodes().contains(&node.to_string())));
        folder.map(|folder| Self::in_folder(&folder)).unwrap_or_default()
    }

    /// A data directory holds both files. Without the CA, no other node could be reached while the local one is down.
    fn or_ca_beside_token(self) -> Self {
        let token = self.token.as_deref().filter(|token| is_in_safe_folder(token));
        let beside = token.map(|token| token.with_file_name(CA));
        let ca = self.ca.or(beside.filter(|path| path.is_file()));
        Self { ca, ..self }
    }

    /// The local node's files, located through its node file, which also works while the node is down.
    fn of_silent_node(node_file: &Path) -> Self {
        let data = || {
            let read: NodeFile = toml::from_str(&read_small(node_file).ok()?).ok()?;
            let data = read.node.data.unwrap_or_else(|| PathBuf::from("data"));
            Some(node_file.parent()?.join(data))
        };
        let files = data().map(|folder| Self::in_folder(&folder).readable());
        files.unwrap_or_default()
    }

    fn in_folder(folder: &Path) -> Self {
        let there = |name: &str| Some(folder.join(name)).filter(|path| path.is_file());
        Self { token: there(TOKEN), ca: there(CA) }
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
fn folders() -> Vec<PathBuf> {
    own_folder().into_iter().chain([PathBuf::from("/etc/strowger")]).collect()
}

fn own_folder() -> Option<PathBuf> {
    let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
    let own = set("XDG_CONFIG_HOME").map(PathBuf::from);
    let own = own.or_else(|| Some(PathBuf::from(set("HOME")?).join(".config")));
    own.map(|folder| folder.join("strowger"))
}

/// The default node URLs: those of the last login, or else the local node.
pub fn default_nodes() -> Vec<String> {
    let stored = folders().into_iter().find_map(|folder| {
        let text = read_small(&folder.join(NODES)).ok()?;
        let urls: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        (!urls.is_empty()).then_some(urls)
    });
    stored.unwrap_or_else(|| vec![NEAR.to_owned()])
}

/// Stores a cluster's URLs and credentials in the user's configuration directory, readable only by the user. Returns
/// the directory.
pub fn save_login(
    urls: &[String],
    token: &Token,
    user: Option<&str>,
    roots: &[CertificateDer<'static>],
) -> Result<PathBuf, Failure> {
    let folder = own_folder().ok_or_else(|| Failure::secret("~/.config/strowger", "HOME is not set"))?;
    let certificates: String = roots.iter().map(|root| pem(root)).collect();
    let written = || -> io::Result<()> {
        let mut make = std::fs::DirBuilder::new();
        make.recursive(true).mode(0o700).create(&folder)?;
        write_own(&folder.join(TOKEN), &format!("{}\n", token.text()))?;
        match user {
            Some(user) => write_own(&folder.join(USER), &format!("{user}\n"))?,
            None => remove(&folder.join(USER))?,
        }
        if certificates.is_empty() {
            // A stale CA from another cluster would not match the new token.
            remove(&folder.join(CA))?;
        } else {
            write_own(&folder.join(CA), &certificates)?;
        }
        // Written last, because its presence makes commands use the other files.
        write_own(&folder.join(NODES), &format!("{}\n", urls.join("\n")))
    };
    written().map_err(|error| Failure::secret(&folder, error))?;
    Ok(folder)
}

/// True if the user has confirmed this CA in the previous login.
pub fn is_saved_ca(certificate: &[u8]) -> bool {
    let saved = own_folder().and_then(|folder| read_small(&folder.join(CA)).ok());
    saved.is_some_and(|saved| saved.contains(pem(certificate).trim()))
}

/// The CA file that [`save_login`] wrote, if it contains exactly `roots`.
pub fn login_ca_file(roots: &[CertificateDer<'static>]) -> Option<PathBuf> {
    let path = own_folder().filter(|folder| folder.join(NODES).is_file())?.join(CA);
    (crate::endpoint::read_roots(&path).ok()? == roots).then_some(path)
}

/// Deletes the credentials that [`save_login`] saved, if `used` is their token file.
pub fn delete_login(used: Option<&Path>) -> Result<(), Failure> {
    let Some(folder) = own_folder().filter(|folder| used == Some(folder.join(TOKEN).as_path())) else {
        return Ok(());
    };
    let removed = [TOKEN, USER].iter().try_for_each(|name| remove(&folder.join(name)));
    removed.map_err(|error| Failure::secret(folder, error))
}

/// Candidate paths of a token's node cache, in order of preference.
fn memories(token_file: &Path) -> impl Iterator<Item = PathBuf> {
    let mut name = token_file.file_name().unwrap_or_default().to_owned();
    name.push(".nodes");
    let beside = token_file.with_file_name(name);
    let own = own_folder().map(|folder| folder.join(ELSEWHERE));
    let beside = is_in_safe_folder(token_file).then_some(beside);
    beside.into_iter().chain(own)
}

/// False for a world-writable directory such as /tmp, where another user could plant a file next to the token to have
/// the token sent to them.
fn is_in_safe_folder(token_file: &Path) -> bool {
    let folder = token_file.with_file_name(".").metadata();
    folder.is_ok_and(|about| about.mode() & 0o002 == 0)
}

/// Caches the node URLs discovered with this token. If that fails, the next command rediscovers them.
pub fn cache_nodes(token_file: &Path, urls: &[String]) {
    let text = format!("{}\n", urls.join("\n"));
    let write = |path: &PathBuf| -> io::Result<()> {
        let mut make = std::fs::DirBuilder::new();
        let folder = path.parent().unwrap_or(Path::new(""));
        make.recursive(true).mode(0o700).create(folder)?;
        write_own(path, &text)
    };
    let _ = memories(token_file).find(|path| write(path).is_ok());
}

/// The nodes last discovered with this token. `None` if no `configured` node is among them, since those then belong to
/// another cluster or have never responded. Also `None` if the token is newer than the cache, since the cluster may
/// have been re-created.
pub fn cached_nodes(token_file: &Path, named: &[Endpoint]) -> Option<CachedNodes> {
    let written = |path: &Path| path.metadata().and_then(|about| about.modified()).ok();
    let token_written = written(token_file);
    memories(token_file).find_map(|path| {
        let text = read_small(&path).ok()?;
        let urls = text.split_whitespace();
        let nodes: Vec<Endpoint> = urls.filter_map(|url| Endpoint::parse(url).ok()).collect();
        let written = written(&path).filter(|written| Some(*written) >= token_written)?;
        // A future timestamp comes from a wrong clock, so treat it as stale.
        let age = written.elapsed().unwrap_or(Duration::MAX);
        let is_same = nodes.iter().any(|node| named.contains(node));
        is_same.then_some(CachedNodes { nodes, age })
    })
}

/// Atomically replaces a file, readable only by its owner.
pub(crate) fn write_own(path: &Path, text: &str) -> io::Result<()> {
    // The pid keeps concurrent commands from sharing a temporary file.
    let draft = path.with_extension(format!("{}.new", std::process::id()));
    // An existing file would keep its mode.
    remove(&draft)?;
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(0o600).open(&draft)?;
    file.write_all(text.as_bytes())?;
    std::fs::rename(&draft, path)
}

fn remove(path: &Path) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// A certificate in PEM format (RFC 7468 §5).
fn pem(certificate: &[u8]) -> String {
    const LINE: usize = 64;
    let base64 = base64::engine::general_purpose::STANDARD.encode(certificate);
    let lines = base64.as_bytes().chunks(LINE);
    let lines: String = lines.map(|line| format!("{}\n", String::from_utf8_lossy(line))).collect();
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
}

/// Queries the local node for its file paths, if one listens at that address or port.
fn ask(endpoint: Option<&Endpoint>) -> CredentialFiles {
    let port = endpoint.map_or(8080, |endpoint| endpoint.port);
    let named = endpoint.filter(|endpoint| !endpoint.tls);
    let named = named.and_then(|endpoint| endpoint.host.parse().ok());
    let address = SocketAddr::new(named.unwrap_or(Ipv4Addr::LOCALHOST.into()), port);
    let Some(told) = question(address) else {
        return CredentialFiles::default();
    };
    // Any process could listen there and name files that we would then read and send, so accept only regular files with
    // the expected names.
    let meant = |path: PathBuf, name: &str| {
        let plain = path.symlink_metadata().map_or(true, |about| about.is_file());
        let fits = path.is_absolute() && path.file_name() == Some(name.as_ref()) && plain;
        fits.then_some(path)
    };
    CredentialFiles { token: meant(told.token_file, TOKEN), ca: meant(told.ca_file, CA) }
}

fn question(address: SocketAddr) -> Option<Told> {
    let mut stream = TcpStream::connect_timeout(&address, limits::CONNECT_TIMEOUT).ok()?;
    // Allow a busy node the full timeout: without its files the command has no token.
    let began = Instant::now();
    stream.set_read_timeout(Some(limits::ANSWER_TIMEOUT)).ok()?;
    let request = format!("GET /health/files HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).ok()?;
    let mut answer = Vec::new();
    let mut piece = [0; 4_096];
    while began.elapsed() < limits::ANSWER_TIMEOUT && answer.len() < ANSWER_BYTES_MAX {
        let length = stream.read(&mut piece).ok().filter(|length| *length > 0)?;
        answer.extend_from_slice(piece.get(..length)?);
        // The peer may keep the connection open, so stop once the JSON is complete.
        let text = String::from_utf8_lossy(&answer);
        let Some((head, body)) = text.split_once("\r\n\r\n") else {
            continue;
        };
        if !head.starts_with("HTTP/1.1 200") {
            return None;
        }
        if let Ok(told) = serde_json::from_str(body) {
            return Some(told);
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
    fn slow_node(token: &Path, ca: &Path, after: Duration) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let body = serde_json::json!({ "token_file": token, "ca_file": ca });
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a client");
            let _ = stream.read(&mut [0; 1024]);
            std::thread::sleep(after);
            let _ = write!(stream, "HTTP/1.1 200 OK\r\n\r\n{body}");
        });
        url
    }

    #[test]
    fn the_node_of_this_machine_says_where_its_files_are() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let (token, ca) = (folder.path().join(TOKEN), folder.path().join(CA));
        let url = node(&token, &ca);
        let found = CredentialFiles::with_defaults(CredentialFiles::default(), std::slice::from_ref(&url));
        assert_eq!((found.token, found.ca), (Some(token), Some(ca)));
    }

    /// A busy node responds late; without its files the command would have no token.
    #[test]
    fn a_slow_node_is_waited_for() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let token = folder.path().join(TOKEN);
        let url = slow_node(&token, &folder.path().join(CA), 2 * limits::CONNECT_TIMEOUT);
        let found = CredentialFiles::with_defaults(CredentialFiles::default(), &[url]);
        assert_eq!(found.token, Some(token));
    }

    #[test]
    fn files_named_by_the_command_line_win_and_others_are_not_read() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let secret = folder.path().join("id_rsa");
        let link = folder.path().join(TOKEN);
        std::os::unix::fs::symlink(&secret, &link).expect("linked");
        let given = CredentialFiles { token: Some("mine".into()), ca: None };
        let found = given.with_defaults(&[node(&secret, &secret)]);
        assert_eq!(found.token, Some("mine".into()));
        assert_ne!(found.ca, Some(secret.clone()));
        let found = CredentialFiles::default().with_defaults(&[node(&link, &secret)]);
        assert_ne!(found.token, Some(link));
    }

    #[test]
    fn files_of_a_dead_node_are_found_by_its_node_file() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let data = folder.path().join("data");
        std::fs::create_dir(&data).expect("created");
        std::fs::write(data.join(TOKEN), "s3cret").expect("written");
        let node_file = folder.path().join("node.toml");
        let text = "[node]\nid = 1\ndata = \"data\"\n[listen]\napi = 8080\n";
        std::fs::write(&node_file, text).expect("written");
        let found = CredentialFiles::of_silent_node(&node_file);
        assert_eq!((found.token, found.ca), (Some(data.join(TOKEN)), None));
        std::fs::write(&node_file, "[node]\nid = 1\n").expect("written");
        let usual = CredentialFiles::of_silent_node(&node_file);
        assert_eq!(usual.token, Some(data.join(TOKEN)));
        let missing = CredentialFiles::of_silent_node(&data.join("node.toml"));
        assert_eq!(missing, CredentialFiles::default());
    }

    #[test]
    fn nodes_are_remembered_for_the_cluster_that_has_them() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let token = folder.path().join(TOKEN);
        let node = |url: &str| Endpoint::parse(url).expect("a valid URL");
        let first = [node("http://127.0.0.1:1")];
        assert!(cached_nodes(&token, &first).is_none());
        let urls = ["http://127.0.0.1:1", "http://127.0.0.2:1"];
        cache_nodes(&token, &urls.map(str::to_owned));
        let known = cached_nodes(&token, &first).expect("a cache hit");
        assert_eq!(known.nodes, urls.map(node));
        assert!(known.age < Duration::from_secs(60), "{known:?}");
        let other = [node("http://127.0.0.9:1")];
        assert!(cached_nodes(&token, &other).is_none());
        let mut files = std::fs::read_dir(folder.path()).expect("a readable directory").flatten();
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
    fn ca_beside_the_token_is_used_unless_everybody_may_write() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let (token, ca) = (Some(folder.path().join(TOKEN)), folder.path().join(CA));
        let named = CredentialFiles { token, ca: None };
        let found = || named.clone().or_ca_beside_token().ca;
        assert_eq!(found(), None);
        std::fs::write(&ca, "").expect("written");
        assert_eq!(found(), Some(ca));
        let open = std::fs::Permissions::from_mode(0o1777);
        std::fs::set_permissions(folder.path(), open).expect("permissions set");
        assert_eq!(found(), None);
    }

    #[test]
    fn nodes_named_in_a_folder_of_everybody_get_no_token() {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let open = std::fs::Permissions::from_mode(0o1777);
        std::fs::set_permissions(folder.path(), open).expect("permissions set");
        let token = folder.path().join(TOKEN);
        let url = "http://127.0.0.1:1";
        std::fs::write(folder.path().join("admin.token.nodes"), url).expect("written");
        let named = [Endpoint::parse(url).expect("a valid URL")];
        assert!(cached_nodes(&token, &named).is_none());
    }
}
