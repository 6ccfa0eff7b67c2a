//! Modelled callers and phones, which react when the state machine changes their call.

use strowger_model::call::{CallRow, Cause, Codec, DesiredLegState, LegRole, LegRow, ObservedLegState};
use strowger_model::call_state::CallState;
use strowger_model::command::{Action, Observation};
use strowger_model::ids::{CallId, LegId, QueueName};
use strowger_model::ivr::flow::{ExpectedInput, IvrInput};
use strowger_model::site::FlowStep;

use super::{Engine, Event, EventQueue};
use crate::RehearseOptions;
use crate::ivr::{steps, take_dtmf};
use crate::recorded_call::RecordedCall;
use crate::routes::Route;
use crate::site::ModelSite;
use crate::traffic::{Caller, KeyedRng};

/// Modelled durations. Keep in sync with `report::MODELLED`.
const DIGIT_MS: u64 = 500;
const LOOKUP_MS: u64 = 200;
const ANNOUNCEMENT_MS: u64 = 3_000;
const VOICEMAIL_MS: u64 = 30_000;
const BOT_MS: u64 = 30_000;
const EXTERNAL_RING_MS: u64 = 10_000;
const CALLBACK_DECISION_MS: u64 = 10_000;

#[derive(Clone, Copy)]
pub struct Party<'r> {
    pub caller: &'r Caller,
    pub route: &'r Route,
    pub priority: i64,
    pub dtmf: &'r str,
    pub transfer_to: &'r str,
    /// The caller's index in the run, and the number of earlier attempts.
    pub attempt: (usize, u64),
    pub recorded: Option<&'r RecordedCall>,
}

/// The call phase from the caller's perspective.
#[derive(PartialEq)]
enum Phase {
    Idle,
    Prompt(u32),
    /// A recorded IVR answer is being stored.
    Saving,
    /// In a queue, or ringing elsewhere.
    Waiting(Option<QueueName>),
    /// The queue's whisper announcement is playing to the agent on this leg.
    Whisper(LegId),
    Talking,
    Voicemail,
    Announcement,
}

impl Phase {
    fn from_row(row: &CallRow) -> Self {
        match row.state() {
            _ if row.mailbox().is_some() => Self::Voicemail,
            _ if row.is_switch_originated() => Self::Idle,
            _ if row.replicating_recording().is_some() => Self::Saving,
            CallState::Clearing | CallState::Dialling => Self::Idle,
            CallState::Menu if row.ivr().is_some() => Self::Prompt(row.prompts),
            CallState::Queued | CallState::Offered | CallState::Ringing => {
                Self::Waiting(row.queue_entry.as_ref().map(|queue_entry| queue_entry.queue.clone()))
            }
            CallState::Announcing => Self::Announcement,
            _ => row.whisper_leg().map_or(Self::Talking, Self::Whisper),
        }
    }
}

pub struct LiveCall<'r> {
    pub party: Party<'r>,
    is_transferred: bool,
    /// True once its outcome has been counted. Callbacks and redials start out as true, because they are not calls from
    /// the input.
    pub is_counted: bool,
    phase: Phase,
    /// Incremented on each phase change, to invalidate stale events.
    pub serial: u32,
    /// The newest leg whose answer is scheduled.
    last_scheduled_leg: LegId,
    /// When the caller's patience expires. It is measured from the first wait, and an overflow does not reset it.
    abandons_at: Option<u64>,
    dtmf_left: &'r str,
    /// A bit for each recorded input that has been replayed.
    used_inputs: u64,
    /// The last IVR step rejected the caller's input, or found nothing for it.
    pub has_failed_step: bool,
}

impl<'r> LiveCall<'r> {
    pub fn new(party: Party<'r>, is_counted: bool) -> Self {
        Self {
            party,
            is_counted,
            is_transferred: false,
            phase: Phase::Idle,
            serial: 0,
            last_scheduled_leg: LegId::default(),
            abandons_at: None,
            dtmf_left: party.dtmf,
            used_inputs: 0,
            has_failed_step: false,
        }
    }

