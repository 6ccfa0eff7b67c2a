//! Wrong system clocks delete no data, stall no timer, and are reported consistently by every node.

use std::net::IpAddr;
use std::time::Instant;

use serde_json::Value;
use strowger_tests::clock::{FakeClock, UtcTime};
use strowger_tests::cluster::Cluster;
use strowger_tests::phone::Phone;
use strowger_tests::poll::{DEADLINE, eventually};

const YEAR_S: u64 = 365 * 86_400;

/// Places a call, runs `during` while it is connected, checks its talk time, and returns its CDR.
fn place_call(cluster: &Cluster, during: impl FnOnce()) -> Value {
    let existing = eventually(DEADLINE, "the CDRs are listed", || cluster.api(1).cdrs());
    let phone =
        |host, extension| Phone::new(IpAddr::from([127, 0, 0, host]), extension, &cluster.password(extension), 440);
    let (caller, callee) = (phone(85, "1001"), phone(86, "1002"));
    eventually(DEADLINE, "the phone registers", || {
        callee.register(cluster.service(0), 120).filter(|status| *status == 200)
    });
    let dialled_at = Instant::now();
    let call = caller.call(cluster.service(0), "1002");
    let callee_leg = callee.incoming(0, DEADLINE).expect("it rings");
    callee_leg.answer();
    assert!(call.answered(DEADLINE), "{:?}", call.view());
    let answered_at = Instant::now();
    during();
    call.audio().clear_samples();
    call.wait(DEADLINE, |_| call.audio().detects_tone(440)).expect("audio");
    let min_talk_ms = answered_at.elapsed().mul_f64(0.9).as_millis();
    call.hang_up();
    callee_leg.ended(DEADLINE).expect("the BYE arrives");
    let cdr = eventually(DEADLINE, "the CDR is written", || {
        cluster.api(1).cdrs()?.into_iter().find(|cdr| existing.iter().all(|old| old["id"] != cdr["id"]))
    });
    let talk_ms = u128::from(cdr["talk_ms"].as_u64().expect("a duration"));
    assert!((min_talk_ms..dialled_at.elapsed().as_millis() + 1_000).contains(&talk_ms), "{cdr}");
    callee.register(cluster.service(0), 0);
    cdr
}

fn assert_end_time(cdr: &Value, ahead_s: u64) {
    let now = UtcTime::now().plus(ahead_s);
    let window = UtcTime { secs: now.secs - 60 }.to_rfc3339()..now.plus(60).to_rfc3339();
    assert!(window.contains(&cdr["ended_at"].as_str().expect("a time").to_owned()), "{cdr}");
}

/// Waits until a node lists exactly this many alarms with a code.
fn wait_for_alarms(cluster: &Cluster, node: u64, code: &str, count: usize) -> Vec<Value> {
    eventually(DEADLINE, &format!("node {node} lists {count} {code} alarms"), || {
        let mut alarms = cluster.api(node).list("/v1/alarms")?;
        alarms.retain(|alarm| alarm["code"] == code);
        (alarms.len() == count).then_some(alarms)
    })
}

fn check_power_cuts(count: usize) {
    let mut cluster = Cluster::start("basic.toml");
    let [preload, ..] = FakeClock::real(&cluster.site_dir()).environment();
    place_call(&cluster, || {});
    for (cut, skew_s) in (0..count).zip(["31536000", "-17280000", "7200", "17280000", "-7200"].iter().cycle()) {
        // The previous leader is the most likely to be elected again.
        let skewed = cluster.leader();
        for node in 1..=3 {
            cluster.kill(node);
        }
        let environment = [("LD_PRELOAD", preload.1.as_str()), ("CLOCK_AHEAD_S", *skew_s)];
        cluster.restart_each_with(|node| if node == skewed { &environment[..] } else { &[] });
        for node in 1..=3 {
            let skew = wait_for_alarms(&cluster, node, "SW0611", 1);
            assert!(skew[0].to_string().contains(&format!("node_{skewed}")), "{skew:?}");
            wait_for_alarms(&cluster, node, "SW0450", 0);
        }
        assert_end_time(&place_call(&cluster, || {}), 0);
        assert_eq!(cluster.api(1).cdrs().map(|cdrs| cdrs.len()), Some(cut + 2));
    }
    let (code, report, _) = cluster.command(&["doctor"]);
    assert!(code == 1 && report.contains("the system clock is"), "{report}");
}

#[test]
fn one_wrong_clock_after_a_power_cut_changes_nothing() {
    check_power_cuts(1);
}

#[test]
#[ignore = "make test-long PART=failover"]
fn twenty_power_cuts_with_one_wrong_clock_lose_nothing() {
    check_power_cuts(20);
}

#[test]
fn clocks_that_all_go_back_raise_an_alarm_until_corrected() {
    let mut cluster = Cluster::single("basic.toml");
    let [preload, ..] = FakeClock::real(&cluster.site_dir()).environment();
    cluster.kill(1);
    cluster.restart_with(1, &[("LD_PRELOAD", preload.1.as_str()), ("CLOCK_AHEAD_S", "-864000")]);
    let alarm = wait_for_alarms(&cluster, 1, "SW0450", 1).remove(0);
    assert!(alarm["what"].as_str().is_some_and(|what| what.contains("behind")), "{alarm}");
    let (code, report, _) = cluster.command(&["doctor"]);
    assert!(code == 1 && report.contains("last confirmed date"), "{report}");
    cluster.kill(1);
    cluster.restart(1);
    wait_for_alarms(&cluster, 1, "SW0450", 0);
}

#[test]
fn single_node_clock_jump_deletes_nothing_until_confirmed() {
    let mut clock = None;
    let cluster =
        Cluster::sized_with_env(1, "basic.toml", |dir| clock.insert(FakeClock::real(dir)).environment().to_vec());
    let clock = clock.expect("set during start-up");
    let set_ahead = |years: usize| {
        clock.jump(cluster.pid(1), years * 365 * 24);
        wait_for_alarms(&cluster, 1, "SW0450", years);
    };
    place_call(&cluster, || {});
    assert_end_time(&place_call(&cluster, || set_ahead(1)), YEAR_S);
    let (code, _, error) = cluster.command(&["clock", "confirm", &UtcTime::now().date()]);
    assert!(code != 0 && error.contains("the cluster's date is"), "{error}");
    assert_end_time(&place_call(&cluster, || set_ahead(0)), 0);
    let tomorrow = UtcTime::now().plus(86_400).to_rfc3339();
    for (bound, count) in [("to", 2), ("from", 1)] {
        let found = cluster.command_list(&["cdr", "list", &format!("--{bound}={tomorrow}Z")]);
        assert_eq!(found.len(), count, "--{bound}: {found:?}");
    }

    set_ahead(1);
    assert_eq!(cluster.api(1).cdrs().map(|cdrs| cdrs.len()), Some(3));
    confirm_date(&cluster, YEAR_S);
    wait_for_alarms(&cluster, 1, "SW0450", 0);
    eventually(DEADLINE, "the CDRs expire", || cluster.api(1).cdrs().filter(Vec::is_empty));
}

/// Confirms the date of clocks that are `ahead_s` ahead, once cluster time has followed them.
pub fn confirm_date(cluster: &Cluster, ahead_s: u64) {
    wait_for_alarms(cluster, 1, "SW0450", 1);
    // The site's time zone may be a day away from UTC.
    let mut dates = [ahead_s, ahead_s + 86_400, ahead_s - 86_400].into_iter().map(|s| UtcTime::now().plus(s).date());
    assert!(dates.any(|date| cluster.command(&["clock", "confirm", &date]).0 == 0));
}
