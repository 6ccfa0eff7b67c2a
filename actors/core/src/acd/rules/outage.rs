//! Starts and ends outage mode, and diverts matching callers to its notice.
//!
//! A call is matched on arrival, and again before its first queue if an IVR lay between. It hears each notice once,
//! and gets one callback offer as soon as its queue is known.

use crate::acd::outage::{OutageEncounter, OutageRow, default_callback};
use crate::call::stage::{AwaitingAck, OutageNotice};
use crate::call::{Caller, DesiredLegState};
use crate::ids::{CallId, QueueName};
use crate::ivr::speech::Language;
use crate::limits;
use crate::operations::event::Value;
use crate::pbx::blocklist::patterns_of;
use crate::pbx::dial_plan::{Destination, emergency_service};
use crate::site::{Site, Target};
use crate::state::command::{Rejection, Reply};
use crate::state::{Deadline, State};
use crate::time::TimeMs;

impl State {
    pub(crate) fn start_outage(&mut self, mut row: OutageRow) -> Reply {
        if let Some(old) = self.outages.get(&row.id) {
            (row.started_at, row.calls, row.callbacks) = (old.started_at, old.calls, old.callbacks);
            let until = old.until;
            self.cancel_deadline(until, Deadline::Outage(row.id.clone()));
        } else if self.outages.len() >= limits::OUTAGES {
            let why = format!("{} outages are active; end one first", limits::OUTAGES);
            return Reply::Refused(Rejection::Conflict(why));
        }
        self.set_deadline(row.until, Deadline::Outage(row.id.clone()));
        self.event(
            "outage.started",
            &row.id,
            [("until", Value::from(row.until.rfc3339()))],
        );
        self.outages.insert(row);
        Reply::Done
    }

    pub(crate) fn end_outage(&mut self, id: &str) -> Reply {
        let Some(row) = self.outages.remove(&id.to_owned()) else {
            return Reply::Refused(Rejection::NotFound(format!("outage {id}")));
        };
        self.cancel_deadline(row.until, Deadline::Outage(row.id));
        self.event("outage.ended", id, []);
        Reply::Done
    }

    /// The outage that a call meets on arrival, with the queue of its number, even outside business hours.
    pub fn outage_at_number(
        &self,
        site: &Site,
        (from, to): (&Caller, &str),
        destination: &Destination,
        at: TimeMs,
    ) -> Option<(&OutageRow, Option<QueueName>)> {
        if self.outages.is_empty()
            || matches!(destination, Destination::Refused(_) | Destination::Code(..))
        {
            return None;
        }
        if matches!(destination, Destination::Extension(extension) if self.awaits_emergency_callback(&(site.tenant.clone(), extension.clone())))
        {
            return None;
        }
        // Direct lines, fax machines and internal groups get a notice only if it names their number.
        let (queue, is_service) = match &site.numbers.get(to)?.target {
            Target::Queue(queue) => (Some(queue), true),
            Target::Script(_) | Target::Group(_) => (None, from.extension.is_none()),
            Target::Extension(_) | Target::Outside(_) => (None, false),
        };
        let row = self.matching_outage(site, (from, to), (queue, is_service), at)?;
        Some((row, queue.cloned()))
    }

    /// Of the outages that match, the one with the most filters, and then the newest.
    fn matching_outage(
        &self,
        site: &Site,
        (from, to): (&Caller, &str),
        (queue, is_service): (Option<&QueueName>, bool),
        at: TimeMs,
    ) -> Option<&OutageRow> {
        if self.outages.is_empty() || emergency_service(site, to).is_some() {
            return None;
        }
        let patterns = patterns_of(site, from);
        let matching = self.outages.values().filter(|row| {
            row.tenant == site.tenant
                && at < row.until
                && (row.queues.is_empty() || queue.is_some_and(|queue| row.queues.contains(queue)))
                && (row.numbers.is_empty() && is_service || row.numbers.contains(to))
                && (row.callers.is_empty() || patterns.iter().any(|one| row.callers.contains(one)))
        });
        matching.max_by_key(|row| {
            let sizes = [row.queues.len(), row.numbers.len(), row.callers.len()];
            (
                sizes.iter().filter(|size| **size > 0).count(),
                row.started_at,
            )
        })
    }

