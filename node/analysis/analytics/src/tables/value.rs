//! Cell values, and their representation in SQLite and PostgreSQL.

use std::collections::BTreeMap;

use jiff::civil::Date;
use rusqlite::types::{Assign, Null, ToSql};
use strowger_model::ids;
use strowger_model::number::E164;
use strowger_model::time::TimeMs;

/// A cell. Text is never empty and has no NUL, which PostgreSQL rejects.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// Unknown or not applicable.
    Null,
    Text(String),
    Integer(i64),
    /// A finite number.
    Real(f64),
    Boolean(bool),
    /// An instant.
    Time(TimeMs),
    Date(Date),
    /// Serialised JSON.
    Json(String),
}

/// An instant as SQLite stores it: in UTC, and comparable with the results of its date functions.
pub fn format_time(at: TimeMs) -> String {
    let mut text = at.rfc3339();
    text.truncate(text.trim_end_matches('Z').len());
    if let Some(separator) = text.find('T') {
        text.replace_range(separator..=separator, " ");
    }
    text
}

impl Value {
    /// Its text input form in PostgreSQL; `None` for NULL.
    pub fn to_text(&self) -> Option<String> {
        Some(match self {
            Self::Null => return None,
            Self::Text(text) | Self::Json(text) => text.clone(),
            Self::Integer(number) => number.to_string(),
            Self::Real(number) => number.to_string(),
            Self::Boolean(flag) => flag.to_string(),
            Self::Time(at) => at.rfc3339(),
            Self::Date(day) => day.to_string(),
        })
    }
}

impl ToSql for Value {
    fn to_sql(&self, out: Assign<'_>) -> rusqlite::Result<()> {
        match self {
            Self::Null => Null.to_sql(out),
            Self::Text(text) | Self::Json(text) => text.to_sql(out),
            Self::Integer(number) => number.to_sql(out),
            Self::Real(number) => number.to_sql(out),
            Self::Boolean(flag) => flag.to_sql(out),
            Self::Time(at) => format_time(*at).to_sql(out),
            Self::Date(day) => day.to_string().to_sql(out),
        }
    }
}

/// Converts a field of a replicated row.
pub(super) trait ToValue {
    fn to_value(&self) -> Value;
}

impl<T: ToValue + ?Sized> ToValue for &T {
    fn to_value(&self) -> Value {
        (**self).to_value()
    }
}

impl<T: ToValue> ToValue for Option<T> {
    fn to_value(&self) -> Value {
        self.as_ref().map_or(Value::Null, T::to_value)
    }
}

macro_rules! convert {
    ($($($type:ty),+ => |$this:ident| $value:expr;)+) => {$($(
        impl ToValue for $type {
            fn to_value(&self) -> Value {
                let $this = self;
                $value
            }
        }
    )+)+};
}

convert! {
    Value => |value| value.clone();
    str => |text| if text.is_empty() { Value::Null } else { Value::Text(without_nul(text)) };
    String, ids::AccountId, ids::AgentId, ids::CampaignName, ids::ClientName, ids::CustomerId, ids::Extension,
    ids::KindName, ids::QueueName, ids::RecordId, ids::TeamName, ids::TenantId, ids::TrunkName
        => |name| name.as_str().to_value();
    E164, ids::CallId, ids::CaseId, ids::InteractionId, ids::ListId, ids::RecordingId, ids::ReviewId, ids::TaskId
        => |id| Value::Text(id.to_string());
    i64 => |number| Value::Integer(*number);
    i8, i16, i32, u8, u16, u32 => |number| Value::Integer((*number).into());
    u64, usize => |number| Value::Integer(i64::try_from(*number).unwrap_or(i64::MAX));
    f64 => |number| if number.is_finite() { Value::Real(*number) } else { Value::Null };
    bool => |flag| Value::Boolean(*flag);
    TimeMs => |at| Value::Time(*at);
    Date => |day| Value::Date(*day);
    BTreeMap<String, String> => |fields| json_object(fields);
}

/// A JSON object of strings. Empty values are omitted, so that `->>` returns NULL for them.
pub(super) fn json_object<K: AsRef<str>, V: AsRef<str>>(fields: impl IntoIterator<Item = (K, V)>) -> Value {
    let filled = fields.into_iter().filter(|(_, text)| !text.as_ref().is_empty());
    let object: serde_json::Value =
        filled.map(|(name, text)| (without_nul(name.as_ref()), without_nul(text.as_ref()))).collect();
    Value::Json(object.to_string())
}

pub(super) fn json_array<T: ToString>(items: impl IntoIterator<Item = T>) -> Value {
    let array: serde_json::Value = items.into_iter().map(|item| without_nul(&item.to_string())).collect();
    Value::Json(array.to_string())
}

pub(super) fn seconds(ms: u64) -> f64 {
    divide(ms, 1_000)
}

#[allow(clippy::cast_precision_loss, reason = "exact below 2^53")]
pub(super) fn divide(number: u64, divisor: u32) -> f64 {
    number as f64 / f64::from(divisor)
}

fn without_nul(text: &str) -> String {
    text.replace('\0', "\u{fffd}")
}
