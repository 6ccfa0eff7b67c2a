//! Customers, records, cases and on-site visits.

use std::iter::once;

use strowger_model::crm::case::appointment::Appointment;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::{Case, Channel, Customer, Interaction, Record};
use strowger_model::ids::CallId;
use strowger_model::number::E164;
use strowger_model::ports::RowsRead;

use super::value::{json_array, json_object, seconds};
use super::{Projector, Row};

table! {
    /// One row per customer. A merged customer has none.
    CUSTOMERS "customers" from [Customer], Customer, [on ["customer_id"]];
    fn customer_row(row: &Customer) {
        /// The ID.
        customer_id: Text as Customer = row.profile.id,
        /// The name.
        name: Text as Name = row.profile.name,
        /// The main number, in E.164.
        number: Text as Number = row.profile.numbers.first(),
        /// An array of all numbers.
        numbers: Json as Content = json_array(&row.profile.numbers),
        /// The VIP tier, set manually or by a segment.
        tier: Text = row.tier(),
        /// An array of tags.
        tags: Json as Content = json_array(&row.profile.tags),
        /// The agent who owns the account.
        owner: Text = row.profile.owner,
        /// The custom fields.
        fields: Json as Content = row.profile.fields,
        /// The computed values, such as `recency`, `frequency` and `money`.
        computed_values: Json as Content = json_object(row.derived.values.iter().map(|(name, value)| (name, value.display()))),
        /// All key fields are filled in and, where required, confirmed.
        is_complete: Boolean = row.derived.is_complete(),
        /// When the customer was added.
        created_at: Time = row.created_at,
        /// The last edit.
        updated_at: Time = row.updated_at,
        /// The end of the last contact.
        last_contact_at: Time = row.last_contact_at,
        /// The last agent.
        last_agent: Text = row.last_agent,
        /// The client.
        client: Text = row.profile.client,
    }
}

table! {
    /// The segments that each customer is in now.
    CUSTOMER_SEGMENTS "customer_segments" from [Customer], Customer, [on ["customer_id"]];
    fn membership_row(row: &Customer, segment: &str) {
        /// The customer.
        customer_id: Text as Customer = row.profile.id,
        /// The segment's name.
        segment: Text = segment,
        /// The client.
        client: Text = row.profile.client,
    }
}

table! {
    /// CRM records of every type, such as products, purchases and sales leads.
    RECORDS "records" from [Record], Customer, [on ["kind", "record_id"], sparse ["customer_id", "kind"]];
    fn record_row(projector: &Projector, row: &Record) {
        /// The record type.
        kind: Text = row.content.kind,
        /// The ID, unique within the type.
        record_id: Text as Customer = row.content.id,
        /// The customer.
        customer_id: Text as Customer = row.content.customer,
        /// The fields. A link holds the other record's ID.
        fields: Json as Content = row.content.fields,
        /// When it was added or imported.
        created_at: Time = row.created_at,
        /// The local day of `created_at`.
        local_date: Date = projector.local(row.created_at).date(),
        /// The last edit.
        updated_at: Time = row.updated_at,
        /// The client.
        client: Text = row.content.client,
    }
}

table! {
    /// One row per case, open or closed.
    CASES "cases" from [Case], Case, [on ["case_id"], on ["opened_at"], sparse ["closed_at"], sparse ["customer_id"]];
    fn case_row(projector: &Projector, rows: &dyn RowsRead, row: &Case) {
        /// The ID.
        case_id: Text = row.id,
        /// The case type.
        kind: Text = row.content.kind,
        /// The subject.
        subject: Text as Content = row.content.subject,
        /// `open`, `waiting` or `closed`.
        state: Text = row.content.state.as_str(),
        /// The current step.
        step: Text = row.content.step,
        /// `agent:ID`, `team:NAME` or `queue:NAME`.
        owner: Text = owner(row),
        /// The queue of its first call.
        queue: Text = row.queue,
        /// The customer.
        customer_id: Text as Customer = row.content.customer,
        /// The callback number: its own, or else the customer's main number.
        customer_number: Text as Number = callback_number(rows, row),
        /// The custom fields.
        fields: Json as Content = row.content.fields,
        /// When it was first opened.
        opened_at: Time = row.opened_at,
        /// The local day of `opened_at`.
        local_date: Date = projector.local(row.opened_at).date(),
        /// Its deadline.
        due_at: Time = row.content.due,
        /// When it was closed.
        closed_at: Time = row.closed_at,
        /// The last edit.
        updated_at: Time = row.updated_at,
        /// The calendar time from `opened_at` to `closed_at`.
        resolution_s: Real = row.closed_at.map(|at| seconds(at.since(row.opened_at))),
        /// The number of times it was reopened.
        reopened: Integer = row.reopened,
        /// The client.
        client: Text = row.content.client,
        _id: Integer = row.id.0,
        _has_own_number: Boolean = row.content.number.is_some(),
    }
}

