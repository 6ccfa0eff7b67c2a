//! A deserializer that generates synthetic values, and records which types were requested.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::value::U32Deserializer;
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, IntoDeserializer, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};

/// A recursion limit that exceeds the nesting depth of all our types. Beyond it, options and collections are generated
/// empty.
const DEPTH_MAX: usize = 48;
/// The placeholder for a part that has not been explored.
const UNKNOWN: &str = "…";

/// The field names that identify a Raft membership. openraft rejects a voter that is missing from `nodes`, so the
/// generated key in `nodes` must equal the voter's ID.
const MEMBERSHIP: &[&str] = &["configs", "nodes"];

type Variants = &'static [&'static str];

/// What has been traced of an enum so far.
#[derive(Default)]
struct Enum {
    names: Vec<&'static str>,
    /// The shape of each fully traced variant, by index.
    shapes: BTreeMap<u32, String>,
    /// The enums nested in each variant, at any depth.
    nested: BTreeMap<u32, BTreeSet<&'static str>>,
}

impl Enum {
    fn is_complete(&self) -> bool {
        self.shapes.len() == self.names.len()
    }
}

/// The types seen so far.
#[derive(Default)]
pub struct Trace {
    enums: BTreeMap<&'static str, Enum>,
    structs: BTreeMap<&'static str, String>,
    /// The shape of the last generated value.
    last_shape: String,
    /// Variants under construction, outermost first.
    open: Vec<(&'static str, u32)>,
    depth: usize,
    /// Incremented for each generated number and string, so that the parts of a value differ.
    counter: u64,
    /// The next number repeats the last one. See [`MEMBERSHIP`].
    repeats_last_number: bool,
    /// The fields of the most recently started struct.
    struct_fields: Variants,
    /// The variant of the outermost enum, while a sample is being generated.
    sample: Option<u32>,
    /// Set while generating a sample with every option `None`.
    bare: bool,
    /// Whether the last generated value could encode the same as `None`.
    is_nullable: bool,
}

/// The serde name of `T`, which stays the same when the Rust type is renamed.
#[must_use]
pub fn stored_name<T: DeserializeOwned>() -> String {
    let mut trace = Trace::default();
    drop(trace.generate::<T>(std::any::type_name::<T>()));
    trace.last_shape
}

impl Trace {
    /// Lines that describe all types seen, one for each field and each variant.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        let structs = self.structs.iter();
        let structs = structs.flat_map(|(name, shape)| parts(name, shape));
        let enums = self.enums.iter().flat_map(|(name, item)| {
            let variants = (0..).zip(&item.names);
            variants.flat_map(move |(index, variant): (u32, _)| {
                let shape = item.shapes.get(&index).map_or(UNKNOWN, String::as_str);
                parts(&format!("{name}::{variant}"), shape)
            })
        });
        structs.chain(enums)
    }

    /// A deterministic sample of `T`, or one per variant, named `::Variant`.
    pub fn samples<T: DeserializeOwned>(&mut self, what: &str) -> Vec<(String, T)> {
        self.explore::<T>(what);
        self.variants(what)
    }

    /// The same samples with every option `None`. Call [`Trace::samples`] for the type first.
    pub fn bare_samples<T: DeserializeOwned>(&mut self, what: &str) -> Vec<(String, T)> {
        // Restores `last_shape` to this type.
        drop(self.generate::<T>(what));
        self.bare = true;
        let samples = self.variants(what);
        self.bare = false;
        samples
    }

    /// Generates values until every variant of every enum has been traced.
    fn explore<T: DeserializeOwned>(&mut self, what: &str) {
        loop {
            let before = self.progress();
            drop(self.generate::<T>(what));
            if self.progress() == before {
                break;
            }
        }
        let missing: Vec<_> = self.lines().filter(|line| line.contains(UNKNOWN)).collect();
        assert!(missing.is_empty(), "{what}: never generated: {missing:#?}");
    }

