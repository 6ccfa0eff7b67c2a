//! Shifts, coverage and adherence on a cluster.

use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use serde_json::{Value, json};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::terminal::Terminal;

use super::{assert_near, run_with_csv};

fn cli(cluster: &Cluster, line: &str, file: &str) -> String {
    let (code, out, err) = run_with_csv(cluster.client(), line, file);
    assert_eq!(code, 0, "{line}: {err}");
    out
}

#[test]
fn shifts_are_imported_and_adherence_is_measured() {
    let cluster = Cluster::single("basic.toml");
    check_import(&cluster);
    check_adherence(&cluster);
    let (_, _, err) = cluster.command(&["forecast"]);
    assert!(err.contains("SW0890"), "{err}");
}

fn check_import(cluster: &Cluster) {
    let day = TimeZone::UTC.to_datetime(Timestamp::now()).date() + 5.days();
    let next = day + 1.day();
    let header = "agent,date,start,end,activity\n";
    let night = format!("{header}a1,{day},22:00,06:00,\n");
    let list = || cli(cluster, &format!("shift list --period {day} -o csv"), "");
    cli(cluster, "shift import in.csv", &format!("{night}1001,{next},02:00,02:15,用餐"));
    let stored = format!(
        "agent,start,end,activity\na1,{day}T22:00,{next}T02:00,work\na1,{next}T02:00,{next}T02:15,用餐\na1,{next}T02:15,{next}T06:00,work\n"
    );
    assert_eq!(list(), stored);
    cli(cluster, "shift import in.csv", &stored);
    cli(cluster, "shift import in.csv --dry-run", &night);
    for (file, message) in [
        (format!("{night}nobody,{day},9:00,17:00,"), "unknown agent \"nobody\"; in.csv:3"),
        (format!("{night}a1,{day},23:00,24:00,"), "overlaps line 2"),
        (format!("{night}a1,{day},02:00,02:15,break"), "next day's date"),
        (format!("{header}a1,{next},05:00,13:00,"), "already has a shift"),
    ] {
        let (code, _, err) = run_with_csv(cluster.client(), "shift import in.csv", &file);
        assert!(code != 0 && err.contains(message), "{message}: {err}");
    }
    assert_eq!(list(), stored);
    let coverage = cluster.command_list(&["shift", "coverage", "--queue", "main", "--period", &next.to_string()]);
    assert_eq!([3_usize, 4, 11, 12].map(|index| coverage[index]["scheduled"].as_f64()), [1.0, 0.5, 1.0, 0.0].map(Some));
    cli(cluster, "shift import in.csv", &format!("agent,{day},{next}\na1,off,\na2,9am-5pm,off"));
    assert_eq!(list(), format!("agent,start,end,activity\na2,{day}T09:00,{day}T17:00,work\n"));
    cli(cluster, &format!("shift remove --period {day}"), "");
    assert_eq!(list().lines().count(), 1);
}

fn check_adherence(cluster: &Cluster) {
    let (api, now) = (cluster.api(1), Timestamp::now());
    let shifts = ["a1", "a2"].map(
        |agent| json!({"agent": agent, "start": (now - 1.hour()).to_string(), "end": (now + 1.hour()).to_string()}),
    );
    assert_eq!(api.post("/v1/shifts", &json!({"shifts": shifts})).expect("a response").status, 200);
    let phone = Phone::new([127, 0, 0, 81].into(), "1001", &cluster.password("1001"), 440);
    assert_eq!(phone.register(cluster.service(0), 600), Some(200));
    let path = "/v1/shifts/adherence?period=2d";
    let wait_for_status =
        |status: &str| eventually(DEADLINE, status, || api.list(path).filter(|rows| rows[0]["status"] == status));
    cli(cluster, "agent sign-in a1", "");
    wait_for_status("adherent");
    cli(cluster, "agent pause a1", "");
    let rows = wait_for_status("unavailable");
    assert!(
        rows[0]["adherent_ms"].as_u64() > Some(0) && rows[0]["scheduled_ms"].as_u64() >= Some(3_600_000),
        "{rows:?}"
    );
    assert_eq!(rows[0]["adherent_ms"], rows[0]["worked_ms"]);
    assert!(rows[1]["status"] == "absent" && rows[1]["adherence_permille"] == 0, "{rows:?}");

    let token = api.post("/v1/tokens", &json!({"role": "agent", "agent": "a2"})).expect("a response").json;
    let agent = api.with_token(token["token"].as_str().expect("a token"));
    let visible = eventually(DEADLINE, "the agent's view", || agent.list(path));
    assert!(visible.len() == 1 && visible[0]["agent"] == "a2", "{visible:?}");

    let report = api.download("/v1/reports/html?period=2d&language=en").expect("a report");
    assert!(String::from_utf8_lossy(&report).contains("Schedule adherence"));
    let mut screen = Terminal::start(cluster.client().args(["console", "--language", "en"]), 24, 80);
    screen.wait(DEADLINE, |text| text.contains("main")).expect("the overview");
    screen.send(":adherence\r");
    let rendered = screen.wait(DEADLINE, |text| text.contains("absent") && text.contains("not taking calls"));
    assert!(rendered.is_some(), "{}", screen.text());
}

#[test]
fn call_history_yields_forecast_and_staffing_requirement() {
    let cluster = Cluster::sample_with_history(1, Vec::new);
    let list = |line: &str| cluster.command_list(&line.split(' ').collect::<Vec<_>>());
    let sum = |rows: &[Value], field: &str| rows.iter().filter_map(|row| row[field].as_f64()).sum::<f64>();
    let api = cluster.any_api();
    let history = api.get("/v1/forecast").expect("a response").json;
    let history = history["history"].as_array().expect("daily totals");
    let weekly = sum(&history[history.len() - 28..], "calls") / 4.0;
    assert!(weekly > 100.0, "{weekly}");
    assert_near(&json!(sum(&list("forecast"), "calls")), weekly, 0.25 * weekly);

    let coverage = list("shift coverage --period this-week");
    assert!(sum(&coverage, "needed") > 0.0 && sum(&coverage, "scheduled") > 0.0);
    let halved = list("shift coverage --period this-week --shrinkage 50%");
    assert_eq!(sum(&halved, "needed"), 2.0 * sum(&coverage, "needed"));
    eventually(DEADLINE, "the staffing requirement for the next hour", || {
        let dashboard = api.get("/v1/board").ok()?.json;
        dashboard["queues"].as_array()?.iter().find_map(|queue| queue["needed_next_hour"].as_u64())
    });
}
