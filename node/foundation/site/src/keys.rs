//! Site file key declarations. Each key is declared once, in its section's table, with its name, example, description
//! and the field it sets. The tables drive the parser, the common section checks, diffs and
//! `docs/reference/site-file.md`.

use std::ops::RangeInclusive;

use strowger_api::{SITE_FILE_KEYS, SITE_SPOKEN};
use strowger_model::ids::BlobId;
use strowger_model::pbx::business_hours::HoursSpec;
use strowger_model::pbx::parking::ParkSpec;
use strowger_model::pbx::transfer::FailedTransfer;
use strowger_model::site::{
    AgentSpec, CallbackOrder, DiallingMode, EncryptionPolicy, ExtensionSpec, FailoverMode, FromUserMode,
    MonitoringVisibility, NatSpec, NumberSpec, OutcomeRule, PauseSpec, PrivacyLevel, Provisioning, QueueSpec,
    ReceiptIds, RecordRule, RelaxStep, ReportBy, ReportChart, ReportEvery, ReportFormat, ReportOf, RingOrder,
    RouteSpec, Site, SmsAlphabet, SmsProtocol, Strategy, TrunkAuth, TrunkDtmfMode, TrunkSpec,
};
use strowger_model::statistics::tally::Formula;
use strowger_model::targets::metric::Metric;
use strowger_platform::fault::OperatorError;
use strowger_platform::toml_reader::Located;

use super::bind::Binding;
use super::read::{Part, SiteReader, invalid_value, value_error};
use super::words;

/// One key of a section that describes an `S`.
pub(super) struct SiteKey<S: 'static> {
    pub(super) name: &'static str,
    /// The feature level of the release that introduced it.
    pub(super) level: u32,
    /// An example value in TOML syntax.
    pub(super) example: &'static str,
    pub(super) meaning: &'static str,
    value: Value<S>,
    shown: Option<fn(&S) -> String>,
    pub(super) needed: bool,
    /// Another key that must be set if this one is.
    needs: Option<&'static str>,
    /// A mutually exclusive key: exactly one of the two must be set. Alternatives can be chained.
    pub(super) instead_of: Option<&'static str>,
}

/// A key that cannot go into a table until [`NeedsLevel::since`] has stated its feature level.
pub(super) struct NeedsLevel<S: 'static>(SiteKey<S>);

impl<S> NeedsLevel<S> {
    /// Sets the feature level. A new key uses the currently open level, as a literal.
    pub(super) const fn since(mut self, level: u32) -> SiteKey<S> {
        self.0.level = level;
        self.0
    }
}

/// The key with the highest feature level in a site file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewestKey {
    pub name: &'static str,
    pub level: u32,
    /// File and line.
    pub place: String,
}

