//! Customers: lookup by number before queueing, timeline entries committed with the CDR, versioned edits, and resumable
//! imports.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use strowger_model::call::Disposition;
use strowger_model::command::{CallArrived, Command, CrmChange, ImportBatch, Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::{Customer, Direction, ImportRow, Interaction, Profile, RejectedRow, keys};
use strowger_model::encoding::decode_row;
use strowger_model::ids::{AgentId, CallId, CustomerId};
use strowger_model::limits;
use strowger_model::operations::event::Value;
use strowger_model::ports::{Machine, RowsRead, Table};
use strowger_model::site::SyncSpec;

use crate::harness::{World, address, caller, expect_rejection, tenant};
use crate::proptest_config::cases;
use crate::rows::{MemRows, Replica};
use crate::site::site;

pub const LEE: &str = "+861062345678";
const WANG: &str = "+8613800138000";

pub fn profile(id: &str, numbers: &[&str]) -> Profile {
    Profile {
        id: CustomerId::from(id),
        name: format!("Name of {id}"),
        tier: None,
        tags: BTreeSet::new(),
        fields: BTreeMap::new(),
        numbers: numbers.iter().map(|number| number.parse().expect("a number")).collect(),
        owner: None,
        client: None,
    }
}

pub fn crm(world: &mut World, change: CrmChange) -> Reply {
    world.propose(Command::Crm { id: String::new(), tenant: tenant(), change })
}

pub fn put(world: &mut World, profile: Profile) -> Reply {
    let expected = None;
    crm(world, CrmChange::Put { profile, expected })
}

pub fn customer(world: &World, id: &str) -> Option<Customer> {
    read_customer(&world.replica.rows, &tenant(), &CustomerId::from(id))
}

pub fn timeline(world: &World, id: &str) -> Vec<Interaction> {
    let prefix = keys::timeline(&tenant(), &CustomerId::from(id));
    let rows = world.replica.rows.scan(Table::Interaction, &prefix, None, usize::MAX);
    let rows = rows.iter().map(|(_, row)| decode_row(row));
    rows.map(|row| row.expect("a valid interaction")).collect()
}

fn customer_event_field(world: &World, call: CallId, name: &str) -> Option<String> {
    let event =
        world.events().into_iter().rfind(|event| event.kind == "call.customer" && event.entity == call.to_string())?;
    event.fields.into_iter().find_map(|(field, value)| match value {
        Value::Text(text) if field == name => Some(text),
        _ => None,
    })
}

/// Every row of `tables`, for comparison.
pub fn rows_of(rows: &MemRows, tables: &[Table]) -> Vec<(Table, Vec<u8>, Vec<u8>)> {
    let read = |table: &Table| {
        let table = *table;
        let page = rows.scan(table, &[], None, usize::MAX);
        page.into_iter().map(move |(key, row)| (table, key, row))
    };
    tables.iter().flat_map(read).collect()
}

const CUSTOMER_TABLES: [Table; 3] = [Table::Customer, Table::CustomerByNumber, Table::CustomerByName];

#[test]
fn caller_is_identified_before_queueing() {
    let mut world = World::with_agents(&["amy"]);
    let mut lee = profile("lee", &[LEE, WANG]);
    lee.tier = Some("vip".to_string());
    lee.owner = Some(AgentId::from("bob"));
    put(&mut world, lee);
    for number in [LEE, WANG] {
        let call = world.call(number, "4008");
        let row = world.row(call);
        assert_eq!(row.customer, Some(CustomerId::from("lee")));
        assert_eq!(row.queue_entry.expect("a queue entry").priority, 100);
        assert_eq!(row.preferred, Some(AgentId::from("bob")));
        assert_eq!(customer_event_field(&world, call, "tier").as_deref(), Some("vip"));
        let kinds: Vec<String> = world
            .events()
            .into_iter()
            .filter(|event| event.entity == call.to_string())
            .map(|event| event.kind)
            .collect();
        let index_of = |kind: &str| kinds.iter().position(|other| other == kind);
        assert!(index_of("call.customer") < index_of("call.queued"), "{kinds:?}");
        world.caller_hangs_up(call);
    }
    let call = world.call("+4930123456", "4008");
    assert_eq!(world.row(call).customer, None);
    assert_eq!(customer_event_field(&world, call, "customer"), None);
}

#[test]
fn higher_tier_is_served_first() {
    let mut world = World::with_agents(&[]);
    for (id, number, tier) in [("lee", LEE, "gold"), ("wang", WANG, "vip")] {
        let mut profile = profile(id, &[number]);
        profile.tier = Some(tier.to_string());
        put(&mut world, profile);
    }
    let calls = ["anonymous", LEE, WANG].map(|from| world.call(from, "4008"));
    for (agent, call) in ["amy", "bob", "cat"].iter().zip(calls.iter().rev()) {
        world.sign_in(agent);
        world.run();
        assert_eq!(world.offered_to(*call).as_deref(), Some(*agent));
    }
}

#[test]
fn hangup_commits_cdr_interaction_and_customer_together() {
    let mut world = World::with_agents(&["amy"]);
    put(&mut world, profile("lee", &[LEE]));
    let call = world.call(LEE, "4008");
    world.advance(2_000);
    world.agent_answers(call);
    world.advance(5_000);
    let index_before = world.index;
    assert_eq!(timeline(&world, "lee"), []);
    world.caller_hangs_up(call);
    let interaction = timeline(&world, "lee").pop().expect("one interaction");
    let cdr = world.cdr(call);
    assert_eq!(interaction.call, Some(call));
    assert_eq!((interaction.at, interaction.direction), (cdr.started_at, Direction::In));
    assert_eq!((interaction.wait_ms, interaction.talk_ms), (2_000, 5_000));
    assert_eq!(interaction.agent, Some(AgentId::from("amy")));
    assert_eq!(interaction.disposition, Disposition::Answered);
    assert_eq!(cdr.customer, Some(CustomerId::from("lee")));
    assert_eq!(cdr.id.index(), interaction.id.index(), "one commit");
    assert!(cdr.id.index() > index_before);
    let lee = customer(&world, "lee").expect("the customer exists");
    assert_eq!(lee.last_agent, Some(AgentId::from("amy")));
    assert_eq!(lee.last_contact_at, Some(cdr.ended_at));
    assert_eq!(lee.version, 1, "an interaction does not bump the version");
    let next = world.call(LEE, "4008");
    assert_eq!(world.row(next).preferred, Some(AgentId::from("amy")));
}

#[test]
fn outbound_call_is_added_to_the_timeline() {
    let mut world = World::with_agents(&[]);
    put(&mut world, profile("lee", &[LEE]));
    let call = world.call("1001", &format!("0{LEE}"));
    assert_eq!(world.row(call).customer, Some(CustomerId::from("lee")));
    world.caller_hangs_up(call);
    let contacts = timeline(&world, "lee");
    assert_eq!(contacts.len(), 1);
    assert_eq!(contacts[0].direction, Direction::Out);
}

#[test]
fn extension_caller_is_matched_by_its_external_number() {
    let mut world = World::with_agents(&[]);
    let mut lee = profile("lee", &[LEE]);
    lee.tier = Some("vip".to_string());
    put(&mut world, lee);
    let address_row = world.state(|state| state.addresses[&address(1)].clone());
    let mut arrive = |from: &str, called: Option<&str>| {
        let reply = world.propose(Command::CallArrived(CallArrived {
            tenant: tenant(),
            address: address(1),
            node: address_row.holder.unwrap_or_default(),
            epoch: address_row.epoch,
            from: caller(from),
            to: "4008".to_string(),
            sip_call_id: "own".to_string(),
            remote: None,
            called: called.and_then(|number| number.parse().ok()),
            checkpoint: Some(b"invite".to_vec()),
            replaces: None,
            external_numbers: vec![LEE.parse().expect("a number")],
            data: Default::default(),
            is_guest: false,
            received_at: None,
            source: None,
            ack: Default::default(),
        }));
        let Reply::Call { call, .. } = reply else {
            panic!("not admitted: {reply:?}");
        };
        world.row(call)
    };
    let row = arrive("1001", None);
    assert_eq!(row.customer, Some(CustomerId::from("lee")));
    assert_eq!(row.queue_entry.expect("a queue entry").priority, 100);
    let row = arrive("1005", Some(WANG));
    assert_eq!(row.customer, None, "the called number takes precedence");
}

#[test]
fn shared_number_matches_the_most_recently_contacted_customer() {
    let mut world = World::with_agents(&["amy"]);
    for id in ["ann", "ben", "cem"] {
        put(&mut world, profile(id, &[LEE]));
    }
    let call = world.call(LEE, "4008");
    assert_eq!(customer_event_field(&world, call, "customer").as_deref(), Some("ann"));
    assert_eq!(customer_event_field(&world, call, "others").as_deref(), Some("ben,cem"));
    let attach = |call, id: &str| CrmChange::Attach { call, customer: Some(CustomerId::from(id)) };
    assert_eq!(crm(&mut world, attach(call, "ben")), Reply::Done);
    let unknown = crm(&mut world, attach(call, "zoe"));
    assert!(matches!(expect_rejection(&unknown), Rejection::NotFound(_)));
    world.caller_hangs_up(call);
    assert_eq!(timeline(&world, "ann").len(), 0);
    assert_eq!(timeline(&world, "ben").len(), 1);
    let after_hangup = crm(&mut world, attach(call, "ben"));
    assert!(matches!(expect_rejection(&after_hangup), Rejection::NotFound(_)));
    let call = world.call(LEE, "4008");
    assert_eq!(customer_event_field(&world, call, "customer").as_deref(), Some("ben"));
    assert_eq!(customer_event_field(&world, call, "others").as_deref(), Some("ann,cem"));
}

#[test]
fn edit_with_a_stale_version_is_refused() {
    let mut world = World::new();
    let edit = |world: &mut World, name: &str, expected| {
        let mut profile = profile("lee", &[LEE]);
        profile.name = name.to_string();
        crm(world, CrmChange::Put { profile, expected })
    };
    let saved_as = |version| Reply::Customer { id: CustomerId::from("lee"), version };
    assert!(matches!(expect_rejection(&edit(&mut world, "a", Some(1))), Rejection::Conflict(_)));
    assert_eq!(edit(&mut world, "a", Some(0)), saved_as(1));
    assert!(matches!(expect_rejection(&edit(&mut world, "b", Some(0))), Rejection::Conflict(_)));
    assert_eq!(edit(&mut world, "b", Some(1)), saved_as(2));
    assert_eq!(edit(&mut world, "b", Some(2)), saved_as(2), "nothing changes");
    assert_eq!(edit(&mut world, "c", None), saved_as(3));
    let created = put(&mut world, profile("", &[WANG]));
    let Reply::Customer { id, version: 1 } = created else {
        panic!("{created:?}");
    };
    assert!(id.as_str().starts_with("cust_"), "{id}");
    assert_eq!(customer(&world, id.as_str()).expect("the customer exists").profile.id, id);
}

#[test]
fn invalid_and_oversized_profiles_are_refused() {
    let mut invalid: Vec<Profile> = Vec::new();
    let mut add_case = |change: &dyn Fn(&mut Profile)| {
        let mut entry = profile("lee", &[]);
        change(&mut entry);
        invalid.push(entry);
    };
    add_case(&|entry| entry.id = CustomerId::from("x".repeat(limits::CUSTOMER_ID_BYTES + 1)));
    add_case(&|entry| entry.id = CustomerId::from("a\0b"));
    add_case(&|entry| entry.name = "x".repeat(limits::CUSTOMER_NAME_BYTES + 1));
    add_case(&|entry| entry.name = "a\nb".to_string());
    add_case(&|entry| entry.tags = (0..=limits::CUSTOMER_TAGS).map(|n| n.to_string()).collect());
    add_case(&|entry| entry.numbers = vec![LEE.parse().expect("a number"); 2]);
    let text = "x".repeat(limits::CUSTOMER_FIELD_BYTES + 1);
    add_case(&|entry| drop(entry.fields.insert("note".into(), text.clone())));
    let longest = "x".repeat(limits::CUSTOMER_FIELD_BYTES);
    add_case(&|entry| entry.fields = (0..9).map(|n| (n.to_string(), longest.clone())).collect());
    let mut world = World::new();
    for entry in invalid {
        let reply = put(&mut world, entry.clone());
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{entry:?}");
    }
    assert_eq!(customer(&world, "lee"), None);
}

#[test]
fn edits_leave_no_stale_index_rows() {
    let mut world = World::new();
    put(&mut world, profile("lee", &[LEE, WANG]));
    let before = rows_of(&world.replica.rows, &CUSTOMER_TABLES);
    let mut other = profile("lee", &["+4930123456"]);
    other.name = "Other".to_string();
    put(&mut world, other);
    put(&mut world, profile("lee", &[WANG, LEE]));
    put(&mut world, profile("lee", &[LEE, WANG]));
    let keys =
        |rows: &[(Table, Vec<u8>, Vec<u8>)]| -> Vec<_> { rows.iter().map(|row| (row.0, row.1.clone())).collect() };
    let after = rows_of(&world.replica.rows, &CUSTOMER_TABLES);
    assert_eq!(keys(&before), keys(&after));
}

#[test]
fn deleting_a_customer_deletes_the_timeline() {
    let mut world = World::with_agents(&[]);
    put(&mut world, profile("lee", &[LEE]));
    let calls = limits::INTERACTION_DELETE_BATCH + 5;
    world.in_bulk(|world| {
        for _ in 0..calls {
            let call = world.call(LEE, "4008");
            world.caller_hangs_up(call);
        }
    });
    assert_eq!(timeline(&world, "lee").len(), calls);
    let live = world.call(LEE, "4008");
    let delete = || CrmChange::Delete { customer: CustomerId::from("lee") };
    assert_eq!(crm(&mut world, delete()), Reply::More);
    assert_eq!(crm(&mut world, delete()), Reply::Done);
    let repeated = crm(&mut world, delete());
    assert!(matches!(expect_rejection(&repeated), Rejection::NotFound(_)));
    assert_eq!(rows_of(&world.replica.rows, &CUSTOMER_TABLES), []);
    world.caller_hangs_up(live);
    assert_eq!(timeline(&world, "lee"), [], "the customer was deleted");
    assert_eq!(world.cdr(live).customer, Some(CustomerId::from("lee")));
}

pub fn batch(offset: u64, ids: &[u64], last: bool) -> ImportBatch {
    ImportBatch {
        import: "file".to_string(),
        offset,
        count: u64::try_from(ids.len()).expect("fits in u64"),
        restart: false,
        last,
        rows: ids.iter().map(|id| profile(&format!("c{id}"), &[&format!("+8610{:08}", id + 1_000)])).collect(),
        rejects: Vec::new(),
        unchanged: 0,
        columns: BTreeSet::new(),
        watermark: String::new(),
        records: Vec::new(),
        overwrites: false,
        contacts: Vec::new(),
    }
}

pub fn import(world: &mut World, batch: ImportBatch) -> ImportRow {
    match crm(world, CrmChange::Import(batch)) {
        Reply::Import(row) => row,
        other => panic!("import refused: {other:?}"),
    }
}

#[test]
fn import_batches_are_idempotent_and_contiguous() {
    let mut world = World::new();
    let first = import(&mut world, batch(0, &[1, 2], false));
    assert_eq!((first.next_offset, first.created), (2, 2));
    let rows = world.replica.rows.clone();
    assert_eq!(import(&mut world, batch(0, &[1, 2], false)), first, "a retry is idempotent");
    assert_eq!(rows_of(&rows, &CUSTOMER_TABLES), rows_of(&world.replica.rows, &CUSTOMER_TABLES));
    let gap = crm(&mut world, CrmChange::Import(batch(3, &[4], false)));
    assert!(expect_rejection(&gap).to_string().contains("goes on at row 2"), "{gap:?}");
    world.replica = Replica::restored(&world.replica.rows);
    let mut rest = batch(2, &[2, 3], true);
    rest.count += 1;
    let reject = RejectedRow { line: 6, reason: "no id".to_string() };
    rest.rejects.push(reject.clone());
    let done = import(&mut world, rest);
    let counts = (done.created, done.updated, done.unchanged, done.rejected);
    assert_eq!((done.next_offset, counts), (5, (3, 0, 1, 1)));
    assert!(done.ended_at.is_some());
    let prefix = keys::rejects(&tenant(), "file");
    let stored = world.replica.rows.scan(Table::CustomerImport, &prefix, None, 9);
    let stored: Vec<RejectedRow> = stored.iter().filter_map(|(_, row)| decode_row(row)).collect();
    assert_eq!(stored, [reject]);
}

#[test]
fn reimporting_a_file_changes_nothing() {
    let mut world = World::new();
    import(&mut world, batch(0, &[1, 2, 3], true));
    let before = rows_of(&world.replica.rows, &CUSTOMER_TABLES);
    let mut reimport = batch(0, &[1, 2, 3], true);
    reimport.restart = true;
    let done = import(&mut world, reimport);
    assert_eq!((done.created, done.unchanged), (0, 3));
    assert_eq!(before, rows_of(&world.replica.rows, &CUSTOMER_TABLES));
}

#[test]
fn oversized_or_malformed_batch_is_refused() {
    let mut world = World::new();
    let max_rows = u64::try_from(limits::IMPORT_ROWS).expect("fits in u64");
    let too_many: Vec<u64> = (0..=max_rows).collect();
    let mut miscounted = batch(0, &[1], false);
    miscounted.count = 2;
    let mut without_row_id = batch(0, &[1], false);
    without_row_id.rows[0].id = CustomerId::from("");
    let mut without_import_id = batch(0, &[1], false);
    without_import_id.import = String::new();
    for invalid in [batch(0, &too_many, false), miscounted, without_row_id, without_import_id] {
        let reply = crm(&mut world, CrmChange::Import(invalid));
        assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)));
    }
}

