//! Lists, retries and discards background jobs by filter.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::Query;
use strowger_api as api;
use strowger_model::command::{Command, Reply};
use strowger_model::ids::CampaignName;
use strowger_model::operations::dead_letter::DeadLetterChange;
use strowger_model::operations::job::{JOB_BATCH, Job, JobChange, JobKind, JobState, QueueId};
use strowger_model::time::TimeMs;
use strowger_service::NodeContext;
use strowger_service::commit::{audit_request, unexpected_reply, wait_applied};
use strowger_service::error::{ApiError, Body};
use strowger_service::operations::job_inventory::{Inventory, JobEntry, read_jobs};
use strowger_service::reader::Unscoped;
use strowger_service::security::principal::set_audit_target;
use strowger_service::view::operations::jobs as view;

use crate::api::call::cdrs::parse_range;

/// Maximum entries in a list, since it is built in memory.
pub(super) const LISTED_MAX: usize = 10_000;
const LISTED_DEFAULT: usize = 100;
const STATES: [JobState; 5] =
    [JobState::Pending, JobState::Retrying, JobState::Running, JobState::Failed, JobState::Unknown];

pub async fn list(
    Unscoped(context): Unscoped,
    Query(mut query): Query<api::JobFilter>,
) -> Result<Json<Vec<api::Job>>, ApiError> {
    if *query.limit.get_or_insert(LISTED_DEFAULT) > LISTED_MAX {
        return Err(ApiError::bad_request(
            format!("limit exceeds {LISTED_MAX}"),
            "narrow the filter, or count with `strowger job status`",
        ));
    }
    let filter = Filter::parse(&context, query, &STATES)?;
    read_jobs(&context, move |jobs| {
        let entries: Vec<JobEntry> = filter.select(jobs);
        Json(entries.into_iter().map(|entry| view::job(jobs.with_campaign(entry))).collect())
    })
    .await
}

pub async fn status(Unscoped(context): Unscoped) -> Result<Json<Vec<api::JobQueue>>, ApiError> {
    let state = context.state.clone();
    read_jobs(&context, move |jobs| {
        let queues = jobs.queues().into_iter().map(|id| {
            let mut queue = view::queue(&state.read(), &id);
            queue.pending = jobs.jobs(&id, true).count() as u64;
            for entry in jobs.jobs(&id, false) {
                queue.failed += u64::from(entry.status.state == JobState::Failed);
                queue.unknown += u64::from(entry.status.state == JobState::Unknown);
            }
            queue
        });
        Json(queues.filter(|queue| queue.pending + queue.failed + queue.unknown > 0 || queue.error.is_some()).collect())
    })
    .await
}

pub async fn retry(
    Unscoped(context): Unscoped,
    Body(query): Body<api::JobFilter>,
) -> Result<Json<api::JobsChanged>, ApiError> {
    let selection = select(&context, query, &[JobState::Failed, JobState::Retrying]).await?;
    selection.commit(&context, true).await.map(Json)
}

pub async fn discard(
    Unscoped(context): Unscoped,
    Body(query): Body<api::JobFilter>,
) -> Result<Json<api::JobsChanged>, ApiError> {
    let selection = select(&context, query, &[JobState::Failed]).await?;
    selection.commit(&context, false).await.map(Json)
}

async fn select(
    context: &Arc<NodeContext>,
    query: api::JobFilter,
    default_states: &[JobState],
) -> Result<Selection, ApiError> {
    let filter = Filter::parse(context, query, default_states)?;
    let (terms, id) = (filter.terms.join(" "), filter.query.id.clone());
    if terms.is_empty() && filter.query.all != Some(true) {
        return Err(ApiError::bad_request("no jobs are selected", "give an id or a filter, or confirm with --all"));
    }
    set_audit_target(if terms.is_empty() { "all" } else { &terms });
    let target = filter.query.target.clone();
    let (mut selection, queues): (Selection, Vec<QueueId>) =
        read_jobs(context, move |jobs| (filter.select(jobs), filter.queues(jobs))).await?;
    if let Some(id) = id.filter(|_| selection.count == 0) {
        return Err(ApiError::not_found(format!("job {id}")));
    }
    if let Some(target) = target.filter(|_| queues.is_empty()) {
        return Err(ApiError::not_found(format!("job target {target}")));
    }
    // Include paused queues, so that a retry probes them even if none of their jobs has been attempted yet.
    let state = context.state.read();
    selection.paused = queues.into_iter().filter(|id| state.has_level(3) && view::queue(&state, id).paused).collect();
    Ok(selection)
}

