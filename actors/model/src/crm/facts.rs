//! A customer's data, loaded for rules and formulas: the profile, records, linked records, cases, campaign tasks and
//! contacts. Formulas are evaluated against [`CustomerFacts`]; the `source` module defines the names available to them.
//!
//! Reads are bounded: only the newest [`limits::FACTS_PER_KIND`] records of each kind, contacts, cases and tasks are
//! loaded. Open cases take precedence over closed ones.

mod source;

use std::collections::{BTreeMap, BTreeSet};

use super::case::{Case, CaseList, CaseSearch, find_cases};
use super::field::{FieldSpec, FieldType, FieldValue};
use super::formula::{Date, Formula};
use super::lead::is_event_date;
use super::record::{KindName, RecordId, read_record, records_of};
use super::{Customer, Interaction, Record, field, keys};
use crate::encoding::decode_row;
use crate::ids::{AgentId, ClientName};
use crate::limits;
use crate::outbound::task::{Task, keys as task_keys, tasks_by_index};
use crate::ports::{RowsRead, Table};
use crate::site::Site;
use crate::time::TimeMs;

/// The pseudo record kind under which formulas see a customer's contacts.
pub const CONTACT: &str = crate::ids::CONTACT_KIND;

/// The pseudo record kind for cases of all types.
pub const CASE: &str = "case";

/// The pseudo record kind for the tasks of all campaigns.
pub const TASK: &str = "task";

/// The prefix of the derived fields that hold the date of a kind's newest record.
const LAST_PREFIX: &str = "last_";

/// Selects which facts to load.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequiredFacts {
    pub kinds: BTreeSet<KindName>,
    pub contacts: bool,
    pub cases: bool,
    /// Campaign tasks.
    pub tasks: bool,
    /// Linked records, such as the product of a purchase.
    pub links: bool,
}

impl RequiredFacts {
    pub fn all(site: &Site) -> Self {
        Self {
            kinds: site.kinds().into_keys().cloned().collect(),
            contacts: true,
            cases: true,
            tasks: true,
            links: true,
        }
    }

    pub fn for_formulas<'f>(site: &Site, formulas: impl IntoIterator<Item = &'f Formula>) -> Self {
        let mut required = Self::default();
        for formula in formulas {
            let references = formula.references();
            for field in references.fields {
                required.links |= field.contains('.');
                match last_field_kind(site, field) {
                    // The time of the last contact is in the customer row.
                    Some(kind) if kind.as_str() == CONTACT => {}
                    Some(kind) if kind.as_str() == CASE => required.cases = true,
                    Some(kind) if kind.as_str() == TASK => required.tasks = true,
                    kind => required.kinds.extend(kind),
                }
            }
            for (kind, field) in references.records {
                required.links |= field.contains('.');
                match kind {
                    CONTACT => required.contacts = true,
                    CASE => required.cases = true,
                    TASK => required.tasks = true,
                    kind => required.kinds.extend([KindName::from(kind)]),
                }
            }
        }
        required
    }
}

#[derive(Clone, Debug)]
pub struct CustomerFacts<'s> {
    site: &'s Site,
    pub customer: Customer,
    /// Newest first; empty unless required.
    pub contacts: Vec<Interaction>,
    /// Newest first; empty unless required.
    pub cases: Vec<Case>,
    /// Campaign tasks, newest first; empty unless required.
    pub tasks: Vec<Task>,
    /// The primary number, formatted.
    number: Option<String>,
    /// The customer's records by kind, oldest first.
    records: BTreeMap<KindName, Vec<Record>>,
    /// Linked records, such as the product of a purchase.
    linked: BTreeMap<(KindName, RecordId), Record>,
}

impl<'s> CustomerFacts<'s> {
    pub fn load(rows: &(impl RowsRead + ?Sized), site: &'s Site, customer: Customer, required: &RequiredFacts) -> Self {
        let mut facts = Self {
            site,
            contacts: Vec::new(),
            cases: Vec::new(),
            tasks: Vec::new(),
            number: customer.profile.numbers.first().map(ToString::to_string),
            records: BTreeMap::new(),
            linked: BTreeMap::new(),
            customer,
        };
        let (tenant, id) = (&site.tenant, &facts.customer.profile.id);
        // Most customers in a large list have no records, which a single scan establishes for all kinds.
        let may_have_records = required.kinds.len() < 2 || {
            let prefix = keys::customer_records(tenant, id);
            let first = rows.scan(Table::RecordByCustomer, &prefix, None, 1);
            !first.is_empty()
        };
        for kind in required.kinds.iter().filter(|_| may_have_records) {
            let mut records = records_of(rows, tenant, id, kind, None, limits::FACTS_PER_KIND);
            records.sort_by_cached_key(|record| sort_key(site, record));
            facts.records.insert(kind.clone(), records);
        }
        if required.contacts {
            let timeline = keys::timeline(tenant, id);
            let page = rows.scan(Table::Interaction, &timeline, None, limits::FACTS_PER_KIND);
            let contacts = page.iter().filter_map(|(_, row)| decode_row(row));
            facts.contacts = contacts.collect();
        }
        if required.cases {
            let search = CaseSearch {
                lists: vec![CaseList::Customer(id.clone())],
                limit: limits::FACTS_PER_KIND,
                scan_limit: limits::FACTS_PER_KIND,
                ..CaseSearch::default()
            };
            let mut cases = find_cases(rows, tenant, &search, |_| true).cases;
            cases.sort_by_key(|case| std::cmp::Reverse((case.opened_at, case.id)));
            facts.cases = cases;
        }
        if required.tasks {
            let prefix = task_keys::by_customer(tenant, id);
            facts.tasks = tasks_by_index(rows, tenant, (&prefix, None), limits::FACTS_PER_KIND);
        }
        if required.links {
            facts.follow_links(rows);
        }
        facts
    }

