//! `strowger token …` and `strowger audit`: access tokens and the audit log.

use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::Path;

use clap::Subcommand;
use serde_json::Value;
use strowger_api::{TokenRequest, ops};

use crate::cli::Session;
use crate::cli::call::cdr::resolve_time;
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{Output, shape};

/// Token subcommands.
#[derive(Debug, Subcommand)]
pub enum TokenVerb {
    /// Create a token; its secret is shown only once
    #[command(name = "add", alias = "create")]
    Create {
        /// Token role
        #[arg(long, value_name = "ROLE", value_parser = ["admin", "supervisor", "team_lead", "agent", "reader", "auditor", "user"])]
        role: String,
        /// User or application name, shown in the audit log
        #[arg(long, value_name = "NAME")]
        name: Option<String>,
        /// Agent the token belongs to; required with --role agent
        #[arg(long, value_name = "ID")]
        agent: Option<String>,
        /// Extension the token belongs to; required with --role user
        #[arg(long, value_name = "NUMBER", conflicts_with_all = ["agent", "queues", "client"])]
        extension: Option<String>,
        /// Scope a supervisor or reader to this queue; repeatable
        #[arg(long = "queue", value_name = "NAME")]
        queues: Vec<String>,
        /// Team of the role `team_lead`; repeatable
        #[arg(long = "team", value_name = "NAME")]
        teams: Vec<String>,
        /// Scope the token to this client; with the role admin, it administers only that client
        #[arg(long, value_name = "NAME", conflicts_with = "queues")]
        client: Option<String>,
        /// Lifetime in days; by default the token is valid until revoked
        #[arg(long, value_name = "N")]
        days: Option<u64>,
        /// Enable AMI's MD5 challenge login; the secret is stored encrypted
        #[arg(long)]
        ami: bool,
        /// Let a supervisor token make the phones in its scope auto-answer
        #[arg(long)]
        auto_answer: bool,
    },
    /// Rotate the admin token, revoking the old one on all nodes
    RotateAdmin,
}

/// Audit log filters.
#[derive(Debug, clap::Args)]
pub struct AuditArgs {
    /// Optional; accepted for consistency with other commands
    #[arg(value_name = "list", value_parser = ["list"], hide = true)]
    _list: Option<String>,
    /// List security findings in the configuration instead
    #[arg(long, conflicts_with_all = ["last", "from", "to", "by"])]
    pub findings: bool,
    /// Write the whole log with its hash chain, as JSON lines
    #[arg(long, conflicts_with_all = ["findings", "last", "from", "to", "by", "verify"])]
    pub export: bool,
    /// Verify the hash chain of the cluster's log, or of an exported FILE
    #[arg(long, value_name = "FILE", conflicts_with_all = ["findings", "last", "from", "to", "by"])]
    pub verify: Option<Option<std::path::PathBuf>>,
    /// With --verify: fail unless the log has an entry with this hash, noted from an earlier run
    #[arg(long, value_name = "HASH", requires = "verify")]
    pub contains: Option<String>,
    /// Show the latest N entries (default 100)
    #[arg(long, value_name = "N")]
    pub last: Option<usize>,
    /// Start time: 2026-11-22, RFC 3339, or 10m for ten minutes ago
    #[arg(long, value_name = "TIME")]
    pub from: Option<String>,
    /// End time (exclusive)
    #[arg(long, value_name = "TIME")]
    pub to: Option<String>,
    /// Filter by token name or ID
    #[arg(long, value_name = "NAME")]
    pub by: Option<String>,
}

pub fn run(session: &Session, verb: TokenVerb) -> Result<Exit, Failure> {
    match verb {
        TokenVerb::Create { role, name, agent, extension, queues, teams, client, days, ami, auto_answer } => {
            if ami || auto_answer || extension.is_some() || !teams.is_empty() {
                session.client.require_level_3("--ami, --auto-answer, --extension and --team")?;
            }
            let request = TokenRequest {
                role,
                name: name.unwrap_or_default(),
                agent,
                extension,
                queues,
                teams,
                client,
                days,
                ami,
                auto_answer,
            };
            let created = session.client.send(ops::token_create().json(), &request)?;
            // Print only the token, so that it can be redirected to a file.
            session.field(&shape::NEW_TOKEN, &created, "token")
        }
        TokenVerb::RotateAdmin => renew(session),
    }
}

