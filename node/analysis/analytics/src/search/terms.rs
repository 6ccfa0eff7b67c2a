//! Index terms. Each method of [`Document`] has a counterpart in [`Query`] that finds what it added.
//!
//! | Content | Terms |
//! |---|---|
//! | text | folded words, without positions; for Chinese, characters and bigrams |
//! | digits | 4-grams; three digits expand to the 4-grams that contain them |
//! | a phone number | its last seven digits, which all formats share, and its last four |
//! | queue, agent and other attributes | a hash of field and value; for calls also of pairs, since two common filters may rarely coincide |
//! | a customer's name | trigrams, on the customer's row, so a rename rewrites no call |
//!
//! Terms do not depend on the site: queries resolve teams, agents' names, route prefixes and merges when they run. A
//! name, segment or product with more than 1,000 customers or cases is checked row by row. Raise `VERSION` in
//! `update.rs` when terms change.

use std::fmt::{self, Display, Write};

use strowger_model::ids::CallId;
use strowger_model::number::DIGITS_MIN;
use strowger_model::transcript::phrase_match::{Phrase, normalise};

/// The length of the n-grams of digits, which is also how many digits a masked number shows.
pub const GRAM: usize = 4;
/// Longer words are indexed by their prefix.
const WORD_BYTES: usize = 48;
/// Maximum separators between the digit groups of one number, as in `030 / 1234`.
const SEPARATORS_MAX: usize = 3;

/// Maximum value pairs that a query on two attributes is expanded into.
const PAIRS_MAX: usize = 64;
/// Low-cardinality attributes, which are also indexed in pairs for calls. Intersecting two common terms takes time
/// proportional to the history, even if no call has both.
const PAIRED: [Field; 8] = [
    Field::Abandoned,
    Field::Agent,
    Field::Campaign,
    Field::Client,
    Field::Counted,
    Field::Outcome,
    Field::Queue,
    Field::Trunk,
];

/// An attribute that is matched exactly. Its values are stored as hashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Field {
    Abandoned,
    Account,
    Address,
    Agent,
    Call,
    Campaign,
    Canary,
    Case,
    Channel,
    Client,
    /// A statistic that counts the call.
    Counted,
    Customer,
    Disposition,
    /// A customer's own e-mail address.
    Email,
    /// The last [`GRAM`] digits of a party's number.
    NumberSuffix,
    /// The recording's CDR is erased.
    Erased,
    HasCustomer,
    HasNote,
    Ivr,
    Keyword,
    Label,
    /// Part of a name, for substring searches.
    NameGram,
    /// The digits that all formats of a phone number share.
    Number,
    Outcome,
    /// The row that this one inherits its data subject from.
    Parent,
    Product,
    Queue,
    Segment,
    State,
    /// The source table.
    Table,
    Trunk,
    /// A word of an audit entry.
    Word,
}

/// The category of an indexed text. Categories are indexed separately, so that words that a user may not see never
/// produce candidates.
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub enum Zone {
    /// Messages, notes, subjects and transcripts.
    Text = b'w',
    /// The other party's name.
    Name = b'n',
    /// The other party's address.
    Address = b'a',
}

/// The terms of one row, separated by spaces.
#[derive(Debug, Default)]
pub(super) struct Document {
    pub terms: String,
    /// Values that substring searches must be able to list.
    pub names: Vec<(Field, String)>,
    /// The call of an erased CDR, whose recordings must be marked.
    pub erased_call: Option<CallId>,
    /// The attributes added so far whose field is in [`PAIRED`].
    paired: Vec<(Field, Attribute)>,
}

impl Document {
    fn push(&mut self, term: impl Display) {
        // Writing to a string cannot fail.
        let _ = write!(self.terms, "{term} ");
    }

    pub fn add(&mut self, field: Field, value: impl AsRef<[u8]>) {
        let term = attribute(field, value.as_ref());
        self.push(term);
        if PAIRED.contains(&field) && !self.paired.contains(&(field, term)) {
            self.paired.push((field, term));
        }
    }

    /// Adds a combined term for each pair of [`PAIRED`] attributes added so far.
    pub fn add_pairs(&mut self) {
        let mut rest = std::mem::take(&mut self.paired);
        while let Some((field, attribute)) = rest.pop() {
            for (_, other) in rest.iter().filter(|(other_field, _)| *other_field != field) {
                self.push(attribute.and(*other));
            }
        }
    }

    pub fn add_all(&mut self, field: Field, values: impl IntoIterator<Item = impl ToString>) {
        for value in values {
            self.add(field, value.to_string());
        }
    }

