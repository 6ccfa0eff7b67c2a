//! Tests for site summaries and error lists.

use std::collections::BTreeMap;

use super::super::{read, read_collecting_errors};
use super::*;

/// The output of `strowger site new`; see its tests.
const SMALL_COMPANY: &str = include_str!("../../../../../docs/small-company.toml");

fn topic<'r>(report: &'r SiteReport, title: &str) -> &'r [String] {
    let topic = report.topics.iter().find(|topic| topic.title == title);
    topic.map_or(&[], |topic| &topic.lines)
}

#[test]
fn the_site_of_a_small_company_is_complete() {
    let site = read("site.toml", SMALL_COMPANY, &BTreeMap::new());
    let report = report(&site.expect("valid").site);
    assert_eq!(topic(&report, "Numbers"), ["+4930123450 routes to queue main; public (guest calls allowed)"]);
    assert_eq!(
        topic(&report, "Queues"),
        ["main: agents a1001 at 1001, a1002 at 1002, a1003 at 1003; ring timeout 15 s; routes to extension \
             1001 when unstaffed"]
    );
    assert_eq!(topic(&report, "Phones"), ["registering extensions: 1001-1020", "SIP server: 192.0.2.10 or 192.0.2.20"]);
    assert_eq!(
        topic(&report, "External calls"),
        [
            "prefix \"9\" routes via carrier (strip 1 digit)",
            "international and premium-rate numbers are barred for extensions",
            "emergency calls to 110, 112 use any trunk",
            "trunk carrier: channel limit 30; inbound calls from 192.0.2.50/32"
        ]
    );
    let music = "queue main has no music on hold: callers wait in silence";
    assert_eq!(report.missing, [music]);
}

#[test]
fn phones_outside_are_told_their_servers() {
    let text = format!("{SMALL_COMPANY}\n[public]\naddress = \"203.0.113.5\"\n");
    let site = read("site.toml", &text, &BTreeMap::new());
    let report = report(&site.expect("valid").site);
    let last = topic(&report, "Phones").last().map(String::as_str);
    let servers = "public SIP server: 203.0.113.5:5060 or 203.0.113.5:5061";
    assert_eq!(last, Some(servers));
}

#[test]
fn numbers_that_extensions_show_are_named() {
    let own = "\"1001-1020\"\ncaller_id = \"+4930123450\"";
    let text = SMALL_COMPANY.replace("\"1001-1020\"", own);
    let site = read("site.toml", &text, &BTreeMap::new());
    let report = report(&site.expect("valid").site);
    let last = topic(&report, "External calls").last().map(String::as_str);
    assert_eq!(last, Some("caller ID for 1001-1020: +4930123450"));
}

#[test]
fn trunk_that_shows_extensions_is_named() {
    let text = SMALL_COMPANY.replace("caller_id = ", "# caller_id = ");
    let site = read("site.toml", &text, &BTreeMap::new());
    let missing = report(&site.expect("valid").site).missing.join("\n");
    assert!(missing.contains("carrier has no caller_id"), "{missing}");
}

#[test]
fn trunk_that_one_extension_can_fill_is_named() {
    let missing = |channels: &str, more: &str| {
        let text = SMALL_COMPANY.replace("channels = 30", channels) + more;
        let site = read("site.toml", &text, &BTreeMap::new());
        report(&site.expect("valid").site).missing.join("\n")
    };
    let told = "trunk carrier has 4 channels, and one extension can use them all (1001-1020): reduce calls_out";
    let found = missing("channels = 4", "");
    assert!(found.contains(told), "{found}");
    for fine in ["channels = 5", "channels = 1"] {
        let found = missing(fine, "");
        assert!(!found.contains("calls_out"), "{fine}: {found}");
    }
    let one = "\n[[extension]]\nrange = \"1030\"\ncalls_out = 9\n";
    let found = missing("channels = 8", one);
    assert!(found.contains("use them all (1030)"), "{found}");
}

