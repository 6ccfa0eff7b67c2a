//! Merging duplicate customers: all data moves to the survivor, in batches if needed, and nothing is dialled or counted
//! twice.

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

use crate::crm::cases::{cases_in, for_lee, open, talked};
use crate::crm::customers::{LEE, batch, crm, import, profile, put, rows_of};
use crate::crm::segmentation::numbers_fit;
use crate::harness::{World, refusal, site, tenant};
use crate::outbound::tasks::{check_counts, task, wish, world_with};

const OTHER: &str = "+8613800138000";

fn customer(world: &World, id: &str) -> Option<Customer> {
    read_customer(&world.copy.rows, &tenant(), &id.into())
}

fn merged(world: &World, from: &str) -> Option<MergedRow> {
    read_merged(&world.copy.rows, &tenant(), &from.into())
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

fn buys(world: &mut World, customer: &str, id: &str) {
    let (content, expected) = (purchase(customer, id), None);
    let reply = crm(world, CrmChange::PutRecord { content, expected });
    assert!(matches!(reply, Reply::Record { .. }), "{reply:?}");
}

fn purchases(world: &World, of: &str) -> Vec<Record> {
    let (rows, kind) = (&world.copy.rows, "purchase".into());
    records_of(rows, &tenant(), &of.into(), &kind, None, usize::MAX)
}

/// Adds a campaign task for the customer.
fn to_call(world: &mut World, id: &str) -> TaskId {
    let wish = NewTask { customer: Some(CustomerId::from(id)), number: None, ..wish(LEE) };
    match crm(world, CrmChange::Task(TaskChange::Add(wish))) {
        Reply::Task(TaskReply::Made { task, is_new: true }) => task,
        other => panic!("{other:?}"),
    }
}

/// Lee and Lea are duplicates, each with a campaign task.
fn two() -> (World, [TaskId; 2]) {
    let mut world = world_with(|_, _| {});
    for (id, number) in [("lee", LEE), ("lea", OTHER)] {
        put(&mut world, profile(id, &[number]));
    }
    let tasks = ["lee", "lea"].map(|id| to_call(&mut world, id));
    (world, tasks)
}

#[test]
fn everything_of_a_customer_goes_over_in_one_commit() {
    let (mut world, [of_lee, of_lea]) = two();
    buys(&mut world, "lee", "P1");
    let case = open(&mut world, for_lee("complaint"));
    let call = talked(&mut world);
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
    let cases = cases.iter().map(|one| (one.id, one.version));
    assert_eq!(cases.collect::<Vec<_>>(), [(case, 2)]);
    let timeline = keys::timeline(&tenant(), &"lea".into());
    let contacts = world.copy.rows.scan(Table::Interaction, &timeline, None, usize::MAX);
    let call_of = |(_, row): &(Vec<u8>, Vec<u8>)| decode_row::<Interaction>(row)?.call;
    let contacts: Vec<Option<CallId>> = contacts.iter().map(call_of).collect();
    assert_eq!(contacts, [Some(call)]);
    assert_eq!(world.cdr(call).customer, Some(CustomerId::from("lea")));
    assert_eq!(world.row(live).customer, Some(CustomerId::from("lea")));
    // Only one task per campaign stays open.
    let states = [of_lee, of_lea].map(|id| task(&world, id).state.is_open());
    assert_eq!(states, [false, true]);
    let row = merged(&world, "lee").expect("a merge redirect");
    assert!(!row.is_moving && row.into.as_str() == "lea", "{row:?}");
    check_counts(&world);
    numbers_fit(&world);
    world.leaves(live);
}

#[test]
fn many_purchases_go_over_in_portions_that_go_on_alone() {
    let mut world = World::new();
    for id in ["lee", "lea", "ann"] {
        put(&mut world, profile(id, &[]));
    }
    for number in 0..120 {
        buys(&mut world, "lee", &format!("P{number}"));
    }
    merge(&mut world, "lee", "lea");
    assert_eq!(purchases(&world, "lea").len(), 50, "the first batch");
    assert!(merged(&world, "lee").is_some_and(|row| row.is_moving));
    // The target is itself merged while records are still moving.
    merge(&mut world, "lea", "ann");
    world.advance(1);
    assert_eq!(purchases(&world, "ann").len(), 120);
    for from in ["lee", "lea"] {
        let row = merged(&world, from).expect("a merge redirect");
        assert!(!row.is_moving && row.into.as_str() == "ann", "{row:?}");
    }
    numbers_fit(&world);

    let delete = || CrmChange::Delete { customer: "ann".into() };
    while crm(&mut world, delete()) == Reply::More {}
    let tables = [Table::Customer, Table::Merged, Table::Record, Table::History];
    assert_eq!(rows_of(&world.copy.rows, &tables), [], "no rows remain");
}

#[test]
fn former_id_still_means_the_customer_who_has_everything() {
    let (mut world, [_, of_lea]) = two();
    let call = world.call("+4930123456", "4008");
    merge(&mut world, "lee", "lea");
    let lea = || Some(CustomerId::from("lea"));
    // Desktops, imports and API clients may have read the id just before the merge.
    buys(&mut world, "lee", "P1");
    let mut file = batch(0, &[], true);
    (file.count, file.records) = (1, vec![purchase("lee", "P2")]);
    assert_eq!(import(&mut world, file).rejected, 0);
    assert_eq!(purchases(&world, "lea").len(), 2);
    open(&mut world, for_lee("complaint"));
    assert_eq!(cases_in(&world, CaseList::Customer("lea".into())).len(), 1);
    let customer = Some("lee".into());
    let attached = crm(&mut world, CrmChange::Attach { call, customer });
    assert_eq!(attached, Reply::Done);
    assert_eq!(world.row(call).customer, lea());
    let wish = NewTask { customer: Some("lee".into()), number: None, ..wish(LEE) };
    let known = TaskReply::Made { task: of_lea, is_new: false };
    let added = crm(&mut world, CrmChange::Task(TaskChange::Add(wish)));
    assert_eq!(added, Reply::Task(known));
    numbers_fit(&world);
}

#[test]
fn merging_goes_on_from_one_to_the_next_and_back() {
    let (mut world, [of_lee, _]) = two();
    // Ann's first version predates the merges and must not be attributed to them.
    for numbers in [&["+8613800138001"][..], &[]] {
        put(&mut world, profile("ann", numbers));
    }
    merge(&mut world, "lee", "lea");
    let ended = task(&world, of_lee);
    assert!(!ended.state.is_open(), "the duplicate task is closed");
    world.advance(60_000);
    merge(&mut world, "lea", "ann");
    let kept = task(&world, of_lee);
    assert_eq!(kept.changed_at, ended.changed_at, "the closed task keeps its timestamp");
    for from in ["lee", "lea"] {
        let row = merged(&world, from).expect("a merge redirect");
        assert_eq!((row.into.as_str(), row.taken_with), ("ann", 3), "{from}");
    }
    let reply = merge(&mut world, "ann", "lee");
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
    let anew = CrmChange::Put { profile: profile("lee", &[]), expected: Some(0) };
    crm(&mut world, anew);
    merge(&mut world, "ann", "lee");
    for from in ["lea", "ann"] {
        let row = merged(&world, from).expect("a merge redirect");
        assert_eq!(row.into.as_str(), "lee", "{from}");
    }
    assert_eq!(merged(&world, "lee"), None);
    check_counts(&world);
    numbers_fit(&world);
}

#[test]
fn source_that_still_has_two_takes_no_number_away() {
    let mut world = World::new();
    let copied = |world: &mut World, city: &str| {
        let mut copy = batch(0, &[1, 2], true);
        copy.restart = true;
        copy.import = "copy:people".to_owned();
        copy.columns = ["id", "name", "number", "city"].map(str::to_owned).into();
        for row in &mut copy.rows {
            row.fields = [("city".to_owned(), city.to_owned())].into();
        }
        let done = import(world, copy);
        (done.created, done.updated, done.unchanged)
    };
    assert_eq!(copied(&mut world, "Bonn"), (2, 0, 0));
    merge(&mut world, "c1", "c2");
    let numbers = |world: &World| customer(world, "c2").expect("the surviving customer").profile.numbers;
    let both = numbers(&world);
    assert_eq!(both.len(), 2);
    assert_eq!(copied(&mut world, "Berlin"), (0, 1, 1));
    assert_eq!(numbers(&world), both);
    assert_eq!(customer(&world, "c1"), None);
}

#[test]
fn promised_call_outlasts_one_that_nobody_has_promised() {
    let (mut world, [of_lee, of_lea]) = two();
    let again = TaskChange::Again { task: of_lee, at: TimeMs(world.now + 3_600_000), agent: Some("amy".into()) };
    assert_eq!(crm(&mut world, CrmChange::Task(again)), Reply::Done);
    merge(&mut world, "lee", "lea");
    let states = [of_lee, of_lea].map(|id| task(&world, id).state.is_open());
    assert_eq!(states, [true, false]);
    check_counts(&world);
}

#[test]
fn somebody_who_refuses_calls_is_called_at_no_number() {
    let (mut world, [_, of_lea]) = two();
    let wish = NewOptOut { number: LEE.parse().expect("a number"), why: "asked us".to_owned(), call: None };
    let refuses = CrmChange::Task(TaskChange::OptOut(vec![wish]));
    assert_eq!(crm(&mut world, refuses), Reply::Done);
    merge(&mut world, "lee", "lea");
    let number = OTHER.parse().expect("a number");
    let row = read_opt_out(&world.copy.rows, &tenant(), number);
    assert_eq!(row.expect("the other number is opted out too").why, "asked us");
    assert!(!task(&world, of_lea).state.is_open());
    check_counts(&world);
}

#[test]
fn customers_who_do_not_fit_stay_apart() {
    let mut site = site();
    site.clients.insert("acme".into(), Default::default());
    let mut world = World::with_site(site);
    let mut of_acme = profile("zoe", &[]);
    of_acme.client = Some("acme".into());
    for one in [profile("lee", &[LEE]), profile("lea", &[OTHER]), of_acme] {
        put(&mut world, one);
    }
    for (from, into) in [("lee", "lee"), ("lee", "zoe"), ("zoe", "lee")] {
        let reply = merge(&mut world, from, into);
        assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{from} {into}");
    }
    let reply = merge(&mut world, "lee", "nobody");
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)));
    assert!(customer(&world, "lee").is_some(), "nothing was changed");
}

#[test]
fn a_merged_id_is_free_only_for_a_new_customer() {
    let mut world = World::new();
    put(&mut world, profile("lee", &[LEE]));
    put(&mut world, profile("lea", &[OTHER]));
    merge(&mut world, "lee", "lea");
    let again = |expected| CrmChange::Put { profile: profile("lee", &[LEE]), expected };
    let reply = crm(&mut world, again(None));
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
    // The merge was a mistake. Version numbering resumes where it left off.
    let made = Reply::Customer { id: "lee".into(), version: 2 };
    assert_eq!(crm(&mut world, again(Some(0))), made);
    assert_eq!(merged(&world, "lee"), None);
    numbers_fit(&world);
}
