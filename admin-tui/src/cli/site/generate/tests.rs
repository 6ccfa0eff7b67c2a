//! Tests of `site new`. The daemon's tests load the documented example.

use super::*;

fn wanted(folder: &Path) -> NewSite {
    NewSite {
        file: folder.join("site.toml"),
        name: Some("example".to_owned()),
        country: Some("DE".to_owned()),
        number: Some("+49 30 123450".to_owned()),
        trunk: vec!["192.0.2.50".to_owned()],
        address: vec!["192.0.2.10".to_owned(), "192.0.2.20".to_owned()],
        ..NewSite::default()
    }
}

fn made(wanted: &NewSite) -> Result<String, Failure> {
    run(Output::Table, wanted, None)?;
    Ok(std::fs::read_to_string(&wanted.file).expect("written"))
}

#[test]
fn the_documented_example_is_what_the_command_writes() {
    let folder = tempfile::tempdir().expect("temp dir");
    let text = made(&wanted(folder.path())).expect("generated");
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/small-company.toml");
    if std::env::var_os("STROWGER_RECORD").is_some() {
        std::fs::write(path, &text).expect("the repository is writable");
    }
    let documented = std::fs::read_to_string(path).expect("the example");
    let hint = "STROWGER_RECORD=1 cargo test -p strowger the_documented_example";
    assert!(text == documented, "docs/small-company.toml is out of date: {hint}\n{text}");
}

#[test]
fn number_of_the_company_is_shown_to_those_it_calls() {
    let folder = tempfile::tempdir().expect("temp dir");
    let mut wanted = wanted(folder.path());
    let text = made(&wanted).expect("generated");
    assert!(text.contains("\ncaller_id = \"fixed:+4930123450\""), "{text}");
    wanted.number = None;
    wanted.force = true;
    let text = made(&wanted).expect("generated");
    assert!(text.contains("\n# caller_id = "), "4008 is not an external number: {text}");
}

