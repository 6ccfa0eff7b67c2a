//! The daemon's side of the child process. Every function blocks.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::os::fd::OwnedFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixDatagram;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use crate::fax::job::{FaxError, INPUT, JOB, Job, LIBRARY_VARIABLE, PDF, PNG, Report, Settings, TIFF};

const REPORT_BYTES_MAX: u64 = 4_096;

/// The path of `strowgerd`.
pub struct Program(pub PathBuf);

/// A document that is ready to be sent.
#[derive(Debug)]
pub struct Document {
    pub pages: u32,
    /// TIFF-F, for the modem.
    pub tiff: Vec<u8>,
    /// The same pixels, for viewing.
    pub pdf: Vec<u8>,
}

/// A running child. Dropping it kills the process and deletes its files.
pub struct Modem {
    child: Child,
    directory: TempDir,
}

impl Program {
    /// The running binary, even if an upgrade has replaced its file.
    pub fn current() -> Self {
        Self("/proc/self/exe".into())
    }

    /// Checks that libspandsp and Ghostscript are installed.
    pub fn probe(&self) -> Result<(), FaxError> {
        self.start(&Job::Probe, &[], Stdio::null())?.report().map(drop)
    }

    /// Converts a PDF or TIFF to fax pages.
    pub fn convert(&self, file: &[u8]) -> Result<Document, FaxError> {
        let mut child = self.start(&Job::Convert, file, Stdio::null())?;
        Ok(Document {
            pages: child.report()?.pages,
            tiff: fs::read(child.directory.path().join(TIFF))?,
            pdf: child.pdf()?,
        })
    }

    /// Renders a page of a stored fax as a PNG. Pages count from 1.
    ///
    /// # Errors
    /// [`FaxError::Document`] if there is no such page, or the PDF is not one of ours.
    pub fn preview(&self, pdf: &[u8], page: u32) -> Result<Vec<u8>, FaxError> {
        let mut child = self.start(&Job::Preview(page), pdf, Stdio::null())?;
        child.report()?;
        Ok(fs::read(child.directory.path().join(PNG))?)
    }

    /// Starts a modem that sends `tiff`, or receives if `None`. Returns it with its [link](crate::fax::link).
    pub fn spawn_modem(&self, settings: Settings, tiff: Option<&[u8]>) -> Result<(Modem, UnixDatagram), FaxError> {
        let job = match tiff {
            Some(_) => Job::Send(settings),
            None => Job::Receive(settings),
        };
        let (ours, theirs) = UnixDatagram::pair()?;
        ours.set_nonblocking(true)?;
        Ok((self.start(&job, tiff.unwrap_or_default(), OwnedFd::from(theirs).into())?, ours))
    }

    fn start(&self, job: &Job, input: &[u8], link: Stdio) -> Result<Modem, FaxError> {
        let private = fs::Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().prefix("strowger-fax").permissions(private).tempdir()?;
        fs::write(directory.path().join(INPUT), input)?;
        fs::write(directory.path().join(JOB), serde_json::to_vec(job).map_err(std::io::Error::from)?)?;
        // The child parses untrusted input, so it gets only the environment variables that it needs.
        let inherited = ["PATH", "LD_LIBRARY_PATH", LIBRARY_VARIABLE].into_iter();
        let mut command = Command::new(&self.0);
        command
            .arg0("strowgerd")
            .arg("fax-modem")
            .env_clear()
            .envs(inherited.filter_map(|name| Some((name, std::env::var_os(name)?))))
            .env("TMPDIR", directory.path())
            .current_dir(directory.path())
            .stdin(link)
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        if let Job::Send(settings) = job {
            command.env("TZ", &settings.timezone);
        }
        // The child parses untrusted input, and must not inherit the daemon's network capabilities.
        let _ = rustix::thread::clear_ambient_capability_set();
        Ok(Modem { child: command.spawn()?, directory })
    }
}

impl Modem {
    /// Waits for the result. After a complete reception the modem keeps running until it gets
    /// [`Stored`](crate::fax::link::Message::Stored).
    pub fn report(&mut self) -> Result<Report, FaxError> {
        let mut line = String::new();
        if let Some(output) = &mut self.child.stdout {
            BufReader::new(output.take(REPORT_BYTES_MAX)).read_line(&mut line)?;
        }
        serde_json::from_str(&line).unwrap_or_else(|_| {
            self.child.kill()?;
            Err(FaxError::Process(self.child.wait()?.to_string()))
        })
    }

    /// The received pages as a PDF.
    ///
    /// # Errors
    /// No page was received.
    pub fn pdf(&self) -> Result<Vec<u8>, FaxError> {
        Ok(fs::read(self.directory.path().join(PDF))?)
    }

    /// Waits for the end of the T.30 session.
    pub fn wait(mut self) {
        let _ = self.child.wait();
    }
}

impl Drop for Modem {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
