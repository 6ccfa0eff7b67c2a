//! Rehearsal with recorded agent states, shrinkage and Asterisk's logs.

use serde_json::Value;
use strowger_tests::rehearsal::Rehearsal;

fn total(report: &Value, metric: &str, field: &str) -> f64 {
    report["scenarios"][0]["totals"][metric][field].as_f64().expect("a number")
}

#[test]
fn recorded_pause_reproduces_the_recorded_service_level() {
    let files = Rehearsal::for_queue(1, 0, []);
    files.write(
        "calls.csv",
        "1800000000|1|main|NONE|ENTERQUEUE||5|1\n1800000000|1|main|SIP/a0001|CONNECT|0\n\
         1800000030|1|main|SIP/a0001|COMPLETEAGENT|0|30|1\n1800000060|NONE|main|SIP/a0001|PAUSE|\n\
         1800000070|2|main|NONE|ENTERQUEUE||6|1\n1800000110|2|main|NONE|ABANDON|1|1|40\n",
    );
    files.write(
        "states.csv",
        "agent,state,started_at,ended_at\na0001,ready,2027-01-15 07:59:00.250,2027-01-15 08:01:00.000\n\
         a0001,paused,2027-01-15 08:01:00.000,2027-01-15 09:00:00.000\n",
    );
    for (arguments, level) in [("", 1.0), ("--agent-states calls.csv", 0.5), ("--agent-states states.csv", 0.5)] {
        let report = files.report(arguments);
        assert_eq!(total(&report, "service_level", "value"), level, "{arguments}");
        assert_eq!(total(&report, "service_level", "recorded"), 0.5);
    }
}

#[test]
fn shrinkage_reduces_a_busy_agents_throughput() {
    let files = Rehearsal::for_queue(1, 0, []);
    let calls: Vec<String> = (0..200).map(|n| format!("{},240,200\n", n * 120)).collect();
    files.write("calls.csv", &format!("second,talk_s,patience_s\n{}", calls.concat()));
    let report = files.report("--shrinkage 30% --runs 3");
    let answered = report["scenarios"][0]["outcomes"]["answered"]["value"].as_f64().expect("a count");
    assert!((68.0..=73.0).contains(&answered), "{answered} of 100");
}

#[test]
#[ignore = "make test-long PART=scenarios"]
fn measured_shrinkage_reproduces_the_history() {
    let files = Rehearsal::for_queue(1, 0, []);
    let calls: Vec<String> =
        (0..40).map(|n| format!("{},10,10,{}\n", n * 900, if n % 4 == 0 { "NO ANSWER" } else { "ANSWERED" })).collect();
    files.write("calls.csv", &format!("second,wait_s,talk_s,disposition\n{}", calls.concat()));
    files.write("plan.csv", "agent,date,start,end\na0001,2027-03-01,00:00,11:00\n");
    let report = files.report("--shifts plan.csv --shrinkage-from calls.csv --runs 10");
    assert_eq!(total(&report, "abandon_rate", "recorded"), 0.25);
    assert!((total(&report, "service_level", "value") - 0.75).abs() < 0.04, "{report}");
    assert!((0.18..0.36).contains(&report["shrinkage"].as_f64().expect("a share")));
}

#[test]
fn agent_ids_are_case_insensitive_within_a_file() {
    let files = Rehearsal::for_queue(1, 0, []);
    files.write("calls.csv", "start,talk_s,patience_s\n11:00,9,5\n12:10,9,5\n");
    files.write(
        "plan.csv",
        "agent,date,start,end,activity,skill\nA0001,2027-03-01,08:00,16:00,,x\na0001,2027-03-01,12:00,12:30,lunch,\n",
    );
    files.write(
        "states.csv",
        "agent,state,start,end,skill\na0001,ready,2027-03-01 08:00,2027-03-01 12:00,x\n\
         A0001,ready,2027-03-01 12:30,2027-03-01 16:00,\n",
    );
    for arguments in ["--shifts plan.csv", "--agent-states states.csv"] {
        let report = files.report(&format!("{arguments} --runs 4"));
        assert_eq!(total(&report, "abandon_rate", "value"), 0.5, "{arguments}");
        assert!(report["warnings"].to_string().contains("ignored columns: skill"), "{report}");
    }
}

#[test]
fn recorded_transfers_get_a_warning() {
    let files = Rehearsal::for_queue(1, 0, []);
    for (calls, warning) in [
        ("start,talk_s,Answered by\n09:00,9,person\n", "does not mark transfers"),
        ("start,talk_s,transfers\n09:00,9,0\n09:01,9,2\n09:02,9,\n", "without transfer_to: 1;"),
        (
            "1800000000|1|main|NONE|ENTERQUEUE||5|1\n1800000000|1|main|SIP/a0001|CONNECT|0\n\
             1800000030|1|main|SIP/a0001|BLINDTRANSFER|200|office|0|30|1\n",
            "recorded transfers: 1;",
        ),
    ] {
        files.write("calls.csv", calls);
        let warnings = files.report("--runs 4")["warnings"].to_string();
        assert!(warnings.contains(warning), "{warnings}");
    }
}

#[test]
fn overlapping_exports_are_deduplicated() {
    let files = Rehearsal::for_queue(1, 0, []);
    files.write("calls.csv", &"Started,Call\n09:00,c1\n09:00,c2\n".repeat(2));
    let input = &files.report("--runs 4")["input"];
    assert_eq!(input["calls"], 2);
    assert_eq!(input["skipped"]["duplicate"], 2);
}

#[test]
fn cdrs_answered_before_queueing_have_no_recorded_service_level() {
    let files = Rehearsal::for_queue(1, 0, []);
    for (abandon, level) in [("0,NO ANSWER", Some(0.5)), ("40,ANSWERED", None)] {
        let cdrs = format!(
            ",5,s,in,5,SIP/t-1,SIP/1-2,Queue,main,2027-01-15 08:00:10,,,60,60,ANSWERED,BILLING\n\
             ,6,s,in,6,SIP/t-3,,Queue,main,2027-01-15 08:00:20,,,40,{abandon},BILLING\n"
        );
        files.write("calls.csv", &cdrs);
        let report = files.report("--runs 4");
        assert_eq!(report["scenarios"][0]["totals"]["service_level"]["recorded"].as_f64(), level);
        assert_eq!(report["warnings"].to_string().contains("answers before the queue"), level.is_none());
    }
}
