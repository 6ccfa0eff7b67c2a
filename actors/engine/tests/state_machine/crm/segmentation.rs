//! Segmentation: one customer immediately on a change, and all customers after a rule change and daily.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use strowger_model::command::{Action, CrmChange, ImportBatch, Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::formula::{Formula, Number};
use strowger_model::crm::segmentation::{
    DerivedValue, ProfileCounts, SegmentationBatch, SegmentationRound, SegmentationRow, SegmentationRules,
    SegmentationStep, ThresholdScan, Thresholds, applied_index, counts_key, customers_in, read_segmentation,
    segment_key, total_counts,
};
use strowger_model::crm::{
    Customer, DerivedProfile, FieldSpec, FieldType, Interaction, OfferResult, RecordContent, keys, last_import,
};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{AgentId, CallId, CustomerId};
use strowger_model::limits::{DAY_MS, SORTED_AT_ONCE};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{SegmentSpec, Site, ValueForm, ValueSpec};
use strowger_model::time::TimeMs;

use crate::crm::customers::{LEE, batch, crm, import, profile, put, rows_of};
use crate::harness::{World, refusal, site, tenant};

fn formula(text: &str) -> Formula {
    Formula::parse(text).unwrap_or_else(|fault| panic!("{text}: {fault}"))
}

fn segment(name: &str, when: &str) -> SegmentSpec {
    SegmentSpec { name: name.to_owned(), title: name.to_owned(), when: Some(formula(when)), ..SegmentSpec::default() }
}

/// A shop with `region` as a key field.
fn shop() -> Site {
    let mut region = FieldSpec::new("region", "Region", FieldType::Text);
    region.key = true;
    let points = FieldSpec::new("points", "Points", FieldType::Number);
    let mut regular = segment("regular", "frequency >= 2");
    regular.tier = Some("vip".to_owned());
    "Offer the warranty".clone_into(&mut regular.offer);
    let mut new = segment("new", "frequency == 0");
    new.tier = Some("gold".to_owned());
    let tired = segment("tired", "count(contact, offer == \"declined\") > 0");
    let mut site = site();
    site.records.customer_fields = vec![region, points];
    site.standing.segments = vec![tired, regular, new];
    site
}

fn customer(world: &World, id: &str) -> Customer {
    let customer = read_customer(&world.copy.rows, &tenant(), &CustomerId::from(id));
    customer.expect("the customer exists")
}

/// A purchase record with a price of 499.
fn bought(customer: &str, purchase: &str) -> RecordContent {
    RecordContent {
        kind: "purchase".into(),
        id: purchase.into(),
        customer: Some(CustomerId::from(customer)),
        client: None,
        fields: [("price".to_owned(), "499".to_owned())].into(),
    }
}

fn buys(world: &mut World, customer: &str, purchase: &str) {
    let (content, expected) = (bought(customer, purchase), None);
    let reply = crm(world, CrmChange::PutRecord { content, expected });
    assert!(matches!(reply, Reply::Record { .. }), "{reply:?}");
}

/// A customer's segments, rule-derived tier and offer segment.
fn sorted(world: &World, id: &str) -> (String, Option<String>, Option<String>) {
    let standing = customer(world, id).standing;
    let segments: Vec<String> = standing.segments.into_iter().collect();
    (segments.join(" "), standing.tier, standing.strategy)
}

/// Checks that the stored totals match the customer rows, and that each segment membership has an index row.
pub fn numbers_fit(world: &World) {
    let rows = &world.copy.rows;
    let all = rows_of(rows, &[Table::Customer]);
    let all = all.iter().map(|(_, _, row)| decode_row::<Customer>(row));
    let all: Vec<Customer> = all.map(|row| row.expect("a customer")).collect();
    let mut sum = ProfileCounts::default();
    let mut members = BTreeSet::new();
    for one in &all {
        sum.add(&ProfileCounts::for_customer(one), 1);
        let segments = one.standing.segments.iter().cloned();
        members.extend(segments.map(|name| (name, one.profile.id.clone())));
    }
    let counted = total_counts(rows, &tenant());
    (sum.taken, sum.declined) = (counted.taken.clone(), counted.declined.clone());
    assert_eq!(counted, sum);
    let indexed = rows_of(rows, &[Table::CustomerBySegment]);
    assert_eq!(indexed.len(), members.len(), "{members:?}");
    for (name, id) in members {
        let found = customers_in(rows, &tenant(), &name, None, usize::MAX);
        assert!(found.iter().any(|one| one.profile.id == id), "{name}: {id}");
    }
}

