//! `strowgerd backup`: takes a backup from a running or stopped node and stores it.

use std::fs::File;
use std::io::{IsTerminal, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use rustls_pki_types::CertificateDer;
use serde::de::DeserializeOwned;
use strowger_api::{ErrorBody, ops};
use strowger_cluster::OpenError;
use strowger_cluster::identity::Identity;
use strowger_cluster::offline::RawStore;
use strowger_cluster::online_copy::RowsFile;
use strowger_model::cluster::host::{DiskStatus, RetainedBackup};
use strowger_model::ids::RecordingId;
use strowger_platform::alarms::wall;
use strowger_platform::config::NodeConfig;
use strowger_platform::disk::DiskSpace;
use strowger_platform::operator_error::{OperatorError, code};
use strowger_platform::{backup_status, bootstrap, runtime};
use strowger_service::operations::backup_stream::{BackupFrameKind, BackupHeader, BackupTrailer};
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::net::unix::pipe;

use super::attachments::PACK;
use super::encryption::BackupKey;
use super::manifest::{FileHash, Manifest};
use super::{offline, rotation};
use crate::backup::limits;

/// The options of `strowgerd backup`.
#[derive(Clone, Debug, clap::Args)]
pub struct BackupOptions {
    /// Node file of a node on this host
    #[arg(long, value_name = "FILE", default_value = NodeConfig::SERVICE_FILE)]
    config: PathBuf,
    /// Data directory of a stopped node, instead of a node file
    #[arg(long, value_name = "DIR", conflicts_with_all = ["config", "keep"])]
    data: Option<PathBuf>,
    /// Backup directory; must not exist yet
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// Rotate backups: create a timestamped backup in DIR and keep the newest N
    ///
    /// Backups are named by UTC time. While the latest lacks an attachment, twice as many are kept, because older ones
    /// may have the only copy. Needs a running node, so that stale copies never displace older backups.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    keep: Option<u16>,
    /// Save the backup key to FILE, to be stored separately; from then on, backups are encrypted
    #[arg(long, value_name = "FILE")]
    key_to: Option<PathBuf>,
    /// Include the audio of call recordings that are not archived
    #[arg(long)]
    recordings: bool,
}

/// Takes a backup. The directory gets its final name only after its contents are synced, and old backups are rotated
/// out only then.
///
/// # Errors
/// [`code::BACKUP_FAILED`], or the node's own error. A failed backup leaves no directory under the final name, unless
/// its only defect is missing attachments.
pub fn backup(options: &BackupOptions) -> Result<(), OperatorError> {
    runtime::run(take_and_prune(options))
}

enum Source<'a> {
    Running(&'a NodeConfig),
    Stopped(&'a Path, RawStore),
}

/// Decides whether a backup is encrypted.
pub(crate) struct Encryption {
    key: BackupKey,
    /// This backup saves the key, or an earlier one on this node has.
    is_saved_here: bool,
}

impl Encryption {
    /// Backups are encrypted once an operator has the key. Before that, losing the cluster would lose the only copy of
    /// the key, and every backup with it.
    pub(crate) fn key_for(&self, feature_level: u32, is_key_saved: bool) -> Option<&BackupKey> {
        (feature_level >= 4 && (is_key_saved || self.is_saved_here)).then_some(&self.key)
    }
}

fn unreadable_store_error(data: &Path, reason: &dyn std::fmt::Display) -> OperatorError {
    let next = "inspect it with `strowgerd doctor --data DIR`, or back up another node";
    OperatorError::new(code::BACKUP_FAILED, reason.to_string(), next).at(data.display().to_string())
}

async fn take_and_prune(options: &BackupOptions) -> Result<(), OperatorError> {
    if let Some(data) = &options.data {
        let store = RawStore::open(data).map_err(|error| match error {
            OpenError::Locked(_) => {
                OperatorError::new(code::BACKUP_FAILED, "the node is running", "use --config instead of --data")
            }
            error => unreadable_store_error(data, &error),
        })?;
        return take_backup(Source::Stopped(data, store), options, &options.to).await?.check(&options.to);
    }
    let config = NodeConfig::load(&options.config)?;
    let Some(keep) = options.keep else {
        let at = wall();
        // Only a one-off backup falls back to a stopped node's store. In a rotation, repeated copies of the same stale
        // data would displace the older backups.
        let source = match RawStore::open(&config.data) {
            Ok(store) => Source::Stopped(&config.data, store),
            Err(OpenError::Locked(_)) => Source::Running(&config),
            Err(_) if !config.data.join("store").exists() => Source::Running(&config),
            Err(error) => return Err(unreadable_store_error(&config.data, &error)),
        };
        let omitted = take_backup(source, options, &options.to).await?;
        let path = std::path::absolute(&options.to).unwrap_or_else(|_| options.to.clone());
        let backup = RetainedBackup { at, dir: path.display().to_string(), keep: 0 };
        backup_status::record_attempt(&config.data, Ok(vec![backup]));
        return omitted.check(&options.to).inspect_err(|error| backup_status::record_attempt(&config.data, Err(error)));
    };
    let path = rotation::backup_path(&options.to, jiff::Timestamp::now());
    let result = take_backup(Source::Running(&config), options, &path).await;
    // Only scheduled runs record a failure. In an interactive run, the operator sees the error.
    let is_scheduled = !std::io::stderr().is_terminal();
    if let Some(failure) = result.as_ref().err().filter(|_| is_scheduled) {
        backup_status::record_attempt(&config.data, Err(failure));
    }
    let completeness = result?.check(&path);
    // Keep twice as many backups if this one is incomplete, because older ones may have the only copy of a missing
    // attachment. The limit still keeps the disk from filling up.
    let keep = if completeness.is_ok() { keep } else { keep.saturating_mul(2) };
    let pruned = rotation::prune(&options.to, usize::from(keep), &path);
    let dir = std::path::absolute(&options.to).unwrap_or_else(|_| options.to.clone());
    backup_status::record_attempt(&config.data, Ok(rotation::list_retained(&dir, keep)));
    completeness.inspect_err(|error| backup_status::record_attempt(&config.data, Err(error)))?;
    pruned.map_err(|error| {
        let what = format!("backup succeeded, but old backups could not be deleted: {error}");
        let next = "delete them manually";
        OperatorError::new(code::BACKUP_FAILED, what, next).at(options.to.display().to_string())
    })
}

async fn take_backup(source: Source<'_>, options: &BackupOptions, to: &Path) -> Result<OmittedFiles, OperatorError> {
    let backup_error = |what: String| {
        let next = "specify a new directory on a disk with enough free space";
        OperatorError::new(code::BACKUP_FAILED, what, next).at(to.display().to_string())
    };
    if to.exists() {
        return Err(backup_error("the destination already exists".to_owned()));
    }
    let (data, identity) = match &source {
        Source::Running(config) => (config.data.as_path(), bootstrap::load(config)?.0),
        Source::Stopped(data, _) => {
            (*data, Identity::load(data).map_err(|error| unreadable_store_error(data, &error))?)
        }
    };
    let is_saved_here = options.key_to.is_some() || backup_status::read(data).key_saved;
    let encryption = Encryption { key: BackupKey::from_identity(&identity), is_saved_here };
    let name = to.file_name().and_then(|name| name.to_str());
    let name = name.ok_or_else(|| backup_error("the path has no directory name".to_owned()))?;
    let temp_dir = to.with_file_name(format!("{name}.partial-{}", std::process::id()));
    let parent = to.parent().filter(|parent| !parent.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new(".")).to_owned();
    let mut dir = std::fs::DirBuilder::new();
    let created = dir.recursive(true).mode(0o700).create(&parent);
    created.and_then(|()| dir.recursive(false).create(&temp_dir)).map_err(|error| backup_error(error.to_string()))?;
    let written = async {
        let (manifest, omitted) = match &source {
            Source::Running(config) => {
                let body = request(config, &identity, &bootstrap::read_token(data)?, options.recordings).await?;
                receive(config, body, &temp_dir, &encryption).await?
            }
            Source::Stopped(_, store) => {
                offline::write(store, (data, &identity), &temp_dir, options.recordings, &encryption)
                    .map_err(|reason| unreadable_store_error(data, &reason))?
            }
        };
        if options.recordings && omitted.skipped_no_space > 0 {
            return Err(backup_error("there is not enough disk space for the recordings".to_owned()));
        }
        let commit = || -> std::io::Result<()> {
            manifest.write(&temp_dir)?;
            File::open(&temp_dir)?.sync_all()?;
            std::fs::rename(&temp_dir, to)?;
            File::open(&parent)?.sync_all()
        };
        if let Some(file) = &options.key_to {
            let key_written = write_key(file, encryption.key.text());
            key_written.map_err(|error| backup_error(format!("{}: {error}", file.display())))?;
        }
        commit().map_err(|error| backup_error(error.to_string()))?;
        if options.key_to.is_some() {
            backup_status::record_key_saved(data);
        }
        Ok((manifest, omitted))
    };
    // After a failure the partial files are useless. Cleanup is best effort, since the temporary name cannot be
    // mistaken for a backup.
    let discard = |_: &OperatorError| drop(std::fs::remove_dir_all(&temp_dir));
    let (manifest, omitted) = written.await.inspect_err(discard)?;
    let bytes: u64 = manifest.files.iter().map(|file| file.bytes).sum();
    println!(
        "backup cluster={} node={} entry={} rows={} files={} bytes={bytes} encrypted={} dir={}",
        manifest.cluster,
        manifest.node,
        manifest.position.index,
        manifest.rows,
        manifest.files.len(),
        manifest.key_id.is_some(),
        to.display()
    );
    omitted.report();
    if manifest.key_id.is_none() && manifest.feature_level >= 4 {
        eprintln!("this backup is not encrypted, because the backup key has never been saved: add --key-to FILE once");
    }
    Ok(omitted)
}

/// Counts of the files that a backup's rows refer to but that the backup does not contain.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OmittedFiles {
    /// Attachments that no reachable node has.
    pub(crate) attachments: u64,
    /// Call recordings.
    pub(crate) recordings: u64,
    /// Voicemail or recordings whose audio is not complete on any reachable node.
    pub(crate) incomplete: u64,
    /// Voicemail messages skipped for lack of space on the backup disk.
    pub(crate) skipped_no_space: u64,
}

impl OmittedFiles {
    /// Fails if the backup in `directory` lacks attachments.
    fn check(self, directory: &Path) -> Result<(), OperatorError> {
        if self.attachments == 0 {
            return Ok(());
        }
        let what = format!(
            "the backup is incomplete: {} attachments are not included, because no intact copy is reachable",
            self.attachments
        );
        let next = "the partial backup is kept, and can be restored with --allow-missing; start all nodes and retry, or see `strowger explain SW1177`";
        Err(OperatorError::new(code::BACKUP_FAILED, what, next).at(directory.display().to_string()))
    }

    /// Reports omitted audio on standard error.
    fn report(self) {
        if self.recordings > 0 {
            eprintln!(
                "the audio of {} call recordings is not included: add --recordings to include it",
                self.recordings
            );
        }
        if self.incomplete > 0 {
            eprintln!(
                "the audio of {} voicemail messages or recordings is missing or incomplete: no reachable node has it",
                self.incomplete
            );
        }
        if self.skipped_no_space > 0 {
            eprintln!(
                "the audio of {} voicemail messages is not included: not enough disk space",
                self.skipped_no_space
            );
        }
    }
}

/// Writes the key to a new file that only its owner can read.
fn write_key(path: &Path, key: &str) -> std::io::Result<()> {
    let mut options = std::fs::OpenOptions::new();
    let mut file = options.write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(key.as_bytes())?;
    file.write_all(b"\n")?;
    file.sync_all()
}

fn unreachable_node_error(config: &NodeConfig, reason: impl std::fmt::Display) -> OperatorError {
    let what = format!("the node is unreachable: {reason}");
    let error = OperatorError::new(code::BACKUP_FAILED, what, "start the node, or specify another node file");
    OperatorError {
        exit: strowger_platform::operator_error::Exit::Unreachable,
        ..error.at(config.file.display().to_string())
    }
}

/// Requests the backup: by plain HTTP on loopback, over TLS elsewhere.
async fn request(
    config: &NodeConfig,
    identity: &Identity,
    token: &str,
    with_recordings: bool,
) -> Result<ureq::Body, OperatorError> {
    // A restricted node admits the admin token only over loopback.
    let needs_loopback = config.admin.is_some() && !config.listen.address.is_loopback();
    let ip = if needs_loopback { std::net::Ipv4Addr::LOCALHOST.into() } else { config.listen.address };
    let address = std::net::SocketAddr::new(ip, config.listen.api);
    let scheme = if address.ip().is_loopback() { "http" } else { "https" };
    let roots: Vec<_> = identity.ca_bundle().into_iter().map(CertificateDer::from).collect();
    let agent = strowger_platform::http_client::agent(&roots);
    let query = if with_recordings { "?recordings=true" } else { "" };
    let request = agent
        .get(format!("{scheme}://{address}{}{query}", ops::backup()))
        .header("Authorization", format!("Bearer {token}"));
    // Time out the request here, because ureq's own timeouts would also limit the download, which may take hours.
    let (sender, response) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || drop(sender.send(request.call())));
    let Ok(Ok(response)) = tokio::time::timeout(limits::BACKUP_STALL_MAX, response).await else {
        return Err(unreachable_node_error(config, "the request timed out"));
    };
    let (head, mut body) = response.map_err(|error| unreachable_node_error(config, error))?.into_parts();
    if head.status.is_success() {
        return Ok(body);
    }
    let ErrorBody { error } = body.read_json().map_err(|_| unreachable_node_error(config, head.status))?;
    let message = format!("{}: {}", error.code, error.what);
    Err(OperatorError::from_error(code::BACKUP_FAILED, &message, error.next.unwrap_or_default()))
}