/// Checks that the campaign is known. A removed campaign is accepted too, since it keeps its row and may still have
/// jobs.
fn check_campaign(context: &NodeContext, name: &str) -> Result<(), ApiError> {
    let site = context.site()?;
    let configured = site.records.campaigns.keys().map(CampaignName::as_str);
    let key = (site.tenant.clone(), CampaignName::from(name));
    if site.campaign(&key.1).is_some() || context.state.read().campaigns.contains_key(&key) {
        return Ok(());
    }
    Err(ApiError::unknown_name("campaign", name, configured))
}

struct Filter {
    query: api::JobFilter,
    /// The filter fields that were set, for the audit log.
    terms: Vec<String>,
    states: Vec<JobState>,
    period: std::ops::Range<TimeMs>,
}

impl Filter {
    fn parse(context: &NodeContext, mut query: api::JobFilter, default_states: &[JobState]) -> Result<Self, ApiError> {
        let (kinds, states) = (JobKind::ALL.map(JobKind::as_str), STATES.map(JobState::as_str));
        let fields: [(&str, &Option<String>, &[&str]); 8] = [
            ("id", &query.id, &[]),
            ("kind", &query.kind, &kinds),
            ("target", &query.target, &[]),
            ("state", &query.state, &states),
            ("campaign", &query.campaign, &[]),
            ("from", &query.from, &[]),
            ("to", &query.to, &[]),
            ("error", &query.error, &[]),
        ];
        let mut terms = Vec::new();
        for (name, value, choices) in fields {
            let Some(value) = value.as_deref() else {
                continue;
            };
            if value.trim().is_empty() {
                return Err(ApiError::bad_request(format!("`{name}` is empty"), "give a value, or omit the filter"));
            }
            if !choices.is_empty() && !choices.contains(&value) {
                return Err(ApiError::invalid_choice(format!("invalid job {name} {value:?}"), choices));
            }
            terms.push(match name {
                "error" => format!("error={}", strowger_platform::external_error::redact(value)),
                _ => format!("{name}={value}"),
            });
        }
        if let Some(name) = &query.campaign {
            check_campaign(context, name)?;
        }
        let zone = context.zone();
        query.error = query.error.map(|text| text.to_lowercase());
        Ok(Self {
            terms,
            states: match query.state.as_deref().and_then(JobState::from_name) {
                Some(JobState::Pending) => vec![JobState::Pending, JobState::Retrying],
                Some(state) => vec![state],
                None if query.id.is_some() => STATES.to_vec(),
                None => default_states.to_vec(),
            },
            period: parse_range(query.from.as_deref(), query.to.as_deref(), &zone)?,
            query,
        })
    }

    fn queues(&self, jobs: Inventory<'_>) -> Vec<QueueId> {
        let api::JobFilter { id, kind, target, .. } = &self.query;
        let matches = |queue: &QueueId| {
            kind.as_ref().is_none_or(|kind| kind == queue.kind.as_str())
                && target.as_ref().is_none_or(|name| {
                    *name == queue.target || queue.target.split_once(':').is_some_and(|(_, account)| account == name)
                })
                && id.as_ref().is_none_or(|id| id.starts_with("dl_") || id.starts_with(&format!("{queue}/")))
        };
        jobs.queues().into_iter().filter(matches).collect()
    }

