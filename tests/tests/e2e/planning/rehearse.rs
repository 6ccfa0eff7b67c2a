//! Checks the `strowgerd rehearse` simulator against outcomes computed in advance and against the Erlang A model.

use serde_json::{Value, json};
use strowger_tests::binaries::run;
use strowger_tests::rehearsal::{Rehearsal, estimate};

const SITE: &str = include_str!("../../../sites/rehearsal.toml");
/// Four calls in quick succession: the second caller waits 100 s, the third abandons, and the fourth is blocked because
/// no trunk channel is free.
const BURST: &str = "start,queue,talk_s,patience_s\n09:00:00,sales,100,999\n09:00:10,sales,50,999\n\
    09:00:20,sales,50,30\n09:00:30,sales,50,999\n";
const BLENDED: &str = "[[campaign]]\nname = 'sell'\nqueue = 'sales'\nhours = 'office'\npace = 'PACE'\n\
    [[chat]]\nname = 'web'\nqueue = 'sales'\norigins = ['https://shop.example']\n";

/// The scenario's outcome counts, omitting those that are zero.
fn outcomes(scenario: &Value) -> Value {
    let entries = scenario["outcomes"].as_object().expect("outcomes").iter();
    let counts = entries.map(|(name, metric)| (name.clone(), metric["value"].as_f64().expect("a count") as u64));
    counts.filter(|(_, count)| *count > 0).collect()
}

#[test]
fn wait_times_reflect_talk_and_wrap_up_per_site() {
    let files = Rehearsal::new(SITE, BURST);
    files.write("other.toml", &SITE.replace("wrap_s = 10", "wrap_s = 30"));
    let scenarios = &files.report("--compare other.toml")["scenarios"];
    assert_eq!(outcomes(&scenarios[0]), json!({"answered": 2, "abandoned": 1, "blocked": 1}));
    assert_eq!(scenarios[0]["totals"]["wait_max_s"]["value"], 100.0);
    assert_eq!(scenarios[1]["totals"]["asa_s"]["difference"]["value"], 10.0);
}

/// Reading a site also runs its flow tests.
#[test]
fn sample_sites_carry_their_calls() {
    let sample = |name: &str| strowger_tests::doc_steps::page(&format!("examples/{name}.toml"));
    let peak = format!("start,queue,talk_s,patience_s\n{}", "09:00:00,sales,5,999\n".repeat(125));
    for (name, channels) in [("two-e1", 60), ("four-e1", 120)] {
        let scenario = &Rehearsal::new(&sample(name), &peak).report("--runs 1")["scenarios"][0];
        assert_eq!(outcomes(scenario), json!({"answered": channels, "blocked": 125 - channels}));
    }
    let clients = ["restaurant", "air-tickets", "water", "car-repair"];
    let calls = format!("start,queue\n{}", clients.map(|client| format!("09:00:00,{client}\n")).concat());
    let report = Rehearsal::new(&sample("service-platform"), &calls).report("--runs 1");
    assert_eq!(
        clients.map(|client| report["scenarios"][0]["queues"][client]["offered"]["value"].as_f64()),
        [Some(1.0); 4]
    );
}

#[test]
fn callbacks_are_dialled_and_answered() {
    let scenario = &Rehearsal::new(SITE, BURST).report("--callback-percent 100")["scenarios"][0];
    assert_eq!(outcomes(scenario), json!({"answered": 1, "callback": 3}));
    assert_eq!(scenario["intervals"][0]["answered"], 4.0);
}

#[test]
fn shift_plan_matches_agents_by_extension_or_ignoring_case() {
    let calls = "start,queue,talk_s\n09:00:00,sales,20\n09:01:00,support,20\n";
    let files = Rehearsal::new(SITE, calls);
    let plan = "agent,date,start,end\nAmy,2027-03-01,08:00,16:00\n1002,2027-03-01,08:00,16:00\n";
    files.write("plan.csv", plan);
    let report = files.report("--shifts plan.csv --runs 1");
    assert_eq!(outcomes(&report["scenarios"][0]), json!({"answered": 2}));
}

fn total(scenario: &Value, metric: &str) -> f64 {
    scenario["totals"][metric]["value"].as_f64().expect(metric)
}

#[test]
fn transfers_split_the_talk_time_between_two_queues() {
    // Bob is busy until 09:01:40, so the transferred caller waits.
    let calls = "start,to,queue,talk_s,patience_s,transfer_to\n09:00:00,,support,100,999,\n09:00:30,4001,,60,999,";
    for (column, option) in [("support", ""), ("", "--transfer sales:support=100")] {
        let scenario = &Rehearsal::new(SITE, &format!("{calls}{column}\n")).report(option)["scenarios"][0];
        assert_eq!(outcomes(scenario), json!({"answered": 2}));
        assert_eq!((total(scenario, "transfers"), total(scenario, "offered")), (1.0, 3.0));
        assert_eq!(scenario["queues"]["sales"]["aht_s"]["value"], 40.0);
    }
}

