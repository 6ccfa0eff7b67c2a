//! Agents: signed in or out, paused, at a call, in wrap-up.
//!
//! The state shown is worked out from the row and the agent's phone; `shown` only remembers the one
//! that was reported last.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;

use crate::acd::membership::QueueMembership;
use crate::conversation::Inbox;
use crate::desktop::session::DesktopSession;
use crate::ids::{AgentId, CallId, Extension, QueueName, TenantId};
use crate::site::AgentSpec;
use crate::time::TimeMs;

/// How the reason of a pause for missed offers begins; a number follows.
pub const MISSED: &str = "missed ";

/// The part of an agent in a call from a queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Activity")]
pub enum AgentActivity {
    Idle,
    /// A call rings at the agent's phone.
    Offered(CallId),
    Talking(CallId),
    /// After-call work until this time.
    WrapUp(TimeMs),
}

/// Wrap-up that an agent has requested, instead of the queue's timed one.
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
    /// Extension of the agent's station: the site's, unless signed in elsewhere.
    pub extension: Option<Extension>,
    pub signed_in: bool,
    /// Reason of the pause.
    pub paused: Option<String>,
    #[default(AgentActivity::Idle)]
    pub activity: AgentActivity,
    /// Until then the agent gets no offers, because the phone failed.
    pub unreachable_until: Option<TimeMs>,
    /// Idle since then, for the strategy's order.
    pub idle_since: TimeMs,
    /// When the state shown last changed.
    pub since: TimeMs,
    /// The state shown last, to notice a change.
    #[default(AgentState::SignedOut)]
    pub shown: AgentState,
    /// Up to here the agent's time is counted in the figures.
    pub counted_to: TimeMs,
    /// The queue of the call offered last: ringing and wrap-up are counted for it too.
    pub serving: Option<QueueName>,
    /// Calls answered since sign-in.
    pub calls: u64,
    /// Talk time with callers of queues since sign-in, ms.
    pub talk_ms: u64,
    /// Offers missed in a row.
    pub missed: u32,
    /// Number of the last offer; rises over all agents. 0 = none yet.
    pub last_offer: u64,
    /// When the pause under way counts as too long.
    pub pause_until: Option<TimeMs>,
    pub overdue: bool,
    /// The pause under way counts as work.
    pub productive: bool,
    /// When the agent came to work: sign-in. `None` while signed out; an agent who signs
    /// out in a call is at work until it ends.
    pub at_work_since: Option<TimeMs>,
    /// Time at work before that, ms.
    pub at_work_ms: u64,
    /// Time in each state before the one shown, ms, by [`AgentState::slot`]. The time
    /// signed out is not counted.
    pub times: [u64; AgentState::ALL.len()],
    /// Of the time paused, ms for reasons that are no work.
    pub unproductive_ms: u64,
    /// A supervisor has signed the agent in at another extension than the site's. Somebody else may sit
    /// there, so that phone is not asked to answer by itself.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub seated_by_other: bool,
    /// The phone answered the last predictive call at once, so the agent can take surplus calls.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub answers_promptly: bool,
    /// The phone on which the agent has entered the PIN, until sign-out.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub hot_desk: Option<Extension>,
    /// The last talk, messages and a call for help, for the agent's screen.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub workplace: DesktopSession,
    /// The reason under which the current pause is counted. Unlike `paused`, it lasts until then.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub counted_pause: Option<String>,
    /// The queues that the agent is lent to, and until when.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub loans: BTreeMap<QueueName, TimeMs>,
    /// Per-queue state, until sign-out.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub memberships: BTreeMap<QueueName, QueueMembership>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub manual_wrap_up: Option<ManualWrapUp>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub inbox: Inbox,
}

/// The state shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AgentState {
    SignedOut,
    Ready,
    Offered,
    Talking,
    /// Talking, and the far end or the agent holds.
    Held,
    WrapUp,
    Paused,
    /// Signed in, but the phone cannot be reached.
    NoPhone,
}

impl AgentState {
    /// Every state, in the order lists show them.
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