/// Runs a periodic sync of a table with `id` and `city` columns.
fn sync_city(world: &mut World, city: &str, watermark: &str) -> ImportRow {
    let mut sync = batch(0, &[1], true);
    sync.restart = true;
    sync.columns = BTreeSet::from(["id".to_owned(), "city".to_owned()]);
    sync.watermark = watermark.to_owned();
    sync.rows[0].name = String::new();
    sync.rows[0].numbers = Vec::new();
    sync.rows[0].fields = BTreeMap::from([("city".to_owned(), city.to_owned())]);
    import(world, sync)
}

#[test]
fn sync_applies_only_changes_in_the_source() {
    let mut world = World::new();
    import(&mut world, batch(0, &[1], true));
    let done = sync_city(&mut world, "Xian", "monday");
    assert_eq!((done.updated, done.source_version.as_str()), (1, "monday"));
    let mut edited = customer(&world, "c1").expect("imported").profile;
    assert_eq!(edited.name, "Name of c1", "the source has no name column");
    edited.fields.insert("city".to_owned(), "Wuhan".to_owned());
    put(&mut world, edited.clone());
    let done = sync_city(&mut world, "Xian", "tuesday");
    assert_eq!((done.updated, done.unchanged), (0, 1));
    let stored = customer(&world, "c1").expect("the customer exists").profile;
    assert_eq!(stored, edited, "the source is unchanged, so the manual edit wins");
    sync_city(&mut world, "Lhasa", "friday");
    let changed = customer(&world, "c1").expect("the customer exists").profile;
    assert_eq!(changed.fields["city"], "Lhasa");
}