    /// A value for each variant of the last generated type.
    fn variants<T: DeserializeOwned>(&mut self, what: &str) -> Vec<(String, T)> {
        let top = self.last_shape.clone();
        let names = self.enums.get(top.as_str());
        let names = names.map(|item| item.names.clone()).unwrap_or_default();
        let samples: Vec<_> = if names.is_empty() {
            vec![(String::new(), 0)]
        } else {
            let variants = names.iter().zip(0..);
            variants.map(|(name, index)| (format!("::{name}"), index)).collect()
        };
        let generated = samples.into_iter().map(|(name, index)| {
            self.sample = Some(index);
            (name, self.generate::<T>(what))
        });
        let generated = generated.collect();
        self.sample = None;
        generated
    }

    fn progress(&self) -> (usize, usize) {
        let variants = self.enums.values().map(|item| item.shapes.len());
        (variants.sum(), self.structs.len())
    }

    fn generate<T: DeserializeOwned>(&mut self, what: &str) -> T {
        self.counter = 0;
        let generated = T::deserialize(Generator(self));
        generated.unwrap_or_else(|error| panic!("{what} rejects a synthetic value: {error}"))
    }

    fn number(&mut self) -> u64 {
        self.counter += 1;
        self.counter - u64::from(std::mem::take(&mut self.repeats_last_number))
    }

    /// Chooses the enum variant to generate next.
    fn choose(&mut self, name: &'static str, variants: Variants) -> u32 {
        for (outer, index) in &self.open {
            let outer = self.enums.get_mut(outer).expect("recorded when it was opened");
            outer.nested.entry(*index).or_default().insert(name);
        }
        let item = self.enums.entry(name).or_default();
        if item.names.is_empty() {
            item.names = variants.to_vec();
        }
        assert_eq!(item.names, variants, "two enums are named {name}");
        let all = 0..u32::try_from(variants.len()).expect("few variants");
        if let Some(index) = self.sample.filter(|_| self.open.is_empty()) {
            return index;
        }
        let item = &self.enums[name];
        let nested = |index: &u32| item.nested.get(index).into_iter().flatten();
        // A variant that does not contain the enum itself.
        let is_leaf = |index: &u32| !nested(index).any(|inner| *inner == name);
        if self.sample.is_none() {
            let is_open = |index: &u32| self.open.contains(&(name, *index));
            let is_new = |index: &u32| !item.shapes.contains_key(index) && !is_open(index);
            if let Some(index) = all.clone().find(is_new) {
                return index;
            }
            let is_incomplete = |index: &u32| nested(index).any(|inner| !self.enums[inner].is_complete());
            let is_recursing = self.open.iter().any(|(outer, _)| *outer == name);
            let incomplete = || all.clone().filter(is_incomplete);
            // Prefer a leaf. Any other variant contains the enum itself, and that recursion ends at a leaf.
            let next = incomplete().find(is_leaf).or_else(|| incomplete().next());
            if let Some(index) = next.filter(|_| !is_recursing) {
                return index;
            }
        }
        all.clone().find(is_leaf).unwrap_or(0)
    }

    fn record_struct(&mut self, name: &'static str, shape: String) {
        self.last_shape = name.to_owned();
        if shape.contains(UNKNOWN) {
            return;
        }
        let known = self.structs.entry(name).or_insert_with(|| shape.clone());
        assert_eq!(*known, shape, "two structs are named {name}");
    }
}

/// The error type that serde requires.
type Error = serde::de::value::Error;

struct Generator<'a>(&'a mut Trace);

macro_rules! numbers {
    ($($method:ident $visit:ident $type:ident $name:literal $max:literal,)*) => { $(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            let number = self.0.number() % $max + 1;
            let value = visitor.$visit($type::try_from(number).expect("within bounds"));
            self.0.last_shape = $name.to_owned();
            value
        }
    )* };
}

