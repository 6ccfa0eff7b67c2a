//! Call teardown, in two steps. Clearing fixes the call's outcome, dequeues it and starts ending all its legs. Closing
//! follows once the last leg has ended: it releases the agent and writes the CDR. The CDR does not wait for agents who
//! answered too late and are still being notified.
//!
//! Invariant: every admitted call and every callback attempt leaves exactly one CDR.

use strowger_model::acd::monitoring::CallMonitor;
use strowger_model::call::cdr::CdrRow;
use strowger_model::call::stage::Stage;
use strowger_model::call::stages::clearing::Clearing;
use strowger_model::call::{CallRow, Cause, DesiredLegState, Disposition, LegRole, LegRow, ObservedLegState};
use strowger_model::deadline::Deadline;
use strowger_model::ids::{CallId, CdrId, Extension, HoursName, LegId};
use strowger_model::ivr::flow::bot::BotStatus;
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::pbx::transfer::HandlingPeriod;
use strowger_model::ports::{Rows, Table};
use strowger_model::security::access::AuditRow;
use strowger_model::statistics::counters::StatsEvent;
use strowger_state::State;
use strowger_state::statistics::QueueContact;
use strowger_state::store::truncate_for_audit;

use super::StageHandler;
use crate::Engine;

impl StageHandler for Clearing {
    fn caller_hangup_ending(&self, _cause: Cause) -> Option<(Disposition, Cause)> {
        None
    }

    fn on_deadline(&self, _engine: &mut Engine, _call: CallId) {}
}

impl Engine {
    /// Starts teardown: fixes the outcome, dequeues the call and ends every live leg.
    pub(crate) fn clear_call(&mut self, id: CallId, ending: (Disposition, Cause)) {
        self.wake_slot_watchers(id);
        self.record_fax_end(id, ending);
        let now = self.state.meta.now;
        // `Connecting` denotes the end of the call here.
        self.evaluate_bot_session(id, &BotStatus::Connecting, "");
        self.abandon_transfer(id);
        self.stop_mailbox_recording(id);
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        if call.stage == Stage::Clearing {
            return;
        }
        let ending = call.recorded_ending(ending);
        self.report_unanswered_call(id, ending);
        if ending.0 == Disposition::Answered {
            // The caller may have hung up during the agent's whisper announcement.
            self.commit_queue_answer(id);
        }
        self.dequeue_call(id, ending.0);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        let was_connected = matches!(
            call.stage,
            Stage::Bridged(_) | Stage::Consulting(_) | Stage::Conference(_) | Stage::SecureDtmf(_)
        );
        call.stage = Stage::Clearing;
        call.ending.get_or_insert(ending);
        if was_connected {
            call.talk_ended_at.get_or_insert(now);
        }
        call.update_hold_time(call.talk_ended_at.filter(|_| was_connected).unwrap_or(now));
        if let Some(queue_entry) = &mut call.queue_entry {
            queue_entry.offers.clear();
            queue_entry.reserved_until = None;
        }
        let is_joined = call.joined.is_some();
        for leg in call.legs.iter_mut().filter(|leg| leg.is_live()) {
            let is_preempted = ending.1.q850 == Cause::PREEMPTED.q850;
            let cause = if is_preempted || leg.role == LegRole::Caller {
                ending.1
            } else if is_joined && leg.observed == ObservedLegState::Fresh {
                // The phone is redialled for the other call, so it must not show a missed call.
                Cause::ANSWERED_ELSEWHERE
            } else {
                Cause::NORMAL
            };
            leg.desired = DesiredLegState::End(cause);
        }
        // Backstop for an owner that never reports the end of a leg.
        self.state.set_deadline(now.plus(limits::CLEARING_MS), Deadline::Clearing(id));
        let origin = self.state.calls.get(&id).and_then(|call| call.callback);
        self.finish_callback_attempt(id, origin, (ending.0, self.refund_of(id, ending.0)));
    }

    /// Closes a call whose owner has not cleared its legs in time.
    pub(crate) fn on_clearing_deadline(&mut self, id: CallId) {
        let clearing_call = self.state.calls.get(&id).filter(|call| call.stage == Stage::Clearing);
        if let Some(ending) = clearing_call.map(|call| call.ending) {
            self.warn_unreleased_channels(id);
            self.close_call(id, ending.unwrap_or((Disposition::Failed, Cause::FAILURE)));
        }
    }

