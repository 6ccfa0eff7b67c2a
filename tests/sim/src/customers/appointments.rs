//! Appointments and required fields: agents compete to book the slots of one service station, and skip the required
//! customer fields for unknown callers.

use std::collections::BTreeSet;

use strowger_model::command::CrmChange;
use strowger_model::crm::case::appointment::{AppointmentChange, AppointmentSlot, StationSpec, station_bookings};
use strowger_model::crm::case::{CaseList, CaseSearch, SlaDuration, find_cases};
use strowger_model::crm::{Case, FieldSpec, FieldType};
use strowger_model::desktop::notes::FieldSkipReason;
use strowger_model::ids::QueueName;
use strowger_model::ports::RowsRead;
use strowger_model::site::Site;
use strowger_model::time::TimeMs;
use strowger_state::State;

use super::site::OUTCOME_QUEUE;
use crate::site::tenant;
use crate::world::World;

const STATION: &str = "workshop";
const SLOT_MS: u64 = 60_000;

/// Adds a station with capacity for one appointment per slot, and a required field.
pub fn extend(site: &mut Site) {
    let minute = SlaDuration::parse("1 minute");
    let station = StationSpec {
        slot: minute.expect("a duration"),
        remind: minute,
        no_show_after: minute,
        ..StationSpec::default()
    };
    site.records.stations.insert(STATION.to_owned(), station);
    site.records.customer_fields.push(FieldSpec::new("name", "Name", FieldType::Text));
    if let Some(queue) = site.queues.get_mut(&QueueName::from(OUTCOME_QUEUE)) {
        queue.required_fields = vec!["name".to_owned()];
    }
}

pub(super) fn skip_fields(state: &State) -> Option<CrmChange> {
    let agent = state.agents.values().find(|agent| !agent.missing_fields().is_empty())?;
    let call = agent.desktop.last.as_ref()?.call;
    Some(CrmChange::SkipFields(agent.id.clone(), call, FieldSkipReason::Refused))
}

pub(super) fn change_appointment(world: &mut World, node: u64, state: &State) -> Option<CrmChange> {
    let search = CaseSearch { lists: vec![CaseList::All], limit: 8, scan_limit: 8, ..CaseSearch::default() };
    let cases = find_cases(&world.nodes.get(&node)?.disk, &tenant(), &search, |_| true).cases;
    let case = world.rng.pick(&cases)?.id;
    let start = TimeMs((state.meta.now.0 / SLOT_MS + world.rng.range(1, 2)) * SLOT_MS);
    let slot = AppointmentSlot { station: STATION.to_owned(), start, local_start: start.rfc3339() };
    let change = match world.rng.range(0, 9) {
        0..=4 => AppointmentChange::Book(slot),
        5..=6 => AppointmentChange::Reschedule(slot),
        7 => AppointmentChange::Cancel,
        8 => AppointmentChange::Complete,
        _ => AppointmentChange::NoShow,
    };
    Some(CrmChange::Appointment(case, change))
}

/// No slot is booked twice, and the station's index has exactly the bookings of the cases.
pub(super) fn check(rows: &dyn RowsRead, cases: &[Case]) -> Result<(), String> {
    let booked: BTreeSet<_> = cases
        .iter()
        .filter_map(|case| case.booking().map(|appointment| (appointment.start, appointment.end, case.id)))
        .collect();
    let indexed = station_bookings(rows, &tenant(), STATION, (TimeMs(0), TimeMs(u64::MAX)));
    if !booked.iter().eq(&indexed) {
        return Err(format!("{booked:?} are booked, but the index has {indexed:?}"));
    }
    let starts: BTreeSet<TimeMs> = booked.iter().map(|(start, ..)| *start).collect();
    if starts.len() < booked.len() {
        return Err(format!("a slot is overbooked: {booked:?}"));
    }
    Ok(())
}
