//! Tests for outbound limits, rates and call barring.

use std::collections::BTreeMap;

use strowger_model::ids::{ClientName, Extension, TrunkName};
use strowger_model::site::Numbering;

use super::super::read;
use super::*;

/// Parses a site with these tenant keys, extension keys and extra sections.
fn site(tenant: &str, extension: &str, extra: &str) -> Result<Site, OperatorError> {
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
{extra}"#
    );
    read("site.toml", &text, &BTreeMap::new()).map(|parsed| parsed.site)
}

#[test]
fn describes_allowed_countries() {
    let germany = "country = \"DE\"";
    let tenant_wide = format!("{germany}\ncountries = [\"AT\"]\nnumbers_open = [\"0900 1\"]");
    let tenant_wide = describe_allowed(&site(&tenant_wide, "", "").expect("valid"));
    assert!(tenant_wide.contains("domestic numbers and AT, +499001;"), "{tenant_wide}");
    let per_extension = site(germany, "countries = [\"AT\", \"CH\"]", "").expect("valid");
    assert_eq!(describe_exceptions(&per_extension), ["1001 may also call AT, CH"]);
    let worldwide = site(germany, "countries = [\"all\"]", "").expect("valid");
    assert_eq!(describe_exceptions(&worldwide), ["1001 may also call all"]);
}

/// Whether the extension may call this external number.
fn may_call(site: &Site, extension: &str, number: &str) -> bool {
    let limits = &site.extensions[&Extension::from(extension)].limits;
    limits.allows_number(&site.tariff.numbers, &site.normalize_number(number), true)
}

#[test]
fn international_and_premium_numbers_are_barred_by_default() {
    let germany = "country = \"DE\"\narea = \"30\"";
    let default_site = site(germany, "", "").expect("valid");
    let relaxed = "countries = [\"AT\", \"44\"]\nnumbers_open = [\"0900 1\"]";
    let relaxed = site(germany, relaxed, "").expect("valid");
    for (number, allowed_by_default, allowed_if_relaxed) in [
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
        assert_eq!(may_call(&default_site, "1001", number), allowed_by_default, "{number}");
        assert_eq!(may_call(&relaxed, "1001", number), allowed_if_relaxed, "{number}");
        assert!(may_call(&default_site, "1002", number), "static device: {number}");
    }
}

#[test]
fn premium_short_codes_are_barred_in_every_format() {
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
        let domestic = site(&keys, "", "").expect("valid");
        let foreign = site("country = \"US\"\ncountries = [\"all\"]", "", "").expect("valid");
        let Numbering { country: code, trunk_prefix, international_prefix, .. } = &domestic.numbering;
        let e164 = [format!("+{code}{short}"), format!("+{code}{trunk_prefix}{short}")];
        for number in &e164 {
            assert!(!may_call(&foreign, "1001", number), "{number} from abroad");
        }
        let formats = [
            short.to_owned(),
            format!("{trunk_prefix}{short}"),
            format!("{international_prefix}{code}{short}"),
            format!("*31#{trunk_prefix}{short}"),
        ];
        for number in formats.iter().chain(&e164) {
            assert!(!may_call(&domestic, "1001", number), "{number} in {country}");
            assert_eq!(barring_reason(&domestic, number), "it is a premium-rate number");
        }
    }
}

#[test]
fn full_numbers_sharing_a_short_code_prefix_are_allowed() {
    for (country, number) in [
        ("GB", "01184960000"),
        ("GB", "+441184960000"),
        ("SE", "01181234"),
        ("FR", "0118123456"),
        ("CN", "16812345678"),
    ] {
        let parsed = site(&format!("country = \"{country}\""), "", "").expect("valid");
        assert!(may_call(&parsed, "1001", number), "{number} in {country}");
    }
    let parsed = site("country = \"DE\"\ncountries = [\"all\"]", "", "").expect("valid");
    assert!(!may_call(&parsed, "1001", "118801234567"), "short code with trailing digits");
    assert!(may_call(&parsed, "1001", "+12125550100"));
}

#[test]
fn site_without_country_bars_all_country_codes() {
    let default_site = site("", "", "").expect("valid");
    let message = describe_allowed(&default_site);
    assert!(message.contains("with +, 00 or 011 are barred") && message.contains("country"), "{message}");
    let listed = "countries = [\"AT\"]\nnumbers_open = [\"0113\"]\nnumbers_closed = [\"0900\"]";
    let tenant_wide = site(listed, "", "").expect("valid");
    assert!(
        describe_allowed(&tenant_wide).contains("barred for extensions, except AT, 0113"),
        "{}",
        describe_allowed(&tenant_wide)
    );
    let per_extension = site("", listed, "").expect("valid");
    for (number, allowed_by_default, allowed_if_listed) in [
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
        assert_eq!(may_call(&default_site, "1001", number), allowed_by_default, "{number}");
        assert_eq!(may_call(&tenant_wide, "1001", number), allowed_if_listed, "{number}");
        assert_eq!(may_call(&per_extension, "1001", number), allowed_if_listed, "per extension: {number}");
        assert!(may_call(&default_site, "1002", number), "static device: {number}");
    }
    assert_eq!(barring_reason(&default_site, "0044207"), "it may be international, since [tenant] has no country");
}

