//! `strowgerd backup`: takes a backup from a running or stopped node and stores it.

use std::fs::File;
use std::io::{IsTerminal, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use rustls_pki_types::CertificateDer;
use serde::de::DeserializeOwned;
use strowger_api::{ErrorBody, ops};
use strowger_cluster::OpenError;
use strowger_cluster::copy::RowsFile;
use strowger_cluster::identity::Identity;
use strowger_cluster::offline::RawStore;
use strowger_model::cluster::host::{DiskStatus, RetainedBackup};
use strowger_model::ids::RecordingId;
use strowger_platform::alarms::wall;
use strowger_platform::config::NodeConfig;
use strowger_platform::disk::DiskSpace;
use strowger_platform::fault::{OperatorError, code};
use strowger_platform::secrets::Vault;
use strowger_platform::{backup_status, bootstrap, runtime};
use strowger_service::operations::backup_stream::{BackupFrameKind, BackupHeader, BackupTrailer};
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::net::unix::pipe;

use super::manifest::{FORMAT, FileHash, Manifest};
use super::{series, stopped};
use crate::backup::limits;

/// The options of `strowgerd backup`.
#[derive(Clone, Debug, clap::Args)]
pub struct BackupOptions {
    /// Node file of a node on this host
    #[arg(long, value_name = "FILE", default_value = NodeConfig::OF_SERVICE)]
    config: PathBuf,
    /// Data directory of a stopped node, instead of a node file
    #[arg(long, value_name = "DIR", conflicts_with_all = ["config", "keep"])]
    data: Option<PathBuf>,
    /// Backup directory; must not exist yet
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// Rotate backups: create a timestamped backup in DIR and keep the newest N
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    keep: Option<u16>,
    /// Write the key that decrypts the backup's secrets to FILE; store it separately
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
/// [`code::BACKUP_FAILED`], or the node's own error. No directory is left under the final name, unless the backup only
/// lacks attachments.
pub fn backup(options: &BackupOptions) -> Result<(), OperatorError> {
    runtime::run(take_and_prune(options))
}

enum Source<'a> {
    Running(&'a NodeConfig),
    Stopped(&'a Path, RawStore),
}

fn unreadable(data: &Path, why: &dyn std::fmt::Display) -> OperatorError {
    let next = "inspect it with `strowgerd doctor --data DIR`, or back up another node";
    OperatorError::new(code::BACKUP_FAILED, why.to_string(), next).at(data.display().to_string())
}

async fn take_and_prune(options: &BackupOptions) -> Result<(), OperatorError> {
    if let Some(data) = &options.data {
        let store = RawStore::open(data).map_err(|error| match error {
            OpenError::Locked(_) => {
                OperatorError::new(code::BACKUP_FAILED, "the node is running", "use --config instead of --data")
            }
            error => unreadable(data, &error),
        })?;
        return take(Source::Stopped(data, store), options, &options.to).await?.check(&options.to);
    }
    let config = NodeConfig::load(&options.config)?;
    let Some(keep) = options.keep else {
        let at = wall();
        // A rotation never falls back to a stopped node, whose stale copies would displace the older backups.
        let source = match RawStore::open(&config.data) {
            Ok(store) => Source::Stopped(&config.data, store),
            Err(OpenError::Locked(_)) => Source::Running(&config),
            Err(_) if !config.data.join("store").exists() => Source::Running(&config),
            Err(error) => return Err(unreadable(&config.data, &error)),
        };
        let omitted = take(source, options, &options.to).await?;
        let place = std::path::absolute(&options.to).unwrap_or_else(|_| options.to.clone());
        let taken = RetainedBackup { at, place: place.display().to_string(), keep: 0 };
        backup_status::record_attempt(&config.data, Ok(vec![taken]));
        return omitted.check(&options.to).inspect_err(|fault| backup_status::record_attempt(&config.data, Err(fault)));
    };
    let place = series::backup_path(&options.to, jiff::Timestamp::now());
    let taken = take(Source::Running(&config), options, &place).await;
    // Only scheduled runs record a failure. In an interactive run, the operator sees the error.
    let by_timer = !std::io::stderr().is_terminal();
    if let Some(fault) = taken.as_ref().err().filter(|_| by_timer) {
        backup_status::record_attempt(&config.data, Err(fault));
    }
    let complete = taken?.check(&place);
    // Older backups may have the only copy of a missing attachment. The bound keeps the disk from filling up.
    let keep = if complete.is_ok() { keep } else { keep.saturating_mul(2) };
    let pruned = series::prune(&options.to, usize::from(keep), &place);
    let folder = std::path::absolute(&options.to).unwrap_or_else(|_| options.to.clone());
    backup_status::record_attempt(&config.data, Ok(series::list_retained(&folder, keep)));
    complete.inspect_err(|fault| backup_status::record_attempt(&config.data, Err(fault)))?;
    pruned.map_err(|error| {
        let what = format!("backup succeeded, but old backups could not be deleted: {error}");
        let next = "delete them manually";
        OperatorError::new(code::BACKUP_FAILED, what, next).at(options.to.display().to_string())
    })
}

async fn take(source: Source<'_>, options: &BackupOptions, to: &Path) -> Result<OmittedFiles, OperatorError> {
    let refused = |what: String| {
        let next = "specify a new directory on a disk with enough free space";
        OperatorError::new(code::BACKUP_FAILED, what, next).at(to.display().to_string())
    };
    if to.exists() {
        return Err(refused("the destination already exists".to_owned()));
    }
    let (data, identity) = match &source {
        Source::Running(config) => (config.data.as_path(), bootstrap::load(config)?.0),
        Source::Stopped(data, _) => (*data, Identity::load(data).map_err(|error| unreadable(data, &error))?),
    };
    let vault = Vault::new(|context| identity.derive_key(context));
    let name = to.file_name().and_then(|name| name.to_str());
    let name = name.ok_or_else(|| refused("the path has no directory name".to_owned()))?;
    let draft = to.with_file_name(format!("{name}.partial-{}", std::process::id()));
    let parent = to.parent().filter(|parent| !parent.as_os_str().is_empty());
    let parent = parent.unwrap_or(Path::new(".")).to_owned();
    let mut folder = std::fs::DirBuilder::new();
    let made = folder.recursive(true).mode(0o700).create(&parent);
    made.and_then(|()| folder.recursive(false).create(&draft)).map_err(|error| refused(error.to_string()))?;
    let written = async {
        let (manifest, left_out) = match &source {
            Source::Running(config) => {
                receive(config, &identity, &bootstrap::read_token(data)?, &draft, options.recordings).await?
            }
            Source::Stopped(_, store) => stopped::write(store, (data, &identity), &draft, options.recordings)
                .map_err(|why| unreadable(data, &why))?,
        };
        if options.recordings && left_out.roomless > 0 {
            return Err(refused("there is not enough disk space for the recordings".to_owned()));
        }
        let named = || -> std::io::Result<()> {
            manifest.write(&draft)?;
            File::open(&draft)?.sync_all()?;
            std::fs::rename(&draft, to)?;
            File::open(&parent)?.sync_all()
        };
        if let Some(file) = &options.key_to {
            let wrote = write_key(file, &vault.export_key());
            wrote.map_err(|error| refused(format!("{}: {error}", file.display())))?;
        }
        named().map_err(|error| refused(error.to_string()))?;
        if options.key_to.is_some() {
            backup_status::record_key_saved(data);
        }
        Ok((manifest, left_out))
    };
    // After a failure the partial files are useless. Cleanup is best effort, since the temporary name cannot be
    // mistaken for a backup.
    let discard = |_: &OperatorError| drop(std::fs::remove_dir_all(&draft));
    let (manifest, left_out) = written.await.inspect_err(discard)?;
    let bytes: u64 = manifest.files.iter().map(|file| file.bytes).sum();
    println!(
        "backup cluster={} node={} entry={} rows={} files={} bytes={bytes} dir={}",
        manifest.cluster,
        manifest.node,
        manifest.taken.index,
        manifest.rows,
        manifest.files.len(),
        to.display()
    );
    left_out.tell();
    Ok(left_out)
}

/// Files that a backup lacks, although its rows refer to them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OmittedFiles {
    /// Attachments that no reachable node has.
    pub(crate) attachments: u64,
    /// Call recordings.
    pub(crate) recordings: u64,
    /// Voicemail or recordings whose audio is not complete on any reachable node.
    pub(crate) silent: u64,
    /// Voicemail messages skipped for lack of space on the backup disk.
    pub(crate) roomless: u64,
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
        let next = "the rest is kept, and restorable with --allow-missing; start all nodes and retry, or see `strowger explain SW1177`";
        Err(OperatorError::new(code::BACKUP_FAILED, what, next).at(directory.display().to_string()))
    }

    /// Reports omitted audio on standard error.
    fn tell(self) {
        if self.recordings > 0 {
            eprintln!(
                "the audio of {} call recordings is not included: add --recordings to include it",
                self.recordings
            );
        }
        if self.silent > 0 {
            eprintln!(
                "the audio of {} voicemail messages or recordings is missing or incomplete: no reachable node has it",
                self.silent
            );
        }
        if self.roomless > 0 {
            eprintln!("the audio of {} voicemail messages is not included: not enough disk space", self.roomless);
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

fn unreachable(config: &NodeConfig, why: impl std::fmt::Display) -> OperatorError {
    let what = format!("the node is unreachable: {why}");
    let fault = OperatorError::new(code::BACKUP_FAILED, what, "start the node, or specify another node file");
    OperatorError { exit: strowger_platform::fault::Exit::Unreachable, ..fault.at(config.file.display().to_string()) }
}

/// Requests the backup: by plain HTTP on loopback, over TLS elsewhere.
async fn request(
    config: &NodeConfig,
    identity: &Identity,
    token: &str,
    with_recordings: bool,
) -> Result<ureq::Body, OperatorError> {
    let address = std::net::SocketAddr::new(config.listen.address, config.listen.api);
    let scheme = if address.ip().is_loopback() { "http" } else { "https" };
    let roots: Vec<_> = identity.ca_bundle().into_iter().map(CertificateDer::from).collect();
    let agent = strowger_platform::http_client::agent(&roots);
    let query = if with_recordings { "?recordings=true" } else { "" };
    let request = agent
        .get(format!("{scheme}://{address}{}{query}", ops::backup()))
        .header("Authorization", format!("Bearer {token}"));
    // The timeouts of ureq would also limit the download, which may take hours.
    let (sender, response) = tokio::sync::oneshot::channel();
    std::thread::spawn(move || drop(sender.send(request.call())));
    let Ok(Ok(response)) = tokio::time::timeout(limits::BACKUP_STALL_MAX, response).await else {
        return Err(unreachable(config, "the request timed out"));
    };
    let (head, mut body) = response.map_err(|error| unreachable(config, error))?.into_parts();
    if head.status.is_success() {
        return Ok(body);
    }
    let ErrorBody { error } = body.read_json().map_err(|_| unreachable(config, head.status))?;
    let message = format!("{}: {}", error.code, error.what);
    Err(OperatorError::from_error(code::BACKUP_FAILED, &message, error.next.unwrap_or_default()))
}

/// Makes a body readable with a stall timeout. A broken download ends early, and so lacks its final frame.
fn pipe(body: ureq::Body) -> std::io::Result<pipe::Receiver> {
    let (sender, receiver) = pipe::pipe()?;
    let mut sender = File::from(sender.into_blocking_fd()?);
    std::thread::spawn(move || std::io::copy(&mut body.into_reader(), &mut sender));
    Ok(receiver)
}

/// Requests the backup and writes it into `dir`, except for the manifest.
async fn receive(
    config: &NodeConfig,
    identity: &Identity,
    token: &str,
    folder: &Path,
    with_recordings: bool,
) -> Result<(Manifest, OmittedFiles), OperatorError> {
    let body = request(config, identity, token, with_recordings).await?;
    let mut stream = BufReader::new(pipe(body).map_err(|error| unreachable(config, error))?);
    let taken = write_frames(&mut stream, folder).await;
    taken.map_err(|why| {
        let next = "check the node's log and retry";
        OperatorError::new(code::BACKUP_FAILED, why, next).at(config.file.display().to_string())
    })
}

/// The subdirectories of a backup: the site's audio files, and voicemail.
const PARTS: [&str; 2] = ["blobs", "messages"];

pub(crate) struct HashingWriter {
    path: String,
    file: File,
    hasher: blake3::Hasher,
}

impl HashingWriter {
    fn begin(folder: &Path, path: String) -> std::io::Result<Self> {
        Ok(Self { file: File::create_new(folder.join(&path))?, path, hasher: blake3::Hasher::new() })
    }

    fn add(&mut self, bytes: &[u8]) -> std::io::Result<()> {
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
    Nothing,
    /// An open file.
    File(Box<HashingWriter>),
    /// A message whose file is created on its first chunk, so that one without audio gets no file.
    Message(RecordingId),
    /// A message skipped for lack of disk space.
    Roomless,
}

/// Writes the files that follow the rows in a backup stream.
pub(crate) struct BackupFiles<'f> {
    folder: &'f Path,
    pub(crate) whole: Vec<FileHash>,
    pub(crate) next: WriteTarget,
    pub(crate) roomless: u64,
}

impl<'f> BackupFiles<'f> {
    pub(crate) fn new(folder: &'f Path) -> std::io::Result<Self> {
        PARTS.iter().try_for_each(|part| std::fs::create_dir(folder.join(part)))?;
        Ok(Self { folder, whole: Vec::new(), next: WriteTarget::Nothing, roomless: 0 })
    }

    /// Syncs the subdirectories, so that their entries are durable.
    pub(crate) fn sync(&self) -> std::io::Result<()> {
        PARTS.iter().try_for_each(|part| File::open(self.folder.join(part))?.sync_all())
    }

    pub(crate) fn begin(&mut self, path: String) -> std::io::Result<()> {
        let file = HashingWriter::begin(self.folder, path)?;
        self.next = WriteTarget::File(Box::new(file));
        Ok(())
    }

    /// Finishes the current file, if any.
    pub(crate) fn end(&mut self) -> std::io::Result<()> {
        if let WriteTarget::File(file) = std::mem::replace(&mut self.next, WriteTarget::Nothing) {
            self.whole.push(file.finish()?);
        }
        Ok(())
    }

    pub(crate) fn add(&mut self, bytes: &[u8]) -> Result<(), String> {
        if let WriteTarget::Message(id) = self.next {
            if has_room(self.folder) {
                let begun = self.begin(format!("messages/{id}"));
                begun.map_err(|error| error.to_string())?;
            } else {
                self.roomless += 1;
                self.next = WriteTarget::Roomless;
            }
        }
        match &mut self.next {
            WriteTarget::File(file) => file.add(bytes).map_err(|error| error.to_string()),
            WriteTarget::Roomless => Ok(()),
            WriteTarget::Nothing | WriteTarget::Message(_) => {
                Err("unexpected file data in the backup stream".to_owned())
            }
        }
    }
}

/// True if the disk has as much free space as a node requires. Voicemail can total gigabytes, and a node that shares a
/// full disk stops accepting calls.
fn has_room(folder: &Path) -> bool {
    DiskSpace::measure(folder).is_ok_and(|room| room.classify(DiskStatus::Fine) == DiskStatus::Fine)
}

async fn frame(
    stream: &mut (impl AsyncRead + Unpin),
    hasher: &mut blake3::Hasher,
) -> Result<(BackupFrameKind, Vec<u8>, blake3::Hash), String> {
    let before = hasher.finalize();
    let mut head = [0; 5];
    let reading = async {
        stream.read_exact(&mut head).await?;
        let [kind, length @ ..] = head;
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
    hasher.update(&head);
    hasher.update(&content);
    let kind = BackupFrameKind::from_byte(kind).ok_or("unknown frame type")?;
    Ok((kind, content, before))
}

fn parse<T: DeserializeOwned>(content: &[u8]) -> Result<T, String> {
    serde_json::from_slice(content).map_err(|error| error.to_string())
}

/// Reads a complete backup stream and writes its files to `dir`.
async fn write_frames(
    stream: &mut (impl AsyncRead + Unpin),
    folder: &Path,
) -> Result<(Manifest, OmittedFiles), String> {
    let said = |error: std::io::Error| error.to_string();
    let mut hasher = blake3::Hasher::new();
    let (kind, content, _) = frame(stream, &mut hasher).await?;
    if kind != BackupFrameKind::Head {
        return Err("the backup stream has no header".to_owned());
    }
    let head: BackupHeader = parse(&content)?;
    let rows_path = folder.join("rows");
    let mut rows = Some(RowsFile::create(&rows_path).map_err(said)?);
    let mut files = BackupFiles::new(folder).map_err(said)?;
    let end: BackupTrailer = loop {
        let (kind, content, before) = frame(stream, &mut hasher).await?;
        if kind != BackupFrameKind::Rows
            && let Some(rows) = rows.take()
        {
            rows.finish().map_err(said)?;
            let hash = FileHash::compute(folder, "rows");
            files.whole.push(hash.map_err(said)?);
        }
        if kind != BackupFrameKind::Piece {
            files.end().map_err(said)?;
        }
        match kind {
            BackupFrameKind::Rows => match &mut rows {
                Some(rows) => rows.add(&content).map_err(said)?,
                None => return Err("unexpected rows in the backup stream".to_owned()),
            },
            BackupFrameKind::Blob => {
                let path = format!("blobs/{}", hex::encode(&content));
                files.begin(path).map_err(said)?;
            }
            BackupFrameKind::Message => {
                let id: Result<[u8; 8], _> = content.try_into();
                let id = id.map_err(|_| "invalid voicemail or recording ID")?;
                files.next = WriteTarget::Message(RecordingId(u64::from_be_bytes(id)));
            }
            BackupFrameKind::Attachments => files.begin(crate::backup::attachments::PACK.to_owned()).map_err(said)?,
            BackupFrameKind::Piece => files.add(&content)?,
            BackupFrameKind::End => {
                let end: BackupTrailer = parse(&content)?;
                if before.to_hex().as_str() != end.blake3 {
                    return Err("checksum mismatch in the backup stream".to_owned());
                }
                break end;
            }
            BackupFrameKind::Head => return Err("duplicate header in the backup stream".to_owned()),
        }
    };
    files.sync().map_err(said)?;
    let left_out = OmittedFiles {
        attachments: end.missing_attachments,
        recordings: end.recordings,
        silent: end.silent,
        roomless: files.roomless,
    };
    Ok((manifest_of(head, end, files.whole), left_out))
}

fn manifest_of(head: BackupHeader, end: BackupTrailer, files: Vec<FileHash>) -> Manifest {
    Manifest {
        format: FORMAT,
        cluster: head.cluster,
        name: head.name,
        node: head.node,
        taken: head.taken,
        state_hash: end.state_hash,
        feature_level: end.feature_level,
        version: head.version,
        taken_at: head.taken_at,
        rows: end.rows,
        files,
    }
}

#[cfg(test)]
mod tests {
    use strowger_cluster::copy::CopyPosition;

    use super::*;

    /// Appends a frame in the node's wire format.
    fn send(sent: &mut Vec<u8>, kind: BackupFrameKind, content: &[u8]) {
        let length = u32::try_from(content.len()).expect("length fits in u32");
        sent.push(kind as u8);
        sent.extend(length.to_be_bytes());
        sent.extend(content);
    }

    #[tokio::test]
    async fn message_without_sound_gets_no_file() {
        let folder = tempfile::tempdir().expect("temp dir");
        let head = BackupHeader {
            cluster: String::new(),
            name: String::new(),
            node: 1,
            taken: CopyPosition { term: 1, leader: 1, index: 9 },
            version: String::new(),
            taken_at: String::new(),
        };
        let mut sent = Vec::new();
        let head = serde_json::to_vec(&head).expect("JSON");
        send(&mut sent, BackupFrameKind::Head, &head);
        send(&mut sent, BackupFrameKind::Message, &7_u64.to_be_bytes());
        send(&mut sent, BackupFrameKind::Message, &8_u64.to_be_bytes());
        send(&mut sent, BackupFrameKind::Piece, b"some");
        send(&mut sent, BackupFrameKind::Piece, b"sound");
        let end = BackupTrailer {
            rows: 0,
            state_hash: String::new(),
            feature_level: 1,
            blake3: blake3::hash(&sent).to_hex().to_string(),
            recordings: 3,
            silent: 1,
            missing_attachments: 0,
        };
        let end = serde_json::to_vec(&end).expect("JSON");
        send(&mut sent, BackupFrameKind::End, &end);
        let written = write_frames(&mut sent.as_slice(), folder.path()).await;
        let (manifest, left_out) = written.expect("complete stream");
        let messages = manifest.voicemails();
        let messages: Vec<_> = messages.map(|one| (one.path.as_str(), one.bytes)).collect();
        let path = format!("messages/{}", RecordingId(8));
        assert_eq!(messages, [(path.as_str(), 9)]);
        let sound = std::fs::read(folder.path().join(&path)).expect("written");
        assert_eq!(sound, b"somesound");
        assert_eq!((left_out.recordings, left_out.silent), (3, 1));
    }
}
