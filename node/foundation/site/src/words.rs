//! Values of a site as the list of changes shows them.

use std::fmt::Display;

use strowger_model::codec::Codec;
use strowger_model::ids::BlobId;
use strowger_model::site::WeightedEntry;

pub(super) fn optional<T: Display>(value: Option<T>) -> String {
    value.map_or_else(|| "none".to_owned(), |value| value.to_string())
}

/// A string for which empty means unset.
pub(super) fn non_empty(text: &str) -> String {
    optional(Some(text).filter(|text| !text.is_empty()))
}

pub(super) fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    let words: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    if words.is_empty() { "none".to_owned() } else { words.join(",") }
}

/// The one or the other, such as `a, b or c`.
pub(super) fn join_or(words: &[String]) -> String {
    match words.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} or {last}", others.join(", ")),
        None => String::new(),
    }
}

/// The first digits of the hash of a long text: enough to see that it changed.
pub(super) fn short_hash(text: &str) -> String {
    let hash = blake3::hash(text.as_bytes()).to_hex();
    hash.chars().take(8).collect()
}

/// A secret, which is never shown.
pub(super) fn secret(is_there: bool) -> String {
    optional(is_there.then_some("encrypted"))
}

/// A codec as people write it in a site.
pub(super) fn codec(codec: Codec) -> &'static str {
    match codec {
        Codec::Pcma => "alaw",
        Codec::Pcmu => "ulaw",
        Codec::G722 => "g722",
        Codec::Opus => "opus",
    }
}

/// The first digits of a sound's hash: enough to see that it changed.
pub(super) fn audio_hash(blob: Option<&BlobId>) -> String {
    optional(blob.map(|blob| blob.to_string().chars().take(13).collect::<String>()))
}

pub(super) fn choice<T: Display>(choice: &WeightedEntry<T>) -> String {
    match choice.weight {
        0 => choice.what.to_string(),
        weight => format!("{} weight={weight}", choice.what),
    }
}
