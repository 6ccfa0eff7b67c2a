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
use crate::outbound::tasks::{add, change, check_counts, choose, customer, picks_up, talked, task, wish, world_with};
use crate::rows::Copy;

fn world() -> World {
    world_with(|_, spec| (spec.attempts, spec.calls_per_customer) = (1, 10))
}

fn number(n: u32) -> E164 {
    format!("+86106234{n:04}").parse().expect("a number")
}

fn lead(id: &str, numbers: &[u32]) -> NewLead {
    let mut new = NewLead::from(wish(&number(numbers[0]).to_string()));
    new.lead.alternates = numbers[1..].iter().copied().map(number).collect();
    new.lead.id_hash = (!id.is_empty()).then(|| id_hash(id));
    new.lead.columns = vec![("city".to_owned(), "Springfield".to_owned())];
    new
}

fn marked(action: LeadAction, id: &str, numbers: &[u32]) -> NewLead {
    NewLead { action, ..lead(id, numbers) }
}

fn import(world: &mut World, name: &str, leads: impl IntoIterator<Item = NewLead>) -> LeadsImported {
    let batch = LeadBatch::new("check".into(), name, Vec::from_iter(leads));
    match change(world, TaskChange::Import(batch)) {
        Reply::Task(TaskReply::Imported(done)) => *done,
        other => panic!("{other:?}"),
    }
}

fn lists(world: &World) -> Vec<LeadList> {
    read_lists(&world.copy.rows, &tenant(), &"check".into())
}

fn manage(world: &mut World, index: usize, operation: ListChange) {
    let (_, campaign, list) = lists(world)[index].list_key();
    assert_eq!(change(world, TaskChange::ChangeList { campaign, list, change: operation }), Reply::Done);
    check_counts(world);
}

fn set(edit: impl FnOnce(&mut ListSettings)) -> ListChange {
    let mut settings = ListSettings::default();
    edit(&mut settings);
    ListChange::Set(settings)
}

fn recycle(results: &str) -> ListChange {
    ListChange::Recycle(RecycleFilter {
        results: results.split(' ').map(str::to_owned).collect(),
        ..RecycleFilter::default()
    })
}

