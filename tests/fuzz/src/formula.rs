//! Fuzzes formulas: each input is parsed, type-checked, evaluated and explained for a sample customer.

use std::collections::BTreeMap;
use std::hint::black_box;

use strowger_model::crm::formula::{Date, Formula, FormulaSchema, FormulaSource, Number, Type, Value, ZonedClock};
use strowger_model::time::TimeMs;

/// Serves as the customer and as each of its two purchases.
struct Sample;

pub fn evaluation(input: &[u8]) {
    let Ok(formula) = Formula::parse(&String::from_utf8_lossy(input)) else {
        return;
    };
    let clock = ZonedClock::utc(TimeMs(1_800_000_000_000));
    black_box((formula.check_condition(&Sample), formula.references(), formula.explain(&Sample, &clock)));
    assert_eq!(formula.matches(&Sample, &clock), formula.eval(&Sample, &clock) == Value::Bool(true));
}

impl FormulaSource for Sample {
    fn field(&self, name: &str) -> Value<'_> {
        match name {
            "price" => Value::Number(Number::from_int(999_999_999)),
            "name" => Value::Text("李 Müller".into()),
            "day" => self.occurred_at().map_or(Value::Missing, Value::Date),
            _ => Value::Missing,
        }
    }

    fn occurred_at(&self) -> Option<Date> {
        Date::parse("2024-02-29")
    }

    fn for_each_record(&self, _kind: &str, max: usize, visit: &mut dyn FnMut(&dyn FormulaSource)) {
        (0..max.min(2)).for_each(|_| visit(self));
    }
}

impl FormulaSchema for Sample {
    fn fields(&self, _kind: Option<&str>) -> Option<BTreeMap<String, Type>> {
        let fields = [("price", Type::Number), ("name", Type::Text), ("day", Type::Date), ("tags", Type::List)];
        Some(fields.map(|(name, kind)| (name.to_owned(), kind)).into())
    }

    fn kinds(&self) -> Vec<String> {
        vec!["purchase".to_owned()]
    }
}
