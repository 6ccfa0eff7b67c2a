//! Lead lists: dialling order, reimports, recycling, expiry, deletion and erasure.

use strowger_model::call::Cause;
use strowger_model::command::{
    LeadAction, LeadBatch, LeadsImported, ListChange, ListExpiry, ListSettings, NewLead, Rejection, Reply, TaskChange,
    TaskReply,
};
use strowger_model::limits::{LEADS_PER_STEP, LIST_STEP_MS};
use strowger_model::number::E164;
use strowger_model::outbound::lead::id_hash;
use strowger_model::outbound::list::{LeadList, RecycleFilter, read_lists};
use strowger_model::outbound::task::read_opt_out;
use strowger_model::pbx::business_hours::{HoursSpec, Span};

use crate::crm::erasure;
use crate::harness::{World, tenant};
use crate::outbound::tasks::{
    add, answer_agent_leg, change, check_counts, complete_call, customer_leg, new_task, set_outcome, task, world_with,
};
use crate::rows::Replica;

fn world() -> World {
    world_with(|_, spec| (spec.attempts, spec.calls_per_customer) = (1, 10))
}

pub fn number(n: u32) -> E164 {
    format!("+86106234{n:04}").parse().expect("a number")
}

pub fn lead(id: &str, numbers: &[u32]) -> NewLead {
    let mut new = NewLead::from(new_task(&number(numbers[0]).to_string()));
    new.lead.alternates = numbers[1..].iter().copied().map(number).collect();
    new.lead.id_hash = (!id.is_empty()).then(|| id_hash(id));
    new.lead.columns = vec![("city".to_owned(), "Springfield".to_owned())];
    new
}

pub fn lead_with_action(action: LeadAction, id: &str, numbers: &[u32]) -> NewLead {
    NewLead { action, ..lead(id, numbers) }
}

pub fn import(world: &mut World, name: &str, leads: impl IntoIterator<Item = NewLead>) -> LeadsImported {
    let batch = LeadBatch::new("check".into(), name, Vec::from_iter(leads));
    match change(world, TaskChange::Import(batch)) {
        Reply::Task(TaskReply::Imported(imported)) => *imported,
        other => panic!("{other:?}"),
    }
}

pub fn lists(world: &World) -> Vec<LeadList> {
    read_lists(&world.replica.rows, &tenant(), &"check".into())
}

pub fn change_list(world: &mut World, index: usize, operation: ListChange) {
    let (_, campaign, list) = lists(world)[index].list_key();
    assert_eq!(change(world, TaskChange::ChangeList { campaign, list, change: operation }), Reply::Done);
    check_counts(world);
}

pub fn settings_change(edit: impl FnOnce(&mut ListSettings)) -> ListChange {
    let mut settings = ListSettings::default();
    edit(&mut settings);
    ListChange::Set(settings)
}

pub fn recycle(results: &str) -> ListChange {
    ListChange::Recycle(RecycleFilter {
        results: results.split(' ').map(str::to_owned).collect(),
        ..RecycleFilter::default()
    })
}

/// Dials every due lead, ending each call as busy, and asserts the order.
#[track_caller]
pub fn assert_dials(world: &mut World, expected: &[u32]) {
    let mut dialled = Vec::new();
    loop {
        let next = TaskChange::Next { agent: "amy".into(), campaign: None, is_auto_dialled: false };
        let (id, call) = match change(world, next) {
            Reply::Task(TaskReply::Started { task, call }) => (task, call),
            Reply::Refused(Rejection::NoTaskDue(_)) => break,
            other => panic!("{other:?}"),
        };
        dialled.extend(task(world, id).attempts.last().map(|last| last.number));
        answer_agent_leg(world, call, "1001");
        world.end_leg(call, customer_leg(world, call), Cause::BUSY);
    }
    assert_eq!(dialled, Vec::from_iter(expected.iter().copied().map(number)));
    check_counts(world);
}

#[test]
fn priority_leads_come_first_and_paused_lists_wait() {
    let mut world = world();
    import(&mut world, "old", [1, 2].map(|n| lead("", &[n])));
    add(&mut world, &number(3).to_string());
    import(&mut world, "hot", [lead("", &[4])]);
    import(&mut world, "paused", [lead("", &[5])]);
    change_list(&mut world, 1, settings_change(|list| list.priority = Some(1)));
    change_list(&mut world, 2, settings_change(|list| list.is_paused = Some(true)));
    let mut urgent = [2, 6].map(|n| lead("", &[n]));
    urgent.iter_mut().for_each(|new| new.lead.is_priority = true);
    import(&mut world, "web", urgent);
    assert_dials(&mut world, &[2, 6, 4, 1, 3]);
    change_list(&mut world, 2, settings_change(|list| list.is_paused = Some(false)));
    assert_dials(&mut world, &[5]);
}

