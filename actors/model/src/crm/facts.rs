//! All that the exchange knows about a customer, gathered for rules and formulas: what people have written, the
//! records, the things that these name, the cases, the tasks of campaigns, and the contacts. A formula is worked out for
//! [`CustomerFacts`] as they are; the file `source` says which names it can use.
//!
//! Reading is bounded: of a customer with more records of a kind, contacts, cases or tasks than [`limits::FACTS`], the
//! newest count; of cases, those that are open count first.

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

/// The name under which formulas have the contacts of a customer, among the kinds of record.
pub const CONTACT: &str = crate::ids::CONTACT_KIND;

/// The same for the cases, of all kinds together.
pub const CASE: &str = "case";

/// The same for the tasks of all campaigns.
pub const TASK: &str = "task";

/// Begins the name of the day of the newest record of a kind.
const NEWEST: &str = "last_";

/// The facts that somebody needs. Others are not read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RequiredFacts {
    pub kinds: BTreeSet<KindName>,
    pub contacts: bool,
    pub cases: bool,
    /// The tasks of campaigns.
    pub tasks: bool,
    /// Records that the customer or a record names, such as the product of a purchase.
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
        let mut needs = Self::default();
        for formula in formulas {
            let uses = formula.references();
            for field in uses.fields {
                needs.links |= field.contains('.');
                match newest_of(site, field) {
                    // The customer's row says when the last contact was.
                    Some(kind) if kind.as_str() == CONTACT => {}
                    Some(kind) if kind.as_str() == CASE => needs.cases = true,
                    Some(kind) if kind.as_str() == TASK => needs.tasks = true,
                    newest => needs.kinds.extend(newest),
                }
            }
            for (kind, field) in uses.records {
                needs.links |= field.contains('.');
                match kind {
                    CONTACT => needs.contacts = true,
                    CASE => needs.cases = true,
                    TASK => needs.tasks = true,
                    kind => needs.kinds.extend([KindName::from(kind)]),
                }
            }
        }
        needs
    }
}

#[derive(Clone, Debug)]
pub struct CustomerFacts<'s> {
    site: &'s Site,
    pub customer: Customer,
    /// The contacts, newest first; none unless they were needed.
    pub contacts: Vec<Interaction>,
    /// The cases, newest first; none unless they were needed.
    pub cases: Vec<Case>,
    /// The tasks of campaigns, newest first; none unless they were needed.
    pub tasks: Vec<Task>,
    /// The main number as text.
    number: Option<String>,
    /// The customer's records by kind, oldest first.
    records: BTreeMap<KindName, Vec<Record>>,
    /// Records that the customer or a record names, such as the product of a purchase.
    linked: BTreeMap<(KindName, RecordId), Record>,
}

impl<'s> CustomerFacts<'s> {
    pub fn load(rows: &(impl RowsRead + ?Sized), site: &'s Site, customer: Customer, needs: &RequiredFacts) -> Self {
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
        // Most customers of a large list have nothing yet: one look says so for all kinds.
        let has_some = needs.kinds.len() < 2 || {
            let all = keys::customer_records(tenant, id);
            let first = rows.scan(Table::RecordByCustomer, &all, None, 1);
            !first.is_empty()
        };
        for kind in needs.kinds.iter().filter(|_| has_some) {
            let mut all = records_of(rows, tenant, id, kind, None, limits::FACTS);
            all.sort_by_cached_key(|one| place(site, one));
            facts.records.insert(kind.clone(), all);
        }
        if needs.contacts {
            let timeline = keys::timeline(tenant, id);
            let page = rows.scan(Table::Interaction, &timeline, None, limits::FACTS);
            let contacts = page.iter().filter_map(|(_, row)| decode_row(row));
            facts.contacts = contacts.collect();
        }
        if needs.cases {
            let search = CaseSearch {
                lists: vec![CaseList::Customer(id.clone())],
                most: limits::FACTS,
                look_at: limits::FACTS,
                ..CaseSearch::default()
            };
            let mut cases = find_cases(rows, tenant, &search, |_| true).cases;
            cases.sort_by_key(|case| std::cmp::Reverse((case.opened_at, case.id)));
            facts.cases = cases;
        }
        if needs.tasks {
            let all = task_keys::by_customer(tenant, id);
            facts.tasks = tasks_by_index(rows, tenant, (&all, None), limits::FACTS);
        }
        if needs.links {
            facts.follow_links(rows);
        }
        facts
    }

