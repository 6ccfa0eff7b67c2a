//! API views of business hours.

use jiff::civil::Date;
use strowger_api as api;
use strowger_dialplan::business_hours::{open_times_on, spans_of};
use strowger_model::pbx::business_hours::HoursSpec;
use strowger_model::time::TimeMs;
use strowger_site::hours::format_spans;
use strowger_state::State;

/// The business hours of every site.
pub fn hours(state: &State, now: TimeMs) -> Vec<api::Hours> {
    let rendered = state.hours.iter().filter_map(|((tenant, name), row)| {
        let site = state.site(tenant)?;
        let spec = site.hours.get(name)?;
        let numbers = site.numbers.iter().filter(|(_, number)| {
            let hours = number.hours.as_ref();
            hours.is_some_and(|(hours, _)| hours == name)
        });
        let status = if row.is_open(now) { "open" } else { "closed" };
        Some(api::Hours {
            name: name.to_string(),
            state: status.to_owned(),
            next_change_at: row.next_change(now).map(Into::into),
            overridden_until_at: row.active_override(now).map(|manual| manual.until.into()),
            timezone: spec.timezone.clone(),
            numbers: numbers.map(|(number, _)| number.clone()).collect(),
            night_until_toggled: spec.night.is_sticky,
        })
    });
    rendered.collect()
}

/// The configured business hours on one day, in their own time zone.
pub fn hours_day(name: &str, spec: &HoursSpec, date: Date) -> api::HoursDay {
    let (spans, holiday) = spans_of(spec, date);
    let times = open_times_on(spec, date).into_iter();
    let times = times.map(|(from, to)| api::HoursTime { from_at: from.into(), to_at: to.into() });
    api::HoursDay {
        name: name.to_owned(),
        date: date.to_string(),
        holiday,
        timezone: spec.timezone.clone(),
        spans: spans.iter().map(|span| format_spans(&[*span])).collect(),
        times: times.collect(),
    }
}
