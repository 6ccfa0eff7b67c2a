//! Import undo: reverted and skipped rows, batching, erasure and expiry.

use strowger_model::command::{Command, CrmChange, ImportBatch, NewOptOut, Rejection, Reply, TaskChange};
use strowger_model::crm::record::read_record;
use strowger_model::crm::undo_journal::{ImportRun, JournalEntry, UndoSkipReason};
use strowger_model::crm::{HistoricalContact, Interaction, Profile, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::ImportRunId;
use strowger_model::limits::{DAY_MS, IMPORT_UNDO_MS, UNDO_IDLE_ROWS};
use strowger_model::number::E164;
use strowger_model::outbound::task::read_opt_out;
use strowger_model::ports::{RowsRead, Table};

use crate::crm::customers::{LEE, batch, crm, customer, import, profile, put, rows_of, timeline};
use crate::crm::records::record;
use crate::crm::{cases, erasure};
use crate::harness::{World, expect_rejection, site, tenant};
use crate::rows::Replica;

const ANNA: &str = "+8613912345678";
const BOB: &str = "+8613987654321";

fn file_batch(rows: Vec<Profile>) -> ImportBatch {
    ImportBatch {
        count: rows.len() as u64,
        restart: true,
        rows,
        columns: ["name", "number"].map(str::to_owned).into(),
        ..batch(0, &[], true)
    }
}

fn run_import(world: &mut World, batch: ImportBatch) -> ImportRunId {
    world.advance(1);
    import(world, batch).run.expect("the import changed rows")
}

fn import_run(world: &World, id: ImportRunId) -> ImportRun {
    ImportRun::read(&world.replica.rows, &tenant(), id).expect("an unexpired run")
}

fn journal(world: &World, id: ImportRunId) -> Vec<JournalEntry> {
    let rows = world.replica.rows.scan(Table::CustomerImport, &keys::journal(&tenant(), id), None, usize::MAX);
    rows.iter().map(|(_, row)| decode_row(row).expect("an entry")).collect()
}

/// Undoes a run and returns the reason for each skipped row.
fn undo(world: &mut World, id: ImportRunId) -> Vec<UndoSkipReason> {
    crm(world, CrmChange::UndoImport(id));
    world.advance(2_000);
    let (progress, skipped) = (import_run(world, id).undo.expect("undo progress"), journal(world, id));
    assert_eq!((progress.remaining, progress.skipped), (0, skipped.len() as u64));
    skipped.iter().map(|entry| entry.skip_reason.expect("a reason")).collect()
}

fn number(world: &World, id: &str) -> Option<String> {
    Some(customer(world, id)?.profile.numbers.first()?.to_string())
}

#[test]
fn undo_deletes_created_rows_and_restores_overwritten_ones() {
    let mut world = World::new();
    run_import(&mut world, file_batch(vec![profile("lee", &[LEE])]));
    let snapshot = |world: &World| {
        let lee = customer(world, "lee").expect("the customer exists");
        let indexes = rows_of(&world.replica.rows, &[Table::CustomerByNumber, Table::CustomerByName]);
        (lee.profile, lee.source_hashes, indexes)
    };
    let before = snapshot(&world);
    let rows = [("lee", ANNA), ("new", ANNA), ("lee", BOB), ("new", BOB)];
    let bad_import = run_import(&mut world, file_batch(rows.map(|(id, number)| profile(id, &[number])).into()));
    for _ in 0..2 {
        assert_eq!(undo(&mut world, bad_import), []);
        assert_eq!((snapshot(&world), customer(&world, "new")), (before.clone(), None));
    }
    let run = import_run(&world, bad_import);
    assert_eq!(run.undo.map(|undo| undo.reverted), Some(run.changed));
}

#[test]
fn undo_skips_rows_changed_since_the_import() {
    use UndoSkipReason::{Deleted, Edited, InUse, Merged};
    let mut world = World::new();
    run_import(&mut world, file_batch(vec![profile("deleted", &[BOB])]));
    let mut rows = ["edited", "deleted", "recreated", "from", "into"].map(|id| profile(id, &[])).to_vec();
    rows.extend([profile("called", &[LEE]), profile("calling", &[ANNA])]);
    let bad_import = run_import(&mut world, file_batch(rows));
    world.advance(1);
    put(&mut world, profile("edited", &[BOB]));
    for id in ["deleted", "recreated"] {
        crm(&mut world, CrmChange::Delete { customer: id.into() });
    }
    put(&mut world, profile("recreated", &[]));
    crm(&mut world, CrmChange::Merge("from".into(), "into".into()));
    let call = world.call(LEE, "4008");
    world.caller_hangs_up(call);
    world.call(ANNA, "4008");
    let before = rows_of(&world.replica.rows, &[Table::Customer]);
    assert_eq!(undo(&mut world, bad_import), [Edited, Deleted, Edited, Merged, Merged, InUse, InUse]);
    assert_eq!(rows_of(&world.replica.rows, &[Table::Customer]), before);
}

#[test]
fn undoing_a_later_import_unblocks_skipped_rows() {
    let mut world = World::new();
    let purchase = |id, price| record("purchase", id, Some("lee"), &[("price", price)]);
    let purchases =
        |records: Vec<_>| ImportBatch { count: records.len() as u64, records, restart: true, ..batch(0, &[], true) };
    let stored = |world: &World, id: &str| {
        read_record(&world.replica.rows, &tenant(), &"purchase".into(), &id.into()).map(|row| row.content)
    };
    let customers = run_import(&mut world, file_batch(vec![profile("lee", &[LEE])]));
    let first = run_import(&mut world, purchases(vec![purchase("P1", "1")]));
    let second = run_import(&mut world, purchases(vec![purchase("P1", "2"), purchase("P2", "3")]));
    assert_eq!(undo(&mut world, customers), [UndoSkipReason::InUse]);
    assert_eq!(undo(&mut world, first), [UndoSkipReason::Edited]);
    assert_eq!(undo(&mut world, second), []);
    assert_eq!((stored(&world, "P1"), stored(&world, "P2")), (Some(purchase("P1", "1")), None));
    assert_eq!(undo(&mut world, first), []);
    assert_eq!(undo(&mut world, customers), []);
    let tables = [Table::Customer, Table::Record, Table::RecordByCustomer, Table::History];
    assert_eq!(rows_of(&world.replica.rows, &tables), []);
}

#[test]
fn imported_contacts_are_undone() {
    let mut world = cases::world(cases::site_with_outcomes());
    cases::completed_call(&mut world);
    let call = timeline(&world, "lee").remove(0);
    put(&mut world, profile("anna", &[ANNA]));
    let days_ago = |days: u64| call.at.before(days * DAY_MS);
    let contacts = |at, moved_from| {
        let contact =
            Interaction { id: HistoricalContact::id("7"), customer: "anna".into(), at, call: None, ..call.clone() };
        ImportBatch { count: 1, contacts: vec![HistoricalContact { contact, moved_from }], ..file_batch(Vec::new()) }
    };
    let times = |world: &World| {
        let times: Vec<_> = timeline(world, "anna").iter().map(|contact| contact.at).collect();
        (times, customer(world, "anna").and_then(|row| row.last_contact_at))
    };
    let first = run_import(&mut world, contacts(days_ago(5), None));
    let second = run_import(&mut world, contacts(days_ago(1), Some(days_ago(5))));
    assert_eq!(undo(&mut world, second), []);
    assert_eq!(times(&world), (vec![days_ago(5)], Some(days_ago(5))));
    assert_eq!(undo(&mut world, first), []);
    assert_eq!(times(&world), (vec![], None));
}

#[test]
fn undo_removes_only_the_imports_dnc_entries() {
    let mut world = World::new();
    let numbers: [E164; 4] = [LEE, ANNA, BOB, "+8613900000001"].map(|text| text.parse().expect("a number"));
    let [earlier, later, shared, _] = numbers;
    let opt_out =
        |number| CrmChange::Task(TaskChange::OptOut(vec![NewOptOut { number, reason: String::new(), call: None }]));
    let import_with_dnc = |name: &str, numbers| {
        let batch = ImportBatch { import: name.to_owned(), ..file_batch(vec![profile(name, &[])]) };
        CrmChange::ImportWithDnc(Box::new(batch), numbers)
    };
    crm(&mut world, opt_out(earlier));
    let Reply::Import(bad_import) = crm(&mut world, import_with_dnc("wrong", numbers.repeat(2))) else {
        panic!("not imported");
    };
    crm(&mut world, opt_out(later));
    crm(&mut world, import_with_dnc("other", vec![shared]));
    assert_eq!(undo(&mut world, bad_import.run.expect("a run")), [UndoSkipReason::Confirmed; 2]);
    let listed = numbers.map(|number| read_opt_out(&world.replica.rows, &tenant(), number).is_some());
    assert_eq!(listed, [true, true, true, false]);
}

#[test]
fn undo_stops_the_import_and_resumes_after_restart() {
    let mut world = World::new();
    let part = |offset| batch(offset, &Vec::from_iter(offset..offset + 300), false);
    run_import(&mut world, part(0));
    let id = run_import(&mut world, part(300));
    crm(&mut world, CrmChange::UndoImport(id));
    assert!(matches!(crm(&mut world, CrmChange::Import(part(600))), Reply::Refused(_)));
    world.advance(1);
    assert_eq!(rows_of(&world.replica.rows, &[Table::Customer]).len() as u64, 600 - UNDO_IDLE_ROWS);
    world.replica = Replica::restored(&world.replica.rows);
    world.advance(1_000);
    assert_eq!(rows_of(&world.replica.rows, &[Table::Customer]), []);
}

#[test]
fn undo_does_not_restore_an_erased_person() {
    let mut world = World::new();
    put(&mut world, profile("overwritten", &[ANNA]));
    put(&mut world, profile("erased", &[LEE]));
    let bad_import = run_import(
        &mut world,
        file_batch(
            vec![profile("overwritten", &[BOB]), profile("erased", &[])]
                .into_iter()
                .map(|row| Profile { name: "Wrong".to_owned(), ..row })
                .collect(),
        ),
    );
    let erasures = [(Some("erased"), None), (None, Some(ANNA))]
        .map(|(customer, number)| erasure::erasure_id(erasure::request_erasure(&mut world, customer, number)));
    crm(&mut world, CrmChange::UndoImport(bad_import));
    world.advance(5_000);
    assert!(import_run(&world, bad_import).is_undoing(), "the undo waits for the erasures");
    for id in erasures {
        erasure::finish_erasure(&mut world, id);
    }
    for _ in 0..2 {
        assert_eq!(undo(&mut world, bad_import), [UndoSkipReason::Erased]);
    }
    assert_eq!(number(&world, "overwritten").as_deref(), Some(BOB));
    assert_eq!(customer(&world, "erased"), None);
}

#[test]
fn undo_journal_expires() {
    let mut site = site();
    site.records_days = 1;
    let mut world = World::with_site(site);
    let skip = |world: &mut World, ms| {
        world.now += ms;
        world.advance(120_000);
    };
    put(&mut world, profile("lee", &[LEE]));
    let id = run_import(&mut world, file_batch(vec![profile("lee", &[BOB])]));
    skip(&mut world, IMPORT_UNDO_MS - DAY_MS);
    assert_eq!(undo(&mut world, id), [UndoSkipReason::HistoryExpired]);
    skip(&mut world, DAY_MS);
    assert_eq!(rows_of(&world.replica.rows, &[Table::CustomerImport]), []);
    let reply = crm(&mut world, CrmChange::UndoImport(id));
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
}

#[test]
fn import_at_feature_level_2_writes_no_undo_journal() {
    let mut world = World::empty();
    world.node_up(1, 1);
    world.propose(Command::RaiseLevel { level: 2 });
    world.apply_site(site(), 0);
    assert_eq!(import(&mut world, batch(0, &[1], true)).run, None);
    assert_eq!(rows_of(&world.replica.rows, &[Table::CustomerImport]).len(), 1);
}
