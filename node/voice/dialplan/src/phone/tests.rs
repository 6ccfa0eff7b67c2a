//! Phone number parsing and repair.

use super::*;

/// The numbering of a site such as `DE` or, with an area, `DE 30`.
fn site_numbering(name: &str) -> Numbering {
    let (iso_code, area) = name.split_once(' ').unwrap_or((name, ""));
    countries::lookup(iso_code).map_or_else(Numbering::default, |country| Numbering {
        country: country.code.to_owned(),
        area: area.to_owned(),
        trunk_prefix: country.trunk.to_owned(),
        international_prefix: country.international_prefix.to_owned(),
    })
}

fn number(text: &str) -> E164 {
    text.parse().expect(text)
}

#[test]
fn labels_extensions_and_separators_are_stripped() {
    for text in [
        "+49 089 99998123",
        "0049 (089) 99998123",
        "(+49) 89 99998123",
        "498999998123",
        "8999998123.0",
        "8999998123,00",
        "089 99998123 Ext. 4",
        "089 99998123x44",
        "089 99998123 (Büro)",
        "089 99998123 (ab 18 Uhr)",
        "089 99998123 privat",
        "Tel: 089/99998123",
        "Tel. (089) 99998123",
        "Phone 2: 089 99998123",
        "tel:+49-89-99998123;ext=4",
        "=\"08999998123\"",
        "'+498999998123",
        "\u{202a}+49 89 99998123\u{202c}",
        "０８９－９９９９８１２３",
    ] {
        assert_eq!(parse(&site_numbering("DE"), text), Ok(number("+498999998123")), "{text}");
    }
}

#[test]
fn national_formats_are_parsed() {
    for (name, text, expected) in [
        ("GB", "+44 07700 900456", "+447700900456"),
        ("DE", "+7 8 495 1234567", "+74951234567"),
        ("DE", "+36 06 1 234 5678", "+3612345678"),
        ("DE", "+52 1 55 1234 5678", "+525512345678"),
        ("CN", "+86 021 61234567", "+862161234567"),
        ("CN", "021-61234567-802", "+862161234567"),
        ("CN", "021-6123-4567-12", "+862161234567"),
        ("CN 21", "61234567-802", "+862161234567"),
        ("CN", "电话：021-61234567转802", "+862161234567"),
        ("US", "312-555-0142-12", "+13125550142"),
        ("US", "441632960456", "+441632960456"),
        ("US", "33 1 99 00 12 34", "+33199001234"),
        ("IN", "9123456780", "+919123456780"),
    ] {
        assert_eq!(parse(&site_numbering(name), text), Ok(number(expected)), "{text}");
    }
}

#[test]
fn parsing_matches_live_call_normalisation() {
    for (name, text) in [
        ("DE", "+39 02 1234 5678"),
        ("DE", "089 99998-123"),
        ("DE", "089 9999812-3"),
        ("DE", "089.99998.0"),
        ("DE", "17612345678"),
        ("DE 89", "99998123"),
        ("DE", "+800 1234 5678"),
        ("RU", "+7 812 1234567"),
        ("US", "(555) 555-0142"),
        ("US 312", "555-0142"),
        ("CN 10", "400-8123-456"),
        ("GB", "0800 1111"),
        ("DK", "32 12 34 56"),
    ] {
        let live = numbering::e164(&site_numbering(name), text).expect(text);
        assert_eq!(parse(&site_numbering(name), text), Ok(live), "{text}");
        assert!(corrections(&site_numbering(name), live).is_empty(), "{text}");
    }
}

#[test]
fn parse_errors_state_the_cause() {
    for (name, text, cause) in [
        ("CN", "1.39E+10", "scientific"),
        ("DE", "4,98999e11", "scientific"),
        ("US", "555-0142", "area code"),
        ("US", "312555014", "length"),
        ("US", "+1 555 0142", "length"),
        ("US", "312-555-01422", "length"),
        ("US", "31255501422", "may be domestic"),
        ("DE", "441632960456", "may be domestic"),
        ("DE", "+999 1234567", "unknown country"),
        ("", "089 99998123", "country code"),
        ("DE", "n/a", "one number"),
        ("DE", "K8999998123", "one number"),
        ("DE", "-8999998123", "one number"),
        ("DE", "089 99998 xxx", "one number"),
        ("DE", "089 99998123 or 089 99998124", "one number"),
        ("CN", "13900139000@example.com", "one number"),
    ] {
        let message = parse(&site_numbering(name), text).expect_err(text);
        assert!(message.contains(cause), "{message}");
    }
}

#[test]
fn corrections_and_malformed_ranges_agree() {
    for (name, stored, real) in [
        ("DE", "+4908999998123", "+498999998123"),
        ("CN", "+86139001390000", "+8613900139000"),
        ("CN", "+862161234567802", "+862161234567"),
        ("US", "+1441632960456", "+441632960456"),
        ("US 312", "+15550142", "+13125550142"),
        ("IN", "+9123456780", "+919123456780"),
    ] {
        let (stored, real) = (number(stored), number(real));
        assert!(corrections(&site_numbering(name), stored).contains(&real), "{stored}");
        let ranges = malformed_ranges(&site_numbering(name), real);
        assert!(ranges.iter().any(|range| range.contains(&stored)), "{stored}");
    }
}
