//! Plays an outage notice and a callback offer, then resumes normal routing.

use strowger_model::acd::callback::{CallbackRow, CallbackState};
use strowger_model::acd::outage::CALLBACK_DIGIT;
use strowger_model::call::stage::{OutageNotice, Stage};
use strowger_model::call::{Cause, Disposition};
use strowger_model::deadline::Deadline;
use strowger_model::ids::CallId;
use strowger_model::ivr::announcement::{Announcement, DtmfDigit, Language};
use strowger_model::limits;
use strowger_model::pbx::dial_plan::route;

use crate::Engine;
use crate::call::stages::{StageHandler, unanswered_ending};

impl StageHandler for OutageNotice {
    /// Hanging up during the notice counts as self-service, not as abandonment.
    fn caller_hangup_ending(&self, cause: Cause) -> Option<(Disposition, Cause)> {
        Some(if cause == Cause::NORMAL { (Disposition::SelfService, cause) } else { unanswered_ending(cause) })
    }

    fn on_deadline(&self, engine: &mut Engine, call: CallId) {
        if self.until <= engine.state.meta.now {
            engine.leave_outage(call, self);
        }
    }

    fn on_playback_finished(&self, engine: &mut Engine, call: CallId) {
        if self.offer.is_none() {
            return engine.leave_outage(call, self);
        }
        let until = engine.state.meta.now.plus(limits::OUTAGE_OFFER_MS);
        let stage = Stage::Outage(Self { notice: None, until, ..self.clone() });
        engine.set_stage(call, stage);
        engine.state.set_deadline(until, Deadline::Call(call));
    }

    fn on_dtmf(&self, engine: &mut Engine, call: CallId, digit: DtmfDigit) {
        if let Some(language) = self.offer.filter(|_| digit.as_char() == CALLBACK_DIGIT)
            && engine.request_outage_callback(call, language).is_none()
        {
            engine.leave_outage(call, self);
        }
    }
}

impl Engine {
    fn leave_outage(&mut self, id: CallId, stage: &OutageNotice) {
        let until = self.state.meta.now.plus(limits::EXTENSION_RING_MS);
        self.set_stage(id, Stage::ringing(until));
        if let Some(next) = &stage.next {
            return self.continue_to_queue(id, next);
        }
        let destination = self.state.calls.get(&id).and_then(|call| {
            Some(route(self.site(&call.tenant)?, |hours| self.is_open(&call.tenant, hours), &call.from, &call.to))
        });
        if let Some(ending) = destination.and_then(|destination| self.route_call(id, destination, None)) {
            self.fail_call(id, ending);
        }
    }

    /// Queues a callback and ends the call. `None` if the queue was removed or the callback limit was reached since the
    /// offer.
    fn request_outage_callback(&mut self, id: CallId, language: Language) -> Option<()> {
        let now = self.state.meta.now;
        let until = now.plus(limits::OUTAGE_CALLBACK_DELAY_MS);
        let call = self.state.calls.get(&id)?;
        let matched = call.outage.clone()?;
        let queue = (call.tenant.clone(), matched.queue?);
        self.queue_spec(&queue).filter(|_| self.state.callbacks.len() < limits::CALLBACKS)?;
        let row = CallbackRow {
            since: call.started_at,
            priority: call.priority,
            customer: call.customer.clone(),
            state: CallbackState::RetryWait { until },
            from_outage: true,
            data: call.data.clone(),
            ..CallbackRow::new(id, queue.0, queue.1, call.from.clone(), call.to.clone(), now)
        };
        self.emit_callback_scheduled(id, &row.queue, &row.from.number);
        // A repeated request adds no second callback, but does replace a suspended one.
        let earlier = self.callback_of_caller(&row.tenant, &row.queue, &row.from);
        let state = earlier.and_then(|earlier| self.state.callbacks.get(&earlier)).map(|row| &row.state);
        if matches!(state, None | Some(CallbackState::Suspended { .. })) {
            for replaced in earlier.into_iter().chain([id]) {
                self.drop_callback(replaced);
            }
            self.state.callbacks.insert(row);
            self.index_callback(id);
            self.state.set_deadline(until, Deadline::Callback(id));
            if let Some(outage) = self.state.outages.get_mut(&matched.id) {
                outage.callbacks += 1;
            }
        }
        self.announce_and_hang_up(
            id,
            (language, Announcement::CallbackConfirmed),
            (Disposition::CallbackTaken, Cause::NORMAL),
        );
        Some(())
    }
}