/// Pipes the blocking response body into an async reader, so that reads can time out. A failed download appears as an
/// early EOF, which the caller detects by the missing final frame.
fn pipe(body: ureq::Body) -> std::io::Result<pipe::Receiver> {
    let (sender, receiver) = pipe::pipe()?;
    let mut sender = File::from(sender.into_blocking_fd()?);
    std::thread::spawn(move || std::io::copy(&mut body.into_reader(), &mut sender));
    Ok(receiver)
}

/// Writes the backup into `dir`, except for the manifest.
async fn receive(
    config: &NodeConfig,
    body: ureq::Body,
    dir: &Path,
    encryption: &Encryption,
) -> Result<(Manifest, OmittedFiles), OperatorError> {
    let mut stream = BufReader::new(pipe(body).map_err(|error| unreachable_node_error(config, error))?);
    let result = write_frames(&mut stream, dir, encryption).await;
    result.map_err(|reason| {
        let next = "check the node's log and retry";
        OperatorError::new(code::BACKUP_FAILED, reason, next).at(config.file.display().to_string())
    })
}

/// The subdirectories of a backup: the site's audio files, and voicemail.
const SUBDIRS: [&str; 2] = ["blobs", "messages"];

pub(crate) struct HashingWriter {
    path: String,
    file: File,
    hasher: blake3::Hasher,
}

