//! Agent state: signed in or out, paused, on a call or in wrap-up.
//!
//! The state is derived from the row and the agent's phone. The row caches only the last reported state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::acd::membership::QueueMembership;
use crate::conversation::Inbox;
use crate::desktop::session::DesktopSession;
use crate::ids::{AgentId, CallId, Extension, QueueName, TenantId};
use crate::site::AgentSpec;
use crate::time::TimeMs;

/// The prefix of the pause reason after missed offers. A count follows.
pub const MISSED_REASON_PREFIX: &str = "missed ";

/// An agent's involvement in a queue call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Activity")]
pub enum AgentActivity {
    Idle,
    /// A call is ringing on the agent's phone.
    Offered(CallId),
    Talking(CallId),
    /// After-call work until this time.
    WrapUp(TimeMs),
}

/// Wrap-up that the agent has requested manually, instead of the queue's timed wrap-up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ManualWrapUp {
    /// It starts after the current call.
    Pending,
    Active,
}

#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgentRow {
    pub tenant: TenantId,
    /// The id in the site file.
    pub id: AgentId,
    /// The agent's station: the configured extension, unless signed in elsewhere.
    pub extension: Option<Extension>,
    pub signed_in: bool,
    /// The pause reason.
    pub paused: Option<String>,
    #[default(AgentActivity::Idle)]
    pub activity: AgentActivity,
    /// The agent gets no offers until then, because the phone was unreachable.
    pub unreachable_until: Option<TimeMs>,
    /// The start of the idle time, by which strategies rank agents.
    pub idle_since: TimeMs,
    /// When the reported state last changed.
    pub since: TimeMs,
    /// The last reported state, for change detection.
    #[default(AgentState::SignedOut)]
    #[serde(rename = "shown")]
    pub reported_state: AgentState,
    /// The time up to which this agent's state durations have been added to the statistics.
    pub counted_to: TimeMs,
    /// The queue of the last offer, to which ring and wrap-up time are also attributed.
    pub serving: Option<QueueName>,
    /// Calls answered since sign-in.
    pub calls: u64,
    /// Talk time on queue calls since sign-in.
    pub talk_ms: u64,
    /// Consecutive missed offers.
    pub missed: u32,
    /// The sequence number of the last offer, across all agents; 0 if none.
    pub last_offer: u64,
    /// When the current pause becomes overdue.
    pub pause_until: Option<TimeMs>,
    pub overdue: bool,
    /// The current pause counts as productive time.
    pub productive: bool,
    /// The sign-in time; `None` while signed out. Signing out during a call takes effect when the call ends.
    #[serde(rename = "at_work_since")]
    pub signed_in_since: Option<TimeMs>,
    /// The total signed-in time before `signed_in_since`.
    #[serde(rename = "at_work_ms")]
    pub signed_in_ms: u64,
    /// Accumulated ms per state, indexed by [`AgentState::slot`]. Excludes the current interval and signed-out time.
    pub times: [u64; AgentState::ALL.len()],
    /// Time paused for unproductive reasons.
    pub unproductive_ms: u64,
    /// A supervisor signed the agent in at an extension other than the configured one. Another person may be at that
    /// phone, so auto-answer is not requested.
    #[serde(rename = "seated_by_other", default, skip_serializing_if = "crate::encoding::is_default")]
    pub signed_in_by_supervisor: bool,
    /// The phone answered the last predictive call immediately, so the agent can take overdial calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answers_promptly: bool,
    /// The phone on which the agent has entered the PIN, until sign-out.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hot_desk: Option<Extension>,
    /// The agent desktop's state: last call, messages and help request.
    #[serde(rename = "workplace", default, skip_serializing_if = "crate::encoding::is_default")]
    pub desktop: DesktopSession,
    /// The pause reason to which the statistics attribute the current pause. Unlike `paused`, it is retained until the
    /// pause time has been added to them.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counted_pause: Option<String>,
    /// The agent's temporary assignments, with the expiry of each.
    #[serde(rename = "loans", default, skip_serializing_if = "crate::encoding::is_default")]
    pub temporary_assignments: BTreeMap<QueueName, TimeMs>,
    /// Per-queue state, until sign-out.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub memberships: BTreeMap<QueueName, QueueMembership>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub manual_wrap_up: Option<ManualWrapUp>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub inbox: Inbox,
    /// Cluster downtime after `since`, which the state totals exclude.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub state_downtime_ms: u64,
    /// Cluster downtime after `signed_in_since` that could not be deducted from `signed_in_ms`.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub signed_in_downtime_ms: u64,
}

