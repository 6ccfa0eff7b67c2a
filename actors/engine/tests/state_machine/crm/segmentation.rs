//! Customer segmentation: a customer is re-segmented as soon as their data changes, and all customers are re-segmented
//! daily and after a rule change.

use std::collections::BTreeSet;
use std::sync::Arc;

use strowger_model::command::{Action, CrmChange, ImportBatch, Rejection, Reply};
use strowger_model::crm::customer::read_customer;
use strowger_model::crm::formula::{Formula, Number};
use strowger_model::crm::segmentation::{
    DerivedValue, ProfileCounts, SegmentationBatch, SegmentationRound, SegmentationRow, SegmentationRules,
    SegmentationStep, ThresholdScan, Thresholds, applied_index, counts_key, customers_in_segment, read_segmentation,
    segment_key, total_counts,
};
use strowger_model::crm::{
    Customer, DerivedProfile, FieldSpec, FieldType, Interaction, OfferResult, RecordContent, keys, last_import,
};
use strowger_model::encoding::{decode_row, encode_row};
use strowger_model::ids::{AgentId, CallId, CustomerId};
use strowger_model::limits::{DAY_MS, SEGMENTATION_BATCH};
use strowger_model::ports::{RowsRead, Table};
use strowger_model::site::{SegmentSpec, Site, ValueSpec, ValueType};
use strowger_model::time::TimeMs;

use crate::crm::customers::{LEE, batch, crm, import, profile, put, rows_of};
use crate::harness::{World, expect_rejection, site, tenant};

