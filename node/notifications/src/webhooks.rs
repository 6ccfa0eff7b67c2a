//! Sends the events of the exchange to other programs: the `[[webhook]]`s of the site.
//!
//! The leader sends them, to each address one after the other, and notes in the state how far it has
//! come. If it dies, the next leader goes on from there: nothing is lost, and the few events sent since
//! the last note come a second time, with the same ids.

use std::sync::Arc;
use std::time::Duration;

use strowger_core::ids::{CallId, NodeId, TenantId, WebhookName};
use strowger_core::operations::dead_letter::{DeadLetterChange, Delivery};
use strowger_core::operations::event::{EventRow, event_key, event_position};
use strowger_core::operations::progress::{ClusterJob, JobCursor};
use strowger_core::ports::Table;
use strowger_core::site::WebhookSpec;
use strowger_core::state::command::Command;
use strowger_core::state::decode_row;
use strowger_delivery::dead_letters;
use strowger_delivery::http_post::{WebhookClient, WebhookMessage, WebhookResponse};
use strowger_platform::alarms::Severity;
use strowger_platform::egress::signing_key;
use strowger_platform::fault::code;
use strowger_platform::http_client::parse_ca_certificates;
use strowger_platform::masking::Mask;
use strowger_service::call::cdr_search;
use strowger_service::security::access_scope::{AccessScope, EventScopeFilter, event_id};
use strowger_service::{NodeContext, view};
use tokio::time::{Instant, MissedTickBehavior, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::limits;

/// A webhook of the site in force.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Hook {
    tenant: TenantId,
    name: WebhookName,
    spec: WebhookSpec,
    /// `None` if no secret was committed for this address.
    secret: Option<String>,
}

/// Sends events to the webhooks of the site for ever, as long as this node leads.
pub async fn run(context: Arc<NodeContext>) {
    let mut turns: Vec<(Hook, AbortOnDropHandle<()>)> = Vec::new();
    let mut every = tokio::time::interval(limits::WEBHOOK_LOOK);
    every.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        if turns.is_empty() {
            context
                .until_configured(|site| !site.webhooks.is_empty())
                .await;
        }
        every.tick().await;
        let hooks = hooks(&context);
        turns.retain(|(hook, turn)| hooks.contains(hook) && !turn.is_finished());
        for hook in hooks {
            if turns.iter().any(|(own, _)| *own == hook) {
                continue;
            }
            let (node, own) = (Arc::clone(&context), hook.clone());
            let start = move || {
                let hook = own.clone();
                Arc::clone(&node).run_job("webhooks", move |context| {
                    Sender {
                        context,
                        hook: hook.clone(),
                    }
                    .run()
                })
            };
            let sender = strowger_supervisor::run(format!("webhook:{}", hook.name), start);
            let turn = AbortOnDropHandle::new(tokio::spawn(sender));
            turns.push((hook, turn));
        }
    }
}

/// The webhooks to which this node sends. Only the leader has any, and only once it knows how far earlier
/// leaders have come.
fn hooks(context: &NodeContext) -> Vec<Hook> {
    let cluster = &context.cluster;
    if !cluster.is_caught_up_leader() || !cluster.lease_valid() {
        return Vec::new();
    }
    let mut hooks = Vec::new();
    for row in context.state.read().sites.values() {
        let all = row.site.webhooks.iter();
        hooks.extend(all.map(|(name, spec)| Hook {
            tenant: row.site.tenant.clone(),
            name: name.clone(),
            spec: spec.clone(),
            secret: None,
        }));
    }
    let rows = cluster.rows();
    for hook in &mut hooks {
        let place = (&hook.name, hook.spec.url.as_str());
        hook.secret = context.vault.webhook_secret(&*rows, &hook.tenant, place);
    }
    hooks
}

/// How far a sender has come.
struct Place {
    /// The key of the last event that needs no more sending.
    at: Vec<u8>,
    /// The one of which the state knows that.
    noted: Vec<u8>,
    noted_at: Instant,
    /// An event was sent since then.
    has_sent: bool,
}

impl Place {
    /// True if the state should know of it now. Events that were only passed over may well be passed over
    /// again.
    fn is_due(&self) -> bool {
        let pause = match self.has_sent {
            true => limits::WEBHOOK_NOTE,
            false => limits::WEBHOOK_NOTE_IDLE,
        };
        self.at != self.noted && self.noted_at.elapsed() >= pause
    }
}

/// Sends the events of one webhook.
struct Sender {
    context: Arc<NodeContext>,
    hook: Hook,
}

impl Drop for Sender {
    fn drop(&mut self) {
        // If the fault is still there, the next leader finds it out.
        let name = self.hook.name.as_str();
        self.context.conditions.clear(code::WEBHOOK_DOWN, name);
    }
}

