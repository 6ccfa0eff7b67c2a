//! Finds the nodes, the access token and the CA certificate when the command line does not name
//! them.
//!
//! A node that runs on this machine tells the paths of its own files; the file system decides
//! which users may read them. Otherwise the files are in the settings folder of the user or of
//! the machine, where `strowger login` stored them or an operator copied them, or in the data folder
//! of the node that should run here. [`crate::endpoint`] reads them.
//!
//! Beside each token stands which nodes [`crate::nodes`] has learned with it.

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

/// Names of the files in every folder.
const TOKEN: &str = "admin.token";
const CA: &str = "ca.pem";
/// The nodes of the last login, one URL a line.
const NODES: &str = "nodes";
/// The user name, if the last login was with a password.
const USER: &str = "user";

/// The node on this machine.
const NEAR: &str = "http://127.0.0.1:8080";

/// The node file of the service on this machine.
const NODE_FILE: &str = "/etc/strowger/node.toml";

/// The file in the user's folder with nodes that were learned with a token beside which the user may not write.
const ELSEWHERE: &str = "other.token.nodes";

/// Longest answer that is read; it holds two paths.
const ANSWER_BYTES_MAX: usize = 64 * 1024;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CredentialFiles {
    pub token: Option<PathBuf>,
    /// The certificate of the cluster's CA.
    pub ca: Option<PathBuf>,
}

/// A node's answer with the paths of its files.
#[derive(Deserialize)]
struct Told {
    token_file: PathBuf,
    ca_file: PathBuf,
}

/// The part of a node file that says where the node has its files.
#[derive(Deserialize)]
struct NodeFile {
    node: NodePart,
}

#[derive(Deserialize)]
struct NodePart {
    /// `data` beside the node file unless it is written.
    data: Option<PathBuf>,
}

/// The nodes that were learned with a token.
#[derive(Debug)]
pub struct CachedNodes {
    /// All nodes, those included that were named then.
    pub nodes: Vec<Endpoint>,
    pub age: Duration,
}

impl CredentialFiles {
    /// Adds the files that the command line does not name. For nodes on loopback, first the files
    /// named by the node there are used; for others, only the settings folders.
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
            // A file that this user may not read is used only if there is no other. The error then
            // says which users may.
            let told = of_node();
            let first = self.or(Self::of_session(near)).or(told.clone().readable());
            folders().fold(first, Self::or).or(told)
        } else {
            folders().fold(self, Self::or).or(of_node())
        };
        let found = found.or(Self::of_silent_node(Path::new(NODE_FILE)));
        found.or_ca_beside_token()
    }

    /// The files of a password login at this node. They precede its admin token, so that commands run as that user.
    fn of_session(node: Option<&Endpoint>) -> Self {
        let folder = own_folder().filter(|folder| folder.join(USER).is_file());
        let folder = folder.filter(|_| node.is_some_and(|node| default_nodes().contains(&node.to_string())));
        folder.map(|folder| Self::in_folder(&folder)).unwrap_or_default()
    }

    /// A data folder has both files. Without the CA, no other node could be asked while the one here is dead.
    fn or_ca_beside_token(self) -> Self {
        let token = self.token.as_deref().filter(|token| is_in_safe_folder(token));
        let beside = token.map(|token| token.with_file_name(CA));
        let ca = self.ca.or(beside.filter(|path| path.is_file()));
        Self { ca, ..self }
    }

    /// The files of the node that should run on this machine. Its node file says where they are, also while it is
    /// dead.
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

/// The settings folders: the user's, then the machine's.
fn folders() -> Vec<PathBuf> {
    own_folder().into_iter().chain([PathBuf::from("/etc/strowger")]).collect()
}

/// The user's settings folder.
fn own_folder() -> Option<PathBuf> {
    let set = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
    let own = set("XDG_CONFIG_HOME").map(PathBuf::from);
    let own = own.or_else(|| Some(PathBuf::from(set("HOME")?).join(".config")));
    own.map(|folder| folder.join("strowger"))
}

/// The URLs of the nodes to ask when the command line names none: those of the last login, or the
/// node on this machine.
pub fn default_nodes() -> Vec<String> {
    let stored = folders().into_iter().find_map(|folder| {
        let text = read_small(&folder.join(NODES)).ok()?;
        let urls: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        (!urls.is_empty()).then_some(urls)
    });
    stored.unwrap_or_else(|| vec![NEAR.to_owned()])
}