#[test]
fn reimport_applies_only_changed_cells() {
    let mut world = World::new();
    let import_file = |world: &mut World, number: &str, city: &str, overwrites: bool| {
        let mut file = batch(0, &[1], true);
        (file.restart, file.overwrites) = (true, overwrites);
        let columns = ["id", "name", "number", "city"];
        file.columns = columns.map(str::to_owned).into();
        file.rows[0].numbers = vec![number.parse().expect("a number")];
        if !city.is_empty() {
            let city = ("city".to_owned(), city.to_owned());
            file.rows[0].fields = BTreeMap::from([city]);
        }
        import(world, file).updated
    };
    let fields = |world: &World| customer(world, "c1").expect("imported").profile.fields;
    import_file(&mut world, LEE, "", false);
    let mut edited = customer(&world, "c1").expect("imported").profile;
    for (name, text) in [("city", "Bonn"), ("email", "a@b.example")] {
        edited.fields.insert(name.to_owned(), text.to_owned());
    }
    edited.numbers.push(WANG.parse().expect("a number"));
    put(&mut world, edited.clone());
    assert_eq!(import_file(&mut world, LEE, "", false), 0);
    let stored = customer(&world, "c1").expect("the customer exists").profile;
    assert_eq!(stored, edited, "the file is unchanged");

    assert_eq!(import_file(&mut world, WANG, "", false), 1, "the number changed");
    assert_eq!(fields(&world), edited.fields, "an unchanged empty cell keeps the manual edit");
    import_file(&mut world, WANG, "Lhasa", false);
    assert_eq!(fields(&world)["city"], "Lhasa");
    import_file(&mut world, WANG, "", false);
    assert_eq!(fields(&world).get("city"), None, "clearing the cell removes an imported value");
    put(&mut world, edited);
    import_file(&mut world, WANG, "", true);
    let remaining: Vec<String> = fields(&world).into_keys().collect();
    assert_eq!(remaining, ["email"], "the file has no such column");
}