#[test]
fn finished_lead_is_not_redialled_after_its_list_expires_or_is_deleted() {
    for end in [settings_change(|list| list.expiry = Some(ListExpiry::Now)), ListChange::Delete] {
        let mut world = world();
        import(&mut world, "monday", [lead("A", &[1]), lead_with_action(LeadAction::Finish, "", &[2, 3])]);
        assert_dials(&mut world, &[1]);
        import(&mut world, "monday", [lead("C", &[4])]);
        change_list(&mut world, 0, end);
        assert_dials(&mut world, &[]);
        let reimported = [lead("a", &[9]), lead("", &[1]), lead("", &[3, 2]), lead("C", &[4])];
        let imported = import(&mut world, "tuesday", reimported);
        assert_eq!((imported.created, imported.skipped, imported.refused.len()), (1, 2, 1));
        assert_dials(&mut world, &[4]);
    }
}

#[test]
fn later_import_updates_finishes_and_blocks_leads() {
    let mut world = world();
    import(&mut world, "monday", [lead("A", &[1]), lead("B", &[2]), lead("C", &[3]), lead("", &[4, 5])]);
    let updates = [
        lead("A", &[6]),
        lead_with_action(LeadAction::Finish, "", &[2]),
        lead_with_action(LeadAction::DoNotCall, "C", &[7]),
        lead_with_action(LeadAction::Suppress, "", &[5]),
        lead("", &[8, 7]),
    ];
    let imported = import(&mut world, "monday", updates);
    assert_eq!((imported.dnc, imported.updated), (vec![2, 3, 4], 1));
    assert!(read_opt_out(&world.replica.rows, &tenant(), number(3)).is_some());
    assert_dials(&mut world, &[6]);
}

#[test]
fn reused_id_or_shared_switchboard_is_not_a_duplicate() {
    let mut world = world();
    let mut leads = [lead("A", &[1, 9]), lead("B", &[2, 9]), lead("A", &[3])];
    (leads[0].lead.name, leads[2].lead.name) = ("Ann Lee".into(), "Bob Roth".into());
    assert_eq!(import(&mut world, "firms", leads).created, 3);
}

#[test]
fn recycle_skips_blocked_and_finished_leads() {
    let mut world = world();
    import(&mut world, "monday", [1, 2, 3].map(|n| lead("", &[n])));
    assert_dials(&mut world, &[1, 2, 3]);
    let updates = [lead_with_action(LeadAction::Finish, "", &[2]), lead_with_action(LeadAction::DoNotCall, "", &[3])];
    import(&mut world, "monday", updates.clone());
    change_list(&mut world, 0, recycle("busy dnc"));
    assert_dials(&mut world, &[1]);
    change_list(&mut world, 0, recycle("finished"));
    import(&mut world, "monday", updates);
    assert_dials(&mut world, &[2]);
}

#[test]
fn leads_outside_calling_hours_are_skipped_and_list_deletion_is_batched() {
    let mut world = world_with(|site, spec| {
        site.hours.insert("closed".into(), HoursSpec::default());
        spec.abroad.insert("+861062341".to_owned(), "closed".into());
    });
    for first in [1_000, 1_100, 1_200] {
        import(&mut world, "large", (first..first + 100).map(|n| lead("", &[n])));
    }
    import(&mut world, "large", [lead("", &[1])]);
    assert_dials(&mut world, &[1]);
    change_list(&mut world, 0, ListChange::Delete);
    let restored = Replica::restored(&world.replica.rows);
    let stored: Vec<LeadList> = restored.state.read().lead_lists.values().cloned().collect();
    assert!(stored[0].is_deleted());
    assert_eq!(stored[0].counts.tasks.total(), 301 - LEADS_PER_STEP as u64);
    world.advance(LIST_STEP_MS);
    world.advance(LIST_STEP_MS);
    assert_eq!((lists(&world).len(), check_counts(&world).total()), (0, 1));
    erasure::assert_not_mentioned(&world, &[b"Springfield"]);
}

#[test]
fn erasure_finds_a_lead_by_its_alternate_number() {
    let mut world = world();
    import(&mut world, "monday", [lead("A", &[1, 2])]);
    let id = erasure::erasure_id(erasure::request_erasure(&mut world, None, Some(&number(2).to_string())));
    erasure::finish_erasure(&mut world, id);
    erasure::assert_not_mentioned(&world, &[b"Springfield", b"861062340001"]);
    assert_eq!(lists(&world)[0].partitions, []);
}

#[test]
fn late_outcome_does_not_reopen_a_deleted_lead() {
    let mut world = world();
    import(&mut world, "monday", [lead("A", &[1])]);
    let call = complete_call(&mut world);
    change_list(&mut world, 0, ListChange::Delete);
    set_outcome(&mut world, call, "later");
    assert_eq!(check_counts(&world).remaining(), 0);
}

