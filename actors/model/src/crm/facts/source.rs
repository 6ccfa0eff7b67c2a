//! Exposes customer facts to formulas. Every name in a site's [`FormulaSchema`] resolves through [`FormulaSource`] to a
//! value of the declared type.
//!
//! Besides the stored fields, `last_<kind>` is the date of the newest record of a kind, contact, case or task, as in
//! `last_purchase`. A link field exposes the fields of its target, as in `product.model`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::{CASE, CONTACT, CustomerFacts, LAST_PREFIX, TASK, event_date, fields_of, last_field_kind};
use crate::conversation::Medium;
use crate::crm::case::{Case, CaseState};
use crate::crm::customer::text_of;
use crate::crm::field::{FieldSpec, FieldType, FieldValue, find_spec};
use crate::crm::formula::{Date, FormulaSchema, FormulaSource, Number, Span, Type, Value, ZonedClock};
use crate::crm::record::BUILT_IN_FIELDS;
use crate::crm::segmentation::{add_derived_names, derived_value};
use crate::crm::{Channel, Direction, Interaction, OfferResult, Record};
use crate::ids::{AgentId, CampaignName, KindName, QueueName};
use crate::outbound::task::{Task, TaskState};
use crate::site::Site;
use crate::time::TimeMs;

impl<'t> From<FieldValue<'t>> for Value<'t> {
    fn from(value: FieldValue<'t>) -> Self {
        match value {
            FieldValue::Text(text) => Self::Text(Cow::Borrowed(text)),
            FieldValue::Number(number) => Self::Number(Number(number.millionths())),
            FieldValue::Date(day) => Date::from_civil(day).map_or(Self::Missing, Self::Date),
            FieldValue::Bool(flag) => Self::Bool(flag),
        }
    }
}

impl FormulaSource for CustomerFacts<'_> {
    fn field(&self, name: &str) -> Value<'_> {
        if name == "tags" {
            return Value::List(Cow::Borrowed(&self.customer.profile.tags));
        }
        if let Some(value) = derived_value(self.site, &self.customer, name) {
            return value;
        }
        if let Some(kind) = last_field_kind(self.site, name) {
            let newest = match kind.as_str() {
                CONTACT => self.customer.last_contact_at.map(Date::Time),
                CASE => self.cases.first().map(|case| Date::Time(case.opened_at)),
                TASK => self.tasks.first().map(|task| Date::Time(task.created_at)),
                _ => {
                    let newest = self.records(&kind).last();
                    newest.map(|record| event_date(fields_of(self.site, &kind), record))
                }
            };
            return newest.map_or(Value::Missing, Value::Date);
        }
        let value = match name.split_once('.') {
            Some((link, name)) => {
                let record = self.linked_from_customer(link);
                record.and_then(|record| self.value(record, name))
            }
            None => CustomerFacts::field(self, name),
        };
        value.map_or(Value::Missing, Value::from)
    }

    fn occurred_at(&self) -> Option<Date> {
        None
    }

    fn for_each_record(&self, kind: &str, max: usize, visit: &mut dyn FnMut(&dyn FormulaSource)) {
        if kind == CONTACT {
            let contacts = self.contacts.iter().take(max);
            return contacts.for_each(|contact| visit(contact));
        }
        if kind == CASE {
            let cases = self.cases.iter().take(max);
            return cases.for_each(|case| visit(&CaseFacts { facts: self, case }));
        }
        if kind == TASK {
            return self.tasks.iter().take(max).for_each(|task| visit(task));
        }
        let records = self.records(&KindName::from(kind)).iter().rev();
        for record in records.take(max) {
            visit(&RecordFacts { facts: self, record });
        }
    }
}

struct RecordFacts<'f> {
    facts: &'f CustomerFacts<'f>,
    record: &'f Record,
}

impl FormulaSource for RecordFacts<'_> {
    fn field(&self, name: &str) -> Value<'_> {
        let value = match name.split_once('.') {
            Some((link, name)) => {
                let record = self.facts.linked(self.record, link);
                record.and_then(|record| self.facts.value(record, name))
            }
            None => self.facts.value(self.record, name),
        };
        value.map_or(Value::Missing, Value::from)
    }

    fn occurred_at(&self) -> Option<Date> {
        let fields = fields_of(self.facts.site, &self.record.content.kind);
        Some(event_date(fields, self.record))
    }
}

struct CaseFacts<'f> {
    facts: &'f CustomerFacts<'f>,
    case: &'f Case,
}

