//! `[[station]]`: the places that take appointments.

use strowger_model::crm::case::appointment::StationSpec;
use strowger_model::limits::DAY_MS;
use strowger_platform::fault::OperatorError;

use super::cases::term;
use super::keys::{SiteKey, fill};
use super::kinds::title;
use super::read::{Part, SiteReader, duplicate, invalid_value, read_name};
use super::words;

type StationKey = SiteKey<StationSpec>;

/// With the maximum capacity, this bounds the index keys that a booking reads.
const SLOT_MS_MIN: u64 = 5 * 60_000;

pub(super) const STATION: &[StationKey] = &[
    StationKey::manual(
        "name",
        "\"north\"",
        "unique name; use the ID of its station record, if it has one",
    )
    .since(3)
    .required(),
    StationKey::text(
        "title",
        "\"North workshop\"",
        "display title; defaults to the name",
        |_, station, text| {
            station.title = title(text)?;
            Ok(())
        },
    )
    .since(3)
    .display_with(|station| station.title.clone()),
    StationKey::text(
        "hours",
        "\"office\"",
        "business hours to divide into slots, with their time zone and holidays",
        |reading, station, text| {
            station.hours = reading.hours_named(&text)?;
            Ok(())
        },
    )
    .since(3)
    .required()
    .display_with(|station| station.hours.to_string()),
    StationKey::text(
        "slot",
        "\"30 minutes\"",
        "slot length, from 5 minutes to 1 day",
        |_, station, text| {
            station.slot = term(&text)?;
            if !(SLOT_MS_MIN..=DAY_MS).contains(&station.slot.as_ms()) {
                return Err(invalid_value(
                    &text,
                    "a valid slot length",
                    "use 5 minutes to 1 day",
                ));
            }
            Ok(())
        },
    )
    .since(3)
    .display_with(|station| station.slot.to_string()),
    StationKey::number(
        "capacity",
        "2",
        0..=100,
        "bookings per slot; 0 stops new bookings",
        |station| &mut station.capacity,
    )
    .since(3),
    StationKey::number(
        "horizon_days",
        "30",
        1..=366,
        "how far ahead slots can be booked",
        |station| &mut station.horizon_days,
    )
    .since(3),
    StationKey::text(
        "notice",
        "\"2 hours\"",
        "minimum time between a booking and its slot",
        |_, station, text| {
            station.notice = Some(term(&text)?);
            Ok(())
        },
    )
    .since(3)
    .display_with(|station| words::optional(station.notice)),
    StationKey::text(
        "remind",
        "\"1 day\"",
        "how long before the slot the reminder is due",
        |_, station, text| {
            station.remind = Some(term(&text)?);
            Ok(())
        },
    )
    .since(3)
    .display_with(|station| words::optional(station.remind)),
    StationKey::text(
        "no_show_after",
        "\"4 hours\"",
        "time after the slot until an appointment without an outcome is a no-show",
        |_, station, text| {
            station.no_show_after = Some(term(&text)?);
            Ok(())
        },
    )
    .since(3)
    .display_with(|station| words::optional(station.no_show_after)),
    StationKey::text(
        "client",
        "\"acme\"",
        "take only this client's cases",
        |reading, station, text| {
            station.client = Some(reading.client_named(&text)?);
            Ok(())
        },
    )
    .since(3)
    .display_with(|station| words::optional(station.client.as_ref())),
];

impl SiteReader<'_> {
    pub(super) fn service_station(&mut self, mut part: Part<'_, '_>) -> Result<(), OperatorError> {
        let mut spec = StationSpec::default();
        fill(&[STATION], self, &mut part, &mut spec)?;
        let name = read_name(&mut part, "name")?;
        if spec.title.is_empty() {
            spec.title.clone_from(&name.value);
        }
        let known = self
            .read
            .site
            .records
            .stations
            .insert(name.value.clone(), spec);
        known.map_or(Ok(()), |_| Err(duplicate("station", &name)))
    }
}
