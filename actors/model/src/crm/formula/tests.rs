//! Tests formulas against the example customer of `docs/reference/formulas.md`, including every example on that page.

use std::borrow::Cow;
use std::cell::Cell;
use std::sync::LazyLock;

use proptest::prelude::*;

use super::*;
use crate::encoding::{decode, encode};
use crate::time::TimeMs;

const PAGE: &str = include_str!("../../../../../docs/reference/formulas.md");
/// The afternoon of 2026-09-21, the date that the reference assumes.
const NOW: TimeMs = TimeMs(1_790_000_000_000);

/// An in-memory customer or record.
#[derive(Debug, Default)]
struct Made {
    happened: Option<Date>,
    fields: BTreeMap<String, Value<'static>>,
    types: BTreeMap<String, Type>,
    records: BTreeMap<String, Vec<Made>>,
}

impl FormulaSource for Made {
    fn field(&self, name: &str) -> Value<'_> {
        let value = self.fields.get(name);
        value.map_or(Value::Missing, |value| value.borrowed())
    }

    fn occurred_at(&self) -> Option<Date> {
        self.happened
    }

    fn for_each_record(&self, kind: &str, most: usize, take: &mut dyn FnMut(&dyn FormulaSource)) {
        let records = self.records.get(kind).into_iter().flatten();
        records.take(most).for_each(|record| take(record));
    }
}

impl FormulaSchema for Made {
    fn fields(&self, kind: Option<&str>) -> Option<BTreeMap<String, Type>> {
        match kind {
            None => Some(self.types.clone()),
            Some(kind) => self.records.get(kind)?.first()?.fields(None),
        }
    }

    fn kinds(&self) -> Vec<String> {
        self.records.keys().cloned().collect()
    }
}

fn clock() -> ZonedClock<'static> {
    ZonedClock::utc(NOW)
}

fn formula(text: &str) -> Formula {
    Formula::parse(text).unwrap_or_else(|fault| panic!("{text}: {fault}"))
}

/// Parses a table cell into a value, by evaluating it against an empty fixture.
fn literal(text: &str) -> Value<'static> {
    match text {
        "missing" => Value::Missing,
        _ if text.contains("\", \"") => {
            let texts = text.split(", ").map(|one| one.trim_matches('"').to_owned());
            Value::Texts(Cow::Owned(texts.collect()))
        }
        _ => formula(text).eval(&Made::default(), &clock()).into_owned(),
    }
}

fn type_of(value: &Value<'_>) -> Type {
    match value {
        Value::YesNo(_) => Type::YesNo,
        Value::Number(_) => Type::Number,
        Value::Text(_) => Type::Text,
        Value::Date(_) => Type::Date,
        Value::Missing | Value::Texts(_) | Value::Span(_) => {
            panic!("unsupported field value: {value:?}")
        }
    }
}