#[test]
fn carrier_that_wants_a_registration_gets_one() {
    let folder = tempfile::tempdir().expect("temp dir");
    let mut wanted = wanted(folder.path());
    wanted.trunk = vec!["4930555010@sip.telco.example".to_owned()];
    let text = made(&wanted).expect("generated");
    for part in [
        "with outbound registration",
        "registrar = \"sip:sip.telco.example\"\nuser = \"4930555010\"\n",
        "password_file = \"carrier.secret\"",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    for wrong in ["@sip.telco.example", "a b@sip.telco.example", "co1@"] {
        Carrier::parse_all(&[wrong.to_owned()]).expect_err(wrong);
    }
}

#[test]
fn an_existing_file_is_replaced_only_by_force() {
    let folder = tempfile::tempdir().expect("temp dir");
    let mut wanted = wanted(folder.path());
    std::fs::write(&wanted.file, "mine").expect("written");
    let failure = made(&wanted).expect_err("refused");
    assert_eq!((failure.exit(), &*failure.problem().code), (Exit::Refused, "SW0921"));
    let kept = std::fs::read_to_string(&wanted.file).expect("readable");
    assert_eq!(kept, "mine");
    wanted.force = true;
    assert!(made(&wanted).expect("forced").contains("[tenant]"));
}

#[test]
fn phones_of_another_exchange_keep_their_passwords() {
    let folder = tempfile::tempdir().expect("temp dir");
    let table = folder.path().join("bulk.csv");
    let rows = "\u{feff}extension,password,name,voicemail,secret\n\
        201,,Anna Schmidt,novm,s3cret1\n202,,王小明,novm,s3cret2\n203,,Lager,novm,\n204,,,novm,\n\
        205,,,novm,\n";
    std::fs::write(&table, rows).expect("written");
    let wanted = NewSite { extensions_file: Some(table), ..wanted(folder.path()) };
    let text = made(&wanted).expect("generated");
    for part in [
        "[[extension]]\nfile = \"site-extensions.csv\"\n",
        "[[extension]]\nrange = \"203\"\nname = \"Lager\"\n",
        "[[extension]]\nrange = \"204-205\"\n",
        "id = \"a201\"    # Anna Schmidt\nextension = \"201\"\n",
        "# 王小明",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let phones = folder.path().join("site-extensions.csv");
    let phones = std::fs::read_to_string(phones).expect("written");
    let wanted = "extension,password,name\n201,s3cret1,Anna Schmidt\n202,s3cret2,王小明\n";
    assert_eq!(phones, wanted);
}

#[test]
fn caller_ids_get_a_did_and_settings_reach_the_table() {
    let folder = tempfile::tempdir().expect("temp dir");
    let table = folder.path().join("users.csv");
    let rows = "Line,OutboundCallerID,VMEnable,VMPIN\n31,030 123450,1,0815\n32,030 123452,0,\n33,hidden,0,\n";
    std::fs::write(&table, rows).expect("written");
    let map = vec![("Line".to_owned(), "extension".to_owned())];
    let text = made(&NewSite { extensions_file: Some(table), map, ..wanted(folder.path()) }).expect("generated");
    assert_eq!(text.matches("[[number]]").count(), 2, "{text}");
    assert!(text.contains("number = \"030123452\"\ntarget = \"extension:32\""), "{text}");
    assert!(text.contains("range = \"33\""), "{text}");
    let table = std::fs::read_to_string(folder.path().join("site-extensions.csv")).expect("written");
    assert!(table.ends_with("\n31,,,+4930123450,,yes,0815\n32,,,030123452,,,\n"), "{table}");
}

#[test]
fn a_wrong_table_is_refused_with_its_line() {
    let folder = tempfile::tempdir().expect("temp dir");
    let table = folder.path().join("bulk.csv");
    for (rows, place, words) in [
        ("room,name\n1,a\n", "bulk.csv:1", "missing column extension"),
        ("extension,secret\n201,a\n201,b\n", "bulk.csv:3", "duplicate extension"),
        ("extension;secret\n20 1;a\n", "bulk.csv:2", "invalid extension"),
        ("extension,secret\n", "bulk.csv", "no extensions"),
    ] {
        std::fs::write(&table, rows).expect("written");
        let wanted = NewSite { extensions_file: Some(table.clone()), ..wanted(folder.path()) };
        let problem = made(&wanted).expect_err(words).problem();
        assert!(problem.what.contains(words), "{problem:?}");
        let told = problem.place.expect("error location");
        assert!(told.ends_with(place), "{told}");
    }
}

#[test]
fn facts_that_do_not_fit_are_refused() {
    let folder = tempfile::tempdir().expect("temp dir");
    let plan = |change: fn(&mut NewSite)| {
        let mut wanted = wanted(folder.path());
        change(&mut wanted);
        Plan::of(&wanted, &Known::default()).map_err(|failure| failure.problem().what)
    };
    type Change = fn(&mut NewSite);
    let changes: [(Change, &str); 6] = [
        (|site| site.name = Some("\" &".to_owned()), "invalid name"),
        (|site| site.country = Some("Atlantis".to_owned()), "unknown country"),
        (|site| site.extensions = vec!["1020-1001".to_owned()], "invalid extension range"),
        (|site| site.number = Some("1005".to_owned()), "already an extension"),
        (|site| site.number = Some("call me".to_owned()), "invalid number"),
        (|site| site.address = vec!["host".to_owned()], "invalid IPv4 address"),
    ];
    for (change, words) in changes {
        let what = plan(change).map(|_| ()).expect_err(words);
        assert!(what.contains(words), "{what}");
    }
    let usual = plan(|site| {
        site.name = Some("Müller & Söhne GmbH".to_owned());
        site.number = None;
        site.country = Some("+1".to_owned());
        site.extensions = vec!["4001-4099".to_owned()];
    });
    let usual = usual.expect("valid settings");
    assert_eq!(usual.name, "Müller-Söhne-GmbH");
    assert!(text::render_site(&usual).contains("configuration for Müller & Söhne GmbH."));
    assert_eq!(usual.domain, "mller-shne-gmbh.invalid");
    assert_eq!(usual.number, "4000");
    let country = usual.country.expect("known");
    assert_eq!((country.zone, country.trunk), (Some("America/New_York"), "1"));
}

#[test]
fn a_wrong_answer_is_asked_for_again() {
    let folder = tempfile::tempdir().expect("temp dir");
    // An empty answer selects the default.
    let answers = [
        "&",
        "A. Meyer & Co.",
        "invalid domain",
        "",
        "Atlantis",
        "DE",
        "1020-1001",
        "1001-1010",
        "1005",
        "030 123450",
        "",
        "all",
        "offered",
        "192.0.2.50:port",
        "192.0.2.50, 192.0.2.60",
        "host",
        "192.0.2.10",
    ];
    let mut site = NewSite { file: folder.path().join("site.toml"), ..NewSite::default() };
    let known = Known::default();
    let mut input = std::io::Cursor::new(answers.map(|answer| format!("{answer}\n")).concat());
    site.ask(&known, &mut input).expect("enough answers");
    let plan = Plan::of(&site, &known).expect("valid answers");
    assert_eq!(plan.name, "A.-Meyer-Co.");
    assert_eq!(plan.domain, "a-meyer-co.invalid");
    assert_eq!((&*plan.number, &*plan.queue), ("030123450", "main"));
    assert_eq!(plan.place.addresses, ["192.0.2.10"]);
    let text = text::render_site(&plan);
    for part in [
        "name = \"carrier2\"\ndestinations = [\"sip:192.0.2.60:5060\"]\n",
        "strip = 1\ntrunks = [\"carrier\", \"carrier2\"]",
        "sl_formula = \"SL-D\"    # service level: answered within target / offered\n",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let ended = NewSite::default().ask(&known, &mut std::io::Cursor::new("&\n"));
    ended.expect_err("input ended early");
}

#[test]
fn the_cluster_says_where_phones_find_it() {
    let site = "[cluster]\nservice_addresses = [\"192.0.2.9\"]\n[tenant]\nname = \"t\"\n\
                timezone = \"Asia/Tokyo\"\n";
    let mut known = Known {
        site: toml::from_str(site).expect("TOML"),
        nodes: vec!["192.0.2.1".to_owned(), "192.0.2.2".to_owned()],
    };
    let place = |addresses: &[&str], takeover: &str| Place {
        addresses: addresses.iter().map(ToString::to_string).collect(),
        takeover: takeover.to_owned(),
    };
    assert_eq!(known.place(), place(&["192.0.2.9"], "address"));
    let plan = Plan::of(&NewSite::default(), &known).expect("defaults suffice");
    assert_eq!(plan.timezone.as_deref(), Some("Asia/Tokyo"));
    let own = ["192.0.2.2".to_owned()];
    let named = super::place(&own, &known).expect("valid address");
    assert_eq!(named, place(&["192.0.2.2"], "reinvite"));
    known.site = toml::Table::new();
    assert_eq!(known.place(), place(&["192.0.2.1", "192.0.2.2"], "reinvite"));
}
