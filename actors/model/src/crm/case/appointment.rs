//! Appointments at service stations. They are stored in their case, and so share its access scope, retention and
//! erasure.
//!
//! The proposing node converts a station's local opening hours into slots, because `apply` has no time zone database.
//! `apply` enforces the slot capacity.

use serde::{Deserialize, Serialize};
use smart_default::SmartDefault;
use strowger_types::named_enum;

use super::index::{id_of, timed_key};
use super::{Case, CaseTrigger, SlaDuration, read_case};
use crate::ids::{CaseId, ClientName, HoursName, TenantId};
use crate::keys::{append, index_prefix, time_of};
use crate::limits;
use crate::operations::event::Value;
use crate::ports::{RowsRead, Table};
use crate::scan::scan_all;
use crate::time::TimeMs;

/// The case field that mirrors the station of a booking, if the case type has it.
pub const STATION_FIELD: &str = "station";

/// The message header that names the booking it announces.
pub const BOOKING_HEADER: &str = "booking";

/// A service station that takes appointments.
#[derive(Clone, Debug, SmartDefault, PartialEq, Eq, Serialize, Deserialize)]
pub struct StationSpec {
    pub title: String,
    /// The business hours that are divided into slots, in their own time zone.
    pub hours: HoursName,
    /// The length of a slot, at most a day.
    #[default(SlaDuration::hours(1))]
    pub slot: SlaDuration,
    /// Bookings per slot.
    #[default(1)]
    pub capacity: u32,
    /// How many days ahead slots are offered.
    #[default(60)]
    pub horizon_days: u32,
    /// The minimum time between a booking and its slot.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub notice: Option<SlaDuration>,
    /// How long before the slot the reminder is due.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub remind: Option<SlaDuration>,
    /// How long after the slot an appointment without an outcome becomes a no-show.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub no_show_after: Option<SlaDuration>,
    /// Restricts it to the cases of this client.
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub client: Option<ClientName>,
}