    /// Place of the state's time in [`AgentRow::times`].
    pub fn slot(self) -> usize {
        Self::ALL.iter().position(|one| *one == self).unwrap_or(0)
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

    /// The agent's configured queues, then those of loans.
    pub fn queues<'a>(&'a self, spec: Option<&'a AgentSpec>) -> impl Iterator<Item = &'a QueueName> {
        let lent = self.loans.keys().filter(move |queue| spec.is_some_and(|spec| !spec.queues.contains(*queue)));
        spec.into_iter().flat_map(|spec| &spec.queues).chain(lent)
    }

    /// Closes the stretch of the state shown so far: its time is counted and the next
    /// stretch begins.
    pub fn close_interval(&mut self, now: TimeMs) {
        let length = now.since(self.since);
        self.since = now;
        if self.shown == AgentState::SignedOut {
            return;
        }
        if let Some(time) = self.times.get_mut(self.shown.slot()) {
            *time += length;
        }
        if self.shown == AgentState::Paused && !self.productive {
            self.unproductive_ms += length;
        }
    }

    /// Leaves the time from `from` to `to` out of the state shown and of the time at work.
    pub fn exclude_interval(&mut self, from: TimeMs, to: TimeMs) {
        self.close_interval(from);
        (self.since, self.counted_to) = (to, to);
        if let Some(since) = &mut self.at_work_since {
            self.at_work_ms += from.since(*since);
            *since = to;
        }
    }

    /// Shows this state from now on, and notes when work begins or ends.
    pub fn transition_to(&mut self, state: AgentState, now: TimeMs) {
        self.shown = state;
        match (state, self.at_work_since) {
            (AgentState::SignedOut, Some(since)) => {
                self.at_work_ms += now.since(since);
                self.at_work_since = None;
            }
            (AgentState::SignedOut, None) | (_, Some(_)) => {}
            (_, None) => self.at_work_since = Some(now),
        }
    }

    /// Why the agent will be paused as soon as the offer, the call or wrap-up under way is over.
    pub fn next_pause(&self) -> Option<&str> {
        let reason = self.paused.as_deref();
        reason.filter(|_| self.activity != AgentActivity::Idle || self.is_shown_busy())
    }

    /// True while wrap-up goes on only because the agent has to choose an outcome first, or will.
    pub fn awaits_outcome(&self) -> bool {
        let last = self.workplace.last.as_ref();
        matches!(self.activity, AgentActivity::WrapUp(_)) && last.is_some_and(|last| last.awaits_outcome)
    }

    /// The required customer fields that keep the agent in wrap-up.
    pub fn missing_fields(&self) -> &[String] {
        match (&self.activity, &self.workplace.last) {
            (AgentActivity::WrapUp(_), Some(last)) => last.missing_fields.as_slice(),
            _ => &[],
        }
    }

    pub fn paused_by_misses(&self) -> bool {
        let reason = self.paused.as_deref();
        reason.is_some_and(|reason| reason.starts_with(MISSED))
    }

    /// Time in each state up to `now`, ms, by [`AgentState::slot`].
    pub fn times_at(&self, now: TimeMs) -> [u64; AgentState::ALL.len()] {
        let mut times = self.times;
        if self.shown != AgentState::SignedOut
            && let Some(time) = times.get_mut(self.shown.slot())
        {
            *time += now.since(self.since);
        }
        times
    }

    /// Time at work up to `now`, ms: the sum of [`AgentRow::times_at`].
    pub fn work_ms_at(&self, now: TimeMs) -> u64 {
        self.at_work_ms + self.at_work_since.map_or(0, |since| now.since(since))
    }

    /// The state to show. A conversation that calls may not interrupt counts like a call.
    pub fn state(&self, phone: PhoneState) -> AgentState {
        match self.voice_state(phone) {
            AgentState::Ready | AgentState::NoPhone if self.inbox.blocks_calls() => AgentState::Talking,
            state => state,
        }
    }

    /// The state by phone and call alone.
    pub fn voice_state(&self, phone: PhoneState) -> AgentState {
        match &self.activity {
            AgentActivity::Offered(_) => AgentState::Offered,
            AgentActivity::Talking(_) if phone == PhoneState::Held => AgentState::Held,
            AgentActivity::Talking(_) => AgentState::Talking,
            _ if !self.signed_in => AgentState::SignedOut,
            AgentActivity::WrapUp(_) => AgentState::WrapUp,
            // A pause begins after a call of the agent's own. A call made during a pause does not interrupt
            // it, and the call to the code for a pause does not put it off.
            AgentActivity::Idle if self.paused.is_some() => match phone {
                PhoneState::Busy if self.is_shown_busy() => AgentState::Talking,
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

    fn is_shown_busy(&self) -> bool {
        matches!(self.shown, AgentState::Talking | AgentState::Held | AgentState::WrapUp)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PhoneState {
    /// Nothing registered and no fixed contact.
    Unreachable,
    /// In a call of its own.
    Busy,
    /// In the agent's call, and held.
    Held,
    Free,
}