/// An agent's reported state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AgentState {
    SignedOut,
    Ready,
    Offered,
    Talking,
    /// On a call that either party has put on hold.
    Held,
    WrapUp,
    Paused,
    /// Signed in, but the phone cannot be reached.
    NoPhone,
}

impl AgentState {
    /// Every state, in display order.
    pub const ALL: [Self; 8] = [
        Self::Ready,
        Self::Offered,
        Self::Talking,
        Self::Held,
        Self::WrapUp,
        Self::Paused,
        Self::NoPhone,
        Self::SignedOut,
    ];

    /// The state's index in [`AgentRow::times`].
    pub fn slot(self) -> usize {
        Self::ALL.iter().position(|state| *state == self).unwrap_or(0)
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::SignedOut => "signed_out",
            Self::Ready => "ready",
            Self::Offered => "offered",
            Self::Talking => "talking",
            Self::Held => "held",
            Self::WrapUp => "wrap_up",
            Self::Paused => "paused",
            Self::NoPhone => "no_phone",
        }
    }
}

impl AgentRow {
    /// True while the agent is signed in with a PIN at this extension.
    pub fn hot_desks_at(&self, extension: &str) -> bool {
        self.signed_in
            && self.hot_desk == self.extension
            && self.hot_desk.as_ref().is_some_and(|desk| desk.as_str() == extension)
    }

    /// A new agent, signed out.
    pub fn new(tenant: TenantId, id: AgentId, now: TimeMs) -> Self {
        Self { tenant, id, idle_since: now, since: now, counted_to: now, ..Self::default() }
    }

    /// The agent's configured queues, then the temporarily assigned ones.
    pub fn queues<'a>(&'a self, spec: Option<&'a AgentSpec>) -> impl Iterator<Item = &'a QueueName> {
        let assigned = self
            .temporary_assignments
            .keys()
            .filter(move |queue| spec.is_some_and(|spec| !spec.queues.contains(*queue)));
        spec.into_iter().flat_map(|spec| &spec.queues).chain(assigned)
    }

    /// The time in the reported state, without cluster downtime.
    pub fn interval_ms(&self, now: TimeMs) -> u64 {
        now.since(self.since).saturating_sub(self.state_downtime_ms)
    }

    /// Adds the time since the last change to the reported state's total, and starts a new interval.
    pub fn close_interval(&mut self, now: TimeMs) {
        let elapsed_ms = self.interval_ms(now);
        (self.since, self.state_downtime_ms) = (now, 0);
        if self.reported_state == AgentState::SignedOut {
            return;
        }
        if let Some(time) = self.times.get_mut(self.reported_state.slot()) {
            *time += elapsed_ms;
        }
        if self.reported_state == AgentState::Paused && !self.productive {
            self.unproductive_ms += elapsed_ms;
        }
    }

    /// Excludes `from..to` from the state totals and the signed-in time.
    pub fn exclude_interval(&mut self, from: TimeMs, to: TimeMs) {
        self.close_interval(from);
        (self.since, self.counted_to) = (to, to);
        (self.signed_in_ms, self.signed_in_downtime_ms) = (self.work_ms_at(from), 0);
        self.signed_in_since = self.signed_in_since.map(|_| to);
    }