    /// Adds names from the site configuration, which remain in the name list after their rows are deleted. Never use it
    /// for personal data.
    pub fn add_names(&mut self, field: Field, names: impl IntoIterator<Item = impl ToString>) {
        for name in names {
            let entry = (field, name.to_string());
            if !self.names.contains(&entry) {
                self.add(field, &entry.1);
                self.names.push(entry);
            }
        }
    }

    pub fn add_number(&mut self, number: &str) {
        self.add(Field::Number, last_digits(number, DIGITS_MIN));
    }

    /// Adds a call party's number, whole and in parts.
    pub fn add_party(&mut self, number: &str) {
        self.add_number(number);
        self.add(Field::NumberSuffix, last_digits(number, GRAM));
        self.add_digits(&last_digits(number, usize::MAX));
    }

    fn add_digits(&mut self, digits: &str) {
        if digits.len() >= GRAM - 1 {
            grams(digits).for_each(|gram| self.push(format_args!("d{gram}")));
        }
    }

    pub fn add_text(&mut self, zone: Zone, text: &str) {
        let normalised = normalise(text);
        let words: Vec<&str> = normalised.split_terminator(' ').collect();
        for token in &words {
            self.push(word(zone, token));
        }
        bigrams(&words).for_each(|pair| self.push(word(zone, &pair)));
        for (_, digits) in digit_runs(text) {
            self.add_digits(&digits);
        }
    }

    pub fn add_substrings(&mut self, name: &str) {
        self.add_all(Field::NameGram, name_grams(&name.to_lowercase()));
    }
}

/// A condition on index terms.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Query {
    /// The index cannot narrow the search.
    #[default]
    Everything,
    Nothing,
    /// An FTS5 expression.
    Match(String),
}

impl Query {
    fn term(term: impl Display) -> Self {
        Self::Match(format!("\"{term}\""))
    }

    pub fn is(field: Field, value: impl AsRef<[u8]>) -> Self {
        Self::term(attribute(field, value.as_ref()))
    }

    /// Like [`Self::is`], for an optional filter.
    pub fn filter(field: Field, value: Option<impl ToString>) -> Self {
        value.map_or(Self::Everything, |value| Self::is(field, value.to_string()))
    }

    pub fn one_of(field: Field, values: impl IntoIterator<Item = impl ToString>) -> Self {
        Self::any(values.into_iter().map(|value| Self::is(field, value.to_string())))
    }

    /// Calls that have one of the listed values for each attribute.
    pub fn call_attributes(conditions: &[(Field, Vec<String>)]) -> Self {
        let (mut parts, mut covered) = (Vec::new(), Vec::new());
        for (index, (field, values)) in conditions.iter().enumerate() {
            for (other_index, (other_field, others)) in conditions.iter().enumerate().take(index) {
                let is_paired = field != other_field && PAIRED.contains(field) && PAIRED.contains(other_field);
                if !is_paired || values.len() * others.len() > PAIRS_MAX {
                    continue;
                }
                let mut pairs = Vec::new();
                for term in values.iter().map(|value| attribute(*field, value.as_bytes())) {
                    pairs.extend(others.iter().map(|other| term.and(attribute(*other_field, other.as_bytes()))));
                }
                parts.push(Self::any(pairs.into_iter().map(Self::term)));
                covered.extend([index, other_index]);
            }
        }
        // A pair implies both of its attributes, whose posting lists are far longer.
        for (index, (field, values)) in conditions.iter().enumerate() {
            if !covered.contains(&index) {
                parts.push(Self::one_of(*field, values));
            }
        }
        Self::all(parts)
    }

    /// Rows with this phone number, in any format.
    pub fn number(number: &str) -> Self {
        Self::is(Field::Number, last_digits(number, DIGITS_MIN))
    }

    /// Rows with a number that contains the digits of `part`.
    pub fn digits(part: &str) -> Self {
        // Country and area codes are in most rows, and would only slow the lookup.
        let digits = last_digits(part, DIGITS_MIN);
        let gram = |gram: &str| Self::term(format_args!("d{gram}"));
        match GRAM.saturating_sub(digits.len()) {
            0 => Self::all(grams(&digits).map(gram)),
            1 => {
                let longer = (0..10).flat_map(|n| [format!("{n}{digits}"), format!("{digits}{n}")]);
                Self::any(longer.map(|digits| gram(&digits)).chain([gram(&digits)]))
            }
            _ => Self::Everything,
        }
    }