#[test]
fn syncs_of_the_same_customer_do_not_overwrite_each_other() {
    let mut site = site();
    for name in ["people", "billing"] {
        site.syncs.insert(name.into(), SyncSpec::default());
    }
    let mut world = World::with_site(site);
    let run_sync = |world: &mut World, name: &str, column: &str, text: &str| {
        let mut sync = batch(0, &[1], true);
        (sync.import, sync.restart) = (format!("copy:{name}"), true);
        sync.columns = BTreeSet::from(["id".to_owned(), column.to_owned()]);
        sync.rows[0].fields = BTreeMap::from([(column.to_owned(), text.to_owned())]);
        import(world, sync).updated
    };
    run_sync(&mut world, "people", "city", "Xian");
    assert_eq!(run_sync(&mut world, "billing", "balance", "5"), 1);
    let mut edited = customer(&world, "c1").expect("synced").profile;
    edited.fields.insert("city".to_owned(), "Wuhan".to_owned());
    put(&mut world, edited.clone());
    assert_eq!(run_sync(&mut world, "people", "city", "Xian"), 0);
    assert_eq!(run_sync(&mut world, "billing", "balance", "5"), 0);
    let stored = customer(&world, "c1").expect("the customer exists").profile;
    assert_eq!(stored, edited);
}

