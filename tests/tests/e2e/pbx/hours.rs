//! Opening hours over SIP. A manually closed number plays an announcement and hangs up until it is reopened. Otherwise
//! numbers follow the site's weekly schedule and holidays.

use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;

use strowger_tests::api::Api;
use strowger_tests::clock::{FakeClock, UtcTime};
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone;

#[test]
#[ignore = "make test-long PART=scenarios"]
fn closed_number_plays_announcement_until_reopened() {
    let cluster = Cluster::start_with("basic.toml", |dir| {
        let file = dir.join("basic.toml");
        let text = std::fs::read_to_string(&file).expect("readable site file");
        let number = "number = \"4008\"\n";
        let text = text.replacen(number, &format!("{number}hours = \"office\"\n"), 1);
        let text = text.replacen("[tenant]\n", "[tenant]\ntimezone = \"Asia/Shanghai\"\n", 1);
        let days = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];
        let week = days.map(|day| format!("{day} = \"00:00-24:00\"\n")).concat();
        let hours = format!("\n[[hours]]\nname = \"office\"\ntimezone = \"Asia/Shanghai\"\n{week}");
        std::fs::write(&file, text + &hours).expect("writable site file");
    });
    let api = cluster.any_api();
    let wait_for_state = |expected: &str| {
        eventually(DEADLINE, "the hours reach the expected state", || {
            let hours = cluster.command_list(&["hours", "list"]);
            hours.iter().find(|row| row["state"] == expected).cloned()
        })
    };
    wait_for_state("open");
    let output = cluster.command(&["hours", "close", "office", "--for", "1h"]);
    assert_eq!(output.0, 0, "{output:?}");
    let hours = wait_for_state("closed");
    assert_eq!(hours["overridden_until_at"], hours["next_change_at"]);
    // Both the requested and the reported time are in the site's time zone.
    for (time_args, expected) in [
        (&[][..], ["+08\n", "office: closed"]),
        (&["--at", "2040-01-02T09:00"], ["2040-01-02 09:00:00+08\n", "office: open"]),
    ] {
        let args = [&["route", "test", "5550002", "4008"], time_args].concat();
        let (code, out, err) = cluster.command(&args);
        assert_eq!(code, 0, "{err}");
        assert!(expected.iter().all(|part| out.contains(part)), "{out}");
    }

    let caller = Phone::new(IpAddr::from([127, 0, 0, 84]), "5550002", "", 440);
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let audio = call.audio();
    call.wait(DEADLINE, |_| {
        let samples = audio.recent_samples(Duration::from_millis(300));
        let peak = samples.iter().map(|sample| sample.unsigned_abs()).max();
        peak.is_some_and(|peak| peak > 1_000) && tone::energy_ratio(&samples, 8_000, MUSIC_HZ) < 0.3
    })
    .expect("the announcement plays");
    call.wait(DEADLINE, |view| view.ended.is_some()).expect("the call ends");
    assert!(call.view().ended_by_peer, "{:?}", call.view());
    let cdr = eventually(DEADLINE, "the CDR is written", || {
        let rows = api.cdrs()?;
        rows.into_iter().find(|row| row["from"] == "5550002")
    });
    assert_eq!(cdr["disposition"], "rejected", "{cdr:#}");
    assert_eq!(cdr["sip_status"], 200, "{cdr:#}");
    assert_eq!(cdr["q850"], 21, "{cdr:#}");

    let output = cluster.command(&["hours", "follow", "office"]);
    assert_eq!(output.0, 0, "{output:?}");
    wait_for_state("open");
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let audio = call.audio();
    call.wait(DEADLINE, |_| audio.detects_tone(MUSIC_HZ)).expect("the caller is queued");
    call.hang_up();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// The site's time zone is UTC+8, without DST.
const UTC_OFFSET_S: u64 = 8 * 3_600;
const DAY_S: u64 = 86_400;
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// The next Thursday at 09:00:00 Shanghai time, which is where the fake clock starts in most of these tests.
fn next_thursday() -> UtcTime {
    let tomorrow = UtcTime::now().secs / DAY_S + 1;
    // 1970-01-01 was a Thursday.
    let days = tomorrow.div_ceil(7) * 7;
    UtcTime { secs: days * DAY_S + 3_600 }
}

/// Converts to the site's local time.
fn local(time: UtcTime) -> UtcTime {
    time.plus(UTC_OFFSET_S)
}

