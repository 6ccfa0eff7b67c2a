//! Resolves the time zone, UTC offset and state columns of a lead to POSIX TZ rules.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use strowger_formats::table::lead_status::{is_state_heading, is_zone_heading};
use strowger_formats::table::{cell, fold};

use crate::phones::time_zone::Zone;

/// North American time zones, as `(IANA name, normalised aliases, states and provinces at least partly in the zone)`.
const REGIONS: &[(&str, &str, &str)] = &[
    (
        "America/New_York",
        "et est edt eastern",
        "ct connecticut de delaware dc districtofcolumbia fl florida ga georgia in indiana ky kentucky me maine md maryland \
         ma massachusetts mi michigan nh newhampshire nj newjersey ny newyork nc northcarolina oh ohio pa pennsylvania \
         ri rhodeisland sc southcarolina tn tennessee vt vermont va virginia wv westvirginia on ontario qc quebec québec \
         nu nunavut",
    ),
    (
        "America/Chicago",
        "ct cst cdt central",
        "al alabama ar arkansas fl florida il illinois in indiana ia iowa ks kansas ky kentucky la louisiana mi michigan \
         mn minnesota ms mississippi mo missouri ne nebraska nd northdakota ok oklahoma sd southdakota tn tennessee \
         tx texas wi wisconsin on ontario nu nunavut",
    ),
    (
        "America/Denver",
        "mt mst mdt mountain",
        "co colorado id idaho ks kansas mt montana ne nebraska nm newmexico nd northdakota or oregon sd southdakota \
         tx texas ut utah wy wyoming nu nunavut",
    ),
    ("America/Phoenix", "mst arizona", "az arizona yt yukon"),
    ("America/Los_Angeles", "pt pst pdt pacific", "ca california id idaho nv nevada or oregon wa washington"),
    ("America/Anchorage", "akt akst akdt alaska alaskan", "ak alaska"),
    ("Pacific/Honolulu", "ht hst hast hawaii hawaiian", "hi hawaii"),
    (
        "America/Halifax",
        "at ast adt atlantic",
        "nb newbrunswick ns novascotia pe princeedwardisland nl newfoundlandandlabrador",
    ),
    ("America/St_Johns", "nt nst ndt newfoundland", "nl newfoundland newfoundlandandlabrador"),
    ("America/Puerto_Rico", "ast", "pr puertorico vi virginislands"),
    ("America/Winnipeg", "", "mb manitoba"),
    ("America/Regina", "", "sk saskatchewan"),
    ("America/Edmonton", "", "ab alberta nt northwestterritories bc britishcolumbia"),
    ("America/Vancouver", "", "bc britishcolumbia"),
    ("Pacific/Guam", "chst", "gu guam mp northernmarianaislands"),
    ("Pacific/Pago_Pago", "sst", "as americansamoa"),
];

/// Resolves the time zones of the leads in one upload.
#[derive(Debug, Default)]
pub struct LeadZones {
    /// Cache of TZ rules by IANA name, since each lookup reads a file.
    rules: BTreeMap<String, String>,
}

impl LeadZones {
    /// Returns a lead's sorted TZ rules, and a warning for each unusable value. `is_nanp` is true if the lead's country
    /// code is 1; outside North America, abbreviations such as `WA` and `CST` refer to other places.
    pub fn resolve(
        &mut self,
        columns: &[(String, String)],
        is_nanp: bool,
        now: Timestamp,
    ) -> (Vec<String>, Vec<String>) {
        let (mut groups, mut warnings) = (Vec::<BTreeSet<String>>::new(), Vec::new());
        for (heading, text) in columns {
            let zones = if is_zone_heading(heading) {
                // Treat a zero offset as unset, since 0.00 is VICIdial's default.
                if text.chars().all(|char| "0.,+- ".contains(char)) {
                    continue;
                }
                self.zone(text.trim(), is_nanp, now)
            } else if is_nanp && is_state_heading(heading) {
                let state = fold(text.trim_start_matches("US-").trim_start_matches("CA-"));
                self.regions(|_, _, states| list_contains(states, &state))
            } else {
                continue;
            };
            if zones.is_empty() && !cell::is_placeholder(text) {
                warnings.push(format!(
                    "\"{text:.40}\" in column \"{heading:.40}\" does not map to a time zone and is ignored for calling hours"
                ));
            }
            // If two columns have zones in common, as `TX` and `CST` do, keep only those. If they conflict, the zones
            // of both apply.
            match groups.iter_mut().find(|earlier| !earlier.is_disjoint(&zones)) {
                Some(earlier) => earlier.retain(|rule| zones.contains(rule)),
                None => groups.push(zones),
            }
        }
        let mut rules: Vec<String> = groups.into_iter().flatten().collect();
        rules.sort();
        (rules, warnings)
    }

