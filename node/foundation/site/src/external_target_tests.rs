//! Tests for numbers with external targets, and for number ranges on another PBX.

use std::collections::BTreeMap;

use strowger_model::ids::Extension;
use strowger_model::site::{AfterHoursAction, Site, Target};
use strowger_platform::operator_error::OperatorError;

use super::{ParsedSite, describe};
use crate::read;

/// Parses a Berlin site with a trunk to a legacy PBX, which has the numbers 1001 to 1020 and 4000 to 4009.
fn site(rest: &str) -> Result<ParsedSite, OperatorError> {
    let text = format!(
        r#"{rest}
[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
country = "49"
area = "30"
timezone = "Europe/Berlin"
[[hours]]
name = "office"
mon = "09:00-17:00"
[[queue]]
name = "sales"
overflow = "outside:4001"
max_wait_s = 60
exit = "outside:+49 171 123-4567"
exit_key = "0"
[[trunk]]
name = "old"
destinations = ["sip:192.0.2.5"]
sources = ["192.0.2.5/32"]
may_dial_out = true
[[trunk]]
name = "telco"
destinations = ["sip:192.0.2.50"]
[[route]]
prefix = "0"
trunk = "telco"
[[route]]
prefix = "1"
trunk = "old"
[[route]]
prefix = "4"
trunk = "old"
"#
    );
    read("site.toml", &text, &BTreeMap::new())
}

#[test]
fn numbers_accept_common_separators() {
    let extra = r#"[[number]]
number = "+49 (0)30 555-010"
target = "queue:sales"
[[extension]]
range = "1101-1102"
[[ring_group]]
name = "office"
members = ["1101-1102"]
numbers = ["030 / 555 011"]
[[room]]
number = "7 000"
numbers = ["(030) 555012"]
"#;
    let site = site(extra).expect("valid").site;
    let numbers: Vec<&str> = site.numbers.keys().map(String::as_str).collect();
    assert_eq!(numbers, ["+4930555010", "030555011"]);
    assert_eq!(site.room_at("030555012").map(String::as_str), Some("7000"));
}

#[test]
fn route_rejects_trunk_without_destinations() {
    let extra = "[[trunk]]\nname = \"in\"\n[[route]]\nprefix = \"7\"\ntrunk = \"in\"\n";
    let error = site(extra).map(|_| ()).expect_err("no destinations").to_string();
    assert!(error.contains("site.toml:5") && error.contains("`destinations`"), "{error}");
}

fn target<'s>(site: &'s Site, number: &str) -> Option<&'s Target> {
    site.numbers.get(number).map(|spec| &spec.target)
}

#[test]
fn external_target_is_normalised_for_its_route() {
    let numbers = "[[number]]\nnumber = \"4100\"\ntarget = \"outside:0171 1234567\"\n\
                   hours = \"office\"\nclosed = \"outside:+33 1 23 45 67 89\"\n";
    let site = site(numbers).expect("valid").site;
    let external = |number: &str| Target::External(number.to_owned());
    assert_eq!(target(&site, "4100"), Some(&external("01711234567")));
    let closed = site.numbers["4100"].hours.as_ref().map(|(_, to)| to.clone());
    assert_eq!(closed, Some(AfterHoursAction::To(external("0033123456789"))));
    let treatment = &site.queues[&"sales".into()].treatment;
    let exit = treatment.exit.as_ref().map(|(_, to)| to);
    assert_eq!(exit, Some(&external("01711234567")));
    assert_eq!(treatment.max_wait, Some((60_000, external("4001"))));
}

#[test]
fn range_skips_numbers_defined_elsewhere() {
    let moved = "[[number]]\nrange = \"1001-1020\"\ntarget = \"outside:{id}\"\n\
                 [[number]]\nrange = \"4000-4009\"\ntarget = \"outside:{id}\"\n\
                 [[extension]]\nrange = \"1005\"\n\
                 [[number]]\nnumber = \"4000\"\ntarget = \"queue:sales\"\n";
    let site = site(moved).expect("valid").site;
    assert_eq!(site.numbers.len(), 19 + 10);
    assert_eq!(target(&site, "1005"), None);
    assert!(site.extensions.contains_key(&Extension::from("1005")));
    let external = Target::External("1006".to_owned());
    assert_eq!(target(&site, "1006"), Some(&external));
    assert_eq!(target(&site, "4000"), Some(&Target::Queue("sales".into())));
    let report = describe::report(&site);
    let numbers = &report.topics[0].lines;
    assert_eq!(
        numbers.last().map(String::as_str),
        Some("1001-1004, 1006-1020, 4001-4009: on another PBX, via outbound routes")
    );
    let trunks = report.topics.last().map(|topic| topic.lines.join("\n"));
    assert!(trunks.is_some_and(|lines| lines.contains("192.0.2.5/32; trunk-to-trunk calls allowed")));
}

#[test]
fn range_skips_emergency_numbers() {
    let old = "[[number]]\nrange = \"100-119\"\ntarget = \"outside:{id}\"\n";
    let site = site(old).expect("valid").site;
    assert_eq!(site.numbers.len(), 18);
    assert!(target(&site, "112").is_none() && target(&site, "111").is_some());
}

#[test]
fn unroutable_targets_are_rejected_with_line_number() {
    for (number, expected) in [
        ("number = \"9\"\ntarget = \"outside:112\"", "emergency number"),
        ("number = \"9\"\ntarget = \"outside:555\"", "unknown route `555`"),
        ("number = \"9\"\ntarget = \"outside:me\"", "unknown route `me`"),
        ("number = \"9\"\ntarget = \"mobile:0171\"", "not a valid target"),
        ("number = \"9\"\ntarget = \"sales\"", "use queue:sales; a target"),
        ("number = \"9\"\ntarget = \"1001\"\n[[extension]]\nrange = \"1001\"", "use extension:1001; a target"),
        ("range = \"4000-4009\"\ntarget = \"outside:5{id}\"", "`54000`"),
        ("number = \"9\"\nrange = \"1-2\"\ntarget = \"queue:sales\"", "either"),
        ("target = \"queue:sales\"", "either `number` or `range`"),
    ] {
        let error = site(&format!("[[number]]\n{number}\n")).map(|_| ());
        let error = error.expect_err(number).to_string();
        assert!(error.contains(expected) && error.contains("site.toml:"), "{error}");
    }
}

#[test]
fn flow_test_normalises_external_numbers() {
    let menu = "[[menu]]\nname = \"night\"\nsay = \"Press 1.\"\notherwise = \"hang_up\"\n\
                keys = {1 = \"outside:0171 1234567\"}\n\
                [[flow_test]]\nbegins = \"menu:night\"\nkeys = \"1\"\n";
    let passes = |ends: &str| site(&format!("{menu}ends = \"{ends}\"\n")).is_ok();
    assert!(passes("outside:+49 171 1234567"));
    assert!(!passes("outside:0171 7654321"));
}