    fn follow_links(&mut self, rows: &(impl RowsRead + ?Sized)) {
        let customer_links = links(&self.site.records.customer_fields, &self.customer.profile.fields);
        let records = self.records.iter().flat_map(|(kind, records)| {
            let fields = fields_of(self.site, kind);
            let values = records.iter().map(|record| &record.content.fields);
            values.flat_map(move |values| links(fields, values))
        });
        let cases = self.cases.iter().flat_map(|case| {
            let spec = self.site.case_kind(&case.content.kind);
            let fields: &[FieldSpec] = spec.map_or(&[], |spec| spec.fields.as_slice());
            links(fields, &case.content.fields)
        });
        let targets: BTreeSet<(KindName, RecordId)> = customer_links.chain(records).chain(cases).collect();
        let tenant = &self.site.tenant;
        for (kind, id) in targets {
            if let Some(record) = read_record(rows, tenant, &kind, &id) {
                self.linked.insert((kind, id), record);
            }
        }
    }

    /// The value of a custom field, or of `id`, `name`, `tier`, `number`, `owner` or `client`. `None` if it is unset,
    /// or no longer matches the field's configured type.
    pub fn field(&self, name: &str) -> Option<FieldValue<'_>> {
        let profile = &self.customer.profile;
        let text = match name {
            "id" => Some(profile.id.as_str()),
            "name" => Some(profile.name.as_str()),
            "tier" => self.customer.tier(),
            "number" => self.number.as_deref(),
            "owner" => profile.owner.as_ref().map(AgentId::as_str),
            "client" => profile.client.as_ref().map(ClientName::as_str),
            name => {
                return field::parse_value(&self.site.records.customer_fields, &profile.fields, name);
            }
        };
        text.filter(|text| !text.is_empty()).map(FieldValue::Text)
    }

    /// The customer's records of a kind, ordered by event date and then by creation time. Empty unless the kind was
    /// required.
    pub fn records(&self, kind: &KindName) -> &[Record] {
        self.records.get(kind).map_or(&[], Vec::as_slice)
    }

    /// The value of a record's field; see [`Record::field`].
    pub fn value<'r>(&self, record: &'r Record, name: &str) -> Option<FieldValue<'r>> {
        record.field(self.site.kind(&record.content.kind)?, name)
    }

    /// The record that a record's field links to, such as the product of a purchase.
    pub fn linked(&self, record: &Record, name: &str) -> Option<&Record> {
        let kind = self.site.kind(&record.content.kind)?;
        self.linked.get(&record.link(kind, name)?)
    }

    /// The record that a case's field links to, such as the product of a complaint.
    pub fn linked_from_case(&self, case: &Case, name: &str) -> Option<&Record> {
        let spec = self.site.case_kind(&case.content.kind)?;
        let field = field::find_spec(&spec.fields, name)?;
        let mut keys = links(std::slice::from_ref(field), &case.content.fields);
        self.linked.get(&keys.next()?)
    }

    /// The record that a customer's field links to.
    pub fn linked_from_customer(&self, name: &str) -> Option<&Record> {
        let fields = field::find_spec(&self.site.records.customer_fields, name);
        let key = links(fields.map_or(&[], std::slice::from_ref), &self.customer.profile.fields);
        self.linked.get(&key.last()?)
    }
}

/// The kind that a derived `last_<kind>` field refers to. A declared field of the same name takes precedence.
fn last_field_kind(site: &Site, field: &str) -> Option<KindName> {
    let kind = KindName::from(field.strip_prefix(LAST_PREFIX)?);
    let is_kind = matches!(kind.as_str(), CONTACT | CASE | TASK) || site.kind(&kind).is_some();
    let is_declared = field::find_spec(&site.records.customer_fields, field).is_some();
    (is_kind && !is_declared).then_some(kind)
}

fn fields_of<'s>(site: &'s Site, kind: &KindName) -> &'s [FieldSpec] {
    site.kind(kind).map_or(&[], |kind| kind.fields.as_slice())
}

/// The records that these field values link to.
fn links<'t>(
    fields: &'t [FieldSpec],
    values: &'t BTreeMap<String, String>,
) -> impl Iterator<Item = (KindName, RecordId)> + 't {
    fields.iter().filter_map(move |field| {
        let FieldType::Link(kind) = &field.field_type else {
            return None;
        };
        let id = values.get(&field.name)?;
        Some((kind.clone(), RecordId::from(id.as_str())))
    })
}

/// A record's event date: the first date field of its kind, or else its creation time.
fn event_date(fields: &[FieldSpec], record: &Record) -> Date {
    let kind = &record.content.kind;
    let date = fields.iter().find(|field| is_event_date(kind, field));
    let date = date.and_then(|date| record.content.fields.get(&date.name));
    let date = date.and_then(|text| Date::parse(text));
    date.unwrap_or(Date::Time(record.created_at))
}

/// A record's chronological sort key.
fn sort_key(site: &Site, record: &Record) -> (i32, TimeMs, RecordId) {
    let content = &record.content;
    let date = event_date(fields_of(site, &content.kind), record);
    let day = site.clock(record.created_at).day(date);
    (day, record.created_at, content.id.clone())
}