    fn select<T: FromIterator<JobEntry>>(&self, jobs: Inventory<'_>) -> T {
        let (queues, query) = (self.queues(jobs), &self.query);
        [false, true]
            .into_iter()
            .filter(|is_open| self.states.iter().any(|state| state.is_open() == *is_open))
            .flat_map(|is_open| queues.iter().flat_map(move |queue| jobs.jobs(queue, is_open)))
            .filter(|entry| {
                self.states.contains(&entry.status.state)
                    && self.period.contains(&entry.at)
                    && query.id.as_ref().is_none_or(|id| *id == entry.id() || query.id == entry.dead_letter_id())
                    && query.error.as_ref().is_none_or(|text| entry.status.error.to_lowercase().contains(text))
            })
            .filter_map(|entry| match query.campaign {
                None => Some(entry),
                Some(_) => Some(jobs.with_campaign(entry)).filter(|entry| entry.campaign == query.campaign),
            })
            .take(query.limit.unwrap_or(usize::MAX))
            .collect()
    }
}

/// The ids of the jobs to change.
#[derive(Default)]
pub(super) struct Selection {
    pub count: u64,
    /// A dead letter whose target or content is gone.
    pub unretryable: Option<String>,
    jobs: BTreeMap<QueueId, Vec<Job>>,
    /// Dead letters in the legacy format of feature level 2, each with whether it can be retried.
    legacy: Vec<(u64, bool)>,
    paused: Vec<QueueId>,
}

impl FromIterator<JobEntry> for Selection {
    fn from_iter<I: IntoIterator<Item = JobEntry>>(entries: I) -> Self {
        let mut selection = Self::default();
        for entry in entries {
            selection.count += 1;
            if !entry.can_retry {
                selection.unretryable = entry.dead_letter_id();
            }
            match entry.dead_letter.filter(|_| entry.is_legacy) {
                Some(id) => selection.legacy.push((id, entry.can_retry)),
                None => selection.jobs.entry(entry.queue).or_default().push(entry.status.job),
            }
        }
        selection
    }
}

impl Selection {
    /// Retries or discards in batches, so that no log entry delays calls.
    pub async fn commit(self, context: &NodeContext, is_retry: bool) -> Result<api::JobsChanged, ApiError> {
        let (mut count, mut last_index) = (0, 0);
        let mut batches: Vec<(&QueueId, &[Job])> = Vec::new();
        for (queue, jobs) in &self.jobs {
            batches.extend(jobs.chunks(JOB_BATCH).map(|batch| (queue, batch)));
        }
        for queue in &self.paused {
            if is_retry && !self.jobs.contains_key(queue) {
                batches.push((queue, &[]));
            }
        }
        if !batches.is_empty() {
            context.require_level(3, "retrying or discarding these jobs")?;
        } else if self.legacy.is_empty() {
            audit_request(context).await?;
        }
        for (queue, batch) in batches {
            let change = if is_retry { JobChange::Retry(batch.to_vec()) } else { JobChange::Discard(batch.to_vec()) };
            match context.commit(&Command::Jobs(queue.clone(), change)).await? {
                Reply::Jobs { changed, index } => (count, last_index) = (count + changed, index),
                reply => return Err(unexpected_reply(&reply)),
            }
        }
        let legacy: Vec<u64> =
            self.legacy.iter().filter(|(_, can_retry)| *can_retry || !is_retry).map(|(id, _)| *id).collect();
        for batch in legacy.chunks(JOB_BATCH) {
            let change = if is_retry {
                DeadLetterChange::Resend(batch.to_vec())
            } else {
                DeadLetterChange::Remove(batch.to_vec())
            };
            context.commit(&Command::DeadLetters(change)).await?;
            count += batch.len() as u64;
        }
        let applied = context.cluster.applied();
        wait_applied(context, |state| {
            *applied.borrow() >= last_index
                && (is_retry || legacy.iter().all(|id| !state.dead_letters.contains_key(id)))
        })
        .await;
        Ok(api::JobsChanged { count, skipped: self.count - count })
    }
}