#[test]
fn abandoned_and_blocked_callers_redial() {
    let scenario = &Rehearsal::new(SITE, BURST).report("--redial-percent 100 --redial-after 1h")["scenarios"][0];
    assert_eq!(outcomes(scenario), json!({"answered": 2, "abandoned": 1, "blocked": 1}));
    assert!(total(scenario, "redials") >= 2.0 && total(scenario, "offered") >= 5.0, "{scenario}");
}

#[test]
fn blended_work_delays_callers_and_unspecified_load_gives_a_warning() {
    let rows: String = (0..10).map(|n| format!("09:{:02}:00,sales,20,999\n", n * 3)).collect();
    let files = Rehearsal::new(SITE, &format!("start,queue,talk_s,patience_s\n{rows}"));
    for (mode, option, metric, warning) in [
        ("predictive", "--leads sell=50", "campaign_connects", "--chats: web"),
        ("progressive", "--leads sell=50", "campaign_connects", "--chats: web"),
        ("preview", "--leads sell=50", "campaign_connects", "--chats: web"),
        ("preview", "--chats web=8", "chats_answered", "--leads: sell"),
    ] {
        files.write("other.toml", &format!("{SITE}{}", BLENDED.replace("PACE", mode)));
        let report = files.report(&format!("--compare other.toml --runs 1 {option}"));
        let [plain, blended] = [0_usize, 1].map(|index| &report["scenarios"][index]);
        assert_eq!((total(plain, metric), total(plain, "asa_s")), (0.0, 0.0));
        assert!(total(blended, metric) > 1.0 && total(blended, "asa_s") > 0.0, "{mode} {option}: {report}");
        assert!(report["warnings"].to_string().contains(warning), "{report}");
    }
}

#[test]
fn run_count_is_raised_to_yield_a_confidence_interval() {
    for (files, runs) in [(Rehearsal::new(SITE, BURST), 4), (Rehearsal::for_queue(1, 0, [5.0; 2]), 3)] {
        let report = files.report("--runs 1");
        assert_eq!(report["runs"], runs);
        assert!(estimate(&report["scenarios"][0]["totals"]["aht_s"])[1] > 0.0, "{report}");
    }
}

#[test]
fn higher_priority_caller_is_answered_first() {
    let calls = "second,priority,talk_s,patience_s\n0,0,100,999\n10,0,50,999\n20,60,50,999\n";
    let report = Rehearsal::new(SITE, calls).report("");
    assert_eq!(report["scenarios"][0]["totals"]["wait_max_s"]["value"], 160.0);
}

#[test]
fn every_row_of_a_cdr_export_is_accounted_for() {
    let calls = "Started;To;Result;Waited (s);Talked (s);Queue;Ended;Direction;dtmf\n\
        2027-03-01 07:00:00;4000;answered;0;60;sales;;in;\n\
        2027-03-01 09:00:00;4000;answered;0;60;support;;in;\n\
        2027-03-01 10:00:00;4000;self_service;;0;;2027-03-01 10:00:40;in;\n\
        2027-03-01 11:00:00;4000;answered;;60;;;in;3\n\
        2027-03-01 12:00:00;<b>未知;rejected;;0;;;in;\n\
        2027-03-01 13:00:00;030123456;answered;;60;;;out;\n\
        2027-03-29 08:00:01;4000;abandoned;30;0;support;;in;2 1234#\n";
    let files = Rehearsal::new(SITE, calls);
    let report = files.report("--runs 1");
    assert_eq!(report["input"]["skipped"], json!({"outbound": 1}));
    let expected = json!({"voicemail": 1, "answered": 2, "ivr": 1, "answered_elsewhere": 1, "rejected": 1});
    assert_eq!(outcomes(&report["scenarios"][0]), expected);
    assert_eq!(report["scenarios"][0]["queues"]["support"]["offered"]["value"], 2.0);
    let page = std::fs::read_to_string(files.0.path().join("rehearsal.html")).expect("the report");
    assert!(page.contains("&lt;b&gt;未知") && page.contains("<svg"), "{page}");
}