impl HashingWriter {
    fn create(dir: &Path, path: String) -> std::io::Result<Self> {
        Ok(Self { file: File::create_new(dir.join(&path))?, path, hasher: blake3::Hasher::new() })
    }

    fn write(&mut self, bytes: &[u8]) -> std::io::Result<()> {
        self.file.write_all(bytes)?;
        self.hasher.update(bytes);
        Ok(())
    }

    fn finish(self) -> std::io::Result<FileHash> {
        self.file.sync_all()?;
        Ok(FileHash {
            path: self.path,
            bytes: self.hasher.count(),
            blake3: self.hasher.finalize().to_hex().to_string(),
        })
    }
}

pub(crate) enum WriteTarget {
    /// No file data is expected.
    Idle,
    /// An open file.
    File(Box<HashingWriter>),
    /// The encrypted attachments.
    Sealed(Box<RowsFile>),
    /// A message whose file is created on its first chunk, so that one without audio gets no file.
    Message(RecordingId),
    /// A message skipped for lack of disk space.
    Skipped,
}

/// Writes the files that follow the rows in a backup stream.
pub(crate) struct BackupFiles<'f> {
    dir: &'f Path,
    key: Option<&'f BackupKey>,
    pub(crate) completed: Vec<FileHash>,
    pub(crate) target: WriteTarget,
    pub(crate) skipped_no_space: u64,
}

