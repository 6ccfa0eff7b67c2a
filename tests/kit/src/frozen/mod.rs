//! Compatibility checks for the encodings of the log entries, rows and messages that running clusters store and
//! exchange.
//!
//! The `explorer` module describes a type by deserializing synthetic values of it. The description lists every field
//! and variant with its type, recursively, and the bytes of one sample per variant. Descriptions are checked in as one
//! listing per feature level. These rules apply to any record that a released version may have written:
//!
//! - Its fields and variants keep their names and types.
//! - A new field is optional, and is omitted while it has its default. An older value then round-trips to the same
//!   bytes, which matters because nodes compare hashes of them.
//! - Every addition belongs to the open (unreleased) feature level. The listings of sealed levels ([`releases`]) are
//!   never rewritten.
//!
//! This does not check the meaning of values, nor which version may write them.

mod explorer;
pub mod releases;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use explorer::Trace;
pub use explorer::stored_name;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A listing's first line, with the version that it describes.
const HEADER: &str = concat!("program ", env!("CARGO_PKG_VERSION"));
/// The prefix of a line that holds a sample's bytes.
const SAMPLE_PREFIX: &str = "bytes ";

/// Decodes a value and re-encodes it. `None` if it cannot be decoded.
type RoundTrip = Box<dyn Fn(&[u8]) -> Option<Vec<u8>>>;

/// The encodings of a set of types, with one line per field, variant and sample.
#[derive(Default)]
pub struct Listing {
    trace: Trace,
    samples: BTreeSet<String>,
    types: BTreeMap<String, RoundTrip>,
}

impl Listing {
    /// Adds `T` with all nested types, and a sample of `T` or of each of its variants.
    ///
    /// # Panics
    /// `T` does not round-trip, or one of its variants is never generated.
    #[must_use]
    pub fn with_type<T: Serialize + DeserializeOwned + 'static>(
        mut self,
        what: &str,
        encode: fn(&T) -> Vec<u8>,
        decode: fn(&[u8]) -> Option<T>,
    ) -> Self {
        assert!(!what.contains(' '), "{what:?}: a name must not contain a space");
        let round_trip = move |bytes: &[u8]| decode(bytes).map(|value| encode(&value));
        let encode_checked = |variant: &str, value: &T| {
            let bytes = encode(value);
            let reencoded = round_trip(&bytes);
            let reencoded = reencoded.unwrap_or_else(|| panic!("{what}{variant} cannot be decoded"));
            assert_eq!(reencoded, bytes, "{what}{variant} does not round-trip");
            bytes
        };
        for (variant, value) in self.trace.samples::<T>(what) {
            let bytes = hex(&encode_checked(&variant, &value));
            self.samples.insert(format!("{SAMPLE_PREFIX}{what}{variant} {bytes}"));
        }
        for (variant, value) in self.trace.bare_samples::<T>(what) {
            encode_checked(&variant, &value);
        }
        self.types.insert(what.to_owned(), Box::new(round_trip));
        self
    }

    /// Like [`Listing::with_type`], for a type that is encoded without field names. `parts` is its number of fields and
    /// variants, including those of nested types.
    ///
    /// # Panics
    /// As [`Listing::with_type`], or `T` has gained a field.
    #[must_use]
    pub fn with_positional_type<T: Serialize + DeserializeOwned + 'static>(
        self,
        what: &str,
        parts: usize,
        encode: fn(&T) -> Vec<u8>,
        decode: fn(&[u8]) -> Option<T>,
    ) -> Self {
        let standalone = Self::default().with_type(what, encode, decode);
        assert_eq!(
            standalone.trace.lines().count(),
            parts,
            "{what} is encoded without field names, so older versions cannot skip a new field. Put the \
             field last, encode the record with names whenever that field is set, and update this count."
        );
        self.with_type(what, encode, decode)
    }

    fn lines(&self) -> BTreeSet<String> {
        let shapes = self.trace.lines();
        shapes.chain(self.samples.iter().cloned()).collect()
    }

    /// Compares the description with the files in `dir`, one for each level up to `level`. A file holds only what its
    /// level adds.
    ///
    /// # Panics
    /// This version is incompatible with older ones, or an addition has not been recorded. The message says what to do.
    pub fn check(&self, dir: &Path, level: u32) {
        self.check_or_record(dir, level, releases::is_recording());
    }

    fn check_or_record(&self, dir: &Path, level: u32, is_recording: bool) {
        let mut inherited = BTreeSet::new();
        for older in 1..level {
            let file = file(dir, older);
            let recorded = read(&file);
            self.compare(&file, &recorded);
            inherited.extend(recorded);
        }
        let file = file(dir, level);
        let recorded = if file.exists() { read(&file) } else { Default::default() };
        self.compare(&file, &recorded);
        if is_recording && !releases::is_sealed(level) {
            let mut text = HEADER.to_owned();
            for line in (&recorded | &self.lines()).difference(&inherited) {
                text.extend(["\n", line]);
            }
            std::fs::create_dir_all(dir).expect("writable source tree");
            std::fs::write(&file, text + "\n").expect("writable source tree");
            return;
        }
        let added = &self.lines() - &(&recorded | &inherited);
        let added: Vec<String> = added.iter().map(|line| format!("{line:.100}")).collect();
        let next = match releases::is_sealed(level) {
            true => "The level is sealed: open the next one first.",
            false => "Record them with STROWGER_RECORD=1.",
        };
        assert!(
            added.is_empty(),
            "{} lacks these lines: {added:#?}
{next}",
            file.display()
        );
    }

    /// Panics if a recorded type or sample is no longer decoded, or is encoded differently.
    fn compare(&self, file: &Path, recorded: &BTreeSet<String>) {
        let file = file.display();
        let lines = self.lines();
        let is_shape = |line: &&String| !line.starts_with(SAMPLE_PREFIX);
        let removed: Vec<_> = recorded.difference(&lines).filter(is_shape).collect();
        let added: Vec<_> = lines.difference(recorded).filter(is_shape).collect();
        assert!(
            removed.is_empty(),
            "{file} lists items that this version no longer has: {removed:#?}\nAdded: \
             {added:#?}\nRunning clusters have records that use them. A field or variant must keep its \
             name and type permanently, even if it is unused. Give the changed item a new name."
        );
        for line in recorded.iter().filter_map(|line| line.strip_prefix(SAMPLE_PREFIX)) {
            let (name, bytes) = line.split_once(' ').expect("a name and bytes");
            let round_trip = self.types.get(name.split("::").next().unwrap_or(name));
            let round_trip = round_trip.unwrap_or_else(|| panic!("{name} in {file} is no longer listed"));
            let bytes = unhex(bytes);
            let reencoded = round_trip(&bytes);
            assert!(
                reencoded.as_ref() == Some(&bytes),
                "{file} has a {name} that this version {}.\nA new field needs `#[serde(default, \
                 skip_serializing_if = \"…is_default\")]`: older records lack it, and their bytes must \
                 not change, because nodes compare hashes of them. Fields must keep their order.",
                if reencoded.is_none() { "cannot read" } else { "re-encodes to other bytes" },
            );
        }
    }
}

