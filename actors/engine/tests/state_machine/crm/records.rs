//! Customer records, version history, and the facts available to rules and formulas.

use std::collections::BTreeMap;

use strowger_model::command::{AuthoredCommand, Command, CrmChange, Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::facts::{CustomerFacts, RequiredFacts};
use strowger_model::crm::formula::Formula;
use strowger_model::crm::history::{as_of, versions};
use strowger_model::crm::{
    FieldSpec, FieldType, FieldValue, HistorySubject, KindSpec, RecordContent, Version, VersionContent, WrittenBy,
};
use strowger_model::ids::{ClientName, CustomerId, KindName, QueueName};
use strowger_model::limits::{DAY_MS, VERSIONS_RETAINED};
use strowger_model::ports::Table;
use strowger_model::security::access::Author;
use strowger_model::site::{ClientSpec, Site};
use strowger_model::time::TimeMs;

use crate::crm::customers::{LEE, batch, crm, import, profile, put, rows_of};
use crate::harness::{World, expect_rejection, site, tenant};

const HISTORY_TABLES: [Table; 2] = [Table::History, Table::HistoryByAge];
const RECORD_TABLES: [Table; 2] = [Table::Record, Table::RecordByCustomer];

pub fn record(kind: &str, id: &str, customer: Option<&str>, fields: &[(&str, &str)]) -> RecordContent {
    let fields = fields.iter();
    RecordContent {
        kind: kind.into(),
        id: id.into(),
        customer: customer.map(CustomerId::from),
        client: None,
        fields: fields.map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect(),
    }
}

fn put_record(world: &mut World, content: RecordContent, expected: Option<u64>) -> Reply {
    crm(world, CrmChange::PutRecord { content, expected })
}

fn history(world: &World, subject: &HistorySubject) -> Vec<Version> {
    versions(&world.replica.rows, &tenant(), subject)
}

#[test]
fn records_are_validated_and_versioned() {
    let mut world = World::new();
    put(&mut world, profile("lee", &[LEE]));
    let purchase = |price: &str| record("purchase", "P1", Some("lee"), &[("price", price)]);
    let saved_as = |version| Reply::Record { id: "P1".into(), version };
    assert_eq!(put_record(&mut world, purchase("499"), Some(0)), saved_as(1));
    assert_eq!(put_record(&mut world, purchase("499"), None), saved_as(1), "unchanged content keeps its version");
    assert_eq!(put_record(&mut world, purchase("450"), Some(1)), saved_as(2));
    let stale = put_record(&mut world, purchase("1"), Some(1));
    assert!(expect_rejection(&stale).to_string().contains("at version 2"), "{stale:?}");
    for (invalid, message) in [
        (purchase("much"), "price is not an amount"),
        (record("boat", "B1", None, &[]), "no such kind of record boat"),
        (record("purchase", "P2", Some("zoe"), &[]), "no such customer zoe"),
    ] {
        let reply = put_record(&mut world, invalid, None);
        assert!(expect_rejection(&reply).to_string().contains(message), "{reply:?}");
    }
    let Reply::Record { id, .. } = put_record(&mut world, record("lead", "", None, &[]), None) else {
        panic!("expected a generated id");
    };
    assert!(id.as_str().starts_with("lead_"), "{id}");
    let delete = || CrmChange::DeleteRecord { kind: "purchase".into(), id: "P1".into() };
    assert_eq!(crm(&mut world, delete()), Reply::Done);
    let repeated = crm(&mut world, delete());
    assert!(matches!(expect_rejection(&repeated), Rejection::NotFound(_)));
    assert_eq!(rows_of(&world.replica.rows, &HISTORY_TABLES), []);
    assert_eq!(rows_of(&world.replica.rows, &[Table::RecordByCustomer]), []);
}

#[test]
fn customer_history_records_content_and_author() {
    let mut world = World::new();
    let started = TimeMs(world.now);
    put(&mut world, profile("lee", &[LEE]));
    world.advance(1_000);
    let mut renamed = profile("lee", &[LEE]);
    renamed.name = "Lee of Xian".to_owned();
    let change = CrmChange::Put { profile: renamed, expected: None };
    let command = Command::Crm { id: String::new(), tenant: tenant(), change };
    world.propose(Command::Authored(AuthoredCommand {
        author: Author::Admin { renewals: 0 },
        operation: "customer edit".to_owned(),
        target: "lee".to_owned(),
        command: Box::new(command),
        reason: None,
        idempotency: None,
    }));
    let entries = history(&world, &HistorySubject::Customer("lee".into()));
    let authors: Vec<_> = entries.iter().map(|version| (version.number, version.by.label())).collect();
    assert_eq!(authors, [(2, Some("admin".to_owned())), (1, None)]);
    for (at, name) in
        [(TimeMs(world.now), Some("Lee of Xian")), (started.plus(999), Some("Name of lee")), (started.before(1), None)]
    {
        let name_then = as_of(&entries, at).map(|version| match &version.content {
            VersionContent::Customer(profile) => profile.name.as_str(),
            VersionContent::Record(_) | VersionContent::Case(_) => {
                panic!("expected a customer version")
            }
        });
        assert_eq!(name_then, name, "at {at}");
    }
}

#[test]
fn history_is_bounded_by_count_and_age() {
    let mut site = site();
    site.records_days = 2;
    let mut world = World::with_site(site);
    let changes = VERSIONS_RETAINED + 5;
    for price in 0..=changes {
        let price = price.to_string();
        let purchase = record("purchase", "P1", None, &[("price", &price)]);
        put_record(&mut world, purchase, None);
    }
    let retained = usize::try_from(VERSIONS_RETAINED).expect("fits in usize");
    assert_eq!(rows_of(&world.replica.rows, &HISTORY_TABLES).len(), 2 * retained);
    let entries = history(&world, &HistorySubject::Record("purchase".into(), "P1".into()));
    assert_eq!(entries.len(), retained + 1, "including the current version");
    assert_eq!(entries.last().map(|version| version.number), Some(6));
    world.check_every = 0;
    world.advance(2 * DAY_MS - 60_000);
    assert_eq!(rows_of(&world.replica.rows, &HISTORY_TABLES).len(), 2 * retained);
    world.advance(180_000);
    assert_eq!(rows_of(&world.replica.rows, &HISTORY_TABLES), []);
    assert_eq!(rows_of(&world.replica.rows, &[Table::Record]).len(), 1);
}

#[test]
fn deleting_a_customer_deletes_records_and_history() {
    let mut world = World::new();
    for name in ["Lee", "Lee Wang"] {
        let mut lee = profile("lee", &[LEE]);
        lee.name = name.to_owned();
        put(&mut world, lee);
    }
    put_record(&mut world, record("product", "WM-7", None, &[]), None);
    for n in 0..25 {
        for price in ["1", "2"] {
            let id = format!("P{n}");
            let purchase = record("purchase", &id, Some("lee"), &[("price", price)]);
            put_record(&mut world, purchase, None);
        }
    }
    let delete = || CrmChange::Delete { customer: "lee".into() };
    let mut batches = 1;
    while crm(&mut world, delete()) == Reply::More {
        batches += 1;
    }
    assert_eq!(batches, 3, "ten records at a time");
    assert_eq!(rows_of(&world.replica.rows, &HISTORY_TABLES), []);
    let remaining = rows_of(&world.replica.rows, &RECORD_TABLES);
    assert_eq!(remaining.len(), 1, "products belong to no customer");
}

#[test]
fn caller_lookup_is_scoped_to_the_called_client() {
    let mut site = site();
    let acme = ClientSpec {
        queues: [QueueName::from("support")].into(),
        numbers: ["4008".to_owned()].into(),
        ..ClientSpec::default()
    };
    site.clients.insert(ClientName::from("acme"), acme);
    let mut world = World::with_site(site);
    for (id, client) in [("a", Some("zeta")), ("b", None), ("c", Some("acme"))] {
        let mut profile = profile(id, &[LEE]);
        profile.client = client.map(ClientName::from);
        put(&mut world, profile);
    }
    // 4009 belongs to no client, so the most recently contacted customer matches.
    for (number, expected) in [("4009", "a"), ("4008", "c"), ("4009", "c"), ("4008", "c")] {
        let call = world.call(LEE, number);
        let found = world.row(call).customer;
        assert_eq!(found, Some(CustomerId::from(expected)), "{number}");
        world.caller_hangs_up(call);
        world.advance(1_000);
    }
    // The last remaining customer belongs to another client and must not be disclosed to this one.
    for (deleted, expected) in [("c", Some("b")), ("b", None)] {
        let customer = CustomerId::from(deleted);
        crm(&mut world, CrmChange::Delete { customer });
        let call = world.call(LEE, "4008");
        let found = world.row(call).customer;
        assert_eq!(found, expected.map(CustomerId::from), "without {deleted}");
        world.caller_hangs_up(call);
    }
}

#[test]
fn record_import_requires_an_existing_customer() {
    let mut world = World::new();
    put(&mut world, profile("lee", &[LEE]));
    let mut file = batch(0, &[], true);
    file.records =
        vec![record("purchase", "P1", Some("lee"), &[("price", "5")]), record("purchase", "P2", Some("zoe"), &[])];
    file.count = 2;
    let done = import(&mut world, file.clone());
    assert_eq!((done.created, done.rejected), (1, 1));
    file.restart = true;
    assert_eq!(import(&mut world, file.clone()).unchanged, 1);
    let entries = history(&world, &HistorySubject::Record("purchase".into(), "P1".into()));
    assert_eq!(entries[0].by, WrittenBy::Import("file".to_owned()));
    file.records[0].kind = "boat".into();
    let reply = crm(&mut world, CrmChange::Import(file));
    assert!(matches!(expect_rejection(&reply), Rejection::NotFound(_)));
}

#[test]
fn reimport_preserves_manual_record_edits() {
    let mut world = World::new();
    put(&mut world, profile("lee", &[LEE]));
    let row = |price: &str| record("purchase", "P1", Some("lee"), &[("price", price)]);
    let import_price = |world: &mut World, price: &str| {
        let mut file = batch(0, &[], true);
        (file.restart, file.count) = (true, 1);
        file.columns = ["id", "customer", "price"].map(str::to_owned).into();
        file.records = vec![row(price)];
        import(world, file).updated
    };
    import_price(&mut world, "5");
    let mut edited = row("4");
    edited.fields.insert("serial".to_owned(), "A-1".to_owned());
    put_record(&mut world, edited.clone(), None);
    let subject = HistorySubject::Record("purchase".into(), "P1".into());
    let current = |world: &World| history(world, &subject).remove(0).content;
    assert_eq!(import_price(&mut world, "5"), 0);
    assert_eq!(current(&world), VersionContent::Record(edited.clone()));
    assert_eq!(import_price(&mut world, "6"), 1);
    edited.fields.insert("price".to_owned(), "6".to_owned());
    assert_eq!(current(&world), VersionContent::Record(edited));
}

#[test]
fn customer_facts_have_typed_fields_dated_records_and_links() {
    let mut site = site();
    let age = FieldSpec::new("age", "Age", FieldType::Number);
    site.records.customer_fields.push(age);
    let mut world = World::with_site(site.clone());
    let mut lee = profile("lee", &[LEE]);
    lee.fields = BTreeMap::from([("age".to_owned(), "40".to_owned()), ("city".to_owned(), "Xian".to_owned())]);
    put(&mut world, lee);
    let model = [("model", "Washer 7"), ("warranty_months", "24")];
    put_record(&mut world, record("product", "WM-7", None, &model), None);
    for (id, date) in [("P1", "2026-03-01"), ("P2", "2024-05-01")] {
        let fields = [("date", date), ("product", "WM-7")];
        put_record(&mut world, record("purchase", id, Some("lee"), &fields), None);
    }
    for _ in 0..2 {
        let call = world.call(LEE, "4008");
        world.caller_hangs_up(call);
    }
    let rows = &world.replica.rows;
    let customer = read_customer(rows, &tenant(), &"lee".into()).expect("the customer exists");
    let facts = CustomerFacts::load(rows, &site, customer, &RequiredFacts::all(&site));
    assert!(matches!(facts.field("age"), Some(FieldValue::Number(_))));
    assert_eq!(facts.field("city"), Some(FieldValue::Text("Xian")));
    assert_eq!(facts.field("number"), Some(FieldValue::Text(LEE)));
    assert_eq!(facts.field("tier"), None);
    let purchases = facts.records(&"purchase".into());
    let ids: Vec<&str> = purchases.iter().map(|record| record.content.id.as_str()).collect();
    assert_eq!(ids, ["P2", "P1"], "ordered by date, not creation time");
    let product = facts.linked(&purchases[0], "product").expect("a linked product");
    let model = facts.value(product, "model");
    assert_eq!(model, Some(FieldValue::Text("Washer 7")));
    assert_eq!(facts.contacts.len(), 2);
    let support = Some(QueueName::from("support"));
    assert!(facts.contacts.iter().all(|interaction| interaction.queue == support));
}

/// Sets up a site in the Shanghai time zone with custom fields, and a customer, Lee, who has bought the same product
/// twice.
fn company_world() -> (World, Site) {
    let mut site = site();
    site.tariff.offsets = vec![(TimeMs(0), 8 * 3_600)];
    let dealer = FieldType::Link("dealer".into());
    site.records.customer_fields = vec![
        FieldSpec::new("age", "Age", FieldType::Number),
        FieldSpec::new("dealer", "Dealer", dealer),
        FieldSpec::new("last_lead", "Last idea", FieldType::Text),
    ];
    let dealers =
        KindSpec { title: "Dealer".to_owned(), fields: vec![FieldSpec::new("city", "City", FieldType::Text)] };
    site.records.kinds.insert("dealer".into(), dealers);
    let mut world = World::with_site(site.clone());
    let mut lee = profile("lee", &[LEE]);
    lee.tier = Some("vip".to_owned());
    lee.tags = ["pets".to_owned()].into();
    let fields = [("age", "40"), ("dealer", "D1"), ("last_lead", "tea")];
    lee.fields = record("", "", None, &fields).fields;
    put(&mut world, lee);
    put_record(&mut world, record("dealer", "D1", None, &[("city", "Xian")]), None);
    let model = [("model", "Washer 7"), ("warranty_months", "24")];
    put_record(&mut world, record("product", "WM-7", None, &model), None);
    // A German spreadsheet writes these amounts as `1.000` and `1,234`.
    for (id, date, price) in [("P1", "2026-03-01", "1000"), ("P2", "2024-05-01", "1.2340")] {
        let fields = [("date", date), ("price", price), ("product", "WM-7")];
        let purchase = record("purchase", id, Some("lee"), &fields);
        put_record(&mut world, purchase, None);
    }
    for _ in 0..2 {
        let call = world.call(LEE, "4008");
        world.caller_hangs_up(call);
    }
    (world, site)
}

#[test]
fn formulas_can_query_fields_records_and_contacts() {
    let (world, site) = company_world();
    let rows = &world.replica.rows;
    let clock = site.clock(TimeMs(world.now));
    for (text, expected) in [
        ("age + 1", "41"),
        ("tier == \"vip\" and tags contains \"pets\"", "yes"),
        ("number begins with \"+86\" and owner is missing", "yes"),
        ("client is missing", "yes"),
        ("dealer", "\"D1\""),
        ("dealer.city", "\"Xian\""),
        ("last_purchase", "2026-03-01"),
        ("last_lead", "\"tea\""),
        ("last_product is missing", "yes"),
        ("days_since(last_contact)", "0"),
        ("count(purchase)", "2"),
        ("sum(purchase.price)", "1001.234"),
        ("sum(purchase.price, date > 2025-01-01)", "1000"),
        ("first(purchase.price)", "1.234"),
        ("last(purchase.product.model)", "\"Washer 7\""),
        ("count(purchase, product.warranty_months >= 24)", "2"),
        ("count(purchase, customer == \"lee\" and id != \"P1\")", "1"),
        ("count(contact, age < 1 hour and wait < 1 minute)", "2"),
        ("count(contact, direction == \"out\")", "0"),
        ("last(contact.queue)", "\"support\""),
        ("count(lead)", "0"),
    ] {
        let formula = Formula::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        assert_eq!(formula.check(&site), [], "{text}");
        let customer = read_customer(rows, &tenant(), &"lee".into()).expect("the customer exists");
        let required = RequiredFacts::for_formulas(&site, [&formula]);
        let facts = CustomerFacts::load(rows, &site, customer, &required);
        let value = formula.eval(&facts, &clock);
        assert_eq!(value.display(&clock), expected, "{text}");
    }
}

#[test]
fn only_facts_used_by_formulas_are_required() {
    let site = company_world().1;
    for (text, expected) in [
        ("count(purchase, price > 5) > 1", "purchase"),
        ("tier == \"vip\" or last_contact < today", ""),
        ("if last_purchase < today then last_lead else name", "purchase"),
        ("dealer.city in [\"Xian\"]", "links"),
        ("round(1 + count(contact)) > 2 and not age < 3", "contacts"),
        ("last(purchase.product.model) is missing", "purchase links"),
    ] {
        let formula = Formula::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"));
        let required = RequiredFacts::for_formulas(&site, [&formula]);
        let mut names: Vec<&str> = required.kinds.iter().map(KindName::as_str).collect();
        names.extend(required.contacts.then_some("contacts"));
        names.extend(required.links.then_some("links"));
        assert_eq!(names.join(" "), expected, "{text}");
    }
}
