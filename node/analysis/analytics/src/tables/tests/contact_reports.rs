//! The standard reports on calls and agents.

use strowger_model::crm::case::{CaseChange, NewCase};
use strowger_model::ivr::announcement::{Announcement, Language};

use super::*;

#[test]
fn each_service_level_miss_has_one_cause() {
    let mut centre = Centre::new(site());
    centre.abandon("4008", 2_000, &Audio::Silence);
    centre.abandon("4008", 10_000, &Audio::Silence);
    let unstaffed = centre.abandon("4008", 90_000, &Audio::Silence);
    centre.skip_to(9);
    let world = &mut centre.0;
    world.sign_in("amy");
    let first = world.call(ANN, "4008");
    world.agent_answers(first);
    let second = world.call(BEN, "4008");
    world.advance(30_000);
    world.caller_hangs_up(first);
    world.advance(10_000);
    world.agent_answers(second);
    world.caller_hangs_up(second);
    world.advance(10_000);
    world.sign_in("bob");
    let missed = world.call(ANN, "4008");
    world.advance(25_000);
    world.agent_answers(missed);
    world.caller_hangs_up(missed);
    let counters = world.queue_stats("support");
    assert_eq!(counters.entered - counters.short_abandoned - counters.answered_in_target, 4);
    assert_eq!(
        centre.report("service-level-causes"),
        [
            format!("No agents staffed|2|50|2|50|0|{unstaffed}"),
            format!("All agents busy|1|25|0|40|9|{second}"),
            format!("Offer not answered (RONA)|1|25|0|25|9|{missed}"),
        ]
    );
}

#[test]
fn abandons_are_grouped_by_wait_time_and_prompt() {
    let mut centre = Centre::new(site());
    centre.abandon("4008", 14_900, &Audio::Prompt(AUDIO));
    centre.abandon("4008", 15_000, &Audio::Music(AUDIO));
    centre.abandon("4008", 29_000, &Audio::Say(Language::default(), Announcement::ConfirmCall));
    centre.abandon("4008", 245_000, &Audio::Music(AUDIO));
    centre.abandon("4011", 3_000, &Audio::Silence);
    centre.handle_call("amy", ANN, "order", "");
    centre.skip_to(48);
    centre.abandon("4008", 15_000, &Audio::Music(AUDIO));
    let steps = centre.report("abandonment-by-second");
    assert_eq!(steps[..3], ["0-15 s|1|1|0|0|0|25", "15-30 s|2|0|1|1|0|75", "30-45 s|0|0|0|0|0|75"]);
    assert_eq!(steps[12..], ["180+ s|1|0|0|1|0|100"]);
    assert_eq!(
        centre.report("abandonment-by-prompt"),
        [
            "support: music|2|40|130",
            "flow:rate step 1|1|20|3",
            "support: announcement|1|20|29",
            "support: greeting|1|20|14.9"
        ]
    );
}

#[test]
fn fcr_counts_repeats_for_the_same_reason_within_the_window() {
    let mut centre = Centre::new(site());
    for (hours, from, outcome) in [
        (0, ANN, "repair/leak"),
        (1, BEN, "repair/leak"),
        (2, BEN, "repair/noise"),
        (3, UNKNOWN_CALLER, "question"),
        (47, UNKNOWN_CALLER, "question"),
        // Ann calls again after exactly seven days, and Ben an hour outside that window.
        (168, ANN, "repair/leak"),
        (170, BEN, "repair/leak"),
    ] {
        centre.skip_to(hours);
        centre.handle_call("amy", from, outcome, "");
    }
    assert_eq!(centre.report("fcr-by-reason"), ["question|2|1|50|1", "repair/leak|2|1|50|0", "repair/noise|1|0|100|0"]);
    centre.crm(CrmChange::Merge("ben".into(), "ann".into()));
    assert_eq!(centre.report("fcr-by-reason")[1], "repair/leak|2|2|0|0");
}

