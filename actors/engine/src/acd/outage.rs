//! Starts and ends outage mode, and diverts matching callers to the outage notice.
//!
//! A call is checked against the active outages on arrival, and again before its first queue if it went through an IVR.
//! Each notice is played once per call. A callback is offered once, as soon as the call's queue is known.

use strowger_model::acd::outage::{OutageMatch, OutageRow};
use strowger_model::call::DesiredLegState;
use strowger_model::call::stage::{AwaitingAck, OutageNotice};
use strowger_model::command::{Rejection, Reply};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, QueueName};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::Destination;

use crate::Engine;

impl Engine {
    pub(crate) fn start_outage(&mut self, mut row: OutageRow) -> Reply {
        if let Some(old) = self.state.outages.get(&row.id) {
            (row.started_at, row.calls, row.callbacks) = (old.started_at, old.calls, old.callbacks);
            let until = old.until;
            self.cancel_deadline(until, Deadline::Outage(row.id.clone()));
        } else if self.state.outages.len() >= limits::OUTAGES {
            let reason = format!("{} outages are active; end one first", limits::OUTAGES);
            return Reply::Refused(Rejection::Conflict(reason));
        }
        self.state.set_deadline(row.until, Deadline::Outage(row.id.clone()));
        self.event("outage.started", &row.id, [("until", Value::from(row.until.rfc3339()))]);
        self.state.outages.insert(row);
        Reply::Done
    }

    pub(crate) fn end_outage(&mut self, id: &str) -> Reply {
        let Some(row) = self.state.outages.remove(&id.to_owned()) else {
            return Reply::Refused(Rejection::NotFound(format!("outage {id}")));
        };
        self.cancel_deadline(row.until, Deadline::Outage(row.id));
        self.event("outage.ended", id, []);
        Reply::Done
    }

    /// Diverts a new call to an outage notice before routing. Returns whether it did.
    pub(crate) fn outage_on_arrival(&mut self, id: CallId, destination: &Destination) -> bool {
        let found = self.state.calls.get(&id).and_then(|call| {
            let (row, queue) = self.outage_at_number(
                self.site(&call.tenant)?,
                (&call.from, &call.to),
                destination,
                self.state.meta.now,
            )?;
            Some(OutageMatch { id: row.id.clone(), queue })
        });
        found.and_then(|matched| self.play_outage(id, matched, None)).is_some()
    }

    /// Diverts a call to an outage notice or callback offer before it enters a queue. Returns whether it did.
    pub(crate) fn outage_before_queue(&mut self, id: CallId, next: &AwaitingAck) -> bool {
        let call = self.state.calls.get(&id).filter(|call| {
            call.transfers.is_empty()
                && call.callback.is_none()
                && call.outage.as_ref().is_none_or(|matched| matched.queue.is_none())
        });
        let found = call.and_then(|call| {
            let row = self.matching_outage(
                self.site(&call.tenant)?,
                (&call.from, &call.to),
                (Some(&next.queue), true),
                self.state.meta.now,
            )?;
            Some(OutageMatch { id: row.id.clone(), queue: Some(next.queue.clone()) })
        });
        found.and_then(|matched| self.play_outage(id, matched, Some(next.clone()))).is_some()
    }

    /// Plays the outage notice, the callback offer, or both. `None` if the notice was already played and there is no
    /// callback to offer.
    fn play_outage(&mut self, id: CallId, matched: OutageMatch, next: Option<AwaitingAck>) -> Option<()> {
        let (call, row) = (self.state.calls.get(&id)?, self.state.outages.get(&matched.id)?);
        let is_new = call.outage.as_ref().is_none_or(|previous| previous.id != matched.id);
        let notice = is_new.then_some(row.notice);
        let queue = matched.queue.as_ref();
        let offer = queue.and_then(|queue| self.outage_callback_language(row, &call.from, queue));
        let client = queue.and_then(|queue| self.site(&call.tenant)?.client_of_queue(queue)).cloned();
        let timeout_ms = if is_new {
            self.state.outages.get_mut(&matched.id)?.calls += 1;
            let fields = [("outage", Value::from(matched.id.as_str())), ("queue", queue.map(QueueName::as_str).into())];
            self.event("call.outage", id, fields);
            // Doubled, because the notice restarts after a failover.
            2 * limits::OUTAGE_NOTICE_MS
        } else {
            offer.and(Some(limits::OUTAGE_OFFER_MS))?
        };
        let until = self.state.meta.now.plus(timeout_ms);
        let call = self.state.calls.get_mut(&id)?;
        call.legs.first_mut()?.desired = DesiredLegState::Answer;
        call.client = call.client.take().or(client);
        call.outage = Some(matched);
        call.enter_outage(OutageNotice { notice, offer, until, next });
        self.state.set_deadline(until, Deadline::Call(id));
        Some(())
    }
}