impl Sender {
    async fn run(self) {
        let duty = ClusterJob::Webhook(self.hook.name.clone());
        let key = (self.hook.tenant.clone(), duty);
        let begin = {
            let state = self.context.state.read();
            let row = state.progress.get(&key);
            row.map(|row| event_key(row.done, row.part).to_vec())
        };
        let post = match self.post() {
            Ok(post) => Arc::new(post),
            Err(why) => {
                self.tell(&why);
                // The next site, or its secret, ends this.
                return std::future::pending().await;
            }
        };
        let Some(begin) = begin else { return };
        let mut place = Place {
            at: begin.clone(),
            noted: begin,
            noted_at: Instant::now(),
            has_sent: false,
        };
        let client = self.hook.spec.client.as_ref();
        let mut watch =
            client.map(|_| EventScopeFilter::new(AccessScope::Everything, String::new(), true));
        let mut applied = self.context.cluster.applied();
        let mut resent_at = Instant::now();
        loop {
            // Mark first, then read: nothing that is applied meanwhile is missed.
            applied.mark_unchanged();
            while self.portion(&post, &mut place, &mut watch).await {}
            if resent_at.elapsed() >= limits::WEBHOOK_NOTE {
                self.resend(&post, &mut place).await;
                resent_at = Instant::now();
            }
            self.context
                .conditions
                .clear(code::WEBHOOK_DOWN, self.hook.name.as_str());
            // The pause ends in any case, so that the state learns how far this has come.
            if let Ok(Err(_)) = timeout(limits::WEBHOOK_NOTE, applied.changed()).await {
                return;
            }
            if place.is_due() {
                self.note(&mut place).await;
            }
        }
    }

    fn post(&self) -> Result<WebhookClient, String> {
        let spec = &self.hook.spec;
        let key = self.hook.secret.as_deref().and_then(signing_key);
        let key = key.ok_or("secret missing; reapply the site file with its secret files")?;
        let authorities = parse_ca_certificates(spec.authorities.as_deref().unwrap_or_default())?;
        let credential = self
            .context
            .credential(&self.hook.tenant, format!("webhook:{}", self.hook.name));
        Ok(
            WebhookClient::new(&spec.url, key, spec.inside, &authorities)
                .with_credential(credential),
        )
    }

    /// Sends the next events. True when there may be more.
    async fn portion(
        &self,
        post: &Arc<WebhookClient>,
        place: &mut Place,
        watch: &mut Option<EventScopeFilter>,
    ) -> bool {
        if let (Some(watch), Some(client)) = (watch.as_mut(), &self.hook.spec.client) {
            watch.set_scope(AccessScope::for_client(&self.context.state.read(), client));
        }
        let rows = self.context.cluster.rows();
        let page = rows.scan(Table::Event, &[], Some(&place.at), limits::EVENTS_PER_READ);
        let full = page.len() == limits::EVENTS_PER_READ;
        for (key, value) in page {
            let event = decode_row::<EventRow>(&value);
            if let Some(event) = event.filter(|event| self.is_wanted(&key, event, watch.as_mut())) {
                let event = match watch {
                    Some(watch) => watch.without_foreign_author(&self.context.state.read(), event),
                    None => event,
                };
                let is_slow = self.context.now() >= event.at.plus(limits::WEBHOOK_SLOW_MS);
                self.deliver(post, &key, event, place).await;
                if is_slow {
                    self.tell("delivery is more than an hour behind");
                }
                place.has_sent = true;
            }
            place.at = key;
            if place.is_due() {
                self.note(place).await;
            }
        }
        full
    }

    /// True if this webhook subscribes to the event, and its client may see it.
    fn is_wanted(
        &self,
        key: &[u8],
        event: &EventRow,
        watch: Option<&mut EventScopeFilter>,
    ) -> bool {
        // The watch follows every event, subscribed or not.
        let is_visible = watch.is_none_or(|watch| {
            let call = ended_call(event).or_else(|| watch.call_needing_cdr(event));
            match call
                .and_then(|call| cdr_search::find_by_call(&*self.context.cluster.rows(), call))
            {
                Some((_, row)) => watch.sees_with_cdr(&row, event),
                None => watch.sees(&self.context.state.read(), event_id(key), event),
            }
        });
        is_visible && self.hook.spec.subscribes_to(&event.kind)
    }

