//! Tests for dial patterns and per-extension routes, from the site file to the number sent to the trunk.

use std::collections::BTreeMap;

use strowger_dialplan::directory::Directory;
use strowger_dialplan::numbering::Subscriber;
use strowger_model::call::Caller;
use strowger_model::pbx::dial_plan::{Destination, route};
use strowger_model::site::Site;

use super::diff::difference;
use super::read;

fn site(routes: &[&str]) -> Result<Site, String> {
    let mut text = String::from(
        "[cluster]\nservice_addresses = ['192.0.2.1']\n[tenant]\nname = 't'\ndomain = 't.example'\ncountry = '1'\n\
         [[extension]]\nrange = '1001-1002'\n[[trunk]]\nname = 'out'\ndestinations = ['sip:192.0.2.50']\n",
    );
    for keys in routes {
        text.extend(["[[route]]\ntrunk = 'out'\n", keys, "\n"]);
    }
    let parsed = read("site.toml", &text, &BTreeMap::new());
    parsed.map(|parsed| parsed.site).map_err(|errors| errors.to_string())
}

fn routed_number(site: &Site, caller: &str, dialled: &str) -> String {
    let to = Directory::from_site(site).resolve(site, &Subscriber::without_context(dialled.to_owned()));
    match route(site, |_| true, &Caller::from_extension(caller.into()), &to) {
        Destination::Trunk { number, .. } => number,
        Destination::Emergency { number } => format!("emergency {number}"),
        _ => String::new(),
    }
}

#[test]
fn patterns_match_and_rewrite_as_in_freepbx() {
    for (pattern, dialled, expected) in [
        ("NXXXXXX", "5550123", "5550123"),
        ("NXXXXXX", "0550123", ""),
        ("NXXXXXX", "555012", ""),
        ("NXXXXXX", "55501234", ""),
        ("_nxx-xxxx", "5550123", "5550123"),
        ("5Z", "51", "51"),
        ("5Z", "50", ""),
        ("5N", "51", ""),
        ("[237-9]X", "85", "85"),
        ("[237-9]X", "55", ""),
        ("55.", "55", ""),
        ("55.", "5567", "5567"),
        ("55!", "55", "55"),
        (".", "sales", ""),
        ("X.", "1002", ""),
        ("9|NXXXXXX", "95550123", "5550123"),
        ("1212+9|NXXXXXX", "95550123", "12125550123"),
        ("++011|.", "011442079460123", "+442079460123"),
        ("+1NXXNXXXXXX", "+12125550123", "+12125550123"),
        ("1+NXXNXXXXXX", "+12125550123", "12125550123"),
        ("9|1NXXNXXXXXX", "+12125550123", "12125550123"),
        ("1212+NXXXXXX", "+12125550123", "12125550123"),
        ("1212+NXXXXXX", "+13125550123", ""),
        ("1+NXXNXXXXXX", "+4532123456", ""),
        ("9|NXXXXXX", "9911", "emergency 911"),
        ("1212+X.", "911", "emergency 911"),
        ("911+555|!", "555", "emergency 911"),
    ] {
        let site = site(&[&format!("patterns = ['{pattern}']")]).expect(pattern);
        assert_eq!(routed_number(&site, "1001", dialled), expected, "{dialled} on {pattern}");
    }
}

#[test]
fn restricted_routes_precede_patterns_which_precede_prefixes() {
    let mut routes = [
        "prefix = '95'",
        "prefix = '9'\npatterns = ['5XX']\nprepend = '2'",
        "patterns = ['3+9|XXX']",
        "prefix = '9'\nprepend = '4'\nextensions = ['1002']",
    ];
    let before = site(&routes).expect("valid");
    for (caller, dialled, expected) in
        [("1001", "9500", "2500"), ("1001", "950", "950"), ("1001", "960", ""), ("1002", "9500", "49500")]
    {
        assert_eq!(routed_number(&before, caller, dialled), expected);
    }
    routes.swap(1, 2);
    let after = site(&routes).expect("valid");
    assert_eq!(routed_number(&after, "1001", "9500"), "3500");
    assert_eq!(difference(Some(&before), &after).lines, ["~ route order: 9, 9|XXX, 9|5XX, 95"]);
}

#[test]
fn invalid_routes_are_reported_with_their_line() {
    let patterns = ["", "_", "9|", "X.X", "[5-1]", "[1-]", "[]", "[12", "NXY", "X+1", "X|X", "９X", "X./1001"];
    let patterns = patterns.map(|pattern| format!("patterns = ['{pattern}']"));
    let others = [
        "patterns = []",
        "patterns = ['X.', '_x.']",
        "patterns = ['9|X.']\nstrip = 2",
        "prepend = '1+'\nprefix = '9'",
        "extensions = []\nprefix = '9'",
        "extensions = ['1003']\nprefix = '9'",
    ];
    for keys in patterns.iter().map(String::as_str).chain(others) {
        let error = site(&[keys]).map(drop).expect_err(keys);
        assert!(error.contains("site.toml:14"), "{keys}: {error}");
    }
}
