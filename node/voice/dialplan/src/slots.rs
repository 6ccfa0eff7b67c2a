//! Divides business hours into appointment slots.

use jiff::civil::Date;
use strowger_model::pbx::business_hours::HoursSpec;
use strowger_model::time::TimeMs;

use crate::business_hours::open_times_on;

/// The start times of a local day's slots. Slots run back to back from each opening time, and end by closing time or
/// midnight. All have the same duration, so a day with a DST change can have more or fewer.
pub fn slots_on(hours: &HoursSpec, date: Date, length_ms: u64) -> Vec<TimeMs> {
    open_times_on(hours, date)
        .into_iter()
        .flat_map(|(opens, closes)| {
            let count = closes.since(opens).checked_div(length_ms).unwrap_or(0);
            (0..count).map(move |index| opens.plus(index * length_ms))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use strowger_model::pbx::business_hours::Span;

    use super::*;

    #[test]
    fn slots_follow_local_time_across_dst() {
        for (from, to, date, utc) in [
            (540, 690, "2027-03-27", "08:00 09:00"),
            (540, 690, "2027-03-28", "07:00 08:00"),
            (60, 240, "2027-03-28", "00:00 01:00"),
            (60, 240, "2027-10-31", "23:00 00:00 01:00 02:00"),
        ] {
            let hours = HoursSpec {
                timezone: "Europe/Berlin".to_owned(),
                week: std::array::from_fn(|_| vec![Span { from, to }]),
                ..HoursSpec::default()
            };
            let starts: Vec<String> = slots_on(&hours, date.parse().expect("a date"), 3_600_000)
                .iter()
                .map(|at| at.rfc3339()[11..16].to_owned())
                .collect();
            assert_eq!(starts.join(" "), utc, "{date}");
        }
    }
}
