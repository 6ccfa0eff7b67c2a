//! Silent monitoring, whisper and barge-in state of a call.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strowger_types::named_enum;

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::{CallRow, ConfirmationTone, LegRole, LegRow, ObservedLegState};
use crate::ids::{Extension, LegId, QueueName, TokenId};
use crate::ivr::announcement::Announcement;
use crate::time::TimeMs;

named_enum! {
    /// How a supervisor takes part in a call.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
    #[serde(rename = "Listens")]
    pub enum MonitorMode {
        /// Silent monitoring.
        #[default]
        #[serde(rename = "Hears")]
        Listen = "listen",
        /// Audible only to the agent.
        #[serde(rename = "Whispers")]
        Whisper = "whisper",
        /// Audible to all parties.
        #[serde(rename = "Joins")]
        BargeIn = "join",
        /// Replaces the agent, whose leg is released.
        #[serde(rename = "TakesOver")]
        TakeOver = "take_over",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Listener")]
pub struct CallMonitor {
    /// The supervisor's extension.
    #[serde(rename = "at")]
    pub extension: Extension,
    pub mode: MonitorMode,
    /// The only leg that hears a whisper; `None` selects the default target, normally the agent.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub whisper_to: Option<LegId>,
    /// The agent's phone and call lists may indicate the monitoring.
    #[serde(rename = "is_shown", default, skip_serializing_if = "crate::encoding::is_default")]
    pub is_visible: bool,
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
    #[serde(rename = "heard", default, skip_serializing_if = "crate::encoding::is_default")]
    pub monitored: BTreeSet<String>,
}

impl MonitorMode {
    /// True if the supervisor is audible to all parties.
    pub fn is_party(self) -> bool {
        matches!(self, Self::BargeIn | Self::TakeOver)
    }
}

impl LegRow {
    /// True for an established supervisor leg.
    pub fn is_monitoring(&self) -> bool {
        self.is_monitor() && self.is_established()
    }
}

impl CallRow {
    pub fn monitor(&self, extension: &Extension) -> Option<&CallMonitor> {
        self.monitors.iter().find(|monitor| monitor.extension == *extension)
    }

    /// The monitor state of a supervisor leg; `None` for any other leg.
    pub fn monitor_at(&self, leg: &LegRow) -> Option<&CallMonitor> {
        match &leg.role {
            LegRole::Supervisor(extension) => self.monitor(extension),
            LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Trunk(..) => None,
        }
    }

    /// The reason why a token scoped to `queues` (empty means unrestricted) may not monitor this call, or `None` if it
    /// may. Conference rooms cannot be monitored, because they have their own access control. A scoped token may
    /// monitor only calls in one of its queues.
    pub fn monitoring_refusal(&self, queues: &BTreeSet<QueueName>, fallback: Option<&QueueName>) -> Option<String> {
        let queue = self.queue_entry.as_ref().map(|entry| &entry.queue).or(fallback);
        let is_in_scope = queues.is_empty() || queue.is_some_and(|queue| queues.contains(queue));
        let id = self.id;
        match self.dial_in_instructions() {
            Some(room) => Some(format!("{id} is in {room}")),
            None if is_in_scope => None,
            None => Some(format!("{id} is in none of the queues of this token now")),
        }
    }

    /// The desired audio for a leg, from the call's stage and its monitors.
    pub fn audio(&self, leg: &LegRow, observed: &CallObserved) -> Audio {
        match leg.role {
            LegRole::Supervisor(_) if leg.is_monitoring() => return self.monitor_audio(observed),
            // The supervisor's leg is ringing or being released.
            LegRole::Supervisor(_) => return Audio::Silence,
            LegRole::Caller | LegRole::Extension(_) | LegRole::Agent(_) | LegRole::Trunk(..) => {}
        }
        if leg.is_confirming()
            && let Some(language) = leg.external.as_ref().and_then(|external| external.confirm)
        {
            return Audio::Say(language, Announcement::ConfirmCall);
        }
        let stage_audio = self.stage.view().audio(self, leg, observed);
        if let Some(notice) = self.recording_notice_for(leg, &stage_audio, observed) {
            return Audio::RecordingNotice(notice);
        }
        if self.plays_last_minute_tone(&stage_audio) {
            return Audio::Tone(ConfirmationTone::Error);
        }
        let is_whispering = |leg: &&LegRow| {
            let monitor = self.monitor_at(leg).filter(|_| leg.is_monitoring());
            monitor.is_some_and(|monitor| monitor.mode == MonitorMode::Whisper)
        };
        let whispering: Vec<&LegRow> = self.legs.iter().filter(is_whispering).collect();
        if whispering.is_empty() {
            return stage_audio;
        }
        // A bridge is bidirectional, so once one leg needs a mix, every leg must use one.
        let mut others = match stage_audio {
            Audio::Bridge(other) => BTreeSet::from([other]),
            Audio::Mix(others) => others,
            other => return other,
        };
        for supervisor in whispering {
            let is_target = match self.monitor_at(supervisor).and_then(|monitor| monitor.whisper_to) {
                Some(target) => target == leg.id && self.is_staff(leg),
                None => self.default_whisper_target(observed) == Some(leg.id),
            };
            if is_target {
                others.insert(supervisor.id);
            }
        }
        Audio::Mix(others)
    }

    /// The legs that currently receive another party's audio, excluding monitors.
    pub fn talking_legs(&self, observed: &CallObserved) -> Vec<&LegRow> {
        let is_talking = |leg: &&LegRow| {
            let is_up = leg.is_live() && leg.observed == ObservedLegState::Answered && !leg.is_monitor();
            let audio = || self.stage.view().audio(self, leg, observed);
            is_up && matches!(audio(), Audio::Bridge(_) | Audio::Mix(_) | Audio::ConferenceTone(..))
        };
        self.legs.iter().filter(is_talking).collect()
    }

    /// The audio for a monitor: a mix of all talking parties, or else the waiting caller's music or ringback.
    fn monitor_audio(&self, observed: &CallObserved) -> Audio {
        let talking: BTreeSet<LegId> = self.talking_legs(observed).iter().map(|leg| leg.id).collect();
        if !talking.is_empty() {
            return Audio::Mix(talking);
        }
        let caller = self.caller();
        match caller.map(|caller| self.stage.view().audio(self, caller, observed)) {
            Some(audio @ (Audio::Music(_) | Audio::Ringing)) => audio,
            _ => Audio::Silence,
        }
    }

    /// True for a party that called a queue, in this call or an earlier call of the same leg.
    pub fn is_queue_caller(&self, leg: &LegRow) -> bool {
        let mut periods = self.transferred_periods();
        let has_queued =
            self.queue_entry.is_some() || !self.exits.is_empty() || periods.any(|period| period.queue.is_some());
        leg.was_queue_caller || leg.role == LegRole::Caller && has_queued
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
    fn default_whisper_target(&self, observed: &CallObserved) -> Option<LegId> {
        let rank = |leg: &LegRow| match leg.role {
            LegRole::Agent(_) => 0,
            _ if self.consulting_leg() == Some(leg.id) => 1,
            LegRole::Extension(_) => 2,
            LegRole::Caller | LegRole::Trunk(..) | LegRole::Supervisor(_) => 3,
        };
        let talking = self.talking_legs(observed).into_iter().rev();
        let coachable = talking.filter(|leg| self.may_be_coached(leg));
        coachable.min_by_key(|leg| rank(leg)).map(|leg| leg.id)
    }

    /// True if this leg's phone should indicate monitoring: the agent's or, without an agent, any internal phone.
    pub fn shows_monitoring(&self, leg: &LegRow) -> bool {
        let is_visible_monitor = |leg: &LegRow| {
            let monitor = self.monitor_at(leg).filter(|_| leg.is_monitoring());
            monitor.is_some_and(|monitor| monitor.is_visible)
        };
        let is_monitored = !self.monitors.is_empty() && self.legs.iter().any(is_visible_monitor);
        is_monitored && self.may_be_coached(leg)
    }
}
