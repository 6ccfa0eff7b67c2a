//! Logging: JSON lines in the configured file, and on standard error when the daemon runs interactively. The file is
//! rotated by size and reopened on SIGHUP. A panic is an error-level event whose `event` is `panic`. Phone numbers are
//! masked to their last digits unless the node file says otherwise.

use std::backtrace::Backtrace;
use std::fs::{File, OpenOptions};
use std::io::{self, BufRead, BufReader, IsTerminal, Write};
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};

use strowger_model::crm::data_subject::{REDACTED, redact_numbers};
use strowger_model::site::PrivacyLevel;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::config::{LogConfig, LogLevel};
use crate::masking::Mask;
use crate::operator_error::{OperatorError, code};

/// Opens the log and installs the panic hook. Call it once.
///
/// # Errors
/// `SW0108` when the file cannot be opened.
pub fn start(log: &LogConfig) -> Result<(), OperatorError> {
    let file = log.file.as_ref().map(|path| {
        LogFile::new(log, path).map_err(|error| {
            let next = "correct [log] file, or make the directory writable";
            OperatorError::new(code::LOG_FILE, error.to_string(), next).at(path.display().to_string())
        })
    });
    let file = file.transpose()?;
    if let Some(file) = &file {
        // Tests call this repeatedly in one process; the first log wins.
        let _ = CURRENT.set(file.clone());
    }
    let use_stderr = std::io::stderr().is_terminal() || file.is_none();
    let privacy = match log.full_numbers {
        true => PrivacyLevel::Full,
        false => PrivacyLevel::LastFour,
    };
    let to_file = file.map(|file| {
        let writer = MaskingWriter::new(file, privacy);
        tracing_subscriber::fmt::layer().json().with_writer(writer)
    });
    let to_stderr = use_stderr.then(|| {
        let writer = MaskingWriter::new(std::io::stderr, privacy);
        tracing_subscriber::fmt::layer().json().with_writer(writer)
    });
    let level = match log.level {
        LogLevel::Error => LevelFilter::ERROR,
        LogLevel::Warn => LevelFilter::WARN,
        LogLevel::Info => LevelFilter::INFO,
        LogLevel::Debug => LevelFilter::DEBUG,
        LogLevel::Trace => LevelFilter::TRACE,
    };
    let subscriber = tracing_subscriber::registry().with(targets(level)).with(to_file).with(to_stderr);
    // Tests call this repeatedly in one process; the first subscriber wins.
    if subscriber.try_init().is_ok() {
        log_panics();
    }
    Ok(())
}

/// The per-target filter for `level`.
fn targets(level: LevelFilter) -> Targets {
    // Dependencies warn about conditions that our crates handle, such as a dead peer, so only their errors are logged,
    // except at debug and trace.
    let dependencies = if level > LevelFilter::INFO { level } else { LevelFilter::ERROR };
    Targets::new()
        .with_default(dependencies)
        // At trace level it logs entire requests, including tokens and secure DTMF digits.
        .with_target("ureq_proto", dependencies.min(LevelFilter::DEBUG))
        // It logs an error for each request that a graceful shutdown interrupts. A real Raft failure is SW0402.
        .with_target("openraft::raft::raft_inner", LevelFilter::OFF)
        // The prefix of all our crate names.
        .with_target("strowger", level)
}

fn log_panics() {
    let previous_hook = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        let message = panic.payload_as_str().unwrap_or("no panic message");
        let location = panic.location().map(ToString::to_string).unwrap_or_default();
        let backtrace = Backtrace::force_capture().to_string();
        tracing::error!(name: "panic", event = "panic", message, location, backtrace);
        previous_hook(panic);
    }));
}

/// Masks phone numbers in JSON lines.
struct MaskingWriter<W> {
    inner: W,
    mask: Mask,
}

impl<W> MaskingWriter<W> {
    fn new(inner: W, privacy: PrivacyLevel) -> Self {
        // Logging starts before the site is loaded, so internal numbers are masked too.
        let mask = Mask::new(privacy, None);
        Self { inner, mask }
    }
}

impl<W: Write> Write for MaskingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        // Each line arrives in one write and is forwarded in one, because threads may write concurrently.
        if self.mask.shows_numbers() {
            self.inner.write_all(bytes)?;
        } else {
            let line = String::from_utf8_lossy(bytes).into_owned();
            self.inner.write_all(self.mask.redact_json(line).as_bytes())?;
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

impl<'a, M: MakeWriter<'a>> MakeWriter<'a> for MaskingWriter<M> {
    type Writer = MaskingWriter<M::Writer>;

    fn make_writer(&'a self) -> Self::Writer {
        MaskingWriter { inner: self.inner.make_writer(), mask: self.mask.clone() }
    }
}

