//! Descriptions of encodings: the form of logs, rows and messages of running clusters.
//!
//! Types are described by asking serde for values of them (see `explore`): every field and every
//! variant with its type, through all nested types, and the bytes of one value for each variant.
//! The descriptions are lines of a file in the sources, one file for each feature level. The rules
//! for a record that was written by a program somebody has:
//!
//! - Its fields and variants keep their names and types.
//! - A new field may be absent, and is left out while it has its default. Then a value written
//!   before is read, and written again with the same bytes: nodes compare hashes of them.
//! - A new variant belongs to a new feature level, because older programs cannot read it.
//!
//! This does not check the meaning of values, nor which version may write them.

mod explore;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use explore::Trace;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// If set, the file of the level in force is written, provided that lines were only added.
const RECORD: &str = "STROWGER_RECORD";
/// The first line of a file: the version of the programs that it describes.
const PROGRAM: &str = concat!("program ", env!("CARGO_PKG_VERSION"));
/// The beginning of a line with the bytes of a value.
const BYTES: &str = "bytes ";

/// Reads a value and writes it again. `None` if it cannot be read.
type Rewrite = Box<dyn Fn(&[u8]) -> Option<Vec<u8>>>;

/// The encodings of some types, a line for each field, variant and sample.
#[derive(Default)]
pub struct Listing {
    trace: Trace,
    samples: BTreeSet<String>,
    types: BTreeMap<String, Rewrite>,
}

