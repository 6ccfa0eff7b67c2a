//! Opening hours over SIP. A manually closed number plays an announcement and hangs up until it is reopened. Otherwise
//! numbers follow the site's weekly schedule and holidays.

use std::net::IpAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;

use strowger_tests::api::Api;
use strowger_tests::clock::{Clock, Moment};
use strowger_tests::cluster::{Cluster, MUSIC_HZ};
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};
use strowger_tests::tone;

#[test]
#[ignore = "make test-long PART=scenarios"]
fn a_closed_number_says_so_and_hangs_up_until_it_opens_again() {
    let cluster = Cluster::start_with("basic.toml", |folder| {
        let file = folder.join("basic.toml");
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
    let state = |wanted: &str| {
        eventually(DEADLINE, "the hours reach the expected state", || {
            let hours = cluster.command_list(&["hours", "list"]);
            hours.iter().find(|one| one["state"] == wanted).cloned()
        })
    };
    state("open");
    let closing = cluster.command(&["hours", "close", "office", "--for", "1h"]);
    assert_eq!(closing.0, 0, "{closing:?}");
    let shown = state("closed");
    assert_eq!(shown["overridden_until_at"], shown["next_change_at"]);
    // Both the requested and the reported time are in the site's time zone.
    for (at, told) in [
        (&[][..], ["+08\n", "office: closed"]),
        (&["--at", "2040-01-02T09:00"], ["2040-01-02 09:00:00+08\n", "office: open"]),
    ] {
        let words = [&["route", "test", "5550002", "4008"], at].concat();
        let (code, out, err) = cluster.command(&words);
        assert_eq!(code, 0, "{err}");
        assert!(told.iter().all(|part| out.contains(part)), "{out}");
    }

    let caller = Phone::new(IpAddr::from([127, 0, 0, 84]), "5550002", "", 440);
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let audio = call.audio();
    call.wait(DEADLINE, |_| {
        let heard = audio.heard(Duration::from_millis(300));
        let loudest = heard.iter().map(|sample| sample.unsigned_abs()).max();
        loudest.is_some_and(|loudest| loudest > 1_000) && tone::share(&heard, 8_000, MUSIC_HZ) < 0.3
    })
    .expect("the announcement plays");
    call.wait(DEADLINE, |view| view.ended.is_some()).expect("the call ends");
    assert!(call.view().ended_by_peer, "{:?}", call.view());
    let record = eventually(DEADLINE, "the CDR is written", || {
        let rows = api.cdrs()?;
        rows.into_iter().find(|row| row["from"] == "5550002")
    });
    assert_eq!(record["disposition"], "rejected", "{record:#}");
    assert_eq!(record["sip_status"], 480, "{record:#}");
    assert_eq!(record["q850"], 21, "{record:#}");

    let following = cluster.command(&["hours", "follow", "office"]);
    assert_eq!(following.0, 0, "{following:?}");
    state("open");
    let call = caller.call(cluster.service(0), "4008");
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let audio = call.audio();
    call.wait(DEADLINE, |_| audio.hears(MUSIC_HZ)).expect("the caller is queued");
    call.hang_up();
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

/// The site's time zone is UTC+8, without DST.
const ZONE_S: u64 = 8 * 3_600;
const DAY_S: u64 = 86_400;
const DAYS: [&str; 7] = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"];

/// The next Thursday, 09:00:00 in Shanghai, at which most of these tests begin.
fn thursday() -> Moment {
    let tomorrow = Moment::real().s / DAY_S + 1;
    // 1970-01-01 was a Thursday.
    let days = tomorrow.div_ceil(7) * 7;
    Moment { s: days * DAY_S + 3_600 }
}

/// Converts to the site's local time.
fn local(moment: Moment) -> Moment {
    moment.plus(ZONE_S)
}

/// Writes the basic site with opening hours for its number. Returns the path.
fn site(folder: &Path, name: &str, more_numbers: &str, hours: &str) -> String {
    let text = std::fs::read_to_string(folder.join("basic.toml")).expect("readable site file");
    let number = "number = \"4008\"\n";
    let text = text.replacen(number, &format!("{number}hours = \"office\"\n"), 1);
    let path = folder.join(name);
    std::fs::write(&path, format!("{text}\n{more_numbers}\n{hours}")).expect("writable directory");
    path.to_str().expect("plain ASCII").to_owned()
}

/// `[[hours]]` in the site's time zone, with these spans on each day of the week.
fn week(name: &str, spans: impl Fn(&str) -> String) -> String {
    let days = DAYS.map(|day| format!("{day} = \"{}\"\n", spans(day)));
    let days = days.concat();
    format!("[[hours]]\nname = \"{name}\"\ntimezone = \"Asia/Shanghai\"\n{days}\n")
}

fn apply(cluster: &Cluster, path: &str) {
    let (code, _, err) = cluster.command(&["site", "apply", path]);
    assert_eq!(code, 0, "{err}");
}

fn shown(cluster: &Cluster, name: &str) -> Option<Value> {
    let hours = cluster.command_list(&["hours", "list"]);
    hours.into_iter().find(|one| one["name"] == name)
}

/// The opening hours on `date`.
fn day(cluster: &Cluster, date: &str) -> Value {
    let arguments = ["--output", "json", "hours", "show", "office", "--date", date];
    let (code, out, err) = cluster.command(&arguments);
    assert_eq!(code, 0, "{err}");
    serde_json::from_str(&out).expect("valid JSON")
}

/// Asserts that the phone's first call gets the closed announcement and is disconnected, and that its CDR agrees.
fn is_refused(cluster: &Cluster, phone: &Phone, at: usize, number: &str) {
    let call = phone.call(cluster.service(at), number);
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let view = call.ended(DEADLINE).expect("the PBX hangs up");
    assert!(view.ended_by_peer, "{view:?}");
    let heard = call.audio().heard(Duration::from_secs(3));
    let loud = tone::loud_stretches(&heard, tone::RATE);
    assert!(loud > 0, "the closed announcement plays");
    let record = eventually(DEADLINE, "the CDR is written", || records(&cluster.any_api(), phone.user()).pop());
    let said = (&record["disposition"], &record["sip_status"], &record["q850"]);
    assert_eq!(said, (&"rejected".into(), &480.into(), &21.into()), "{record:#}");
    assert!(record["queue"].is_null(), "the call is not attributed to a queue: {record:#}");
}

fn records(api: &Api, from: &str) -> Vec<Value> {
    let rows = api.cdrs().unwrap_or_default().into_iter();
    rows.filter(|row| row["from"] == from).collect()
}

/// Calls `number` and waits for music on hold.
fn waits(cluster: &Cluster, phone: &Phone, at: usize, number: &str) -> strowger_tests::phone::Call {
    let call = phone.call(cluster.service(at), number);
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    call.wait(DEADLINE, |_| call.audio().hears(MUSIC_HZ)).expect("the caller is queued");
    call
}

#[test]
#[ignore = "make test-long PART=failover"]
fn hours_open_and_close_on_time_though_the_leader_dies() {
    let mut clock = None;
    let mut cluster = Cluster::start_in("basic.toml", |folder| {
        // Leaves time for node startup and the steps before the minute boundary.
        let own = Clock::showing(folder, Moment { s: thursday().s - 30 });
        let environment = own.environment().to_vec();
        clock = Some(own);
        environment
    });
    let clock = clock.expect("created during startup");
    let change = clock.now().plus(15).next_minute();
    let minute = local(change).minute();
    println!("it is {} UTC; hours change at {}", clock.now().text(), change.text());
    let more = "[[number]]\nnumber = \"4009\"\ntarget = \"queue:main\"\npublic = true\n\
                hours = \"early\"\n";
    let whole = "00:00-24:00".to_owned();
    let of = |today: String| {
        move |day: &str| {
            if day == "thu" { today.clone() } else { whole.clone() }
        }
    };
    let hours = week("office", of.clone()(format!("{minute}-24:00"))) + &week("early", of(format!("00:00-{minute}")));
    apply(&cluster, &site(&cluster.site_folder(), "timed.toml", more, &hours));

    for (name, state) in [("office", "closed"), ("early", "open")] {
        let row = shown(&cluster, name).expect("the hours exist");
        assert_eq!(row["state"], state, "{row:#}");
        let next = row["next_change_at"].as_str().unwrap_or_default();
        assert!(next.starts_with(&change.text()), "{row:#}");
    }
    let today = day(&cluster, &local(change).date());
    assert_eq!(today["spans"], serde_json::json!([format!("{minute}-24:00")]));
    let caller = Phone::new(IpAddr::from([127, 0, 0, 84]), "5550003", "", 440);
    let other = Phone::new(IpAddr::from([127, 0, 0, 85]), "5550004", "", 440);
    is_refused(&cluster, &caller, 2, "4008");
    let stays = waits(&cluster, &other, 3, "4009");

    let left = clock.until(change);
    assert!(!left.is_zero(), "the host is too slow for this test");
    std::thread::sleep(left.saturating_sub(Duration::from_millis(1_500)));
    let leader = cluster.leader();
    cluster.kill(leader);
    println!("leader killed {} ms before the change", clock.until(change).as_millis());
    std::thread::sleep(clock.until(change));
    let begun = Instant::now();
    eventually(DEADLINE, "the hours have changed", || {
        let office = shown(&cluster, "office")?["state"] == "open";
        (office && shown(&cluster, "early")?["state"] == "closed").then_some(())
    });
    println!("change visible {} ms after the minute", begun.elapsed().as_millis());
    let call = waits(&cluster, &caller, 2, "4008");
    let late = Phone::new(IpAddr::from([127, 0, 0, 86]), "5550005", "", 440);
    is_refused(&cluster, &late, 3, "4009");
    stays.audio().forget();
    stays.wait(DEADLINE, |_| stays.audio().hears(MUSIC_HZ)).expect("an already queued caller stays queued");
    for call in [call, stays] {
        call.hang_up();
    }
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}

#[test]
fn holiday_is_kept_by_cluster_that_was_off_until_then() {
    let (thursday, mut clock) = (thursday(), None);
    let mut cluster = Cluster::start_in("basic.toml", |folder| {
        let own = Clock::showing(folder, thursday);
        let environment = own.environment().to_vec();
        clock = Some(own);
        environment
    });
    let clock = clock.expect("created during startup");
    // Hours are precomputed 15 days ahead, so this holiday is beyond the horizon. The same weekday a week earlier is
    // open.
    let far = thursday.plus(20 * DAY_S);
    let date = local(far).date();
    let holiday = format!("[[holiday]]\nhours = \"office\"\ndate = \"{date}\"\nopen = \"\"\n");
    let hours = week("office", |_| "00:00-24:00".to_owned()) + &holiday;
    apply(&cluster, &site(&cluster.site_folder(), "holiday.toml", "", &hours));
    assert_eq!(shown(&cluster, "office").expect("the hours exist")["state"], "open");
    let told = day(&cluster, &date);
    assert_eq!(told["holiday"], true, "{told:#}");
    assert_eq!(told["times"], serde_json::json!([]), "{told:#}");
    let eve = day(&cluster, &local(far.plus(DAY_S)).date());
    assert_eq!(eve["holiday"], false, "{eve:#}");
    assert_eq!(eve["spans"], serde_json::json!(["00:00-24:00"]), "{eve:#}");
    let caller = Phone::new(IpAddr::from([127, 0, 0, 84]), "5550006", "", 440);
    waits(&cluster, &caller, 1, "4008").hang_up();

    println!("killing all nodes and restarting them twenty days later");
    for node in 1..=3 {
        cluster.kill(node);
    }
    let clock = clock.moved_to(far.plus(3_600));
    let environment = clock.environment();
    let environment = environment.each_ref().map(|(name, value)| (name.as_str(), value.as_str()));
    cluster.restart_all_with(&environment);
    let begun = Instant::now();
    let row =
        eventually(DEADLINE, "the holiday applies", || shown(&cluster, "office").filter(|row| row["state"] == "closed"));
    println!("holiday applied {} ms after the last node was ready", begun.elapsed().as_millis());
    let next = row["next_change_at"].as_str().unwrap_or_default();
    let midnight = far.plus(15 * 3_600);
    assert!(next.starts_with(&midnight.text()), "{row:#}");
    let other = Phone::new(IpAddr::from([127, 0, 0, 85]), "5550007", "", 440);
    is_refused(&cluster, &other, 1, "4008");
    assert!(cluster.panics().is_empty(), "{:#?}", cluster.panics());
}