    /// Closes the call once its last leg has ended. If only agents who answered too late remain, writes the CDR early.
    pub(crate) fn finish_clearing(&mut self, id: CallId) {
        let Some(call) = self.state.calls.get(&id) else {
            return;
        };
        let ending = call.ending.unwrap_or((Disposition::Failed, Cause::FAILURE));
        let mut live = call.legs.iter().filter(|leg| leg.is_live()).peekable();
        if live.peek().is_none() {
            return self.close_call(id, ending);
        }
        let clearing = call.stage == Stage::Clearing && !call.is_cdr_written;
        if clearing && live.all(LegRow::has_answered_late) {
            self.write_cdr_early(id, ending);
        }
    }

    fn write_cdr_early(&mut self, id: CallId, ending: (Disposition, Cause)) {
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.is_cdr_written = true;
        let call = call.clone();
        self.write_cdr(&call, ending);
    }

    /// Writes a call's CDR and counts its talk time.
    fn write_cdr(&mut self, call: &CallRow, ending: (Disposition, Cause)) {
        if let Some(training) = &call.training {
            return self.finish_training(call, training);
        }
        if call.callback.is_some() && call.attempt == 0 {
            // Only an agent was rung; the customer was never dialled.
            let fields = [
                ("disposition", Value::from(ending.0.as_str())),
                ("cdr", Value::Absent),
                ("talk_ms", Value::from(0u64)),
            ];
            return self.event("call.ended", call.id, fields);
        }
        let mut cdr = CdrRow::from_call(CdrId(self.mint_id()), call, self.state.meta.now, ending);
        if matches!(cdr.disposition, Disposition::Rejected | Disposition::Failed) {
            cdr.access_code_len = self.access_code_length(call).unwrap_or(0);
        }
        if self.has_level(3)
            && call.task.is_none()
            && cdr.is_unanswered_originate()
            && let Some(length) = self.access_code_length(call)
        {
            (cdr.access_code_len, cdr.is_undialled_outbound) = (length, true);
        }
        let talk_events = self.count_talk_time(call, HandlingPeriod::for_call(call, self.state.meta.now).talk_ms);
        let survey_events = self.count_survey(call);
        cdr.counted.extend(talk_events.into_iter().chain(survey_events));
        self.track_abandoned(call, &cdr);
        cdr.client = self.client_in_queue(call, None);
        if self.has_level(2) {
            self.count_for_canaries(&mut cdr);
            self.attribute_call(call, &mut cdr);
        }
        self.store_cdr(cdr);
        let recording = self.attributed_recording(call, Some(self.state.meta.now));
        self.state.batch.recordings.extend(recording);
    }

    /// Stores a complete CDR, with its event.
    pub(crate) fn store_cdr(&mut self, cdr: CdrRow) {
        let fields = [
            ("disposition", Value::from(cdr.disposition.as_str())),
            ("cdr", cdr.id.to_string().into()),
            ("talk_ms", cdr.talk_ms.into()),
        ];
        let parties = self.party_fields((&cdr.from, &cdr.to), || cdr.direction(), cdr.customer.as_ref());
        self.event("call.ended", cdr.call, fields.into_iter().chain(parties.into_iter().flatten()));
        self.count_outcome(&cdr, &[]);
        self.state.batch.reviews.finished.insert(strowger_model::quality::Contact::Call(cdr.call));
        self.state.batch.cdrs.push(cdr);
    }

    /// Overwrites a CDR that an earlier entry has stored.
    pub(crate) fn rewrite_cdr(&mut self, rows: &mut dyn Rows, cdr: &CdrRow) {
        self.writer(rows).put(Table::Cdr, &cdr.id.0.to_be_bytes(), cdr);
    }

    /// The length of the dialled number's trunk access code; `None` unless the number is external.
    pub(crate) fn access_code_length(&self, call: &CallRow) -> Option<usize> {
        let site = self.site(&call.tenant)?;
        let is_open = |hours: &HoursName| self.is_open(&call.tenant, hours);
        match route(site, is_open, &call.from, &call.to) {
            Destination::Trunk { number, .. } | Destination::Emergency { number } => {
                let access_code = call.to.strip_suffix(number.as_str());
                Some(access_code.map_or(0, str::len))
            }
            Destination::Extension(_)
            | Destination::Queue { .. }
            | Destination::Code(..)
            | Destination::Group(_)
            | Destination::Script(_)
            | Destination::Parking(_)
            | Destination::Room(_)
            | Destination::Closed(_)
            | Destination::Refused(_) => None,
        }
    }

