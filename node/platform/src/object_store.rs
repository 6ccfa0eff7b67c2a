//! A directory or S3 bucket that all nodes share: the recording archive, or the destination of continuous backup.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rustls_pki_types::CertificateDer;
use rusty_s3::{Bucket, Credentials, S3Action};
use strowger_core::recording::archive::ArchiveObject;
use ureq::http::{Method, Request};

use crate::durable;

/// Limit of one transfer, and lifetime of its signature.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(900);
/// Limit for connecting, and for the response to begin.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// Limit of a response body that is not an object.
const ERROR_BYTES: u64 = 64 * 1_024;

/// Limit of one page of a listing, which has up to 1,000 keys.
const LISTING_BYTES: u64 = 4 << 20;

/// The recording archive, as the node file configures it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Archive {
    /// The destination.
    pub backend: Backend,
    /// Days after the end of a call at which its recording moves.
    pub after_days: u64,
}

/// The type of store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Backend {
    /// An existing directory.
    Directory(PathBuf),
    /// An existing bucket.
    S3(Box<S3>),
}

/// An S3-compatible store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3 {
    pub(crate) bucket: Bucket,
    pub(crate) credentials: Credentials,
    /// Empty for the public CAs.
    pub(crate) roots: Vec<CertificateDer<'static>>,
}

impl S3 {
    /// ListObjectsV2, which is a GET of the bucket. Our keys need no XML escaping.
    fn list(&self, prefix: &str) -> io::Result<Vec<String>> {
        let mut names: Vec<String> = Vec::new();
        loop {
            let after = names.last().cloned();
            let mut action = self.bucket.get_object(Some(&self.credentials), "");
            action.query_mut().insert("list-type", "2");
            action.query_mut().insert("prefix", prefix);
            if let Some(after) = &after {
                action
                    .query_mut()
                    .insert("start-after", format!("{prefix}{after}"));
            }
            let page = self.request(Method::GET, &action, &[], LISTING_BYTES)?;
            let page = String::from_utf8_lossy(&page);
            let keys = page
                .split("<Key>")
                .skip(1)
                .filter_map(|rest| rest.split_once("</Key>")?.0.strip_prefix(prefix));
            names.extend(keys.map(str::to_owned));
            if page.contains("<IsTruncated>false<") {
                return Ok(names);
            }
            if !page.contains("<IsTruncated>true<") || names.last() <= after.as_ref() {
                return Err(io::Error::other("invalid response to ListObjectsV2"));
            }
        }
    }

    /// Returns the response body. Errors omit the URL, which has the signature.
    fn request<'a>(
        &self,
        method: Method,
        action: &impl S3Action<'a>,
        body: &[u8],
        limit: u64,
    ) -> io::Result<Vec<u8>> {
        let failed = |why: ureq::Error| io::Error::other(crate::http_client::describe_error(&why));
        let request = Request::builder()
            .method(method)
            .uri(action.sign(TRANSFER_TIMEOUT).as_str());
        let agent = crate::http_client::agent(&self.roots);
        let request = agent
            .configure_request(request.body(body).map_err(io::Error::other)?)
            .timeout_connect(Some(RESPONSE_TIMEOUT))
            .timeout_recv_response(Some(RESPONSE_TIMEOUT))
            .timeout_global(Some(TRANSFER_TIMEOUT));
        let mut response = agent.run(request.build()).map_err(failed)?;
        let body = response
            .body_mut()
            .with_config()
            .limit(limit + ERROR_BYTES)
            .read_to_vec()
            .map_err(failed)?;
        if response.status().is_success() {
            return Ok(body);
        }
        let text = String::from_utf8_lossy(&body);
        let code = text.split_once("<Code>").map_or("", |(_, rest)| rest);
        let code: String = code
            .chars()
            .take_while(char::is_ascii_alphanumeric)
            .collect();
        let kind = if code == "NoSuchKey" {
            io::ErrorKind::NotFound
        } else {
            io::ErrorKind::Other
        };
        Err(io::Error::new(
            kind,
            format!("HTTP {} {code}", response.status().as_u16()),
        ))
    }
}

/// The path of an object. The root is never created, so that a share that is not mounted is an error.
fn path(root: &Path, name: &str) -> io::Result<PathBuf> {
    if !root.is_dir() {
        return Err(io::Error::other(format!(
            "the directory {} does not exist",
            root.display()
        )));
    }
    Ok(root.join(name))
}

/// These methods block. They fail if the store is unavailable or refuses the request.
impl Backend {
    /// The directory or bucket URL, for messages.
    pub fn location(&self) -> String {
        match self {
            Self::Directory(root) => root.display().to_string(),
            Self::S3(s3) => format!("s3://{}", s3.bucket.name()),
        }
    }