impl FormulaSource for CaseFacts<'_> {
    fn field(&self, name: &str) -> Value<'_> {
        let (case, content) = (self.case, &self.case.content);
        let time = |time: Option<TimeMs>| {
            let time = time.map(Date::Time);
            time.map_or(Value::Missing, Value::Date)
        };
        let text = match name {
            "id" => case.id.to_string(),
            "kind" => content.kind.to_string(),
            "subject" => content.subject.clone(),
            "state" => content.state.as_str().to_owned(),
            "owner" => text_of(content.owner.as_ref()),
            "step" => content.step.clone(),
            "customer" => text_of(content.customer.as_ref()),
            "client" => text_of(content.client.as_ref()),
            "number" => text_of(content.number.as_ref()),
            "open" => return Value::Bool(case.is_open()),
            "due" => return time(content.due),
            "call_back" => return time(content.call_back),
            "reopened" => return Value::Number(Number(i64::from(case.reopened) * 1_000_000)),
            name => return self.custom_field(name).map_or(Value::Missing, Value::from),
        };
        if text.is_empty() {
            return Value::Missing;
        }
        Value::Text(Cow::Owned(text))
    }

    fn occurred_at(&self) -> Option<Date> {
        Some(Date::Time(self.case.opened_at))
    }
}

impl CaseFacts<'_> {
    /// The value of a custom field, or of a field of the record that it links to.
    fn custom_field(&self, name: &str) -> Option<FieldValue<'_>> {
        if let Some((link, name)) = name.split_once('.') {
            let record = self.facts.linked_from_case(self.case, link)?;
            return self.facts.value(record, name);
        }
        let content = &self.case.content;
        let spec = self.facts.site.case_kind(&content.kind)?;
        let field = find_spec(&spec.fields, name)?;
        field.field_type.parse(content.fields.get(name)?)
    }
}

impl FormulaSource for Task {
    fn field(&self, name: &str) -> Value<'_> {
        let text = match name {
            "id" => self.id.to_string(),
            "campaign" => self.campaign.to_string(),
            "state" => self.state.as_str().to_owned(),
            "number" => self.number.to_string(),
            "agent" => text_of(self.attempts.last().map(|last| &last.agent)),
            "outcome" => self.outcome().unwrap_or_default().to_owned(),
            "open" => return Value::Bool(self.state.is_open()),
            "reached" => return Value::Bool(self.is_reached),
            "calls" => {
                let calls = i64::try_from(self.attempts.len()).unwrap_or(i64::MAX);
                return Value::Number(Number(calls.saturating_mul(1_000_000)));
            }
            _ => return Value::Missing,
        };
        if text.is_empty() {
            return Value::Missing;
        }
        Value::Text(Cow::Owned(text))
    }

    fn occurred_at(&self) -> Option<Date> {
        Some(Date::Time(self.created_at))
    }
}

impl FormulaSource for Interaction {
    fn field(&self, name: &str) -> Value<'_> {
        let duration = |ms: u64| Value::Span(Span::Ms(i64::try_from(ms).unwrap_or(i64::MAX)));
        let text = match name {
            "channel" => Some(self.channel.as_str()),
            "campaign" => self.campaign.as_ref().map(CampaignName::as_str),
            "direction" => Some(self.direction.as_str()),
            "disposition" => Some(self.disposition.as_str()),
            "queue" => self.queue.as_ref().map(QueueName::as_str),
            "agent" => self.agent.as_ref().map(AgentId::as_str),
            "outcome" => self.outcome.as_deref(),
            "offer" => self.offer.map(OfferResult::as_str),
            "note" => Some(self.note.as_str()),
            "wait" => return duration(self.wait_ms),
            "talk" => return duration(self.talk_ms),
            _ => None,
        };
        text.map_or(Value::Missing, |text| Value::Text(Cow::Borrowed(text)))
    }

    fn occurred_at(&self) -> Option<Date> {
        Some(Date::Time(self.at))
    }
}

