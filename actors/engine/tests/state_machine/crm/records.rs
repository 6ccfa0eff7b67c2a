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
use strowger_model::limits::{DAY_MS, VERSIONS_KEPT};
use strowger_model::ports::Table;
use strowger_model::security::access::Author;
use strowger_model::site::{ClientSpec, Site};
use strowger_model::time::TimeMs;

use crate::crm::customers::{LEE, batch, crm, import, profile, put, rows_of};
use crate::harness::{World, refusal, site, tenant};

const HISTORY: [Table; 2] = [Table::History, Table::HistoryByAge];
const RECORDS: [Table; 2] = [Table::Record, Table::RecordByCustomer];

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

fn history(world: &World, of: &HistorySubject) -> Vec<Version> {
    versions(&world.copy.rows, &tenant(), of)
}

#[test]
fn records_are_checked_and_changed_by_version() {
    let mut world = World::new();
    put(&mut world, profile("lee", &[LEE]));
    let sold = |price: &str| record("purchase", "P1", Some("lee"), &[("price", price)]);
    let at = |version| Reply::Record { id: "P1".into(), version };
    assert_eq!(put_record(&mut world, sold("499"), Some(0)), at(1));
    assert_eq!(put_record(&mut world, sold("499"), None), at(1), "unchanged content keeps its version");
    assert_eq!(put_record(&mut world, sold("450"), Some(1)), at(2));
    let late = put_record(&mut world, sold("1"), Some(1));
    assert!(refusal(&late).to_string().contains("at version 2"), "{late:?}");
    for (wrong, words) in [
        (sold("much"), "price is not an amount"),
        (record("boat", "B1", None, &[]), "no such kind of record boat"),
        (record("purchase", "P2", Some("zoe"), &[]), "no such customer zoe"),
    ] {
        let reply = put_record(&mut world, wrong, None);
        assert!(refusal(&reply).to_string().contains(words), "{reply:?}");
    }
    let Reply::Record { id, .. } = put_record(&mut world, record("lead", "", None, &[]), None) else {
        panic!("expected a generated id");
    };
    assert!(id.as_str().starts_with("lead_"), "{id}");
    let delete = || CrmChange::DeleteRecord { kind: "purchase".into(), id: "P1".into() };
    assert_eq!(crm(&mut world, delete()), Reply::Done);
    let gone = crm(&mut world, delete());
    assert!(matches!(refusal(&gone), Rejection::NotFound(_)));
    assert_eq!(rows_of(&world.copy.rows, &HISTORY), []);
    assert_eq!(rows_of(&world.copy.rows, &[Table::RecordByCustomer]), []);
}

#[test]
fn history_says_what_a_customer_was_and_who_wrote_it() {
    let mut world = World::new();
    let begun = TimeMs(world.now);
    put(&mut world, profile("lee", &[LEE]));
    world.advance(1_000);
    let mut moved = profile("lee", &[LEE]);
    moved.name = "Lee of Xian".to_owned();
    let change = CrmChange::Put { profile: moved, expected: None };
    let command = Command::Crm { id: String::new(), tenant: tenant(), change };
    world.propose(Command::Given(AuthoredCommand {
        author: Author::Admin { renewals: 0 },
        what: "customer edit".to_owned(),
        on: "lee".to_owned(),
        command: Box::new(command),
        reason: None,
        idempotency: None,
    }));
    let all = history(&world, &HistorySubject::Customer("lee".into()));
    let told: Vec<_> = all.iter().map(|one| (one.number, one.by.label())).collect();
    assert_eq!(told, [(2, Some("admin".to_owned())), (1, None)]);
    for (at, name) in
        [(TimeMs(world.now), Some("Lee of Xian")), (begun.plus(999), Some("Name of lee")), (begun.before(1), None)]
    {
        let then = as_of(&all, at).map(|version| match &version.content {
            VersionContent::Customer(profile) => profile.name.as_str(),
            VersionContent::Record(_) | VersionContent::Case(_) => {
                panic!("expected a customer version")
            }
        });
        assert_eq!(then, name, "at {at}");
    }
}