/// The log file: one writer at a time, and one write per line. At its maximum size it is rotated, and the oldest
/// rotated file is deleted.
#[derive(Clone)]
struct LogFile(Arc<Mutex<LogFileInner>>);

struct LogFileInner {
    path: PathBuf,
    file: File,
    bytes: u64,
    bytes_max: u64,
    keep: u32,
}

/// This process's log file, for [`reopen`].
static CURRENT: OnceLock<LogFile> = OnceLock::new();

/// Reopens the log file after external rotation. On failure, the old file stays in use.
pub fn reopen() {
    if let Some(log) = CURRENT.get() {
        let result = log.lock().reopen();
        match result {
            Ok(()) => tracing::info!("log file reopened"),
            Err(error) => tracing::warn!(%error, "cannot reopen the log file"),
        }
    }
}

/// Redacts the phone numbers that match `predicate` from the existing log files, leaving the rest of each line. Older
/// files may contain full numbers even if this process masks them.
pub fn redact_log_numbers(predicate: impl Fn(&str) -> bool) -> io::Result<()> {
    let Some(log) = CURRENT.get() else {
        return Ok(());
    };
    log.files().iter().try_for_each(|file| {
        let mut reader = BufReader::new(file);
        let (mut line, mut offset) = (Vec::new(), 0);
        // The last line may be incomplete; a later pass covers it.
        while reader.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            if let Some(redacted) = redact_line(&line, &predicate) {
                // Overwrite in place, because the file may be appended to or renamed concurrently.
                file.write_all_at(&redacted, offset)?;
            }
            offset += u64::try_from(line.len()).unwrap_or(u64::MAX);
            line.clear();
        }
        Ok(())
    })
}

/// Redacts the matching numbers from a log line, preserving its length. `None` if none match.
fn redact_line(line: &[u8], predicate: impl Fn(&str) -> bool) -> Option<Vec<u8>> {
    let text = std::str::from_utf8(line).ok()?.trim_end();
    let mut redacted = redact_numbers(text, predicate)?;
    let length = line.len() - 1;
    if redacted.len() > length {
        // The number was shorter than the placeholder.
        redacted = redacted.replace(REDACTED, "-");
    }
    let mut redacted = redacted.into_bytes();
    redacted.resize(length, b' ');
    redacted.push(b'\n');
    Some(redacted)
}

fn open(path: &Path) -> io::Result<File> {
    if let Some(dir) = path.parent() {
        std::fs::create_dir_all(dir)?;
    }
    let mut options = OpenOptions::new();
    // The log contains personal data, so only the owner and group may read it.
    options.create(true).append(true).mode(0o640).open(path)
}

impl LogFileInner {
    fn reopen(&mut self) -> io::Result<()> {
        let file = open(&self.path)?;
        self.bytes = file.metadata().map_or(0, |metadata| metadata.len());
        self.file = file;
        Ok(())
    }

    /// The path of a rotated file; 0 is the current log.
    fn rotated_path(&self, age: u32) -> PathBuf {
        if age == 0 {
            return self.path.clone();
        }
        let mut name = self.path.clone().into_os_string();
        name.push(format!(".{age}"));
        name.into()
    }

