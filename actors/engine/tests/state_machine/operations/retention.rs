//! CDR retention: every node prunes the same expired records.

use strowger_model::acd::shift::{ShiftEntry, ShiftRow};
use strowger_model::command::Command;
use strowger_model::ids::CallId;
use strowger_model::limits::{DAY_MS, RECORDS_PRUNED_PER_TICK};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::time::TimeMs;

use crate::harness::{World, site};
use crate::rows::Replica;

fn world_with_retention(days: u32) -> World {
    let mut site = site();
    site.records_days = days;
    World::with_site(site)
}

fn count(world: &World, table: Table) -> usize {
    world.replica.rows.scan(table, &[], None, usize::MAX).len()
}

/// Places calls to an unregistered extension, each of which is refused and gets a CDR immediately.
fn place_refused_calls(world: &mut World, calls: usize) {
    for _ in 0..calls {
        world.invite_at(1, "1001", "1003");
        world.now += 1;
    }
}

#[test]
fn expiry_prunes_cdrs_and_explanations_but_not_stats() {
    let mut world = world_with_retention(2);
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    let old = world.call("1002", "4008");
    world.agent_answers(old);
    world.caller_hangs_up(old);
    // Wrap-up time is counted once it ends.
    world.advance(20_000);
    let stats = (world.queue_stats("support"), count(&world, Table::Interval));
    assert_eq!(world.cdrs().len(), 1);
    let ended_at = world.cdr(old).ended_at;
    assert!(count(&world, Table::Explanation) > 0, "an agent was offered");
    world.advance(DAY_MS);
    place_refused_calls(&mut world, 1);
    world.advance(DAY_MS - 60_000);
    assert_eq!(world.cdrs().len(), 2, "nothing is pruned early");
    world.advance(120_000);
    let remaining: Vec<CallId> = world.cdrs().iter().map(|cdr| cdr.call).collect();
    assert_eq!(remaining.len(), 1);
    assert_ne!(remaining[0], old);
    assert_eq!(world.state(|state| state.meta.records_deleted_to), ended_at);
    assert_eq!(count(&world, Table::Explanation), 0);
    assert_eq!(count(&world, Table::CdrByCall), 1);
    assert_eq!(world.queue_stats("support"), stats.0);
    assert!(count(&world, Table::Interval) >= stats.1);
}

#[test]
fn cdrs_are_pruned_in_batches_across_a_restart() {
    let mut world = world_with_retention(1);
    let total = 3 * RECORDS_PRUNED_PER_TICK + 7;
    place_refused_calls(&mut world, total);
    assert_eq!(world.cdrs().len(), total);
    // After a clock jump, the backlog takes several ticks.
    world.now += 3 * DAY_MS;
    let mut remaining = vec![total];
    let mut restarted = None;
    while remaining.last() != Some(&0) {
        world.propose(Command::Tick);
        world.now += 250;
        remaining.push(world.cdrs().len());
        assert!(remaining.len() < 20, "{remaining:?}");
        if remaining.last() < Some(&total) && restarted.is_none() {
            restarted = Some((world.log.len(), Replica::restored(&world.replica.rows)));
        }
    }
    let batches = remaining.windows(2).map(|pair| pair[0] - pair[1]);
    assert!(batches.max() <= Some(RECORDS_PRUNED_PER_TICK), "{remaining:?}");
    // A node that restarted in between deletes the same records.
    let (from, mut replica) = restarted.expect("pruning took several batches");
    for (meta, batch) in &world.log[from..] {
        replica.apply(*meta, batch);
    }
    assert_eq!(replica.dump(), world.replica.dump());
    assert!(replica.rows == world.replica.rows);
}

#[test]
fn shifts_expire_with_the_records() {
    let mut world = world_with_retention(2);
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