#[test]
fn old_imports_are_pruned() {
    let mut world = World::new();
    for n in 0..=limits::IMPORTS_RETAINED {
        let mut batch = batch(0, &[], true);
        batch.import = format!("file{n}");
        batch.count = 1;
        batch.rejects.push(RejectedRow { line: 1, reason: "no".to_string() });
        world.now += 1;
        import(&mut world, batch);
    }
    let stored = rows_of(&world.replica.rows, &[Table::CustomerImport]);
    assert_eq!(stored.len(), 2 * limits::IMPORTS_RETAINED, "import rows and their rejects");
}

#[test]
fn crm_change_emits_an_outcome_event() {
    let mut world = World::new();
    let mut submit = |expected, id: &str| {
        let profile = profile("lee", &[]);
        let change = CrmChange::Put { profile, expected };
        let (id, tenant) = (id.to_string(), tenant());
        world.propose(Command::Crm { id, tenant, change });
        let last = world.events().pop().expect("an event");
        (last.kind, last.entity, last.fields[0].1.clone())
    };
    let outcome = |id: &str, result: &str| ("command.outcome".into(), id.into(), Value::from(result));
    assert_eq!(submit(Some(0), "one"), outcome("one", "done"));
    assert_eq!(submit(Some(0), "two"), outcome("two", "refused"));
}

