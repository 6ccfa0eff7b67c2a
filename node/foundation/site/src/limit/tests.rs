//! Tests for outbound limits, rates and call barring.

use std::collections::BTreeMap;

use strowger_model::ids::{ClientName, Extension, TrunkName};
use strowger_model::site::Numbering;

use super::super::read;
use super::*;

/// Parses a site with these tenant keys, extension keys and extra sections.
fn site(tenant: &str, extension: &str, more: &str) -> Result<Site, OperatorError> {
    let text = format!(
        r#"[cluster]
service_addresses = ["192.0.2.1"]
[tenant]
name = "t"
domain = "t.example"
{tenant}
[[extension]]
range = "1001"
{extension}
[[extension]]
range = "1002"
contact = "sip:door@192.0.2.60"
{more}"#
    );
    read("site.toml", &text, &BTreeMap::new()).map(|read| read.site)
}

#[test]
fn opened_countries_are_told_as_they_are() {
    let germany = "country = \"DE\"";
    let of_all = format!("{germany}\ncountries = [\"AT\"]\nnumbers_open = [\"0900 1\"]");
    let of_all = describe_allowed(&site(&of_all, "", "").expect("valid"));
    assert!(of_all.contains("domestic numbers and AT, +499001;"), "{of_all}");
    let own = site(germany, "countries = [\"AT\", \"CH\"]", "").expect("valid");
    assert_eq!(describe_exceptions(&own), ["1001 may also call AT, CH"]);
    let everywhere = site(germany, "countries = [\"all\"]", "").expect("valid");
    assert_eq!(describe_exceptions(&everywhere), ["1001 may also call all"]);
}

/// Whether the extension may call this external number.
fn may(site: &Site, extension: &str, number: &str) -> bool {
    let limits = &site.extensions[&Extension::from(extension)].limits;
    limits.allows_number(&site.tariff.numbers, &site.normalize_number(number), true)
}

#[test]
fn numbers_abroad_and_at_a_premium_are_closed_until_opened() {
    let germany = "country = \"DE\"\narea = \"30\"";
    let usual = site(germany, "", "").expect("valid");
    let opened = "countries = [\"AT\", \"44\"]\nnumbers_open = [\"0900 1\"]";
    let opened = site(germany, opened, "").expect("valid");
    for (number, is_usual, is_opened) in [
        ("030123450", true, true),
        ("123450", true, true),
        ("123456789", true, true),
        ("+4930123450", true, true),
        ("01701234567", true, true),
        ("08001234567", true, true),
        ("00431234567", false, true),
        ("+442071234567", false, true),
        ("442071234567", false, true),
        ("0033142345678", false, false),
        ("09001234567", false, true),
        ("09009234567", false, false),
        ("0043900123456", false, false),
        ("11833", false, false),
        ("116117", true, true),
        ("0018765550100", false, false),
        ("0101300431234567", false, false),
    ] {
        assert_eq!(may(&usual, "1001", number), is_usual, "{number}");
        assert_eq!(may(&opened, "1001", number), is_opened, "{number}");
        assert!(may(&usual, "1002", number), "static device: {number}");
    }
}

#[test]
fn closed_short_numbers_stay_closed_however_they_are_written() {
    for (country, short) in [
        ("DE", "11880"),
        ("AT", "118877"),
        ("CH", "1811"),
        ("CN", "16885888"),
        ("ES", "11888"),
        ("FR", "118218"),
        ("GB", "118118"),
        ("IE", "11850"),
        ("IT", "1254"),
        ("PL", "118913"),
        ("SE", "118118"),
    ] {
        let keys = format!("country = \"{country}\"\ncountries = [\"all\"]");
        let own = site(&keys, "", "").expect("valid");
        let abroad = site("country = \"US\"\ncountries = [\"all\"]", "", "").expect("valid");
        let Numbering { country: code, trunk_prefix, international_prefix, .. } = &own.numbering;
        let whole = [format!("+{code}{short}"), format!("+{code}{trunk_prefix}{short}")];
        for number in &whole {
            assert!(!may(&abroad, "1001", number), "{number} from abroad");
        }
        let ways = [
            short.to_owned(),
            format!("{trunk_prefix}{short}"),
            format!("{international_prefix}{code}{short}"),
            format!("*31#{trunk_prefix}{short}"),
        ];
        for number in ways.iter().chain(&whole) {
            assert!(!may(&own, "1001", number), "{number} in {country}");
            assert_eq!(barring_reason(&own, number), "it is a premium-rate number");
        }
    }
}