#[test]
fn history_is_bounded_by_number_and_age() {
    let mut site = site();
    site.records_days = 2;
    let mut world = World::with_site(site);
    let changes = VERSIONS_KEPT + 5;
    for price in 0..=changes {
        let price = price.to_string();
        let sold = record("purchase", "P1", None, &[("price", &price)]);
        put_record(&mut world, sold, None);
    }
    let kept = usize::try_from(VERSIONS_KEPT).expect("fits in usize");
    assert_eq!(rows_of(&world.copy.rows, &HISTORY).len(), 2 * kept);
    let all = history(&world, &HistorySubject::Record("purchase".into(), "P1".into()));
    assert_eq!(all.len(), kept + 1, "including the current version");
    assert_eq!(all.last().map(|one| one.number), Some(6));
    world.check_every = 0;
    world.advance(2 * DAY_MS - 60_000);
    assert_eq!(rows_of(&world.copy.rows, &HISTORY).len(), 2 * kept);
    world.advance(180_000);
    assert_eq!(rows_of(&world.copy.rows, &HISTORY), []);
    assert_eq!(rows_of(&world.copy.rows, &[Table::Record]).len(), 1);
}

#[test]
fn removed_customer_takes_records_and_history_along() {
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
            let sold = record("purchase", &id, Some("lee"), &[("price", price)]);
            put_record(&mut world, sold, None);
        }
    }
    let delete = || CrmChange::Delete { customer: "lee".into() };
    let mut portions = 1;
    while crm(&mut world, delete()) == Reply::More {
        portions += 1;
    }
    assert_eq!(portions, 3, "ten records at a time");
    assert_eq!(rows_of(&world.copy.rows, &HISTORY), []);
    let left = rows_of(&world.copy.rows, &RECORDS);
    assert_eq!(left.len(), 1, "products belong to no customer");
}

#[test]
fn caller_is_the_customer_of_the_client_that_is_called() {
    let mut site = site();
    let acme = ClientSpec {
        queues: [QueueName::from("support")].into(),
        numbers: ["4008".to_owned()].into(),
        ..ClientSpec::default()
    };
    site.clients.insert(ClientName::from("acme"), acme);
    let mut world = World::with_site(site);
    for (id, client) in [("a", Some("zeta")), ("b", None), ("c", Some("acme"))] {
        let mut one = profile(id, &[LEE]);
        one.client = client.map(ClientName::from);
        put(&mut world, one);
    }
    // 4009 belongs to no client, so the most recently contacted customer matches.
    for (number, wanted) in [("4009", "a"), ("4008", "c"), ("4009", "c"), ("4008", "c")] {
        let call = world.call(LEE, number);
        let found = world.row(call).customer;
        assert_eq!(found, Some(CustomerId::from(wanted)), "{number}");
        world.leaves(call);
        world.advance(1_000);
    }
    // The last remaining customer belongs to another client and must not be disclosed to this one.
    for (gone, wanted) in [("c", Some("b")), ("b", None)] {
        let customer = CustomerId::from(gone);
        crm(&mut world, CrmChange::Delete { customer });
        let call = world.call(LEE, "4008");
        let found = world.row(call).customer;
        assert_eq!(found, wanted.map(CustomerId::from), "without {gone}");
        world.leaves(call);
    }
}

#[test]
fn import_brings_records_of_customers_who_are_there() {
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
    let all = history(&world, &HistorySubject::Record("purchase".into(), "P1".into()));
    assert_eq!(all[0].by, WrittenBy::Import("file".to_owned()));
    file.records[0].kind = "boat".into();
    let reply = crm(&mut world, CrmChange::Import(file));
    assert!(matches!(refusal(&reply), Rejection::NotFound(_)));
}

