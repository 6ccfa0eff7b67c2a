//! Steps of the date. Timers and durations move with a step, so that they keep measuring elapsed time. Appointments,
//! business hours and history keep their dates.

use crate::acd::agent::AgentActivity;
use crate::cluster::clock::{JUMP_MS_MAX, RedateSweep};
use crate::crm::Case;
use crate::encoding::decode_row;
use crate::limits;
use crate::operations::progress::ClusterJob;
use crate::operations::rules::retention::PruneCursors;
use crate::outbound::task::Task;
use crate::ports::time::{ClockStep, OUTAGE_MS_MAX, StepCause};
use crate::ports::{Rows, Table};
use crate::security::spending::MINUTE_MS;
use crate::state::command::{Rejection, Reply};
use crate::state::engine::machine::Wake;
use crate::state::{Deadline, State};
use crate::time::{TimeMs, TimeShift};

/// Downtime up to this long counts towards timers and call durations. A call that outlasts more has met a wrong clock.
const CALL_OUTAGE_MS_MAX: u64 = 15 * MINUTE_MS;

/// What a deadline's time means.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Timescale {
    /// A timer of calls, agents or phones.
    Live,
    /// A timer of a row that outlasts an outage, and keeps its dates through it.
    Lasting,
    /// A date.
    Calendar,
}

impl State {
    /// Advances the date to an entry's stamp. Retention makes up for downtime at the rate of running time.
    pub(crate) fn advance_clock(&mut self, stamp_ms: u64) {
        let before = self.meta.now;
        self.meta.now = before.max(self.meta.clock.date_of(stamp_ms));
        let lag_ms = &mut self.meta.clock.lag_ms;
        *lag_ms = lag_ms.saturating_sub(self.meta.now.since(before));
    }

    pub(crate) fn step_clock(&mut self, rows: &mut dyn Rows, step: ClockStep) -> Reply {
        let (from, to) = (self.meta.now, TimeMs(step.date_ms));
        let by_ms = to.0.cast_signed().saturating_sub(from.0.cast_signed());
        let (size, is_first) = (from.distance(to), self.meta.clock.offset_ms == 0);
        let is_long = size > OUTAGE_MS_MAX;
        self.meta.clock.offset_ms = self.meta.clock.offset_ms.saturating_add(by_ms);
        self.meta.now = to;
        self.batch.wakes.push(Wake::Deadline);
        let mut shift = TimeShift {
            by_ms,
            after: TimeMs(0),
        };
        let is_downtime = to > from
            && match step.cause {
                StepCause::Start => true,
                StepCause::LateMajority => is_long,
                StepCause::Jump => false,
            };
        if to < from {
            let first_id = self.mint_id();
            let undone = self.meta.clock.step_back(to, size, first_id);
            // Instants from before a far too late date were right.
            shift.after = if is_long { to } else { TimeMs(0) };
            self.shift_lasting(rows, shift);
            self.rewind_cursors();
            // An older release's forward step left no trace, so the first step may be undoing one.
            if size > JUMP_MS_MAX && (is_first || undone > size / 2) {
                self.rewind_schedules(size);
            }
        } else {
            let regained = self.meta.clock.step_forward(from, size, step.cause);
            if step.cause == StepCause::Start && size <= CALL_OUTAGE_MS_MAX {
                self.exclude_downtime(from);
                return Reply::Done;
            }
            if !is_downtime || regained > OUTAGE_MS_MAX {
                self.shift_lasting(rows, shift);
            }
        }
        self.shift_agents(shift, is_downtime);
        self.shift_live(shift);
        self.reindex_times();
        self.recheck_all_hours();
        self.batch.wakes.push(Wake::All);
        let fields = [
            ("before", from.rfc3339().into()),
            ("after", to.rfc3339().into()),
        ];
        self.event("cluster.clock_stepped", "", fields);
        Reply::Done
    }

    /// An operator vouches for the date, which was `seen` when the request was checked.
    pub(crate) fn confirm_date(&mut self, seen: TimeMs) -> Reply {
        if self.meta.now.distance(seen) > MINUTE_MS {
            return Reply::Refused(Rejection::Stale);
        }
        (self.meta.clock.lag_ms, self.meta.clock.unconfirmed_ms) = (0, 0);
        // Each sweep schedules the next, so the pending one is moved.
        let pending = self
            .deadlines
            .iter()
            .find(|(_, deadline)| *deadline == Deadline::Events);
        if let Some(due) = pending.map(|(due, _)| *due) {
            self.cancel_deadline(due, Deadline::Events);
            self.set_deadline(self.meta.now, Deadline::Events);
        }
        // Campaigns have been waiting.
        self.batch.wakes.push(Wake::All);
        self.event("cluster.date_confirmed", "", []);
        Reply::Done
    }