#[test]
fn a_purchase_sorts_its_customer_at_once() {
    let mut world = World::with_site(shop());
    put(&mut world, profile("lee", &[LEE]));
    let some = |word: &str| Some(word.to_owned());
    for (bought, wanted) in [
        (None, ("new", some("gold"), None)),
        (Some("P1"), ("", None, None)),
        (Some("P2"), ("regular", some("vip"), some("regular"))),
    ] {
        if let Some(id) = bought {
            buys(&mut world, "lee", id);
        }
        let wanted = (wanted.0.to_owned(), wanted.1, wanted.2);
        assert_eq!(sorted(&world, "lee"), wanted, "after {bought:?}");
        numbers_fit(&world);
    }
    let values = customer(&world, "lee").standing.values;
    assert_eq!(values["money"], DerivedValue::Number(Number::from_int(998)));
    let change = CrmChange::DeleteRecord { kind: "purchase".into(), id: "P2".into() };
    assert_eq!(crm(&mut world, change), Reply::Done);
    assert_eq!(sorted(&world, "lee").0, "", "the purchase was deleted");
    let customer = CustomerId::from("lee");
    assert_eq!(crm(&mut world, CrmChange::Delete { customer }), Reply::Done);
    numbers_fit(&world);
    let left = total_counts(&world.copy.rows, &tenant());
    assert_eq!(left, ProfileCounts::default());
}

#[test]
fn an_import_of_purchases_is_no_event_for_each_customer() {
    let mut world = World::with_site(shop());
    put(&mut world, profile("lee", &[LEE]));
    let told = |world: &World| {
        let events = world.events().into_iter();
        events.filter(|one| one.kind == "customer.sorted").count()
    };
    let before = told(&world);
    let mut file = batch(0, &[], true);
    file.count = 2;
    file.records = vec![bought("lee", "P1"), bought("lee", "P2")];
    import(&mut world, file);
    assert_eq!(sorted(&world, "lee").0, "regular");
    assert_eq!(told(&world), before);
    let (kind, id) = ("purchase".into(), "P2".into());
    crm(&mut world, CrmChange::DeleteRecord { kind, id });
    assert_eq!(told(&world), before + 1, "a manual change emits an event");
}

/// Rows written by an older release have no derived profile and are missing from the totals.
#[test]
fn customers_of_an_older_program_are_counted_once() {
    let mut world = World::with_site(shop());
    for id in ["lee", "wang", "ann"] {
        put(&mut world, profile(id, &[]));
        let row = Customer { standing: DerivedProfile::default(), touched: 0, ..customer(&world, id) };
        let rows = &mut world.copy.rows;
        let (tenant, id) = (tenant(), &row.profile.id);
        let key = keys::customer(&tenant, id);
        rows.replace(Table::Customer, &key, encode_row(&row));
        rows.lose(Table::CustomerBySegment, &segment_key(&tenant, "new", id));
        rows.lose(Table::Standing, &counts_key(&tenant, None));
    }
    let counted = |world: &World| total_counts(&world.copy.rows, &tenant()).customers;
    buys(&mut world, "lee", "P1");
    assert_eq!(counted(&world), 1, "only the changed customer is counted");
    let customer = CustomerId::from("ann");
    assert_eq!(crm(&mut world, CrmChange::Delete { customer }), Reply::Done);
    assert_eq!(counted(&world), 1, "she was never counted");
    sort_all(&mut world);
    assert_eq!(counted(&world), 2);
    numbers_fit(&world);
}