impl Listing {
    /// Adds `T` with all nested types, and the bytes of a value of `T` or of each of its variants.
    ///
    /// # Panics
    /// `T` cannot be read back from its bytes, or one of its variants is never made.
    #[must_use]
    pub fn of<T: Serialize + DeserializeOwned + 'static>(
        mut self,
        what: &str,
        encode: fn(&T) -> Vec<u8>,
        decode: fn(&[u8]) -> Option<T>,
    ) -> Self {
        assert!(
            !what.contains(' '),
            "{what:?}: a line is a name, a blank and bytes"
        );
        let rewrite = move |bytes: &[u8]| decode(bytes).map(|value| encode(&value));
        let written = |variant: &str, value: &T| {
            let bytes = encode(value);
            let again = rewrite(&bytes);
            let again = again.unwrap_or_else(|| panic!("{what}{variant} cannot be read"));
            assert_eq!(again, bytes, "{what}{variant} is read as another");
            bytes
        };
        for (variant, value) in self.trace.samples::<T>(what) {
            let bytes = hex(&written(&variant, &value));
            self.samples
                .insert(format!("{BYTES}{what}{variant} {bytes}"));
        }
        for (variant, value) in self.trace.bare_samples::<T>(what) {
            written(&variant, &value);
        }
        self.types.insert(what.to_owned(), Box::new(rewrite));
        self
    }

    /// The same for a type that is written without the names of its fields. It has so many `parts`: fields and
    /// variants, those of nested types included.
    ///
    /// # Panics
    /// As [`Listing::of`], or `T` has gained a field.
    #[must_use]
    pub fn in_order<T: Serialize + DeserializeOwned + 'static>(
        self,
        what: &str,
        parts: usize,
        encode: fn(&T) -> Vec<u8>,
        decode: fn(&[u8]) -> Option<T>,
    ) -> Self {
        let alone = Self::default().of(what, encode, decode);
        assert_eq!(
            alone.trace.lines().count(),
            parts,
            "{what} is written without the names of its fields, so older programs cannot pass over a new one. \
             Put the field last, write the record with names whenever that field is set, and correct this number."
        );
        self.of(what, encode, decode)
    }

    fn lines(&self) -> BTreeSet<String> {
        let shapes = self.trace.lines();
        shapes.chain(self.samples.iter().cloned()).collect()
    }

    /// Compares the description with the files in `folder`, one for each level up to `level`. A file
    /// holds only what its level adds.
    ///
    /// # Panics
    /// Older programs and this one would not understand each other, or something has to be
    /// recorded. The message says what to do.
    pub fn check(&self, folder: &Path, level: u32) {
        let mut inherited = BTreeSet::new();
        for older in 1..level {
            let file = file(folder, older);
            let (_, kept) = read(&file);
            self.compare(&file, &kept);
            inherited.extend(kept);
        }
        let file = file(folder, level);
        let (program, kept) = if file.exists() {
            read(&file)
        } else {
            Default::default()
        };
        self.compare(&file, &kept);
        if std::env::var_os(RECORD).is_some() {
            let mut text = PROGRAM.to_owned();
            for line in (&kept | &self.lines()).difference(&inherited) {
                text.extend(["\n", line]);
            }
            std::fs::create_dir_all(folder).expect("the sources are writable");
            std::fs::write(&file, text + "\n").expect("the sources are writable");
            return;
        }
        let file = file.display();
        let kept = &kept | &inherited;
        let new = self.new_variants(&kept);
        assert!(
            new.is_empty(),
            "{file} does not have these variants: {new:#?}\nPrograms of level {level} cannot read \
             them. Raise the feature level, let them be written from that level on only, and \
             record its file with {RECORD}=1."
        );
        let added: Vec<String> = self.lines().difference(&kept).cloned().collect();
        assert!(
            program == PROGRAM || added.is_empty(),
            "{file} is of {program:?}, and this is {PROGRAM:?}. Record what programs write that \
             somebody has, with {RECORD}=1: {added:#?}"
        );
    }

    /// Panics if something recorded is not read any more, or written in another way.
    fn compare(&self, file: &Path, kept: &BTreeSet<String>) {
        let file = file.display();
        let lines = self.lines();
        let is_shape = |line: &&String| !line.starts_with(BYTES);
        let gone: Vec<_> = kept.difference(&lines).filter(is_shape).collect();
        let instead: Vec<_> = lines.difference(kept).filter(is_shape).collect();
        assert!(
            gone.is_empty(),
            "{file} has what this program no longer knows: {gone:#?}\nNew are: {instead:#?}\n\
             Running clusters have records with it. A field or variant keeps its name and its \
             type for ever; if it is not needed any more, it stays and is not used. What is \
             different gets a new name."
        );
        for line in kept.iter().filter_map(|line| line.strip_prefix(BYTES)) {
            let (name, bytes) = line.split_once(' ').expect("a name and bytes");
            let rewrite = self.types.get(name.split("::").next().unwrap_or(name));
            let rewrite =
                rewrite.unwrap_or_else(|| panic!("{name} of {file} is not read any more"));
            let bytes = unhex(bytes);
            let again = rewrite(&bytes);
            assert!(
                again.as_ref() == Some(&bytes),
                "{file} has a {name} that this program {}.\nA field that was added since has \
                 `#[serde(default, skip_serializing_if = \"…is_default\")]`: older records do not \
                 have it, and records without it keep their bytes, because nodes compare hashes of \
                 them. Fields keep their order.",
                if again.is_none() {
                    "cannot read"
                } else {
                    "writes with other bytes"
                },
            );
        }
    }

    /// Variants that are not in `kept`, of enums that are.
    fn new_variants(&self, kept: &BTreeSet<String>) -> BTreeSet<String> {
        let known: BTreeSet<&str> = kept.iter().filter_map(|line| variant(line)).collect();
        let enums: BTreeSet<&str> = known.iter().map(|name| enum_of(name)).collect();
        let lines = self.lines();
        let now = lines.iter().filter_map(|line| variant(line));
        let new = now.filter(|name| !known.contains(name) && enums.contains(enum_of(name)));
        new.map(str::to_owned).collect()
    }
}

/// The variant that a line describes, with the name of its enum.
fn variant(line: &str) -> Option<&str> {
    let name = line.split(['.', '(']).next()?;
    (name.contains("::") && !line.starts_with(BYTES)).then_some(name)
}

fn enum_of(variant: &str) -> &str {
    variant.split("::").next().unwrap_or(variant)
}

fn file(folder: &Path, level: u32) -> PathBuf {
    folder.join(format!("level-{level}.txt"))
}

/// The program that a file describes, and the description.
fn read(file: &Path) -> (String, BTreeSet<String>) {
    let text = std::fs::read_to_string(file)
        .unwrap_or_else(|error| panic!("{} is part of the sources: {error}", file.display()));
    let mut lines = text.lines().map(str::to_owned);
    (lines.next().unwrap_or_default(), lines.collect())
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn unhex(text: &str) -> Vec<u8> {
    let byte = |at: usize| {
        text.get(at..at + 2)
            .and_then(|two| u8::from_str_radix(two, 16).ok())
    };
    let bytes = (0..text.len()).step_by(2).map(byte);
    bytes
        .map(|byte| byte.expect("hexadecimal digits"))
        .collect()
}

#[cfg(test)]
mod tests;