    /// Schedules the caller's next action, if the call has entered another phase.
    fn schedule_next_action(
        &mut self,
        row: &CallRow,
        now: u64,
        model: &ModelSite,
        options: &RehearseOptions,
        events: &mut EventQueue<'r>,
    ) {
        let phase = Phase::from_row(row);
        let Some(leg) = row.caller().map(|leg| leg.id).filter(|_| phase != self.phase) else {
            return;
        };
        (self.phase, self.serial) = (phase, self.serial + 1);
        let (caller, serial) = (self.party.caller, self.serial);
        let hang_up = Event::HangUp(row.id, serial);
        let observe = |observation| Event::Observe(row.id, serial, observation);
        match self.phase {
            Phase::Idle => {}
            Phase::Talking if self.is_transferred => events.add(now + caller.talk_ms.div_ceil(2), hang_up),
            Phase::Talking => {
                // Schedule the hangup in any case: it still applies if the transfer is refused or answered immediately.
                events.add(now + caller.talk_ms, hang_up);
                if let Some(to) = self.transfer_target(row, options) {
                    (self.is_transferred, self.abandons_at) = (true, None);
                    events.add(now + caller.talk_ms / 2, Event::Act(Action::Transfer { call: row.id, to, by: None }));
                }
            }
            Phase::Voicemail => events.add(now + VOICEMAIL_MS, hang_up),
            Phase::Announcement => events.add(now + ANNOUNCEMENT_MS, hang_up),
            Phase::Whisper(leg) => {
                let length = row.announcement.and_then(|id| model.audio_ms.get(&id).copied());
                events.add(now + length.unwrap_or(ANNOUNCEMENT_MS), observe(Observation::WhisperEnded { leg }));
            }
            Phase::Saving => {
                let recording = row.replicating_recording().map(|recorded| recorded.recording).unwrap_or_default();
                events.add(
                    now,
                    observe(Observation::AudioStored { leg, recording, is_replicated: true, is_silent: false }),
                );
            }
            Phase::Prompt(prompt) => match self.respond(row, (leg, prompt), now, model) {
                (at, Some(response)) => events.add(at, observe(response)),
                (at, None) => events.add(at, hang_up),
            },
            Phase::Waiting(_) => self.plan_wait(row, now, model, options, events),
        }
    }

    fn transfer_target(&self, row: &CallRow, options: &RehearseOptions) -> Option<String> {
        let queue = match self.party.transfer_to {
            "" if options.workload.transfer.is_empty() => return None,
            "" => {
                let [draw] = KeyedRng::for_caller(self.party.caller).sample("transfer", 0);
                options.workload.transfer_target(&row.queue_entry.as_ref()?.queue, draw)?
            }
            recorded => recorded,
        };
        Some(format!("queue:{queue}"))
    }

    fn plan_wait(
        &mut self,
        row: &CallRow,
        now: u64,
        model: &ModelSite,
        options: &RehearseOptions,
        events: &mut EventQueue<'r>,
    ) {
        let caller = self.party.caller;
        let abandons_at = *self.abandons_at.get_or_insert(now + caller.patience_ms);
        events.add(now.max(abandons_at), Event::HangUp(row.id, self.serial));
        let Some(queue_entry) = row.queue_entry.as_ref().filter(|_| row.callback.is_none()) else {
            return;
        };
        if self.party.priority != 0 {
            let weight = queue_entry.priority.saturating_add(self.party.priority);
            events.add(now, Event::Act(Action::Prioritize { call: row.id, weight }));
        }
        if caller.callback_draw * 100.0 < f64::from(options.callback_percent)
            && let Some(queue) = model.site.queues.get(&queue_entry.queue)
            && let Some(offer) = &queue.treatment.callback
            && !offer.messages_only
            && let Some(leg) = row.caller()
        {
            let press = Observation::Dtmf { leg: leg.id, digit: offer.key };
            let at = now + offer.after_ms + CALLBACK_DECISION_MS;
            events.add(at, Event::Observe(row.id, self.serial, press));
        }
    }

    /// When and how the caller responds to the current IVR step; `None` is a hangup.
    fn respond(
        &mut self,
        row: &CallRow,
        (leg, prompt): (LegId, u32),
        now: u64,
        model: &ModelSite,
    ) -> (u64, Option<Observation>) {
        let Some(ivr) = row.ivr() else {
            return (now, None);
        };
        let Party { caller, route, dtmf, .. } = self.party;
        let expected = ivr.run.expected_input(&model.site);
        let prompt_end = now + model.audio_ms.get(&ivr.prompt).copied().unwrap_or(ANNOUNCEMENT_MS);
        let expects_dtmf =
            matches!(expected, ExpectedInput::Digit | ExpectedInput::Digits(_) | ExpectedInput::DirectDial(_));
        let known = match self.party.recorded {
            Some(recorded) => recorded.answer(&model.site, &ivr.run, &expected, &mut self.used_inputs),
            None => take_dtmf(&mut self.dtmf_left, &expected),
        };
        let answer = match (known, caller.unqueued_ms) {
            (Some(IvrInput::NoInput), Some(length)) if self.party.recorded.is_some() => {
                return (now.max(caller.at + length), None);
            }
            (Some(answer), _) => answer,
            (None, Some(length)) if expects_dtmf || ivr.bot.is_some() => {
                return (now.max(caller.at + length), None);
            }
            (None, _) if ivr.bot.is_some() => {
                let report = route.navigator.bot_report(&model.site, &ivr.run);
                return (now + BOT_MS, Some(Observation::Bot { leg, prompt, report }));
            }
            (None, _) if expects_dtmf && !dtmf.is_empty() && route.navigator.queue.is_none() => {
                return (prompt_end, None);
            }
            (None, _) => route.navigator.answer(&model.site, &ivr.run),
        };
        self.has_failed_step = match (steps(&model.site, &ivr.run.script).get(ivr.run.step), &answer) {
            (Some(FlowStep::Collect(collect)), IvrInput::Digits(digits)) => collect.accepted_value(digits).is_none(),
            (Some(FlowStep::Collect(_) | FlowStep::Lookup(_)), IvrInput::NoInput | IvrInput::NotFound) => true,
            (_, IvrInput::Code { is_valid }) => !is_valid,
            _ => false,
        };
        let at = match &answer {
            _ if expected == ExpectedInput::Lookup => now + LOOKUP_MS,
            IvrInput::Digit(_) => prompt_end + DIGIT_MS,
            IvrInput::Digits(digits) => prompt_end + DIGIT_MS * digits.len() as u64,
            IvrInput::Code { .. } => prompt_end + 4 * DIGIT_MS,
            _ if expects_dtmf => prompt_end + ivr.wait_ms,
            _ => prompt_end,
        };
        (at, Some(Observation::MenuAnswered { leg, prompt, answer }))
    }
}