impl<'f> BackupFiles<'f> {
    pub(crate) fn new(dir: &'f Path, key: Option<&'f BackupKey>) -> std::io::Result<Self> {
        SUBDIRS.iter().try_for_each(|subdir| std::fs::create_dir(dir.join(subdir)))?;
        Ok(Self { dir, key, completed: Vec::new(), target: WriteTarget::Idle, skipped_no_space: 0 })
    }

    /// Syncs the subdirectories, so that their entries are durable.
    pub(crate) fn sync(&self) -> std::io::Result<()> {
        SUBDIRS.iter().try_for_each(|subdir| File::open(self.dir.join(subdir))?.sync_all())
    }

    pub(crate) fn begin(&mut self, path: String) -> std::io::Result<()> {
        let file = HashingWriter::create(self.dir, path)?;
        self.target = WriteTarget::File(Box::new(file));
        Ok(())
    }

    pub(crate) fn begin_attachments(&mut self) -> std::io::Result<()> {
        let Some(key) = self.key else {
            return self.begin(PACK.to_owned());
        };
        self.target = WriteTarget::Sealed(Box::new(RowsFile::create(&self.dir.join(PACK), Some(key.seal(PACK)))?));
        Ok(())
    }

    /// Finishes the current file, if any.
    pub(crate) fn end(&mut self) -> std::io::Result<()> {
        match std::mem::replace(&mut self.target, WriteTarget::Idle) {
            WriteTarget::File(file) => self.completed.push(file.finish()?),
            WriteTarget::Sealed(file) => {
                file.finish()?;
                self.completed.push(FileHash::compute(self.dir, PACK)?);
            }
            WriteTarget::Idle | WriteTarget::Message(_) | WriteTarget::Skipped => {}
        }
        Ok(())
    }

