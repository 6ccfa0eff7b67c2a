//! Merging duplicate customers: all data moves to the surviving customer, in batches if needed, and nothing is dialled
//! or counted twice.

use strowger_model::command::{CrmChange, NewOptOut, Rejection, Reply, TaskChange, TaskReply};
use strowger_model::crm::case::CaseList;
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::merge::{MergedRow, read_merged};
use strowger_model::crm::record::records_of;
use strowger_model::crm::{Customer, Interaction, Record, RecordContent, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{CallId, CustomerId, TaskId};
use strowger_model::outbound::task::{NewTask, read_opt_out};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::time::TimeMs;

use crate::crm::cases::{case_for_lee, cases_in, completed_call, open};
use crate::crm::customers::{LEE, batch, crm, import, profile, put, rows_of};
use crate::crm::segmentation::assert_totals_consistent;
use crate::harness::{World, expect_rejection, site, tenant};
use crate::outbound::tasks::{check_counts, new_task, task, world_with};

const OTHER: &str = "+8613800138000";

fn customer(world: &World, id: &str) -> Option<Customer> {
    read_customer(&world.replica.rows, &tenant(), &id.into())
}

fn merge_redirect(world: &World, from: &str) -> Option<MergedRow> {
    read_merged(&world.replica.rows, &tenant(), &from.into())
}

fn merge(world: &mut World, from: &str, into: &str) -> Reply {
    crm(world, CrmChange::Merge(from.into(), into.into()))
}

fn purchase(customer: &str, id: &str) -> RecordContent {
    RecordContent {
        kind: "purchase".into(),
        id: id.into(),
        customer: Some(CustomerId::from(customer)),
        client: None,
        fields: [("price".to_owned(), "499".to_owned())].into(),
    }
}

fn add_purchase(world: &mut World, customer: &str, id: &str) {
    let (content, expected) = (purchase(customer, id), None);
    let reply = crm(world, CrmChange::PutRecord { content, expected });
    assert!(matches!(reply, Reply::Record { .. }), "{reply:?}");
}

fn purchases(world: &World, id: &str) -> Vec<Record> {
    let (rows, kind) = (&world.replica.rows, "purchase".into());
    records_of(rows, &tenant(), &id.into(), &kind, None, usize::MAX)
}

/// Adds a campaign task for the customer.
fn add_task_for(world: &mut World, id: &str) -> TaskId {
    let request = NewTask { customer: Some(CustomerId::from(id)), number: None, ..new_task(LEE) };
    match crm(world, CrmChange::Task(TaskChange::Add(request))) {
        Reply::Task(TaskReply::Created { task, is_new: true }) => task,
        other => panic!("{other:?}"),
    }
}

/// Lee and Lea are duplicates, each with a campaign task.
fn world_with_duplicates() -> (World, [TaskId; 2]) {
    let mut world = world_with(|_, _| {});
    for (id, number) in [("lee", LEE), ("lea", OTHER)] {
        put(&mut world, profile(id, &[number]));
    }
    let tasks = ["lee", "lea"].map(|id| add_task_for(&mut world, id));
    (world, tasks)
}

#[test]
fn merge_moves_all_customer_data_in_one_commit() {
    let (mut world, [lee_task, lea_task]) = world_with_duplicates();
    add_purchase(&mut world, "lee", "P1");
    let case = open(&mut world, case_for_lee("complaint"));
    let call = completed_call(&mut world);
    let live = world.call(LEE, "4008");
    let reply = merge(&mut world, "lee", "lea");
    let done = Reply::Customer { id: "lea".into(), version: 2 };
    assert_eq!(reply, done);
    assert_eq!(merge(&mut world, "lee", "lea"), done, "a retry is idempotent");

    assert_eq!(customer(&world, "lee"), None);
    let lea = customer(&world, "lea").expect("the surviving customer");
    let numbers = lea.profile.numbers.iter().map(ToString::to_string);
    assert_eq!(numbers.collect::<Vec<_>>(), [OTHER, LEE]);
    assert_eq!(lea.last_agent, world.cdr(call).agent);
    assert_eq!(purchases(&world, "lea").len(), 1);
    let cases = cases_in(&world, CaseList::Customer("lea".into()));
    let cases = cases.iter().map(|case| (case.id, case.version));
    assert_eq!(cases.collect::<Vec<_>>(), [(case, 2)]);
    let timeline = keys::timeline(&tenant(), &"lea".into());
    let contacts = world.replica.rows.scan(Table::Interaction, &timeline, None, usize::MAX);
    let call_of = |(_, row): &(Vec<u8>, Vec<u8>)| decode_row::<Interaction>(row)?.call;
    let contacts: Vec<Option<CallId>> = contacts.iter().map(call_of).collect();
    assert_eq!(contacts, [Some(call)]);
    assert_eq!(world.cdr(call).customer, Some(CustomerId::from("lea")));
    assert_eq!(world.row(live).customer, Some(CustomerId::from("lea")));
    // Only one task per campaign stays open.
    let states = [lee_task, lea_task].map(|id| task(&world, id).state.is_open());
    assert_eq!(states, [false, true]);
    let row = merge_redirect(&world, "lee").expect("a merge redirect");
    assert!(!row.is_moving && row.into.as_str() == "lea", "{row:?}");
    check_counts(&world);
    assert_totals_consistent(&world);
    world.caller_hangs_up(live);
}

#[test]
fn large_merge_continues_in_background_batches() {
    let mut world = World::new();
    for id in ["lee", "lea", "ann"] {
        put(&mut world, profile(id, &[]));
    }
    for number in 0..120 {
        add_purchase(&mut world, "lee", &format!("P{number}"));
    }
    merge(&mut world, "lee", "lea");
    assert_eq!(purchases(&world, "lea").len(), 50, "the first batch");
    assert!(merge_redirect(&world, "lee").is_some_and(|row| row.is_moving));
    // The target is itself merged while records are still moving.
    merge(&mut world, "lea", "ann");
    world.advance(1);
    assert_eq!(purchases(&world, "ann").len(), 120);
    for from in ["lee", "lea"] {
        let row = merge_redirect(&world, from).expect("a merge redirect");
        assert!(!row.is_moving && row.into.as_str() == "ann", "{row:?}");
    }
    assert_totals_consistent(&world);

    let delete = || CrmChange::Delete { customer: "ann".into() };
    while crm(&mut world, delete()) == Reply::More {}
    let tables = [Table::Customer, Table::Merged, Table::Record, Table::History];
    assert_eq!(rows_of(&world.replica.rows, &tables), [], "no rows remain");
}

#[test]
fn merged_id_resolves_to_the_surviving_customer() {
    let (mut world, [_, lea_task]) = world_with_duplicates();
    let call = world.call("+4930123456", "4008");
    merge(&mut world, "lee", "lea");
    let lea = || Some(CustomerId::from("lea"));
    // Desktops, imports and API clients may have read the id just before the merge.
    add_purchase(&mut world, "lee", "P1");
    let mut file = batch(0, &[], true);
    (file.count, file.records) = (1, vec![purchase("lee", "P2")]);
    assert_eq!(import(&mut world, file).rejected, 0);
    assert_eq!(purchases(&world, "lea").len(), 2);
    open(&mut world, case_for_lee("complaint"));
    assert_eq!(cases_in(&world, CaseList::Customer("lea".into())).len(), 1);
    let customer = Some("lee".into());
    let attached = crm(&mut world, CrmChange::Attach { call, customer });
    assert_eq!(attached, Reply::Done);
    assert_eq!(world.row(call).customer, lea());
    let request = NewTask { customer: Some("lee".into()), number: None, ..new_task(LEE) };
    let existing = TaskReply::Created { task: lea_task, is_new: false };
    let added = crm(&mut world, CrmChange::Task(TaskChange::Add(request)));
    assert_eq!(added, Reply::Task(existing));
    assert_totals_consistent(&world);
}

#[test]
fn merges_can_be_chained_and_reversed() {
    let (mut world, [lee_task, _]) = world_with_duplicates();
    // Ann's first version predates the merges and must not be attributed to them.
    for numbers in [&["+8613800138001"][..], &[]] {
        put(&mut world, profile("ann", numbers));
    }
    merge(&mut world, "lee", "lea");
    let ended = task(&world, lee_task);
    assert!(!ended.state.is_open(), "the duplicate task is closed");
    world.advance(60_000);
    merge(&mut world, "lea", "ann");
    let unchanged = task(&world, lee_task);
    assert_eq!(unchanged.changed_at, ended.changed_at, "the closed task keeps its timestamp");
    for from in ["lee", "lea"] {
        let row = merge_redirect(&world, from).expect("a merge redirect");
        assert_eq!((row.into.as_str(), row.target_version), ("ann", 3), "{from}");
    }
    let reply = merge(&mut world, "ann", "lee");
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    let recreate = CrmChange::Put { profile: profile("lee", &[]), expected: Some(0) };
    crm(&mut world, recreate);
    merge(&mut world, "ann", "lee");
    for from in ["lea", "ann"] {
        let row = merge_redirect(&world, from).expect("a merge redirect");
        assert_eq!(row.into.as_str(), "lee", "{from}");
    }
    assert_eq!(merge_redirect(&world, "lee"), None);
    check_counts(&world);
    assert_totals_consistent(&world);
}

#[test]
fn sync_from_a_source_that_still_has_duplicates_keeps_both_numbers() {
    let mut world = World::new();
    let run_sync = |world: &mut World, city: &str| {
        let mut sync = batch(0, &[1, 2], true);
        sync.restart = true;
        sync.import = "copy:people".to_owned();
        sync.columns = ["id", "name", "number", "city"].map(str::to_owned).into();
        for row in &mut sync.rows {
            row.fields = [("city".to_owned(), city.to_owned())].into();
        }
        let done = import(world, sync);
        (done.created, done.updated, done.unchanged)
    };
    assert_eq!(run_sync(&mut world, "Bonn"), (2, 0, 0));
    merge(&mut world, "c1", "c2");
    let numbers = |world: &World| customer(world, "c2").expect("the surviving customer").profile.numbers;
    let both = numbers(&world);
    assert_eq!(both.len(), 2);
    assert_eq!(run_sync(&mut world, "Berlin"), (0, 1, 1));
    assert_eq!(numbers(&world), both);
    assert_eq!(customer(&world, "c1"), None);
}

#[test]
fn merge_prefers_the_task_with_a_scheduled_callback() {
    let (mut world, [lee_task, lea_task]) = world_with_duplicates();
    let reschedule =
        TaskChange::Reschedule { task: lee_task, at: TimeMs(world.now + 3_600_000), agent: Some("amy".into()) };
    assert_eq!(crm(&mut world, CrmChange::Task(reschedule)), Reply::Done);
    merge(&mut world, "lee", "lea");
    let states = [lee_task, lea_task].map(|id| task(&world, id).state.is_open());
    assert_eq!(states, [true, false]);
    check_counts(&world);
}

#[test]
fn merge_extends_an_opt_out_to_all_numbers() {
    let (mut world, [_, lea_task]) = world_with_duplicates();
    let request = NewOptOut { number: LEE.parse().expect("a number"), reason: "asked us".to_owned(), call: None };
    let opt_out = CrmChange::Task(TaskChange::OptOut(vec![request]));
    assert_eq!(crm(&mut world, opt_out), Reply::Done);
    merge(&mut world, "lee", "lea");
    let number = OTHER.parse().expect("a number");
    let row = read_opt_out(&world.replica.rows, &tenant(), number);
    assert_eq!(row.expect("the other number is opted out too").reason, "asked us");
    assert!(!task(&world, lea_task).state.is_open());
    check_counts(&world);
}

#[test]
fn invalid_merges_are_refused() {
    let mut site = site();
    site.clients.insert("acme".into(), Default::default());
    let mut world = World::with_site(site);
    let mut acme_customer = profile("zoe", &[]);
    acme_customer.client = Some("acme".into());
    for profile in [profile("lee", &[LEE]), profile("lea", &[OTHER]), acme_customer] {
        put(&mut world, profile);
    }
    for (from, into) in [("lee", "lee"), ("lee", "zoe"), ("zoe", "lee")] {
        let reply = merge(&mut world, from, into);
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{from} {into}");
    }
    let reply = merge(&mut world, "lee", "nobody");
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
    assert!(customer(&world, "lee").is_some(), "nothing was changed");
}

#[test]
fn merged_id_can_be_reused_only_by_explicit_creation() {
    let mut world = World::new();
    put(&mut world, profile("lee", &[LEE]));
    put(&mut world, profile("lea", &[OTHER]));
    merge(&mut world, "lee", "lea");
    let put_lee = |expected| CrmChange::Put { profile: profile("lee", &[LEE]), expected };
    let reply = crm(&mut world, put_lee(None));
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
    // Recreate the customer, as after a mistaken merge. Its version number continues from before the merge.
    let created = Reply::Customer { id: "lee".into(), version: 2 };
    assert_eq!(crm(&mut world, put_lee(Some(0))), created);
    assert_eq!(merge_redirect(&world, "lee"), None);
    assert_totals_consistent(&world);
}