    fn follow_links(&mut self, rows: &(impl RowsRead + ?Sized)) {
        let own = links(&self.site.records.customer_fields, &self.customer.profile.fields);
        let records = self.records.iter().flat_map(|(kind, records)| {
            let fields = fields_of(self.site, kind);
            let texts = records.iter().map(|record| &record.content.fields);
            texts.flat_map(move |texts| links(fields, texts))
        });
        let cases = self.cases.iter().flat_map(|case| {
            let spec = self.site.case_kind(&case.content.kind);
            let fields: &[FieldSpec] = spec.map_or(&[], |spec| spec.fields.as_slice());
            links(fields, &case.content.fields)
        });
        let named: BTreeSet<(KindName, RecordId)> = own.chain(records).chain(cases).collect();
        let tenant = &self.site.tenant;
        for (kind, id) in named {
            if let Some(record) = read_record(rows, tenant, &kind, &id) {
                self.linked.insert((kind, id), record);
            }
        }
    }

    /// A value of the customer: of a field, or `id`, `name`, `tier`, `number`, `owner` or `client`. `None` if it is
    /// not filled in, or has another form since the site was changed.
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

    /// The customer's records of a kind, oldest first: by the days on which they happened, and those of the same day
    /// by when they were made. None unless the kind was needed.
    pub fn records(&self, kind: &KindName) -> &[Record] {
        self.records.get(kind).map_or(&[], Vec::as_slice)
    }

    /// A value of a record, see [`Record::field`].
    pub fn value<'r>(&self, record: &'r Record, name: &str) -> Option<FieldValue<'r>> {
        record.field(self.site.kind(&record.content.kind)?, name)
    }

    /// The record that a field of a record names, such as the product of a purchase.
    pub fn linked(&self, record: &Record, name: &str) -> Option<&Record> {
        let kind = self.site.kind(&record.content.kind)?;
        self.linked.get(&record.link(kind, name)?)
    }

    /// The record that a field of a case names, such as the product of a complaint.
    pub fn linked_of_case(&self, case: &Case, name: &str) -> Option<&Record> {
        let spec = self.site.case_kind(&case.content.kind)?;
        let field = field::find_spec(&spec.fields, name)?;
        let mut keys = links(std::slice::from_ref(field), &case.content.fields);
        self.linked.get(&keys.next()?)
    }

    /// The record that a field of the customer names.
    pub fn linked_of_customer(&self, name: &str) -> Option<&Record> {
        let fields = field::find_spec(&self.site.records.customer_fields, name);
        let key = links(fields.map_or(&[], std::slice::from_ref), &self.customer.profile.fields);
        self.linked.get(&key.last()?)
    }
}

/// The kind of which a field of customers is the day of the newest record. A field that the site declares is what
/// people write there.
fn newest_of(site: &Site, field: &str) -> Option<KindName> {
    let kind = KindName::from(field.strip_prefix(NEWEST)?);
    let is_kind = matches!(kind.as_str(), CONTACT | CASE | TASK) || site.kind(&kind).is_some();
    let is_declared = field::find_spec(&site.records.customer_fields, field).is_some();
    (is_kind && !is_declared).then_some(kind)
}

fn fields_of<'s>(site: &'s Site, kind: &KindName) -> &'s [FieldSpec] {
    site.kind(kind).map_or(&[], |kind| kind.fields.as_slice())
}

/// The records that these texts name.
fn links<'t>(
    fields: &'t [FieldSpec],
    texts: &'t BTreeMap<String, String>,
) -> impl Iterator<Item = (KindName, RecordId)> + 't {
    fields.iter().filter_map(move |field| {
        let FieldType::Link(kind) = &field.form else {
            return None;
        };
        let id = texts.get(&field.name)?;
        Some((kind.clone(), RecordId::from(id.as_str())))
    })
}

/// When a record happened: the day in the first field of its kind that is a date, or else when it was made.
fn happened(fields: &[FieldSpec], record: &Record) -> Date {
    let kind = &record.content.kind;
    let date = fields.iter().find(|field| is_event_date(kind, field));
    let date = date.and_then(|date| record.content.fields.get(&date.name));
    let date = date.and_then(|text| Date::parse(text));
    date.unwrap_or(Date::Time(record.created_at))
}

/// The place of a record in time.
fn place(site: &Site, record: &Record) -> (i32, TimeMs, RecordId) {
    let content = &record.content;
    let happened = happened(fields_of(site, &content.kind), record);
    let day = site.clock(record.created_at).day(happened);
    (day, record.created_at, content.id.clone())
}
