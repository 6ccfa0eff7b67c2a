//! Jobs for the child process, and their results. Documents are files in its working directory.

use serde::{Deserialize, Serialize};

pub(crate) const JOB: &str = "job.json";
pub(crate) const INPUT: &str = "input";
pub(crate) const TIFF: &str = "fax.tiff";
pub(crate) const PDF: &str = "fax.pdf";
pub(crate) const PNG: &str = "page.png";
/// The environment variable that overrides the path of libspandsp.
pub(crate) const LIBRARY_VARIABLE: &str = "STROWGER_SPANDSP";

#[derive(Serialize, Deserialize)]
pub(crate) enum Job {
    Probe,
    Convert,
    Preview(u32),
    Send(Settings),
    Receive(Settings),
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Settings {
    /// Our TSI or CSI.
    pub station_id: String,
    /// Text of the header line above each sent page; empty for no header.
    pub header: String,
    /// The IANA time zone of the time in that line.
    pub timezone: String,
    /// Disables V.17, which limits the speed to 9,600 bit/s.
    pub slow: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    pub pages: u32,
    /// Whether the fax used T.38.
    pub t38: bool,
    /// The last modem speed, in bit/s.
    pub bit_rate: u32,
    /// The TSI or CSI that the far end claims.
    pub remote_id: String,
    /// Why the document is incomplete; `None` on success.
    pub error: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum FaxError {
    #[error("the fax modem is unavailable: {0}")]
    NoLibrary(String),
    #[error("sending a PDF needs Ghostscript, which is not installed")]
    NoGhostscript,
    /// The document is invalid or exceeds a limit.
    #[error("{0}")]
    Document(String),
    /// The child crashed, or a system call failed.
    #[error("the fax process failed: {0}")]
    Process(String),
}

impl FaxError {
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::NoLibrary(_) => "run `apt install libspandsp2` on every node",
            Self::NoGhostscript => "run `apt install ghostscript` on every node, or send a TIFF",
            Self::Document(_) => "export the document as a new PDF, or split it",
            Self::Process(_) => "check the node's memory and temporary directory, or use a smaller document",
        }
    }
}

impl From<std::io::Error> for FaxError {
    fn from(error: std::io::Error) -> Self {
        Self::Process(error.to_string())
    }
}
