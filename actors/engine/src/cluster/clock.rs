//! Handles wall-clock steps. Timers and durations are shifted by the size of the step, so that they keep measuring
//! elapsed time. Appointments, business hours and history keep their dates.

use strowger_model::acd::agent::AgentActivity;
use strowger_model::cluster::clock::{JUMP_MS_MAX, RedateSweep};
use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::Case;
use strowger_model::deadline::Deadline;
use strowger_model::encoding::decode_row;
use strowger_model::limits;
use strowger_model::operations::job_cursor::ClusterJob;
use strowger_model::outbound::task::Task;
use strowger_model::ports::time::{ClockStep, OUTAGE_MS_MAX, StepCause};
use strowger_model::ports::{Rows, Table};
use strowger_model::security::spending::MINUTE_MS;
use strowger_model::time::{TimeMs, TimeShift};
use strowger_state::Wake;
use strowger_state::operations::PruneCursors;

use crate::Engine;

/// Downtime up to this long counts towards timers and call durations. A call that appears to have survived a longer one
/// implies a wrong clock.
const CALL_OUTAGE_MS_MAX: u64 = 15 * MINUTE_MS;

/// How a deadline responds to a clock step.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Timescale {
    /// A timer of calls, agents or phones.
    Live,
    /// A timer of a row that survives an outage; it is not shifted by downtime.
    Durable,
    /// An absolute date; never shifted.
    Calendar,
}

impl Engine {
    /// Advances the clock to a log entry's timestamp. After downtime, the retention clock lags behind (`lag_ms`); the
    /// lag shrinks by the time that elapses here.
    pub(crate) fn advance_clock(&mut self, stamp_ms: u64) {
        let before = self.state.meta.now;
        // Only a committed `ClockStep` may move the date back.
        self.state.meta.now = before.max(self.state.meta.clock.date_of(stamp_ms));
        let lag_ms = &mut self.state.meta.clock.lag_ms;
        *lag_ms = lag_ms.saturating_sub(self.state.meta.now.since(before));
    }

    pub(crate) fn step_clock(&mut self, rows: &mut dyn Rows, step: ClockStep) -> Reply {
        let (from, to) = (self.state.meta.now, TimeMs(step.date_ms));
        let by_ms = to.0.cast_signed().saturating_sub(from.0.cast_signed());
        let (step_ms, is_first_step) = (from.distance(to), self.state.meta.clock.offset_ms == 0);
        let is_long = step_ms > OUTAGE_MS_MAX;
        // A step changes only the offset applied to log timestamps, so entries in flight stay valid.
        self.state.meta.clock.offset_ms = self.state.meta.clock.offset_ms.saturating_add(by_ms);
        self.state.meta.now = to;
        self.state.batch.wakes.push(Wake::Deadline);
        let mut shift = TimeShift { by_ms, after: TimeMs(0) };
        let is_downtime = to > from
            && match step.cause {
                StepCause::Start => true,
                StepCause::LateMajority => is_long,
                StepCause::Jump => false,
            };
        if to < from {
            // CDR searches bisect by date, so they need the id at which the date went back.
            let first_id = self.mint_id();
            let has_level_4 = self.has_level(4);
            let undone = self.state.meta.clock.step_back(to, step_ms, first_id, has_level_4);
            if step_ms - undone > JUMP_MS_MAX && has_level_4 {
                self.state.meta.clock.set_back_ms += step_ms - undone;
            }
            // Timestamps that predate a large erroneous forward jump were correct.
            shift.after = if is_long { to } else { TimeMs(0) };
            self.shift_durable(rows, shift);
            self.rewind_cursors();
            // Older releases did not record forward steps, so the first recorded step may be undoing one of those.
            if step_ms > JUMP_MS_MAX && (is_first_step || undone > step_ms / 2) {
                self.rewind_schedules(step_ms);
            }
        } else {
            let regained = self.state.meta.clock.step_forward(from, step_ms, step.cause);
            if step.cause == StepCause::Start && step_ms <= CALL_OUTAGE_MS_MAX {
                self.exclude_downtime(from);
                return Reply::Done;
            }
            // Durable timers run through real downtime. A step that reverses a large backward step must reverse its
            // shift too.
            if !is_downtime || regained > OUTAGE_MS_MAX {
                self.shift_durable(rows, shift);
            }
        }
        self.shift_agents(from, shift, is_downtime);
        self.shift_live(shift);
        // The derived indexes are ordered by the timestamps that were just shifted.
        self.reindex_times();
        self.recheck_all_hours();
        self.state.batch.wakes.push(Wake::All);
        let fields = [("before", from.rfc3339().into()), ("after", to.rfc3339().into())];
        self.event("cluster.clock_stepped", "", fields);
        Reply::Done
    }

