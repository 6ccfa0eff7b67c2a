//! The names that formulas have for what was worked out about a customer: each value, and `segments`.
//!
//! A field that the site declares keeps its name. Formulas of values know only what people have written, see
//! [`Given`]: no value depends on another one.

use std::borrow::Cow;
use std::collections::BTreeMap;

use crate::crm::Customer;
use crate::crm::field::named;
use crate::crm::formula::{Names, Type, Value};
use crate::site::Site;

/// The name under which formulas have the segments of a customer.
pub const SEGMENTS: &str = "segments";

/// Adds the names of everything that is worked out to those of the fields of customers.
pub(in crate::crm) fn add_names(site: &Site, all: &mut BTreeMap<String, Type>) {
    for value in site.values() {
        let name = all.entry(value.name.clone());
        name.or_insert_with(|| value.form.kind());
    }
    all.entry(SEGMENTS.to_owned()).or_insert(Type::Texts);
}

/// True for the name of something that is worked out.
fn is_worked_out(site: &Site, name: &str) -> bool {
    let is_declared = named(&site.records.customer_fields, name).is_some();
    !is_declared && (name == SEGMENTS || site.has_value(name))
}

/// Something that was worked out about a customer; `None` for a name that means something else.
pub(in crate::crm) fn worked_out<'c>(
    site: &Site,
    customer: &'c Customer,
    name: &str,
) -> Option<Value<'c>> {
    let standing = &customer.standing;
    let value = match standing.values.get(name) {
        Some(worth) => worth.value(),
        None if name == SEGMENTS => Value::Texts(Cow::Borrowed(&standing.segments)),
        // Otherwise it would be a text that an import has left under this name.
        None if site.has_value(name) => Value::Missing,
        None => return None,
    };
    let is_declared = named(&site.records.customer_fields, name).is_some();
    (!is_declared).then_some(value)
}

/// The names of a site without those that are worked out.
pub struct Given<'s>(pub &'s Site);

impl Names for Given<'_> {
    fn fields(&self, kind: Option<&str>) -> Option<BTreeMap<String, Type>> {
        let mut all = Names::fields(self.0, kind)?;
        if kind.is_none() {
            all.retain(|name, _| !is_worked_out(self.0, name));
        }
        Some(all)
    }

    fn kinds(&self) -> Vec<String> {
        Names::kinds(self.0)
    }
}
