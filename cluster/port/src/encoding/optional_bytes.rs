//! Like [`super::bytes`], for an optional field.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::bytes;

pub fn serialize<W: Serializer>(field: &Option<Vec<u8>>, writer: W) -> Result<W::Ok, W::Error> {
    #[derive(Serialize)]
    #[serde(transparent)]
    struct Whole<'a>(#[serde(with = "bytes")] &'a [u8]);
    field.as_deref().map(Whole).serialize(writer)
}

pub fn deserialize<'de, R: Deserializer<'de>>(reader: R) -> Result<Option<Vec<u8>>, R::Error> {
    #[derive(Deserialize)]
    #[serde(transparent)]
    struct Whole(#[serde(with = "bytes")] Vec<u8>);
    Ok(Option::<Whole>::deserialize(reader)?.map(|whole| whole.0))
}