    /// Moves back a page of the campaign tasks or cases that were scheduled under a date in the future.
    pub(crate) fn redate_rows(&mut self, rows: &mut dyn Rows) {
        let now = self.meta.now;
        let Some(mut sweep) = self.meta.clock.sweep.take_if(|sweep| sweep.next_at <= now) else {
            return;
        };
        let shift = TimeShift {
            by_ms: -sweep.by_ms.cast_signed(),
            after: now,
        };
        let table = if sweep.is_at_cases {
            Table::Case
        } else {
            Table::Task
        };
        let mut page = rows.scan(
            table,
            &[],
            Some(&sweep.after),
            limits::RECORDS_PRUNED_PER_TICK,
        );
        for (_, row) in &page {
            if sweep.is_at_cases {
                self.redate_case(rows, row, shift);
            } else {
                self.redate_task(rows, row, shift);
            }
        }
        match page.pop() {
            Some((last, _)) => sweep.after = last,
            None if sweep.is_at_cases => return,
            None => (sweep.is_at_cases, sweep.after) = (true, Vec::new()),
        }
        sweep.next_at = now.plus(limits::RECORDS_PRUNE_AGAIN_MS);
        self.set_deadline(sweep.next_at, Deadline::RedateSweep);
        self.meta.clock.sweep = Some(sweep);
    }

    fn redate_task(&mut self, rows: &mut dyn Rows, row: &[u8], shift: TimeShift) {
        let Some(task) = decode_row::<Task>(row) else {
            return;
        };
        let is_misdated = self.meta.now < task.changed_at && task.changed_at <= task.due;
        if is_misdated && task.state.is_open() && task.agreed.is_none() && task.case.is_none() {
            let moved = Task {
                due: shift.instant(task.due),
                ..task.clone()
            };
            self.write_task(rows, Some(&task), moved);
        }
    }

    /// A case that was opened under the wrong date moves as a whole. An older one only stops being overdue.
    fn redate_case(&mut self, rows: &mut dyn Rows, row: &[u8], shift: TimeShift) {
        let now = self.meta.now;
        if let Some(case) = decode_row::<Case>(row).filter(|case| case.told_to > now) {
            let moved = if case.opened_at > now {
                // A shifted appointment would leave its slot, and could overbook another.
                Case {
                    appointments: case.appointments.clone(),
                    ..shift.row(&case)
                }
            } else {
                Case {
                    told_to: now,
                    ..case.clone()
                }
            };
            self.replace_case(rows, Some(&case), Some(&moved));
        }
    }

    /// An idle agent's state keeps its date through downtime, which the statistics leave out all the same.
    fn shift_agents(&mut self, shift: TimeShift, is_downtime: bool) {
        let now = self.meta.now;
        for agent in self.agents.iter_mut_if(|_| true) {
            let dates = (agent.since, agent.idle_since, agent.at_work_since);
            *agent = shift.row(&*agent);
            if is_downtime && agent.activity == AgentActivity::Idle {
                (agent.since, agent.idle_since, agent.at_work_since) = dates;
            }
            // A sign-in from before a wrong date has not moved, but the states since have counted the jump.
            let current = agent.at_work_since.map_or(0, |since| now.since(since));
            agent.at_work_ms = agent
                .times_at(now)
                .iter()
                .sum::<u64>()
                .saturating_sub(current);
        }
    }

