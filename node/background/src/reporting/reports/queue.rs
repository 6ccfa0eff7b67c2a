//! Scheduled reports, as one job queue per report on the leader. A job is a period, identified by its end.
//!
//! The file is stored first, because that is idempotent. The e-mail follows under a claim.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_model::command::Command;
use strowger_model::ids::{NodeId, ReportName, TenantId};
use strowger_model::limits::DAY_MS;
use strowger_model::operations::job::QueueId;
use strowger_model::operations::progress::{ClusterJob, JobCursor};
use strowger_model::site::{ReportEvery, ReportFormat, ReportOf};
use strowger_model::time::TimeMs;
use strowger_platform::config::MailConfig;
use strowger_platform::masking::Mask;
use strowger_service::NodeContext;
use strowger_service::security::access_scope::AccessScope;
use strowger_state::State;
use strowger_supervisor::task;

use super::{Due, Ready, clear, content_type, export_table, html, place, saved, statement};
use crate::delivery::email::{EmailAttachment, OutboundEmail, SmtpSender, connect};
use crate::delivery::report_files::report_dir;
use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict, commit};
use crate::reporting::limits;

/// Delivers the site's reports while this node leads.
pub async fn run(context: Arc<NodeContext>, mail: Option<MailConfig>) {
    clear(&report_dir(&context));
    let sender = mail.as_ref().and_then(SmtpSender::from_config);
    let rendering = Arc::new(tokio::sync::Mutex::new(()));
    let open = move |context, (tenant, name)| ReportQueue {
        context,
        tenant,
        name,
        sender: sender.clone(),
        rendering: Arc::clone(&rendering),
        placed: Mutex::default(),
    };
    crate::jobs::run_on_leader(context, reports, open).await;
}

fn reports(context: &NodeContext) -> Vec<(TenantId, ReportName)> {
    let state = context.state.read();
    let reports = state.progress.keys().filter_map(|(tenant, job)| match job {
        ClusterJob::Report(name) => Some((tenant.clone(), name.clone())),
        ClusterJob::Webhook(_) => None,
    });
    reports.collect()
}

struct ReportQueue {
    context: Arc<NodeContext>,
    tenant: TenantId,
    name: ReportName,
    sender: Option<SmtpSender>,
    /// Serialises rendering, since all reports fall due together.
    rendering: Arc<tokio::sync::Mutex<()>>,
    /// The ends of the periods that are stored but not yet e-mailed.
    placed: Mutex<BTreeSet<TimeMs>>,
}

impl Queue for ReportQueue {
    fn spec(&self) -> Spec {
        let alarm = format!("report {} failed", self.name);
        let remedy = "check [mail] in the node file, and the disk";
        Spec { timeout: limits::REPORT_TIMEOUT, ..Spec::new(JobKind::Report, self.name.as_str(), alarm, remedy) }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let (now, rows) = (self.context.confirmed_now(), self.context.cluster.rows());
        let id = QueueId::new(JobKind::Report, self.name.as_str());
        let mut next = next_period(&self.context.state.read(), &self.tenant, &self.name);
        let (mut jobs, mut again_in) = (Vec::new(), None);
        while let Some(due) = next.take().filter(|due| !is_held(&self.context.state.read(), due)) {
            let (job, end) = (job_of(&due), due.to);
            let wait = Duration::from_millis(end.plus(limits::REPORT_AFTER_MS).since(now));
            if !wait.is_zero() {
                again_in = Some(wait.min(limits::REPORT_RECHECK));
                break;
            }
            // The cursor may pass a failing period once a job row tracks it.
            next = id.row(&*rows, &job.item).and_then(|_| due.containing(end));
            jobs.push(job);
        }
        Ok(Batch { again_in, ..fetch.batch(jobs) })
    }

