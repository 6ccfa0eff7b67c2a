//! Accounting for the abandon rate limit. An overdial call reserves part of the abandon budget when it is
//! dialled. The reservation ends when the call reaches an agent, or when it ends and is counted with its CDR.

use strowger_model::call::cdr::CdrRow;
use strowger_model::call::{CallRow, Disposition, LegRole};
use strowger_model::ids::{CallId, CampaignName, TenantKey};
use strowger_model::outbound::compliance::{ComplianceRow, PredictiveCallStatus, compliance_key};
use strowger_model::outbound::task::CallTask;
use strowger_model::ports::{Rows, Table};
use strowger_model::site::DialerSpec;
use strowger_state::store::read_row;

use crate::Engine;

impl Engine {
    /// Sets the status of a predictive call. A no-op for other calls.
    pub(crate) fn set_pacing_result(&mut self, id: CallId, status: PredictiveCallStatus) {
        if let Some(task) = self.state.calls.get_mut(&id).and_then(|call| call.task.as_mut()) {
            task.predictive_status = task.predictive_status.and(Some(status));
        }
    }

    pub(crate) fn count_dial(&mut self, key: &TenantKey<CampaignName>, id: CallId, today: u32) {
        let is_overdial = self.state.calls.get(&id).is_some_and(CallRow::is_unattended);
        let dialer = &mut self.campaign_row_mut(key).dialer;
        // A change of the site's time zone must not reopen the previous period.
        let day = today.max(dialer.period);
        (dialer.answered, dialer.abandoned) = dialer.counts_on(day);
        dialer.period = dialer.period_of(day);
        dialer.last_call = Some(id);
        dialer.overdial.extend(is_overdial.then_some(id));
        if let Some(task) = self.state.calls.get_mut(&id).and_then(|call| call.task.as_mut()) {
            task.predictive_status =
                Some(if is_overdial { PredictiveCallStatus::Ringing } else { PredictiveCallStatus::Reserved });
            task.day = day;
        }
    }

    /// Counts an ended call of a predictive campaign. True if it counts as abandoned.
    pub(crate) fn count_call_end(&mut self, rows: &mut dyn Rows, task: &CallTask, cdr: &CdrRow) -> bool {
        let Some(status) = task.predictive_status else {
            return false;
        };
        let key = (cdr.tenant.clone(), task.campaign.clone());
        let limit = self.campaign_spec(&key).map(|spec| spec.dialer.abandon_max_percent);
        let has_machine_outcome = self.has_level(3) && cdr.is_marked_machine();
        let dialled = if self.has_level(3) { cdr.dials() } else { 1 };
        // A call that the carrier rejected counts as a dial, but not towards the answer statistics.
        let is_rejected = self.auto_dial_of(cdr.call).is_some_and(|dial| dial.progress.has_failed);
        let dialer = &mut self.campaign_row_mut(&key).dialer;
        dialer.overdial.remove(&cdr.call);
        let callees = || cdr.legs.iter().filter(|leg| matches!(leg.role, LegRole::Trunk(..)) && !leg.is_unsent);
        let Some(dialled_at) = callees().map(|leg| leg.started_at).min() else {
            return false;
        };
        let answered_at = callees().filter_map(|leg| leg.answered_at).min();
        let was_connected = cdr.first_answered_at().is_some();
        // It is unknown whether the callee of a lost call answered, so assume the worst.
        let is_lost = cdr.disposition == Disposition::NodeLost;
        let is_interrupted = !is_rejected && !was_connected && (is_lost || callees().any(|leg| leg.answered_late));
        let is_abandoned = match status {
            PredictiveCallStatus::Reserved | PredictiveCallStatus::Machine | PredictiveCallStatus::Connected => false,
            PredictiveCallStatus::Ringing => !is_rejected && (is_lost || answered_at.is_some()),
            PredictiveCallStatus::Waiting | PredictiveCallStatus::Abandoned => true,
        };
        // An answered overdial call is skipped here, because its ring time was already sampled when it was answered.
        if matches!(
            status,
            PredictiveCallStatus::Reserved | PredictiveCallStatus::Ringing | PredictiveCallStatus::Machine
        ) && !is_lost
            && !is_rejected
        {
            dialer.profile.add_ring(answered_at.unwrap_or(cdr.ended_at).since(dialled_at), was_connected);
        }
        if was_connected {
            dialer.profile.add_talk_time(cdr.transferred_periods().next().map_or(cdr.talk_ms, |period| period.talk_ms));
        }
        let day_key = compliance_key(&key, task.day);
        let stored = read_row::<ComplianceRow>(rows, Table::Compliance, &day_key);
        let limit = limit.or(stored.map(|row| row.limit_percent));
        let call_counts = ComplianceRow {
            day: task.day,
            period: dialer.period_of(task.day),
            limit_percent: limit.unwrap_or(DialerSpec::default().abandon_max_percent),
            dialled,
            answered: u64::from((was_connected && !has_machine_outcome) || is_abandoned),
            abandoned: u64::from(is_abandoned),
            messages: u64::from(status == PredictiveCallStatus::Abandoned),
            interrupted: u64::from(is_interrupted),
            machines: u64::from(has_machine_outcome || status == PredictiveCallStatus::Machine),
        };
        if call_counts.period == dialer.period {
            dialer.answered += call_counts.answered;
            dialer.abandoned += call_counts.abandoned;
        }
        let mut day = stored.unwrap_or_default();
        day += call_counts;
        self.writer(rows).put(Table::Compliance, &day_key, &day);
        is_abandoned
    }
}
