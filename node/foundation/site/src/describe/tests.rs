//! Tests for site summaries and error lists.

use std::collections::BTreeMap;

use super::super::{read, read_collecting_errors};
use super::*;

/// The site file that `strowger site new` generates; see that command's tests.
const SMALL_COMPANY: &str = include_str!("../../../../../docs/small-company.toml");

fn topic<'r>(report: &'r SiteReport, title: &str) -> &'r [String] {
    let topic = report.topics.iter().find(|topic| topic.title == title);
    topic.map_or(&[], |topic| &topic.lines)
}

#[test]
fn describes_small_company_site() {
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
fn lists_public_sip_servers() {
    let text = format!("{SMALL_COMPANY}\n[public]\naddress = \"203.0.113.5\"\n");
    let site = read("site.toml", &text, &BTreeMap::new());
    let report = report(&site.expect("valid").site);
    let last = topic(&report, "Phones").last().map(String::as_str);
    let servers = "public SIP server: 203.0.113.5:5060 or 203.0.113.5:5061";
    assert_eq!(last, Some(servers));
}

#[test]
fn lists_extension_caller_ids() {
    let with_caller_id = "\"1001-1020\"\ncaller_id = \"+4930123450\"";
    let text = SMALL_COMPANY.replace("\"1001-1020\"", with_caller_id);
    let site = read("site.toml", &text, &BTreeMap::new());
    let report = report(&site.expect("valid").site);
    let last = topic(&report, "External calls").last().map(String::as_str);
    assert_eq!(last, Some("caller ID for 1001-1020: +4930123450"));
}

#[test]
fn warns_about_trunk_without_caller_id() {
    let text = SMALL_COMPANY.replace("caller_id = ", "# caller_id = ");
    let site = read("site.toml", &text, &BTreeMap::new());
    let missing = report(&site.expect("valid").site).missing.join("\n");
    assert!(missing.contains("carrier has no caller_id"), "{missing}");
}

#[test]
fn warns_if_one_extension_can_saturate_a_trunk() {
    let missing = |channels: &str, extra: &str| {
        let text = SMALL_COMPANY.replace("channels = 30", channels) + extra;
        let site = read("site.toml", &text, &BTreeMap::new());
        report(&site.expect("valid").site).missing.join("\n")
    };
    let expected = "trunk carrier has 4 channels, and one extension can use them all (1001-1020): reduce calls_out";
    let warnings = missing("channels = 4", "");
    assert!(warnings.contains(expected), "{warnings}");
    for channels in ["channels = 5", "channels = 1"] {
        let warnings = missing(channels, "");
        assert!(!warnings.contains("calls_out"), "{channels}: {warnings}");
    }
    let extension = "\n[[extension]]\nrange = \"1030\"\ncalls_out = 9\n";
    let warnings = missing("channels = 8", extension);
    assert!(warnings.contains("use them all (1030)"), "{warnings}");
}

#[test]
fn warns_about_missing_and_unused_settings() {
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
    for expected in [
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
        assert!(missing.contains(expected), "{expected}: {missing}");
    }
}

#[test]
fn describes_ivr_menus_and_flows() {
    let extra = r#"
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
    let audio = include_bytes!("../../../../demo/hello.wav").to_vec();
    let files = BTreeMap::from([("hello.wav".to_owned(), audio)]);
    let site = read("site.toml", &format!("{SMALL_COMPANY}{extra}"), &files);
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
fn reports_all_errors_with_line_numbers() {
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
    let result = read_collecting_errors("site.toml", text, &BTreeMap::new(), &BTreeMap::new());
    let errors = result.expect_err("invalid site").into_sorted();
    let messages: Vec<String> = errors.iter().map(ToString::to_string).collect();
    let messages = messages.join("\n");
    let lines = errors.iter().filter_map(|error| {
        let location = error.location.as_deref()?;
        location.strip_prefix("site.toml:")?.parse::<u32>().ok()
    });
    // Line 16 is not reported: its unknown extension is a follow-on error of line 7.
    let expected = [2, 4, 7, 10, 11, 12, 13, 15, 19, 22, 25, 27];
    assert_eq!(lines.collect::<Vec<_>>(), expected, "{messages}");
    assert!(messages.contains("did you mean `ring_s`?"), "{messages}");
}
