//! IVR campaigns over SIP: AMD, survey answers, opt-out, reminders and a node failure.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use serde_json::{Value, json};
use strowger_tests::cluster::{Cluster, GREETING_HZ, MUSIC_HZ};
use strowger_tests::phone::{Call, Phone, Policy};
use strowger_tests::poll::{DEADLINE, eventually};

use crate::failover::reinvite::{assert_tone, auto_answer};

pub(crate) fn run(cluster: &Cluster, arguments: &[&str]) -> Value {
    let (code, out, error) = cluster.command(&[arguments, &["--json"][..]].concat());
    assert_eq!(code, 0, "{arguments:?}: {error}");
    serde_json::from_str(&out).expect("JSON")
}

pub(crate) fn wait_for_task(cluster: &Cluster, number: &str, predicate: impl Fn(&Value) -> bool) -> Value {
    eventually(DEADLINE, &format!("the task for {number} advances"), || {
        cluster.command_list(&["task", "list", "--number", number]).pop().filter(&predicate)
    })
}

/// Adds the campaign `news`, which is always open, and imports its list.
pub(crate) fn start_text_campaign(cluster: &Cluster, settings: &[&str], list: &str) {
    let days = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"].map(|day| format!("{day}=00:00-24:00"));
    let days: Vec<&str> = days.iter().map(String::as_str).collect();
    run(cluster, &[&["site", "add", "hours", "always"][..], &days[..]].concat());
    run(cluster, &[&["site", "add", "campaign", "news", "hours=always", "text=Hello {name}"][..], settings].concat());
    let file = cluster.site_dir().join("list.csv");
    std::fs::write(&file, list).expect("writable");
    run(cluster, &["task", "import", "news", file.to_str().expect("UTF-8")]);
}

/// The carrier's gateway. AMD detects its 1 kHz tone as a voicemail beep.
fn gateway() -> Phone {
    Phone::at(SocketAddr::from(([127, 0, 0, 52], 5_070)), "carrier", "", 1_000)
}

fn dial(cluster: &Cluster, gateway: &Phone, number: &str, is_silent: bool) -> Call {
    let before = gateway.calls().len();
    run(cluster, &["task", "add", "poll", "--number", number]);
    let call = gateway.incoming(before, DEADLINE).expect("the campaign dials");
    call.audio().set_muted(is_silent);
    call.audio().watch_for(GREETING_HZ);
    call.answer();
    call
}

#[test]
fn survey_collects_answers_and_leaves_voicemail() {
    let cluster = Cluster::single("agentless.toml");
    let gateway = gateway();
    gateway.set_policy(Policy::Ring);
    let machine = dial(&cluster, &gateway, "+493062340001", false);
    let respondent = dial(&cluster, &gateway, "+493062340002", true);
    let opt_out = dial(&cluster, &gateway, "+493062340003", true);
    for (call, digit) in [(&respondent, "5"), (&opt_out, "9")] {
        assert_tone(call, MUSIC_HZ, "the callee");
        call.audio().send_dtmf(digit);
    }
    assert!(machine.audio().watched_at().is_none(), "the message waits for the end of the beep");
    machine.audio().set_muted(true);
    respondent.audio().set_muted(false);
    eventually(DEADLINE, "the comment is being recorded", || cluster.command_list(&["recording", "list"]).pop());
    respondent.audio().reset();
    eventually(DEADLINE, "the respondent has spoken for 2 s", || {
        (respondent.audio().counts().sent > 100).then_some(())
    });
    respondent.hang_up();

    let done = |number| wait_for_task(&cluster, number, |task| task["state"] == "done");
    assert_eq!(done("+493062340001")["note"], "left a voicemail");
    assert!(machine.audio().watched_at().is_some());
    let response = &done("+493062340002")["response"];
    assert_eq!(response["answers"]["score"], "5");
    assert_eq!(response["answers"]["comment"], cluster.command_list(&["recording", "list"])[0]["id"]);
    assert_eq!(cluster.command_list(&["dnc", "list"])[0]["number"], "+493062340003");
    let results = run(&cluster, &["campaign", "results", "poll"]);
    assert_eq!(results["amd"], json!({"machine": 1, "unknown": 2}));
    assert_eq!(results["conversion"], json!({"percent": 50.0, "low": 9.45, "high": 90.55}));

    let file = cluster.site_dir().join("list.csv");
    let path = file.to_str().expect("UTF-8");
    run(&cluster, &["task", "export", path, "poll"]);
    let export = std::fs::read_to_string(&file).expect("the export").replace('"', "");
    assert!(export.contains(",comment,score") && export.contains(",yes,complete,,rec"), "{export}");
    std::fs::write(&file, "Phone,Appointment,Doctor\n+493062340004,2020-01-01 09:00,王医生\n").expect("writable");
    let (code, out, error) = cluster.command(&["task", "import", "reminder", path]);
    assert!(code == 1 && format!("{out}{error}").contains("in the future"), "{out}{error}");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn leader_failure_causes_no_duplicate_calls() {
    let mut cluster = Cluster::start("agentless.toml");
    let gateway = gateway();
    auto_answer(&gateway);
    run(&cluster, &["site", "set", "campaign.reminder.remind_s="]);
    let file = cluster.site_dir().join("list.csv");
    std::fs::write(&file, (10..70).map(|n| format!("+4930623400{n}\n")).collect::<String>()).expect("writable");
    run(&cluster, &["task", "import", "reminder", file.to_str().expect("UTF-8")]);
    gateway.incoming(15, DEADLINE).expect("the campaign dials");
    cluster.kill(cluster.leader());
    let campaign = eventually(DEADLINE, "the list is exhausted", || {
        let campaign = cluster.any_api().get("/v1/campaigns/reminder").ok()?.json;
        (campaign["due"] == 0 && campaign["dialling"] == 0).then_some(campaign)
    });
    let dialled: BTreeSet<String> = gateway.calls().iter().map(|call| call.peer_message().user("To")).collect();
    assert_eq!(dialled.len(), gateway.calls().len());
    let count = |name: &str| campaign[name].as_u64().expect("a count");
    assert!(count("done") + count("again") == 60 && count("reached") >= 50, "{campaign}");
}