/// Validates a value of type `V` and stores it in an `S`.
type Read<S, V> = fn(&mut SiteReader<'_>, &mut S, V) -> Result<(), OperatorError>;

enum Value<S: 'static> {
    /// Skipped by [`read_into`]; the section's own reader handles it, as for `name`.
    Apart,
    /// An integer within the range, multiplied by the scale factor.
    Number(RangeInclusive<u64>, u64, fn(&mut S) -> &mut dyn NumberField),
    Flag(fn(&mut S) -> &mut bool),
    Word(fn(&mut S) -> &mut dyn EnumField),
    /// An audio file or TTS text.
    Sound(fn(&mut S) -> &mut Option<BlobId>),
    Bound(fn(&mut S) -> Binding<'_>),
    Text(Read<S, Located<String>>),
    Texts(Read<S, Vec<Located<String>>>),
    /// Read together with other keys, or of a type not covered above.
    Own(fn(&mut SiteReader<'_>, &mut S, &mut Part<'_, '_>) -> Result<(), OperatorError>),
}

pub(super) type GlobalKey = SiteKey<Site>;
pub(super) type ExtensionKey = SiteKey<ExtensionSpec>;
pub(super) type NumberKey = SiteKey<NumberSpec>;
pub(super) type QueueKey = SiteKey<QueueSpec>;
pub(super) type StepKey = SiteKey<RelaxStep>;
pub(super) type AgentKey = SiteKey<AgentSpec>;
pub(super) type PauseKey = SiteKey<PauseSpec>;
pub(super) type HoursKey = SiteKey<HoursSpec>;
pub(super) type TrunkKey = SiteKey<TrunkSpec>;
pub(super) type RouteKey = SiteKey<RouteSpec>;
pub(super) type ProvisioningKey = SiteKey<Provisioning>;
pub(super) type ParkKey = SiteKey<ParkSpec>;
pub(super) type PublicKey = SiteKey<NatSpec>;
/// Keys of sections that have no values of their own, such as `[[skill]]`.
pub(super) type NameKey = SiteKey<()>;

pub(super) trait NumberField {
    fn set(&mut self, number: u64);
    fn get(&self) -> Option<u64>;
}

macro_rules! numbers {
    ($($kind:ty),*) => {$(
        impl NumberField for $kind {
            fn set(&mut self, number: u64) {
                *self = Self::try_from(number).unwrap_or(Self::MAX);
            }
            fn get(&self) -> Option<u64> {
                u64::try_from(*self).ok()
            }
        }
    )*};
}

numbers!(u16, u32, u64, i64, usize);

impl<N: NumberField + Default> NumberField for Option<N> {
    fn set(&mut self, number: u64) {
        self.get_or_insert_default().set(number);
    }
    fn get(&self) -> Option<u64> {
        self.as_ref().and_then(N::get)
    }
}

pub(super) trait EnumField {
    /// The accepted values, in documentation order.
    fn all(&self) -> Vec<&'static str>;
    fn set(&mut self, word: &str);
    fn get(&self) -> Option<&'static str>;
}

macro_rules! words {
    ($($kind:ty),* $(,)?) => {$(
        impl EnumField for $kind {
            fn all(&self) -> Vec<&'static str> {
                Self::ALL.map(Self::as_str).to_vec()
            }
            fn set(&mut self, word: &str) {
                let known = Self::ALL.into_iter().find(|one| one.as_str() == word);
                *self = known.unwrap_or(*self);
            }
            fn get(&self) -> Option<&'static str> {
                Some(self.as_str())
            }
        }

        impl EnumField for Option<$kind> {
            fn all(&self) -> Vec<&'static str> {
                <$kind>::ALL.map(<$kind>::as_str).to_vec()
            }
            fn set(&mut self, word: &str) {
                *self = <$kind>::ALL.into_iter().find(|one| one.as_str() == word);
            }
            fn get(&self) -> Option<&'static str> {
                self.map(<$kind>::as_str)
            }
        }
    )*};
}

// A new enum needs `ALL`, `as_str` and an entry here.
words!(
    DiallingMode,
    FailedTransfer,
    Formula,
    FromUserMode,
    TrunkDtmfMode,
    MonitoringVisibility,
    Metric,
    OutcomeRule,
    ReceiptIds,
    RecordRule,
    ReportBy,
    ReportChart,
    ReportEvery,
    ReportFormat,
    ReportOf,
    RingOrder,
    CallbackOrder,
    EncryptionPolicy,
    PrivacyLevel,
    SmsAlphabet,
    SmsProtocol,
    Strategy,
    FailoverMode,
    TrunkAuth,
);

impl<S> SiteKey<S> {
    const fn declare(
        name: &'static str,
        example: &'static str,
        meaning: &'static str,
        value: Value<S>,
    ) -> NeedsLevel<S> {
        NeedsLevel(Self {
            level: 0,
            name,
            example,
            meaning,
            value,
            shown: None,
            needed: false,
            needs: None,
            instead_of: None,
        })
    }

    /// A key that its section's own reader handles, such as `SiteReader::ring_group`, instead of [`read_into`].
    pub(super) const fn manual(name: &'static str, example: &'static str, meaning: &'static str) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Apart)
    }