    pub(crate) fn add(&mut self, bytes: &[u8]) -> Result<(), String> {
        if let WriteTarget::Message(id) = self.target {
            if has_free_space(self.dir) {
                let started = self.begin(format!("messages/{id}"));
                started.map_err(|error| error.to_string())?;
            } else {
                self.skipped_no_space += 1;
                self.target = WriteTarget::Skipped;
            }
        }
        match &mut self.target {
            WriteTarget::File(file) => file.write(bytes).map_err(|error| error.to_string()),
            WriteTarget::Sealed(file) => bytes
                .chunks(limits::SEALED_CHUNK_BYTES)
                .try_for_each(|chunk| file.add(chunk))
                .map_err(|error| error.to_string()),
            WriteTarget::Skipped => Ok(()),
            WriteTarget::Idle | WriteTarget::Message(_) => Err("unexpected file data in the backup stream".to_owned()),
        }
    }
}

/// True if the disk has as much free space as a node requires. Voicemail can total gigabytes, and a node that shares a
/// full disk stops accepting calls.
fn has_free_space(dir: &Path) -> bool {
    DiskSpace::measure(dir).is_ok_and(|space| space.classify(DiskStatus::Normal) == DiskStatus::Normal)
}

async fn read_frame(
    stream: &mut (impl AsyncRead + Unpin),
    hasher: &mut blake3::Hasher,
) -> Result<(BackupFrameKind, Vec<u8>, blake3::Hash), String> {
    let prior_hash = hasher.finalize();
    let mut header = [0; 5];
    let reading = async {
        stream.read_exact(&mut header).await?;
        let [kind, length @ ..] = header;
        let length = usize::try_from(u32::from_be_bytes(length)).unwrap_or(usize::MAX);
        if length > limits::BACKUP_FRAME_BYTES_MAX {
            return Err(std::io::Error::other("frame too long"));
        }
        let mut content = vec![0; length];
        stream.read_exact(&mut content).await?;
        Ok((kind, content))
    };
    let read = tokio::time::timeout(limits::BACKUP_STALL_MAX, reading).await;
    let read = read.map_err(|_| "the backup stream timed out".to_owned())?;
    let (kind, content) = read.map_err(|error| format!("the node aborted the backup: {error}"))?;
    hasher.update(&header);
    hasher.update(&content);
    let kind = BackupFrameKind::from_byte(kind).ok_or("unknown frame type")?;
    Ok((kind, content, prior_hash))
}