/// A random customer or call operation.
#[derive(Clone, Debug)]
enum Step {
    Put { id: u8, numbers: u8, tier: u8 },
    Delete { id: u8 },
    Import { ids: Vec<u8>, restart: bool },
    Call { number: u8 },
    Answer { call: u8 },
    HangUp { call: u8 },
    Attach { call: u8, id: u8 },
    Outbound { number: u8 },
    Wait { ms: u16 },
    NodeDown { node: u8 },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        3 => (0u8..4, 0u8..8, 0u8..3)
            .prop_map(|(id, numbers, tier)| Step::Put { id, numbers, tier }),
        1 => (0u8..4).prop_map(|id| Step::Delete { id }),
        1 => (prop::collection::vec(0u8..6, 0..5), any::<bool>())
            .prop_map(|(ids, restart)| Step::Import { ids, restart }),
        4 => (0u8..4).prop_map(|number| Step::Call { number }),
        3 => any::<u8>().prop_map(|call| Step::Answer { call }),
        3 => any::<u8>().prop_map(|call| Step::HangUp { call }),
        1 => (any::<u8>(), 0u8..4).prop_map(|(call, id)| Step::Attach { call, id }),
        1 => (0u8..4).prop_map(|number| Step::Outbound { number }),
        2 => (1u16..20_000).prop_map(|ms| Step::Wait { ms }),
        1 => (2u8..=3).prop_map(|node| Step::NodeDown { node }),
    ]
}