    pub(super) const fn number(
        name: &'static str,
        example: &'static str,
        range: RangeInclusive<u64>,
        meaning: &'static str,
        field: fn(&mut S) -> &mut dyn NumberField,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Number(range, 1, field))
    }

    /// Whole seconds within `range`, for a field that holds milliseconds.
    pub(super) const fn seconds(
        name: &'static str,
        example: &'static str,
        range: RangeInclusive<u64>,
        meaning: &'static str,
        field: fn(&mut S) -> &mut dyn NumberField,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Number(range, 1_000, field))
    }

    pub(super) const fn flag(
        name: &'static str,
        example: &'static str,
        meaning: &'static str,
        field: fn(&mut S) -> &mut bool,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Flag(field))
    }

    pub(super) const fn enumeration(
        name: &'static str,
        example: &'static str,
        meaning: &'static str,
        field: fn(&mut S) -> &mut dyn EnumField,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Word(field))
    }

    /// An audio file or TTS text. The CLI uploads the file only if the key is listed in [`SITE_FILE_KEYS`].
    pub(super) const fn audio(
        name: &'static str,
        example: &'static str,
        meaning: &'static str,
        field: fn(&mut S) -> &mut Option<BlobId>,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Sound(field))
    }

    /// A string or list of strings that sets one field; see [`super::bind`]. `field` is also called if the key is
    /// absent, so it must not change the spec.
    pub(super) const fn bound(
        name: &'static str,
        example: &'static str,
        meaning: &'static str,
        field: fn(&mut S) -> Binding<'_>,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Bound(field))
    }

    pub(super) const fn text(
        name: &'static str,
        example: &'static str,
        meaning: &'static str,
        read: Read<S, Located<String>>,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Text(read))
    }

    pub(super) const fn texts(
        name: &'static str,
        example: &'static str,
        meaning: &'static str,
        read: Read<S, Vec<Located<String>>>,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Texts(read))
    }

    /// A value that `read` extracts from the section itself.
    pub(super) const fn custom(
        name: &'static str,
        example: &'static str,
        meaning: &'static str,
        read: fn(&mut SiteReader<'_>, &mut S, &mut Part<'_, '_>) -> Result<(), OperatorError>,
    ) -> NeedsLevel<S> {
        Self::declare(name, example, meaning, Value::Own(read))
    }

    /// Sets how diffs format the value. Numbers, flags, enums, audio and bound fields have a default format; other
    /// values are omitted without one.
    pub(super) const fn display_with(mut self, shown: fn(&S) -> String) -> Self {
        self.shown = Some(shown);
        self
    }

    pub(super) const fn required(mut self) -> Self {
        self.needed = true;
        self
    }

    pub(super) const fn requires(mut self, other: &'static str) -> Self {
        self.needs = Some(other);
        self
    }

    /// Exactly one of this key and `other` must be set.
    pub(super) const fn alternative_to(mut self, other: &'static str) -> Self {
        self.instead_of = Some(other);
        self
    }

    fn read(&self, reading: &mut SiteReader<'_>, spec: &mut S, part: &mut Part<'_, '_>) -> Result<(), OperatorError> {
        match &self.value {
            Value::Apart => {}
            Value::Number(range, unit, field) => {
                if let Some(number) = part.number(self.name, range.clone())? {
                    field(spec).set(number.value * unit);
                }
            }
            Value::Flag(field) => {
                if let Some(flag) = part.flag(self.name)? {
                    *field(spec) = flag;
                }
            }
            Value::Word(field) => {
                if let Some(text) = part.text(self.name)? {
                    let field = field(spec);
                    let wanted = format!("a valid value for `{}`", self.name);
                    let word = one_of(&text, &wanted, &field.all(), |word| word)?;
                    field.set(word);
                }
            }
            Value::Sound(field) => {
                if let Some(text) = part.text(self.name)? {
                    *field(spec) = Some(reading.audio(&text)?);
                }
            }
            Value::Bound(field) => (field(spec).read)(reading, part, self.name)?,
            Value::Text(read) => {
                if let Some(text) = part.text(self.name)? {
                    read(reading, spec, text)?;
                }
            }
            Value::Texts(read) => {
                if let Some(texts) = part.texts(self.name)? {
                    read(reading, spec, texts)?;
                }
            }
            Value::Own(read) => read(reading, spec, part)?,
        }
        Ok(())
    }
}

impl<S: Clone> SiteKey<S> {
    /// Formats the value for diffs.
    pub(super) fn format_value(&self, spec: &S) -> Option<String> {
        self.format_with(spec, &mut None)
    }

    /// Like [`Self::format_value`]. The accessors need `&mut S`, so the keys of one `spec` share a `scratch` clone.
    pub(super) fn format_with(&self, spec: &S, copy: &mut Option<S>) -> Option<String> {
        if let Some(shown) = self.shown {
            return Some(shown(spec));
        }
        let spec = copy.get_or_insert_with(|| spec.clone());
        match &self.value {
            Value::Number(_, unit, field) => Some(match field(spec).get() {
                Some(number) => (number / unit).to_string(),
                None => "none".to_owned(),
            }),
            Value::Flag(field) => Some(field(spec).to_string()),
            Value::Word(field) => Some(words::optional(field(spec).get())),
            Value::Sound(field) => Some(words::audio_hash(field(spec).as_ref())),
            Value::Bound(field) => Some(field(spec).shown),
            Value::Apart | Value::Text(_) | Value::Texts(_) | Value::Own(_) => None,
        }
    }

