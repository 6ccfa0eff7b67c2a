//! Operations for stations and appointments.

use serde::Deserialize;
use utoipa::IntoParams;

use crate::*;

operations! {
    /// Lists the stations that take appointments.
    station_list(): GET "/v1/stations" -> [Station],
        "appointment stations" [Internal, No, Own], Standard, ui [Noun("station")];
    /// Lists a station's upcoming slots, including full ones.
    station_slots(name): GET "/v1/stations/{name}/slots" query(SlotQuery) -> [AppointmentSlot],
        "appointment slots" [Internal, No, Own], Standard, errors [400, 404], ui [Fields("local_start booked available")];
    /// Lists appointments by start time.
    appointment_list(): GET "/v1/appointments" query(AppointmentQuery) -> AppointmentPage,
        "appointment list" [Queues, Client, Own], Standard, errors [400],
        ui [Fields("local_start station state case customer rescheduled"), Key("case start_at"), Item("/v1/cases/{case}/appointment")];
    /// Books an appointment for a case.
    appointment_book(id): POST "/v1/cases/{id}/appointments" body(NewAppointment) -> Case,
        "appointment book" [Internal, No, Own], Standard, errors [400, 404, 409], ui [Fields("station start")];
    /// Reschedules or cancels a case's appointment, or records its outcome.
    appointment_edit(id): PATCH "/v1/cases/{id}/appointment" body(AppointmentEdit) -> Case,
        "appointment edit" [Internal, No, Own], Standard, errors [400, 404, 409], ui [Fields("state start station")];
}

/// The days for which slots are listed.
#[derive(Debug, Default, Deserialize, IntoParams)]
pub struct SlotQuery {
    /// First day, in the station's time zone. Defaults to today.
    pub from: Option<String>,
    /// Number of days, from 1 to 31. Defaults to 7.
    pub days: Option<u32>,
}

/// Appointment filters.
#[derive(Debug, Default, Deserialize, IntoParams)]
pub struct AppointmentQuery {
    /// Only this station.
    pub station: Option<String>,
    /// Only this state.
    pub state: Option<String>,
    /// Earliest start: RFC 3339, or a date or time in the tenant's time zone. Defaults to today, unless `to` is set.
    pub from: Option<String>,
    /// Only appointments that start before this time.
    pub to: Option<String>,
    /// The `next` cursor of the previous page.
    pub after: Option<String>,
    /// Page size.
    pub limit: Option<usize>,
}
