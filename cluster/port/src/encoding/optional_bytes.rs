//! Like [`super::bytes`], for an optional field.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::bytes;

pub fn serialize<W: Serializer>(field: &Option<Vec<u8>>, serializer: W) -> Result<W::Ok, W::Error> {
    #[derive(Serialize)]
    #[serde(transparent)]
    struct ByteBuf<'a>(#[serde(with = "bytes")] &'a [u8]);
    field.as_deref().map(ByteBuf).serialize(serializer)
}

pub fn deserialize<'de, R: Deserializer<'de>>(deserializer: R) -> Result<Option<Vec<u8>>, R::Error> {
    #[derive(Deserialize)]
    #[serde(transparent)]
    struct ByteBuf(#[serde(with = "bytes")] Vec<u8>);
    Ok(Option::<ByteBuf>::deserialize(deserializer)?.map(|bytes| bytes.0))
}