impl<'de> Deserializer<'de> for Generator<'_> {
    type Error = Error;

    // Generated numbers are small, so that 8-bit values are also valid IP prefix lengths. Wider types have a larger
    // range, whose values can encode to several bytes.
    numbers! {
        deserialize_u8 visit_u8 u8 "u8" 24,
        deserialize_i8 visit_i8 i8 "i8" 24,
        deserialize_u16 visit_u16 u16 "u16" 1_000,
        deserialize_i16 visit_i16 i16 "i16" 1_000,
        deserialize_u32 visit_u32 u32 "u32" 1_000,
        deserialize_i32 visit_i32 i32 "i32" 1_000,
        deserialize_u64 visit_u64 u64 "u64" 1_000,
        deserialize_i64 visit_i64 i64 "i64" 1_000,
        deserialize_u128 visit_u128 u128 "u128" 1_000,
        deserialize_i128 visit_i128 i128 "i128" 1_000,
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        Err(serde::de::Error::custom("a value of any type"))
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_any(visitor)
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_any(visitor)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.last_shape = "bool".to_owned();
        visitor.visit_bool(true)
    }

    fn deserialize_f32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.last_shape = "f32".to_owned();
        visitor.visit_f32(0.5)
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.last_shape = "f64".to_owned();
        visitor.visit_f64(0.5)
    }

    fn deserialize_char<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.last_shape = "char".to_owned();
        visitor.visit_char('c')
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_string(visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.last_shape = "String".to_owned();
        let text = format!("s{}", self.0.number());
        visitor.visit_string(text)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        // Our encoding represents a byte string and a list of bytes identically.
        self.deserialize_seq(visitor)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.last_shape = "bytes".to_owned();
        let byte = u8::try_from(self.0.number() % 200).expect("within bounds");
        visitor.visit_byte_buf(vec![byte, 0])
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.0.depth >= DEPTH_MAX || self.0.bare {
            self.0.last_shape = UNKNOWN.to_owned();
            return visitor.visit_none();
        }
        self.0.depth += 1;
        self.0.is_nullable = false;
        let value = visitor.visit_some(Generator(self.0));
        self.0.depth -= 1;
        let inner = &self.0.last_shape;
        assert!(
            !self.0.is_nullable,
            "an option of {inner} is ambiguous: the encoding cannot distinguish which of the two is absent"
        );
        self.0.is_nullable = true;
        self.0.last_shape.push('?');
        value
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.0.last_shape = "()".to_owned();
        self.0.is_nullable = true;
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Error> {
        let value = visitor.visit_unit();
        self.0.is_nullable = true;
        self.0.record_struct(name, String::new());
        value
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Error> {
        let value = visitor.visit_newtype_struct(Generator(self.0));
        let shape = format!("({})", self.0.last_shape);
        self.0.record_struct(name, shape);
        value
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let length = usize::from(self.0.depth < DEPTH_MAX);
        let (value, parts) = Parts::read(self.0, length, visitor)?;
        let part = parts.first().map_or(UNKNOWN, String::as_str);
        self.0.last_shape = format!("[{part}]");
        Ok(value)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        let (value, parts) = Parts::read(self.0, length, visitor)?;
        self.0.last_shape = tuple(&parts);
        Ok(value)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        length: usize,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let (value, parts) = Parts::read(self.0, length, visitor)?;
        self.0.record_struct(name, format!("({})", parts.join(", ")));
        Ok(value)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let length = usize::from(self.0.depth < DEPTH_MAX);
        self.0.repeats_last_number = self.0.struct_fields == MEMBERSHIP;
        let mut parts = Parts::new(self.0, length);
        let value = visitor.visit_map(&mut parts)?;
        let shape = match parts.shapes.as_slice() {
            [key, value] => format!("{{{key}: {value}}}"),
            _ => UNKNOWN.to_owned(),
        };
        self.0.last_shape = shape;
        Ok(value)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: Variants,
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.0.struct_fields = fields;
        let (value, parts) = Parts::read(self.0, fields.len(), visitor)?;
        self.0.record_struct(name, field_lines(fields, &parts));
        Ok(value)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: Variants,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let index = self.0.choose(name, variants);
        self.0.open.push((name, index));
        self.0.depth += 1;
        self.0.last_shape.clear();
        let value = visitor.visit_enum(Variant(self.0, index));
        self.0.depth -= 1;
        self.0.is_nullable = false;
        self.0.open.pop();
        let shape = std::mem::replace(&mut self.0.last_shape, name.to_owned());
        if !shape.contains(UNKNOWN) {
            let item = self.0.enums.get_mut(name).expect("recorded when it was chosen");
            let known = item.shapes.entry(index).or_insert_with(|| shape.clone());
            assert_eq!(*known, shape, "two enums are named {name}");
        }
        value
    }
}

/// The fields of a struct or variant, one per line, each prefixed with a dot.
fn field_lines(fields: Variants, parts: &[String]) -> String {
    let fields = fields.iter().zip(parts);
    let fields: Vec<String> = fields.map(|(name, shape)| format!(".{name}: {shape}")).collect();
    fields.join("\n")
}

/// The lines of a struct or variant.
fn parts(name: &str, shape: &str) -> Vec<String> {
    let parts = shape.split('\n');
    parts.map(|part| format!("{name}{part}")).collect()
}

fn tuple(parts: &[String]) -> String {
    match parts {
        [first, .., last] if parts.iter().all(|part| part == first) => {
            format!("[{last}; {}]", parts.len())
        }
        _ => format!("({})", parts.join(", ")),
    }
}

/// Generates the parts of a sequence, map or struct in order.
struct Parts<'a> {
    trace: &'a mut Trace,
    remaining: usize,
    shapes: Vec<String>,
}