    /// Rows with all words of a phrase, in any order.
    pub fn phrase(zone: Zone, phrase: &Phrase) -> Self {
        let mut words: Vec<&str> = phrase.words().collect();
        let prefix = words.pop_if(|_| phrase.is_prefix());
        let prefix = prefix.map(|prefix| Self::Match(format!("\"{}\"*", word(zone, prefix))));
        let pairs = bigrams(&words).map(|pair| Self::term(word(zone, &pair)));
        Self::all(pairs.chain(words.iter().map(|token| Self::term(word(zone, token)))).chain(prefix))
    }

    /// Customers whose name contains this lower-case text.
    pub fn substring(text: &str) -> Self {
        Self::all(name_grams(text).iter().map(|gram| Self::is(Field::NameGram, gram)))
    }

    pub fn all(parts: impl IntoIterator<Item = Self>) -> Self {
        Self::join(parts, " AND ", Self::Everything)
    }

    pub fn any(parts: impl IntoIterator<Item = Self>) -> Self {
        Self::join(parts, " OR ", Self::Nothing)
    }

    fn join(parts: impl IntoIterator<Item = Self>, operator: &str, neutral: Self) -> Self {
        let mut operands = Vec::new();
        for part in parts.into_iter().filter(|part| *part != neutral) {
            let Self::Match(operand) = part else {
                return part;
            };
            operands.push(operand);
        }
        match operands.is_empty() {
            true => neutral,
            false => Self::Match(format!("({})", operands.join(operator))),
        }
    }
}

/// Up to `count` digits from the end of a text, without its other characters.
pub fn last_digits(text: &str, count: usize) -> String {
    let mut digits = text.to_owned();
    digits.retain(|c| c.is_ascii_digit());
    digits.drain(..digits.len().saturating_sub(count));
    digits
}

/// The numbers in a text, each with its byte offset and without separators.
pub fn digit_runs(text: &str) -> Vec<(usize, String)> {
    let (mut runs, mut gap) = (Vec::<(usize, String)>::new(), usize::MAX);
    for (at, c) in text.char_indices() {
        let digit = match c {
            '０'..='９' => char::from_digit(u32::from(c) - u32::from('０'), 10),
            _ => Some(c).filter(char::is_ascii_digit),
        };
        let Some(digit) = digit else {
            gap = if " -/().".contains(c) { gap.saturating_add(1) } else { usize::MAX };
            continue;
        };
        match runs.last_mut().filter(|_| gap <= SEPARATORS_MAX) {
            Some((_, run)) => run.push(digit),
            None => runs.push((at, digit.into())),
        }
        gap = 0;
    }
    runs
}

/// FNV-1a, which is stable between builds.
pub(super) fn hash<'b>(bytes: impl IntoIterator<Item = &'b u8>) -> u64 {
    bytes.into_iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3))
}

/// The hash of a field and value. A collision only adds a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Attribute(u64);

impl Attribute {
    /// The pair term, independent of order.
    fn and(self, other: Self) -> Self {
        let sorted = [self.0.min(other.0), self.0.max(other.0)].map(u64::to_be_bytes);
        Self(hash(sorted.as_flattened()))
    }
}

impl Display for Attribute {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "h{:x}", (self.0 ^ (self.0 >> 40)) & 0xff_ffff_ffff)
    }
}

fn attribute(field: Field, value: &[u8]) -> Attribute {
    Attribute(hash([field as u8].iter().chain(value)))
}

fn word(zone: Zone, word: &str) -> String {
    format!("{}{}", char::from(zone as u8), &word[..word.floor_char_boundary(WORD_BYTES)])
}

fn grams(digits: &str) -> impl Iterator<Item = &str> {
    (0..=digits.len().saturating_sub(GRAM)).map(|at| &digits[at..digits.len().min(at + GRAM)])
}

/// Pairs of adjacent characters in scripts without spaces, where single ones are too common to narrow a search.
fn bigrams(words: &[&str]) -> impl Iterator<Item = String> {
    let is_character = |word: &&str| !word.is_ascii() && word.chars().count() == 1;
    words.windows(2).filter(move |pair| pair.iter().all(is_character)).map(|pair| pair.concat())
}

/// Trigrams, and each non-ASCII character, since a Chinese name may have only two.
fn name_grams(name: &str) -> Vec<String> {
    let chars: Vec<char> = name.chars().collect();
    let singles = chars.iter().filter(|c| !c.is_ascii()).map(char::to_string);
    chars.windows(3).map(String::from_iter).chain(singles).collect()
}
