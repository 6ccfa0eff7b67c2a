//! Exposes customer facts to formulas. Every name in a site's [`FormulaSchema`] resolves through [`FormulaSource`] to a
//! value of the declared type.
//!
//! Besides the stored fields, `last_<kind>` is the date of the newest record of a kind, contact, case or task, as in
//! `last_purchase`. A link field exposes the fields of its target, as in `product.model`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::{CASE, CONTACT, CustomerFacts, NEWEST, TASK, fields_of, happened, newest_of};
use crate::conversation::Medium;
use crate::crm::case::{Case, CaseState};
use crate::crm::customer::text_of;
use crate::crm::field::{FieldSpec, FieldType, FieldValue, find_spec};
use crate::crm::formula::{Date, FormulaSchema, FormulaSource, Number, Span, Type, Value, ZonedClock};
use crate::crm::record::OWN_FIELDS;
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
            FieldValue::Yes(is_so) => Self::YesNo(is_so),
        }
    }
}

impl FormulaSource for CustomerFacts<'_> {
    fn field(&self, name: &str) -> Value<'_> {
        if name == "tags" {
            return Value::Texts(Cow::Borrowed(&self.customer.profile.tags));
        }
        if let Some(value) = derived_value(self.site, &self.customer, name) {
            return value;
        }
        if let Some(kind) = newest_of(self.site, name) {
            let newest = match kind.as_str() {
                CONTACT => self.customer.last_contact_at.map(Date::Time),
                CASE => self.cases.first().map(|case| Date::Time(case.opened_at)),
                TASK => self.tasks.first().map(|task| Date::Time(task.made_at)),
                _ => {
                    let newest = self.records(&kind).last();
                    newest.map(|record| happened(fields_of(self.site, &kind), record))
                }
            };
            return newest.map_or(Value::Missing, Value::Date);
        }
        let value = match name.split_once('.') {
            Some((link, name)) => {
                let record = self.linked_of_customer(link);
                record.and_then(|record| self.value(record, name))
            }
            None => CustomerFacts::field(self, name),
        };
        value.map_or(Value::Missing, Value::from)
    }

    fn occurred_at(&self) -> Option<Date> {
        None
    }

    fn for_each_record(&self, kind: &str, most: usize, take: &mut dyn FnMut(&dyn FormulaSource)) {
        if kind == CONTACT {
            let contacts = self.contacts.iter().take(most);
            return contacts.for_each(|contact| take(contact));
        }
        if kind == CASE {
            let cases = self.cases.iter().take(most);
            return cases.for_each(|case| take(&CaseFacts { facts: self, case }));
        }
        if kind == TASK {
            return self.tasks.iter().take(most).for_each(|task| take(task));
        }
        let records = self.records(&KindName::from(kind)).iter().rev();
        for record in records.take(most) {
            take(&RecordFacts { facts: self, record });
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
        Some(happened(fields, self.record))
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
            "open" => return Value::YesNo(case.is_open()),
            "due" => return time(content.due),
            "call_back" => return time(content.call_back),
            "reopened" => return Value::Number(Number(i64::from(case.reopened) * 1_000_000)),
            name => return self.own_field(name).map_or(Value::Missing, Value::from),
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
    fn own_field(&self, name: &str) -> Option<FieldValue<'_>> {
        if let Some((link, name)) = name.split_once('.') {
            let record = self.facts.linked_of_case(self.case, link)?;
            return self.facts.value(record, name);
        }
        let content = &self.case.content;
        let spec = self.facts.site.case_kind(&content.kind)?;
        let field = find_spec(&spec.fields, name)?;
        field.form.parse(content.fields.get(name)?)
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
            "open" => return Value::YesNo(self.state.is_open()),
            "reached" => return Value::YesNo(self.is_reached),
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
        Some(Date::Time(self.made_at))
    }
}

