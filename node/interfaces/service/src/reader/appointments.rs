//! Appointment booking: the stations that can be booked, their time slots, and the appointments of the cases in scope.

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;
use strowger_analytics::statistics::{format_time, parse_time};
use strowger_api as api;
use strowger_dialplan::business_hours::zone;
use strowger_dialplan::slots::slots_on;
use strowger_model::crm::Case;
use strowger_model::crm::case::appointment::{
    Appointment, AppointmentSlot, StationSpec, appointments_after, station_bookings,
};
use strowger_model::ids::CaseId;
use strowger_model::limits::DAY_MS;
use strowger_model::pbx::business_hours::HoursSpec;
use strowger_model::time::TimeMs;
use strowger_platform::operator_error::code;

use super::Reader;
use crate::clients::visible_clients;
use crate::error::ApiError;
use crate::{limits, view};

/// A station's bookable slots.
struct Calendar {
    name: String,
    spec: StationSpec,
    hours: HoursSpec,
    zone: TimeZone,
    now: TimeMs,
}

impl Calendar {
    fn date_of(&self, at: TimeMs) -> Date {
        let stamp = at.timestamp();
        self.zone.to_datetime(stamp.unwrap_or(Timestamp::MAX)).date()
    }

    /// The local time, with its UTC offset in the hour that DST repeats.
    fn local(&self, at: TimeMs) -> String {
        let text = format_time(at, &self.zone, "%Y-%m-%d %H:%M");
        if self.is_ambiguous(&text) {
            return format_time(at, &self.zone, "%Y-%m-%d %H:%M%:z");
        }
        text
    }

    fn is_ambiguous(&self, local: &str) -> bool {
        local.parse::<DateTime>().is_ok_and(|local| self.zone.to_ambiguous_timestamp(local).is_ambiguous())
    }

    /// The days from `first`, or today, to the booking horizon.
    fn days(&self, first: Option<Date>) -> impl Iterator<Item = Date> {
        let last = self.date_of(self.now.plus(u64::from(self.spec.horizon_days) * DAY_MS));
        let first = first.unwrap_or_else(|| self.date_of(self.now));
        std::iter::successors(Some(first), |day| day.tomorrow().ok()).take_while(move |day| *day <= last)
    }

    fn starts(&self, day: Date) -> Vec<TimeMs> {
        let earliest = self.now.plus(self.spec.notice.map_or(0, |notice| notice.as_ms()));
        let mut starts = slots_on(&self.hours, day, self.spec.slot.as_ms());
        starts.retain(|start| *start > earliest);
        starts
    }

    fn parse_start(&self, text: &str) -> Result<TimeMs, ApiError> {
        if text.parse::<Timestamp>().is_err() && self.is_ambiguous(text) {
            let what = format!("{text:.40} is skipped or repeated by a DST change");
            return Err(ApiError::bad_request(what, "add the UTC offset, or use the slot's `start_at`"));
        }
        let start = parse_time(text, &self.zone).ok_or_else(|| {
            let next = "use a time such as \"2027-01-04 09:00\", or next";
            ApiError::bad_request(format!("invalid slot start \"{text:.40}\""), next)
        })?;
        let day = self.days(Some(self.date_of(start))).next();
        if day.is_some_and(|day| self.starts(day).contains(&start)) {
            return Ok(start);
        }
        Err(self.slot_unavailable_error(&format!("no bookable slot at {}", self.local(start))))
    }

    fn slot_unavailable_error(&self, what: &str) -> ApiError {
        let name = &self.name;
        let next = format!("see `strowger appointment slots {name}`");
        ApiError::new(code::SLOT_UNAVAILABLE, format!("station {name} has {what}"), next)
    }
}

impl Reader {
    /// The shared stations, and those of the clients for which the principal works.
    pub fn stations(&self) -> Result<Vec<api::Station>, ApiError> {
        let site = self.site()?;
        let clients = visible_clients(&self.state(), &site, &self.scope);
        let visible =
            site.records.stations.iter().filter(|(_, spec)| spec.client.iter().all(|client| clients.contains(client)));
        let stations = visible.filter_map(|(name, spec)| {
            Some(api::Station {
                name: name.clone(),
                title: spec.title.clone(),
                timezone: site.hours.get(&spec.hours)?.timezone.clone(),
                slot_minutes: spec.slot.as_ms() / 60_000,
                capacity: spec.capacity,
                client: spec.client.as_ref().map(ToString::to_string),
            })
        });
        Ok(stations.collect())
    }

