//! Webhooks: a job queue over the event log.
//!
//! The replicated cursor stays before the oldest unsettled event. A new leader redelivers the events after it, with the
//! same ids.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strowger_model::command::Command;
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, NodeId, TenantId, WebhookName};
use strowger_model::operations::dead_letter::{DeadLetterChange, Delivery};
use strowger_model::operations::event::{EventRow, event_key, event_position};
use strowger_model::operations::job::{EXPIRED, QueueId};
use strowger_model::operations::job_cursor::{ClusterJob, JobCursor};
use strowger_model::ports::Table;
use strowger_model::site::WebhookSpec;
use strowger_platform::masking::Mask;
use strowger_platform::operator_error::code;
use strowger_service::call::cdr_search;
use strowger_service::security::access_scope::{AccessScope, EventScopeFilter, event_id};
use strowger_service::{NodeContext, view};
use tokio::time::Instant;

use crate::delivery::dead_letters;
use crate::delivery::http_post::{WebhookClient, WebhookMessage};
use crate::jobs::{Attempt, Batch, Failure, Fetch, Job, JobKind, Outcome, Queue, Spec, Verdict, commit};
use crate::notifications::limits;

/// An event's log index, and its position within that entry.
type Position = (u64, u32);

/// Delivers events while this node leads.
pub async fn run(context: Arc<NodeContext>) {
    crate::jobs::run_on_leader(context, hooks, WebhookQueue::new).await;
}

#[derive(Clone, PartialEq, Eq)]
struct Hook {
    tenant: TenantId,
    name: WebhookName,
    spec: WebhookSpec,
    /// `None` if no secret was committed for this URL.
    secret: Option<String>,
}

fn hooks(context: &NodeContext) -> Vec<Hook> {
    let Ok(site) = context.site() else {
        return Vec::new();
    };
    let hooks = site.webhooks.iter().map(|(name, spec)| Hook {
        tenant: site.tenant.clone(),
        name: name.clone(),
        spec: spec.clone(),
        secret: context.vault.webhook_secret(&*context.cluster.rows(), &site.tenant, (name, spec.url.as_str())),
    });
    hooks.collect()
}

impl Hook {
    fn client(&self, context: &NodeContext) -> Result<WebhookClient, String> {
        let credential = context.credential(&self.tenant, format!("webhook:{}", self.name));
        Ok(WebhookClient::from_spec(&self.spec, self.secret.as_deref())?.with_credential(credential))
    }
}

struct WebhookQueue {
    context: Arc<NodeContext>,
    id: QueueId,
    hook: Hook,
    client: Result<Arc<WebhookClient>, Failure>,
    feed: Mutex<Feed>,
}

struct Feed {
    filter: EventScopeFilter,
    read_to: Position,
    /// Maps each unsettled event's position to that of the preceding event, which is as far as the cursor may advance.
    unsettled: BTreeMap<Position, Position>,
    /// The last event of a subscribed type.
    last_subscribed: Position,
    committed_at: Instant,
}

impl Queue for WebhookQueue {
    fn spec(&self) -> Spec {
        let concurrency = self.hook.spec.concurrency.unwrap_or(1) as usize;
        let alarm = format!("cannot deliver events to webhook {}", self.hook.name);
        Spec {
            concurrency,
            is_totally_ordered: concurrency == 1,
            debounce: limits::WEBHOOK_DEBOUNCE,
            ..Spec::new(
                JobKind::Webhook,
                &self.id.target,
                alarm,
                "check the receiver; delivery is retried automatically. If it refuses one event, which holds up the later ones, find that with `strowger job list` and skip it with `strowger job discard ID`",
            )
        }
    }

    async fn fetch(&self, fetch: Fetch<'_>) -> Result<Batch, Failure> {
        let Some(cursor) = self.cursor() else {
            return Ok(Batch::default());
        };
        let mut batch = self.read_events(cursor, fetch.limit);
        let resent = self.requeued_dead_letters().into_iter().filter(|job| !fetch.contains(&job.item));
        batch.jobs.extend(resent.take(fetch.limit - batch.jobs.len()));
        batch.next_fetch_in = batch.next_fetch_in.or(self.commit_cursor().await);
        Ok(batch)
    }