/// Writes the basic site with opening hours for its number. Returns the path.
fn write_site(dir: &Path, name: &str, extra_numbers: &str, hours: &str) -> String {
    let text = std::fs::read_to_string(dir.join("basic.toml")).expect("readable site file");
    let number = "number = \"4008\"\n";
    let text = text.replacen(number, &format!("{number}hours = \"office\"\n"), 1);
    let path = dir.join(name);
    std::fs::write(&path, format!("{text}\n{extra_numbers}\n{hours}")).expect("writable directory");
    path.to_str().expect("plain ASCII").to_owned()
}

/// `[[hours]]` in the site's time zone, with these spans on each day of the week.
fn weekly_hours(name: &str, spans: impl Fn(&str) -> String) -> String {
    let days = DAYS.map(|day| format!("{day} = \"{}\"\n", spans(day)));
    let days = days.concat();
    format!("[[hours]]\nname = \"{name}\"\ntimezone = \"Asia/Shanghai\"\n{days}\n")
}

fn apply(cluster: &Cluster, path: &str) {
    let (code, _, err) = cluster.command(&["site", "apply", path]);
    assert_eq!(code, 0, "{err}");
}

fn find_hours(cluster: &Cluster, name: &str) -> Option<Value> {
    let hours = cluster.command_list(&["hours", "list"]);
    hours.into_iter().find(|row| row["name"] == name)
}

/// The opening hours on `date`.
fn hours_on(cluster: &Cluster, date: &str) -> Value {
    let arguments = ["--output", "json", "hours", "show", "office", "--date", date];
    let (code, out, err) = cluster.command(&arguments);
    assert_eq!(code, 0, "{err}");
    serde_json::from_str(&out).expect("valid JSON")
}

/// Asserts that the phone's first call gets the closed announcement and is disconnected, and that its CDR agrees.
fn assert_closed(cluster: &Cluster, phone: &Phone, service_index: usize, number: &str) {
    let call = phone.call(cluster.service(service_index), number);
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let view = call.ended(DEADLINE).expect("the PBX hangs up");
    assert!(view.ended_by_peer, "{view:?}");
    let samples = call.audio().recent_samples(Duration::from_secs(3));
    let audible = tone::audible_windows(&samples, tone::RATE);
    assert!(audible > 0, "the closed announcement plays");
    let cdr = eventually(DEADLINE, "the CDR is written", || cdrs_from(&cluster.any_api(), phone.user()).pop());
    let result = (&cdr["disposition"], &cdr["sip_status"], &cdr["q850"]);
    assert_eq!(result, (&"rejected".into(), &200.into(), &21.into()), "{cdr:#}");
    assert!(cdr["queue"].is_null(), "the call is not attributed to a queue: {cdr:#}");
}

fn cdrs_from(api: &Api, from: &str) -> Vec<Value> {
    let rows = api.cdrs().unwrap_or_default().into_iter();
    rows.filter(|row| row["from"] == from).collect()
}

/// Calls `number` and waits for music on hold.
fn call_and_queue(cluster: &Cluster, phone: &Phone, service_index: usize, number: &str) -> strowger_tests::phone::Call {
    let call = phone.call(cluster.service(service_index), number);
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().detects_tone(MUSIC_HZ)).expect("the caller is queued");
    call
}