/// Dials every due lead, ending each call as busy, and asserts the order.
#[track_caller]
fn assert_dials(world: &mut World, expected: &[u32]) {
    let mut dialled = Vec::new();
    loop {
        let next = TaskChange::Next { agent: "amy".into(), campaign: None, is_paced: false };
        let (id, call) = match change(world, next) {
            Reply::Task(TaskReply::Begun { task, call }) => (task, call),
            Reply::Refused(Rejection::NobodyDue(_)) => break,
            other => panic!("{other:?}"),
        };
        dialled.extend(task(world, id).attempts.last().map(|last| last.number));
        picks_up(world, call, "1001");
        world.ends(call, customer(world, call), Cause::BUSY);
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
    manage(&mut world, 1, set(|list| list.priority = Some(1)));
    manage(&mut world, 2, set(|list| list.is_paused = Some(true)));
    let mut urgent = [2, 6].map(|n| lead("", &[n]));
    urgent.iter_mut().for_each(|new| new.lead.is_priority = true);
    import(&mut world, "web", urgent);
    assert_dials(&mut world, &[2, 6, 4, 1, 3]);
    manage(&mut world, 2, set(|list| list.is_paused = Some(false)));
    assert_dials(&mut world, &[5]);
}

#[test]
fn a_finished_lead_outlasts_its_list() {
    for end in [set(|list| list.expiry = Some(ListExpiry::Now)), ListChange::Delete] {
        let mut world = world();
        import(&mut world, "monday", [lead("A", &[1]), marked(LeadAction::Finish, "", &[2, 3])]);
        assert_dials(&mut world, &[1]);
        import(&mut world, "monday", [lead("C", &[4])]);
        manage(&mut world, 0, end);
        assert_dials(&mut world, &[]);
        let again = [lead("a", &[9]), lead("", &[1]), lead("", &[3, 2]), lead("C", &[4])];
        let done = import(&mut world, "tuesday", again);
        assert_eq!((done.made, done.skipped, done.refused.len()), (1, 2, 1));
        assert_dials(&mut world, &[4]);
    }
}

#[test]
fn a_later_file_corrects_finishes_and_blocks_leads() {
    let mut world = world();
    import(&mut world, "monday", [lead("A", &[1]), lead("B", &[2]), lead("C", &[3]), lead("", &[4, 5])]);
    let later = [
        lead("A", &[6]),
        marked(LeadAction::Finish, "", &[2]),
        marked(LeadAction::DoNotCall, "C", &[7]),
        marked(LeadAction::Suppress, "", &[5]),
        lead("", &[8, 7]),
    ];
    let done = import(&mut world, "monday", later);
    assert_eq!((done.dnc, done.updated), (vec![2, 3, 4], 1));
    assert!(read_opt_out(&world.copy.rows, &tenant(), number(3)).is_some());
    assert_dials(&mut world, &[6]);
}

#[test]
fn a_reused_id_or_a_shared_switchboard_is_another_person() {
    let mut world = world();
    let mut leads = [lead("A", &[1, 9]), lead("B", &[2, 9]), lead("A", &[3])];
    (leads[0].lead.name, leads[2].lead.name) = ("Ann Lee".into(), "Bob Roth".into());
    assert_eq!(import(&mut world, "firms", leads).made, 3);
}

#[test]
fn a_recycle_spares_blocked_and_sold_leads() {
    let mut world = world();
    import(&mut world, "monday", [1, 2, 3].map(|n| lead("", &[n])));
    assert_dials(&mut world, &[1, 2, 3]);
    let later = [marked(LeadAction::Finish, "", &[2]), marked(LeadAction::DoNotCall, "", &[3])];
    import(&mut world, "monday", later.clone());
    manage(&mut world, 0, recycle("busy dnc"));
    assert_dials(&mut world, &[1]);
    manage(&mut world, 0, recycle("finished"));
    import(&mut world, "monday", later);
    assert_dials(&mut world, &[2]);
}

#[test]
fn a_closed_zone_is_skipped_and_a_deletion_runs_in_steps() {
    let mut world = world_with(|site, spec| {
        site.hours.insert("closed".into(), HoursSpec::default());
        spec.abroad.insert("+861062341".to_owned(), "closed".into());
    });
    for first in [1_000, 1_100, 1_200] {
        import(&mut world, "large", (first..first + 100).map(|n| lead("", &[n])));
    }
    import(&mut world, "large", [lead("", &[1])]);
    assert_dials(&mut world, &[1]);
    manage(&mut world, 0, ListChange::Delete);
    let restored = Copy::restored(&world.copy.rows);
    let stored: Vec<LeadList> = restored.state.read().lead_lists.values().cloned().collect();
    assert!(stored[0].is_deleted());
    assert_eq!(stored[0].counts.tasks.total(), 301 - LEADS_PER_STEP as u64);
    world.advance(LIST_STEP_MS);
    world.advance(LIST_STEP_MS);
    assert_eq!((lists(&world).len(), check_counts(&world).total()), (0, 1));
    erasure::is_unnamed(&world, &[b"Springfield"]);
}

#[test]
fn an_erasure_finds_a_lead_by_its_alternate_number() {
    let mut world = world();
    import(&mut world, "monday", [lead("A", &[1, 2])]);
    let id = erasure::begun(erasure::begins(&mut world, None, Some(&number(2).to_string())));
    erasure::goes_on(&mut world, id);
    erasure::is_unnamed(&world, &[b"Springfield", b"861062340001"]);
    assert_eq!(lists(&world)[0].lanes, []);
}

#[test]
fn a_late_outcome_does_not_reopen_a_deleted_lead() {
    let mut world = world();
    import(&mut world, "monday", [lead("A", &[1])]);
    let call = talked(&mut world);
    manage(&mut world, 0, ListChange::Delete);
    choose(&mut world, call, "later");
    assert_eq!(check_counts(&world).remaining(), 0);
}

#[test]
fn a_lead_waits_for_its_own_time_zone_and_its_numbers() {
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
    assert_eq!(lists(&world)[0].lanes.len(), 3);
    let waits = |world: &World| world.state(|state| state.awaits_calling_hours(&tenant(), &"check".into()));
    assert!(!waits(&world));
    assert_dials(&mut world, &[3, 4]);
    assert!(waits(&world));
}

fn named(name: &str, phone: u32) -> NewLead {
    let mut new = lead("501", &[phone]);
    new.lead.name = name.into();
    new
}

#[test]
fn an_import_does_not_rewrite_another_lists_lead() {
    for (first, second, made) in [("John Lee", "John Smith", 1), ("", "", 1), ("John Lee", "LEE, John", 0)] {
        let mut world = world();
        import(&mut world, "v1", [named(first, 1)]);
        let done = import(&mut world, "v2", [named(second, 2)]);
        assert_eq!((done.made, done.updated), (made, 0));
        manage(&mut world, 1, ListChange::Delete);
        assert_dials(&mut world, &[1]);
    }
}

#[test]
fn a_row_without_a_number_closes_the_lead_with_its_id() {
    for action in [LeadAction::Finish, LeadAction::DoNotCall] {
        let mut world = world();
        let batch =
            LeadBatch { columns: vec!["Status".into()], ..LeadBatch::new("check".into(), "monday", Vec::new()) };
        change(&mut world, TaskChange::Import(batch));
        let id = import(&mut world, "monday", [lead("A", &[1, 2])]).task.expect("a lead");
        let closing = ["A", "B"].map(|id| {
            let mut new = marked(action, id, &[9]);
            (new.task.number, new.lead.status) = (None, "X".into());
            new
        });
        assert_eq!(import(&mut world, "tuesday", closing).refused.len(), 1);
        assert_dials(&mut world, &[]);
        assert_eq!(task(&world, id).lead.variable("status").as_deref(), Some("X"));
        assert_eq!(read_opt_out(&world.copy.rows, &tenant(), number(2)).is_some(), action == LeadAction::DoNotCall);
    }
}

#[test]
fn a_lead_on_two_lists_is_dialled_from_the_active_one() {
    for stop in
        [ListChange::Delete, set(|list| list.expiry = Some(ListExpiry::Now)), set(|list| list.is_paused = Some(true))]
    {
        for (stopped, dialled) in [(0, 2), (1, 1)] {
            let mut world = world();
            import(&mut world, "nov", [named("Ann Lee", 1)]);
            import(&mut world, "jan", [named("Ann Lee", 2)]);
            assert_eq!(lists(&world)[1].shared.tasks.remaining(), 1);
            manage(&mut world, stopped, stop.clone());
            assert_dials(&mut world, &[dialled]);
        }
    }
}

#[test]
fn a_converted_lead_is_recycled_only_by_its_outcome() {
    let mut world = world_with(|_, spec| spec.content.conversion = vec!["order".into()]);
    import(&mut world, "monday", [lead("A", &[1])]);
    let call = talked(&mut world);
    choose(&mut world, call, "order");
    manage(&mut world, 0, recycle("answered"));
    assert_eq!(lists(&world)[0].recycled, 0);
    let filter = RecycleFilter { outcomes: vec!["order".into()], ..RecycleFilter::default() };
    manage(&mut world, 0, ListChange::Recycle(filter));
    assert_eq!(lists(&world)[0].recycled, 1);
}

#[test]
fn a_cumulative_file_renews_the_suppression_but_not_the_call_history() {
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