/// Maps each variant and field that must declare a feature level to the level whose listing in `dir` first contains it.
/// This covers all variants, and fields added to an existing type at level `fields_from` or later.
pub fn recorded_levels(dir: &Path, fields_from: u32) -> BTreeMap<String, u32> {
    let (mut owners, mut names) = (BTreeMap::new(), BTreeMap::new());
    for level in (1..).take_while(|level| file(dir, *level).exists()) {
        for line in read(&file(dir, level)).iter().filter(|line| !line.starts_with(SAMPLE_PREFIX)) {
            let owner = line.split(['.', '(']).next().unwrap_or(line);
            let owner_level = *owners.entry(owner.to_owned()).or_insert(level);
            if owner.contains("::") {
                names.insert(owner.to_owned(), owner_level);
            }
            if level >= fields_from
                && level > owner_level
                && let Some((field, _)) = line.split_once(": ")
            {
                names.insert(field.to_owned(), level);
            }
        }
    }
    names
}

fn file(dir: &Path, level: u32) -> PathBuf {
    dir.join(format!("level-{level}.txt"))
}

/// The lines of a listing, without its header.
fn read(file: &Path) -> BTreeSet<String> {
    let text = std::fs::read_to_string(file)
        .unwrap_or_else(|error| panic!("cannot read the checked-in listing {}: {error}", file.display()));
    text.lines().skip(1).map(with_valid_membership).collect()
}

/// Repairs a sample that contains a Raft membership. In the sealed listings, its only voter and its only node have
/// different IDs. No real cluster stored such a value and openraft refuses to decode it, so the node's ID is replaced
/// with the voter's.
fn with_valid_membership(line: &str) -> String {
    let (configs, nodes) = (hex(b"\xa7configs\x91\x91"), hex(b"\xa5nodes\x81"));
    let mut line = line.to_owned();
    if let (Some(voter), Some(node)) = (line.find(&configs), line.find(&nodes)) {
        let (voter, node) = (voter + configs.len(), node + nodes.len());
        let id = line[voter..voter + 2].to_owned();
        line.replace_range(node..node + 2, &id);
    }
    line
}

/// Lower-case hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn unhex(text: &str) -> Vec<u8> {
    let byte = |offset: usize| text.get(offset..offset + 2).and_then(|pair| u8::from_str_radix(pair, 16).ok());
    let bytes = (0..text.len()).step_by(2).map(byte);
    bytes.map(|byte| byte.expect("hexadecimal digits")).collect()
}

#[cfg(test)]
mod tests;