fn parse<T: DeserializeOwned>(content: &[u8]) -> Result<T, String> {
    serde_json::from_slice(content).map_err(|error| error.to_string())
}

/// Reads a complete backup stream and writes its files to `dir`.
async fn write_frames(
    stream: &mut (impl AsyncRead + Unpin),
    dir: &Path,
    encryption: &Encryption,
) -> Result<(Manifest, OmittedFiles), String> {
    let to_message = |error: std::io::Error| error.to_string();
    let mut hasher = blake3::Hasher::new();
    let (kind, content, _) = read_frame(stream, &mut hasher).await?;
    if kind != BackupFrameKind::Head {
        return Err("the backup stream has no header".to_owned());
    }
    let header: BackupHeader = parse(&content)?;
    let key = encryption.key_for(header.feature_level, header.key_saved);
    let mut rows = Some(RowsFile::create(&dir.join("rows"), key.map(|key| key.seal("rows"))).map_err(to_message)?);
    let mut files = BackupFiles::new(dir, key).map_err(to_message)?;
    let trailer: BackupTrailer = loop {
        let (kind, content, prior_hash) = read_frame(stream, &mut hasher).await?;
        if kind != BackupFrameKind::Rows
            && let Some(rows) = rows.take()
        {
            rows.finish().map_err(to_message)?;
            let hash = FileHash::compute(dir, "rows");
            files.completed.push(hash.map_err(to_message)?);
        }
        if kind != BackupFrameKind::Chunk {
            files.end().map_err(to_message)?;
        }
        match kind {
            BackupFrameKind::Rows => match &mut rows {
                Some(rows) => rows.add(&content).map_err(to_message)?,
                None => return Err("unexpected rows in the backup stream".to_owned()),
            },
            BackupFrameKind::Blob => {
                let path = format!("blobs/{}", hex::encode(&content));
                files.begin(path).map_err(to_message)?;
            }
            BackupFrameKind::Message => {
                let id: Result<[u8; 8], _> = content.try_into();
                let id = id.map_err(|_| "invalid voicemail or recording ID")?;
                files.target = WriteTarget::Message(RecordingId(u64::from_be_bytes(id)));
            }
            BackupFrameKind::Attachments => files.begin_attachments().map_err(to_message)?,
            BackupFrameKind::Chunk => files.add(&content)?,
            BackupFrameKind::End => {
                let trailer: BackupTrailer = parse(&content)?;
                if prior_hash.to_hex().as_str() != trailer.blake3 {
                    return Err("checksum mismatch in the backup stream".to_owned());
                }
                break trailer;
            }
            BackupFrameKind::Head => return Err("duplicate header in the backup stream".to_owned()),
        }
    };
    files.sync().map_err(to_message)?;
    let omitted = OmittedFiles {
        attachments: trailer.missing_attachments,
        recordings: trailer.recordings,
        incomplete: trailer.incomplete_messages,
        skipped_no_space: files.skipped_no_space,
    };
    Ok((build_manifest(header, trailer, files.completed, key), omitted))
}

