//! Stations, appointments and on-site visits.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{CaseId, CustomerId, Timestamp};

/// A location that takes appointments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Station {
    /// Name.
    pub name: String,
    /// Display name.
    pub title: String,
    /// IANA time zone of its business hours.
    pub timezone: String,
    /// Slot length in minutes.
    pub slot_minutes: u64,
    /// Bookings per slot.
    pub capacity: u32,
    /// The only client whose cases it takes.
    pub client: Option<String>,
}

/// A time slot of a station.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct AppointmentSlot {
    /// Start time.
    pub start_at: Timestamp,
    /// End time.
    pub end_at: Timestamp,
    /// Start in the station's time zone, such as `2027-01-04 09:00`.
    pub local_start: String,
    /// Bookings that overlap it.
    pub booked: u32,
    /// Remaining capacity.
    pub available: u32,
}

/// An appointment of a case.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Appointment {
    /// The case.
    pub case: CaseId,
    /// Customer id.
    pub customer: Option<CustomerId>,
    /// The station.
    pub station: String,
    /// Start time.
    pub start_at: Timestamp,
    /// End time.
    pub end_at: Timestamp,
    /// Start in the station's time zone.
    pub local_start: String,
    /// `booked`, `completed`, `no_show` or `cancelled`.
    pub state: String,
    /// When the reminder is due.
    pub remind_at: Option<Timestamp>,
    /// Number of times rescheduled.
    pub rescheduled: u32,
}

/// A page of appointments.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct AppointmentPage {
    /// Earliest first.
    pub appointments: Vec<Appointment>,
    /// Cursor for the next page; pass it as `after`. `null` on the last page.
    pub next: Option<String>,
}

/// A request to book an appointment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAppointment {
    /// The station.
    pub station: String,
    /// Start of a slot: RFC 3339, a time in the station's time zone, or `next` for the first free slot.
    pub start: String,
}

/// A new slot or a new state for an appointment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AppointmentEdit {
    /// Start of the new slot, as for a booking.
    pub start: Option<String>,
    /// Station of the new slot; defaults to the current one.
    pub station: Option<String>,
    /// `completed`, `no_show` or `cancelled`.
    pub state: Option<String>,
}

/// A request to record an on-site visit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewVisit {
    /// Your id for the visit. Sending it again replaces the visit. Not for agents.
    pub reference: Option<String>,
    /// Start: RFC 3339, or a time in the tenant's time zone. Defaults to now.
    pub at: Option<String>,
    /// Duration in minutes, up to a day.
    pub minutes: Option<u32>,
    /// `in` (default) if the customer came to you, `out` if you went to the customer.
    pub direction: Option<String>,
    /// Who met the customer. An agent's token always records its own agent.
    pub agent: Option<String>,
    /// A configured outcome.
    pub outcome: Option<String>,
    /// A note.
    pub note: Option<String>,
}