named_enum! {
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
    pub enum AppointmentState {
        /// It counts against its slot's capacity.
        Booked = "booked",
        /// It took place.
        Completed = "completed",
        /// The customer did not attend.
        NoShow = "no_show",
        Cancelled = "cancelled",
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Appointment {
    /// The station, which may since have been removed from the site.
    pub station: String,
    pub start: TimeMs,
    pub end: TimeMs,
    /// The start in the station's time zone, as communicated to the customer.
    pub local_start: String,
    pub state: AppointmentState,
    /// When it was first booked.
    pub booked_at: TimeMs,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub rescheduled: u32,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub remind_at: Option<TimeMs>,
    #[serde(default, skip_serializing_if = "crate::encoding::is_default")]
    pub no_show_at: Option<TimeMs>,
}

impl Appointment {
    /// True until it has an outcome or is cancelled.
    pub fn is_booked(&self) -> bool {
        self.state == AppointmentState::Booked
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AppointmentSlot {
    pub station: String,
    pub start: TimeMs,
    /// The start in the station's time zone, such as `2027-01-04 09:00`.
    pub local_start: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AppointmentChange {
    Book(AppointmentSlot),
    /// Moves the booking. It keeps its current slot if the move is refused.
    Reschedule(AppointmentSlot),
    Cancel,
    /// Records that it took place. This also corrects a no-show.
    Complete,
    NoShow,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AppointmentError {
    #[error("the slot is fully booked")]
    SlotFull,
    /// The slot is not in the future.
    #[error("the slot has already started")]
    SlotStarted,
    /// A case has one booking at a time.
    #[error("the case already has an appointment: reschedule it, cancel it or record its outcome")]
    AlreadyBooked,
    #[error("the case has no booked appointment")]
    NotBooked,
    /// An outcome was recorded before the slot started.
    #[error("the appointment has not started yet: cancel it instead")]
    NotStarted,
    /// Only open cases can be booked.
    #[error("the case is closed: reopen it first")]
    CaseClosed,
    /// The station is restricted to another client.
    #[error("the station takes only the cases of its client")]
    OtherClient,
    /// See [`limits::CASE_APPOINTMENTS`].
    #[error("the case has reached its limit of appointments: open another case")]
    TooMany,
}

impl Case {
    /// Its latest appointment. No earlier one is still booked.
    pub fn appointment(&self) -> Option<&Appointment> {
        self.appointments.last()
    }

    pub fn booking(&self) -> Option<&Appointment> {
        self.appointment().filter(|appointment| appointment.is_booked())
    }

    /// Identifies its upcoming booking. It changes with every new slot.
    pub fn booking_tag(&self, now: TimeMs) -> Option<String> {
        let booking = self.booking().filter(|appointment| appointment.start > now)?;
        Some(format!("{} {}.{}", self.id, self.appointments.len(), booking.rescheduled))
    }

    /// Cancels a booking that has not started. A past booking can still be given an outcome.
    pub fn cancel_future_booking(&mut self, now: TimeMs) {
        if let Some(last) = self.appointments.last_mut()
            && last.is_booked()
            && last.start > now
        {
            last.state = AppointmentState::Cancelled;
        }
    }

    /// The event and trigger for the change to its appointment since `before`.
    pub fn appointment_event_since(&self, before: &Self) -> Option<(&'static str, CaseTrigger)> {
        let is_changed = self.appointments != before.appointments;
        Some(match self.appointment().filter(|_| is_changed)?.state {
            AppointmentState::Booked if before.booking().is_some() => {
                ("case.appointment_rescheduled", CaseTrigger::Booked)
            }
            AppointmentState::Booked => ("case.appointment_booked", CaseTrigger::Booked),
            AppointmentState::Completed => ("case.appointment_completed", CaseTrigger::Attended),
            AppointmentState::NoShow => ("case.appointment_no_show", CaseTrigger::NoShow),
            AppointmentState::Cancelled => ("case.appointment_cancelled", CaseTrigger::Cancelled),
        })
    }

    /// The extra fields of appointment events.
    pub fn appointment_fields(&self) -> [(&'static str, Value); 2] {
        let last = self.appointment();
        [
            ("station", last.map(|appointment| appointment.station.clone()).into()),
            ("start", last.map(|appointment| appointment.start.rfc3339()).into()),
        ]
    }

    /// Its index keys: every appointment by start, and the booked one by station, start and end.
    pub(super) fn appointment_keys(&self) -> Vec<Vec<u8>> {
        let booked = self.booking().map(|appointment| {
            let prefix = bookings_from(&self.tenant, &appointment.station, appointment.start);
            timed_key(prefix, appointment.end, self.id)
        });
        self.appointments
            .iter()
            .map(|appointment| timed_key(index_prefix(&self.tenant, b'v', ""), appointment.start, self.id))
            .chain(booked)
            .collect()
    }
}

/// True while the booking with this tag is upcoming and unchanged.
pub fn is_current_booking(rows: &(impl RowsRead + ?Sized), tenant: &TenantId, tag: &str, now: TimeMs) -> bool {
    tag.split(' ')
        .next()
        .and_then(|id| read_case(rows, tenant, id.parse().ok()?)?.booking_tag(now))
        .is_some_and(|current| current == tag)
}

fn bookings_from(tenant: &TenantId, station: &str, start: TimeMs) -> Vec<u8> {
    append(index_prefix(tenant, b's', station), start.0.to_be_bytes())
}

/// The start, end and case of a station's bookings that overlap a period. Partial overlaps are included, so that
/// changing the slot length or the opening hours cannot overbook the station.
pub fn station_bookings(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    station: &str,
    (from, to): (TimeMs, TimeMs),
) -> Vec<(TimeMs, TimeMs, CaseId)> {
    let prefix = index_prefix(tenant, b's', station);
    let after = bookings_from(tenant, station, from.before(limits::DAY_MS));
    let parse = |key: &[u8]| {
        let start = time_of(key.get(..key.len().checked_sub(8)?)?)?;
        Some((start, time_of(key)?, id_of(key)?))
    };
    scan_all(rows, Table::CaseIndex, prefix, Some(after))
        .filter_map(|(key, _)| parse(&key))
        .take_while(|(start, ..)| *start < to)
        .filter(|(_, end, _)| *end > from)
        .collect()
}

/// The start and case of up to `max` appointments in any state, ordered by both, after a cursor.
pub fn appointments_after(
    rows: &(impl RowsRead + ?Sized),
    tenant: &TenantId,
    (start, case): (TimeMs, CaseId),
    max: usize,
) -> Vec<(TimeMs, CaseId)> {
    let prefix = index_prefix(tenant, b'v', "");
    let after = timed_key(prefix.clone(), start, case);
    rows.scan(Table::CaseIndex, &prefix, Some(after.as_slice()), max)
        .iter()
        .filter_map(|(key, _)| time_of(key).zip(id_of(key)))
        .collect()
}