fn build_manifest(
    header: BackupHeader,
    trailer: BackupTrailer,
    files: Vec<FileHash>,
    key: Option<&BackupKey>,
) -> Manifest {
    Manifest {
        format: Manifest::format_for(trailer.feature_level),
        key_id: key.map(BackupKey::id),
        lineage: header.lineage,
        cluster: header.cluster,
        name: header.name,
        node: header.node,
        position: header.taken,
        state_hash: trailer.state_hash,
        feature_level: trailer.feature_level,
        version: header.version,
        taken_at: header.taken_at,
        rows: trailer.rows,
        files,
    }
}

#[cfg(test)]
mod tests {
    use strowger_cluster::online_copy::CopyPosition;

    use super::*;

    /// Appends a frame in the node's wire format.
    fn push_frame(stream: &mut Vec<u8>, kind: BackupFrameKind, content: &[u8]) {
        let length = u32::try_from(content.len()).expect("length fits in u32");
        stream.push(kind as u8);
        stream.extend(length.to_be_bytes());
        stream.extend(content);
    }

    #[tokio::test]
    async fn message_without_audio_gets_no_file() {
        let dir = tempfile::tempdir().expect("temp dir");
        let header = BackupHeader {
            cluster: String::new(),
            name: String::new(),
            node: 1,
            taken: CopyPosition { term: 1, leader: 1, index: 9 },
            version: String::new(),
            taken_at: String::new(),
            feature_level: 1,
            key_saved: false,
            lineage: Default::default(),
        };
        let mut stream = Vec::new();
        let header = serde_json::to_vec(&header).expect("JSON");
        push_frame(&mut stream, BackupFrameKind::Head, &header);
        push_frame(&mut stream, BackupFrameKind::Message, &7_u64.to_be_bytes());
        push_frame(&mut stream, BackupFrameKind::Message, &8_u64.to_be_bytes());
        push_frame(&mut stream, BackupFrameKind::Chunk, b"some");
        push_frame(&mut stream, BackupFrameKind::Chunk, b"sound");
        let trailer = BackupTrailer {
            rows: 0,
            state_hash: String::new(),
            feature_level: 1,
            blake3: blake3::hash(&stream).to_hex().to_string(),
            recordings: 3,
            incomplete_messages: 1,
            missing_attachments: 0,
        };
        let trailer = serde_json::to_vec(&trailer).expect("JSON");
        push_frame(&mut stream, BackupFrameKind::End, &trailer);
        let key = BackupKey::parse(&format!("swk1.{}", "07".repeat(32))).expect("a key");
        let written = write_frames(&mut stream.as_slice(), dir.path(), &Encryption { key, is_saved_here: false }).await;
        let (manifest, omitted) = written.expect("complete stream");
        let messages = manifest.voicemails();
        let messages: Vec<_> = messages.map(|hash| (hash.path.as_str(), hash.bytes)).collect();
        let path = format!("messages/{}", RecordingId(8));
        assert_eq!(messages, [(path.as_str(), 9)]);
        let audio = std::fs::read(dir.path().join(&path)).expect("written");
        assert_eq!(audio, b"somesound");
        assert_eq!((omitted.recordings, omitted.incomplete), (3, 1));
    }
}