#[test]
fn a_missing_key_field_is_named_until_it_is_there() {
    let mut world = World::with_site(shop());
    let mut lee = profile("lee", &[LEE]);
    for (region, missing) in [("", vec!["region"]), ("north", vec![])] {
        if !region.is_empty() {
            let region = ("region".to_owned(), region.to_owned());
            lee.fields.extend([region]);
        }
        put(&mut world, lee.clone());
        assert_eq!(customer(&world, "lee").standing.missing, missing);
        let counts = total_counts(&world.copy.rows, &tenant());
        let lacking = i64::from(!missing.is_empty());
        let found = (counts.customers, counts.effective);
        assert_eq!(found, (1, 1 - lacking));
        assert_eq!(counts.missing.get("region").copied().unwrap_or(0), lacking);
    }
}

#[test]
fn a_tier_that_somebody_has_written_counts_first() {
    let mut world = World::with_site(shop());
    for (written, priority) in [(None, 50), (Some("vip"), 100), (Some("other"), 0)] {
        let mut lee = profile("lee", &[LEE]);
        lee.tier = written.map(str::to_owned);
        put(&mut world, lee);
        let call = world.call(LEE, "4008");
        let visit = world.row(call).visit.expect("a queue entry");
        assert_eq!(visit.priority, priority, "{written:?}");
        world.leaves(call);
    }
}

/// The offer result in Lee's latest interaction.
fn answered(world: &World) -> Option<OfferResult> {
    let timeline = keys::timeline(&tenant(), &CustomerId::from("lee"));
    let contacts = world.copy.rows.scan(Table::Interaction, &timeline, None, 1);
    let last: Option<Interaction> = contacts.first().and_then(|(_, row)| decode_row(row));
    last.expect("Lee has called").offer
}

#[test]
fn the_answer_to_an_offer_stands_in_contact_and_numbers() {
    let mut world = World::with_site(shop());
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    put(&mut world, profile("lee", &[LEE]));
    buys(&mut world, "lee", "P1");
    buys(&mut world, "lee", "P2");
    let answer = |call: CallId, result: OfferResult| Action::Offer { call, agent: Some(AgentId::from("amy")), result };
    let counted = |world: &World| {
        let counts = total_counts(&world.copy.rows, &tenant());
        let of = |all: &std::collections::BTreeMap<String, i64>| all.get("regular").copied();
        (of(&counts.taken), of(&counts.declined))
    };
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    assert_eq!(world.act(answer(call, OfferResult::Taken)), Reply::Done);
    assert_eq!(counted(&world), (None, None), "not counted until the call ends");
    // The agent reattaches the same customer.
    let same = Some(CustomerId::from("lee"));
    let change = CrmChange::Attach { call, customer: same };
    assert_eq!(crm(&mut world, change), Reply::Done);
    world.advance(60_000);
    world.leaves(call);
    assert_eq!(counted(&world), (Some(1), None));
    assert_eq!(answered(&world), Some(OfferResult::Taken));
    assert_eq!(sorted(&world, "lee").0, "regular");

    assert_eq!(world.act(answer(call, OfferResult::Declined)), Reply::Done);
    assert_eq!(counted(&world), (None, Some(1)), "the correction moves the count");
    assert_eq!(answered(&world), Some(OfferResult::Declined));
    let given = world.cdr(call).summary.answer.expect("the CDR has the offer result");
    assert_eq!(given.agent, Some(AgentId::from("amy")));
    let lee = customer(&world, "lee");
    assert_eq!(lee.offered.expect("an offer on record").segment, "regular");
    assert_eq!(sorted(&world, "lee").0, "regular tired", "the declined offer adds a segment");
    numbers_fit(&world);

    world.advance(10_000);
    let stranger = world.call("anonymous", "4008");
    world.agent_answers(stranger);
    let reply = world.act(answer(stranger, OfferResult::Taken));
    let told = refusal(&reply).to_string();
    assert!(told.contains("no offer"), "{told}");
}

