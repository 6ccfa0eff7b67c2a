//! The formula names of derived data: each computed value, and `segments`.
//!
//! A declared field of the same name takes precedence. The formulas of computed values see only stored data (see
//! [`BaseSchema`]), so no value depends on another.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::crm::Customer;
use crate::crm::field::find_spec;
use crate::crm::formula::{FormulaSchema, Type, Value};
use crate::site::Site;

/// The formula name of a customer's segments.
pub const SEGMENTS: &str = "segments";

pub(in crate::crm) fn add_derived_names(site: &Site, types: &mut BTreeMap<String, Type>) {
    for value in site.computed_values() {
        let entry = types.entry(value.name.clone());
        entry.or_insert_with(|| value.form.formula_type());
    }
    types.entry(SEGMENTS.to_owned()).or_insert(Type::List);
}

/// True if `name` refers to derived data.
fn is_derived(site: &Site, name: &str) -> bool {
    let is_declared = find_spec(&site.records.customer_fields, name).is_some();
    !is_declared && (name == SEGMENTS || site.has_computed_value(name))
}

/// A customer's derived value; `None` if `name` does not refer to one.
pub(in crate::crm) fn derived_value<'c>(site: &Site, customer: &'c Customer, name: &str) -> Option<Value<'c>> {
    let derived = &customer.derived;
    let value = match derived.values.get(name) {
        Some(computed) => computed.value(),
        None if name == SEGMENTS => Value::List(Cow::Borrowed(&derived.segments)),
        // Do not fall through to a string that an import may have left under this name.
        None if site.has_computed_value(name) => Value::Missing,
        None => return None,
    };
    let is_declared = find_spec(&site.records.customer_fields, name).is_some();
    (!is_declared).then_some(value)
}

/// A site's schema without the derived names.
pub struct BaseSchema<'s>(pub &'s Site);

impl FormulaSchema for BaseSchema<'_> {
    fn fields(&self, kind: Option<&str>) -> Option<BTreeMap<String, Type>> {
        let mut types = FormulaSchema::fields(self.0, kind)?;
        if kind.is_none() {
            types.retain(|name, _| !is_derived(self.0, name));
        }
        Some(types)
    }

    fn kinds(&self) -> Vec<String> {
        FormulaSchema::kinds(self.0)
    }
}