    async fn run(&self, job: &Job, attempt: &Attempt) -> Result<Outcome, Failure> {
        let now = self.context.confirmed_now();
        let due = {
            let state = self.context.state.read();
            let next = next_period(&state, &self.tenant, &self.name);
            let due = next.as_ref().and_then(|next| period_of(job, next));
            let (next, due) =
                next.zip(due).ok_or_else(|| Failure::permanent("the report or its period no longer exists"))?;
            if is_held(&state, &due) {
                return Ok(Outcome::Postponed(limits::REPORT_RECHECK));
            }
            // A retried dead letter lies behind the cursor.
            if due.to >= next.to && now.since(due.to) > limits::REPORTS_LATE_MS && state.has_level(3) {
                let days = limits::REPORTS_LATE_MS / DAY_MS;
                return Err(Failure::permanent(format!("more than {days} days late, so its data may have expired")));
            }
            due
        };
        Box::pin(self.deliver(&due, job, attempt)).await?;
        self.placed.lock().remove(&due.to);
        Ok(Outcome::Delivered)
    }

    async fn settle(&self, job: &Job, _: &Verdict) -> bool {
        let cursor = JobCursor {
            tenant: self.tenant.clone(),
            duty: ClusterJob::Report(self.name.clone()),
            done: job.item.parse().unwrap_or_default(),
            part: 0,
            node: NodeId(self.context.cluster.node()),
        };
        commit(&self.context, &Command::Progress(cursor)).await
    }
}

impl ReportQueue {
    async fn deliver(&self, due: &Due, job: &Job, attempt: &Attempt) -> Result<(), Failure> {
        let folder = due.spec.folder.as_ref().filter(|_| !self.placed.lock().contains(&due.to));
        let is_mailed = !due.spec.email.is_empty();
        if is_mailed && folder.is_none() {
            // Connect first, so that probing a server that is down does not render a report.
            connect(self.sender.as_ref()).await?;
        }
        let files = self.render(due, job).await?;
        // Read them first, because storing moves the files.
        let attachments = if is_mailed { Some(attachments(&files).await) } else { None };
        if let Some(folder) = folder {
            let (folder, prefix) = (report_dir(&self.context).join(folder), format!("{} ", due.name));
            let placing = task::spawn_blocking(move || {
                files.iter().try_for_each(|file| place(file.made.path(), &folder, &file.name, &prefix))
            });
            placing.await.map_err(disk_failure)?.map_err(disk_failure)?;
            self.placed.lock().insert(due.to);
        }
        let Some(attachments) = attachments.transpose()? else {
            return Ok(());
        };
        let subject = format!("{} {}", due.name, due.period());
        // Names may have characters that a Message-ID cannot have.
        let id = blake3::hash(format!("{} {subject}", due.tenant).as_bytes());
        let email = OutboundEmail {
            to: &due.spec.email,
            id: format!("report.{}", id.to_hex()),
            subject,
            text: attachments.iter().flat_map(|file| [file.name.as_str(), "\n"]).collect(),
        };
        let sender = connect(self.sender.as_ref()).await?;
        attempt.claim().await?;
        sender.send(email, attachments).await
    }

    async fn render(&self, due: &Due, job: &Job) -> Result<Vec<Ready>, Failure> {
        let _turn = self.rendering.lock().await;
        self.render_files(due).await.map_err(|why| {
            let is_backfilling = due.spec.saved.is_some() && !self.context.analytics.progress().pending.is_empty();
            if is_backfilling || !self.context.gauges.has_disk_space() {
                Failure::provider(why)
            } else if job.attempts + 1 < limits::RENDER_ATTEMPTS {
                Failure::temporary(why)
            } else {
                Failure::permanent(why)
            }
        })
    }

    async fn render_files(&self, due: &Due) -> Result<Vec<Ready>, String> {
        if due.spec.of == ReportOf::Statement {
            return statement::render_files(&self.context, due).await;
        }
        let (scope, mask) = {
            let state = self.context.state.read();
            let scope = match &due.spec.client {
                Some(client) => AccessScope::for_client(&state, client),
                None => AccessScope::Everything,
            };
            let site = state.site(&due.tenant).cloned();
            (scope, Mask::new(due.spec.shows, site))
        };
        if let Some(name) = &due.spec.saved {
            return Ok(vec![saved::render_file(&self.context, due, name, &scope, &mask).await?]);
        }
        if due.spec.format == ReportFormat::Html {
            return Ok(vec![html::render_file(&self.context, due, scope).await?]);
        }
        let made = export_table(Arc::clone(&self.context), due.table(scope, mask)).await?;
        let (name, kind) = (due.file(), content_type(due.spec.format));
        Ok(vec![Ready { made, name, kind }])
    }
}