#[test]
fn lead_respects_both_its_own_and_its_numbers_time_zone() {
    // It is 14:13 UTC.
    let mut world = world_with(|site, spec| {
        (spec.attempts, spec.dialer.local_hours) = (1, true);
        let hours = site.hours.get_mut(&spec.hours).expect("the hours");
        hours.week.fill(vec![Span { from: 9 * 60, to: 18 * 60 }]);
        site.records.callee_zones.0 = [("EST5", "86"), ("PST8", "861062341")]
            .map(|(rule, prefixes)| (rule.to_owned(), prefixes.to_owned()))
            .into();
    });
    let leads = [(1, "PST8"), (2, "PST8"), (1_000, "EST5"), (3, "EST5")].map(|(n, zone)| {
        let mut new = lead("", &[n]);
        new.lead.time_zones = vec![zone.to_owned()];
        new
    });
    import(&mut world, "zones", leads);
    import(&mut world, "zones", [lead("", &[4])]);
    assert_eq!(lists(&world)[0].partitions.len(), 3);
    let is_waiting = |world: &World| world.state(|state| state.awaits_calling_hours(&tenant(), &"check".into()));
    assert!(!is_waiting(&world));
    assert_dials(&mut world, &[3, 4]);
    assert!(is_waiting(&world));
}

fn named_lead(name: &str, phone: u32) -> NewLead {
    let mut new = lead("501", &[phone]);
    new.lead.name = name.into();
    new
}

#[test]
fn another_list_corrects_a_number_only_for_the_same_id_and_name() {
    for (first, second, created) in [("John Lee", "John Smith", 1), ("", "", 1), ("John Lee", "LEE, John", 0)] {
        let mut world = world();
        import(&mut world, "v1", [named_lead(first, 1)]);
        let imported = import(&mut world, "v2", [named_lead(second, 2)]);
        assert_eq!((imported.created, imported.updated), (created, 1 - created));
        change_list(&mut world, 1, ListChange::Delete);
        assert_dials(&mut world, &[if created == 0 { 2 } else { 1 }]);
    }
}

#[test]
fn row_without_a_number_closes_the_lead_by_id() {
    for action in [LeadAction::Finish, LeadAction::DoNotCall] {
        let mut world = world();
        let batch =
            LeadBatch { columns: vec!["Status".into()], ..LeadBatch::new("check".into(), "monday", Vec::new()) };
        change(&mut world, TaskChange::Import(batch));
        let id = import(&mut world, "monday", [lead("A", &[1, 2])]).task.expect("a lead");
        let closing = ["A", "B"].map(|id| {
            let mut new = lead_with_action(action, id, &[9]);
            (new.task.number, new.lead.status) = (None, "X".into());
            new
        });
        assert_eq!(import(&mut world, "tuesday", closing).refused.len(), 1);
        assert_dials(&mut world, &[]);
        assert_eq!(task(&world, id).lead.variable("status").as_deref(), Some("X"));
        assert_eq!(read_opt_out(&world.replica.rows, &tenant(), number(2)).is_some(), action == LeadAction::DoNotCall);
    }
}

#[test]
fn lead_on_two_lists_is_dialled_from_the_active_one() {
    for stop in [
        ListChange::Delete,
        settings_change(|list| list.expiry = Some(ListExpiry::Now)),
        settings_change(|list| list.is_paused = Some(true)),
    ] {
        for stopped in [0, 1] {
            let mut world = world();
            import(&mut world, "nov", [named_lead("Ann Lee", 1)]);
            import(&mut world, "jan", [named_lead("Ann Lee", 2)]);
            assert_eq!(lists(&world)[1].shared.tasks.remaining(), 1);
            change_list(&mut world, stopped, stop.clone());
            assert_dials(&mut world, &[2]);
        }
    }
}

#[test]
fn converted_lead_is_recycled_only_by_its_outcome() {
    let mut world = world_with(|_, spec| spec.content.conversion = vec!["order".into()]);
    import(&mut world, "monday", [lead("A", &[1])]);
    let call = complete_call(&mut world);
    set_outcome(&mut world, call, "order");
    change_list(&mut world, 0, recycle("answered"));
    assert_eq!(lists(&world)[0].recycled, 0);
    let filter = RecycleFilter { outcomes: vec!["order".into()], ..RecycleFilter::default() };
    change_list(&mut world, 0, ListChange::Recycle(filter));
    assert_eq!(lists(&world)[0].recycled, 1);
}

#[test]
fn repeated_import_renews_suppression_but_call_history_still_expires() {
    let mut world = world();
    let id = import(&mut world, "daily", [lead("A", &[1])]).task.expect("a lead");
    assert_dials(&mut world, &[1]);
    let mut reimport_after = |days: u64| {
        world.now += days * 86_400_000;
        world.advance(1_000);
        (import(&mut world, "daily", [lead("A", &[1])]).skipped, task(&world, id))
    };
    let renewed = reimport_after(100);
    assert_eq!((renewed.0, renewed.1.attempts.len()), (1, 1));
    assert_eq!(reimport_after(1), renewed);
    for _ in 0..3 {
        let (skipped, stored) = reimport_after(100);
        assert_eq!((skipped, stored.attempts.len(), stored.lead.columns.len()), (1, 0, 0));
    }
}