/// The cells of a Markdown table row, with code spans unwrapped.
fn cells(line: &'static str) -> Vec<&'static str> {
    let cells = line.trim_matches('|').split('|').map(str::trim);
    let code = |cell: &'static str| cell.strip_prefix('`').and_then(|rest| rest.strip_suffix('`'));
    cells.map(|cell| code(cell).unwrap_or(cell)).collect()
}

/// The rows of all tables in the reference that have this header.
fn rows<const CELLS: usize>(head: [&str; CELLS]) -> Vec<[&'static str; CELLS]> {
    let mut is_in = false;
    let mut rows = Vec::new();
    for line in PAGE.lines() {
        let cells = cells(line);
        if !line.starts_with('|') {
            is_in = false;
        } else if cells == head {
            is_in = true;
        } else if is_in && !line.starts_with("|---") {
            rows.push(cells.try_into().expect("row width matches the header"));
        }
    }
    assert!(!rows.is_empty(), "no table with header {head:?}");
    rows
}

/// Builds a record from a table row whose first cell is its event date.
fn record(names: &[&str], values: &[&'static str]) -> Made {
    let Value::Date(happened) = literal(values[0]) else {
        panic!("{} is not a date", values[0]);
    };
    let mut record = Made { happened: Some(happened), ..Made::default() };
    for (name, value) in names.iter().zip(values).skip(1) {
        let value = literal(value);
        record.types.insert((*name).to_owned(), type_of(&value));
        record.fields.insert((*name).to_owned(), value);
    }
    record
}

/// The reference's example customer.
static CUSTOMER: LazyLock<Made> = LazyLock::new(|| {
    let mut customer = Made::default();
    for [name, holds, value] in rows(["Field", "Type", "Value"]) {
        let holds = match holds {
            "string" => Type::Text,
            "number" => Type::Number,
            "date" => Type::Date,
            "boolean" => Type::YesNo,
            "list" => Type::Texts,
            _ => {
                let choices = holds.strip_prefix("one of ").expect(holds);
                Type::Choice(choices.split(", ").map(ToOwned::to_owned).collect())
            }
        };
        customer.types.insert(name.to_owned(), holds);
        customer.fields.insert(name.to_owned(), literal(value));
    }
    let mut add = |kind: &str, records: Vec<Made>| {
        customer.records.insert(kind.to_owned(), records);
    };
    let purchase = ["purchase", "product", "price"];
    add("purchase", rows(purchase).iter().map(|row| record(&purchase, row)).collect());
    let contact = ["contact", "outcome"];
    add("contact", rows(contact).iter().map(|row| record(&contact, row)).collect());
    let case = ["case", "subject", "open"];
    add("case", rows(case).iter().map(|row| record(&case, row)).collect());
    customer
});

#[test]
fn examples_of_the_page_are_true() {
    for [text, answer] in rows(["Formula", "For this customer"]) {
        let formula = formula(text);
        assert_eq!(formula.check(&*CUSTOMER), Vec::<FormulaError>::new(), "{text}");
        let value = formula.eval(&*CUSTOMER, &clock());
        assert_eq!(value.display(&clock()), answer, "{text}");
    }
}

#[test]
fn mistakes_of_the_page_get_their_answer() {
    for [text, answer] in rows(["Formula", "Error"]) {
        let fault = match Formula::parse(text) {
            Ok(formula) => formula.check(&*CUSTOMER).into_iter().next(),
            Err(fault) => Some(fault),
        };
        let fault = fault.unwrap_or_else(|| panic!("{text} should fail"));
        assert_eq!(fault.to_string(), answer, "{text}");
    }
}

#[test]
fn the_explanation_of_the_page_is_given() {
    let (_, behind) = PAGE.split_once("## Why").expect("a heading");
    let example = behind.split("```").nth(1).expect("an example");
    let example = example.strip_prefix("text\n").expect("plain text");
    let (text, wanted) = example.split_once("\n\n").expect("the expected output");
    let reasons = formula(text).explain(&*CUSTOMER, &clock());
    let lines: Vec<String> = reasons.iter().map(ToString::to_string).collect();
    assert_eq!(lines.join("\n"), wanted.trim_end());
}

#[test]
fn explanations_read_like_sentences() {
    for (text, wanted) in [
        ("newsletter", &["newsletter: yes"][..]),
        ("email is missing", &["email is missing: yes"]),
        ("email == \"a\"", &["email missing == \"a\": no"]),
        ("not region in [\"Bonn\"]", &["not this: yes", "  region \"Berlin\" in [\"Bonn\"]: no"]),
        ("days_since(today + 1 day) < 1", &["today + 1 day in 1 day < 1 day: yes"]),
        ("days_since(last_purchase)", &["last purchase 410 days ago"]),
        ("count(case) * 2", &["count(case) 2 * 2 = 4"]),
        ("if tier == \"gold\" then discount else 0", &["if tier \"gold\" == \"gold\": yes", "discount 0.05"]),
    ] {
        let reasons = formula(text).explain(&*CUSTOMER, &clock());
        let lines: Vec<String> = reasons.iter().map(ToString::to_string).collect();
        assert_eq!(lines, wanted, "{text}");
    }
}

#[test]
fn other_ways_to_write_the_same_are_understood() {
    for text in [
        "tier = 'gold'",
        "TIER is missing Or tier Is not \"silver\"",
        "tier <> “silver”",
        "region in【“Berlin”，“Bonn”】",
        "discount => 0.05 and discount =< 0.05",
        "1200 / 12 / 30 < 4 and 10-1.25 == 8.75",
        "discount ≤ 0.05 and discount ≥ 0.05 and discount ≠ 1",
        "count（purchase）＞ ２",
        "`tier` == \"GOLD\"",
        "tier is in [\"gold\"]",
        "newsletter == true and not false",
        "\n  newsletter\n  and 2 days > 1 day\n",
        "- - 1 == 1 and -discount < 0",
        "last_purchase == 2025-08-07",
        "now > today - 1 day and now == today",
        "tags == \"pets\" or tags contains \"PETS\"",
    ] {
        assert!(formula(text).matches(&*CUSTOMER, &clock()), "{text}");
    }
}

#[test]
fn what_cannot_be_worked_out_is_missing() {
    for text in [
        "1 / 0",
        "9000000000000 * 2",
        "sum(purchase.product) / count(purchase, no)",
        "name + 1",
        "name * name",
        "today + today",
        "days_since(name)",
        "month(5)",
        "round(name)",
        "today + 300000 years",
        "-name",
        "nothing",
        "age",
        "last(nothing.at_all)",
        "if missing_condition then 1 else nothing",
    ] {
        let formula = formula(text);
        assert_eq!(formula.eval(&*CUSTOMER, &clock()), Value::Missing, "{text}");
    }
    for text in ["name == 5", "name < 5", "name != 5", "nothing", "not 1 / 0 != 1 and nothing"] {
        assert!(!formula(text).matches(&*CUSTOMER, &clock()), "{text}");
    }
}

#[test]
fn formulas_that_cannot_be_read_say_where() {
    let deep = format!("{}1", "(".repeat(40));
    let long = "1 + ".repeat(2_000);
    for (text, at) in [
        ("", 1),
        ("   ", 1),
        ("tier ==", 8),
        ("== 1", 1),
        ("tier == \"gold", 9),
        ("a and", 6),
        ("a and and b", 7),
        ("a or not", 9),
        ("a == not b", 6),
        ("a == missing", 6),
        ("a begins \"x\"", 10),
        ("a not b", 7),
        ("a in \"x\"", 6),
        ("a in []", 7),
        ("a in [1, 2", 11),
        ("(a, b)", 3),
        ("a)", 2),
        ("1 < a < 3", 7),
        ("a && b", 3),
        ("price > 100 €", 13),
        ("2026-02-30 < today", 1),
        ("1.5 days < age", 1),
        ("0.1234567", 1),
        ("now > 12/24/26", 7),
        ("now > 2026-1-5", 7),
        ("99999999999 years", 1),
        ("cuont(purchase)", 1),
        ("count(purchase.price)", 1),
        ("sum(purchase)", 1),
        ("sum(5)", 5),
        ("count(purchase, count(case) > 0)", 17),
        ("days_since(a, b)", 1),
        ("if a then b", 12),
        ("if a b", 6),
        ("李 ＝＝", 5),
        (deep.as_str(), 33),
        (long.as_str(), 1),
    ] {
        let fault = Formula::parse(text).expect_err(text);
        assert_eq!(fault.at, at, "{text}: {fault}");
    }
}

#[test]
fn values_that_do_not_fit_are_found() {
    for (text, count) in [
        ("tier", 1),
        ("name and last_purchase", 2),
        ("discount == \"0.05\"", 1),
        ("last_purchase > \"2026-01-01\"", 1),
        ("today - last_purchase > 90", 1),
        ("newsletter == \"yes\"", 1),
        ("tags == \"pets\"", 1),
        ("discount contains \"1\"", 1),
        ("name == \"\"", 1),
        ("sum(purchase.product) > 1", 1),
        ("count(purchse) > 1", 1),
        ("purchase > 1", 1),
        ("purchase.price > 1", 1),
        ("last_purchase + 5 > today", 1),
        ("age > 5 days", 1),
        ("days_since(name) > 5", 1),
        ("region in [\"Bonn\", 5]", 1),
        ("if newsletter then 1 else \"x\"", 2),
        ("max(1, name) > 1", 1),
        ("tier == gold or tier == silver", 2),
        ("tier == \"gold\" or \"silver\" or \"basic\"", 2),
        ("last(contact.outcome) == \"complaint\" and age is missing", 1),
        ("count(contact, age > 5 days and tier == \"gold\") > 0", 1),
        ("tier == \"GOLD\" and tier in [\"silver\"]", 0),
    ] {
        let faults = formula(text).check_condition(&*CUSTOMER);
        assert_eq!(faults.len(), count, "{text}: {faults:?}");
    }
}

#[test]
fn advice_leads_to_what_was_meant() {
    for (text, advice) in [
        ("TIER == \"gold\"", "did you mean `tier`?"),
        ("days_since(last_purchase) > 1 year", "use `today - last_purchase` instead of `days_since(last_purchase)`"),
        ("1 year < days_since(last_purchase)", "use `today - last_purchase` instead of `days_since(last_purchase)`"),
        ("zip == discount", "compare it with a number"),
        ("newsletter == 1", "write yes or no without quotes"),
        ("tier != \"gold\" and \"silver\"", "write the full comparison: `… == \"silver\"`"),
        ("today + discount > now", "use numbers, or a date and a duration such as `30 days`"),
    ] {
        let faults = formula(text).check_condition(&*CUSTOMER);
        let next: Vec<&str> = faults.iter().map(|fault| fault.next.as_str()).collect();
        assert_eq!(next, [advice], "{text}");
    }
}

#[test]
fn messages_stay_short_however_long_the_formula_is() {
    let long = format!("name == \"{}\"{}", "x".repeat(2_000), " or 1".repeat(300));
    let faults = formula(&long).check_condition(&*CUSTOMER);
    assert_eq!(faults.len(), 300);
    assert!(faults.iter().all(|fault| fault.to_string().len() < 500));
    let fault = Formula::parse(&format!("name \"{}\"", "x".repeat(2_000)));
    assert!(fault.expect_err("missing operator").to_string().len() < 500);
}

#[test]
fn a_time_lies_in_the_day_of_the_companys_clock() {
    let offsets = [(TimeMs(0), 10 * 3_600)];
    let ahead = ZonedClock { now: NOW, offsets: &offsets };
    let mut customer = Made::default();
    customer.fields.insert("seen".to_owned(), Value::Date(Date::Time(NOW)));
    let seen = formula("seen == 2026-09-22 and days_since(seen) == 0 and seen <= now");
    assert!(seen.matches(&customer, &ahead));
    assert!(!seen.matches(&customer, &clock()));
}

/// A source with unlimited records, which counts how many were visited.
#[derive(Default)]
struct Dealer {
    shown: Cell<usize>,
}

impl FormulaSource for Dealer {
    fn field(&self, _name: &str) -> Value<'_> {
        Value::Number(Number::from_int(1))
    }

    fn occurred_at(&self) -> Option<Date> {
        None
    }

    fn for_each_record(&self, _kind: &str, most: usize, take: &mut dyn FnMut(&dyn FormulaSource)) {
        self.shown.set(self.shown.get() + most);
        (0..most).for_each(|_| take(self));
    }
}

#[test]
fn a_formula_ends_however_many_records_there_are() {
    let codes = "price in [1, 2, 3, 4, 5, 6, 7, 8, 9] and ".repeat(20);
    let long = format!("count(purchase, {codes} yes)");
    let many = ["count(purchase)"; 200].join(" + ");
    for (text, least) in [
        ("count(purchase)", 10_000),
        ("sum(purchase.price, price > 0) + count(case)", 10_000),
        (long.as_str(), 100),
        (many.as_str(), 10_000),
    ] {
        let (formula, dealer) = (formula(text), Dealer::default());
        let value = formula.eval(&dealer, &clock());
        let most = limits::FORMULA_STEPS;
        let Value::Number(Number(millionths)) = value else {
            panic!("{text} is {value:?}");
        };
        let seen = usize::try_from(millionths / 1_000_000).expect("a count");
        assert!((least..=most).contains(&seen), "{text} counted {seen} records");
        assert!(dealer.shown.get() <= most, "{text} read too many records");
    }
}

#[test]
fn a_formula_is_kept_as_its_text() {
    for text in ["tier  ==  'gold'", "written by a newer program ???", ""] {
        let written = encode(text);
        let read: Formula = decode(&written).expect("any text decodes");
        assert_eq!((read.text(), encode(&read)), (text, written));
    }
    let unread = decode::<Formula>(&encode("")).expect("any text decodes");
    assert_eq!(unread, Formula::default());
    assert!(!unread.matches(&*CUSTOMER, &clock()));
}

/// Fragments that often combine into a valid formula.
const WORDS: [&str; 44] = [
    "tier",
    "discount",
    "last_purchase",
    "tags",
    "email",
    "newsletter",
    "age",
    "today",
    "now",
    "yes",
    "\"gold\"",
    "'say \"a\"'",
    "`last purchase`",
    "5",
    "0.25",
    "2026-02-28",
    "3 days",
    "2 years",
    "90 minutes",
    "and",
    "and",
    "or",
    "not",
    "==",
    "!=",
    "<",
    ">=",
    "contains",
    "is missing",
    "in [1, \"gold\"]",
    "+",
    "-",
    "*",
    "/",
    "(",
    ")",
    "if",
    "then",
    "else",
    ",",
    "count(purchase",
    "last(case.subject",
    "max(",
    "days_since(",
];

/// Generates syntactically valid formulas.
fn written() -> impl Strategy<Value = String> {
    let value = prop::sample::select(WORDS[..19].to_vec()).prop_map(String::from);
    value.prop_recursive(5, 40, 3, |inner| {
        let joined = prop::sample::select(vec![
            "and",
            "or",
            "==",
            "!=",
            "<",
            ">=",
            "contains",
            "begins with",
            "+",
            "-",
            "*",
            "/",
        ]);
        let pair = (inner.clone(), joined, inner.clone());
        prop_oneof![
            pair.prop_map(|(left, sign, right)| format!("({left}) {sign} ({right})")),
            inner.clone().prop_map(|part| format!("not ({part})")),
            inner.clone().prop_map(|part| format!("-({part})")),
            inner.clone().prop_map(|part| format!("({part}) is not missing")),
            inner.clone().prop_map(|part| format!("({part}) not in [1, {part}]")),
            inner.clone().prop_map(|part| format!("max({part}, days_since({part}))")),
            (inner.clone(), inner.clone()).prop_map(|(when, then)| format!("if {when} then {then} else 1")),
        ]
    })
}

/// Checks, evaluates and explains a formula, and verifies that printing it round-trips.
fn try_all(text: &str) -> Result<(), TestCaseError> {
    let customer = &*CUSTOMER;
    let Ok(formula) = Formula::parse(text) else {
        return Ok(());
    };
    formula.check_condition(customer);
    let value = formula.eval(customer, &clock());
    prop_assert_eq!(formula.matches(customer, &clock()), value == Value::YesNo(true));
    let reasons = formula.explain(customer, &clock());
    if let (Value::YesNo(is_so), false) = (&value, text.contains("if")) {
        prop_assert_eq!(reasons.first().and_then(|reason| reason.holds), Some(*is_so));
    }
    let shown = formula.root.to_string();
    let again = Formula::parse(&shown);
    let again = again.map_err(|fault| TestCaseError::fail(format!("{shown}: {fault}")))?;
    prop_assert_eq!(again.root.to_string(), shown);
    prop_assert_eq!(again.eval(customer, &clock()), value);
    Ok(())
}

proptest! {
    #[test]
    fn a_formula_shown_means_the_same(text in written()) {
        prop_assert!(Formula::parse(&text).is_ok(), "{}", text);
        try_all(&text)?;
    }

    #[test]
    fn any_row_of_words_is_read_without_harm(
        words in prop::collection::vec(prop::sample::select(WORDS.to_vec()), 0..16),
    ) {
        try_all(&words.join(" "))?;
    }

    #[test]
    fn any_text_is_read_without_harm(text in ".{0,40}") {
        try_all(&text)?;
    }
}
