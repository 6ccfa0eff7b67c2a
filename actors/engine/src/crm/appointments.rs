//! Booking, rescheduling and ending appointments.
//!
//! Invariant: a slot's capacity is checked in the same commit that adds a booking, so concurrent requests cannot
//! overbook it.

use strowger_model::command::{Rejection, Reply};
use strowger_model::crm::case::appointment::{
    Appointment, AppointmentChange, AppointmentError, AppointmentSlot, AppointmentState, STATION_FIELD,
    station_bookings,
};
use strowger_model::crm::case::{Case, CaseTrigger, read_case};
use strowger_model::crm::interaction::OnSiteVisit;
use strowger_model::crm::{Direction, WrittenBy, field};
use strowger_model::ids::{CaseId, TenantId};
use strowger_model::limits;
use strowger_model::ports::Rows;
use strowger_model::time::TimeMs;

use super::cases::PlannedCase;
use crate::Engine;

/// How long before its slot an appointment can be completed.
const EARLY_ARRIVAL_MS: u64 = limits::DAY_MS / 2;

fn reject_if(condition: bool, error: AppointmentError) -> Result<(), Rejection> {
    if condition {
        return Err(Rejection::Appointment(error));
    }
    Ok(())
}

impl Engine {
    pub(crate) fn change_appointment(
        &mut self,
        rows: &mut dyn Rows,
        tenant: &TenantId,
        (id, change): (CaseId, AppointmentChange),
        by: WrittenBy,
    ) -> Result<Reply, Rejection> {
        let now = self.state.meta.now;
        let before = read_case(rows, tenant, id).ok_or_else(|| Rejection::NotFound(id.to_string()))?;
        let (mut after, booking) = (before.clone(), before.booking());
        match change {
            // A repeated request changes nothing.
            AppointmentChange::Book(slot) | AppointmentChange::Reschedule(slot)
                if booking.is_some_and(|appointment| {
                    appointment.station == slot.station && appointment.start == slot.start
                }) => {}
            AppointmentChange::Book(slot) => {
                reject_if(booking.is_some(), AppointmentError::AlreadyBooked)?;
                let is_full = before.appointments.len() >= limits::CASE_APPOINTMENTS;
                reject_if(is_full, AppointmentError::TooMany)?;
                self.book_appointment(rows, &mut after, slot)?;
            }
            AppointmentChange::Reschedule(slot) => {
                reject_if(booking.is_none(), AppointmentError::NotBooked)?;
                self.book_appointment(rows, &mut after, slot)?;
            }
            AppointmentChange::Cancel => end_booking(&mut after, AppointmentState::Cancelled)?,
            AppointmentChange::NoShow => {
                reject_if(booking.is_some_and(|appointment| appointment.start > now), AppointmentError::NotStarted)?;
                end_booking(&mut after, AppointmentState::NoShow)?;
            }
            AppointmentChange::Complete => {
                reject_if(
                    booking.is_some_and(|appointment| appointment.start > now.plus(EARLY_ARRIVAL_MS)),
                    AppointmentError::NotStarted,
                )?;
                end_booking(&mut after, AppointmentState::Completed)?;
                if let Some(visit) = on_site_visit_for(&after, now).filter(|_| after != before) {
                    // Fails only if the customer is being removed and no longer has a timeline.
                    let _ = self.record_on_site_visit(rows, tenant, visit);
                }
            }
        }
        let before = Some(before);
        let (id, version) = self.write_case(rows, PlannedCase { before, after }, by);
        Ok(Reply::Case { id, version })
    }

