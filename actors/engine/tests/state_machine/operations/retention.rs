//! CDR retention: every node prunes the same expired records.

use strowger_model::acd::shift::{ShiftEntry, ShiftRow};
use strowger_model::command::Command;
use strowger_model::ids::CallId;
use strowger_model::limits::{DAY_MS, RECORDS_PRUNED_PER_TICK};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::time::TimeMs;

use crate::harness::{World, site};
use crate::rows::Copy;

fn kept_for(days: u32) -> World {
    let mut site = site();
    site.records_days = days;
    World::with_site(site)
}

fn count(world: &World, table: Table) -> usize {
    world.copy.rows.scan(table, &[], None, usize::MAX).len()
}

/// Places calls to an unregistered extension, each of which is refused and gets a CDR immediately.
fn refused(world: &mut World, number: usize) {
    for _ in 0..number {
        world.invite_at(1, "1001", "1003");
        world.now += 1;
    }
}

#[test]
fn old_records_go_with_their_explanations_and_figures_stay() {
    let mut world = kept_for(2);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    let old = world.call("1002", "4008");
    world.agent_answers(old);
    world.leaves(old);
    // Wrap-up time is counted once it ends.
    world.advance(20_000);
    let figures = (world.figure("support"), count(&world, Table::Interval));
    assert_eq!(world.cdrs().len(), 1);
    let ended_at = world.cdr(old).ended_at;
    assert!(count(&world, Table::Explanation) > 0, "an agent was offered");
    world.advance(DAY_MS);
    refused(&mut world, 1);
    world.advance(DAY_MS - 60_000);
    assert_eq!(world.cdrs().len(), 2, "nothing is pruned early");
    world.advance(120_000);
    let left: Vec<CallId> = world.cdrs().iter().map(|cdr| cdr.call).collect();
    assert_eq!(left.len(), 1);
    assert_ne!(left[0], old);
    assert_eq!(world.state(|state| state.meta.records_deleted_to), ended_at);
    assert_eq!(count(&world, Table::Explanation), 0);
    assert_eq!(count(&world, Table::CdrByCall), 1);
    assert_eq!(world.figure("support"), figures.0);
    assert!(count(&world, Table::Interval) >= figures.1);
}

#[test]
fn many_old_records_go_in_portions_even_across_a_restart() {
    let mut world = kept_for(1);
    let heap = 3 * RECORDS_PRUNED_PER_TICK + 7;
    refused(&mut world, heap);
    assert_eq!(world.cdrs().len(), heap);
    // After a clock jump, the backlog takes several ticks.
    world.now += 3 * DAY_MS;
    let mut left = vec![heap];
    let mut restarted = None;
    while left.last() != Some(&0) {
        world.propose(Command::Tick);
        world.now += 250;
        left.push(world.cdrs().len());
        assert!(left.len() < 20, "{left:?}");
        if left.last() < Some(&heap) && restarted.is_none() {
            restarted = Some((world.log.len(), Copy::restored(&world.copy.rows)));
        }
    }
    let portions = left.windows(2).map(|pair| pair[0] - pair[1]);
    assert!(portions.max() <= Some(RECORDS_PRUNED_PER_TICK), "{left:?}");
    // A node that restarted in between deletes the same records.
    let (from, mut copy) = restarted.expect("pruning took several batches");
    for (meta, batch) in &world.log[from..] {
        copy.apply(*meta, batch);
    }
    assert_eq!(copy.words(), world.copy.words());
    assert!(copy.rows == world.copy.rows);
}

#[test]
fn shifts_expire_with_the_records() {
    let mut world = kept_for(2);
    let today = u32::try_from(world.now / DAY_MS).expect("a day");
    let shift = |day: u32| {
        let start = TimeMs(u64::from(day) * DAY_MS);
        let entries = vec![ShiftEntry { start, end: start.plus(DAY_MS / 3), activity: None }];
        ShiftRow { tenant: site().tenant, agent: "amy".into(), day, entries }
    };
    world.propose(Command::Shifts(vec![shift(today - 3), shift(today), shift(today + 9)]));
    assert_eq!(count(&world, Table::Shift), 3);
    world.advance(DAY_MS + DAY_MS / 24);
    assert_eq!(count(&world, Table::Shift), 2);
}