    fn zone(&mut self, text: &str, is_nanp: bool, now: Timestamp) -> BTreeSet<String> {
        if let Some(minutes) = offset_minutes(text) {
            // Prefer the North American zones that currently have this offset, since they come with daylight saving
            // rules.
            let mut found = self.regions(|zone, names, _| {
                is_nanp
                    && !names.is_empty()
                    && TimeZone::get(zone).is_ok_and(|zone| zone.to_offset(now).seconds() == minutes * 60)
            });
            if found.is_empty() {
                let sign = if minutes > 0 { "-" } else { "" };
                found.insert(format!("UTC{sign}{}:{:02}", minutes.abs() / 60, minutes.abs() % 60));
            }
            return found;
        }
        let folded = fold(text);
        let name = ["uscanada", "time", "standard", "daylight"]
            .into_iter()
            .fold(folded.as_str(), |name, end| name.trim_end_matches(end));
        let is_ambiguous = !is_nanp && list_contains("cst ast sst at pt", name);
        let mut found = self.regions(|_, names, _| !is_ambiguous && list_contains(names, name));
        if found.is_empty()
            && let Ok(zone) = TimeZone::get(&text.replace(' ', "_"))
            && let Some(name) = zone.iana_name()
        {
            found.insert(self.rule(name));
        }
        found
    }

    fn regions(&mut self, predicate: impl Fn(&str, &str, &str) -> bool) -> BTreeSet<String> {
        REGIONS
            .iter()
            .filter(|region| predicate(region.0, region.1, region.2))
            .map(|region| self.rule(region.0))
            .collect()
    }

    fn rule(&mut self, name: &str) -> String {
        self.rules.entry(name.to_owned()).or_insert_with(|| Zone::from_name(name).rule).clone()
    }
}

fn list_contains(list: &str, folded: &str) -> bool {
    list.split_ascii_whitespace().any(|item| item == folded)
}

/// Parses `-8`, `5.75`, `-0800` or `UTC+05:30`.
fn offset_minutes(text: &str) -> Option<i32> {
    let text = text.trim_start_matches("UTC").trim_start_matches("GMT").trim();
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let (hours, fraction) = digits.split_at_checked(digits.find(['.', ',', ':']).unwrap_or(digits.len().min(2)))?;
    let minutes = match fraction.replace(',', ".").as_str() {
        "" | ".0" | ".00" | ":00" | "00" => 0,
        ".5" | ".50" | ":30" | "30" => 30,
        ".75" | ":45" | "45" => 45,
        _ => return None,
    };
    let total = i32::from(hours.parse::<u8>().ok().filter(|hours| *hours <= 14)?) * 60 + minutes;
    Some(if text.starts_with('-') { -total } else { total })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lead_columns_resolve_to_zones_or_warnings() {
        let winter: Timestamp = "2026-01-15T12:00:00Z".parse().expect("a time");
        for (row, is_nanp, expected, unusable) in [
            ("state=CA;gmt_offset_now=-8.00", true, "PST8PDT", 0),
            ("state=California;gmt_offset_now=-5.00", true, "EST5EDT PST8PDT", 0),
            ("state=CA;gmt_offset_now=-5.00;tz=EST", true, "EST5EDT PST8PDT", 0),
            ("state=TX;gmt_offset_now=0.00", true, "CST6CDT MST7MDT", 0),
            ("state=TX;Time Zone=Central Standard Time", true, "CST6CDT", 0),
            ("tz=Asia/Tokyo;state=WA", false, "JST-9", 0),
            ("utc_offset=+05:30", false, "UTC-5:30", 0),
            ("tz=Mars;state=ZZ;gmt_offset=99", true, "", 3),
        ] {
            let cells = row.split(';').filter_map(|cell| cell.split_once('='));
            let columns: Vec<_> = cells.map(|(heading, text)| (heading.to_owned(), text.to_owned())).collect();
            let (rules, warnings) = LeadZones::default().resolve(&columns, is_nanp, winter);
            assert!(rules.iter().all(|rule| TimeZone::posix(rule).is_ok()), "{row}");
            let names: Vec<_> = rules.iter().filter_map(|rule| rule.split(',').next()).collect();
            assert_eq!((names.join(" ").as_str(), warnings.len()), (expected, unusable), "{row}");
        }
    }
}
