//! Tests for holiday dates from the site file and from iCalendar files.

use std::collections::BTreeMap;

use super::*;
use crate::hours::format_holidays;

/// Builds a calendar with one event from these space-separated properties, which start on line 3. `~` inserts a line
/// fold.
fn calendar(event: &str) -> Vec<u8> {
    let text = format!("BEGIN:VCALENDAR BEGIN:VEVENT {event} END:VEVENT END:VCALENDAR ");
    text.replace(' ', "\r\n").replace('~', "\r\n ").into_bytes()
}

fn holidays(keys: &str) -> Result<String, OperatorError> {
    let text = format!(
        "[cluster]\nservice_addresses = [\"192.0.2.1\"]\n[tenant]\nname = \"t\"\ndomain = \"t.example\"\n\
         [[hours]]\nname = \"h\"\nmon = \"09:00-17:00\"\n[[holiday]]\nhours = \"h\"\n{keys}\n"
    );
    let files = BTreeMap::from([("h.ics".to_owned(), calendar("DTSTART:20991224 DURATION:P2D"))]);
    let site = crate::read("site.toml", &text, &files)?.site;
    Ok(site.hours.values().map(format_holidays).collect())
}

#[test]
fn every_notation_gives_the_same_days() {
    for keys in [
        "date = [2099-12-24, \"2099-12-25\"]",
        "date = \"2099-12-24..2099-12-25\"\nname = \"Christmas\"",
        "file = \"h.ics\"",
    ] {
        assert_eq!(holidays(keys).expect(keys), "2099-12-24 closed,2099-12-25 closed");
    }
    let keys = "file = \"h.ics\"\n[[holiday]]\nhours = \"h\"\ndate = 2099-12-24\nopen = \"09:00-12:00\"";
    assert_eq!(holidays(keys).expect(keys), "2099-12-24 09:00-12:00,2099-12-25 closed");
    for date in ["[]", "7", "2099-12-24T10:00:00", "\"2099-12-24..2099-01-01\"", "\"2000-01-01..9999-01-01\""] {
        let error = holidays(&format!("date = {date}")).expect_err(date);
        assert_eq!(error.location.as_deref(), Some("site.toml:11"));
    }
}

#[test]
fn events_expand_to_their_days() {
    for (event, expected) in [
        ("DTSTART;VALUE=DATE:2030~1231 DTEND;VALUE=DATE:20310102", "2030-12-31 2031-01-01"),
        ("DTSTART;TZID=\"UTC+01:00\":20300501T000000", "2030-05-01"),
        ("DTSTART:20300501 BEGIN:VALARM DURATION:PT5M END:VALARM", "2030-05-01"),
        ("DTSTART:20300501 STATUS:CANCELLED", ""),
        ("DTSTART:19700501 RRULE:FREQ=YEARLY EXDATE:20310501", "2030-05-01 2032-05-01"),
        ("DTSTART:20280229 RRULE:FREQ=YEARLY", "2032-02-29"),
        ("DTSTART:20290501 RRULE:FREQ=YEARLY;INTERVAL=2", "2031-05-01"),
        ("DTSTART:20301128 RRULE:FREQ=YEARLY;BYMONTH=11;BYDAY=4TH;COUNT=2", "2030-11-28 2031-11-27"),
        ("DTSTART:20300527 RRULE:FREQ=YEARLY;BYMONTH=5;BYDAY=-1MO;UNTIL=20310526", "2030-05-27 2031-05-26"),
        ("DTSTART:20310526 RRULE:FREQ=YEARLY;BYMONTH=5;BYDAY=MO;BYSETPOS=-1", "2031-05-26 2032-05-31"),
        (
            "UID:a DTSTART:20310501 RRULE:FREQ=YEARLY END:VEVENT BEGIN:VEVENT UID:a RECURRENCE-ID:20320501 DTSTART:20320503",
            "2031-05-01 2032-05-03",
        ),
    ] {
        let dates = ics::dates(&calendar(event), 2030, 2032).expect(event);
        assert_eq!(Vec::from_iter(dates.iter().map(Date::to_string)).join(" "), expected, "{event}");
    }
}

#[test]
fn unsupported_content_is_rejected_with_line_number() {
    for line in [
        "DTEND:20300501T120000",
        "DTEND:20300401",
        "EXDATE:20300230",
        "RRULE:FREQ=WEEKLY",
        "RRULE:FREQ=YEARLY;BYWEEKNO=3",
        "EXRULE:FREQ=YEARLY",
        "BEGIN:VJOURNAL",
        "text",
    ] {
        let error = ics::dates(&calendar(&format!("DTSTART:20300501 {line}")), 2030, 2032).expect_err(line);
        assert_eq!(error.line, Some(4), "{error}");
    }
}
