//! Lists the variants and fields that a value's encoding would contain, with the names of their types.

use std::fmt::{self, Error};

use serde::Serialize;
use serde::ser::{self, Serializer};

/// A variant or field by its stored name. It prints as `Enum::Variant`, `Struct.field` or `Enum::Variant.field`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Name {
    /// The struct or enum.
    pub owner: &'static str,
    /// The variant, in an enum.
    pub variant: Option<&'static str>,
    /// The field; `None` for the variant itself.
    pub field: Option<&'static str>,
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.owner)?;
        if let Some(variant) = self.variant {
            write!(out, "::{variant}")?;
        }
        self.field.map_or(Ok(()), |field| write!(out, ".{field}"))
    }
}

/// Calls `visit` for every variant and every field that `value` would write, at any depth.
pub fn visit_names<T: Serialize + ?Sized>(value: &T, visit: &mut dyn FnMut(Name)) {
    let mut walker = Walker { visit, owner: "", variant: None };
    // A value that fails here cannot be encoded either.
    let _ = walker.descend(value);
}

struct Walker<'v> {
    visit: &'v mut dyn FnMut(Name),
    owner: &'static str,
    variant: Option<&'static str>,
}

impl Walker<'_> {
    fn descend<T: Serialize + ?Sized>(&mut self, value: &T) -> fmt::Result {
        value.serialize(Walker { visit: &mut *self.visit, owner: "", variant: None })
    }

    fn enter_variant(mut self, owner: &'static str, variant: &'static str) -> Self {
        (self.owner, self.variant) = (owner, Some(variant));
        self.report(None);
        self
    }

    fn report(&mut self, field: Option<&'static str>) {
        (self.visit)(Name { owner: self.owner, variant: self.variant, field });
    }
}

macro_rules! scalars {
    ($($method:ident($($value:ty)?))*) => {$(
        fn $method(self $(, _: $value)?) -> fmt::Result {
            Ok(())
        }
    )*};
}

impl Serializer for Walker<'_> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    scalars! {
        serialize_bool(bool) serialize_char(char) serialize_str(&str) serialize_bytes(&[u8])
        serialize_i8(i8) serialize_i16(i16) serialize_i32(i32) serialize_i64(i64) serialize_i128(i128)
        serialize_u8(u8) serialize_u16(u16) serialize_u32(u32) serialize_u64(u64) serialize_u128(u128)
        serialize_f32(f32) serialize_f64(f64)
        serialize_none() serialize_unit() serialize_unit_struct(&'static str)
    }

    fn is_human_readable(&self) -> bool {
        false
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> fmt::Result {
        value.serialize(self)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &'static str, value: &T) -> fmt::Result {
        value.serialize(self)
    }

    fn serialize_unit_variant(self, owner: &'static str, _: u32, variant: &'static str) -> fmt::Result {
        self.enter_variant(owner, variant);
        Ok(())
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        owner: &'static str,
        _: u32,
        variant: &'static str,
        value: &T,
    ) -> fmt::Result {
        self.enter_variant(owner, variant).descend(value)
    }

    fn serialize_tuple_variant(
        self,
        owner: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Self, Error> {
        Ok(self.enter_variant(owner, variant))
    }

    fn serialize_struct_variant(
        self,
        owner: &'static str,
        _: u32,
        variant: &'static str,
        _: usize,
    ) -> Result<Self, Error> {
        Ok(self.enter_variant(owner, variant))
    }

    fn serialize_struct(self, owner: &'static str, _: usize) -> Result<Self, Error> {
        Ok(Self { owner, ..self })
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_tuple_struct(self, _: &'static str, _: usize) -> Result<Self, Error> {
        Ok(self)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self, Error> {
        Ok(self)
    }
}

macro_rules! compounds {
    ($($kind:ident: $($method:ident($($field:ident)?))*;)*) => {$(
        impl ser::$kind for Walker<'_> {
            type Ok = ();
            type Error = Error;

            $(fn $method<T: Serialize + ?Sized>(&mut self, $($field: &'static str,)? value: &T) -> fmt::Result {
                $(self.report(Some($field));)?
                self.descend(value)
            })*

            fn end(self) -> fmt::Result {
                Ok(())
            }
        }
    )*};
}

compounds! {
    SerializeSeq: serialize_element();
    SerializeTuple: serialize_element();
    SerializeTupleStruct: serialize_field();
    SerializeTupleVariant: serialize_field();
    SerializeMap: serialize_key() serialize_value();
    SerializeStruct: serialize_field(name);
    SerializeStructVariant: serialize_field(name);
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[derive(Serialize)]
    #[serde(rename = "Stored")]
    struct Row {
        phases: BTreeMap<u8, Vec<Phase>>,
        #[serde(skip_serializing_if = "Option::is_none")]
        unset: Option<Phase>,
        last: (),
    }

    #[derive(Serialize)]
    enum Phase {
        Ringing,
        Held(Option<Box<Phase>>),
        Talking { since: u64 },
    }

    #[test]
    fn written_names_are_visited_at_any_depth() {
        let held = Phase::Held(Some(Box::new(Phase::Talking { since: 1 })));
        let row = Row { phases: [(1, vec![Phase::Ringing, held])].into(), unset: None, last: () };
        let mut names = Vec::new();
        visit_names(&row, &mut |name| names.push(name.to_string()));
        assert_eq!(
            names.join(" "),
            "Stored.phases Phase::Ringing Phase::Held Phase::Talking Phase::Talking.since Stored.last"
        );
    }
}