impl FormulaSource for Interaction {
    fn field(&self, name: &str) -> Value<'_> {
        let span = |ms: u64| Value::Span(Span::Ms(i64::try_from(ms).unwrap_or(i64::MAX)));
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
            "wait" => return span(self.wait_ms),
            "talk" => return span(self.talk_ms),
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
        let own = |name: &str, is: Type| (name.to_owned(), is);
        let Some(kind) = kind else {
            let newest = FormulaSchema::kinds(self).into_iter();
            let newest = newest.map(|kind| (format!("{NEWEST}{kind}"), Type::Date));
            let mut all: BTreeMap<String, Type> = newest.collect();
            all.extend(typed(self, &self.records.customer_fields));
            let texts = ["id", "name", "number", "owner"];
            all.extend(texts.map(|name| own(name, Type::Text)));
            all.extend([
                own("tags", Type::Texts),
                own("tier", one_of(self.tiers.keys())),
                own("client", one_of(self.clients.keys())),
            ]);
            add_derived_names(self, &mut all);
            return Some(all);
        };
        if kind == CONTACT {
            let texts = ["disposition", "queue", "agent", "outcome", "note", "campaign"];
            let mut all = BTreeMap::from(texts.map(|name| own(name, Type::Text)));
            let channels = Channel::ALL.into_iter().chain(Medium::ALL.map(Channel::Digital)).map(Channel::as_str);
            let directions = [Direction::In, Direction::Out].map(Direction::as_str);
            let results = OfferResult::ALL.map(OfferResult::as_str);
            all.extend([
                own("offer", one_of(results)),
                own("direction", one_of(directions)),
                own("channel", one_of(channels)),
                own("wait", Type::Span),
                own("talk", Type::Span),
            ]);
            return Some(all);
        }
        if kind == CASE {
            return Some(fields_of_cases(self));
        }
        if kind == TASK {
            let texts = ["id", "campaign", "number", "agent", "outcome"];
            let mut all = BTreeMap::from(texts.map(|name| own(name, Type::Text)));
            all.extend([
                own("state", one_of(TaskState::WORDS)),
                own("open", Type::YesNo),
                own("reached", Type::YesNo),
                own("calls", Type::Number),
            ]);
            return Some(all);
        }
        let spec = self.kind(&KindName::from(kind))?;
        let mut all = typed(self, &spec.fields);
        all.extend(OWN_FIELDS.map(|name| own(name, Type::Text)));
        Some(all)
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
fn fields_of_cases(site: &Site) -> BTreeMap<String, Type> {
    let kinds = site.case_kinds();
    let fields = kinds.values().flat_map(|kind| typed(site, &kind.fields));
    let mut all: BTreeMap<String, Type> = fields.collect();
    let texts = ["id", "subject", "owner", "step", "customer", "number"];
    let own = texts.map(|name| (name, Type::Text)).into_iter().chain([
        ("kind", one_of(kinds.keys())),
        ("state", one_of(CaseState::ALL.map(CaseState::as_str))),
        ("client", one_of(site.clients.keys())),
        ("open", Type::YesNo),
        ("due", Type::Date),
        ("call_back", Type::Date),
        ("reopened", Type::Number),
    ]);
    all.extend(own.map(|(name, is)| (name.to_owned(), is)));
    all
}

/// A choice type, or plain text if there are no choices.
fn one_of(texts: impl IntoIterator<Item = impl ToString>) -> Type {
    let texts: Vec<String> = texts.into_iter().map(|text| text.to_string()).collect();
    if texts.is_empty() { Type::Text } else { Type::Choice(texts) }
}

/// The type of each field, including the fields of linked records.
fn typed(site: &Site, fields: &[FieldSpec]) -> BTreeMap<String, Type> {
    let mut all = BTreeMap::new();
    for field in fields {
        if let FieldType::Link(kind) = &field.form {
            for behind in fields_of(site, kind) {
                let name = format!("{}.{}", field.name, behind.name);
                all.insert(name, type_of(&behind.form));
            }
        }
        all.insert(field.name.clone(), type_of(&field.form));
    }
    all
}

fn type_of(form: &FieldType) -> Type {
    match form {
        FieldType::Text | FieldType::Phone | FieldType::Email | FieldType::Link(_) => Type::Text,
        FieldType::Number | FieldType::Money => Type::Number,
        FieldType::Date => Type::Date,
        FieldType::Yes => Type::YesNo,
        FieldType::Choice(words) => Type::Choice(words.clone()),
    }
}