    /// Records an operator's confirmation of `date`, which is the date when the request was validated.
    pub(crate) fn confirm_date(&mut self, date: TimeMs) -> Reply {
        // The clock may have stepped since, and the operator has not confirmed that date.
        if self.state.meta.now.distance(date) > MINUTE_MS {
            return Reply::Refused(Rejection::Stale);
        }
        (self.state.meta.clock.lag_ms, self.state.meta.clock.unconfirmed_ms) = (0, 0);
        self.state.meta.clock.set_back_ms = 0;
        // Each sweep schedules the next, so the pending one is moved.
        let pending = self.state.deadlines.iter().find(|(_, deadline)| *deadline == Deadline::Events);
        if let Some(due) = pending.map(|(due, _)| *due) {
            self.cancel_deadline(due, Deadline::Events);
            self.state.set_deadline(self.state.meta.now, Deadline::Events);
        }
        // Campaigns wait for the confirmation.
        self.state.batch.wakes.push(Wake::All);
        self.event("cluster.date_confirmed", "", []);
        Reply::Done
    }

    /// Shifts back one page of the campaign tasks or cases that were scheduled while the clock was ahead.
    pub(crate) fn redate_rows(&mut self, rows: &mut dyn Rows) {
        let now = self.state.meta.now;
        let Some(mut sweep) = self.state.meta.clock.sweep.take_if(|sweep| sweep.next_at <= now) else {
            return;
        };
        let shift = TimeShift { by_ms: -sweep.by_ms.cast_signed(), after: now };
        let table = if sweep.are_tasks_done { Table::Case } else { Table::Task };
        let mut page = rows.scan(table, &[], Some(&sweep.after), limits::RECORDS_PRUNED_PER_TICK);
        for (_, row) in &page {
            if sweep.are_tasks_done {
                self.redate_case(rows, row, shift);
            } else {
                self.redate_task(rows, row, shift);
            }
        }
        match page.pop() {
            Some((last, _)) => sweep.after = last,
            None if sweep.are_tasks_done => return,
            None => (sweep.are_tasks_done, sweep.after) = (true, Vec::new()),
        }
        sweep.next_at = now.plus(limits::RECORDS_PRUNE_BATCH_DELAY_MS);
        self.state.set_deadline(sweep.next_at, Deadline::RedateSweep);
        self.state.meta.clock.sweep = Some(sweep);
    }

    fn redate_task(&mut self, rows: &mut dyn Rows, row: &[u8], shift: TimeShift) {
        let Some(task) = decode_row::<Task>(row) else {
            return;
        };
        let is_misdated = self.state.meta.now < task.changed_at && task.changed_at <= task.due;
        if is_misdated && task.state.is_open() && task.agreed_callback.is_none() && task.case.is_none() {
            let moved = Task { due: shift.instant(task.due), ..task.clone() };
            self.write_task(rows, Some(&task), moved);
        }
    }

    /// Corrects a case after a clock step. A case opened under the wrong date has its times shifted. For an older one,
    /// only `notified_until` is reset to now.
    fn redate_case(&mut self, rows: &mut dyn Rows, row: &[u8], shift: TimeShift) {
        let now = self.state.meta.now;
        if let Some(case) = decode_row::<Case>(row).filter(|case| case.notified_until > now) {
            let moved = if case.opened_at > now {
                // A shifted appointment would leave its slot, and could overbook another.
                Case { appointments: case.appointments.clone(), ..shift.row(&case) }
            } else {
                Case { notified_until: now, ..case.clone() }
            };
            self.replace_case(rows, Some(&case), Some(&moved));
        }
    }

    /// Shifts agents' timestamps. After downtime, an idle agent's state and sign-in keep their dates, which shift plans
    /// rely on, so the downtime is recorded for the running totals to exclude.
    fn shift_agents(&mut self, from: TimeMs, shift: TimeShift, is_downtime: bool) {
        let (now, has_level_4) = (self.state.meta.now, self.has_level(4));
        for agent in self.state.agents.iter_mut_if(|_| true) {
            let interval_ms = agent.interval_ms(from);
            let dates = (agent.since, agent.idle_since, agent.signed_in_since);
            *agent = shift.row(&*agent);
            if is_downtime && agent.activity == AgentActivity::Idle {
                (agent.since, agent.idle_since, agent.signed_in_since) = dates;
            }
            if has_level_4 {
                agent.state_downtime_ms = now.since(agent.since).saturating_sub(interval_ms);
            }
            // The sign-in and the state may have been shifted differently, so the signed-in time follows the totals.
            let current = agent.signed_in_since.map_or(0, |since| now.since(since));
            let total: u64 = agent.times_at(now).iter().sum();
            agent.signed_in_ms = total.saturating_sub(current);
            if has_level_4 {
                agent.signed_in_downtime_ms = current.saturating_sub(total);
            }
        }
    }

