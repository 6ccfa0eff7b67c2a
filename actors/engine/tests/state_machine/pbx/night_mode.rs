//! Night mode by feature code, with its BLF key and audit trail.

use strowger_model::command::Reply;
use strowger_model::encoding::decode_row;
use strowger_model::pbx::business_hours::NightModeSpec;
use strowger_model::ports::{RowsRead, Table};
use strowger_model::security::access::AuditRow;
use strowger_model::site::{AfterHoursAction, Target};

use crate::harness::{World, tenant};
use crate::pbx::blf::{subscribe, was_woken};
use crate::pbx::hours::{apply, open_times, override_hours, routed_queue, site_with};

const HOUR: u64 = 3_600_000;

/// The site is open from hour 1 to 4 and from hour 5 to 10 of each day. The clock starts at hour 2.
fn world_with_night_mode(is_sticky: bool) -> World {
    let mut site = site_with(AfterHoursAction::To(Target::Queue("sales".into())));
    site.hours.values_mut().next().expect("hours").night =
        NightModeSpec { code: "*280".into(), extensions: ["1001".into()].into(), is_sticky };
    let mut world = World::new();
    apply(&mut world, site, 1, vec![open_times(15)]);
    world.advance(2 * HOUR);
    world
}

fn is_blf_on(world: &World) -> bool {
    world.state(|state| state.is_feature_blf_on(&(tenant(), "*280".into())))
}

#[test]
fn only_listed_extensions_toggle_and_every_attempt_is_audited() {
    let mut world = world_with_night_mode(false);
    for (by, operation, queue) in [
        ("1002", "night mode on", "support"),
        ("1001", "night mode on", "sales"),
        ("1001", "night mode off", "support"),
    ] {
        world.call(by, "*280");
        assert_eq!(routed_queue(&mut world), queue);
        let trail = world.replica.rows.scan(Table::Audit, &[], None, usize::MAX);
        let last: AuditRow = decode_row(&trail.last().expect("an entry").1).expect("a row");
        assert_eq!((last.by, last.operation.as_str()), (format!("extension {by}"), operation));
        assert_eq!(last.refused.is_some(), by == "1002");
    }
    assert!(matches!(world.invite_at(1, "+4930123", "*280"), Reply::CallRefused(_)));
}

#[test]
fn blf_follows_feature_code_api_and_expiry() {
    let mut world = world_with_night_mode(false);
    assert_eq!(subscribe(&mut world, "key", "*280"), Reply::Done);
    assert!(was_woken(&world, "*280") && !is_blf_on(&world));
    world.invite_at(1, "1001", "*280");
    assert!(was_woken(&world, "*280") && is_blf_on(&world));
    override_hours(&mut world, None, 0);
    assert!(was_woken(&world, "*280") && !is_blf_on(&world));
    override_hours(&mut world, Some(false), 1_000);
    assert!(was_woken(&world, "*280") && is_blf_on(&world));
    world.advance(1_000);
    assert!(!is_blf_on(&world));
}

#[test]
fn night_mode_outlasts_the_next_scheduled_opening_only_if_sticky() {
    for is_sticky in [false, true] {
        let mut world = world_with_night_mode(is_sticky);
        world.call("1001", "*280");
        world.advance(4 * HOUR);
        assert_eq!(is_blf_on(&world), is_sticky);
        world.advance(18 * HOUR);
        world.call("1001", "*280");
        assert!(!is_blf_on(&world), "opened an hour early");
        world.advance(11 * HOUR);
        assert!(is_blf_on(&world), "closed as scheduled");
    }
}