    fn shift_live(&mut self, shift: TimeShift) {
        self.calls.shift_times(shift);
        self.quarantine.shift_times(shift);
        self.registrations.shift_times(shift);
        self.subscriptions.shift_times(shift);
        self.orphaned_legs.shift_times(shift);
        self.places.shift_times(shift);
        self.trunks.shift_times(shift);
        self.breakers.shift_times(shift);
        self.usage.shift_times(shift);
        self.bills.shift_times(shift);
        self.failing.shift_times(shift);
        self.sms_parts.shift_times(shift);
        self.addresses.shift_times(shift);
        for row in self.messages.iter_mut_if(|row| row.ended_at.is_none()) {
            row.left_at = shift.instant(row.left_at);
        }
        for row in self.spending.iter_mut_if(|row| !row.begun.is_empty()) {
            for (minute, _) in &mut row.begun {
                *minute = shift.instant(TimeMs(*minute * MINUTE_MS)).0 / MINUTE_MS;
            }
        }
        for row in self.campaigns.iter_mut_if(|_| true) {
            row.throttle.next_at = shift.instant(row.throttle.next_at);
            row.hold = shift.row(&row.hold);
        }
        self.meta.relayed_emergency_at = shift.row(&self.meta.relayed_emergency_at);
        self.meta.failbacks = shift.row(&self.meta.failbacks);
        self.meta.clock.sweep = shift.row(&self.meta.clock.sweep);
        self.shift_deadlines(shift, Timescale::Live);
    }

    fn shift_lasting(&mut self, rows: &mut dyn Rows, shift: TimeShift) {
        self.conversations.shift_times(shift);
        for row in self.hours.iter_mut_if(|row| row.closed.since.is_some()) {
            row.closed = shift.row(&row.closed);
        }
        self.callbacks.shift_times(shift);
        self.outages.shift_times(shift);
        self.bans.shift_times(shift);
        self.users.shift_times(shift);
        self.erasures.shift_times(shift);
        for session in self.tokens.iter_mut_if(|row| row.is_session) {
            *session = shift.row(&*session);
        }
        let expiries = self
            .tokens
            .values()
            .filter_map(|row| Some((row.ends_at?, row.id)));
        for (end, token) in expiries.collect::<Vec<_>>() {
            self.set_deadline(end, Deadline::Token(token));
        }
        self.shift_deadlines(shift, Timescale::Lasting);
        self.shift_outboxes(rows, shift);
    }

    fn shift_deadlines(&mut self, shift: TimeShift, scale: Timescale) {
        let moved = self
            .deadlines
            .iter()
            .filter(|(_, deadline)| timescale(deadline) == scale);
        let moved: Vec<_> = moved.cloned().collect();
        for (due, deadline) in &moved {
            self.cancel_deadline(*due, deadline.clone());
        }
        for (due, deadline) in moved {
            self.set_deadline(shift.instant(due), deadline);
        }
    }

    /// Resets what assumes that the date only rises.
    fn rewind_cursors(&mut self) {
        self.pruned = PruneCursors::default();
        self.meta.clock.has_stale_hours = !self.hours.is_empty();
        let now = self.meta.now;
        for list in self.lead_lists.iter_mut_if(|list| !list.lanes.is_empty()) {
            for lane in &mut list.lanes {
                lane.closed_until = TimeMs(0);
            }
        }
        for row in self.acknowledgements.iter_mut_if(|row| row.at > now) {
            row.at = now;
        }
    }

    /// Takes back what was scheduled under a date that was `by_ms` ahead.
    fn rewind_schedules(&mut self, by_ms: u64) {
        let now = self.meta.now;
        for row in self
            .progress
            .iter_mut_if(|row| matches!(row.duty, ClusterJob::Report(_)) && row.done > now.0)
        {
            (row.done, row.part) = (now.0, 0);
        }
        for row in self.targets.iter_mut_if(|row| row.checked_to > now) {
            row.checked_to = now;
        }
        self.meta.clock.sweep = Some(RedateSweep {
            by_ms,
            is_at_cases: false,
            after: Vec::new(),
            next_at: TimeMs(0),
        });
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
        | Deadline::Leftover(_)
        | Deadline::Place(..)
        | Deadline::Usage(..)
        | Deadline::Subscription(..)
        | Deadline::Minute(_)
        | Deadline::CasesOf(..)
        | Deadline::Merge(..)
        | Deadline::ImportUndo(..)
        | Deadline::LeadLists
        | Deadline::Voicemail(_)
        | Deadline::DurationWarning(..)
        | Deadline::Duration(..)
        | Deadline::Loans
        | Deadline::ConversationRouting
        | Deadline::ConversationRetention
        | Deadline::EmailIndex(_)
        | Deadline::SmsParts(_)
        | Deadline::Failback
        | Deadline::RedateSweep => Timescale::Live,
        Deadline::Conversation(_)
        | Deadline::Outage(_)
        | Deadline::Callback(_)
        | Deadline::Ban(..)
        | Deadline::Fax => Timescale::Lasting,
        Deadline::Hours(..) | Deadline::Token(_) | Deadline::Case(..) => Timescale::Calendar,
    }
}