#[test]
fn next_file_leaves_what_was_written_about_a_record() {
    let mut world = World::new();
    put(&mut world, profile("lee", &[LEE]));
    let row = |price: &str| record("purchase", "P1", Some("lee"), &[("price", price)]);
    let file = |world: &mut World, price: &str| {
        let mut file = batch(0, &[], true);
        (file.restart, file.count) = (true, 1);
        file.columns = ["id", "customer", "price"].map(str::to_owned).into();
        file.records = vec![row(price)];
        import(world, file).updated
    };
    file(&mut world, "5");
    let mut edited = row("4");
    edited.fields.insert("serial".to_owned(), "A-1".to_owned());
    put_record(&mut world, edited.clone(), None);
    let of = HistorySubject::Record("purchase".into(), "P1".into());
    let now = |world: &World| history(world, &of).remove(0).content;
    assert_eq!(file(&mut world, "5"), 0);
    assert_eq!(now(&world), VersionContent::Record(edited.clone()));
    assert_eq!(file(&mut world, "6"), 1);
    edited.fields.insert("price".to_owned(), "6".to_owned());
    assert_eq!(now(&world), VersionContent::Record(edited));
}

#[test]
fn facts_are_typed_in_the_order_of_time_and_linked() {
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
        world.leaves(call);
    }
    let rows = &world.copy.rows;
    let customer = read_customer(rows, &tenant(), &"lee".into()).expect("the customer exists");
    let facts = CustomerFacts::load(rows, &site, customer, &RequiredFacts::all(&site));
    assert!(matches!(facts.field("age"), Some(FieldValue::Number(_))));
    assert_eq!(facts.field("city"), Some(FieldValue::Text("Xian")));
    assert_eq!(facts.field("number"), Some(FieldValue::Text(LEE)));
    assert_eq!(facts.field("tier"), None);
    let bought = facts.records(&"purchase".into());
    let ids: Vec<&str> = bought.iter().map(|one| one.content.id.as_str()).collect();
    assert_eq!(ids, ["P2", "P1"], "ordered by date, not creation time");
    let product = facts.linked(&bought[0], "product").expect("a linked product");
    let model = facts.value(product, "model");
    assert_eq!(model, Some(FieldValue::Text("Washer 7")));
    assert_eq!(facts.contacts.len(), 2);
    let support = Some(QueueName::from("support"));
    assert!(facts.contacts.iter().all(|one| one.queue == support));
}

/// A Shanghai company with custom fields, and Lee, who has bought the same product twice.
fn company() -> (World, Site) {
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
        let sold = record("purchase", id, Some("lee"), &fields);
        put_record(&mut world, sold, None);
    }
    for _ in 0..2 {
        let call = world.call(LEE, "4008");
        world.leaves(call);
    }
    (world, site)
}

#[test]
fn formulas_know_a_customer_with_records_and_contacts() {
    let (world, site) = company();
    let rows = &world.copy.rows;
    let clock = site.clock(TimeMs(world.now));
    for (text, wanted) in [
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
        let formula = Formula::parse(text).unwrap_or_else(|fault| panic!("{text}: {fault}"));
        assert_eq!(formula.check(&site), [], "{text}");
        let customer = read_customer(rows, &tenant(), &"lee".into()).expect("the customer exists");
        let needs = RequiredFacts::for_formulas(&site, [&formula]);
        let facts = CustomerFacts::load(rows, &site, customer, &needs);
        let value = formula.eval(&facts, &clock);
        assert_eq!(value.display(&clock), wanted, "{text}");
    }
}

#[test]
fn only_facts_that_formulas_use_are_needed() {
    let site = company().1;
    for (text, wanted) in [
        ("count(purchase, price > 5) > 1", "purchase"),
        ("tier == \"vip\" or last_contact < today", ""),
        ("if last_purchase < today then last_lead else name", "purchase"),
        ("dealer.city in [\"Xian\"]", "links"),
        ("round(1 + count(contact)) > 2 and not age < 3", "contacts"),
        ("last(purchase.product.model) is missing", "purchase links"),
    ] {
        let formula = Formula::parse(text).unwrap_or_else(|fault| panic!("{text}: {fault}"));
        let needs = RequiredFacts::for_formulas(&site, [&formula]);
        let mut told: Vec<&str> = needs.kinds.iter().map(KindName::as_str).collect();
        told.extend(needs.contacts.then_some("contacts"));
        told.extend(needs.links.then_some("links"));
        assert_eq!(told.join(" "), wanted, "{text}");
    }
}