/// The period at a report's cursor.
fn next_period(state: &State, tenant: &TenantId, name: &ReportName) -> Option<Due> {
    let cursor = state.progress.get(&(tenant.clone(), ClusterJob::Report(name.clone())))?;
    let at = TimeMs(cursor.done);
    let report = Due {
        tenant: tenant.clone(),
        name: name.clone(),
        spec: state.site(tenant)?.reports.get(name)?.clone(),
        zone: strowger_analytics::statistics::tenant_zone(state, tenant),
        from: at,
        to: at,
    };
    report.containing(at)
}

fn job_of(due: &Due) -> Job {
    Job::new(format!("{:013}", due.to.0), due.period())
}

/// A job keeps its period, even if `every` or the time zone has changed since.
fn period_of(job: &Job, report: &Due) -> Option<Due> {
    let last_noon = TimeMs(job.item.parse().ok()?).before(DAY_MS / 2);
    [ReportEvery::Day, ReportEvery::Week, ReportEvery::Month].into_iter().find_map(|every| {
        let mut report = report.clone();
        report.spec.every = every;
        report.containing(last_noon).filter(|due| due.period() == job.entity)
    })
}

fn is_held(state: &State, due: &Due) -> bool {
    !due.spec.email.is_empty() && state.meta.restore_hold.covers_report(due.to)
}

async fn attachments(files: &[Ready]) -> Result<Vec<EmailAttachment>, Failure> {
    let (mut attachments, mut size) = (Vec::new(), 0);
    for file in files {
        size += std::fs::metadata(file.made.path()).map_err(disk_failure)?.len();
        if size > limits::REPORT_MAIL_BYTES {
            return Err(Failure::permanent("too large to send by e-mail; set `folder` or use longer intervals"));
        }
        attachments.push(EmailAttachment {
            name: file.name.clone(),
            kind: file.kind,
            bytes: tokio::fs::read(file.made.path()).await.map_err(disk_failure)?,
        });
    }
    Ok(attachments)
}

fn disk_failure(error: impl std::fmt::Display) -> Failure {
    Failure::provider(format!("report directory: {error}"))
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;
    use strowger_model::site::ReportSpec;

    use super::*;

    /// 1 November 2026, which has 25 hours in New York.
    fn day() -> Due {
        let report = Due {
            tenant: "t".into(),
            name: "daily".into(),
            spec: ReportSpec {
                every: ReportEvery::Day,
                email: vec!["boss@example.com".to_owned()],
                ..ReportSpec::default()
            },
            zone: TimeZone::get("America/New_York").expect("valid time zone"),
            from: TimeMs(0),
            to: TimeMs(0),
        };
        report.containing(TimeMs(1_793_548_800_000)).expect("a day")
    }

    #[test]
    fn a_job_keeps_its_period_when_the_schedule_changes() {
        let (day, mut changed) = (day(), day());
        changed.spec.every = ReportEvery::Week;
        let found = period_of(&job_of(&day), &changed).expect("a period");
        assert_eq!((found.from, found.to), (day.from, day.to));
        changed.zone = TimeZone::UTC;
        let found = period_of(&job_of(&day), &changed).expect("a period");
        assert_eq!(found.period(), "2026-11-01");
    }

    #[test]
    fn a_restore_holds_only_periods_that_may_have_been_mailed() {
        let (mut state, mut day) = (State::default(), day());
        let hold = &mut state.meta.restore_hold;
        hold.work.insert(strowger_model::operations::restore_hold::HeldWork::Notifications);
        hold.at = day.to;
        let next = day.clone().containing(day.to).expect("a day");
        assert!(is_held(&state, &day) && !is_held(&state, &next));
        day.spec.email.clear();
        assert!(!is_held(&state, &day));
    }
}