fn site_of(world: &World) -> Arc<Site> {
    world.state(|state| Arc::clone(&state.sites[&tenant()].site))
}

fn sorting(world: &World) -> SegmentationRow {
    read_segmentation(&world.copy.rows, &tenant()).expect("segmentation has started")
}

fn sort(world: &mut World, step: SegmentationStep) -> Reply {
    let site_version = world.state(|state| state.sites[&tenant()].version);
    crm(world, CrmChange::Sort { site_version, step })
}

/// A round's first step: scans all customers for the top-percent thresholds.
fn begin(world: &World) -> SegmentationStep {
    let (site, now) = (site_of(world), TimeMs(world.now));
    let known = read_segmentation(&world.copy.rows, &tenant());
    let before = known.map_or_else(Thresholds::new, |row| row.thresholds);
    let rules = SegmentationRules::new(&site, &before);
    let mut weighing = ThresholdScan::default();
    while !weighing.advance(&world.copy.rows, &rules, now, 64) {}
    SegmentationStep::Begin {
        round: SegmentationRound::for_site(&site, now, last_import(&world.copy.rows, &tenant())),
        thresholds: weighing.thresholds(&rules, &before),
    }
}

/// The next batch, as a newly elected leader would compute it.
fn next_portion(world: &World) -> SegmentationBatch {
    let (site, row) = (site_of(world), sorting(world));
    let rows = &world.copy.rows;
    let rules = SegmentationRules::new(&site, &row.thresholds);
    let mut portion = SegmentationBatch::resume_from(&row, applied_index(rows));
    while !portion.advance(rows, &rules, TimeMs(world.now), 64) {}
    portion
}

/// Re-segments all customers and returns the number of batches.
fn sort_all(world: &mut World) -> usize {
    let first = begin(world);
    assert_eq!(sort(world, first), Reply::Done);
    for portions in 1.. {
        let portion = next_portion(world);
        let is_last = portion.is_last;
        assert_eq!(sort(world, SegmentationStep::Portion(portion)), Reply::Done);
        if is_last {
            return portions;
        }
    }
    unreachable!("the last batch returns")
}

/// Imports `customers` customers, each with `points` equal to its index.
fn fill(world: &mut World, customers: u64) {
    let ids: Vec<u64> = (0..customers).collect();
    for part in ids.chunks(100) {
        let last = part.last() == ids.last();
        let mut rows = batch(part[0], part, last);
        for (row, id) in rows.rows.iter_mut().zip(part) {
            row.fields.insert("points".to_owned(), id.to_string());
        }
        import(world, rows);
    }
}

#[test]
fn other_rules_sort_everybody_anew_in_portions() {
    let mut world = World::new();
    fill(&mut world, 500);
    assert_eq!(sorted(&world, "c1").0, "");
    assert_eq!(world.apply_site(shop(), 1), Reply::Site { version: 2 });
    let first = begin(&world);
    assert_eq!(sort(&mut world, first.clone()), Reply::Done);
    assert_eq!(refusal(&sort(&mut world, first)), &Rejection::Stale, "a duplicate begin");

    let portion = next_portion(&world);
    assert_eq!(portion.changes.len(), SORTED_AT_ONCE);
    assert!(portion.changes.iter().any(|one| one.customer.as_str() == "c1"));
    // A customer changes before the batch is committed.
    buys(&mut world, "c1", "P1");
    buys(&mut world, "c1", "P2");
    let step = SegmentationStep::Portion(portion);
    assert_eq!(sort(&mut world, step.clone()), Reply::Done);
    assert_eq!(sorted(&world, "c1").0, "regular", "the newer result wins");
    numbers_fit(&world);
    let again = sort(&mut world, step.clone());
    assert_eq!(refusal(&again), &Rejection::Stale, "a duplicate batch from another node");
    let old = CrmChange::Sort { site_version: 1, step };
    assert_eq!(refusal(&crm(&mut world, old)), &Rejection::Stale);

    loop {
        let portion = next_portion(&world);
        let is_last = portion.is_last;
        assert_eq!(sort(&mut world, SegmentationStep::Portion(portion)), Reply::Done);
        if is_last {
            break;
        }
    }
    let row = sorting(&world);
    assert_eq!((row.looked, row.changed), (500, 499));
    assert!(row.ended_at.is_some());
    let counts = total_counts(&world.copy.rows, &tenant());
    assert_eq!((counts.segments["new"], counts.missing["region"]), (499, 500));
    numbers_fit(&world);
    assert!(world.events().iter().any(|one| one.kind == "customer.all_sorted"));
}