impl Engine<'_> {
    /// Brings the legs of a changed call into their desired state, as the call actor and the phones would.
    pub(super) fn react(&mut self, id: CallId) {
        let Some(row) = self.state.calls.get(&id) else {
            self.live.remove(&id);
            self.outbound.remove(&id);
            return;
        };
        if row.task.is_some() {
            return self.react_outbound(id);
        }
        if let Some(party) = row.callback.and_then(|origin| self.callbacks.get(&origin)) {
            self.live.entry(id).or_insert_with(|| LiveCall::new(*party, true));
        }
        let Some(last_scheduled) = self.live.get(&id).map(|call| call.last_scheduled_leg) else {
            return self.hang_up(id);
        };
        let (mut observations, mut is_answered) = (Vec::new(), false);
        for leg in row.legs.iter().filter(|leg| leg.is_live()) {
            match (leg.desired, &leg.role) {
                (DesiredLegState::End(cause), _) => {
                    observations.push(Observation::leg_ended(leg.id, cause));
                }
                _ if leg.observed != ObservedLegState::Fresh => {}
                (DesiredLegState::Answer, LegRole::Caller) => observations.push(answered(leg.id)),
                (_, LegRole::Caller) => {}
                (_, LegRole::Trunk(trunk, _)) if !self.is_reachable(trunk) => {
                    observations.push(Observation::leg_ended(leg.id, Cause::FAILURE))
                }
                _ => match self.ring_ms(leg) {
                    0 if !std::mem::replace(&mut is_answered, true) => observations.push(answered(leg.id)),
                    ms if leg.id > last_scheduled => self.events.add(self.now + ms, Event::Answer(id, leg.id)),
                    _ => {}
                },
            }
        }
        let Some(call) = self.live.get_mut(&id) else {
            return;
        };
        call.last_scheduled_leg = row.legs.iter().map(|leg| leg.id).fold(last_scheduled, LegId::max);
        if self.state.callbacks.contains_key(&id) {
            self.callbacks.insert(id, call.party);
        }
        if observations.is_empty() {
            call.schedule_next_action(row, self.now, &self.centre.model, self.rehearsal.options, &mut self.events);
        } else {
            self.observe(id, observations);
        }
    }

    fn ring_ms(&self, leg: &LegRow) -> u64 {
        match &leg.role {
            LegRole::Trunk(..) => EXTERNAL_RING_MS,
            LegRole::Agent(agent) if self.site.agents.get(agent).is_some_and(|agent| agent.auto_answer) => 0,
            _ => self.rehearsal.options.ring,
        }
    }

    pub(super) fn answer(&mut self, id: CallId, leg: LegId) {
        let row = self.state.calls.get(&id).and_then(|row| row.leg(leg));
        if row.is_some_and(|row| row.observed == ObservedLegState::Fresh) {
            self.observe(id, vec![answered(leg)]);
        }
    }

    /// The caller hangs up, and the other legs are released in the same command.
    pub(super) fn hang_up(&mut self, id: CallId) {
        let legs = self.state.calls.legs(id);
        let cause = |leg: &LegRow| {
            if leg.answered_at.is_some() { Cause::NORMAL } else { Cause::CANCELLED }
        };
        let observations: Vec<_> =
            legs.filter(|leg| leg.is_live()).map(|leg| Observation::leg_ended(leg.id, cause(leg))).collect();
        self.observe(id, observations);
    }
}

fn answered(leg: LegId) -> Observation {
    Observation::LegAnswered {
        leg,
        sip_call_id: String::new(),
        remote: None,
        codec: Codec::Pcma,
        checkpoint: Vec::new(),
        is_secure: false,
    }
}