#[test]
fn calls_survive_node_failure_but_not_trunk_or_quorum_loss() {
    let files = Rehearsal::new(SITE, BURST);
    let scenarios = &files.report("--ring 5s --fail node:1@09:00:02+1m")["scenarios"];
    assert_eq!(outcomes(&scenarios[1]), outcomes(&scenarios[0]));
    assert_eq!(scenarios[1]["totals"]["failed_over"]["value"], 1.0);
    assert_eq!(scenarios[1]["totals"]["asa_s"]["difference"]["value"], 2.0, "the call is offered to the agent again");
    for failure in ["--fail trunk:telco@09:00:15+10s", "--nodes 1 --fail node:1@09:00:15+10s"] {
        let scenario = &files.report(failure)["scenarios"][1];
        assert_eq!(outcomes(scenario), json!({"dropped": 2, "blocked": 1, "answered": 1}), "{failure}");
    }
    assert_eq!(outcomes(&files.report("--chaos --runs 1")["scenarios"][4]), json!({"blocked": 4}));
}

#[test]
fn a_partition_loses_arrivals_until_it_is_detected_and_a_slow_disk_none() {
    // The first and the fourth call arrive at node 1.
    let calls = "start,queue,talk_s\n09:00:00,sales,60\n09:00:01,support,1\n09:00:20,support,1\n09:00:40,support,1\n";
    let files = Rehearsal::new(SITE, calls);
    for (failure, expected) in [
        ("partition:1@09:00:39+1m", json!({"answered": 3, "blocked": 1})),
        ("partition:1@09:00:38+1m", json!({"answered": 4})),
        ("disk:1@09:00:39+1m", json!({"answered": 4})),
    ] {
        let scenario = &files.report(&format!("--fail {failure}"))["scenarios"][1];
        assert_eq!(outcomes(scenario), expected, "{failure}");
        assert!(total(scenario, "failed_over") >= 1.0, "{failure}");
    }
}

#[test]
fn shift_plan_comparison_is_deterministic_per_seed() {
    let files = Rehearsal::for_queue(3, 0, [40.0; 2]);
    files.write("shifts.csv", "agent,date,start,end\na0001,2027-03-01,00:00,02:00\na0002,2027-03-01,00:30,01:00\n");
    let [report, same_seed, other_seed] =
        [7, 7, 8].map(|seed| files.report(&format!("--compare shifts.csv --runs 5 --seed {seed}")));
    assert_eq!(report, same_seed);
    assert_ne!(report["hash"], other_seed["hash"]);
    let totals = &report["scenarios"][1]["totals"];
    assert_eq!(estimate(&totals["offered"]), [80.0, 0.0]);
    assert!((2.5..2.7).contains(&estimate(&totals["agent_hours"])[0]), "{totals}");
    let [difference, margin] = estimate(&totals["service_level"]["difference"]);
    assert!(difference + margin < -0.2, "{totals}");
}

#[test]
fn exponential_traffic_agrees_with_erlang_a() {
    let report = Rehearsal::for_queue(2, 0, [120.0; 3]).report("--talk 60s --patience 60s --runs 6");
    let totals = &report["scenarios"][0]["totals"];
    // When mean talk time equals mean patience, the number of calls in the system is Poisson distributed, here with a
    // mean of 2.
    let p_empty = (-2.0_f64).exp();
    for (name, expected) in
        [("wait_probability", 1.0 - 3.0 * p_empty), ("abandon_rate", 2.0 * p_empty), ("mean_wait_s", 120.0 * p_empty)]
    {
        let [value, margin] = estimate(&totals[name]);
        assert!((value - expected).abs() <= margin.min(expected / 5.0), "{name}: {value} ± {margin}");
    }
}

#[test]
fn invalid_input_is_rejected_with_its_location() {
    for (calls, arguments, exit, message) in [
        ("queue,talk_s\nsales,1\n", "", 5, "calls.csv:1: missing column start"),
        ("second,talk_s\n1,60\n2,-5\n", "", 5, "calls.csv:3: invalid talk_s \"-5\""),
        ("start,talk_s\nsoon,60\n", "", 5, "calls.csv:2: invalid start"),
        ("second,talk_s\n", "", 5, "no inbound calls"),
        ("second,talk_s\n1,1\n99999999,1\n", "", 5, "more than 400 days"),
        (BURST, "--fail trunk:x@09:00", 2, "node:3, trunk:telco"),
        (BURST, "--fail node:1@12:00", 2, "the calls arrive from"),
        ("start,talk_s\n46461.375,60\n", "", 5, "serial date"),
        (BURST, "--to billing", 2, "sales, support"),
        (BURST, "--html calls.csv", 2, "names an input file"),
        (BURST, "--html missing/report.html", 1, "SW0931"),
    ] {
        let (code, _, err) = run(&mut Rehearsal::new(SITE, calls).command(arguments));
        assert!(code == exit && err.contains(message), "{message}: exit {code}, {err}");
    }
}