    /// Describes the accepted values: type, unit and range. Any `spec` will do.
    pub(super) fn describe_type(&self, spec: &S) -> String {
        match &self.value {
            Value::Number(range, ..) => {
                let (least, most) = (range.start(), range.end());
                return format!("{}, {least} to {most}", unit(self.name));
            }
            Value::Word(field) => {
                let all = field(&mut spec.clone()).all().into_iter();
                let all: Vec<String> = all.map(|word| format!("`{word}`")).collect();
                return words::join_or(&all);
            }
            Value::Apart
            | Value::Flag(_)
            | Value::Sound(_)
            | Value::Bound(_)
            | Value::Text(_)
            | Value::Texts(_)
            | Value::Own(_) => {}
        }
        // Other types are inferred from the example. A test parses the examples, so one of the wrong type fails.
        let is_sound = self.example.contains(".wav") || self.example.contains(SITE_SPOKEN);
        let form = match self.example.as_bytes() {
            [b'"' | b'\'', ..] if !SITE_FILE_KEYS.contains(&self.name) => "string",
            [b'"' | b'\'', ..] if is_sound => "audio",
            [b'"' | b'\'', ..] => "file",
            [b'[', b'{', ..] => "list of tables",
            [b'[', ..] => "list of strings",
            [b'{', ..] => "table",
            [b't' | b'f', ..] => "true or false",
            _ => unit(self.name),
        };
        form.to_owned()
    }
}

/// The unit of a numeric key, derived from its suffix.
fn unit(name: &str) -> &'static str {
    let units = [("_s", "seconds"), ("_ms", "milliseconds"), ("_days", "days"), ("_percent", "percent")];
    let own = units.iter().find(|(end, _)| name.ends_with(end));
    own.map_or("number", |(_, unit)| unit)
}

/// The keys of a nested value, such as an entry of `fields`, that differ from their defaults, each formatted as `key
/// value`.
pub(super) fn non_default_values<S: Clone + Default>(keys: &[SiteKey<S>], part: &S) -> Vec<String> {
    let usual = S::default();
    let mut told = Vec::new();
    for key in keys {
        let shown = key.format_value(part);
        let shown = shown.filter(|shown| Some(shown) != key.format_value(&usual).as_ref());
        told.extend(shown.map(|shown| format!("{} {shown}", key.name)));
    }
    told
}

/// Checks a section for unknown keys, missing keys and unmet dependencies.
pub(super) fn check<S>(
    keys: &[&[SiteKey<S>]],
    reading: &mut SiteReader<'_>,
    part: &mut Part<'_, '_>,
) -> Result<(), OperatorError> {
    misused(keys, reading, part).into_iter().next().map_or(Ok(()), Err)
}

/// The presence constraints of a [`SiteKey`]. It is not generic, so the checks are compiled once rather than per
/// section type.
struct Rule {
    level: u32,
    name: &'static str,
    example: &'static str,
    needed: bool,
    needs: Option<&'static str>,
    instead_of: Option<&'static str>,
}

/// The whole chain of alternatives if `last` ends one; otherwise just `last`.
fn choices(all: &[Rule], last: &Rule) -> Vec<&'static str> {
    let mut choices = vec![last.name];
    if last.instead_of.is_none() || all.iter().any(|key| key.instead_of == Some(last.name)) {
        return choices;
    }
    let mut before = last.instead_of;
    while let Some(name) = before {
        choices.insert(0, name);
        before = all.iter().find(|key| key.name == name).and_then(|key| key.instead_of);
    }
    choices
}

fn rules<S>(keys: &[&[SiteKey<S>]]) -> Vec<Rule> {
    let rules = keys.iter().copied().flatten().map(|key| Rule {
        level: key.level,
        name: key.name,
        example: key.example,
        needed: key.needed,
        needs: key.needs,
        instead_of: key.instead_of,
    });
    rules.collect()
}

