//! Segmentation formula evaluation: determinism, and a benchmark over a million customers.

use std::borrow::Cow;
use std::collections::BTreeMap;

use strowger_model::crm::formula::{Date, Formula, FormulaSource, Number, Value, ZonedClock};
use strowger_model::time::TimeMs;

/// The afternoon of 2026-09-21.
const NOW: TimeMs = TimeMs(1_790_000_000_000);

/// Five typical formulas.
const FORMULAS: [&str; 5] = [
    r#"tier == "gold" and days_since(last_purchase) > 365 or region in ["Berlin", "Bonn", "Essen"]"#,
    r#"count(contact, outcome == "complaint" and age < 90 days) >= 2"#,
    "sum(purchase.price) / max(count(purchase), 1)",
    r#"last(purchase.product) contains "machine" and last_purchase + 2 years < today + 30 days"#,
    r#"if sum(purchase.price, age < 1 year) > 500 then 3 else if tier == "silver" then 2 else 1"#,
];

/// A customer or record with string fields, as stored in rows.
struct RawRecord {
    occurred_at: Option<Date>,
    fields: BTreeMap<&'static str, String>,
    records: BTreeMap<&'static str, Vec<RawRecord>>,
}

impl FormulaSource for RawRecord {
    fn field(&self, name: &str) -> Value<'_> {
        let Some(text) = self.fields.get(name) else {
            return Value::Missing;
        };
        match name {
            "last_purchase" => Date::parse(text).map_or(Value::Missing, Value::Date),
            "price" => Number::parse(text).map_or(Value::Missing, Value::Number),
            _ => Value::Text(Cow::Borrowed(text)),
        }
    }

    fn occurred_at(&self) -> Option<Date> {
        self.occurred_at
    }

    fn for_each_record(&self, kind: &str, limit: usize, visit: &mut dyn FnMut(&dyn FormulaSource)) {
        let records = self.records.get(kind).into_iter().flatten();
        records.take(limit).for_each(|record| visit(record));
    }
}

/// A record dated `days_ago`.
fn record(days_ago: u64, fields: [(&'static str, String); 2]) -> RawRecord {
    RawRecord {
        occurred_at: Some(Date::Time(NOW.before(days_ago * 86_400_000))),
        fields: BTreeMap::from(fields),
        records: BTreeMap::new(),
    }
}

/// A synthetic customer whose attributes vary with `number`.
fn customer(number: u64) -> RawRecord {
    let one_of = |texts: &[&str]| {
        let count = u64::try_from(texts.len()).expect("fits in u64");
        let index = usize::try_from(number % count).expect("fits in usize");
        texts[index].to_owned()
    };
    let purchases = (0..number % 6).map(|nth| {
        let product = one_of(&["washing machine", "fridge", "lamp"]);
        let price = format!("{}.{}", 20 + number % 700, nth * 10);
        record(nth * 200, [("product", product), ("price", price)])
    });
    let contacts = (0..number % 9).map(|nth| {
        let outcome = one_of(&["complaint", "enquiry"]);
        record(nth * 25, [("outcome", outcome), ("agent", "a1001".to_owned())])
    });
    RawRecord {
        occurred_at: None,
        fields: BTreeMap::from([
            ("tier", one_of(&["gold", "silver", "basic", "basic"])),
            ("region", one_of(&["Berlin", "Kiel", "Ulm", "Trier", "Bremen"])),
            ("last_purchase", format!("202{}-0{}-15", number % 7, 1 + number % 9)),
        ]),
        records: BTreeMap::from([("purchase", purchases.collect()), ("contact", contacts.collect())]),
    }
}

/// Evaluates the formulas for `count` customers. Returns, for each formula, the number of results that were neither
/// missing nor false.
fn evaluate(count: u64) -> [u64; 5] {
    let formulas = FORMULAS.map(|text| Formula::parse(text).expect(text));
    let clock = ZonedClock::utc(NOW);
    // Reuses 1,000 customers, since loading rows is not part of this benchmark.
    let customers: Vec<RawRecord> = (0..1_000).map(customer).collect();
    let mut hits = [0; 5];
    for customer in customers.iter().cycle().zip(0..count).map(|(customer, _)| customer) {
        for (formula, hits) in formulas.iter().zip(&mut hits) {
            let value = formula.eval(customer, &clock);
            let is_hit = !matches!(value, Value::Missing | Value::Bool(false));
            *hits += u64::from(is_hit);
        }
    }
    hits
}

#[test]
fn formula_evaluation_is_deterministic() {
    let hits = evaluate(1_000);
    assert_eq!(hits, evaluate(1_000));
    assert!(hits.iter().all(|count| *count > 0), "{hits:?}");
}