/// Stores what is needed to reach a cluster in the user's settings folder, readable only for the
/// user. Returns the folder.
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
            // That of another cluster would not fit the new token.
            remove(&folder.join(CA))?;
        } else {
            write_own(&folder.join(CA), &certificates)?;
        }
        // Last, because it makes commands use the others.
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

/// The files in which the nodes learned with a token are remembered. The first one that can be used is used.
fn memories(token_file: &Path) -> impl Iterator<Item = PathBuf> {
    let mut name = token_file.file_name().unwrap_or_default().to_owned();
    name.push(".nodes");
    let beside = token_file.with_file_name(name);
    let own = own_folder().map(|folder| folder.join(ELSEWHERE));
    let beside = is_in_safe_folder(token_file).then_some(beside);
    beside.into_iter().chain(own)
}

/// False where everybody may write, as in /tmp: somebody else could put a file beside the token to be sent it.
fn is_in_safe_folder(token_file: &Path) -> bool {
    let folder = token_file.with_file_name(".").metadata();
    folder.is_ok_and(|about| about.mode() & 0o002 == 0)
}

/// Remembers the URLs of the nodes that were learned with the token in this file. If they cannot be written down,
/// the next command learns them anew.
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

/// The nodes that were last learned with the token in this file. `None` if none of the `named` ones is among them: then
/// these belong to another cluster, or nobody has ever answered there. `None` too if the token is newer, since the
/// cluster may have been founded anew.
pub fn cached_nodes(token_file: &Path, named: &[Endpoint]) -> Option<CachedNodes> {
    let written = |path: &Path| path.metadata().and_then(|about| about.modified()).ok();
    let token_written = written(token_file);
    memories(token_file).find_map(|path| {
        let text = read_small(&path).ok()?;
        let urls = text.split_whitespace();
        let nodes: Vec<Endpoint> = urls.filter_map(|url| Endpoint::parse(url).ok()).collect();
        let written = written(&path).filter(|written| Some(*written) >= token_written)?;
        // A time to come is that of a clock which was wrong.
        let age = written.elapsed().unwrap_or(Duration::MAX);
        let is_same = nodes.iter().any(|node| named.contains(node));
        is_same.then_some(CachedNodes { nodes, age })
    })
}

