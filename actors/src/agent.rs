//! The actor of a signed-in agent: the phone probe, desktop presence, and progressive dialling.

use std::sync::Arc;
use std::time::Duration;

use strowger_model::acd::agent::AgentState;
use strowger_model::command::{Command, CrmChange, Rejection, Reply, TaskChange};
use strowger_model::ids::{AgentId, TenantKey};
use strowger_model::pbx::phone::PhoneName;
use strowger_state::State;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::context::ActorContext;
use crate::entity::{Entity, EntityActor, Job, Scope};
use crate::hint::{Hint, Update};
use crate::limits;
use crate::probe::{Probes, Target};

/// An open desktop is reported every 5 s; two reports may be lost.
pub(crate) const DESKTOP_TIMEOUT: Duration = Duration::from_secs(16);
/// The minimum time between an agent's campaign calls, in case they fail immediately.
const DIAL_INTERVAL: Duration = Duration::from_secs(1);
/// The delay after a request that started no call, for example because the trunks were full.
const DIAL_RETRY: Duration = Duration::from_secs(10);
/// The retry delay after a rejection that an operator must fix, such as an extension that may not dial out.
const DIAL_RETRY_BLOCKED: Duration = Duration::from_secs(60);

pub type AgentActor = EntityActor<Agent>;

pub struct Agent {
    key: TenantKey<AgentId>,
    probes: Probes,
    dialer: Option<(Arc<Notify>, Job)>,
    started: Instant,
    desktop_seen: Option<Instant>,
    /// The presence that this actor has published.
    has_desktop: Option<bool>,
}

impl Agent {
    pub(crate) fn new(key: TenantKey<AgentId>) -> Self {
        Self {
            key,
            probes: Probes::default(),
            dialer: None,
            started: Instant::now(),
            desktop_seen: None,
            has_desktop: None,
        }
    }

    /// The agent's fixed device and station. A station with its own `qualify_s` is probed regardless of any agent.
    fn phones(&self, state: &State) -> Vec<Target> {
        let (tenant, id) = &self.key;
        let station = state.agents.get(&self.key).and_then(|row| row.extension.clone());
        let station = station.filter(|extension| !state.has_qualify(&(tenant.clone(), extension.clone())));
        let phones = station.map(PhoneName::Extension).into_iter().chain([PhoneName::Agent(id.clone())]);
        phones.map(|phone| Target::Phone((tenant.clone(), phone))).collect()
    }

    /// Publishes a change of presence, and returns when the desktop times out.
    fn track_desktop(&mut self, context: &ActorContext) -> Option<Instant> {
        // A new actor waits a full timeout for the first report, so that a restart or move does not declare an open
        // desktop closed.
        let expiry = self.desktop_seen.unwrap_or(self.started) + DESKTOP_TIMEOUT;
        let is_open = Instant::now() < expiry;
        let is_known = !is_open || self.desktop_seen.is_some();
        if is_known
            && self.has_desktop.replace(is_open) != Some(is_open)
            && context.state.read().agent_has_token(&self.key)
        {
            context.publish(Update::Desktop(self.key.clone(), is_open));
        }
        is_open.then_some(expiry)
    }
}

impl Entity for Agent {
    fn hint(&mut self, hint: Hint) {
        if hint == Hint::DesktopSeen {
            self.desktop_seen = Some(Instant::now());
        }
    }

    fn reconcile(&mut self, scope: &Scope) -> Option<Instant> {
        let state = scope.context.state.read();
        let phones = self.phones(&state);
        self.probes.reconcile(scope, &state, phones);
        let should_dial = state.progressive_campaigns(&self.key).next().is_some();
        drop(state);
        match &self.dialer {
            _ if !should_dial => self.dialer = None,
            Some((changed, _)) => changed.notify_one(),
            None => {
                let changed = Arc::new(Notify::new());
                let job = scope.spawn(|context| dial(context, self.key.clone(), Arc::clone(&changed)));
                self.dialer = Some((changed, job));
            }
        }
        self.track_desktop(&scope.context)
    }
}

/// Requests a campaign call whenever the agent is ready and a task is due. The state machine selects the task and
/// rechecks every condition.
async fn dial(context: Arc<ActorContext>, agent: TenantKey<AgentId>, changed: Arc<Notify>) {
    context.until_dnc_checked().await;
    let (effects, mut applied) = (&context.effects, context.effects.applied());
    let is_ready =
        |state: &State| state.agents.get(&agent).is_some_and(|row| state.agent_state(row) == AgentState::Ready);
    loop {
        while !is_ready(&context.state.read()) {
            changed.notified().await;
        }
        let permit = context.dials.acquire().await;
        // Before the state is read, so that an entry applied during the checks below still ends the wait.
        applied.mark_unchanged();
        let campaigns = context.state.read().dialable_campaigns(&agent);
        let held_until = campaigns
            .iter()
            .map(|name| context.state.read().campaign_held_until(&(agent.0.clone(), name.clone())))
            .min();
        if let Some(wait_ms @ 1..) = held_until.map(|until| until.since(effects.now())) {
            // Released before sleeping, since all agents on the node share these few permits.
            drop(permit);
            sleep(Duration::from_millis(wait_ms).min(DIAL_RETRY)).await;
            continue;
        }
        let lead_due = campaigns.iter().filter_map(|name| context.state.read().next_lead_due(&agent.0, name)).min();
        let has_one_campaign = campaigns.len() == 1;
        let due = match campaigns.is_empty() {
            true => None,
            false => effects.next_task_due(agent.clone(), campaigns).await,
        };
        let due = due.into_iter().chain(lead_due).min();
        let wait = due.map_or(Duration::MAX, |due| Duration::from_millis(due.since(effects.now())));
        if !wait.is_zero() || !effects.has_lease() {
            drop(permit);
            // Any entry may add a task, open the calling hours or empty a queue.
            let earliest = context.tick_after(DIAL_INTERVAL / 2);
            let next_entry = async {
                let _permit = context.idle_dialers.acquire().await;
                applied.changed().await
            };
            let _ = timeout(wait, next_entry).await;
            sleep_until(earliest).await;
            continue;
        }
        let next = TaskChange::Next { agent: agent.1.clone(), campaign: None, is_auto_dialled: true };
        let command = Command::crm(agent.0.clone(), CrmChange::Task(next));
        let reply = context.commands.propose(&command, limits::PROPOSE_TIMEOUT).await;
        drop(permit);
        sleep(DIAL_INTERVAL).await;
        let retry = match reply {
            Ok(Reply::Refused(Rejection::DialHeld(_))) => continue,
            // One campaign's limit must not keep the agent from another that gets a lead meanwhile.
            Ok(Reply::Refused(Rejection::Conflict(_))) if has_one_campaign => DIAL_RETRY_BLOCKED,
            Ok(Reply::Refused(_)) => DIAL_RETRY,
            Ok(_) | Err(_) => continue,
        };
        // The rejection may be due to this node's stale view of an agent who has just become busy, so end the backoff
        // once the agent is no longer ready.
        let busy = async {
            while is_ready(&context.state.read()) {
                changed.notified().await;
            }
        };
        let _ = timeout(retry, busy).await;
    }
}