    /// Stores an object that has a single writer.
    fn put(&self, name: &str, content: &[u8]) -> io::Result<()> {
        match self {
            Self::Directory(root) => {
                durable::write(&path(root, name)?, content)?;
                std::fs::File::open(root)?.sync_all()
            }
            Self::S3(s3) => {
                let action = s3.bucket.put_object(Some(&s3.credentials), name);
                s3.request(Method::PUT, &action, content, 0).map(drop)
            }
        }
    }

    /// Stores an object atomically, even if several nodes write it at once. A crash may leave `NAME~…` behind.
    pub fn replace(&self, name: &str, content: &[u8]) -> io::Result<()> {
        let Self::Directory(root) = self else {
            return self.put(name, content);
        };
        let draft = path(root, &format!("{name}~{:x}", rand::random::<u64>()))?;
        let is_new = !draft.parent().is_some_and(Path::is_dir);
        durable::write(&draft, content)?;
        std::fs::rename(&draft, root.join(name))?;
        let changed = if is_new { name.split('/').count() } else { 1 };
        let mut directories = draft.ancestors().skip(1).take(changed);
        directories.try_for_each(|directory| std::fs::File::open(directory)?.sync_all())
    }

    /// Reads an object. A missing one gives [`io::ErrorKind::NotFound`].
    pub fn get(&self, name: &str, bytes_max: u64) -> io::Result<Vec<u8>> {
        match self {
            Self::Directory(root) => std::fs::read(path(root, name)?),
            Self::S3(s3) => {
                let action = s3.bucket.get_object(Some(&s3.credentials), name);
                s3.request(Method::GET, &action, &[], bytes_max)
            }
        }
    }

    /// The names of the objects in `directory`, relative to it and in no particular order.
    pub fn list(&self, directory: &str) -> io::Result<Vec<String>> {
        match self {
            Self::Directory(root) => match std::fs::read_dir(path(root, directory)?) {
                Ok(files) => files
                    .map(|file| Ok(file?.file_name().to_string_lossy().into_owned()))
                    .collect(),
                Err(why) => unless_missing(why).map(|()| Vec::new()),
            },
            Self::S3(s3) => s3.list(&format!("{directory}/")),
        }
    }

    /// Deletes an object, if it exists.
    pub fn delete(&self, name: &str) -> io::Result<()> {
        match self {
            Self::Directory(root) => {
                let path = path(root, name)?;
                // An interrupted write leaves this file.
                std::fs::remove_file(path.with_extension("part")).or_else(unless_missing)?;
                std::fs::remove_file(path).or_else(unless_missing)
            }
            Self::S3(s3) => {
                let action = s3.bucket.delete_object(Some(&s3.credentials), name);
                s3.request(Method::DELETE, &action, &[], 0)
                    .map(drop)
                    .or_else(unless_missing)
            }
        }
    }
}

fn unless_missing(why: io::Error) -> io::Result<()> {
    if why.kind() == io::ErrorKind::NotFound {
        Ok(())
    } else {
        Err(why)
    }
}

impl Archive {
    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        name: &str,
        work: impl FnOnce(&Backend, &str) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (archive, name) = (Arc::clone(self), name.to_owned());
        tokio::task::spawn_blocking(move || work(&archive.backend, &name)).await?
    }

    /// Stores an object durably.
    ///
    /// # Errors
    /// The store is unavailable, or refuses it.
    pub async fn put(self: &Arc<Self>, name: &str, content: Vec<u8>) -> io::Result<()> {
        self.blocking(name, move |backend, name| backend.put(name, &content))
            .await
    }

    /// Reads an object and verifies its checksum.
    ///
    /// # Errors
    /// The store is unavailable, or the object is missing or corrupt.
    pub async fn get(self: &Arc<Self>, object: &ArchiveObject) -> io::Result<Vec<u8>> {
        let (bytes, checksum) = (object.bytes, object.blake3.clone());
        self.blocking(&object.name, move |backend, name| {
            let content = backend.get(name, bytes)?;
            if blake3::hash(&content).to_hex().as_str() != checksum {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    format!("checksum mismatch in {name}"),
                ));
            }
            Ok(content)
        })
        .await
    }

    /// Deletes an object, if it exists.
    ///
    /// # Errors
    /// The store is unavailable, or refuses it.
    pub async fn delete(self: &Arc<Self>, name: &str) -> io::Result<()> {
        self.blocking(name, Backend::delete).await
    }
}