#[test]
fn oversights_are_named() {
    let text = r#"[cluster]
service_addresses = ["192.0.2.10"]
[tenant]
name = "t"
domain = "t.invalid"
[[hours]]
name = "office"
timezone = "Europe/Berlin"
mon = "09:00-17:00"
tue = "09:00-17:00"
sat = "10:00-12:00"
[[queue]]
name = "main"
[[trunk]]
name = "carrier"
"#;
    let site = read("site.toml", text, &BTreeMap::new());
    let report = report(&site.expect("valid").site);
    let hours = "office (Europe/Berlin): Mon-Tue 09:00-17:00, Wed-Fri closed, Sat 10:00-12:00, \
                 Sun closed";
    assert_eq!(topic(&report, "Business hours"), [hours]);
    let missing = report.missing.join("\n");
    for words in [
        "no [[extension]]",
        "no [[route]]",
        "no [[number]]",
        "no country",
        "no timezone",
        "queue main has no agents",
        "nothing routes to queue main",
        "business hours office are unused",
        "trunk carrier has no sources",
        "trunk carrier has no destinations",
    ] {
        assert!(missing.contains(words), "{words}: {missing}");
    }
}

#[test]
fn menus_and_flows_are_told_in_words() {
    let more = r#"
[[menu]]
name = "main"
play = "hello.wav"
keys = {1 = "queue:main", 9 = "repeat"}
otherwise = "hang_up"
[[flow]]
name = "order"
steps = [
  {play = "hello.wav", digits = "4", into = "order", otherwise = "back"},
  {when = "order", is = "4711", go = "menu:main"},
  {go = "extension:1001"},
]
"#;
    let sound = include_bytes!("../../../../demo/hello.wav").to_vec();
    let sounds = BTreeMap::from([("hello.wav".to_owned(), sound)]);
    let site = read("site.toml", &format!("{SMALL_COMPANY}{more}"), &sounds);
    let report = report(&site.expect("valid").site);
    assert_eq!(
        topic(&report, "IVR menus"),
        ["main: plays hello.wav; 1 routes to queue main, 9 repeats the prompt; on no input hangs up"]
    );
    assert_eq!(
        topic(&report, "IVR flows"),
        ["order: collects order with hello.wav (on no input goes back), then routes to menu main if order \
             is 4711, then routes to extension 1001"]
    );
    let missing = report.missing.join("\n");
    assert!(missing.contains("nothing routes to flow order"), "{missing}");
    assert!(!missing.contains("routes to menu main"), "{missing}");
}

#[test]
fn all_mistakes_are_named_with_their_lines() {
    let text = r#"[cluster]
service_addresses = ["192.0.2.10", "192.0.2.300"]
[tenant]
name = "a company"
domain = "t.invalid"
[[extension]]
range = "1020-1001"
[[queue]]
name = "main"
rings = 15
wraps = 15
wrap_s = "long"
[[number]]
number = "4008"
[[agent]]
extension = "1001"
[[trunk]]
name = "carrier"
channels = 0
[[route]]
prefix = "9"
trunk = "carier"
[[hours]]
name = "office"
mon = "9-17"
[[hours]]
name = "night"
"#;
    let read = read_collecting_errors("site.toml", text, &BTreeMap::new(), &BTreeMap::new());
    let mistakes = read.expect_err("invalid site").into_sorted();
    let told: Vec<String> = mistakes.iter().map(ToString::to_string).collect();
    let told = told.join("\n");
    let lines = mistakes.iter().filter_map(|fault| {
        let place = fault.place.as_deref()?;
        place.strip_prefix("site.toml:")?.parse::<u32>().ok()
    });
    // Line 16 is not reported: its unknown extension is a follow-on error of line 7.
    let wanted = [2, 4, 7, 10, 11, 12, 13, 15, 19, 22, 25, 27];
    assert_eq!(lines.collect::<Vec<_>>(), wanted, "{told}");
    assert!(told.contains("did you mean `ring_s`?"), "{told}");
}