/// The alternatives to the key `name`; empty if it has none.
pub(super) fn alternatives<S>(keys: &[&[SiteKey<S>]], name: &'static str) -> Vec<&'static str> {
    let rules = rules(keys);
    let mut all = rules.iter().map(|last| choices(&rules, last));
    let all = all.find(|choices| choices.len() > 1 && choices.contains(&name));
    let others = all.unwrap_or_default().into_iter();
    others.filter(|other| *other != name).collect()
}

/// All errors that [`check`] looks for. Also records the newest key.
fn misused<S>(keys: &[&[SiteKey<S>]], reading: &mut SiteReader<'_>, part: &mut Part<'_, '_>) -> Vec<OperatorError> {
    let rules = rules(keys);
    note_newest(&rules, part, &mut reading.read.newest_key);
    broken(&rules, part)
}

fn note_newest(rules: &[Rule], part: &Part<'_, '_>, newest: &mut Option<NewestKey>) {
    for &Rule { name, level, .. } in rules {
        if newest.as_ref().is_none_or(|newest| newest.level < level)
            && let Some(place) = part.key_location(name)
        {
            *newest = Some(NewestKey { name, level, place });
        }
    }
}

fn broken(all: &[Rule], part: &mut Part<'_, '_>) -> Vec<OperatorError> {
    let mut found = part.unknown_keys(all.iter().map(|key| key.name));
    let example = |name: &str| {
        let known = all.iter().find(|key| key.name == name);
        format!("{name} = {}", known.map_or("…", |key| key.example))
    };
    let mut fault = |what: String, next: String, place: String| {
        found.push(value_error(what, next, place));
    };
    for key in all {
        let (name, section) = (key.name, part.name());
        let written = part.key_location(name);
        let choices = choices(all, key);
        let chosen = choices.iter().filter(|one| part.key_location(one).is_some());
        if choices.len() > 1 && chosen.count() != 1 {
            let names: Vec<String> = choices.iter().map(|one| format!("`{one}`")).collect();
            let examples: Vec<String> = choices.iter().map(|one| example(one)).collect();
            let what = format!("{section} requires either {}", names.join(" or "));
            let next = format!("set {}", examples.join(" or "));
            fault(what, next, part.location());
        }
        match (written, key.needs) {
            (None, _) if key.needed => {
                let what = format!("{section} is missing `{name}`");
                fault(what, format!("add {}", example(name)), part.location());
            }
            (Some(place), Some(other)) if part.key_location(other).is_none() => {
                let what = format!("`{name}` in {section} requires `{other}`");
                fault(what, format!("add {}", example(other)), place);
            }
            _ => {}
        }
    }
    found
}

/// Checks a section like [`check`], and reads its keys into `spec` in table order. Records all errors and returns the
/// first.
pub(super) fn fill<S>(
    keys: &[&[SiteKey<S>]],
    reading: &mut SiteReader<'_>,
    part: &mut Part<'_, '_>,
    spec: &mut S,
) -> Result<(), OperatorError> {
    let mut first = None;
    for fault in misused(keys, reading, part) {
        first.get_or_insert_with(|| fault.clone());
        reading.noted.add(fault);
    }
    for key in keys.iter().copied().flatten() {
        if let Err(fault) = key.read(reading, spec, part) {
            first.get_or_insert_with(|| fault.clone());
            reading.noted.add(fault);
        }
    }
    first.map_or(Ok(()), Err)
}

impl SiteReader<'_> {
    /// Reads a section into its default spec, as [`read_into`] does.
    pub(super) fn read_keys<S: Default>(
        &mut self,
        keys: &[&[SiteKey<S>]],
        part: &mut Part<'_, '_>,
    ) -> Result<S, OperatorError> {
        let mut spec = S::default();
        fill(keys, self, part, &mut spec)?;
        Ok(spec)
    }

    /// Records the feature level of a value that is newer than its key.
    pub(super) fn require_level(&mut self, name: &'static str, level: u32, place: String) {
        if self.read.newest_key.as_ref().is_none_or(|key| key.level < level) {
            self.read.newest_key = Some(NewestKey { name, level, place });
        }
    }
}

/// Parses `text` as one of the variants in `all`.
pub(super) fn one_of<T: Copy>(
    text: &Located<String>,
    wanted: &str,
    all: &[T],
    word: fn(T) -> &'static str,
) -> Result<T, OperatorError> {
    let known = all.iter().find(|one| word(**one) == text.value);
    known.copied().ok_or_else(|| {
        let words: Vec<String> = all.iter().map(|one| format!("\"{}\"", word(*one))).collect();
        invalid_value(text, wanted, &format!("use {}", words::join_or(&words)))
    })
}
