//! CLI errors, each with an exit code and a stable error code. Errors reported by the server keep their own code.

use std::path::PathBuf;

use strowger_api::Problem;
use thiserror::Error;

/// The exit codes scripts rely on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    Done = 0,
    /// Refused by the server, or a check failed.
    Refused = 1,
    Usage = 2,
    NotFound = 3,
    /// No node answered in time.
    Unreachable = 4,
    /// A file is missing, unreadable or invalid.
    InvalidFile = 5,
}

impl Exit {
    pub fn refused_if(has_failures: bool) -> Self {
        if has_failures { Self::Refused } else { Self::Done }
    }
}

#[derive(Clone, Debug, PartialEq, Error)]
#[non_exhaustive]
pub enum Failure {
    #[error("usage: {what}")]
    Usage {
        what: String,
        /// How to correct it.
        next: String,
    },
    /// An API URL that is malformed or insecure.
    #[error("invalid API URL {url}: {why}")]
    Address { url: String, why: &'static str },
    /// No node accepted the connection.
    #[error("no node reachable: {tried}")]
    NoNode {
        /// Each URL with its error.
        tried: String,
    },
    /// A request was sent but no response arrived.
    #[error("no response from {url}: {why}")]
    NoResponse { url: String, why: String },
    /// The node returned an error.
    #[error("{0}", problem.what)]
    Api {
        /// The corresponding exit code.
        exit: Exit,
        /// HTTP status; `None` for an error inside a stream.
        status: Option<u16>,
        /// The problem as reported by the node.
        problem: Problem,
    },
    /// The response does not match this version of the API.
    #[error("invalid response from {url}: {why}")]
    InvalidResponse { url: String, why: String },
    /// The site file is unreadable or not valid TOML.
    #[error("site file: {what}")]
    Site {
        what: String,
        /// File and line.
        location: String,
    },
    /// A file named by the site file is missing or too large.
    #[error("attachment: {what}")]
    Attachment {
        what: String,
        /// The file and line that refer to it.
        location: String,
    },
    /// A customer or record file cannot be read, or the reject file cannot be written.
    #[error("customers: {what}")]
    CustomerFile {
        what: String,
        /// File and line.
        location: String,
    },
    /// A file cannot be written.
    #[error("{what}: {why}")]
    Write {
        /// The file.
        what: String,
        why: String,
        /// How to avoid it.
        next: String,
    },
    /// The token or CA file cannot be used.
    #[error("{}: {why}", path.display())]
    Secret { path: PathBuf, why: String },
    /// A node's CA does not match the fingerprint that the operator expects.
    #[error("the CA of {url} has the fingerprint {fingerprint}")]
    Untrusted { url: String, fingerprint: String },
    /// `doctor` checks failed.
    #[error("{failed} of {checks} checks failed")]
    ChecksFailed {
        failed: usize,
        /// Total number of checks.
        checks: usize,
    },
    /// A draining node still has calls when the timeout expires.
    #[error("{node} has {calls} calls")]
    Draining { node: String, calls: u64 },
    /// A drill would endanger the service.
    #[error("no redundancy to spare: {why}")]
    NoRedundancy { why: String },
    /// A command needs a terminal.
    #[error("terminal: {why}")]
    Terminal { why: String },
}

impl Failure {
    pub fn usage(what: impl Into<String>, next: impl Into<String>) -> Self {
        Self::Usage { what: what.into(), next: next.into() }
    }

    pub fn write(file: &std::path::Path, reason: impl ToString) -> Self {
        Self::Write {
            what: file.display().to_string(),
            why: reason.to_string(),
            next: "choose a writable directory".to_owned(),
        }
    }

    /// A token or CA file that cannot be used.
    pub fn secret(path: impl Into<PathBuf>, reason: impl ToString) -> Self {
        Self::Secret { path: path.into(), why: reason.to_string() }
    }

    /// A client-side refusal, reported in the same form as a node's.
    pub fn refused(code: &str, what: &str, next: &str) -> Self {
        Self::Api { exit: Exit::Refused, status: None, problem: problem(code, what, None, next) }
    }

    /// A failure of the terminal or of standard I/O.
    pub fn terminal(reason: impl Into<String>) -> Self {
        Self::Terminal { why: reason.into() }
    }

    pub fn exit(&self) -> Exit {
        match self {
            Self::Usage { .. } | Self::Address { .. } | Self::Terminal { .. } => Exit::Usage,
            Self::NoNode { .. } | Self::NoResponse { .. } | Self::Draining { .. } => Exit::Unreachable,
            Self::Api { exit, .. } => *exit,
            Self::InvalidResponse { .. }
            | Self::ChecksFailed { .. }
            | Self::NoRedundancy { .. }
            | Self::Untrusted { .. }
            | Self::Write { .. } => Exit::Refused,
            Self::Site { .. } | Self::Attachment { .. } | Self::CustomerFile { .. } | Self::Secret { .. } => {
                Exit::InvalidFile
            }
        }
    }

    /// The HTTP status, if the node responded with an error.
    pub fn status(&self) -> Option<u16> {
        match self {
            Self::Api { status, .. } => *status,
            _ => None,
        }
    }

    /// A one-line message without locations and URLs, for a screen that already shows the node.
    pub fn summary(&self) -> String {
        format_problem(&Problem { location: None, ..self.problem() })
    }