    /// Ends a call immediately: dequeues it, releases the agent, writes the CDR and removes the row.
    pub(crate) fn close_call(&mut self, id: CallId, ending: (Disposition, Cause)) {
        self.record_fax_end(id, ending);
        let now = self.state.meta.now;
        self.dequeue_call(id, ending.0);
        self.stop_mailbox_recording(id);
        let Some(mut call) = self.state.calls.get(&id).cloned() else {
            return;
        };
        if call.answered_at.is_some() {
            call.talk_ended_at.get_or_insert(now);
        }
        // Keep an ending that is already decided: a node failure during clearing does not change how the call ended.
        let ending = call.ending.unwrap_or(ending);
        let live_legs = call.legs.iter().filter(|leg| leg.is_live());
        let live_legs: Vec<LegId> = live_legs.map(|leg| leg.id).collect();
        for leg in &mut call.legs {
            if leg.is_live() {
                leg.observed = ObservedLegState::Ended;
                (leg.held, leg.held_by_command) = (false, false);
                leg.cause.get_or_insert(ending.1);
                leg.ended_at = Some(now);
            }
        }
        call.update_hold_time(now);
        // Write the copy back, because the cleanup below reads the stored row.
        self.state.calls.insert(call.clone());
        self.prune_monitors(id);
        for leg in &call.legs {
            // A leg that has joined another call is cleaned up there.
            if self.joined_call(leg.id).is_some_and(|other| other != id) {
                continue;
            }
            self.state.joined.remove(&leg.id);
            if let Some(trunk) = State::trunk_of(&call, leg) {
                self.free_channel(&trunk, leg.id);
            }
            self.close_bill(leg.id, now);
            self.untrack_outbound_leg(id, leg);
            if live_legs.contains(&leg.id) {
                // The leg's node is lost or has not reported its end. The conversation is over regardless, and may need
                // an outcome.
                self.finish_extension_leg(id, leg);
            }
            self.free_leg_extension(id, &leg.role);
            if let LegRole::Agent(agent) = &leg.role {
                self.release_agent(&(call.tenant.clone(), agent.clone()), &call);
            }
        }
        self.mark_call_drafts_pending(&call);
        // The stored row may now record that a signed-out agent gave no outcome.
        if let Some(row) = self.state.calls.remove(&id) {
            call.summary = row.summary;
            if self.has_level(3) {
                call.counted = row.counted;
            }
        }
        self.state.moved.remove(&id);
        if call.emergency.is_some() && call.from.extension.is_none() && self.has_level(2) {
            self.state.meta.relayed_emergency_at = Some(now);
        }
        if self.state.emergencies.remove(&id)
            && let Some(extension) = call.from.extension.clone()
        {
            self.emergency_call_ended((call.tenant.clone(), extension));
        }
        let refund = call.auto_dial.as_ref().and_then(|dial| dial.refund_for(ending.0));
        self.finish_callback_attempt(id, call.callback, (ending.0, refund));
        if !call.is_cdr_written {
            self.write_cdr(&call, ending);
        }
        call.ending = Some(ending);
        self.state.batch.closed_calls.push(call);
    }

    /// Removes a call from its queue and counts its disposition. Returns the counted event.
    pub(crate) fn dequeue_call(&mut self, id: CallId, disposition: Disposition) -> Option<StatsEvent> {
        let call = self.state.calls.get(&id).filter(|call| call.has_queue_position())?;
        let queue_entry = call.queue_entry.as_ref()?;
        let key = (call.tenant.clone(), queue_entry.queue.clone());
        // The wait ends at the agent's answer, although a whisper announcement delays the dequeue.
        let waited_until = call.answered_at.unwrap_or(self.state.meta.now);
        let wait_ms = waited_until.since(queue_entry.entered_at);
        let is_failover_requeue = queue_entry.is_failover_requeue;
        let positions = self.state.waiting.get_mut(&key)?;
        positions.remove(&queue_entry.order)?;
        if positions.is_empty() {
            self.state.waiting.remove(&key);
        }
        if let Some(priority_index) = self.state.priority_indexes.get_mut(&key) {
            priority_index.remove(queue_entry.priority, queue_entry.since, queue_entry.order);
            if priority_index.is_empty() {
                self.state.priority_indexes.remove(&key);
            }
        }
        if matches!(disposition, Disposition::Abandoned | Disposition::NodeLost) {
            self.save_position(id);
        }
        if is_failover_requeue {
            return None;
        }
        let event = self.count_departure(&key, wait_ms, disposition);
        self.count_tier(id, wait_ms, event);
        self.attach_stats_event(id, Some(&key.1), None, event);
        Some(event)
    }