#[test]
fn nps_and_csat_ignore_missing_and_invalid_answers() {
    let mut centre = Centre::new(site());
    for (agent, from, answers) in [
        ("amy", ANN, "score=5 nps=10"),
        ("amy", ANN, "score=4 nps=9"),
        ("amy", BEN, "score=3 nps=7"),
        ("bob", ANN, "score=9 nps=6"),
        ("bob", BEN, "score=1 nps=11"),
        ("bob", UNKNOWN_CALLER, "score=4"),
        ("bob", UNKNOWN_CALLER, ""),
    ] {
        centre.handle_call(agent, from, "question", answers);
    }
    let counters = centre.0.queue_stats("support");
    assert_eq!((counters.surveys, counters.satisfied), (5, 3));
    assert_eq!(
        centre.report("nps-and-csat"),
        ["agent amy|3|66.7|3|66.7", "agent bob|2|50|1|-100", "queue support|5|60|4|25", "segment north|2|100|3|33.3"]
    );
}

#[test]
fn call_reason_report_takes_product_from_case_call_or_purchase() {
    let mut centre = Centre::new(site());
    for purchase in ["product=old date=2020-01-01", "product=owned date=2026-09-22", "product=later date=2026-09-23"] {
        centre.add_record("purchase", &format!("customer=ann {purchase}"));
    }
    centre.handle_call("amy", ANN, "repair/leak", "");
    centre.handle_call("amy", ANN, "repair/noise", "");
    centre.handle_call("amy", ANN, "order", "product=chosen region=west");
    centre.handle_call("amy", UNKNOWN_CALLER, "question", "region=west");
    let call = Some(centre.handle_call("amy", BEN, "repair/leak", "product=chosen"));
    let case = NewCase { call, fields: fields("product=broken"), ..NewCase::new("repair".into()) };
    centre.crm(CrmChange::Case(Box::new(CaseChange::Open(case))));
    assert_eq!(
        centre.report("reasons-by-product-and-region"),
        [
            "repair|owned|north|2|40",
            "order|chosen|north|1|20",
            "question|unknown|west|1|20",
            "repair|broken|south|1|20"
        ]
    );
}

#[test]
fn purchase_is_credited_once_to_preceding_sale() {
    let mut centre = Centre::new(site());
    for purchase in [
        "date=2026-09-21 price=1000",
        "date=2026-09-22 price=100.5",
        "date=2026-09-23 price=20",
        "date=2026-09-30 price=30",
        "date=2026-10-01 price=1000",
    ] {
        centre.add_record("purchase", &format!("customer=ann {purchase}"));
    }
    centre.handle_call("amy", ANN, "order", "");
    centre.handle_call("amy", UNKNOWN_CALLER, "order", "amount=49.5");
    centre.handle_call("amy", BEN, "question", "amount=1000");
    centre.0.sign_in("amy");
    centre.act(Action::Pause { agent: "amy".into(), reason: "lunch".to_owned() });
    centre.0.advance(600_000);
    centre.sign_out("amy");
    centre.skip_to(24);
    centre.handle_call("bob", ANN, "order", "");
    centre.handle_call("bob", BEN, "order", "");
    assert_eq!(centre.report("revenue-per-agent-hour"), ["amy|2|0|150|0.3|500", "bob|2|1|50|0.2|250"]);
}

#[test]
fn trunk_channels_are_compared_with_peak_staffing() {
    let mut site = site();
    site.trunks.values_mut().for_each(|trunk| trunk.channels = 3);
    let mut centre = Centre::new(site);
    for (hours, agents) in [(1, &["amy", "bob"][..]), (5, &["dan"]), (25, &["amy", "bob", "dan"])] {
        centre.skip_to(hours);
        for agent in agents {
            centre.0.sign_in(agent);
        }
        centre.0.advance(900_000);
        agents.iter().for_each(|agent| centre.sign_out(agent));
    }
    centre.abandon("4008", 720_000, &Audio::Silence);
    assert_eq!(centre.report("trunks-per-agent"), ["2026-09-22|3|2|1.5|ok|0", "2026-09-23|3|3|1|below 1.2|0.2"]);
}