    /// The language in which a caller is offered a callback; `None` if none can be offered.
    pub fn outage_callback_language(
        &self,
        row: &OutageRow,
        from: &Caller,
        queue: &QueueName,
    ) -> Option<Language> {
        let treatment = self.queue_treatment(&(row.tenant.clone(), queue.clone()))?;
        let rule = treatment.callback.clone().unwrap_or_else(default_callback);
        let is_possible = self.callbacks.len() < limits::CALLBACKS
            && self.is_caller_dialable(&row.tenant, from, &rule);
        (row.callback && is_possible).then_some(treatment.language)
    }

    /// True if a new call hears a notice before it is routed.
    pub(crate) fn outage_on_arrival(&mut self, id: CallId, destination: &Destination) -> bool {
        let found = self.calls.get(&id).and_then(|call| {
            let (row, queue) = self.outage_at_number(
                self.site(&call.tenant)?,
                (&call.from, &call.to),
                destination,
                self.meta.now,
            )?;
            Some(OutageEncounter {
                id: row.id.clone(),
                queue,
            })
        });
        found
            .and_then(|heard| self.play_outage(id, heard, None))
            .is_some()
    }

    /// True if a call hears a notice or an offer before it enters a queue.
    pub(crate) fn outage_before_queue(&mut self, id: CallId, next: &AwaitingAck) -> bool {
        let call = self.calls.get(&id).filter(|call| {
            call.transfers.is_empty()
                && call.callback.is_none()
                && call
                    .outage
                    .as_ref()
                    .is_none_or(|heard| heard.queue.is_none())
        });
        let found = call.and_then(|call| {
            let row = self.matching_outage(
                self.site(&call.tenant)?,
                (&call.from, &call.to),
                (Some(&next.queue), true),
                self.meta.now,
            )?;
            Some(OutageEncounter {
                id: row.id.clone(),
                queue: Some(next.queue.clone()),
            })
        });
        found
            .and_then(|heard| self.play_outage(id, heard, Some(next.clone())))
            .is_some()
    }

    /// `None` if there is nothing left to play.
    fn play_outage(
        &mut self,
        id: CallId,
        heard: OutageEncounter,
        next: Option<AwaitingAck>,
    ) -> Option<()> {
        let (call, row) = (self.calls.get(&id)?, self.outages.get(&heard.id)?);
        let is_new = call
            .outage
            .as_ref()
            .is_none_or(|before| before.id != heard.id);
        let notice = is_new.then_some(row.notice);
        let queue = heard.queue.as_ref();
        let offer = queue.and_then(|queue| self.outage_callback_language(row, &call.from, queue));
        let client = queue
            .and_then(|queue| self.site(&call.tenant)?.client_of_queue(queue))
            .cloned();
        let timeout_ms = if is_new {
            self.outages.get_mut(&heard.id)?.calls += 1;
            let fields = [
                ("outage", Value::from(heard.id.as_str())),
                ("queue", queue.map(QueueName::as_str).into()),
            ];
            self.event("call.outage", id, fields);
            // After a failover the notice starts again.
            2 * limits::OUTAGE_NOTICE_MS
        } else {
            offer.and(Some(limits::OUTAGE_OFFER_MS))?
        };
        let until = self.meta.now.plus(timeout_ms);
        let call = self.calls.get_mut(&id)?;
        call.legs.first_mut()?.want = DesiredLegState::Answer;
        call.client = call.client.take().or(client);
        call.outage = Some(heard);
        call.enter_outage(OutageNotice {
            notice,
            offer,
            until,
            next,
        });
        self.set_deadline(until, Deadline::Call(id));
        Some(())
    }
}