    /// Sends the dead letters that an operator has queued.
    async fn resend(&self, post: &Arc<WebhookClient>, place: &mut Place) {
        loop {
            let next = {
                let state = self.context.state.read();
                let mut queued = state
                    .dead_letters
                    .values()
                    .filter(|row| row.is_resending && state.can_resend(row));
                let receiver = ("webhook", self.hook.name.as_str());
                let own = queued.find(|row| {
                    row.tenant == self.hook.tenant && row.delivery.receiver() == receiver
                });
                own.map(|row| (row.id, row.delivery.clone()))
            };
            let Some((
                id,
                Delivery::Event {
                    position, event, ..
                },
            )) = next
            else {
                return;
            };
            let key = event_key(position.0, position.1);
            match self.deliver(post, &key, event, place).await {
                Some(WebhookResponse::Taken) => {
                    let command = Command::DeadLetters(DeadLetterChange::Remove(vec![id]));
                    if self
                        .context
                        .commands
                        .propose(&command, limits::COMMIT_DEADLINE)
                        .await
                        .is_err()
                    {
                        return;
                    }
                }
                Some(WebhookResponse::Rejected(_)) => {}
                None => return,
            }
        }
    }

    fn message(&self, key: &[u8], event: EventRow) -> Option<WebhookMessage> {
        let record = ended_call(&event)
            .and_then(|call| cdr_search::find_by_call(&*self.context.cluster.rows(), call));
        let (index, part) = event_position(key)?;
        // A cluster that was founded from a backup counts its events anew.
        let id = format!("{index}-{part}-{}", event.at.0);
        let mut event = view::operations::event(key, event)?;
        if let Some((key, row)) = record {
            let record = serde_json::to_value(view::call::cdr(&key, &row)).ok()?;
            event.fields.insert("record".to_owned(), record);
        }
        let site = self.context.state.read().site(&self.hook.tenant).cloned();
        let mask = Mask::new(self.hook.spec.shows, site);
        let body = mask.redact_json(serde_json::to_string(&event).ok()?);
        Some(WebhookMessage { id, body })
    }

    /// Sends an event with exponential backoff, until it is accepted or on the dead-letter list.
    async fn deliver(
        &self,
        post: &Arc<WebhookClient>,
        key: &[u8],
        event: EventRow,
        place: &mut Place,
    ) -> Option<WebhookResponse> {
        let (at, message) = (event.at, self.message(key, event.clone())?);
        let delivery = Delivery::Event {
            webhook: self.hook.name.clone(),
            client: self.hook.spec.client.clone(),
            position: event_position(key)?,
            event,
        };
        let name = self.hook.name.as_str();
        let mut pause = limits::WEBHOOK_REST;
        loop {
            let (post, own) = (Arc::clone(post), message.clone());
            let sent = tokio::task::spawn_blocking(move || post.send(&own)).await;
            let why = match sent.unwrap_or_else(|why| Err(why.to_string())) {
                Ok(WebhookResponse::Taken) => return Some(WebhookResponse::Taken),
                Ok(WebhookResponse::Rejected(reason)) => match dead_letters::add(
                    &self.context,
                    &self.hook.tenant,
                    delivery.clone(),
                    &reason,
                )
                .await
                {
                    Ok(()) => return Some(WebhookResponse::Rejected(reason)),
                    Err(why) => why,
                },
                Err(why) => why,
            };
            tracing::debug!(webhook = name, why, "retrying webhook delivery");
            if self.context.now() >= at.plus(limits::WEBHOOK_LATE_MS) {
                self.tell(&why);
            }
            if place.has_sent && place.at != place.noted {
                // This may take long. If the node dies meanwhile, those before are not sent again.
                self.note(place).await;
            }
            sleep(spread(pause)).await;
            pause = pause.saturating_mul(2).min(limits::WEBHOOK_REST_MAX);
        }
    }

    /// Notes for all nodes how far this has come. If that fails, it is noted later.
    async fn note(&self, place: &mut Place) {
        place.noted_at = Instant::now();
        let Some((done, part)) = event_position(&place.at) else {
            return;
        };
        let command = Command::Progress(JobCursor {
            tenant: self.hook.tenant.clone(),
            duty: ClusterJob::Webhook(self.hook.name.clone()),
            done,
            part,
            node: NodeId(self.context.cluster.node()),
        });
        let noting = self
            .context
            .commands
            .propose(&command, limits::COMMIT_DEADLINE);
        if noting.await.is_ok() {
            place.noted.clone_from(&place.at);
            place.has_sent = false;
        }
    }

    fn tell(&self, why: &str) {
        let why = why.replace(char::is_control, " ");
        let name = self.hook.name.as_str();
        let what = format!("cannot deliver events to webhook {name}: {why}");
        let next = "run `strowger explain` with this code; delivery is retried automatically";
        let conditions = &self.context.conditions;
        conditions.raise(code::WEBHOOK_DOWN, name, Severity::Warning, what, next);
    }
}

fn ended_call(event: &EventRow) -> Option<CallId> {
    (event.kind == "call.ended").then(|| event.entity.parse().ok())?
}

/// A pause of about this length, so that receivers do not hear from all exchanges at once.
fn spread(pause: Duration) -> Duration {
    pause.mul_f64(0.75 + rand::random::<f64>() / 2.0)
}
