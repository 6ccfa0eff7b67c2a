//! Campaign leads, with their lists and attempts.

use std::iter::once;

use strowger_model::call::data::is_private;
use strowger_model::outbound::list::LeadList;
use strowger_model::outbound::personalisation::{EMAIL, is_address_key};
use strowger_model::outbound::task::{Attempt, Task};

use super::value::{json_array, json_object};
use super::{Projector, Row};

table! {
    /// The lead lists of campaigns. Their counters include leads that have since expired or been erased.
    LEAD_LISTS "lead_lists" from [LeadList], Campaign, [on ["list_id"]];
    fn list_row(list: &LeadList) {
        /// The ID.
        list_id: Text = list.id,
        /// The campaign.
        campaign: Text = list.campaign,
        /// The name within the campaign.
        name: Text = list.name,
        /// Higher priorities are dialled first.
        priority: Integer = list.priority,
        /// Whether the list is paused.
        is_paused: Boolean = list.is_paused,
        /// When it was created.
        created_at: Time = list.created_at,
        /// When its open leads are closed.
        expires_at: Time = list.expires_at,
        /// The number of leads.
        leads: Integer = list.counts.tasks.total(),
        /// Leads called or messaged.
        attempted: Integer = list.counts.attempted,
        /// Leads reached.
        reached: Integer = list.counts.tasks.reached,
        /// Leads converted.
        converted: Integer = list.counts.converted,
        _id: Integer = list.id.0,
    }
}

table! {
    /// One row per campaign task, whether from a list, a rule or a case. CRM sales leads are in `records`.
    LEADS "leads" from [Task], Campaign, [on ["lead_id"], on ["campaign", "list_id"], sparse ["customer_id"]];
    fn lead_row(projector: &Projector, task: &Task) {
        /// The task ID.
        lead_id: Text = task.id,
        /// The campaign.
        campaign: Text = task.campaign,
        /// The list.
        list_id: Text = task.lead.list,
        /// The ID in the lead file.
        external_id: Text as Customer = task.lead.external_id,
        /// The customer.
        customer_id: Text as Customer = task.customer,
        /// The name in the lead file.
        name: Text as Name = task.lead.name,
        /// The primary number, in E.164.
        number: Text as Number = Some(task.number).filter(|number| !is_address_key(*number)),
        /// An array of the other numbers to dial.
        alternate_numbers: Json as Content = json_array(&task.lead.alternates),
        /// The e-mail address.
        email: Text as Number = task.data.values.get(EMAIL).or(task.lead.emails.first()),
        /// The lead file's columns by heading, and the task's variables.
        fields: Json as Content = json_object(task.data.values.iter().chain(task.lead.columns.iter().map(|column| (&column.0, &column.1)))),
        /// `due`, `dialling`, `again`, `done` or `never`.
        state: Text = task.state.as_str(),
        /// The last attempt's result, or `new`, `dnc`, `finished`, `expired`, `sent` or `dropped`.
        result: Text = task.lead_result(),
        /// The last attempt's outcome.
        outcome: Text = task.outcome(),
        /// Its rows in `lead_attempts`.
        attempts: Integer = task.attempts.len(),
        /// The lead is still to be contacted.
        is_open: Boolean = task.state.is_open(),
        /// The lead has been called or messaged.
        is_attempted: Boolean = task.is_attempted(),
        /// The person was reached.
        is_reached: Boolean = task.is_reached,
        /// The lead counts as a conversion.
        is_converted: Boolean = task.is_converted(),
        /// Its next attempt precedes all lists.
        is_priority: Boolean = task.lead.is_priority,
        /// Its A/B variant.
        variant: Text = task.response.variant,
        /// `partial`, `complete` or `over_quota`.
        survey_status: Text = task.response.survey.map(|status| status.as_str()),
        /// The answers to the campaign's IVR flow.
        answers: Json as Content = json_object(task.response.answers.iter().filter(|(name, _)| !is_private(name))),
        /// The case for which it is called.
        case_id: Text = task.case,
        /// When it was added.
        created_at: Time = task.created_at,
        /// The local day of `created_at`.
        local_date: Date = projector.local(task.created_at).date(),
        /// The earliest time of its next attempt.
        due_at: Time = task.is_waiting().then_some(task.due),
        /// Its last change.
        updated_at: Time = task.changed_at,
        _id: Integer = task.id.0,
    }
}

table! {
    /// The call attempts of leads. A call that cost no attempt, as in a carrier outage, is only in `calls`.
    LEAD_ATTEMPTS "lead_attempts" from [Task], Campaign, [on ["lead_id"], on ["started_at"]];
    fn attempt_row(projector: &Projector, task: &Task, sequence: u32, attempt: &Attempt) {
        /// The lead.
        lead_id: Text = task.id,
        /// The order within the lead, from 1.
        sequence: Integer = sequence,
        /// The campaign.
        campaign: Text = task.campaign,
        /// The list.
        list_id: Text = task.lead.list,
        /// The call, which may have expired.
        call_id: Text = attempt.call,
        /// When it began.
        started_at: Time = attempt.at,
        /// The local day of `started_at`, in the site's time zone.
        local_date: Date = projector.local(attempt.at).date(),
        /// Its local hour.
        local_hour: Integer = projector.local(attempt.at).hour(),
        /// The dialled number.
        number: Text as Number = attempt.number,
        /// The agent.
        agent: Text = attempt.agent,
        /// `answered`, `busy`, `no_answer`, `machine`, `invalid_number`, `cancelled`, `abandoned`, `rejected` or `failed`;
        /// NULL during the call.
        result: Text = attempt.dial_result().map(|result| result.as_str()),
        /// The outcome.
        outcome: Text = attempt.outcome,
        _id: Integer = task.id.0,
    }
}

pub(super) fn project(projector: &Projector, task: &Task) -> Vec<Row> {
    let attempts = (1..).zip(&task.attempts).map(|(sequence, attempt)| attempt_row(projector, task, sequence, attempt));
    once(lead_row(projector, task)).chain(attempts).collect()
}
