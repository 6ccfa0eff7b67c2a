//! Scheduled reports after a long shutdown.

use std::collections::BTreeSet;

use strowger_tests::clock::{FakeClock, UtcTime};
use strowger_tests::cluster::Cluster;
use strowger_tests::poll::{DEADLINE, eventually};

use crate::voicemail::mailboxes::mail_server;

const REPORT: &str = r#"
[[report]]
name = "daily"
format = "csv"
folder = "daily"
email = ["boss@example.com"]
"#;

#[test]
fn every_period_is_delivered_once_or_becomes_a_dead_letter() {
    let mut cluster = Cluster::single_with("basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the fixture") + REPORT;
        std::fs::write(path, site).expect("writable");
    });
    cluster.kill(1);
    let (server, inbox) = mail_server();
    // Add an extra hour, so that 37 daily reports are due whatever the time of day.
    let later = UtcTime::now().plus(37 * 86_400 + 3_600);
    let clock = FakeClock::starting_at(&cluster.dir(), later).environment();
    let mut environment =
        vec![("STROWGER__MAIL__SERVER", server.as_str()), ("STROWGER__MAIL__FROM", "pbx@example.com")];
    environment.extend(clock.iter().map(|(key, value)| (key.as_str(), value.as_str())));
    cluster.restart_with(1, &environment);
    eventually(DEADLINE, "the date is confirmed", || {
        (cluster.command(&["clock", "confirm", &later.date()]).0 == 0).then_some(())
    });
    let mut subjects = BTreeSet::new();
    let mut receive = || {
        let mail = inbox.recv_timeout(DEADLINE).expect("a report");
        let subject = mail.iter().find_map(|line| line.strip_prefix("Subject: ")).expect("a subject");
        assert!(subjects.insert(subject.to_owned()), "{subject} was delivered twice");
        assert!(cluster.dir().join(format!("n1/data/reports/daily/{subject}.csv")).exists());
        subject.to_owned()
    };
    for _ in 0..34 {
        receive();
    }
    let failed = || cluster.command_list(&["job", "list", "--kind", "report", "--state", "failed"]);
    let mut dead_letters = failed();
    assert!((2..=3).contains(&dead_letters.len()), "{dead_letters:?}");
    assert_eq!(cluster.command(&["job", "retry", "--kind", "report"]).0, 0);
    while !dead_letters.is_empty() {
        let subject = receive();
        dead_letters.retain(|job| job["entity"].as_str() != subject.strip_prefix("daily "));
    }
    assert!(failed().is_empty());
}

#[test]
fn openssl_verifies_a_signed_statement() {
    let statement = "\n[[client]]\nname = 'acme'\nmaintenance_per_month = '120.00'\n\
        [[report]]\nname = 'bill'\ntype = 'statement'\nclient = 'acme'\ndirectory = 'bills'\nsign = true\n";
    let mut cluster = Cluster::single_with("basic.toml", |dir| {
        let path = dir.join("basic.toml");
        std::fs::write(&path, std::fs::read_to_string(&path).expect("the fixture") + statement).expect("writable");
    });
    let costs = &cluster.api(1).get("/v1/clients/acme/statements/now").expect("a response").json["costs"];
    assert_eq!([&costs[0]["per"], &costs[0]["sum"]], ["maintenance", "120.00"]);
    let key = cluster.dir().join("key.pem");
    std::fs::write(&key, cluster.command(&["statement", "key", "acme"]).1).expect("writable");
    cluster.kill(1);
    let later = UtcTime::now().plus(32 * 86_400);
    let clock = FakeClock::starting_at(&cluster.dir(), later).environment();
    cluster.restart_with(1, &Vec::from_iter(clock.iter().map(|(key, value)| (key.as_str(), value.as_str()))));
    let signature = eventually(DEADLINE, "the statement is signed", || {
        cluster.command(&["clock", "confirm", &later.date()]);
        let files = std::fs::read_dir(cluster.dir().join("n1/data/reports/bills")).ok()?;
        files.flatten().map(|file| file.path()).find(|path| path.to_string_lossy().ends_with(".xlsx.sig"))
    });
    let verifies = |file: &std::path::Path| {
        let mut openssl = std::process::Command::new("openssl");
        openssl.args(["pkeyutl", "-verify", "-rawin", "-pubin", "-inkey"]).arg(&key).arg("-in").arg(file);
        strowger_tests::binaries::run(openssl.arg("-sigfile").arg(&signature)).0 == 0
    };
    assert_eq!([verifies(&signature.with_extension("")), verifies(&key)], [true, false]);
}

#[test]
fn saved_report_runs_for_its_period_and_stores_no_personal_data() {
    let mut cluster = Cluster::single_with("basic.toml", |dir| {
        let path = dir.join("basic.toml");
        let site = std::fs::read_to_string(&path).expect("the fixture")
            + "\n[[saved_report]]\nname = 'people'\nsql = 'SELECT :first_day AS day, -2 AS n, customer_id, name FROM customers'\n\
               [[report]]\nname = 'daily'\nsaved = 'people'\nformat = 'csv'\nfolder = 'daily'\n";
        std::fs::write(path, site).expect("writable");
    });
    let customer = serde_json::json!({"name": "Anna", "numbers": ["+493023125100"]});
    assert_eq!(cluster.api(1).post("/v1/customers", &customer).expect("a response").status, 200);
    assert_eq!(cluster.command_list(&["query", "SELECT name FROM customers"])[0]["name"], "Anna");
    let today = cluster.command_list(&["report", "run", "people"]);
    let day = today[0]["day"].as_str().expect("a date");
    cluster.kill(1);
    let later = UtcTime::now().plus(86_400 + 3_600);
    let clock = FakeClock::starting_at(&cluster.dir(), later).environment();
    let environment: Vec<_> = clock.iter().map(|(key, value)| (key.as_str(), value.as_str())).collect();
    cluster.restart_with(1, &environment);
    let file = cluster.dir().join(format!("n1/data/reports/daily/daily {day}.csv"));
    let text = eventually(DEADLINE, "the report is written", || {
        cluster.command(&["clock", "confirm", &later.date()]);
        std::fs::read_to_string(&file).ok()
    });
    assert!(!file.with_file_name(format!(".daily {day}.csv.personal")).exists());
    assert!(text.replace(';', ",").ends_with(&format!("{day},-2,****,****\r\n")), "{text}");
}