    async fn run(&self, job: &Job, _: &Attempt) -> Result<Outcome, Failure> {
        let (position, mut event) = self.event(job).ok_or_else(|| Failure::permanent(EXPIRED))?;
        {
            let mut feed = self.feed.lock();
            self.refresh_scope(&mut feed.filter);
            // The state machine copies events without knowing which of them the client may see.
            if !feed.unsettled.contains_key(&position) && !self.is_visible(&mut feed.filter, position, &event) {
                return Ok(Outcome::Obsolete);
            }
            event = feed.filter.without_foreign_author(&self.context.state.read(), event);
        }
        let is_late = self.context.now().since(event.at) >= limits::WEBHOOK_SLOW_MS;
        let message = self.message(position, event).ok_or_else(|| Failure::permanent("cannot encode the event"))?;
        let client = self.client.clone()?;
        let sent = strowger_supervisor::blocking(move || client.send(&message)).await;
        self.report_lag(is_late && sent.is_ok() && self.feed.lock().unsettled.contains_key(&position));
        sent.map(|()| Outcome::Delivered)
    }

    async fn settle(&self, job: &Job, verdict: &Verdict) -> bool {
        let has_row = self.id.row(&*self.context.cluster.rows(), &job.item).is_some();
        let is_stored = if let (Verdict::Failed(reason), false) = (verdict, has_row)
            && let Some((position, event)) = self.event(job)
        {
            let delivery = Delivery::Event {
                webhook: self.hook.name.clone(),
                client: self.hook.spec.client.clone(),
                position,
                event,
            };
            dead_letters::add(&self.context, &self.hook.tenant, delivery, reason).await
        } else if let Some((id, _)) = self.find_dead_letter(job) {
            commit(&self.context, &Command::DeadLetters(DeadLetterChange::Remove(vec![id]))).await
        } else {
            true
        };
        if let Some(position) = job.event_position().filter(|_| is_stored) {
            self.feed.lock().unsettled.remove(&position);
            self.commit_cursor().await;
        }
        is_stored
    }
}

impl WebhookQueue {
    fn new(context: Arc<NodeContext>, hook: Hook) -> Self {
        Self {
            id: QueueId::new(JobKind::Webhook, hook.name.as_str()),
            client: hook.client(&context).map(Arc::new).map_err(Failure::provider),
            feed: Mutex::new(Feed {
                filter: EventScopeFilter::new(AccessScope::Everything, String::new(), true),
                read_to: (0, 0),
                unsettled: BTreeMap::new(),
                last_subscribed: (0, 0),
                committed_at: Instant::now(),
            }),
            context,
            hook,
        }
    }

    fn cursor(&self) -> Option<Position> {
        let key = (self.hook.tenant.clone(), ClusterJob::Webhook(self.hook.name.clone()));
        self.context.state.read().progress.get(&key).map(|row| (row.done, row.part))
    }

    fn read_events(&self, cursor: Position, limit: usize) -> Batch {
        let (mut feed, limit) = (self.feed.lock(), limit.min(limits::EVENTS_PER_READ));
        feed.read_to = feed.read_to.max(cursor);
        let after = event_key(feed.read_to.0, feed.read_to.1);
        let page = self.context.cluster.rows().scan(Table::Event, &[], Some(&after), limit);
        let mut batch = Batch { jobs: Vec::new(), next_fetch_in: (page.len() == limit).then_some(Duration::ZERO) };
        if !page.is_empty() {
            self.refresh_scope(&mut feed.filter);
        }
        for (position, value) in page.iter().filter_map(|(key, value)| Some((event_position(key)?, value))) {
            let before = std::mem::replace(&mut feed.read_to, position);
            let Some(event) = decode_row::<EventRow>(value) else {
                continue;
            };
            // The filter is stateful, so it must see every event, including those that the webhook does not subscribe
            // to.
            let is_visible = self.is_visible(&mut feed.filter, position, &event);
            if self.hook.spec.subscribes_to(&event.kind) {
                feed.last_subscribed = position;
                if is_visible {
                    feed.unsettled.insert(position, before);
                    batch.jobs.push(Job::for_event(position, &event));
                }
            }
        }
        if feed.unsettled.is_empty() {
            self.report_lag(false);
        }
        batch
    }

    /// Commits the cursor if that is due. Returns the delay after which to call again.
    async fn commit_cursor(&self) -> Option<Duration> {
        let cursor = self.cursor()?;
        let (done, part) = {
            let mut feed = self.feed.lock();
            let settled = feed.unsettled.values().next().copied().unwrap_or(feed.read_to);
            // Unsubscribed events are cheap to skip again, so they need no prompt checkpoint.
            let urgent =
                (settled > cursor && feed.last_subscribed > cursor).then_some(limits::WEBHOOK_CHECKPOINT_INTERVAL);
            let elapsed = feed.committed_at.elapsed();
            if settled <= cursor || elapsed < urgent.unwrap_or(limits::WEBHOOK_IDLE_CHECKPOINT_INTERVAL) {
                return urgent.map(|interval| interval.saturating_sub(elapsed));
            }
            feed.committed_at = Instant::now();
            settled
        };
        let command = Command::JobProgress(JobCursor {
            tenant: self.hook.tenant.clone(),
            job: ClusterJob::Webhook(self.hook.name.clone()),
            done,
            part,
            node: NodeId(self.context.cluster.node()),
        });
        commit(&self.context, &command).await;
        Some(limits::WEBHOOK_CHECKPOINT_INTERVAL)
    }

