//! Undoing a lead import after other things have happened. An immediate undo is covered by `contact_model`.

use strowger_model::command::{LeadAction, LeadBatch, NewLead, NewOptOut, Reply, TaskChange};
use strowger_model::limits::{LEADS_PER_STEP, LIST_STEP_MS};
use strowger_model::outbound::task::read_opt_out;

use crate::harness::{World, tenant};
use crate::outbound::contact_rules::{account, undo_last_import};
use crate::outbound::lead_lists::{assert_dials, number};
use crate::outbound::tasks::{change, check_counts, world_with};
use crate::rows::Replica;

fn world() -> World {
    world_with(|_, spec| (spec.attempts, spec.calls_per_customer) = (1, 10))
}

fn import(world: &mut World, (list, run): (&str, u64), rows: impl IntoIterator<Item = (u32, LeadAction)>) {
    let leads = rows.into_iter().map(|(id, action)| NewLead { action, ..account(id, &[id]) }).collect();
    let batch = LeadBatch { run: Some(run), ..LeadBatch::new("check".into(), list, leads) };
    assert!(matches!(change(world, TaskChange::Import(batch)), Reply::Task(_)));
}

fn undo_first_import(world: &mut World) {
    let import = world.state(|state| state.campaigns[&(tenant(), "check".into())].imports[0].id);
    assert_eq!(change(world, TaskChange::UndoLeadImport { campaign: "check".into(), import }), Reply::Done);
    world.advance(3 * LIST_STEP_MS);
}

#[test]
fn undo_reopens_leads_but_keeps_an_opt_out_made_since() {
    let mut world = world();
    import(&mut world, ("good", 1), [1, 2, 3].map(|id| (id, LeadAction::Dial)));
    import(&mut world, ("bad", 2), [(1, LeadAction::Finish), (2, LeadAction::DoNotCall), (3, LeadAction::DoNotCall)]);
    let request = NewOptOut { number: number(3), reason: "letter".to_owned(), call: None };
    assert_eq!(change(&mut world, TaskChange::OptOut(vec![request])), Reply::Done);
    undo_last_import(&mut world, "check");
    let is_listed = [2, 3].map(|id| read_opt_out(&world.replica.rows, &tenant(), number(id)).is_some());
    assert_eq!(is_listed, [false, true]);
    assert_dials(&mut world, &[1, 2]);
}

#[test]
fn undo_keeps_what_another_list_has_confirmed() {
    let mut world = world();
    let rows = [(1, LeadAction::Finish), (2, LeadAction::DoNotCall), (3, LeadAction::Dial)];
    import(&mut world, ("monday", 1), rows);
    import(&mut world, ("tuesday", 2), rows);
    undo_first_import(&mut world);
    import(&mut world, ("wednesday", 3), [1, 2].map(|id| (id, LeadAction::Dial)));
    assert_dials(&mut world, &[3]);
}

#[test]
fn undo_does_not_forget_a_call() {
    let mut world = world();
    import(&mut world, ("monday", 1), [(1, LeadAction::Dial)]);
    assert_dials(&mut world, &[1]);
    undo_last_import(&mut world, "check");
    import(&mut world, ("monday", 2), [(1, LeadAction::Dial)]);
    assert_dials(&mut world, &[]);
}

#[test]
fn large_undo_dials_nobody_and_resumes_after_a_failover() {
    let mut world = world();
    let leads = u32::try_from(LEADS_PER_STEP).expect("a small limit") * 3;
    world.in_bulk(|world| {
        for first in (0..leads).step_by(50) {
            import(world, ("monday", 1), (first..first + 50).map(|id| (id, LeadAction::Dial)));
        }
    });
    let import = world.state(|state| state.campaigns[&(tenant(), "check".into())].imports[0].id);
    assert_eq!(change(&mut world, TaskChange::UndoLeadImport { campaign: "check".into(), import }), Reply::Done);
    assert!(check_counts(&world).total() > 0, "the undo is batched");
    world.replica = Replica::restored(&world.replica.rows);
    assert_dials(&mut world, &[]);
    world.advance(20 * LIST_STEP_MS);
    assert_eq!(check_counts(&world).total(), 0);
}