#[test]
fn customers_who_were_sorted_meanwhile_are_passed_over() {
    let mut world = World::new();
    fill(&mut world, 3);
    assert_eq!(world.apply_site(shop(), 1), Reply::Site { version: 2 });
    let first = begin(&world);
    assert_eq!(sort(&mut world, first), Reply::Done);
    buys(&mut world, "c1", "P1");
    let changes = next_portion(&world).changes;
    let ids = changes.iter().map(|one| one.customer.as_str());
    assert_eq!(ids.collect::<Vec<_>>(), ["c0", "c2"]);
}

#[test]
fn rules_that_come_back_sort_everybody_once_more() {
    let mut world = World::with_site(shop());
    for id in ["lee", "wang"] {
        put(&mut world, profile(id, &[]));
    }
    sort_all(&mut world);
    let mut other = shop();
    other.standing.segments = vec![segment("buyer", "frequency > 0")];
    assert_eq!(world.apply_site(other, 1), Reply::Site { version: 2 });
    buys(&mut world, "lee", "P1");
    buys(&mut world, "lee", "P2");
    assert_eq!(sorted(&world, "lee").0, "buyer");

    // No full round ran under the interim rules.
    assert_eq!(world.apply_site(shop(), 2), Reply::Site { version: 3 });
    sort_all(&mut world);
    assert_eq!(sorted(&world, "lee").0, "regular");
    assert_eq!(sorted(&world, "wang").0, "new");
    numbers_fit(&world);
}

#[test]
fn the_best_fifth_is_a_fifth_and_stays_so() {
    let mut site = shop();
    site.standing.values = vec![ValueSpec {
        name: "score".to_owned(),
        formula: formula("points"),
        form: ValueForm::Number,
        ..ValueSpec::default()
    }];
    site.standing.segments = vec![SegmentSpec {
        name: "best".to_owned(),
        top_percent: Some(20),
        by: "score".to_owned(),
        ..SegmentSpec::default()
    }];
    let mut world = World::with_site(site);
    fill(&mut world, 300);
    let best = |world: &World| {
        let best = customers_in(&world.copy.rows, &tenant(), "best", None, usize::MAX);
        best.len()
    };
    assert_eq!(best(&world), 0, "no thresholds yet");
    sort_all(&mut world);
    assert!((57..=63).contains(&best(&world)), "{}", best(&world));
    for (points, wanted) in [("1000", "best"), ("10", "")] {
        let mut lee = profile("lee", &[LEE]);
        lee.fields.insert("points".to_owned(), points.to_owned());
        put(&mut world, lee);
        assert_eq!(sorted(&world, "lee").0, wanted, "{points} points");
    }
    let before = sorting(&world).thresholds;
    world.advance(DAY_MS);
    sort_all(&mut world);
    let row = sorting(&world);
    let looked = row.looked;
    assert_eq!((row.changed, row.thresholds), (0, before));

    // An import on the same day may shift the top 20%.
    let more = ImportBatch { import: "more".to_owned(), ..batch(0, &[9_001], true) };
    import(&mut world, more.clone());
    let wanted = |world: &World| {
        let imported_at = last_import(&world.copy.rows, &tenant());
        SegmentationRound::for_site(&site_of(world), TimeMs(world.now), imported_at)
    };
    let (before, now) = (row.round, wanted(&world));
    assert!(!before.covers(&now));
    assert_eq!(before.rules, now.rules, "same rules, so a running round finishes first");
    sort_all(&mut world);
    let row = sorting(&world);
    assert_eq!(row.looked, looked + 1);

    // Reimporting the same file changes nothing.
    world.advance(1_000);
    let again = ImportBatch { restart: true, ..more };
    import(&mut world, again);
    assert!(row.round.covers(&wanted(&world)));
}