#[test]
fn whole_numbers_that_begin_like_services_are_open() {
    for (country, number) in [
        ("GB", "01184960000"),
        ("GB", "+441184960000"),
        ("SE", "01181234"),
        ("FR", "0118123456"),
        ("CN", "16812345678"),
    ] {
        let own = site(&format!("country = \"{country}\""), "", "").expect("valid");
        assert!(may(&own, "1001", number), "{number} in {country}");
    }
    let own = site("country = \"DE\"\ncountries = [\"all\"]", "", "").expect("valid");
    assert!(!may(&own, "1001", "118801234567"), "short code with trailing digits");
    assert!(may(&own, "1001", "+12125550100"));
}

#[test]
fn site_without_country_closes_all_country_codes() {
    let plain = site("", "", "").expect("valid");
    let told = describe_allowed(&plain);
    assert!(told.contains("with +, 00 or 011 are barred") && told.contains("country"), "{told}");
    let listed = "countries = [\"AT\"]\nnumbers_open = [\"0113\"]\nnumbers_closed = [\"0900\"]";
    let of_all = site(listed, "", "").expect("valid");
    assert!(
        describe_allowed(&of_all).contains("barred for extensions, except AT, 0113"),
        "{}",
        describe_allowed(&of_all)
    );
    let own = site("", listed, "").expect("valid");
    for (number, is_usual, is_listed) in [
        ("0301234567", true, true),
        ("5550", true, true),
        ("95550", true, true),
        ("0900123", true, false),
        ("+431234567", false, true),
        ("00431234567", false, true),
        ("*31#00431234567", false, true),
        ("0043900123456", false, false),
        ("00442071234567", false, false),
        ("011442071234567", false, false),
        ("01134960000", false, true),
    ] {
        assert_eq!(may(&plain, "1001", number), is_usual, "{number}");
        assert_eq!(may(&of_all, "1001", number), is_listed, "{number}");
        assert_eq!(may(&own, "1001", number), is_listed, "per extension: {number}");
        assert!(may(&plain, "1002", number), "static device: {number}");
    }
    assert_eq!(barring_reason(&plain, "0044207"), "it may be international, since [tenant] has no country");
}

#[test]
fn site_without_country_opens_all_abroad_when_told_to() {
    let all = site("countries = [\"all\"]", "", "").expect("valid");
    for (number, is_open) in
        [("00442071234567", true), ("+18765550100", true), ("00449011234567", false), ("011442071234567", false)]
    {
        assert_eq!(may(&all, "1001", number), is_open, "{number}");
    }
}

#[test]
fn numbers_to_which_the_site_leads_are_open() {
    let more = r#"[[trunk]]
name = "telco"
destinations = ["sip:192.0.2.50"]
[[trunk]]
name = "old"
destinations = ["sip:192.0.2.51"]
[[route]]
prefix = "9"
strip = 1
trunk = "telco"
[[route]]
prefix = "1"
trunk = "old"
[[number]]
number = "4500"
target = "outside:90043123456"
"#;
    let site = site("country = \"DE\"", "", more).expect("valid");
    // A partner in Vienna, and an extension on the legacy PBX.
    for (number, is_open) in [("0043123456", true), ("0043123457", false), ("1180", true)] {
        assert_eq!(may(&site, "1001", number), is_open, "{number}");
    }
    assert_eq!(describe_allowed(&site), "international and premium-rate numbers are barred for extensions");
}

#[test]
fn premium_ranges_are_stored_for_reachable_countries() {
    let domestic = site("country = \"DE\"", "", "").expect("valid");
    let worldwide = site("country = \"DE\"", "countries = [\"all\"]", "").expect("valid");
    for (premium, ordinary) in [
        ("+55500654321", "+5511961234567"),
        ("+209006543210", "+201006543210"),
        ("+35290065432", "+352908654"),
        ("+35790065432", "+35796654321"),
        ("+9721919654321", "+972502654321"),
        ("+254900654321", "+254712654321"),
    ] {
        assert!(!may(&domestic, "1001", premium), "{premium}");
        assert!(!may(&worldwide, "1001", premium), "{premium}");
        assert!(may(&worldwide, "1001", ordinary), "{ordinary}");
    }
    assert!(custom_rules(&worldwide).is_empty());
    assert!(domestic.tariff.numbers.len() < 300);
    assert!(worldwide.tariff.numbers.len() < 1_000);
}