#[test]
fn site_without_country_can_allow_all_countries() {
    let all = site("countries = [\"all\"]", "", "").expect("valid");
    for (number, is_allowed) in
        [("00442071234567", true), ("+18765550100", true), ("00449011234567", false), ("011442071234567", false)]
    {
        assert_eq!(may_call(&all, "1001", number), is_allowed, "{number}");
    }
}

#[test]
fn configured_external_targets_are_allowed() {
    let extra = r#"[[trunk]]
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
    let site = site("country = \"DE\"", "", extra).expect("valid");
    // A partner in Vienna, and an extension on the legacy PBX.
    for (number, is_allowed) in [("0043123456", true), ("0043123457", false), ("1180", true)] {
        assert_eq!(may_call(&site, "1001", number), is_allowed, "{number}");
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
        assert!(!may_call(&domestic, "1001", premium), "{premium}");
        assert!(!may_call(&worldwide, "1001", premium), "{premium}");
        assert!(may_call(&worldwide, "1001", ordinary), "{ordinary}");
    }
    assert!(custom_rules(&worldwide).is_empty());
    assert!(domestic.tariff.numbers.len() < 300);
    assert!(worldwide.tariff.numbers.len() < 1_000);
}

#[test]
fn allowing_all_countries_still_bars_premium_numbers() {
    for (keys, number, is_allowed) in [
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
        let tenant_wide = site(&tenant, "", "").expect("valid");
        assert_eq!(may_call(&tenant_wide, "1001", number), is_allowed, "{keys} {number}");
        let per_extension = site("country = \"US\"", keys, "").expect("valid");
        assert_eq!(may_call(&per_extension, "1001", number), is_allowed, "per extension: {keys} {number}");
    }
}

#[test]
fn parses_extension_client_and_trunk_limits() {
    let limits = r#"calls_per_hour = 30
minutes_per_day = 100
minutes_per_month = 1000
cost_per_day = "7.5"
cost_per_month = "100"
hours_out = "office"
"#;
    let extra = format!(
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
    let site = site("currency = \"EUR\"", &extension, &extra).expect("valid");
    let expected = LimitSpec {
        calls_per_hour: Some(30),
        minutes_per_day: Some(100),
        minutes_per_month: Some(1_000),
        cost_per_day: Some(7_500_000),
        cost_per_month: Some(100_000_000),
        hours: Some("office".into()),
        ..LimitSpec::default()
    };
    let extension = &site.extensions[&Extension::from("1001")];
    assert_eq!(extension.limits, expected);
    assert_eq!(extension.client, Some(ClientName::from("acme")));
    let with_call_limit = LimitSpec { calls: Some(3), ..expected };
    assert_eq!(site.clients[&ClientName::from("acme")].limits, with_call_limit);
    assert_eq!(site.trunks[&TrunkName::from("telco")].limits, with_call_limit);
    assert_eq!(site.tariff.price("+49301"), Some(35_000));
}

#[test]
fn diff_labels_changed_rate_by_prefix() {
    let priced = |default_price: &str| {
        let extra = format!(
            "[[rate]]\nprefix = \"+49\"\nper_minute = \"0.02\"\n\
             [[rate]]\nprefix = \"\"\nper_minute = \"{default_price}\"\n"
        );
        site("", "", &extra).expect("valid")
    };
    let changed = super::super::diff::difference(Some(&priced("0.25")), &priced("0.30"));
    let expected = ["~ rate (default): per_minute 0.25 → 0.30"];
    assert_eq!(changed.lines, expected);
}

#[test]
fn invalid_limits_are_rejected() {
    for (tenant, extension, extra, expected) in [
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
        let message = site(tenant, extension, extra).map(|_| ());
        let message = message.expect_err(expected).to_string();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn formats_amounts_as_decimals() {
    for (millionths, text) in [(0, "0.00"), (7_500_000, "7.50"), (35_000, "0.035"), (1_234_567_890, "1234.56789")] {
        assert_eq!(format_amount(millionths), text);
    }
}

#[test]
fn daily_limits_reset_at_local_midnight() {
    let site = site("timezone = \"Europe/Berlin\"", "", "").expect("valid");
    // Local midnight in Berlin, in summer (one second after 2026-07-01T21:59:59Z) and in winter (an hour later in UTC).
    for midnight in [1_782_943_200_000, 1_798_758_000_000] {
        let days = [midnight - 1_000, midnight].map(|at| site.tariff.periods(TimeMs(at)).day);
        assert_eq!(days[0] + 1, days[1], "{midnight}");
    }
}