    /// Adds a booking to a case, replacing any current one.
    fn book_appointment(&self, rows: &dyn Rows, case: &mut Case, slot: AppointmentSlot) -> Result<(), Rejection> {
        let (now, site) = (self.state.meta.now, self.site(&case.tenant));
        let spec = site
            .and_then(|site| site.records.stations.get(&slot.station))
            .ok_or_else(|| Rejection::NotFound(format!("station {}", slot.station)))?;
        let (start, end) = (slot.start, slot.start.plus(spec.slot.as_ms()));
        reject_if(!case.is_open(), AppointmentError::CaseClosed)?;
        let is_other_client = spec.client.is_some() && spec.client != case.content.client;
        reject_if(is_other_client, AppointmentError::OtherClient)?;
        reject_if(start <= now, AppointmentError::SlotStarted)?;
        let booked = station_bookings(rows, &case.tenant, &slot.station, (start, end))
            .iter()
            .filter(|(_, _, other)| *other != case.id)
            .count();
        let is_full = u32::try_from(booked).unwrap_or(u32::MAX) >= spec.capacity;
        reject_if(is_full, AppointmentError::SlotFull)?;
        let has_field = site
            .and_then(|site| site.case_kind(&case.content.kind))
            .and_then(|kind| field::find_spec(&kind.fields, STATION_FIELD))
            .is_some_and(|field| field.field_type.parse(&slot.station).is_some());
        if has_field {
            case.content.fields.insert(STATION_FIELD.to_owned(), slot.station.clone());
            case.content.check().map_err(Rejection::Conflict)?;
        }
        let moved =
            case.booking().map(|appointment| (appointment.booked_at, appointment.rescheduled.saturating_add(1)));
        let (booked_at, rescheduled) = moved.unwrap_or((now, 0));
        case.appointments.retain(|appointment| !appointment.is_booked());
        case.appointments.push(Appointment {
            station: slot.station,
            start,
            end,
            local_start: slot.local_start,
            state: AppointmentState::Booked,
            booked_at,
            rescheduled,
            remind_at: spec.remind.map(|lead| start.before(lead.as_ms())).filter(|at| *at > now),
            no_show_at: spec.no_show_after.map(|grace| end.plus(grace.as_ms())),
        });
        Ok(())
    }

    /// Sends the reminder and records the no-show if they have come due since `case.notified_until`.
    pub(super) fn run_appointment_timers(&mut self, rows: &mut dyn Rows, case: &Case) {
        let Some(booking) = case.booking() else {
            return;
        };
        let now = self.state.meta.now;
        let is_due = |at: Option<TimeMs>| at.is_some_and(|at| case.notified_until < at && at <= now);
        // After downtime, do not send a reminder for a past appointment.
        if is_due(booking.remind_at) && now < booking.start {
            self.fire_case_trigger(case, CaseTrigger::AppointmentReminder);
            self.case_event("case.appointment_reminder", case, case.appointment_fields());
        }
        // Skip the automatic no-show if the clock is unconfirmed, since a wrong date would free every slot, or if it
        // was due before a restore, which may have lost the real outcome.
        let is_uncertain = self.state.meta.clock.is_unconfirmed() || booking.no_show_at <= self.state.meta.restored_at;
        if is_due(booking.no_show_at) && !is_uncertain {
            let change = (case.id, AppointmentChange::NoShow);
            // Cannot fail: the appointment is booked and has started.
            let _ = self.change_appointment(rows, &case.tenant, change, WrittenBy::System);
        }
    }
}

fn end_booking(case: &mut Case, state: AppointmentState) -> Result<(), Rejection> {
    let last = case.appointments.last_mut().filter(|last| {
        let is_late_arrival = last.state == AppointmentState::NoShow && state == AppointmentState::Completed;
        last.is_booked() || last.state == state || is_late_arrival
    });
    last.ok_or(Rejection::Appointment(AppointmentError::NotBooked))?.state = state;
    Ok(())
}

/// The on-site visit to record on the customer's timeline for a completed appointment.
fn on_site_visit_for(case: &Case, now: TimeMs) -> Option<OnSiteVisit> {
    let appointment = case.appointment()?;
    Some(OnSiteVisit {
        customer: case.content.customer.clone()?,
        reference: format!("{} {}", case.id, case.appointments.len()),
        at: appointment.start.min(now),
        duration_ms: 0,
        direction: Direction::In,
        agent: None,
        outcome: None,
        note: format!("{} {}", appointment.station, case.id),
    })
}