    /// A station's slots on some days. Blocks.
    pub fn slots(
        &self,
        station: &str,
        first: Option<Date>,
        days: usize,
    ) -> Result<Vec<api::AppointmentSlot>, ApiError> {
        let calendar = self.calendar(station)?;
        let slots = calendar.days(first).take(days).flat_map(|day| self.slot_bookings(&calendar, day)).map(
            |(start, booked)| api::AppointmentSlot {
                start_at: start.into(),
                end_at: start.plus(calendar.spec.slot.as_ms()).into(),
                local_start: calendar.local(start),
                booked,
                available: calendar.spec.capacity.saturating_sub(booked),
            },
        );
        Ok(slots.collect())
    }

    /// The slot that starts at a time, or the `next` free one. Capacity is checked at commit. Blocks.
    pub fn resolve_slot(&self, station: &str, start: &str) -> Result<AppointmentSlot, ApiError> {
        let calendar = self.calendar(station)?;
        let start = match start.trim() {
            "next" => calendar
                .days(None)
                .flat_map(|day| self.slot_bookings(&calendar, day))
                .find_map(|(start, booked)| (booked < calendar.spec.capacity).then_some(start))
                .ok_or_else(|| calendar.slot_unavailable_error("no free slot"))?,
            text => calendar.parse_start(text)?,
        };
        Ok(AppointmentSlot { station: station.to_owned(), start, local_start: calendar.local(start) })
    }

    /// A page of the selected appointments, from the cursor `after` up to the time `to`. The scan is bounded, so a
    /// short page does not mean the end. Blocks.
    pub fn appointments(
        &self,
        (after, to): ((TimeMs, CaseId), TimeMs),
        limit: usize,
        is_selected: impl Fn(&Appointment) -> bool,
    ) -> api::AppointmentPage {
        let mut page = api::AppointmentPage::default();
        let scan_limit = limits::APPOINTMENTS_READ;
        let positions = appointments_after(self.rows(), &self.tenant(), after, scan_limit + 1);
        let mut last = after;
        for (scanned, (start, id)) in positions.into_iter().take_while(|(start, _)| *start < to).enumerate() {
            if scanned == scan_limit || page.appointments.len() >= limit {
                page.next = Some(format!("{}-{}", last.0.0, last.1.0));
                break;
            }
            if let Some(case) = self.row::<Case>(id) {
                let selected = case
                    .appointments
                    .iter()
                    .filter(|appointment| appointment.start == start && is_selected(appointment));
                page.appointments.extend(selected.map(|appointment| view::crm::cases::appointment(&case, appointment)));
            }
            last = (start, id);
        }
        page
    }

    fn calendar(&self, name: &str) -> Result<Calendar, ApiError> {
        let (site, visible) = (self.site()?, self.stations()?);
        let known = visible.iter().map(|station| station.name.as_str());
        let spec = site.records.stations.get(name).filter(|_| visible.iter().any(|station| station.name == name));
        let (spec, hours) = spec
            .and_then(|spec| Some((spec, site.hours.get(&spec.hours)?)))
            .ok_or_else(|| ApiError::unknown_name("station", name, known))?;
        Ok(Calendar {
            name: name.to_owned(),
            spec: spec.clone(),
            hours: hours.clone(),
            zone: zone(hours),
            now: self.now(),
        })
    }

    /// The start of each slot of a day, with its number of bookings.
    fn slot_bookings(&self, calendar: &Calendar, day: Date) -> Vec<(TimeMs, u32)> {
        let (starts, length) = (calendar.starts(day), calendar.spec.slot.as_ms());
        let Some((first, last)) = starts.first().zip(starts.last()) else {
            return Vec::new();
        };
        let period = (*first, last.plus(length));
        let bookings = station_bookings(self.rows(), &self.tenant(), &calendar.name, period);
        let count = |start: TimeMs| {
            let overlapping = bookings.iter().filter(|(from, to, _)| *from < start.plus(length) && *to > start);
            u32::try_from(overlapping.count()).unwrap_or(u32::MAX)
        };
        starts.iter().map(|start| (*start, count(*start))).collect()
    }
}