/// Replaces a file as a whole.
pub(crate) fn write_own(path: &Path, text: &str) -> io::Result<()> {
    // Other commands may write it at the same time.
    let draft = path.with_extension(format!("{}.new", std::process::id()));
    // A file that exists would keep its mode.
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

/// Asks the node on this machine, if one listens at that address or port.
fn ask(endpoint: Option<&Endpoint>) -> CredentialFiles {
    let port = endpoint.map_or(8080, |endpoint| endpoint.port);
    let named = endpoint.filter(|endpoint| !endpoint.tls);
    let named = named.and_then(|endpoint| endpoint.host.parse().ok());
    let address = SocketAddr::new(named.unwrap_or(Ipv4Addr::LOCALHOST.into()), port);
    let Some(told) = question(address) else {
        return CredentialFiles::default();
    };
    // Any program may listen there and name files that we would read and send. So accept only
    // regular files with the expected names.
    let meant = |path: PathBuf, name: &str| {
        let plain = path.symlink_metadata().map_or(true, |about| about.is_file());
        let fits = path.is_absolute() && path.file_name() == Some(name.as_ref()) && plain;
        fits.then_some(path)
    };
    CredentialFiles { token: meant(told.token_file, TOKEN), ca: meant(told.ca_file, CA) }
}

fn question(address: SocketAddr) -> Option<Told> {
    let mut stream = TcpStream::connect_timeout(&address, limits::CONNECT_TIMEOUT).ok()?;
    // A busy node answers late, and without its files the command has no token.
    let began = Instant::now();
    stream.set_read_timeout(Some(limits::ANSWER_TIMEOUT)).ok()?;
    let request = format!("GET /health/files HTTP/1.1\r\nHost: {address}\r\nConnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).ok()?;
    let mut answer = Vec::new();
    let mut piece = [0; 4_096];
    while began.elapsed() < limits::ANSWER_TIMEOUT && answer.len() < ANSWER_BYTES_MAX {
        let length = stream.read(&mut piece).ok().filter(|length| *length > 0)?;
        answer.extend_from_slice(piece.get(..length)?);
        // The other side may keep the connection open: the answer ends with its JSON.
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

    /// A node that answers once, with these paths.
    fn node(token: &Path, ca: &Path) -> String {
        slow_node(token, ca, Duration::ZERO)
    }

    /// The same, after some time.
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
        let folder = tempfile::tempdir().expect("a folder");
        let (token, ca) = (folder.path().join(TOKEN), folder.path().join(CA));
        let url = node(&token, &ca);
        let found = CredentialFiles::with_defaults(CredentialFiles::default(), std::slice::from_ref(&url));
        assert_eq!((found.token, found.ca), (Some(token), Some(ca)));
    }

    /// A busy node answers late; without its files the command would go without a token.
    #[test]
    fn a_slow_node_is_waited_for() {
        let folder = tempfile::tempdir().expect("a folder");
        let token = folder.path().join(TOKEN);
        let url = slow_node(&token, &folder.path().join(CA), 2 * limits::CONNECT_TIMEOUT);
        let found = CredentialFiles::with_defaults(CredentialFiles::default(), &[url]);
        assert_eq!(found.token, Some(token));
    }

    #[test]
    fn files_named_by_the_command_line_win_and_others_are_not_read() {
        let folder = tempfile::tempdir().expect("a folder");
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
        let folder = tempfile::tempdir().expect("a folder");
        let data = folder.path().join("data");
        std::fs::create_dir(&data).expect("made");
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
        let folder = tempfile::tempdir().expect("a folder");
        let token = folder.path().join(TOKEN);
        let node = |url: &str| Endpoint::parse(url).expect("a fine URL");
        let first = [node("http://127.0.0.1:1")];
        assert!(cached_nodes(&token, &first).is_none());
        let urls = ["http://127.0.0.1:1", "http://127.0.0.2:1"];
        cache_nodes(&token, &urls.map(str::to_owned));
        let known = cached_nodes(&token, &first).expect("it is among them");
        assert_eq!(known.nodes, urls.map(node));
        assert!(known.age < Duration::from_secs(60), "{known:?}");
        let other = [node("http://127.0.0.9:1")];
        assert!(cached_nodes(&token, &other).is_none());
        let mut files = std::fs::read_dir(folder.path()).expect("there").flatten();
        let only = files.next().expect("written");
        let mode = only.metadata().expect("there").permissions().mode();
        assert_eq!((mode & 0o777, files.count()), (0o600, 0));

        // The token of a cluster that was founded anew at the same address.
        let file = std::fs::File::create(&token).expect("written");
        let later = std::time::SystemTime::now() + Duration::from_secs(60);
        file.set_modified(later).expect("it is ours");
        assert!(cached_nodes(&token, &first).is_none());
    }

    #[test]
    fn ca_beside_the_token_is_used_unless_everybody_may_write() {
        let folder = tempfile::tempdir().expect("a folder");
        let (token, ca) = (Some(folder.path().join(TOKEN)), folder.path().join(CA));
        let named = CredentialFiles { token, ca: None };
        let found = || named.clone().or_ca_beside_token().ca;
        assert_eq!(found(), None);
        std::fs::write(&ca, "").expect("written");
        assert_eq!(found(), Some(ca));
        let open = std::fs::Permissions::from_mode(0o1777);
        std::fs::set_permissions(folder.path(), open).expect("it is ours");
        assert_eq!(found(), None);
    }

    #[test]
    fn nodes_named_in_a_folder_of_everybody_get_no_token() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = std::fs::Permissions::from_mode(0o1777);
        std::fs::set_permissions(folder.path(), open).expect("it is ours");
        let token = folder.path().join(TOKEN);
        let url = "http://127.0.0.1:1";
        std::fs::write(folder.path().join("admin.token.nodes"), url).expect("written");
        let named = [Endpoint::parse(url).expect("a fine URL")];
        assert!(cached_nodes(&token, &named).is_none());
    }
}