#[test]
fn key_field_is_effective_only_while_it_is_confirmed() {
    let mut site = shop();
    site.records.customer_fields[0].confirm_days = Some(30);
    let mut world = World::with_site(site);
    let open = |world: &World| customer(world, "lee").standing.unconfirmed;
    let writes = |world: &mut World, region: &str| {
        let mut lee = profile("lee", &[LEE]);
        lee.fields.insert("region".to_owned(), region.to_owned());
        put(world, lee);
    };
    let confirm = || CrmChange::Confirm("lee".into(), "region".to_owned());
    writes(&mut world, "north");
    assert_eq!(open(&world), ["region"], "set through the API");
    assert_eq!(crm(&mut world, confirm()), Reply::Done);
    assert!(customer(&world, "lee").standing.is_complete());
    writes(&mut world, "north");
    assert!(open(&world).is_empty(), "the value is unchanged");
    writes(&mut world, "south");
    assert_eq!(open(&world), ["region"], "the value changed");
    assert_eq!(crm(&mut world, confirm()), Reply::Done);
    numbers_fit(&world);

    world.now += 31 * DAY_MS;
    sort_all(&mut world);
    assert_eq!(open(&world), ["region"], "the confirmation expired");
    assert_eq!(total_counts(&world.copy.rows, &tenant()).effective, 0);
    put(&mut world, profile("lee", &[LEE]));
    let reply = crm(&mut world, confirm());
    assert!(matches!(refusal(&reply), Rejection::Conflict(_)), "{reply:?}");
}

#[test]
#[ignore = "make test-long PART=core"]
fn a_million_standings_take_less_than_a_minute() {
    let mut site = shop();
    let more = ["sum(purchase.price, age < 1 year) > 500", "money > 300"];
    site.standing.segments.extend([segment("spender", more[0]), segment("good", more[1])]);
    let mut world = World::with_site_unchecked(site);
    fill(&mut world, 20_000);
    for n in 0..20_000 {
        buys(&mut world, &format!("c{n}"), &format!("P{n}"));
    }
    let (site, rows) = (site_of(&world), &world.copy.rows);
    let rules = SegmentationRules::new(&site, &Thresholds::new());
    let begun = Instant::now();
    for _ in 0..50 {
        let mut weighing = ThresholdScan::default();
        while !weighing.advance(rows, &rules, TimeMs(world.now), 1_000) {}
    }
    let seconds = begun.elapsed().as_secs_f64();
    println!("five formulas and the values of a million customers: {seconds:.1} s");
    assert!(seconds < 60.0, "{seconds:.1} s");

    let mut other = shop();
    other.standing.segments = vec![segment("one", "frequency == 1")];
    world.apply_site(other, 1);
    let first = begin(&world);
    sort(&mut world, first);
    let mut times = Vec::new();
    loop {
        let portion = next_portion(&world);
        let is_last = portion.is_last;
        let begun = Instant::now();
        sort(&mut world, SegmentationStep::Portion(portion));
        times.push(begun.elapsed().as_secs_f64() * 1_000.0);
        if is_last {
            break;
        }
    }
    times.sort_by(f64::total_cmp);
    let usual = times[times.len() / 2];
    println!("{} batches, median {usual:.2} ms", times.len());
    assert!(usual < 5.0, "{usual:.2} ms");
}
