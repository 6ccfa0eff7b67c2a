//! The queue actor's campaign job: predictive pacing and blending. It only proposes; `apply` rechecks everything.

use std::sync::Arc;
use std::time::Duration;

use strowger_model::command::{Command, CrmChange, PacingPlan, Rejection, Reply, TaskChange};
use strowger_model::ids::{AgentId, CampaignName, QueueName, TenantKey};
use strowger_model::site::DiallingMode;
use strowger_model::time::TimeMs;
use strowger_state::State;
use strowger_types::backoff::Backoff;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::context::ActorContext;
use crate::limits;

/// How often the service level and the call list are checked while no calls are dialled and no log entries are applied.
const IDLE_INTERVAL: Duration = Duration::from_secs(5);
/// A refused plan, for example with full trunks, is repeated with this backoff.
const RETRY: Backoff = Backoff::from_millis(400, 10_000);
/// One pacing command can defer only a limited number of ineligible tasks. This is the delay before the next such
/// command.
const DEFER_INTERVAL: Duration = Duration::from_millis(50);
/// The maximum number of pacing commands per round, so that other campaigns get their turn.
const DEFER_COMMANDS: usize = 10;
/// The pacer sleeps up to this long for a trunk slot instead of waiting for the next tick, so that the tick interval
/// does not limit the call rate.
const SLOT_WAIT_MS: u64 = 450;

/// The campaigns that a queue's actor paces or blends, in the order of the site file.
pub(super) fn campaigns(state: &State, (tenant, queue): &TenantKey<QueueName>) -> Vec<TenantKey<CampaignName>> {
    let all = state.site(tenant).into_iter().flat_map(|site| &site.records.campaigns);
    let matching = all.filter(|(_, spec)| {
        spec.queue.as_ref() == Some(queue)
            && (spec.dialling_mode == DiallingMode::Predictive || spec.dialer.blend_below_percent.is_some())
    });
    let mut matching: Vec<_> = matching.collect();
    matching.sort_by_key(|(_, spec)| spec.position);
    matching.into_iter().map(|(name, _)| (tenant.clone(), name.clone())).collect()
}

/// Runs a round on every tick while there is work.
pub(super) async fn run(
    context: Arc<ActorContext>,
    queue: TenantKey<QueueName>,
    campaigns: Vec<TenantKey<CampaignName>>,
) {
    context.until_dnc_checked().await;
    let mut applied = context.effects.applied();
    let pacers = campaigns.into_iter().map(|campaign| Pacer { campaign, last: None, ready: 0 });
    let mut pacers: Vec<Pacer> = pacers.collect();
    loop {
        // Reset the change flag before the round, so that a log entry applied during the round still ends the idle
        // wait.
        applied.mark_unchanged();
        let mut is_active = false;
        for pacer in &mut pacers {
            if context.effects.has_lease() {
                pacer.blend(&context, &queue).await;
                pacer.run_pacing(&context).await;
            }
            let now = context.effects.now();
            is_active |= pacer.is_dialling(&context.state.read(), now);
        }
        if !is_active {
            let next_entry = async {
                let _permit = context.idle_dialers.acquire().await;
                applied.changed().await
            };
            let _ = timeout(IDLE_INTERVAL, next_entry).await;
        }
        sleep_until(context.tick_after(Duration::ZERO)).await;
    }
}

struct Pacer {
    campaign: TenantKey<CampaignName>,
    /// The last plan, when it was proposed, and how often it was repeated.
    last: Option<(PacingPlan, Instant, u32)>,
    /// The number of Ready agents when the last plan was computed.
    ready: usize,
}

impl Pacer {
    fn is_dialling(&self, state: &State, now: TimeMs) -> bool {
        state.campaigns.get(&self.campaign).is_some_and(|row| {
            row.counts.dialling > 0 || row.hold.as_ref().is_some_and(|hold| now.since(hold.until) < 1_000)
        })
    }

    async fn blend(&self, context: &ActorContext, queue: &TenantKey<QueueName>) {
        let blends = context
            .state
            .read()
            .campaign_spec(&self.campaign)
            .is_some_and(|spec| spec.dialer.blend_below_percent.is_some());
        // After a failover, a window that is still loading would look like a queue without callers.
        if !blends || context.windows.current(queue, context.effects.now()).is_none() {
            return;
        }
        let sl_permille = context.effects.service_level(&context.windows, queue);
        let crosses = context.state.read().crosses_blend_threshold(&self.campaign, sl_permille);
        if crosses {
            let campaign = self.campaign.1.clone();
            self.propose(context, TaskChange::Blend { campaign, sl_permille }).await;
        }
    }

    async fn run_pacing(&mut self, context: &ActorContext) {
        for _ in 0..DEFER_COMMANDS {
            let held_until = context.state.read().campaign_held_until(&self.campaign);
            match held_until.since(context.effects.now()) {
                0 => {}
                wait_ms @ 1..=SLOT_WAIT_MS => sleep(Duration::from_millis(wait_ms)).await,
                _ => return,
            }
            let now = context.effects.now();
            let plan = context.state.read().plan_pacing(&self.campaign, now);
            let Some(plan) = plan else { return };
            // If more agents are Ready now, reset the backoff: the same plan may have failed only because no agent
            // could be reserved.
            let ready = context.state.read().ready_for_campaign(&self.campaign).len();
            if std::mem::replace(&mut self.ready, ready) < ready {
                self.last = None;
            }
            let retries = match &self.last {
                Some((last, at, retries)) if *last == plan => {
                    if at.elapsed() < RETRY.delay(*retries) {
                        return;
                    }
                    retries.saturating_add(1)
                }
                Some(_) | None => 0,
            };
            // Avoids a log entry on every tick while the call list has nothing due.
            if !self.has_due_task(context).await {
                return;
            }
            match self.propose(context, TaskChange::Pacing(plan.clone())).await {
                Some(Reply::Refused(Rejection::NoTaskDue(_))) => sleep(DEFER_INTERVAL).await,
                Some(Reply::Refused(Rejection::DialHeld(_))) => {}
                // A plan that started a call never recurs, because it references the previous call.
                Some(_) | None => {
                    self.last = Some((plan, Instant::now(), retries));
                    return;
                }
            }
        }
    }

    /// Whether a task is due for any agent, or a promised callback for a Ready agent.
    async fn has_due_task(&self, context: &ActorContext) -> bool {
        let (tenant, name) = &self.campaign;
        let lead_due = context.state.read().next_lead_due(tenant, name);
        if lead_due.is_some_and(|due| due <= context.effects.now()) {
            return true;
        }
        // The empty agent ID finds the tasks that any agent may take, since overdial calls need no Ready agent.
        let mut agents = vec![(tenant.clone(), AgentId::from(""))];
        {
            let state = context.state.read();
            let counts = state.campaigns.get(&self.campaign).map(|row| row.counts);
            if counts.is_none_or(|counts| counts.due + counts.retry == 0) {
                return false;
            }
            agents.extend(state.ready_for_campaign(&self.campaign));
        }
        for agent in agents {
            let due = context.effects.next_task_due(agent, vec![name.clone()]).await;
            if due.is_some_and(|due| due <= context.effects.now()) {
                return true;
            }
        }
        false
    }

    async fn propose(&self, context: &ActorContext, change: TaskChange) -> Option<Reply> {
        let command = Command::crm(self.campaign.0.clone(), CrmChange::Task(change));
        context.commands.propose(&command, limits::PROPOSE_TIMEOUT).await.ok()
    }
}