#[test]
fn every_country_opens_all_but_premium_numbers() {
    for (keys, number, is_open) in [
        ("", "18765550100", false),
        ("countries = [\"all\"]", "18765550100", true),
        ("countries = [\"all\"]", "011442071234567", true),
        ("countries = [\"all\"]", "011449011234567", false),
        ("countries = [\"all\"]", "19005550100", false),
        ("countries = [\"1876\"]", "18765550100", true),
        ("numbers_closed = [\"212\"]", "12125550100", false),
        ("numbers_closed = [\"+1\"]", "2125550100", false),
    ] {
        let tenant = format!("country = \"US\"\n{keys}");
        let own = site(&tenant, "", "").expect("valid");
        assert_eq!(may(&own, "1001", number), is_open, "{keys} {number}");
        let own = site("country = \"US\"", keys, "").expect("valid");
        assert_eq!(may(&own, "1001", number), is_open, "per extension: {keys} {number}");
    }
}

#[test]
fn limits_are_read_for_all_who_pay() {
    let limits = r#"calls_per_hour = 30
minutes_per_day = 100
minutes_per_month = 1000
cost_per_day = "7.5"
cost_per_month = "100"
hours_out = "office"
"#;
    let more = format!(
        r#"[[hours]]
name = "office"
mon = "09:00-17:00"
[[client]]
name = "acme"
calls_out = 3
{limits}
[[trunk]]
name = "telco"
destinations = ["sip:192.0.2.50"]
calls_out = 3
{limits}
[[rate]]
prefix = ""
per_minute = "0.035"
"#
    );
    let extension = format!("client = \"acme\"\n{limits}");
    let site = site("currency = \"EUR\"", &extension, &more).expect("valid");
    let wanted = LimitSpec {
        calls_per_hour: Some(30),
        minutes_per_day: Some(100),
        minutes_per_month: Some(1_000),
        cost_per_day: Some(7_500_000),
        cost_per_month: Some(100_000_000),
        hours: Some("office".into()),
        ..LimitSpec::default()
    };
    let extension = &site.extensions[&Extension::from("1001")];
    assert_eq!(extension.limits, wanted);
    assert_eq!(extension.client, Some(ClientName::from("acme")));
    let three = LimitSpec { calls: Some(3), ..wanted };
    assert_eq!(site.clients[&ClientName::from("acme")].limits, three);
    assert_eq!(site.trunks[&TrunkName::from("telco")].limits, three);
    assert_eq!(site.tariff.price("+49301"), Some(35_000));
}

#[test]
fn a_changed_price_is_told_with_its_numbers() {
    let priced = |rest: &str| {
        let more = format!(
            "[[rate]]\nprefix = \"+49\"\nper_minute = \"0.02\"\n\
             [[rate]]\nprefix = \"\"\nper_minute = \"{rest}\"\n"
        );
        site("", "", &more).expect("valid")
    };
    let changed = super::super::diff::difference(Some(&priced("0.25")), &priced("0.30"));
    let wanted = ["~ rate (default): per_minute 0.25 → 0.30"];
    assert_eq!(changed.lines, wanted);
}

#[test]
fn mistakes_about_limits_are_told() {
    for (tenant, extension, more, words) in [
        ("currency = \"euro\"", "", "", "not a currency"),
        ("", "cost_per_day = \"1,50\"", "", "use a value such as \"20.00\""),
        ("", "cost_per_day = \"1.0000001\"", "", "a valid amount"),
        ("", "countries = [\"Austria\"]", "", "a known country"),
        ("", "hours_out = \"office\"", "", "unknown hours `office`"),
        ("", "client = \"acme\"", "", "unknown client `acme`"),
        (
            "",
            "",
            "[[rate]]\nprefix = \"+4\"\nper_minute = \"1\"\n[[rate]]\nprefix = \"004\"\nper_minute = \"2\"",
            "already exists",
        ),
    ] {
        let told = site(tenant, extension, more).map(|_| ());
        let told = told.expect_err(words).to_string();
        assert!(told.contains(words), "{told}");
    }
}

#[test]
fn amounts_are_shown_as_people_write_them() {
    for (millionths, text) in [(0, "0.00"), (7_500_000, "7.50"), (35_000, "0.035"), (1_234_567_890, "1234.56789")] {
        assert_eq!(format_amount(millionths), text);
    }
}

#[test]
fn days_of_a_site_begin_at_its_own_midnight() {
    let site = site("timezone = \"Europe/Berlin\"", "", "").expect("valid");
    // 2026-07-01T21:59:59Z and a second later; then the same in winter, an hour later.
    for midnight in [1_782_943_200_000, 1_798_758_000_000] {
        let days = [midnight - 1_000, midnight].map(|at| site.tariff.periods(TimeMs(at)).day);
        assert_eq!(days[0] + 1, days[1], "{midnight}");
    }
}
