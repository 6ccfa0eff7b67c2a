//! Explains the gate's decision for a task, without changing anything.

use strowger_model::outbound::task::{Task, TaskState};
use strowger_model::ports::RowsRead;
use strowger_model::site::{CampaignSpec, Site};
use strowger_state::outbound::GateDecision;

use crate::Engine;
use crate::outbound::eligibility::{ContactMethod, Verdict};

impl Engine {
    /// What the dialer would decide if it reached this task now.
    pub(crate) fn explain_task(&self, rows: &dyn RowsRead, site: &Site, task: &Task) -> GateDecision {
        let (now, spec) = (self.state.meta.now, site.campaign(&task.campaign));
        if let Some(entry) = self.dnc_entry_of(rows, site, task) {
            return GateDecision::Listed(Box::new(entry));
        }
        if task.is_in_progress() {
            return GateDecision::InProgress;
        }
        if !task.state.is_open() {
            return GateDecision::Closed(closing_reason(task));
        }
        let Some(spec) = spec else {
            return GateDecision::Wait(None, "its campaign was removed".to_owned());
        };
        let method = if spec.content.account.is_some() { ContactMethod::Text } else { ContactMethod::Call };
        let (number, verdict, _) = self.decide(rows, (site, spec), &mut task.clone(), method);
        if let Verdict::Close(_, reason) = verdict {
            return GateDecision::Closed(reason.to_owned());
        }
        if let Some(reason) = self.suspension(site, spec, task) {
            return GateDecision::Wait(None, reason.to_owned());
        }
        match verdict {
            Verdict::Defer(until, reason) if until >= task.due => GateDecision::Wait(Some(until), reason.to_owned()),
            _ if task.due > now => GateDecision::Wait(Some(task.due), waiting_reason(task)),
            Verdict::Defer(_, reason) | Verdict::Close(_, reason) => GateDecision::Wait(None, reason.to_owned()),
            Verdict::Stop(rejection) => GateDecision::Wait(None, rejection.to_string()),
            Verdict::Held(hold) => GateDecision::Wait(None, hold.to_string()),
            Verdict::Call(_) => GateDecision::Due(number),
        }
    }

    /// Why the task's campaign or list makes no contacts, apart from the calling hours.
    fn suspension(&self, site: &Site, spec: &CampaignSpec, task: &Task) -> Option<&'static str> {
        let (now, row) =
            (self.state.meta.now, self.state.campaigns.get(&(site.tenant.clone(), task.campaign.clone()))?);
        let is_capped = spec.calls_per_day.is_some_and(|max| row.calls_on(site.tariff.periods(now).day) >= max);
        let reasons = [
            (!spec.is_valid_at(now), "its campaign has ended or not begun"),
            (row.is_paused, "its campaign is paused"),
            (row.responses.is_quota_met(&spec.content), "its campaign has met its quota"),
            (self.is_list_inactive(task), "its list is paused or has ended"),
            (self.state.meta.clock.is_unconfirmed(), "the date is unconfirmed (SW0450)"),
            (is_capped, "its campaign has reached `calls_per_day`"),
        ];
        reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason))
    }
}

fn closing_reason(task: &Task) -> String {
    match task.final_outcome() {
        _ if task.state == TaskState::DoNotCall => {
            "the person was on the DNC list; import the lead again to call them".to_owned()
        }
        _ if !task.note.is_empty() => task.note.clone(),
        Some(outcome) => format!("its call ended with the outcome \"{outcome}\""),
        None => format!("its result is {}", task.lead_result()),
    }
}

fn waiting_reason(task: &Task) -> String {
    match task.contact_outcome.as_ref().map(|outcome| outcome.name.as_str()).or(task.outcome()) {
        _ if task.agreed_callback.is_some() => "a callback was agreed".to_owned(),
        _ if !task.note.is_empty() => task.note.clone(),
        Some(outcome) => format!("it is retried after the outcome \"{outcome}\""),
        None if task.is_attempted() => format!("it is retried after the result {}", task.lead_result()),
        None => "its first attempt is scheduled".to_owned(),
    }
}