impl<'a> Parts<'a> {
    fn new(trace: &'a mut Trace, remaining: usize) -> Self {
        Self { trace, remaining, shapes: Vec::new() }
    }

    fn read<'de, V: Visitor<'de>>(
        trace: &'a mut Trace,
        length: usize,
        visitor: V,
    ) -> Result<(V::Value, Vec<String>), Error> {
        let mut parts = Self::new(trace, length);
        let value = visitor.visit_seq(&mut parts)?;
        Ok((value, parts.shapes))
    }

    fn part<'de, S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.trace.depth += 1;
        let value = seed.deserialize(Generator(self.trace));
        self.trace.depth -= 1;
        self.trace.is_nullable = false;
        self.shapes.push(std::mem::take(&mut self.trace.last_shape));
        value
    }
}

impl<'de> SeqAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        if self.remaining == 0 {
            return Ok(None);
        }
        self.remaining -= 1;
        self.part(seed).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.remaining)
    }
}

impl<'de> MapAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        self.part(seed)
    }
}

/// A variant, by index.
struct Variant<'a>(&'a mut Trace, u32);

impl<'de, 'a> EnumAccess<'de> for Variant<'a> {
    type Error = Error;
    type Variant = Content<'a>;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Content<'a>), Error> {
        let number: U32Deserializer<Error> = self.1.into_deserializer();
        Ok((seed.deserialize(number)?, Content(self.0)))
    }
}

/// The contents of a variant.
struct Content<'a>(&'a mut Trace);

impl<'de> VariantAccess<'de> for Content<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        self.0.last_shape.clear();
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        let value = seed.deserialize(Generator(self.0))?;
        self.0.last_shape = format!("({})", self.0.last_shape);
        Ok(value)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        let (value, parts) = Parts::read(self.0, length, visitor)?;
        self.0.last_shape = format!("({})", parts.join(", "));
        Ok(value)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Variants, visitor: V) -> Result<V::Value, Error> {
        let (value, parts) = Parts::read(self.0, fields.len(), visitor)?;
        self.0.last_shape = field_lines(fields, &parts);
        Ok(value)
    }
}
