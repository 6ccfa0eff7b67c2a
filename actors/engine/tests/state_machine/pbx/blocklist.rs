//! The caller blocklist.

use strowger_model::call::Cause;
use strowger_model::command::{Command, Reply};
use strowger_model::limits;
use strowger_model::pbx::blocklist::{BlockRow, patterns_of};
use strowger_model::time::TimeMs;

use crate::harness::{World, caller, site, tenant};

fn block(world: &mut World, patterns: &[&str]) {
    let entry = |pattern: &&str| BlockRow {
        tenant: tenant(),
        pattern: (*pattern).to_owned(),
        reason: None,
        added_by: "admin".into(),
        added_at: TimeMs(0),
        calls: 0,
    };
    assert_eq!(world.propose(Command::Block(patterns.iter().map(entry).collect())), Reply::Done);
}

fn is_blocked(world: &mut World, from: &str) -> bool {
    world.invite_at(1, from, "4008") == Reply::CallRefused(Cause::BLOCKED)
}

#[test]
fn numbers_prefixes_and_anonymous_callers_are_rejected() {
    let mut world = World::new();
    block(&mut world, &["+4930555001", "+49900*", "anonymous", "1001"]);
    for (from, expected) in [
        ("+4930555001", true),
        ("+49305550011", false),
        ("+499001234", true),
        ("+499011234", false),
        ("via-out", true),
        ("anonymous", true),
        ("1001", false),
    ] {
        assert_eq!(is_blocked(&mut world, from), expected, "{from}");
    }
    assert_eq!(world.cdrs().len(), 3, "guests leave no CDR");
    world.propose(Command::Unblock(tenant(), "+49900*".into()));
    assert!(!is_blocked(&mut world, "+499001234"));
}

#[test]
fn withheld_number_still_matches_the_blocklist() {
    let mut from = caller("+4930555001");
    from.hidden = true;
    let patterns = patterns_of(&site(), &from);
    assert!(patterns.contains(&"anonymous".into()) && patterns.contains(&"+4930555001".into()));
}

#[test]
fn emergency_callbacks_are_never_blocked() {
    let mut site = site();
    let mut legacy = site.trunks.values().next().expect("a trunk").clone();
    legacy.may_dial_out = true;
    site.trunks.insert("legacy".into(), legacy);
    for from in ["1001", "via-legacy"] {
        let mut world = World::with_site(site.clone());
        block(&mut world, &["+49*", "anonymous"]);
        let emergency = world.call(from, "112");
        assert!(!is_blocked(&mut world, "+4930555001"));
        world.caller_hangs_up(emergency);
        world.advance(limits::EMERGENCY_CALLBACK_WINDOW_MS - 1_000);
        assert!(!is_blocked(&mut world, "+4930555002"));
        world.advance(2_000);
        assert!(is_blocked(&mut world, "+4930555003"));
    }
}
