//! Silent monitoring, whisper and barge-in state of a call.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::{CallRow, ConfirmationTone, LegRole, LegRow, ObservedLegState};
use crate::ids::{Extension, LegId, QueueName, TokenId};
use crate::ivr::speech::Announcement;
use crate::time::TimeMs;

named_enum! {
    /// How a supervisor takes part in a call.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "Listens")]
    pub enum MonitorMode {
        /// Silent monitoring.
        #[default]
        Hears = "listen",
        /// Audible only to the agent.
        Whispers = "whisper",
        /// Audible to all parties.
        Joins = "join",
        /// Replaces the agent, whose leg is released.
        TakesOver = "take_over",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Listener")]
pub struct CallMonitor {
    /// The supervisor's extension.
    pub at: Extension,
    pub mode: MonitorMode,
    /// The only leg that hears a whisper; `None` follows the agent.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub whisper_to: Option<LegId>,
    /// The agent's phone and call lists may indicate the monitoring.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_shown: bool,
    /// Requests auto-answer. Only an administrator may open the microphone of a phone that another person may be using.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub auto_answer: bool,
    /// The queue scope of the supervisor's token; empty means unrestricted.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub queues: BTreeSet<QueueName>,
    /// The token's name; empty if the command had no author.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub by: String,
    /// The token's id; `None` for the admin token.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub token: Option<TokenId>,
    /// When monitoring started; `None` until the supervisor answers.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub since: Option<TimeMs>,
    /// The internal parties monitored so far: agents by id, others by extension.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub heard: BTreeSet<String>,
}

impl MonitorMode {
    /// True if the supervisor is audible to all parties.
    pub fn is_party(self) -> bool {
        matches!(self, Self::Joins | Self::TakesOver)
    }
}

impl LegRow {
    /// True for an established supervisor leg.
    pub fn listens(&self) -> bool {
        self.is_monitor() && self.is_established()
    }
}

impl CallRow {
    pub fn listener(&self, at: &Extension) -> Option<&CallMonitor> {
        self.listeners.iter().find(|one| one.at == *at)
    }

    /// The monitor state of a supervisor leg; `None` for any other leg.
    pub fn monitor_at(&self, leg: &LegRow) -> Option<&CallMonitor> {
        match &leg.role {
            LegRole::Supervisor(at) => self.listener(at),
            LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Trunk(..) => None,
        }
    }

    /// Why a token scoped to `queues` (empty means unrestricted) may not monitor this call. Conference rooms have their
    /// own access control, and a scoped token requires the call to be in one of its queues.
    pub fn closed_to(&self, queues: &BTreeSet<QueueName>, fallback: Option<&QueueName>) -> Option<String> {
        let own = self.visit.as_ref().map(|visit| &visit.queue).or(fallback);
        let is_seen = queues.is_empty() || own.is_some_and(|own| queues.contains(own));
        let id = self.id;
        match self.dial_in_instructions() {
            Some(room) => Some(format!("{id} is in {room}")),
            None if is_seen => None,
            None => Some(format!("{id} is in none of the queues of this token now")),
        }
    }

    /// The desired audio for a leg, from the call's stage and its monitors.
    pub fn audio(&self, leg: &LegRow, observed: &CallObserved) -> Audio {
        match leg.role {
            LegRole::Supervisor(_) if leg.listens() => return self.overheard(observed),
            // The supervisor's leg is ringing or being released.
            LegRole::Supervisor(_) => return Audio::Silence,
            LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Trunk(..) => {}
        }
        if leg.is_confirming()
            && let Some(language) = leg.external.as_ref().and_then(|external| external.confirm)
        {
            return Audio::Say(language, Announcement::ConfirmCall);
        }
        let own = self.stage.view().audio(self, leg, observed);
        if let Some(notice) = self.recording_notice_for(leg, &own, observed) {
            return Audio::Informs(notice);
        }
        if self.plays_last_minute_tone(&own) {
            return Audio::Tone(ConfirmationTone::Refused);
        }
        let whispers = |leg: &&LegRow| {
            let listener = self.monitor_at(leg).filter(|_| leg.listens());
            listener.is_some_and(|one| one.mode == MonitorMode::Whispers)
        };
        let whispering: Vec<&LegRow> = self.legs.iter().filter(whispers).collect();
        if whispering.is_empty() {
            return own;
        }
        // A bridge is bidirectional, so once one leg needs a mix, every leg must use one.
        let mut others = match own {
            Audio::Bridge(other) => BTreeSet::from([other]),
            Audio::Mix(others) => others,
            other => return other,
        };
        for supervisor in whispering {
            let is_target = match self.monitor_at(supervisor).and_then(|one| one.whisper_to) {
                Some(target) => target == leg.id && self.is_staff(leg),
                None => self.coached(observed) == Some(leg.id),
            };
            if is_target {
                others.insert(supervisor.id);
            }
        }
        Audio::Mix(others)
    }

    /// The legs that currently receive another party's audio, excluding monitors.
    pub fn in_talk(&self, observed: &CallObserved) -> Vec<&LegRow> {
        let talks = |leg: &&LegRow| {
            let is_up = leg.is_live() && leg.seen == ObservedLegState::Answered && !leg.is_monitor();
            let hears = || self.stage.view().audio(self, leg, observed);
            is_up && matches!(hears(), Audio::Bridge(_) | Audio::Mix(_) | Audio::Notice(..))
        };
        self.legs.iter().filter(talks).collect()
    }

    /// The audio for a monitor: a mix of all talking parties, or else the waiting caller's music or ringback.
    fn overheard(&self, observed: &CallObserved) -> Audio {
        let talk: BTreeSet<LegId> = self.in_talk(observed).iter().map(|leg| leg.id).collect();
        if !talk.is_empty() {
            return Audio::Mix(talk);
        }
        let first = self.caller();
        match first.map(|first| self.stage.view().audio(self, first, observed)) {
            Some(audio @ (Audio::Music(_) | Audio::Ringing)) => audio,
            _ => Audio::Silence,
        }
    }

    /// True for a party that called a queue, in this call or an earlier call of the same leg.
    pub fn is_queue_caller(&self, leg: &LegRow) -> bool {
        let mut talks = self.transferred_talks();
        let has_queued = self.visit.is_some() || !self.exits.is_empty() || talks.any(|talk| talk.queue.is_some());
        leg.was_served || leg.role == LegRole::Caller && has_queued
    }

    /// True for a party that a supervisor may coach: the agent or, in a call without one, any internal extension. A
    /// queue caller never qualifies.
    fn may_be_coached(&self, leg: &LegRow) -> bool {
        self.is_staff(leg) && (self.agent.is_none() || !matches!(leg.role, LegRole::Extension(_)))
    }

    /// True for an agent, or an extension that has not called a queue.
    pub fn is_staff(&self, leg: &LegRow) -> bool {
        match leg.role {
            LegRole::Agent(_) => true,
            LegRole::Extension(_) => !self.is_queue_caller(leg),
            LegRole::Caller => self.from.extension.is_some() && !self.is_queue_caller(leg),
            LegRole::Trunk(..) | LegRole::Supervisor(_) => false,
        }
    }

    /// The default whisper target. In order of preference: the agent, the consulting party, the called extension, the
    /// caller.
    fn coached(&self, observed: &CallObserved) -> Option<LegId> {
        let rank = |leg: &LegRow| match leg.role {
            LegRole::Agent(_) => 0,
            _ if self.consulting_leg() == Some(leg.id) => 1,
            LegRole::Extension(_) => 2,
            LegRole::Caller | LegRole::Trunk(..) | LegRole::Supervisor(_) => 3,
        };
        let talk = self.in_talk(observed).into_iter().rev();
        let own = talk.filter(|leg| self.may_be_coached(leg));
        own.min_by_key(|leg| rank(leg)).map(|leg| leg.id)
    }

    /// True if this leg's phone should indicate monitoring: the agent's or, without an agent, any internal phone.
    pub fn shows_monitoring(&self, leg: &LegRow) -> bool {
        let listens = |leg: &LegRow| {
            let listener = self.monitor_at(leg).filter(|_| leg.listens());
            listener.is_some_and(|one| one.is_shown)
        };
        let is_listened_to = !self.listeners.is_empty() && self.legs.iter().any(listens);
        is_listened_to && self.may_be_coached(leg)
    }
}