impl FormulaSchema for Site {
    fn fields(&self, kind: Option<&str>) -> Option<BTreeMap<String, Type>> {
        let entry = |name: &str, ty: Type| (name.to_owned(), ty);
        let Some(kind) = kind else {
            let newest = FormulaSchema::kinds(self).into_iter();
            let newest = newest.map(|kind| (format!("{LAST_PREFIX}{kind}"), Type::Date));
            let mut fields: BTreeMap<String, Type> = newest.collect();
            fields.extend(field_types(self, &self.records.customer_fields));
            let strings = ["id", "name", "number", "owner"];
            fields.extend(strings.map(|name| entry(name, Type::Text)));
            fields.extend([
                entry("tags", Type::List),
                entry("tier", one_of(self.tiers.keys())),
                entry("client", one_of(self.clients.keys())),
            ]);
            add_derived_names(self, &mut fields);
            return Some(fields);
        };
        if kind == CONTACT {
            let strings = ["disposition", "queue", "agent", "outcome", "note", "campaign"];
            let mut fields = BTreeMap::from(strings.map(|name| entry(name, Type::Text)));
            let channels = Channel::ALL.into_iter().chain(Medium::ALL.map(Channel::Digital)).map(Channel::as_str);
            let directions = [Direction::In, Direction::Out].map(Direction::as_str);
            let results = OfferResult::ALL.map(OfferResult::as_str);
            fields.extend([
                entry("offer", one_of(results)),
                entry("direction", one_of(directions)),
                entry("channel", one_of(channels)),
                entry("wait", Type::Span),
                entry("talk", Type::Span),
            ]);
            return Some(fields);
        }
        if kind == CASE {
            return Some(case_field_types(self));
        }
        if kind == TASK {
            let strings = ["id", "campaign", "number", "agent", "outcome"];
            let mut fields = BTreeMap::from(strings.map(|name| entry(name, Type::Text)));
            fields.extend([
                entry("state", one_of(TaskState::NAMES)),
                entry("open", Type::Bool),
                entry("reached", Type::Bool),
                entry("calls", Type::Number),
            ]);
            return Some(fields);
        }
        let spec = self.kind(&KindName::from(kind))?;
        let mut fields = field_types(self, &spec.fields);
        fields.extend(BUILT_IN_FIELDS.map(|name| entry(name, Type::Text)));
        Some(fields)
    }

    fn kinds(&self) -> Vec<String> {
        let kinds = Site::kinds(self).into_keys();
        let kinds = kinds.map(ToString::to_string);
        let others = [CONTACT, CASE, TASK].map(str::to_owned);
        kinds.chain(others).collect()
    }
}

impl Site {
    pub fn clock(&self, now: TimeMs) -> ZonedClock<'_> {
        ZonedClock { now, offsets: &self.tariff.offsets }
    }
}

/// The fields of cases, across all case types.
fn case_field_types(site: &Site) -> BTreeMap<String, Type> {
    let kinds = site.case_kinds();
    let fields = kinds.values().flat_map(|kind| field_types(site, &kind.fields));
    let mut types: BTreeMap<String, Type> = fields.collect();
    let strings = ["id", "subject", "owner", "step", "customer", "number"];
    let built_in = strings.map(|name| (name, Type::Text)).into_iter().chain([
        ("kind", one_of(kinds.keys())),
        ("state", one_of(CaseState::ALL.map(CaseState::as_str))),
        ("client", one_of(site.clients.keys())),
        ("open", Type::Bool),
        ("due", Type::Date),
        ("call_back", Type::Date),
        ("reopened", Type::Number),
    ]);
    types.extend(built_in.map(|(name, ty)| (name.to_owned(), ty)));
    types
}

/// A choice type, or plain text if there are no choices.
fn one_of(choices: impl IntoIterator<Item = impl ToString>) -> Type {
    let choices: Vec<String> = choices.into_iter().map(|text| text.to_string()).collect();
    if choices.is_empty() { Type::Text } else { Type::Choice(choices) }
}

/// The type of each field, including the fields of linked records.
fn field_types(site: &Site, fields: &[FieldSpec]) -> BTreeMap<String, Type> {
    let mut types = BTreeMap::new();
    for field in fields {
        if let FieldType::Link(kind) = &field.field_type {
            for linked in fields_of(site, kind) {
                let name = format!("{}.{}", field.name, linked.name);
                types.insert(name, type_of(&linked.field_type));
            }
        }
        types.insert(field.name.clone(), type_of(&field.field_type));
    }
    types
}

fn type_of(field_type: &FieldType) -> Type {
    match field_type {
        FieldType::Text | FieldType::Phone | FieldType::Email | FieldType::Link(_) => Type::Text,
        FieldType::Number | FieldType::Money => Type::Number,
        FieldType::Date => Type::Date,
        FieldType::Bool => Type::Bool,
        FieldType::Choice(choices) => Type::Choice(choices.clone()),
    }
}