#[test]
#[ignore = "make test-long PART=failover"]
fn hours_change_on_time_across_leader_failover() {
    let mut clock = None;
    let mut cluster = Cluster::start_with_env("basic.toml", |dir| {
        // Leaves time for node startup and the steps before the minute boundary.
        let fake_clock = FakeClock::starting_at(dir, UtcTime { secs: next_thursday().secs - 30 });
        let environment = fake_clock.environment().to_vec();
        clock = Some(fake_clock);
        environment
    });
    let clock = clock.expect("created during startup");
    let change = clock.now().plus(15).next_minute();
    let minute = local(change).time_of_day();
    println!("it is {} UTC; hours change at {}", clock.now().to_rfc3339(), change.to_rfc3339());
    let extra_number = "[[number]]\nnumber = \"4009\"\ntarget = \"queue:main\"\npublic = true\n\
                hours = \"early\"\n";
    let all_day = "00:00-24:00".to_owned();
    let spans_for = |today: String| {
        move |day: &str| {
            if day == "thu" { today.clone() } else { all_day.clone() }
        }
    };
    let hours = weekly_hours("office", spans_for.clone()(format!("{minute}-24:00")))
        + &weekly_hours("early", spans_for(format!("00:00-{minute}")));
    apply(&cluster, &write_site(&cluster.site_dir(), "timed.toml", extra_number, &hours));

    for (name, state) in [("office", "closed"), ("early", "open")] {
        let row = find_hours(&cluster, name).expect("the hours exist");
        assert_eq!(row["state"], state, "{row:#}");
        let next = row["next_change_at"].as_str().unwrap_or_default();
        assert!(next.starts_with(&change.to_rfc3339()), "{row:#}");
    }
    let today = hours_on(&cluster, &local(change).date());
    assert_eq!(today["spans"], serde_json::json!([format!("{minute}-24:00")]));
    let caller = Phone::new(IpAddr::from([127, 0, 0, 84]), "5550003", "", 440);
    let other = Phone::new(IpAddr::from([127, 0, 0, 85]), "5550004", "", 440);
    assert_closed(&cluster, &caller, 2, "4008");
    let queued = call_and_queue(&cluster, &other, 3, "4009");

    let remaining = clock.until(change);
    assert!(!remaining.is_zero(), "the host is too slow for this test");
    std::thread::sleep(remaining.saturating_sub(Duration::from_millis(1_500)));
    let leader = cluster.leader();
    cluster.kill(leader);
    println!("leader killed {} ms before the change", clock.until(change).as_millis());
    std::thread::sleep(clock.until(change));
    let started = Instant::now();
    eventually(DEADLINE, "the hours have changed", || {
        let office = find_hours(&cluster, "office")?["state"] == "open";
        (office && find_hours(&cluster, "early")?["state"] == "closed").then_some(())
    });
    println!("change visible {} ms after the minute", started.elapsed().as_millis());
    let call = call_and_queue(&cluster, &caller, 2, "4008");
    let late = Phone::new(IpAddr::from([127, 0, 0, 86]), "5550005", "", 440);
    assert_closed(&cluster, &late, 3, "4009");
    queued.audio().clear_samples();
    queued.wait(DEADLINE, |_| queued.audio().detects_tone(MUSIC_HZ)).expect("an already queued caller stays queued");
    for call in [call, queued] {
        call.hang_up();
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn holiday_applies_after_long_cluster_downtime() {
    let (thursday, mut clock) = (next_thursday(), None);
    let mut cluster = Cluster::start_with_env("basic.toml", |dir| {
        let fake_clock = FakeClock::starting_at(dir, thursday);
        let environment = fake_clock.environment().to_vec();
        clock = Some(fake_clock);
        environment
    });
    let clock = clock.expect("created during startup");
    // Hours are precomputed 15 days ahead, so this holiday is beyond the horizon. The same weekday a week earlier is
    // open.
    let holiday_time = thursday.plus(20 * DAY_S);
    let date = local(holiday_time).date();
    let holiday = format!("[[holiday]]\nhours = \"office\"\ndate = \"{date}\"\nopen = \"\"\n");
    let hours = weekly_hours("office", |_| "00:00-24:00".to_owned()) + &holiday;
    apply(&cluster, &write_site(&cluster.site_dir(), "holiday.toml", "", &hours));
    assert_eq!(find_hours(&cluster, "office").expect("the hours exist")["state"], "open");
    let holiday_hours = hours_on(&cluster, &date);
    assert_eq!(holiday_hours["holiday"], true, "{holiday_hours:#}");
    assert_eq!(holiday_hours["times"], serde_json::json!([]), "{holiday_hours:#}");
    let day_after = hours_on(&cluster, &local(holiday_time.plus(DAY_S)).date());
    assert_eq!(day_after["holiday"], false, "{day_after:#}");
    assert_eq!(day_after["spans"], serde_json::json!(["00:00-24:00"]), "{day_after:#}");
    let caller = Phone::new(IpAddr::from([127, 0, 0, 84]), "5550006", "", 440);
    call_and_queue(&cluster, &caller, 1, "4008").hang_up();

    println!("killing all nodes and restarting them twenty days later");
    for node in 1..=3 {
        cluster.kill(node);
    }
    let clock = clock.set_to(holiday_time.plus(3_600));
    let environment = clock.environment();
    let environment = environment.each_ref().map(|(name, value)| (name.as_str(), value.as_str()));
    cluster.restart_all_with(&environment);
    let started = Instant::now();
    let row = eventually(DEADLINE, "the holiday applies", || {
        find_hours(&cluster, "office").filter(|row| row["state"] == "closed")
    });
    println!("holiday applied {} ms after the last node was ready", started.elapsed().as_millis());
    let next = row["next_change_at"].as_str().unwrap_or_default();
    let midnight = holiday_time.plus(15 * 3_600);
    assert!(next.starts_with(&midnight.to_rfc3339()), "{row:#}");
    let other = Phone::new(IpAddr::from([127, 0, 0, 85]), "5550007", "", 440);
    assert_closed(&cluster, &other, 1, "4008");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