    pub(crate) fn prune_monitors(&mut self, id: CallId) {
        let call = self.state.calls.get(&id).filter(|call| !call.monitors.is_empty());
        let Some(call) = call else {
            return;
        };
        let has_live_leg = |extension: &Extension| {
            call.legs.iter().filter(|leg| leg.is_live()).any(|leg| {
                let role = &leg.role;
                matches!(role, LegRole::Supervisor(leg_extension) | LegRole::Extension(leg_extension) if leg_extension == extension)
            })
        };
        let departed = call.monitors.iter().filter(|monitor| !has_live_leg(&monitor.extension));
        let departed: Vec<CallMonitor> = departed.cloned().collect();
        for monitor in departed {
            self.end_monitoring(id, &monitor, None);
        }
    }

    /// Ends monitoring of a call, possibly because it continues in `other`. The audit entry records the start time and
    /// the monitored parties.
    pub(crate) fn end_monitoring(&mut self, id: CallId, monitor: &CallMonitor, other: Option<CallId>) {
        let extension = &monitor.extension;
        if let Some(call) = self.state.calls.get_mut(&id) {
            call.monitors.retain(|existing| existing.extension != *extension);
        }
        let fields = [("at", Value::from(extension.as_str()))];
        self.event("call.listening_ended", id, fields);
        if monitor.by.is_empty() {
            return;
        }
        let mut target = match monitor.since {
            Some(since) => format!("{id} at {extension} since {since}"),
            None => format!("{id} at {extension}, not answered"),
        };
        if let Some(other) = other {
            target += &format!(", goes on in {other}");
        }
        // Appended last, because long targets are truncated.
        if !monitor.monitored.is_empty() {
            let parties: Vec<&str> = monitor.monitored.iter().map(String::as_str).collect();
            target += &format!(", with {}", parties.join(" and "));
        }
        let row = AuditRow {
            at: self.state.meta.now,
            by: monitor.by.clone(),
            token: monitor.token,
            operation: String::from("call listen ended"),
            target: truncate_for_audit(target),
            refused: None,
            reason: None,
            link: None,
        };
        let key = self.mint_id();
        self.state.batch.audits.push((key, row));
    }

    /// Dequeues the caller as answered and credits the agent. No-op if the call has already left its queue.
    pub(crate) fn commit_queue_answer(&mut self, id: CallId) {
        let agent = self.state.calls.get(&id).filter(|call| call.has_queue_position());
        let Some(agent) = agent.and_then(|call| call.agent.clone()) else {
            return;
        };
        self.count_wait_estimate_error(id);
        let counted = self.dequeue_call(id, Disposition::Answered);
        let Some(call) = self.state.calls.get_mut(&id) else {
            return;
        };
        call.announcement = None;
        if let Some(queue_entry) = &mut call.queue_entry {
            queue_entry.skipped_agents.clear();
        }
        let queue = call.queue_entry.as_ref().map(|queue_entry| queue_entry.queue.clone());
        // `dequeue_call` attributed the event to the queue only; add the agent.
        let entry = call.counted.last_mut();
        if let Some(entry) = entry.filter(|entry| counted == Some(entry.event)) {
            entry.agent = Some(agent.clone());
        }
        let key = (call.tenant.clone(), agent);
        if call.queue_entry.as_ref().is_some_and(|queue_entry| queue_entry.is_failover_requeue) {
            return self.count_received(id, &key);
        }
        if let Some(event) = counted {
            self.count_agent(&key, event);
        }
        if let Some(queue) = &queue {
            self.count_member_call(&key, queue);
        }
        let answered = queue.map(|queue| QueueContact { call: id, queue, agent: Some(key.1.clone()) });
        self.state.batch.contacts.extend(answered);
        if let Some(row) = self.state.agents.get_mut(&key) {
            row.calls += 1;
            row.missed = 0;
        }
    }
}