/// A text field, made safe for the terminal.
pub(crate) fn text_field(item: &Value, field: &str) -> String {
    let text = item.get(field).and_then(Value::as_str).unwrap_or_default();
    crate::text::sanitise(text).into_owned()
}

/// Rotates the admin token, and updates the file that the old one was read from.
fn renew(session: &Session) -> Result<Exit, Failure> {
    let file = session.client.access().token_file.as_deref();
    let (renewed, json) = session.client.call_with_json(ops::token_renew_admin())?;
    let written = match file.filter(|_| renewed.was_used) {
        Some(file) => overwrite_token(file, &renewed.token).map_err(|error| (file, error)),
        None => Ok(()),
    };
    if session.output != Output::Table {
        return session.print_item(&shape::ADMIN_TOKEN, &json);
    }
    match written {
        Ok(()) => session.print("done\n"),
        Err((file, error)) => {
            let file = file.display().to_string();
            eprintln!("cannot write {} ({error}); save this token there manually:", crate::text::sanitise(&file));
            session.print(&format!("{}\n", crate::text::sanitise(&renewed.token)))
        }
    }
}

/// Overwrites the token in place, preserving the file's owner and permissions, since it may belong to the daemon's
/// user.
fn overwrite_token(file: &Path, token: &str) -> io::Result<()> {
    let line = format!("{token}\n");
    if std::fs::read_to_string(file)? == line {
        // The local node has already updated the file.
        return Ok(());
    }
    let mut handle = OpenOptions::new().write(true).open(file)?;
    handle.write_all(line.as_bytes())?;
    handle.set_len(line.len() as u64)
}

/// Lists audit log entries, newest first, fetching page by page.
pub fn audit(session: &Session, args: &AuditArgs) -> Result<Exit, Failure> {
    if args.findings {
        return session.list(ops::audit_findings(), &shape::AUDIT_FINDING);
    }
    if args.export {
        return super::audit_chain::export(session);
    }
    if let Some(file) = &args.verify {
        return super::audit_chain::verify(session, file.as_deref(), args.contains.as_deref());
    }
    let now = jiff::Timestamp::now();
    let time = |text: &Option<String>| text.as_deref().map(|text| resolve_time(text, now));
    let limit = args.last.unwrap_or(limits::RECORDS_DEFAULT);
    let mut entries: Vec<Value> = Vec::new();
    let mut before = None;
    let mut has_more = true;
    while has_more && entries.len() < limit {
        let page_size = (limit - entries.len()).min(limits::RECORDS_PAGE);
        let query = [
            ("last", Some(page_size.to_string())),
            ("before", before),
            ("from", time(&args.from)),
            ("to", time(&args.to)),
            ("by", args.by.clone()),
        ];
        let batch = session.client.call(ops::audit().params(&query).json_items())?;
        has_more = batch.len() == page_size;
        before = batch.last().map(|last| text_field(last, "cursor"));
        entries.extend(batch);
    }
    session.localise(&shape::AUDIT, &mut entries);
    // No truncation warning if the limit was explicit.
    if has_more && args.last.is_none() {
        match session.output {
            Output::Json => crate::cli::listing::warn_truncated(Output::Json, None, "use --limit N for more"),
            Output::Table | Output::Csv => {
                eprintln!("showing the latest {limit}; use --limit N for more")
            }
        }
    }
    session.print_rows(&shape::AUDIT, &entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overwrite_token_replaces_file_contents() {
        let dir = tempfile::tempdir().expect("temp dir");
        let file = dir.path().join("admin.token");
        std::fs::write(&file, "a longer old token\n\n").expect("written");
        for _ in 0..2 {
            overwrite_token(&file, "new").expect("replaced");
            assert_eq!(std::fs::read_to_string(&file).expect("readable"), "new\n");
        }
        assert!(overwrite_token(&dir.path().join("missing"), "new").is_err());
    }
}
