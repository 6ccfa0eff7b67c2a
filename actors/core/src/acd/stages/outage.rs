//! The caller hears an outage notice and a callback offer, and then continues as usual.

use crate::acd::callback::{CallbackRow, CallbackState};
use crate::acd::outage::CALLBACK_DIGIT;
use crate::call::reconcile::{Audio, CallObserved};
use crate::call::stage::{OutageNotice, Stage};
use crate::call::stages::{StageHandler, unanswered_ending};
use crate::call::{CallRow, Cause, Disposition, LegRow};
use crate::call_state::CallState;
use crate::ids::CallId;
use crate::ivr::speech::{Announcement, DtmfDigit, Language, QueueAnnouncement};
use crate::limits;
use crate::operations::event::Value;
use crate::pbx::dial_plan::route;
use crate::state::{Deadline, State};

impl StageHandler for OutageNotice {
    fn state(&self, _call: &CallRow) -> CallState {
        CallState::Announcing
    }

    fn audio(&self, call: &CallRow, leg: &LegRow, _observed: &CallObserved) -> Audio {
        match (self.notice, self.offer) {
            _ if !call.is_caller_leg(leg) => Audio::Silence,
            (Some(notice), _) => Audio::MenuPrompt(notice, 0),
            (None, Some(language)) => {
                let offer = QueueAnnouncement {
                    callback: DtmfDigit::parse(CALLBACK_DIGIT),
                    ..QueueAnnouncement::default()
                };
                Audio::Say(language, Announcement::Waiting(offer))
            }
            (None, None) => Audio::Silence,
        }
    }

    fn survives_failover(&self, _call: &CallRow) -> bool {
        true
    }

    /// A caller for whom the notice was enough has not abandoned.
    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(if cause == Cause::NORMAL {
            (Disposition::SelfService, cause)
        } else {
            unanswered_ending(cause)
        })
    }

    fn on_deadline(&self, state: &mut State, call: CallId) {
        if self.until <= state.meta.now {
            state.leave_outage(call, self);
        }
    }

    fn on_playback_finished(&self, state: &mut State, call: CallId) {
        if self.offer.is_none() {
            return state.leave_outage(call, self);
        }
        let until = state.meta.now.plus(limits::OUTAGE_OFFER_MS);
        if let Some(row) = state.calls.get_mut(&call) {
            row.stage = Stage::Outage(Self {
                notice: None,
                until,
                ..self.clone()
            });
        }
        state.set_deadline(until, Deadline::Call(call));
    }

    fn on_dtmf(&self, state: &mut State, call: CallId, key: DtmfDigit) {
        if let Some(language) = self.offer.filter(|_| key.as_char() == CALLBACK_DIGIT)
            && state.take_outage_callback(call, language).is_none()
        {
            state.leave_outage(call, self);
        }
    }
}

impl CallRow {
    pub(crate) fn enter_outage(&mut self, stage: OutageNotice) {
        self.stage = Stage::Outage(stage);
    }

    /// True if this digit requests a callback now. It also works during the notice.
    pub(crate) fn accepts_outage_callback(&self, key: DtmfDigit) -> bool {
        key.as_char() == CALLBACK_DIGIT
            && matches!(&self.stage, Stage::Outage(stage) if stage.offer.is_some())
    }
}

impl State {
    fn leave_outage(&mut self, id: CallId, stage: &OutageNotice) {
        let until = self.meta.now.plus(limits::EXTENSION_RING_MS);
        if let Some(call) = self.calls.get_mut(&id) {
            call.stage = Stage::ringing(until);
        }
        if let Some(next) = &stage.next {
            return self.continue_to_queue(id, next);
        }
        let destination = self.calls.get(&id).and_then(|call| {
            Some(route(
                self.site(&call.tenant)?,
                |hours| self.is_open(&call.tenant, hours),
                &call.from,
                &call.to,
            ))
        });
        if let Some(ending) =
            destination.and_then(|destination| self.route_call(id, destination, None))
        {
            self.fail_call(id, ending);
        }
    }

    /// `None` if the queue was removed or the callbacks reached their limit since the offer.
    fn take_outage_callback(&mut self, id: CallId, language: Language) -> Option<()> {
        let now = self.meta.now;
        let until = now.plus(limits::OUTAGE_CALLBACK_DELAY_MS);
        let call = self.calls.get(&id)?;
        let heard = call.outage.clone()?;
        let queue = (call.tenant.clone(), heard.queue?);
        self.queue_spec(&queue)
            .filter(|_| self.callbacks.len() < limits::CALLBACKS)?;
        let row = CallbackRow {
            since: call.started_at,
            priority: call.priority,
            customer: call.customer.clone(),
            state: CallbackState::Resting { until },
            from_outage: true,
            data: call.data.clone(),
            ..CallbackRow::new(
                id,
                queue.0,
                queue.1,
                call.from.clone(),
                call.to.clone(),
                now,
            )
        };
        let fields = [
            ("queue", Value::from(row.queue.as_str())),
            ("number", row.from.number.as_str().into()),
        ];
        self.event("callback.taken", id, fields);
        // A caller who asks twice is called once, unless the first request is suspended.
        let earlier = self.callback_of_caller(&row.tenant, &row.queue, &row.from);
        let state = earlier
            .and_then(|earlier| self.callbacks.get(&earlier))
            .map(|row| &row.state);
        if matches!(state, None | Some(CallbackState::Suspended { .. })) {
            for replaced in earlier.into_iter().chain([id]) {
                self.drop_callback(replaced);
            }
            self.callbacks.insert(row);
            self.index_callback(id);
            self.set_deadline(until, Deadline::Callback(id));
            if let Some(outage) = self.outages.get_mut(&heard.id) {
                outage.callbacks += 1;
            }
        }
        self.announce_and_hang_up(
            id,
            (language, Announcement::CallbackKept),
            (Disposition::CallbackTaken, Cause::NORMAL),
        );
        Some(())
    }
}