fn number(n: u8) -> String {
    format!("+86105550{n:04}")
}

fn generated_profile(id: u8, numbers: u8, tier: u8) -> Profile {
    let selected: Vec<String> = (0..3).filter(|bit| numbers >> bit & 1 == 1).map(number).collect();
    let selected: Vec<&str> = selected.iter().map(String::as_str).collect();
    let mut profile = profile(&format!("c{id}"), &selected);
    profile.tier = [None, Some("gold"), Some("lead")][usize::from(tier)].map(str::to_string);
    profile
}

fn pick(world: &World, n: u8) -> Option<CallId> {
    let live: Vec<CallId> = world.state(|state| state.calls.keys().copied().collect());
    live.get(usize::from(n) % live.len().max(1)).copied()
}

fn apply_step(world: &mut World, step: Step) {
    match step {
        Step::Put { id, numbers, tier } => {
            put(world, generated_profile(id, numbers, tier));
        }
        Step::Delete { id } => {
            let customer = CustomerId::from(format!("c{id}"));
            crm(world, CrmChange::Delete { customer });
        }
        Step::Import { ids, restart } => {
            let mut batch = batch(0, &[], true);
            batch.restart = restart;
            batch.count = u64::try_from(ids.len()).expect("fits in u64");
            batch.rows = ids.iter().map(|id| generated_profile(*id, *id, 0)).collect();
            crm(world, CrmChange::Import(batch));
        }
        Step::Call { number: n } => {
            world.invite_at(n % 3 + 1, &number(n), "4008");
            world.run();
        }
        Step::Outbound { number: n } => {
            world.invite_at(1, "1003", &format!("0{}", number(n)));
            world.run();
        }
        Step::Answer { call } => {
            let is_offered = |call: &CallId| {
                let row = world.row(*call);
                row.queue_entry.is_some_and(|entry| !entry.offers.is_empty())
            };
            if let Some(call) = pick(world, call).filter(is_offered) {
                world.agent_answers(call);
            }
        }
        Step::HangUp { call } => {
            if let Some(call) = pick(world, call) {
                world.caller_hangs_up(call);
            }
        }
        Step::Attach { call, id } => {
            if let Some(call) = pick(world, call) {
                let customer = Some(CustomerId::from(format!("c{id}")));
                crm(world, CrmChange::Attach { call, customer });
            }
        }
        Step::Wait { ms } => world.advance(u64::from(ms)),
        Step::NodeDown { node } => {
            world.node_down(u64::from(node), 1);
            world.run();
        }
    }
}