    fn rotate(&mut self) -> io::Result<()> {
        if self.keep == 0 {
            return self.file.set_len(0);
        }
        for age in (0..self.keep).rev() {
            match std::fs::rename(self.rotated_path(age), self.rotated_path(age + 1)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        self.reopen()
    }
}

impl LogFile {
    fn new(log: &LogConfig, path: &Path) -> io::Result<Self> {
        let file = open(path)?;
        Ok(Self(Arc::new(Mutex::new(LogFileInner {
            path: path.to_owned(),
            bytes: file.metadata().map_or(0, |metadata| metadata.len()),
            file,
            bytes_max: log.size_mb << 20,
            keep: log.keep,
        }))))
    }

    fn files(&self) -> Vec<File> {
        let log = self.lock();
        let open = |age| {
            let mut options = OpenOptions::new();
            options.read(true).write(true).open(log.rotated_path(age)).ok()
        };
        (0..=log.keep).filter_map(open).collect()
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, LogFileInner> {
        // If a writer panicked, at worst half a line was written.
        self.0.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

impl Write for LogFile {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut log = self.lock();
        let length = u64::try_from(bytes.len()).unwrap_or(u64::MAX);
        if log.bytes > 0 && log.bytes.saturating_add(length) > log.bytes_max {
            // Reset the count even if rotation fails, so that it is not retried on every line.
            log.bytes = 0;
            let _ = log.rotate();
        }
        log.bytes = log.bytes.saturating_add(length);
        log.file.write_all(bytes)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> MakeWriter<'a> for LogFile {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        self.clone()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::config::LogLevel;

    fn log(path: &Path, keep: u32) -> LogFile {
        let log = LogConfig {
            file: Some(path.to_owned()),
            level: LogLevel::Info,
            size_mb: 1,
            keep,
            ladder: true,
            hep: None,
            full_numbers: false,
        };
        LogFile::new(&log, path).expect("writable directory")
    }

    fn sizes(dir: &Path) -> Vec<(String, u64)> {
        let files = std::fs::read_dir(dir).expect("readable directory").flatten();
        let mut sizes: Vec<_> = files
            .map(|file| {
                let name = file.file_name().to_string_lossy().into_owned();
                (name, file.metadata().expect("a file").len())
            })
            .collect();
        sizes.sort();
        sizes
    }

    #[test]
    fn rotation_bounds_file_size_and_count() {
        let dir = tempfile::tempdir().expect("temp dir");
        let mut file = log(&dir.path().join("node.log"), 2);
        let line = vec![b'x'; 300 << 10];
        for _ in 0..20 {
            file.write_all(&line).expect("written");
        }
        let sizes = sizes(dir.path());
        let names: Vec<&str> = sizes.iter().map(|(name, _)| name.as_str()).collect();
        assert_eq!(names, ["node.log", "node.log.1", "node.log.2"]);
        assert!(sizes.iter().all(|(_, size)| *size <= 1 << 20), "{sizes:?}");
    }

    #[test]
    fn redaction_preserves_line_length() {
        let line = b"{\"what\":\"no sound came from +8613800138000\",\"index\":1}\n";
        let predicate = |number: &str| number.ends_with("13800138000");
        let redacted = redact_line(line, predicate).expect("the number matches");
        let text = String::from_utf8(redacted.clone()).expect("text");
        assert!(!text.contains("138001") && text.contains("no sound came from"));
        assert_eq!((redacted.len(), redacted.last()), (line.len(), Some(&b'\n')));
        assert!(serde_json::from_str::<serde_json::Value>(&text).is_ok());
        assert_eq!(redact_line(line, |_| false), None);
        let short = redact_line(b"{\"from\":\"2345678\"}\n", |_| true);
        assert_eq!(short.as_deref(), Some(&b"{\"from\":\"-\"}      \n"[..]));
    }

    #[test]
    fn outbound_http_requests_are_never_dumped() {
        let (all, trace) = (targets(LevelFilter::TRACE), tracing::Level::TRACE);
        assert!(all.would_enable("ureq::run", &trace));
        assert!(!all.would_enable("ureq_proto::util", &trace));
    }

    #[test]
    fn own_crates_log_at_configured_level() {
        let (filter, info) = (targets(LevelFilter::INFO), tracing::Level::INFO);
        for target in ["strowgerd", module_path!(), "strowger_telephony::legs"] {
            assert!(filter.would_enable(target, &info), "{target}");
        }
        assert!(!filter.would_enable("ureq::run", &info));
    }

    #[test]
    fn numbers_are_masked_to_last_four_digits() {
        let line = "{\"timestamp\":\"2026-11-22T09:14:02.113456Z\",\"level\":\"INFO\",\"fields\":\
                    {\"what\":\"no sound came from +8613800138000\",\"index\":12345678}}\n";
        for (privacy, expected) in [(PrivacyLevel::LastFour, "from ****8000"), (PrivacyLevel::Full, line)] {
            let mut log = MaskingWriter::new(Vec::<u8>::new(), privacy);
            log.write_all(line.as_bytes()).expect("written");
            let written = String::from_utf8(log.inner).expect("text");
            assert!(written.contains(expected), "{written}");
            assert!(written.contains("02.113456Z") && written.contains("12345678"));
        }
    }

    #[test]
    fn moved_log_is_reopened_and_readable_by_group_only() {
        let dir = tempfile::tempdir().expect("temp dir");
        let path = dir.path().join("node.log");
        let mut file = log(&path, 2);
        file.write_all(b"one\n").expect("written");
        std::fs::rename(&path, dir.path().join("moved")).expect("moved");
        file.lock().reopen().expect("opened");
        file.write_all(b"two\n").expect("written");
        assert_eq!(std::fs::read_to_string(&path).expect("log file exists"), "two\n");
        let mode = std::fs::metadata(&path).expect("log file exists").permissions().mode();
        assert_eq!(mode & 0o137, 0, "{mode:o}");
    }
}
