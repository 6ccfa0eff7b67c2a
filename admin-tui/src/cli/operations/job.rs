//! `strowger job …`: pending and failed deliveries, and paused providers.

use std::time::Duration;

use clap::Subcommand;
use serde_json::{Value, json};
use strowger_api::{JobFilter, ops};

use crate::cli::Session;
use crate::cli::call::cdr::resolve_time;
use crate::cli::listing;
use crate::error::{Exit, Failure};
use crate::limits;
use crate::render::{self, Output, shape};

/// The timeout for retrying or discarding jobs. It is long because a large backlog takes hundreds of Raft commits.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(600);

/// Job subcommands.
#[derive(Debug, Subcommand)]
pub enum JobVerb {
    /// List undelivered jobs, failed ones first
    List(JobFilterArgs),
    /// Retry jobs now; by default, the failed and retrying ones
    Retry(JobChangeArgs),
    /// Drop jobs without delivering them; by default, the failed ones
    Discard(JobChangeArgs),
}

/// Selects jobs.
#[derive(Debug, clap::Args)]
pub struct JobFilterArgs {
    /// Job or dead letter ID
    id: Option<String>,
    /// Filter by type
    #[arg(long, value_name = "TYPE", value_parser = ["webhook", "crm", "voicemail", "fax", "report", "transcription", "archive", "message", "case", "summary"])]
    kind: Option<String>,
    /// Filter by webhook, CRM, report, endpoint or account
    #[arg(long, value_name = "NAME")]
    target: Option<String>,
    /// Filter by state; pending includes retrying
    #[arg(long, value_parser = ["pending", "retrying", "running", "failed", "unknown"])]
    state: Option<String>,
    /// Filter by campaign
    #[arg(long, value_name = "NAME")]
    campaign: Option<String>,
    /// Start time, such as 2026-03-01 or today
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    from: Option<String>,
    /// End time, exclusive
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    to: Option<String>,
    /// Filter by text in the last error
    #[arg(long, value_name = "TEXT")]
    error: Option<String>,
    /// At most this many jobs
    #[arg(long, value_name = "N")]
    limit: Option<usize>,
}

/// Selects the jobs to change.
#[derive(Debug, clap::Args)]
pub struct JobChangeArgs {
    #[command(flatten)]
    filter: JobFilterArgs,
    /// Apply to every type and target
    #[arg(long)]
    all: bool,
}

impl JobFilterArgs {
    fn into_filter(self, all: bool) -> JobFilter {
        let time = |text: String| resolve_time(&text, jiff::Timestamp::now());
        JobFilter {
            id: self.id,
            kind: self.kind,
            target: self.target,
            state: self.state,
            campaign: self.campaign,
            from: self.from.map(time),
            to: self.to.map(time),
            error: self.error,
            limit: self.limit,
            all: Some(all),
        }
    }
}

pub fn run(session: &Session, verb: JobVerb) -> Result<Exit, Failure> {
    let (request, args, label) = match verb {
        JobVerb::List(args) => return list(session, args.into_filter(false)),
        JobVerb::Retry(args) => (ops::job_retry(), args, "queued"),
        JobVerb::Discard(args) => (ops::job_discard(), args, "discarded"),
    };
    let changed = session.client.fork(CHANGE_TIMEOUT)?.send(request, &args.filter.into_filter(args.all))?;
    session.print(&match changed.skipped {
        _ if session.output == Output::Json => render::json(&json!(changed)),
        0 => format!("{} {label}\n", changed.count),
        skipped => {
            format!(
                "{} {label}; {skipped} skipped: being sent, expired, target removed or outbox full\n",
                changed.count
            )
        }
    })?;
    Ok(Exit::refused_if(changed.skipped > 0))
}

fn list(session: &Session, filter: JobFilter) -> Result<Exit, Failure> {
    let request = ops::job_list().params(&[
        ("id", filter.id),
        ("kind", filter.kind),
        ("target", filter.target),
        ("state", filter.state),
        ("campaign", filter.campaign),
        ("from", filter.from),
        ("to", filter.to),
        ("error", filter.error),
    ]);
    // Request one extra row to detect truncation.
    let request = request.param("limit", filter.limit.unwrap_or(limits::RECORDS_DEFAULT + 1));
    let mut jobs: Vec<Value> = session.client.call(request.cast())?;
    let is_truncated = filter.limit.is_none() && jobs.len() > limits::RECORDS_DEFAULT;
    jobs.truncate(jobs.len() - usize::from(is_truncated));
    session.localise(&shape::JOB, &mut jobs);
    let exit = session.print_rows(&shape::JOB, &jobs);
    if is_truncated {
        listing::warn_truncated(session.output, None, "use --limit N for more, or `strowger job status` for totals");
    }
    exit
}