    fn shift_live(&mut self, shift: TimeShift) {
        self.state.calls.shift_times(shift);
        self.state.quarantine.shift_times(shift);
        self.state.registrations.shift_times(shift);
        self.state.subscriptions.shift_times(shift);
        self.state.orphaned_legs.shift_times(shift);
        self.state.saved_positions.shift_times(shift);
        self.state.trunks.shift_times(shift);
        self.state.breakers.shift_times(shift);
        self.state.usage.shift_times(shift);
        self.state.bills.shift_times(shift);
        self.state.unreachable_phones.shift_times(shift);
        self.state.sms_parts.shift_times(shift);
        self.state.addresses.shift_times(shift);
        for row in self.state.messages.iter_mut_if(|row| row.ended_at.is_none()) {
            row.left_at = shift.instant(row.left_at);
        }
        for row in self.state.spending.iter_mut_if(|row| !row.recent_starts.is_empty()) {
            for (minute, _) in &mut row.recent_starts {
                *minute = shift.instant(TimeMs(*minute * MINUTE_MS)).0 / MINUTE_MS;
            }
        }
        for row in self.state.campaigns.iter_mut_if(|_| true) {
            row.throttle.next_at = shift.instant(row.throttle.next_at);
            row.hold = shift.row(&row.hold);
        }
        self.state.meta.relayed_emergency_at = shift.row(&self.state.meta.relayed_emergency_at);
        self.state.meta.failbacks = shift.row(&self.state.meta.failbacks);
        self.state.meta.clock.sweep = shift.row(&self.state.meta.clock.sweep);
        self.shift_deadlines(shift, Timescale::Live);
    }

    fn shift_durable(&mut self, rows: &mut dyn Rows, shift: TimeShift) {
        self.state.conversations.shift_times(shift);
        for row in self.state.hours.iter_mut_if(|row| row.closed.since.is_some()) {
            row.closed = shift.row(&row.closed);
        }
        self.state.callbacks.shift_times(shift);
        self.state.outages.shift_times(shift);
        self.state.bans.shift_times(shift);
        self.state.users.shift_times(shift);
        self.state.erasures.shift_times(shift);
        for session in self.state.tokens.iter_mut_if(|row| row.is_session) {
            *session = shift.row(&*session);
        }
        let expiries = self.state.tokens.values().filter_map(|row| Some((row.ends_at?, row.id)));
        for (end, token) in expiries.collect::<Vec<_>>() {
            self.state.set_deadline(end, Deadline::Token(token));
        }
        self.shift_deadlines(shift, Timescale::Durable);
        self.shift_outboxes(rows, shift);
    }

    fn shift_deadlines(&mut self, shift: TimeShift, scale: Timescale) {
        let moved = self.state.deadlines.iter().filter(|(_, deadline)| timescale(deadline) == scale);
        let moved: Vec<_> = moved.cloned().collect();
        // Cancel all first: a shifted deadline may land on an equal one that has yet to move, and would be cancelled
        // with it.
        for (due, deadline) in &moved {
            self.cancel_deadline(*due, deadline.clone());
        }
        for (due, deadline) in moved {
            self.state.set_deadline(shift.instant(due), deadline);
        }
    }

    /// Resets the state that assumes a monotonic clock.
    fn rewind_cursors(&mut self) {
        self.state.pruned = PruneCursors::default();
        self.state.meta.clock.has_stale_hours = !self.state.hours.is_empty();
        let now = self.state.meta.now;
        for list in self.state.lead_lists.iter_mut_if(|list| !list.partitions.is_empty()) {
            for partition in &mut list.partitions {
                partition.closed_until = TimeMs(0);
            }
        }
        for row in self.state.acknowledgements.iter_mut_if(|row| row.at > now) {
            row.at = now;
        }
    }

    /// Rewinds the schedules that were set while the clock was `by_ms` ahead.
    fn rewind_schedules(&mut self, by_ms: u64) {
        let now = self.state.meta.now;
        for row in self.state.progress.iter_mut_if(|row| matches!(row.job, ClusterJob::Report(_)) && row.done > now.0) {
            (row.done, row.part) = (now.0, 0);
        }
        for row in self.state.targets.iter_mut_if(|row| row.checked_to > now) {
            row.checked_to = now;
        }
        self.state.meta.clock.sweep =
            Some(RedateSweep { by_ms, are_tasks_done: false, after: Vec::new(), next_at: TimeMs(0) });
    }
}

fn timescale(deadline: &Deadline) -> Timescale {
    match deadline {
        Deadline::Call(_)
        | Deadline::Agent(..)
        | Deadline::Registration(..)
        | Deadline::Clearing(_)
        | Deadline::Events
        | Deadline::Wait(_)
        | Deadline::OrphanedLeg(_)
        | Deadline::SavedPosition(..)
        | Deadline::Usage(..)
        | Deadline::Subscription(..)
        | Deadline::BilledMinute(_)
        | Deadline::OrphanedCases(..)
        | Deadline::Merge(..)
        | Deadline::ImportUndo(..)
        | Deadline::LeadLists
        | Deadline::Voicemail(_)
        | Deadline::DurationWarning(..)
        | Deadline::Duration(..)
        | Deadline::TemporaryAssignments
        | Deadline::ConversationRouting
        | Deadline::ConversationRetention
        | Deadline::EmailIndex(_)
        | Deadline::SmsParts(_)
        | Deadline::Failback
        | Deadline::Handover
        | Deadline::RedateSweep => Timescale::Live,
        Deadline::Conversation(_) | Deadline::Outage(_) | Deadline::Callback(_) | Deadline::Ban(..) | Deadline::Fax => {
            Timescale::Durable
        }
        Deadline::Hours(..) | Deadline::Token(_) | Deadline::Case(..) => Timescale::Calendar,
    }
}