    /// The problem in the form shown to operators.
    pub fn problem(&self) -> Problem {
        match self {
            Self::Usage { what, next } => problem("SW0901", what, None, next),
            Self::NoNode { tried } => problem(
                "SW0902",
                "no node reachable",
                Some(tried),
                "check that a node is running, or specify others with --api",
            ),
            Self::NoResponse { url, why } => problem(
                "SW0903",
                "no response from the node; the command may or may not have been applied",
                Some(&format!("{url}: {why}")),
                "check the current state before retrying",
            ),
            Self::Site { what, location } => {
                problem("SW0904", what, Some(location), next_step(what, "correct the file and apply it again"))
            }
            Self::Attachment { what, location } => {
                problem("SW0905", what, Some(location), "paths are relative to the site file")
            }
            Self::Write { what, why, next } => problem("SW0921", what, Some(why), next),
            Self::Secret { path, why } => problem(
                "SW0906",
                &format!("cannot use {}", path.display()),
                Some(why),
                "run as root or the daemon's user, or run `strowger login URL` once; --token-file \
                 and --ca-file override the paths",
            ),
            Self::InvalidResponse { url, why } => problem(
                "SW0907",
                &format!("invalid response from {url}"),
                Some(why),
                "use the same CLI version as the node",
            ),
            Self::Untrusted { url, fingerprint } => problem(
                "SW0920",
                &format!("CA fingerprint mismatch for {url}: nothing was sent or stored"),
                Some(&format!("its fingerprint is {fingerprint}")),
                "compare it with the first line of ca.pem in a node's data directory",
            ),
            Self::ChecksFailed { failed, checks } => {
                problem("SW0908", &format!("{failed} of {checks} checks failed"), None, "see the failed checks")
            }
            Self::Draining { node, calls: 0 } => problem(
                "SW0913",
                &format!("{node} still holds leadership or a service address, and continues draining"),
                None,
                "wait and retry; `strowger node list` shows which",
            ),
            Self::NoRedundancy { why } => problem(
                "SW0914",
                &format!("the cluster has no redundancy to spare: {why}"),
                None,
                "run the drill when at least three nodes are up and healthy; see `strowger doctor`",
            ),
            Self::Draining { node, calls } => problem(
                "SW0913",
                &format!("{node} still has {calls} calls and continues draining"),
                None,
                "wait and retry; `strowger call list` shows the remaining calls",
            ),
            Self::Terminal { why } => problem(
                "SW0909",
                "this command needs a terminal",
                Some(why),
                "run it in a terminal, or use the list commands",
            ),
            Self::CustomerFile { what, location } => problem(
                "SW0912",
                what,
                Some(location),
                next_step(what, "check the file and the permissions of its directory"),
            ),
            Self::Address { url, why } => problem(
                "SW0910",
                &format!("invalid API URL {url}"),
                Some(why),
                "run the command on a node, or `strowger login https://NODE:8080` once",
            ),
            Self::Api { problem, .. } => problem.clone(),
        }
    }
}

const NO_FILE: &str = "no such file";

pub fn describe_read_error(error: &std::io::Error) -> String {
    match error.kind() {
        std::io::ErrorKind::NotFound => NO_FILE.to_owned(),
        std::io::ErrorKind::IsADirectory => "is a directory".to_owned(),
        std::io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
        _ => error.to_string(),
    }
}

/// The next step for a file error: `default`, unless the file does not exist.
fn next_step<'n>(what: &str, default: &'n str) -> &'n str {
    if what.ends_with(NO_FILE) { "check the path and your working directory" } else { default }
}

/// One human-readable line: `SW0123 what; why; what next`.
pub fn format_problem(problem: &Problem) -> String {
    let mut text = format!("{} {}", problem.code, problem.what);
    for part in [&problem.location, &problem.next].into_iter().flatten() {
        text.push_str("; ");
        text.push_str(part);
    }
    crate::text::sanitise(&text).into_owned()
}

fn problem(code: &str, what: &str, location: Option<&str>, next: &str) -> Problem {
    Problem {
        code: code.to_owned(),
        what: what.to_owned(),
        location: location.map(str::to_owned),
        next: Some(next.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_problem_is_one_line_with_code_cause_and_next_step() {
        let failure = Failure::NoNode { tried: "http://127.0.0.1:1 refused".to_owned() };
        assert_eq!(
            format_problem(&failure.problem()),
            "SW0902 no node reachable; http://127.0.0.1:1 refused; \
             check that a node is running, or specify others with --api"
        );
        assert_eq!(failure.exit(), Exit::Unreachable);
    }

    #[test]
    fn missing_file_error_suggests_checking_the_path() {
        let missing = std::fs::read("no/such/file").expect_err("the file is missing");
        let what = format!("cannot read the file: {}", describe_read_error(&missing));
        let location = "site.toml".to_owned();
        let next = |failure: Failure| failure.problem().next.expect("advice");
        let (same_what, same_location) = (what.clone(), location.clone());
        let site = next(Failure::Site { what, location });
        let customers = next(Failure::CustomerFile { what: same_what, location: same_location });
        assert!(site.starts_with("check the path"), "{site}");
        assert_eq!(site, customers);
    }

    #[test]
    fn control_characters_in_api_errors_are_escaped() {
        let failure = Failure::Api {
            exit: Exit::Refused,
            status: None,
            problem: Problem {
                code: "SW0123".to_owned(),
                what: "agent \u{1b}[2J unknown".to_owned(),
                location: None,
                next: None,
            },
        };
        assert_eq!(format_problem(&failure.problem()), "SW0123 agent \\u{1b}[2J unknown");
    }
}
