//! Stations, slots and appointments.

use axum::Json;
use axum::extract::{Path, Query};
use jiff::civil::Date;
use strowger_api as api;
use strowger_api::ops::{AppointmentQuery, SlotQuery};
use strowger_model::command::CrmChange;
use strowger_model::crm::Case;
use strowger_model::crm::case::appointment::{AppointmentChange, AppointmentState};
use strowger_model::ids::CaseId;
use strowger_model::time::TimeMs;
use strowger_service::crm::customers::{non_blank, page_limit};
use strowger_service::error::{ApiError, Body};
use strowger_service::idempotency::committed_reply;
use strowger_service::reader::Reader;

use crate::api::call::cdrs::parse_range;

const DAYS_DEFAULT: u32 = 7;
const DAYS_MAX: usize = 31;

pub async fn stations(reader: Reader) -> Result<Json<Vec<api::Station>>, ApiError> {
    reader.stations().map(Json)
}

pub async fn slots(
    reader: Reader,
    Path(name): Path<String>,
    Query(query): Query<SlotQuery>,
) -> Result<Json<Vec<api::AppointmentSlot>>, ApiError> {
    let first = non_blank(query.from).filter(|text| text != "today").map(|text| {
        text.parse::<Date>()
            .map_err(|_| ApiError::bad_request(format!("invalid date \"{text:.40}\""), "use a date such as 2027-01-04"))
    });
    let first = first.transpose()?;
    let days = usize::try_from(query.days.unwrap_or(DAYS_DEFAULT)).unwrap_or(usize::MAX);
    if !(1..=DAYS_MAX).contains(&days) {
        let what = format!("invalid number of days: {days}");
        return Err(ApiError::bad_request(what, &format!("use 1 to {DAYS_MAX}")));
    }
    reader.blocking(move |reader| reader.slots(&name, first, days)).await?.map(Json)
}

pub async fn list(
    reader: Reader,
    Query(query): Query<AppointmentQuery>,
) -> Result<Json<api::AppointmentPage>, ApiError> {
    let from = query.from.as_deref().or(query.to.is_none().then_some("today"));
    let period = parse_range(from, query.to.as_deref(), &reader.zone())?;
    let after = match non_blank(query.after) {
        Some(cursor) => parse_cursor(&cursor)
            .ok_or_else(|| ApiError::bad_request("invalid appointment cursor", "use `next` of the previous page"))?,
        None => (period.start, CaseId(0)),
    };
    let state = query.state.as_deref().map(parse_state).transpose()?;
    let (station, limit) = (non_blank(query.station), page_limit(query.limit).max(1));
    let page = reader.blocking(move |reader| {
        reader.appointments((after, period.end), limit, |appointment| {
            state.is_none_or(|state| state == appointment.state)
                && station.as_ref().is_none_or(|name| *name == appointment.station)
        })
    });
    page.await.map(Json)
}

pub async fn book(
    reader: Reader,
    Path(id): Path<String>,
    Body(request): Body<api::NewAppointment>,
) -> Result<Json<api::Case>, ApiError> {
    let case = writable_case(&reader, &id)?;
    // A retry of a committed request returns the original result, since its own booking may have taken the last free
    // slot.
    if let Some(reply) = committed_reply() {
        return reader.committed_case(reply, 0).await.map(Json);
    }
    let slot = reader.blocking(move |reader| reader.resolve_slot(&request.station, &request.start));
    commit(&reader, case.id, AppointmentChange::Book(slot.await??)).await
}

pub async fn edit(
    reader: Reader,
    Path(id): Path<String>,
    Body(edit): Body<api::AppointmentEdit>,
) -> Result<Json<api::Case>, ApiError> {
    let case = writable_case(&reader, &id)?;
    if let Some(reply) = committed_reply() {
        return reader.committed_case(reply, 0).await.map(Json);
    }
    let state = edit.state.as_deref().map(parse_state).transpose()?;
    let change = match (edit.start, edit.station, state) {
        (Some(start), station, None) => {
            let station = station
                .or_else(|| Some(case.appointment()?.station.clone()))
                .ok_or_else(|| ApiError::not_found(format!("appointment of {id}")))?;
            let slot = reader.blocking(move |reader| reader.resolve_slot(&station, &start));
            AppointmentChange::Reschedule(slot.await??)
        }
        (None, None, Some(AppointmentState::Completed)) => AppointmentChange::Complete,
        (None, None, Some(AppointmentState::NoShow)) => AppointmentChange::NoShow,
        (None, None, Some(AppointmentState::Cancelled)) => AppointmentChange::Cancel,
        _ => {
            let next = "set either `start`, or `state` to completed, no_show or cancelled";
            return Err(ApiError::bad_request("invalid appointment change", next));
        }
    };
    commit(&reader, case.id, change).await
}

fn writable_case(reader: &Reader, id: &str) -> Result<Case, ApiError> {
    reader.require_level(3, "booking appointments")?;
    reader.check_rate_limit()?;
    reader.find(id)
}

async fn commit(reader: &Reader, case: CaseId, change: AppointmentChange) -> Result<Json<api::Case>, ApiError> {
    let reply = reader.propose(None, CrmChange::Appointment(case, change)).await?;
    reader.committed_case(reply, 0).await.map(Json)
}

fn parse_state(name: &str) -> Result<AppointmentState, ApiError> {
    AppointmentState::from_name(name).ok_or_else(|| {
        let what = format!("invalid appointment state \"{name:.40}\"");
        ApiError::bad_request(what, "use booked, completed, no_show or cancelled")
    })
}

fn parse_cursor(cursor: &str) -> Option<(TimeMs, CaseId)> {
    let (start, case) = cursor.split_once('-')?;
    Some((TimeMs(start.parse().ok()?), CaseId(case.parse().ok()?)))
}