/// Checks that customers, their indexes, interactions and CDRs are consistent.
fn assert_rows_consistent(world: &World, removed: &BTreeSet<String>) {
    let rows = &world.replica.rows;
    let customers: Vec<Customer> =
        rows_of(rows, &[Table::Customer]).iter().map(|(_, _, row)| decode_row(row).expect("a customer")).collect();
    let numbers: usize = customers.iter().map(|customer| customer.profile.numbers.len()).sum();
    let indexed = rows_of(rows, &[Table::CustomerByNumber]).len();
    assert_eq!(numbers, indexed, "one index row per number");
    let names = customers.iter().flat_map(|customer| {
        let profile = &customer.profile;
        keys::by_names(&tenant(), &profile.name, &profile.id)
    });
    assert_eq!(names.count(), rows_of(rows, &[Table::CustomerByName]).len(), "one index row per name prefix");
    let interactions: Vec<Interaction> = rows_of(rows, &[Table::Interaction])
        .iter()
        .map(|(_, _, row)| decode_row(row).expect("an interaction"))
        .collect();
    let calls: BTreeSet<CallId> = interactions.iter().filter_map(|interaction| interaction.call).collect();
    assert_eq!(calls.len(), interactions.len(), "one interaction per call");
    let matched = world.cdrs().into_iter().filter(|cdr| {
        let id = cdr.customer.as_ref();
        id.is_some_and(|id| !removed.contains(id.as_str()))
    });
    let stored = interactions.iter().filter(|interaction| !removed.contains(interaction.customer.as_str()));
    assert_eq!(stored.count(), matched.count(), "an interaction for each matched call");
    crate::crm::segmentation::assert_totals_consistent(world);
}

proptest! {
    #![proptest_config(cases(16))]

    #[test]
    fn interactions_match_cdrs_and_survive_restarts(
        steps in prop::collection::vec(step(), 1..60)
    ) {
        let mut world = World::with_agents(&["amy", "bob"]);
        let mut removed = BTreeSet::new();
        for step in steps {
            if let Step::Delete { id } = &step {
                removed.insert(format!("c{id}"));
            }
            apply_step(&mut world, step);
            assert_rows_consistent(&world, &removed);
        }
        let mut replica = Replica::new();
        for (meta, batch) in &world.log {
            replica.apply(*meta, batch);
            let restarted = Replica::restored(&replica.rows);
            prop_assert_eq!(restarted.dump(), replica.dump());
            replica = restarted;
        }
        prop_assert_eq!(replica.machine.state_hash(), world.replica.machine.state_hash());
        prop_assert!(replica.rows == world.replica.rows);
    }
}

#[test]
fn rejected_rows_expire() {
    let (mut world, mut file) = (World::new(), batch(0, &[], true));
    file.count = 1;
    file.rejects.push(RejectedRow { line: 1, reason: format!("duplicate number {LEE}") });
    import(&mut world, file);
    for (wait, expected) in [(limits::IMPORT_UNDO_MS - limits::DAY_MS, 1), (limits::DAY_MS, 0)] {
        world.now += wait;
        world.advance(120_000);
        let prefix = keys::rejects(&tenant(), "file");
        assert_eq!(world.replica.rows.scan(Table::CustomerImport, &prefix, None, 9).len(), expected);
    }
}
