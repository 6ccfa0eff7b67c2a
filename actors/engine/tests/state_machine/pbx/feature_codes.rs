//! Feature codes announce the resulting state, so an agent can work without a desktop.

use strowger_model::call::ConfirmationTone;
use strowger_model::call::stage::Stage;
use strowger_model::command::Reply;
use strowger_model::ivr::announcement::Language;
use strowger_model::ivr::feature_code_result::{FeatureCodeReport, ReportPhrase};
use strowger_model::site::{OutcomeRule, PauseSpec};

use crate::harness::{World, agent_key, site, tenant};

/// Amy works at 1001 and may pause for lunch. Her queue requires one of two outcomes, and its language is Chinese.
fn world() -> World {
    let mut site = site();
    site.pauses = vec![PauseSpec { reason: "lunch".to_string(), limit_ms: None, productive: false }];
    site.desktop.outcomes = vec!["order".to_string(), "complaint/late".to_string()];
    for queue in site.queues.values_mut() {
        queue.outcome = OutcomeRule::Required;
        queue.treatment.language = Language::Zh;
    }
    let mut world = World::with_site(site);
    world.register("1001", "desk", 3_600);
    world
}

/// Dials `code` from Amy's phone and returns the announced result.
fn dial_code(world: &mut World, code: &str) -> FeatureCodeReport {
    let reply = world.invite_at(1, "1001", code);
    let Reply::Call { call, .. } = reply else {
        panic!("{code}: {reply:?}");
    };
    let stage = world.row(call).stage;
    world.run();
    assert!(!world.is_live(call), "{code} hangs up after the announcement");
    match stage {
        Stage::FeatureCodeResult(report) => report,
        other => panic!("{code}: {other:?}"),
    }
}

fn name(text: &str, position: u16) -> ReportPhrase {
    ReportPhrase::Name { text: text.to_string(), position }
}

#[test]
fn feature_codes_announce_the_current_state() {
    let mut world = world();
    let table = [
        ("*14", false, vec![ReportPhrase::Refused, ReportPhrase::SignedOut]),
        ("*11", true, vec![ReportPhrase::Ready]),
        ("*13", true, vec![ReportPhrase::Paused, name("lunch", 1)]),
        ("*19", true, vec![ReportPhrase::Paused, name("lunch", 1)]),
        ("*132", false, vec![ReportPhrase::Refused, ReportPhrase::Paused, name("lunch", 1)]),
        ("*14", true, vec![ReportPhrase::Ready]),
        ("*17", false, vec![ReportPhrase::NoLastCaller]),
        ("*18", true, vec![ReportPhrase::HelpRequested]),
        ("*78", true, vec![ReportPhrase::DndOn]),
        ("*711002", true, vec![ReportPhrase::ForwardsTo, ReportPhrase::Digits("1002".to_string())]),
        ("*71777", false, vec![ReportPhrase::Refused]),
        ("*70", true, vec![ReportPhrase::ForwardsEnded]),
        ("*12", true, vec![ReportPhrase::SignedOut]),
    ];
    for (code, succeeds, phrases) in table {
        let report = dial_code(&mut world, code);
        let result = match succeeds {
            true => ConfirmationTone::Success,
            false => ConfirmationTone::Error,
        };
        assert_eq!((report.result, report.phrases), (result, phrases), "{code}");
        assert_eq!(report.language, Language::Zh);
    }
}

#[test]
fn wrap_up_can_be_completed_by_feature_codes() {
    let mut world = world();
    dial_code(&mut world, "*11");
    let call = world.call("+861062345678", "4008");
    world.agent_answers(call);
    world.advance(10_000);
    world.caller_hangs_up(call);
    let last_call = world.state(|state| state.agents[&agent_key("amy")].desktop.last.clone());
    assert_eq!(last_call.map(|last| last.number), Some("+861062345678".to_string()));
    let station = (tenant(), "1001".into());
    let last_caller = world.state(|state| state.last_caller(&station).map(str::to_string));
    assert_eq!(last_caller.as_deref(), Some("+861062345678"), "*17 dials this number");

    let wrap_up = [ReportPhrase::WrapUp, ReportPhrase::ChooseOutcome];
    assert_eq!(dial_code(&mut world, "*19").phrases, wrap_up);
    let refused = dial_code(&mut world, "*14").phrases;
    assert_eq!(refused, [ReportPhrase::Refused, ReportPhrase::WrapUp, ReportPhrase::ChooseOutcome]);
    let chosen = dial_code(&mut world, "*162").phrases;
    let late = name("complaint, late", 2);
    assert_eq!(chosen, [ReportPhrase::Outcome, late, ReportPhrase::WrapUp]);
    let waiting = world.call("+861062345679", "4008");
    assert!(world.row(waiting).is_waiting());
    let phrases = dial_code(&mut world, "*19").phrases;
    assert_eq!(phrases, [ReportPhrase::Waiting(1), ReportPhrase::WrapUp]);
    assert_eq!(dial_code(&mut world, "*14").phrases, [ReportPhrase::Ready]);
    assert_eq!(world.offered_to(waiting).as_deref(), Some("amy"));
}

#[test]
fn feature_codes_that_change_anything_are_audited() {
    let mut world = world();
    for code in ["*11", "*19", "*78", "*711002", "*71777"] {
        dial_code(&mut world, code);
    }
    let entries = crate::security::access::audit_trail(&world).into_iter();
    let entries = entries.map(|row| format!("{}: {} {} {}", row.by, row.operation, row.target, row.refused.is_none()));
    let expected = [
        "extension 1001: agent sign-in amy true",
        "extension 1001: extension dnd 1001 on true",
        "extension 1001: extension forward 1001 always 1002 true",
        "extension 1001: extension forward 1001 always 777 false",
    ];
    assert_eq!(Vec::from_iter(entries), expected);
}
