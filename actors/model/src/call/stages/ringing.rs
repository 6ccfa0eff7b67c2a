//! The audio and call state of a ringing call.

use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{Ringing, Stage};
use crate::call::stages::StageView;
use crate::call::{CallRow, LegRow, ObservedLegState};
use crate::call_state::CallState;
use crate::pbx::ring_group::GroupRing;
use crate::time::TimeMs;

impl Stage {
    pub fn ringing(until: TimeMs) -> Self {
        Self::Ringing(Ringing { until, ..Ringing::default() })
    }

    pub fn ringing_group(until: TimeMs, group: GroupRing) -> Self {
        let group = Some(group);
        Self::Ringing(Ringing { until, group, ..Ringing::default() })
    }
}

impl Ringing {
    /// True for a ring group or Follow Me, whose phones' own forwarding and timeouts do not apply.
    pub fn is_group_or_follow_me(&self) -> bool {
        self.group.is_some() || self.follow_me.is_some()
    }
}

impl CallRow {
    pub fn ringing(&self) -> Option<&Ringing> {
        match &self.stage {
            Stage::Ringing(ringing) => Some(ringing),
            _ => None,
        }
    }

    pub fn ringing_mut(&mut self) -> Option<&mut Ringing> {
        match &mut self.stage {
            Stage::Ringing(ringing) => Some(ringing),
            _ => None,
        }
    }

    /// True while phones ring that may forward the call.
    pub fn may_forward(&self) -> bool {
        self.ringing().is_some_and(|ringing| !ringing.is_group_or_follow_me())
    }

    /// True while an external leg waits to be redialled after a node failure.
    pub fn awaits_redial(&self) -> bool {
        self.ringing().is_some_and(|ringing| !ringing.redial.is_empty())
    }
}

impl StageView for Ringing {
    fn state(&self, call: &CallRow) -> CallState {
        if call.is_transferring() { CallState::Transferring } else { CallState::Ringing }
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, observed: &CallObserved) -> Audio {
        let consulting = call.consulting_leg();
        let early = observed.early.and_then(|early| call.leg(early));
        let early = early.filter(|early| early.observed == ObservedLegState::Fresh && early.id != leg.id);
        let progress = early.map_or(Audio::Ringing, |early| Audio::Bridge(early.id));
        let has_early_session = observed.legs.get(&leg.id).is_some_and(|local| local.sent_early_media);
        match call.caller() {
            // Attended transfer: the consulting party hears ringback or early media.
            _ if consulting == Some(leg.id) => progress,
            // Click-to-dial: the caller has answered, and now hears ringback or early media.
            Some(caller) if caller.id == leg.id && call.was_originated() => progress,
            // After an overflow or transfer, the caller is already answered, and hears hold music.
            Some(caller) if caller.id == leg.id && leg.observed == ObservedLegState::Answered => call.hold_audio(),
            // After our 183, the phone generates no local ringback, even if the early media has ended.
            Some(caller) if caller.id == leg.id && has_early_session => progress,
            Some(caller) if caller.id == leg.id => observed.early.map_or(Audio::Silence, Audio::Bridge),
            // The new leg with early media is bridged. The transferor gets silence.
            Some(caller) if observed.early == Some(leg.id) && leg.observed == ObservedLegState::Fresh => {
                Audio::Bridge(consulting.unwrap_or(caller.id))
            }
            _ => Audio::Silence,
        }
    }

    fn survives_failover(&self, call: &CallRow) -> bool {
        // Resuming a campaign call would ring the customer a second time.
        !call.is_dialling_task()
    }
}
