//! Binds a site file key to a struct field and a parser. A key table then names each field only once, for both parsing
//! and diffing.

use std::collections::BTreeSet;
use std::fmt::Display;

use strowger_model::ids::{ClientName, FlowName, HoursName, LookupName, QueueName};
use strowger_platform::operator_error::OperatorError;
use strowger_platform::toml_reader::{Located, Section};

use super::display;
use super::lookup::parse_ca_bundle;
use super::read::SiteReader;

type ReadFn<'s> =
    Box<dyn FnOnce(&mut SiteReader<'_>, &mut Section<'_, '_>, &'static str) -> Result<(), OperatorError> + 's>;

/// A field together with the parser of its key.
pub(super) struct Binding<'s> {
    /// The field's value, formatted for diffs and for the configuration reference.
    pub(super) display_value: String,
    /// Parses the key into the field, which is left unchanged if the key is absent or invalid.
    pub(super) read: ReadFn<'s>,
}

/// A field of type `T` or `Option<T>`.
pub(super) trait BoundField<T>: From<T> {
    fn display_value(&self) -> String;
}

impl<T: Display> BoundField<T> for T {
    fn display_value(&self) -> String {
        self.to_string()
    }
}

impl<T: Display> BoundField<T> for Option<T> {
    fn display_value(&self) -> String {
        display::optional(self.as_ref())
    }
}

/// Binds a key whose parser needs the sections or attached files that have been read so far.
pub(super) fn resolved<'s, T: 's>(
    field: &'s mut impl BoundField<T>,
    resolve: impl FnOnce(&mut SiteReader<'_>, Located<String>) -> Result<T, OperatorError> + 's,
) -> Binding<'s> {
    Binding {
        display_value: field.display_value(),
        read: Box::new(move |reader, section, key| {
            if let Some(text) = section.text(key)? {
                *field = resolve(reader, text)?.into();
            }
            Ok(())
        }),
    }
}

/// Binds a key whose parser needs only the key's own text.
pub(super) fn parsed<'s, T: 's>(
    field: &'s mut impl BoundField<T>,
    parse: fn(Located<String>) -> Result<T, OperatorError>,
) -> Binding<'s> {
    resolved(field, move |_, text| parse(text))
}

/// Binds a string key that is stored as written if it passes `check`.
pub(super) fn checked(
    field: &mut impl BoundField<String>,
    check: fn(&Located<String>) -> Result<(), OperatorError>,
) -> Binding<'_> {
    resolved(field, move |_, text| check(&text).map(|()| text.value))
}

/// Binds a string key that is stored without validation.
pub(super) fn verbatim(field: &mut impl BoundField<String>) -> Binding<'_> {
    resolved(field, |_, text| Ok(text.value))
}

/// Binds a key that holds a list of strings. The list replaces the field's default.
pub(super) fn list<'s, T: Display + 'static, C: FromIterator<T>>(
    field: &'s mut C,
    resolve: fn(&SiteReader<'_>, Located<String>) -> Result<T, OperatorError>,
) -> Binding<'s>
where
    for<'c> &'c C: IntoIterator<Item = &'c T>,
{
    Binding {
        display_value: display::list(&*field),
        read: Box::new(move |reader, section, key| {
            if let Some(texts) = section.texts(key)? {
                let items = texts.into_iter().map(|text| resolve(reader, text));
                *field = items.collect::<Result<_, _>>()?;
            }
            Ok(())
        }),
    }
}

/// Binds a key that names a PEM file of CA certificates. Diffs show only their hash.
pub(super) fn ca_file(field: &mut Option<String>) -> Binding<'_> {
    Binding {
        display_value: display::optional(field.as_deref().map(display::short_hash)),
        ..resolved(field, |reader, path| parse_ca_bundle(&path, reader.attachment(&path)?))
    }
}

pub(super) fn client(field: &mut Option<ClientName>) -> Binding<'_> {
    resolved(field, |reader, name| reader.client_named(&name))
}

pub(super) fn queue(field: &mut impl BoundField<QueueName>) -> Binding<'_> {
    resolved(field, |reader, name| reader.queue_named(&name.value, &name.location))
}

pub(super) fn queues(field: &mut BTreeSet<QueueName>) -> Binding<'_> {
    list::<QueueName, BTreeSet<_>>(field, |reader, name| reader.queue_named(&name.value, &name.location))
}

pub(super) fn hours(field: &mut impl BoundField<HoursName>) -> Binding<'_> {
    resolved(field, |reader, name| reader.hours_named(&name))
}

pub(super) fn flow(field: &mut Option<FlowName>) -> Binding<'_> {
    resolved(field, |reader, name| reader.flow_named(&name))
}

pub(super) fn lookup(field: &mut Option<LookupName>) -> Binding<'_> {
    resolved(field, |reader, name| reader.lookup_named(&name))
}

pub(super) fn agent_script(field: &mut Option<String>) -> Binding<'_> {
    resolved(field, |reader, name| reader.agent_script_named(name))
}

pub(super) fn scorecard(field: &mut impl BoundField<String>) -> Binding<'_> {
    resolved(field, |reader, name| reader.scorecard_named(&name))
}

pub(super) fn caller_id(field: &mut Option<String>) -> Binding<'_> {
    resolved(field, |reader, number| reader.external_caller_id(number))
}