    fn refresh_scope(&self, filter: &mut EventScopeFilter) {
        if let Some(client) = &self.hook.spec.client {
            filter.set_scope(AccessScope::for_client(&self.context.state.read(), client));
        }
    }

    fn is_visible(&self, filter: &mut EventScopeFilter, (index, part): Position, event: &EventRow) -> bool {
        if self.hook.spec.client.is_none() {
            return true;
        }
        let call = ended_call(event).or_else(|| filter.call_needing_cdr(event));
        match call.and_then(|call| cdr_search::find_by_call(&*self.context.cluster.rows(), call)) {
            Some((_, row)) => filter.can_view_with_cdr(&row, event),
            None => filter.can_view(&self.context.state.read(), event_id(&event_key(index, part)), event),
        }
    }

    /// Jobs for the dead letters, stored in the feature level 2 format, that an operator has queued for redelivery.
    fn requeued_dead_letters(&self) -> Vec<Job> {
        let state = self.context.state.read();
        let queued = state.dead_letters.values().filter(|row| row.is_resending && state.can_resend(row));
        let jobs = queued.filter_map(|row| match &row.delivery {
            Delivery::Event { webhook, position, event, .. } if *webhook == self.hook.name => {
                Some(Job::for_event(*position, event))
            }
            Delivery::Event { .. } | Delivery::Call { .. } => None,
        });
        jobs.take(limits::EVENTS_PER_READ).collect()
    }

    fn find_dead_letter(&self, job: &Job) -> Option<(u64, EventRow)> {
        let (state, job_position) = (self.context.state.read(), job.event_position()?);
        state.dead_letters.values().find_map(|row| match &row.delivery {
            Delivery::Event { webhook, position, event, .. }
                if *position == job_position && *webhook == self.hook.name =>
            {
                Some((row.id, event.clone()))
            }
            Delivery::Event { .. } | Delivery::Call { .. } => None,
        })
    }

    /// Loads a job's event from the event log, or else from the copy in its job row or dead letter.
    fn event(&self, job: &Job) -> Option<(Position, EventRow)> {
        let (rows, (index, part)) = (self.context.cluster.rows(), job.event_position()?);
        let event = rows
            .get(Table::Event, &event_key(index, part))
            .and_then(|value| decode_row(&value))
            .or_else(|| self.id.row(&*rows, &job.item)?.event)
            .or_else(|| Some(self.find_dead_letter(job)?.1))?;
        Some(((index, part), event))
    }

    fn message(&self, (index, part): Position, event: EventRow) -> Option<WebhookMessage> {
        let record = ended_call(&event).and_then(|call| cdr_search::find_by_call(&*self.context.cluster.rows(), call));
        // A restored cluster reuses log positions, so the id also includes the event's time.
        let id = format!("{index}-{part}-{}", event.at.0);
        let mut event = view::operations::event(&event_key(index, part), event)?;
        // A client's webhook gets no events about customers.
        if self.hook.spec.client.is_some() && event.kind.starts_with("call.") {
            event.fields.remove("customer");
        }
        if let Some((key, row)) = record {
            let record = serde_json::to_value(view::call::cdr(&key, &row)).ok()?;
            event.fields.insert("record".to_owned(), record);
        }
        let mask = Mask::new(self.hook.spec.privacy, self.context.site().ok());
        let body = mask.redact_json(serde_json::to_string(&event).ok()?);
        let body = if self.hook.spec.otlp {
            super::otlp::request(&serde_json::from_str(&body).ok()?).to_string()
        } else {
            body
        };
        Some(WebhookMessage { id, body })
    }

    fn report_lag(&self, is_late: bool) {
        let (alarms, key) = (&self.context.alarms, format!("{} lag", self.hook.name));
        if !is_late {
            return alarms.clear(code::WEBHOOK_DOWN, &key);
        }
        let what = format!("webhook {} is more than an hour behind", self.hook.name);
        alarms.warning(code::WEBHOOK_DOWN, key, what, "raise its `concurrency`, or speed up the receiver");
    }
}

impl Drop for WebhookQueue {
    fn drop(&mut self) {
        self.report_lag(false);
    }
}

fn ended_call(event: &EventRow) -> Option<CallId> {
    (event.kind == "call.ended").then(|| event.entity.parse().ok())?
}