fn formula(text: &str) -> Formula {
    Formula::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn segment(name: &str, when: &str) -> SegmentSpec {
    SegmentSpec { name: name.to_owned(), title: name.to_owned(), when: Some(formula(when)), ..SegmentSpec::default() }
}

/// A shop's site, where `region` is a key field (one that a complete customer profile must have).
fn shop_site() -> Site {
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
    site.segmentation.segments = vec![tired, regular, new];
    site
}

fn customer(world: &World, id: &str) -> Customer {
    let customer = read_customer(&world.replica.rows, &tenant(), &CustomerId::from(id));
    customer.expect("the customer exists")
}

/// A purchase record with a price of 499.
fn purchase_record(customer: &str, purchase: &str) -> RecordContent {
    RecordContent {
        kind: "purchase".into(),
        id: purchase.into(),
        customer: Some(CustomerId::from(customer)),
        client: None,
        fields: [("price".to_owned(), "499".to_owned())].into(),
    }
}

fn add_purchase(world: &mut World, customer: &str, purchase: &str) {
    let (content, expected) = (purchase_record(customer, purchase), None);
    let reply = crm(world, CrmChange::PutRecord { content, expected });
    assert!(matches!(reply, Reply::Record { .. }), "{reply:?}");
}

/// A customer's segments, their rule-derived tier, and the segment whose offer applies to them.
fn segmentation_of(world: &World, id: &str) -> (String, Option<String>, Option<String>) {
    let derived = customer(world, id).derived;
    let segments: Vec<String> = derived.segments.into_iter().collect();
    (segments.join(" "), derived.tier, derived.offer_segment)
}

/// Checks that the stored totals match the customer rows, and that each segment membership has an index row.
pub fn assert_totals_consistent(world: &World) {
    let rows = &world.replica.rows;
    let customers = rows_of(rows, &[Table::Customer]);
    let customers = customers.iter().map(|(_, _, row)| decode_row::<Customer>(row));
    let customers: Vec<Customer> = customers.map(|row| row.expect("a customer")).collect();
    let mut sum = ProfileCounts::default();
    let mut members = BTreeSet::new();
    for customer in &customers {
        sum.add(&ProfileCounts::for_customer(customer), 1);
        let segments = customer.derived.segments.iter().cloned();
        members.extend(segments.map(|name| (name, customer.profile.id.clone())));
    }
    let stored = total_counts(rows, &tenant());
    (sum.accepted, sum.declined) = (stored.accepted.clone(), stored.declined.clone());
    assert_eq!(stored, sum);
    let indexed = rows_of(rows, &[Table::CustomerBySegment]);
    assert_eq!(indexed.len(), members.len(), "{members:?}");
    for (name, id) in members {
        let found = customers_in_segment(rows, &tenant(), &name, None, usize::MAX);
        assert!(found.iter().any(|customer| customer.profile.id == id), "{name}: {id}");
    }
}

#[test]
fn purchase_resegments_its_customer_immediately() {
    let mut world = World::with_site(shop_site());
    put(&mut world, profile("lee", &[LEE]));
    let some = |name: &str| Some(name.to_owned());
    for (purchase, expected) in [
        (None, ("new", some("gold"), None)),
        (Some("P1"), ("", None, None)),
        (Some("P2"), ("regular", some("vip"), some("regular"))),
    ] {
        if let Some(id) = purchase {
            add_purchase(&mut world, "lee", id);
        }
        let expected = (expected.0.to_owned(), expected.1, expected.2);
        assert_eq!(segmentation_of(&world, "lee"), expected, "after {purchase:?}");
        assert_totals_consistent(&world);
    }
    let values = customer(&world, "lee").derived.values;
    assert_eq!(values["money"], DerivedValue::Number(Number::from_int(998)));
    let change = CrmChange::DeleteRecord { kind: "purchase".into(), id: "P2".into() };
    assert_eq!(crm(&mut world, change), Reply::Done);
    assert_eq!(segmentation_of(&world, "lee").0, "", "the purchase was deleted");
    let customer = CustomerId::from("lee");
    assert_eq!(crm(&mut world, CrmChange::Delete { customer }), Reply::Done);
    assert_totals_consistent(&world);
    let totals = total_counts(&world.replica.rows, &tenant());
    assert_eq!(totals, ProfileCounts::default());
}

#[test]
fn purchase_import_emits_no_per_customer_events() {
    let mut world = World::with_site(shop_site());
    put(&mut world, profile("lee", &[LEE]));
    let event_count = |world: &World| {
        let events = world.events().into_iter();
        events.filter(|event| event.kind == "customer.sorted").count()
    };
    let before = event_count(&world);
    let mut file = batch(0, &[], true);
    file.count = 2;
    file.records = vec![purchase_record("lee", "P1"), purchase_record("lee", "P2")];
    import(&mut world, file);
    assert_eq!(segmentation_of(&world, "lee").0, "regular");
    assert_eq!(event_count(&world), before);
    let (kind, id) = ("purchase".into(), "P2".into());
    crm(&mut world, CrmChange::DeleteRecord { kind, id });
    assert_eq!(event_count(&world), before + 1, "a manual change emits an event");
}

/// Rows written by an older release have no derived profile and are missing from the totals.
#[test]
fn legacy_customers_are_counted_once() {
    let mut world = World::with_site(shop_site());
    for id in ["lee", "wang", "ann"] {
        put(&mut world, profile(id, &[]));
        let row = Customer { derived: DerivedProfile::default(), modified_index: 0, ..customer(&world, id) };
        let rows = &mut world.replica.rows;
        let (tenant, id) = (tenant(), &row.profile.id);
        let key = keys::customer(&tenant, id);
        rows.replace(Table::Customer, &key, encode_row(&row));
        rows.remove(Table::CustomerBySegment, &segment_key(&tenant, "new", id));
        rows.remove(Table::Segmentation, &counts_key(&tenant, None));
    }
    let total = |world: &World| total_counts(&world.replica.rows, &tenant()).customers;
    add_purchase(&mut world, "lee", "P1");
    assert_eq!(total(&world), 1, "only the changed customer is counted");
    let customer = CustomerId::from("ann");
    assert_eq!(crm(&mut world, CrmChange::Delete { customer }), Reply::Done);
    assert_eq!(total(&world), 1, "she was never counted");
    resegment_all(&mut world);
    assert_eq!(total(&world), 2);
    assert_totals_consistent(&world);
}

#[test]
fn missing_key_field_is_reported_until_set() {
    let mut world = World::with_site(shop_site());
    let mut lee = profile("lee", &[LEE]);
    for (region, missing) in [("", vec!["region"]), ("north", vec![])] {
        if !region.is_empty() {
            let region = ("region".to_owned(), region.to_owned());
            lee.fields.extend([region]);
        }
        put(&mut world, lee.clone());
        assert_eq!(customer(&world, "lee").derived.missing, missing);
        let counts = total_counts(&world.replica.rows, &tenant());
        let lacking = i64::from(!missing.is_empty());
        let found = (counts.customers, counts.complete);
        assert_eq!(found, (1, 1 - lacking));
        assert_eq!(counts.missing.get("region").copied().unwrap_or(0), lacking);
    }
}

#[test]
fn manual_tier_overrides_the_derived_tier() {
    let mut world = World::with_site(shop_site());
    for (tier, priority) in [(None, 50), (Some("vip"), 100), (Some("other"), 0)] {
        let mut lee = profile("lee", &[LEE]);
        lee.tier = tier.map(str::to_owned);
        put(&mut world, lee);
        let call = world.call(LEE, "4008");
        let queue_entry = world.row(call).queue_entry.expect("a queue entry");
        assert_eq!(queue_entry.priority, priority, "{tier:?}");
        world.caller_hangs_up(call);
    }
}

/// The offer result in Lee's latest interaction.
fn last_offer_result(world: &World) -> Option<OfferResult> {
    let timeline = keys::timeline(&tenant(), &CustomerId::from("lee"));
    let contacts = world.replica.rows.scan(Table::Interaction, &timeline, None, 1);
    let last: Option<Interaction> = contacts.first().and_then(|(_, row)| decode_row(row));
    last.expect("Lee has called").offer
}

#[test]
fn offer_result_is_stored_in_interaction_and_totals() {
    let mut world = World::with_site(shop_site());
    world.register("1001", "desk", 3_600);
    world.sign_in("amy");
    put(&mut world, profile("lee", &[LEE]));
    add_purchase(&mut world, "lee", "P1");
    add_purchase(&mut world, "lee", "P2");
    let offer_action =
        |call: CallId, result: OfferResult| Action::Offer { call, agent: Some(AgentId::from("amy")), result };
    let totals = |world: &World| {
        let counts = total_counts(&world.replica.rows, &tenant());
        let regular = |by_segment: &std::collections::BTreeMap<String, i64>| by_segment.get("regular").copied();
        (regular(&counts.accepted), regular(&counts.declined))
    };
    let call = world.call(LEE, "4008");
    world.agent_answers(call);
    assert_eq!(world.act(offer_action(call, OfferResult::Accepted)), Reply::Done);
    assert_eq!(totals(&world), (None, None), "not counted until the call ends");
    // The agent reattaches the same customer.
    let same = Some(CustomerId::from("lee"));
    let change = CrmChange::Attach { call, customer: same };
    assert_eq!(crm(&mut world, change), Reply::Done);
    world.advance(60_000);
    world.caller_hangs_up(call);
    assert_eq!(totals(&world), (Some(1), None));
    assert_eq!(last_offer_result(&world), Some(OfferResult::Accepted));
    assert_eq!(segmentation_of(&world, "lee").0, "regular");

    assert_eq!(world.act(offer_action(call, OfferResult::Declined)), Reply::Done);
    assert_eq!(totals(&world), (None, Some(1)), "the correction moves the count");
    assert_eq!(last_offer_result(&world), Some(OfferResult::Declined));
    let stored = world.cdr(call).summary.answer.expect("the CDR has the offer result");
    assert_eq!(stored.agent, Some(AgentId::from("amy")));
    let lee = customer(&world, "lee");
    assert_eq!(lee.last_offer.expect("an offer on record").segment, "regular");
    assert_eq!(segmentation_of(&world, "lee").0, "regular tired", "the declined offer adds a segment");
    assert_totals_consistent(&world);

    world.advance(10_000);
    let anonymous = world.call("anonymous", "4008");
    world.agent_answers(anonymous);
    let reply = world.act(offer_action(anonymous, OfferResult::Accepted));
    let reason = expect_rejection(&reply).to_string();
    assert!(reason.contains("no offer"), "{reason}");
}

fn current_site(world: &World) -> Arc<Site> {
    world.state(|state| Arc::clone(&state.sites[&tenant()].site))
}

fn segmentation_row(world: &World) -> SegmentationRow {
    read_segmentation(&world.replica.rows, &tenant()).expect("segmentation has started")
}

fn resegment(world: &mut World, step: SegmentationStep) -> Reply {
    let site_version = world.state(|state| state.sites[&tenant()].version);
    crm(world, CrmChange::Resegment { site_version, step })
}

/// Builds the first step of a re-segmentation round, which scans all customers to compute the thresholds of top-percent
/// segments.
fn begin_step(world: &World) -> SegmentationStep {
    let (site, now) = (current_site(world), TimeMs(world.now));
    let stored = read_segmentation(&world.replica.rows, &tenant());
    let before = stored.map_or_else(Thresholds::new, |row| row.thresholds);
    let rules = SegmentationRules::new(&site, &before);
    let mut scan = ThresholdScan::default();
    while !scan.advance(&world.replica.rows, &rules, now, 64) {}
    SegmentationStep::Begin {
        round: SegmentationRound::for_site(&site, now, last_import(&world.replica.rows, &tenant())),
        thresholds: scan.thresholds(&rules, &before),
    }
}

/// The next batch, as a newly elected leader would compute it.
fn next_batch(world: &World) -> SegmentationBatch {
    let (site, row) = (current_site(world), segmentation_row(world));
    let rows = &world.replica.rows;
    let rules = SegmentationRules::new(&site, &row.thresholds);
    let mut batch = SegmentationBatch::resume_from(&row, applied_index(rows));
    while !batch.advance(rows, &rules, TimeMs(world.now), 64) {}
    batch
}

/// Re-segments all customers and returns the number of batches.
fn resegment_all(world: &mut World) -> usize {
    let first = begin_step(world);
    assert_eq!(resegment(world, first), Reply::Done);
    for batches in 1.. {
        let batch = next_batch(world);
        let is_last = batch.is_last;
        assert_eq!(resegment(world, SegmentationStep::Batch(batch)), Reply::Done);
        if is_last {
            return batches;
        }
    }
    unreachable!("the last batch returns")
}

/// Imports `customers` customers, each with `points` equal to its index.
fn import_customers(world: &mut World, customers: u64) {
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
fn rule_change_resegments_all_customers_in_batches() {
    let mut world = World::new();
    import_customers(&mut world, 500);
    assert_eq!(segmentation_of(&world, "c1").0, "");
    assert_eq!(world.apply_site(shop_site(), 1), Reply::Site { version: 2 });
    let first = begin_step(&world);
    assert_eq!(resegment(&mut world, first.clone()), Reply::Done);
    assert_eq!(expect_rejection(&resegment(&mut world, first)), &Rejection::Stale, "a duplicate begin");

    let batch = next_batch(&world);
    assert_eq!(batch.changes.len(), SEGMENTATION_BATCH);
    assert!(batch.changes.iter().any(|change| change.customer.as_str() == "c1"));
    // A customer changes before the batch is committed.
    add_purchase(&mut world, "c1", "P1");
    add_purchase(&mut world, "c1", "P2");
    let step = SegmentationStep::Batch(batch);
    assert_eq!(resegment(&mut world, step.clone()), Reply::Done);
    assert_eq!(segmentation_of(&world, "c1").0, "regular", "the newer result wins");
    assert_totals_consistent(&world);
    let duplicate = resegment(&mut world, step.clone());
    assert_eq!(expect_rejection(&duplicate), &Rejection::Stale, "a duplicate batch from another node");
    let old = CrmChange::Resegment { site_version: 1, step };
    assert_eq!(expect_rejection(&crm(&mut world, old)), &Rejection::Stale);

    loop {
        let batch = next_batch(&world);
        let is_last = batch.is_last;
        assert_eq!(resegment(&mut world, SegmentationStep::Batch(batch)), Reply::Done);
        if is_last {
            break;
        }
    }
    let row = segmentation_row(&world);
    assert_eq!((row.scanned, row.changed), (500, 499));
    assert!(row.ended_at.is_some());
    let counts = total_counts(&world.replica.rows, &tenant());
    assert_eq!((counts.segments["new"], counts.missing["region"]), (499, 500));
    assert_totals_consistent(&world);
    assert!(world.events().iter().any(|event| event.kind == "customer.all_sorted"));
}

#[test]
fn already_resegmented_customers_are_skipped() {
    let mut world = World::new();
    import_customers(&mut world, 3);
    assert_eq!(world.apply_site(shop_site(), 1), Reply::Site { version: 2 });
    let first = begin_step(&world);
    assert_eq!(resegment(&mut world, first), Reply::Done);
    add_purchase(&mut world, "c1", "P1");
    let changes = next_batch(&world).changes;
    let ids = changes.iter().map(|change| change.customer.as_str());
    assert_eq!(ids.collect::<Vec<_>>(), ["c0", "c2"]);
}

#[test]
fn reverting_rules_triggers_another_round() {
    let mut world = World::with_site(shop_site());
    for id in ["lee", "wang"] {
        put(&mut world, profile(id, &[]));
    }
    resegment_all(&mut world);
    let mut other = shop_site();
    other.segmentation.segments = vec![segment("buyer", "frequency > 0")];
    assert_eq!(world.apply_site(other, 1), Reply::Site { version: 2 });
    add_purchase(&mut world, "lee", "P1");
    add_purchase(&mut world, "lee", "P2");
    assert_eq!(segmentation_of(&world, "lee").0, "buyer");

    // No full round ran under the interim rules.
    assert_eq!(world.apply_site(shop_site(), 2), Reply::Site { version: 3 });
    resegment_all(&mut world);
    assert_eq!(segmentation_of(&world, "lee").0, "regular");
    assert_eq!(segmentation_of(&world, "wang").0, "new");
    assert_totals_consistent(&world);
}

#[test]
fn top_percent_segment_has_a_stable_size() {
    let mut site = shop_site();
    site.segmentation.values = vec![ValueSpec {
        name: "score".to_owned(),
        formula: formula("points"),
        form: ValueType::Number,
        ..ValueSpec::default()
    }];
    site.segmentation.segments = vec![SegmentSpec {
        name: "best".to_owned(),
        top_percent: Some(20),
        by: "score".to_owned(),
        ..SegmentSpec::default()
    }];
    let mut world = World::with_site(site);
    import_customers(&mut world, 300);
    let best = |world: &World| {
        let best = customers_in_segment(&world.replica.rows, &tenant(), "best", None, usize::MAX);
        best.len()
    };
    assert_eq!(best(&world), 0, "no thresholds yet");
    resegment_all(&mut world);
    assert!((57..=63).contains(&best(&world)), "{}", best(&world));
    for (points, expected) in [("1000", "best"), ("10", "")] {
        let mut lee = profile("lee", &[LEE]);
        lee.fields.insert("points".to_owned(), points.to_owned());
        put(&mut world, lee);
        assert_eq!(segmentation_of(&world, "lee").0, expected, "{points} points");
    }
    let before = segmentation_row(&world).thresholds;
    world.advance(DAY_MS);
    resegment_all(&mut world);
    let row = segmentation_row(&world);
    let scanned = row.scanned;
    assert_eq!((row.changed, row.thresholds), (0, before));

    // An import on the same day may shift the top 20%.
    let more = ImportBatch { import: "more".to_owned(), ..batch(0, &[9_001], true) };
    import(&mut world, more.clone());
    let expected = |world: &World| {
        let imported_at = last_import(&world.replica.rows, &tenant());
        SegmentationRound::for_site(&current_site(world), TimeMs(world.now), imported_at)
    };
    let (before, now) = (row.round, expected(&world));
    assert!(!before.covers(&now));
    assert_eq!(before.rules, now.rules, "same rules, so a running round finishes first");
    resegment_all(&mut world);
    let row = segmentation_row(&world);
    assert_eq!(row.scanned, scanned + 1);

    // Reimporting the same file changes nothing.
    world.advance(1_000);
    let reimport = ImportBatch { restart: true, ..more };
    import(&mut world, reimport);
    assert!(row.round.covers(&expected(&world)));
}

#[test]
fn key_field_is_effective_only_while_confirmed() {
    let mut site = shop_site();
    site.records.customer_fields[0].confirm_days = Some(30);
    let mut world = World::with_site(site);
    let unconfirmed = |world: &World| customer(world, "lee").derived.unconfirmed;
    let set_region = |world: &mut World, region: &str| {
        let mut lee = profile("lee", &[LEE]);
        lee.fields.insert("region".to_owned(), region.to_owned());
        put(world, lee);
    };
    let confirm = || CrmChange::Confirm("lee".into(), "region".to_owned());
    set_region(&mut world, "north");
    assert_eq!(unconfirmed(&world), ["region"], "set through the API");
    assert_eq!(crm(&mut world, confirm()), Reply::Done);
    assert!(customer(&world, "lee").derived.is_complete());
    set_region(&mut world, "north");
    assert!(unconfirmed(&world).is_empty(), "the value is unchanged");
    set_region(&mut world, "south");
    assert_eq!(unconfirmed(&world), ["region"], "the value changed");
    assert_eq!(crm(&mut world, confirm()), Reply::Done);
    assert_totals_consistent(&world);

    world.now += 31 * DAY_MS;
    resegment_all(&mut world);
    assert_eq!(unconfirmed(&world), ["region"], "the confirmation expired");
    assert_eq!(total_counts(&world.replica.rows, &tenant()).complete, 0);
    put(&mut world, profile("lee", &[LEE]));
    let reply = crm(&mut world, confirm());
    assert!(matches!(expect_rejection(&reply), Rejection::Conflict(_)), "{reply:?}");
}