    /// Sets the reported state, and tracks the signed-in time.
    pub fn transition_to(&mut self, state: AgentState, now: TimeMs) {
        self.reported_state = state;
        match (state, self.signed_in_since) {
            (AgentState::SignedOut, Some(_)) => {
                (self.signed_in_ms, self.signed_in_downtime_ms) = (self.work_ms_at(now), 0);
                self.signed_in_since = None;
            }
            (AgentState::SignedOut, None) | (_, Some(_)) => {}
            (_, None) => self.signed_in_since = Some(now),
        }
    }

    /// The reason of a pending pause, which starts after the current offer, call or wrap-up.
    pub fn next_pause(&self) -> Option<&str> {
        let reason = self.paused.as_deref();
        reason.filter(|_| self.activity != AgentActivity::Idle || self.is_reported_busy())
    }

    /// True in wrap-up while a required outcome is missing.
    pub fn awaits_outcome(&self) -> bool {
        let last = self.desktop.last.as_ref();
        matches!(self.activity, AgentActivity::WrapUp(_)) && last.is_some_and(|last| last.awaits_outcome)
    }

    /// The required customer fields that keep the agent in wrap-up.
    pub fn missing_fields(&self) -> &[String] {
        match (&self.activity, &self.desktop.last) {
            (AgentActivity::WrapUp(_), Some(last)) => last.missing_fields.as_slice(),
            _ => &[],
        }
    }

    pub fn paused_by_misses(&self) -> bool {
        let reason = self.paused.as_deref();
        reason.is_some_and(|reason| reason.starts_with(MISSED_REASON_PREFIX))
    }

    /// The ms per state up to `now`, indexed by [`AgentState::slot`].
    pub fn times_at(&self, now: TimeMs) -> [u64; AgentState::ALL.len()] {
        let mut times = self.times;
        if self.reported_state != AgentState::SignedOut
            && let Some(time) = times.get_mut(self.reported_state.slot())
        {
            *time += self.interval_ms(now);
        }
        times
    }

    /// The signed-in time up to `now`: the sum of [`AgentRow::times_at`].
    pub fn work_ms_at(&self, now: TimeMs) -> u64 {
        let current = self.signed_in_since.map_or(0, |since| now.since(since));
        (self.signed_in_ms + current).saturating_sub(self.signed_in_downtime_ms)
    }

    /// The state to report. A conversation that blocks calls counts as a call.
    pub fn state(&self, phone: PhoneState) -> AgentState {
        match self.voice_state(phone) {
            AgentState::Ready | AgentState::NoPhone if self.inbox.blocks_calls() => AgentState::Talking,
            state => state,
        }
    }

    /// The state from calls alone, ignoring digital channels.
    pub fn voice_state(&self, phone: PhoneState) -> AgentState {
        match &self.activity {
            AgentActivity::Offered(_) => AgentState::Offered,
            AgentActivity::Talking(_) if phone == PhoneState::Held => AgentState::Held,
            AgentActivity::Talking(_) => AgentState::Talking,
            _ if !self.signed_in => AgentState::SignedOut,
            AgentActivity::WrapUp(_) => AgentState::WrapUp,
            // A pause requested during a non-ACD call starts when that call ends. A call during a pause does not
            // interrupt it, and dialling the pause feature code does not delay it.
            AgentActivity::Idle if self.paused.is_some() => match phone {
                PhoneState::Busy if self.is_reported_busy() => AgentState::Talking,
                PhoneState::Busy | PhoneState::Unreachable | PhoneState::Free | PhoneState::Held => AgentState::Paused,
            },
            AgentActivity::Idle if self.unreachable_until.is_some() => AgentState::NoPhone,
            AgentActivity::Idle => match phone {
                PhoneState::Unreachable => AgentState::NoPhone,
                PhoneState::Busy => AgentState::Talking,
                PhoneState::Free | PhoneState::Held => AgentState::Ready,
            },
        }
    }

    fn is_reported_busy(&self) -> bool {
        matches!(self.reported_state, AgentState::Talking | AgentState::Held | AgentState::WrapUp)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PhoneState {
    /// No registration and no static contact.
    Unreachable,
    /// On a non-ACD call.
    Busy,
    /// On the agent's ACD call, which is on hold.
    Held,
    Free,
}