table! {
    /// Links cases to the calls about them.
    CASE_CALLS "case_calls" from [Case], Case, [on ["case_id"], on ["call_id"]];
    fn case_call_row(row: &Case, call: CallId) {
        /// The case.
        case_id: Text = row.id,
        /// The call, which may have expired.
        call_id: Text = call,
        /// The case's owner.
        owner: Text = owner(row),
        /// The case's queue.
        queue: Text = row.queue,
        /// The case's client.
        client: Text = row.content.client,
        _id: Integer = row.id.0,
    }
}

table! {
    /// One row per appointment. Rescheduling updates it.
    APPOINTMENTS "appointments" from [Case], Case, [on ["case_id"], on ["start_at"]];
    fn appointment_row(row: &Case, appointment: &Appointment) {
        /// The case.
        case_id: Text = row.id,
        /// The station.
        station: Text = appointment.station,
        /// `booked`, `completed`, `no_show` or `cancelled`.
        state: Text = appointment.state.as_str(),
        /// The start of its slot.
        start_at: Time = appointment.start,
        /// The end of its slot.
        end_at: Time = appointment.end,
        /// The start in the station's time zone, such as `2027-01-04 09:00`.
        local_start: Text = appointment.local_start,
        /// When it was first booked.
        booked_at: Time = appointment.booked_at,
        /// The number of times it was rescheduled.
        rescheduled: Integer = appointment.rescheduled,
        /// The case's owner.
        owner: Text = owner(row),
        /// The case's queue.
        queue: Text = row.queue,
        /// The case's client.
        client: Text = row.content.client,
        _id: Integer = row.id.0,
    }
}

table! {
    /// One row per on-site visit, including the completed appointments of known customers.
    ON_SITE_VISITS "on_site_visits" from [Interaction], Customer, [on ["customer_id"], on ["started_at"]];
    fn visit_row(projector: &Projector, rows: &dyn RowsRead, row: &Interaction) {
        /// The ID, unique within the customer.
        visit_id: Text = row.id,
        /// The customer.
        customer_id: Text as Customer = row.customer,
        /// The start.
        started_at: Time = row.at,
        /// The local day of `started_at`.
        local_date: Date = projector.local(row.at).date(),
        /// `in` if the customer came to you, `out` if you went to the customer.
        direction: Text = row.direction.as_str(),
        /// The duration, if it was recorded.
        duration_s: Real = (row.talk_ms > 0).then(|| seconds(row.talk_ms)),
        /// The agent who met the customer.
        agent: Text = row.agent,
        /// The outcome.
        outcome: Text = row.outcome,
        /// The customer's client.
        client: Text = read_customer(rows, &row.tenant, &row.customer).and_then(|customer| customer.profile.client),
    }
}

pub(super) fn project_visit(projector: &Projector, rows: &dyn RowsRead, row: &Interaction) -> Vec<Row> {
    Vec::from_iter((row.channel == Channel::Visit).then(|| visit_row(projector, rows, row)))
}

pub(super) fn project_customer(row: &Customer) -> Vec<Row> {
    let segments = row.derived.segments.iter().map(|segment| membership_row(row, segment));
    once(customer_row(row)).chain(segments).collect()
}

pub(super) fn project_case(projector: &Projector, rows: &dyn RowsRead, row: &Case) -> Vec<Row> {
    let calls = row.calls.iter().map(|call| case_call_row(row, *call));
    let appointments = row.appointments.iter().map(|appointment| appointment_row(row, appointment));
    once(case_row(projector, rows, row)).chain(calls).chain(appointments).collect()
}

/// A case's own number, or else its customer's main number.
pub fn callback_number(rows: &dyn RowsRead, row: &Case) -> Option<E164> {
    row.content.number.or_else(|| {
        let customer = read_customer(rows, &row.tenant, row.content.customer.as_ref()?)?;
        customer.profile.numbers.first().copied()
    })
}

fn owner(row: &Case) -> Option<String> {
    row.content.owner.as_ref().map(ToString::to_string)
}
